"""Rules for NFS exports, as defined in exports(5), by the exportfs agent or in cluster.conf."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig


def _failover_mount_points(config: SourceConfig) -> set[str]:
    """Return the mount points of all file systems that fail over."""
    mount_points = {
        resource.value("directory")
        for resource in config.resources
        if resource.type == "Filesystem" and resource.clone is None
    }
    mount_points |= {
        [*token.split("::"), "", ""][2]
        for file in config.haresources
        for _, tokens in file.lines
        for token in tokens
        if token.startswith("Filesystem::")
    }
    if config.cluster_conf is not None:
        mount_points |= {element.get("mountpoint") for element in config.cluster_conf[1].walk() if element.tag == "fs"}
    return mount_points - {"", "/"}


def _exports(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """Yield ``(location, directory, options)`` for each line of an exports file and each nfsclient of cluster.conf."""
    if config.cluster_conf is None and not any(True for _ in mounted_devices(config)):
        return  # no server
    for source, number, line in numbered_lines(config.service_files):
        match = re.match(r"\s*\"?(/[^\s\"]*)\"?\s+(\S*\((?:[^()]*\b(?:rw|ro)\b[^()]*)\).*)", line)
        if match and not line.lstrip().startswith("#"):
            yield source.at(number), match[1], match[2]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        yield from (
            (source.at(element.line), "", f"({element.get('options')})")
            for element in root.walk()
            if element.tag == "nfsclient" and element.get("options")
        )


@rule("nfs-async-export", "exports(5): async", "the active node loses its power while records are written")
def check_async_export(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An export is async, so a power loss discards acknowledged writes."""
    for location, folder, options in _exports(config):
        if re.search(r"[(,]async[,)]", options):
            yield diagnostic_at(
                location,
                message=(
                    f"{folder or 'an export'} is async: a write is acknowledged before it is on the disk, so a power "
                    "loss discards it without the client noticing"
                ),
            )


@rule(
    "nfs-export-not-on-shared-storage",
    "exports(5); exported data must be on the storage that fails over",
    SHOWN_BY_POWER_LOSS,
)
def check_export_on_shared_storage(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One of several writable exports is on a node's local disk."""
    folders = _failover_mount_points(config)
    # A read-only export may be identical on all nodes.
    writable = [(location, folder) for location, folder, options in _exports(config) if folder and "rw" in options]

    def fails_over(folder: str) -> bool:
        return any(is_under(folder, mount_point) for mount_point in folders)

    if any(fails_over(folder) for _, folder in writable):
        for location, folder in writable:
            if not fails_over(folder) and not any(
                mount_point.startswith(f"{folder.rstrip('/')}/") for mount_point in folders
            ):
                yield diagnostic_at(
                    location,
                    message=(
                        f"{folder} is not on a file system that fails over ({', '.join(sorted(folders))}): the other "
                        "node has different data there, or none"
                    ),
                )


@cib_rule(
    "nfs-state-not-shared", "ocf_heartbeat_nfsserver(7): nfs_shared_infodir", SHOWN_BY_POWER_LOSS, severity="note"
)
def check_nfs_state_directory(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An NFS server fails over with its disk, but keeps its client state on the local node."""
    for resource in config.cib.resources:
        if resource.type != "nfsserver" or resource.clone is not None:
            continue
        siblings = config.cib.primitives_in[resource.top_level_id]
        mounts = [other.value("directory").rstrip("/") for other in siblings if other.type == "Filesystem"]
        if mounts and "/var/lib/nfs" not in mounts and not resource.value("nfs_shared_infodir"):
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id} has no nfs_shared_infodir: its client state (locks, sessions) stays on the lost "
                    "node"
                ),
            )
