"""Packet faults on the bridges of a cluster's network namespace (the fabric), made with nftables and tc."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fenceline.core.clock import Clock
from fenceline.machines.network.external_host import ExternalHost
from fenceline.machines.network.measurement import Watch, count_frames, flood
from fenceline.machines.network.packets import Drop, Shaping, parse_nft_counters


class BridgeRules:
    """The mixin of ``fenceline.machines.network.fabric.Fabric`` that manages rules.

    Each named rule set has its own nftables table.
    """

    clock: Clock

    def run(self, arguments: Sequence[str], text: str | None = None) -> str:
        """Run a command in the namespace."""
        raise NotImplementedError

    def ip_batch(self, lines: Sequence[str]) -> None:
        """Run ``lines`` as one ``ip -batch`` in the namespace."""
        raise NotImplementedError

    def bridge(self, network: str) -> str:
        """Return the name of the bridge of ``network``."""
        raise NotImplementedError

    def tap(self, node: str, network: str) -> str:
        """Return the name of the tap of ``node`` in ``network``."""
        raise NotImplementedError

    def mac(self, node: str, network: str) -> str:
        """Return the MAC address of ``node`` in ``network``."""
        raise NotImplementedError

    def has_device(self, name: str) -> bool:
        """Return whether the device ``name`` exists."""
        raise NotImplementedError

    def queues(self, node: str, network: str) -> frozenset[str]:
        """Return the kinds of queueing discipline on the switch port of ``node`` in ``network``."""
        raise NotImplementedError

    # Packet loss

    def drop_frames(self, name: str, links: Sequence[tuple[str, str, str]], percent: float = 100.0) -> None:
        """Drop ``percent`` % of the frames on each link (network, sender, receiver)."""
        tap_pairs = ", ".join(
            f"{self.tap(sender, network)} . {self.tap(receiver, network)}" for network, sender, receiver in links
        )
        self.run(
            ["nft", "-f", "-"],
            f"""
table bridge {name} {{
    set lost {{ type ifname . ifname; elements = {{ {tap_pairs} }} }}
    chain links {{ type filter hook forward priority -200; iifname . oifname @lost {probability_match(percent)}drop; }}
}}
""",
        )

    def drop_packets(self, name: str, drops: Sequence[Drop], percent: float = 100.0) -> None:
        """Drop ``percent`` % of the packets that match one of ``drops``.

        Each packet is tested once, when it enters the switch, whatever its destination.
        """
        lines = [
            f"add table bridge {name}",
            f"add counter bridge {name} seen",
            f"add counter bridge {name} dropped",
            f"add chain bridge {name} machines {{ type filter hook prerouting priority 0; }}",
        ]
        if any(drop.senders is None or drop.includes_harness for drop in drops):
            # The harness's packets enter the bridge through the output hook. The chain "own" is for them.
            lines.append(f"add chain bridge {name} own {{ type filter hook output priority 0; }}")
        for drop in drops:
            taps = ", ".join(self.tap(node, network) for node, network in drop.senders or ())
            ports = {"machines": "", "own": ""} if drop.senders is None else {"machines": f"iifname {{ {taps} }}"}
            if drop.includes_harness:
                ports.setdefault("own", f"oifname {{ {taps} }}")
            for chain, port_match in ports.items():
                match = f"{port_match} {drop.packets.nft}".strip()
                lines += [
                    f"add rule bridge {name} {chain} {match} counter name seen",
                    f"add rule bridge {name} {chain} {match} {probability_match(percent)}counter name dropped drop",
                ]
        self.run(["nft", "-f", "-"], "\n".join([*lines, ""]))

    def drop_counts(self, name: str) -> tuple[int, int]:
        """Return how many packets the rules called ``name`` matched, and how many they dropped."""
        counts = parse_nft_counters(self.run(["nft", "-j", "list", "counters", "table", "bridge", name]))
        return counts["seen"], counts["dropped"]

    def has_rules(self, name: str) -> bool:
        """Return whether rules called ``name`` are active."""
        return name in self.run(["nft", "list", "tables", "bridge"]).split()

    def remove_rules(self, name: str) -> None:
        """Remove the rules called ``name``."""
        self.run(["nft", "delete", "table", "bridge", name])

    # Traffic shaping

    def shape(self, node: str, network: str, shaping: Shaping) -> None:
        """Apply ``shaping`` to the traffic that ``node`` receives in ``network``.

        Raises:
            HostError: If the host's kernel lacks the discipline (the message contains "unknown"), or the port is
                already shaped.
        """
        on_host = shaping.slowed(self.clock.time_scale)
        self.run(["tc", "qdisc", "add", "dev", self.tap(node, network), "root", *on_host.tc])

    def is_shaped(self, node: str, network: str, discipline: str) -> bool:
        """Return whether ``discipline`` (see ``Shaping.discipline``) is active for ``node`` in ``network``."""
        return discipline in self.queues(node, network)

    def unshape(self, node: str, network: str, discipline: str) -> None:
        """Remove the shaping. Idempotent."""
        if self.is_shaped(node, network, discipline):
            self.run(["tc", "qdisc", "del", "dev", self.tap(node, network), "root"])

    # Measurements and extra ports

    def count_frames(
        self, watches: Sequence[Watch], seconds: float, provoke: Callable[[], None] | None = None
    ) -> list[int]:
        """Return how many frames each of ``watches`` matches while ``provoke`` runs and for ``seconds`` after it."""
        return count_frames(self, watches, seconds, provoke)

    def flood(self, node: str, network: str, rate: float, seconds: float, size: int) -> tuple[int, int]:
        """Send frames of ``size`` bytes to ``node`` at ``rate`` bytes/s. Return the bytes (sent, delivered)."""
        return flood(self, network, self.mac(node, network), self.tap(node, network), rate, seconds, size)

    def plug_in(self, name: str, network: str) -> ExternalHost:
        """Add the port ``name`` (at most 14 characters) to ``network``, for a host outside the cluster."""
        return ExternalHost(self, name, network)

    def unplug(self, name: str) -> None:
        """Remove the port ``name``. Idempotent."""
        if self.is_plugged(name):
            self.ip_batch([f"link del {name}"])

    def is_plugged(self, name: str) -> bool:
        """Return whether the port ``name`` exists."""
        return self.has_device(name)


def probability_match(percent: float) -> str:
    """Return an nft expression that matches ``percent`` % of the packets at random, followed by a space."""
    # nft rejects a comparison that is always true.
    threshold = round(percent * 100)
    return f"numgen random mod 10000 < {threshold} " if threshold < 10000 else ""
