"""Agents of the user's own: what they are told against what their metadata knows, and what they answer."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.custom_agents import custom_agents

_OCF_SAYS = "OCF resource agent API: return codes; Pacemaker Administration, Requirements for OCF resource agents"
#: A function of a shell script, up to the brace in its first column.
_FUNCTION = re.compile(r"^(?:function\s+)?([\w-]+)\s*(?:\(\))?\s*\{(.*?)^\}", re.MULTILINE | re.DOTALL)
_ENDS = r"(?:return|exit)\s+\"?(?:1\b|\$\{?OCF_ERR_\w+)"
#: No process, no file of its number: how a stopped service is recognised in one line, and what is said of it.
_IS_DOWN = re.compile(rf"(?:\[\[?\s+-[efrs]\s+\S*pid\S*\s+\]\]?|pgrep\b[^|&]*|pidof\b[^|&]*)\s*\|\|\s*{_ENDS}|"
                      rf"\[\[?\s+!\s+-[efrs]\s+\S*pid\S*\s+\]\]?\s*(?:&&|;\s*then)\s*{_ENDS}", re.IGNORECASE)
_NOT_RUNNING = re.compile(rf"(?:OCF_NOT_RUNNING|-eq\s+7)\b.*(?:&&|;\s*then)\s*{_ENDS}")


@cib_rule("agent-told-otherwise", "the agent's own metadata: its parameters", SHOWN_BY_POWER_LOSS)
def told(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A parameter that the agent does not know, or one that it must have."""
    for script in custom_agents(config):
        for one in (one for one in config.cib.resources if script.runs(one)):
            strange = [name for name in one.parameters if name not in script.parameters and script.parameters
                       and not name.startswith("trace_")]  # every agent can be traced
            missing = [name for name, must in script.parameters.items() if must and name not in one.parameters]
            places = [one.parameters[name][1] for name in strange] or [one.location, *(
                place for _, place in list(one.parameters.values())[:1])]
            what = [f"the agent knows no {', '.join(strange)} (but {', '.join(script.parameters)})"] if strange else []
            what += [f"it must be told {', '.join(missing)}, and is not: it does not start"] if missing else []
            if what:
                yield diagnostic_at(*places, message=f"{one.id}: {'; '.join(what)}")


@cib_rule("agent-answers-wrong", _OCF_SAYS, SHOWN_BY_REJOIN)
def answers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What is stopped is called failed by its monitor, or by its stop."""
    for script in custom_agents(config):
        users = [one.id for one in config.cib.resources if script.runs(one)]
        text = script.file.source.text
        for match in _FUNCTION.finditer(text) if users else ():
            looks, stops = (re.search(word, match[1], re.IGNORECASE) for word in ("monitor|status|probe", "stop"))
            first = script.file.source.line_of(match.start(2))
            for number, line in enumerate(match[2].splitlines(), first):
                if looks and _IS_DOWN.search(line):
                    yield diagnostic_at(script.file.source.at(number), message=(
                        f"{match[1]}: where {users[0]} is stopped it must answer OCF_NOT_RUNNING (7): on a node that "
                        "joins, the service is taken for failed, not for stopped"))
                elif stops and (_IS_DOWN.search(line) or _NOT_RUNNING.search(line)):
                    yield diagnostic_at(script.file.source.at(number), message=(
                        f"{match[1]}: to stop what is stopped already must succeed: Pacemaker takes it for a failed "
                        f"stop of {users[0]}, and fences the node"))


@cib_rule("unit-not-there", "systemd.timer(5): Unit; Pacemaker Explained, systemd resources", SHOWN_BY_POWER_LOSS)
def units(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A unit whose file was handed over, and is called otherwise where it is used."""
    files = {file.basename: file for file in config.service_files
             if re.search(r"^\[(Service|Timer|Unit)\]", file.source.text, re.MULTILINE)}
    used = {one.type if "." in one.type else f"{one.type}.service": one for one in config.cib.resources
            if one.kind == "systemd"}
    starts = {}
    for name, file in files.items():
        for number, line in enumerate(file.source.text.splitlines(), 1):
            if match := re.match(r"Unit\s*=\s*(\S+)", line):
                starts[match[1]] = name, file.source.at(number)
    for name, one in used.items():
        near = get_close_matches(name, files.keys() - used.keys() - starts.keys(), 1, 0.85) if name not in files else []
        if near:
            yield diagnostic_at(one.location, message=f"{one.id}: there is no unit {name}, but {near[0]}: it never starts")
    for name, (timer, place) in starts.items():
        near = get_close_matches(name, files, 1, 0.85) if name not in files else []
        if near:
            yield diagnostic_at(place, message=f"{timer} starts {name}, and the unit is {near[0]}: nothing happens at its hours")


@cib_rule("agent-not-there", "Pacemaker Explained, resource classes: ocf:PROVIDER:TYPE is a file", SHOWN_BY_POWER_LOSS)
def absent(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that nobody runs, beside a resource whose agent is nearly called so."""
    cib = config.cib
    there = {f"{script.provider}:{script.type}": script for script in custom_agents(config) if script.provider}
    for one in cib.resources:
        name = f"{one.provider}:{one.type}"
        near = get_close_matches(name, there, 1, 0.85) if one.kind == "ocf" and name not in there else []
        if near and not any(there[near[0]].runs(other) for other in cib.resources):
            yield diagnostic_at(one.location, message=f"{one.id}: there is no agent ocf:{name}, but ocf:{near[0]} "
                                     f"({there[near[0]].file.name}): it never starts")
