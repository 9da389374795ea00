"""Rules for DRBD resources: devices, addresses and split-brain recovery."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.drbd import device_paths
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_REJOIN,
    SHOWN_BY_REPLICATION_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.source.source_config import SourceConfig

#: Values of after-sb-* and rr-conflict that automatically discard one side's writes.
_DISCARDING_POLICY = re.compile(
    r"discard-(younger-primary|older-primary|least-changes|node-\S+|local|remote)|violently(-as0p)?"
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
