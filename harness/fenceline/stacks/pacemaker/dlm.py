"""The distributed lock manager under Pacemaker: what cluster file systems take their locks from.

``ocf:pacemaker:controld`` runs dlm_controld on every node. It follows corosync's membership, stops all lock spaces when
a node is lost, and starts them again when Pacemaker says that the node was fenced.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.guest.seed import Seed
from fenceline.model.managed_resources import AgentOperation, ManagedResource
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.elements import add_clone, add_managed, clone_of

NAME = "dlm"
#: Pacemaker's stack of OCFS2 takes the kernel's DLM; o2cb would bring a heartbeat and a membership of its own.
OCFS2_STACK = "pcmk"
_ACTIONS = (AgentOperation("monitor", 10, 20, on_fail="fence"), AgentOperation("start", 0, 90), AgentOperation("stop", 0, 100))


def add_lock_manager(resources: ET.Element, topology: Topology) -> None:
    """The clone that runs it on every node, with what the storage wants beside it."""
    clone = add_clone(resources, NAME)
    beside = [one for kind in storage_kinds_in(topology) for one in kind.lock_manager_resources(topology)]
    parent = ET.SubElement(clone, "group", {"id": f"{NAME}-group"}) if beside else clone
    # without fencing the agent refuses to start; DLM itself then waits for one that never comes
    parameters = {"allow_stonith_disabled": "true"} if topology.fencing.method == "none" else {}
    add_managed(parent, ManagedResource(NAME, "ocf:pacemaker:controld", _ACTIONS, parameters))
    for one in beside:
        add_managed(parent, one)


def add_constraints(constraints: ET.Element, resource: str) -> None:
    """``resource``, which mounts a cluster file system, runs where the lock manager does, and after it."""
    ET.SubElement(constraints, "rsc_order",
                  {"id": f"{resource}-after-{NAME}", "first": clone_of(NAME), "then": resource})
    ET.SubElement(constraints, "rsc_colocation",
                  {"id": f"{resource}-with-{NAME}", "rsc": resource, "with-rsc": clone_of(NAME), "score": "INFINITY"})


def seed_lock_manager(topology: Topology, seed: Seed) -> None:
    """Gives the node of ``seed`` its configuration, and the kernel's part: without udev nobody loads modules."""
    settings = topology.stack.dlm
    seed.add("/etc/dlm/dlm.conf", f"post_join_delay={settings.post_join_delay:.0f}\n"
                                  f"enable_fencing={int(settings.fencing)}\n")
    used = {topology.filesystem_type(part) for service in topology.services.values() for part in service.group
            if part.kind == "filesystem"}
    seed.setup += ["modprobe -a dlm",
                   "mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config"]
    if "gfs2" in used:
        seed.setup.append("modprobe gfs2")
    if "ocfs2" in used:
        seed.setup += ["modprobe -a ocfs2 ocfs2_stack_user", f"echo {OCFS2_STACK} > /sys/fs/ocfs2/cluster_stack"]
