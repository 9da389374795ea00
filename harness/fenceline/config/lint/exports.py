"""What a file server exports by its own file, as exports(5) has it: it must be on what moves, and safe."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import floating_addresses, network_24
from fenceline.config.lint.paths import is_under
from fenceline.config.lint.storage import mounted_devices


def _mounted(config: SourceConfig) -> set[str]:
    """The folders of all file systems that move."""
    found = {one.value("directory") for one in (config.cib.resources if config.cib else ())
             if one.type == "Filesystem" and one.clone is None}
    found |= {[*word.split("::"), "", ""][2] for one in config.haresources for _, words in one.lines for word in words
              if word.startswith("Filesystem::")}
    if config.cluster_conf is not None:
        found |= {one.get("mountpoint") for one in config.cluster_conf[1].walk() if one.tag == "fs"}
    return found - {"", "/"}


def _exports(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """(place, folder, options) of each line of exports, and of each client of cluster.conf."""
    is_server = any(True for _ in mounted_devices(config)) or config.cluster_conf is not None
    for source, number, line in numbered_lines(config.service_files if is_server else ()):
        match = re.match(r"\s*\"?(/[^\s\"]*)\"?\s+(\S*\((?:[^()]*\b(?:rw|ro)\b[^()]*)\).*)", line)
        if match and not line.lstrip().startswith("#"):
            yield source.at(number), match[1], match[2]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        yield from ((source.at(one.line), "", f"({one.get('options')})") for one in root.walk()
                    if one.tag == "nfsclient" and one.get("options"))


@rule("exports-lose-writes", "exports(5): async", "the active node loses its power while records are written")
def lossy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A server that says that it has written before it has."""
    for place, folder, options in _exports(config):
        if re.search(r"[(,]async[,)]", options):
            yield diagnostic_at(place, message=f"{folder or 'an export'} is async: a write is acknowledged before it is on the disk: "
                                 "a power cut loses it, and clients don't know")


@rule("exports-stay-behind", "exports(5); what moves is on the disk that moves", SHOWN_BY_POWER_LOSS)
def behind(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Of several exports one that is on each node's own disk."""
    folders = _mounted(config)
    # what is only read may be the same on all nodes
    told = [(place, folder) for place, folder, options in _exports(config) if folder and "rw" in options]

    def moves(folder: str) -> bool:
        return any(is_under(folder, one) for one in folders)
    if any(moves(folder) for _, folder in told):
        for place, folder in told:
            if not moves(folder) and not any(one.startswith(f"{folder.rstrip('/')}/") for one in folders):
                yield diagnostic_at(place, message=f"{folder} is on no file system that moves ({', '.join(sorted(folders))}): the "
                                     "other node has something else there, or nothing")


@rule("exported-twice", "ocf_heartbeat_exportfs(7); exports(5)", SHOWN_BY_MOVE)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What an agent exports where it is mounted, and each node's own file exports everywhere."""
    agents = {one.value("directory").rstrip("/"): one for one in (config.cib.resources if config.cib else ())
              if one.type == "exportfs" and one.value("directory")}
    for place, folder, _ in _exports(config):
        if (one := agents.get(folder.rstrip("/"))) is not None:
            yield diagnostic_at(place, message=f"{folder} is exported by {one.id}, and by each node's own file, too: the NFS server "
                                 "has it before it is mounted, and after the agent has stopped, so that it stays busy")


def _networks(spec: str) -> Iterator[ipaddress.IPv4Network]:
    """Those of an export's clients; a name has none."""
    with contextlib.suppress(ValueError):
        yield ipaddress.IPv4Network(spec, strict=False)


@rule("exported-to-nobody", "ocf_heartbeat_exportfs(7): clientspec; cluster.conf(5): nfsclient", SHOWN_BY_POWER_LOSS)
def clients(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An export for a network that is nearly called as the one where its address is."""
    moved = [address for address in floating_addresses(config) if network_24(address)]
    there = set(map(network_24, moved))
    told = [(one.id, *one.parameters["clientspec"]) for one in (config.cib.resources if config.cib else ())
            if one.type == "exportfs" and "clientspec" in one.parameters]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        told += [(one.get("name"), one.get("target"), source.at(one.line)) for one in root.walk()
                 if one.tag == "nfsclient" and one.get("target")]
    served = [one for _, spec, _ in told for one in _networks(spec)]
    missing = {network_24(one) for one in moved if not any(ipaddress.IPv4Address(one) in net for net in served)}
    for name, spec, place in told:
        mine = network_24(spec.partition("/")[0]) if "/" in spec else ""
        if mine and mine not in there and (near := intended_name(mine, missing)):
            yield diagnostic_at(place, message=f"{name} is exported to {spec}, and the address is in {near}: clients there are "
                                 "refused")


@rule("nfs-state-stays", "ocf_heartbeat_nfsserver(7): nfs_shared_infodir", SHOWN_BY_POWER_LOSS, needs_cib=True)
def state(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A server that moves with its disk, and leaves behind what it knows of its clients."""
    for one in config.cib.resources:
        if one.type == "nfsserver" and one.clone is None and not one.value("nfs_shared_infodir") and any(
                other.type == "Filesystem" and other.top_level_id == one.top_level_id for other in config.cib.resources):
            yield diagnostic_at(one.location, is_note=True, message=f"{one.id} has no nfs_shared_infodir: what it knows of its clients "
                                                  "(locks, sessions) stays on the node that is lost")
