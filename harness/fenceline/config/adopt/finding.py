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

from fenceline.config.adopt.original import SourceConfig
from fenceline.core.registry import Registry


@dataclass(frozen=True, slots=True)
class Diagnostic:
    """``places`` are the lines that are to blame (``name:line``), ``reference`` what says so, ``shown_by`` the scenario
    that shows it; a ``remark`` is worth knowing, and no mistake by itself. ``node`` is the member whose loss shows it,
    where not any one's does."""

    places: tuple[str, ...]
    text: str
    rule: str = ""
    reference: str = ""
    shown_by: str = ""
    remark: bool = False
    node: str = ""

    @property
    def place(self) -> str:
        """The first line that is to blame."""
        return self.places[0]


#: What a finding may be ``shown_by``; ``fenceline.config.adopt.feature`` knows the scenarios by these words.
BY_LOSS = "the active node loses its power"
BY_HANG = "the active node loses its power, or hangs"
BY_KILL = "the process of the service is killed"
BY_SPLIT = "all heartbeat links are cut"
BY_LINK = "a heartbeat link is cut"
BY_RETURN = "the lost node returns"
BY_MOVE = "a clean move"
BY_TAKEOVER = "a clean move, and the active node loses its power"
BY_STANDBY = "a clean move, and a node in standby"
BY_DEATH = "a real server dies"
BY_REPLICATION = "the replication link is cut, then the power of the node that writes"
BY_DARK = "all nodes lose their power, and one starts alone"
#: ``shown_by`` of a difference between files: no scenario can show it.
BY_NOTHING = "no scenario: here all nodes have what the first file says"
#: Rules that only say that two files are not the same.
_DIFFERENCES = ("copies-differ", "corosync-differs", "haresources-differ")
Rule = Callable[[SourceConfig, float], Iterator[Diagnostic]]
#: Every rule, by its name.
FINDINGS: Registry[Rule] = Registry("finding")


def at(*places: str, text: str, remark: bool = False, node: str = "") -> Diagnostic:
    """A finding at ``places``; its rule adds what it knows."""
    return Diagnostic(tuple(dict.fromkeys(places)), text, remark=remark, node=node)


def rule(name: str, reference: str, shown_by: str,
         of_cib: bool = False) -> Callable[[Callable[..., Iterator[Diagnostic]]], Rule]:
    """Registers a function as the rule ``name``. It is given the cluster and its failover budget (s); where it is
    ``of_cib``, only a cluster that has one."""
    def mark(function: Callable[..., Iterator[Diagnostic]]) -> Rule:
        def run(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
            if of_cib and config.cib is None:
                return
            for one in function(config, budget):
                yield replace(one, rule=name, reference=reference,
                              shown_by=f"{one.node} loses its power" if one.node else shown_by)
        run.__doc__, run.__module__, run.__name__ = function.__doc__, function.__module__, function.__name__
        FINDINGS.register(name, run)
        return run
    return mark


#: ``rule``, about Pacemaker's CIB: what it is given has one.
cib_rule = partial(rule, of_cib=True)


def _both(sign: str, one: str, other: str) -> str:
    """What two findings of the same lines say, each thing once."""
    return sign.join(dict.fromkeys((*one.split(sign), *other.split(sign))))


def _of_all_nodes(findings: Iterable[Diagnostic]) -> list[Diagnostic]:
    """``findings``; what one rule says of several files is one."""
    found: list[Diagnostic] = []
    for one in findings:
        files = {place.rpartition(":")[0] for place in one.places}
        twin = next((index for index, other in enumerate(found) if (other.rule, other.text) == (one.rule, one.text)
                     and not files & {place.rpartition(":")[0] for place in other.places}), None)
        if twin is None:
            found.append(one)
        else:
            found[twin] = replace(found[twin], places=(*found[twin].places, *one.places))
    return found


def _in_copies(config: SourceConfig, finding: Diagnostic) -> Iterator[str]:
    """The same lines in the files of other nodes that are the same as a whole."""
    files = {one.name: one for one in config.files if one.node}
    for place in finding.places:
        name, _, line = place.rpartition(":")
        mine = files.get(name)
        yield from (f"{other.name}:{line}" for other in files.values() if mine is not None and other.kind == mine.kind
                    and other.source.text == mine.source.text)


def find(config: SourceConfig, budget: float) -> list[Diagnostic]:
    """What all rules find in ``original``, whose services may be away for ``budget`` (s): in the order of the files and
    lines. What several rules say of the same lines is one finding, and so is what one says of each node's file."""
    found: dict[tuple[str, ...], Diagnostic] = {}
    for one in _of_all_nodes(one for each in FINDINGS.values() for one in each(config, budget)):
        there = found.get(one.places)
        if there is None:
            found[one.places] = one
        else:
            found[one.places] = Diagnostic(
                one.places, _both("; ", there.text, one.text), _both(", ", there.rule, one.rule),
                _both("; ", there.reference, one.reference), _both("; ", there.shown_by, one.shown_by),
                there.remark and one.remark, there.node or one.node)
    # a difference between copies of which another rule says what is wrong
    explained = {place for one in found.values() if one.rule not in _DIFFERENCES for place in one.places}
    found = {places: one for places, one in found.items() if one.rule not in _DIFFERENCES
             or not explained & set(places)}
    whole: dict[tuple[str, frozenset[str]], Diagnostic] = {}
    for one in found.values():  # what one copy says of another is said once
        places = tuple(dict.fromkeys((*one.places, *_in_copies(config, one))))
        whole.setdefault((one.text, frozenset(places)), replace(one, places=places))
    names = [one.name for one in config.files]

    def order(one: Diagnostic) -> tuple[int, int]:
        name, _, line = one.place.rpartition(":")
        return (names.index(name) if name in names else len(names), int(line) if line.isdigit() else 0)
    return sorted(whole.values(), key=order)
