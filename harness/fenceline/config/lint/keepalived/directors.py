"""Rules for keepalived's interfaces, sync groups, check commands and virtual servers.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS
from fenceline.config.lint.addresses import ipv4_network
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.keepalived.vrrp_instances import Instance, instances
from fenceline.config.source.source_config import SourceConfig


def _addresses(instance: Instance) -> list[tuple[str, str]]:
    """Return each virtual address of ``instance``, with its prefix length, and its location."""
    return [(address.name, instance.file.at(address)) for address in instance.block.inside(*ADDRESS_BLOCKS)]


def _instance_network(instance: Instance) -> ipaddress.IPv4Network | None:
    """Return the network of the instance's first address that has a prefix length."""
    return next((ipv4_network(text) for text, _ in _addresses(instance) if re.fullmatch(r"[\d.]+/\d+", text)), None)


def _source_address(instance: Instance) -> ipaddress.IPv4Address | None:
    try:
        return ipaddress.IPv4Address(instance.option("unicast_src_ip") or instance.option("mcast_src_ip"))
    except ValueError:
        return None


def _interface_prefix(name: str) -> str:
    """Return the naming scheme of an interface, such as ``eth``, ``ens`` or ``bond``."""
    return re.sub(r"[\d.]+.*", "", name)


@rule(
    "keepalived-networks-differ",
    "keepalived.conf(5), vrrp_instance: interface; RFC 5798: a virtual router belongs to one network",
    SHOWN_BY_POWER_LOSS,
)
def check_same_network(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The directors run one virtual router on different interfaces or networks."""
    for name, peers in instances(config).items():
        first, *others = peers
        for other in others:
            interface, first_interface = other.option("interface"), first.option("interface")
            network = _instance_network(first)
            sources = _source_address(first), _source_address(other)
            # Different hardware may name the same interface by another scheme.
            is_same_scheme = _interface_prefix(interface) == _interface_prefix(first_interface)
            both_have_interface = interface and first_interface
            if both_have_interface and is_same_scheme and interface != first_interface:
                yield diagnostic_at(
                    other.at("interface"),
                    first.at("interface"),
                    message=(
                        f"{name}: this director uses {interface}, but the other uses {first_interface}: they miss "
                        "each other's adverts, or put the addresses in different networks"
                    ),
                )
            elif network and all(sources) and (sources[0] in network) != (sources[1] in network):
                outlier = other if sources[0] in network else first
                yield diagnostic_at(
                    outlier.at("unicast_src_ip", "mcast_src_ip"),
                    message=(
                        f"{name}: {_source_address(outlier)} is not in {network}, where the other director and the "
                        "addresses are: the addresses are unreachable after a failover"
                    ),
                )


@rule("keepalived-duplicate-address", "keepalived.conf(5), virtual_ipaddress", SHOWN_BY_REJOIN)
def check_duplicate_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two VRRP instances of one director manage the same address."""
    seen: dict[tuple[int, str], tuple[str, str]] = {}
    for name, peers in instances(config).items():
        for instance in peers:
            for address, location in _addresses(instance):
                first_name, first_location = seen.setdefault(
                    (id(instance.file), address.partition("/")[0]), (name, location)
                )
                if first_location != location and first_name != name:
                    yield diagnostic_at(
                        location,
                        first_location,
                        message=(
                            f"{address.partition('/')[0]} is in both {first_name} and {name}: when one of them "
                            "moves, the address disappears or is held twice"
                        ),
                    )
