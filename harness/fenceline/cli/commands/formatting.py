"""Formats statuses, verdicts and faults for the terminal."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, is_dataclass
from typing import Any

from fenceline.model.cluster_status import idle_states
from fenceline.model.verdict import time_scale_text


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    """Return the lines of a table with aligned columns."""
    lines = [list(head), *[list(row) for row in rows]]
    widths = [max(len(line[column]) for line in lines) for column in range(len(head))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip() for line in lines]


def status_text(status: dict[str, Any]) -> str:
    """Format the result of ``fenceline.lab.status.cluster_status``."""
    lines = [
        f"{status['name']}: topology {status['topology']} on {status['driver']}, id {status['id']}, "
        f"up since {status['since']}",
        f"run folder: {status['run']}",
        *([f"to see the machines: {status['list_command']}"] if status.get("list_command") else []),
        "",
    ]
    if status["problem"]:
        lines.append(f"the cluster does not report its state: {status['problem']}")
    else:
        lines.append(
            f"quorum: {'yes' if status['quorate'] else 'NO'}; DC: {status['coordinator'] or 'none'} "
            f"(as {status['seen_by']} sees it)"
        )
    lines += [
        "",
        *table(
            ("NODE", "POWER", "CLUSTER", "ITS OWN QUORUM", "ADDRESS"),
            [
                (node["name"], node["power"], _membership(node), _own_quorum(node), node["address"])
                for node in status["nodes"]
            ],
        ),
    ]
    if status["services"]:
        lines += [
            "",
            *table(
                ("SERVICE", "OWNER", "VIP", "VIP HELD BY", "ANSWERS"),
                [
                    (
                        service["name"],
                        ", ".join(service["owners"]) or "none",
                        service["vip"] or "-",
                        ", ".join(service["vip_holders"]) or "nobody",
                        _yes_no(service["answers"]),
                    )
                    for service in status["services"]
                ],
            ),
        ]
    if status["resources"]:
        lines += [
            "",
            *table(
                ("RESOURCE", "ROLE", "ON", "AGENT"),
                [
                    (
                        resource["name"],
                        resource["role"] + (" (failed)" if resource["failed"] else ""),
                        ", ".join(resource["nodes"]) or "-",
                        resource["agent"],
                    )
                    for resource in status["resources"]
                ],
            ),
        ]
    lines += [f"failed action: {failure}" for failure in status["failures"]]
    lines += ["", "active faults:" + ("" if status["faults"] else " none")]
    lines += [f"  {fault_text(fault)}" for fault in status["faults"]]
    if status["last_incident"]:
        lines.append(f"incidents: {status['incidents']}, the last:")
        lines += [f"  {line}" for line in incident_lines(status["last_incident"], "not over yet")]
    else:
        lines.append("incidents: none")
    return "\n".join(lines)


def _membership(node: dict[str, Any]) -> str:
    if node["role"] != "cluster":
        return {"storage": "storage host", "quorum-device": "quorum device"}.get(node["role"], node["role"])
    if node["online"] is None:
        return "unknown"
    flags = ["online" if node["online"] else "OFFLINE"]
    flags += idle_states(node)
    return ", ".join(flags + (["DC"] if node["coordinator"] else []))


def _own_quorum(node: dict[str, Any]) -> str:
    quorum = node["own_quorum"]
    return f"{_yes_no(quorum['quorate'])}: {', '.join(quorum['members'])}" if quorum else "-"


def _yes_no(value: bool | None) -> str:
    return {True: "yes", False: "NO", None: "-"}[value]


def fault_text(fault: dict[str, Any]) -> str:
    """Format one fault of a status as one line."""
    parameters = " ".join(
        f"{key}={','.join(value) if isinstance(value, (list, tuple)) else value}"
        for key, value in fault["parameters"].items()
    )
    if fault["evidence"] is None:
        confirmation = "NOT confirmed"
    else:
        confirmation = "confirmed: " + ", ".join(f"{key} {value}" for key, value in fault["evidence"].items())
    return f"{fault['id']}: {fault['fault']} {parameters}  ({confirmation})"


def incident_lines(incident: dict[str, Any], open_end: str = "not over at the end of the log") -> list[str]:
    """Format an incident's downtime and its phases. ``open_end`` is shown if the incident has not ended."""
    bound, end = "", f"{incident['owner_before'] or 'nobody'} -> {incident['owner_after'] or 'nobody'}"
    if incident["end_ns"] is None:
        bound, end = " at least", open_end
    if incident["read_s"] is not None and incident["write_s"] is not None:
        end += f" (reads {incident['read_s']:.3f} s, writes {incident['write_s']:.3f} s)"
    lines = [f"{incident['service']}:{bound} {_seconds(incident)}{time_scale_text(incident['time_scale'])}, {end}"]
    lines += [f"  {phase['name']:<12}{_seconds(phase)}" for phase in incident["phases"] if phase["seconds"] > 0]
    return lines


def _seconds(figure: dict[str, Any]) -> str:
    return f"{figure['seconds']:8.3f} s ± {figure['plus_minus']:.3f} s"


def judgement_text(judgement: dict[str, Any]) -> str:
    """Format the parsed result of ``judgement_to_json``: the verdict, incidents, exemptions and check results."""
    lines = [f"verdict {judgement['verdict']}: {judgement['reason']}"]
    for incident in judgement["incidents"]:
        summary, *phases = incident_lines(incident)
        lines += ["", f"downtime of {summary}", *phases]
    if uses := judgement.get("exemptions"):
        rows = [
            (
                use["name"],
                use["check"],
                use["service"] or ", ".join(use["nodes"]),
                f"{use['seconds']:.3f}",
                use["detail"],
            )
            for use in uses
        ]
        lines += ["", *table(("EXEMPTION", "CHECK", "FOR", "SECONDS", "OBSERVED"), rows)]
    if judgement["results"]:
        lines += [
            "",
            *table(
                ("CHECK", "VERDICT", "REASON"),
                [(result["check"], result["verdict"], result["reason"]) for result in judgement["results"]],
            ),
        ]
    return "\n".join(lines)


def print_json(value: Any) -> None:
    """Print ``value``, which may contain dataclasses, as JSON."""
    print(json.dumps(value, indent=2, default=_as_json))


def _as_json(value: Any) -> Any:
    return asdict(value) if is_dataclass(value) and not isinstance(value, type) else str(value)
