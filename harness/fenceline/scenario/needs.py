"""What a step needs of the cluster software, and the check at collection that the scenario's topology has it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

from fenceline.core.errors import FencelineError
from fenceline.model.documents import parse_yaml
from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.model.topology import Topology
from fenceline.scenario.reading import Reading, readings
from fenceline.scenario.roles import THE_DC
from fenceline.stacks.capabilities import missing_capabilities_reason

_GIVEN = re.compile(r'the topology "([^"]+)" is up and "([^"]+)" is answering(, with)?$')


def needs(*abilities: str) -> Callable:
    """Marks a step function: its scenario's stack must offer ``abilities`` (``fenceline.stacks.capabilities``). In these,
    {name} stands for a word of the step."""
    def mark(function: Callable) -> Callable:
        function.needs = abilities
        return function
    return mark


def injects(*names: str) -> Callable:
    """Marks a step function that injects the faults ``names`` by its own code."""
    def mark(function: Callable) -> Callable:
        function.faults = names
        return function
    return mark


def injected(context: Any) -> tuple[str, ...]:
    """The faults that the step function of pytest-bdd's ``context`` injects."""
    return _marked(context.step_func, "faults")


def _marked(function: Any, name: str) -> Any:
    """What ``function`` is marked with, or what it wraps: the mark may stand above ``@then`` or below it."""
    while function is not None:
        if hasattr(function, name):
            return getattr(function, name)
        function = getattr(function, "__wrapped__", None)
    return ()


def faults_of(steps: Iterable[Any], contexts: Iterable[Any]) -> list[str]:
    """The faults that a scenario's ``steps`` inject, those put off too."""
    return [name for _, _, _, context in _taken(steps, tuple(contexts)) for name in injected(context)]


def takes(context: Any, kind: str, text: str) -> bool:
    """Whether the step function of pytest-bdd's ``context`` is the one for a step of that ``kind`` that says ``text``.
    """
    return context.type in (None, kind) and context.parser.is_matching(text)


def _taken(steps: Iterable[Any], contexts: Sequence[Any]) -> Iterator[tuple[Any, str, str, Any]]:
    """All that ``steps`` say, and by whom it is taken: (step, type, text, context)."""
    for step in steps:
        for kind, text in sentences(step, contexts):
            yield from ((step, kind, text, context) for context in contexts if takes(context, kind, text))


def sentences(step: Any, contexts: Iterable[Any]) -> Iterator[tuple[str, str]]:
    """What ``step`` says, as (type, text): itself, and the When that it puts off (its word ``sentence``), if any."""
    yield step.type, step.name
    for context in contexts:
        if takes(context, step.type, step.name):
            put_off = (context.parser.parse_arguments(step.name) or {}).get("sentence")
            if put_off is not None:
                yield "when", put_off
                return


def needed(context: Any, text: str) -> tuple[str, ...]:
    """What the step ``text``, taken by the step function of pytest-bdd's ``context``, needs."""
    abilities = _marked(context.step_func, "needs")
    needs_of = getattr(context.step_func, "needs_of", lambda words: ())  # of a fault's own sentence
    words = context.parser.parse_arguments(text) or {}
    named = ("DC",) if THE_DC in words.values() else ()
    return (*(ability.format(**words) for ability in abilities), *needs_of(words), *named)


def _needed_by_faults(context: Any) -> Iterator[str]:
    """What the faults need that the step function of pytest-bdd's ``context`` injects, whatever their parameters."""
    from fenceline.faults import FAULTS
    from fenceline.faults.compatibility import topology_needs
    for name in injected(context):
        yield from topology_needs(FAULTS[name])


def topology_of(steps: Iterable[Any], own: Sequence[Path] = ()) -> Topology | None:
    """The topology that a scenario's ``steps`` bring up, with its changes; None if they bring up none. ``own``
    are the project's folders of topologies.

    Raises:
        TopologyError: there is no such one, or not with these changes, or it has no such service.
    """
    for step in steps:
        match = _GIVEN.match(step.name)
        if match is None:
            continue
        changes = None
        if match[3]:
            try:
                changes = parse_yaml(step.docstring or "")
            except yaml.YAMLError as error:
                raise TopologyError(f"the changes to the topology {match[1]!r} are not YAML: {error}") from error
        topology = load_with_overrides(match[1], own, changes if isinstance(changes, dict) else None, "the scenario")
        if match[2] not in topology.services:
            raise TopologyError(f"the topology {match[1]!r} has no service {match[2]!r}; it has "
                                f"{', '.join(topology.services) or 'none'}")
        if topology.stack.start == "never":
            raise TopologyError(f"the topology {match[1]!r} never starts its cluster software (stack.start): nothing "
                                "answers there; it is for `fenceline up`")
        return topology
    return None


def _not_there(context: Any, text: str, known: Iterable[Reading]) -> str | None:
    """What the step ``text``, taken by the step function of pytest-bdd's ``context``, names that there is not, whoever
    serves."""
    understand = _marked(context.step_func, "understand")
    problems = []
    for reading in known if understand else ():
        try:
            understand(reading, context.parser.parse_arguments(text) or {})
            return None
        except FencelineError as error:
            problems.append(error.message)
        except (AttributeError, LookupError, TypeError, ValueError):  # what only a cluster that stands can tell
            return None
    return problems[0] if problems else None


def _begun(taken: Iterable[tuple[Any, str, str, Any]]) -> frozenset[str] | None:
    """The faults that a scenario injects, sooner or later; None where somebody else's step may do what it likes."""
    found: set[str] = set()
    for _, kind, text, context in taken:
        if kind != "then" and not context.step_func.__module__.startswith("fenceline.steps."):
            return None
        named = (context.parser.parse_arguments(text) or {}).get("fault")  # one may be said by its name
        found |= {*injected(context), *([named] if named else [])}
    return frozenset(found)


def _nothing_to_heal(context: Any, begun: frozenset[str] | None) -> str | None:
    """Why the step function of pytest-bdd's ``context`` would find nothing in a scenario that injects the faults
    ``begun``; None where it may."""
    heals = _marked(context.step_func, "heals")
    if not heals or begun is None or not begun.isdisjoint(heals):
        return None
    return f"nothing in this scenario could be healed by it: it is for {' or '.join(heals)}"


def ability_problems(path: Path, feature: Any, contexts: Iterable[Any], own: Sequence[Path] = ()) -> Iterator[str]:
    """Steps of ``feature`` that need more than the scenario's stack offers, in any row of its examples; and topologies
    that are none, shipped or in the project's ``own`` folders."""
    contexts = tuple(contexts)
    for template in feature.scenarios.values():
        rows = [row for table in template.examples for row in table.as_contexts()] or [{}]
        for row in rows:
            steps = template.render(row).steps
            try:
                topology = topology_of(steps, own)
            except TopologyError as error:
                yield f"{path}:{template.line_number}: {error}"
                continue
            if topology is None:
                continue
            known = readings(topology, next(match[2] for step in steps if (match := _GIVEN.match(step.name))))
            taken = list(_taken(steps, contexts))
            begun = _begun(taken)
            for step, kind, text, context in taken:
                why = missing_capabilities_reason(topology, {*needed(context, text), *_needed_by_faults(context)}) or _not_there(
                    context, text, known) or _nothing_to_heal(context, begun)
                if why:
                    yield f"{path}:{step.line_number}: {kind.capitalize()} {text}: {why}"
