"""Rules that compare how a file system is mounted with how it was created and how it is used."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cluster_conf import service_resources, shared_resources
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.lint.pacemaker.resources.data_directories import data_directories
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig, has_cib

#: Applications that write to their service's disk, by their names in Heartbeat and cman.
_WRITING_APPLICATION = re.compile(r"mysqld?|mariadb|postgres\S*|postfix|dovecot|oracledb|orainstance|mongod")
#: Captures the type (group 1 for ``mkfs.TYPE``, group 2 for ``-t TYPE``) and the device (group 3).
_MKFS_COMMAND = re.compile(
    r"[^#]*\bmkfs(?:\.(\w+)|\s+(?:-t|--type)[ =]?(\w+))\s(?:[^;&|#]*\s)?[\"']?(/dev/[^\s\"';&|]+)"
)


def _canonical_device(device: str) -> str:
    """Return an LVM device as /dev/GROUP/VOLUME, even if it is given by its device-mapper name."""
    group, volume = parse_lvm_path(device)
    return f"/dev/{group}/{volume}" if group else device


@rule("fstype-differs-from-mkfs", "mount(8): -t; mkfs(8)", SHOWN_BY_POWER_LOSS)
def check_filesystem_type(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system is mounted with another type than mkfs gave it."""
    created = {
        _canonical_device(match[3]): (match[1] or match[2], source.at(number))
        for source, number, line in numbered_lines(config.files)
        if (match := _MKFS_COMMAND.match(line))
    }
    for device, fstype, location in mounted_devices(config):
        created_type, mkfs_location = created.get(_canonical_device(device), ("", ""))
        # The ext4 driver also mounts ext2 and ext3.
        if (
            created_type
            and fstype not in ("", "auto", created_type)
            and not (fstype == "ext4" and created_type in ("ext2", "ext3"))
        ):
            yield diagnostic_at(
                location,
                mkfs_location,
                message=f"{device} was created as {created_type}, but is mounted as {fstype}: the mount fails",
            )


def _legacy_services(config: SourceConfig) -> Iterator[tuple[list[tuple[str, str]], list[str]]]:
    """Yield ``([(mount options, location)], names of all resources)`` for each Heartbeat and cman service."""
    for file in config.haresources:
        for line, tokens in file.lines:
            # Filesystem::DEVICE::DIRECTORY::TYPE::OPTIONS
            parts = [token.split("::") for token in tokens[1:]]
            yield (
                [
                    (fields[4], file.at_word(line, "::".join(fields)))
                    for fields in parts
                    if fields[0] == "Filesystem" and len(fields) > 4
                ],
                [fields[0] for fields in parts],
            )
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for rm in root.all("rm"):
        for service in rm.all("service"):
            resources = service_resources(service, shared_resources(rm))
            yield (
                [
                    (resource.get("options"), source.at(resource.line))
                    for _, resource in resources
                    if resource.tag == "fs"
                ],
                [resource.tag for _, resource in resources],
            )


@rule("mounted-read-only", "mount(8): ro", SHOWN_BY_POWER_LOSS)
def check_read_only_mount(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system is mounted read-only, but an application writes to it."""
    for disks, names in _legacy_services(config):
        writers = [name for name in names if _WRITING_APPLICATION.fullmatch(name)]
        if len(disks) == 1 and writers and "ro" in disks[0][0].split(","):
            yield diagnostic_at(
                disks[0][1],
                message=f"the disk is mounted read-only, but {writers[0]} writes to it: the application does not start",
            )
    if not has_cib(config):
        return
    for resource in config.cib.resources:
        if resource.type != "Filesystem" or "ro" not in re.split(r"[\s,]+", resource.value("options")):
            continue
        writers = [
            other.id
            for other, _, folder, _ in data_directories(config)
            if is_under(folder, resource.value("directory"))
            and (other.type != "exportfs" or "rw" in re.split(r"[\s,]+", other.value("options")))
        ]
        if writers:
            yield diagnostic_at(
                resource.location_of("options"),
                message=(
                    f"{resource.id} is mounted read-only, but {writers[0]} writes to it: the application does not "
                    "start, or clients cannot write"
                ),
            )
