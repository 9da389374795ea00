"""Everything that the reports know about one saved run."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge import History, load_run
from fenceline.judge.verdict import judge_history
from fenceline.model.event import Decision, Event, LoggedLine
from fenceline.model.node_logs import load_node_logs, logged_lines
from fenceline.model.run_folder import read_run_facts
from fenceline.model.verdict import Judgement


@dataclass(frozen=True)
class RunRecord:
    """A saved run.

    Attributes:
        history: The events that the judge reads.
        decisions: The events from the stack's logs, in time order.
        lines: The nodes' log lines, in time order.
        facts: The content of run.json. Empty if that file is missing or damaged.
    """

    folder: Path
    history: History
    judgement: Judgement
    decisions: list[Decision]
    lines: list[LoggedLine]
    facts: dict[str, Any]

    def seconds(self, t_ns: float) -> float:
        """Return ``t_ns`` in seconds since the start of the log, which is the time base of all reports."""
        return (t_ns - self.history.start_ns) / SECOND


def load_run_record(folder: Path, judgement: Judgement | None = None) -> RunRecord:
    """Read the run in ``folder``, and judge it unless its ``judgement`` is given.

    Raises:
        OSError, ValueError, fenceline.model.load.TopologyError: See ``fenceline.judge.load_run``; also if the nodes'
            logs are damaged.
    """
    lines: list[Event] = [*load_node_logs(folder)]
    events, topology = load_run(folder, lines)
    facts: dict[str, Any] = {}
    with contextlib.suppress(OSError, ValueError):
        facts = read_run_facts(folder)
    history = History(events, topology)
    return RunRecord(
        folder,
        history,
        judgement or judge_history(history),
        list(history.decisions),
        logged_lines([*lines, *events]),
        facts,
    )
