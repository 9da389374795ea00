"""Loss, latency and bandwidth between the sites of a fabric on the host, made with nftables and a delay line."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence

from fenceline.core.errors import HostError
from fenceline.machines.network import delay_line
from fenceline.machines.network.bridge_rules import BridgeRules, probability_match
from fenceline.machines.network.delay_line import Way
from fenceline.machines.network.packets import PathShaping, Shaping
from fenceline.model.sites import OUTSIDE, Path, cards_in, fence_devices_in
from fenceline.model.topology import Topology

#: A frame's firewall mark has the number of its site in these bits. Above them is the last delay line that it passed.
_SITE_BITS = 8
_EXIT_TIMEOUT_S = 30.0


def client_port(topology: Topology, site: str) -> str:
    """Return the switch port of the client in ``site``. The one that is ``OUTSIDE`` is behind a router."""
    return "uplink" if site == OUTSIDE else f"site{topology.sites.index(site)}"


def _set(names: Iterable[object]) -> str:
    return "{ " + ", ".join(map(str, names)) + " }"


class SitePaths(BridgeRules):
    """The mixin of ``Fabric`` that implements ``Networks.shape_paths``.

    A frame that is to be delayed is diverted as it leaves the switch, after all other rules.
    """

    topology: Topology

    def __init__(self) -> None:
        self._delay_lines: dict[str, subprocess.Popen[bytes]] = {}
        self._level = 0  # that of the latest delay line

    def command(self, arguments: Sequence[str]) -> list[str]:
        """Return the command line that runs ``arguments`` in the namespace."""
        raise NotImplementedError

    def shape_paths(self, name: str, paths: Collection[Path], shaping: PathShaping) -> None:
        """See ``Networks.shape_paths``."""
        lines = [f"add table bridge {name}"]
        for hook in ("forward", "input", "output"):
            lines.append(f"add chain bridge {name} {hook} {{ type filter hook {hook} priority -100; }}")
        is_late = bool(shaping.delay or shaping.rate)
        for sender, receiver in sorted(paths):
            for hook, match in self._matches(sender, receiver):
                rule = f"add rule bridge {name} {hook} {match} {shaping.packets.nft}"
                if shaping.loss:
                    lines.append(f"{rule} {probability_match(shaping.loss)}drop")
                if is_late:
                    lines.append(f"{rule} meta mark set {self._number(sender)}")
        if is_late:
            lines += self._start_delay_line(name, sorted(paths), shaping)
        self.run(["nft", "-f", "-"], "\n".join([*lines, ""]))

    def remove_rules(self, name: str) -> None:
        super().remove_rules(name)
        if name in self._delay_lines:
            self.run(["nft", "delete", "table", "netdev", name])
            self._stop_delay_line(name)

    def stop_delay_lines(self) -> None:
        """End the processes of all delay lines."""
        for name in list(self._delay_lines):
            self._stop_delay_line(name)

    def _number(self, site: str) -> int:
        return self.topology.sites.index(site) + 1

    def _ports(self, site: str, only_service: bool = False) -> list[str]:
        topology, service_networks = self.topology, self.topology.networks_with("service")
        cards = (card for card in cards_in(topology, site) if card[1] in service_networks or not only_service)
        return [*(self.tap(*card) for card in cards), *(client_port(topology, site) for _ in service_networks)]

    def _matches(self, sender: str, receiver: str) -> Iterator[tuple[str, str]]:
        """Yield (hook, expression) for the frames of a path. Fence devices and the probes are the bridges' own."""
        senders, receivers = (_set(self._ports(site)) for site in (sender, receiver))
        if self._ports(sender) and self._ports(receiver):
            yield "forward", f"iifname {senders} oifname {receivers}"
        if OUTSIDE not in (sender, receiver):
            if devices := fence_devices_in(self.topology, receiver):
                yield "input", f"iifname {senders} ip daddr {_set(devices)}"
            if devices := fence_devices_in(self.topology, sender):
                yield "output", f"oifname {receivers} ip saddr {_set(devices)}"
        elif ports := self._ports(sender or receiver, only_service=True):
            yield ("input", f"iifname {_set(ports)}") if sender else ("output", f"oifname {_set(ports)}")

    def _start_delay_line(self, name: str, paths: Sequence[Path], shaping: PathShaping) -> list[str]:
        """Start the delay line ``name``, and return the commands of nft that divert the frames of ``paths`` to it."""
        self._level += 1
        passed, scale = self._level << _SITE_BITS, self.clock.time_scale
        ways: list[Way] = []
        lines = [f"add table netdev {name}"]
        for number, (sender, receiver) in enumerate(paths):
            for port in self._ports(receiver):
                way = Way(f"d{self._level}x{len(ways)}", port, passed | self._number(sender), number)
                ways.append(way)
                is_due = f"meta mark & {2**_SITE_BITS - 1} == {self._number(sender)} meta mark < {passed}"
                hook = f"type filter hook egress device {port} priority {self._level};"
                lines += [
                    f"add chain netdev {name} {port} {{ {hook} }}",
                    f"add rule netdev {name} {port} {is_due} fwd to {way.device}",
                ]
        settings = {"line": (shaping.delay * scale, shaping.rate / 8 / scale, Shaping.QUEUE * scale), "ways": ways}
        process = self._delay_lines[name] = subprocess.Popen(
            self.command([sys.executable, "-P", "-m", delay_line.__name__, json.dumps(settings)]),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        assert process.stdout is not None
        if (output := process.stdout.readline()) != b"\n":
            output += self._delay_lines.pop(name).communicate(timeout=_EXIT_TIMEOUT_S)[0]
            raise HostError(f"the link between two sites cannot be made: {output.decode(errors='replace')[-300:]}")
        self.ip_batch([f"link set {way.device} {setting}" for way in ways for setting in ("addrgenmode none", "up")])
        return lines

    def _stop_delay_line(self, name: str) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._delay_lines.pop(name).communicate(timeout=_EXIT_TIMEOUT_S)
