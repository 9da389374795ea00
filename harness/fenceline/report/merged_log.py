"""One log for a whole run: the nodes' own lines, and what Fenceline did and observed, on the run's clock."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from fenceline.model.event import Event
from fenceline.report.run_record import RunRecord
from fenceline.report.tables import outage_text, violation_text, violations

#: The source of the lines that describe events.
HARNESS = "fenceline"
#: {event kind: (level, text)}. The text is formatted with the event's data.
_TEXTS = {
    "power.on": ("notice", "power on"),
    "power.off": ("warning", "power off ({why})"),
    "power.paused": ("warning", "paused"),
    "power.resumed": ("notice", "resumed"),
    "link.down": ("warning", "the cable in the network {network} was cut"),
    "link.up": ("notice", "the cable in the network {network} was restored"),
    "drbd.role": ("notice", "DRBD {resource} is {role}"),
    "drbd.connection": ("notice", "the connection of DRBD {resource} is {connection}"),
    "drbd.disk": ("notice", "the disk of DRBD {resource} is {disk}, and its peer's is {peer_disk}"),
    "rc.failed": ("error", "the boot command `{command}` exited with status {status}"),
    "command": ("notice", "`{command}` exited with status {status}"),
    "fault.unconfirmed": ("error", "a fault had no effect: {reason}"),
    "ready": ("notice", "the cluster is healthy, and {service} answers"),
    "broken": ("error", "the harness failed: {reason}"),
}
#: {event kind: (the key that says whether the resource is there, text if it is, text if it is not)}
_RESOURCE_TEXTS = {
    "mount": ("mounted", "mounted {mountpoint}", "does not have {mountpoint} mounted"),
    "address": ("present", "took the address {ip}", "does not have the address {ip}"),
    "listen": ("present", "listens on port {port}", "does not listen on port {port}"),
}


class LogLine(NamedTuple):
    """A line at ``t_s`` seconds since the start of the run's log. ``node`` is "" if it concerns no single node."""

    t_s: float
    node: str
    source: str
    level: str
    text: str


def merged_log(run: RunRecord) -> list[LogLine]:
    """Return all lines of ``run`` in time order."""
    lines = [
        LogLine(run.seconds(line.t_ns), line.node or "", line.source, line.data["level"], line.data["line"])
        for line in run.lines
    ]
    lines += [LogLine(run.seconds(t_ns), node or "", HARNESS, level, text) for t_ns, node, level, text in _own(run)]
    return sorted(lines, key=lambda line: line.t_s)


def fault_text(begin: Event) -> str:
    """Describe the fault of a ``fault.begin`` event as the command line names it: "network-cut node=rs-01"."""
    params = begin.data.get("params")
    options = [
        f"{name}={','.join(map(str, value)) if isinstance(value, list) else value}"
        for name, value in (params.items() if isinstance(params, dict) else ())
        if value not in (None, [], "")
    ]
    return " ".join([str(begin.data.get("fault")), *options])


def filled(template: str, event: Event) -> str:
    """Return ``template`` with the node and the data of ``event`` filled in. A missing value becomes "?"."""
    return template.format_map(defaultdict(lambda: "?", event.data, node=event.node))


def _own(run: RunRecord) -> Iterator[tuple[int, str | None, str, str]]:
    faults: dict[str, str] = {}
    for event in run.history.events:
        if event.kind == "fault.begin":
            faults[str(event.data.get("id"))] = fault_text(event)
        if event.kind in ("fault.begin", "fault.healed"):
            verb = "fault" if event.kind == "fault.begin" else "healed"
            yield event.t_ns, None, "warning", f"{verb}: {faults.get(str(event.data.get('id')), '?')}"
        elif not event.data.get("baseline") and (described := _describe(event)):
            yield event.t_ns, event.node, *described
    for incident in run.judgement.incidents:
        yield incident.start_ns, None, "warning", outage_text(incident)
    for result in violations(run.judgement):
        yield result.at_ns or run.history.end_ns, None, "error", violation_text(result)


def _describe(event: Event) -> tuple[str, str] | None:
    """Return the level and the text of ``event``, or None if it is routine."""
    kind, data = event.kind, event.data
    if kind in _TEXTS:
        return _TEXTS[kind][0], filled(_TEXTS[kind][1], event)
    if kind in _RESOURCE_TEXTS:
        flag, present, absent = _RESOURCE_TEXTS[kind]
        return "notice", filled(present if data.get(flag) else absent, event)
    if kind == "quorum":
        members = ", ".join(map(str, data.get("members") or ())) or "none"
        return "notice", f"{'has quorum' if data.get('quorate') else 'has no quorum'}; members: {members}"
    if kind == "step" and data.get("status") != "passed":
        is_begin = data.get("status") == "begin"
        return ("notice", filled("{text}", event)) if is_begin else ("error", filled("step {status}: {error}", event))
    if kind == "bmc.done" and not data.get("ok"):
        return "error", filled("its fence device failed at `{action}`: {error}", event)
    if kind == "bmc.done" and data.get("action") != "status":
        return "notice", filled("its fence device confirmed `{action}`", event)
    return None
