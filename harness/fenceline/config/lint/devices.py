"""Fencing devices one by one: whom each believes that it fences, and whether the node is off when it says so."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.source.fence_devices import RESERVATION_AGENTS, fence_targets, is_sbd, single_member
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, SHOWN_BY_REJOIN, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.adopt.pdus import PDUS
from fenceline.config.formats.cib.values import is_true
from fenceline.config.convert.fencedevices import IPMI
from fenceline.config.convert.fencelevels import devices_in
from fenceline.config.lint.addresses import address_resources
from fenceline.config.lint.levels import targets_of

#: Agents that ask the one machine that their address is in.
BMCS = (*IPMI, "fence_redfish", "fence_ilo", "fence_ilo2", "fence_ilo_ssh", "fence_ilo3_ssh", "fence_ilo4_ssh",
        "fence_ilo5_ssh",
        "fence_drac", "fence_drac5", "fence_rsa", "fence_amt", "fence_amt_ws", "external/riloe", "external/drac5",
        "external/ibmrsa", "external/ibmrsa-telnet")


def is_pdu(agent: str) -> bool:
    """Whether ``agent`` switches outlets."""
    return agent in PDUS or re.match(
        r"fence_(apc|eaton|wti|raritan|ipdu|emerson|tripplite|powerman|cyberpower|lpar_pdu)|external/(rackpdu|ippower)|"
        r"apcmaster", agent) is not None


def fences(cib: Cib) -> bool:
    """Whether fencing is on, and there is a device."""
    return cib.is_on("stonith-enabled", True) and bool(cib.devices)


def _address(device: Primitive) -> tuple[str, str, str]:
    """(host, port, plug) that a device asks."""
    host = next((value for word in ("ip", "ipaddr", "ilo_hostname", "ip_address") if (value := device.value(word))), "")
    return host, device.value("ipport"), device.value("port") or device.value("plug")


@cib_rule("one-bmc-for-all", "fence_ipmilan(8): ip; a BMC switches the machine that it is in", SHOWN_BY_HANG)
def one_bmc(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A BMC that is said to fence several nodes: it always switches its own."""
    cib = config.cib
    members = {name.split(".")[0] for name in config.members}
    seen: dict[tuple[str, str, str], Primitive] = {}
    links = {one.value for node in (nodes_of(config.corosync) if config.corosync else ())
             for one in node.body or () if one.name.startswith("ring")}
    for device in cib.devices if fences(cib) else ():
        if device.type not in BMCS or not _address(device)[0]:
            continue
        told = [host for host in fence_targets(device) if host.split(".")[0] in members]
        if _address(device)[0] in links:
            yield diagnostic_at(next(device.parameters[word][1] for word in ("ip", "ipaddr") if word in device.parameters),
                     message=f"{device.id} ({device.type}) asks {_address(device)[0]}, a node's own address: a BMC has "
                          "another, and who is lost does not answer there")
        if len(told) > 1:
            yield diagnostic_at(device.parameters.get("pcmk_host_list", ("", device.location))[1], device.location,
                     message=f"{device.id} ({device.type}) has one address, and is to fence {' and '.join(told)}: a BMC "
                          "switches the machine that it is in, whoever is to be fenced")
        elif not told and not fence_targets(device) and len(members) > 1 and not device.type.startswith("external/") \
                and device.value("pcmk_host_check") != "none":
            yield diagnostic_at(device.location, message=f"{device.id} ({device.type}) does not say whom it fences (pcmk_host_list): "
                                        "Pacemaker asks it for the power of any node, it answers with its own, and is "
                                        "used for all of them")
        twin = seen.setdefault(_address(device), device)
        if twin is not device and told and set(told) != set(fence_targets(twin)):
            yield diagnostic_at(*(one.parameters.get("ip", one.parameters.get("ipaddr", ("", one.location)))[1]
                       for one in (device, twin)),
                     message=f"{device.id} and {twin.id} have the same address: one of {' and '.join(told + fence_targets(twin))} "
                          "is switched in the place of the other")


@cib_rule("power-supplies-apart", "Pacemaker Explained, Fencing topology: all devices of a level must succeed", SHOWN_BY_HANG)
def supplies(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node with two power supplies, each switched alone: it is never off."""
    cib = config.cib
    if not fences(cib):
        return
    units = {device.id: device for device in cib.devices if is_pdu(device.type)}
    levels: dict[str, list[tuple[str, set[str]]]] = {}
    for one in (one for block in cib.root.all("fencing-topology") for one in block.all("fencing-level")):
        names = set(devices_in(one))
        for target in targets_of(cib, config.members, one)[1]:
            levels.setdefault(target, []).append((cib.at(one), names))
    for name in config.members:
        mine = {one.id for one in units.values() if name.split(".")[0] in {host.split(".")[0] for host in fence_targets(one)}}
        if len({_address(units[one])[0] for one in mine}) < 2:
            continue
        told = [(place, names & mine) for place, names in levels.get(name, []) if names & mine]
        if any(names == mine for _, names in told):
            continue
        if told or name not in levels:
            yield diagnostic_at(*([place for place, _ in told] or [units[one].location for one in sorted(mine)]),
                     message=f"{name} has {len(mine)} power supplies ({', '.join(sorted(mine))}), and no level of the "
                          "fencing topology has them all: when one is switched the other goes on, and the node that is "
                          "taken for dead runs")


@cib_rule("startup-fencing", "Pacemaker Explained, cluster options: startup-fencing", SHOWN_BY_PARTITION)
def startup(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nodes that were never seen are taken for dead."""
    told = config.option("startup-fencing")
    if told is not None and not config.cib.is_on("startup-fencing", True) and config.cib.is_on(
            "stonith-enabled", True):
        yield diagnostic_at(told.location, message="startup-fencing is off: at a start a node that nobody has seen is taken for dead, "
                                  "and its services are started while they may run there")
    if config.cib.is_on("enable-startup-probes", True) is False:
        yield diagnostic_at(config.option("enable-startup-probes").location,
                 message="enable-startup-probes is off: what runs already on a node that joins is not seen, and is "
                      "started elsewhere, too")


@cib_rule("off-is-not-sure", "fence_ipmilan(8): method", SHOWN_BY_HANG)
def cycled(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that says that it is done before it looked."""
    for device in config.cib.devices if fences(config.cib) else ():
        if device.value("method").lower() == "cycle":
            yield diagnostic_at(device.parameters["method"][1], message=f"{device.id}: method=cycle: it tells of success before the "
                                                          "node is off, and whether it ever was")


@cib_rule("not-unfenced", "fence_scsi(8), fence_mpath(8): provides=unfencing", SHOWN_BY_REJOIN)
def not_unfenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node whose key was taken from the disk never gets it back. pcs says so itself when it makes the device."""
    cib = config.cib
    is_script = any(one.kind == "pcs" for one in config.files)
    for device in cib.devices if fences(cib) and not is_script else ():
        if device.type in RESERVATION_AGENTS and device.meta.get("provides", ("", ""))[0] != "unfencing":
            yield diagnostic_at(device.location, message=f"{device.id} ({device.type}) has no provides=unfencing: no node registers its "
                                        "key when it boots: who was fenced never gets at the disk again")


def _kind(disk: str) -> tuple[str, str]:
    """(the folder, the sort of name) of a disk: what two disks have in common that are called in the same way."""
    folder, _, name = disk.rpartition("/")
    return folder, name.partition("-")[0]


@cib_rule("disk-not-fenced", "fence_scsi(8), fence_mpath(8): devices", SHOWN_BY_HANG)
def not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A disk from which the lost node is not shut out."""
    cib = config.cib
    keys = [one for one in cib.devices if one.type in RESERVATION_AGENTS and one.value("devices")]
    told = {disk for one in keys for disk in re.split(r"[,\s]+", one.value("devices")) if disk}
    others = any(one not in keys for one in cib.devices)  # they switch the whole node off, maybe
    for one in cib.resources if fences(cib) and keys and not others else ():
        disk = re.sub(r"-part\d+$", "", one.value("device")) if one.type == "Filesystem" else ""
        if disk.startswith("/dev/disk/") and disk not in told and _kind(disk) in map(_kind, told):
            yield diagnostic_at(*(device.parameters["devices"][1] for device in keys), one.parameters["device"][1],
                     message=f"{one.id} is on {disk}, and {keys[0].id} shuts the lost node out of "
                          f"{', '.join(sorted(told))} alone: both may write there")


@cib_rule("addresses-stay", "fence_scsi(8): it fences I/O; its watchdog script reboots a node without its key", SHOWN_BY_HANG)
def addresses_stay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who is shut out of the disks only goes on with its addresses."""
    cib = config.cib
    there = address_resources(cib)
    if fences(cib) and cib.devices and all(device.type in RESERVATION_AGENTS for device in cib.devices) and there:
        yield diagnostic_at(*(one.location for told in there.values() for one in told), is_note=True,
                 message=f"{cib.devices[0].id} takes the disks from a lost node, and leaves it its power: one that only "
                      f"hung, or was cut off, goes on with {', '.join(there)}, unless its watchdog looks for its key "
                      "(fence_scsi_check)")


@cib_rule("device-stopped", "Pacemaker Explained, Fencing: a device that is disabled is not used", SHOWN_BY_HANG)
def stopped(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device that somebody switched off."""
    for device in config.cib.devices if fences(config.cib) else ():
        value, place = device.meta.get("target-role", ("", ""))
        if value.lower() == "stopped":
            whom = fence_targets(device)
            yield diagnostic_at(place, message=f"{device.id} is stopped (target-role): nobody uses it to fence "
                                 f"{' and '.join(whom) or 'anybody'}", node=single_member(config, whom))


@cib_rule("device-not-monitored", "Pacemaker Explained, Fencing: monitor of a device", SHOWN_BY_HANG)
def not_monitored(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nobody hears of a BMC that died, until it is needed."""
    missing = [device for device in (config.cib.devices if fences(config.cib) else ())
               if not any(op.interval > 0 for op in device.ops("monitor")) and not is_sbd(device)]
    if missing and not is_true(config.cib.properties, "maintenance-mode", False):
        yield diagnostic_at(*(device.location for device in missing), is_note=True,
                 message=f"{', '.join(device.id for device in missing)}: no monitor: a device that is dead is noticed "
                      "when it is needed")
