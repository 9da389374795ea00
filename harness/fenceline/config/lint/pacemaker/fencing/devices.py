"""Rules for single fence devices: which nodes each one fences, and whether a fenced node is really off."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import IPMI_AGENTS, PDU_AGENTS, fence_targets, level_devices
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.lint.addresses import address_resources
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_HANG,
    SHOWN_BY_PARTITION,
    SHOWN_BY_REJOIN,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.lint.pacemaker.fencing.levels import level_targets
from fenceline.config.source.fence_devices import RESERVATION_AGENTS, single_member
from fenceline.config.source.source_config import CibConfig

#: Agents for a BMC, which controls only the machine that it is built into.
BMC_AGENTS = (
    *IPMI_AGENTS,
    "fence_redfish",
    "fence_ilo",
    "fence_ilo2",
    "fence_ilo_ssh",
    "fence_ilo3_ssh",
    "fence_ilo4_ssh",
    "fence_ilo5_ssh",
    "fence_drac",
    "fence_drac5",
    "fence_rsa",
    "fence_amt",
    "fence_amt_ws",
    "external/riloe",
    "external/drac5",
    "external/ibmrsa",
    "external/ibmrsa-telnet",
)


def is_pdu(agent: str) -> bool:
    """Return whether ``agent`` switches the outlets of a power distribution unit."""
    return (
        agent in PDU_AGENTS
        or re.match(
            r"fence_(apc|eaton|wti|raritan|ipdu|emerson|tripplite|powerman|cyberpower|lpar_pdu)|external/(rackpdu|ippower)|"
            r"apcmaster",
            agent,
        )
        is not None
    )


def has_fencing(cib: Cib) -> bool:
    """Return whether fencing is enabled and at least one device exists."""
    return cib.is_on("stonith-enabled", True) and bool(cib.devices)


def _endpoint(device: Primitive) -> tuple[str, str, str]:
    """Return the host, port and plug that a device connects to."""
    host = next(
        (value for parameter in ("ip", "ipaddr", "ilo_hostname", "ip_address") if (value := device.value(parameter))),
        "",
    )
    return host, device.value("ipport"), device.value("port") or device.value("plug")


def _is_asked_for_targets(device: Primitive) -> bool:
    """Return whether Pacemaker sends status queries to a device without a host list, to learn which nodes it fences."""
    return not device.type.startswith("external/") and device.value("pcmk_host_check") != "none"


@cib_rule("bmc-target-mismatch", "fence_ipmilan(8): ip; a BMC controls only its own machine", SHOWN_BY_HANG)
def check_bmc_targets(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A BMC is used for several nodes, names no target, or has a node's own address."""
    cib = config.cib
    members = {name.split(".")[0] for name in config.members}
    seen: dict[tuple[str, str, str], Primitive] = {}
    link_addresses = {
        directive.value
        for node in config.corosync_nodes
        for directive in node.body or ()
        if directive.name.startswith("ring")
    }
    if not has_fencing(cib):
        return
    for device in cib.devices:
        if device.type not in BMC_AGENTS or not _endpoint(device)[0]:
            continue
        targets = [host for host in fence_targets(device) if host.split(".")[0] in members]
        if _endpoint(device)[0] in link_addresses:
            yield diagnostic_at(
                next(device.location_of(parameter) for parameter in ("ip", "ipaddr") if parameter in device.parameters),
                message=(
                    f"{device.id} ({device.type}) connects to {_endpoint(device)[0]}, a node's own address: a BMC "
                    "has a separate address, and a lost node does not answer at this one"
                ),
            )
        if len(targets) > 1:
            yield diagnostic_at(
                device.location_of("pcmk_host_list"),
                device.location,
                message=(
                    f"{device.id} ({device.type}) has one address, but is meant to fence {' and '.join(targets)}: a "
                    "BMC always powers off its own machine, whichever node is the target"
                ),
            )
        elif not fence_targets(device) and len(members) > 1 and _is_asked_for_targets(device):
            yield diagnostic_at(
                device.location,
                message=(
                    f"{device.id} ({device.type}) does not name its target (pcmk_host_list): it answers every status "
                    "query with the power state of its own machine, so Pacemaker uses it for all nodes"
                ),
            )
        first = seen.setdefault(_endpoint(device), device)
        if first is not device and targets and set(targets) != set(fence_targets(first)):
            yield diagnostic_at(
                *(
                    duplicate.parameters.get("ip", duplicate.parameters.get("ipaddr", ("", duplicate.location)))[1]
                    for duplicate in (device, first)
                ),
                message=(
                    f"{device.id} and {first.id} have the same address: fencing one of "
                    f"{' and '.join(targets + fence_targets(first))} powers off the other"
                ),
            )


@cib_rule(
    "redundant-power-not-fenced",
    "Pacemaker Explained, Fencing topology: all devices of a level must succeed",
    SHOWN_BY_HANG,
)
def check_redundant_power(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node has redundant power supplies, but no fencing level switches all of them off."""
    cib = config.cib
    if not has_fencing(cib):
        return
    pdus = {device.id: device for device in cib.devices if is_pdu(device.type)}
    levels: dict[str, list[tuple[str, set[str]]]] = {}
    for level in (level for block in cib.root.all("fencing-topology") for level in block.all("fencing-level")):
        names = set(level_devices(level))
        for target in level_targets(cib, config.members, level)[1]:
            levels.setdefault(target, []).append((cib.at(level), names))
    for name in config.members:
        supply_ids = {
            pdu.id for pdu in pdus.values() if name.split(".")[0] in {host.split(".")[0] for host in fence_targets(pdu)}
        }
        if len({_endpoint(pdus[device_id])[0] for device_id in supply_ids}) < 2:
            continue
        node_levels = [(location, names & supply_ids) for location, names in levels.get(name, []) if names & supply_ids]
        if any(names == supply_ids for _, names in node_levels):
            continue
        if node_levels or name not in levels:
            yield diagnostic_at(
                *(
                    [location for location, _ in node_levels]
                    or [pdus[device_id].location for device_id in sorted(supply_ids)]
                ),
                message=(
                    f"{name} has {len(supply_ids)} power supplies ({', '.join(sorted(supply_ids))}), but no fencing "
                    "level includes all of them: one supply stays on, so a node that counts as fenced keeps running"
                ),
            )


@cib_rule("startup-fencing", "Pacemaker Explained, cluster options: startup-fencing", SHOWN_BY_PARTITION)
def check_startup_options(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """startup-fencing or enable-startup-probes is off."""
    option = config.option("startup-fencing")
    if (
        option is not None
        and not config.cib.is_on("startup-fencing", True)
        and config.cib.is_on("stonith-enabled", True)
    ):
        yield diagnostic_at(
            option.location,
            message=(
                "startup-fencing is off: at startup an unseen node is assumed to be down, and its services are "
                "started although they may still run there"
            ),
        )
    if config.cib.is_on("enable-startup-probes", True) is False:
        yield diagnostic_at(
            config.option_location("enable-startup-probes"),
            message=(
                "enable-startup-probes is off: resources that already run on a joining node are not detected, and "
                "are started a second time elsewhere"
            ),
        )


@cib_rule("fence-method-cycle", "fence_ipmilan(8): method", SHOWN_BY_HANG)
def check_power_cycle(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device uses method=cycle, which reports success without confirming that the node is off."""
    if not has_fencing(config.cib):
        return
    for device in config.cib.devices:
        if device.value("method").lower() == "cycle":
            yield diagnostic_at(
                device.location_of("method"),
                message=(
                    f"{device.id}: method=cycle: the agent reports success without confirming that the node was ever "
                    "off"
                ),
            )


@cib_rule("unfencing-missing", "fence_scsi(8), fence_mpath(8): provides=unfencing", SHOWN_BY_REJOIN)
def check_unfencing(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A SCSI reservation device lacks provides=unfencing, so a fenced node never regains the disk.

    The rule skips pcs scripts, because pcs sets the attribute when it creates the device.
    """
    cib = config.cib
    is_script = any(file.kind == "pcs" for file in config.files)
    if not has_fencing(cib) or is_script:
        return
    for device in cib.devices:
        if device.type in RESERVATION_AGENTS and device.meta.get("provides", ("", ""))[0] != "unfencing":
            yield diagnostic_at(
                device.location,
                message=(
                    f"{device.id} ({device.type}) has no provides=unfencing: nodes do not register their keys at "
                    "boot, so a fenced node never regains access to the disk"
                ),
            )


def _naming_scheme(disk: str) -> tuple[str, str]:
    """Return the directory and name prefix of a disk path. Disks that are named by the same scheme share both."""
    folder, _, name = disk.rpartition("/")
    return folder, name.partition("-")[0]


@cib_rule("disk-not-fenced", "fence_scsi(8), fence_mpath(8): devices", SHOWN_BY_HANG)
def check_fenced_disks(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system is on a disk that the SCSI reservation devices do not cover."""
    cib = config.cib
    reservation_devices = [
        candidate for candidate in cib.devices if candidate.type in RESERVATION_AGENTS and candidate.value("devices")
    ]
    fenced_disks = {
        disk for candidate in reservation_devices for disk in re.split(r"[,\s]+", candidate.value("devices")) if disk
    }
    # Other devices may power off the whole node.
    has_other_devices = any(candidate not in reservation_devices for candidate in cib.devices)
    if not has_fencing(cib) or not reservation_devices or has_other_devices:
        return
    for resource in cib.resources:
        disk = re.sub(r"-part\d+$", "", resource.value("device")) if resource.type == "Filesystem" else ""
        if (
            disk.startswith("/dev/disk/")
            and disk not in fenced_disks
            and _naming_scheme(disk) in map(_naming_scheme, fenced_disks)
        ):
            yield diagnostic_at(
                *(device.location_of("devices") for device in reservation_devices),
                resource.location_of("device"),
                message=(
                    f"{resource.id} is on {disk}, but {reservation_devices[0].id} fences only "
                    f"{', '.join(sorted(fenced_disks))}: a lost node and its successor may both write to it"
                ),
            )


@cib_rule(
    "storage-only-fencing",
    "fence_scsi(8): it fences I/O; its watchdog script reboots a node without its key",
    SHOWN_BY_HANG,
    severity="note",
)
def check_storage_only_fencing(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Only storage is fenced, so a hung or isolated node keeps its floating addresses."""
    cib = config.cib
    by_address = address_resources(cib)
    if has_fencing(cib) and all(device.type in RESERVATION_AGENTS for device in cib.devices) and by_address:
        yield diagnostic_at(
            *(resource.location for resources in by_address.values() for resource in resources),
            message=(
                f"{cib.devices[0].id} cuts a lost node off from the disks, but leaves it powered on: a node that "
                f"only hung or was isolated keeps {', '.join(by_address)}, unless its watchdog checks its key "
                "(fence_scsi_check)"
            ),
        )


@cib_rule("fence-device-stopped", "Pacemaker Explained, Fencing: a device that is disabled is not used", SHOWN_BY_HANG)
def check_device_stopped(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device is disabled by its target-role."""
    if not has_fencing(config.cib):
        return
    for device in config.cib.devices:
        value, location = device.meta.get("target-role", ("", ""))
        if value.lower() == "stopped":
            targets = fence_targets(device)
            yield diagnostic_at(
                location,
                message=(
                    f"{device.id} is stopped (target-role): it cannot be used to fence "
                    f"{' and '.join(targets) or 'any node'}"
                ),
                node=single_member(config, targets),
            )
