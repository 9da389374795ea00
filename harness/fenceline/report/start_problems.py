"""Why a cluster did not come up: the resources that did not start, each with a line from the nodes' logs."""

from __future__ import annotations

import re
from pathlib import Path

from fenceline.core.terminal import one_line
from fenceline.judge import judge, load_run
from fenceline.model.event import LoggedLine, Ready, Status
from fenceline.model.node_logs import load_node_logs, logged_lines
from fenceline.model.verdict import Verdict

_MAX_RESOURCES, _MAX_LINE_LENGTH = 3, 300
_ERROR_LEVELS = ("error", "crit")


def start_problems(folder: Path) -> list[str]:
    """Return lines that explain the run in ``folder``, or nothing if its cluster became ready and stayed correct.

    Raises:
        OSError, ValueError, TopologyError: As ``load_run`` does.
    """
    events, topology = load_run(folder)
    judgement = judge(events, topology)
    if judgement.verdict is not Verdict.FAIL and any(isinstance(event, Ready) for event in events):
        return []
    status = next((event.data for event in reversed(events) if isinstance(event, Status)), {})
    # Only resources with a failed action are named, because the others may just wait for them.
    names = list(dict.fromkeys(re.sub(r"_[a-z]+_\d+ on .*", "", failure) for failure in status.get("failures", ())))
    errors = [line for line in logged_lines([*load_node_logs(folder), *events]) if line.level in _ERROR_LEVELS]
    lines = [judgement.reason]
    for name in names[:_MAX_RESOURCES]:
        mention = next((line for line in errors if re.search(rf"\b{re.escape(name)}(\b|_)", _text(line))), None)
        lines += [f"{name} does not start: {_text(mention)}"] if mention else []
    if len(lines) == 1 and errors:
        # The scheduler says why it starts nothing. Other errors may come from probes, which are expected to fail.
        error = next((line for line in errors if line.source == "pacemaker-schedulerd"), errors[-1])
        lines.append(f"from the logs: {_text(error)}")
    return [one_line(line)[:_MAX_LINE_LENGTH] for line in lines]


def _text(line: LoggedLine) -> str:
    return f"{line.node} {line.source}: {line.line}"
