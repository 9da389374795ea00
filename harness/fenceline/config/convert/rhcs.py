"""cluster.conf of cman and rgmanager as a topology on Corosync and Pacemaker with the same meaning; see
cluster.conf(5), rgmanager(8) and the tables of the Cluster Administration guide."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.convert.cmanwords import say_attributes, say_cman, votes_of
from fenceline.config.convert.constraints import leads_to
from fenceline.config.convert.pacemaker.corosync import MAX_VOTES
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.failoverdomain import domain_of
from fenceline.config.convert.fencedevices import IPMI, REACHED_BY, but_safe
from fenceline.config.convert.fencelevels import Device, as_levels
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.formats.source import Source
from fenceline.config.convert.pacemaker.votequorum import QUORUM_HOST
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration

#: The order in which rgmanager starts siblings of these types; others follow, as in the file.
_LEVELS = ("lvm", "fs", "clusterfs", "netfs", "nfsexport", "nfsclient", "ip", "smb", "script")
_KNOWN = frozenset({"cman", "clusternodes", "fencedevices", "fence_daemon", "totem", "quorumd", "rm", "logging",
                    "fence_xvmd"})
_SERVICE = frozenset({"name", "domain", "recovery", "autostart", "exclusive", "depend", "depend_mode"})
#: What is read of a resource, or has no bearing: names, and how a file system is found and unmounted.
_READ = {"ip": {"address", "ref"},
         "fs": {"name", "ref", "device", "mountpoint", "fstype", "options", "fsid", "self_fence", "force_unmount",
                "force_fsck"},
         "netfs": {"name", "ref", "host", "export", "mountpoint", "fstype", "options", "force_unmount"},
         "script": {"name", "ref", "file"}}
_READ["clusterfs"] = _READ["fs"]
_READ |= dict.fromkeys(("apache", "mysql", "nginx", "nfsexport", "nfsserver"), {"name", "ref"})
_READ["nfsclient"] = {"name", "ref", "options", "fsid"}
_RECOVERY = ("restart", "relocate", "restart-disable", "disable")


def import_cluster_conf(draft: Draft, source: Source) -> Draft:
    """Fills ``draft`` with what the file describes.

    Raises:
        FencelineError: there are no nodes or no services in it, or a value is none.
    """
    root = parse_xml(source)
    stack: dict[str, Any] = {"kind": "pacemaker", "quorum": {}}
    draft.raw["stack"] = stack
    nodes = [node for block in root.all("clusternodes") for node in block.all("clusternode") if node.get("name")]
    for node in nodes:
        if any(other.get("name") == node.get("name") and other.line < node.line for other in nodes):
            draft.note(source.at(node.line), f"the clusternode {node.get('name')} is there twice")
        draft.node(node.get("name"), source.at(node.line))
        say_attributes(draft, source, node, {"name", "nodeid", "votes"}, node.get("name"))
        for one in node.all("multicast"):
            draft.note(source.at(one.line), f"<multicast> of {node.get('name')}: heartbeats travel as knet has them")
        for one in node.all("altname"):
            say_attributes(draft, source, one, {"name"}, f"<altname> of {node.get('name')}")
        for one in node.all("unfence"):
            draft.note(source.at(one.line), f"unfence of {node.get('name')}: not expressed: a node comes back as it is")
    if not nodes:
        raise FencelineError(f"{source.name} names no clusternode")
    links = 2 if any(next(node.all("altname"), None) for node in nodes) else 1
    _membership(draft, source, root, stack)
    _votes(draft, source, nodes, is_counted=stack["quorum"]["policy"] == "majority")
    _fencing(draft, source, root, nodes)
    for section in root.children:
        if section.tag not in _KNOWN:
            draft.note(source.at(section.line), f"<{section.tag}>: not expressed")
    rm = root.first("rm")
    if rm is not None:
        say_attributes(draft, source, rm, {"log_level", "log_facility"}, "rm")
    if rm is None or not any(rm.all("service", "vm")):
        raise FencelineError(f"{source.name} has no service in <rm>")
    domains = [one for block in rm.all("failoverdomains") for one in block.all("failoverdomain")]
    resources = resources_of(rm)
    services: dict[str, str | None] = {}
    for one in rm.children:
        if one.tag == "service":
            services[one.get("name")] = _service(draft, source, one, domains, resources)
        elif one.tag not in ("failoverdomains", "resources"):
            draft.note(source.at(one.line), f"<{one.tag}> {one.get('name')}: not expressed")
    _depend(draft, source, rm, services)
    _unused(draft, source, rm, [*resources.values(), *domains])
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{source.name}: nothing of its services can be expressed")
    return draft.finish(links)


def _membership(draft: Draft, source: Source, root: Element, stack: dict[str, Any]) -> None:
    cman = root.first("cman") or Element("cman", {}, 1)
    totem, quorumd = root.first("totem"), root.first("quorumd")
    token = totem.get("token") if totem else ""
    if token:
        stack["token"] = format_duration(draft.parse_number(token, source.at(totem.line)) / 1000)
    else:
        stack["token"] = "10s"
        draft.note(source.name, "totem has no token: 10s, cman's own default")
    if totem and totem.get("consensus"):
        stack["consensus"] = format_duration(draft.parse_number(totem.get("consensus"), source.at(totem.line)) / 1000)
    quorum = stack["quorum"]
    members = draft.cluster_nodes
    quorum["policy"] = "two_node" if cman.get("two_node") == "1" and len(members) == 2 else "majority"
    if cman.get("two_node") == "1" and len(members) != 2:
        draft.note(source.at(cman.line), f"cman two_node=1 with {len(members)} nodes: it is for two: here more than "
                                         "half of them are needed")
    if cman.get("two_node", "0") not in ("0", "1"):
        draft.note(source.at(cman.line), f"cman two_node={cman.get('two_node')}: only 1 switches it on")
    # cman forms as soon as it has the votes; rgmanager stops what it has when quorum is lost
    quorum.update(wait_for_all=False, without_quorum="stop")
    if quorumd:
        place = source.at(quorumd.line)
        quorum.clear()
        quorum.update(policy="qdevice", device=draft.helper_node(QUORUM_HOST, "quorum-device"), without_quorum="stop")
        if votes_of(root) > 1:
            quorum["algorithm"] = "lms"
        draft.note(place, f"quorumd (quorum disk {quorumd.get('label') or quorumd.get('device')}): in its place a "
                          f"quorum device on the machine {QUORUM_HOST}")
    votes = sum(int(one.get("votes", "1")) if re.fullmatch(r"\d{1,4}", one.get("votes", "1")) else 1
                for block in root.all("clusternodes") for one in block.all("clusternode"))
    expected = cman.get("expected_votes")
    if expected and not quorumd and quorum["policy"] != "two_node" and expected != str(votes):
        draft.note(source.at(cman.line), f"cman expected_votes={expected}, and the nodes have {votes}: here as many "
                                         "are expected as there are")
    say_cman(draft, source, root)


def _votes(draft: Draft, source: Source, nodes: list[Element], is_counted: bool) -> None:
    """Gives the nodes their votes, where they may have any but one."""
    for node in (one for one in nodes if one.get("votes", "1") != "1"):
        votes, place = node.get("votes"), source.at(node.line)
        keeps = is_counted and draft.parse_number(votes, place) <= MAX_VOTES
        if keeps:
            draft.raw["nodes"][draft.known_node(node.get("name"))]["votes"] = int(votes)
        draft.note(place, f"{node.get('name')} has {votes} votes: {'here too' if keeps else 'every node has one here'}")


def _action(used: Sequence[Element], devices: Mapping[str, Element]) -> str:
    """What the devices of a method, one after the other, do in the end: a node that is switched off by two power
    supplies and then on again is rebooted. ``option`` is what ``action`` was called before RHEL 6."""
    words = [word.lower() for one in used for device in [devices.get(one.get("name"), Element("", {}, 1))]
             if (word := one.get("action") or one.get("option") or device.get("action") or device.get("option"))]
    off = [index for index, word in enumerate(words) if word in ("off", "poweroff", "powerdown")]
    return "off" if off and not any(word in ("on", "reboot", "cycle") for word in words[off[0]:]) else "reboot"


def _devices(source: Source, method: Element, devices: Mapping[str, Element]) -> list[Device]:
    """What ``method`` uses, each device once, with all outlets that are named."""
    outlets: dict[str, dict[str, None]] = {}
    for one in method.all("device"):
        outlets.setdefault(one.get("name"), {}).update(dict.fromkeys(filter(None, [one.get("port")])))
    return [Device(name, devices[name].get("agent") if name in devices else "", tuple(ports), source.at(
        devices[name].line if name in devices else method.line)) for name, ports in outlets.items()]


def _fencing(draft: Draft, source: Source, root: Element, nodes: list[Element]) -> None:
    """The methods of each node as levels, or the first one alone."""
    devices = {one.get("name"): one for block in root.all("fencedevices") for one in block.all("fencedevice")}
    fencing: dict[str, Any] = {"method": "ipmi" if devices else "none"}
    if not devices:
        draft.note(source.name, "there is no fencedevice: nobody is fenced")
    ways = {draft.known_node(node.get("name")) or "": [
        _devices(source, method, devices) for block in node.all("fence") for method in block.all("method")]
        for node in nodes}
    levels = as_levels(draft, ways) if devices else None
    fencing |= levels or {}
    for node in nodes:
        methods = [method for block in node.all("fence") for method in block.all("method")]
        place, name = source.at(node.line), draft.known_node(node.get("name"))
        used = [one for method in methods[:1] for one in method.all("device")]
        if devices and not used:
            draft.note(place, f"{node.get('name')} has no fencing device: here it has a BMC as the others")
        for method in methods[1:] if levels is None else ():
            draft.note(source.at(method.line), f"method {method.get('name')} of {node.get('name')}: a second way to "
                                               "fence is not expressed")
        for one in used:
            device = devices.get(one.get("name"))
            agent = device.get("agent") if device else ""
            if devices and agent not in IPMI and levels is None:
                draft.note(source.at(one.line), f"{one.get('name')} ({agent or 'no such fencedevice'}): in its place a "
                                                f"virtual BMC and fence_ipmilan{but_safe(agent)}")
            delay = one.get("delay") or (device.get("delay") if device else "")
            if delay:
                fencing.setdefault("delay", {})[name] = format_duration(draft.parse_seconds(delay, source.at(one.line)))
            say_attributes(draft, source, one, {"name", "delay", "action", "option"} | REACHED_BY,
                           f"device {one.get('name')}")
        if used and (action := _action(used, devices)) != fencing.setdefault("action", action):
            draft.note(place, f"{node.get('name')} is fenced by {action}, another node by {fencing['action']}: here "
                              f"all by {fencing['action']}")
    if fencing.get("action") == "reboot":
        del fencing["action"]  # the default
    for device in devices.values():
        say_attributes(draft, source, device, {"name", "agent", "delay", "action", "option"} | REACHED_BY,
              f"fencedevice {device.get('name')}")
    draft.raw["fencing"] = fencing


def resources_of(rm: Element) -> dict[tuple[str, str], Element]:
    """The shared resources of ``rm``, by what refers to them: (type, name or address)."""
    return {_key(one): one for block in rm.all("resources") for one in block.children}


def started(service: Element, shared: Mapping[tuple[str, str], Element]) -> list[tuple[Element, Element]]:
    """[(where it stands, what is said of it)] of the resources below ``service``, as rgmanager starts them; a reference
    to what there is not is left away."""
    found = [(one, shared.get((one.tag, one.get("ref"))) if one.get("ref") else one)
             for one in _in_order(service) if one.tag != "action"]
    return [(one, told) for one, told in found if told is not None]


def _unused(draft: Draft, source: Source, rm: Element, shared: Sequence[Element]) -> None:
    """Says which of the ``shared`` resources and failover domains no service has."""
    used = {(one.tag, one.get("ref")) for one in rm.walk()}
    domains = {one.get("domain").lower() for one in rm.children}
    for one in shared:
        if _key(one) not in used and (one.tag != "failoverdomain" or one.get("name").lower() not in domains):
            draft.note(source.at(one.line), f"<{one.tag}> {_key(one)[1]}: no service has it")


def _key(one: Element) -> tuple[str, str]:
    return one.tag, one.get("address") or one.get("name")


def _depend(draft: Draft, source: Source, rm: Element, services: Mapping[str, str | None]) -> None:
    """Which service needs another one: it starts after that, and stops before it."""
    for one in (one for one in rm.all("service") if one.get("depend")):
        other = one.get("depend").removeprefix("service:")
        mine, theirs, place = services[one.get("name")], services.get(other), source.at(one.line)
        why = ("there is no such service here" if mine is None or theirs is None else
               "that one waits for it" if mine in leads_to(draft.raw["services"], theirs, "after") else "")
        if why:
            draft.note(place, f"{one.get('name')}: depend={one.get('depend')}: not expressed: {why}")
            continue
        draft.raw["services"][mine]["after"] = [theirs]
        if one.get("depend_mode", "hard") != "hard":
            draft.note(place, f"{one.get('name')}: depend_mode={one.get('depend_mode')}: there it goes on when {other} "
                              "stops: here it stops first")


def _service(draft: Draft, source: Source, service: Element, domains: Sequence[Element],
             resources: dict[tuple[str, str], Element]) -> str | None:
    """What became of ``service``."""
    place, name = source.at(service.line), service.get("name") or "service"
    group: list[dict[str, Any]] = []
    for one in _in_order(service):
        if one.tag == "action":
            continue  # said with its resource
        shared = resources.get((one.tag, one.get("ref"))) if one.get("ref") else one
        if shared is not one and shared is not None:
            say_attributes(draft, source, one, {"ref"}, f"{name}: <{one.tag} ref={one.get('ref')}>")
            _actions(draft, source, one)
        if shared is None:
            draft.note(source.at(one.line), f"{name}: <{one.tag} ref={one.get('ref')!r}> is no resource; left out")
            continue
        if one.tag == "drbd":
            _mirror(draft, source, shared, [told for _, told in started(one, resources)])
            continue
        part = _part(draft, source, shared, group)
        if part:
            group.append(part)
    if service.get("autostart", "1") in ("0", "no"):
        draft.note(place, f"{name}: autostart={service.get('autostart')}: it starts with the cluster")
    if service.get("exclusive", "0") not in ("0", "no"):
        draft.note(place, f"{name}: exclusive: not expressed: other services may run beside it")
    for word in sorted(set(service.attributes) - _SERVICE):
        draft.note(place, f"{name}: {word}={service.get(word)}: not expressed")
    made = draft.service(name, place, group, domain_of(draft, source, service, domains))
    recovery = service.get("recovery", "restart")
    if recovery not in _RECOVERY:
        draft.note(place, f"{name}: recovery {recovery}: restart in its place")
    elif made and recovery != "restart":
        draft.raw["services"][made]["recovery"] = recovery
    return made


def _mirror(draft: Draft, source: Source, drbd: Element, inside: Sequence[Element]) -> None:
    """A DRBD resource, which is promoted where the first file system ``inside`` of it is mounted."""
    is_known = f"drbddisk::{drbd.get('resource')}" in draft.drbd_devices  # of drbd.conf
    name = draft.drbd_resource(drbd.get("resource"), source.at(drbd.line))
    devices = [told for one in inside if (told := one.get("device")).startswith("/dev/drbd")]
    if devices and not is_known:
        draft.drbd_devices.setdefault(devices[0], name)


def _in_order(parent: Element) -> list[Element]:
    """The resources below ``parent`` as they start: siblings by the level of their type, children after their
    parent."""
    def level(one: Element) -> int:
        return _LEVELS.index(one.tag) if one.tag in _LEVELS else len(_LEVELS)
    found = []
    for one in sorted(parent.children, key=level):
        found += [one, *_in_order(one)]
    return found


def _actions(draft: Draft, source: Source, resource: Element) -> None:
    """Says what the ``resource`` has of times and depths of its own."""
    for action in resource.all("action"):
        told = " ".join(f"{word}={action.get(word)}" for word in sorted(action.attributes))
        name = resource.get("name") or resource.get("address") or resource.get("ref")
        draft.note(source.at(action.line), f"{name}: action {told}: not expressed")


def _part(draft: Draft, source: Source, one: Element, group: list[dict[str, Any]]) -> dict[str, Any] | None:
    place = source.at(one.line)
    if one.tag in _READ:
        say_attributes(draft, source, one, _READ[one.tag], one.get("name") or one.get("address") or one.tag)
    _actions(draft, source, one)
    if one.tag == "ip":
        return draft.vip(one.get("address"), place, group)
    if one.tag in ("fs", "clusterfs"):
        if one.tag == "clusterfs":
            draft.note(place, f"clusterfs {one.get('name')}: mounted where its service runs, not everywhere")
        part = draft.filesystem(one.get("device"), one.get("mountpoint"), one.get("fstype"), one.get("options"), place,
                                group)
        if one.get("self_fence", "0") not in ("0", "no"):
            draft.note(place, f"{one.get('name')}: self_fence: a node that can't unmount is fenced by the others")
        return part
    if one.tag == "netfs":
        return draft.filesystem(f"{one.get('host')}:{one.get('export')}", one.get("mountpoint"),
                                one.get("fstype", "nfs"), one.get("options"), place, group)
    if one.tag == "script":
        return draft.daemon(PurePosixPath(one.get("file") or one.get("name")).name, place, group)
    if one.tag in ("nfsexport", "nfsserver"):
        return None if any(part.get("name") == "nfs-server" for part in group) else draft.daemon("nfsserver", place,
                                                                                                 group)
    if one.tag == "nfsclient":
        disk = next((part["mountpoint"] for part in group if part["kind"] == "filesystem"), "")
        return draft.export(one.get("path") or disk, one.get("fsid"), one.get("options"), place, group)
    if one.tag in ("apache", "mysql", "nginx"):
        return draft.daemon(one.tag, place, group)
    draft.note(place, f"<{one.tag}> {one.get('name') or one.get('ref')}: not expressed")
    return None


register_file_kind(FileKind(name="cluster.conf", order=100, tags=("cluster",), companions=frozenset({"drbd.conf"}),
                   read=lambda draft, files: import_cluster_conf(draft, files["cluster.conf"][0])))
