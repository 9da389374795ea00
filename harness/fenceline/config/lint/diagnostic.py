"""What can be seen in the text before any machine starts: rules, each one function from a cluster to its findings.

A rule is registered under its name by ``@rule`` (entry points of the group ``fenceline.findings``)::

    @rule("fencing-off", "Pacemaker Explained, Fencing: stonith-enabled", "power of the active node is cut")
    def fencing_off(original, budget):
        yield at("cib.xml:7", text="stonith-enabled is false: a lost node's services are never taken over safely")
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from fenceline.config.source.source_config import SourceConfig
from fenceline.core.registry import Registry


@dataclass(frozen=True, slots=True)
class Diagnostic:
    """``places`` are the lines that are to blame (``name:line``), ``reference`` what says so, ``shown_by`` the scenario
    that shows it; a ``remark`` is worth knowing, and no mistake by itself. ``node`` is the member whose loss shows it,
    where not any one's does."""

    locations: tuple[str, ...]
    message: str
    rule: str = ""
    reference: str = ""
    shown_by: str = ""
    is_note: bool = False
    node: str = ""

    @property
    def location(self) -> str:
        """The first line that is to blame."""
        return self.locations[0]

    def to_json(self) -> dict[str, object]:
        """Return the diagnostic with the keys that an adopted project saves."""
        return {"places": self.locations, "text": self.message, "rule": self.rule, "reference": self.reference,
                "shown_by": self.shown_by, "remark": self.is_note, "node": self.node}


#: What a finding may be ``shown_by``; ``fenceline.config.adopt.feature`` knows the scenarios by these words.
SHOWN_BY_POWER_LOSS = "the active node loses its power"
SHOWN_BY_HANG = "the active node loses its power, or hangs"
SHOWN_BY_KILL = "the process of the service is killed"
SHOWN_BY_PARTITION = "all heartbeat links are cut"
SHOWN_BY_LINK_LOSS = "a heartbeat link is cut"
SHOWN_BY_REJOIN = "the lost node returns"
SHOWN_BY_MOVE = "a clean move"
SHOWN_BY_TAKEOVER = "a clean move, and the active node loses its power"
SHOWN_BY_STANDBY = "a clean move, and a node in standby"
SHOWN_BY_REAL_SERVER_LOSS = "a real server dies"
SHOWN_BY_REPLICATION_LOSS = "the replication link is cut, then the power of the node that writes"
SHOWN_BY_COLD_START = "all nodes lose their power, and one starts alone"
#: ``shown_by`` of a difference between files: no scenario can show it.
SHOWN_BY_NOTHING = "no scenario: here all nodes have what the first file says"
#: Rules that only say that two files are not the same.
_DIFFERENCE_RULES = ("copies-differ", "corosync-differs", "haresources-differ")
Rule = Callable[[SourceConfig, float], Iterator[Diagnostic]]
#: Every rule, by its name.
RULES: Registry[Rule] = Registry("finding")


def diagnostic_at(*locations: str, message: str, is_note: bool = False, node: str = "") -> Diagnostic:
    """A finding at ``places``; its rule adds what it knows."""
    return Diagnostic(tuple(dict.fromkeys(locations)), message, is_note=is_note, node=node)


def rule(rule_id: str, reference: str, shown_by: str,
         needs_cib: bool = False) -> Callable[[Callable[..., Iterator[Diagnostic]]], Rule]:
    """Registers a function as the rule ``name``. It is given the cluster and its failover budget (s); where it is
    ``of_cib``, only a cluster that has one."""
    def mark(function: Callable[..., Iterator[Diagnostic]]) -> Rule:
        def run(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
            if needs_cib and config.cib is None:
                return
            for one in function(config, budget):
                yield replace(one, rule=rule_id, reference=reference,
                              shown_by=f"{one.node} loses its power" if one.node else shown_by)
        run.__doc__, run.__module__, run.__name__ = function.__doc__, function.__module__, function.__name__
        RULES.register(rule_id, run)
        return run
    return mark


#: ``rule``, about Pacemaker's CIB: what it is given has one.
cib_rule = partial(rule, needs_cib=True)


def _merge_parts(sign: str, one: str, other: str) -> str:
    """What two findings of the same lines say, each thing once."""
    return sign.join(dict.fromkeys((*one.split(sign), *other.split(sign))))


def _merge_across_files(findings: Iterable[Diagnostic]) -> list[Diagnostic]:
    """``findings``; what one rule says of several files is one."""
    found: list[Diagnostic] = []
    for one in findings:
        files = {place.rpartition(":")[0] for place in one.locations}
        twin = next((index for index, other in enumerate(found) if (other.rule, other.message) == (one.rule, one.message)
                     and not files & {place.rpartition(":")[0] for place in other.locations}), None)
        if twin is None:
            found.append(one)
        else:
            found[twin] = replace(found[twin], places=(*found[twin].locations, *one.locations))
    return found


def _locations_in_copies(config: SourceConfig, finding: Diagnostic) -> Iterator[str]:
    """The same lines in the files of other nodes that are the same as a whole."""
    files = {one.name: one for one in config.files if one.node}
    for place in finding.locations:
        name, _, line = place.rpartition(":")
        mine = files.get(name)
        yield from (f"{other.name}:{line}" for other in files.values() if mine is not None and other.kind == mine.kind
                    and other.source.text == mine.source.text)


def run_rules(config: SourceConfig, budget: float) -> list[Diagnostic]:
    """What all rules find in ``original``, whose services may be away for ``budget`` (s): in the order of the files and
    lines. What several rules say of the same lines is one finding, and so is what one says of each node's file."""
    found: dict[tuple[str, ...], Diagnostic] = {}
    for one in _merge_across_files(one for each in RULES.values() for one in each(config, budget)):
        there = found.get(one.locations)
        if there is None:
            found[one.locations] = one
        else:
            found[one.locations] = Diagnostic(
                one.locations, _merge_parts("; ", there.message, one.message), _merge_parts(", ", there.rule, one.rule),
                _merge_parts("; ", there.reference, one.reference), _merge_parts("; ", there.shown_by, one.shown_by),
                there.is_note and one.is_note, there.node or one.node)
    # a difference between copies of which another rule says what is wrong
    explained = {place for one in found.values() if one.rule not in _DIFFERENCE_RULES for place in one.locations}
    found = {places: one for places, one in found.items() if one.rule not in _DIFFERENCE_RULES
             or not explained & set(places)}
    whole: dict[tuple[str, frozenset[str]], Diagnostic] = {}
    for one in found.values():  # what one copy says of another is said once
        places = tuple(dict.fromkeys((*one.locations, *_locations_in_copies(config, one))))
        whole.setdefault((one.message, frozenset(places)), replace(one, places=places))
    names = [one.name for one in config.files]

    def order(one: Diagnostic) -> tuple[int, int]:
        name, _, line = one.location.rpartition(":")
        return (names.index(name) if name in names else len(names), int(line) if line.isdigit() else 0)
    return sorted(whole.values(), key=order)
