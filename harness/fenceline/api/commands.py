"""Runs commands on the nodes."""

from __future__ import annotations

import textwrap

from fenceline.core.errors import ClusterError
from fenceline.faults.manual_actions import manual_action
from fenceline.guest.ssh import Result
from fenceline.model.event import CommandRun
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.windows import Change

_COMMAND_TIMEOUT_S = 120.0


def query(context: ScenarioContext, node: str, command: str) -> Result:
    """Run the shell ``command`` on ``node``. Raise ClusterError if the connection is lost."""
    cluster = context.cluster
    result = cluster.session(node).run(command, within=_COMMAND_TIMEOUT_S, check=False)
    if result.status < 0:
        raise ClusterError(f"{node}: the connection was lost during `{command}`")
    context.run.log.add(CommandRun(node=node, command=command, status=result.status))
    return result


def outcome_text(result: Result) -> str:
    """Return a clause with the exit status and the output of a command."""
    output = textwrap.shorten(f"{result.out} {result.err}", 300)
    return f"it exited with status {result.status} and printed {f'`{output}`' if output else 'nothing'}"


def run_as_administrator(context: ScenarioContext, command: str, node: str) -> Result:
    """Run a command as a manual action. If it fails, the scenario did not do what it says, and is INVALID."""
    name = context.node(node)
    with (
        context.windows.acting(Change.COMMAND),
        manual_action(context.run.log, context.cluster.topology, name, command),
    ):
        result = query(context, name, command)
    if result.status:
        raise context.precondition_error(f"`{command}` on {name}", f"`{command}` on {name}: {outcome_text(result)}")
    return result
