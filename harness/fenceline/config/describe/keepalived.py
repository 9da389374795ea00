"""The description of a keepalived cluster. It starts no application, so only files and checks reveal these."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.describe.applications import application_named, nginx_files
from fenceline.config.describe.directors import Director, directors_of, floating_addresses
from fenceline.config.describe.sections import Sections
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.keepalived.vrrp import VrrpInstance
from fenceline.config.formats.names import identifier
from fenceline.config.lint.haproxy.proxies import sections
from fenceline.config.source.failover_budget import failover_budget, slowest_check_s
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration

SSH_PORT = 22  # clients do not probe it
#: A command that looks for a process or a unit. The group is its name.
_LOOKUP = re.compile(
    r"\b(?:killall\s+-0|pidof(?:\s+-\w)*|pgrep(?:\s+-\w+)*|pkill\s+-0(?:\s+-\w)*|ps\s+(?:-\w+\s+)*-C|"
    r"systemctl\s+(?:-\S+\s+)*(?:is-active|status)(?:\s+-\S+)*|service(?=\s+\S+\s+status)|"
    r"ps\b[^|\n]*\|\s*grep(?!\s+-v)(?:\s+-\w+)*)\s+[\"']?(?:/\S*/)?([A-Za-z][\w.-]{0,14})"
)
#: A connection to the director itself. The group is the port, if there is one.
_LOCAL_PORT = re.compile(r"(?:(?:localhost|127\.0\.0\.1)(?:[:/ ](\d{2,5})\b)|http://(?:localhost|127\.0\.0\.1)(?!:))")
_ALWAYS_RUNNING = ("keepalived", "sshd", "ssh", "systemd", "init")


class KeepalivedCluster:
    """The cluster of ``config``.

    Attributes:
        interface: The interface on which clients arrive.
        vips: Its floating IPv4 addresses.
        other_addresses: The floating addresses that run, but are not observed.
        units: The applications on the directors.
        checked_ports: The ports on a director to which its checks connect.
        virtual_servers: The block of each virtual server in ``sections``, by its address.

    Raises:
        FencelineError: If no VRRP instance has an IPv4 address.
    """

    def __init__(self, config: SourceConfig, budget: str | None) -> None:
        self.config, self._explicit_budget = config, budget
        self.directors = directors_of(config)
        self.first = self.directors[0]
        addresses = [each for instance in self.first.instances.values() for each in floating_addresses(instance)]
        if not (ipv4 := [(address, interface) for address, interface, _ in addresses if ":" not in address]):
            raise FencelineError(
                f"{self.first.file.source.name}: no vrrp_instance has an IPv4 address that clients could probe"
            )
        self.interface = ipv4[0][1]
        self.vips = list(dict.fromkeys(address for address, interface in ipv4 if interface == self.interface))
        self.other_addresses = [address for address, _, _ in addresses if address not in self.vips]
        checks = _checks_text(config, self.directors)
        self.units, self.checked_ports = _application_names(config, checks), _checked_ports(checks)
        self.virtual_servers: dict[str, Directive] = {}

    def sections(self) -> Sections:
        """Return the cluster."""
        machines, budget = [each.name for each in self.directors], failover_budget(self.config, self._explicit_budget)
        return Sections(machines, budget, self._stack(), dict(self._services()))

    def _applications(self) -> Iterator[dict[str, Any]]:
        """Yield the entry of each unit. The checks tell its port, unless one of them uses the usual one."""
        known = {unit: application for unit in self.units if (application := application_named(unit))}
        ports = [port for port in self.checked_ports if all(port != each.port for each in known.values())]
        is_moved = ports == self.checked_ports
        for unit in self.units:
            process, port = (known[unit].process, known[unit].port) if unit in known else ("", 0)
            if ports and (is_moved or not port):
                port = ports.pop(0)
            yield {
                "kind": "resource",
                "agent": f"systemd:{unit}",
                "port": port or None,
                "process": process or unit[:15],
            }

    @property
    def observed(self) -> list[VrrpInstance]:
        """The first director's instances that have an address which clients probe."""
        instances = self.first.instances.values()
        return [each for each in instances if any(address in self.vips for address, _, _ in floating_addresses(each))]

    def _stack(self) -> dict[str, Any]:
        instance, instances = self.observed[0], self.observed
        advert_s = max(parse_seconds(each.option("advert_int", "1")) or 1.0 for each in instances)
        preferred = (next(iter(self._by_priority(each).values())) for each in instances)
        delays = (each.option("preempt_delay") for each in preferred if not each.is_master and not each.nopreempt)
        delay_s = max((parse_seconds(text) or 0.0 for text in delays), default=0.0)
        return {
            "kind": "keepalived",
            "advert_interval": format_duration(max(0.01, advert_s)),
            "transport": "unicast" if instance.block.last("unicast_peer") else "multicast",
            "adverts_on": "service" if instance.option("interface") in ("", self.interface) else "heartbeat",
            "check_interval": format_duration(max(1.0, slowest_check_s(self.config))),
            "preempt_delay": format_duration(min(delay_s, 1000.0)),
        } | self._check_timeout()

    def _check_timeout(self) -> dict[str, str]:
        """Return the field for the shortest timeout of a script whose first failure counts, if there is one."""
        timeouts_s = []
        for script in (script for file in self.config.keepalived for script in file.root.all("vrrp_script")):
            fall, timeout = script.last("fall"), script.last("timeout") or script.last("interval")
            if fall is None or fall.value == "1":
                timeouts_s.append(parse_seconds(timeout.value if timeout else "") or 1.0)
        return {"check_timeout": format_duration(max(1.0, min(timeouts_s)))} if timeouts_s else {}

    def _services(self) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield a service for each sync group, and for each observed instance that is in none."""
        groups = {
            name: group.value
            for group in self.first.file.root.all("vrrp_sync_group")
            for line in group.inside("group")
            for name in line.words
        }
        by_service: dict[str, list[VrrpInstance]] = {}
        for instance in self.observed:
            name = identifier(groups.get(instance.block.value, instance.block.value), "service")
            by_service.setdefault(name, []).append(instance)
        unused = list(self.vips)
        for name, instances in by_service.items():
            own = [each for instance in instances for each, _, _ in floating_addresses(instance) if each in unused]
            if not (own := list(dict.fromkeys(own))):
                continue
            unused = [address for address in unused if address not in own]
            servers = ((address, server) for address in own if (server := self._virtual_server(address)))
            probed, server = next(servers, (self._probed_address(own), None))
            own.sort(key=lambda address: address != probed)
            group: list[dict[str, Any]] = [{"kind": "vip", "address": each} for each in own]
            if server:
                group.append(server)
            elif len(unused) + len(own) == len(self.vips) or self._serves(probed):
                group += self._applications()
            yield name, {"group": group, "domain": self._domain(instances[0])}

    def _bound_addresses(self) -> list[str]:
        """Return the floating addresses that the applications' files name as those on which they listen."""
        text = "\n".join(file.source.text for file in self.config.service_files)
        return [vip for vip in self.vips if re.search(rf"(?m)^\s*(bind|listen)\s.*\b{re.escape(vip)}:", text)]

    def _probed_address(self, addresses: list[str]) -> str:
        return next((address for address in addresses if address in self._bound_addresses()), addresses[0])

    def _serves(self, address: str) -> bool:
        """Return whether the probed port is open on ``address`` too, and not only on the first floating address."""
        return not self._bound_addresses() or self._bound_addresses() == [address]

    def _by_priority(self, instance: VrrpInstance) -> dict[str, VrrpInstance]:
        """Return each director's counterpart of ``instance``, the one with the highest priority first."""
        pairs = [(each.name, own) for each in self.directors if (own := each.counterpart(instance))]
        return dict(sorted(pairs, key=lambda pair: -pair[1].priority))

    def _domain(self, instance: VrrpInstance) -> dict[str, Any]:
        nodes = list(instances := self._by_priority(instance))
        is_ordered = len(nodes) > 1 and instances[nodes[0]].priority > instances[nodes[1]].priority
        # nopreempt is taken as the intention not to fail back, whether or not it has that effect.
        return {"nodes": nodes, "ordered": is_ordered, "failback": is_ordered and not instances[nodes[0]].nopreempt}

    def _virtual_server(self, vip: str) -> dict[str, Any] | None:
        """Return the group entry of the first TCP virtual server at ``vip``, with the addresses of its real servers."""
        for block in self.first.file.root.all("virtual_server"):
            servers = [each for each in block.all("real_server") if re.fullmatch(r"[\d.]+", "".join(each.words[1:2]))]
            is_tcp = (protocol := block.last("protocol")) is None or protocol.value.upper() == "TCP"
            groups = (
                each for each in self.first.file.root.all("virtual_server_group") if each.value == block.words[-1]
            )
            sockets = [block.words[1:], *(line.words for group in groups for line in group.body or ())]
            port = next((port_number(words[-1]) for words in sockets if words[:1] == (vip,)), 0)
            if not (servers and is_tcp and port) or port == SSH_PORT:
                continue
            self.virtual_servers[vip] = block
            kind = block.last("lb_kind", "lvs_method")
            forwarding = kind.words[-1].lower() if kind and kind.words[-1].lower() in ("dr", "tun") else "nat"
            loop = block.last("delay_loop")
            return {
                "kind": "virtual-server",
                "port": port,
                "real_servers": [each.words[1] for each in servers],
                "forwarding": forwarding,
                "interval": format_duration(max(1.0, (parse_seconds(loop.value) if loop else None) or 60.0)),
            }
        return None


def _checks_text(config: SourceConfig, directors: Sequence[Director]) -> str:
    """Return the commands of the directors' checks, and the text of the scripts that they name."""
    blocks = [block for each in directors for block in each.file.root.all("vrrp_script", "vrrp_track_process")]
    commands = [line.value for block in blocks for line in block.all("script")]
    commands += [f"pidof {line.words[1]}" for block in blocks for line in block.all("process") if line.value]
    names = {PurePosixPath(word).name for command in commands for word in command.split()}
    scripts = [re.sub(r"(?m)^\s*#.*", "", file.source.text) for file in config.service_files if file.basename in names]
    return "\n".join([*commands, *scripts])


def _application_names(config: SourceConfig, checks: str) -> list[str]:
    """Return the units that run on the directors. ``checks`` is the result of ``_checks_text``."""
    names = ["haproxy"] * any(sections(config)) + ["nginx"] * bool(nginx_files(config.service_files))
    looked_up = [name.removesuffix(".service") for name in _LOOKUP.findall(checks)]
    # The name of a script that the input lacks, such as check_haproxy.sh, is all that is known of it.
    names += filter(application_named, looked_up or ([] if names else re.split(r"[\W_]+", checks)))
    # A misspelt name is a mistake in the check, and no application.
    known = [*names, *_ALWAYS_RUNNING]
    names += [name for name in looked_up if not get_close_matches(name, known, 1, 0.7)]
    return list(dict.fromkeys(names))


def _checked_ports(checks: str) -> list[int]:
    """Return the ports on the director to which the ``checks`` connect."""
    return list(dict.fromkeys(port for text in _LOCAL_PORT.findall(checks) if 0 < (port := int(text or 80)) < 2**16))


def port_number(word: str) -> int:
    """Return the port ``word``, or 0 if it is none."""
    return int(word) if re.fullmatch(r"\d{1,5}", word) and int(word) < 2**16 else 0
