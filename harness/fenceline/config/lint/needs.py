"""What is on a disk needs that disk: told by paths and devices, whatever the constraints say of it."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, CLUSTER_FILESYSTEMS, STORAGE_AGENTS
from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.cibvalues import INFINITY, points
from fenceline.config.convert.volumes import volume_of

#: What needs no file system, or is there for its sake.
NO_SERVICE = ("IPaddr2", "IPaddr", "IPsrcaddr", "IPv6addr", "MailTo", "portblock", "SendArp", "VIPArip", "Delay",
              "Raid1", "aws-vpc-move-ip", "awsvip", "awseip", "azure-lb", "gcp-vpc-move-vip", "rpcbind", "iscsid",
              "multipathd", "attribute", "Dummy", "anything")
_TOLD = "Pacemaker Explained, constraints: order and colocation"
#: {an agent: (its parameter, the agent that must be there first, what that one calls the same)}
_FIRST = {"iSCSILogicalUnit": ("target_iqn", "iSCSITarget", "iqn"), "IPsrcaddr": ("ipaddress", "IPaddr2", "ip"),
          "Route": ("source", "IPaddr2", "ip"),
          "named": ("monitor_ip", "IPaddr2", "ip")}  # its start waits until it answers there


def mounted_on(one: Primitive) -> str:
    """The folder that ``one`` brings; "" for none. A pool of ZFS is mounted by its name, where nobody says
    otherwise."""
    pool = one.value("pool") if one.type == "ZFS" else ""
    folder = one.value("directory") if one.type == "Filesystem" else f"/{pool}" if pool else ""
    return folder.rstrip("/")


def needs(cib: Cib) -> Iterator[tuple[Primitive, Primitive]]:
    """(a resource, another one that must be there before it, on the same node)."""
    mounted = [one for one in cib.resources if len(mounted_on(one)) > 2]
    for one in cib.resources:
        if one.type in ("Filesystem", "iSCSILogicalUnit", "crypt"):
            yield from ((one, other) for other in _below(cib, one))
        yield from ((one, other) for other in _locks(cib, one))
        mine, type_, its = _FIRST.get(one.type, ("", "", ""))
        yield from ((one, other) for other in cib.resources if mine and other.type == type_ and one.value(mine)
                    and one.value(mine) == other.value(its))
        words = [value for name, (value, _) in one.parameters.items() if name != "device"]
        for other in mounted:
            where = re.escape(mounted_on(other))
            if other is not one and any(re.search(rf"(?<![\w/.-]){where}/" if one.type == "Filesystem" else
                                                  rf"(?<![\w/.-]){where}(?![\w.-])", word) for word in words):
                yield one, other


def _locks(cib: Cib, one: Primitive) -> list[Primitive]:
    """Who keeps the locks that ``one`` needs: DLM those of a cluster's file system, lvmlockd those of a volume."""
    wanted = {"lvmlockd": "controld", "clvm": "controld", "o2cb": "controld"}.get(one.type, "")
    if one.value("vg_access_mode") == "lvmlockd":
        wanted = "lvmlockd"
    elif one.type == "Filesystem" and one.value("fstype") in CLUSTER_FILESYSTEMS:
        wanted = "controld"
    return [other for other in cib.resources if other.type == wanted][:1]


def _below(cib: Cib, mount: Primitive) -> list[Primitive]:
    """What makes the device of ``mount``, or of an iSCSI target's unit: its volume group, its replica, an array, or
    who knows its key."""
    device = mount.value("device") or mount.value("path") or mount.value("encrypted_dev")
    if not device.startswith("/dev/"):
        return []
    made = [one for one in cib.resources if one is not mount and device in (
        one.value("md_dev"), one.value("raiddev"), f"/dev/mapper/{one.value('crypt_dev')}")]
    if made:
        return made[:1]
    group, volume = volume_of(device)
    groups = [one for one in cib.resources if group and one.type in ("LVM", "LVM-activate")
              and group == (one.value("vgname") or one.value("volgrpname"))]
    volumes = [one for one in groups if one.value("lvname") == volume]
    if device.startswith("/dev/drbd"):
        mirrors = [one for one in cib.resources if one.agent == "ocf:linbit:drbd" and one.clone is not None]
        named = re.match(r"/dev/drbd/by-res/([^/]+)", device)
        if named:
            mirrors = [one for one in mirrors if one.value("drbd_resource") == named[1]]
        return mirrors if len(mirrors) == 1 else []
    return volumes[:1] or groups[:1]


def reaches(cib: Cib, tag: str, one: str, other: str) -> bool:
    """Whether constraints lead from ``one`` to ``other``: an order only that way, a colocation either way."""
    ties: dict[str, set[str]] = {}
    for told in cib.constraints(tag):
        if tag == "rsc_colocation" and points(told.get("score", "INFINITY")) <= 0:
            continue
        if tag == "rsc_order" and (told.get("kind", "Mandatory").lower() != "mandatory"
                                   or told.get("score", "INFINITY") == "0"):
            continue  # where the two are on different nodes, or start at different times, it says nothing
        for mine, its in cib.dependencies(told):
            ties.setdefault(mine, set()).add(its)
            if tag == "rsc_colocation":
                ties.setdefault(its, set()).add(mine)
    seen, rest = {one}, [one]
    for name in rest:  # grows as it goes
        rest += [its for its in ties.get(name, ()) if its not in seen]
        seen |= ties.get(name, set())
    return other in seen


@cib_rule("group-out-of-order", "Pacemaker Explained, groups: started in the order in which they stand", SHOWN_BY_TAKEOVER)
def out_of_order(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What is on a disk stands before it in their group."""
    cib = config.cib
    told = list(needs(cib)) + [(one, other) for one in cib.resources for other in cib.primitives_in.get(one.top_level_id, ())
                               if (one.type in ("mdraid", "Raid1") and other.type == "iscsi")
                               or (one.type == "Filesystem" and other.type == "iscsi"
                                   and one.value("device").startswith("/dev/"))
                               or (other.type == "CTDB" and re.fullmatch(r"[sn]mbd?|samba|winbindd?", one.type))]
    for members in {one.top_level_id: cib.primitives_in[one.top_level_id] for one in cib.resources}.values():
        groups = [one for one in members if one.type in ("LVM", "LVM-activate")]
        logins = [one for one in members if one.type == "iscsi"]
        # one that comes later may be the group on these disks
        if groups and logins and members.index(groups[-1]) < members.index(logins[0]):
            told.append((groups[-1], logins[0]))
    early = {one.id for one, _ in told}
    hasty: dict[str, list[Primitive]] = {}  # what comes too late is one mistake, whoever needs it
    for one, other in dict.fromkeys((one.id, other.id) for one, other in told):
        unit = next((members for name, members in cib.primitives_in.items() if {one, other} <= {part.id for part in members}),
                    [])
        names = [part.id for part in unit]
        if names and names.index(one) < names.index(other):
            hasty.setdefault(other, [unit[names.index(other)]]).append(unit[names.index(one)])
    for other, (later, *those) in hasty.items():
        how = "is mounted" if those[0].type == "Filesystem" else "starts"
        # the group's own line says the order, where it has one
        yield diagnostic_at(*(one.location for one in those), later.location, *(cib.at(outer) for outer in later.parents[:1]),
                 message=f"{' and '.join(one.id for one in those)} {how} before {other}, which it needs")
    for outer in (one for one in cib.root.walk() if one.tag == "group"):
        members = cib.primitives_in.get(outer.get("id"), [])
        mounts = [index for index, part in enumerate(members) if part.type in ("Filesystem", "ZFS")]
        services = [index for index, part in enumerate(members) if part.type not in (*STORAGE_AGENTS, *NO_SERVICE)]
        if mounts and services and services[-1] < mounts[0] and not early & {members[index].id for index in services}:
            yield diagnostic_at(*(members[index].location for index in services), members[mounts[0]].location,
                     message=f"{' and '.join(members[index].id for index in services)} before {members[mounts[0]].id} is "
                          "mounted, and nothing starts after it")


@cib_rule("address-before-exports", "Red Hat, Configuring an active/passive NFS server: the address starts after the "
          "exports", SHOWN_BY_TAKEOVER)
def too_early(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Clients that ask at the address, and are told that there is no such file system."""
    for name, members in config.cib.primitives_in.items():
        exports = [index for index, one in enumerate(members) if one.type == "exportfs"]
        early = [one for one in members[:exports[0] if exports else 0] if one.type in ADDRESS_AGENTS]
        # until portblock lets them, nobody asks
        if early and name == members[0].top_level_id and not any(one.type == "portblock" for one in members):
            yield diagnostic_at(*(one.location for one in early), members[exports[0]].location,
                     message=f"{' and '.join(one.id for one in early)} before {members[exports[0]].id}: in a failover "
                          "clients ask before anything is exported, and get a stale file handle")


def torn_groups(cib: Cib) -> dict[str, str]:
    """{a group: another one that has more in it, and nearly the same name}, where nothing binds the first."""
    names = [one.get("id") for one in cib.root.walk() if one.tag == "group"]
    bound = {name for one in cib.constraints("rsc_colocation", "rsc_order") for pair in cib.dependencies(one) for name in pair}
    found = {}
    for name in names:
        # numbers tell groups apart on purpose
        like = intended_name(name, [other for other in names if other != name and (
            re.findall(r"\d+", other) == re.findall(r"\d+", name) or sorted(other) == sorted(name))])
        if like and name not in bound and len(cib.primitives_in.get(name, ())) < len(cib.primitives_in.get(like, ())):
            found[name] = like
    return found


@cib_rule("group-torn", "Pacemaker Explained, groups; pcs(8), resource create --group", SHOWN_BY_TAKEOVER)
def torn(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource in a group that is called nearly as the others' is: it is bound to nothing."""
    cib = config.cib
    for name, like in torn_groups(cib).items():
        mine = cib.primitives_in[name]
        yield diagnostic_at(*(part.location for part in mine), message=f"{', '.join(part.id for part in mine)} is in the group {name}, "
                                                      f"and the others are in {like}: it may be on another node than "
                                                      "they are")


@cib_rule("disk-not-bound", _TOLD, SHOWN_BY_TAKEOVER)
def not_bound(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Neither together nor one after the other: what only one of them says has rules of its own."""
    cib, seen = config.cib, set()
    alone: dict[str, list[Primitive]] = {}
    apart = [set(pair) for pair in torn_groups(cib).items()]
    for one, other in needs(cib):
        if one.top_level_id == other.top_level_id or (one.top_level_id, other.top_level_id) in seen or {one.top_level_id, other.top_level_id} in apart:
            continue
        seen.add((one.top_level_id, other.top_level_id))
        if reaches(cib, "rsc_order", other.top_level_id, one.top_level_id) and not reaches(cib, "rsc_order", one.top_level_id, other.top_level_id):
            place = next((cib.at(told) for told in cib.constraints("rsc_order")
                          if (other.top_level_id, one.top_level_id) in cib.dependencies(told)), one.location)
            yield diagnostic_at(place, message=f"{other.id} waits for {one.id}, which needs it: the order is the wrong way round, "
                                 "and it starts without that, if at all")
        elif not any(reaches(cib, tag, one.top_level_id, other.top_level_id) for tag in ("rsc_order", "rsc_colocation")):
            alone.setdefault(other.id, [other]).append(one)
    for other, *those in alone.values():
        # where several need it, it is the one that was forgotten
        yield diagnostic_at(*(one.location for one in ((other, *those) if len(those) > 1 else (*those, other))),
                 message=f"{' and '.join(one.id for one in those)} needs {other.id}, and no constraint says so: it may be "
                      "on another node, and start before it")


@cib_rule("colocation-not-mandatory", "Pacemaker Explained, colocation: only INFINITY is mandatory", SHOWN_BY_TAKEOVER)
def advisory(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A wish, where the disk is needed."""
    cib = config.cib
    wanted = {(one.top_level_id, other.top_level_id) for one, other in needs(cib)}
    mirrors = {one.top_level_id for one in cib.resources if one.agent == "ocf:linbit:drbd"}
    firm = {pair for told in cib.constraints("rsc_colocation") if points(told.get("score", "INFINITY")) >= INFINITY
            for pair in cib.dependencies(told)}
    for told in cib.constraints("rsc_colocation"):
        score = points(told.get("score", "INFINITY"))
        for pair in cib.dependencies(told):
            if 0 < score < INFINITY and (pair in wanted or pair[1] in mirrors) and pair not in firm:
                yield diagnostic_at(cib.at(told), message=f"{pair[0]} is on {pair[1]}, and its colocation has the score {score}: "
                                            "where other scores are higher, it is put on a node without its disk")
                continue
            members = cib.primitives_in.get(pair[0], ())
            stays = sum(points(one.meta.get("resource-stickiness", ("0", ""))[0]) for one in members)
            if 0 < score < INFINITY and score <= stays and pair not in firm and pair[0] not in cib.clones and any(
                    one.type in ADDRESS_AGENTS for one in members) and told.get("with-rsc-role").lower() in (
                        "master", "promoted"):
                yield diagnostic_at(cib.at(told), message=f"{pair[0]} is to be where {pair[1]} is promoted, with a score of {score}, "
                                            f"and stays where it is with {min(stays, INFINITY)}: after a promotion "
                                            "elsewhere the address is with a replica")
