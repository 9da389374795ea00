"""cluster.conf: what a quorum disk asks, how long fencing waits, what services need of each other."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import short_name
from fenceline.config.source.fence_devices import RESERVATION_AGENTS
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.rhcs import resources_of, started
from fenceline.config.formats.source import Source
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import floating_anywhere

_RECOVERY = ("", "restart", "relocate", "disable", "restart-disable")
_LONGEST = 30  # s: a node that is gone for as long does not come back by itself


def _conf(config: SourceConfig) -> tuple[Source, list[Element]]:
    """cluster.conf and all its elements; none where there is none."""
    source, root = config.cluster_conf or (Source("", ""), None)
    return source, list(root.walk()) if root is not None else []


def _number(one: Element, word: str, otherwise: int) -> int:
    return int(one.get(word)) if one.get(word).isdigit() else otherwise


@rule("quorum-disk-asks-itself", "qdisk(5), heuristic: a machine outside, as a router", SHOWN_BY_PARTITION)
def asks_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A heuristic that is true on the node which nobody reaches, or that comes too late."""
    source, elements = _conf(config)
    strange = floating_anywhere(config) | {"127.0.0.1", "localhost"} | set(config.members)
    for disk in (one for one in elements if one.tag == "quorumd"):
        patience = _number(disk, "interval", 1) * _number(disk, "tko", 10)
        for one in (one for one in elements if one.tag in ("fs", "clusterfs") and one.get("device")):
            if one.get("device") == disk.get("device"):
                yield diagnostic_at(source.at(disk.line), source.at(one.line),
                         message=f"{disk.get('device')} is the quorum disk, and {one.get('name')} has its data on it: "
                              "each destroys what the other writes")
        for one in disk.all("heuristic"):
            words = set(one.get("program").split())
            if "ping" in one.get("program") and words & strange:
                yield diagnostic_at(source.at(one.line), message=f"{one.get('program')}: {' '.join(words & strange)} is the "
                                                   "cluster's own: it answers who has it, and says nothing of the "
                                                   "network")
            wait = _number(one, "interval", 2) * _number(one, "tko", 1)
            if wait > patience:
                yield diagnostic_at(source.at(one.line), message=f"the heuristic fails after {wait} s, and the quorum disk decides "
                                                   f"after {patience} s: a node without its network keeps the votes")
        for cman in (one for one in elements if one.tag == "cman"):
            poll = cman.get("quorum_dev_poll")
            if poll.isdigit() and int(poll) < 1000 * patience:
                yield diagnostic_at(source.at(cman.line), source.at(disk.line),
                         message=f"quorum_dev_poll is {int(poll) / 1000:g} s, and the quorum disk may be silent for "
                              f"{patience} s: cman takes its votes away meanwhile")


@rule("cman-fencing-late", "fenced(8): post_fail_delay", SHOWN_BY_POWER_LOSS)
def late(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A lost node that is not fenced for a long time, or by a person first."""
    source, elements = _conf(config)
    manual = {one.get("name"): one for one in elements if one.get("agent") == "fence_manual"}
    for one in elements:
        if one.tag == "fence_daemon" and _number(one, "post_fail_delay", 0) >= _LONGEST:
            yield diagnostic_at(source.at(one.line), message=f"post_fail_delay is {one.get('post_fail_delay')} s: for as long nobody "
                                               "takes over from a lost node")
        methods = list(one.all("method")) if one.tag == "fence" else []
        for method in methods:
            told = list(method.all("device"))
            off = {device.get("name") for device in told if device.get("action") != "on"}
            for device in told:
                if device.get("action") == "on" and device.get("name") not in off:
                    yield diagnostic_at(source.at(device.line), message=f"{device.get('name')} only switches on: the lost node is "
                                                          "taken for fenced while it runs")
        for device in (device for method in methods[:-1] for device in method.all("device")):
            if device.get("name") in manual:
                yield diagnostic_at(source.at(manual[device.get("name")].line), source.at(device.line),
                         message=f"{device.get('name')} is fence_manual, which waits for a person: the methods after it "
                              "are never tried")


@rule("cman-not-unfenced", "fence_scsi(8), fence_mpath(8); cluster.conf(5): unfence", SHOWN_BY_PARTITION)
def not_unfenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Fencing by keys on the disk, and a node that never puts its own there; or by a switch, which opens again the
    others' ports."""
    source, elements = _conf(config)
    keys = {one.get("name") for one in elements if one.tag == "fencedevice"
            and one.get("agent") in RESERVATION_AGENTS}
    opened = {one.get("name") for block in elements if block.tag == "unfence" for one in block.walk()
              if one.tag == "device"}
    missing = [one for one in elements if one.tag == "clusternode" and not any(one.all("unfence")) and any(
        device.tag == "device" and device.get("name") in keys | opened for device in one.walk())]
    if missing:
        yield diagnostic_at(*(source.at(one.line) for one in missing),
                 message=f"{' and '.join(one.get('name') for one in missing)} without <unfence>: " + (
                     "it has no key on the disk, and can't write to it, or can't be kept from it" if keys else
                     "once it was fenced, its way to the disks stays shut"))


@rule("cman-path-left", "Red Hat, Cluster Administration (RHEL 6), fabric fencing with redundant paths", SHOWN_BY_PARTITION)
def path_left(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A way to the disks that is opened at the start, and left open when the node is fenced."""
    source, elements = _conf(config)
    nodes = [one for one in elements if one.tag == "clusternode"]
    known = {port for node in nodes for port in _ports(node, "fence")}
    for node in nodes:
        opened, shut = _ports(node, "unfence"), _ports(node, "fence")
        left = opened.keys() - known  # another node's port has a rule of its own
        beside = [method for port, method in shut.items() if port in opened]
        if left and beside:
            what = " and ".join(f"{port} of {name}" for name, port in sorted(left))
            yield diagnostic_at(*(source.at(one.line) for one in (beside[0], *beside[0].all("device"))),
                     message=f"{node.get('name')}: port {what} is opened by <unfence>, and shut by no fencing: the lost "
                          "node goes on writing by that way")


def _ports(node: Element, tag: str) -> dict[tuple[str, str], Element]:
    """{(device, its port): the method that names it} of the ``tag``, fence or unfence, of ``node``; what has no method
    stands in the block itself."""
    return {(device.get("name"), device.get("port") or device.get("plug")): outer
            for block in node.all(tag) for outer in (*block.all("method"), block) for device in outer.all("device")}


#: Who reads files, and who has them.
_DAEMONS = frozenset({"script", "apache", "mysql", "postgres-8", "openldap", "named", "samba", "tomcat-5", "tomcat-6",
                      "oracledb", "orainstance", "SAPInstance", "SAPDatabase"})
_DISKS = frozenset({"fs", "netfs", "clusterfs", "lvm"})
#: A script that has disks to give.
_OF_DISKS = re.compile("clvm|lvm|gfs|dlm|iscsi|multipath|drbd|rpc|mount|raid|vg|zfs|nfs", re.IGNORECASE)


@rule("cman-inside-out", "Red Hat, Cluster Administration (RHEL 6), HA resource behaviour: a parent starts first",
      SHOWN_BY_POWER_LOSS)
def inside_out(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system inside of what reads it, and a resource that is in no service."""
    source, elements = _conf(config)
    for one in (one for service in elements if service.tag == "service" for one in service.walk()
                if one.tag in _DAEMONS and not _OF_DISKS.search(one.get("file") + one.get("name") + one.get("ref"))):
        for disk in (disk for disk in one.walk() if disk.tag in _DISKS):
            yield diagnostic_at(source.at(disk.line), *([] if disk.line == one.line else [source.at(one.line)]),
                     message=f"{disk.get('ref') or disk.get('name')} is inside of {one.get('ref') or one.get('name')}, "
                          "which starts before it: what is inside needs what is around it")
    used = {(one.tag, one.get("ref")) for one in elements if one.get("ref")}
    served = {one.tag for service in elements if service.tag == "service" for one in service.walk()}
    for one in (one for block in elements if block.tag == "resources" for one in block.children):
        name = one.get("name") or one.get("address")
        if name and (one.tag, name) not in used and one.tag in _DAEMONS | _DISKS - {"lvm"} | {"ip"}:
            # where services have their like, it may be left from before
            like = next((tags for tags in (_DAEMONS, _DISKS) if one.tag in tags), {one.tag})
            yield diagnostic_at(source.at(one.line), is_note=bool(like & served),
                     message=f"{name} is in no service: nothing starts it")


@rule("cman-domain-without-order", "Red Hat, Cluster Administration (RHEL 6), failover domains: ordered", SHOWN_BY_POWER_LOSS)
def without_order(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Priorities that nobody reads."""
    source, elements = _conf(config)
    for one in elements:
        ranks = {node.get("priority") for node in one.all("failoverdomainnode")}
        if one.tag == "failoverdomain" and len(ranks) > 1 and one.get("ordered", "0") in ("0", "no"):
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} has priorities, and ordered is off: they mean "
                                               "nothing, and the service starts on any of its nodes")


@rule("cman-service-words", "Red Hat, Cluster Administration (RHEL 6), HA services: recovery, depend", SHOWN_BY_KILL)
def words(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that needs one which there is not, or recovers in a way that there is not."""
    source, elements = _conf(config)
    services = [one for one in elements if one.tag in ("service", "vm") and not one.get("ref")]
    known = {f"{one.tag}:{one.get('name')}" for one in services}
    for one in services:
        if one.get("recovery") not in _RECOVERY:
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')}: recovery={one.get('recovery')}: there are "
                                               f"{', '.join(_RECOVERY[1:])}: it is restarted where it failed, and "
                                               "nowhere else")
        if one.get("exclusive", "0") not in ("0", "no") and len(services) >= len(config.members) > 1:
            yield diagnostic_at(source.at(one.line),
                     message=f"{one.get('name')} is exclusive, and there are {len(services)} services on "
                          f"{len(config.members)} nodes: when a node is lost none is free for it")
        needs = one.get("depend") if ":" in one.get("depend") else f"service:{one.get('depend')}"
        if needs == f"{one.tag}:{one.get('name')}":
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} depends on itself: it waits for its own start")
        elif one.get("depend") and needs not in known:
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} depends on {one.get('depend')}, which there is not "
                                               f"(but {', '.join(sorted(known))}): it never starts")


@rule("cman-other-disk", "what moves is on the disk that moves with it", SHOWN_BY_POWER_LOSS)
def other_disk(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service whose files are on the disk of another, or whose volume group nobody activates."""
    source, elements = _conf(config)
    for rm in (one for one in elements if one.tag == "rm"):
        shared = resources_of(rm)
        parts = {service.get("name"): started(service, shared) for service in rm.all("service")}
        mounts = {name: {told.get("mountpoint").rstrip("/") for _, told in own if told.tag == "fs"} - {""}
                  for name, own in parts.items()}
        groups = {told.get("vg_name"): told for block in rm.all("resources") for told in block.all("lvm")
                  if told.get("vg_name")}
        for name, own in parts.items():
            for one, told in own:
                for word, value in told.attributes.items() if told.tag not in ("fs", "netfs", "clusterfs") else ():
                    other = next((other for other, folders in mounts.items() if other != name and any(
                        value.startswith(f"{folder}/") for folder in folders - mounts[name])), None)
                    if other:
                        yield diagnostic_at(source.at(told.line), source.at(one.line),
                                 message=f"{name}: {word}={value} is on the disk of {other}: when the two are on "
                                      "different nodes it does not start")
                group, volume = parse_lvm_path(told.get("device")) if told.tag == "fs" else ("", "")
                active = [part for _, part in own if group and part.get("vg_name") == group]
                if active and all(part.get("lv_name") not in ("", volume) for part in active):
                    yield diagnostic_at(*(source.at(part.line) for part in active), source.at(told.line),
                             message=f"{name} mounts {told.get('device')}, and activates the volume "
                                  f"{active[0].get('lv_name')} alone: it can't be mounted")
                elif group in groups and not active:
                    yield diagnostic_at(source.at(one.line), source.at(groups[group].line),
                             message=f"{name} mounts {told.get('device')}, and has no <lvm ref="
                                  f"\"{groups[group].get('name')}\"/>: nobody activates the volume group for it")


@rule("cman-fsid-twice", "exports(5): fsid", SHOWN_BY_POWER_LOSS)
def fsid(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two file systems that clients of NFS take for one."""
    source, elements = _conf(config)
    seen: dict[str, Element] = {}
    for one in (one for one in elements if one.tag in ("fs", "clusterfs") and one.get("fsid")):
        first = seen.setdefault(one.get("fsid"), one)
        if first is not one and one.get("device") != first.get("device"):
            yield diagnostic_at(source.at(one.line), source.at(first.line),
                     message=f"{one.get('name')} and {first.get('name')} have the fsid {one.get('fsid')}: clients take "
                          "one for the other after a failover")


@rule("cman-guest-of-another", "fence_vmware_soap(8): uuid, port", SHOWN_BY_POWER_LOSS)
def uuid(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes that are said to be one machine."""
    source, elements = _conf(config)
    seen: dict[str, tuple[str, Element]] = {}
    for node in (one for one in elements if one.tag == "clusternode"):
        for one in (one for one in node.walk() if one.tag == "device" and one.get("uuid")):
            name, first = seen.setdefault(one.get("uuid").lower(), (node.get("name"), one))
            if name != node.get("name") and (not one.get("port") or one.get("port") != first.get("port")):
                yield diagnostic_at(source.at(one.line), source.at(first.line),
                         message=f"{short_name(node.get('name'))} and {short_name(name)} have the same uuid: one of them "
                              "is switched in the place of the other")
