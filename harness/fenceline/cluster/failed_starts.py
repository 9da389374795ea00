"""Recognise a resource that does not start while a cluster comes up, and find its own error message."""

from __future__ import annotations

import contextlib
import re
import shlex
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FencelineError, StartFailed
from fenceline.core.terminal import one_line
from fenceline.model.event import Decision, Event
from fenceline.model.stack_protocols import clears_failures, resource_manager
from fenceline.model.topology import Topology

#: A resource that fails this often on one node during the first start is restarted in a loop.
_MAX_FAILURES = 5
_ERROR_LEVELS = ("error", "crit")
_MAX_LINES, _MAX_LINE_LENGTH = 3, 200


@dataclass
class _Attempts:
    """What one resource did on one node. ``failure`` is its failed operation, unless a start has begun since."""

    failed_starts: int = 0
    failures: int = 0
    failure: Decision | None = None


@dataclass(frozen=True)
class FailedStart:
    """``resource`` failed on ``nodes``. ``operation`` is the ``operation.end`` event of its last failure."""

    resource: str
    nodes: tuple[str, ...]
    operation: Decision

    @property
    def has_timed_out(self) -> bool:
        """Whether the last failure was a timeout."""
        return self.operation.has_timed_out


def _node_of(operation: Decision) -> str:
    return str(operation.on or operation.node)


def failed_start(topology: Topology, events: Iterable[Event], is_time_up: bool) -> FailedStart | None:
    """Return a resource that runs nowhere because of its own failures, once the cluster will not repair that.

    That is so if it is restarted in a loop, or if its start has failed on every node. If the cluster forgets failures
    after a while, a second start must have failed too: the first may have come before the storage was ready.

    Args:
        topology: The cluster under test.
        events: The log since the machines started, or since failed actions were cleaned up.
        is_time_up: Whether the wait ends anyway. Nodes that never tried the resource are then ignored.
    """
    for resource, by_node in _attempts(events).items():
        failures = [attempts.failure for attempts in by_node.values() if attempts.failure]
        nodes, required_starts = _candidates(topology, resource)
        has_failed_everywhere = all(
            node in by_node and by_node[node].failed_starts >= required_starts for node in nodes
        )
        is_looping = any(attempts.failures >= _MAX_FAILURES for attempts in by_node.values())
        is_final = is_time_up and any(attempts.failed_starts for attempts in by_node.values())
        if len(failures) == len(by_node) and (has_failed_everywhere or is_looping or is_final):
            return FailedStart(resource, tuple(by_node), max(failures, key=lambda failure: failure.t_ns))
    return None


def _attempts(events: Iterable[Event]) -> dict[str, dict[str, _Attempts]]:
    """Return {resource: {node: attempts}} for the nodes that started a resource or saw it fail."""
    by_resource: dict[str, dict[str, _Attempts]] = defaultdict(lambda: defaultdict(_Attempts))
    for event in events:
        if not (isinstance(event, Decision) and event.kind.startswith("operation.") and event.resource):
            continue
        action, has_failed = event.action, event.kind == "operation.end" and not event.has_succeeded
        # A monitor times out on a busy host too.
        if action == "start" or (action == "monitor" and has_failed and not event.has_timed_out):
            attempts = by_resource[event.resource][_node_of(event)]
            attempts.failure = event if has_failed else None
            attempts.failures += has_failed
            attempts.failed_starts += has_failed and action == "start"
    return by_resource


def _candidates(topology: Topology, resource: str) -> tuple[tuple[str, ...], float]:
    """Return the nodes that may run ``resource``, and how many starts must fail on each before it is given up."""
    stack = topology.stack
    for name, service in topology.services.items():
        if any(resource_manager(stack).resource_of(topology, name, member) == resource for member in service.group):
            return topology.preferred_nodes(name), resource_manager(stack).start_attempts(topology, name)
    is_retried = not stack.runs_own_configuration and any(
        clears_failures(stack, topology, name) for name in topology.services
    )
    return topology.cluster_nodes, 2 if is_retried else 1


def start_error(cluster: Any, failed: FailedStart) -> StartFailed:
    """Return the error for ``failed``, with what the resource itself reported on the node of its last failure."""
    operation, agent, lines = failed.operation, "", []
    node = _node_of(failed.operation)
    with contextlib.suppress(FencelineError):  # the node may have been fenced for a failed stop
        agent = next((known.agent for known in cluster.state().resources if known.name == failed.resource), "")
        if agent.startswith("systemd:"):
            lines = _unit_output(cluster, node, agent.removeprefix("systemd:"))
    lines = lines or _logged_errors(cluster, node, failed.resource)
    output = " | ".join(one_line(cluster.log.mask(line))[:_MAX_LINE_LENGTH] for line in lines[-_MAX_LINES:])
    what = "does not start" if operation.action == "start" else "stops again after each start"
    return StartFailed(
        f"{failed.resource}{f' ({agent})' if agent else ''} {what} on {', '.join(failed.nodes)}: "
        + (f"{output} " if output else "")
        + f"({operation.action} on {node}: {one_line(operation.result).strip()})",
        failed.resource,
    )


def _unit_output(cluster: Any, node: str, unit: str) -> list[str]:
    """Return the last lines that the program of a systemd ``unit`` wrote, and how it ended according to systemd."""
    command = f"journalctl --quiet --no-pager --output=cat --lines=200 --unit={shlex.quote(unit)}"
    lines = cluster.session(node).run(command, within=20, check=False).out.splitlines()
    routine = re.compile(
        r"(Start|Stopp)(ed|ing) |Failed to start |\S+\.service: (Failed with result|Consumed|Scheduled|Start request)"
    )
    return list(dict.fromkeys(line.strip() for line in lines[::-1] if line.strip() and not routine.match(line)))[::-1]


def _logged_errors(cluster: Any, node: str, resource: str) -> list[str]:
    """Return the output of the agent of ``resource`` on ``node``, and then the errors that it logged."""
    name = re.escape(resource)
    # An OCF agent logs as AGENT(RESOURCE). Pacemaker logs "RESOURCE_start_0 error output [ TEXT ]".
    own_source, output = re.compile(rf"\({name}\)"), re.compile(rf"\b{name}_(?:start|monitor)_.* output \[ (.*) \]")
    node_logs, printed, errors = cluster.log.node_logs, list[str](), list[str]()
    if node_logs:
        for line in node_logs.lines.events():
            if line.node == node and (match := output.search(line.line)):
                printed += match[1].split("\\n")
            elif line.node == node and own_source.search(line.source) and line.level in _ERROR_LEVELS:
                errors.append(line.line)
    return list(dict.fromkeys(filter(None, map(str.strip, printed + errors))))
