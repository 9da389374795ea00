"""Rules for clustered Samba: smb.conf, and the configuration, nodes and public addresses of CTDB."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.names import is_address
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_MOVE,
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.line_files import IniFile, read_ini
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model import booleans

_MANUAL = "ctdb(7), ctdb.conf(5)"
#: Paths that hold no shared data: system directories, and paths with Samba variables.
_LOCAL_PATH = re.compile(r"/(?:var/(?:lib|spool|tmp|cache)|usr|tmp|etc)(?:/|$)|.*%")
_ADDRESS = re.compile(r"\d{1,3}(?:\.\d{1,3}){3}")
#: A line of CTDB's public_addresses: ADDRESS/PREFIX_LENGTH [INTERFACE].
_PUBLIC_ADDRESS = re.compile(r"(\d{1,3}(?:\.\d{1,3}){3})/(\d{1,2})(?:\s+(\S+))?")


def _content_lines(file: InputFile) -> list[tuple[str, str]]:
    """Return (text, location) of each line that is not blank or a comment. CTDB disables a node with ``#``."""
    return [
        (text, file.source.at(number))
        for number, line in enumerate(file.source.text.splitlines(), 1)
        if (text := line.partition("#")[0].strip())
    ]


def _address_lists(config: SourceConfig, pattern: re.Pattern[str]) -> Iterator[list[tuple[str, str]]]:
    """Yield the lines of each file in which all lines match ``pattern``."""
    for file in config.service_files:
        lines = _content_lines(file)
        if len(lines) > 1 and all(pattern.fullmatch(text) for text, _ in lines):
            yield lines


def _smb_confs(config: SourceConfig) -> Iterator[IniFile]:
    return (
        read_ini(file) for file in config.service_files if re.search(r"^\s*\[global\]", file.source.text, re.MULTILINE)
    )


def _ctdb_confs(config: SourceConfig) -> Iterator[IniFile]:
    """Return the ctdb.conf files, and the older CTDB files of shell variables."""
    return (
        read_ini(file)
        for file in config.service_files
        if re.search(
            r"^\s*(\[cluster\]|CTDB_NODES=|CTDB_RECOVERY_LOCK=|"
            r"CTDB_PUBLIC_ADDRESSES=)",
            file.source.text,
            re.M,
        )
    )


def _is_in_network(address: str, network: str) -> bool:
    try:
        return ipaddress.ip_address(address) in ipaddress.ip_network(network, strict=False)
    except ValueError:
        return False


def _is_ctdb(agent: str) -> bool:
    return agent.lower().removesuffix(".service") in ("ctdb", "ctdbd")


@rule("samba-not-clustered", "smb.conf(5), clustering; Samba wiki, CTDB and Clustered Samba", SHOWN_BY_POWER_LOSS)
def samba_not_clustered(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """smb.conf has clustering off although CTDB runs, or on although it does not."""
    resources = config.cib.resources if config.cib else []
    agents = [resource for resource in resources if _is_ctdb(resource.type)]
    # The CTDB agent turns clustering on by itself when CTDB manages Samba.
    agent_enables_it = any(
        is_true(agent.parameters, "ctdb_manages_samba", False) and agent.kind == "ocf" for agent in agents
    )
    uses_ctdb = bool(agents) or any(_ctdb_confs(config))
    for smb_conf in _smb_confs(config):
        value, location = smb_conf.options.get(("global", "clustering"), ("no", smb_conf.sections["global"]))
        is_on = booleans.SAMBA.is_true(value)
        if uses_ctdb and not is_on and not agent_enables_it:
            yield diagnostic_at(
                location,
                message=(
                    "clustering is off, but the nodes use CTDB: each Samba knows only its own locks and users, so "
                    "two clients can write to one file"
                ),
            )
        elif is_on and not uses_ctdb and any(re.search(r"smb|samba", resource.type) for resource in resources):
            yield diagnostic_at(
                location, message="clustering is on, but no resource runs CTDB: smbd does not start without it"
            )


@rule("samba-not-listening-on-vip", "smb.conf(5): interfaces, bind interfaces only", SHOWN_BY_POWER_LOSS)
def check_samba_interfaces(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Samba binds only to interfaces that do not include the VIP."""
    vips = floating_addresses(config)
    for smb_conf in _smb_confs(config) if vips else ():
        interfaces, location = smb_conf.options.get(("global", "interfaces"), ("", ""))
        bind_only, _ = smb_conf.options.get(("global", "bind interfaces only"), ("no", ""))
        entries = re.split(r"[,\s]+", interfaces)
        if not booleans.SAMBA.is_true(bind_only) or not all(re.match(r"lo$|\d+\.", entry) for entry in entries):
            continue  # an interface name includes all addresses on that interface
        fixed_addresses = {entry.partition("/")[0] for entry in entries} & node_addresses(config)
        if fixed_addresses or not any(_is_in_network(address, entry) for address in vips for entry in entries):
            yield diagnostic_at(
                location,
                message=(
                    f"Samba listens only on {interfaces}, not on the VIP {', '.join(sorted(vips))}: clients cannot "
                    "reach it after a failover"
                ),
            )


@cib_rule("samba-started-twice", "ocf_heartbeat_CTDB(7): ctdb_manages_samba", SHOWN_BY_MOVE)
def samba_started_twice(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Both CTDB and a cluster resource start Samba."""
    samba_resources = [
        resource
        for resource in config.cib.resources
        if re.fullmatch(r"smbd?|samba|nmbd?", resource.type.removesuffix(".service")) and resource.kind != "ocf"
    ]
    locations = [
        resource.parameters["ctdb_manages_samba"][1]
        for resource in config.cib.resources
        if resource.type == "CTDB" and is_true(resource.parameters, "ctdb_manages_samba", False)
    ]
    locations += [
        location
        for ctdb_conf in _ctdb_confs(config)
        for (_, key), (value, location) in ctdb_conf.options.items()
        if key == "ctdb_manages_samba" and booleans.CTDB_VARIABLES.is_true(value)
    ]
    if samba_resources and locations:
        yield diagnostic_at(
            *locations,
            *(resource.location for resource in samba_resources),
            message=f"both CTDB and {samba_resources[0].id} start Samba: "
            "when one of them stops it, the other sees a failure",
        )


@rule("ctdb-lock-missing", f"{_MANUAL}: recovery lock", SHOWN_BY_PARTITION)
def ctdb_lock_missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """CTDB has no recovery lock on shared storage, so both sides of a partition keep serving."""
    resources = config.cib.resources if config.cib else []
    if any(resource.value("ctdb_recovery_lock") for resource in resources):
        return  # the agent's parameter takes precedence
    shared = [
        resource.value("directory")
        for resource in resources
        if resource.type == "Filesystem" and resource.clone is not None and resource.value("directory")
    ]
    for ctdb_conf in _ctdb_confs(config):
        locks = [
            ctdb_conf.options[key]
            for key in (("cluster", "recovery lock"), ("cluster", "cluster lock"), ("", "ctdb_recovery_lock"))
            if key in ctdb_conf.options and ctdb_conf.options[key][0]
        ]
        if not locks:
            yield diagnostic_at(
                ctdb_conf.sections.get("cluster", ctdb_conf.file.source.at(1)),
                message=(
                    "CTDB has no recovery lock: in a network partition each side recovers on its own, and both write"
                ),
            )
        for path, location in locks[:1]:
            if path.startswith("/") and shared and not any(is_under(path, directory) for directory in shared):
                yield diagnostic_at(
                    location,
                    message=(
                        f"the recovery lock {path} is not on a file system that all nodes share "
                        f"({', '.join(shared)}): each node takes its own lock and acts as the recovery master"
                    ),
                )


@rule("ctdb-nodes", f"{_MANUAL}: nodes, the private address of each node, the same on all", SHOWN_BY_POWER_LOSS)
def ctdb_nodes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """CTDB's nodes file repeats an address, lists a wrong one, or omits a node."""
    fixed_addresses = node_addresses(config)
    for lines in _address_lists(config, _ADDRESS):
        seen: dict[str, str] = {}
        unknown = [(text, location) for text, location in lines if text not in fixed_addresses]
        for text, location in lines:
            if (first := seen.setdefault(text, location)) != location:
                yield diagnostic_at(location, first, message=f"{text} is listed twice: ctdbd does not start")
        if unknown and len(unknown) < len(lines):  # if none is known, CTDB may have its own network
            yield diagnostic_at(
                *(location for _, location in unknown),
                message=(
                    f"{' '.join(text for text, _ in unknown)} is not the address of a node: ctdbd does not find its "
                    "own address and does not start"
                ),
            )
        elif fixed_addresses and not unknown and len(seen) == len(lines) < len(config.members):
            yield diagnostic_at(
                lines[-1][1],
                message=(
                    f"{len(lines)} nodes are listed, but the cluster has {len(config.members)}: CTDB does not start "
                    "on an unlisted node"
                ),
            )


@rule("ctdb-addresses", f"{_MANUAL}: only CTDB may assign a public address to an interface", SHOWN_BY_POWER_LOSS)
def ctdb_addresses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A CTDB public address is repeated, is already in use, or is in the wrong network."""
    fixed_addresses, vips = node_addresses(config), floating_addresses(config)
    for lines in _address_lists(config, _PUBLIC_ADDRESS):
        entries = [
            (*match.groups(), location) for text, location in lines if (match := _PUBLIC_ADDRESS.fullmatch(text))
        ]
        entries = [entry for entry in entries if is_address(entry[0]) and int(entry[1]) <= 32]
        seen: dict[str, str] = {}
        by_interface: dict[str, list[tuple[str, str, str]]] = {}
        for address, bits, interface, location in entries:
            if (first := seen.setdefault(address, location)) != location:
                yield diagnostic_at(
                    location,
                    first,
                    message=f"{address} is listed twice: there is one public address fewer than intended",
                )
            elif address in fixed_addresses or address in vips:
                description = (
                    "the fixed address of a node" if address in fixed_addresses else "also a VIP of the cluster"
                )
                yield diagnostic_at(
                    location,
                    message=(
                        f"{address} is {description}: two nodes answer for it, and CTDB removes it from the interface"
                    ),
                )
            network = str(ipaddress.IPv4Network(f"{address}/{bits}", strict=False))
            by_interface.setdefault(interface or "", []).append((address, network, location))
        for interface, interface_entries in by_interface.items():
            networks = [network for _, network, _ in interface_entries]
            node_networks = {
                network
                for network in networks
                if any(
                    ipaddress.IPv4Address(node_address) in ipaddress.IPv4Network(network)
                    for node_address in fixed_addresses
                    if _ADDRESS.fullmatch(node_address) and is_address(node_address)
                )
            }
            for address, network, location in interface_entries:
                is_outlier = networks.count(network) == 1 and len(set(networks)) == 2
                # Of only two addresses either may be wrong, unless one is in the nodes' network.
                can_tell_which = node_networks or len(interface_entries) > 2
                if is_outlier and can_tell_which and network not in node_networks:
                    yield diagnostic_at(
                        location,
                        message=(
                            f"{address} is in {network}, but the other addresses of {interface or 'the interface'} "
                            f"are in {' '.join(sorted(set(networks) - {network}))}: clients cannot reach it"
                        ),
                    )


@rule("samba-share-on-local-disk", "smb.conf(5), path; Samba wiki, CTDB and Clustered Samba", SHOWN_BY_POWER_LOSS)
def check_share_storage(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A Samba share is on the node's local disk, not on a file system of the cluster."""
    resources = config.cib.resources if config.cib else []
    mounts = [
        resource.value("directory").rstrip("/")
        for resource in resources
        if resource.type == "Filesystem" and len(resource.value("directory")) > 1
    ]
    for smb_conf in _smb_confs(config) if mounts else ():
        for (section, key), (path, location) in smb_conf.options.items():
            is_share_path = key in ("path", "directory") and section != "global" and path.startswith("/")
            is_on_cluster_storage = any(f"{path}/".startswith(f"{mount}/") for mount in mounts)
            if is_share_path and not is_on_cluster_storage and not _LOCAL_PATH.match(path):
                yield diagnostic_at(
                    location,
                    message=(
                        f"[{section}]: {path} is not on a file system of the cluster ({', '.join(mounts)}): after a "
                        "failover clients see a different directory, or none"
                    ),
                )
