"""Configuration of DLM, the lock manager that cluster file systems use.

``ocf:pacemaker:controld`` runs dlm_controld on every node. It follows Corosync's membership, stops all lockspaces when
a node is lost, and resumes them when Pacemaker reports that the node was fenced.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.guest.seed import SeedDisk
from fenceline.model.managed_resources import AgentOperation, ManagedResource
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.elements import add_clone, add_managed, clone_of
from fenceline.stacks.pacemaker.settings import settings_of

NAME = "dlm"
#: With the pcmk stack, OCFS2 uses the kernel's DLM. The o2cb stack would add its own heartbeat and membership.
OCFS2_STACK = "pcmk"
_ACTIONS = (
    AgentOperation("monitor", 10, 20, on_fail="fence"),
    AgentOperation("start", 0, 90),
    AgentOperation("stop", 0, 100),
)


def add_lock_manager(resources: ET.Element, topology: Topology) -> None:
    """Add the DLM clone to ``resources``, with the resources that the storage needs next to it."""
    clone = add_clone(resources, NAME)
    companions = [resource for kind in storage_kinds_in(topology) for resource in kind.lock_manager_resources(topology)]
    parent = ET.SubElement(clone, "group", {"id": f"{NAME}-group"}) if companions else clone
    # The agent refuses to start without fencing. If it is allowed to, DLM waits for a fencing that never comes.
    parameters = {"allow_stonith_disabled": "true"} if topology.fencing.method == "none" else {}
    add_managed(parent, ManagedResource(NAME, "ocf:pacemaker:controld", _ACTIONS, parameters))
    for resource in companions:
        add_managed(parent, resource)


def add_constraints(constraints: ET.Element, resource: str) -> None:
    """Colocate ``resource``, which mounts a cluster file system, with DLM and start it afterwards."""
    ET.SubElement(
        constraints, "rsc_order", {"id": f"{resource}-after-{NAME}", "first": clone_of(NAME), "then": resource}
    )
    ET.SubElement(
        constraints,
        "rsc_colocation",
        {"id": f"{resource}-with-{NAME}", "rsc": resource, "with-rsc": clone_of(NAME), "score": "INFINITY"},
    )


def seed_lock_manager(topology: Topology, seed: SeedDisk) -> None:
    """Add dlm.conf to ``seed`` and load the kernel modules. The guests have no udev to load them."""
    settings = settings_of(topology).dlm
    seed.add(
        "/etc/dlm/dlm.conf", f"post_join_delay={settings.post_join_delay:.0f}\nenable_fencing={int(settings.fencing)}\n"
    )
    fstypes = {
        topology.filesystem_type(resource)
        for service in topology.services.values()
        for resource in service.group
        if resource.kind == "filesystem"
    }
    seed.setup += [
        "modprobe -a dlm",
        "mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config",
    ]
    if "gfs2" in fstypes:
        seed.setup.append("modprobe gfs2")
    if "ocfs2" in fstypes:
        seed.setup += ["modprobe -a ocfs2 ocfs2_stack_user", f"echo {OCFS2_STACK} > /sys/fs/ocfs2/cluster_stack"]
