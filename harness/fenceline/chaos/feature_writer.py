"""Writes a failing schedule as a Gherkin feature, so that it can be kept as a regression test."""

from __future__ import annotations

import math
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import yaml

from fenceline.chaos.generation.footprints import Footprints
from fenceline.chaos.generation.survivability import Survivability
from fenceline.chaos.schedule import Action, Schedule, resolve_roles, service_of
from fenceline.chaos.step_writer import StepWriter
from fenceline.core.terminal import one_line
from fenceline.faults import FAULTS, duration_of, make_fault
from fenceline.faults.claims import OneShot
from fenceline.judge.registry import INVARIANTS
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import capabilities_of


@dataclass(frozen=True)
class FailingSchedule:
    """A schedule that violates ``invariant``. ``rate`` says how often, as text such as "1 of 1"."""

    schedule: Schedule
    invariant: str
    rate: str


class _DocstringDumper(yaml.SafeDumper):
    """Keeps each string on one line. A further line of it could end the step's docstring and add steps."""

    def represent_scalar(self, tag: str, value: str, style: str | None = None) -> yaml.ScalarNode:
        return super().represent_scalar(tag, value, style if value.isprintable() else '"')


def feature_text(failure: FailingSchedule, topology: Topology, notes: Iterable[str] = ()) -> str:
    """Return the text of the feature file. ``notes`` become comments at its top."""
    schedule = failure.schedule
    service = service_of(topology, schedule.service)
    writer = StepWriter(topology, service)
    lines = [
        f"# {line}"
        for note in (*notes, f"fails in {failure.rate} runs; schedule {schedule.key}")
        for line in note.splitlines()
    ]
    lines += [
        f"Feature: Found by chaos on {topology.name}",
        "",
        f"  Scenario: {_title(schedule, writer, failure.invariant)}",
    ]
    given = f'Given the topology "{schedule.topology}" is up and "{service}" is answering'
    lines.append(f"    {given}, with" if schedule.changes else f"    {given}")
    if schedule.changes:
        text = yaml.dump(schedule.changes, Dumper=_DocstringDumper, sort_keys=False, width=math.inf)
        lines += ['      """', *(f"      {line}" for line in text.splitlines()), '      """']
    for name, why in _unavoidable_outages(schedule, topology, service).items():
        lines.append(one_line(f'    And an outage of "{name}" is expected: {why}'))
    keyword = "When"
    for line in _when_steps(schedule, writer):
        lines.append(f"    {keyword} {line}")
        keyword = "And"
    lines.append(f"    Then {_then_step(failure.invariant, topology)}")
    return "\n".join(lines) + "\n"


def _unavoidable_outages(schedule: Schedule, topology: Topology, service: str) -> dict[str, str]:
    """Return {service: why} for the services for which the faults of ``schedule`` are not survivable."""
    survivability = Survivability(topology)
    footprints = Footprints(survivability, service)
    predicted = []
    for action in schedule.actions:
        if action.not_converted:
            continue
        end_s = math.inf  # A fault that no step heals stays active until the scenario ends.
        if action.at is not None and issubclass(FAULTS[action.fault], OneShot):
            end_s = action.at
        predicted.append(footprints.of(action, end_s))
    return survivability.unavoidable_outages(predicted)


def _title(schedule: Schedule, writer: StepWriter, invariant: str) -> str:
    fault_names = " and ".join(dict.fromkeys(action.fault for action in schedule.actions))
    return f"{fault_names}: {invariant} is violated"


def _then_step(invariant: str, topology: Topology) -> str:
    """Return the ``Then`` step for ``invariant``. Any step would do, because every invariant is always checked."""
    definition = INVARIANTS.get(invariant)
    return (
        definition.step_text
        if definition is not None and definition.step_text and capabilities_of(topology).issuperset(definition.needs)
        else "the cluster has recovered within 300 seconds"
    )


def injection_step(action: Action, writer: StepWriter) -> str:
    """Return the ``When`` step that injects ``action``."""
    step = writer.injection_step(action)
    if step is not None:
        return step
    parameters = " ".join(shlex.quote(f"{name}={_step_value_text(value)}") for name, value in action.parameters.items())
    return f'the fault "{action.fault}" is injected with {parameters}'


def _step_value_text(value: object) -> str:
    """Return a parameter's value as a step takes it: "a,b" for a list, and "a,b|c" for a list of lists."""
    if isinstance(value, list | tuple):
        return ("|" if any(isinstance(item, list | tuple) for item in value) else ",").join(
            map(_step_value_text, value)
        )
    return str(value)


def _needs_healing_step(action: Action) -> bool:
    """Return whether the feature needs a step that heals the fault of ``action``."""
    cls = FAULTS[action.fault]
    return action.lasts is not None and not issubclass(cls, OneShot)


def _when_steps(schedule: Schedule, writer: StepWriter) -> Iterator[str]:
    # Steps of the form "N ms after EVENT: ..." come first, because they must be waiting before their event happens.
    for action in schedule.actions:
        if action.after is None:
            continue
        yield (
            f"{round(action.delay * 1000)} ms after {_moment_text(action.after, writer)}: "
            f"{injection_step(action, writer)}"
        )
        if action.lasts is not None and _needs_healing_step(action):
            delay_ms = round((action.delay + action.lasts) * 1000)
            yield f"{delay_ms} ms after {_moment_text(action.after, writer)}: {writer.healing_step(action)}"
    timed: list[tuple[float, int, str]] = []
    end_s = 0.0
    for number, action in enumerate(schedule.actions):
        if action.at is None:
            continue
        timed.append((action.at, number, injection_step(action, writer)))
        if action.lasts is not None and _needs_healing_step(action):
            timed.append((action.at + action.lasts, number, writer.healing_step(action)))
        end_s = max(end_s, action.at + (action.lasts or _intrinsic_duration_s(action)))
    now_s = 0.0
    for at_s, _, step in sorted(timed):
        pause_s = round(at_s - now_s, 6)
        if pause_s > 0:
            yield f"{pause_s:.10g} seconds pass"
        yield step
        now_s = max(now_s, at_s)
    if end_s - now_s > 0.1:
        yield f"{round(end_s - now_s, 1):g} seconds pass"
    if any(action.after is not None for action in schedule.actions):
        yield "all scheduled steps have run within 60 seconds"


def _intrinsic_duration_s(action: Action) -> float:
    """Return the duration of a fault that ends by itself, or 0 for any other fault."""
    # The duration does not depend on the node.
    named = resolve_roles(action.fault, action.parameters, lambda text: text.replace(" ", "-"))
    return duration_of(make_fault(action.fault, **named)) or 0.0


def _moment_text(text: str, writer: StepWriter) -> str:
    """Return ``text``, which names the event that an action waits for, with the node's name replaced by its role."""
    first, _, rest = text.partition(" ")
    if first != "node":
        return text
    name, _, happening = rest.partition(" ")
    return f"{writer.node(name)} {happening}"
