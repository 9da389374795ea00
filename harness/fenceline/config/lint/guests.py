"""Virtual machines: what they are, says a file that every node must have."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.paths import is_under

#: Folders of one machine, which nobody copies.
_OWN = re.compile(r"/(root|home|tmp|var/tmp|run)/")


def _guests(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """(name, the file that says what it is, place)."""
    for one in config.cib.resources if config.cib else ():
        told = one.parameters.get("config") or one.parameters.get("xmfile")
        if one.type in ("VirtualDomain", "Xen") and told:
            yield one.id, *told
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        yield from ((one.get("name"), one.get("xmlfile"), source.at(one.line)) for one in root.walk()
                    if one.tag == "vm" and one.get("xmlfile"))


def _shared(config: SourceConfig) -> set[str]:
    """The folders that all nodes mount."""
    found = {one.value("directory") for one in (config.cib.resources if config.cib else ())
             if one.type == "Filesystem" and (one.clone is not None or one.value("fstype").startswith("nfs"))}
    if config.cluster_conf is not None:
        found |= {one.get("mountpoint") for one in config.cluster_conf[1].walk() if one.tag in ("clusterfs", "netfs")}
    return found - {"", "/"}


def _is_in(path: str, folders: Iterable[str]) -> bool:
    """Whether the file ``path`` is in one of ``folders``."""
    return any(is_under(path, one) for one in folders)


@rule("guest-of-one-node", "ocf_heartbeat_VirtualDomain(7), config: readable on all nodes", SHOWN_BY_POWER_LOSS)
def of_one_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A machine that only the node knows on which it was made."""
    guests, shared = list(_guests(config)), _shared(config)
    others = [path for _, path, _ in guests if _is_in(path, shared)]
    for name, path, place in guests:
        if _OWN.match(path) or (others and not _is_in(path, shared)):
            what = f", while {PurePosixPath(others[0]).parent} is on all of them" if others else ""
            yield diagnostic_at(place, message=f"{name}: {path} is on one node's own disk{what}: another node does not know the "
                                 "machine, and can't start it")


@rule("guest-disk-of-one-node", "libvirt, Domain XML format: disk, source", SHOWN_BY_POWER_LOSS)
def disk_of_one_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A machine that all nodes know, and whose disk is on one of them."""
    known, shared = {PurePosixPath(path).name for _, path, _ in _guests(config)}, _shared(config)
    for file in config.service_files if shared else ():
        for match in re.finditer(r"<source\s+file=[\"'](/[^\"']+)", file.source.text):
            if file.basename in known and not _is_in(match[1], shared):
                yield diagnostic_at(file.source.at(file.source.line_of(match.start())),
                         message=f"{match[1]} is on one node's own disk, and all nodes have {', '.join(sorted(shared))}: "
                              "another one can't start the machine")


@rule("guest-twice", "ocf_heartbeat_VirtualDomain(7), config; cluster.conf(5), vm: xmlfile", SHOWN_BY_POWER_LOSS)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources that are one machine."""
    seen: dict[str, tuple[str, str]] = {}
    for name, path, place in _guests(config):
        first, there = seen.setdefault(path, (name, place))
        if there != place:
            yield diagnostic_at(place, there, message=f"{name} and {first} are both {path}: one machine runs on two nodes, and "
                                        "destroys its disk")


@rule("guest-called-otherwise", "cluster.conf(5), vm: name, path; libvirt, Domain XML format: name", SHOWN_BY_POWER_LOSS)
def otherwise(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A machine that rgmanager looks for by a name which it has not, and one that libvirt does not let migrate."""
    source, root = config.cluster_conf or (None, None)
    for one in (one for one in root.walk() if one.tag == "vm") if root is not None else ():
        name = one.get("name")
        for file in (file for file in config.service_files if file.basename in (f"{name}.xml", name)):
            text, at_ = file.source.text, file.source
            told = re.search(r"^\s*<name>([^<]+)</name>", text, re.MULTILINE)
            if told and told[1] != name:
                yield diagnostic_at(at_.at(at_.line_of(told.start(1))), source.at(one.line),
                         message=f"the machine calls itself {told[1]}, and rgmanager asks for {name}: it is never seen to "
                              "run, and is started again and again")
            cached = re.search(r"<driver\b[^>]*\bcache=[\"'](writeback|writethrough)", text)
            if cached and one.get("migrate", "live") == "live":
                yield diagnostic_at(at_.at(at_.line_of(cached.start())),
                         message=f"cache={cached[1]}: libvirt of that time does not move {name} while it runs: what one "
                              "host has in its cache the other does not see; none is for that")
