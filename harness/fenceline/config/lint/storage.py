"""DRBD, and what a database promises of its disk."""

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
from fenceline.config.convert.drbd import devices_of
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.haresources import misspelt


@dataclass(frozen=True, slots=True)
class Mirror:
    """A resource of DRBD's files, with the common sections that it inherits."""

    file: BlockFile
    block: Directive
    common: tuple[tuple[BlockFile, Directive], ...]

    @property
    def is_stacked(self) -> bool:
        """Whether it lies on another one, to be copied to a third place."""
        return any(True for _ in self.block.all("stacked-on-top-of"))

    def all(self, sections: tuple[str, ...], *names: str) -> list[tuple[BlockFile, Directive]]:
        """What it has of ``names`` in ``sections`` ("": in itself), what it inherits first: the last one counts."""
        own = [self.block]
        if len(list(self.block.all("on", "floating"))) <= 2:  # the one connection that there is
            own += self.block.all("connection", "connection-mesh")
        found = []
        for file, block in (*self.common, *((self.file, one) for one in own)):
            for inner in (part for word in sections for part in (block.all(word) if word else [block])):
                found += [(file, told) for told in inner.all(*names)]
        return found

    def value(self, sections: tuple[str, ...], *names: str) -> str:
        """The last of them."""
        told = self.all(sections, *names)
        return told[-1][1].value if told else ""


def mirrors(config: SourceConfig) -> Iterator[Mirror]:
    """Every resource of DRBD's files."""
    for one in config.drbd:
        common = tuple((other, block) for other in config.drbd if None in (one.node, other.node)
                       or other.node == one.node for block in other.root.all("common"))
        for block in one.root.all("resource"):
            if len(block.words) > 1 and block.body is not None:
                yield Mirror(one, block, common)


def mounts(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """(device, its file system, where that is said) of all that is mounted."""
    for one in config.cib.resources if config.cib else ():
        if one.type == "Filesystem":
            yield one.value("device"), one.value("fstype").lower(), one.parameters.get("device", ("", one.location))[1]
    for place, word in _words(config):
        if word.startswith("Filesystem::"):
            _, device, _, fstype, *_ = [*word.split("::"), "", "", ""]
            yield device, fstype, place


def mounted_folders(config: SourceConfig) -> set[str]:
    """Where the cluster mounts file systems, whatever it is; without a slash at the end."""
    found = {one.value("directory") for one in (config.cib.resources if config.cib else ())
             if one.type == "Filesystem"}
    found |= {word.split("::")[2] for _, word in _words(config) if word.startswith("Filesystem::")
              and word.count("::") > 1}
    if config.cluster_conf is not None:
        found |= {one.get("mountpoint") for one in config.cluster_conf[1].walk()}
    return {one.rstrip("/") for one in found} - {""}


def _words(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """(line, word) of each haresources."""
    return ((one.at_word(line, word), word) for one in config.haresources for line, words in one.lines
            for word in words)


def _uses_drbd(config: SourceConfig) -> bool:
    # DRBD 9 promotes itself where its device is mounted
    return (any(one.type == "drbd" or one.value("device").startswith("/dev/drbd") for one in config.cib.resources)
            if config.cib else False) or any(
        word.startswith("drbddisk::") for _, word in _words(config)) or (
        config.cluster_conf is not None and any(one.tag == "drbd" for one in config.cluster_conf[1].walk()))


@rule("drbd-not-fenced", "drbd.conf(5), fencing and fence-peer; DRBD user's guide, Using resource-level fencing",
      SHOWN_BY_REPLICATION_LOSS)
def not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A peer that does not know that it is outdated is promoted."""
    for one in mirrors(config) if _uses_drbd(config) else ():
        if one.is_stacked:
            continue  # nobody fails over to the third place by himself
        policy = one.value(("disk", "net"), "fencing")
        handlers = one.all(("handlers",), "fence-peer", "outdate-peer")
        if (handlers and policy not in ("", "dont-care")) or one.value(("options",), "quorum") not in (
                "", "off", "1"):  # one has itself always
            continue
        places = [(file, inner) for file, outer in one.common for inner in outer.all("handlers")][:1]
        off = one.all(("options",), "quorum")[-1:]
        wanted = "net" if handlers else "handlers"
        places += sorted(((one.file, inner) for inner in one.block.all("handlers", "net")),
                         key=lambda pair: pair[1].name != wanted)[:1] or [(one.file, one.block)]
        missing = " and ".join(what for what, there in (
            ("no fence-peer handler", handlers), ("no fencing policy (dont-care)", policy not in ("", "dont-care")))
            if not there)
        yield diagnostic_at(*(file.at(inner) for file, inner in (*off, *places)),
                 message=f"{one.block.value}: {f'quorum is {off[0][1].value}, ' if off else ''}{missing}: when the "
                      "replication is lost, nobody marks the peer as outdated, and it may be promoted: acknowledged "
                      "records are lost, and the two diverge")


@rule("dopd-missing", "DRBD user's guide 8.3, Using dopd: respawn and apiauth in ha.cf", SHOWN_BY_REPLICATION_LOSS)
def without_dopd(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A handler that asks a daemon which nobody starts."""
    asks = list(dict.fromkeys(file.at(told) for one in mirrors(config) for file, told in one.all(
        ("handlers",), "fence-peer", "outdate-peer") if "drbd-peer-outdater" in told.value))
    beats = [one for one in config.files if one.kind == "ha.cf"]
    if asks and not any(re.search(r"^\s*respawn\s.*\bdopd\b", one.source.text, re.MULTILINE) for one in beats):
        why = "and no ha.cf starts it (respawn)" if beats else "which belongs to heartbeat, and there is none"
        yield diagnostic_at(*asks, message=f"drbd-peer-outdater asks dopd, {why}: the peer is never marked as outdated")


@rule("drbd-hosts", "drbd.conf(5): on HOST, as uname -n says; address", SHOWN_BY_POWER_LOSS)
def hosts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that DRBD does not find on one of two nodes, or that is at the other's address."""
    members = {short_name(name) for name in config.members}
    for one in mirrors(config) if _uses_drbd(config) else ():
        sections = [on for on in one.block.all("on") if on.body is not None]
        names = {short_name(name) for on in sections for name in on.words[1:]}
        if len(members) == len(sections) > 1 and names & members and members - names and not misspelt(config):
            strange = next((on for on in sections if short_name(on.value) not in members), sections[-1])
            what = "is there twice" if short_name(strange.value) in members else "is no node of the cluster"
            yield diagnostic_at(one.file.at(strange), message=f"{one.block.value}: {strange.value} {what}, and "
                                                f"{' '.join(members - names)} has no section: DRBD does not start "
                                                "there")
        exact = {name for name in config.members if config.ha_cf}
        for on in sections:
            if exact and on.value not in exact and short_name(on.value) in members:
                yield diagnostic_at(one.file.at(on), message=f"{one.block.value}: DRBD knows {on.value} by what uname -n says, "
                                               f"and heartbeat by {' '.join(sorted(exact))}: it does not start there")
        told = [address for on in sections if (address := on.last("address"))]
        itself = [address for address in told if address.words[-1].startswith("127.")]
        if len(itself) < len(told):  # all of them: a tunnel
            yield from (diagnostic_at(one.file.at(address), message=f"{one.block.value}: {address.words[-1]} is each node's own: the "
                                                      "two never connect") for address in itself)
        seen: dict[str, Directive] = {}
        for on in sections:
            address = on.last("address")
            if address is None:
                continue
            first = seen.setdefault(" ".join(address.words), address)
            if first is not address:
                yield diagnostic_at(one.file.at(address), one.file.at(first),
                         message=f"{one.block.value}: both nodes have the address {address.words[-1]}: they never connect")


@rule("drbd-unknown", "drbd.conf(5): resource, device", SHOWN_BY_POWER_LOSS)
def unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A mirror, or the device of one, that no file of DRBD's has; some of these may not have been handed over."""
    blocks = [one.block for one in mirrors(config)]
    told = [one.parameters["drbd_resource"] for one in (config.cib.resources if config.cib else ())
            if one.type == "drbd" and "drbd_resource" in one.parameters]
    told += [(word.partition("::")[2], place) for place, word in _words(config) if word.startswith("drbddisk::")]
    known, named = {one.words[1] for one in blocks}, {name for name, _ in told}
    for name in sorted(named - known) if known - named else ():
        yield diagnostic_at(*(place for one, place in told if one == name),
                 message=f"there is no DRBD resource {name} (but {', '.join(sorted(known - named))})")
    devices = {device for one in blocks for device in devices_of(one)}
    for device in dict.fromkeys(one for one, _, _ in mounts(config)) if blocks and named <= known else ():
        if re.match(r"/dev/drbd(\d|_|/by-res/)", device) and device not in devices:
            yield diagnostic_at(*(place for one, _, place in mounts(config) if one == device),
                     message=f"{device} is the device of no DRBD resource ({', '.join(sorted(known))}): it can't be "
                          "mounted")


@rule("drbd-not-unfenced", "DRBD user's guide, Using resource-level fencing: after-resync-target, unfence-peer",
      SHOWN_BY_REJOIN)
def not_unfenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The constraint by which the outdated peer was banned stays when it is up to date again."""
    places: dict[str, list[str]] = {}
    for one in mirrors(config):
        handlers = [told for told in one.all(("handlers",), "fence-peer") if "crm-fence-peer" in told[1].value]
        freed = one.all(("handlers",), "unfence-peer", "after-resync-target")
        if handlers and not any("unfence" in told.value for _, told in freed):
            places.setdefault(handlers[-1][0].at(handlers[-1][1]), []).append(one.block.value)
    for place, names in places.items():
        yield diagnostic_at(place, message=f"{', '.join(names)}: crm-fence-peer bans the peer, and no crm-unfence-peer "
                             "(unfence-peer, after-resync-target) ever lets it in again: the next failover fails")


@rule("drbd-protocol", "drbd.conf(5), protocol", SHOWN_BY_REPLICATION_LOSS)
def protocol(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A write is acknowledged before the peer has it."""
    places: dict[str, list[str]] = {}
    for one in mirrors(config):
        told = one.all(("", "net"), "protocol")
        # the copy at a third place is far away, and nobody fails over to it by himself
        if told and told[-1][1].value.upper() in ("A", "B") and not one.is_stacked:
            places.setdefault(told[-1][0].at(told[-1][1]), []).append(one.block.value)
    for place, names in places.items():
        yield diagnostic_at(place, message=f"{', '.join(names)}: with this protocol a write is acknowledged before it is on the "
                             "peer's disk: a failover may lose it")


@rule("drbd-two-primaries", "drbd.conf(5), allow-two-primaries", SHOWN_BY_REPLICATION_LOSS)
def two_primaries(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Both may be promoted, and the file system is not made for it."""
    mounted = {device: fstype for device, fstype, _ in mounts(config)}
    for one in mirrors(config):
        told = one.all(("net",), "allow-two-primaries")
        if not told or told[-1][1].value.lower() == "no":
            continue
        types = {mounted[device] for device in devices_of(one.block) if device in mounted}
        parts = config.cib.resources if config.cib else []
        if not types and any(one.agent == "ocf:linbit:drbd" for one in parts) and not any(
                one.type in ("VirtualDomain", "Xen", "controld") for one in parts):
            yield diagnostic_at(told[-1][0].at(told[-1][1]),
                     message=f"allow-two-primaries, and nothing on {one.block.value} needs it (a cluster file system, or "
                          "guests that move while they run): two nodes may write to it")
        if types and not types & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(told[-1][0].at(told[-1][1]), message=f"allow-two-primaries, and {one.block.value} has "
                     f"{', '.join(sorted(types)) or 'a file system'} on it, which is no cluster's: two nodes may "
                     "mount it")


@rule("database-not-durable", "the database's manual: fsync, synchronous_commit, innodb_flush_log_at_trx_commit",
      "the active node loses its power while records are written")
def durable(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Records are acknowledged that are on no disk."""
    off = ("off", "false", "no", "0")
    lossy = {"fsync": off, "full_page_writes": off, "innodb_doublewrite": off, "sync_binlog": ("0",),
             "synchronous_commit": ("off",),
             "innodb_flush_log_at_trx_commit": ("0", "2"), "innodb_flush_method": ("nosync", "littlesync"),
             "appendfsync": off}
    for one in config.cib.resources if config.cib else ():
        if one.type == "exportfs" and "async" in re.split(r"[,\s]+", one.value("options")):
            yield diagnostic_at(one.parameters["options"][1], message=f"{one.id}: async: a write is acknowledged before it is on the "
                                                        "disk: a power cut loses it, and clients don't know")
    if config.cib and any(one.type == "galera" for one in config.cib.resources):
        # the other nodes have it
        lossy = {word: values for word, values in lossy.items() if not word.startswith("innodb")}
    for source, number, line in numbered_lines(config.service_files):
        match = re.match(r"\s*([\w-]+)\s*=?\s*'?([\w.-]+)'?\s*(#.*)?$", line)
        if re.match(r"\s*skip[-_]innodb[-_]doublewrite\b", line):
            yield diagnostic_at(source.at(number), message="pages are written once: one that was half written when the power went is "
                                             "lost, and the database with it")
        if match and match[2].lower() in lossy.get(match[1].lower().replace("-", "_"), ()):
            yield diagnostic_at(source.at(number), message=f"{match[1]} is {match[2]}: records are acknowledged before they are on "
                                             "the disk; a power cut loses them")


@rule("mount-loses-writes", "mount(8), nfs(5): soft; ext4(5), xfs(5): barrier", "the active node loses its power while "
      "records are written")
def options(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Options by which a write is lost without a word."""
    told = [(one.parameters["options"][1], one.value("fstype"), one.value("options"))
            for one in (config.cib.resources if config.cib else ())
            if one.type == "Filesystem" and "options" in one.parameters]
    told += [(place, fstype, options) for place, word in _words(config) if word.startswith("Filesystem::")
             for _, _, _, fstype, options, *_ in [[*word.split("::"), "", "", ""]]]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        told += [(source.at(one.line), one.get("fstype") or one.tag, one.get("options")) for one in root.walk()
                 if one.tag in ("fs", "netfs", "clusterfs")]
    for place, fstype, text in told:
        words = text.split(",")
        if {"nobarrier", "barrier=0"} & set(words):
            yield diagnostic_at(place, message=f"{text}: without barriers a power cut loses what was acknowledged, unless a battery "
                                 "keeps the disk's cache")
        if "soft" in words and "ro" not in words and fstype.startswith(("nfs", "netfs")):
            yield diagnostic_at(place, message=f"{text}: a soft mount gives writes up when the server is away for a moment, as in "
                                 "its own failover: files are left damaged")


@rule("mounted-from-itself", "nfs(5); the kernel's NFS server: a mount from its own node may never end", SHOWN_BY_POWER_LOSS)
def from_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that mounts what it, or who takes its place, exports."""
    there = floating_addresses(config)
    told = [(place, device) for device, _, place in mounts(config)]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        told += [(source.at(one.line), f"{one.get('host')}:") for one in root.walk() if one.tag == "netfs"]
    for place, device in told:
        host = device.partition(":")[0]
        if ":" in device and host in there:
            yield diagnostic_at(place, message=f"{device} is mounted from an address that the cluster itself moves: in a failover "
                                 "the mount waits for the server, and the server for the mount")
