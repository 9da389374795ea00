"""The fence devices and fencing levels of the CIB: BMCs, PDU outlets, SBD and SCSI reservations.

The device for a node's BMC is named ``fence-<node>``, and the device for an outlet ``fence-<node>-<pdu>-<outlet>``.
"""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree as ET

from fenceline.model.addressing import bmc_address, hypervisor_address, pdu_address
from fenceline.model.fencing import BMC_USER, IPMI, SBD, SBD_RESOURCE, SCSI, VIRSH
from fenceline.model.storage import reserved_disks, scsi_storage_kind
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker import sbd
from fenceline.stacks.pacemaker.elements import add_attributes, add_location, add_operation

_SBD_DEVICE, _SCSI_DEVICE = SBD_RESOURCE, "fence-scsi"
_PDU_STATUS_TIMEOUT_S = 60.0
#: Larger clusters do not probe per-node fence devices. Each device would be probed on each member, and each result
#: written to every member's CIB: 32 members had not finished after 22 minutes. Only the cluster can start a fence
#: device, so the probes are not needed.
_MAX_MEMBERS_FOR_PROBES = 8


def add_devices(resources: ET.Element, constraints: ET.Element, topology: Topology, password: str) -> None:
    """Add all fence devices. A per-node device is banned from the node that it fences."""
    fencing = topology.fencing
    for node in topology.service_nodes:
        for name, agent, parameters in _per_node_devices(topology, node, password):
            _add_device(resources, topology, name, agent, parameters)
            add_location(constraints, name, node, "-INFINITY")
            if len(topology.cluster_nodes) > _MAX_MEMBERS_FOR_PROBES:
                _disable_probes(constraints, name)
    if SBD in fencing.devices and fencing.required_sbd.luns:
        _add_device(
            resources,
            topology,
            _SBD_DEVICE,
            "external/sbd",
            {"sbd_device": sbd.devices(topology), **_shared_device_parameters(topology, SBD)},
        )
    if SCSI in fencing.devices:
        disks = ",".join(scsi_storage_kind().device(topology, name) for name in reserved_disks(topology))
        device = _add_device(
            resources,
            topology,
            _SCSI_DEVICE,
            "fence_scsi",
            {
                "devices": disks,
                "pcmk_host_list": " ".join(topology.cluster_nodes),
                "pcmk_host_check": "static-list",
                "pcmk_reboot_action": "off",
                **_shared_device_parameters(topology, SCSI),
            },
        )
        # A node that lost its key registers a new one when it joins, before it starts any resource.
        add_attributes(device, "meta_attributes", f"{_SCSI_DEVICE}-meta", {"provides": "unfencing"})


def _disable_probes(constraints: ET.Element, name: str) -> None:
    constraint = ET.SubElement(
        constraints, "rsc_location", {"id": f"{name}-unprobed", "rsc": name, "resource-discovery": "never"}
    )
    rule = ET.SubElement(constraint, "rule", {"id": f"{name}-unprobed-rule", "score": "0"})
    ET.SubElement(rule, "expression", {"id": f"{name}-unprobed-all", "attribute": "#uname", "operation": "defined"})


def add_levels(configuration: ET.Element, topology: Topology) -> None:
    """Add the ``fencing-topology`` element if the fencing method is "levels"."""
    if topology.fencing.method != "levels":
        return
    levels = ET.SubElement(configuration, "fencing-topology")
    for node in topology.service_nodes:
        for index, level in enumerate(topology.fencing.levels_of(node), 1):
            names = [name for device in level for name in _device_ids(topology, node, device)]
            ET.SubElement(
                levels,
                "fencing-level",
                {"id": f"fence-{node}-level-{index}", "target": node, "index": str(index), "devices": ",".join(names)},
            )


def _device_ids(topology: Topology, node: str, device: str) -> Iterator[str]:
    if device == IPMI:
        yield f"fence-{node}"
    elif device == VIRSH:
        yield f"fence-{node}-{VIRSH}"
    elif device == SBD:
        yield _SBD_DEVICE
    elif device == SCSI:
        yield _SCSI_DEVICE
    else:
        yield from (
            f"fence-{node}-{pdu}-{outlet}" for pdu, outlet in topology.fencing.outlets_of(node) if pdu == device
        )


def _per_node_devices(topology: Topology, node: str, password: str) -> Iterator[tuple[str, str, dict[str, str]]]:
    """Yield (id, agent, parameters) for each device that fences only ``node``."""
    fencing = topology.fencing
    common = {"pcmk_host_list": node, "pcmk_host_check": "static-list"}
    if fencing.power_wait is not None:
        common["power_wait"] = f"{fencing.power_wait:.0f}"
    if IPMI in fencing.devices:
        yield (
            f"fence-{node}",
            "fence_ipmilan",
            {
                "ip": str(bmc_address(topology, node)),
                "username": BMC_USER,
                "password": password,
                "lanplus": "1",
                **common,
                **_node_delay_parameters(topology, node, IPMI),
                **fencing.extra.get(IPMI, {}),
            },
        )
    if VIRSH in fencing.devices:
        yield (
            f"fence-{node}-{VIRSH}",
            "fence_virsh",
            {
                "ip": str(hypervisor_address(topology)),
                "username": BMC_USER,
                "password": password,
                "plug": node,
                **common,
                **_node_delay_parameters(topology, node, VIRSH),
                **fencing.extra.get(VIRSH, {}),
            },
        )
    for pdu, outlet in fencing.outlets_of(node):
        if pdu in fencing.devices:
            yield (
                f"fence-{node}-{pdu}-{outlet}",
                "fence_apc_snmp",
                {
                    "ip": str(pdu_address(topology, pdu)),
                    "community": password,
                    "port": str(outlet),
                    "pcmk_monitor_timeout": f"{_PDU_STATUS_TIMEOUT_S:g}s",
                    **common,
                    **_node_delay_parameters(topology, node, pdu),
                    **fencing.extra.get(pdu, {}),
                },
            )


def _node_delay_parameters(topology: Topology, node: str, device: str) -> dict[str, str]:
    """Return the delay parameters of the device that fences ``node``. Only first-level devices have a delay."""
    fencing = topology.fencing
    # Pacemaker 2.1 logs an error for a delay without a node's name, although it then applies it.
    base = {"pcmk_delay_base": f"{node}:{format_duration(fencing.delay[node])}"} if node in fencing.delay else {}
    return (base if device in fencing.effective_levels[0] else {}) | _random_delay_parameters(topology, device)


def _shared_device_parameters(topology: Topology, device: str) -> dict[str, str]:
    """Return the per-node delays and the extra parameters of a ``device`` that fences all nodes."""
    fencing = topology.fencing
    delays = ";".join(f"{node}:{format_duration(delay)}" for node, delay in fencing.delay.items())
    base = {"pcmk_delay_base": delays} if delays and device in fencing.effective_levels[0] else {}
    return base | _random_delay_parameters(topology, device) | fencing.extra.get(device, {})


def _random_delay_parameters(topology: Topology, device: str) -> dict[str, str]:
    fencing = topology.fencing
    has_random_delay = fencing.delay_max and device in fencing.effective_levels[0]
    return {"pcmk_delay_max": format_duration(fencing.delay_max)} if has_random_delay else {}


def _add_device(
    resources: ET.Element, topology: Topology, name: str, agent: str, parameters: dict[str, str]
) -> ET.Element:
    primitive = ET.SubElement(resources, "primitive", {"id": name, "class": "stonith", "type": agent})
    add_attributes(primitive, "instance_attributes", f"{name}-parameters", parameters)
    operations = ET.SubElement(primitive, "operations")
    if agent == "fence_apc_snmp":
        # The start runs the agent's status query, which takes 2 s on an idle host and 20 s on an overloaded one.
        add_operation(operations, name, "start", 0, _PDU_STATUS_TIMEOUT_S)
    if topology.fencing.monitor_interval:
        add_operation(operations, name, "monitor", topology.fencing.monitor_interval, 20)
    return primitive
