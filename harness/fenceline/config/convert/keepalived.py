"""keepalived.conf, one file or one of each director, as a topology; see keepalived.conf(5)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.keepalivedtext import INCLUDES, directors_of, with_included
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.convert.lvs import balanced_by, virtual_servers
from fenceline.config.formats.names import identifier
from fenceline.config.convert.proxychecks import PROCESSES, import_proxy
from fenceline.config.formats.source import DocumentExcerpt, Source
from fenceline.config.convert.vrrp import OWNER, VrrpInstance, deaf
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration

#: Global definitions that say nothing of who is master.
_SILENT = frozenset({"notification_email", "notification_email_from", "smtp_server", "smtp_connect_timeout",
                     "smtp_alert", "router_id", "lvs_id", "enable_script_security", "script_user",
                     "vrrp_skip_check_adv_addr", "vrrp_version"})
_READ = frozenset({"state", "interface", "virtual_router_id", "priority", "advert_int", "nopreempt", "preempt",
                   "virtual_ipaddress", "unicast_peer", "unicast_src_ip", "mcast_src_ip", "track_script",
                   "authentication", "track_interface", "preempt_delay", "track_process"})
#: What each director has of its own: a difference in these is read, or has no bearing.
_OWN = frozenset({"state", "priority", "nopreempt", "interface", "unicast_src_ip", "unicast_peer", "mcast_src_ip",
                  "authentication", "global_defs", "preempt_delay"})
#: Blocks of an instance whose addresses move.
MOVES = ("virtual_ipaddress", "virtual_ipaddress_excluded")


@dataclass(frozen=True, slots=True)
class _Director:
    """One file: the director ``name`` with its instances."""

    name: str
    source: Source
    root: Directive

    def instances(self) -> Iterator[Directive]:
        """Its vrrp_instances."""
        return (one for one in self.root.all("vrrp_instance") if one.body is not None and len(one.words) > 1)


@dataclass(frozen=True, slots=True)
class _Instance(VrrpInstance):
    """A vrrp_instance of one director."""

    director: _Director

    def at(self, one: Directive) -> str:
        """The place of ``one`` of its lines."""
        return self.director.source.at(one.line)


def import_keepalived(draft: Draft, sources: Sequence[Source]) -> Draft:
    """Fills ``draft`` with what the files of the directors describe.

    Raises:
        FencelineError: there is no VRRP instance with an address in them, or an argument is none.
    """
    files = with_included(sources)
    read = [(name, one) for source in files for name, one in directors_of(source, len(files) == 1)]
    parsed = [(source, parse_blocks(source, "#!", by_line=True)) for _, source in read]
    directors = _directors(draft, parsed, [name for name, _ in read])
    first = directors[0]
    for other in directors[1:]:
        _call_alike(draft, first, other)
    names = dict.fromkeys(one.words[1] for director in directors for one in director.instances())
    if not names:
        asked = ", ".join(one.value for one in first.root.all(*INCLUDES))
        raise FencelineError(f"{first.source.name} has no vrrp_instance: there is no address that could move"
                             f"{asked and f'. It includes {asked}: give that along'}")
    draft.raw["stack"] = {"kind": "keepalived"}
    services = {name: _instance(draft, directors, name, number) for number, name in enumerate(names)}
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{first.source.name}: no vrrp_instance has a virtual_ipaddress that can be expressed")
    _sync_groups(draft, first, services)
    for director in directors:
        _rest(draft, director)
    for other in directors[1:]:
        if other.source is not first.source:
            _differences(draft, first, other)
    return draft.finish()


def _call_alike(draft: Draft, first: _Director, other: _Director) -> None:
    """Calls the instances of ``other`` as ``first`` does: directors know each other's by their virtual_router_id alone,
    names are a file's own."""
    names = {one.words[1] for one in first.instances()}
    ids = {identity.value: one.words[1] for one in first.instances() if (identity := one.last("virtual_router_id"))}
    own = {one.words[1] for one in other.instances()}
    for one in other.instances():
        identity, name = one.last("virtual_router_id"), one.words[1]
        same = ids.get(identity.value) if identity else None
        if name not in names and same is not None and same not in own:
            one.words = (one.name, same)
            draft.note(other.source.at(one.line), f"{name} is {same} of {first.name}: both have the "
                                                  f"virtual_router_id {identity.value}")


def _directors(draft: Draft, parsed: list[tuple[Source, Directive]], names: Sequence[str]) -> list[_Director]:
    """The directors, by their config-ids, the names that they give themselves, or numbers; of a single file, those that
    it speaks of, with priorities below its own."""
    ids = []
    for (_source, root), name in zip(parsed, names, strict=True):
        found = [one.value for block in root.all("global_defs") for one in block.all("router_id", "lvs_id")]
        # a name may be a full one; an address is none
        short = found[-1].split(".")[0] if found else name
        ids.append("" if short.isdigit() else identifier(short, ""))
    distinct = len(parsed) > 1 and all(ids) and len(set(ids)) == len(ids)
    directors = []
    for index, (source, root) in enumerate(parsed):
        name = draft.node(ids[index] if distinct else f"lb{index + 1}", source.at(1))
        directors.append(_Director(name, source, root))
    if len(parsed) == 1:
        source, root = parsed[0]
        peers = max((len(block.body or ()) for one in root.all("vrrp_instance") for block in one.all("unicast_peer")),
                    default=0)
        others = [draft.node(f"lb{number}", source.at(1)) for number in range(2, 2 + max(peers, 1))]
        draft.note(source.at(1), f"one director's file: {', '.join(others)} {'is' if len(others) == 1 else 'are'} "
                                 "taken to be the same, with a lower priority (or, where it says BACKUP, a higher one)")
    return directors


def _instance(draft: Draft, directors: list[_Director], name: str, number: int) -> str | None:
    """One VRRP instance, as all directors together have it; returns the service that it became."""
    told: list[_Instance] = []
    for director in directors:
        first, *others = [one for one in director.instances() if one.words[1] == name] or [None]
        told += [_Instance(director.root, first, director)] if first else []
        for one in others:
            draft.note(director.source.at(one.line), f"vrrp_instance {name} is there twice: the first counts")
    director, instance = told[0].director, told[0].block
    place = director.source.at(instance.line)
    group: list[dict[str, Any]] = []
    addresses = list(instance.inside("virtual_ipaddress"))
    servers: dict[str, list[Directive]] = {}
    for one in virtual_servers(director.root):
        servers.setdefault(one.words[1], []).append(one)
    ranks = sorted(((one.priority, one.waits is not None) for one in told), reverse=True)
    proxy = import_proxy(draft, director.source, director.root, instance,
                         any(one.name.split("/")[0] in servers for one in addresses), ranks)
    # an address that is balanced comes before those that only move along
    addresses.sort(key=lambda one: one.name.split("/")[0] not in servers)
    for one in addresses:
        part = draft.vip(one.name, director.source.at(one.line), group)
        balanced = servers.get(one.name.split("/")[0], [])
        if part:
            group.append(part)
            answers = balanced_by(draft, director.source, balanced) if balanced else proxy
            group += [answers] if answers else []
        for lost in balanced if part is None else ():
            draft.note(director.source.at(lost.line), f"{' '.join(lost.words)}: left out with its address")
    if group and len(group) == 1:
        draft.note(place, f"{name}: nothing that a topology has answers on its address")
    order, failback = _order(draft, told, [one.name for one in directors])
    service = draft.service(name, place, group, {"nodes": order, "failback": failback})
    if service:
        _stack(draft, director, instance, number)
        _preempt_delay(draft, told)
    for one in told:
        draft.note_unknown(one.director.source, one.block, _READ)
        for block in one.block.all("authentication"):
            draft.note(one.at(block), "authentication: VRRP version 3 has none")
        for (line, _), why in deaf(told[0], one):
            draft.note(one.at(line), f"{name}: {why}: the directors do not take each other's adverts, and both have "
                                     "the address: here they do")
    return service


def _sync_groups(draft: Draft, director: _Director, services: dict[str, str | None]) -> None:
    """What moves together, of what became a service."""
    raw, seen = draft.raw["services"], set()
    for group in director.root.all("vrrp_sync_group"):
        place = director.source.at(group.line)
        members = [services[name] for name in _members(group) if services.get(name) and name not in seen]
        seen |= set(_members(group))
        if len(members) < 2:
            draft.note(place, f"vrrp_sync_group {group.value}: fewer than two of its services are left")
        elif any(raw[one]["domain"] != raw[members[0]]["domain"] for one in members):
            draft.note(place, f"vrrp_sync_group {group.value}: left out, as its instances prefer different directors")
        else:
            name = identifier(group.value, "front")
            draft.raw["stack"].setdefault("sync_groups", {})[name] = members
        draft.note_unknown(director.source, group, frozenset({"group"}))


def _members(group: Directive) -> list[str]:
    return list(dict.fromkeys(word for one in group.inside("group") for word in one.words))


def _order(draft: Draft, told: list[_Instance], names: list[str]) -> tuple[list[str], bool]:
    """([directors, best first], whether the best takes the address back)."""
    ranks: dict[str, int] = {}
    for one in told:
        rank, line = one.priority, one.block.last("priority")
        ranks[one.director.name] = rank
        if line and draft.parse_number(line.value, one.at(line)) != rank:
            draft.note(one.at(line), f"priority {line.value}: it is from 1 to {OWNER}: keepalived takes {rank}")
    masters = [one.at(one.block) for one in told if isinstance(one.director.source, DocumentExcerpt)
               and any(state.value == "MASTER" for state in one.block.all("state"))]
    if len(told) > 2 and len(masters) > 1:
        raise FencelineError(f"{' and '.join(masters)} are each the MASTER: the page shows several clusters: put the "
                             "files of one into files of their own")
    order = sorted(ranks, key=lambda name: -ranks[name])
    equal = [name for name in order[1:] if ranks[name] == ranks[order[0]]]
    if equal:
        other = next(one for one in told if one.director.name == equal[0])
        draft.note(other.at(other.block.last("priority") or other.block),
                   f"{' and '.join([order[0], *equal])} have the same priority {ranks[order[0]]}: the higher address "
                   f"wins there, and neither preempts the other; here {order[0]} is the first, without fail-back")
    for one, after in pairwise(order):
        if ranks[one] == ranks[after] != ranks[order[0]]:
            draft.note(told[0].at(told[0].block), f"{one} and {after} have the same priority {ranks[one]}: the higher "
                                                  f"address wins there; here {one} comes first")
    others = [name for name in draft.cluster_nodes if name not in ranks]
    best = _best(told)
    if len(names) == 1 and best.word("state", "MASTER") != "MASTER" and best.waits is None and best.priority != OWNER:
        order = [*others, *order]
    else:
        order += others
    for one in told:
        idle = one.nopreempt
        if idle is not None and one is best and best.waits is None:
            why = "the state MASTER" if best.is_master else f"the priority {OWNER}"
            draft.note(one.at(idle), f"nopreempt has no effect with {why}: it preempts")
        elif idle is not None and best.nopreempt is None:
            draft.note(one.at(idle), f"nopreempt of {one.director.name}: without effect, as {best.director.name} is "
                                     "preferred and has none: that preempts")
    return order, best.waits is None and not equal


def _best(told: Sequence[_Instance]) -> _Instance:
    """The preferred one."""
    return max(told, key=lambda one: one.priority)


def _preempt_delay(draft: Draft, told: Sequence[_Instance]) -> None:
    """How long the preferred director waits: nobody else takes anything back."""
    stack, best = draft.raw["stack"], _best(told)
    own = best.block.last("preempt_delay")
    for one in told:
        wait = one.block.last("preempt_delay")
        if wait is None or (one is not best and own is not None and own.value == wait.value):
            continue
        said = f"preempt_delay {wait.value}"
        if one is not best:
            draft.note(one.at(wait), f"{said} of {one.director.name}: without effect, as {best.director.name} is "
                                     "preferred")
        elif best.is_master or best.waits:
            why = "the state MASTER" if best.is_master else "nopreempt"
            draft.note(one.at(wait), f"{said} has no effect with {why}")
        else:
            seconds = format_duration(min(draft.parse_seconds(wait.value, one.at(wait)), 1000.0))
            if stack.setdefault("preempt_delay", seconds) != seconds:
                draft.note(one.at(wait), f"{said}: it is {stack['preempt_delay']} for all instances")


def _stack(draft: Draft, director: _Director, instance: Directive, number: int) -> None:
    """The stack's timing is one for all: the first instance's."""
    stack, source = draft.raw["stack"], director.source
    advert = instance.last("advert_int")
    interval = draft.parse_seconds(advert.value, source.at(advert.line)) if advert else 1.0
    interface = instance.last("interface")
    own = interface.value if interface else ""
    devices = {one.words[one.words.index("dev") + 1] if "dev" in one.words[:-1] else own
               for one in instance.inside("virtual_ipaddress")}
    told = {"advert_interval": format_duration(interval),
            "transport": "unicast" if instance.last("unicast_peer") else "multicast",
            "adverts_on": "heartbeat" if devices and own not in devices else "service"}
    for key, value in told.items():
        if stack.setdefault(key, value) != value:
            draft.note(source.at(instance.line), f"{key} {value}: it is {stack[key]} for all instances")
    identity = instance.last("virtual_router_id")
    if identity is None:
        return
    router_id = draft.parse_number(identity.value, source.at(identity.line))
    if not number and 1 <= router_id <= 200:
        stack["router_id_first"] = router_id
    elif stack.get("router_id_first", 51) + number != router_id:
        draft.note(source.at(identity.line), f"virtual_router_id {router_id}: ids are counted from "
                                             f"{stack.get('router_id_first', 51)}")


def _differences(draft: Draft, first: _Director, other: _Director) -> None:
    """What ``other`` has that ``first``, after which all is made, has not, and the other way round."""
    for mine, theirs in ((first, other), (other, first)):
        known = {path for path, _ in _lines_of(theirs.root, ())}
        for path, one in _lines_of(mine.root, ()):
            if path not in known and (path[:-1] in known or len(path) == 1):  # else it is in what was said already
                is_read = len(path) < 2 or path[0][0] != "vrrp_instance" or path[1][0] in _READ
                draft.note(mine.source.at(one.line), f"{' '.join(one.words)}: only {mine.name} has it" + (
                    f"; here it is as {first.name} has it" if is_read else ""))


def _lines_of(block: Directive, above: tuple[Any, ...]) -> Iterator[tuple[tuple[Any, ...], Directive]]:
    """Every directive below ``block`` that is not a director's own, with the names of those that it is in."""
    for one in block.body or ():
        if one.name not in _OWN:
            path = (*above, one.words)
            yield path, one
            yield from _lines_of(one, path)


def _rest(draft: Draft, director: _Director) -> None:
    """What else is in the file."""
    source = director.source
    balanced = {one.name.split("/")[0] for instance in director.instances()
                for one in instance.inside("virtual_ipaddress")}
    tracked = {one.name for block in director.root.body for one in block.inside("track_script", "track_process")}
    for one in director.root.body:
        place = source.at(one.line)
        if one.name in ("vrrp_script", *PROCESSES) and one.value not in tracked:
            draft.note(place, f"{one.name} {one.value}: no instance tracks it")
        if one.name in ("vrrp_instance", "vrrp_script", *PROCESSES, "vrrp_sync_group", "virtual_server_group"):
            continue
        if one.name == "virtual_server":
            told = virtual_servers(Directive((), 1, [one, *director.root.all("virtual_server_group")]))
            if not any(each.words[1] in balanced for each in told):
                draft.note(place, f"{' '.join(one.words)}: its address is no instance's; left out")
        elif one.name == "global_defs":
            draft.note_unknown(source, one, _SILENT)
        elif one.name == "include":
            draft.note(place, f"include {one.value}: not read")
        else:
            draft.note(place, f"{' '.join(one.words)}: not expressed")


register_file_kind(FileKind(
    name="keepalived.conf", order=40, allows_several=True,
    read=lambda draft, files: import_keepalived(draft, files["keepalived.conf"]),
    pattern=re.compile(r"^\s*(@\^?\w+\s+)?(global_defs|bfd_instance|garp_group|"
                     r"(vrrp|virtual|static|track)_\w+|real_server)\b(?!\s*=|:)", re.MULTILINE)))
