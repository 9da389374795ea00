"""The lint framework: diagnostics, the ``@rule`` decorator, and the function that runs all rules.

A rule is a generator that takes the parsed configuration and the failover budget in seconds. The first paragraph of its
docstring summarises the problem, and becomes its entry in the rule reference::

    @cib_rule("fencing-off", "Pacemaker Explained, Fencing: stonith-enabled", SHOWN_BY_PARTITION)
    def check_fencing_enabled(config, budget):
        '''Fencing is disabled.'''
        if not config.cib.is_on("stonith-enabled", True):
            yield diagnostic_at("cib.xml:7", message="stonith-enabled is false")

A plug-in names its rule modules in the entry point group ``fenceline.lint_rules``.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import asdict, dataclass, replace
from typing import Literal, cast

from fenceline.config.formats.source import Location
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.core.registry import Registry
from fenceline.model.installation.cib_changes import Change

# Values for ``shown_by``, the scenario that demonstrates a problem on a running cluster. ``fenceline adopt``
# picks the scenarios that it generates by matching words in these texts.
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
#: For problems that the test cluster cannot reproduce, such as a difference between two nodes' files.
SHOWN_BY_NOTHING = "no scenario: the test cluster does not reproduce it"

_RULE_SEPARATOR = ", "

Severity = Literal["error", "warning", "note"]
#: From the most severe. A warning is a setting that deviates from the usual advice but does no harm on its own, or a
#: guess: at what a script does, or at the name that was meant. The run decides those.
SEVERITIES: tuple[Severity, ...] = ("error", "warning", "note")


@dataclass(frozen=True, slots=True)
class Diagnostic:
    """A problem that a rule found in the configuration.

    Attributes:
        locations: The lines that cause the problem, each a ``Location`` or a file name, the most relevant first.
        message: The problem and its consequence.
        rule: The rule's id. A merged diagnostic has several ids, separated by commas.
        reference: The manual or source code on which the rule is based.
        shown_by: The scenario that demonstrates the problem on a running cluster.
        severity: Only an error affects a command's exit status.
        node: The node whose loss demonstrates the problem. Empty if the node does not matter.
        changes: The changes that remove the problem, if the rule knows them.
    """

    locations: tuple[str, ...]
    message: str
    rule: str = ""
    reference: str = ""
    shown_by: str = ""
    severity: Severity = "error"
    node: str = ""
    changes: tuple[Change, ...] = ()

    @property
    def location(self) -> str:
        """The primary location."""
        return self.locations[0]

    @property
    def rule_ids(self) -> list[str]:
        """The ids of all rules that contributed to the diagnostic."""
        return self.rule.split(_RULE_SEPARATOR)

    def as_warning_if(self, is_harmless_alone: bool) -> Diagnostic:
        """Return the diagnostic, as a warning if only a further mistake or failure would make it harmful."""
        return replace(self, severity="warning") if is_harmless_alone else self

    @property
    def is_note(self) -> bool:
        """Whether the diagnostic is only advice."""
        return self.severity == "note"

    def to_json(self) -> dict[str, object]:
        """Return the diagnostic with the keys that ``fenceline adopt`` saves."""
        return {
            "places": self.locations,
            "text": self.message,
            "rule": self.rule,
            "reference": self.reference,
            "shown_by": self.shown_by,
            "severity": self.severity,
            "node": self.node,
            "changes": [asdict(change) for change in self.changes],
        }


RuleFunction = Callable[[SourceConfig, float], Iterator[Diagnostic]]
CibRuleFunction = Callable[[CibConfig, float], Iterator[Diagnostic]]


@dataclass(frozen=True, slots=True)
class Rule:
    """A registered lint rule. See ``rule`` for the fields."""

    id: str
    function: RuleFunction
    reference: str
    shown_by: str
    severity: Severity
    needs_cib: bool

    @property
    def product(self) -> str:
        """The sub-package of ``lint`` that defines the rule. For a plug-in's rule, its top-level package."""
        return self.function.__module__.removeprefix(f"{__package__}.").partition(".")[0]

    @property
    def summary(self) -> str:
        """The first paragraph of the function's docstring, on one line."""
        return " ".join((inspect.getdoc(self.function) or self.id).partition("\n\n")[0].split())

    def __call__(self, config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
        """Run the rule, and add its id, reference and scenario to each diagnostic."""
        if self.needs_cib and config.cib is None:
            return
        for diagnostic in self.function(config, budget):
            shown_by = f"{diagnostic.node} loses its power" if diagnostic.node else self.shown_by
            yield replace(
                diagnostic,
                rule=self.id,
                reference=self.reference,
                shown_by=shown_by,
                severity=max(diagnostic.severity, self.severity, key=SEVERITIES.index),
            )


#: All rules, by id.
RULES: Registry[Rule] = Registry("lint rule")


def diagnostic_at(
    *locations: str, message: str, is_note: bool = False, node: str = "", change: Change | None = None
) -> Diagnostic:
    """Return a diagnostic at ``locations``, without duplicates. The rule fills in the remaining fields."""
    return Diagnostic(
        tuple(dict.fromkeys(locations)),
        message,
        severity="note" if is_note else "error",
        node=node,
        changes=(change,) if change else (),
    )


def ranked_groups(diagnostics: Iterable[Diagnostic]) -> list[list[Diagnostic]]:
    """Group ``diagnostics`` by severity and rule. The most severe come first, and otherwise the order is kept."""
    groups: dict[tuple[str, str], list[Diagnostic]] = {}
    for diagnostic in sorted(diagnostics, key=lambda diagnostic: SEVERITIES.index(diagnostic.severity)):
        groups.setdefault((diagnostic.severity, diagnostic.rule), []).append(diagnostic)
    return list(groups.values())


def rule(
    rule_id: str, reference: str, shown_by: str, needs_cib: bool = False, severity: Severity = "error"
) -> Callable[[RuleFunction], Rule]:
    """Return a decorator that registers a function as a lint rule.

    Args:
        rule_id: The rule's id, as used by ``fenceline lint --ignore``.
        reference: The manual or source code on which the rule is based.
        shown_by: The scenario that demonstrates the problem, usually a ``SHOWN_BY_`` constant.
        needs_cib: Run the rule only if the configuration has a CIB.
        severity: The highest severity of the rule's diagnostics. Any rule may yield single notes.
    """

    def register(function: RuleFunction) -> Rule:
        return RULES.register(rule_id, Rule(rule_id, function, reference, shown_by, severity, needs_cib))

    return register


def cib_rule(
    rule_id: str, reference: str, shown_by: str, severity: Severity = "error"
) -> Callable[[CibRuleFunction], Rule]:
    """Return a decorator like ``rule``, for a rule that runs only if the configuration has a CIB."""
    # The cast is safe because ``Rule.__call__`` skips the function if there is no CIB.
    return cast(
        Callable[[CibRuleFunction], Rule], rule(rule_id, reference, shown_by, needs_cib=True, severity=severity)
    )


def run_rules(config: SourceConfig, budget: float, ignore: Collection[str] = ()) -> list[Diagnostic]:
    """Run all rules and return their diagnostics, sorted by input file and line.

    Diagnostics at the same locations are merged, and so are equal diagnostics in the files of several nodes.

    Args:
        config: The configuration to check.
        budget: The longest acceptable downtime of a service, in seconds.
        ignore: Ids of rules to skip.
    """
    diagnostics = [
        diagnostic
        for lint_rule in sorted(RULES.values(), key=lambda lint_rule: lint_rule.id)
        if lint_rule.id not in ignore
        for diagnostic in lint_rule(config, budget)
    ]
    diagnostics = _merge_by_locations(_merge_across_files(diagnostics))
    diagnostics = _extend_to_copies(config, diagnostics)
    names = [file.name for file in config.files]

    def position(diagnostic: Diagnostic) -> tuple[int, int]:
        location = Location.of(diagnostic.location)
        return names.index(location.file) if location.file in names else len(names), location.line

    return sorted(diagnostics, key=position)


def _file_names(diagnostic: Diagnostic) -> set[str]:
    return {Location.of(location).file for location in diagnostic.locations}


def _merge_across_files(diagnostics: Iterable[Diagnostic]) -> list[Diagnostic]:
    """Merge diagnostics that have the same rule and message, but are in different files."""
    merged: list[Diagnostic] = []
    for diagnostic in diagnostics:
        for index, other in enumerate(merged):
            is_same_problem = (other.rule, other.message) == (diagnostic.rule, diagnostic.message)
            if is_same_problem and _file_names(diagnostic).isdisjoint(_file_names(other)):
                merged[index] = replace(other, locations=(*other.locations, *diagnostic.locations))
                break
        else:
            merged.append(diagnostic)
    return merged


def _join_unique(separator: str, first: str, second: str) -> str:
    """Join two lists of parts that ``separator`` separates, and keep each part once."""
    return separator.join(dict.fromkeys((*first.split(separator), *second.split(separator))))


def _merge_by_locations(diagnostics: Iterable[Diagnostic]) -> list[Diagnostic]:
    """Merge diagnostics that have exactly the same locations."""
    merged: dict[tuple[str, ...], Diagnostic] = {}
    for diagnostic in diagnostics:
        earlier = merged.get(diagnostic.locations)
        merged[diagnostic.locations] = (
            diagnostic
            if earlier is None
            else Diagnostic(
                locations=diagnostic.locations,
                message=_join_unique("; ", earlier.message, diagnostic.message),
                rule=_join_unique(_RULE_SEPARATOR, earlier.rule, diagnostic.rule),
                reference=_join_unique("; ", earlier.reference, diagnostic.reference),
                shown_by=_join_unique("; ", earlier.shown_by, diagnostic.shown_by),
                severity=min(earlier.severity, diagnostic.severity, key=SEVERITIES.index),
                node=earlier.node or diagnostic.node,
                changes=earlier.changes + diagnostic.changes,
            )
        )
    return list(merged.values())


def _extend_to_copies(config: SourceConfig, diagnostics: Iterable[Diagnostic]) -> list[Diagnostic]:
    """Add the same lines in other nodes' identical files, and drop the duplicates that this produces."""
    unique: dict[tuple[str, frozenset[str]], Diagnostic] = {}
    for diagnostic in diagnostics:
        locations = tuple(dict.fromkeys((*diagnostic.locations, *_locations_in_copies(config, diagnostic))))
        unique.setdefault((diagnostic.message, frozenset(locations)), replace(diagnostic, locations=locations))
    return list(unique.values())


def _locations_in_copies(config: SourceConfig, diagnostic: Diagnostic) -> Iterator[str]:
    """Yield the diagnostic's lines in every node's file that is identical to the file at fault."""
    files = {file.name: file for file in config.files if file.node}
    for location in map(Location.of, diagnostic.locations):
        if (file := files.get(location.file)) is not None:
            yield from (
                Location(other.name, location.line)
                for other in files.values()
                if other.kind == file.kind and other.source.text == file.source.text
            )
