"""Given steps: bring up a healthy cluster, and declare the violations and outages that the scenario expects."""

from __future__ import annotations

import yaml

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, phrase
from fenceline.core.errors import FaultError
from fenceline.model.documents import parse_yaml
from fenceline.scenario.context import ScenarioContext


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
    Scenario(context).declare_violation(invariant)


@given(phrase(r'the invariant "(?P<invariant>[^"]+)" may also be violated'))
def violation_allowed(context: ScenarioContext, invariant: str) -> None:
    Scenario(context).declare_violation(invariant, required=False)


@given(phrase(r"an outage of <service> is expected: (?P<why>.+)"))
def outage_expected(context: ScenarioContext, service: str, why: str) -> None:
    Scenario(context).declare_outage(why, service=service)
