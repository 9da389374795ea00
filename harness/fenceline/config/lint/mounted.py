"""File systems against how they were made, and against what writes to them."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.rhcs import resources_of, started
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.lint.paths import data_directories, is_under
from fenceline.config.lint.storage import mounted_devices

#: Who writes to a disk beside it, as old clusters call him.
_WRITES = re.compile(r"mysqld?|mariadb|postgres\S*|postfix|dovecot|oracledb|orainstance|mongod")
_MADE = re.compile(r"[^#]*\bmkfs(?:\.(\w+)|\s+(?:-t|--type)[ =]?(\w+))\s(?:[^;&|#]*\s)?[\"']?(/dev/[^\s\"';&|]+)")


def _plain(device: str) -> str:
    """/dev/GROUP/VOLUME, also where that is said by the mapper's name."""
    group, volume = parse_lvm_path(device)
    return f"/dev/{group}/{volume}" if group else device


@rule("made-otherwise", "mount(8): -t; mkfs(8)", SHOWN_BY_POWER_LOSS)
def otherwise(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system that is mounted as another than it was made."""
    made = {_plain(match[3]): (match[1] or match[2], source.at(number))
            for source, number, line in numbered_lines(config.files) if (match := _MADE.match(line))}
    for device, fstype, place in mounted_devices(config):
        kind, there = made.get(_plain(device), ("", ""))
        # ext4 reads its forerunners
        if kind and fstype not in ("", "auto", kind) and not (fstype == "ext4" and kind in ("ext2", "ext3")):
            yield diagnostic_at(place, there, message=f"{device} was made as {kind}, and is mounted as {fstype}: it can't be mounted")


def _old_services(config: SourceConfig) -> Iterator[tuple[list[tuple[str, str]], list[str]]]:
    """([(the options of a file system, their place)], who is beside it) of each service of heartbeat's and cman's."""
    for one in config.haresources:
        for line, words in one.lines:
            parts = [word.split("::") for word in words[1:]]
            yield [(part[4], one.at_word(line, "::".join(part))) for part in parts
                   if part[0] == "Filesystem" and len(part) > 4], [part[0] for part in parts]
    source, root = config.cluster_conf or (None, None)
    for rm in root.all("rm") if root is not None else ():
        for service in rm.all("service"):
            parts = started(service, resources_of(rm))
            yield [(told.get("options"), source.at(told.line)) for _, told in parts if told.tag == "fs"], [
                told.tag for _, told in parts]


@rule("mounted-read-only", "mount(8): ro", SHOWN_BY_POWER_LOSS)
def read_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk that nobody may write to, with the data of who writes."""
    for disks, names in _old_services(config):
        writes = [name for name in names if _WRITES.fullmatch(name)]
        if len(disks) == 1 and writes and "ro" in disks[0][0].split(","):
            yield diagnostic_at(disks[0][1], message=f"the disk is read-only, and {writes[0]} writes there: it does not start")
    for one in config.cib.resources if config.cib else ():
        if one.type != "Filesystem" or "ro" not in re.split(r"[\s,]+", one.value("options")):
            continue
        writes = [other.id for other, _, folder, _ in data_directories(config) if is_under(folder, one.value("directory"))
                  and (other.type != "exportfs" or "rw" in re.split(r"[\s,]+", other.value("options")))]
        if writes:
            yield diagnostic_at(one.parameters["options"][1], message=f"{one.id} is mounted read-only, and {writes[0]} writes there: "
                                                        "it does not start, or nobody can write")
