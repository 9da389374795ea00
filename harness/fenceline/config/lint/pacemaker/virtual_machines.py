"""Rules for virtual machines that the cluster manages: every node needs their definitions and disks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.paths import is_under
from fenceline.config.source.source_config import SourceConfig

#: Directories that are local to a node and are not normally copied.
_LOCAL_DIRECTORY = re.compile(r"/(root|home|tmp|var/tmp|run)/")


def _guests(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (name, path of the definition file, file and line that set that path) for each virtual machine."""
    for resource in config.cib.resources if config.cib else ():
        definition = resource.parameters.get("config") or resource.parameters.get("xmfile")
        if resource.type in ("VirtualDomain", "Xen") and definition:
            yield resource.id, *definition
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        yield from (
            (element.get("name"), element.get("xmlfile"), source.at(element.line))
            for element in root.walk()
            if element.tag == "vm" and element.get("xmlfile")
        )


def _shared_mount_points(config: SourceConfig) -> set[str]:
    """Return the mount points that all nodes share."""
    mount_points = {
        resource.value("directory")
        for resource in (config.cib.resources if config.cib else ())
        if resource.type == "Filesystem" and (resource.clone is not None or resource.value("fstype").startswith("nfs"))
    }
    if config.cluster_conf is not None:
        mount_points |= {
            element.get("mountpoint")
            for element in config.cluster_conf[1].walk()
            if element.tag in ("clusterfs", "netfs")
        }
    return mount_points - {"", "/"}


def _is_in(path: str, folders: Iterable[str]) -> bool:
    """Return whether ``path`` is under one of ``folders``."""
    return any(is_under(path, folder) for folder in folders)


@rule("vm-definition-not-shared", "ocf_heartbeat_VirtualDomain(7), config: readable on all nodes", SHOWN_BY_POWER_LOSS)
def check_definition_shared(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The definition of a virtual machine is on one node's local disk."""
    guests, shared = list(_guests(config)), _shared_mount_points(config)
    shared_paths = [path for _, path, _ in guests if _is_in(path, shared)]
    for name, path, location in guests:
        if _LOCAL_DIRECTORY.match(path) or (shared_paths and not _is_in(path, shared)):
            contrast = f", while {PurePosixPath(shared_paths[0]).parent} is on all of them" if shared_paths else ""
            yield diagnostic_at(
                location,
                message=(
                    f"{name}: {path} is on one node's local disk{contrast}: another node has no definition of the "
                    "virtual machine and cannot start it"
                ),
            )


@rule("vm-disk-not-shared", "libvirt, Domain XML format: disk, source", SHOWN_BY_POWER_LOSS)
def check_disk_shared(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The disk image of a virtual machine is on one node's local disk."""
    known, shared = {PurePosixPath(path).name for _, path, _ in _guests(config)}, _shared_mount_points(config)
    for file in config.service_files if shared else ():
        for match in re.finditer(r"<source\s+file=[\"'](/[^\"']+)", file.source.text):
            if file.basename in known and not _is_in(match[1], shared):
                yield diagnostic_at(
                    file.source.at(file.source.line_of(match.start())),
                    message=(
                        f"{match[1]} is on one node's local disk, while all nodes share {', '.join(sorted(shared))}: "
                        "another node cannot start the virtual machine"
                    ),
                )


@rule("vm-managed-twice", "ocf_heartbeat_VirtualDomain(7), config; cluster.conf(5), vm: xmlfile", SHOWN_BY_POWER_LOSS)
def check_duplicate_guest(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources manage the same virtual machine."""
    seen: dict[str, tuple[str, str]] = {}
    for name, path, location in _guests(config):
        first, first_location = seen.setdefault(path, (name, location))
        if first_location != location:
            yield diagnostic_at(
                location,
                first_location,
                message=(
                    f"{name} and {first} both use {path}: one virtual machine runs on two nodes and corrupts its disk"
                ),
            )


@rule("vm-name-or-cache-mode", "cluster.conf(5), vm: name, path; libvirt, Domain XML format: name", SHOWN_BY_POWER_LOSS)
def check_guest_definition(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual machine's name differs from its name in rgmanager, or its disk cache prevents live migration."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in (element for element in root.walk() if element.tag == "vm"):
        name = element.get("name")
        for file in (file for file in config.service_files if file.basename in (f"{name}.xml", name)):
            text, definition = file.source.text, file.source
            name_match = re.search(r"^\s*<name>([^<]+)</name>", text, re.MULTILINE)
            if name_match and name_match[1] != name:
                yield diagnostic_at(
                    definition.at(definition.line_of(name_match.start(1))),
                    source.at(element.line),
                    message=(
                        f"the virtual machine is named {name_match[1]}, but rgmanager looks for {name}: it never "
                        "appears to run, and is started again and again"
                    ),
                )
            cached = re.search(r"<driver\b[^>]*\bcache=[\"'](writeback|writethrough)", text)
            if cached and element.get("migrate", "live") == "live":
                yield diagnostic_at(
                    definition.at(definition.line_of(cached.start())),
                    message=(
                        f"cache={cached[1]}: older versions of libvirt refuse to migrate {name} live, because one "
                        "host does not see the other's cache: use cache=none"
                    ),
                )
