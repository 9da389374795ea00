"""Rules for DRBD resources: fencing, hosts, names, protocol and dual-primary mode."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import Primitive, short_name
from fenceline.config.formats.drbd import device_paths
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    SHOWN_BY_REPLICATION_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.lint.heartbeat.haresources import misspelled_nodes
from fenceline.config.lint.mounts import haresources_tokens, mounted_devices
from fenceline.config.lint.pacemaker.fencing.devices import has_fencing
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans


def _uses_drbd(config: SourceConfig) -> bool:
    # DRBD 9 promotes a resource automatically when its device is mounted.
    by_pacemaker = any(
        resource.type == "drbd" or resource.value("device").startswith("/dev/drbd") for resource in config.resources
    )
    by_heartbeat = any(token.startswith("drbddisk::") for _, token in haresources_tokens(config))
    by_cman = config.cluster_conf is not None and any(
        element.tag == "drbd" for element in config.cluster_conf[1].walk()
    )
    return by_pacemaker or by_heartbeat or by_cman


@rule(
    "drbd-not-fenced",
    "drbd.conf(5), fencing and fence-peer; DRBD user's guide, Using resource-level fencing",
    SHOWN_BY_REPLICATION_LOSS,
)
def check_resource_fencing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A DRBD resource has neither resource-level fencing nor quorum, so an outdated peer can be promoted."""
    if not _uses_drbd(config):
        return
    for resource in drbd_resources(config):
        if resource.is_stacked:
            continue  # failover to a third site is manual
        policy = resource.value(("disk", "net"), "fencing")
        handlers = resource.all(("handlers",), "fence-peer", "outdate-peer")
        has_policy = policy not in ("", "dont-care")
        has_quorum = resource.value(("options",), "quorum") not in ("", "off", "1")  # A quorum of 1 is always met.
        if (handlers and has_policy) or has_quorum:
            continue
        culprits = [(file, section) for file, common in resource.common for section in common.all("handlers")][:1]
        quorum = resource.all(("options",), "quorum")[-1:]
        relevant_section = "net" if handlers else "handlers"
        culprits += sorted(
            ((resource.file, section) for section in resource.block.all("handlers", "net")),
            key=lambda pair: pair[1].name != relevant_section,
        )[:1] or [(resource.file, resource.block)]
        missing = " and ".join(
            problem
            for problem, is_present in (
                ("no fence-peer handler", handlers),
                ("no fencing policy (dont-care)", has_policy),
            )
            if not is_present
        )
        yield diagnostic_at(
            *(file.at(section) for file, section in (*quorum, *culprits)),
            message=(
                f"{resource.block.value}: {f'quorum is {quorum[0][1].value}, ' if quorum else ''}{missing}: when "
                "replication is interrupted, the peer is not marked as outdated and may be promoted. Acknowledged "
                "writes are then lost, and the replicas diverge"
            ),
            # With node fencing, the replication link and then the primary must fail.
        ).as_warning_if(config.cib is not None and has_fencing(config.cib))


@rule("dopd-missing", "DRBD user's guide 8.3, Using dopd: respawn and apiauth in ha.cf", SHOWN_BY_REPLICATION_LOSS)
def check_dopd(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD's fence-peer handler needs dopd, which is not started."""
    handlers = list(
        dict.fromkeys(
            file.at(handler)
            for resource in drbd_resources(config)
            for file, handler in resource.all(("handlers",), "fence-peer", "outdate-peer")
            if "drbd-peer-outdater" in handler.value
        )
    )
    ha_cf_files = [input_file for input_file in config.files if input_file.kind == "ha.cf"]
    if handlers and not any(
        re.search(r"^\s*respawn\s.*\bdopd\b", input_file.source.text, re.MULTILINE) for input_file in ha_cf_files
    ):
        problem = (
            "but no ha.cf starts it (respawn)"
            if ha_cf_files
            else "which is part of Heartbeat, and this cluster does not use Heartbeat"
        )
        yield diagnostic_at(
            *handlers, message=f"drbd-peer-outdater needs dopd, {problem}: the peer is never marked as outdated"
        )


@rule("drbd-hosts", "drbd.conf(5): on HOST, as uname -n says; address", SHOWN_BY_POWER_LOSS)
def check_hosts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The ``on`` sections of a DRBD resource have a wrong host name or an unusable address."""
    members = {short_name(name) for name in config.members}
    if not _uses_drbd(config):
        return
    for resource in drbd_resources(config):
        sections = [section for section in resource.block.all("on") if section.body is not None]
        names = {short_name(name) for section in sections for name in section.words[1:]}
        has_one_section_per_node = len(members) == len(sections) > 1
        covers_only_some_nodes = names & members and members - names
        if has_one_section_per_node and covers_only_some_nodes and not misspelled_nodes(config):
            culprit = next((section for section in sections if short_name(section.value) not in members), sections[-1])
            problem = "is listed twice" if short_name(culprit.value) in members else "is not a cluster node"
            yield diagnostic_at(
                resource.file.at(culprit),
                message=(
                    f"{resource.block.value}: {culprit.value} {problem}, and {' '.join(members - names)} has no "
                    "section: DRBD does not start on that node"
                ),
            )
        heartbeat_names = {name for name in config.members if config.ha_cf}
        for section in sections:
            if heartbeat_names and section.value not in heartbeat_names and short_name(section.value) in members:
                yield diagnostic_at(
                    resource.file.at(section),
                    message=(
                        f"{resource.block.value}: DRBD compares {section.value} with the output of uname -n, but "
                        f"Heartbeat's node names are {' '.join(sorted(heartbeat_names))}: DRBD does not start on "
                        "that node"
                    ),
                )
        addresses = [address for section in sections if (address := section.last("address"))]
        loopback = [address for address in addresses if address.words[-1].startswith("127.")]
        if len(loopback) < len(addresses):  # if all are loopback addresses, a tunnel connects them
            yield from (
                diagnostic_at(
                    resource.file.at(address),
                    message=(
                        f"{resource.block.value}: {address.words[-1]} is a loopback address: the nodes never connect"
                    ),
                )
                for address in loopback
            )
        seen: dict[str, Directive] = {}
        for section in sections:
            address = section.last("address")
            if address is None:
                continue
            first = seen.setdefault(" ".join(address.words), address)
            if first is not address:
                yield diagnostic_at(
                    resource.file.at(address),
                    resource.file.at(first),
                    message=(
                        f"{resource.block.value}: both nodes have the address {address.words[-1]}: they never connect"
                    ),
                )


@rule("drbd-undefined-resource", "drbd.conf(5): resource, device", SHOWN_BY_POWER_LOSS)
def check_undefined_resources(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster uses a DRBD resource or device that the DRBD configuration does not define.

    The input may lack some DRBD files, so an unknown name is reported only if a defined resource is unused.
    """
    blocks = [drbd.block for drbd in drbd_resources(config)]
    references = [
        resource.parameters["drbd_resource"]
        for resource in config.resources
        if resource.type == "drbd" and "drbd_resource" in resource.parameters
    ]
    references += [
        (token.partition("::")[2], location)
        for location, token in haresources_tokens(config)
        if token.startswith("drbddisk::")
    ]
    known, used = {block.words[1] for block in blocks}, {name for name, _ in references}
    if known - used:
        for name in sorted(used - known):
            yield diagnostic_at(
                *(location for referenced, location in references if referenced == name),
                message=f"there is no DRBD resource {name} (defined but unused: {', '.join(sorted(known - used))})",
            )
    devices = {device for block in blocks for device in device_paths(block)}
    if blocks and used <= known:
        for device in dict.fromkeys(mounted for mounted, _, _ in mounted_devices(config)):
            if re.match(r"/dev/drbd(\d|_|/by-res/)", device) and device not in devices:
                yield diagnostic_at(
                    *(location for mounted, _, location in mounted_devices(config) if mounted == device),
                    message=(
                        f"{device} is not the device of any DRBD resource ({', '.join(sorted(known))}): it cannot be "
                        "mounted"
                    ),
                )


@rule(
    "drbd-not-unfenced",
    "DRBD user's guide, Using resource-level fencing: after-resync-target, unfence-peer",
    SHOWN_BY_REJOIN,
)
def check_unfence_handler(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """crm-fence-peer has no matching unfence handler, so its ban stays after the peer has resynchronized."""
    names_by_location: dict[str, list[str]] = {}
    for resource in drbd_resources(config):
        handlers = [
            handler for handler in resource.all(("handlers",), "fence-peer") if "crm-fence-peer" in handler[1].value
        ]
        unfence_handlers = resource.all(("handlers",), "unfence-peer", "after-resync-target")
        if handlers and not any("unfence" in handler.value for _, handler in unfence_handlers):
            file, directive = handlers[-1]
            names_by_location.setdefault(file.at(directive), []).append(resource.block.value)
    for location, names in names_by_location.items():
        yield diagnostic_at(
            location,
            message=(
                f"{', '.join(names)}: crm-fence-peer bans the peer, but no crm-unfence-peer handler (unfence-peer, "
                "after-resync-target) lifts the ban: the next failover fails"
            ),
        )


@rule("drbd-protocol", "drbd.conf(5), protocol", SHOWN_BY_REPLICATION_LOSS)
def check_protocol(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD uses protocol A or B, which acknowledges a write before it is on the peer's disk."""
    names_by_location: dict[str, list[str]] = {}
    for resource in drbd_resources(config):
        protocols = resource.all(("", "net"), "protocol")
        if not protocols or resource.is_stacked:  # A third site is far away, and failover to it is manual.
            continue
        file, directive = protocols[-1]
        if directive.value.upper() in ("A", "B"):
            names_by_location.setdefault(file.at(directive), []).append(resource.block.value)
    for location, names in names_by_location.items():
        yield diagnostic_at(
            location,
            message=f"{', '.join(names)}: with this protocol a write is acknowledged before it is on the "
            "peer's disk: a failover may lose it",
        )


def _promotes_two(primitive: Primitive) -> bool:
    limits = (primitive.meta.get(name, ("1", ""))[0] for name in ("promoted-max", "master-max"))
    return primitive.agent == "ocf:linbit:drbd" and any(limit != "1" for limit in limits)


@rule("drbd-two-primaries", "drbd.conf(5), allow-two-primaries", SHOWN_BY_REPLICATION_LOSS)
def check_two_primaries(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """allow-two-primaries is on without a cluster file system or live migration that needs it."""
    mounted = {device: fstype for device, fstype, _ in mounted_devices(config)}
    for resource in drbd_resources(config):
        settings = resource.all(("net",), "allow-two-primaries")
        if not settings:
            continue
        file, directive = settings[-1]
        if booleans.DRBD.is_false(directive.value):
            continue
        fstypes = {mounted[device] for device in device_paths(resource.block) if device in mounted}
        primitives = config.cib.resources if config.cib else []
        if (
            not fstypes
            and any(primitive.agent == "ocf:linbit:drbd" for primitive in primitives)
            and not any(primitive.type in ("VirtualDomain", "Xen", "controld") for primitive in primitives)
        ):
            yield diagnostic_at(
                file.at(directive),
                message=(
                    f"allow-two-primaries is on, but nothing on {resource.block.value} needs it (a cluster file "
                    "system or live migration): two nodes may write to it"
                ),
            )
        if fstypes and not fstypes & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(
                file.at(directive),
                message=(
                    f"allow-two-primaries is on, but {resource.block.value} holds "
                    f"{', '.join(sorted(fstypes)) or 'a file system'}, which is not a cluster file system: two nodes "
                    "may mount it"
                ),
            ).as_warning_if(config.cib is not None and not any(map(_promotes_two, primitives)))
