"""Rules for DRBD resources: fencing, hosts, names, protocol and dual-primary mode."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.cib_view import short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REPLICATION_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.drbd import device_paths
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.heartbeat.haresources import misspelled_nodes


@dataclass(frozen=True, slots=True)
class DrbdResource:
    """A ``resource`` section of the DRBD configuration, with the ``common`` sections that it inherits."""

    file: BlockFile
    block: Directive
    common: tuple[tuple[BlockFile, Directive], ...]

    @property
    def is_stacked(self) -> bool:
        """Whether the resource is stacked on another one, to replicate to a third site."""
        return any(True for _ in self.block.all("stacked-on-top-of"))

    def all(self, sections: tuple[str, ...], *names: str) -> list[tuple[BlockFile, Directive]]:
        """Return the directives ``names`` in ``sections``, inherited ones first, so the last one takes effect.

        The section name "" stands for the resource section itself.
        """
        own_blocks = [self.block]
        if len(list(self.block.all("on", "floating"))) <= 2:  # two hosts have only one connection
            own_blocks += self.block.all("connection", "connection-mesh")
        directives = []
        for file, block in (*self.common, *((self.file, own_block) for own_block in own_blocks)):
            for section in (subsection for section_name in sections for subsection in (block.all(section_name) if section_name else [block])):
                directives += [(file, directive) for directive in section.all(*names)]
        return directives

    def value(self, sections: tuple[str, ...], *names: str) -> str:
        """Return the effective value of ``names`` in ``sections``, or ""."""
        directives = self.all(sections, *names)
        return directives[-1][1].value if directives else ""


def drbd_resources(config: SourceConfig) -> Iterator[DrbdResource]:
    """Yield all resources of the DRBD configuration."""
    for file in config.drbd:
        common = tuple((other, block) for other in config.drbd if None in (file.node, other.node)
                       or other.node == file.node for block in other.root.all("common"))
        for block in file.root.all("resource"):
            if len(block.words) > 1 and block.body is not None:
                yield DrbdResource(file, block, common)


def mounted_devices(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (device, file system type, location) for each file system that Pacemaker or Heartbeat mounts."""
    for resource in config.cib.resources if config.cib else ():
        if resource.type == "Filesystem":
            yield resource.value("device"), resource.value("fstype").lower(), resource.parameters.get("device", ("", resource.location))[1]
    for location, token in haresources_tokens(config):
        if token.startswith("Filesystem::"):
            _, device, _, fstype, *_ = [*token.split("::"), "", "", ""]
            yield device, fstype, location


def mount_points(config: SourceConfig) -> set[str]:
    """Return the mount points of all cluster-managed file systems, without trailing slashes."""
    directories = {resource.value("directory") for resource in (config.cib.resources if config.cib else ())
             if resource.type == "Filesystem"}
    directories |= {token.split("::")[2] for _, token in haresources_tokens(config) if token.startswith("Filesystem::")
              and token.count("::") > 1}
    if config.cluster_conf is not None:
        directories |= {element.get("mountpoint") for element in config.cluster_conf[1].walk()}
    return {directory.rstrip("/") for directory in directories} - {""}


def haresources_tokens(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """Return (location, token) for each token of each haresources file."""
    return ((file.at_word(line, token), token) for file in config.haresources for line, tokens in file.lines
            for token in tokens)


def _uses_drbd(config: SourceConfig) -> bool:
    # DRBD 9 promotes a resource automatically when its device is mounted.
    return (any(resource.type == "drbd" or resource.value("device").startswith("/dev/drbd") for resource in config.cib.resources)
            if config.cib else False) or any(
        token.startswith("drbddisk::") for _, token in haresources_tokens(config)) or (
        config.cluster_conf is not None and any(element.tag == "drbd" for element in config.cluster_conf[1].walk()))


@rule("drbd-not-fenced", "drbd.conf(5), fencing and fence-peer; DRBD user's guide, Using resource-level fencing",
      SHOWN_BY_REPLICATION_LOSS)
def drbd_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A DRBD resource has neither resource-level fencing nor quorum, so an outdated peer can be promoted."""
    for resource in drbd_resources(config) if _uses_drbd(config) else ():
        if resource.is_stacked:
            continue  # failover to a third site is manual
        policy = resource.value(("disk", "net"), "fencing")
        handlers = resource.all(("handlers",), "fence-peer", "outdate-peer")
        if (handlers and policy not in ("", "dont-care")) or resource.value(("options",), "quorum") not in (
                "", "off", "1"):  # a quorum of 1 is always met
            continue
        culprits = [(file, section) for file, common in resource.common for section in common.all("handlers")][:1]
        quorum = resource.all(("options",), "quorum")[-1:]
        relevant_section = "net" if handlers else "handlers"
        culprits += sorted(((resource.file, section) for section in resource.block.all("handlers", "net")),
                         key=lambda pair: pair[1].name != relevant_section)[:1] or [(resource.file, resource.block)]
        missing = " and ".join(problem for problem, is_present in (
            ("no fence-peer handler", handlers), ("no fencing policy (dont-care)", policy not in ("", "dont-care")))
            if not is_present)
        yield diagnostic_at(*(file.at(section) for file, section in (*quorum, *culprits)),
                 message=f"{resource.block.value}: {f'quorum is {quorum[0][1].value}, ' if quorum else ''}{missing}: when replication is interrupted, the peer is not marked as outdated and may be promoted. Acknowledged writes are then lost, and the replicas diverge")


@rule("dopd-missing", "DRBD user's guide 8.3, Using dopd: respawn and apiauth in ha.cf", SHOWN_BY_REPLICATION_LOSS)
def dopd_missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD's fence-peer handler needs dopd, which is not started."""
    handlers = list(dict.fromkeys(file.at(handler) for resource in drbd_resources(config) for file, handler in resource.all(
        ("handlers",), "fence-peer", "outdate-peer") if "drbd-peer-outdater" in handler.value))
    ha_cf_files = [input_file for input_file in config.files if input_file.kind == "ha.cf"]
    if handlers and not any(re.search(r"^\s*respawn\s.*\bdopd\b", input_file.source.text, re.MULTILINE) for input_file in ha_cf_files):
        problem = "but no ha.cf starts it (respawn)" if ha_cf_files else "which is part of Heartbeat, and this cluster does not use Heartbeat"
        yield diagnostic_at(*handlers, message=f"drbd-peer-outdater needs dopd, {problem}: the peer is never marked as outdated")


@rule("drbd-hosts", "drbd.conf(5): on HOST, as uname -n says; address", SHOWN_BY_POWER_LOSS)
def drbd_hosts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The ``on`` sections of a DRBD resource have a wrong host name or an unusable address."""
    members = {short_name(name) for name in config.members}
    for resource in drbd_resources(config) if _uses_drbd(config) else ():
        sections = [section for section in resource.block.all("on") if section.body is not None]
        names = {short_name(name) for section in sections for name in section.words[1:]}
        if len(members) == len(sections) > 1 and names & members and members - names and not misspelled_nodes(config):
            culprit = next((section for section in sections if short_name(section.value) not in members), sections[-1])
            problem = "is listed twice" if short_name(culprit.value) in members else "is not a cluster node"
            yield diagnostic_at(resource.file.at(culprit), message=f"{resource.block.value}: {culprit.value} {problem}, and {' '.join(members - names)} has no section: DRBD does not start on that node")
        heartbeat_names = {name for name in config.members if config.ha_cf}
        for section in sections:
            if heartbeat_names and section.value not in heartbeat_names and short_name(section.value) in members:
                yield diagnostic_at(resource.file.at(section), message=f"{resource.block.value}: DRBD compares {section.value} with the output of uname -n, but Heartbeat's node names are {' '.join(sorted(heartbeat_names))}: DRBD does not start on that node")
        addresses = [address for section in sections if (address := section.last("address"))]
        loopback = [address for address in addresses if address.words[-1].startswith("127.")]
        if len(loopback) < len(addresses):  # if all are loopback addresses, a tunnel connects them
            yield from (diagnostic_at(resource.file.at(address), message=f"{resource.block.value}: {address.words[-1]} is a loopback address: the nodes never connect") for address in loopback)
        seen: dict[str, Directive] = {}
        for section in sections:
            address = section.last("address")
            if address is None:
                continue
            first = seen.setdefault(" ".join(address.words), address)
            if first is not address:
                yield diagnostic_at(resource.file.at(address), resource.file.at(first),
                         message=f"{resource.block.value}: both nodes have the address {address.words[-1]}: they never connect")


@rule("drbd-unknown", "drbd.conf(5): resource, device", SHOWN_BY_POWER_LOSS)
def drbd_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster uses a DRBD resource or device that the DRBD configuration does not define.

    The input may lack some DRBD files, so an unknown name is reported only if a defined resource is unused.
    """
    blocks = [drbd.block for drbd in drbd_resources(config)]
    references = [resource.parameters["drbd_resource"] for resource in (config.cib.resources if config.cib else ())
            if resource.type == "drbd" and "drbd_resource" in resource.parameters]
    references += [(token.partition("::")[2], location) for location, token in haresources_tokens(config) if token.startswith("drbddisk::")]
    known, used = {block.words[1] for block in blocks}, {name for name, _ in references}
    for name in sorted(used - known) if known - used else ():
        yield diagnostic_at(*(location for referenced, location in references if referenced == name),
                 message=f"there is no DRBD resource {name} (defined but unused: {', '.join(sorted(known - used))})")
    devices = {device for block in blocks for device in device_paths(block)}
    for device in dict.fromkeys(mounted for mounted, _, _ in mounted_devices(config)) if blocks and used <= known else ():
        if re.match(r"/dev/drbd(\d|_|/by-res/)", device) and device not in devices:
            yield diagnostic_at(*(location for mounted, _, location in mounted_devices(config) if mounted == device),
                     message=f"{device} is not the device of any DRBD resource ({', '.join(sorted(known))}): it cannot be mounted")


@rule("drbd-not-unfenced", "DRBD user's guide, Using resource-level fencing: after-resync-target, unfence-peer",
      SHOWN_BY_REJOIN)
def drbd_not_unfenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """crm-fence-peer has no matching unfence handler, so its ban stays after the peer has resynchronized."""
    names_by_location: dict[str, list[str]] = {}
    for resource in drbd_resources(config):
        handlers = [handler for handler in resource.all(("handlers",), "fence-peer") if "crm-fence-peer" in handler[1].value]
        unfence_handlers = resource.all(("handlers",), "unfence-peer", "after-resync-target")
        if handlers and not any("unfence" in handler.value for _, handler in unfence_handlers):
            names_by_location.setdefault(handlers[-1][0].at(handlers[-1][1]), []).append(resource.block.value)
    for location, names in names_by_location.items():
        yield diagnostic_at(location, message=f"{', '.join(names)}: crm-fence-peer bans the peer, but no crm-unfence-peer handler (unfence-peer, after-resync-target) lifts the ban: the next failover fails")


@rule("drbd-protocol", "drbd.conf(5), protocol", SHOWN_BY_REPLICATION_LOSS)
def drbd_protocol(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD uses protocol A or B, which acknowledges a write before it is on the peer's disk."""
    names_by_location: dict[str, list[str]] = {}
    for resource in drbd_resources(config):
        protocols = resource.all(("", "net"), "protocol")
        # A third site is far away, and failover to it is manual.
        if protocols and protocols[-1][1].value.upper() in ("A", "B") and not resource.is_stacked:
            names_by_location.setdefault(protocols[-1][0].at(protocols[-1][1]), []).append(resource.block.value)
    for location, names in names_by_location.items():
        yield diagnostic_at(location, message=f"{', '.join(names)}: with this protocol a write is acknowledged before it is on the "
                             "peer's disk: a failover may lose it")


@rule("drbd-two-primaries", "drbd.conf(5), allow-two-primaries", SHOWN_BY_REPLICATION_LOSS)
def drbd_two_primaries(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """allow-two-primaries is on without a cluster file system or live migration that needs it."""
    mounted = {device: fstype for device, fstype, _ in mounted_devices(config)}
    for resource in drbd_resources(config):
        settings = resource.all(("net",), "allow-two-primaries")
        if not settings or settings[-1][1].value.lower() == "no":
            continue
        fstypes = {mounted[device] for device in device_paths(resource.block) if device in mounted}
        primitives = config.cib.resources if config.cib else []
        if not fstypes and any(primitive.agent == "ocf:linbit:drbd" for primitive in primitives) and not any(
                primitive.type in ("VirtualDomain", "Xen", "controld") for primitive in primitives):
            yield diagnostic_at(settings[-1][0].at(settings[-1][1]),
                     message=f"allow-two-primaries is on, but nothing on {resource.block.value} needs it (a cluster file system or live migration): two nodes may write to it")
        if fstypes and not fstypes & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(settings[-1][0].at(settings[-1][1]), message=f"allow-two-primaries is on, but {resource.block.value} holds {', '.join(sorted(fstypes)) or 'a file system'}, which is not a cluster file system: two nodes may mount it")


@rule("database-not-durable", "the database's manual: fsync, synchronous_commit, innodb_flush_log_at_trx_commit",
      "the active node loses its power while records are written")
def database_not_durable(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database or NFS export acknowledges writes before they are on disk."""
    off = ("off", "false", "no", "0")
    lossy = {"fsync": off, "full_page_writes": off, "innodb_doublewrite": off, "sync_binlog": ("0",),
             "synchronous_commit": ("off",),
             "innodb_flush_log_at_trx_commit": ("0", "2"), "innodb_flush_method": ("nosync", "littlesync"),
             "appendfsync": off}
    for resource in config.cib.resources if config.cib else ():
        if resource.type == "exportfs" and "async" in re.split(r"[,\s]+", resource.value("options")):
            yield diagnostic_at(resource.parameters["options"][1], message=f"{resource.id}: async acknowledges a write before it is on disk: a power cut loses it without the client noticing")
    if config.cib and any(resource.type == "galera" for resource in config.cib.resources):
        # With Galera the other nodes have the write.
        lossy = {key: values for key, values in lossy.items() if not key.startswith("innodb")}
    for source, number, line in numbered_lines(config.service_files):
        match = re.match(r"\s*([\w-]+)\s*=?\s*'?([\w.-]+)'?\s*(#.*)?$", line)
        if re.match(r"\s*skip[-_]innodb[-_]doublewrite\b", line):
            yield diagnostic_at(source.at(number), message="the doublewrite buffer is off: a page that is half written at a power cut corrupts the database")
        if match and match[2].lower() in lossy.get(match[1].lower().replace("-", "_"), ()):
            yield diagnostic_at(source.at(number), message=f"{match[1]} is {match[2]}: writes are acknowledged before they are on disk, so a power cut loses them")


@rule("mount-loses-writes", "mount(8), nfs(5): soft; ext4(5), xfs(5): barrier", "the active node loses its power while "
      "records are written")
def mount_loses_writes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A mount option (nobarrier or soft) can silently lose writes."""
    mounted = [(resource.parameters["options"][1], resource.value("fstype"), resource.value("options"))
            for resource in (config.cib.resources if config.cib else ())
            if resource.type == "Filesystem" and "options" in resource.parameters]
    mounted += [(location, fstype, mount_options) for location, token in haresources_tokens(config) if token.startswith("Filesystem::")
             for _, _, _, fstype, mount_options, *_ in [[*token.split("::"), "", "", ""]]]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        mounted += [(source.at(element.line), element.get("fstype") or element.tag, element.get("options")) for element in root.walk()
                 if element.tag in ("fs", "netfs", "clusterfs")]
    for location, fstype, text in mounted:
        flags = text.split(",")
        if {"nobarrier", "barrier=0"} & set(flags):
            yield diagnostic_at(location, message=f"{text}: without barriers, a power cut loses acknowledged writes unless the disk cache is battery-backed")
        if "soft" in flags and "ro" not in flags and fstype.startswith(("nfs", "netfs")):
            yield diagnostic_at(location, message=f"{text}: a soft mount abandons writes when the server is briefly down, for example during its own failover, which corrupts files")


@rule("mounted-from-itself", "nfs(5); the kernel's NFS server: a mount from its own node may never end", SHOWN_BY_POWER_LOSS)
def mounted_from_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster node mounts an NFS export from the cluster's own VIP, which can deadlock in a failover."""
    vips = floating_addresses(config)
    devices = [(location, device) for device, _, location in mounted_devices(config)]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        devices += [(source.at(element.line), f"{element.get('host')}:") for element in root.walk() if element.tag == "netfs"]
    for location, device in devices:
        host = device.partition(":")[0]
        if ":" in device and host in vips:
            yield diagnostic_at(location, message=f"{device} is mounted from a VIP of this cluster: in a failover the mount waits for the server, and the server waits for the mount")
