"""Rules for SBD (fencing by watchdog and by poison pills on a shared disk): its devices, timeouts and status."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import is_sbd
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, SHOWN_BY_REJOIN, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.source.fence_devices import msgwait_s, sbd_start_delay_s, sbd_watchdog_timeout_s
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model import booleans

_SHOWN_BY_ISOLATION = "all networks of the active node are cut, those to its disks too"
_MIN_WATCHDOG_S = 3.0
_DEFAULT_WATCHDOG_S = 5.0
_DEFAULT_SYNC_TIMEOUT_S = 30.0  # corosync-qdevice(8)
_DEFAULT_START_TIMEOUT_S = 90.0  # systemd-system.conf(5)
#: Separators that people put between devices. Only the semicolon is valid.
_DEVICE_SEPARATORS = r"[;,\s]+"


@rule("sbd-msgwait", "sbd(8): msgwait is at least 2 x the watchdog's timeout", _SHOWN_BY_ISOLATION)
def check_msgwait(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """SBD's msgwait is less than twice the watchdog timeout, so fencing may be confirmed too early."""
    short = [
        (disk, values)
        for disk, values in config.sbd_dump
        if {"watchdog", "msgwait"} <= values.keys() and int(values["msgwait"].value) < 2 * int(values["watchdog"].value)
    ]
    if short:
        watchdog, msgwait = short[0][1]["watchdog"].value, short[0][1]["msgwait"].value
        locations = [values[key].location for _, values in short for key in ("watchdog", "msgwait")]
        yield diagnostic_at(
            *locations,
            message=(
                f"msgwait {msgwait} s is less than 2 x watchdog {watchdog} s: the survivor takes over {msgwait} s "
                f"after it writes the poison pill, but a node that cannot read the disk may take {watchdog} s to "
                "reset"
            ),
        )


@rule("sbd-watchdog-short", "sbd(8): the watchdog's timeout is longer than a path takes to fail", _SHOWN_BY_ISOLATION)
def check_short_watchdog_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The SBD watchdog timeout is so short that a brief disk delay resets the node."""
    timeouts = [
        (values["watchdog"].value, values["watchdog"].location) for _, values in config.sbd_dump if "watchdog" in values
    ]
    if not timeouts and config.sbd_settings:
        timeouts = [
            (values_on_line[0], config.sbd_settings.at(line))
            for line, values_on_line in config.sbd_settings.all("sbd_watchdog_timeout")
            if values_on_line
        ]
    short = [(value, location) for value, location in timeouts if 0 < (parse_seconds(value) or 0.0) < _MIN_WATCHDOG_S]
    if short:
        yield diagnostic_at(
            *(location for _, location in short),
            message=f"the watchdog timeout is {short[0][0]} s: a node resets itself if its disk stalls for that long",
        )


@rule("sbd-start-timeout", "SBD's sysconfig file: SBD_DELAY_START; systemd.service(5)", SHOWN_BY_REJOIN)
def check_start_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """SBD_DELAY_START is longer than systemd lets sbd take to start, so a node does not rejoin after a reboot."""
    sysconfig = config.sbd_settings
    if sysconfig is None:
        return
    delay_s = sbd_start_delay_s(config, msgwait_s(config) or 2 * sbd_watchdog_timeout_s(config))
    timeout_s = _start_timeout_s(config)
    if delay_s >= (timeout_s or _DEFAULT_START_TIMEOUT_S):
        yield diagnostic_at(
            sysconfig.at(sysconfig.all("sbd_delay_start")[-1][0]),
            message=(
                f"sbd waits {delay_s:g} s at its start, but systemd ends it after "
                f"{timeout_s or _DEFAULT_START_TIMEOUT_S:g} s: Pacemaker does not start after a reboot. Raise "
                "TimeoutStartSec in /etc/systemd/system/sbd.service.d, and add that file to the input"
            ),
        ).as_warning_if(timeout_s is None)


def _start_timeout_s(config: SourceConfig) -> float | None:
    """Return the start timeout in the input's drop-ins for sbd, or None if there is none."""
    drop_ins = [file for file in config.service_files if "sbd.service.d/" in (file.path_on_node or file.name)]
    text = "\n".join(file.source.text for file in sorted(drop_ins, key=lambda file: file.basename))
    values = re.findall(r"(?m)^\s*Timeout(?:Start)?Sec\s*=(.+)", text)
    if not values:
        return None
    # 0 and "infinity" mean no limit. A time span may have several parts, such as "2min 30s".
    return sum(parse_seconds(part) or 0.0 for part in re.findall(r"[\d.]+\s*[a-z]*", values[-1])) or math.inf


@rule("sbd-disks", "sbd(8): one disk or three", _SHOWN_BY_ISOLATION)
def check_device_list(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """SBD has two devices, a repeated or malformed device, a device that holds data, or none in a two-node cluster."""
    sysconfig = config.sbd_settings
    if sysconfig is None:
        return
    lines = sysconfig.all("sbd_device")
    sbd_devices = [disk for _, values in lines for disk in re.split(_DEVICE_SEPARATORS, " ".join(values)) if disk]
    uses_sbd = config.cib is not None and (
        any(is_sbd(fence_device) for fence_device in config.cib.devices) or config.cib.has_watchdog
    )
    malformed = [
        (line, entry)
        for line, values in lines
        for entry in " ".join(values).split(";")
        if re.search(r"[,\s]/dev/", entry.strip())
    ]
    if malformed:
        yield diagnostic_at(
            sysconfig.at(malformed[0][0]),
            message=(
                f"{malformed[0][1].strip()} is read as one device name, because only semicolons separate devices: "
                "sbd does not start"
            ),
        )
    elif repeated := sorted({disk for disk in sbd_devices if sbd_devices.count(disk) > 1}):
        yield diagnostic_at(
            sysconfig.at(lines[0][0]),
            message=f"{', '.join(repeated)} is listed twice: one disk counts as two, so its loss leaves no majority",
        )
    elif len(sbd_devices) == 2:
        yield diagnostic_at(
            sysconfig.at(lines[0][0]), message="SBD has two disks: the loss of one leaves no majority. Use one or three"
        )
    elif not sbd_devices and uses_sbd and config.is_two_node:
        yield diagnostic_at(
            sysconfig.at(sysconfig.lines[0][0] if sysconfig.lines else 1),
            message=(
                "SBD has no disk, and the cluster has two nodes without a quorum device: neither node can know that "
                "it must reset"
            ),
        )
    if config.cib is None:
        return
    for resource in config.cib.resources:
        if parameter := next(
            (parameter for parameter in ("device", "path") if resource.value(parameter) in sbd_devices), ""
        ):
            yield diagnostic_at(
                sysconfig.at(lines[0][0]),
                resource.location_of(parameter),
                message=(
                    f"{resource.value(parameter)} is an SBD device, but {resource.id} keeps its data on it: they "
                    "overwrite each other"
                ),
            )


@cib_rule(
    "sbd-watchdog-timeout", "Pacemaker Explained, cluster options: stonith-watchdog-timeout; sbd(8)", SHOWN_BY_HANG
)
def check_diskless_timeouts(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The timeouts of diskless SBD are missing or too short for the watchdog or the quorum device."""
    option, sysconfig = config.option("stonith-watchdog-timeout"), config.sbd_settings
    wait_s = (parse_seconds(option.value) if option else None) or 0.0
    lines = sysconfig.all("sbd_watchdog_timeout") if sysconfig else []
    watchdog_s = (parse_seconds(lines[-1][1][0]) if lines and lines[-1][1] else None) or _DEFAULT_WATCHDOG_S
    if sysconfig is None or any(sysconfig.all("sbd_device")) or config.cib.devices:
        return
    sync_timeout = config.corosync.last("quorum", "device", "sync_timeout") if config.corosync else None
    sync_timeout_s = (
        float(sync_timeout.value) / 1000 if sync_timeout and sync_timeout.value.isdecimal() else _DEFAULT_SYNC_TIMEOUT_S
    )
    if config.has_quorum_device and watchdog_s <= sync_timeout_s and lines:
        yield diagnostic_at(
            sysconfig.at(lines[-1][0]),
            *([sync_timeout.location] if sync_timeout else []),
            message=(
                f"SBD_WATCHDOG_TIMEOUT {watchdog_s:g} s is not longer than the {sync_timeout_s:g} s that the quorum "
                "device may take to confirm a new membership (sync_timeout): nodes reset themselves while they wait"
            ),
        )
    if option is not None and 0 < wait_s <= watchdog_s:
        yield diagnostic_at(
            option.location,
            *(sysconfig.at(line) for line, _ in lines[-1:]),
            message=(
                f"stonith-watchdog-timeout {wait_s:g} s is not longer than the watchdog timeout of {watchdog_s:g} s: "
                "a lost node counts as reset too early. Use twice the watchdog timeout"
            ),
        )
    elif config.cib.has_watchdog and not wait_s:
        yield diagnostic_at(
            option.location if option else config.cib.source.at(1),
            message=(
                "SBD has no disk, and stonith-watchdog-timeout is not set: no node is fenced and no service is "
                "recovered"
            ),
        )


@cib_rule(
    "sbd-not-running", "Pacemaker Explained, cluster options: have-watchdog is set by SBD when it runs", SHOWN_BY_HANG
)
def check_sbd_running(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster relies on SBD, but have-watchdog shows that sbd does not run."""
    have_watchdog = config.option("have-watchdog")
    if have_watchdog is not None and not config.cib.is_on("have-watchdog", True):
        timeout = config.option("stonith-watchdog-timeout")
        if timeout is not None and re.search(r"[1-9]", timeout.value):
            yield diagnostic_at(
                timeout.location,
                have_watchdog.location,
                message=(
                    f"stonith-watchdog-timeout is {timeout.value}, but sbd does not run (have-watchdog is false): "
                    "Pacemaker shuts down on every node"
                ),
            )
        for device in config.cib.devices:
            if is_sbd(device):
                yield diagnostic_at(
                    have_watchdog.location,
                    device.location,
                    message=(
                        f"{device.id} writes poison pills, but have-watchdog is false: sbd does not run on the "
                        "nodes, so no node reads them"
                    ),
                )


@rule("sbd-settings", "sbd(8): SBD_DEVICE, SBD_PACEMAKER", _SHOWN_BY_ISOLATION)
def check_devices_and_pacemaker_integration(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An SBD device is uninitialized, unstably named or not the fence device's, or SBD_PACEMAKER is off."""
    sysconfig = config.sbd_settings
    if sysconfig is None:
        return
    initialized = {disk for disk, _ in config.sbd_dump}
    for line, values in sysconfig.all("sbd_device"):
        paths = [path for path in re.split(_DEVICE_SEPARATORS, " ".join(values)) if path]
        uninitialized = [path for path in paths if path not in initialized]
        # The output of `sbd dump` may use other names for these disks. So report the unmatched names only if they
        # are fewer than the disks in that output.
        if uninitialized and len(uninitialized) < len(initialized):
            yield diagnostic_at(
                sysconfig.at(line),
                message=(
                    f"{', '.join(uninitialized)} has no header in the sbd dump (it has "
                    f"{', '.join(sorted(initialized))}): sbd does not start, or runs with one disk fewer"
                ),
            )
        unstable = [path for path in paths if re.fullmatch(r"/dev/(sd[a-z]+|vd[a-z]+|dm-)\d*", path)]
        if unstable:
            yield diagnostic_at(
                sysconfig.at(line),
                message=(
                    f"{', '.join(unstable)}: disks get these names in the order of discovery, so after a reboot this "
                    "may be a different disk. Use a name in /dev/disk/by-id"
                ),
            )
        watched = set(paths)
        if not config.cib:
            continue
        for device in config.cib.devices:
            device_list = device.value("sbd_device") or device.value("devices")
            written = {path for path in re.split(_DEVICE_SEPARATORS, device_list) if path}
            disks_differ = written and watched and written != watched
            if is_sbd(device) and disks_differ:
                yield diagnostic_at(
                    next(
                        device.location_of(parameter)
                        for parameter in ("sbd_device", "devices")
                        if parameter in device.parameters
                    ),
                    sysconfig.at(line),
                    message=(
                        f"{device.id} writes to {' '.join(sorted(written))}, but the nodes read "
                        f"{' '.join(sorted(watched))}: no node sees the poison pill"
                    ),
                )
    for line, values in sysconfig.all("sbd_pacemaker"):
        if values and booleans.SBD.is_false(values[0]):
            yield diagnostic_at(
                sysconfig.at(line),
                message=(
                    "SBD_PACEMAKER is off, so sbd ignores the cluster's state: a healthy node that loses its disk "
                    "resets itself, and a node that loses quorum keeps running"
                ),
            )
