"""The capabilities that steps require, and the check at collection time that the scenario's topology has them.

A capability is a feature of a cluster, such as "fencing", "quorum" or "DRBD".

In this module a ``definition`` is pytest-bdd's ``StepFunctionContext``. A *deferred* step is one that another step
runs later, as in "200 ms after fencing starts: STEP".
"""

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
from fenceline.model.verdict import Harm
from fenceline.scenario.names import SECOND_TOPOLOGY
from fenceline.scenario.roles import THE_DC
from fenceline.scenario.static_context import StaticContext, static_contexts
from fenceline.stacks.capabilities import missing_capabilities_reason

_GIVEN = re.compile(r'the topology "([^"]+)" is up and "([^"]+)" is answering(, with)?$')


def needs(*capabilities: str) -> Callable:
    """Mark a step function as requiring ``capabilities`` of the scenario's topology.

    In a capability, ``{name}`` is replaced with the step's argument of that name.
    """

    def mark(function: Callable) -> Callable:
        vars(function)["needs"] = capabilities
        return function

    return mark


def injects(*names: str) -> Callable:
    """Mark a step function whose own code injects the faults ``names``."""

    def mark(function: Callable) -> Callable:
        vars(function)["faults"] = names
        return function

    return mark


def detects(harm: Harm) -> Callable:
    """Mark a step function whose failure means ``harm``."""

    def mark(function: Callable) -> Callable:
        vars(function)["harm"] = harm
        return function

    return mark


def detected_harm(function: Callable) -> Harm | None:
    """Return what the failure of a step ``function`` means, or None if it has no such mark."""
    return _mark(function, "harm") or None


def plans(plan: Callable[[Any, dict[str, str]], list[Any]]) -> Callable:
    """Mark a step function with a ``plan``, which returns its faults, given a context and the step's arguments."""

    def mark(function: Callable) -> Callable:
        vars(function)["plan"] = plan
        return function

    return mark


def argument_checker(definition: Any) -> Callable[[Any, dict[str, str]], None]:
    """Return the function that raises if the arguments of the step ``definition`` name something unknown."""
    return _mark(definition.step_func, "check_arguments") or (lambda context, arguments: None)


def injected_faults(definition: Any) -> tuple[str, ...]:
    """Return the names of the faults that the step ``definition`` injects."""
    return _mark(definition.step_func, "faults")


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


def faults_of(steps: Iterable[Any], definitions: Iterable[Any]) -> list[str]:
    """Return the names of the faults that a scenario's ``steps`` inject, including deferred ones."""
    return [
        name for _, _, _, definition in matched_steps(steps, tuple(definitions)) for name in injected_faults(definition)
    ]


def matches(definition: Any, kind: str, text: str) -> bool:
    """Return whether the step ``definition`` handles a step of ``kind`` with this ``text``."""
    return definition.type in (None, kind) and definition.parser.is_matching(text)


def matched_steps(steps: Iterable[Any], definitions: Sequence[Any]) -> Iterator[tuple[Any, str, str, Any]]:
    """Yield (step, kind, text, definition) for each match of ``steps`` and of the steps that they defer."""
    for step in steps:
        for kind, text in step_texts(step, definitions):
            yield from ((step, kind, text, definition) for definition in definitions if matches(definition, kind, text))


def step_texts(step: Any, definitions: Iterable[Any]) -> Iterator[tuple[str, str]]:
    """Yield (kind, text) of ``step``, and of the When step that it defers in its argument ``step_text``, if any."""
    yield step.type, step.name
    for definition in definitions:
        if matches(definition, step.type, step.name):
            deferred = (definition.parser.parse_arguments(step.name) or {}).get("step_text")
            if deferred is not None:
                yield "when", deferred
                return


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
    steps: Iterable[Any], project_folders: Sequence[Path] = (), release: str | None = None
) -> Topology | None:
    """Return the topology that a scenario's ``steps`` bring up, with its overrides, or None if they bring up none.

    See ``load_with_overrides`` for ``project_folders`` and ``release``.

    Raises:
        TopologyError: If the topology does not exist, is invalid with the overrides, or lacks the service.
    """
    if (given := given_topology(steps)) is None:
        return None
    name, service, changes = given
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
            "answers there; it is for `fenceline up`"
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
                raise TopologyError(f"the changes to the topology {match[1]!r} are not YAML: {error}") from error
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


def _all_injected_faults(matched: Iterable[tuple[Any, str, str, Any]]) -> frozenset[str] | None:
    """Return all faults that a scenario injects, or None if it has a third-party step, which may inject anything."""
    names: set[str] = set()
    for _, kind, text, definition in matched:
        if kind != "then" and not definition.step_func.__module__.startswith("fenceline.steps."):
            return None
        # a generic step takes the fault's name as an argument
        named = (definition.parser.parse_arguments(text) or {}).get("fault")
        names |= {*injected_faults(definition), *([named] if named else [])}
    return frozenset(names)


def _nothing_to_heal(definition: Any, faults: frozenset[str] | None) -> str | None:
    """Return a message if the step ``definition`` heals none of the scenario's ``faults``, otherwise None."""
    heals = _mark(definition.step_func, "heals")
    if not heals or faults is None or not faults.isdisjoint(heals):
        return None
    return f"this step has nothing to heal in this scenario: it is for {' or '.join(heals)}"


def capability_problems(
    path: Path, feature: Any, definitions: Iterable[Any], project_folders: Sequence[Path] = ()
) -> Iterator[str]:
    """Yield a message for each invalid topology of ``feature``, and each step that its topology does not support.

    Every Examples row is checked. ``project_folders`` are the project's topology folders.
    """
    definitions = tuple(definitions)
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
            if topology is None:
                continue
            candidates = static_contexts(topology, service_of(steps))
            matched = list(matched_steps(steps, definitions))
            faults = _all_injected_faults(matched)
            for step, kind, text, definition in matched:
                required = {*required_capabilities(definition, text), *_fault_capabilities(definition)}
                problem = (
                    missing_capabilities_reason(topology, required)
                    or _unknown_reference(definition, text, candidates)
                    or _nothing_to_heal(definition, faults)
                )
                if problem:
                    yield f"{path}:{step.line_number}: {kind.capitalize()} {text}: {problem}"
