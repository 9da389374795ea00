"""Rules for data that must be on the disk that moves with its service: databases, exports and NFS state."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.lint.addresses import DATABASES, colocated_units
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.constraints.needed_resources import dependencies, mount_point
from fenceline.config.lint.pacemaker.constraints.prerequisites import is_constrained_to
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig

#: {agent: the parameter that names its data directory}
_DATA_PARAMETERS = {
    "exportfs": "directory",
    "nfsserver": "nfs_shared_infodir",
    "pgsql": "pgdata",
    "mysql": "datadir",
    "mariadb": "datadir",
}
#: {pattern of a key in an application's own file that names a data directory: pattern of the application's agents}
_DATA_KEYS = {
    **dict.fromkeys(
        (
            "datadir",
            "innodb_data_home_dir",
            "innodb_log_group_home_dir",
            "innodb_undo_directory",
            "log_bin",
            "relay_log",
        ),
        DATABASES["mysql"],
    ),
    "data_directory": DATABASES["pgsql"],
    "mail_location": re.compile("dovecot"),
    "queue_directory": re.compile(r"postfix(@.*)?"),
    "dir": re.compile(r"redis(-server)?(@.*)?"),
    **dict.fromkeys(("local_root", "anon_root"), re.compile("vsftpd")),
    "dbpath": re.compile("mongod"),
    "MINIO_VOLUMES": re.compile("minio"),
    "path.data": re.compile("elasticsearch|opensearch"),
    "virtual_mailbox_base": re.compile(r"postfix(@.*)?"),
    "appBase": re.compile(r"tomcat[\d.]*"),
    # PostgreSQL's WAL archive is usually on another machine. Only these directories are certainly local to the node.
    r"archive_command\s*=\s*'.*%p\s+(?:>\s*)?(?=[\"']?/(?:var/lib|var/tmp|tmp|home|opt|root)/)": DATABASES["pgsql"],
    **dict.fromkeys(("private dir", "state directory"), re.compile(r"smbd?|samba")),
}


def _colocated_mount_points(cib: Cib, resource: Primitive) -> list[str]:
    """Return the mount points of the file systems that always run with ``resource``, or [] if some are unknown."""
    colocated_ids = colocated_units(cib, resource)
    colocated = [other for other in cib.resources if other.top_level_id in colocated_ids and other is not resource]
    if any(other.type in ("symlink", "ocf_heartbeat_symlink", "ZFS") for other in colocated):
        return []
    mount_points = [
        directory
        for other in colocated
        if other.type == "Filesystem" and len(directory := other.value("directory")) > 1
    ]
    # The rule duplicate-mount-point-or-fsid reports duplicates.
    return mount_points if len(set(mount_points)) == len(mount_points) else []


def data_directories(config: CibConfig) -> Iterator[tuple[Primitive, str, str, str]]:
    """Yield (resource, key, directory, location) for each data directory that a parameter or file defines."""
    resources = [resource for resource in config.cib.resources if resource.clone is None]
    for resource in resources:
        key = _DATA_PARAMETERS.get(resource.type, "datadir")  # the usual name in third-party agents
        if resource.value(key).startswith("/"):
            yield resource, key, resource.value(key), resource.location_of(key)
        # The host directories that a container mounts, except system directories.
        volumes = re.findall(
            r"(?:-v|--volume)[= ](/(?!etc|usr|lib|dev|sys|proc|run|var/run|tmp)[^:\s]+):", resource.value("run_opts")
        )
        if volumes and not any(
            is_under(volume, mount) for volume in volumes for mount in _colocated_mount_points(config.cib, resource)
        ):
            yield resource, "run_opts", volumes[0], resource.location_of("run_opts")
    for source, number, line in numbered_lines(config.service_files):
        for key_pattern, agents in _DATA_KEYS.items():
            match = re.match(
                rf"\s*(?:<Host\b.*\s)?{key_pattern.replace('_', '[-_]')}\s*[=:]?\s*['\"]?(?:\w+:)?(/[^'\"\s#:]*)",
                line,
                re.I,
            )
            if match is None:
                continue
            owners = [resource for resource in resources if agents.fullmatch(resource.type.removesuffix(".service"))]
            if len(owners) == 1:
                # The key's name is its pattern up to the first backslash.
                yield owners[0], key_pattern.partition("\\")[0], match[1], source.at(number)
            break


@cib_rule(
    "data-not-on-shared-storage",
    "the agent's metadata; the database's manual: data must be on the disk that moves",
    SHOWN_BY_POWER_LOSS,
)
def check_data_on_local_disk(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A data directory is on the node's local disk, not on the shared file system of its service."""
    for resource, key, directory, location in data_directories(config):
        mounts = _colocated_mount_points(config.cib, resource)
        if not mounts:
            disk = _uncolocated_disk(config.cib, resource, directory)
            # The rule storage-constraint-missing covers the agent's own parameters.
            if disk is not None and location not in {
                parameter_location for _, parameter_location in resource.parameters.values()
            }:
                yield diagnostic_at(
                    *(config.cib.at(group) for group in resource.parents[:1]),
                    resource.location,
                    location,
                    disk.location,
                    message=(
                        f"{resource.id}: {key}={directory} is on {disk.id}, but no constraint keeps the two "
                        "together: on another node the directory is empty"
                    ),
                )
            continue
        if any(is_under(directory, mount) for mount in mounts):
            continue
        if resource.type == "exportfs" and (
            resource.value("fsid") in ("0", "root") or any(is_under(mount, directory) for mount in mounts)
        ):
            continue  # each node has its own NFSv4 root export
        similar_mounts = [
            other.location_of("directory")
            for other in config.cib.resources
            if other.type == "Filesystem" and get_close_matches(directory, [other.value("directory")], 1, 0.9)
        ]
        yield diagnostic_at(
            location,
            *similar_mounts,
            message=(
                f"{resource.id}: {key}={directory} is not on a file system that moves with it ({', '.join(mounts)}): "
                "on the other node it is different or missing"
            ),
        )


def _uncolocated_disk(cib: Cib, resource: Primitive, directory: str) -> Primitive | None:
    """Return the file system that holds ``directory`` if ``resource`` is not colocated with it, otherwise None."""
    disks = [
        other
        for other in cib.resources
        if other.clone is None and len(mount_point(other)) > 2 and is_under(directory, mount_point(other))
    ]
    is_colocated = any(
        is_constrained_to(cib, "rsc_colocation", resource.top_level_id, disk.top_level_id) for disk in disks
    )
    return disks[0] if disks and not is_colocated else None


def _systemd_unit_paths(config: CibConfig) -> Iterator[tuple[Primitive, str, str, str]]:
    """Yield (resource, key, path, location) for each path in the systemd unit file of a resource."""
    for resource in config.cib.resources:
        name = f"{resource.type.removesuffix('.service')}.service"
        for source, number, line in numbered_lines(file for file in config.service_files if file.basename == name):
            match = re.match(r"(WorkingDirectory|ExecStart|EnvironmentFile|RequiresMountsFor)=[-@+!]*(/\S+)", line)
            if match:
                yield resource, match[1], match[2], source.at(number)


@cib_rule(
    "service-starts-before-mount",
    "Pacemaker Explained, groups: members start in the listed order",
    SHOWN_BY_POWER_LOSS,
)
def check_service_before_mount(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group starts a service before it mounts the file system that holds the service's files."""
    cib, reported = config.cib, set()
    known = {(resource.id, other.id) for resource, other in dependencies(cib)}  # group-out-of-order reports these
    for resource, key, directory, location in (*data_directories(config), *_systemd_unit_paths(config)):
        members = cib.primitives_in.get(resource.top_level_id, [])
        later = [
            other
            for other in members[members.index(resource) :]
            if other.type == "Filesystem"
            and len(other.value("directory")) > 1
            and is_under(directory, other.value("directory"))
        ]
        if not later or resource.id in reported:
            continue
        is_parameter = location in {parameter_location for _, parameter_location in resource.parameters.values()}
        if not is_parameter and (resource.id, later[0].id) not in known:
            reported.add(resource.id)
            yield diagnostic_at(
                *(cib.at(group) for group in resource.parents[:1]),
                resource.location,
                location,
                message=f"{resource.id} starts before {later[0].id} is mounted, which holds its {key} ({directory})",
            )


def may_share_node(cib: Cib, first: Primitive, second: Primitive) -> bool:
    """Return whether two resources may run on the same node, because no mandatory anti-colocation separates them."""
    return not any(
        {first.top_level_id, second.top_level_id} == set(pair)
        for colocation in cib.constraints("rsc_colocation")
        if score_or_zero(colocation.get("score", "INFINITY")) <= -INFINITY
        for pair in cib.dependencies(colocation)
    )


@cib_rule(
    "duplicate-mount-point-or-fsid",
    "ocf_heartbeat_Filesystem(7): directory; ocf_heartbeat_exportfs(7): fsid",
    SHOWN_BY_POWER_LOSS,
)
def check_duplicate_mount_point(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two file systems have the same mount point, or two exports have the same fsid."""
    for agent, parameter, problem in (
        ("Filesystem", "directory", "are mounted on"),
        ("exportfs", "fsid", "have the fsid"),
    ):
        seen: dict[str, Primitive] = {}
        for resource in config.cib.resources:
            value = resource.value(parameter).rstrip("/")
            if resource.type != agent or not value:
                continue
            first = seen.setdefault(value, resource)
            # It is fine to export one directory to different clients, or to use one cluster file system in two
            # services.
            identity = "directory" if agent == "exportfs" else "device"
            is_same_storage = first.value(identity) == resource.value(identity)
            if first is not resource and not is_same_storage and may_share_node(config.cib, resource, first):
                consequence = (
                    "the later one hides the first"
                    if agent == "Filesystem"
                    else "clients confuse the two after a failover"
                )
                yield diagnostic_at(
                    resource.location_of(parameter),
                    first.location_of(parameter),
                    message=f"{resource.id} and {first.id} {problem} {value}: {consequence}",
                )


def _volume(resource: Primitive) -> tuple[str, str]:
    """Return (volume group, volume) of the device that a resource mounts or exports, or ("", "") if it is not LVM."""
    return parse_lvm_path(resource.value("device") or resource.value("path"))


@cib_rule("volume-not-active", "ocf_heartbeat_LVM-activate(7): vgname, lvname", SHOWN_BY_POWER_LOSS)
def check_volume_activated(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster does not activate the logical volume or volume group that a resource needs."""
    cib = config.cib
    activators = [resource for resource in cib.resources if resource.type == "LVM-activate"]
    activated = {resource.value("vgname") for resource in activators}
    used = {_volume(resource)[0] for resource in cib.resources}
    for resource in cib.resources:
        group, volume = _volume(resource)
        if not group or resource.type not in ("Filesystem", "iSCSILogicalUnit"):
            continue
        same_group = [activator for activator in activators if activator.value("vgname") == group]
        same_unit = [activator for activator in activators if activator.top_level_id == resource.top_level_id]
        if same_group and all(activator.value("lvname") not in ("", volume) for activator in same_group):
            yield diagnostic_at(
                *(activator.location_of("lvname") for activator in same_group),
                resource.location,
                message=(
                    f"{resource.id} needs the volume {volume}, but {same_group[0].id} activates only "
                    f"{same_group[0].value('lvname')}: it cannot be mounted"
                ),
            )
        elif not same_group and same_unit and activated <= used:
            parameter = "device" if "device" in resource.parameters else "path"
            yield diagnostic_at(
                resource.location_of(parameter),
                message=(
                    f"{resource.id} needs the volume group {group}, but the cluster activates "
                    f"{', '.join(sorted(activated))}: it cannot be mounted"
                ),
            )


@cib_rule("wrong-volume-group-activated", "ocf_heartbeat_LVM-activate(7): vgname", SHOWN_BY_POWER_LOSS)
def check_wrong_volume_group(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster activates an unused volume group, while a colocated resource needs one that is never activated."""
    cib = config.cib
    groups = {
        resource.value("vgname") or resource.value("volgrpname"): resource
        for resource in cib.resources
        if resource.type in ("LVM", "LVM-activate")
    }
    for name, activator in groups.items():
        colocated_ids = colocated_units(cib, activator)
        others = [
            resource
            for resource in cib.resources
            if resource is not activator and resource.type not in ("LVM", "LVM-activate")
        ]
        values = [value for resource in others for value, _ in resource.parameters.values()]
        if not name or any(
            re.search(rf"(?<![\w-]){re.escape(name)}(?!\w)", text.replace("--", "-")) for text in values
        ):
            continue
        for resource in others:
            group = _volume(resource)[0]
            is_colocated_user = (
                resource.type in ("Filesystem", "iSCSILogicalUnit") and resource.top_level_id in colocated_ids
            )
            if is_colocated_user and group and group not in groups:
                group_parameter = "vgname" if "vgname" in activator.parameters else "volgrpname"
                device_parameter = "device" if "device" in resource.parameters else "path"
                yield diagnostic_at(
                    activator.location_of(group_parameter),
                    resource.location_of(device_parameter),
                    message=(
                        f"{activator.id} activates {name}, which nothing uses, but {resource.id} needs "
                        f"{resource.value(device_parameter)}, which nothing activates"
                    ),
                )
                break
