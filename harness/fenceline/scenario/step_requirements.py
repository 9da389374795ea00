"""The capabilities that steps require, and the check at collection time that the scenario's topology has them.

A capability is a feature of a cluster, such as "fencing", "quorum" or "DRBD".

In this module a ``definition`` is pytest-bdd's ``StepFunctionContext``. A *deferred* step is one that another step
runs later, as in "200 ms after fencing starts: STEP".
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import yaml

from fenceline.core.errors import FencelineError
from fenceline.model.documents import parse_yaml, yaml_cause
from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.model.topology import Topology
from fenceline.model.variation import varied_changes
from fenceline.model.verdict import Harm
from fenceline.scenario.grammar.reader import Reading, StepReader
from fenceline.scenario.grammar.tokens import Names
from fenceline.scenario.names import SECOND_TOPOLOGY
from fenceline.scenario.roles import THE_DC
from fenceline.scenario.static_context import StaticContext, static_contexts
from fenceline.stacks.capabilities import missing_capabilities_reason

F = TypeVar("F", bound=Callable[..., Any])
FAULT_IS_OVER = "the fault is over"
_GIVEN = re.compile(r'the topology "([^"]+)" is up and "([^"]+)" is answering(, with)?$')


def needs(*capabilities: str) -> Callable[[F], F]:
    """Mark a step function as requiring ``capabilities`` of the scenario's topology.

    In a capability, ``{name}`` is replaced with the step's argument of that name.
    """

    def mark(function: F) -> F:
        vars(function)["needs"] = capabilities
        return function

    return mark


def injects(*names: str) -> Callable[[F], F]:
    """Mark a step function whose own code injects the faults ``names``."""

    def mark(function: F) -> F:
        vars(function)["faults"] = names
        return function

    return mark


def detects(harm: Harm) -> Callable[[F], F]:
    """Mark a step function whose failure means ``harm``."""

    def mark(function: F) -> F:
        vars(function)["harm"] = harm
        return function

    return mark


def detected_harm(function: Callable[..., Any]) -> Harm | None:
    """Return what the failure of a step ``function`` means, or None if it has no such mark."""
    return _mark(function, "harm") or None


def plans(plan: Callable[[Any, dict[str, str]], list[Any]]) -> Callable[[F], F]:
    """Mark a step function with a ``plan``, which returns its faults, given a context and the step's arguments."""

    def mark(function: F) -> F:
        vars(function)["plan"] = plan
        return function

    return mark


class DrawnFaults(NamedTuple):
    """The random faults of a step. Each of the ``actions`` is a text, with one fault for each node that it may hit."""

    are_survivable: bool
    actions: list[tuple[str, list[Any]]]


def draws(draw: Callable[..., DrawnFaults]) -> Callable[[F], F]:
    """Mark a step function with random faults. ``draw`` takes a topology, a service and the step's arguments."""

    def mark(function: F) -> F:
        vars(function)["draw"] = draw
        return function

    return mark


def drawn_faults(reading: Reading, topology: Topology, service: str) -> DrawnFaults | None:
    """Return the random faults of the step ``reading``, or None if it has none.

    Raises:
        FencelineError: If they cannot be drawn.
    """
    draw = _mark(reading.definition.step_func, "draw")
    return draw(topology, service, **reading.arguments) if draw else None


def argument_checker(definition: Any) -> Callable[[Any, dict[str, str]], None]:
    """Return the function that raises if the arguments of the step ``definition`` name something unknown."""
    return _mark(definition.step_func, "check_arguments") or (lambda context, arguments: None)


def injected_faults(definition: Any) -> tuple[str, ...]:
    """Return the names of the faults that the step ``definition`` injects."""
    return tuple(_mark(definition.step_func, "faults"))


def planned_faults(definition: Any, context: StaticContext, text: str) -> list[Any]:
    """Return the faults that the step ``text`` would inject, if its ``definition`` can say that without running.

    Raises:
        FencelineError: If the step names something that does not exist.
    """
    plan = _mark(definition.step_func, "plan")
    return plan(context, definition.parser.parse_arguments(text) or {}) if plan else []


def service_of(steps: Iterable[Any]) -> str:
    """Return the service that a scenario's ``steps`` are about. They must bring up a topology."""
    return next(match[2] for step in steps if (match := _GIVEN.match(step.name)))


def _mark(function: Any, name: str) -> Any:
    """Return the mark ``name`` of ``function`` or of what it wraps. A mark may be above or below ``@then``."""
    while function is not None:
        if hasattr(function, name):
            return getattr(function, name)
        function = getattr(function, "__wrapped__", None)
    return ()


def faults_of(steps: Sequence[Any], definitions: Sequence[Any], project_folders: Sequence[Path] = ()) -> list[str]:
    """Return the names of the faults that a scenario's ``steps`` inject, including deferred ones."""
    readings = readings_of(steps, reader_for(steps, definitions, project_folders))
    return [name for _, reading in readings for name in injected_faults(reading.definition)]


def reader_for(steps: Sequence[Any], definitions: Sequence[Any], project_folders: Sequence[Path] = ()) -> StepReader:
    """Return the reader for a scenario's ``steps``. It raises ``TopologyError`` if it needs an invalid topology."""

    def find_names() -> Names:
        topology = topology_of(steps, project_folders)
        return Names.of(topology) if topology else Names()

    return StepReader(definitions, find_names)


def readings_of(steps: Iterable[Any], reader: StepReader) -> Iterator[tuple[Any, Reading]]:
    """Yield (step, reading) for each of ``steps``, and for the When step that it defers in its argument ``step_text``.

    Raises:
        UnreadableStep: If a text means no definition, or more than one.
    """
    for step in steps:
        yield step, (reading := reader.read(step.type, step.name))
        if (deferred := reading.arguments.get("step_text")) is not None:
            yield step, reader.read("when", deferred)


def required_capabilities(definition: Any, text: str) -> tuple[str, ...]:
    """Return the capabilities that the step ``text``, handled by ``definition``, requires."""
    capabilities = _mark(definition.step_func, "needs")
    # set on steps that are generated from a fault
    needs_of = getattr(definition.step_func, "needs_of", lambda arguments: ())
    arguments = definition.parser.parse_arguments(text) or {}
    for_dc = ("DC",) if THE_DC in arguments.values() else ()
    return (*(capability.format(**arguments) for capability in capabilities), *needs_of(arguments), *for_dc)


def _fault_capabilities(definition: Any) -> Iterator[str]:
    """Yield the capabilities that the faults of the step ``definition`` require, whatever their parameters."""
    from fenceline.faults import FAULTS
    from fenceline.faults.compatibility import topology_needs

    for name in injected_faults(definition):
        yield from topology_needs(FAULTS[name])


def topology_of(
    steps: Iterable[Any], project_folders: Sequence[Path] = (), release: str | None = None, settings: Sequence[str] = ()
) -> Topology | None:
    """Return the topology that a scenario's ``steps`` bring up, with its overrides, or None if they bring up none.

    See ``load_with_overrides`` for ``project_folders`` and ``release``. ``settings`` are a variation.

    Raises:
        TopologyError: If the topology does not exist, is invalid with the overrides, or lacks the service.
    """
    if (given := given_topology(steps)) is None:
        return None
    name, service, changes = given
    changes = varied_changes(name, project_folders, changes, settings)
    topology = load_with_overrides(name, project_folders, changes, "the scenario", release)
    if topology.is_blank:  # its services are known only when the scenario has provisioned it
        return None
    if service not in topology.services:
        raise TopologyError(
            f"the topology {name!r} has no service {service!r}; it has {', '.join(topology.services) or 'none'}"
        )
    if topology.stack.start == "never":
        raise TopologyError(
            f"the topology {name!r} never starts its cluster software (stack.start): nothing "
            "answers there; it is for `fenceline cluster up`"
        )
    return topology


def given_topology(steps: Iterable[Any]) -> tuple[str, str, dict[str, Any] | None] | None:
    """Return (topology, service, overrides) as a scenario's ``steps`` name them, or None if they bring up no cluster.

    Raises:
        TopologyError: If the overrides are not YAML.
    """
    for step in steps:
        if match := _GIVEN.match(step.name):
            try:
                changes = parse_yaml(step.docstring or "") if match[3] else None
            except yaml.YAMLError as error:
                raise TopologyError(
                    f"the changes to the topology {match[1]!r} are not YAML: {yaml_cause(error)}"
                ) from error
            return match[1], match[2], changes if isinstance(changes, dict) else None
    return None


def _unknown_reference(definition: Any, text: str, contexts_by_active_node: Iterable[StaticContext]) -> str | None:
    """Return a message if the step ``text`` names something that does not exist, whichever node is active."""
    problems = []
    for static_context in contexts_by_active_node:
        try:
            argument_checker(definition)(static_context, definition.parser.parse_arguments(text) or {})
            return None
        except FencelineError as error:
            problems.append(error.message)
        except (AttributeError, LookupError, TypeError, ValueError):  # only a running cluster can resolve this step
            return None
    return problems[0] if problems else None


def _all_injected_faults(readings: Iterable[Reading]) -> frozenset[str] | None:
    """Return all faults that steps inject, or None if one is a third-party step, which may inject anything."""
    names: set[str] = set()
    for reading in readings:
        if reading.kind != "then" and not reading.definition.step_func.__module__.startswith("fenceline.steps."):
            return None
        named = reading.arguments.get("fault")  # a generic step takes the fault's name as an argument
        names |= {*injected_faults(reading.definition), *([named] if named else [])}
    return frozenset(names)


def _nothing_to_wait_for(reading: Reading, earlier: Sequence[Reading]) -> str | None:
    """Return a message if ``reading`` waits for the end of a timed fault, and no ``earlier`` step injects one."""
    from fenceline.faults import FAULTS

    if reading.text != FAULT_IS_OVER or (faults := _all_injected_faults(earlier)) is None:
        return None
    has_duration = any(each.is_timed for each in earlier)
    if has_duration or any(hasattr(FAULTS.get(name), "duration_s") for name in faults):
        return None
    return 'no earlier fault has a duration: add "for N seconds" to its step, or write: When all faults are healed'


def _unclear_origin(reading: Reading, earlier: Iterable[Any]) -> str | None:
    """Return a message unless exactly one of the ``earlier`` steps is the one that ``reading`` counts from.

    Steps with the same text count as one, because no words could tell them apart. The last of them is meant.
    """
    if reading.counted_from is None:
        return None
    words = reading.counted_from.lower()
    count = len({step.name for step in earlier if step.type != "then" and words in step.name.lower()})
    message = f'"{reading.counted_from}" must be a part of exactly one earlier Given or When step, but {count} have it'
    return None if count == 1 else message


def _nothing_to_heal(definition: Any, faults: frozenset[str] | None) -> str | None:
    """Return a message if the step ``definition`` heals none of the scenario's ``faults``, otherwise None."""
    heals = _mark(definition.step_func, "heals")
    if not heals or faults is None or not faults.isdisjoint(heals):
        return None
    return f"this step has nothing to heal in this scenario: it is for {' or '.join(heals)}"


def capability_problems(
    path: Path, feature: Any, definitions: Sequence[Any], project_folders: Sequence[Path] = ()
) -> Iterator[str]:
    """Yield a message for each invalid topology of ``feature``, and each step that its topology does not support.

    Every Examples row is checked. ``project_folders`` are the project's topology folders.
    """
    for template in feature.scenarios.values():
        rows = [row for table in template.examples for row in table.as_contexts()] or [{}]
        for row in rows:
            steps = template.render(row).steps
            for step in [step for step in steps if _GIVEN.match(step.name)][1:]:
                yield f"{path}:{step.line_number}: {SECOND_TOPOLOGY}"
            try:
                topology = topology_of(steps, project_folders)
            except TopologyError as error:
                yield f"{path}:{template.line_number}: {error}"
                continue
            yield from (
                f"{path}:{step.line_number}: {reading.kind.capitalize()} {reading}: {problem}"
                for step, reading, problem in _step_refusals(steps, topology, definitions)
                if problem
            )


def _step_refusals(
    steps: Sequence[Any], topology: Topology | None, definitions: Sequence[Any]
) -> Iterator[tuple[Any, Reading, str | None]]:
    """Yield (step, reading, why it cannot run in its scenario or None). ``topology`` is None if it is not yet known."""
    pairs = list(readings_of(steps, StepReader(definitions, lambda: Names.of(topology) if topology else Names())))
    readings = [reading for _, reading in pairs]
    faults = _all_injected_faults(readings)
    candidates = static_contexts(topology, service_of(steps)) if topology else ()
    for index, (step, reading) in enumerate(pairs):
        definition = reading.definition
        required = {*required_capabilities(definition, reading.text), *_fault_capabilities(definition)}
        problem = (
            (topology and missing_capabilities_reason(topology, required))
            or _unknown_reference(definition, reading.text, candidates)
            or (topology and _nothing_to_heal(definition, faults))
            or _nothing_to_wait_for(reading, readings[:index])
            or _unclear_origin(reading, steps[: steps.index(step)])
        )
        yield step, reading, problem
