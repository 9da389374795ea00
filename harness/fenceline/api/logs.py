"""The lines of the nodes' logs, and whether all of them have arrived."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence

from fenceline.cluster.log_markers import prove_logs
from fenceline.core.errors import Timeout, Undecided
from fenceline.model.event import LoggedLine, Ready, Tick, events_of, is_event
from fenceline.scenario.context import ScenarioContext

_DROPPED = r"\[fenceline: \d+ lines dropped\]"


def all_lines(context: ScenarioContext) -> list[LoggedLine]:
    """Return the lines that the nodes have logged so far. Raise ``Undecided`` if some may be missing."""
    require_all_lines(context, None, wait_for_lines(context, None))
    assert context.run.log.node_logs is not None  # the run has begun
    return events_of(LoggedLine, context.run.log.node_logs.lines.events())


def matching_line(
    context: ScenarioContext, node: str | None, pattern: str, since_ns: int | None = None
) -> LoggedLine | None:
    """Return the first line that matches ``pattern``, with or without its level.

    Lines count from ``since_ns``, or else from when the cluster was ready.
    """
    log, regex = context.run.log, re.compile(pattern)
    assert log.node_logs is not None  # the run has begun
    since_ns = since_ns or next(event.t_ns for event in log.events() if isinstance(event, Ready))
    lines = events_of(LoggedLine, log.node_logs.lines.events()) + (
        log.node_logs.drop_notes() if pattern == _DROPPED else []
    )
    recent = (line for line in lines if node in (None, line.node) and line.t_ns >= since_ns)
    return next((line for line in recent if any(map(regex.search, _forms(line)))), None)


def require_all_lines(context: ScenarioContext, node: str | None, silent: Sequence[str] = ()) -> None:
    """Raise ``Undecided`` if lines were dropped or a log is not read: the absence of a line then proves nothing."""
    if dropped := matching_line(context, node, _DROPPED):
        raise Undecided(f"{dropped.node} logged too much, and not all lines were kept")
    assert context.run.log.node_logs is not None
    for name, reason in context.run.log.node_logs.unproven.items():
        if node in (None, name):
            raise Undecided(f"the log of {name} may be incomplete, because {reason}")
    if silent:
        raise Undecided(f"the agent of {silent[0]} does not report or is behind, so its log may be incomplete")


def _forms(line: LoggedLine) -> list[str]:
    levels = (f"{level}: " for level in (line.level, line.tag) if level)
    return [f"{line.source}: {level}{line.line}" for level in ("", *levels)]


def wait_for_lines(context: ScenarioContext, node: str | None) -> list[str]:
    """Wait until the lines written so far have arrived. Return the running nodes whose lines have not."""
    cluster, now_ns, silent = context.cluster, context.clock.now_ns(), []
    running = list(filter(cluster.is_running, [node] if node else cluster.topology.nodes))
    for name in running:
        silent.append(name)
        with contextlib.suppress(Timeout):
            # The node may be booting, and its first sign of life may have been on its way already.
            within = cluster.boot_deadline
            first, _ = context.run.log.wait_for(is_event(Tick, name), within, "a sign of life", now_ns)
            has_caught_up = is_event(Tick, name, logs_behind=False)
            context.run.log.wait_for(has_caught_up, within, "the rest of the log", first.t_ns + 1)
            silent.pop()
    assert context.run.log.node_logs is not None
    prove_logs(cluster, context.run.log.node_logs, (name for name in running if name not in silent))
    return silent
