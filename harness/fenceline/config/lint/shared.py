"""Rules for resources that must be active on exactly one node: file systems, addresses and promoted roles."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, CLUSTER_FILESYSTEMS
from fenceline.config.source.cib_view import Cib, Primitive, short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.source.placement import allowed_nodes, is_leftover, nothing_may_run
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.pacemaker.constraints.dependencies import is_storage
from fenceline.config.lint.storage import drbd_resources

#: File systems that only one node may mount at a time.
_LOCAL_FILESYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "reiserfs", "jfs", "f2fs")
#: Distributed storage that keeps its replicas on the nodes' local disks.
_LOCAL_DISK_AGENTS = ("glusterd", "glusterfs-server", "glusterfsd", "minio", "ceph-osd")


def _may_run_apart(cib: Cib, first: Primitive, second: Primitive) -> bool:
    """Return whether two resources may run on different nodes at the same time."""
    if first.top_level_id == second.top_level_id:
        return first.clone is not None
    return not any({first.top_level_id, second.top_level_id} == set(pair) for colocation in cib.constraints("rsc_colocation")
                   if score_or_zero(colocation.get("score", "INFINITY")) >= INFINITY for pair in cib.dependencies(colocation))


@cib_rule("disk-mounted-twice", "mount(8); Red Hat, Configuring GFS2: a local file system is mounted by one node",
          SHOWN_BY_REJOIN)
def disk_mounted_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system that is not cluster-aware can be mounted twice at the same time."""
    cib = config.cib
    mounts = [resource for resource in cib.resources if resource.type == "Filesystem" and resource.value("fstype").lower() in _LOCAL_FILESYSTEMS
              and not {"ro", "bind"} & set(resource.value("options").split(",")) and "subvol" not in resource.value("options")]
    uses_local_disks = any(resource.type in _LOCAL_DISK_AGENTS for resource in cib.resources)
    for resource in mounts:
        meta = cib.meta_of(resource.clone) if resource.clone is not None else {}
        if resource.clone is not None and meta.get("clone-max", ("", ""))[0] != "1" and not uses_local_disks and not cib.is_promotable(
                resource.clone.get("id")):
            yield diagnostic_at(resource.location, cib.at(resource.clone), resource.parameters["fstype"][1],
                     message=f"{resource.id}: all nodes mount {resource.value('fstype')} on {resource.value('device')} at once: it is not a cluster file system and will be corrupted")
    for resource in cib.resources:
        if resource.type == "LVM-activate" and resource.value("vg_access_mode") == "lvmlockd" and resource.clone is not None and (
                resource.value("activation_mode", "exclusive") != "shared"):
            yield diagnostic_at(resource.parameters.get("activation_mode", resource.parameters["vg_access_mode"])[1], cib.at(resource.clone),
                     message=f"{resource.id} is cloned, but activates the volume group exclusively (activation_mode): the second node cannot activate it")
    for index, resource in enumerate(mounts):
        for other in mounts[:index]:
            if resource.value("device") != other.value("device") or not resource.value("device") or not (
                    resource.clone is other.clone is None):
                continue
            if resource.top_level_id == other.top_level_id and resource.value("directory") != other.value("directory"):
                yield diagnostic_at(resource.parameters["device"][1], other.parameters["device"][1],
                         message=f"{resource.id} and {other.id} both mount {resource.value('device')}: {resource.value('directory')} and {other.value('directory')} show the same files, and the data meant for one of them is missing")
            elif _may_run_apart(cib, resource, other):
                yield diagnostic_at(resource.parameters["device"][1], other.parameters["device"][1],
                         message=f"{resource.id} and {other.id} both mount {resource.value('device')} and may run on different nodes: the file system will be corrupted")


@cib_rule("address-twice", "ocf_heartbeat_IPaddr2(7): ip", SHOWN_BY_POWER_LOSS)
def address_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A VIP is also a node's fixed address, belongs to two resources, or is cloned to all nodes."""
    seen: dict[str, Primitive] = {}
    nodes_by_address = {address: node for node in (nodes_of(config.corosync) if config.corosync else ())
           for address in (directive.value for directive in node.body or () if directive.name.startswith("ring"))}
    for resource in config.cib.resources:
        if resource.type in ADDRESS_AGENTS and resource.value("ip") in nodes_by_address:
            yield diagnostic_at(resource.parameters["ip"][1], config.corosync.at(nodes_by_address[resource.value("ip")]),
                     message=f"{resource.id}: {resource.value('ip')} is the fixed address of a node: two nodes have it when the service runs elsewhere")
        if resource.type == "IPaddr2" and resource.clone is not None and resource.value("nic")[:2] != "lo" and not is_true(
                config.cib.meta_of(resource.clone), "globally-unique", False) and not config.cib.is_promotable(
                resource.clone.get("id")) and config.cib.meta_of(resource.clone).get("clone-max", ("", ""))[0] != "1":
            yield diagnostic_at(config.cib.at(resource.clone), message=f"{resource.id} is in a clone that is not globally unique: all nodes have the address {resource.value('ip')} at once")
        address = resource.value("ip").split("/")[0]
        if resource.type in ADDRESS_AGENTS and address and resource.clone is None and resource.value("nic") != "lo":
            if address in seen and _may_run_apart(config.cib, resource, seen[address]):
                yield diagnostic_at(resource.parameters["ip"][1], seen[address].parameters["ip"][1],
                         message=f"{resource.id} and {seen[address].id} both have the address {address}: two nodes may answer for it")
            elif address in seen and resource.top_level_id == seen[address].top_level_id:
                yield diagnostic_at(resource.parameters["ip"][1], seen[address].parameters["ip"][1],
                         message=f"{resource.id} and {seen[address].id} both have the address {address}: the address meant for one of them is missing")
            seen.setdefault(address, resource)


@cib_rule("drbd-clone", "ocf_linbit_drbd(7): notify, master-max and allow-two-primaries", SHOWN_BY_REJOIN)
def drbd_clone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The clone of a DRBD resource has settings that the agent rejects or that do not match the DRBD configuration."""
    cib = config.cib
    for resource in cib.resources:
        if resource.agent != "ocf:linbit:drbd":
            continue
        if resource.clone is None or not cib.is_promotable(resource.clone.get("id")):
            yield diagnostic_at(resource.location, message=f"{resource.id} is not in a promotable clone: no node ever becomes primary")
            continue
        meta = {name.replace("_", "-"): setting for name, setting in (resource.meta | cib.meta_of(resource.clone)).items()}
        if not is_true(meta, "notify", False) and not is_true(resource.parameters, "ignore_missing_notifications", False):
            yield diagnostic_at(cib.at(resource.clone), message=f"{resource.clone.get('id')} has no notify=true: the DRBD agent refuses to start")
        for attribute, required in (("clone-node-max", "1"), ("promoted-node-max", "1"), ("master-node-max", "1")):
            if meta.get(attribute, (required, ""))[0] != required:
                yield diagnostic_at(meta[attribute][1], message=f"{resource.clone.get('id')}: {attribute} is {meta[attribute][0]}, but a node has only one replica: the DRBD agent rejects the value")
        for drbd in drbd_resources(config):
            hosts = [host for section in drbd.block.all("on") if section.body is not None for host in section.words[1:]]
            clone_max = meta.get("clone-max", ("", ""))
            if drbd.block.words[1] == resource.value("drbd_resource") and clone_max[0].isdigit() and 1 < int(clone_max[0]) < len(
                    {short_name(name) for name in hosts} & {short_name(name) for name in config.members}):
                yield diagnostic_at(clone_max[1], drbd.file.at(drbd.block),
                         message=f"{resource.clone.get('id')} runs on {clone_max[0]} nodes, but {drbd.block.value} has replicas on {len(hosts)}: one replica is never connected")
        promoted_max = meta.get("promoted-max") or meta.get("master-max") or ("1", "")
        fstypes = {mount.value("fstype").lower() for mount in cib.resources if mount.type == "Filesystem"
                 and re.match(r"/dev/drbd", mount.value("device")) and _is_on_drbd(cib, mount, resource)}
        if promoted_max[0] not in ("0", "1") and fstypes and not fstypes & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(promoted_max[1], message=f"{resource.clone.get('id')} is promoted on {promoted_max[0]} nodes, but holds {', '.join(sorted(fstypes))}, which is not a cluster file system")
        elif promoted_max[0] not in ("0", "1"):
            for drbd in drbd_resources(config):
                setting = drbd.all(("net",), "allow-two-primaries")
                if drbd.block.words[1] == resource.value("drbd_resource") and (
                        not setting or setting[-1][1].value.lower() == "no"):
                    yield diagnostic_at(promoted_max[1], drbd.file.at(setting[-1][1] if setting else drbd.block), message=(
                        f"{resource.clone.get('id')} is promoted on {promoted_max[0]} nodes, but {drbd.block.value} has no allow-two-primaries: DRBD refuses the second promotion"))


def _is_on_drbd(cib: Cib, mount: Primitive, drbd: Primitive) -> bool:
    """Return whether ``mount`` is on ``drbd``, because that is the only DRBD resource or a constraint links them."""
    drbd_units = {resource.top_level_id for resource in cib.resources if resource.agent == "ocf:linbit:drbd"}
    return len(drbd_units) == 1 or any((mount.top_level_id, drbd.top_level_id) in cib.dependencies(constraint)
                                   for constraint in cib.constraints("rsc_colocation", "rsc_order"))


@cib_rule("no-other-node", "Pacemaker Explained, location constraints", SHOWN_BY_POWER_LOSS)
def no_other_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service can run, or be promoted, on at most one node, so it cannot fail over.

    The rule accepts a layout in which each node has its own service of the same kind. Another rule reports bans left by
    ``crm_resource --move``.
    """
    cib = config.cib
    if nothing_may_run(config):
        yield diagnostic_at(config.option("symmetric-cluster").location, message="symmetric-cluster is off, and no location constraint allows any resource on any node: nothing starts")
        return
    for name, clone in cib.clones.items():
        clone_max = cib.meta_of(clone).get("clone-max", ("", ""))
        # A stacked DRBD resource runs only where the lower one is promoted.
        is_stacked = any(dependent == name for entry in cib.constraints("rsc_colocation") for dependent, _ in cib.dependencies(entry)) or any(
            constraint.is_stacked and constraint.block.value in {member.value("drbd_resource") for member in cib.primitives_in.get(name, ())}
            for constraint in drbd_resources(config))
        if clone_max[0] == "1" and cib.is_promotable(name) and len(config.members) > 1 and not is_stacked:
            yield diagnostic_at(clone_max[1], message=f"{name} has only one instance (clone-max=1): there is no other instance to promote when it is lost")
        dependents = {dependent for colocation in cib.constraints("rsc_colocation") for dependent, dependency in cib.dependencies(colocation)
                  if dependency == name != dependent}
        nodes = allowed_nodes(config, {name, *(member.id for member in cib.primitives_in.get(name, ()))})
        # A single instance with a single dependent behaves like a plain resource.
        if is_storage(cib, name) and not cib.is_promotable(name) and clone_max[0].isdigit() and int(clone_max[0]) < len(
                nodes) and (len(dependents) > 1 or (dependents and clone_max[0] != "1")):
            yield diagnostic_at(clone_max[1], message=f"{name} has clone-max={clone_max[0]}, but {len(nodes)} nodes may run it: {', '.join(sorted(dependents))} cannot move to the other nodes")
    units = dict.fromkeys(resource.top_level_id for resource in cib.resources if not resource.is_remote and (
        resource.clone is None or cib.is_promotable(resource.top_level_id)))
    # A resource that stops before another is promoted or started makes room for it, and is allowed to be down.
    displaceable = {cib.top_level_id_of(order.get("first")) for order in cib.constraints("rsc_order") if order.get("first-action") == "stop"
             and order.get("then-action") in ("start", "promote")}
    pinned: dict[str, tuple[str, list[Element]]] = {}
    for unit in (candidate for candidate in units if candidate not in displaceable):
        names = {unit, *(member.id for member in cib.primitives_in[unit])}
        nodes = allowed_nodes(config, names, promoted=True)
        constraints = [constraint for constraint in cib.constraints("rsc_location") if cib.location_targets(constraint) & names]
        if not nodes and not cib.remotes and not any(map(is_leftover, constraints)):
            yield diagnostic_at(*(map(cib.at, constraints) if constraints else [cib.primitives_in[unit][0].location]),
                     message=f"no node may run {unit}: " + ("it is banned from all nodes" if constraints else
                                                        "symmetric-cluster is off, and no location constraint allows it"))
        elif len(nodes) == 1 and len(config.members) > 1 and constraints and not any(map(is_leftover, constraints)):
            # An opt-in cluster has no bans, so report the constraints that allow it.
            pinned[unit] = nodes[0], [constraint for constraint in constraints if _is_ban(constraint)] or constraints
    for unit, (node, constraints) in pinned.items():
        agents = {member.agent for member in cib.primitives_in[unit]}
        if not any(other_node != node and agents == {member.agent for member in cib.primitives_in[other]}
                   for other, (other_node, _) in pinned.items()):
            verb = "run the promoted instance of" if unit in cib.clones else "run"
            finite_score = next((constraint.get("score") for constraint in constraints if -INFINITY < score_or_zero(constraint.get("score", "0")) < 0), "")
            hint = f" (any negative score bans a node, even {finite_score})" if finite_score else ""
            yield diagnostic_at(*(cib.at(constraint) for constraint in constraints), message=f"only {node} may {verb} {unit}{hint}: when that node is lost, {unit} is down")


def _is_ban(location: Element) -> bool:
    """Return whether a location constraint, or one of its rules, has a negative score."""
    return any(score_or_zero(element.get("score", "0")) < 0 for element in (location, *location.all("rule")))


@cib_rule("unit-twice", "Pacemaker Explained, systemd resources: a unit runs once a node", SHOWN_BY_MOVE)
def unit_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources manage the same systemd unit or init script, so stopping one stops the other."""
    seen: dict[str, Primitive] = {}
    for resource in config.cib.resources:
        if resource.kind not in ("systemd", "service", "lsb", "upstart") or resource.clone is not None:
            continue
        first = seen.setdefault(resource.type.removesuffix(".service"), resource)
        are_kept_apart = any({resource.top_level_id, first.top_level_id} == set(pair) for colocation in config.cib.constraints("rsc_colocation")
                     if score_or_zero(colocation.get("score", "INFINITY")) <= -INFINITY for pair in config.cib.dependencies(colocation))
        if first is not resource and not are_kept_apart:
            yield diagnostic_at(resource.location, first.location, message=f"{resource.id} and {first.id} manage the same unit {resource.type}: when they share a node, stopping one stops the other")
