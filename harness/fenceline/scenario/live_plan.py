"""What a scenario would do to an attached cluster, or why it cannot run there."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.attach.cluster import AttachedCluster
from fenceline.attach.offered_faults import LIVE_FAULTS, describe, leaves_off, live_refusal, stranding_reason
from fenceline.attach.settings import FILE
from fenceline.core.errors import FaultError, FencelineError
from fenceline.core.paths import replace_file
from fenceline.model.topology import Topology
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.grammar.reader import StepReader
from fenceline.scenario.grammar.tokens import Names
from fenceline.scenario.static_context import StaticContext
from fenceline.scenario.step_requirements import (
    DrawnFaults,
    drawn_faults,
    injected_faults,
    planned_faults,
    readings_of,
    required_capabilities,
    service_of,
)
from fenceline.stacks.capabilities import capabilities_of

SKIPPED_FILE = "skipped.json"
_BUILT_IN = "fenceline.steps."
#: The other built-in steps need a database's clients, a view of the network, or virtual time; or they destroy data.
_LIVE_STEP_MODULES = (
    *("actions", "append_workload", "assertions", "commands", "everyday", "failover", "faults"),
    *("interruptions", "invariants", "preconditions", "waiting"),
)


@dataclass
class LivePlan:
    """``lines`` has the steps, each followed by what it does to which machine. ``refusal`` says why it cannot run."""

    lines: list[str] = field(default_factory=list)
    refusal: str | None = None


def plan_scenario(steps: Sequence[Any], cluster: AttachedCluster, copy: Topology) -> LivePlan:
    """Return the plan for pytest-bdd's ``steps``, whose roles are resolved as they are now. This changes nothing.

    Random faults are drawn for the virtual ``copy``, so that they are the ones that were rehearsed.

    Raises:
        FencelineError: If the cluster does not report its state.
    """
    topology, service = cluster.topology, service_of(steps)
    if service in topology.services and not cluster.settings.services[service].has_probe:
        return LivePlan(refusal=f"nothing would measure the downtime of {service}: set its probe in {FILE}")
    active = cluster.stack.state().owner(service) or topology.preferred_nodes(service)[0]
    context, plan, stopped = StaticContext(topology, service, active), LivePlan(), set[str]()
    for step, reading in readings_of(steps, StepReader(step_definitions(), lambda: Names.of(topology))):
        text, definition = reading.text, reading.definition
        plan.lines.append(f"{step.keyword} {reading}")
        try:
            if drawn := drawn_faults(reading, copy, service):
                plan.lines += _drawn_lines(drawn, cluster)
            faults = planned_faults(definition, context, text)
        except FencelineError as error:
            return LivePlan(refusal=error.message)
        stopped |= {node for fault in faults if leaves_off(fault) for node in fault.targets}
        reasons = (live_refusal(fault, cluster) for fault in faults)
        if refusal := next(filter(None, reasons), None) or _step_refusal(definition, text, cluster):
            return LivePlan(refusal=refusal)
        if all(cluster.nodes[node].switch for node in stopped) and (refusal := stranding_reason(cluster, stopped)):
            return LivePlan(refusal=refusal)
        procedures = [describe(fault, cluster) for fault in faults] or [
            f"the members that the step names: {LIVE_FAULTS[name]}" for name in injected_faults(definition)
        ]
        plan.lines += [f"  -> {procedure}" for procedure in procedures]
    return plan


def _drawn_lines(drawn: DrawnFaults, cluster: AttachedCluster) -> Iterator[str]:
    """Yield what each of the ``drawn`` actions does.

    Raises:
        FaultError: If the services may not survive them, or none of them is offered.
    """
    if not drawn.are_survivable:
        raise FaultError("random faults run on an attached cluster only if their profile has the mode survivable")
    if all(live_refusal(fault, cluster) for _, faults in drawn.actions for fault in faults):
        raise FaultError("none of its random faults is offered on an attached cluster: give another seed or profile")
    for action, faults in drawn.actions:
        yield f"  {action}"
        for fault in faults:
            refusal = live_refusal(fault, cluster)
            yield f"    skipped: {refusal}" if refusal else f"    -> {describe(fault, cluster)}"


def _step_refusal(definition: Any, text: str, cluster: AttachedCluster) -> str | None:
    module = definition.step_func.__module__
    is_offered = not module.startswith(_BUILT_IN) or module.removeprefix(_BUILT_IN) in _LIVE_STEP_MODULES
    missing = set(required_capabilities(definition, text)) - capabilities_of(cluster.topology)
    if missing or not is_offered:
        return f"this step cannot be run or observed on an attached cluster: {text}"
    return None


def note_skipped(runs: Path, scenario: str, reason: str) -> None:
    """Record for the acceptance report, in the folder ``runs``, that ``scenario`` was not run."""
    runs.mkdir(parents=True, exist_ok=True)
    replace_file(runs / SKIPPED_FILE, json.dumps(read_skipped(runs) | {scenario: reason}, indent=1) + "\n")


def read_skipped(runs: Path) -> dict[str, str]:
    """Return {scenario: reason} from the calls of ``note_skipped``."""
    try:
        return {str(name): str(reason) for name, reason in json.loads((runs / SKIPPED_FILE).read_text()).items()}
    except (OSError, ValueError, AttributeError):
        return {}
