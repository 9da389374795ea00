"""Rules for custom resource agents that are part of the input."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REJOIN, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.custom_agents import custom_agents
from fenceline.config.source.source_config import CibConfig

_OCF_REFERENCE = "OCF resource agent API: return codes; Pacemaker Administration, Requirements for OCF resource agents"
#: A shell function, up to its closing brace in the first column.
_FUNCTION = re.compile(r"^(?:function\s+)?([\w-]+)\s*(?:\(\))?\s*\{(.*?)^\}", re.MULTILINE | re.DOTALL)
_RETURNS_ERROR = r"(?:return|exit)\s+\"?(?:1\b|\$\{?OCF_ERR_\w+)"
#: A line that returns an error when the process or its PID file is missing.
_ERROR_IF_NO_PROCESS = re.compile(
    rf"(?:\[\[?\s+-[efrs]\s+\S*pid\S*\s+\]\]?|pgrep\b[^|&]*|pidof\b[^|&]*)\s*\|\|\s*{_RETURNS_ERROR}|"
    rf"\[\[?\s+!\s+-[efrs]\s+\S*pid\S*\s+\]\]?\s*(?:&&|;\s*then)\s*{_RETURNS_ERROR}",
    re.IGNORECASE,
)
_ERROR_IF_NOT_RUNNING = re.compile(rf"(?:OCF_NOT_RUNNING|-eq\s+7)\b.*(?:&&|;\s*then)\s*{_RETURNS_ERROR}")


@cib_rule("custom-agent-parameter-mismatch", "the agent's own metadata: its parameters", SHOWN_BY_POWER_LOSS)
def check_custom_agent_parameters(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource sets a parameter that its custom agent does not know, or omits a required one."""
    for script in custom_agents(config):
        for resource in (resource for resource in config.cib.resources if script.runs(resource)):
            unknown = [
                name
                for name in resource.parameters
                if name not in script.parameters and script.parameters and not name.startswith("trace_")
            ]  # every agent accepts trace_ra and trace_file
            missing = [
                name
                for name, is_required in script.parameters.items()
                if is_required and name not in resource.parameters
            ]
            locations = [resource.location_of(name) for name in unknown] or [
                resource.location,
                *(location for _, location in list(resource.parameters.values())[:1]),
            ]
            problems = (
                [f"the agent has no parameter {', '.join(unknown)} (it has {', '.join(script.parameters)})"]
                if unknown
                else []
            )
            problems += (
                [f"the required parameter {', '.join(missing)} is missing, so it does not start"] if missing else []
            )
            if problems:
                yield diagnostic_at(*locations, message=f"{resource.id}: {'; '.join(problems)}")


@cib_rule("custom-agent-wrong-exit-code", _OCF_REFERENCE, SHOWN_BY_REJOIN, severity="warning")
def check_custom_agent_exit_codes(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A custom agent returns an error from monitor or stop when the service is merely stopped."""
    for script in custom_agents(config):
        users = [resource.id for resource in config.cib.resources if script.runs(resource)]
        text = script.file.source.text
        if not users:
            continue
        for match in _FUNCTION.finditer(text):
            is_monitor, is_stop = (
                re.search(pattern, match[1], re.IGNORECASE) for pattern in ("monitor|status|probe", "stop")
            )
            first_line = script.file.source.line_of(match.start(2))
            for number, line in enumerate(match[2].splitlines(), first_line):
                if is_monitor and _ERROR_IF_NO_PROCESS.search(line):
                    yield diagnostic_at(
                        script.file.source.at(number),
                        message=(
                            f"{match[1]} must return OCF_NOT_RUNNING (7) when {users[0]} is stopped: otherwise the "
                            "probe on a joining node reports a failure"
                        ),
                    )
                elif is_stop and (_ERROR_IF_NO_PROCESS.search(line) or _ERROR_IF_NOT_RUNNING.search(line)):
                    yield diagnostic_at(
                        script.file.source.at(number),
                        message=(
                            f"{match[1]} must succeed when the service is already stopped: otherwise Pacemaker sees "
                            f"a failed stop of {users[0]} and fences the node"
                        ),
                    )
