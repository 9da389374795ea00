"""Bundles of containers, and nodes that only run pacemaker_remote: what they ask of the network."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator

from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.limits import InputLimitError
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import floating, own_addresses

_MAX_REPLICAS = 4096


def _bundles(config: SourceConfig) -> Iterator[tuple[Element, Element | None, int]]:
    """(a bundle, its network, how many containers it has)."""
    for one in (one for block in config.cib.as_written.all("resources") for one in block.walk() if one.tag == "bundle"):
        engine = next(one.all("docker", "podman", "rkt"), None)
        told = next((value for word in ("replicas", "promoted-max", "masters") if engine is not None
                     and (value := engine.get(word)).isdigit()), "1")
        yield one, next(one.all("network"), None), int(told)


@cib_rule("bundle-network", "Pacemaker Explained, Bundles: ip-range-start, control-port", SHOWN_BY_POWER_LOSS)
def network(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A bundle that Pacemaker can't reach, or whose addresses are others' already."""
    cib = config.cib
    taken = {**dict.fromkeys(own_addresses(config), "a node"),
             **{address: parts[0].id for address, parts in floating(cib).items()}}
    for one, told, count in _bundles(config):
        name, place = one.get("id"), cib.at(told if told is not None else one)
        first = told.get("ip-range-start") if told is not None else ""
        if not first and any(one.all("primitive")) and not (told is not None and told.get("control-port")):
            yield diagnostic_at(place, message=f"{name} has a resource inside, and neither ip-range-start nor control-port: "
                                 "Pacemaker can't reach it, and refuses the bundle")
        if count > _MAX_REPLICAS:
            raise InputLimitError(f"{place}: {name} has {count} replicas: reduce them to at most {_MAX_REPLICAS}")
        try:
            addresses = [str(ipaddress.ip_address(first) + number) for number in range(count)] if first else []
        except ValueError:
            yield diagnostic_at(place, message=f"{name}: {first} is no address: its containers never start")
            continue
        for address in (address for address in addresses if address in taken):
            yield diagnostic_at(place, message=f"{name}: its {count} containers have the addresses from {first} on, and {address} is "
                                 f"that of {taken[address]}: two answer for it")
            taken[address] = name
        taken |= dict.fromkeys(addresses, name)


@cib_rule("remote-is-a-member", "Pacemaker Remote: server; a node runs the whole cluster or pacemaker_remote", SHOWN_BY_POWER_LOSS)
def member(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that only runs pacemaker_remote, at the address of one that runs the whole cluster."""
    own = own_addresses(config) | set(config.members)
    seen: dict[str, Primitive] = {}
    for one in (one for one in config.cib.resources if one.is_remote and one.value("server")):
        first = seen.setdefault(one.value("server"), one)
        if first is not one:
            yield diagnostic_at(one.parameters["server"][1], first.parameters["server"][1],
                     message=f"{one.id} and {first.id} are both {one.value('server')}: one machine that counts as two, "
                          "and one that is never asked")
    for one in config.cib.resources:
        if one.is_remote and one.value("server") in own:
            yield diagnostic_at(one.parameters["server"][1], message=f"{one.id}: {one.value('server')} is a member of the cluster, "
                                                       "which can't run pacemaker_remote beside it: it never connects")
