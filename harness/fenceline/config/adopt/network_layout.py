"""Machine names, networks and addresses of an adopted cluster. They stay as in the input wherever the test cluster
allows."""

from __future__ import annotations

import functools
import ipaddress
import re
from collections.abc import Collection
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.describe.membership import Membership
from fenceline.config.describe.resources import floating_addresses
from fenceline.config.formats.cib.fencing import fence_targets
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.corosync import value_of
from fenceline.config.source.fence_devices import ADDRESS_PARAMETERS, IPMI_AGENTS
from fenceline.config.source.source_config import SourceConfig, interfaces_of, multicast_rings
from fenceline.core.errors import FencelineError

#: The clients' network, if the input has no private address.
FALLBACK_NETWORK = ipaddress.IPv4Network("192.168.99.0/24")
#: The dummy interface for IPv6 addresses. The test cluster's networks are IPv4 only.
_IPV6_INTERFACE = "six0"
#: The first host number for machines whose usual address is taken by an address from the input.
_FIRST_SPARE_HOST = 200
_FIRST_OWN_NETWORK = 90  # The networks that the input does not define are in 10.90.0.0/16, or the next that is free.
_MACHINE_HOSTS = range(11, 61)  # The usual host numbers of machines; see model/addressing.py.
_SERVICE_HOSTS = (*range(11, 27), 71)  # Those of the members and of a client machine.
_FREE_HOSTS = range(10, 254)  # The others belong to the harness's clients and their router.


class Layout:
    """The names and addresses of an adopted cluster.

    Attributes:
        names: The machine name of each member.
        service: The clients' network.
        device: The name of the members' interface in the clients' network, if the input sets one.
        vips: The address of each resource that clients reach, by resource id.
        new_addresses: The same addresses as text, by the address that the input has.
        unconnected: The dummy interface of each IPv6 address, by resource id.
        rings: (network, address by member) for each Corosync link. The network is None if the test cluster cannot
            reproduce it.
    """

    def __init__(self, config: SourceConfig, members: Membership, dispositions: Dispositions) -> None:
        self._config, self._dispositions = config, dispositions
        self.members, self.names, self._nodes = members, members.names, members.nodes
        for name, node in config.require_cib.nodes.items():
            if (machine := self.names[name]) != name:
                why = f"{name} is renamed to {machine}, in the CIB and in corosync.conf"
                dispositions.record(config.require_cib.at(node), "stood in", why)
        self.device: str | None = None
        self.vips: dict[str, ipaddress.IPv4Address] = {}
        self.new_addresses: dict[str, str] = {}
        self.unconnected: dict[str, str] = {}
        self.rings = self._rings()
        addresses = floating_addresses(config.require_cib)
        given = [address for _, text in addresses if (address := _ipv4(text))]
        networks = (network for network in map(_network, given) if network.is_private and not network.is_loopback)
        self.service = next(networks, FALLBACK_NETWORK)
        #: Moved and allocated addresses avoid those that stay.
        self._taken = {address for address in given if address in self.service}
        for resource, text in addresses:
            self._place(resource, text)

    def machine(self, name: str) -> str | None:
        """Return the machine of the member ``name``, which may be a short or a fully qualified name."""
        return self.members.machine(name)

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
                if (address := _ipv4(value_of(node, f"ring{ring}_addr"))) is not None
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
        for network, addresses in self._interface_rings()[len(rings) : multicast_rings(self._config.corosync)]:
            rings.append((None, {}) if any(network == other for other, _ in rings) else (network, addresses))
        return rings

    def _interface_rings(self) -> list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]]:
        """Return the links that the networks of corosync.conf's interfaces stand for."""
        corosync = self._config.corosync
        rings: list[tuple[ipaddress.IPv4Network | None, dict[str, ipaddress.IPv4Address]]] = []
        if corosync:
            for interface in sorted(interfaces_of(corosync), key=lambda interface: value_of(interface, "ringnumber")):
                address = _ipv4(value_of(interface, "bindnetaddr"))
                network = _network(address) if address else None
                if network is None or not network.is_private or any(network == other for other, _ in rings):
                    rings.append((None, {}))
                else:
                    rings.append(
                        (network, {name: network.network_address + 1 + index for index, name in enumerate(self.names)})
                    )
        return rings[:8]

    def _place(self, resource: Primitive, text: str) -> None:
        """Give ``resource`` an address in the clients' network. An IPv6 address gets an unconnected interface."""
        nic, location = resource.value("nic"), resource.location_of("ip")
        is_usable_nic = re.fullmatch(r"(?!lo$)[A-Za-z][A-Za-z0-9_.-]{0,14}", nic)
        if ":" in text:
            self.unconnected[resource.id] = nic if is_usable_nic and nic != self.device else _IPV6_INTERFACE
            self._dispositions.record(
                location,
                "left out",
                f"{resource.id}: {text}: not observed, because clients use only IPv4; it runs on the unconnected "
                f"interface {self.unconnected[resource.id]}",
            )
            return
        if text in self.new_addresses:
            self._dispositions.record(location, "left out", f"{resource.id}: another resource already adds {text}")
            return
        address = _ipv4(text)
        number = int(address) % 256 if address else 0
        if address is None or address not in self.service or number not in _FREE_HOSTS:
            address = self.allocate_address(number)
            self._dispositions.record(
                location, "stood in", f"{text} becomes {address}, a free address in the only network that has clients"
            )
        self.vips[resource.id], self.new_addresses[text] = address, str(address)
        if is_usable_nic and not self.device and nic not in self.unconnected.values():
            self.device = nic

    def allocate_address(self, preferred_number: int = 0) -> ipaddress.IPv4Address:
        """Allocate an address in the clients' network that the configuration does not use.

        Raises:
            FencelineError: If there is none.
        """
        numbers = (number for number in (preferred_number, *range(101, _FIRST_SPARE_HOST)) if number in _FREE_HOSTS)
        address = next((self.service[number] for number in numbers if self.service[number] not in self._taken), None)
        if address is None:
            raise FencelineError(f"{self._config.require_cib.source.name} has more addresses than {self.service} holds")
        self._taken.add(address)
        return address

    def is_in_use(self, host: str) -> bool:
        """Return whether ``host``, a name or an address, may be that of a machine, a BMC, a service or a client."""
        if (address := _ipv4(host)) is None:
            return self.machine(host) is not None or bool(re.fullmatch(r"[\d.]+", host))
        number = int(address) % 256
        is_fixed = number <= max(_MACHINE_HOSTS) // 2 or number in _SERVICE_HOSTS or number >= _FIRST_SPARE_HOST
        rings = [each for _, by_member in self.rings for each in by_member.values()]
        is_own_network = address.packed[0] == 10 and address.packed[1] >= _FIRST_OWN_NETWORK and address.packed[1] < 100
        return (
            (address in self.service and is_fixed)
            or address in (*self._taken, *rings, *self.bmcs.values())
            or host in self.new_addresses
            or is_own_network
        )

    def is_free(self, host: str) -> bool:
        """Return whether a further machine can have the address ``host`` in the clients' network."""
        address = _ipv4(host)
        return address is not None and address in self.service and not self.is_in_use(host)

    def reserve(self, address: str) -> None:
        """Note that a machine has ``address`` in the clients' network."""
        self._taken.add(ipaddress.IPv4Address(address))

    def service_address(self, index: int) -> dict[str, str]:
        """Return {"service": a spare address} for machine number ``index``, or {} if its default address will do."""
        return {"service": address} if (address := _spare_address(self._taken, _SERVICE_HOSTS, index)) else {}

    def addresses(self, member: str) -> dict[str, str]:
        """Return the member's addresses on its Corosync links, where they differ from the test cluster's defaults."""
        return {
            self._link_name(index): str(by_member[member])
            for index, (network, by_member) in enumerate(self._effective_rings())
            if network is not None
        }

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
            self.service,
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
        service = self.service
        return [
            (None, {}) if network is not None and network.overlaps(service) else (network, addresses)
            for network, addresses in self.rings
        ]

    def _link_name(self, index: int) -> str:
        return "heartbeat" if len(self.rings) == 1 else f"heartbeat-{index + 1}"

    def networks(self, has_storage: bool, storage: ipaddress.IPv4Network | None = None) -> dict[str, Any]:
        """Return the topology's ``networks``. The subnet ``storage`` is used unless another network has it."""
        service = self.service
        rings = self._effective_rings()
        configured = [
            service,
            *(network for network, _ in rings if network is not None),
            *map(_network, self.bmcs.values()),
        ]
        storage = None if storage in configured else storage
        configured += filter(None, [storage])
        base = next(
            number
            for number in range(_FIRST_OWN_NETWORK, 250)
            if not any(ipaddress.IPv4Network(f"10.{number}.0.0/16").overlaps(network) for network in configured)
        )
        networks: dict[str, Any] = {}
        if has_storage:
            networks["storage"] = {"role": "storage", "subnet": str(storage or f"10.{base}.3.0/24")}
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


def _spare_address(occupied: Collection[ipaddress.IPv4Address], usual: Collection[int], index: int) -> str | None:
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
