"""Rules for cluster resources that a node also starts or mounts by itself, outside the cluster's control."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig

#: The systemd units that start the same application as each agent.
_UNITS_BY_AGENT = {
    "apache": ("httpd", "apache2"),
    "mysql": ("mysql", "mysqld", "mariadb"),
    "mariadb": ("mariadb", "mysql"),
    "pgsql": ("postgresql",),
    "nfsserver": ("nfs-server", "nfs", "nfs-kernel-server"),
    "drbd": ("drbd",),
}
#: Captures systemctl's verb, if any, and the remaining arguments of a command that enables or disables a service.
_ENABLE_OR_DISABLE = re.compile(
    r"\b(?:systemctl\s+(?:--\S+\s+)*(enable|reenable|disable|mask)|update-rc\.d|chkconfig)\s+"
    r"([^;|&\n\"'#]+)"
)
_NETWORK_FILE = re.compile(r"ifcfg-|network/interfaces|interfaces\.d|netplan|\.network$|\.nmconnection$|rc\.local")
_DISABLE_ARGUMENTS = frozenset({"off", "disable", "mask", "remove", "--del"})


def _resources_by_unit(resources: Iterable[Primitive]) -> dict[str, str]:
    """Return the id of the resource that manages each systemd unit."""
    return {
        name: resource.id
        for resource in resources
        for name in (resource.type.removesuffix(".service"), *_UNITS_BY_AGENT.get(resource.type, ()))
    }


@cib_rule(
    "enabled-at-boot",
    "Pacemaker Explained: the system must not start a service that the cluster manages",
    SHOWN_BY_REJOIN,
)
def check_enabled_at_boot(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A script enables a unit at boot that the cluster manages as a resource."""
    units = _resources_by_unit(config.cib.resources)
    enabled_at: dict[str, str] = {}
    for source, number, line in numbered_lines(config.files):
        for match in _ENABLE_OR_DISABLE.finditer(line.partition("#")[0]):
            arguments = [match[1] or "", *match[2].split()]
            for name in (argument.removesuffix(".service") for argument in arguments[1:]):
                if name in units and _DISABLE_ARGUMENTS & set(arguments):
                    enabled_at.pop(name, None)
                elif name in units:
                    enabled_at[name] = source.at(number)
    for name, location in enabled_at.items():
        yield diagnostic_at(
            location,
            message=(
                f"{name} starts at boot on every node, but the cluster manages it ({units[name]}): it also runs "
                "where it must not"
            ),
        )


@rule("address-at-boot", "Pacemaker, keepalived: only the cluster may configure a floating address", SHOWN_BY_REJOIN)
def check_address_at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A floating address is also in a node's static network configuration."""
    floating = floating_addresses(config)
    for source, number, line in numbered_lines(
        file for file in config.service_files if _NETWORK_FILE.search(file.path_on_node or file.name)
    ):
        # An address line of ifcfg, interfaces, systemd-networkd, NetworkManager or netplan, or `ip address add`.
        match = re.match(
            r"\s*(?:(?:IPADDR|Address)\d*[=\s]+\"?([\d.]+)|addresses:|-\s|ip\s+a\w*\s+add\s)(.*)", line, re.IGNORECASE
        )
        # Addresses without a prefix length are gateways and name servers.
        configured = floating & {match[1], *re.findall(r"(?<![\d.])([\d.]+)/\d", match[2])} if match else set()
        if configured and not re.search(r"\blo\b", f"{line} {source.name}"):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{configured.pop()} is a floating address, but every node that boots with this file configures "
                    "it: two nodes hold it at once"
                ),
            )


@cib_rule("mounted-at-boot", "fstab(5): noauto; Pacemaker Explained", SHOWN_BY_REJOIN)
def check_mounted_at_boot(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """fstab mounts a file system at boot that the cluster mounts on only one node."""
    mounts = {
        candidate.value("directory").rstrip("/"): candidate
        for candidate in config.cib.resources
        if candidate.type == "Filesystem" and candidate.clone is None and len(candidate.value("directory")) > 1
    }
    for source, number, line in numbered_lines(config.files):
        if "fstab" not in f"{line} {source.name}" or line.lstrip().startswith("#"):
            continue
        # DEVICE MOUNT_POINT TYPE OPTIONS, in fstab itself or in a command that writes to it.
        match = re.search(r"(?:^|[\"'\s])[\w=/.:-]+\s+(/\S+)\s+[a-z]\w+\s+([\w=,.-]+)(?:\s+\d)?", line)
        resource = match and mounts.get(match[1].rstrip("/"))
        if match and resource and "noauto" not in match[2].split(","):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{match[1]} is mounted at boot on every node (fstab without noauto), but the cluster manages it "
                    f"({resource.id}): two nodes mount it at once"
                ),
            )
