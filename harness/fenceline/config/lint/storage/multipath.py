"""Rules for multipath.conf: aliases, the blacklist and queueing."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import BlockFile, CibConfig, SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model import booleans

_SHOWN_BY_STORAGE_LOSS = "the storage is cut off from the active node"
_SECTION_START = re.compile(r"^\s*(defaults|devices|multipaths|blacklist)\s*\{", re.MULTILINE)


def _multipath_files(config: SourceConfig) -> Iterator[BlockFile]:
    """Yield the multipath.conf files that can be parsed."""
    for file in config.service_files:
        if _SECTION_START.search(file.source.text):
            with contextlib.suppress(FencelineError):
                yield BlockFile(file.source, parse_blocks(file.source, "#!", by_line=True), file.node)


def _disk_sections(file: BlockFile) -> Iterator[Directive]:
    """Return the ``multipath`` sections of a file, one for each disk."""
    return (disk for block in file.root.all("multipaths") for disk in block.all("multipath") if disk.body is not None)


@rule("multipath-queues-forever", "multipath.conf(5): no_path_retry", _SHOWN_BY_STORAGE_LOSS, severity="note")
def check_endless_queueing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Multipath queues writes for ever when all paths are lost, which blocks the failover."""
    for source, number, line in numbered_lines(
        file for file in config.service_files if _SECTION_START.search(file.source.text)
    ):
        if re.match(r"\s*(no_path_retry\s+\"?queue|features\s+\"1 queue_if_no_path)", line):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(line.split())}: when all paths are lost, writes block for ever, so no monitor fails "
                    "in time and the file system cannot be unmounted"
                ),
            )


@rule("multipath-duplicate-entry", "multipath.conf(5): multipaths, wwid, alias", SHOWN_BY_POWER_LOSS)
def check_duplicate_multipath_entry(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two multipath entries have the same wwid or the same alias."""
    for file in _multipath_files(config):
        seen: dict[tuple[str, str], str] = {}
        for key, problem in (("wwid", "two disks have the wwid"), ("alias", "two disks have the alias")):
            for directive in (directive for disk in _disk_sections(file) for directive in disk.all(key)):
                first = seen.setdefault((key, directive.value), file.at(directive))
                if first != file.at(directive):
                    yield diagnostic_at(
                        file.at(directive),
                        first,
                        message=f"{problem} {directive.value}: only one of the two devices is created",
                    )


@rule("multipath-disk-blacklisted", "multipath.conf(5): blacklist, blacklist_exceptions", _SHOWN_BY_STORAGE_LOSS)
def check_blacklisted_disk(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk that has a multipath entry is on the blacklist."""
    for file in _multipath_files(config):
        disks_by_wwid = {entry.value: disk for disk in _disk_sections(file) for entry in disk.all("wwid")}
        exceptions = list(file.root.inside("blacklist_exceptions"))
        for entry in (entry for block in file.root.all("blacklist") for entry in block.all("wwid", "devnode")):
            with contextlib.suppress(re.error):
                # A pattern that matches only the first disk (sda) leaves the shared disks alone.
                blacklisted = [
                    device
                    for wwid, device in disks_by_wwid.items()
                    if entry.name == "wwid" and re.match(entry.value, wwid)
                ]
                if entry.name == "devnode" and all(re.search(entry.value, device) for device in ("sdb", "sdk", "sdt")):
                    blacklisted = list(disks_by_wwid.values())
                if blacklisted and not any(exception.name == entry.name for exception in exceptions):
                    yield diagnostic_at(
                        file.at(entry),
                        *map(file.at, blacklisted),
                        message=(
                            f"{entry.name} {entry.value} is on the blacklist: multipath ignores a disk that has a "
                            "multipath entry, so the disk has one path at most"
                        ),
                    )


@cib_rule("multipath-alias-undefined", "multipath.conf(5): alias, user_friendly_names", SHOWN_BY_POWER_LOSS)
def check_undefined_alias(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource uses a /dev/mapper name that multipath.conf does not define."""
    files = list(_multipath_files(config))
    aliases = {
        directive.value: file.at(directive)
        for file in files
        for disk in _disk_sections(file)
        for directive in disk.all("alias")
    }
    values = [value for resource in config.cib.primitives for value, _ in resource.parameters.values()]
    unused = [
        name
        for name in aliases
        if not any(
            re.search(rf"(?<![\w-]){re.escape(name)}(?![a-zA-Z_])", parameter_value) for parameter_value in values
        )
    ]
    friendly_settings = [
        directive for file in files for directive in (file.last("defaults", "user_friendly_names"),) if directive
    ]
    for resource in config.cib.resources:
        for parameter, (value, location) in resource.parameters.items():
            match = re.fullmatch(r"/dev/mapper/([\w.-]+?)(?:-part\d+|p\d+)?", value)
            if match is None or {match[1], re.sub(r"\d+$", "", match[1])} & aliases.keys():
                continue
            is_friendly_name = re.fullmatch(r"mpath[a-z]+\d*", match[1])
            similar = intended_name(match[1], unused) or (unused[0] if len(unused) == 1 and "-" not in match[1] else "")
            if similar and not is_friendly_name:
                yield diagnostic_at(
                    location,
                    aliases[similar],
                    message=(
                        f"{resource.id}: {parameter} is {value}, but multipath.conf names the disk {similar}: the "
                        "device does not exist"
                    ),
                )
            elif is_friendly_name and friendly_settings and booleans.MULTIPATH.is_false(friendly_settings[-1].value):
                yield diagnostic_at(
                    location,
                    friendly_settings[-1].location,
                    message=(
                        f"{resource.id}: {parameter} is {value}, but user_friendly_names is off: multipath creates "
                        "no device with that name"
                    ),
                )


@rule("multipath-alias-not-on-all-nodes", "multipath.conf(5): alias, the same on all nodes", SHOWN_BY_POWER_LOSS)
def check_alias_on_all_nodes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The alias by which a disk is mounted is defined on only some nodes."""
    files = [file for file in _multipath_files(config) if file.node]
    aliases_by_file = [
        {alias.value: alias for disk in _disk_sections(file) for alias in disk.all("alias")} for file in files
    ]
    for device, _, location in mounted_devices(config):
        name = device.removeprefix("/dev/mapper/")
        is_defined = [name in aliases for aliases in aliases_by_file]
        if name != device and any(is_defined) and not all(is_defined):
            missing = [
                (file, aliases) for file, aliases in zip(files, aliases_by_file, strict=True) if name not in aliases
            ]
            yield diagnostic_at(
                *(file.at(next(iter(aliases.values()), None) or file.root) for file, aliases in missing),
                location,
                message=(
                    f"{' and '.join(str(file.node) for file, _ in missing)}: no disk has the alias {name} there, but "
                    "the disk is mounted by that name"
                ),
            )
