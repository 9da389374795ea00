"""Rules for fence devices that power off the wrong node because names, addresses or outlets are mixed up."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import fence_targets, is_sbd
from fenceline.config.formats.cib.view import Primitive, short_name
from fenceline.config.lint.bmc_numbering import SWAPPED_BMCS_MESSAGE, swapped_nodes
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS, has_fencing, is_pdu
from fenceline.config.source.source_config import CibConfig


def _members_named_in(text: str, members: list[str]) -> set[str]:
    """Return the members whose name occurs as a word in ``text``, as in ``fence-beta``, ``st_db2`` or ``beta_prod``."""
    return {name for name in members if re.search(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", text.lower())}


def device_plugs(device: Primitive) -> list[tuple[str, str]]:
    """Return ``(node, outlet or guest name)`` for each node that the device fences."""
    pairs = []
    for pair in re.split(r"[;\s]+", device.value("pcmk_host_map")):
        host, separator, plug = pair.replace("=", ":").partition(":")
        pairs += [(short_name(host), name) for name in plug.split(",")] if separator else []
    default_plug = device.value("port") or device.value("plug")
    return pairs or [(short_name(host), default_plug) for host in fence_targets(device) if default_plug]


@cib_rule("fence-targets-swapped", "Pacemaker Explained, Fencing: pcmk_host_list, pcmk_host_map", SHOWN_BY_HANG)
def check_swapped_targets(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fence devices of two nodes are swapped, so each powers off the other node."""
    cib = config.cib
    members = [short_name(name) for name in config.members]
    if not has_fencing(cib):
        return
    problems: dict[str, tuple[str, str]] = {}
    for device in cib.devices:
        location = next(
            (
                device.location_of(parameter)
                for parameter in ("pcmk_host_map", "pcmk_host_list", "port", "plug")
                if parameter in device.parameters
            ),
            device.location,
        )
        for host, plug in device_plugs(device):
            named = _members_named_in(plug, members) - {host}
            if host in members and named and host not in _members_named_in(plug, members):
                problems.setdefault(location, (device.id, f"it powers off {plug} to fence {host}"))
        targets = {short_name(host) for host in fence_targets(device)} & set(members)
        named = _members_named_in(device.id, members)
        # A poison pill carries its target's name, so an SBD device may be named after the node that writes the pill.
        is_named_after_other_node = not is_sbd(device) and len(targets) == len(named) == 1 and targets != named
        if is_named_after_other_node and any(
            _members_named_in(other.id, members) == targets
            and named == {short_name(host) for host in fence_targets(other)}
            for other in cib.devices
        ):
            problems.setdefault(location, (device.id, f"it fences {targets.pop()}"))
    if problems:
        summary = "; ".join(f"{name}: {problem}" for name, problem in problems.values())
        yield diagnostic_at(
            *problems, message=f"{summary}: a lost node keeps running, and a healthy node is powered off instead"
        )
    else:
        yield from _swapped_bmc_addresses(config)


def _swapped_bmc_addresses(config: CibConfig) -> Iterator[Diagnostic]:
    """Report two BMCs that break the pattern by which BMC addresses follow node addresses."""
    devices = {
        short_name(fence_targets(device)[0]): device
        for device in config.cib.devices
        if device.type in BMC_AGENTS and len(fence_targets(device)) == 1
    }
    if pair := swapped_nodes(config, {name: _device_address(device) for name, device in devices.items()}):
        yield diagnostic_at(
            *(devices[name].parameters["ip" if devices[name].value("ip") else "ipaddr"][1] for name in pair),
            message=SWAPPED_BMCS_MESSAGE.format(" and ".join(pair)),
        )


def _device_address(device: Primitive) -> str:
    return device.value("ip") or device.value("ipaddr")


@cib_rule("fence-plug-mapped-twice", "Pacemaker Explained, Fencing: pcmk_host_map", SHOWN_BY_HANG)
def check_shared_outlet(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """One outlet or virtual machine is mapped to two nodes."""
    seen: dict[tuple[str, str], tuple[str, str]] = {}
    if not has_fencing(config.cib):
        return
    for device in config.cib.devices:
        location = next(
            (
                device.location_of(parameter)
                for parameter in ("pcmk_host_map", "port", "plug")
                if parameter in device.parameters
            ),
            device.location,
        )
        # Each hypervisor has its own namespace of guest names.
        controller = _device_address(device) if is_pdu(device.type) or _device_address(device) else device.id
        if device.type in BMC_AGENTS:
            continue
        for host, plug in device_plugs(device):
            first, first_location = seen.setdefault((controller, plug), (host, location))
            if first != host:
                yield diagnostic_at(
                    location,
                    first_location,
                    message=(
                        f"{device.id}: {plug} is mapped to both {first} and {host}: fencing one of them powers off "
                        "the other, or both"
                    ),
                )
