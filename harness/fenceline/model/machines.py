"""Virtual machines that are cluster resources: what a topology says of them, and what must hold."""

from __future__ import annotations

from typing import Any

from fenceline.model.topology_view import TopologyView

AGENT = "ocf:heartbeat:VirtualDomain"
#: What runs them, on the nodes.
PACKAGES = frozenset({"libvirt-clients", "libvirt-daemon", "libvirt-daemon-driver-qemu", "qemu-system-x86"})
#: Of a node's memory: QEMU and libvirtd, beside what every node runs.
LEAST_MEMORY = 512 * 2**20


def is_machine(service: Any) -> bool:
    """Whether ``service`` is one: its address and its daemon are in it, not on the node. What stands in for a machine
    of an adopted cluster is none."""
    return service.daemon is not None and service.daemon.kind == "daemon" and service.daemon.agent == AGENT


def machine_packages(topology: TopologyView) -> frozenset[str]:
    """What the nodes of ``topology`` need for theirs; nothing where it has none."""
    return PACKAGES if any(is_machine(service) for service in topology.services.values()) else frozenset()


def machine_problems(topology: TopologyView) -> list[str]:
    """Everything that is wrong with them, one line each, with the path to its field."""
    found = []
    for name, service in topology.services.items():
        if not is_machine(service):
            continue
        path = f"services.{name}.group"
        if [part.kind for part in service.group] not in (["vip", "daemon"], ["daemon", "vip"]):
            found.append(f"{path}: a virtual machine is one vip, its own address, and one daemon, which runs in it")
        daemon = service.daemon
        if not daemon.about.runs_bare or not daemon.document_root:
            found.append(f"{path}: what runs in a virtual machine is the ledger; document_root is the folder of its "
                         "disk image, on a file system that all nodes mount")
        if not topology.stack.manages_resources:
            found.append(f"{path}: {AGENT} is for a stack that manages resources")
        found += [f"nodes.{node}.memory: at least {LEAST_MEMORY // 2**20}M, for who runs virtual machines"
                  for node in topology.service_nodes if topology.nodes[node].memory < LEAST_MEMORY]
    return found
