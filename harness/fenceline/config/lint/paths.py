"""What must lie on the disk that moves with a service, and does not: data, exports, what an NFS server remembers."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.source.agent_catalog import STORAGE_AGENTS
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.cibvalues import INFINITY, points
from fenceline.config.convert.volumes import volume_of
from fenceline.config.lint.addresses import DATABASES, beside, floating, listens_on
from fenceline.config.lint.needs import NO_SERVICE, mounted_on, needs, reaches

#: Parameters that are a folder of what moves.
_FOLDERS = {"exportfs": "directory", "nfsserver": "nfs_shared_infodir", "pgsql": "pgdata", "mysql": "datadir",
            "mariadb": "datadir"}
#: {a word of a daemon's own file that is a folder of what moves: who reads it}
_WORDS = {
    **dict.fromkeys(("datadir", "innodb_data_home_dir", "innodb_log_group_home_dir", "innodb_undo_directory", "log_bin",
                     "relay_log"), DATABASES["mysql"]),
    "data_directory": DATABASES["pgsql"], "mail_location": re.compile("dovecot"), "queue_directory": re.compile(
        r"postfix(@.*)?"), "dir": re.compile(r"redis(-server)?(@.*)?"),
    **dict.fromkeys(("local_root", "anon_root"), re.compile("vsftpd")), "dbpath": re.compile("mongod"),
    "MINIO_VOLUMES": re.compile("minio"), "path.data": re.compile("elasticsearch|opensearch"),
    "virtual_mailbox_base": re.compile(r"postfix(@.*)?"), "appBase": re.compile(r"tomcat[\d.]*"),
    # what is copied elsewhere is on a machine of its own, mostly: these folders are the node's
    r"archive_command\s*=\s*'.*%p\s+(?:>\s*)?(?=[\"']?/(?:var/lib|var/tmp|tmp|home|opt|root)/)": DATABASES["pgsql"],
    **dict.fromkeys(("private dir", "state directory"), re.compile(r"smbd?|samba"))}
_WEB = re.compile(r"apache2?|httpd|nginx|lighttpd")
_ABOUT = re.compile(r"\s*(#|</?Directory|\w*Log\s|access_log|error_log)", re.IGNORECASE)
_ROOT = re.compile(r"^\s*(?:DocumentRoot|root|server\.document-root\s*=)\s+[\"']?(/[^\"';\s]+)", re.MULTILINE)


def is_under(path: str, folder: str) -> bool:
    """Whether ``path`` is ``folder``, or in it."""
    return f"{path.rstrip('/')}/".startswith(f"{folder.rstrip('/')}/")


def _mounts(cib: Cib, one: Primitive) -> list[str]:
    """Where the file systems that are always beside ``one`` are mounted; none where nobody knows them all."""
    near = beside(cib, one)
    parts = [other for other in cib.resources if other.top_level_id in near and other is not one]
    if any(other.type in ("symlink", "ocf_heartbeat_symlink", "ZFS") for other in parts):
        return []
    found = [folder for other in parts if other.type == "Filesystem" and len(folder := other.value("directory")) > 1]
    return found if len(set(found)) == len(found) else []  # one of them is wrong already


def data(config: SourceConfig) -> Iterator[tuple[Primitive, str, str, str]]:
    """(resource, the word that says it, folder, place) of all that is said of where data is."""
    resources = [one for one in config.cib.resources if one.clone is None]
    for one in resources:
        word = _FOLDERS.get(one.type, "datadir")  # as others' own agents mostly call it
        if one.value(word).startswith("/"):
            yield one, word, one.value(word), one.parameters[word][1]
        volumes = re.findall(r"(?:-v|--volume)[= ](/(?!etc|usr|lib|dev|sys|proc|run|var/run|tmp)[^:\s]+):",
                             one.value("run_opts"))
        if volumes and not any(is_under(volume, mount) for volume in volumes for mount in _mounts(config.cib, one)):
            yield one, "run_opts", volumes[0], one.parameters["run_opts"][1]
    for source, number, line in numbered_lines(config.service_files):
        match = next(((word, found[1], kind) for word, kind in _WORDS.items() if (found := re.match(
            rf"\s*(?:<Host\b.*\s)?{word.replace('_', '[-_]')}\s*[=:]?\s*['\"]?(?:\w+:)?(/[^'\"\s#:]*)", line, re.I))),
                     None)
        told = [one for one in resources if match and match[2].fullmatch(one.type.removesuffix(".service"))]
        if len(told) == 1:
            yield told[0], match[0].partition("\\")[0], match[1], source.at(number)


@cib_rule("not-on-its-disk", "the agent's metadata, the database's manual: what moves is on the disk that moves",
          SHOWN_BY_POWER_LOSS)
def not_on_disk(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A folder on the node's own disk, where others beside it are on the shared one."""
    for one, word, folder, place in data(config):
        mounts = _mounts(config.cib, one)
        if not mounts:
            disk = _disk_apart(config.cib, one, folder)
            # what an agent itself is told has a rule of its own
            if disk is not None and place not in {its for _, its in one.parameters.values()}:
                yield diagnostic_at(*(config.cib.at(outer) for outer in one.parents[:1]), one.location, place, disk.location,
                         message=f"{one.id}: {word}={folder} is on {disk.id}, and nothing binds the two: on another node "
                              "there is nothing")
            continue
        if any(is_under(folder, mount) for mount in mounts):
            continue
        if one.type == "exportfs" and (one.value("fsid") in ("0", "root")
                                       or any(is_under(mount, folder) for mount in mounts)):
            continue  # the root of NFSv4's exports is on each node
        near = [other.parameters["directory"][1] for other in config.cib.resources if other.type == "Filesystem"
                and get_close_matches(folder, [other.value("directory")], 1, 0.9)]
        yield diagnostic_at(place, *near, message=f"{one.id}: {word}={folder} is on no file system that moves with it "
                             f"({', '.join(mounts)}): the other node has something else there, or nothing")


def _disk_apart(cib: Cib, one: Primitive, folder: str) -> Primitive | None:
    """The file system that has ``folder``, where no colocation binds ``one`` to it."""
    disks = [other for other in cib.resources if other.clone is None and len(mounted_on(other)) > 2
             and is_under(folder, mounted_on(other))]
    is_bound = any(reaches(cib, "rsc_colocation", one.top_level_id, disk.top_level_id) for disk in disks)
    return disks[0] if disks and not is_bound else None


def _unit_data(config: SourceConfig) -> Iterator[tuple[Primitive, str, str, str]]:
    """As ``data``: the folders that the file of a unit names."""
    for one in config.cib.resources:
        name = f"{one.type.removesuffix('.service')}.service"
        for source, number, line in numbered_lines(file for file in config.service_files if file.basename == name):
            match = re.match(r"(WorkingDirectory|ExecStart|EnvironmentFile|RequiresMountsFor)=[-@+!]*(/\S+)", line)
            if match:
                yield one, match[1], match[2], source.at(number)


@cib_rule("starts-before-its-disk", "Pacemaker Explained, groups: started in the order in which they stand", SHOWN_BY_POWER_LOSS)
def too_early(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service whose files are on a disk that its group mounts after it."""
    cib, told = config.cib, set()
    known = {(one.id, other.id) for one, other in needs(cib)}  # by its own parameters: that order is told
    for one, word, folder, place in (*data(config), *_unit_data(config)):
        members = cib.primitives_in.get(one.top_level_id, [])
        later = [other for other in members[members.index(one):] if other.type == "Filesystem"
                 and len(other.value("directory")) > 1 and is_under(folder, other.value("directory"))]
        if later and place not in {its for _, its in one.parameters.values()} and one.id not in told \
                and (one.id, later[0].id) not in known:
            told.add(one.id)
            yield diagnostic_at(*(cib.at(outer) for outer in one.parents[:1]), one.location, place,
                     message=f"{one.id} starts before {later[0].id} is mounted, where {word} is ({folder})")


@cib_rule("pages-elsewhere", "the web server's manual: DocumentRoot, root", SHOWN_BY_POWER_LOSS)
def pages(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A web server that has a disk for itself, and nothing of what it serves on it."""
    for one in config.cib.resources:
        mounts = _mounts(config.cib, one) if _WEB.fullmatch(one.type.removesuffix(".service")) else []
        near = beside(config.cib, one)
        if not mounts or any(other.type not in (*STORAGE_AGENTS, *NO_SERVICE) for other in config.cib.resources
                             if other.top_level_id in near and other is not one):
            continue  # others may need the disk
        told = [(file.source.at(file.source.line_of(match.start(1))), match[1])
                for file in config.service_files for match in _ROOT.finditer(file.source.text)]
        # who may see a folder, and where its log is, is not what is served
        used = "\n".join(line for _, _, line in numbered_lines(config.service_files) if not _ABOUT.match(line))
        if told and not any(re.search(rf"{re.escape(mount.rstrip('/'))}(?![\w.-])", used) for mount in mounts):
            yield diagnostic_at(*(place for place, _ in told),
                     message=f"{one.id} serves {' and '.join(dict.fromkeys(path for _, path in told))}, and its disk is "
                          f"mounted on {', '.join(mounts)}: each node has pages of its own there, or none")


@cib_rule("listens-at-another", "the daemon's own manual: listen, bind, interfaces", SHOWN_BY_POWER_LOSS)
def at_another(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A daemon that has its files on one service's disk, and listens on the address of another."""
    cib, there = config.cib, floating(config.cib)
    mounts = [one for one in cib.resources if one.type == "Filesystem" and len(one.value("directory")) > 1]
    told_of = {place.rpartition(":")[0] for rule in (pages, not_on_disk) for one in rule(config, _budget)
               for place in one.locations}
    for file in (one for one in config.service_files if len(there) > 1 and one.name not in told_of):
        text = file.source.text
        used = [one for one in mounts if re.search(
            rf"(?<![\w.-]){re.escape(one.value('directory').rstrip('/'))}(?![\w.-])", text)]
        near = {unit for one in used for unit in beside(cib, one)}
        for source, number, line in numbered_lines([file] if near else []):
            said = listens_on(line.partition("#")[0])
            told = [address for address in there if address in said]
            if told and not any(one.top_level_id in near for address in told for one in there[address]):
                yield diagnostic_at(source.at(number), message=f"it listens on {told[0]}, which moves with another service than its "
                                                 "disk: when the two are on different nodes nobody reaches it")


def may_meet(cib: Cib, one: Primitive, other: Primitive) -> bool:
    """Whether the two may be on one node."""
    return not any({one.top_level_id, other.top_level_id} == set(pair) for told in cib.constraints("rsc_colocation")
                   if points(told.get("score", "INFINITY")) <= -INFINITY for pair in cib.dependencies(told))


@cib_rule("lock-not-shared", "ocf_heartbeat_CTDB(7): ctdb_recovery_lock is on a file system that all nodes have",
          SHOWN_BY_POWER_LOSS)
def not_shared(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A lock by which the nodes agree, on each node's own disk."""
    shared = [one.value("directory") for one in config.cib.resources
              if one.type == "Filesystem" and one.clone is not None and one.value("directory")]
    for one in config.cib.resources:
        lock = one.value("ctdb_recovery_lock")
        if one.type == "CTDB" and lock.startswith("/") and shared and not any(is_under(lock, to) for to in shared):
            yield diagnostic_at(one.parameters["ctdb_recovery_lock"][1],
                     message=f"{one.id}: {lock} is on no file system that all nodes have ({', '.join(shared)}): each "
                          "holds its own lock, and all are the first")


@cib_rule("folder-twice", "ocf_heartbeat_Filesystem(7): directory; ocf_heartbeat_exportfs(7): fsid", SHOWN_BY_POWER_LOSS)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two file systems in one folder hide each other; two exports of one fsid are one for their clients."""
    for type_, word, what in (("Filesystem", "directory", "are mounted on"), ("exportfs", "fsid", "have the fsid")):
        seen: dict[str, Primitive] = {}
        for one in config.cib.resources:
            value = one.value(word).rstrip("/")
            if one.type != type_ or not value:
                continue
            first = seen.setdefault(value, one)
            # an export for other clients, a cluster's file system in two services
            its = "directory" if type_ == "exportfs" else "device"
            same = first.value(its) == one.value(its)
            if first is not one and not same and may_meet(config.cib, one, first):
                ends = "the later one hides the first" if type_ == "Filesystem" else \
                    "clients take one for the other after a failover"
                yield diagnostic_at(one.parameters[word][1], first.parameters[word][1],
                         message=f"{one.id} and {first.id} {what} {value}: {ends}")


def _volume(one: Primitive) -> tuple[str, str]:
    """(volume group, volume) of what is mounted, or offered; ("", "") where it is none of LVM's."""
    return volume_of(one.value("device") or one.value("path"))


@cib_rule("volume-not-active", "ocf_heartbeat_LVM-activate(7): vgname, lvname", SHOWN_BY_POWER_LOSS)
def not_active(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A volume beside others that the cluster activates, which nobody does for it."""
    cib = config.cib
    groups = [one for one in cib.resources if one.type == "LVM-activate"]
    known = {one.value("vgname") for one in groups}
    used = {_volume(one)[0] for one in cib.resources}
    for one in cib.resources:
        group, volume = _volume(one)
        if not group or one.type not in ("Filesystem", "iSCSILogicalUnit"):
            continue
        mine = [part for part in groups if part.value("vgname") == group]
        beside_ = [part for part in groups if part.top_level_id == one.top_level_id]
        if mine and all(part.value("lvname") not in ("", volume) for part in mine):
            yield diagnostic_at(*(part.parameters["lvname"][1] for part in mine), one.location,
                     message=f"{one.id} needs the volume {volume}, and {mine[0].id} activates {mine[0].value('lvname')} "
                          "alone: it can't be mounted")
        elif not mine and beside_ and known <= used:
            word = "device" if "device" in one.parameters else "path"
            yield diagnostic_at(one.parameters[word][1], message=f"{one.id} needs the volume group {group}, and the cluster "
                                                   f"activates {', '.join(sorted(known))}: it can't be mounted")


@cib_rule("disk-by-its-turn", "udev(7), persistent names: /dev/disk/by-path, by-id", SHOWN_BY_POWER_LOSS)
def by_turn(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk that comes when iSCSI logs in, and is called by the order in which disks come."""
    for one in config.cib.resources:
        device, beside_ = one.value("device"), config.cib.primitives_in[one.top_level_id]
        if re.match(r"/dev/sd[a-z]+\d*$", device) and any(other.type == "iscsi" for other in beside_):
            yield diagnostic_at(one.parameters["device"][1],
                     message=f"{one.id}: {device}: a disk of iSCSI gets such a name in the order in which disks are "
                          "found: on another node it may be another disk; /dev/disk/by-path has one that stays")


@cib_rule("volume-group-other", "ocf_heartbeat_LVM-activate(7): vgname", SHOWN_BY_POWER_LOSS)
def other_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A volume group that nothing uses, beside a disk of one that nothing activates."""
    cib = config.cib
    groups = {one.value("vgname") or one.value("volgrpname"): one for one in cib.resources
              if one.type in ("LVM", "LVM-activate")}
    for name, one in groups.items():
        near = beside(cib, one)
        others = [part for part in cib.resources if part is not one and part.type not in ("LVM", "LVM-activate")]
        words = [value for part in others for value, _ in part.parameters.values()]
        if not name or any(re.search(rf"(?<![\w-]){re.escape(name)}(?!\w)", word.replace("--", "-")) for word in words):
            continue
        for part in others:
            group = _volume(part)[0]
            if (part.type in ("Filesystem", "iSCSILogicalUnit") and part.top_level_id in near and group
                    and group not in groups):
                word = "vgname" if "vgname" in one.parameters else "volgrpname"
                its = "device" if "device" in part.parameters else "path"
                yield diagnostic_at(one.parameters[word][1], part.parameters[its][1],
                         message=f"{one.id} activates {name}, which nothing uses, and {part.id} needs {part.value(its)}: "
                              "nobody activates that")
                break
