"""Samba on several nodes at once: its own file, and those of CTDB, which keeps what its instances share."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import IniFile, read_ini
from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.names import is_address
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.paths import is_under

_MAN = "ctdb(7), ctdb.conf(5)"
#: What is no data: Samba's own, and what each node has for itself.
_ITS_OWN = re.compile(r"/(?:var/(?:lib|spool|tmp|cache)|usr|tmp|etc)(?:/|$)|.*%")
_ADDRESS = re.compile(r"\d{1,3}(?:\.\d{1,3}){3}")
_PUBLIC = re.compile(r"(\d{1,3}(?:\.\d{1,3}){3})/(\d{1,2})(?:\s+(\S+))?")


def _lines(file: InputFile) -> list[tuple[str, str]]:
    """(line, its place) of all that says something; CTDB leaves a node out by a ``#``."""
    return [(text, file.source.at(number)) for number, line in enumerate(file.source.text.splitlines(), 1)
            if (text := line.partition("#")[0].strip())]


def _lists(config: SourceConfig, pattern: re.Pattern[str]) -> Iterator[list[tuple[str, str]]]:
    """The files whose lines are all like ``pattern``."""
    for one in config.service_files:
        lines = _lines(one)
        if len(lines) > 1 and all(pattern.fullmatch(text) for text, _ in lines):
            yield lines


def _of_samba(config: SourceConfig) -> Iterator[IniFile]:
    return (read_ini(one) for one in config.service_files if re.search(r"^\s*\[global\]", one.source.text, re.MULTILINE))


def _of_ctdb(config: SourceConfig) -> Iterator[IniFile]:
    """Its ctdb.conf, or the older file of shell variables."""
    return (read_ini(one) for one in config.service_files if re.search(r"^\s*(\[cluster\]|CTDB_NODES=|CTDB_RECOVERY_LOCK=|"
                                                               r"CTDB_PUBLIC_ADDRESSES=)", one.source.text, re.M))


def _is_in(address: str, network: str) -> bool:
    try:
        return ipaddress.ip_address(address) in ipaddress.ip_network(network, strict=False)
    except ValueError:
        return False


def _is_ctdb(type_: str) -> bool:
    return type_.lower().removesuffix(".service") in ("ctdb", "ctdbd")


@rule("samba-not-clustered", "smb.conf(5), clustering; Samba wiki, CTDB and Clustered Samba", SHOWN_BY_POWER_LOSS)
def not_clustered(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Samba on all nodes that do not know of each other's locks, or one that waits for a CTDB that is not there."""
    resources = config.cib.resources if config.cib else []
    agents = [one for one in resources if _is_ctdb(one.type)]
    # the agent writes the word itself, where it has CTDB start Samba
    writes = any(is_true(one.parameters, "ctdb_manages_samba", False) and one.kind == "ocf" for one in agents)
    shares = bool(agents) or any(_of_ctdb(config))
    for one in _of_samba(config):
        value, place = one.options.get(("global", "clustering"), ("no", one.sections["global"]))
        is_on = value.lower() in ("yes", "true", "1", "on")
        if shares and not is_on and not writes:
            yield diagnostic_at(place, message="clustering is off, and the nodes share their files by CTDB: each Samba knows its own "
                                 "locks and users only: two clients write to one file")
        elif is_on and not shares and resources and any(re.search(r"smb|samba", part.type) for part in resources):
            yield diagnostic_at(place, message="clustering is on, and nobody runs CTDB: smbd does not start without it")


@rule("samba-shut-in", "smb.conf(5): interfaces, bind interfaces only", SHOWN_BY_POWER_LOSS)
def shut_in(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Samba that listens on the addresses of one node, and not on the one that moves."""
    there = floating_addresses(config)
    for one in _of_samba(config) if there else ():
        told, place = one.options.get(("global", "interfaces"), ("", ""))
        only, _ = one.options.get(("global", "bind interfaces only"), ("no", ""))
        entries = re.split(r"[,\s]+", told)
        if only.lower() not in ("yes", "true", "1") or not all(re.match(r"lo$|\d+\.", its) for its in entries):
            continue  # the name of a card: all that is on it
        own = {its.partition("/")[0] for its in entries} & node_addresses(config)
        if own or not any(_is_in(address, its) for address in there for its in entries):
            yield diagnostic_at(place, message=f"Samba listens on {told} alone, and not on {', '.join(sorted(there))}, which moves: "
                                 "after a failover nobody reaches it")


@cib_rule("samba-started-twice", "ocf_heartbeat_CTDB(7): ctdb_manages_samba", SHOWN_BY_MOVE)
def started_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Samba is started by CTDB, and by the cluster: who stops one stops the other."""
    units = [one for one in config.cib.resources if re.fullmatch(r"smbd?|samba|nmbd?", one.type.removesuffix(
        ".service")) and one.kind != "ocf"]
    told = [one.parameters["ctdb_manages_samba"][1] for one in config.cib.resources
            if one.type == "CTDB" and is_true(one.parameters, "ctdb_manages_samba", False)]
    told += [place for one in _of_ctdb(config) for (_, word), (value, place) in one.options.items()
             if word == "ctdb_manages_samba" and value.lower() in ("yes", "true", "1")]
    if units and told:
        yield diagnostic_at(*told, *(one.location for one in units),
                 message=f"CTDB starts Samba, and so does {units[0].id}: where one of them stops it, it is dead for the "
                      "other")


@rule("ctdb-lock-missing", f"{_MAN}: recovery lock", SHOWN_BY_PARTITION)
def lock(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Without a lock that all nodes see, each half of a split goes on alone."""
    resources = config.cib.resources if config.cib else []
    if any(one.value("ctdb_recovery_lock") for one in resources):
        return  # the agent's holds
    shared = [one.value("directory") for one in resources if one.type == "Filesystem" and one.clone is not None
              and one.value("directory")]
    for one in _of_ctdb(config):
        told = [one.options[key] for key in (("cluster", "recovery lock"), ("cluster", "cluster lock"),
                                          ("", "ctdb_recovery_lock")) if key in one.options and one.options[key][0]]
        if not told:
            yield diagnostic_at(one.sections.get("cluster", one.file.source.at(1)),
                     message="CTDB has no recovery lock: when the nodes don't see each other, each half recovers alone, "
                          "and both write")
        for path, place in told[:1]:
            if path.startswith("/") and shared and not any(is_under(path, to) for to in shared):
                yield diagnostic_at(place, message=f"the recovery lock {path} is on no file system that all nodes have "
                                     f"({', '.join(shared)}): each holds its own, and all are the first")


@rule("ctdb-nodes", f"{_MAN}: nodes, the private address of each node, the same on all", SHOWN_BY_POWER_LOSS)
def nodes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that CTDB looks for at another address, or not at all."""
    own = node_addresses(config)
    for lines in _lists(config, _ADDRESS):
        seen: dict[str, str] = {}
        strange = [(text, place) for text, place in lines if text not in own]
        for text, place in lines:
            if (first := seen.setdefault(text, place)) != place:
                yield diagnostic_at(place, first, message=f"{text} is there twice: ctdbd does not start")
        if strange and len(strange) < len(lines):  # CTDB may have a network of its own
            yield diagnostic_at(*(place for _, place in strange), message=f"{' '.join(text for text, _ in strange)} is no address of "
                     "a node: ctdbd does not find itself there, and does not start")
        elif own and not strange and len(seen) == len(lines) < len(config.members):
            yield diagnostic_at(lines[-1][1], message=f"{len(lines)} nodes, and the cluster has {len(config.members)}: CTDB does "
                                        "not start on who is not listed")


@rule("ctdb-addresses", f"{_MAN}: public addresses are on no card before CTDB brings them", SHOWN_BY_POWER_LOSS)
def public(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Addresses for clients that a node has itself, that the cluster moves too, or that are in no network of theirs."""
    own, moved = node_addresses(config), floating_addresses(config)
    for lines in _lists(config, _PUBLIC):
        told = [(*_PUBLIC.fullmatch(text).groups(), place) for text, place in lines]
        told = [one for one in told if is_address(one[0]) and int(one[1]) <= 32]
        seen: dict[str, str] = {}
        cards: dict[str, list[tuple[str, str, str]]] = {}
        for address, bits, card, place in told:
            if (first := seen.setdefault(address, place)) != place:
                yield diagnostic_at(place, first, message=f"{address} is there twice: an address for clients less than it seems")
            elif address in own or address in moved:
                whose = "a node's own address" if address in own else "moved by the cluster, too"
                yield diagnostic_at(place, message=f"{address} is {whose}: two nodes answer for it, and CTDB takes it off the card")
            network = str(ipaddress.IPv4Network(f"{address}/{bits}", strict=False))
            cards.setdefault(card or "", []).append((address, network, place))
        for card, there in cards.items():
            networks = [network for _, network, _ in there]
            known = {network for network in networks if any(
                ipaddress.IPv4Address(one) in ipaddress.IPv4Network(network) for one in own
                if _ADDRESS.fullmatch(one) and is_address(one))}
            for address, network, place in there:
                if networks.count(network) == 1 and len(set(networks)) == 2 and (known or len(there) > 2) \
                        and network not in known:
                    yield diagnostic_at(place, message=f"{address} is in {network}, and the others of {card or 'the card'} in "
                                         f"{' '.join(sorted(set(networks) - {network}))}: nobody reaches it there")


@rule("share-not-shared", "smb.conf(5), path; Samba wiki, CTDB and Clustered Samba", SHOWN_BY_POWER_LOSS)
def share(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A share that is on each node's own disk, where the cluster has one for it."""
    resources = config.cib.resources if config.cib else []
    mounts = [one.value("directory").rstrip("/") for one in resources if one.type == "Filesystem"
              and len(one.value("directory")) > 1]
    for one in _of_samba(config) if mounts else ():
        for (section, word), (path, place) in one.options.items():
            if word in ("path", "directory") and section != "global" and path.startswith("/") and not any(
                    f"{path}/".startswith(f"{mount}/") for mount in mounts) and not _ITS_OWN.match(path):
                yield diagnostic_at(place, message=f"[{section}]: {path} is on no file system of the cluster ({', '.join(mounts)}): "
                                     "after a failover clients find another folder, or none")
