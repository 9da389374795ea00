"""What two nodes may have at once, and only one may: a file system, an address, the promoted role."""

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
from fenceline.config.lint.storage import mirrors

#: File systems of one machine alone.
_OF_ONE = ("ext2", "ext3", "ext4", "xfs", "btrfs", "reiserfs", "jfs", "f2fs")
#: What keeps its copies on disks of the nodes themselves.
_BRICKS = ("glusterd", "glusterfs-server", "glusterfsd", "minio", "ceph-osd")


def _may_part(cib: Cib, one: Primitive, other: Primitive) -> bool:
    """Whether the two may be on different nodes at once."""
    if one.top_level_id == other.top_level_id:
        return one.clone is not None
    return not any({one.top_level_id, other.top_level_id} == set(pair) for told in cib.constraints("rsc_colocation")
                   if score_or_zero(told.get("score", "INFINITY")) >= INFINITY for pair in cib.dependencies(told))


@cib_rule("disk-mounted-twice", "mount(8); Red Hat, Configuring GFS2: a local file system is mounted by one node",
          SHOWN_BY_REJOIN)
def mounted_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system that is not a cluster's, on several nodes at once."""
    cib = config.cib
    mounts = [one for one in cib.resources if one.type == "Filesystem" and one.value("fstype").lower() in _OF_ONE
              and not {"ro", "bind"} & set(one.value("options").split(",")) and "subvol" not in one.value("options")]
    local = any(one.type in _BRICKS for one in cib.resources)
    for one in mounts:
        meta = cib.meta_of(one.clone) if one.clone is not None else {}
        if one.clone is not None and meta.get("clone-max", ("", ""))[0] != "1" and not local and not cib.is_promotable(
                one.clone.get("id")):
            yield diagnostic_at(one.location, cib.at(one.clone), one.parameters["fstype"][1],
                     message=f"{one.id}: {one.value('fstype')} on {one.value('device')} is mounted by all nodes at once: "
                          "it is no cluster's file system, and is destroyed")
    for one in cib.resources:
        if one.type == "LVM-activate" and one.value("vg_access_mode") == "lvmlockd" and one.clone is not None and (
                one.value("activation_mode", "exclusive") != "shared"):
            yield diagnostic_at(one.parameters.get("activation_mode", one.parameters["vg_access_mode"])[1], cib.at(one.clone),
                     message=f"{one.id}: activated for one node alone (activation_mode), and cloned: the second node "
                          "can't have it")
    for index, one in enumerate(mounts):
        for other in mounts[:index]:
            if one.value("device") != other.value("device") or not one.value("device") or not (
                    one.clone is other.clone is None):
                continue
            if one.top_level_id == other.top_level_id and one.value("directory") != other.value("directory"):
                yield diagnostic_at(one.parameters["device"][1], other.parameters["device"][1],
                         message=f"{one.id} and {other.id} mount {one.value('device')}: {one.value('directory')} and "
                              f"{other.value('directory')} are one folder, and what should be in one of them is not "
                              "there")
            elif _may_part(cib, one, other):
                yield diagnostic_at(one.parameters["device"][1], other.parameters["device"][1],
                         message=f"{one.id} and {other.id} mount {one.value('device')}, and may be on different nodes: it "
                              "is destroyed")


@cib_rule("address-twice", "ocf_heartbeat_IPaddr2(7): ip", SHOWN_BY_POWER_LOSS)
def address_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources for one address."""
    seen: dict[str, Primitive] = {}
    own = {address: node for node in (nodes_of(config.corosync) if config.corosync else ())
           for address in (part.value for part in node.body or () if part.name.startswith("ring"))}
    for one in config.cib.resources:
        if one.type in ADDRESS_AGENTS and one.value("ip") in own:
            yield diagnostic_at(one.parameters["ip"][1], config.corosync.at(own[one.value("ip")]),
                     message=f"{one.id}: {one.value('ip')} is a node's own address: both have it when the service is "
                          "elsewhere")
        if one.type == "IPaddr2" and one.clone is not None and one.value("nic")[:2] != "lo" and not is_true(
                config.cib.meta_of(one.clone), "globally-unique", False) and not config.cib.is_promotable(
                one.clone.get("id")) and config.cib.meta_of(one.clone).get("clone-max", ("", ""))[0] != "1":
            yield diagnostic_at(config.cib.at(one.clone), message=f"{one.id} is in a clone that is not globally unique: all nodes "
                                                       f"have the address {one.value('ip')} at once")
        address = one.value("ip").split("/")[0]
        if one.type in ADDRESS_AGENTS and address and one.clone is None and one.value("nic") != "lo":
            if address in seen and _may_part(config.cib, one, seen[address]):
                yield diagnostic_at(one.parameters["ip"][1], seen[address].parameters["ip"][1],
                         message=f"{one.id} and {seen[address].id} have the address {address}: two nodes answer for it")
            elif address in seen and one.top_level_id == seen[address].top_level_id:
                yield diagnostic_at(one.parameters["ip"][1], seen[address].parameters["ip"][1],
                         message=f"{one.id} and {seen[address].id} have the address {address}: what the second one was "
                              "for is not there")
            seen.setdefault(address, one)


@cib_rule("drbd-clone", "ocf_linbit_drbd(7): notify, master-max and allow-two-primaries", SHOWN_BY_REJOIN)
def drbd_clone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What DRBD's agent refuses, or what lets both nodes mount what is for one."""
    cib = config.cib
    for one in cib.resources:
        if one.agent != "ocf:linbit:drbd":
            continue
        if one.clone is None or not cib.is_promotable(one.clone.get("id")):
            yield diagnostic_at(one.location, message=f"{one.id}: it is in no clone that can be promoted: no node is ever primary")
            continue
        meta = {name.replace("_", "-"): told for name, told in (one.meta | cib.meta_of(one.clone)).items()}
        if not is_true(meta, "notify", False) and not is_true(one.parameters, "ignore_missing_notifications", False):
            yield diagnostic_at(cib.at(one.clone), message=f"{one.clone.get('id')} has no notify=true: DRBD's agent refuses to "
                                              "start so")
        for word, wanted in (("clone-node-max", "1"), ("promoted-node-max", "1"), ("master-node-max", "1")):
            if meta.get(word, (wanted, ""))[0] != wanted:
                yield diagnostic_at(meta[word][1], message=f"{one.clone.get('id')}: {word} is {meta[word][0]}, and a node has one "
                                             "replica, which is promoted or not: DRBD's agent refuses it")
        for mirror in mirrors(config):
            copies = [word for on in mirror.block.all("on") if on.body is not None for word in on.words[1:]]
            run = meta.get("clone-max", ("", ""))
            if mirror.block.words[1] == one.value("drbd_resource") and run[0].isdigit() and 1 < int(run[0]) < len(
                    {short_name(name) for name in copies} & {short_name(name) for name in config.members}):
                yield diagnostic_at(run[1], mirror.file.at(mirror.block),
                         message=f"{one.clone.get('id')} runs on {run[0]} nodes, and {mirror.block.value} has replicas "
                              f"on {len(copies)}: one of them is never connected")
        most = meta.get("promoted-max") or meta.get("master-max") or ("1", "")
        types = {mount.value("fstype").lower() for mount in cib.resources if mount.type == "Filesystem"
                 and re.match(r"/dev/drbd", mount.value("device")) and _is_on(cib, mount, one)}
        if most[0] not in ("0", "1") and types and not types & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(most[1], message=f"{one.clone.get('id')} is promoted on {most[0]} nodes, and has "
                                   f"{', '.join(sorted(types))} on it, which is no cluster's file system")
        elif most[0] not in ("0", "1"):
            for mirror in mirrors(config):
                told = mirror.all(("net",), "allow-two-primaries")
                if mirror.block.words[1] == one.value("drbd_resource") and (
                        not told or told[-1][1].value.lower() == "no"):
                    yield diagnostic_at(most[1], mirror.file.at(told[-1][1] if told else mirror.block), message=(
                        f"{one.clone.get('id')} is promoted on {most[0]} nodes, and {mirror.block.value} has no "
                        "allow-two-primaries: DRBD refuses the second one"))


def _is_on(cib: Cib, mount: Primitive, mirror: Primitive) -> bool:
    """Whether ``mount`` is on the replica ``mirror``: the only one, or the one that constraints name."""
    others = {one.top_level_id for one in cib.resources if one.agent == "ocf:linbit:drbd"}
    return len(others) == 1 or any((mount.top_level_id, mirror.top_level_id) in cib.dependencies(told)
                                   for told in cib.constraints("rsc_colocation", "rsc_order"))


@cib_rule("no-other-node", "Pacemaker Explained, location constraints", SHOWN_BY_POWER_LOSS)
def no_other(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that only one node may run, or be promoted on, though nobody forgot a ban there. Each node with one of
    its own kind is meant so."""
    cib = config.cib
    if nothing_may_run(config):
        yield diagnostic_at(config.option("symmetric-cluster").location, message="symmetric-cluster is off, and no location lets "
                                                                  "anything run anywhere: nothing starts")
        return
    for name, clone in cib.clones.items():
        most = cib.meta_of(clone).get("clone-max", ("", ""))
        # a stacked DRBD is where the lower one is promoted, and there alone
        is_stacked = any(mine == name for one in cib.constraints("rsc_colocation") for mine, _ in cib.dependencies(one)) or any(
            one.is_stacked and one.block.value in {part.value("drbd_resource") for part in cib.primitives_in.get(name, ())}
            for one in mirrors(config))
        if most[0] == "1" and cib.is_promotable(name) and len(config.members) > 1 and not is_stacked:
            yield diagnostic_at(most[1], message=f"{name} has one instance (clone-max=1): there is no other one to be promoted when "
                                   "that is lost")
        needed = {mine for one in cib.constraints("rsc_colocation") for mine, its in cib.dependencies(one)
                  if its == name != mine}
        where = allowed_nodes(config, {name, *(one.id for one in cib.primitives_in.get(name, ()))})
        # one instance for one other is as good as no clone
        if is_storage(cib, name) and not cib.is_promotable(name) and most[0].isdigit() and int(most[0]) < len(
                where) and (len(needed) > 1 or (needed and most[0] != "1")):
            yield diagnostic_at(most[1], message=f"{name} has clone-max={most[0]}, and {len(where)} nodes may have it: "
                                   f"{', '.join(sorted(needed))} can't go to the others")
    units = dict.fromkeys(one.top_level_id for one in cib.resources if not one.is_remote and (
        one.clone is None or cib.is_promotable(one.top_level_id)))
    # what stops before another one is promoted or started there makes room for it, and may be away
    spare = {cib.top_level_id_of(one.get("first")) for one in cib.constraints("rsc_order") if one.get("first-action") == "stop"
             and one.get("then-action") in ("start", "promote")}
    alone: dict[str, tuple[str, list[Element]]] = {}
    for unit in (one for one in units if one not in spare):
        names = {unit, *(one.id for one in cib.primitives_in[unit])}
        where = allowed_nodes(config, names, promoted=True)
        told = [one for one in cib.constraints("rsc_location") if cib.location_targets(one) & names]
        if not where and not cib.remotes and not any(map(is_leftover, told)):
            yield diagnostic_at(*(map(cib.at, told) if told else [cib.primitives_in[unit][0].location]),
                     message=f"no node may run {unit}: " + ("it is banned from all" if told else
                                                        "symmetric-cluster is off, and no location lets it"))
        elif len(where) == 1 and len(config.members) > 1 and told and not any(map(is_leftover, told)):
            # where only some may run it, no line says who may not
            alone[unit] = where[0], [one for one in told if _keeps_off(one)] or told
    for unit, (node, told) in alone.items():
        agents = {one.agent for one in cib.primitives_in[unit]}
        if not any(its != node and agents == {one.agent for one in cib.primitives_in[other]}
                   for other, (its, _) in alone.items()):
            how = "be promoted to run" if unit in cib.clones else "run"
            mild = next((one.get("score") for one in told if -INFINITY < score_or_zero(one.get("score", "0")) < 0), "")
            why = f": any score below 0 keeps it away, {mild} too" if mild else ""
            yield diagnostic_at(*(cib.at(one) for one in told), message=f"only {node} may {how} {unit}{why}: when it is lost, {unit} "
                                                          "serves nowhere")


def _keeps_off(location: Element) -> bool:
    """Whether a location is against its node."""
    return any(score_or_zero(one.get("score", "0")) < 0 for one in (location, *location.all("rule")))


@cib_rule("unit-twice", "Pacemaker Explained, systemd resources: a unit runs once a node", SHOWN_BY_MOVE)
def unit_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One unit in two services: when both are on one node, who stops stops the other, too."""
    seen: dict[str, Primitive] = {}
    for one in config.cib.resources:
        if one.kind not in ("systemd", "service", "lsb", "upstart") or one.clone is not None:
            continue
        first = seen.setdefault(one.type.removesuffix(".service"), one)
        apart_ = any({one.top_level_id, first.top_level_id} == set(pair) for told in config.cib.constraints("rsc_colocation")
                     if score_or_zero(told.get("score", "INFINITY")) <= -INFINITY for pair in config.cib.dependencies(told))
        if first is not one and not apart_:
            yield diagnostic_at(one.location, first.location, message=f"{one.id} and {first.id} are the same unit {one.type}: where both "
                                                  "are on one node, to stop one of them stops the other")
