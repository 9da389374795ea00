"""multipath.conf: the disks that it names, leaves out, or waits for."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.convert.blocks import Directive, parse_blocks
from fenceline.config.lint.storage import mounts
from fenceline.core.errors import FencelineError

_STORAGE = "the storage is cut off from the active node"
_BEGINS = re.compile(r"^\s*(defaults|devices|multipaths|blacklist)\s*\{", re.MULTILINE)


def _files(config: SourceConfig) -> Iterator[BlockFile]:
    """Those that can be read."""
    for one in config.service_files:
        if _BEGINS.search(one.source.text):
            with contextlib.suppress(FencelineError):
                yield BlockFile(one.source, parse_blocks(one.source, "#!", by_line=True), one.node)


def _disks(file: BlockFile) -> Iterator[Directive]:
    """What it says of each disk."""
    return (one for block in file.root.all("multipaths") for one in block.all("multipath") if one.body is not None)


@rule("paths-queue-for-ever", "multipath.conf(5): no_path_retry", _STORAGE)
def queueing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Writes wait for a disk that is gone, and so does the failover."""
    for source, number, line in numbered_lines(one for one in config.service_files if _BEGINS.search(one.source.text)):
        if re.match(r"\s*(no_path_retry\s+\"?queue|features\s+\"1 queue_if_no_path)", line):
            yield diagnostic_at(source.at(number), is_note=True,
                     message=f"{' '.join(line.split())}: when all paths are lost, writes wait for ever: no monitor "
                          "fails in time, and nothing can be unmounted")


@rule("disk-of-two-names", "multipath.conf(5): multipaths, wwid, alias", SHOWN_BY_POWER_LOSS)
def two_names(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One disk that is said to be two, or two that are called the same, so that one of the two is not there."""
    for file in _files(config):
        seen: dict[tuple[str, str], str] = {}
        for word, what in (("wwid", "two disks have the wwid"), ("alias", "two disks are called")):
            for told in (told for one in _disks(file) for told in one.all(word)):
                first = seen.setdefault((word, told.value), file.at(told))
                if first != file.at(told):
                    yield diagnostic_at(file.at(told), first, message=f"{what} {told.value}: only one of the two is there")


@rule("disk-left-out", "multipath.conf(5): blacklist, blacklist_exceptions", _STORAGE)
def left_out(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk that has a name, and is on the list of those that get none."""
    for file in _files(config):
        named = {told.value: one for one in _disks(file) for told in one.all("wwid")}
        let = list(file.root.inside("blacklist_exceptions"))
        for told in (told for block in file.root.all("blacklist") for told in block.all("wwid", "devnode")):
            with contextlib.suppress(re.error):
                # a pattern for the first disk alone leaves the others
                out = [one for wwid, one in named.items() if told.name == "wwid" and re.match(told.value, wwid)] or [
                    one for one in named.values() if told.name == "devnode" and all(
                        re.search(told.value, disk) for disk in ("sdb", "sdk", "sdt"))]
                if out and not any(one.name == told.name for one in let):
                    yield diagnostic_at(file.at(told), *map(file.at, out), message=f"{told.name} {told.value} is on the blacklist: "
                             "multipath leaves the disk alone that it has a name for: it has one path, if it is there")


@cib_rule("alias-unknown", "multipath.conf(5): alias, user_friendly_names", SHOWN_BY_POWER_LOSS)
def alias(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk by a name that multipath does not give."""
    files = list(_files(config))
    names = {told.value: file.at(told) for file in files for one in _disks(file) for told in one.all("alias")}
    texts = [value for one in config.cib.primitives for value, _ in one.parameters.values()]
    unused = [name for name in names if not any(re.search(rf"(?<![\w-]){re.escape(name)}(?![a-zA-Z_])", text)
                                                for text in texts)]
    friendly = [told for file in files for told in (file.last("defaults", "user_friendly_names"),) if told]
    for one in config.cib.resources:
        for word, (value, place) in one.parameters.items():
            match = re.fullmatch(r"/dev/mapper/([\w.-]+?)(?:-part\d+|p\d+)?", value)
            if match is None or {match[1], re.sub(r"\d+$", "", match[1])} & names.keys():
                continue
            is_usual = re.fullmatch(r"mpath[a-z]+\d*", match[1])
            near = intended_name(match[1], unused) or (unused[0] if len(unused) == 1 and "-" not in match[1] else "")
            if near and not is_usual:
                yield diagnostic_at(place, names[near], message=f"{one.id}: {word} is {value}, and multipath.conf calls the disk "
                                                  f"{near}: it is not there")
            elif is_usual and friendly and friendly[-1].value in ("no", "0"):
                yield diagnostic_at(place, friendly[-1].location, message=f"{one.id}: {word} is {value}, and user_friendly_names is "
                                                         "off: multipath calls no disk so")


@rule("alias-on-some-only", "multipath.conf(5): alias, the same on all nodes", SHOWN_BY_POWER_LOSS)
def on_some(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk that has the name by which it is mounted on one node, and another one elsewhere."""
    files = [one for one in _files(config) if one.node]
    names = [{told.value: told for disk in _disks(one) for told in disk.all("alias")} for one in files]
    for device, _, place in mounts(config):
        name = device.removeprefix("/dev/mapper/")
        has = [name in told for told in names]
        if name != device and any(has) and not all(has):
            lacks = [(one, told) for one, told in zip(files, names, strict=True) if name not in told]
            yield diagnostic_at(*(one.at(next(iter(told.values()), None) or one.root) for one, told in lacks), place,
                     message=f"{' and '.join(one.node for one, _ in lacks)}: no disk is called {name} there, and it is "
                          "mounted by that name")
