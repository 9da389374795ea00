"""Services that are virtual machines (VirtualDomain resources): their packages and their validation."""

from __future__ import annotations

from typing import Any

from fenceline.model.topology_view import ServiceView, TopologyView

AGENT = "ocf:heartbeat:VirtualDomain"
#: The packages that a node needs to run virtual machines.
PACKAGES = frozenset({"libvirt-clients", "libvirt-daemon", "libvirt-daemon-driver-qemu", "qemu-system-x86"})
#: The memory that a node needs for QEMU and libvirtd on top of the usual software, in bytes.
MIN_MEMORY_BYTES = 512 * 2**20
#: Seconds between two probes. The machine is emulated inside a node, and needs 20 ms or more for a reply. At the usual
#: rate the probes took the node's whole CPU, which delayed its reports and so widened the error bounds.
PROBE_INTERVAL_S = 0.05


def is_virtual_machine(service: ServiceView) -> bool:
    """Return whether ``service`` is a virtual machine, so that its address and application are not on the node.

    The stub that ``fenceline adopt`` runs in place of a user's virtual machine does not count.
    """
    return service.daemon is not None and service.daemon.kind == "daemon" and service.daemon.agent == AGENT


def virtual_machine_packages(topology: TopologyView) -> frozenset[str]:
    """Return the packages that the nodes need for the virtual machines of ``topology``, if it has any."""
    return PACKAGES if any(is_virtual_machine(service) for service in topology.services.values()) else frozenset()


def virtual_machine_problems(topology: TopologyView) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    problems = []
    for name, service in topology.services.items():
        if not is_virtual_machine(service):
            continue
        path = f"services.{name}.group"
        if [resource.kind for resource in service.group] not in (["vip", "daemon"], ["daemon", "vip"]):
            problems.append(
                f"{path}: a virtual machine needs exactly one vip, which is its address, and one daemon, which runs "
                "in it"
            )
        daemon: Any = service.daemon
        # The virtual machine has no operating system, so it can run only "ledger", Fenceline's own test application.
        if not daemon.daemon_kind.runs_bare or not daemon.document_root:
            problems.append(
                f"{path}: a virtual machine can only run the daemon ledger; set document_root to the folder of its "
                "disk image, on a file system that all nodes mount"
            )
        if not topology.stack.manages_resources:
            problems.append(f"{path}: {AGENT} is for a stack that manages resources")
        problems += [
            f"nodes.{node}.memory: at least {MIN_MEMORY_BYTES // 2**20}M is needed to run virtual machines"
            for node in topology.service_nodes
            if topology.nodes[node].memory < MIN_MEMORY_BYTES
        ]
    return problems
