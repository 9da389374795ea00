"""Validation of the ``fencing`` section of a topology."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING

from fenceline.model.addressing import MAX_HELPERS
from fenceline.model.fencing import IPMI, SBD, SCSI, VIRSH
from fenceline.model.mistakes import Mistake
from fenceline.model.stack import stacks_with
from fenceline.model.storage import duplicate_problems, reserved_disks, scsi_storage_kind

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields


#: Devices that can fence any node without the help of another device.
_STANDALONE_DEVICES = (IPMI, SBD, SCSI, VIRSH)
#: Fence agent parameters that a topology field already sets.
_PARAMETERS = {"pcmk_delay_base": "fencing.delay", "pcmk_delay_max": "fencing.delay_max"}


def fencing_problems(topology: TopologyFields) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    fencing = topology.fencing
    problems = [
        f"fencing.delay.{name}: there is no cluster node {name!r}"
        for name in fencing.delay
        if name not in topology.service_nodes
    ]
    problems += [
        f"fencing.extra.{name}: no such device is used; there are {', '.join(sorted(fencing.devices)) or 'none'}"
        for name in fencing.extra
        if name not in fencing.devices
    ]
    problems += [
        f"fencing.extra.{name}.{key}: is already set by {field}"
        for name, options in fencing.extra.items()
        for key, field in _PARAMETERS.items()
        if key in options
    ]
    has_priority = any("priority" in service.meta for service in topology.services.values())
    if fencing.priority_delay and not (has_priority or topology.stack.runs_own_configuration):
        problems.append(
            "fencing.priority_delay: delays nothing without a priority: set services.NAME.meta: {priority: 10}"
        )
    if fencing.method == VIRSH and not topology.stack.manages_resources:
        stacks = stacks_with("manages_resources")
        problems.append(f"fencing.method: virsh is for the stack {stacks}, not {topology.stack.kind}")
    problems += [
        *_level_problems(topology),
        *_pdu_problems(topology),
        *_bmc_supply_problems(topology),
        *_sbd_problems(topology),
        *_reservation_problems(topology),
    ]
    return problems


def _level_problems(topology: TopologyFields) -> Iterable[str]:
    fencing = topology.fencing
    if fencing.method != "levels":
        if fencing.levels:
            yield f"fencing.levels: has no meaning with the method {fencing.method}: set method: levels"
        return
    if not fencing.levels or not all(fencing.levels):
        yield "fencing.levels: needs at least one level, and a device in each: [[ipmi], [pdu-a]]"
        return
    if not topology.stack.manages_resources:
        yield f"fencing.method: levels are for the stack {stacks_with('manages_resources')}, not {topology.stack.kind}"
    if len(fencing.levels) > 9:
        yield f"fencing.levels: {len(fencing.levels)} levels; Pacemaker supports nine"
    for index, level in enumerate(fencing.levels):
        path = f"fencing.levels.{index}"
        yield from (
            f"{path}: {device!r} is there twice" for device in sorted({name for name in level if level.count(name) > 1})
        )
        yield from (
            f"{path}: there is no device {device!r}; there are {', '.join((*_STANDALONE_DEVICES, *fencing.pdus))}"
            for device in level
            if device not in (*_STANDALONE_DEVICES, *fencing.pdus)
        )
        pdus_by_node = {node: {unit for unit, _ in fencing.outlets_of(node)} for node in topology.service_nodes}
        yield from (
            f"{path}: no device of this level can fence {node}"
            for node, units in pdus_by_node.items()
            if not set(level) & {*_STANDALONE_DEVICES, *units}
        )
        # an incomplete set of PDUs is harmless next to a standalone device
        still_powered = {
            node: units - set(level)
            for node, units in pdus_by_node.items()
            if units & set(level) and not set(level).intersection(_STANDALONE_DEVICES) and units - set(level)
        }
        if still_powered:
            details = ", ".join(
                f"{node} has power from {' and '.join(sorted(units))}" for node, units in still_powered.items()
            )
            yield Mistake(
                "one-outlet-of-two", f"{path}: when this level is done, {details}: name all units that feed it"
            )


def _pdu_problems(topology: TopologyFields) -> Iterable[str]:
    fencing = topology.fencing
    if len(fencing.pdus) > MAX_HELPERS:
        yield f"fencing.pdus: {len(fencing.pdus)} units, at most {MAX_HELPERS} are supported"
    for name, pdu in fencing.pdus.items():
        if name in _STANDALONE_DEVICES:
            yield f"fencing.pdus.{name}: the name is reserved for a built-in device: choose another one"
        elif name not in fencing.devices:
            yield f"fencing.pdus.{name}: no level uses it: set method: levels, and list it in levels"
        yield from (
            f"fencing.pdus.{name}.outlets.{outlet}: there is no cluster node {node!r}"
            for outlet, node in pdu.outlets.items()
            if node not in topology.service_nodes
        )


def _bmc_supply_problems(topology: TopologyFields) -> Iterable[str]:
    fencing = topology.fencing
    if fencing.bmc_supply == "own":
        return
    if IPMI not in fencing.devices:
        yield f"fencing.bmc_supply: no BMC is used with the method {fencing.method}"
    elif fencing.is_in_every_level(IPMI):
        yield Mistake(
            "bmc-on-node-supply",
            "fencing.bmc_supply: a node that lost its power cannot be fenced, so its services never fail over: add a "
            "level without ipmi",
        )


def _reservation_problems(topology: TopologyFields) -> Iterable[str]:
    if SCSI not in topology.fencing.devices:
        return
    if not topology.stack.on_corosync:
        yield f"fencing.method: scsi is for the stack {stacks_with('on_corosync')}, not {topology.stack.kind}"
    if not reserved_disks(topology):
        yield (
            "fencing.method: scsi cuts a lost node off from its disks, but there is no "
            f"{scsi_storage_kind().disk_noun} with a file system in {scsi_storage_kind().disks_path}"
        )


def _sbd_problems(topology: TopologyFields) -> list[str]:
    fencing, sbd = topology.fencing, topology.fencing.sbd
    if SBD not in fencing.devices:
        return [f"fencing.sbd: has no meaning with the method {fencing.method}"] if sbd is not None else []
    if sbd is None:
        return ["fencing.sbd: the method sbd needs its luns, or {} for watchdog-only SBD"]
    problems: list[str] = []
    if not topology.stack.on_corosync:
        problems.append(f"fencing.method: sbd is for the stack {stacks_with('on_corosync')}, not {topology.stack.kind}")
    if fencing.action != "reboot":
        problems.append("fencing.action: a watchdog cannot leave a node off: use reboot")
    storage_kind = scsi_storage_kind()
    disks = {disk.name: disk for disk in storage_kind.disks(topology)}
    for name in sbd.luns:
        if name not in disks:
            problems.append(
                f"fencing.sbd.luns: there is no {storage_kind.disk_noun} {name!r} in {storage_kind.disks_path}"
            )
        elif disks[name].filesystem is not None:
            problems.append(
                f"fencing.sbd.luns: the {storage_kind.disk_noun} {name!r} has a file system: give it `filesystem: null`"
            )
    problems += duplicate_problems("fencing.sbd.luns", list(sbd.luns))
    is_supplied_pair = len(sbd.luns) == 2 and topology.stack.runs_own_configuration
    if len(sbd.luns) not in (0, 1, 3) and not is_supplied_pair:
        problems.append(f"fencing.sbd.luns: use one, three or none: {len(sbd.luns)} have no majority when one is lost")
    if not sbd.luns:
        problems += _watchdog_only_problems(topology)
    return problems + _sbd_timeout_problems(topology)


def _watchdog_only_problems(topology: TopologyFields) -> Iterable[str]:
    if topology.fencing.method == "levels":
        yield "fencing.sbd.luns: required: as a fencing level, sbd needs disks for its poison pills"
    if topology.stack.quorum.policy == "two_node":
        yield (
            "fencing.sbd: without luns a node must detect the loss of quorum, which two_node prevents; use a qdevice"
        )
    if topology.fencing.delay:
        yield "fencing.delay: has no effect without luns, because nodes then only fence themselves"


def _sbd_timeout_problems(topology: TopologyFields) -> list[str]:
    fencing, sbd, stack = topology.fencing, topology.fencing.required_sbd, topology.stack
    problems: list[str] = []
    if stack.quorum.policy == "qdevice" and sbd.watchdog_timeout < stack.quorum.sync_timeout:
        problems.append(
            Mistake(
                "watchdog-below-quorum-device",
                f"fencing.sbd.watchdog_timeout: {sbd.watchdog_timeout:g} s is less than the quorum device may take "
                f"to decide, {stack.quorum.sync_timeout:g} s: sbd would not trust it; use "
                f"{math.ceil(stack.quorum.sync_timeout):g}s or more",
            )
        )
    for field in ("watchdog_timeout", "message_wait", "delay_start"):
        if getattr(sbd, field) % 1:
            problems.append(f"fencing.sbd.{field.replace('message_wait', 'msgwait')}: must be whole seconds")
    if sbd.message_wait <= sbd.watchdog_timeout:
        problems.append(
            Mistake(
                "msgwait-below-watchdog",
                f"fencing.sbd.msgwait: {sbd.message_wait:g} s is not longer than watchdog_timeout, "
                f"{sbd.watchdog_timeout:g} s: the node would count as fenced before its watchdog fired",
            )
        )
    if fencing.timeout < 1.2 * sbd.message_wait:
        problems.append(
            Mistake(
                "stonith-timeout-below-msgwait",
                f"fencing.timeout: {fencing.timeout:g} s is less than 1.2 x msgwait, {1.2 * sbd.message_wait:g} s",
            )
        )
    return problems
