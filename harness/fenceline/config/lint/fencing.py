"""Fencing of a CIB: whether there is any, who survives a split, and whether a device gets its time."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import short_name
from fenceline.config.source.fence_devices import NON_ISOLATING_AGENTS, RESERVATION_AGENTS, fencing_delays_s, minimum_fencing_s, fence_targets, is_sbd, single_member, power_timeout_s
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, SHOWN_BY_PARTITION, RULES, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.placement import allowed_nodes, nothing_may_run, location_scores
from fenceline.config.formats.cib.values import score_or_zero, parse_seconds
from fenceline.config.convert.fencedevices import TOYS
from fenceline.config.lint.devices import BMCS, fences
from fenceline.config.lint.spelling import misspelled_options
from fenceline.config.lint.unknown import unknown_nodes

_LATE = 60.0  # s; 5 to 30 are usual
#: Agents that wait for no power to go off.
_NO_POWER = (*RESERVATION_AGENTS, "fence_sbd", "fence_kdump", "fence_watchdog", "fence_virt", "fence_xvm", "fence_dummy")


@cib_rule("fencing-off", "Pacemaker Explained, Fencing: a cluster without fencing is not supported", SHOWN_BY_PARTITION)
def fencing_off(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """stonith-enabled is false, or there is no device."""
    if not config.cib.is_on("stonith-enabled", True):
        place = config.option("stonith-enabled").location
        yield diagnostic_at(place, message="stonith-enabled is false: a lost node is taken for dead without being made so; in a "
                             "split both sides run the services")
    elif not config.cib.devices and not config.cib.has_watchdog and not any(
            " stonith create " in note for note in config.unread):
        yield diagnostic_at(config.cib.source.at(1), message="fencing is on and there is no device: Pacemaker starts nothing so, "
                                                 "and recovers nothing")


@cib_rule("not-after-fencing", "Pacemaker Explained, resource meta-attributes: requires", SHOWN_BY_HANG)
def too_soon(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource that does not wait until the lost node is off."""
    cib, places = config.cib, {}
    for one in cib.resources if fences(cib) else ():
        value, place = one.meta.get("requires", ("", ""))
        if value.lower() in ("nothing", "quorum") and one.clone is None and not one.is_remote:
            places.setdefault((place, value), []).append(one.id)
    for (place, value), names in places.items():
        yield diagnostic_at(place, message=f"requires={value} ({', '.join(names)}): it is started before the lost node is fenced, "
                             "which may still run it")


@rule("toy-fencing", "the agent's own metadata: for tests only", SHOWN_BY_HANG)
def toy_fencing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that switches nothing."""
    for device in config.cib.devices if config.cib else ():
        if device.type in TOYS:
            yield diagnostic_at(device.location, message=f"{device.id}: {device.type} makes no node safe: it is for trying out")


@cib_rule("no-fencing-delay", "Pacemaker Explained, Fencing: pcmk_delay_base, priority-fencing-delay", SHOWN_BY_PARTITION)
def no_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes, and nobody who waits: they shoot each other."""
    cib = config.cib
    if not config.is_two_node or not fences(cib) or all(one.type in RESERVATION_AGENTS for one in cib.devices):
        return
    if score_or_zero(_property(config, "priority-fencing-delay")) or parse_seconds(_property(config, "priority-fencing-delay")):
        if not any(score_or_zero(one.meta.get("priority", ("0", ""))[0]) for one in cib.resources):
            yield diagnostic_at(config.option("priority-fencing-delay").location,
                     message="priority-fencing-delay and no resource with a priority: it delays nothing")
        return
    told = fencing_delays_s(config)
    if any(host.lower() not in config.known_nodes and (device.value("pcmk_delay_base") or device.value("delay"))
           for device in cib.devices for host in fence_targets(device)):
        return  # it is for somebody whose name is wrong, which is told
    if misspelled_options(config).keys() & {"pcmk_delay_base", "pcmk_delay_max", "priority-fencing-delay"}:
        return  # it was meant
    if not any(told.values()) and not any(parse_seconds(one.value("pcmk_delay_max", "0")) for one in cib.devices):
        yield diagnostic_at(*(one.location for one in cib.devices),
                 message=f"{'neither' if len(cib.devices) == 2 else 'no'} device has a delay, and there is no "
                      "priority-fencing-delay: when the two nodes lose each other, both are shot")
    elif len(told) == 2 and len(set(told.values())) == 1 and not any(
            parse_seconds(one.value("pcmk_delay_max", "0")) for one in cib.devices):
        yield diagnostic_at(*(one.location for one in cib.devices),
                 message=f"both nodes have the same delay of {next(iter(told.values())):g} s: they shoot each other all "
                      "the same, that much later")


def _exchanged(config: SourceConfig, budget: float) -> set[str]:
    """The lines of the devices that fence each other's nodes."""
    return {place for one in RULES["fences-another"](config, budget) for place in one.locations}


@cib_rule("delay-wrong-way",
          "Pacemaker Explained, Fencing: pcmk_delay_base delays the fencing of the device's own node", SHOWN_BY_PARTITION)
def delay_wrong_way(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """The node that the services prefer is the one that is shot at once."""
    cib = config.cib
    if not config.is_two_node or not fences(cib):
        return
    told = fencing_delays_s(config)
    preferred = set()
    for unit in sorted({one.top_level_id for one in cib.resources}):
        told_of = location_scores(config, {unit, *(one.id for one in cib.primitives_in[unit])}, promoted=True)
        best = max((told_of.get(name, 0) for name in config.members), default=0)
        where = {name for name in config.members if told_of.get(name, 0) == best}
        preferred |= where if len(where) == 1 else set()
    if len(told) != 2 or len(preferred) != 1:
        return
    if _exchanged(config, budget):
        return  # whom a device says that it fences is wrong
    home = next(iter(preferred))
    other = next((name for name in told if name != home), None)
    if home in told and other is not None and told[other] > told[home]:
        places = next(((one.location, one.parameters.get("pcmk_delay_base", ("", one.location))[1]) for one in cib.devices
                       if other in fence_targets(one)), (cib.source.at(1),))
        yield diagnostic_at(*places, message=f"the delay protects {other}, while the services prefer {home}: in a split the node "
                             "that serves is shot")


@cib_rule("device-on-its-own-node",
          "Red Hat, Configuring and managing high availability clusters: a device that fences one node is kept off it",
          SHOWN_BY_HANG)
def on_its_own_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device for one node that may run there."""
    cib = config.cib
    if not fences(cib):
        return
    banned = {one.id: set(config.members) - set(allowed_nodes(config, {one.id})) for one in cib.devices}
    left = set(config.members) - {host for one in cib.devices for host in fence_targets(one)}  # that is told
    for device in cib.devices:
        told = fence_targets(device)
        where = allowed_nodes(config, {device.id})
        if any(unknown_nodes(config, one) for one in cib.constraints("rsc_location")
               if device.id in cib.location_targets(one)):
            continue  # it was meant to be kept off: the name is wrong
        if not banned[device.id] and any(set(told) < others for others in banned.values()):
            continue  # the ban stands at another device, which is told
        if device.type in NON_ISOLATING_AGENTS or is_sbd(device):
            continue  # there is nothing to reach but the node itself, or a disk that all have
        if left and (banned[device.id] == left or len(cib.devices) == 1):
            continue  # it is for whom nobody fences: its list is wrong
        if len(told) == 1 and told[0] in config.members and told[0] in where and len(where) > 1:
            # it was kept off another one, which is no use
            wrong = [cib.at(one) for one in cib.constraints("rsc_location") if device.id in cib.location_targets(one)
                     and score_or_zero(one.get("score", "0")) < 0]
            # Pacemaker does without: where no device is kept off any node, nobody forgot it
            yield diagnostic_at(*wrong, device.location, is_note=not any(banned.values()),
                     message=f"{device.id} fences {told[0]} and may run there: while it does, its monitor tells nothing "
                          "of whether the others reach it")


@cib_rule("device-nowhere", "Pacemaker Explained, Fencing: a device is used by a node on which it is not banned",
          SHOWN_BY_HANG)
def nowhere(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A device that no node may use, a node that no device fences."""
    cib = config.cib
    if not fences(cib) or nothing_may_run(config):
        return
    fenced = {short_name(host) for device in cib.devices for host in fence_targets(device)}
    is_whole = {short_name(name) for name in config.members} <= fenced
    exchanged = _exchanged(config, budget)
    for device in cib.devices:
        if exchanged & {place for _, place in device.parameters.values()}:
            continue
        bans = [one for one in cib.constraints("rsc_location") if device.id in cib.location_targets(one)]
        own, where = fence_targets(device), allowed_nodes(config, {device.id})
        if not bans or len(where) > 1 or (where and where[0] not in own):
            continue
        if where and (not is_whole or (len(own) > 1 and device.type in BMCS)):
            continue  # whom it fences is wrong already
        others = [one for one in bans if one.get("node") not in own] or bans
        places = [cib.at(one) for one in (*others, *(one for one in bans if one not in others))]
        if where:
            what = f"may be used by {where[0]} alone, which it fences: nobody else can do that"
        else:
            what = (f"is banned from every node, so that nobody can use it: {', '.join(own) or 'what it fences'} can't "
                    "be fenced")
        yield diagnostic_at(*places, message=f"{device.id} {what}", node=single_member(config, where or own))


@cib_rule("fencing-late", "Pacemaker Explained, Fencing: pcmk_delay_base, pcmk_delay_max, priority-fencing-delay",
          SHOWN_BY_HANG)
def late(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A head start of minutes, where some seconds decide who survives."""
    cib = config.cib
    told = [(word, *device.parameters[word]) for device in cib.devices
            for word in ("pcmk_delay_base", "pcmk_delay_max", "delay") if word in device.parameters]
    if (first := config.option("priority-fencing-delay")) is not None:
        told.append(("priority-fencing-delay", first.value, first.location))
    for word, value, place in told if fences(cib) else ():
        waits_ = max((parse_seconds(part.rpartition(":")[2]) or 0.0 for part in re.split(r"[;\s]+", value)), default=0.0)
        if waits_ >= _LATE:
            yield diagnostic_at(place, message=f"{word} is {value}: a lost node is fenced {waits_:g} s later, and nobody takes over "
                                 "before; it need only be longer than a fencing takes to begin")


@cib_rule("nobody-fences", "Pacemaker Explained, Fencing: pcmk_host_list, pcmk_host_map", SHOWN_BY_HANG)
def nobody(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A member that is in no device's list, and a list that names nobody."""
    cib = config.cib
    if not fences(cib) or not cib.devices:
        return
    told = {device.id: fence_targets(device) for device in cib.devices}

    def known_as(name: str) -> str:
        # Pacemaker compares whole names, in any case of letters; where the CIB has no nodes nobody knows them so well
        return name.lower() if cib.nodes else short_name(name)
    names_ = {known_as(name) for name in (*config.members, *config.known_nodes)}
    strange = {host for names in told.values() for host in names if known_as(host) not in names_}
    if all(told.values()) and not strange:
        known = {known_as(host) for names in told.values() for host in names}
        # a guest is fenced by stopping its machine, a remote node as any other
        remotes = [one.id for one in cib.resources if one.is_remote]
        missing = [name for name in (*config.members, *remotes) if known_as(name) not in known]
        if missing:
            lists = [cib.devices[0].parameters[word][1] for word in ("pcmk_host_list", "pcmk_host_map")
                     if word in cib.devices[0].parameters] if len(cib.devices) == 1 else []
            yield diagnostic_at(*(one.location for one in cib.devices), *lists, message=f"no device fences {' and '.join(missing)}",
                     node=single_member(config, missing[:1]))
    for device in cib.devices:
        if not told[device.id] and device.value("pcmk_host_check") == "static-list":
            yield diagnostic_at(device.parameters["pcmk_host_check"][1], message=f"{device.id}: pcmk_host_check is static-list, and "
                                                                   "there is no list: it fences nobody")
        strangers = [host for host in told[device.id] if host in strange]
        if strangers:
            place = next((place for name, (_, place) in device.parameters.items() if name.startswith("pcmk_host_")),
                         device.location)
            yield diagnostic_at(place, message=f"{device.id}: {', '.join(strangers)} is no node of the cluster: it fences "
                                 "nobody")


@cib_rule("stonith-timeout", "Pacemaker Explained, Fencing: stonith-timeout; the agent's power_wait", SHOWN_BY_HANG)
def too_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fencing is given up before the agent can be done."""
    cib = config.cib
    if not fences(cib):
        return
    told = config.option("stonith-timeout")
    given = (parse_seconds(told.value) if told else None) or 60.0
    found: dict[str, tuple[list[str], list[str]]] = {}
    for device in cib.devices:
        own = next((name for name in ("pcmk_reboot_timeout", "pcmk_off_timeout") if name in device.parameters), None)
        time = (parse_seconds(device.value(own)) or given) if own else given
        needs, sum_ = minimum_fencing_s(config, device)
        if time < needs:
            place = device.parameters[own][1] if own else told.location if told else device.location
            beside = [device.parameters[name][1] for name in ("power_wait",) if name in device.parameters]
            places, texts = found.setdefault(place, ([], []))
            places += beside
            texts.append(f"{own or 'stonith-timeout'} is {time:g} s, and {device.id} ({device.type}) needs {needs:g} "
                         f"s: {sum_}: its fencing always fails")
            continue
        if device.type == "fence_kdump" and time < (wait := parse_seconds(device.value("timeout", "60")) or 60.0):
            yield diagnostic_at(device.parameters[own][1] if own else told.location if told else device.location, device.location,
                     message=f"{own or 'stonith-timeout'} is {time:g} s, and {device.id} waits for up to {wait:g} s for a "
                          "node that writes its memory: it is given up before that, and the dump is cut short")
        if time < power_timeout_s(device) and device.type.startswith("fence_") and device.type not in _NO_POWER:
            yield diagnostic_at(device.parameters[own][1] if own else told.location if told else device.location,
                     message=f"{own or 'stonith-timeout'} is {time:g} s, and {device.id} ({device.type}) waits for up to "
                          f"{power_timeout_s(device):g} s until the node is off (power_timeout): it is given up before that")
    for place, (places, texts) in found.items():
        yield diagnostic_at(place, *places, message="; ".join(texts))


def _property(config: SourceConfig, name: str) -> str:
    told = config.option(name)
    return told.value if told else ""
