"""The topology of an adopted keepalived cluster. Its networks and interfaces are those that the files name."""

from __future__ import annotations

import ipaddress
import re
from dataclasses import replace
from typing import Any

from fenceline.applications.address_responder import ADDRESS_PROBE_PORT
from fenceline.attach.keepalived_syntax import INCLUDE
from fenceline.config.adopt.adoption import Adoption, with_files
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.keepalived import applications
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.software import back_ends
from fenceline.config.adopt.software.recipe import OWN_PROGRAM, Site
from fenceline.config.adopt.software.selection import real_software
from fenceline.config.adopt.stubs import Stub
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.describe.applications import application_of
from fenceline.config.describe.directors import Director, floating_addresses, unicast_addresses
from fenceline.config.describe.keepalived import SSH_PORT, KeepalivedCluster, port_number
from fenceline.config.describe.membership import Membership
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder, add_agent, add_element, add_pairs
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.keepalived.vrrp import VrrpInstance
from fenceline.config.formats.names import identifier
from fenceline.model.addressing import MAX_HELPERS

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
    cluster: KeepalivedCluster, name: str, dispositions: Dispositions, forced_stubs: frozenset[str]
) -> Adoption:
    """Adopt ``cluster``. ``forced_stubs`` are names of applications."""
    return _Builder(cluster, dispositions, forced_stubs).build(name)


class _Builder:
    def __init__(self, cluster: KeepalivedCluster, dispositions: Dispositions, forced_stubs: frozenset[str]) -> None:
        config = cluster.config
        self._dispositions, self._forced_stubs = dispositions, forced_stubs
        self._cluster, self._input, self._directors = cluster, config, cluster.directors
        self._first, self._interface, self._vips = cluster.first, cluster.interface, cluster.vips
        self._config = replace(config, cib=self._equivalent_cib(cluster.units))
        self._layout = Layout(self._config, Membership(self._config), dispositions)
        self._installation = Installation(config, self._layout.members, self._layout.new_addresses, dispositions)
        self._questions: list[tuple[str, str, str]] = []
        self._nodes: dict[str, dict[str, Any]] = {director.name: {} for director in self._directors}
        #: The machine of each real server, by its address in the input.
        self._real_servers: dict[str, str] = {}
        if others := cluster.other_addresses:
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

    def build(self, name: str) -> Adoption:
        sections = self._cluster.sections()
        networks = self._networks()
        entries = self._applications()
        for service in sections.services.values():
            service["group"] = self._group(service["group"], entries)
        self._installation.not_tested += [
            f"{' '.join(block.words)}: no client probes it"
            for block in self._first.file.root.all("virtual_server")
            if block not in self._cluster.virtual_servers.values()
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
            "stack": with_files(sections.stack),
            "fencing": sections.fencing,
            "services": sections.services,
        }
        return Adoption(raw, self._installation, sections.budget, self._questions, addresses=self._layout.new_addresses)

    # Networks

    def _interfaces(self, director: Director) -> list[str]:
        """Return the interfaces that the file of ``director`` names: first those of the observed addresses."""
        instances = director.instances.values()
        addresses = [each for instance in instances for each in floating_addresses(instance)]
        names = [interface for address, interface, _ in addresses if address in self._vips][:1]
        names += [self._cluster.observed[0].option("interface")] if director is self._first else []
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

    # Applications and services

    def _applications(self) -> list[dict[str, Any]]:
        """Install the applications, and return their entries for a service's ``group``."""
        resources = [each for each in self._config.require_cib.resources if each.kind == "systemd"]
        vips = tuple(self._layout.new_addresses.values())
        sites = []
        for each in resources:
            application = application_of(self._config, each) or OWN_PROGRAM
            sites.append(Site(each, application, self._config, self._layout, vips, "", len(resources) == 1))
        real = real_software(sites, self._forced_stubs)
        listening = [recipe.entry.get("port") for recipe in real.values()]
        has_files = any(recipe.supplied for recipe in real.values())
        checked = self._cluster.checked_ports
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

    def _group(self, described: list[dict[str, Any]], entries: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Return the ``described`` group with the test cluster's addresses, servers and applications (``entries``)."""
        vips, last = [entry for entry in described if entry["kind"] == "vip"], described[-1]
        group = [vip | {"address": self._layout.new_addresses[vip["address"]]} for vip in vips]
        if last["kind"] == "resource" and "port" in entries[0]:
            return group + entries
        if last["kind"] == "virtual-server":
            if last["forwarding"] == "nat":
                location = self._first.file.at(self._cluster.virtual_servers[vips[0]["address"]])
                applications.record_forwarding(self._input, location, self._dispositions)
                self._installation.run(
                    "echo 1 >/proc/sys/net/ipv4/ip_forward",
                    "for c in /proc/sys/net/ipv4/conf/*; do echo 0 >$c/send_redirects; done",
                )
            machines = filter(None, map(self._real_server, last["real_servers"]))
            group.append(last | {"real_servers": list(dict.fromkeys(machines))})
        else:
            group[0]["probe_port"] = ADDRESS_PROBE_PORT
        self._installation.run(*(f"systemctl --no-block start {entry['agent'][8:]}" for entry in entries))
        return group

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
                port_number(word)
                for before, word in zip(words, words[1:], strict=False)
                if re.search(r"\d$|_port$", before)
            ]
            self._installation.add(back_ends.PATH, back_ends.PROGRAM, machine=machine)
            sockets = (f"0.0.0.0:{port}" for port in ports if port and port != SSH_PORT)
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


def _lines(block: Directive) -> list[int]:
    return [block.line, *(line for child in block.body or () for line in _lines(child))]
