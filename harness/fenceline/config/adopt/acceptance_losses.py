"""The scenarios of a generated suite that take one site, network, path or device away.

None expects an outage, because a second node, path or device could make up for each of these losses.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations

from fenceline.config.adopt.acceptance_scenario import Scenario
from fenceline.config.adopt.service_cable import ServiceCable
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.storage.vanished_disk import DiskVanishes
from fenceline.model.fencing import IPMI, SBD
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.topology import Topology
from fenceline.storage.drbd.resources import network as replication_network

#: The keys of the scenarios that each service gets, because services differ in their nodes, checks and disks.
LOSSES_OF_A_SERVICE = ("service-network", "storage-path", "disk")
#: The keys of the others.
LOSSES_OF_THE_CLUSTER = ("site", "one-link", "network", "bond", "qdevice", "sbd-disk", "fence-device")
#: A fence agent gives up on a silent device after this time (power_timeout of the fence agents).
_AGENT_TIMEOUT_S = 20
#: The description of a user's cluster may lack the interval of that monitor. This one is the default of pcs.
_USUAL_MONITOR_S = 60
#: No scenario waits for a monitor with a longer interval.
_LONGEST_MONITOR_S = 120
#: A fence device whose monitor has failed may stay stopped until then.
_CLEANUP = "When failed actions are cleaned up"


def single_losses(topology: Topology, name: str, budget_s: float) -> Iterator[Scenario]:
    """Yield a scenario for each network, path and device, in which the service ``name`` must go on."""
    answers = f'Then "{name}" answers within {budget_s:g} seconds'
    yield from _site_losses(topology, answers)
    yield from _network_losses(topology, name, answers)
    yield from _bond_losses(topology, answers)
    yield from _disk_losses(topology, name, answers)
    yield from _quorum_and_sbd_losses(topology, name)
    yield from _fence_device_losses(topology, name)


def on_real_cable(scenario: Scenario, cable: ServiceCable) -> Scenario | None:
    """Return ``scenario`` so that it cuts all that the real ``cable`` carries, or None if the copy cannot show that."""
    if scenario.key != "service-network":
        return scenario
    if cable.has_stubbed_monitor:
        return None
    cut, *checks = scenario.steps
    cuts = {link: re.sub('"[^"]+"', f'"{link}"', cut) for link in (*cable.links, *cable.unplaced_links)}
    comments = [f"In your cluster, the link {link} runs over the same cable." for link in cable.links]
    for link in cable.unplaced_links:
        comments.append(f"If the link {link} runs over the same cable, add after the cut: {cuts[link]}")
    return replace(scenario, steps=(cut, *(cuts[link] for link in cable.links), *checks), comments=tuple(comments))


def _notice_s(topology: Topology) -> int:
    return math.ceil(topology.stack.notice_s + 3)


def _fence_monitor_s(topology: Topology) -> int:
    """Return the seconds after which the cluster has noticed a silent fence device, if it looks."""
    interval_s = topology.fencing.monitor_interval
    if not interval_s and topology.stack.runs_own_configuration:
        interval_s = _USUAL_MONITOR_S
    if not 0 < interval_s <= _LONGEST_MONITOR_S:
        return _notice_s(topology)
    return max(_notice_s(topology), math.ceil(interval_s + _AGENT_TIMEOUT_S))


def _no_effect(name: str, seconds: int) -> tuple[str, str]:
    return f"Then nobody is fenced for {seconds} seconds", f'Then "{name}" was not interrupted'


def _networks_with_data(topology: Topology) -> set[str]:
    """Return the networks whose loss stalls requests until a timeout, even in a sound cluster."""
    networks = set(topology.networks_with("service"))
    networks.update(replication_network(topology, resource.name) for resource in topology.storage.drbd)
    if topology.nodes_with("storage"):
        networks.update(topology.networks_with("storage"))
    return networks


def _site_losses(topology: Topology, answers: str) -> Iterator[Scenario]:
    faults = [f"site {site} is {how}" for how in ("lost", "isolated") for site in topology.sites]
    faults += [f"the link between site {a} and site {b} is cut" for a, b in combinations(topology.sites, 2)]
    for fault in faults if len(topology.sites) > 1 else ():
        # A site that is cut off may go on answering until it has given up its quorum.
        steps = (f"When {fault}", f"When {_notice_s(topology)} seconds pass", answers)
        yield Scenario("site", fault[0].upper() + fault[1:], steps)


def _network_losses(topology: Topology, name: str, answers: str) -> Iterator[Scenario]:
    heartbeats = topology.stack.heartbeat_networks(topology)
    paths = topology.networks_with("storage") if topology.storage_host(name) else ()
    if paths:
        steps = ("When the storage network of the active node is cut", answers)
        yield Scenario("storage-path", "The active node loses its storage path", steps)
    nodes = topology.preferred_nodes(name)
    for network, settings in topology.networks.items():
        connected = [node for node in nodes if network in topology.networks_of(node)]
        is_cut_elsewhere = (network,) == paths or ((network,) == heartbeats and len(topology.cluster_nodes) > 1)
        if not connected or is_cut_elsewhere:
            continue
        node = "the active node" if len(connected) == len(nodes) else f"node {connected[0]}"
        cable = f'the network "{network}" of {node}'
        title = f"{node[0].upper()}{node[1:]} loses the {settings.role} network"
        if network != settings.role:
            title += f" {network}"
        if settings.role == "service":
            yield Scenario("service-network", title, (f"When {cable} is cut", answers))
            continue
        has_fence_devices = settings.role == "management" and topology.fencing.method != "none"
        wait_s = _fence_monitor_s(topology) if has_fence_devices else _notice_s(topology)
        checks = (f"When {wait_s} seconds pass", answers)
        if network in heartbeats and network not in _networks_with_data(topology):
            checks = _no_effect(name, wait_s)
        repair = (f"When {cable} is restored", _CLEANUP) if has_fence_devices else ()
        if network in heartbeats:
            yield Scenario("one-link", f"Only the link {network} is cut", (f"When {cable} is cut", *checks, *repair))
        else:
            yield Scenario("network", title, (f"When {cable} is cut", *checks, *repair))


def _bond_losses(topology: Topology, answers: str) -> Iterator[Scenario]:
    for network, settings in topology.networks.items():
        if settings.bond:
            fault = f'When one leg of the bond of the active node in the network "{network}" goes down'
            steps = (fault, f"Then nobody is fenced for {_notice_s(topology)} seconds", answers)
            yield Scenario("bond", f"The active node loses one leg of its bond in {network}", steps)


def _disk_losses(topology: Topology, name: str, answers: str) -> Iterator[Scenario]:
    # A node may answer from its cache until a monitor reads the disk.
    monitor_s = resource_manager(topology.stack).monitor_s(topology, name)
    wait = f"When {math.ceil(monitor_s) or _notice_s(topology)} seconds pass"
    for resource in _drbd_resources(topology, name):
        steps = (f'When the disk of "{resource}" on the active node fails', wait, answers)
        yield Scenario("disk", f"The active node loses its disk of {resource}", steps)
    if incompatibility(DiskVanishes(node=topology.preferred_nodes(name)[0], service=name), topology) is None:
        steps = (f'When the data disk of "{name}" vanishes on the active node', wait, answers)
        yield Scenario("disk", "The active node loses its data disk", steps)


def _drbd_resources(topology: Topology, name: str) -> list[str]:
    """Return the DRBD resources that the service ``name`` mounts, and those that no service mounts."""
    users: dict[str, list[str]] = {resource.name: [] for resource in topology.storage.drbd}
    for key, service in topology.services.items():
        for filesystem in service.filesystems:
            if filesystem.drbd:
                users[filesystem.drbd].append(key)
    return [resource for resource, services in users.items() if name in services or not services]


def _quorum_and_sbd_losses(topology: Topology, name: str) -> Iterator[Scenario]:
    if topology.stack.quorum.policy == "qdevice":
        steps = ("When the quorum device stops", *_no_effect(name, _notice_s(topology)))
        yield Scenario("qdevice", "The quorum device is lost", steps)
    if SBD not in topology.fencing.devices:
        return
    sbd = topology.fencing.required_sbd
    for lun in sbd.luns:
        checks = _no_effect(name, _notice_s(topology) + math.ceil(sbd.message_wait))
        disk = f'the disk behind the LUN "{lun}"'
        repair = (f"When {disk} works again", _CLEANUP)
        yield Scenario("sbd-disk", f"The SBD device {lun} fails", (f"When {disk} fails", *checks, *repair))


def _fence_device_losses(topology: Topology, name: str) -> Iterator[Scenario]:
    groups = {}
    if IPMI in topology.fencing.devices:
        bmcs = [f"the fencing device of node {node}" for node in topology.service_nodes]
        groups["The BMCs stop answering while all nodes work"] = bmcs
    for unit in topology.fencing.pdus:
        groups[f"The PDU {unit} stops answering"] = [f'the power distribution unit "{unit}"']
    for title, devices in groups.items():
        faults = [f"When {device} stops answering" for device in devices]
        repairs = [f"When {device} works again" for device in devices]
        checks = _no_effect(name, _fence_monitor_s(topology))
        yield Scenario("fence-device", title, (*faults, *checks, *repairs, _CLEANUP))
