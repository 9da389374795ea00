"""A model of how much packet loss Corosync tolerates, derived from its timing constants.

Random loss can split members in two ways:

- The token is lost. Its sender retransmits it every ``retransmit`` until the next member has it. A member that does not
  get it back within ``token`` forms a new membership. In an idle ring the first member holds the token for ``hold`` per
  rotation, which shortens the time left for retransmissions.
- A knet link goes down, because no ping was answered for ``ping_timeout``. It carries nothing until ``pong_count`` + 1
  consecutive answers have come, which takes at least half a token timeout. The membership survives only if no ping is
  lost in that time.

Sources: corosync 3.1, exec/totemconfig.c and corosync.conf(5); kronosnet 1.25, libknet/threads_heartbeat.c and
threads_rx.c. With two members, a token of 1 s and 10 % loss for 50 s, the model predicts 14 link failures and 7 lost
memberships. A busy host showed 11 and 5.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: corosync's defaults: TOKEN_RETRANSMITS_BEFORE_LOSS_CONST, KNET_PONG_COUNT.
RETRANSMITS, PONG_COUNT = 4, 2
#: Seconds of the token timeout that are reserved in case the token's holder waits for a host CPU. Retransmissions must
#: fit into the rest.
HOST_MARGIN_S = 0.3


@dataclass(frozen=True, slots=True)
class Totem:
    """Corosync's timing for a ``token`` timeout in seconds, a number of ``members``, and ``links`` per pair."""

    token: float
    members: int = 2
    links: int = 1

    @staticmethod
    def of(topology: Topology) -> Totem:
        """Return the timing of ``topology``.

        Raises:
            ValueError: If its stack does not use Corosync.
        """
        if not topology.stack.on_corosync:
            raise ValueError(f"{topology.name}: the stack {topology.stack.kind} has no token")
        return Totem(
            topology.stack.token, len(topology.cluster_nodes), len(topology.stack.heartbeat_networks(topology))
        )

    @property
    def retransmit(self) -> float:
        """Seconds between two retransmissions of the token: 0.238 for a token of 1 s."""
        return self.token / (RETRANSMITS + 0.2)

    @property
    def hold(self) -> float:
        """Seconds for which the first member holds an idle token: 0.180 for a token of 1 s."""
        return self.retransmit * 0.8 - 0.010

    @property
    def ping_interval(self) -> float:
        """Seconds between two pings on a link: 0.25 for a token of 1 s."""
        return self.token / (PONG_COUNT * 2)

    @property
    def ping_timeout(self) -> float:
        """Seconds without an answer after which a link is down: 0.5 for a token of 1 s."""
        return self.token / PONG_COUNT

    def tolerated_losses(self, margin_s: float = HOST_MARGIN_S) -> int:
        """Return how many lost packets one token rotation survives, with ``margin_s`` reserved for a slow host."""
        return max(0, math.floor((self.token - self.hold - margin_s) / self.retransmit))

    def split_probability(self, loss_rate: float, seconds: float) -> float:
        """Return the probability of a split within ``seconds``, if each packet is lost with probability
        ``loss_rate``."""
        return 1 - math.exp(-self.expected_splits(loss_rate, seconds))

    def expected_splits(self, loss_rate: float, seconds: float) -> float:
        """Return the expected number of splits within ``seconds``, if each packet is lost with probability
        ``loss_rate``.
        """
        rotations = seconds / self.hold
        token_losses = rotations * _probability_of_more_losses(loss_rate, self.tolerated_losses(), self.members)
        unanswered = 1 - (1 - loss_rate) ** 2  # the ping or its answer
        pings = seconds / self.ping_interval * self.members * (self.members - 1)
        down = unanswered ** math.ceil(self.ping_timeout / self.ping_interval)
        stays_down = 1 - (1 - unanswered) ** (PONG_COUNT + 1)
        # all links of a pair must fail at once, each with the same probability
        link_failures = pings * (down * stays_down) ** self.links
        return token_losses + link_failures

    def tolerated_loss_rate(self, seconds: float) -> float:
        """Return the largest loss rate, in steps of 0.001, that causes a split within ``seconds`` at most 0.5 % of the
        time.
        """
        steps = next(step for step in range(1, 1001) if self.split_probability(step / 1000, seconds) > 0.005) - 1
        return steps / 1000


def _probability_of_more_losses(loss_rate: float, losses: int, hops: int) -> float:
    """Return the probability of more than ``losses`` lost packets before ``hops`` packets have been delivered."""
    at_most = sum(math.comb(hops - 1 + k, k) * loss_rate**k * (1 - loss_rate) ** hops for k in range(losses + 1))
    return max(0.0, 1 - at_most)
