"""Rules for custom resource agents and systemd units that are part of the input."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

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
        for match in _FUNCTION.finditer(text) if users else ():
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


@cib_rule(
    "systemd-unit-misspelt",
    "systemd.timer(5): Unit; Pacemaker Explained, systemd resources",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_misspelled_unit(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource or timer misspells the name of a systemd unit whose file is in the input."""
    files = {
        file.basename: file
        for file in config.service_files
        if re.search(r"^\[(Service|Timer|Unit)\]", file.source.text, re.MULTILINE)
    }
    used = {
        resource.type if "." in resource.type else f"{resource.type}.service": resource
        for resource in config.cib.resources
        if resource.kind == "systemd"
    }
    timer_targets = {}
    for name, file in files.items():
        for number, line in enumerate(file.source.text.splitlines(), 1):
            if match := re.match(r"Unit\s*=\s*(\S+)", line):
                timer_targets[match[1]] = name, file.source.at(number)
    for name, resource in used.items():
        similar = (
            get_close_matches(name, files.keys() - used.keys() - timer_targets.keys(), 1, 0.85)
            if name not in files
            else []
        )
        if similar:
            yield diagnostic_at(
                resource.location,
                message=f"{resource.id}: there is no unit {name} (did you mean {similar[0]}?): it never starts",
            )
    for name, (timer, location) in timer_targets.items():
        similar = get_close_matches(name, files, 1, 0.85) if name not in files else []
        if similar:
            yield diagnostic_at(
                location, message=f"{timer} starts {name}, but the unit is named {similar[0]}: the timer has no effect"
            )


@cib_rule(
    "custom-agent-misspelt",
    "Pacemaker Explained, resource classes: ocf:PROVIDER:TYPE is a file",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_misspelled_agent(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource misspells the name of a custom agent that is in the input."""
    cib = config.cib
    agents = {f"{script.provider}:{script.type}": script for script in custom_agents(config) if script.provider}
    for resource in cib.resources:
        name = f"{resource.provider}:{resource.type}"
        similar = get_close_matches(name, agents, 1, 0.85) if resource.kind == "ocf" and name not in agents else []
        if similar and not any(agents[similar[0]].runs(other) for other in cib.resources):
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id}: there is no agent ocf:{name} (did you mean ocf:{similar[0]}, in "
                    f"{agents[similar[0]].file.name}?): it never starts"
                ),
            )
