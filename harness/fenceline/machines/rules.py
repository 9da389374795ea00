"""What the switch of a cluster does with frames: nftables' tables, and tc's queueing disciplines, on the bridges of the
fabric's namespace."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fenceline.machines.frames import Watch, count_frames, flood
from fenceline.machines.packets import Drop, Shaping, counted
from fenceline.machines.stranger import Stranger


class BridgeRules:
    """A part of ``fenceline.machines.fabric.Fabric``: the one that its networks' rules are made by. Tables live side by
    side; each has a name of its own."""

    def run(self, arguments: Sequence[str], text: str | None = None) -> str:
        """Runs a command in the namespace."""
        raise NotImplementedError

    def ip_batch(self, lines: Sequence[str]) -> None:
        """Runs ``lines`` of ip in the namespace."""
        raise NotImplementedError

    def bridge(self, network: str) -> str:
        """The device of ``network``."""
        raise NotImplementedError

    def tap(self, node: str, network: str) -> str:
        """The device of ``node``'s cable in ``network``."""
        raise NotImplementedError

    def mac(self, node: str, network: str) -> str:
        """The MAC address of ``node``'s card in ``network``."""
        raise NotImplementedError

    def has_device(self, name: str) -> bool:
        """Whether there is a device ``name``."""
        raise NotImplementedError

    def queues(self, node: str, network: str) -> frozenset[str]:
        """The kinds of the queueing disciplines on the switch's port of ``node`` in ``network``."""
        raise NotImplementedError

    # frames that are lost

    def lose(self, name: str, links: Sequence[tuple[str, str, str]], percent: float = 100.0) -> None:
        """From now on ``percent`` % of the frames of each (network, sender, receiver) are lost."""
        lost = ", ".join(f"{self.tap(sender, network)} . {self.tap(receiver, network)}"
                         for network, sender, receiver in links)
        self.run(["nft", "-f", "-"], f"""
table bridge {name} {{
    set lost {{ type ifname . ifname; elements = {{ {lost} }} }}
    chain links {{ type filter hook forward priority -200; iifname . oifname @lost {_chance(percent)}drop; }}
}}
""")

    def drop(self, name: str, drops: Sequence[Drop], percent: float = 100.0) -> None:
        """From now on ``percent`` % of the packets of each of ``drops`` are dropped, seen once, when they enter the
        switch, whoever they are for."""
        lines = [f"add table bridge {name}",
                 f"add counter bridge {name} seen",
                 f"add counter bridge {name} dropped",
                 f"add chain bridge {name} machines {{ type filter hook prerouting priority 0; }}"]
        if any(one.senders is None for one in drops):
            # what the harness sends enters the switch elsewhere
            lines.append(f"add chain bridge {name} own {{ type filter hook output priority 0; }}")
        for one in drops:
            taps = "" if one.senders is None else \
                f"iifname {{ {', '.join(self.tap(node, network) for node, network in one.senders)} }} "
            match = f"{taps}{one.packets.nft}".strip()
            for chain in ("machines", "own") if one.senders is None else ("machines",):
                lines += [f"add rule bridge {name} {chain} {match} counter name seen",
                          f"add rule bridge {name} {chain} {match} {_chance(percent)}counter name dropped drop"]
        self.run(["nft", "-f", "-"], "\n".join([*lines, ""]))

    def dropped(self, name: str) -> tuple[int, int]:
        """How many packets the rules of this name saw, and how many they dropped."""
        counts = counted(self.run(["nft", "-j", "list", "counters", "table", "bridge", name]))
        return counts["seen"], counts["dropped"]

    def has_rules(self, name: str) -> bool:
        """Whether rules of this name are in force."""
        return name in self.run(["nft", "list", "tables", "bridge"]).split()

    def remove_rules(self, name: str) -> None:
        """Takes the rules of this name away."""
        self.run(["nft", "delete", "table", "bridge", name])

    # what a card receives

    def shape(self, node: str, network: str, shaping: Shaping) -> None:
        """From now on ``shaping`` holds for what ``node`` receives in ``network``.

        Raises:
            HostError: this host's kernel has not what that needs ("unknown"), or another is in force.
        """
        self.run(["tc", "qdisc", "add", "dev", self.tap(node, network), "root", *shaping.tc])

    def is_shaped(self, node: str, network: str, discipline: str) -> bool:
        """Whether there is a shaping of the ``discipline`` (``Shaping.discipline``) for ``node`` in ``network``."""
        return discipline in self.queues(node, network)

    def unshape(self, node: str, network: str, discipline: str) -> None:
        """Takes the shaping away. May be repeated."""
        if self.is_shaped(node, network, discipline):
            self.run(["tc", "qdisc", "del", "dev", self.tap(node, network), "root"])

    # looking and joining

    def count_frames(self, watches: Sequence[Watch], seconds: float,
                     provoke: Callable[[], None] | None = None) -> list[int]:
        """How many frames each of ``watches`` saw within ``seconds``, and while ``provoke`` made somebody send them."""
        return count_frames(self, watches, seconds, provoke)

    def flood(self, node: str, network: str, rate: float, seconds: float, size: int) -> tuple[int, int]:
        """Sends ``node`` frames of ``size`` bytes at ``rate`` bytes/s for ``seconds``; returns the bytes sent, and the
        bytes that left the switch for it in that time."""
        return flood(self, network, self.mac(node, network), self.tap(node, network), rate, seconds, size)

    def plug_in(self, name: str, network: str) -> Stranger:
        """A port of its own in ``network``, called ``name`` (at most 14 characters), for a host that is no machine."""
        return Stranger(self, name, network)

    def unplug(self, name: str) -> None:
        """Takes the port ``name`` away. May be repeated."""
        if self.is_plugged(name):
            self.ip_batch([f"link del {name}"])

    def is_plugged(self, name: str) -> bool:
        """Whether there is a port ``name``."""
        return self.has_device(name)


def _chance(percent: float) -> str:
    # nft refuses a comparison that is always true
    threshold = round(percent * 100)
    return f"numgen random mod 10000 < {threshold} " if threshold < 10000 else ""
