"""Fencing devices of a CIB or a cluster.conf: here every node has a BMC, whatever it had there."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from fenceline.config.formats.cib.values import Settings, convert_duration, is_default, read_settings, format_pair
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.operations import USUAL, say_operation
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model.units import parse_duration

#: Agents that speak to a BMC, as ours does.
IPMI = ("fence_ipmilan", "external/ipmi", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm")
#: Agents that say that a node is off, and switch nothing.
PRETENDERS = ("null", "fence_dummy", "external/nothing")
#: Those, and agents that need a person, or a node that still answers: for trying a configuration out.
TOYS = (*PRETENDERS, "external/ssh", "ssh", "fence_ssh", "meatware", "fence_manual", "suicide")
#: Parameters that say how a BMC is reached: the virtual ones have their own.
REACHED_BY = frozenset({"hostname", "hostlist", "nodename", "ip", "ipaddr", "username", "login", "userid", "password",
                        "passwd", "password_script", "passwd_script", "lanplus", "interface", "auth",
                        "cipher", "passwd_method", "ipport", "port", "plug"})
_READ = REACHED_BY | {"pcmk_host_list", "pcmk_host_map", "pcmk_host_check", "pcmk_delay_base", "delay"}


def import_stonith(draft: Draft, source: Source, devices: Sequence[Element], enabled: bool, watchdog: str,
                   has_levels: bool = False) -> None:
    """The devices of a CIB: what they shoot with, and who has to wait. ``watchdog`` is its stonith-watchdog-timeout;
    where it ``has_levels`` it is said already what each device is."""
    if enabled and not devices and re.search(r"[1-9]", watchdog):
        draft.note(source.name, "SBD without a disk: a node that is lost is reset by its own watchdog: in its place a "
                                "virtual BMC per node")
    elif enabled and not devices and any("stonith" in one and "not read" in one for one in draft.notes):
        draft.note(source.name, "in the place of the fencing devices that are not read: a virtual BMC per node")
    elif enabled and not devices:
        draft.note(source.name, "stonith-enabled without a device: Pacemaker starts nothing so; a virtual BMC per node")
    why = "stonith-enabled is false: nobody is fenced"
    if enabled and devices and all(device.get("type") in PRETENDERS for device in devices):
        enabled, why = False, "it says that a node is off, and switches nothing: nobody is fenced, here neither"
        draft.raw["fencing"]["method"] = "none"
    told = [read_settings(draft, source, device, "instance_attributes") for device in devices]
    said = {"pcmk_reboot_action"} if told and all(
        values.get("pcmk_reboot_action", ("",))[0].lower() in ("off", "poweroff") for values in told) else set()
    if said:  # whatever Pacemaker asks them for
        draft.raw["fencing"]["action"] = "off"
    longest = {values.get("pcmk_delay_max", ("0", ""))[0] for values in told}
    if enabled and len(longest) == 1 and longest != {"0"}:  # all of them wait as long at most
        said.add("pcmk_delay_max")
        draft.raw["fencing"]["delay_max"] = convert_duration(draft, longest.pop(), told[0]["pcmk_delay_max"][1])
    if enabled:
        _watch(draft, source, devices)
        _without_device(draft, source, devices)
    for device, values in zip(devices, told, strict=True):
        place, name = source.at(device.line), device.get("id")
        if enabled and device.get("type") not in IPMI and not has_levels:
            draft.note(place, f"{name}: {device.get('type')}: in its place a virtual BMC per node and fence_ipmilan"
                              + but_safe(device.get("type")))
        _delays(draft, name, values)
        for key, (value, where) in values.items():
            if key not in _READ | said:
                draft.note(where, f"{name}: {format_pair(key, value)}: not expressed")
        for key, (value, where) in read_settings(draft, source, device, "meta_attributes").items():
            if (key, value.lower()) == ("target-role", "stopped"):
                draft.note(where, f"{name} is stopped (target-role): Pacemaker fences nobody by it: here it does")
            elif not is_default(USUAL, key, value):
                draft.note(where, f"{name}: {key}={value}: not expressed")
        if not enabled:
            draft.note(place, f"{name}: {why}")
    if not enabled:
        draft.raw["fencing"].pop("delay", None)


def but_safe(agent: str) -> str:
    """What to add where a BMC is in the place of an ``agent`` that makes no lost node safe."""
    return ": that switches a lost node off, which the original does not" if agent in TOYS else ""


def _without_device(draft: Draft, source: Source, devices: Sequence[Element]) -> None:
    """Says who can't be fenced there, where each device says whom it is for."""
    hosts = [hosts_of(device) for device in devices]
    if not hosts or not all(hosts):
        return
    fenced = {draft.known_node(host) for own in hosts for host in own}
    if left := [node for node in draft.cluster_nodes if node not in fenced]:
        draft.note(source.at(devices[0].line), f"no fencing device is for {' and '.join(left)}: here each "
                                               "node has one")


def _watch(draft: Draft, source: Source, devices: Sequence[Element]) -> None:
    """How often Pacemaker looks at the devices: here at all of them as often."""
    ops = [(source.at(op.line), device.get("id"), op) for device in devices for block in device.all("operations")
           for op in block.all("op")]
    found = [(convert_duration(draft, op.get("interval", "0"), place), name, place) for place, name, op in ops
             if op.get("name") == "monitor" and not is_default({("enabled", "false")}, "enabled", op.get("enabled"))]
    often = min((one[0] for one in found if parse_duration(one[0])), key=parse_duration, default="")
    if often:
        draft.raw["fencing"]["watch"] = often
    for interval, name, place in found:
        if often and interval != often:
            draft.note(place, f"{name}: looked at each {interval}: here each {often}, as the other devices")
    for place, name, op in ops:
        say_operation(draft, source, op)
        if op.get("timeout"):
            draft.note(place, f"{name}: {op.get('name')} timeout={op.get('timeout')}: not expressed")


def _delays(draft: Draft, name: str, values: Settings) -> None:
    """Whose fencing the device ``name`` delays: that of its one node, or of each as it says."""
    text, place = values.get("pcmk_delay_base") or values.get("delay") or ("", "")
    if not text:
        return
    if "pcmk_delay_base" in values and "delay" in values:
        draft.note(values["delay"][1], f"{name}: delay={values['delay'][0]}: beside pcmk_delay_base: not expressed")
    if ":" in text:  # of each node its own (Pacemaker 2.1.2 and later)
        for one in re.split(r"[;,\s]+", text.strip()):
            host, _, wait = one.partition(":")
            if host:
                _delay(draft, name, host, convert_duration(draft, wait, place), place)
        return
    hosts = _hosts(values)
    if len(hosts) == 1:
        _delay(draft, name, hosts[0], convert_duration(draft, text, place), place)
    elif parse_duration(convert_duration(draft, text, place)):
        draft.note(place, f"{name}: its delay is for {len(hosts)} nodes: not expressed" if hosts else
                   f"{name}: its delay {text} is for nodes that it does not name: not expressed")


def _hosts(values: Settings) -> list[str]:
    return _named({key: value for key, (value, _) in values.items()})


def hosts_of(device: Element) -> list[str]:
    """The hosts that ``device`` says it is for."""
    return _named({pair.get("name"): pair.get("value") for block in device.all("instance_attributes")
                   for pair in block.all("nvpair")})


def _named(values: Mapping[str, str]) -> list[str]:
    text = next((values[key] for key in ("pcmk_host_list", "hostlist", "hostname") if values.get(key)), "")
    return hosts_in(text, values.get("pcmk_host_map", ""))


def hosts_in(listed: str, mapped: str) -> list[str]:
    """The hosts of a device's list; where that is empty, those of its ``pcmk_host_map``."""
    if listed:  # external/libvirt says host:domain
        return [host.partition(":")[0] for host in re.split(r"[ ,;\s]+", listed) if host]
    # "alpha:1;beta:2,3": the ports of a host are separated by commas
    pairs = re.split(r"[;\s]+", mapped)
    return list(dict.fromkeys(re.split(r"[:=]", pair)[0] for pair in pairs if pair))


def _delay(draft: Draft, device: str, host: str, wait: str, place: str) -> None:
    node = draft.known_node(host)
    if node is None:
        draft.note(place, f"{device}: {host} is no node: its delay {wait} is left out")
    elif parse_duration(wait):
        delays = draft.raw["fencing"].setdefault("delay", {})
        if delays.setdefault(node, wait) != wait:
            longer = max(delays[node], wait, key=parse_duration)
            draft.note(place, f"{device}: delay {wait} for {node}: another device has another; here it is {longer}")
            delays[node] = longer
