"""Given steps: bring up a healthy cluster, and declare the violations and outages that the scenario expects."""

from __future__ import annotations

import yaml

from fenceline.core.errors import FaultError
from fenceline.judge.registry import INVARIANTS
from fenceline.model.documents import parse_yaml
from fenceline.model.event import Expectation
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.patterns import given, phrase


@given(phrase(r'the topology "(?P<topology>[^"]+)" is up and <service> is answering'))
def topology_is_up(context: ScenarioContext, topology: str, service: str) -> None:
    context.bring_up(topology, service)


@given(phrase(r'the topology "(?P<topology>[^"]+)" is up and <service> is answering, with'))
def changed_topology_is_up(context: ScenarioContext, topology: str, service: str, docstring: str) -> None:
    try:
        changes = parse_yaml(docstring)
    except yaml.YAMLError as error:
        raise FaultError(f"the changes to topology {topology!r} are not YAML: {error}") from error
    if not isinstance(changes, dict):
        raise FaultError(f"the changes to topology {topology!r} are not a mapping: {docstring!r}")
    context.bring_up(topology, service, changes)


@given(phrase(r'the invariant "(?P<invariant>[^"]+)" is expected to be violated'))
def violation_expected(context: ScenarioContext, invariant: str) -> None:
    _expect_violation(context, invariant)


@given(phrase(r'the invariant "(?P<invariant>[^"]+)" may also be violated'))
def violation_allowed(context: ScenarioContext, invariant: str) -> None:
    """Allow a violation that a seeded defect causes only in some runs, depending on timing."""
    _expect_violation(context, invariant, always=False)


def _expect_violation(context: ScenarioContext, invariant: str, always: bool = True) -> None:
    if invariant not in INVARIANTS:
        raise FaultError(INVARIANTS.unknown_message(invariant))
    context.run.log.add(Expectation(invariant=invariant, always=always))


@given(phrase(r"an outage of <service> is expected: (?P<why>.+)"))
def outage_expected(context: ScenarioContext, service: str, why: str) -> None:
    context.run.log.add(Expectation(outage=service, why=why))
