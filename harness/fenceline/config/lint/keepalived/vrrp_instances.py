"""Helpers that collect the VRRP instances of all directors, and rules for priorities, weights and adverts.

A director is a node that runs keepalived. The "peers" of an instance are its definitions on all directors. The
behaviour of each keyword was taken from the source code of keepalived 2.2.7.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import permutations
from pathlib import PurePosixPath

from fenceline.attach.keepalived_syntax import INCLUDES
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS, OWNER_PRIORITY, VrrpInstance, advert_mismatches
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_NOTHING,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import BlockFile, SourceConfig

#: Matches a command that stops keepalived itself.
_STOPS_KEEPALIVED = re.compile(
    r"^[^#\n]*(keepalived(\.service)?\s+stop\b|\b(stop|p?kill|killall)\s(?!-0)[^\n;|&]*keepalived)", re.MULTILINE
)
#: For each tracking block, the block that defines its entries.
_TRACK_DEFINITIONS = {
    "track_script": "vrrp_script",
    "track_process": "vrrp_track_process",
    "track_interface": "",
    "track_file": "vrrp_track_file",
}


@dataclass(frozen=True, slots=True)
class Instance(VrrpInstance):
    """A vrrp_instance of one director."""

    file: BlockFile

    def at(self, *names: str) -> str:
        """Return the location of the last directive with one of ``names``, or else that of the instance."""
        return self.file.at(self.block.last(*names) or self.block)

    @property
    def sync_group(self) -> Directive | None:
        """The instance's sync group, even if its name is misspelt there. Another rule reports the typo."""
        names = {block.words[1] for block in self.file.root.all("vrrp_instance") if len(block.words) > 1}
        return next(
            (
                group
                for group in self.file.root.all("vrrp_sync_group")
                if any(
                    self.block.words[1] in (name, intended_name(name, names))
                    for member in group.inside("group")
                    for name in member.words
                )
            ),
            None,
        )


def instances(config: SourceConfig) -> dict[str, list[Instance]]:
    """Return the VRRP instances of all directors, grouped by name.

    Names are local to a file, so instances with different names but the same virtual_router_id are grouped too.
    """
    by_name: dict[str, list[Instance]] = {}
    for file in config.keepalived:
        file_instances = [
            Instance(file.root, block, file)
            for block in file.root.all("vrrp_instance")
            if block.body is not None and len(block.words) > 1
        ]
        names = {instance.block.words[1] for instance in file_instances}
        for instance in file_instances:
            router_id, name = instance.option("virtual_router_id"), instance.block.words[1]
            same_id_names = [
                other
                for other, peers in by_name.items()
                if router_id
                and other not in names
                and peers[0].file is not file
                and peers[0].option("virtual_router_id") == router_id
            ]
            by_name.setdefault(name if name in by_name or not same_id_names else same_id_names[0], []).append(instance)
    return by_name


def find_definition(
    config: SourceConfig, director_file: BlockFile, keyword: str, name: str
) -> tuple[BlockFile, Directive] | None:
    """Return the file and block that define ``keyword name``, preferring ``director_file`` to an included file."""
    candidates = [
        (file, block)
        for file in config.keepalived
        for block in file.root.all(keyword)
        if block.words[1:2] == (name,) and (file is director_file or _is_included_file(file))
    ]
    return next((pair for pair in candidates if pair[0] is director_file), candidates[0] if candidates else None)


def _is_included_file(file: BlockFile) -> bool:
    """Return whether ``file`` has no vrrp_instance, and so can only be part of a director's configuration."""
    return not any(True for _ in file.root.all("vrrp_instance"))


def find_script(config: SourceConfig, command: str) -> InputFile | None:
    """Return the script that ``command`` runs, if it is among the input files."""
    paths = [token.strip("\"'") for token in command.split() if "/" in token]
    return next(
        (file for path in paths[:1] for file in config.service_files if file.basename == PurePosixPath(path).name), None
    )


def _ignores_weights(group: Directive | None) -> bool:
    """Return whether the instances of the sync ``group`` ignore the weights of their checks."""
    return group is not None and not any(group.all("sync_group_tracking_weight", "global_tracking"))


def _weighted_checks(config: SourceConfig, instance: Instance) -> Iterator[tuple[str, int, str]]:
    """Yield ``(name, weight, location of the weight)`` for each check that only changes the instance's priority.

    A check that stops keepalived is left out, because it moves the addresses whatever its weight.
    """
    for keyword, definition_keyword in _TRACK_DEFINITIONS.items():
        # The weight of a tracked file depends on its content, which is unknown. In a sync group an interface has no
        # weight, and causes FAULT when it goes down.
        if keyword == "track_file" or (keyword == "track_interface" and _ignores_weights(instance.sync_group)):
            continue
        for tracked in instance.block.inside(keyword):
            definition = (
                find_definition(config, instance.file, definition_keyword, tracked.name) if definition_keyword else None
            )
            if command := (definition[1].last("script") if definition else None):
                script = find_script(config, command.value)
                if _STOPS_KEEPALIVED.search(script.source.text if script else command.value):
                    continue
            weight, location = "0", instance.file.at(tracked)
            if "weight" in tracked.words[:-1]:
                weight = tracked.words[tracked.words.index("weight") + 1]
            elif definition and (defined_weight := definition[1].last("weight")) is not None:
                weight, location = defined_weight.value, definition[0].at(defined_weight)
            if re.fullmatch(r"[+-]?\d+", weight) and int(weight):
                yield tracked.name, int(weight), location


@rule("master-nopreempt", "keepalived.conf(5), nopreempt: the initial state must be BACKUP", SHOWN_BY_REJOIN)
def check_master_nopreempt(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """nopreempt has no effect, because the initial state is MASTER."""
    locations, names = [], []
    for name, peers in instances(config).items():
        for instance in peers:
            if instance.is_master and instance.block.last("nopreempt") is not None:
                locations.append(instance.at("nopreempt"))
                names.append(name)
    if locations:
        yield diagnostic_at(
            *locations,
            message=f"nopreempt with the initial state MASTER ({', '.join(dict.fromkeys(names))}): "
            "keepalived clears it, and the addresses go back as soon as the lost node returns",
        )


@rule("keepalived-priority-conflict", "keepalived.conf(5), state, priority", SHOWN_BY_REJOIN)
def check_priorities(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Directors have equal priorities, or the initial MASTER has the lower priority."""
    for name, peers in instances(config).items():
        priorities = [instance.priority for instance in peers]
        if len(set(priorities)) < len(priorities) and sum(instance.is_master for instance in peers) > 1:
            yield diagnostic_at(
                *(instance.at("priority") for instance in peers),
                message=f"{name}: two MASTERs of the same priority {priorities[0]}: the higher address decides",
            )
        elif len(set(priorities)) < len(priorities) == 2 and any(instance.is_master for instance in peers):
            yield diagnostic_at(
                *(instance.at("priority") for instance in reversed(peers)),
                message=(
                    f"{name}: MASTER and BACKUP have the same priority {priorities[0]}: when the lost node returns, "
                    "both briefly hold the addresses, and the higher address wins"
                ),
            )
        if (
            len(peers) == 2
            and len(set(priorities)) == 1
            and not any(instance.is_master or instance.block.last("nopreempt") for instance in peers)
        ):
            yield diagnostic_at(
                *(instance.at("priority") for instance in reversed(peers)),
                is_note=True,
                message=(
                    f"{name}: both directors have the priority {priorities[0]}: it is unpredictable which one holds "
                    "the addresses"
                ),
            )
        tied = [instance for instance in peers if len(peers) > 2 and priorities.count(instance.priority) == 2]
        if len(tied) == 2 and len(set(priorities)) > 1:
            yield diagnostic_at(
                *(instance.at("priority") for instance in reversed(tied)),
                message=(
                    f"{name}: two of {len(peers)} directors have the priority {tied[0].priority}: when the master is "
                    "lost, both briefly hold the addresses, and the higher address wins"
                ),
            )
        if pair := _outranked_master(peers):
            yield diagnostic_at(
                *(instance.at("priority") for instance in pair),
                message=(
                    f"{name}: the initial MASTER has priority {pair[0].priority}, but the other director has "
                    f"{pair[1].priority}: it loses the addresses as soon as the other starts"
                ),
            )


def _outranked_master(peers: list[Instance]) -> tuple[Instance, Instance] | None:
    """Return the only MASTER and the preempting instance that has a higher priority, or None."""
    masters = [instance for instance in peers if instance.is_master]
    best = max(peers, key=lambda instance: instance.priority)
    if len(masters) == 1 and masters[0].priority < best.priority and not best.effective_nopreempt:
        return masters[0], best
    return None


@rule("keepalived-sync-group-mismatch", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def check_sync_groups_match(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The directors have different sync groups, or a group's members prefer different directors."""
    # For each director's file: {names of a sync group's instances: (location of the group, its instances)}.
    groups: dict[int, dict[frozenset[str], tuple[str, list[Instance]]]] = {}
    for name, peers in instances(config).items():
        for instance in peers:
            file_groups = groups.setdefault(id(instance.file), {})
            if (group := instance.sync_group) is not None:
                key = next(
                    (names for names, (location, _) in file_groups.items() if location == instance.file.at(group)),
                    frozenset(),
                )
                _, members = file_groups.pop(key, ("", []))
                file_groups[key | {name}] = (instance.file.at(group), [*members, instance])
    # A group with one member synchronises nothing.
    first, *others = [
        {names: entry for names, entry in file_groups.items() if len(names) > 1} for file_groups in groups.values()
    ] or [{}]
    for other in others:
        if first.keys() != other.keys():
            unmatched = [
                pair[0]
                for left, right in ((other, first), (first, other))
                for names, pair in left.items()
                if names not in right
            ]
            yield diagnostic_at(
                *unmatched,
                message=(
                    "the directors do not have the same sync groups: instances that move together on one director "
                    "move separately on the other"
                ),
            )
    for names, (_, members) in first.items():
        synced = [candidates for name, candidates in instances(config).items() if name in names]
        preferred_directors = {
            id(max(candidates, key=lambda instance: instance.priority).file)
            for candidates in synced
            if len({instance.priority for instance in candidates}) > 1
        }
        if len(preferred_directors) > 1 and not any(map(_outranked_master, synced)):
            yield diagnostic_at(
                *(instance.at("priority") for instance in members),
                message=(
                    f"{' and '.join(sorted(names))} must move together, but prefer different directors: it is "
                    "unpredictable which one holds them"
                ),
            )


@rule(
    "keepalived-ineffective-weight",
    "keepalived.conf(5), vrrp_script: weight; nopreempt; sync_group_tracking_weight",
    SHOWN_BY_KILL,
)
def check_weight_effective(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A health check has a weight that cannot trigger a failover."""
    # {location of a weight: (its description, location of the cause, locations of the same weight on other directors)}
    details: dict[str, tuple[str, ...]] = {}
    causes: dict[str, list[str]] = {}  # {why weights have no effect: their locations}
    advice: dict[str, str] = {}  # {location of a weight that is too small: the weight that it needs}
    for peers in instances(config).values():
        ranked = sorted(peers, key=lambda instance: -instance.priority)
        if len(config.keepalived) == 1:
            ranked *= 2  # Assume that the other director has the same configuration.
        if len(ranked) < 2:
            continue
        best, other = ranked[:2]
        for name, check_weight, location in _weighted_checks(config, best):
            failed_priority, peer_priority = (
                (best.priority + check_weight, other.priority)
                if check_weight < 0
                else (best.priority, other.priority + check_weight)
            )
            group = best.sync_group
            if best.priority == OWNER_PRIORITY:
                reason = (
                    f"priority {OWNER_PRIORITY} owns the address: weights are ignored",
                    best.at("priority", "state"),
                )
            elif group is not None and _ignores_weights(group):
                reason = (
                    (
                        f"{group.value} is a sync group without sync_group_tracking_weight, in which a check with a "
                        "weight is ignored"
                    ),
                    best.file.at(group),
                )
            elif failed_priority >= peer_priority:
                needed = best.priority - other.priority + 1
                if other.effective_nopreempt is None:
                    limit = f"-{needed} or less" if check_weight < 0 else f"{needed} or more"
                    advice[location] = f"; a failover needs a weight of {limit} for {name}"
                reason = (
                    f"when the check fails, the director has priority {failed_priority}, and the other has "
                    f"{peer_priority}",
                    location,
                )
            elif other.effective_nopreempt is not None:
                reason = (
                    (
                        "the other director has nopreempt, so it never takes over from one that still sends adverts, "
                        "whatever its priority; a check without a weight would stop the adverts"
                    ),
                    other.file.at(other.effective_nopreempt),
                )
            else:
                continue
            peer_locations = [
                other_location
                for peer in ranked[1:]
                for tracked, tracked_weight, other_location in _weighted_checks(config, peer)
                if (tracked, tracked_weight) == (name, check_weight)
            ]
            if location not in details:
                causes.setdefault(reason[0], []).append(location)
                details[location] = f"weight {check_weight} of {name}", reason[1], *peer_locations
    for peers in instances(config).values():
        groups = [(instance, instance.sync_group) for instance in peers if instance.sync_group is not None]
        ignoring = [
            (instance, group)
            for instance, group in groups
            if _ignores_weights(group) and any(_weighted_checks(config, instance))
        ]
        # The loop above reports the preferred director.
        preferred = max(peers, key=lambda instance: instance.priority)
        if ignoring and preferred not in [instance for instance, _ in ignoring]:
            yield diagnostic_at(
                *(instance.file.at(group) for instance, group in ignoring),
                *(instance.file.at(group) for instance, group in groups),
                message=(
                    "sync_group_tracking_weight is not set on all directors: where it is missing, a weighted check "
                    "is ignored, and the addresses stay on a director whose service is down"
                ),
            )
    for cause, locations in causes.items():  # One diagnostic for each cause.
        cause_locations = [details[location][1] for location in locations]
        others = [other for location in locations for other in details[location][2:]]
        yield diagnostic_at(
            *locations,
            *others,
            *cause_locations,
            message=(
                f"{' and '.join(details[location][0] for location in locations)} has no effect: {cause}: the "
                "addresses stay on a director whose service is down"
                + "".join(advice.get(location, "") for location in locations)
            ),
        )


@rule(
    "keepalived-instances-differ",
    "keepalived.conf(5): the same virtual_router_id, advert_int and addresses on all",
    SHOWN_BY_NOTHING,
)
def check_directors_match(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The directors ignore each other's adverts, or have different virtual addresses."""
    for name, peers in instances(config).items():
        first, *others = peers
        mismatches = [mismatch for other in others for mismatch in _advert_mismatches(first, other)]
        for locations, reason in mismatches or _unlisted_unicast_sources(peers):
            yield diagnostic_at(
                *locations,
                message=f"{name}: {reason}: the directors ignore each other's adverts, and both hold the addresses",
            )
        for other in others:
            first_addresses, other_addresses = (
                {address.name.removesuffix("/32"): address for address in instance.block.inside(*ADDRESS_BLOCKS)}
                for instance in (first, other)
            )
            if differing := first_addresses.keys() ^ other_addresses.keys():
                locations = [
                    instance.file.at(
                        next(
                            (addresses[key] for key in addresses if key in differing),
                            instance.block.last("virtual_ipaddress") or instance.block,
                        )
                    )
                    for instance, addresses in ((other, other_addresses), (first, first_addresses))
                ]
                yield diagnostic_at(
                    *locations,
                    message=f"{name}: the directors have different addresses: {', '.join(sorted(differing))}",
                )
            if first.option("interface") != other.option("interface"):
                continue
            for key in first_addresses.keys() & other_addresses.keys():
                interfaces = [
                    directive.words[directive.words.index("dev") + 1 :][:1]
                    if "dev" in directive.words
                    else (instance.option("interface"),)
                    for instance, directive in ((first, first_addresses[key]), (other, other_addresses[key]))
                ]
                if interfaces[0] != interfaces[1]:
                    yield diagnostic_at(
                        other.file.at(other_addresses[key]),
                        first.file.at(first_addresses[key]),
                        message=(
                            f"{name}: {key} is on {' '.join(interfaces[1])} here, but on {' '.join(interfaces[0])} "
                            "on the other director: after a failover it is in another network"
                        ),
                    )


def _advert_mismatches(first: Instance, other: Instance) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield the two locations (that of ``other`` first) and the reason for each mismatch that blocks adverts."""
    for (other_directive, first_directive), reason in advert_mismatches(first, other):
        yield (other.file.at(other_directive), first.file.at(first_directive)), reason
    if first.version != other.version:
        return
    targets = [{peer.name for peer in instance.block.inside("unicast_peer")} for instance in (first, other)]
    if len(targets[0]) == 1 and targets[0] == targets[1]:
        wrong, right = (first, other) if first.option("unicast_src_ip") in targets[0] else (other, first)
        wrong_peer, right_peer = (next(instance.block.inside("unicast_peer")) for instance in (wrong, right))
        yield (
            (wrong.file.at(wrong_peer), right.file.at(right_peer)),
            f"both send only to {next(iter(targets[0]))}, which is one of them",
        )
    elif first.option("unicast_src_ip") and first.option("unicast_src_ip") == other.option("unicast_src_ip"):
        yield (
            (other.at("unicast_src_ip"), first.at("unicast_src_ip")),
            f"both send from {first.option('unicast_src_ip')}, which is one of them",
        )


def _unlisted_unicast_sources(peers: list[Instance]) -> Iterator[tuple[list[str], str]]:
    """Yield the locations and the reason for each director that is missing from another's unicast_peer."""
    locations_by_source: dict[str, list[str]] = {}
    for receiver, sender in permutations(peers, 2):
        unicast_peers = list(receiver.block.inside("unicast_peer"))
        source = sender.option("unicast_src_ip")
        if unicast_peers and source and source not in {peer.name for peer in unicast_peers}:
            known = {other.option("unicast_src_ip") for other in peers}
            wrong_peer = next((peer for peer in unicast_peers if peer.name not in known), unicast_peers[0])
            locations_by_source.setdefault(source, []).extend(
                (receiver.file.at(wrong_peer), sender.at("unicast_src_ip"))
            )
    for source, locations in locations_by_source.items():
        yield locations, f"{source} is not in the other director's unicast_peer"


@rule(
    "keepalived-duplicate-router-id",
    "keepalived.conf(5), virtual_router_id: unique on an interface",
    SHOWN_BY_POWER_LOSS,
)
def check_duplicate_router_id(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two VRRP instances of one director have the same virtual_router_id on one interface."""
    seen: dict[tuple[int, str, str, bool], Instance] = {}
    for peers in instances(config).values():
        for instance in peers:
            router_id = instance.option("virtual_router_id")
            key = (id(instance.file), instance.option("interface"), router_id, instance.is_ipv6)
            if router_id and key in seen:
                yield diagnostic_at(
                    instance.at("virtual_router_id"),
                    seen[key].at("virtual_router_id"),
                    message=(
                        f"{instance.block.words[1]} and {seen[key].block.words[1]} have the same virtual_router_id "
                        f"{router_id} on {instance.option('interface')}: keepalived does not start"
                    ),
                )
            seen.setdefault(key, instance)


@rule("keepalived-vrrp-strict", "keepalived.conf(5), vrrp_strict, accept", SHOWN_BY_POWER_LOSS)
def check_vrrp_strict(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Strict VRRP mode rejects unicast peers, or drops client traffic to the virtual addresses."""
    locations: list[str] = []
    reason = ""
    for instance in (instance for peers in instances(config).values() for instance in peers):
        if not instance.is_strict:
            continue
        location = next(
            (
                instance.file.at(directive)
                for block in instance.file.root.all("global_defs")
                for directive in block.all("vrrp_strict")
            ),
            instance.at("strict_mode"),
        )
        if any(True for _ in instance.block.all("unicast_peer")):
            locations.append(location)
            reason = "it does not allow unicast peers, so the instance is not created"
        elif instance.priority != OWNER_PRIORITY and not (instance.block.last("accept") and instance.version == "3"):
            locations.append(location)
            reason = f"client traffic to the addresses is dropped, except on a director with priority {OWNER_PRIORITY}"
    if locations:
        yield diagnostic_at(*locations, message=f"vrrp_strict: {reason}")


@rule("keepalived-undefined-check", "keepalived.conf(5), track_script", SHOWN_BY_KILL)
def check_tracked_defined(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An instance tracks a script or process that is not defined."""
    has_included_files = any(map(_is_included_file, config.keepalived))
    for instance in (instance for peers in instances(config).values() for instance in peers):
        if not has_included_files and any(True for _ in instance.file.root.all(*INCLUDES)):
            continue  # The definition may be in an included file that is not among the input files.
        for keyword in ("track_script", "track_process"):
            for tracked in instance.block.inside(keyword):
                if find_definition(config, instance.file, _TRACK_DEFINITIONS[keyword], tracked.name) is None:
                    yield diagnostic_at(
                        instance.file.at(tracked),
                        message=(
                            f"{keyword} {tracked.name}: no such {_TRACK_DEFINITIONS[keyword]} is defined: nothing is "
                            "checked"
                        ),
                    )
