"""A cluster of cman and rgmanager as Pacemaker and Corosync run it: neither of the two is to be had any more. Domains,
recovery, levels of fencing, votes and the order by type are the same; each element keeps its line of cluster.conf."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from fenceline.config.source.cib_view import Cib
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.cib.builder import CibBuilder, Word, add_element, add_operation, add_pairs
from fenceline.config.formats.cib.values import parse_seconds, format_pair
from fenceline.config.convert.cman import membership
from fenceline.config.convert.failoverdomain import is_set
from fenceline.config.convert.rhcs import resources_of, started
from fenceline.config.formats.xml_tree import Element

_INFINITY = "INFINITY"
#: A service with so many points stays where it is, whatever its failover domain prefers (1000 at most); it goes where
#: it is moved to, as `crm_resource --move` gives that place INFINITY.
_STAYS = "10000"
#: Fencing agents that ask a person, who is not there.
_NOBODY = ("fence_manual", "fence_ack_manual")
#: What is said here, or says nothing of what happens when something fails.
_SAID = {
    "cluster": {"name", "config_version", "alias"}, "cman": {"expected_votes", "two_node"},
    "totem": {"token", "consensus"}, "clusternode": {"name", "nodeid", "votes"}, "altname": {"name"},
    "fencedevice": None, "device": None, "method": {"name"}, "rm": {"log_level", "log_facility"},
    "failoverdomain": {"name", "ordered", "restricted", "nofailback"}, "failoverdomainnode": {"name", "priority"},
    "service": {"name", "domain", "autostart", "recovery", "max_restarts", "restart_expire_time", "depend"},
    "ip": {"address", "ref"}, "action": {"name", "interval"}, "fence_daemon": {"post_fail_delay", "clean_start"},
    "fs": {"name", "ref", "device", "mountpoint", "fstype", "options", "fsid", "force_unmount", "self_fence"},
    "clusterfs": {"name", "ref", "device", "mountpoint", "fstype", "options", "fsid", "force_unmount", "self_fence"},
    "netfs": {"name", "ref", "host", "export", "mountpoint", "fstype", "options", "force_unmount"},
    "script": {"name", "ref", "file"}, "lvm": {"name", "ref", "vg_name", "lv_name", "self_fence"}}
_NO_BEARING = ("logging", "logging_daemon", "fence", "clusternodes", "fencedevices", "failoverdomains", "resources")


def on_pacemaker(config: SourceConfig, fates: Dispositions) -> SourceConfig:
    """``original`` with the CIB and the corosync.conf that say the same as its cluster.conf."""
    source, root = config.cluster_conf
    made = CibBuilder()
    members = {one.get("name"): one for block in root.all("clusternodes") for one in block.all("clusternode")}
    for name, one in members.items():
        add_element(made.section("nodes"), "node", one.line, id=one.get("nodeid"), uname=name)
    clustered = any(one.tag == "clusterfs" for one in root.walk())
    add_pairs(made.section("crm_config"), "cluster_property_set", [
        ("stonith-enabled", "true"), ("stonith-timeout", "120s"), ("cluster-name", root.get("name", "cman")),
        ("no-quorum-policy", "freeze" if clustered else "stop")], root.line)
    _devices(made, root, members)
    rm = root.first("rm") or Element("rm", {}, 1)
    shared, uses = resources_of(rm), Counter((one.tag, one.get("ref")) for one in rm.walk())
    domains = {one.get("name"): one for block in rm.all("failoverdomains") for one in block.all("failoverdomain")}
    for one in rm.all("service", "vm"):
        _service(made, one, shared, uses, domains.get(one.get("domain")), list(members))
    fates.say(source.name, "translated", "cman and rgmanager are no more: Pacemaker with the same domains, recovery, "
                                         "votes and devices, resources in rgmanager's order")
    for one in root.walk():
        known = _SAID.get(one.tag, {"name", "ref"})
        if one.tag not in _NO_BEARING and known is not None:
            told = [format_pair(word, value) for word, value in one.attributes.items() if word not in known]
            if told:
                fates.say(source.at(one.line), "left out", f"<{one.tag}> {', '.join(told)}")
    return replace(config, cib=Cib(source, made.root), corosync=BlockFile(source, membership(root)))


def _devices(made: CibBuilder, root: Element, members: dict[str, Element]) -> None:
    """A primitive for each fence device, and a level for each method."""
    used: dict[str, dict[str, list[str]]] = {}
    delays: dict[str, dict[str, str]] = {}
    lines: dict[str, int] = {}
    known = {one.get("name"): one for block in root.all("fencedevices") for one in block.all("fencedevice")
             if one.get("agent") not in _NOBODY}
    methods = {name: [method for block in one.all("fence") for method in block.all("method")]
               for name, one in members.items()}
    levelled = any(len(told) > 1 or len({one.get("name") for method in told for one in method.all("device")}) > 1
                   for told in methods.values())
    for name, told in methods.items():
        for index, method in enumerate(told, 1):
            for one in method.all("device"):
                ports = used.setdefault(one.get("name"), {}).setdefault(name, [])
                lines.setdefault(one.get("name"), one.line)
                port = one.get("port") or one.get("plug")
                ports += [port] if port and port not in ports else []
                if one.get("delay"):
                    delays.setdefault(one.get("name"), {})[name] = one.get("delay")
                    lines[one.get("name")] = one.line
            devices = list(dict.fromkeys(_id(one.get("name")) for one in method.all("device")
                                         if one.get("name") in known))
            if levelled and devices:
                add_element(made.section("fencing-topology"), "fencing-level", method.line, index=str(index), target=name,
                    devices=",".join(devices))
    for name, one in known.items():
        if name not in used:
            continue
        primitive = add_element(made.section("resources"), "primitive", one.line, id=_id(name), **{"class": "stonith"},
                        type=one.get("agent"))
        hosts = used[name]
        pairs = [(word, value) for word, value in one.attributes.items() if word not in ("name", "agent", "delay")]
        if any(hosts.values()):
            pairs.append((Word("pcmk_host_map", lines[name]), ";".join(
                f"{host}:{','.join(ports)}" for host, ports in hosts.items())))
        else:
            pairs.append((Word("pcmk_host_list", lines[name]), " ".join(hosts)))
        waits = delays.get(name, {})
        if waits:
            pairs.append((Word("pcmk_delay_base", lines[name]),
                          ";".join(f"{host}:{waits.get(host, '0')}s" for host in hosts)))
        elif one.get("delay"):
            pairs.append(("pcmk_delay_base", f"{one.get('delay')}s"))
        add_pairs(primitive, "instance_attributes", pairs, one.line)
        add_operation(primitive, ["monitor", "interval=60s", "timeout=60s"], one.line)


def _service(made: CibBuilder, service: Element, shared: dict[tuple[str, str], Element],
             uses: Counter[tuple[str, str]], domain: Element | None, members: list[str]) -> None:
    """A service is a group, with a location for each node of its domain. ``uses``: how often each of the ``shared``
    resources is named."""
    name = _id(service.get("name") or "service")
    resources = made.section("resources")
    parts = []
    for one, told in started(service, shared) if service.tag == "service" else [(service, service)]:
        own = f"{name}-{_id(told.get('name') or told.get('address').split('/')[0] or told.tag)}"
        while made.find(own):
            own += "-x"
        made_one = add_element(resources, "primitive", one.line, id=own, **_agent(told))
        # what several services share is said where they name it
        line = told.line if uses[one.tag, one.get("ref")] == 1 else one.line
        add_pairs(made_one, "instance_attributes", ((Word(word, line), value) for word, value in _parameters(told)),
                  one.line)
        status = next((parse_seconds(action.get("interval")) for action in (*one.all("action"), *told.all("action"))
                       if action.get("name") in ("status", "monitor") and parse_seconds(action.get("interval"))), None)
        fail = ["on-fail=stop"] if service.get("recovery") in ("disable", "restart-disable") else []
        for action, interval in (("start", 0), ("stop", 0), ("monitor", status or (20 if told.tag == "ip" else 30))):
            add_operation(made_one, [action, f"interval={interval:g}s", "timeout=120s",
                                     *(fail if action == "monitor" else [])], one.line)
        parts.append(own)
    if not parts:
        return
    group = made.wrap(parts, "group", name, service.line)
    add_pairs(group, "meta_attributes", _meta(service, domain), service.line)
    _domain(made, name, domain, members)
    if service.get("depend"):
        made.constraint("rsc_order", f"{name}-depends", service.line, then=name,
                        first=_id(service.get("depend").rpartition(":")[2]))


def _agent(one: Element) -> dict[str, str]:
    """rgmanager's agents by their like; those that there are none of are called after their type."""
    if one.tag == "script":
        return {"class": "lsb", "type": re.sub(r"\.\w+$", "", one.get("file", one.get("name")).rpartition("/")[2])}
    kind = {"ip": "IPaddr2", "fs": "Filesystem", "netfs": "Filesystem", "clusterfs": "Filesystem", "lvm": "LVM",
            "vm": "VirtualDomain", "nfsexport": "exportfs", "nfsclient": "exportfs"}.get(one.tag)
    return {"class": "ocf", "provider": "heartbeat" if kind else "rgmanager", "type": kind or one.tag}


def _parameters(one: Element) -> Iterator[tuple[str, str]]:
    if one.tag == "ip":
        address, _, prefix = one.get("address").partition("/")
        yield from (("ip", address), *([("cidr_netmask", prefix)] if prefix else []))
    elif one.tag == "lvm" and one.get("vg_name"):
        yield "volgrpname", one.get("vg_name")
    elif one.tag in ("fs", "netfs", "clusterfs"):
        told = {"device": one.get("device") or f"{one.get('host')}:{one.get('export')}",
                "directory": one.get("mountpoint"), "options": one.get("options"),
                "fstype": one.get("fstype", "nfs" if one.tag == "netfs" else "ext3")}
        yield from ((word, value) for word, value in told.items() if value)


def _meta(service: Element, domain: Element | None) -> list[tuple[str, str]]:
    """Recovery, and whether it goes back: rgmanager's own ways."""
    stays = domain is None or is_set(domain, "nofailback")
    found = [("resource-stickiness", _STAYS if stays else "0")]
    if service.get("recovery") == "relocate":
        found += [("migration-threshold", "1"), ("failure-timeout", "60s")]
    elif service.get("max_restarts", "0") != "0":
        found += [("migration-threshold", str(int(service.get("max_restarts")) + 1 if service.get(
            "max_restarts").isdigit() else 1)), ("failure-timeout", f"{service.get('restart_expire_time', '0')}s")]
    if service.get("autostart", "1") in ("0", "no"):
        found.append(("target-role", "Stopped"))
    return found


def _domain(made: CibBuilder, name: str, domain: Element | None, members: list[str]) -> None:
    if domain is None:
        return
    told = {one.get("name"): one for one in domain.all("failoverdomainnode")}
    for node in members:
        one = told.get(node)
        if one is not None:
            rank = int(one.get("priority")) if one.get("priority").isdigit() else 0
            score = str(1000 - 10 * rank if is_set(domain, "ordered") else 1000)
        elif is_set(domain, "restricted"):
            score = f"-{_INFINITY}"
        else:
            continue
        made.constraint("rsc_location", f"{name}-on-{_id(node)}", (one or domain).line, rsc=name, node=node,
                        score=score)


def _id(name: str) -> str:
    """``name`` as an id of a CIB."""
    text = re.sub(r"[^\w.-]", "-", name)
    return text if re.match(r"[A-Za-z_]", text) else f"x-{text}"

