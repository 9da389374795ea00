"""The topology of an adopted keepalived cluster. Its networks and interfaces are those that the files name."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from fenceline.attach.keepalived_syntax import INCLUDE
from fenceline.config.adopt.adoption import CONFIG, Adoption
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.keepalived import applications
from fenceline.config.adopt.keepalived.directors import Director, directors_of, floating_addresses, unicast_addresses
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.software import back_ends
from fenceline.config.adopt.software.recipe import Site
from fenceline.config.adopt.software.selection import real_software
from fenceline.config.adopt.stubs import ADDRESS_PROBE_PORT, Stub
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder, add_agent, add_element, add_pairs
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.keepalived.vrrp import VrrpInstance
from fenceline.config.formats.names import identifier
from fenceline.config.source.failover_budget import failover_budget, slowest_check_s
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.addressing import MAX_HELPERS
from fenceline.model.units import format_duration

_INTERFACE = re.compile(r"(?!lo$)[A-Za-z][\w.-]{0,14}")
_MAX_INTERFACES = 6
_TEST_SERVER = "the real servers are test back ends"
_EDITS = (
    disabled("smtp_alert", "there is no mail server"),
    disabled("digest", _TEST_SERVER),
    Edit(r"\bSSL_GET\b", "HTTP_GET", _TEST_SERVER),
    Edit(r"(status_code\s+)(?!200\b)\d+", r"\g<1>200", _TEST_SERVER),
)


def adopt_keepalived(
    config: SourceConfig, name: str, budget: str | None, dispositions: Dispositions, forced_stubs: frozenset[str]
) -> Adoption:
    """Adopt the cluster of ``config``. ``forced_stubs`` are names of applications.

    Raises:
        FencelineError: If no VRRP instance has an IPv4 address.
    """
    return _Builder(config, dispositions, forced_stubs).build(name, budget)


_SSH_PORT = 22  # a test back end cannot listen on it


class _Builder:
    def __init__(self, config: SourceConfig, dispositions: Dispositions, forced_stubs: frozenset[str]) -> None:
        self._dispositions, self._forced_stubs = dispositions, forced_stubs
        self._directors = directors_of(config)
        self._first = self._directors[0]
        addresses = [each for instance in self._first.instances.values() for each in floating_addresses(instance)]
        if not (ipv4 := [(address, interface) for address, interface, _ in addresses if ":" not in address]):
            raise FencelineError(
                f"{self._first.file.source.name}: no vrrp_instance has an IPv4 address that clients could probe"
            )
        #: The interface on which clients arrive. Addresses on the others run, but are not observed.
        self._interface = ipv4[0][1]
        self._vips = list(dict.fromkeys(address for address, interface in ipv4 if interface == self._interface))
        self._checks = applications.checks_text(config, self._directors)
        self._input = config
        self._config = replace(config, cib=self._equivalent_cib(applications.application_names(config, self._checks)))
        self._layout = Layout(self._config, dispositions)
        self._installation = Installation(config, self._layout.members, self._layout.new_addresses, dispositions)
        self._questions: list[tuple[str, str, str]] = []
        self._nodes: dict[str, dict[str, Any]] = {director.name: {} for director in self._directors}
        #: The machine of each real server, by its address in the input.
        self._real_servers: dict[str, str] = {}
        self._probed_servers: list[Directive] = []
        if others := [address for address, _, _ in addresses if address not in self._vips]:
            self._installation.not_tested.append(f"{', '.join(others)}: clients have only one network, with IPv4")

    def _equivalent_cib(self, units: list[str]) -> Cib:
        """Return a CIB with the directors, their addresses and their applications."""
        builder = CibBuilder()
        for number, director in enumerate(self._directors, 1):
            add_element(builder.section("nodes"), "node", 1, id=str(number), uname=director.name)
        instances = self._first.instances.values()
        lines = {address: line.line for instance in instances for address, _, line in floating_addresses(instance)}
        for address in self._vips:
            primitive = add_agent(builder.section("resources"), "primitive", address, "IPaddr2", lines[address])
            add_pairs(primitive, "instance_attributes", [("ip", address), ("nic", self._interface)], lines[address])
        for unit in units:
            add_agent(builder.section("resources"), "primitive", unit, f"systemd:{unit}", 0)
        return Cib(self._first.file.source, builder.root)

    def build(self, name: str, explicit_budget: str | None) -> Adoption:
        budget = failover_budget(self._input, explicit_budget)
        networks = self._networks()
        entries = self._applications()
        services = dict(self._services(entries))
        for service in services.values():
            service["failover_budget"] = format_duration(budget.total)
        self._installation.not_tested += [
            f"{' '.join(block.words)}: no client probes it"
            for block in self._first.file.root.all("virtual_server")
            if block not in self._probed_servers
        ]
        process = next((entry["process"] for entry in entries), "")
        applications.add_missing_scripts(self._input, self._directors, process, self._installation, self._dispositions)
        for director in self._directors:
            self._install(director)
        raw = {
            "name": identifier(name, "adopted"),
            "description": "adopted from " + ", ".join(file.name for file in self._input.files)[:200],
            "nodes": self._nodes,
            "networks": networks,
            "stack": self._stack(),
            "fencing": {"method": "none"},
            "services": services,
        }
        return Adoption(raw, self._installation, budget, self._questions, addresses=self._layout.new_addresses)

    # Networks

    @property
    def _observed(self) -> list[VrrpInstance]:
        """The first director's instances that have an address which clients probe."""
        instances = self._first.instances.values()
        return [each for each in instances if any(address in self._vips for address, _, _ in floating_addresses(each))]

    def _interfaces(self, director: Director) -> list[str]:
        """Return the interfaces that the file of ``director`` names: first those of the observed addresses."""
        instances = director.instances.values()
        addresses = [each for instance in instances for each in floating_addresses(instance)]
        names = [interface for address, interface, _ in addresses if address in self._vips][:1]
        names += [self._observed[0].option("interface")] if director is self._first else []
        names += [instance.option("interface") for instance in instances]
        names += [interface for _, interface, _ in addresses]
        names += [line.name for instance in instances for line in instance.block.inside("track_interface")]
        return [name for name in dict.fromkeys(names) if _INTERFACE.fullmatch(name)][:_MAX_INTERFACES]

    def _networks(self) -> dict[str, Any]:
        """Return the networks, and give the directors the addresses from which they send adverts."""
        networks = self._layout.networks(has_storage=False)
        first = networks.pop("heartbeat")
        others = [name for name in self._interfaces(self._first) if name != self._interface]
        links = {
            f"heartbeat-{number}" if others[1:] else "heartbeat": {
                "role": "heartbeat",
                "subnet": f"{first['subnet'].rsplit('.', 2)[0]}.{10 + number}.0/24",
            }
            | ({"device": interface} if interface else {})
            for number, interface in enumerate(others or [""], 1)
        }
        for index, director in enumerate(self._directors):
            if spare := self._layout.service_address(index):
                self._nodes[director.name]["addresses"] = spare
        for instance in self._first.instances.values():
            instances = [director.counterpart(instance) for director in self._directors]
            self._add_unicast_addresses(instances, instance.option("interface"))
        return {"service": networks["service"], **links, "management": networks["management"]}

    def _add_unicast_addresses(self, instances: list[VrrpInstance | None], interface: str) -> None:
        addresses = unicast_addresses(instances)
        hosts = [ipaddress.IPv4Address(address) for address in addresses if address]
        is_usable = all(host in self._layout.service and 0 < host.packed[3] < 255 for host in hosts)
        is_distinct = len(set(hosts) - set(self._layout.vips.values())) == len(addresses)
        for director, address in zip(self._directors, addresses, strict=True):
            if is_usable and is_distinct and interface == self._interface:
                self._nodes[director.name]["addresses"] = {"service": address}
                self._layout.reserve(address)
            elif address and _INTERFACE.fullmatch(interface):
                routes = [f"ip route add {peer} dev {interface}" for peer in addresses if peer and peer != address]
                commands = (f"{command} || :" for command in (f"ip addr add {address} dev {interface}", *routes))
                self._installation.run(*commands, machine=director.name)

    def _stack(self) -> dict[str, Any]:
        instance, instances = self._observed[0], self._observed
        advert_s = max(parse_seconds(each.option("advert_int", "1")) or 1.0 for each in instances)
        preferred = (next(iter(self._by_priority(each).values())) for each in instances)
        delays = (each.option("preempt_delay") for each in preferred if not each.is_master and not each.nopreempt)
        delay_s = max((parse_seconds(text) or 0.0 for text in delays), default=0.0)
        return {
            "kind": "keepalived",
            "config": CONFIG,
            "advert_interval": format_duration(max(0.01, advert_s)),
            "transport": "unicast" if instance.block.last("unicast_peer") else "multicast",
            "adverts_on": "service" if instance.option("interface") in ("", self._interface) else "heartbeat",
            "check_interval": format_duration(max(1.0, slowest_check_s(self._input))),
            "preempt_delay": format_duration(min(delay_s, 1000.0)),
        }

    # Applications and services

    def _applications(self) -> list[dict[str, Any]]:
        """Install the applications, and return their entries for a service's ``group``."""
        resources = [each for each in self._config.require_cib.resources if each.kind == "systemd"]
        vips = tuple(self._layout.new_addresses.values())
        sites = [Site(each, self._config, self._layout, vips, "", len(resources) == 1) for each in resources]
        real = real_software(sites, self._forced_stubs)
        listening = [recipe.entry.get("port") for recipe in real.values()]
        has_files = any(recipe.supplied for recipe in real.values())
        checked = applications.checked_ports(self._checks)
        ports = [port for port in checked if port not in listening and not has_files]
        if ports and ports == checked:
            real = {}  # with generated settings, it would not be the application that the checks watch
        entries: list[dict[str, Any]] = []
        for resource in resources:
            if (recipe := real.get(resource.id)) is not None:
                self._installation.add_recipe(resource, recipe)
                self._questions += [(resource.location, *recipe.assumption)] if recipe.assumption else []
                entry = {"agent": recipe.agent or resource.agent, "process": resource.id[:15], **recipe.entry}
            else:
                port = ports.pop(0) if ports else ADDRESS_PROBE_PORT + 1 + len(entries)
                self._installation.add_stub(resource, Stub(resource.id, port, own_process=resource.id[:15]))
                entry = {"agent": resource.agent, "port": port, "process": resource.id[:15], "probe": {"http": "/"}}
            entries.append({"kind": "resource", **entry})
        if ports:
            self._installation.add(back_ends.PATH, back_ends.PROGRAM)
            self._installation.run(back_ends.start_command(f"0.0.0.0:{port}" for port in ports))
            self._installation.not_tested.append(f"the application on port {ports[0]}, which is not in the input")
        # Clients probe the first that listens. A proxy comes before its servers.
        entries.sort(key=lambda entry: "port" not in entry)
        for entry in entries[1:]:
            if entry.pop("probe", None):
                self._installation.not_tested.append(f"whether {entry['process']} answers: no client probes it")
        return entries

    def _services(self, entries: list[dict[str, Any]]) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield a service for each sync group, and for each observed instance that is in none."""
        groups = {
            name: group.value
            for group in self._first.file.root.all("vrrp_sync_group")
            for line in group.inside("group")
            for name in line.words
        }
        by_service: dict[str, list[VrrpInstance]] = {}
        for instance in self._observed:
            name = identifier(groups.get(instance.block.value, instance.block.value), "service")
            by_service.setdefault(name, []).append(instance)
        unused = list(self._vips)
        for name, instances in by_service.items():
            own = [each for instance in instances for each, _, _ in floating_addresses(instance) if each in unused]
            if not (own := list(dict.fromkeys(own))):
                continue
            unused = [address for address in unused if address not in own]
            servers = ((address, server) for address in own if (server := self._virtual_server(address)))
            probed, server = next(servers, (self._probed_address(own), None))
            own.sort(key=lambda address: address != probed)
            group: list[dict[str, Any]] = [{"kind": "vip", "address": self._layout.new_addresses[each]} for each in own]
            if server:
                group.append(server)
                self._installation.run(*(f"systemctl --no-block start {entry['agent'][8:]}" for entry in entries))
            elif (
                entries and "port" in entries[0] and (len(unused) + len(own) == len(self._vips) or self._serves(probed))
            ):
                group += entries
            else:
                group[0]["probe_port"] = ADDRESS_PROBE_PORT
                self._installation.run(*(f"systemctl --no-block start {entry['agent'][8:]}" for entry in entries))
            yield name, {"group": group, "domain": self._domain(instances[0])}

    def _bound_addresses(self) -> list[str]:
        """Return the floating addresses that the applications' files name as those on which they listen."""
        text = "\n".join(file.source.text for file in self._input.service_files)
        return [vip for vip in self._vips if re.search(rf"(?m)^\s*(bind|listen)\s.*\b{re.escape(vip)}:", text)]

    def _probed_address(self, addresses: list[str]) -> str:
        return next((address for address in addresses if address in self._bound_addresses()), addresses[0])

    def _serves(self, address: str) -> bool:
        """Return whether the probed port is open on ``address`` too, and not only on the first floating address."""
        return not self._bound_addresses() or self._bound_addresses() == [address]

    def _by_priority(self, instance: VrrpInstance) -> dict[str, VrrpInstance]:
        """Return each director's counterpart of ``instance``, the one with the highest priority first."""
        pairs = [(each.name, own) for each in self._directors if (own := each.counterpart(instance))]
        return dict(sorted(pairs, key=lambda pair: -pair[1].priority))

    def _domain(self, instance: VrrpInstance) -> dict[str, Any]:
        nodes = list(instances := self._by_priority(instance))
        is_ordered = len(nodes) > 1 and instances[nodes[0]].priority > instances[nodes[1]].priority
        # nopreempt is taken as the intention not to fail back, whether or not it has that effect.
        return {"nodes": nodes, "ordered": is_ordered, "failback": is_ordered and not instances[nodes[0]].nopreempt}

    def _virtual_server(self, vip: str) -> dict[str, Any] | None:
        """Return the group entry of the first TCP virtual server at ``vip``, and add its real servers."""
        for block in self._first.file.root.all("virtual_server"):
            servers = [each for each in block.all("real_server") if re.fullmatch(r"[\d.]+", "".join(each.words[1:2]))]
            is_tcp = (protocol := block.last("protocol")) is None or protocol.value.upper() == "TCP"
            groups = (
                each for each in self._first.file.root.all("virtual_server_group") if each.value == block.words[-1]
            )
            sockets = [block.words[1:], *(line.words for group in groups for line in group.body or ())]
            port = next((_port(words[-1]) for words in sockets if words[:1] == (vip,)), 0)
            if not (servers and is_tcp and port) or port == _SSH_PORT:
                continue
            self._probed_servers.append(block)
            kind = block.last("lb_kind", "lvs_method")
            forwarding = kind.words[-1].lower() if kind and kind.words[-1].lower() in ("dr", "tun") else "nat"
            if forwarding == "nat":
                applications.record_forwarding(self._input, self._first.file.at(block), self._dispositions)
                self._installation.run(
                    "echo 1 >/proc/sys/net/ipv4/ip_forward",
                    "for c in /proc/sys/net/ipv4/conf/*; do echo 0 >$c/send_redirects; done",
                )
            loop = block.last("delay_loop")
            return {
                "kind": "virtual-server",
                "port": port,
                "real_servers": list(
                    dict.fromkeys(filter(None, (self._real_server(each.words[1]) for each in servers)))
                ),
                "forwarding": forwarding,
                "interval": format_duration(max(1.0, (parse_seconds(loop.value) if loop else None) or 60.0)),
            }
        return None

    def _real_server(self, address: str) -> str:
        """Return the machine of the real server at ``address``, or "" if there are too many."""
        if address not in self._real_servers and len(self._real_servers) < MAX_HELPERS:
            machine = self._real_servers[address] = f"server-{len(self._real_servers) + 1}"
            is_usable = self._layout.is_free(address)
            own = address if is_usable else str(self._layout.allocate_address())
            self._layout.reserve(own)
            self._nodes[machine] = {"role": "real-server", "memory": "256M", "addresses": {"service": own}}
            blocks = [block for each in self._directors for block in each.file.root.all("virtual_server")]
            words = [word for block in blocks for word in block.flat() if word != "virtual_server"]
            # These include the ports of the servers and of their checks.
            ports = [
                _port(word) for before, word in zip(words, words[1:], strict=False) if re.search(r"\d$|_port$", before)
            ]
            self._installation.add(back_ends.PATH, back_ends.PROGRAM, machine=machine)
            sockets = (f"0.0.0.0:{port}" for port in ports if port and port != _SSH_PORT)
            self._installation.run(back_ends.start_command(sockets), machine=machine)
            self._installation.not_tested.append("the real servers and their settings, which are test back ends")
        return self._real_servers.get(address, "")

    def _install(self, director: Director) -> None:
        edits = list(_EDITS)
        for own, first in zip(self._interfaces(director), self._interfaces(self._first), strict=False):
            if own not in self._interfaces(self._first):
                edits.append(renamed(own, first, "all directors have the same interfaces"))
        for server in (line for block in director.file.root.all("virtual_server") for line in block.all("real_server")):
            if machine := self._real_servers.get("".join(server.words[1:2])):
                new = self._nodes[machine]["addresses"]["service"]
                edits += [
                    renamed(server.words[1], new, "that is its machine's address", line) for line in _lines(server)
                ]
        supplied = Supplied(director.file.source, "/etc/keepalived/keepalived.conf", tuple(edits))
        self._installation.supply(supplied, director.name)
        for line in director.file.source.lines:
            if include := INCLUDE.match(line):  # the others are expanded
                text = f"the files that keepalived includes as {include['pattern'].strip()}: none was found"
                if text not in self._installation.not_tested:
                    self._installation.not_tested.append(text)
        if director.is_derived:
            location = director.file.source.name
            self._questions.append((location, "What is the other director's file?", "the same, with a lower priority"))
            self._installation.not_tested.append("the second director's own file, which is not in the input")


def _port(word: str) -> int:
    return int(word) if re.fullmatch(r"\d{1,5}", word) and int(word) < 2**16 else 0


def _lines(block: Directive) -> list[int]:
    return [block.line, *(line for child in block.body or () for line in _lines(child))]
