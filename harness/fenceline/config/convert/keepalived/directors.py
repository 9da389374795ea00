"""Convert keepalived.conf to a topology; see keepalived.conf(5).

A director is a machine that runs keepalived. The input is one file, or one for each director.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.convert.keepalived.track_scripts import PROCESS_TRACKERS, import_proxy
from fenceline.config.convert.keepalived.virtual_servers import import_first_virtual_server, virtual_servers
from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.keepalived.preprocessor import INCLUDES, expand_includes, split_by_director
from fenceline.config.formats.keepalived.vrrp import OWNER_PRIORITY, VrrpInstance, advert_mismatches
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import DocumentExcerpt, Source
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration

_MAX_PREEMPT_DELAY_S = 1000.0  # keepalived's limit
#: A topology numbers its VRRP instances consecutively, from ``stack.router_id_first``.
_DEFAULT_FIRST_ROUTER_ID, _MAX_ROUTER_ID = 51, 255
#: Global definitions that do not affect which director is master.
_IRRELEVANT_GLOBALS = frozenset(
    {
        "notification_email",
        "notification_email_from",
        "smtp_server",
        "smtp_connect_timeout",
        "smtp_alert",
        "router_id",
        "lvs_id",
        "enable_script_security",
        "script_user",
        "vrrp_skip_check_adv_addr",
        "vrrp_version",
    }
)
_KNOWN_OPTIONS = frozenset(
    {
        "state",
        "interface",
        "virtual_router_id",
        "priority",
        "advert_int",
        "nopreempt",
        "preempt",
        "virtual_ipaddress",
        "unicast_peer",
        "unicast_src_ip",
        "mcast_src_ip",
        "track_script",
        "authentication",
        "track_interface",
        "preempt_delay",
        "track_process",
    }
)
#: Options that normally differ between directors. The differences are converted, or irrelevant.
_PER_DIRECTOR_OPTIONS = frozenset(
    {
        "state",
        "priority",
        "nopreempt",
        "interface",
        "unicast_src_ip",
        "unicast_peer",
        "mcast_src_ip",
        "authentication",
        "global_defs",
        "preempt_delay",
    }
)


@dataclass(frozen=True, slots=True)
class _Director:
    """One director: its node ``name`` and its parsed file."""

    name: str
    source: Source
    root: Directive

    def instances(self) -> Iterator[Directive]:
        """Return its ``vrrp_instance`` blocks."""
        return (
            directive
            for directive in self.root.all("vrrp_instance")
            if directive.body is not None and len(directive.words) > 1
        )


@dataclass(frozen=True, slots=True)
class _Instance(VrrpInstance):
    """A vrrp_instance of one director."""

    director: _Director

    def at(self, directive: Directive) -> str:
        """Return the location of one of its directives."""
        return self.director.source.at(directive.line)


def import_keepalived(draft: Draft, sources: Sequence[Source]) -> Draft:
    """Convert the directors' files into ``draft``.

    Raises:
        FencelineError: If they have no VRRP instance with an address, or a value is invalid.
    """
    files = expand_includes(sources)
    per_director = [(name, text) for source in files for name, text in split_by_director(source, len(files) == 1)]
    parsed = [(source, parse_blocks(source, "#!", by_line=True)) for _, source in per_director]
    directors = _add_directors(draft, parsed, [name for name, _ in per_director])
    first = directors[0]
    for other in directors[1:]:
        _align_instance_names(draft, first, other)
    names = dict.fromkeys(directive.words[1] for director in directors for directive in director.instances())
    if not names:
        includes = ", ".join(directive.value for directive in first.root.all(*INCLUDES))
        raise FencelineError(
            f"{first.source.name} has no vrrp_instance, and so no floating "
            f"address{includes and f'. It includes {includes}: give that as well'}"
        )
    draft.raw["stack"] = {"kind": "keepalived"}
    services = {name: _import_instance(draft, directors, name, number, len(names)) for number, name in enumerate(names)}
    if not draft.raw["services"]:
        raise draft.error_with_notes(
            f"{first.source.name}: no vrrp_instance has a virtual_ipaddress that can be expressed"
        )
    _import_sync_groups(draft, first, services)
    for director in directors:
        _note_unconverted(draft, director)
    for other in directors[1:]:
        if other.source is not first.source:
            _note_differences(draft, first, other)
    return draft.finish()


def _align_instance_names(draft: Draft, first: _Director, other: _Director) -> None:
    """Rename the instances of ``other`` to match ``first``. Only the ``virtual_router_id`` identifies an instance."""
    names = {instance.words[1] for instance in first.instances()}
    ids = {
        id_directive.value: instance.words[1]
        for instance in first.instances()
        if (id_directive := instance.last("virtual_router_id"))
    }
    other_names = {instance.words[1] for instance in other.instances()}
    for instance in other.instances():
        id_directive, name = instance.last("virtual_router_id"), instance.words[1]
        matching_name = ids.get(id_directive.value) if id_directive else None
        if id_directive and name not in names and matching_name is not None and matching_name not in other_names:
            instance.words = (instance.name, matching_name)
            draft.note(
                other.source.at(instance.line),
                f"{name} is {matching_name} of {first.name}: both have the virtual_router_id {id_directive.value}",
            )


def _add_directors(draft: Draft, parsed: list[tuple[Source, Directive]], names: Sequence[str]) -> list[_Director]:
    """Add a node for each director, named by its router id, its config id or a number.

    For a single file, its peers are added too.
    """
    ids = []
    for (_source, root), name in zip(parsed, names, strict=True):
        router_ids = [
            directive.value for block in root.all("global_defs") for directive in block.all("router_id", "lvs_id")
        ]
        # Shorten a qualified name. An address is not usable as a name.
        short = router_ids[-1].split(".")[0] if router_ids else name
        ids.append("" if short.isdecimal() else identifier(short, ""))
    distinct = len(parsed) > 1 and all(ids) and len(set(ids)) == len(ids)
    directors = []
    for index, (source, root) in enumerate(parsed):
        name = draft.node(ids[index] if distinct else f"lb{index + 1}", source.at(1))
        directors.append(_Director(name, source, root))
    if len(parsed) == 1:
        source, root = parsed[0]
        peers = max(
            (
                len(block.body or ())
                for directive in root.all("vrrp_instance")
                for block in directive.all("unicast_peer")
            ),
            default=0,
        )
        others = [draft.node(f"lb{number}", source.at(1)) for number in range(2, 2 + max(peers, 1))]
        draft.note(
            source.at(1),
            f"only one director's file was given: {', '.join(others)} {'is' if len(others) == 1 else 'are'} assumed "
            "to be the same, with a lower priority (or a higher one, if the file says BACKUP)",
        )
    return directors


def _import_instance(draft: Draft, directors: list[_Director], name: str, number: int, count: int) -> str | None:
    """Convert the VRRP instance ``name`` of all directors, and return the name of its service."""
    instances: list[_Instance] = []
    for director in directors:
        definitions = [directive for directive in director.instances() if directive.words[1] == name]
        instances += [_Instance(director.root, first, director) for first in definitions[:1]]
        for directive in definitions[1:]:
            draft.note(
                director.source.at(directive.line),
                f"vrrp_instance {name} is defined twice: the first definition is used",
            )
    director, instance = instances[0].director, instances[0].block
    location = director.source.at(instance.line)
    group: list[dict[str, Any]] = []
    addresses = list(instance.inside("virtual_ipaddress"))
    servers: dict[str, list[Directive]] = {}
    for directive in virtual_servers(director.root):
        servers.setdefault(directive.words[1], []).append(directive)
    ranks = sorted(
        # (priority, never preempts) of each director, highest first
        ((configured.priority, configured.effective_nopreempt is not None) for configured in instances),
        reverse=True,
    )
    proxy = import_proxy(
        draft,
        director.source,
        director.root,
        instance,
        any(directive.name.split("/")[0] in servers for directive in addresses),
        ranks,
    )
    # Load-balanced addresses come first, since a service keeps only one.
    addresses.sort(key=lambda directive: directive.name.split("/")[0] not in servers)
    for directive in addresses:
        vip = draft.vip(directive.name, director.source.at(directive.line), group)
        balanced = servers.get(directive.name.split("/")[0], [])
        if vip:
            group.append(vip)
            application = import_first_virtual_server(draft, director.source, balanced) if balanced else proxy
            group += [application] if application else []
        for server in balanced if vip is None else ():
            draft.note(director.source.at(server.line), f"{' '.join(server.words)}: left out with its address")
    if len(group) == 1:
        draft.note(location, f"{name}: no application in the topology answers on its address")
    order, failback = _preference_order(draft, instances, [each_director.name for each_director in directors])
    service = draft.service(name, location, group, {"nodes": order, "failback": failback})
    if service:
        _import_stack(draft, director, instance, number, count)
        _import_preempt_delay(draft, instances)
    for configured in instances:
        draft.note_unknown(configured.director.source, configured.block, _KNOWN_OPTIONS)
        for block in configured.block.all("authentication"):
            draft.note(configured.at(block), "authentication: VRRP version 3 has none")
        for (line, _), reason in advert_mismatches(instances[0], configured):
            draft.note(
                configured.at(line),
                f"{name}: {reason}: the directors reject each other's adverts, and both hold the address: in the "
                "topology they accept them",
            )
    return service


def _import_sync_groups(draft: Draft, director: _Director, services: dict[str, str | None]) -> None:
    """Convert each ``vrrp_sync_group`` whose instances became services."""
    raw, seen = draft.raw["services"], set()
    for group in director.root.all("vrrp_sync_group"):
        location = director.source.at(group.line)
        members = [services[name] for name in _members(group) if services.get(name) and name not in seen]
        seen |= set(_members(group))
        if len(members) < 2:
            draft.note(location, f"vrrp_sync_group {group.value}: fewer than two of its services are left")
        elif any(raw[member]["domain"] != raw[members[0]]["domain"] for member in members):
            draft.note(
                location, f"vrrp_sync_group {group.value}: left out, as its instances prefer different directors"
            )
        else:
            name = identifier(group.value, "front")
            draft.raw["stack"].setdefault("sync_groups", {})[name] = members
        draft.note_unknown(director.source, group, frozenset({"group"}))


def _members(group: Directive) -> list[str]:
    return list(dict.fromkeys(word for directive in group.inside("group") for word in directive.words))


def _preference_order(draft: Draft, instances: list[_Instance], names: list[str]) -> tuple[list[str], bool]:
    """Return (the directors in order of preference, whether the preferred one takes the address back)."""
    priorities: dict[str, int] = {}
    for instance in instances:
        priority, line = instance.priority, instance.block.last("priority")
        priorities[instance.director.name] = priority
        if line and draft.parse_number(line.value, instance.at(line)) != priority:
            draft.note(
                instance.at(line),
                f"priority {line.value}: the range is 1 to {OWNER_PRIORITY}: keepalived uses {priority}",
            )
    masters = [
        instance.at(instance.block)
        for instance in instances
        if isinstance(instance.director.source, DocumentExcerpt)
        and any(state.value == "MASTER" for state in instance.block.all("state"))
    ]
    if len(instances) > 2 and len(masters) > 1:
        raise FencelineError(
            f"{' and '.join(masters)} are each the MASTER: the document shows several clusters: copy the "
            "configuration of one cluster into separate files"
        )
    order = sorted(priorities, key=lambda name: -priorities[name])
    equal = [name for name in order[1:] if priorities[name] == priorities[order[0]]]
    if equal:
        other = next(instance for instance in instances if instance.director.name == equal[0])
        draft.note(
            other.at(other.block.last("priority") or other.block),
            f"{' and '.join([order[0], *equal])} have the same priority {priorities[order[0]]}: the higher address "
            f"wins, and neither preempts the other; in the topology {order[0]} is the first, without failback",
        )
    for predecessor, successor in pairwise(order):
        if priorities[predecessor] == priorities[successor] != priorities[order[0]]:
            draft.note(
                instances[0].at(instances[0].block),
                f"{predecessor} and {successor} have the same priority {priorities[predecessor]}: the higher address "
                f"wins; in the topology {predecessor} comes first",
            )
    others = [name for name in draft.cluster_nodes if name not in priorities]
    preferred = _preferred(instances)
    is_backup = preferred.option("state", "MASTER") != "MASTER" and preferred.priority != OWNER_PRIORITY
    if len(names) == 1 and is_backup and preferred.effective_nopreempt is None:  # the only file is that of a backup
        order = [*others, *order]
    else:
        order += others
    for instance in instances:
        nopreempt = instance.nopreempt
        if nopreempt is not None and instance is preferred and preferred.effective_nopreempt is None:
            cause = "the state MASTER" if preferred.is_master else f"the priority {OWNER_PRIORITY}"
            draft.note(instance.at(nopreempt), f"nopreempt has no effect with {cause}: it preempts")
        elif nopreempt is not None and preferred.nopreempt is None:
            draft.note(
                instance.at(nopreempt),
                f"nopreempt of {instance.director.name}: without effect, as {preferred.director.name} is preferred and "
                "preempts",
            )
    return order, preferred.effective_nopreempt is None and not equal


def _preferred(instances: Sequence[_Instance]) -> _Instance:
    """Return the instance with the highest priority."""
    return max(instances, key=lambda instance: instance.priority)


def _import_preempt_delay(draft: Draft, instances: Sequence[_Instance]) -> None:
    """Convert ``preempt_delay``. Only that of the preferred director has an effect."""
    stack, preferred = draft.raw["stack"], _preferred(instances)
    preferred_delay = preferred.block.last("preempt_delay")
    for instance in instances:
        delay = instance.block.last("preempt_delay")
        if delay is None:
            continue
        if instance is not preferred and preferred_delay is not None and preferred_delay.value == delay.value:
            continue
        setting = f"preempt_delay {delay.value}"
        if instance is not preferred:
            draft.note(
                instance.at(delay),
                f"{setting} of {instance.director.name}: without effect, as {preferred.director.name} is preferred",
            )
        elif preferred.is_master or preferred.effective_nopreempt:
            cause = "the state MASTER" if preferred.is_master else "nopreempt"
            draft.note(instance.at(delay), f"{setting} has no effect with {cause}")
        else:
            seconds = format_duration(min(draft.parse_seconds(delay.value, instance.at(delay)), _MAX_PREEMPT_DELAY_S))
            if stack.setdefault("preempt_delay", seconds) != seconds:
                draft.note(instance.at(delay), f"{setting}: it is {stack['preempt_delay']} for all instances")


def _import_stack(draft: Draft, director: _Director, instance: Directive, number: int, count: int) -> None:
    """Convert the timing and transport. The values of the first of the ``count`` instances apply to all."""
    stack, source = draft.raw["stack"], director.source
    advert = instance.last("advert_int")
    interval = draft.parse_seconds(advert.value, source.at(advert.line)) if advert else 1.0
    interface = instance.last("interface")
    device = interface.value if interface else ""
    devices = {
        address.words[address.words.index("dev") + 1] if "dev" in address.words[:-1] else device
        for address in instance.inside("virtual_ipaddress")
    }
    settings = {
        "advert_interval": format_duration(interval),
        "transport": "unicast" if instance.last("unicast_peer") else "multicast",
        "adverts_on": "heartbeat" if devices and device not in devices else "service",
    }
    for key, value in settings.items():
        if stack.setdefault(key, value) != value:
            draft.note(source.at(instance.line), f"{key} {value}: it is {stack[key]} for all instances")
    id_directive = instance.last("virtual_router_id")
    if id_directive is None:
        return
    router_id = draft.parse_number(id_directive.value, source.at(id_directive.line))
    if not number and 1 <= router_id <= _MAX_ROUTER_ID + 1 - count:
        stack["router_id_first"] = router_id
    elif (first_id := stack.get("router_id_first", _DEFAULT_FIRST_ROUTER_ID)) + number != router_id:
        draft.note(
            source.at(id_directive.line),
            f"virtual_router_id {router_id}: ids are counted from {first_id}",
        )


def _note_differences(draft: Draft, first: _Director, other: _Director) -> None:
    """Note the directives that only one of two directors has. The topology follows ``first``."""
    for director, peer in ((first, other), (other, first)):
        known = {path for path, _ in _shared_directives(peer.root, ())}
        for path, directive in _shared_directives(director.root, ()):
            # Note only the outermost block that differs.
            if path not in known and (path[:-1] in known or len(path) == 1):
                is_converted = len(path) < 2 or path[0][0] != "vrrp_instance" or path[1][0] in _KNOWN_OPTIONS
                draft.note(
                    director.source.at(directive.line),
                    f"{' '.join(directive.words)}: only {director.name} has it"
                    + (f"; the topology follows {first.name}" if is_converted else ""),
                )


def _shared_directives(block: Directive, ancestors: tuple[Any, ...]) -> Iterator[tuple[tuple[Any, ...], Directive]]:
    """Yield (words of the enclosing directives and its own, directive) below ``block``, except per-director options."""
    for directive in block.body or ():
        if directive.name not in _PER_DIRECTOR_OPTIONS:
            path = (*ancestors, directive.words)
            yield path, directive
            yield from _shared_directives(directive, path)


def _note_unconverted(draft: Draft, director: _Director) -> None:
    """Add notes for the top-level directives that were not converted."""
    source = director.source
    floating_addresses = {
        directive.name.split("/")[0]
        for instance in director.instances()
        for directive in instance.inside("virtual_ipaddress")
    }
    tracked = {
        directive.name
        for block in director.root.children
        for directive in block.inside("track_script", "track_process")
    }
    for directive in director.root.children:
        location = source.at(directive.line)
        if directive.name in ("vrrp_script", *PROCESS_TRACKERS) and directive.value not in tracked:
            draft.note(location, f"{directive.name} {directive.value}: no instance tracks it")
        if directive.name in (
            "vrrp_instance",
            "vrrp_script",
            *PROCESS_TRACKERS,
            "vrrp_sync_group",
            "virtual_server_group",
        ):
            continue
        if directive.name == "virtual_server":
            servers = virtual_servers(Directive((), 1, [directive, *director.root.all("virtual_server_group")]))
            if not any(server.words[1] in floating_addresses for server in servers):
                draft.note(location, f"{' '.join(directive.words)}: no instance has its address; left out")
        elif directive.name == "global_defs":
            draft.note_unknown(source, directive, _IRRELEVANT_GLOBALS)
        elif directive.name == "include":
            draft.note(location, f"include {directive.value}: not read")
        else:
            draft.note(location, f"{' '.join(directive.words)}: not expressed")


register_file_kind(
    FileKind(
        name="keepalived.conf",
        order=40,
        allows_several=True,
        read=lambda draft, files: import_keepalived(draft, files["keepalived.conf"]),
        pattern=re.compile(
            r"^\s*(@\^?\w+\s+)?(global_defs|bfd_instance|garp_group|"
            r"(vrrp|virtual|static|track)_\w+|real_server)\b(?!\s*=|:)",
            re.MULTILINE,
        ),
    )
)
