"""Machine names, networks and addresses of an adopted cluster. They stay as in the input wherever the test cluster
allows."""

from __future__ import annotations

import functools
import ipaddress
import itertools
import re
from collections.abc import Collection
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.convert.draft_resources import FALLBACK_NETWORK
from fenceline.config.convert.pacemaker.votequorum import QUORUM_HOST
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.fencing import fence_targets
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.names import identifier
from fenceline.config.source.fence_devices import ADDRESS_PARAMETERS, IPMI_AGENTS
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of
from fenceline.model.units import format_duration

#: The dummy interface for IPv6 addresses. The test cluster's networks are IPv4 only.
_IPV6_INTERFACE = "six0"
#: The first host number for machines whose usual address is taken by an address from the input.
_FIRST_SPARE_HOST = 200
_MACHINE_HOSTS = range(11, 61)  # The usual host numbers of machines; see model/addressing.py.


class Layout:
    """The names and addresses of an adopted cluster.

    Attributes:
        names: The machine name of each member.
        service: The clients' network, once a floating address has chosen it.
        device: The name of the members' interface in the clients' network, if the input sets one.
        moved: The new address of each IPaddr2 resource whose address had to change, by resource id.
        rings: (network, address by member) for each Corosync link. The network is None if the test cluster cannot
            reproduce it.
    """

    def __init__(self, config: SourceConfig, dispositions: Dispositions) -> None:
        self._config, self._dispositions = config, dispositions
        self.names = self._machine_names()
        self._nodes = {self._name_of(node): node for node in (nodes_of(config.corosync) if config.corosync else ())}
        self.service: ipaddress.IPv4Network | None = None
        self.device: str | None = None
        self._vips: dict[str, ipaddress.IPv4Address] = {}
        self.moved: dict[str, ipaddress.IPv4Address] = {}
        #: The dummy interface for an IPaddr2, by resource id; "" if its ``nic`` parameter must be removed.
        self.interfaces: dict[str, str] = {}
        self.rings = self._rings()

    def _machine_names(self) -> dict[str, str]:
        names: dict[str, str] = {}
        for name in self._config.members:
            short = name if re.fullmatch(r"[\d.]+|.*:.*", name) else name.split(".")[0]
            machine = identifier(short, "node")
            while machine in (*names.values(), "client", QUORUM_HOST, "storage-host", "nfs-server"):
                machine = f"{machine[:28]}-x"
            names[name] = machine
            if machine != name and self._config.cib is not None and name in self._config.cib.nodes:
                self._dispositions.record(
                    self._config.cib.at(self._config.cib.nodes[name]),
                    "stood in",
                    f"{name} is renamed to {machine}, in the CIB and in corosync.conf",
                )
        return names

    def machine(self, name: str) -> str | None:
        """Return the machine of the member ``name``, which may be a short or a fully qualified name."""
        if name in self.names:
            return self.names[name]
        matches = [machine for other, machine in self.names.items() if other.split(".")[0] == name.split(".")[0]]
        return matches[0] if len(matches) == 1 else None

    @functools.cached_property
    def node_ids(self) -> dict[str, int]:
        """The Corosync node id of each machine: the configured one, or a free one."""
        configured = {
            self.names[name]: int(number)
            for name, node in self._nodes.items()
            if name in self.names and re.fullmatch(r"[1-9]\d{0,9}", number := _value(node, "nodeid"))
        }
        free = (number for number in itertools.count(1) if number not in configured.values())
        return {
            machine: configured[machine] if machine in configured else next(free) for machine in self.names.values()
        }

    def machine_of(self, node: Directive) -> str | None:
        """Return the machine of a nodelist entry, matched by its name, an address, or its node id in the CIB."""
        return self.machine(self._name_of(node))

    def _name_of(self, node: Directive) -> str:
        values = {directive.name.rstrip(":"): directive.value for directive in node.body or ()}
        for key in ("name", "ring0_addr", "ring1_addr"):
            value = values.get(key, "")
            if value in self._config.members:
                return value
            matches = [name for name in self._config.members if value and name.split(".")[0] == value.split(".")[0]]
            if len(matches) == 1 and not re.fullmatch(r"[\d.]+", value):
                return matches[0]
        number = values.get("nodeid", "")
        cib = self._config.cib
        return next((name for name, element in cib.nodes.items() if element.get("id") == number), "") if cib else ""

    def _rings(self) -> list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]]:
        """Return the network and the members' addresses of each link. The network is None if the test cluster
        cannot reproduce it."""
        if not self._nodes and (interface_rings := self._interface_rings()):
            return interface_rings
        count = max(
            (
                len(
                    {directive.name for directive in node.body or () if re.fullmatch(r"ring\d+_addr:?", directive.name)}
                )
                for node in self._nodes.values()
            ),
            default=1,
        )
        rings: list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]] = []
        for ring in range(max(1, min(count, 8))):
            addresses = {
                name: address
                for name, node in self._nodes.items()
                if (address := _ipv4(_value(node, f"ring{ring}_addr"))) is not None
            }
            networks = {_network(address) for address in addresses.values()}
            network = networks.pop() if len(networks) == 1 and addresses.keys() == self.names.keys() else None
            if network is not None and (
                not network.is_private
                or any(network == other for other, _ in rings)
                or len(set(addresses.values())) < len(addresses)
            ):
                network = None
            rings.append((network, addresses if network else {}))
        return rings

    def _interface_rings(self) -> list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]]:
        """Return the links of a corosync.conf that has no nodelist, from the networks of its interfaces."""
        corosync = self._config.corosync
        rings: list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]] = []
        for interface in interfaces_of(corosync) if corosync else ():
            address = _ipv4(_value(interface, "bindnetaddr"))
            network = _network(address) if address else None
            if network is None or not network.is_private or any(network == other for other, _ in rings):
                rings.append((None, {}))
            else:
                rings.append(
                    (network, {name: network.network_address + 1 + index for index, name in enumerate(self.names)})
                )
        return rings[:8]

    def vip(self, resource: Primitive) -> ipaddress.IPv4Address | None:
        """Return the floating address of ``resource``. If clients cannot reach it, record why and return None."""
        text = resource.value("ip").split("/")[0]
        location = resource.parameters.get("ip", ("", resource.location))[1]
        address = _ipv4(text)
        if address is None:
            nic = resource.value("nic")
            is_unusable = re.fullmatch(r"eth\d+|lo", nic) or not re.fullmatch(r"[A-Za-z][A-Za-z0-9_.-]{0,14}", nic)
            self.interfaces[resource.id] = _IPV6_INTERFACE if is_unusable or nic == self.device else nic
            self._dispositions.record(
                location,
                "left out",
                f"{resource.id}: {text or 'no address'}: not observed, because clients use only IPv4; it runs on the "
                f"unconnected interface {self.interfaces[resource.id]}",
            )
            return None
        network = _network(address)
        if self.service is None:
            self.service = network if network.is_private and not network.is_loopback else FALLBACK_NETWORK
        if network != self.service and not network.is_private:
            moved = self.service.network_address + (int(address) % 256 or 254)
            self.moved[resource.id] = moved
            self._dispositions.record(
                location,
                "stood in",
                f"{address} becomes {moved}, because the test cluster's clients have no public network",
            )
            address = moved
        elif network != self.service:
            self._use_second_interface(resource, location)
            return None
        if address in self._vips.values() or int(address) % 256 in (0, 255):
            self._dispositions.record(
                location, "left out", f"{resource.id}: {address} occurs twice, or is not a host address"
            )
            return None
        self._vips[resource.id] = address
        self._name_interface(resource)
        return address

    def allocate_address(self) -> ipaddress.IPv4Address:
        """Allocate an address that the configuration does not use, for the stub that replaces a VirtualDomain."""
        if self.service is None:
            networks = [
                network
                for resource in self._config.require_cib.resources
                if resource.type == "IPaddr2"
                and (address := _ipv4(resource.value("ip").split("/")[0])) is not None
                and (network := _network(address)).is_private
            ]
            self.service = networks[0] if networks else FALLBACK_NETWORK
        taken = {int(address) % 256 for address in self._vips.values()} | {
            int(address) % 256
            for resource in self._config.require_cib.resources
            if (address := _ipv4(resource.value("ip").split("/")[0])) is not None
        }
        number = next(number for number in range(101, _FIRST_SPARE_HOST) if number not in taken)
        allocated = self.service.network_address + number
        self._vips[f"own {number}"] = allocated  # reserve it, under a key that no resource id can equal
        return allocated

    def _name_interface(self, resource: Primitive) -> None:
        """Name the clients' interface after the first ``nic`` parameter. Later addresses find it by their network."""
        nic = resource.value("nic")
        if not self.device and re.fullmatch(r"(?!(eth\d+|lo)$)[A-Za-z][A-Za-z0-9_.-]{0,14}", nic):
            self.device = nic
        elif nic and nic != self.device:
            self.interfaces[resource.id] = ""

    def _use_second_interface(self, resource: Primitive, location: str) -> None:
        """Give an address outside the clients' network a dummy interface named after its ``nic``, or drop ``nic``."""
        nic = resource.value("nic")
        if (
            re.fullmatch(r"[A-Za-z][A-Za-z0-9_.-]{0,14}", nic)
            and not re.fullmatch(r"eth\d+|lo", nic)
            and nic != self.device
        ):
            self.interfaces[resource.id] = nic
            self._dispositions.record(
                location,
                "stood in",
                f"{resource.id}: runs on the unconnected interface {nic}; clients are only in {self.service}",
            )
        else:
            self.interfaces[resource.id] = ""
            self._dispositions.record(
                location,
                "stood in",
                f"{resource.id}: it fails over with its service but is not probed; clients are only in {self.service}",
            )

    def addresses(self, member: str) -> dict[str, str]:
        """Return the member's addresses that differ from the test cluster's defaults, by network. See also
        ``management``."""
        addresses = {
            self._link_name(index): str(by_member[member])
            for index, (network, by_member) in enumerate(self._effective_rings())
            if network is not None
        }
        members = range(11, 11 + len(self.names))
        if service_address := _spare_address(self._vips.values(), members, list(self.names).index(member)):
            addresses["service"] = service_address
        return addresses

    def management(self, index: int) -> dict[str, str]:
        """Return {"management": a spare address} for machine number ``index``, or {} if its default address will do.

        The BMCs share the management network. If one has a host number in ``_MACHINE_HOSTS``, all machines move.
        """
        return {"management": address} if (address := _spare_address(self.bmcs.values(), _MACHINE_HOSTS, index)) else {}

    @functools.cached_property
    def bmcs(self) -> dict[str, ipaddress.IPv4Address]:
        """The configured BMC address of each machine. Empty unless all of them are in one private network of their
        own."""
        addresses = {
            machine: address
            for device in self._config.require_cib.devices
            if device.type in IPMI_AGENTS
            and len(targets := fence_targets(device)) == 1
            and (machine := self.machine(targets[0])) is not None
            and (address := _ipv4(next(filter(None, map(device.value, ADDRESS_PARAMETERS)), ""))) is not None
        }
        networks = {_network(address) for address in addresses.values()}
        others = [
            self.service or FALLBACK_NETWORK,
            *(network for network, _ in self._effective_rings() if network is not None),
        ]
        is_usable = (
            addresses.keys() == set(self.names.values())
            and len(networks) == 1
            and len({*addresses.values()} - {subnet[0] for subnet in networks} - {subnet[-1] for subnet in networks})
            == len(addresses)
            and all(network.is_private and not any(map(network.overlaps, others)) for network in networks)
        )
        return addresses if is_usable else {}

    def _effective_rings(self) -> list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]]:
        """Return the rings as they will run. A ring in the clients' network gets a network of its own."""
        service = self.service or FALLBACK_NETWORK
        return [
            (None, {}) if network is not None and network.overlaps(service) else (network, addresses)
            for network, addresses in self.rings
        ]

    def _link_name(self, index: int) -> str:
        return "heartbeat" if len(self.rings) == 1 else f"heartbeat-{index + 1}"

    def networks(self, has_storage: bool) -> dict[str, Any]:
        """Return the topology's ``networks``."""
        service = self.service or FALLBACK_NETWORK
        rings = self._effective_rings()
        configured = [
            service,
            *(network for network, _ in rings if network is not None),
            *map(_network, self.bmcs.values()),
        ]
        base = next(
            number
            for number in range(90, 250)
            if not any(ipaddress.IPv4Network(f"10.{number}.0.0/16").overlaps(network) for network in configured)
        )
        networks: dict[str, Any] = {}
        if has_storage:
            networks["storage"] = {"role": "storage", "subnet": f"10.{base}.3.0/24"}
        networks["service"] = {"role": "service", "subnet": str(service)}
        if self.device:
            networks["service"]["device"] = self.device
        for index, (network, _) in enumerate(rings):
            networks[self._link_name(index)] = {
                "role": "heartbeat",
                "subnet": str(network or f"10.{base}.{10 + index}.0/24"),
            }
            if network is None and self.rings[index][0] is not None:
                for node in self._nodes.values():
                    assert self._config.corosync is not None  # the nodes come from its nodelist
                    line = next(
                        (directive.line for directive in node.body or () if directive.name == f"ring{index}_addr"),
                        node.line,
                    )
                    self._dispositions.record(
                        self._config.corosync.source.at(line),
                        "stood in",
                        f"link {index} is moved out of the clients' network, so that each can be cut separately",
                    )
        management = next(map(_network, self.bmcs.values()), f"10.{base}.4.0/24")
        networks["management"] = {"role": "management", "subnet": str(management)}
        return networks

    def timing(self) -> dict[str, str]:
        """Return the token timeout as Corosync calculates it, and the consensus timeout if set, for the judge."""
        corosync = self._config.corosync
        token_setting = corosync.last("totem", "token") if corosync else None
        token = (
            int(token_setting.value) / 1000
            if token_setting and re.fullmatch(r"[1-9]\d{0,6}", token_setting.value)
            else 3.0
        )
        coefficient = corosync.last("totem", "token_coefficient") if corosync else None
        per_node = (
            int(coefficient.value) / 1000 if coefficient and re.fullmatch(r"\d{1,6}", coefficient.value) else 0.65
        )
        effective_token = max(0.1, token + per_node * max(0, len(self.names) - 2))
        consensus = corosync.last("totem", "consensus") if corosync else None
        timing = {"token": format_duration(round(effective_token, 3))}
        if consensus and re.fullmatch(r"[1-9]\d{0,6}", consensus.value):
            timing["consensus"] = format_duration(int(consensus.value) / 1000)
        return timing


def _value(node: Directive, key: str) -> str:
    matches = [directive for directive in node.body or () if directive.name.rstrip(":") == key]
    return matches[-1].value if matches else ""


def _spare_address(occupied: Collection[ipaddress.IPv4Address], usual: range, index: int) -> str | None:
    """Return free address number ``index`` in the network of ``occupied``, or None if the ``usual`` host numbers are
    free.
    """
    taken = {int(address) % 256 for address in occupied}
    if taken.isdisjoint(usual):
        return None
    free = [number for number in range(_FIRST_SPARE_HOST, 250) if number not in taken]
    return str(_network(next(iter(occupied))).network_address + free[index])


def _network(address: ipaddress.IPv4Address) -> ipaddress.IPv4Network:
    """Return the /24 network of ``address``. The test cluster has no other prefix length."""
    return ipaddress.IPv4Network(f"{address}/24", strict=False)


def _ipv4(text: str) -> ipaddress.IPv4Address | None:
    try:
        return ipaddress.IPv4Address(text)
    except ValueError:
        return None
