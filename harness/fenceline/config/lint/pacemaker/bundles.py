"""Rules for the network settings of container bundles and Pacemaker Remote nodes."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.limits import InputLimitError
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import address_resources, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig

_MAX_REPLICAS = 4096  # A limit on the input, because the check lists the address of every replica.


def _bundles(config: CibConfig) -> Iterator[tuple[Element, Element | None, int]]:
    """Yield each bundle, its ``network`` element and its number of containers."""
    for bundle in (
        bundle for block in config.cib.as_written.all("resources") for bundle in block.walk() if bundle.tag == "bundle"
    ):
        engine = next(bundle.all("docker", "podman", "rkt"), None)
        replicas = next(
            (
                value
                for key in ("replicas", "promoted-max", "masters")
                if engine is not None and (value := engine.get(key)).isdecimal()
            ),
            "1",
        )
        yield bundle, next(bundle.all("network"), None), int(replicas)


@cib_rule("bundle-network", "Pacemaker Explained, Bundles: ip-range-start, control-port", SHOWN_BY_POWER_LOSS)
def check_bundle_network(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Pacemaker cannot reach a bundle, or the bundle's addresses are invalid or already in use."""
    cib = config.cib
    owners = {
        **dict.fromkeys(node_addresses(config), "a node"),
        **{address: providers[0].id for address, providers in address_resources(cib).items()},
    }
    for bundle, network_element, count in _bundles(config):
        name, location = bundle.get("id"), cib.at(network_element if network_element is not None else bundle)
        range_start = network_element.get("ip-range-start") if network_element is not None else ""
        if (
            not range_start
            and any(bundle.all("primitive"))
            and not (network_element is not None and network_element.get("control-port"))
        ):
            yield diagnostic_at(
                location,
                message=(
                    f"{name} contains a resource, but has neither ip-range-start nor control-port: Pacemaker cannot "
                    "reach it and rejects the bundle"
                ),
            )
        if count > _MAX_REPLICAS:
            raise InputLimitError(f"{location}: {name} has {count} replicas: reduce them to at most {_MAX_REPLICAS}")
        try:
            addresses = (
                [str(ipaddress.ip_address(range_start) + number) for number in range(count)] if range_start else []
            )
        except ValueError:
            yield diagnostic_at(
                location, message=f"{name}: {range_start} is not an address: its containers never start"
            )
            continue
        for address in (address for address in addresses if address in owners):
            yield diagnostic_at(
                location,
                message=(
                    f"{name}: its {count} containers use the addresses from {range_start} on, but {address} belongs "
                    f"to {owners[address]}: two hosts answer for it"
                ),
            )
            owners[address] = name
        owners |= dict.fromkeys(addresses, name)


@cib_rule(
    "remote-node-address-conflict",
    "Pacemaker Remote: server; a node runs either the full cluster stack or pacemaker_remote",
    SHOWN_BY_POWER_LOSS,
)
def check_remote_address(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A remote node has the address of a full cluster node or of another remote node."""
    member_addresses = node_addresses(config) | set(config.members)
    seen: dict[str, Primitive] = {}
    for resource in (resource for resource in config.cib.resources if resource.is_remote and resource.value("server")):
        first = seen.setdefault(resource.value("server"), resource)
        if first is not resource:
            yield diagnostic_at(
                resource.location_of("server"),
                first.location_of("server"),
                message=(
                    f"{resource.id} and {first.id} both connect to {resource.value('server')}: one machine counts as "
                    "two nodes, and another is never contacted"
                ),
            )
    for resource in config.cib.resources:
        if resource.is_remote and resource.value("server") in member_addresses:
            yield diagnostic_at(
                resource.location_of("server"),
                message=(
                    f"{resource.id}: {resource.value('server')} is a full cluster node, which cannot also run "
                    "pacemaker_remote: the connection never succeeds"
                ),
            )
