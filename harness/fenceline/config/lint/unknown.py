"""What is named and not there: resources and nodes of constraints, addresses that are none."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS
from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_STANDBY, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import SERVICE_FILE, numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.formats.names import is_address
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import ipv4_network
from fenceline.config.lint.spelling import misspelt
from fenceline.config.lint.storage import mounts


def strange_nodes(config: SourceConfig, constraint: Element) -> list[str]:
    """The nodes that ``constraint`` names, and the cluster has not."""
    known = config.known_nodes
    named = [constraint.get("node"), *(one.get("value") for one in constraint.walk()
                                       if one.get("attribute") == "#uname" and one.get("operation") == "eq")]
    return [name for name in named if name and known and name.lower() not in known]


@cib_rule("constraint-unknown", "Pacemaker Explained, constraints: one of what there is not has no effect", SHOWN_BY_STANDBY)
def constraints(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A name that was spelt otherwise, or has gone."""
    cib = config.cib
    known = {one.get("id"): one for block in cib.root.all("resources", "tags") for one in block.walk() if one.get("id")}
    lines = cib.source.text.splitlines()
    told = (re.match(r"[^:]+:(\d+): ", note) for note in config.unread)
    unread = [lines[int(match[1]) - 1] for match in told if match and int(match[1]) <= len(lines)]
    named: dict[str, list[Element]] = {}
    for one in (one for block in cib.as_written.all("constraints") for one in block.children):
        names = [one.get(word) for word in ("rsc", "with-rsc", "first", "then")]
        for name in dict.fromkeys([*names, *(ref.get("id") for ref in one.walk() if ref.tag == "resource_ref")]):
            if name:
                named.setdefault(name, []).append(one)
    gone: dict[str, list[Element]] = {}
    for name, users in named.items():
        if name in known or any(name in line for line in unread):
            continue
        near = intended_name(name, known)
        # where nobody uses the other name, that is the one that is wrong
        places = [cib.at(known[near])] if near and near not in named else []
        yield diagnostic_at(*map(cib.at, users), *places,
                 message=f"{', '.join(one.get('id') for one in users)}: there is no resource {name}"
                      f"{f' (but {near})' if near else ''}: it has no effect")
        gone[name] = users
    for one in cib.constraints("rsc_location"):
        nodes = [] if any(one.get("id") == user.get("id") for users in gone.values() for user in users) else \
            strange_nodes(config, one)
        if nodes:
            inner = [cib.at(part) for part in one.walk() if part.get("value") in nodes]
            yield diagnostic_at(*inner, cib.at(one), message=f"{one.get('id')}: there is no node {' and no '.join(nodes)} (but "
                                               f"{', '.join(config.members)}): it has no effect")


#: Parameters without which an agent does not start, as its metadata says.
_MUST = {"IPaddr2": ("ip",), "Filesystem": ("device", "directory"), "LVM-activate": ("vgname", "vg_access_mode"),
         "drbd": ("drbd_resource",), "exportfs": ("clientspec", "directory"), "VirtualDomain": ("config",),
         "db2": ("instance",), "SAPInstance": ("InstanceName",), "iSCSITarget": ("iqn",), "oracle": ("sid",),
         "oralsnr": ("sid",), "iSCSILogicalUnit": ("target_iqn", "lun", "path"), "iscsi": ("portal", "target"),
         "ping": ("host_list",), "ethmonitor": ("interface",), "SAPHana": ("SID", "InstanceNumber"),
         "SAPHanaTopology": ("SID", "InstanceNumber"), "galera": ("wsrep_cluster_address",),
         "ZFS": ("pool",), "CTDB": ("ctdb_recovery_lock",),
         "portblock": ("protocol", "portno", "action")}


@cib_rule("parameter-missing", "the agent's metadata: required parameters; resource templates", SHOWN_BY_POWER_LOSS)
def missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that does not start as it is not told enough, and a template that there is not."""
    cib = config.cib
    known = [one.get("id") for one in cib.as_written.walk() if one.tag == "template"]
    there = f" (but {', '.join(known)})" if known else ""
    for one in cib.as_written.walk():
        if one.tag == "primitive" and one.get("template") and one.get("template") not in known:
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: there is no template {one.get('template')}{there}: it has no "
                                       "agent")
    for one in cib.resources:
        names = [name for name in _MUST.get(one.type, ()) if name not in one.parameters
                 and one.provider in ("heartbeat", "linbit", "pacemaker", "suse")
                 and not _is_told(config, one, name)]
        # a word that is nearly so is told by its own rule
        if names and not set(names) & misspelt(config).keys():
            yield diagnostic_at(one.location, *(place for _, place in list(one.parameters.values())[:1]),
                     message=f"{one.id} ({one.agent}) must be told {', '.join(names)}, and is not: it never starts")


def _is_told(config: SourceConfig, one: Primitive, name: str) -> bool:
    """Whether ``one`` is told ``name`` by a variable that nobody knows here."""
    return any(note.startswith(f"{one.location}: ") and re.search(rf" {name}=[^ ]*\$", note)
               for note in config.unread)


#: Four numbers with dots between them; a version has letters, or more or less of them.
_FOUR = re.compile(r"(?<![\w.:-])\d{1,3}(?:\.\d{1,3}){3}(?![\w.-])")


@rule("address-wrong", "ocf_heartbeat_IPaddr2(7): ip; cluster.conf(5): ip address", SHOWN_BY_POWER_LOSS)
def addresses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A floating address that no card takes."""
    told = [(one.value("ip"), one.parameters["ip"][1]) for one in (config.cib.resources if config.cib else ())
            if one.type in ADDRESS_AGENTS and "ip" in one.parameters]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        told += [(one.get("address"), source.at(one.line)) for one in root.walk() if one.tag == "ip"
                 and one.get("address")]
    for one in config.cib.resources if config.cib else ():
        mask = one.value("cidr_netmask")
        if one.type in ADDRESS_AGENTS and ":" not in one.value("ip") and mask.isdigit() and int(mask) > 32:
            yield diagnostic_at(one.parameters["cidr_netmask"][1], message=f"{one.id}: cidr_netmask {mask} is no mask: it is up to "
                                                             "32: the address never starts")
        elif one.type in ADDRESS_AGENTS and ":" not in one.value("ip") and mask.isdigit() and int(mask) < 8:
            yield diagnostic_at(one.parameters["cidr_netmask"][1],
                     message=f"{one.id}: cidr_netmask {mask}: no network is so large: the node that has the address takes "
                          "half of the world for its neighbours, and answers nobody there")
        if one.type in ADDRESS_AGENTS and "/" in one.value("ip") and "$" not in one.value("ip"):
            yield diagnostic_at(one.parameters["ip"][1], message=f"{one.id}: ip {one.value('ip')}: the mask has a word of its own "
                                                   "(cidr_netmask): the agent takes it for no address, and never "
                                                   "starts")
    for text, place in told:
        if not is_address(text.partition("/")[0]):
            yield diagnostic_at(place, message=f"{text} is no address: it is never there")
    known = {text.partition("/")[0] for text, _ in told}
    for source, number, line in numbered_lines(one for one in config.files if one.kind != SERVICE_FILE):
        for text in _FOUR.findall(line.partition("#")[0]):
            if text not in known and not is_address(text):
                yield diagnostic_at(source.at(number), message=f"{text} is no address: each number of it is up to 255")
    masked = [*told, *_masked(config)]
    networks = [net for text, _ in masked if "/" in text and (net := ipv4_network(text))]
    for text, place in masked:
        # one without a mask has that of the network that it is in
        address, _, mask = text.partition("/")
        one = ipv4_network(address)
        mask = mask or str(max((net.prefixlen for net in networks if one and one.subnet_of(net)), default=24))
        if what := _whole_network(f"{address}/{mask}"):
            yield diagnostic_at(place, message=f"{address} is {what}: no host can have it, and nobody reaches the service there")


def _masked(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """(a floating address with its mask, its place), but for those of cluster.conf."""
    for one in config.cib.resources if config.cib else ():
        if one.type in ADDRESS_AGENTS and "ip" in one.parameters:
            yield f"{one.value('ip')}/{one.value('cidr_netmask')}", one.parameters["ip"][1]
    for file in config.keepalived:
        yield from ((address.name, file.at(address)) for block in file.root.all("vrrp_instance")
                    for address in block.inside(*MOVES))
    for file in config.haresources:  # IPaddr::ADDRESS/MASK/CARD, or without its agent
        yield from (("/".join(word.rpartition("::")[2].split("/")[:2]), file.at_word(line, word))
                    for line, words in file.lines for word in words[1:])


def _whole_network(text: str) -> str:
    """What ``text`` (10.1.4.255/24) is, if it stands for its network or all in it; "" where it may be a host's."""
    try:
        one = ipaddress.IPv4Interface(text)
    except ValueError:
        return ""
    if one.network.prefixlen > 30:  # both addresses are hosts'
        return ""
    return {one.network.broadcast_address: "its network's broadcast address",
            one.network.network_address: "the network itself"}.get(one.ip, "")


#: What is mounted, as mount(8) and the agent know it.
_TYPES = ("ext2", "ext3", "ext4", "xfs", "btrfs", "gfs", "gfs2", "ocfs2", "nfs", "nfs4", "cifs", "smb3", "glusterfs",
          "ceph", "reiserfs", "jfs", "zfs", "vfat", "tmpfs", "f2fs", "lustre", "smbfs", "iso9660", "udf", "bind",
          "none", "auto")


#: File systems of disks, be it of one machine or of several.
_ON_DISKS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "gfs2", "ocfs2", "reiserfs", "jfs")


@rule("disk-misspelt", "ocf_heartbeat_Filesystem(7): fstype; ocf_heartbeat_iscsi(7): target, portal", SHOWN_BY_POWER_LOSS)
def disks(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system, or a name of iSCSI's, that there is not."""
    source, root = config.cluster_conf or (None, None)
    told = list(mounts(config))
    told += [(one.get("name"), one.get("fstype"), source.at(one.line)) for one in (root.walk() if root else ())
             if one.tag in ("fs", "clusterfs", "netfs")]
    for device, fstype, place in told:
        near = intended_name(fstype, _TYPES) if fstype and fstype not in _TYPES else ""
        if near:
            yield diagnostic_at(place, message=f"{device}: there is no file system {fstype}, but {near}: it can't be mounted")
        if fstype in _ON_DISKS and re.match(r"(?!/dev)([\w.-]+:|/)/", device):
            yield diagnostic_at(place, message=f"{device} is another machine's, and {fstype} is of a disk: it can't be mounted")
        elif device.startswith("/dev/") and fstype in ("nfs", "nfs4", "cifs"):
            yield diagnostic_at(place, message=f"{device} is a disk, and {fstype} another machine's: it can't be mounted")
    for one in config.cib.resources if config.cib else ():
        target = one.value("target") or one.value("iqn")
        if one.type in ("iscsi", "iSCSITarget") and re.match(r"(?!iqn)\w{2,4}\.\d{4}-\d\d\.", target):
            yield diagnostic_at(one.parameters["target" if "target" in one.parameters else "iqn"][1],
                     message=f"{one.id}: {target} is no name of iSCSI's (iqn.YYYY-MM.domain:name): nobody answers to it")
        port = one.value("portal").rpartition(":")[2]
        if one.type == "iscsi" and port != "3260" and sorted(port) == sorted("3260"):
            yield diagnostic_at(one.parameters["portal"][1], message=f"{one.id}: iSCSI's port is 3260, and this is {port}: nobody "
                                                       "answers there")
