"""keepalived: who is master, whether a failed check moves the addresses, whether the directors hear each other. What it
does with each word was read in its source, 2.2.7."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import permutations
from pathlib import PurePosixPath

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_REJOIN, RULES, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.convert.keepalivedtext import INCLUDES
from fenceline.config.convert.proxychecks import is_web
from fenceline.config.convert.vrrp import OWNER, VrrpInstance, deaf

#: What ends the director itself.
_ENDS = re.compile(r"^[^#\n]*(keepalived(\.service)?\s+stop\b|\b(stop|p?kill|killall)\s(?!-0)[^\n;|&]*keepalived)",
                   re.MULTILINE)
#: What an instance may track, and what defines it.
_TRACKS = {"track_script": "vrrp_script", "track_process": "vrrp_track_process", "track_interface": "",
           "track_file": "vrrp_track_file"}


@dataclass(frozen=True, slots=True)
class Instance(VrrpInstance):
    """A vrrp_instance of one director."""

    file: BlockFile

    def at(self, *names: str) -> str:
        """Where the last of ``names`` stands; the instance where it has none."""
        return self.file.at(self.block.last(*names) or self.block)

    @property
    def synced(self) -> Directive | None:
        """The sync group that it is in, or is meant to be: that a member is misspelt is told by itself."""
        names = {one.words[1] for one in self.file.root.all("vrrp_instance") if len(one.words) > 1}
        return next((one for one in self.file.root.all("vrrp_sync_group") if any(
            self.block.words[1] in (word, intended_name(word, names)) for member in one.inside("group")
            for word in member.words)), None)


def instances(config: SourceConfig) -> dict[str, list[Instance]]:
    """{name: the instance of each director}. A name is a file's own: another one of the same virtual_router_id is the
    same instance."""
    found: dict[str, list[Instance]] = {}
    for one in config.keepalived:
        mine = [Instance(one.root, block, one) for block in one.root.all("vrrp_instance")
                if block.body is not None and len(block.words) > 1]
        names = {each.block.words[1] for each in mine}
        for each in mine:
            number, name = each.word("virtual_router_id"), each.block.words[1]
            same = [other for other, told in found.items() if number and other not in names
                    and told[0].file is not one and told[0].word("virtual_router_id") == number]
            found.setdefault(name if name in found or not same else same[0], []).append(each)
    return found


def defined(config: SourceConfig, home: BlockFile, tag: str, name: str) -> tuple[BlockFile, Directive] | None:
    """The ``tag`` called ``name``: the director's own, or that of a file that it includes."""
    found = [(one, block) for one in config.keepalived for block in one.root.all(tag) if block.words[1:2] == (name,)
             and (one is home or not any(True for _ in one.root.all("vrrp_instance")))]
    return next((pair for pair in found if pair[0] is home), found[0] if found else None)


def script_of(config: SourceConfig, command: str) -> InputFile | None:
    """The script that ``command`` runs, if it was handed over."""
    paths = [word.strip("\"'") for word in command.split() if "/" in word]
    return next((file for path in paths[:1] for file in config.service_files if file.basename == PurePosixPath(path).name), None)


def _ignores_weights(group: Directive | None) -> bool:
    """Whether an instance of the sync ``group`` keeps its priority whatever its checks say."""
    return group is not None and not any(group.all("sync_group_tracking_weight", "global_tracking"))


def _weighed(config: SourceConfig, one: Instance) -> Iterator[tuple[str, int, str]]:
    """(what is tracked, its weight, the line that says it) of each check of ``one`` that changes its priority, and does
    no more: where it ends keepalived itself, the addresses move whatever its weight."""
    for word, tag in _TRACKS.items():
        for tracked in one.block.inside(word):
            own = tracked.words[tracked.words.index("weight") + 1:][:1] if "weight" in tracked.words else ()
            there = defined(config, one.file, tag, tracked.name) if tag else None
            said = there[1].last("weight") if there else None
            text = own[0] if own else said.value if said is not None else "0"
            command = there[1].last("script") if there else None
            script = script_of(config, command.value) if command else None
            if _ENDS.search(script.source.text if script else command.value if command else ""):
                continue
            # a file's own number is what counts: nobody knows it; an interface has no weight in a sync group, and is a
            # fault there when it goes down
            if text.lstrip("+-").isdigit() and int(text) and word != "track_file" and not (
                    word == "track_interface" and _ignores_weights(one.synced)):
                yield tracked.name, int(text), there[0].at(said) if there and said is not None and not own else \
                    one.file.at(tracked)


def proxy_weight(config: SourceConfig) -> int:
    """What the check of HAProxy adds to the priority of the best director; 0 where who fails is out."""
    for told in instances(config).values():
        best = max(told, key=lambda one: one.priority)
        for name, number, _ in _weighed(config, best):
            script = defined(config, best.file, "vrrp_script", name)
            command = script[1].last("script") if script else None
            if command is not None and is_web(name, command.value):
                return -1 if _ignores_weights(best.synced) else number  # too little to matter
    return 0


@rule("master-nopreempt", "keepalived.conf(5), nopreempt: the initial state must be BACKUP", SHOWN_BY_REJOIN)
def master_nopreempt(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """nopreempt is cleared where the initial state is MASTER."""
    places, names = [], []
    for name, told in instances(config).items():
        for one in told:
            if one.is_master and one.block.last("nopreempt") is not None:
                places.append(one.at("nopreempt"))
                names.append(name)
    if places:
        yield diagnostic_at(*places, message=f"nopreempt with the initial state MASTER ({', '.join(dict.fromkeys(names))}): "
                               "keepalived clears it, and the addresses go back as soon as the lost node returns")


@rule("two-masters", "keepalived.conf(5), state, priority", SHOWN_BY_REJOIN)
def same_priority(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Both directors want the same with the same right."""
    for name, told in instances(config).items():
        ranks = [one.priority for one in told]
        if len(set(ranks)) < len(ranks) and sum(one.is_master for one in told) > 1:
            yield diagnostic_at(*(one.at("priority") for one in told),
                     message=f"{name}: two MASTERs of the same priority {ranks[0]}: the higher address decides")
        elif len(set(ranks)) < len(ranks) == 2 and any(one.is_master for one in told):
            yield diagnostic_at(*(one.at("priority") for one in reversed(told)),
                     message=f"{name}: MASTER and BACKUP have the same priority {ranks[0]}: when the lost node returns, "
                          "both have the addresses for a moment, and the higher address decides")
        if len(told) == 2 and len(set(ranks)) == 1 and not any(one.is_master or one.block.last("nopreempt")
                                                               for one in told):
            yield diagnostic_at(*(one.at("priority") for one in reversed(told)), is_note=True,
                     message=f"{name}: both have the priority {ranks[0]}: who has the addresses is left to chance")
        twins = [one for one in told if len(told) > 2 and ranks.count(one.priority) == 2]
        if len(twins) == 2 and len(set(ranks)) > 1:
            yield diagnostic_at(*(one.at("priority") for one in reversed(twins)),
                     message=f"{name}: two of {len(told)} have the priority {twins[0].priority}: when the best one is "
                          "lost both have the addresses for a moment, and the higher address decides")
        if pair := _other_way_round(told):
            yield diagnostic_at(*(one.at("priority") for one in pair),
                     message=f"{name}: the one that begins as MASTER has priority {pair[0].priority}, the other "
                          f"{pair[1].priority}: it loses the addresses as soon as that is there")


def _other_way_round(told: list[Instance]) -> tuple[Instance, Instance] | None:
    """(the only MASTER, who has the higher priority all the same)."""
    masters, best = [one for one in told if one.is_master], max(told, key=lambda one: one.priority)
    return (masters[0], best) if len(masters) == 1 and masters[0].priority < best.priority and not best.waits else None


@rule("sync-group-torn", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def torn(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What is to move together is so for one director only, or would rather be apart."""
    groups: dict[int, dict[frozenset[str], tuple[str, list[Instance]]]] = {}
    for name, told in instances(config).items():
        for one in told:
            mine = groups.setdefault(id(one.file), {})
            if (group := one.synced) is not None:
                key = next((names for names, (place, _) in mine.items() if place == one.file.at(group)), frozenset())
                _, members = mine.pop(key, ("", []))
                mine[key | {name}] = (one.file.at(group), [*members, one])
    # a group of one moves nothing along
    first, *others = [{names: told for names, told in mine.items() if len(names) > 1}
                      for mine in groups.values()] or [{}]
    is_told = next(RULES["sync-group-alone"](config, _budget), None) is not None
    for other in others:
        if first.keys() != other.keys() and not is_told:
            alone = [pair[0] for here, there in ((other, first), (first, other)) for names, pair in here.items()
                     if names not in there]
            yield diagnostic_at(*alone, message="the directors do not have the same sync groups: what moves together from one of "
                                  "them does not from the other")
    for names, (_, members) in first.items():
        told = [each for name, each in instances(config).items() if name in names]
        best = {id(max(each, key=lambda one: one.priority).file) for each in told
                if len({one.priority for one in each}) > 1}
        if len(best) > 1 and not any(map(_other_way_round, told)):
            yield diagnostic_at(*(one.at("priority") for one in members),
                     message=f"{' and '.join(sorted(names))} are to move together, and prefer different directors: who "
                          "has them is left to chance")


@rule("weight-cannot-matter", "keepalived.conf(5), vrrp_script: weight; nopreempt; sync_group_tracking_weight", SHOWN_BY_KILL)
def weight(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check that fails, and the addresses stay."""
    found: dict[str, tuple[str, ...]] = {}
    causes: dict[str, list[str]] = {}
    for told in instances(config).values():
        ranks = sorted(told, key=lambda one: -one.priority)
        if len(config.keepalived) == 1:
            ranks *= 2  # the other director is taken to be the same
        if len(ranks) < 2:
            continue
        best, other = ranks[:2]
        for name, number, place in _weighed(config, best):
            failed, its = (best.priority + number, other.priority) if number < 0 else (
                best.priority, other.priority + number)
            group = best.synced
            if best.priority == OWNER:
                why = f"priority {OWNER} owns the address: weights are ignored", best.at("priority", "state")
            elif group is not None and _ignores_weights(group):
                why = (f"{group.value} is a sync group without sync_group_tracking_weight, in which a check with a "
                       "weight is ignored"), best.file.at(group)
            elif failed >= its:
                why = f"when the check fails, the director has {failed}, and the other {its}", place
            elif other.waits is not None:
                why = ("the other has nopreempt: it takes nothing from a director that still sends adverts, whatever "
                       "its priority; without a weight the check would end them"), other.file.at(other.waits)
            else:
                continue
            same = [its for each in ranks[1:] for tracked, weighs, its in _weighed(config, each)
                    if (tracked, weighs) == (name, number)]
            if place not in found:
                causes.setdefault(why[0], []).append(place)
                found[place] = f"weight {number} of {name}", why[1], *same
    for told in instances(config).values():
        groups = [(one, one.synced) for one in told if one.synced is not None]
        deaf = [(one, group) for one, group in groups if _ignores_weights(group) and any(_weighed(config, one))]
        if deaf and max(told, key=lambda one: one.priority) not in [one for one, _ in deaf]:  # that one is told above
            yield diagnostic_at(*(one.file.at(group) for one, group in deaf), *(one.file.at(group) for one, group in groups),
                     message="sync_group_tracking_weight is not on all directors: where it is missing a check with a "
                          "weight is ignored, and the addresses stay there when nothing answers")
    for cause, places in causes.items():  # what one line is to blame for is one
        beside = [found[place][1] for place in places]
        others = [other for place in places for other in found[place][2:]]
        yield diagnostic_at(*places, *others, *beside, message=f"{' and '.join(found[place][0] for place in places)} can't matter: "
                                                 f"{cause}: the addresses stay where nothing answers")


@rule("directors-differ", "keepalived.conf(5): the same virtual_router_id, advert_int and addresses on all", SHOWN_BY_NOTHING)
def directors_differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Directors that don't hear each other, or have different addresses."""
    for name, told in instances(config).items():
        first, *others = told
        deaf = [found for other in others for found in _deaf(first, other)]
        for places, text in (*deaf, *(() if deaf else _unheard(told))):
            yield diagnostic_at(*places, message=f"{name}: {text}: the two do not take each other's adverts, and both have the "
                                   "addresses")
        for other in others:
            mine, theirs = ({address.name.removesuffix("/32"): address for address in one.block.inside(*MOVES)}
                            for one in (first, other))
            if strange := mine.keys() ^ theirs.keys():
                places = [one.file.at(next((told[word] for word in told if word in strange),
                                           one.block.last("virtual_ipaddress") or one.block))
                          for one, told in ((other, theirs), (first, mine))]
                yield diagnostic_at(*places, message=f"{name}: not the same addresses: {', '.join(sorted(strange))}")
            for word in mine.keys() & theirs.keys() if first.word("interface") == other.word("interface") else ():
                cards = [told.words[told.words.index("dev") + 1:][:1] if "dev" in told.words else (
                    one.word("interface"),) for one, told in ((first, mine[word]), (other, theirs[word]))]
                if cards[0] != cards[1]:
                    yield diagnostic_at(other.file.at(theirs[word]), first.file.at(mine[word]),
                             message=f"{name}: {word} is on {' '.join(cards[1])} here and on {' '.join(cards[0])} there: "
                                  "after a failover it is in another network")


def _deaf(first: Instance, other: Instance) -> Iterator[tuple[tuple[str, str], str]]:
    """((the lines, that of ``other`` first), why they don't hear each other)."""
    for (here, there), why in deaf(first, other):
        yield (other.file.at(here), first.file.at(there)), why
    if first.version != other.version:
        return
    peers = [{peer.name for peer in one.block.inside("unicast_peer")} for one in (first, other)]
    if len(peers[0]) == 1 and peers[0] == peers[1]:
        wrong = first if first.word("unicast_src_ip") in peers[0] else other
        peer, its = (next(one.block.inside("unicast_peer"))
                     for one in (wrong, first if wrong is other else other))
        yield (wrong.file.at(peer), (first if wrong is other else other).file.at(its)), \
            f"both send to {next(iter(peers[0]))} alone, which is one of them"
        return
    if first.word("unicast_src_ip") and first.word("unicast_src_ip") == other.word("unicast_src_ip"):
        yield (other.at("unicast_src_ip"), first.at("unicast_src_ip")), \
            f"both send from {first.word('unicast_src_ip')}, which is one of them"
        return


def _unheard(told: list[Instance]) -> Iterator[tuple[list[str], str]]:
    """(the lines, why) of each director whose adverts another one does not take."""
    found: dict[str, list[str]] = {}
    for one, two in permutations(told, 2):
        peers = list(one.block.inside("unicast_peer"))
        source = two.word("unicast_src_ip")
        if peers and source and source not in {peer.name for peer in peers}:
            known = {other.word("unicast_src_ip") for other in told}
            strange = next((peer for peer in peers if peer.name not in known), peers[0])
            found.setdefault(source, []).extend((one.file.at(strange), two.at("unicast_src_ip")))
    for source, places in found.items():
        yield places, f"{source} is none of the other's unicast_peer"


@rule("no-router-id", "keepalived.conf(5), virtual_router_id: from 1 to 255", SHOWN_BY_POWER_LOSS)
def no_id(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An instance that keepalived leaves away."""
    for one in (one for told in instances(config).values() for one in told):
        number = one.word("virtual_router_id")
        if not number.startswith("$") and not (number.isdigit() and 1 <= int(number) <= 255):
            yield diagnostic_at(one.at("virtual_router_id"),
                     message=f"{one.block.words[1]}: virtual_router_id {number or 'is missing'}: it is from 1 to 255: "
                          "keepalived does not start with it")


@rule("router-id-twice", "keepalived.conf(5), virtual_router_id: unique on an interface", SHOWN_BY_POWER_LOSS)
def same_id(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two instances of one director that answer to the same number on the same network."""
    seen: dict[tuple[int, str, str, bool], Instance] = {}
    for told in instances(config).values():
        for one in told:
            number = one.word("virtual_router_id")
            key = (id(one.file), one.word("interface"), number, one.is_6)
            if number and key in seen:
                yield diagnostic_at(one.at("virtual_router_id"), seen[key].at("virtual_router_id"),
                         message=f"{one.block.words[1]} and {seen[key].block.words[1]} have the same virtual_router_id "
                              f"{number} on {one.word('interface')}: keepalived does not start with it")
            seen.setdefault(key, one)


@rule("strict", "keepalived.conf(5), vrrp_strict, accept", SHOWN_BY_POWER_LOSS)
def strict(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The protocol to the letter: whoever does not own the address drops what is sent to it."""
    places, why = [], ""
    for one in (one for told in instances(config).values() for one in told):
        if not one.is_strict:
            continue
        here = next((one.file.at(told) for block in one.file.root.all("global_defs")
                     for told in block.all("vrrp_strict")), one.at("strict_mode"))
        if any(True for _ in one.block.all("unicast_peer")):
            places, why = [*places, here], "unicast peers are refused by it: the instance is not there"
        elif one.priority != OWNER and not (one.block.last("accept") and one.version == "3"):
            places, why = [*places, here], "whatever clients send to the addresses is dropped, but for who has " \
                                           f"priority {OWNER}"
    if places:
        yield diagnostic_at(*places, message=f"vrrp_strict: {why}")


@rule("unknown-check", "keepalived.conf(5), track_script", SHOWN_BY_KILL)
def track_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check that is tracked and nowhere defined."""
    handed = {one.source.name for one in config.keepalived if not any(True for _ in one.root.all("vrrp_instance"))}
    for one in (one for told in instances(config).values() for one in told):
        if not handed and any(True for _ in one.file.root.all(*INCLUDES)):
            continue
        for word in ("track_script", "track_process"):
            for tracked in one.block.inside(word):
                if defined(config, one.file, _TRACKS[word], tracked.name) is None:
                    yield diagnostic_at(one.file.at(tracked), message=f"{word} {tracked.name}: there is no such {_TRACKS[word]}: "
                                                        "nothing is checked")
