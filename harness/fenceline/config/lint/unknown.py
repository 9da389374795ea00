"""Rules for references to resources, nodes and templates that do not exist, and for missing parameters."""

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
from fenceline.config.convert.lvs_cluster.directors import ADDRESS_BLOCKS
from fenceline.config.formats.names import is_address
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import ipv4_network
from fenceline.config.lint.spelling import misspelled_options
from fenceline.config.lint.storage import mounted_devices


def unknown_nodes(config: SourceConfig, constraint: Element) -> list[str]:
    """Return the node names in ``constraint`` that are not nodes of the cluster."""
    known = config.known_nodes
    named = [constraint.get("node"), *(expression.get("value") for expression in constraint.walk()
                                       if expression.get("attribute") == "#uname" and expression.get("operation") == "eq")]
    return [name for name in named if name and known and name.lower() not in known]


@cib_rule("constraint-unknown", "Pacemaker Explained, constraints: a constraint on an unknown resource has no effect", SHOWN_BY_STANDBY)
def constraint_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint names a resource or node that does not exist."""
    cib = config.cib
    known = {element.get("id"): element for block in cib.root.all("resources", "tags") for element in block.walk() if element.get("id")}
    lines = cib.source.text.splitlines()
    note_matches = (re.match(r"[^:]+:(\d+): ", note) for note in config.unread)
    unread = [lines[int(match[1]) - 1] for match in note_matches if match and int(match[1]) <= len(lines)]
    constraints_by_resource: dict[str, list[Element]] = {}
    for constraint in (constraint for block in cib.as_written.all("constraints") for constraint in block.children):
        names = [constraint.get(attribute) for attribute in ("rsc", "with-rsc", "first", "then")]
        for name in dict.fromkeys([*names, *(ref.get("id") for ref in constraint.walk() if ref.tag == "resource_ref")]):
            if name:
                constraints_by_resource.setdefault(name, []).append(constraint)
    dangling: dict[str, list[Element]] = {}
    for name, users in constraints_by_resource.items():
        if name in known or any(name in line for line in unread):
            continue
        intended = intended_name(name, known)
        # If no constraint uses the similar name, the resource's own name may be the typo.
        locations = [cib.at(known[intended])] if intended and intended not in constraints_by_resource else []
        yield diagnostic_at(*map(cib.at, users), *locations,
                 message=f"{', '.join(constraint.get('id') for constraint in users)}: there is no resource {name}{f' (did you mean {intended}?)' if intended else ''}: the constraint has no effect")
        dangling[name] = users
    for constraint in cib.constraints("rsc_location"):
        nodes = [] if any(constraint.get("id") == user.get("id") for users in dangling.values() for user in users) else \
            unknown_nodes(config, constraint)
        if nodes:
            expressions = [cib.at(element) for element in constraint.walk() if element.get("value") in nodes]
            yield diagnostic_at(*expressions, cib.at(constraint), message=f"{constraint.get('id')}: there is no node {' and no '.join(nodes)} (nodes: {', '.join(config.members)}): the constraint has no effect")


#: {agent: the parameters that its metadata requires}
_REQUIRED_PARAMETERS = {"IPaddr2": ("ip",), "Filesystem": ("device", "directory"), "LVM-activate": ("vgname", "vg_access_mode"),
         "drbd": ("drbd_resource",), "exportfs": ("clientspec", "directory"), "VirtualDomain": ("config",),
         "db2": ("instance",), "SAPInstance": ("InstanceName",), "iSCSITarget": ("iqn",), "oracle": ("sid",),
         "oralsnr": ("sid",), "iSCSILogicalUnit": ("target_iqn", "lun", "path"), "iscsi": ("portal", "target"),
         "ping": ("host_list",), "ethmonitor": ("interface",), "SAPHana": ("SID", "InstanceNumber"),
         "SAPHanaTopology": ("SID", "InstanceNumber"), "galera": ("wsrep_cluster_address",),
         "ZFS": ("pool",), "CTDB": ("ctdb_recovery_lock",),
         "portblock": ("protocol", "portno", "action")}


@cib_rule("parameter-missing", "the agent's metadata: required parameters; resource templates", SHOWN_BY_POWER_LOSS)
def parameter_missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource lacks a required parameter, or names a template that does not exist."""
    cib = config.cib
    templates = [primitive.get("id") for primitive in cib.as_written.walk() if primitive.tag == "template"]
    defined = f" (defined: {', '.join(templates)})" if templates else ""
    for primitive in cib.as_written.walk():
        if primitive.tag == "primitive" and primitive.get("template") and primitive.get("template") not in templates:
            yield diagnostic_at(cib.at(primitive), message=f"{primitive.get('id')}: there is no template {primitive.get('template')}{defined}: the resource has no agent")
    for primitive in cib.resources:
        names = [name for name in _REQUIRED_PARAMETERS.get(primitive.type, ()) if name not in primitive.parameters
                 and primitive.provider in ("heartbeat", "linbit", "pacemaker", "suse")
                 and not _is_set_by_variable(config, primitive, name)]
        # word-unknown reports a misspelled parameter.
        if names and not set(names) & misspelled_options(config).keys():
            yield diagnostic_at(primitive.location, *(location for _, location in list(primitive.parameters.values())[:1]),
                     message=f"{primitive.id} ({primitive.agent}) lacks the required parameter {', '.join(names)}: it never starts")


def _is_set_by_variable(config: SourceConfig, resource: Primitive, name: str) -> bool:
    """Return whether a script sets the parameter ``name`` from a shell variable whose value is unknown."""
    return any(note.startswith(f"{resource.location}: ") and re.search(rf" {name}=[^ ]*\$", note)
               for note in config.unread)


#: Four dot-separated numbers. Version strings have letters, or a different number of parts.
_DOTTED_QUAD = re.compile(r"(?<![\w.:-])\d{1,3}(?:\.\d{1,3}){3}(?![\w.-])")


@rule("address-wrong", "ocf_heartbeat_IPaddr2(7): ip; cluster.conf(5): ip address", SHOWN_BY_POWER_LOSS)
def address_wrong(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address or netmask is invalid, or a VIP is the network or broadcast address."""
    vips = [(resource.value("ip"), resource.parameters["ip"][1]) for resource in (config.cib.resources if config.cib else ())
            if resource.type in ADDRESS_AGENTS and "ip" in resource.parameters]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        vips += [(element.get("address"), source.at(element.line)) for element in root.walk() if element.tag == "ip"
                 and element.get("address")]
    for resource in config.cib.resources if config.cib else ():
        if resource.type not in ADDRESS_AGENTS:
            continue
        ip, mask = resource.value("ip"), resource.value("cidr_netmask")
        if ":" not in ip and mask.isdigit() and int(mask) > 32:
            yield diagnostic_at(resource.parameters["cidr_netmask"][1],
                                message=f"{resource.id}: cidr_netmask {mask} is larger than 32: the address never starts")
        elif ":" not in ip and mask.isdigit() and int(mask) < 8:
            yield diagnostic_at(resource.parameters["cidr_netmask"][1],
                                message=f"{resource.id}: cidr_netmask {mask} is implausibly short: the node with the VIP treats remote hosts as local and cannot answer them")
        if "/" in ip and "$" not in ip:
            yield diagnostic_at(resource.parameters["ip"][1],
                                message=f"{resource.id}: ip {ip} includes a mask, which belongs in cidr_netmask: the agent rejects the address and never starts")
    for text, location in vips:
        if not is_address(text.partition("/")[0]):
            yield diagnostic_at(location, message=f"{text} is not a valid address: it never starts")
    known = {text.partition("/")[0] for text, _ in vips}
    for source, number, line in numbered_lines(file for file in config.files if file.kind != SERVICE_FILE):
        for text in _DOTTED_QUAD.findall(line.partition("#")[0]):
            if text not in known and not is_address(text):
                yield diagnostic_at(source.at(number), message=f"{text} is not a valid address: each number must be 255 or less")
    masked = [*vips, *_vips_with_masks(config)]
    networks = [net for text, _ in masked if "/" in text and (net := ipv4_network(text))]
    for text, location in masked:
        # An address without a mask gets the mask of the network that contains it.
        address, _, mask = text.partition("/")
        host = ipv4_network(address)
        mask = mask or str(max((net.prefixlen for net in networks if host and host.subnet_of(net)), default=24))
        if description := _reserved_address(f"{address}/{mask}"):
            yield diagnostic_at(location, message=f"{address} is {description}: no host can use it, so clients cannot reach the service")


def _vips_with_masks(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """Yield (VIP with its mask, location) from the CIB, keepalived.conf and haresources."""
    for resource in config.cib.resources if config.cib else ():
        if resource.type in ADDRESS_AGENTS and "ip" in resource.parameters:
            yield f"{resource.value('ip')}/{resource.value('cidr_netmask')}", resource.parameters["ip"][1]
    for file in config.keepalived:
        yield from ((address.name, file.at(address)) for block in file.root.all("vrrp_instance")
                    for address in block.inside(*ADDRESS_BLOCKS))
    for file in config.haresources:  # IPaddr::ADDRESS/MASK/INTERFACE, where IPaddr:: is optional
        yield from (("/".join(token.rpartition("::")[2].split("/")[:2]), file.at_word(line, token))
                    for line, tokens in file.lines for token in tokens[1:])


def _reserved_address(text: str) -> str:
    """Describe ``text`` if it is a network or broadcast address, such as 10.1.4.255/24. Return "" otherwise."""
    try:
        interface = ipaddress.IPv4Interface(text)
    except ValueError:
        return ""
    if interface.network.prefixlen > 30:  # /31 and /32 have only host addresses
        return ""
    return {interface.network.broadcast_address: "its network's broadcast address",
            interface.network.network_address: "the network itself"}.get(interface.ip, "")


#: File system types that mount(8) and the Filesystem agent accept.
_FILESYSTEM_TYPES = ("ext2", "ext3", "ext4", "xfs", "btrfs", "gfs", "gfs2", "ocfs2", "nfs", "nfs4", "cifs", "smb3", "glusterfs",
          "ceph", "reiserfs", "jfs", "zfs", "vfat", "tmpfs", "f2fs", "lustre", "smbfs", "iso9660", "udf", "bind",
          "none", "auto")


#: File systems on block devices, both local and clustered.
_DISK_FILESYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "gfs2", "ocfs2", "reiserfs", "jfs")


@rule("disk-misspelt", "ocf_heartbeat_Filesystem(7): fstype; ocf_heartbeat_iscsi(7): target, portal", SHOWN_BY_POWER_LOSS)
def disk_misspelt(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system type, iSCSI name or iSCSI port is misspelled, or the type does not fit the device."""
    source, root = config.cluster_conf or (None, None)
    mounted = list(mounted_devices(config))
    mounted += [(element.get("name"), element.get("fstype"), source.at(element.line)) for element in (root.walk() if root else ())
             if element.tag in ("fs", "clusterfs", "netfs")]
    for device, fstype, location in mounted:
        intended = intended_name(fstype, _FILESYSTEM_TYPES) if fstype and fstype not in _FILESYSTEM_TYPES else ""
        if intended:
            yield diagnostic_at(location, message=f"{device}: there is no file system type {fstype} (did you mean {intended}?): it cannot be mounted")
        if fstype in _DISK_FILESYSTEMS and re.match(r"(?!/dev)([\w.-]+:|/)/", device):
            yield diagnostic_at(location, message=f"{device} is a network share, but {fstype} needs a block device: it cannot be mounted")
        elif device.startswith("/dev/") and fstype in ("nfs", "nfs4", "cifs"):
            yield diagnostic_at(location, message=f"{device} is a block device, but {fstype} is a network file system: it cannot be mounted")
    for resource in config.cib.resources if config.cib else ():
        target = resource.value("target") or resource.value("iqn")
        if resource.type in ("iscsi", "iSCSITarget") and re.match(r"(?!iqn)\w{2,4}\.\d{4}-\d\d\.", target):
            yield diagnostic_at(resource.parameters["target" if "target" in resource.parameters else "iqn"][1],
                     message=f"{resource.id}: {target} is not a valid iSCSI name (iqn.YYYY-MM.domain:name): no target answers to it")
        port = resource.value("portal").rpartition(":")[2]
        if resource.type == "iscsi" and port != "3260" and sorted(port) == sorted("3260"):
            yield diagnostic_at(resource.parameters["portal"][1], message=f"{resource.id}: the port is {port}, but iSCSI uses 3260: nothing answers there")
