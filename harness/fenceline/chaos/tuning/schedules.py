"""The runs with which one candidate (a set of settings) is measured: a power cut, noise, and a split."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.chaos.experiment import trial_seed, varied
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, Schedule, topology_of
from fenceline.chaos.topology_key import topology_key
from fenceline.faults.parameters import LUN
from fenceline.model.fencing import SBD
from fenceline.model.stack_protocols import HasFatalChecks
from fenceline.model.topology import Topology
from fenceline.scenario.roles import assign_roles

#: How long packet loss and a slow disk last, and how long a load lasts, which keeps a CPU of the host busy.
_NOISE_S, _LOAD_S = 15.0, 6.0
#: The time between two demanded noises. A late reaction is blamed on the next one, which rejects the candidate too.
_GAP_S = 2.0
#: A cluster that is going to react to a noise does so within this time after its end, apart from a fencing delay.
_MAX_REACTION_S = 12.0
#: The longer pauses are these multiples of the timeout, and each is at least a step longer than the one before.
_PAUSE_FACTORS, _PAUSE_STEP = (0.3, 0.6, 0.9, 1.3), 1.3
#: How often SBD feeds its watchdog (sbd(8), -3).
_SBD_LOOP_S = 1.0
#: The shortest pause that can be injected.
MIN_PAUSE_S = 0.5


@dataclass(frozen=True)
class Demand:
    """The RTO, and the noise that must cause no failover. A noise of 0 is left out."""

    rto_s: float
    pause_s: float
    loss_percent: float
    cpu_percent: float
    disk_delay_s: float


@dataclass(frozen=True)
class Noise:
    """One disturbance: its ``text`` for people, and its ``faults`` with their parameters, which last ``seconds``."""

    text: str
    seconds: float
    faults: tuple[tuple[str, dict[str, Any]], ...]

    @property
    def pause_s(self) -> float:
        """Its length if it is a pause, and otherwise 0."""
        return self.seconds if self.faults[0][0] == "stun" else 0.0


@dataclass(frozen=True)
class Trial:
    """A ``schedule``, and the ``noises`` of its first actions: one entry for each action."""

    schedule: Schedule
    noises: tuple[Noise, ...] = ()


class CandidateTrials:
    """The trials of ``base``, a schedule without actions, with the variation ``settings``.

    Raises:
        ScheduleError, TopologyError: If the variation is invalid.
    """

    def __init__(self, base: Schedule, settings: Sequence[str], demand: Demand, folders: Sequence[Path]) -> None:
        schedule = varied(base, settings, folders)
        self.topology: Topology = topology_of(schedule, folders)
        self.settings, self._demand = tuple(settings), demand
        # With the hash, a resumed command does not take the runs of a topology that has changed since.
        self._base = schedule.model_copy(update={"topology_key": topology_key(self.topology)})
        self._rest_s = min(self.topology.stack.notice_s, _MAX_REACTION_S) + self.topology.fencing.max_delay_s + 2

    @property
    def safe_pause_s(self) -> float:
        """The longest pause that causes no failover whenever it begins, by all the timeouts of the cluster."""
        fencing = self.topology.fencing
        watchdog_s = fencing.required_sbd.watchdog_timeout - _SBD_LOOP_S if SBD in fencing.devices else math.inf
        stack = self.topology.stack
        checks_s = stack.pause_limit_s(self.topology) if isinstance(stack, HasFatalChecks) else math.inf
        return max(0.0, min(stack.safe_pause_s, watchdog_s, checks_s))

    def power_cut(self, number: int, count: int) -> Trial:
        """Return the run ``number`` of ``count`` power cuts, which start from one formed cluster.

        The failover time depends on the phase of the heartbeats. The cuts are spread evenly over their interval,
        both if that is about the member timeout and if it is a third of it.
        """
        step_s = self.topology.stack.member_timeout_s * (1 / 3 + 1 / (3 * count))
        offset_s = self._offset_s(self._base.seed) + number * step_s
        return self._trial((), _POWER_CUT, trial_seed(self._base.seed, number), offset_s, self._base.seed)

    def growing_noise(self) -> Trial:
        """Return a run with the demanded noise, and then with longer pauses, up to beyond the timeout."""
        pauses_s = [max(self._demand.pause_s, MIN_PAUSE_S / _PAUSE_STEP)]
        for seconds in (_rounded(self.topology.stack.takeover_timeout_s * factor) for factor in _PAUSE_FACTORS):
            pauses_s += [seconds] if seconds >= _PAUSE_STEP * pauses_s[-1] else []
        longer = [self._pause(seconds, ACTIVE_NODE_NOW) for seconds in pauses_s[1:]]
        return self._trial([*self.noises(), *longer], None, self._base.seed, 0.0)

    def check(self, seed: int) -> Trial:
        """Return a run with the demanded noise and then a power cut, on a cluster that forms with ``seed``."""
        return self._trial(list(self.noises()), _POWER_CUT, seed, self._offset_s(seed))

    def split(self, seed: int) -> Trial:
        """Return a run in which the active node loses the networks that carry the heartbeats."""
        networks = list(self.topology.stack.heartbeat_networks(self.topology))
        return self._trial(
            (), ("network-cut", {"node": ACTIVE_NODE_NOW, "networks": networks}), seed, self._offset_s(seed)
        )

    def site_losses(self, seed: int) -> list[Trial]:
        """Return a run for each site, in which that site is lost."""
        sites = self.topology.sites if len(self.topology.sites) > 1 else ()
        return [self._trial((), ("site-lost", {"site": site}), seed, self._offset_s(seed)) for site in sites]

    def noises(self) -> Iterator[Noise]:
        """Yield the demanded noise."""
        demand, topology = self._demand, self.topology
        if demand.loss_percent:
            networks = dict.fromkeys((*topology.stack.heartbeat_networks(topology), *topology.networks_with("storage")))
            faults = tuple(("packet-drop", {"network": name, "percent": demand.loss_percent}) for name in networks)
            yield Noise(f"{demand.loss_percent:g} % packet loss", _NOISE_S, faults)
        if demand.cpu_percent:
            load = {"node": ACTIVE_NODE_NOW, "percent": demand.cpu_percent, "seconds": _LOAD_S}
            yield Noise(f"{demand.cpu_percent:g} % CPU load", _LOAD_S, (("cpu-load", load),))
        if demand.disk_delay_s and (luns := list(LUN.names_in(topology))):
            faults = tuple(("disk-delay", {"lun": lun, "delay": demand.disk_delay_s}) for lun in luns)
            yield Noise(f"disks that are {demand.disk_delay_s * 1000:g} ms late", _NOISE_S, faults)
        elif demand.disk_delay_s:  # only a LUN can be delayed
            yield Noise("a busy system disk", _LOAD_S, (("io-load", {"node": ACTIVE_NODE_NOW, "seconds": _LOAD_S}),))
        if demand.pause_s:
            has_standby = "the standby" in assign_roles(topology, self._base.service or "", topology.cluster_nodes[0])
            nodes = ("the standby", ACTIVE_NODE_NOW) if has_standby else (ACTIVE_NODE_NOW,)
            yield from (self._pause(demand.pause_s, node) for node in nodes)

    def _offset_s(self, seed: int) -> float:
        return self.topology.stack.member_timeout_s * RandomStream(seed, "phase").below(1000) / 1000

    def _pause(self, seconds: float, node: str) -> Noise:
        return Noise(f"a pause of {seconds:g} s", seconds, (("stun", {"node": node, "seconds": seconds}),))

    def _trial(
        self,
        noises: Sequence[Noise],
        failure: tuple[str, dict[str, Any]] | None,
        seed: int,
        offset_s: float,
        boot_seed: int | None = None,
    ) -> Trial:
        actions, at_s = [], round(1 + offset_s, 2)
        demanded = list(self.noises())
        for number, noise in enumerate(noises, 1):
            for fault, parameters in noise.faults:
                lasts_s = None if "seconds" in parameters else noise.seconds
                actions.append({"fault": fault, "with": parameters, "at": at_s, "for": lasts_s})
            at_s = round(at_s + noise.seconds + (_GAP_S if number < len(demanded) else self._rest_s), 2)
        if failure:
            # A node sends a heartbeat as soon as a pause ends, so the phase would be the same with every seed.
            at_s = round(at_s + (self._offset_s(seed + 1) if noises else 0.0), 2)
            actions.append({"fault": failure[0], "with": failure[1], "at": at_s})
        update = {"seed": seed, "length": at_s + 1, "full_length": not failure}
        schedule = self._base.model_copy(update=update).with_actions(list(map(Action.model_validate, actions)))
        by_action = tuple(noise for noise in noises for _ in noise.faults)
        return Trial(schedule.booted_with(seed if boot_seed is None else boot_seed), by_action)


_POWER_CUT = ("power-off", {"node": ACTIVE_NODE_NOW})


def _rounded(seconds: float) -> float:
    return float(f"{seconds:.2g}")
