"""Rules for DRBD resources: devices, addresses and split-brain recovery."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import short_name
from fenceline.config.formats.corosync import ring_addresses
from fenceline.config.formats.drbd import device_paths
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    SHOWN_BY_REPLICATION_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.drbd.resource_view import DrbdResource, drbd_resources
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.source.source_config import SourceConfig, nodes_of

#: Values of after-sb-* and rr-conflict that automatically discard one side's writes.
_DISCARDING_POLICY = re.compile(
    r"discard-(younger-primary|older-primary|least-changes|node-\S+|local|remote)|violently(-as0p)?"
)


def _per_host_values(block: Directive) -> Iterator[tuple[str, str, str, str, Directive]]:
    """Yield ``(keyword, host, volume, value, directive)`` for each address, device and disk of a resource.

    Each of these values must be unique on its host.
    """
    hosts = [on for on in block.all("on") if on.body is not None]
    for host in hosts:
        scopes = [host, *host.all("volume"), block, *block.all("volume")]
        for keyword in ("device", "disk"):
            for scope in scopes:
                for directive in scope.all(keyword):
                    if directive.body is None and directive.value and directive.words[-1] not in ("none", "/dev/null"):
                        value = re.sub(r"^/dev/drbd|minor\s+", "", directive.words[-1])
                        yield keyword, host.value, _volume_suffix(scope), value, directive
        for scope in scopes:
            for directive in scope.all("meta-disk"):
                if "internal" not in directive.words:
                    yield "meta-disk", host.value, _volume_suffix(scope), "".join(directive.words[1:]), directive
        for directive in host.all("address"):
            yield "address", host.value, "", directive.words[-1], directive


def _volume_suffix(block: Directive) -> str:
    """Return a suffix such as " volume 1" for a volume block. Return "" for volume 0 and for other blocks."""
    return f" volume {block.value}" if block.name == "volume" and block.value != "0" else ""


def _connection_hosts(connection: Directive) -> list[str]:
    """Return the hosts that ``connection`` joins, including those in its ``path`` sections."""
    return [
        short_name(end.words[1])
        for outer in (connection, *connection.all("path"))
        for end in outer.all("host")
        if len(end.words) > 1
    ]


def _defines(block: Directive, host: Directive, keyword: str) -> bool:
    """Return whether the resource ``block`` sets ``keyword`` for ``host``. A section of that name does not count."""
    scopes = (block, host, *block.all("volume"), *host.all("volume"))
    return any(directive.body is None for scope in scopes for directive in scope.all(keyword))


@rule(
    "drbd-invalid-device-or-address",
    "drbdadm(8): conflicting use of an address, a device or a disk",
    SHOWN_BY_POWER_LOSS,
)
def check_devices_and_addresses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A DRBD device, disk or address is missing, invalid, or used twice on one host."""
    seen: dict[tuple[str, str, str], tuple[str, str]] = {}
    conflicts: dict[str, tuple[str, str]] = {}
    for resource in drbd_resources(config):
        if resource.is_stacked:
            continue
        for keyword, host, volume, value, directive in _per_host_values(resource.block):
            label = resource.block.value + volume
            name, location = seen.setdefault((keyword, host, value), (label, resource.file.at(directive)))
            if name != label:
                conflicts.setdefault(
                    resource.file.at(directive),
                    (
                        location,
                        (
                            f"{name} and {label} have the same {keyword} on {host} ({directive.words[-1]}): drbdadm "
                            "rejects both"
                        ),
                    ),
                )
    for location, (first, text) in conflicts.items():
        yield diagnostic_at(location, first, message=text)
    for resource in drbd_resources(config):
        hosts = [] if resource.is_stacked else [on for on in resource.block.all("on") if on.body is not None]
        has_connections = any(map(_connection_hosts, resource.block.all("connection")))
        for keyword in ("device", "disk", *(() if has_connections else ("address",))):
            if missing := [host for host in hosts if not _defines(resource.block, host, keyword)]:
                yield diagnostic_at(
                    *(resource.file.at(host) for host in missing),
                    resource.file.at(resource.block),
                    message=(
                        f"{resource.block.value}: no {keyword} is set for "
                        f"{' and '.join(host.value for host in missing)}: drbdadm rejects the resource"
                    ),
                )
        for address in (directive for on in hosts for directive in on.all("address")):
            port = re.search(r":(\d+)$", address.words[-1])
            if port is None or not 0 < int(port[1]) < 65536:
                yield diagnostic_at(
                    resource.file.at(address),
                    message=(
                        f"{resource.block.value}: {address.value} has no port from 1 to 65535: drbdadm rejects the "
                        "resource"
                    ),
                )


@rule(
    "drbd-split-brain-discards-writes",
    "drbd.conf(5), after-sb-0pri, after-sb-1pri, after-sb-2pri, rr-conflict",
    SHOWN_BY_REPLICATION_LOSS,
)
def check_split_brain_policy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A split-brain recovery policy automatically discards one side's writes."""
    locations: dict[str, str] = {}
    for resource in drbd_resources(config):
        for file, directive in resource.all(("net",), "after-sb-0pri", "after-sb-1pri", "after-sb-2pri", "rr-conflict"):
            if _DISCARDING_POLICY.fullmatch(directive.value):
                locations.setdefault(file.at(directive), f"{directive.name} {directive.value}")
    for location, policy in locations.items():
        # Many guides recommend an automatic choice while neither node is primary.
        yield diagnostic_at(
            location,
            is_note=policy.startswith("after-sb-0pri"),
            message=f"{policy}: after a split brain, the writes of one side are discarded without confirmation",
        )


@rule("drbd-primary-at-boot", "drbd.conf(5), become-primary-on: not with a cluster manager", SHOWN_BY_REJOIN)
def check_become_primary_on(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """become-primary-on promotes a DRBD resource that the cluster also manages."""
    locations = dict.fromkeys(
        (file.at(directive), directive.value)
        for resource in drbd_resources(config)
        for file, directive in resource.all(("startup",), "become-primary-on")
    )
    clustered = config.cib is None or any(resource.type == "drbd" for resource in config.cib.resources)
    if not clustered:
        return
    for location, value in locations:
        yield diagnostic_at(
            location,
            message=(
                f"become-primary-on {value}: DRBD's init script promotes a resource that the cluster manages: a "
                "booting node may become primary next to the active node"
            ),
        )


@rule(
    "drbd-address-mismatch",
    "drbd.conf(5), address: it belongs to the host whose section contains it",
    SHOWN_BY_POWER_LOSS,
)
def check_host_addresses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD hosts have swapped addresses, or addresses in different networks."""
    nodes = nodes_of(config.corosync) if config.corosync else []
    owners = {
        address: short_name(name.value)
        for node in nodes
        if (name := node.last("name", "name:"))
        for address in ring_addresses(node).values()
    }
    links = {address: link for node in nodes for link, address in ring_addresses(node).items()}
    addresses_by_resource = [
        (resource, [(on, address) for on in resource.block.all("on") if (address := on.last("address"))])
        for resource in drbd_resources(config)
        if not resource.is_stacked
    ]
    yield from _inconsistent_addresses(
        [
            (resource, host_addresses)
            for resource, host_addresses in addresses_by_resource
            if len({_ip_address(address) for _, address in host_addresses}) == len(host_addresses)
            and not any(_ip_address(address) in owners for _, address in host_addresses)
        ]
    )
    for resource, host_addresses in addresses_by_resource:
        host_links = [links.get(_ip_address(address), "") for _, address in host_addresses]
        if all(host_links) and len(set(host_links)) > 1:
            # Blame the host that is alone in its network, or the later of two.
            outlier = min(reversed(range(len(host_links))), key=lambda index: host_links.count(host_links[index]))
            yield diagnostic_at(
                resource.file.at(host_addresses[outlier][1]),
                *(resource.file.at(address) for _, address in host_addresses),
                message=(
                    f"{resource.block.value}: {host_addresses[outlier][1].words[-1]} is in a different network from "
                    "the other node's address: the nodes may not connect, and the loss of either network "
                    "disconnects them"
                ),
            )
        wrong = [
            on.value
            for on, address in host_addresses
            if owners.get(_ip_address(address), short_name(on.value)) != short_name(on.value)
        ]
        if len(wrong) > 1:
            yield diagnostic_at(
                *(resource.file.at(address) for on, address in host_addresses if on.value in wrong),
                message=(
                    f"{resource.block.value}: {' and '.join(wrong)} have each other's addresses: they never connect"
                ),
            )


def _inconsistent_addresses(
    addresses_by_resource: list[tuple[DrbdResource, list[tuple[Directive, Directive]]]],
) -> Iterator[Diagnostic]:
    """Report resources that disagree about the nodes' addresses, for addresses not in Corosync's nodelist."""
    seen: dict[str, tuple[str, str]] = {}
    networks: dict[tuple[str, str], tuple[str, str]] = {}
    for resource, host_addresses in addresses_by_resource:
        wrong = []
        for (on, address), (_, other) in zip(host_addresses, reversed(host_addresses), strict=True):
            host, location = seen.setdefault(_ip_address(address), (short_name(on.value), resource.file.at(address)))
            # The network in which another resource connects this host to the same peer.
            first_network, first_location = networks.setdefault(
                (short_name(on.value), _ip_address(other)), (_network_prefix(address), resource.file.at(address))
            )
            belongs_to_other_host = host != short_name(on.value)
            if belongs_to_other_host or first_network == _network_prefix(other) != _network_prefix(address):
                wrong.append(
                    (resource.file.at(address), location if belongs_to_other_host else first_location, address)
                )
        if wrong:
            yield diagnostic_at(
                *(location for location, _, _ in wrong),
                *(location for _, location, _ in wrong),
                message=(
                    f"{resource.block.value}: {' and '.join(_ip_address(address) for _, _, address in wrong)}: "
                    "another resource uses a different address for the node: the hosts probably cannot connect"
                ),
            )


def _network_prefix(address: Directive) -> str:
    return _ip_address(address).rpartition(".")[0]


def _ip_address(address: Directive) -> str:
    """Return a DRBD ``address`` without its port."""
    return re.sub(r":\d+$", "", address.words[-1])


@rule(
    "drbd-backing-disk-used-directly",
    "DRBD user's guide: a file system is made and mounted on the DRBD device",
    SHOWN_BY_REPLICATION_LOSS,
)
def check_backing_disk_unused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The backing device of a DRBD resource is mounted or exported directly, which bypasses replication."""
    disks = {
        directive.words[-1]: resource.block.value
        for resource in drbd_resources(config)
        if not resource.is_stacked
        for outer in (resource.block, *resource.block.all("on", "volume"))
        for directive in outer.all("disk")
        if directive.body is None
    }
    lower_names = {
        block.value for resource in drbd_resources(config) for block in resource.block.all("stacked-on-top-of")
    }
    lower_devices = {
        device: resource.block.value
        for resource in drbd_resources(config)
        if resource.block.value in lower_names
        for device in device_paths(resource.block)
    }
    resources = config.cib.resources if config.cib else []
    logical_units = [
        (resource.value("path"), "", resource.location_of("path"))
        for resource in resources
        if resource.type == "iSCSILogicalUnit" and "path" in resource.parameters
    ]
    for device, _, location in (*mounted_devices(config), *logical_units):
        if device in lower_devices:
            yield diagnostic_at(
                location,
                message=(
                    f"{device} is used directly, but another DRBD resource is stacked on it "
                    f"({lower_devices[device]}): its writes are not replicated to the third site"
                ),
            )
        if device in disks:
            yield diagnostic_at(
                location,
                message=(
                    f"{device} is used directly, but is the backing disk of the DRBD resource {disks[device]}: its "
                    "writes are not replicated to the other node"
                ),
            )
