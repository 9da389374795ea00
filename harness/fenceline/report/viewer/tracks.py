"""The lanes of the run viewer and of the trace file. All times are nanoseconds on the run's clock."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby

from fenceline.judge.timeline.events import RegisterOperation
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.registers import describe_operation
from fenceline.model.event import Event
from fenceline.report.drawing import lanes, palette
from fenceline.report.explanation.links import has_succeeded, timed_decisions
from fenceline.report.merged_log import filled
from fenceline.report.run_record import RunRecord
from fenceline.report.tables import detail_text, outage_text, violation_text, violations

#: Colours as (fill, text).
Colours = tuple[str, str]
_BAD, _GOOD, _PLAIN = (palette.FLAG, "#ffffff"), (palette.GOOD_REPLY, "#ffffff"), ("#d5dfe9", palette.INK)
_FAULT, _GREY = ("#f0cf87", palette.INK), ("#e4e6e9", palette.INK)


@dataclass(frozen=True, slots=True)
class Bar:
    """Something that lasted from ``start_ns`` to ``end_ns``. ``detail`` is its longer description, if it has one."""

    start_ns: int
    end_ns: int
    label: str
    colours: Colours
    detail: str = ""


@dataclass(frozen=True, slots=True)
class Track:
    """The lane ``name`` in a ``group``, such as a node. Each of its ``rows`` holds bars that do not overlap."""

    group: str
    name: str
    rows: list[list[Bar]]


def tracks_of(run: RunRecord) -> list[Track]:
    """Return the lanes of ``run`` that have something in them."""
    # Most events are requests, and each lane would scan them all.
    requests = [event for event in run.history.events if event.kind in ("reply", "append")]
    all_lanes = [
        ("scenario", "steps", step_bars(run)),
        ("scenario", "faults", _fault_bars(run)),
        *(("proof", check, bars) for check, bars in proofs_of(run).items()),
        *_client_lanes(run, requests),
        *_node_lanes(run),
    ]
    # Each violation has its own row, so that there is room for its label.
    tracks = [Track("scenario", "violations", [[bar] for bar in _violation_bars(run)])]
    tracks += [Track(group, name, _packed(bars)) for group, name, bars in all_lanes]
    return [track for track in tracks if track.rows]


def step_bars(run: RunRecord) -> list[Bar]:
    """Return a bar for each step. That of the first step begins with the log, which is opened during that step."""
    bars, start_ns = [], run.history.start_ns
    for event in run.history.events_of("step"):
        status, error = event.data.get("status"), event.data.get("error")
        if status == "begin":
            start_ns = event.t_ns
        else:
            text = filled("{text}", event)
            detail = f"{text}: {status}" + (f": {error}" if error else "")
            bars.append(Bar(start_ns, event.t_ns, text, _PLAIN if status == "passed" else _BAD, detail))
    return bars


def proofs_of(run: RunRecord) -> dict[str, list[Bar]]:
    """Return, for each violated check of the clients' history, a bar for each operation of its first violation."""
    proofs = {}
    for result in violations(run.judgement):
        shown = [(entry["t_ns"], entry["data"]) for entry in result.evidence if entry["kind"].startswith("register.")]
        operations = [
            operation
            for t_ns, data in shown
            for operation in run.history.of(RegisterOperation, during=Span(t_ns, t_ns))
            if operation.data == data
        ]
        if operations:
            proofs[result.check] = [_operation_bar(run, operation) for operation in operations]
    return proofs


def _operation_bar(run: RunRecord, operation: RegisterOperation) -> Bar:
    label = f"{operation.action} {operation.value}"
    return Bar(operation.sent_ns, operation.t_ns, label, _BAD, describe_operation(run.history, operation))


def _violation_bars(run: RunRecord) -> list[Bar]:
    """Return a bar for each violated check. It spans the incident that began with the violation, if any."""
    bars = []
    for result in violations(run.judgement):
        at_ns = result.at_ns or run.history.end_ns
        spans = map(run.history.span_of, run.judgement.incidents)
        end_ns = next((span.end_ns for span in spans if span.start_ns == at_ns), at_ns)
        bars.append(Bar(at_ns, end_ns, result.check, _BAD, violation_text(result)))
    return bars


def _fault_bars(run: RunRecord) -> Iterator[Bar]:
    for span in lanes.fault_spans(run.history):
        yield Bar(span.start_ns, span.end_ns, " ".join(filter(None, (span.fault, *span.targets, span.note))), _FAULT)


def _client_lanes(run: RunRecord, requests: list[Event]) -> Iterator[tuple[str, str, Iterable[Bar]]]:
    for service in run.history.topology.services:
        yield service, "outage phases", _phase_bars(run, service)
        for kind, name in (("reply", "requests"), ("append", "writes")):
            own = [event for event in requests if event.kind == kind and event.data.get("service") == service]
            yield service, name, _request_bars(run, own)
        lost = lanes.lost_writes(run.history, run.judgement, service)
        label = f"{len(lost)} acknowledged writes were lost"
        yield service, "lost writes", [Bar(lost[0].t_ns, lost[-1].t_ns, label, _BAD)] if lost else []


def _phase_bars(run: RunRecord, service: str) -> Iterator[Bar]:
    for incident in (incident for incident in run.judgement.incidents if incident.service == service):
        text = "; ".join(filter(None, (outage_text(incident), detail_text(incident))))
        for outage in incident.outages:
            if not outage.phases:
                yield Bar(outage.start_ns, run.history.span_of(outage).end_ns, "down", _BAD, text)
            for index, (phase, start_ns, end_ns) in enumerate(lanes.phase_times(outage)):
                label = f"{phase.name} {phase.seconds:.2f} s"
                if end_ns > start_ns:
                    yield Bar(start_ns, end_ns, label, palette.phase_style(phase.name, index), f"{label}; {text}")


def _request_bars(run: RunRecord, requests: list[Event]) -> Iterator[Bar]:
    """Yield a bar for each series of requests with the same outcome."""
    ordered = sorted(requests, key=lanes.request_time_ns)
    for (is_ok, sender, is_startup), group in groupby(
        ordered,
        lambda event: (
            bool(event.data.get("ok")),
            event.data.get("ok") and event.data.get("from"),
            not event.data.get("ok") and lanes.request_time_ns(event) < run.history.ready_ns,
        ),
    ):
        series = list(group)
        label = f"answered by {sender or '?'}" if is_ok else "failed"
        error = "" if is_ok else f"; the first: {series[0].data.get('error')}"
        colours = _GOOD if is_ok else _GREY if is_startup else _BAD
        start_ns, end_ns = lanes.request_time_ns(series[0]), lanes.request_time_ns(series[-1])
        yield Bar(start_ns, end_ns, label, colours, f"{len(series)} requests {label}{error}")


def _node_lanes(run: RunRecord) -> Iterator[tuple[str, str, Iterable[Bar]]]:
    history, topology = run.history, run.history.topology
    overlaps = lanes.overlaps(run.history, run.judgement)
    decided = _decision_bars(run)
    shown = {node for node, _ in lanes.shown_nodes(history.events, topology)} | set(topology.service_nodes)
    for node in (node for node in topology.nodes if node in shown):
        yield node, "power", _state_bars("power", lanes.power_spans(history, node))
        yield node, "cables", _state_bars("link", lanes.link_spans(history, node))
        yield node, "quorum, members", _state_bars("quorum", lanes.quorum_spans(history, node))
        for lane in ("transitions", "fencing", "operations", "VRRP"):
            yield node, lane, [bar for on, name, bar in decided if (on, name) == (node, lane)]
        for resource in lanes.replicas(history):
            yield node, f"DRBD {resource}", _state_bars("drbd", lanes.drbd_spans(history, node, resource))
        for (kind, value), name in lanes.resource_lanes(topology).items():
            bars = _state_bars(kind, lanes.resource_spans(history, node, (kind, value)))
            shared = overlaps.get((node, kind, value), ())
            yield node, name, [*bars, *(Bar(span.start_ns, span.end_ns, span.label, _BAD) for span in shared)]


def _state_bars(kind: str, spans: list[lanes.Span]) -> list[Bar]:
    bars = []
    for span in spans:
        fill, _, text = palette.STATES[kind, span.state]
        is_abnormal = fill.startswith("url") or span.state == "off"  # the static picture hatches these
        bars.append(Bar(span.start_ns, span.end_ns, span.label, _FAULT if is_abnormal else (fill, text)))
    return bars


def _decision_bars(run: RunRecord) -> list[tuple[str | None, str, Bar]]:
    """Return (node, lane, bar) for the decisions in the stack's logs."""
    bars = []
    for subject, lane, label in (
        ("transition", "transitions", "transition {id}"),
        ("fencing", "fencing", "fence {target}"),
        ("operation", "operations", "{action} {resource}"),
    ):
        for span, event in timed_decisions(run, subject):
            is_over = event.kind.endswith(".end")
            colours = _GREY if not is_over else _PLAIN if subject == "transition" or has_succeeded(event) else _BAD
            detail = filled(label + (": {result}" if is_over else ": no result was logged"), event)
            detail += filled(" ({input})", event) if "input" in event.data else ""
            node = str(event.data.get("on", event.node))
            bars.append((node, lane, Bar(span.start_ns, span.end_ns, filled(label, event), colours, detail)))
    marks = {"dc.elected": ("transitions", "became DC"), "vrrp.state": ("VRRP", "{instance} {state}")}
    for event in (event for event in run.decisions if event.kind in marks):
        lane, label = marks[event.kind]
        bars.append((str(event.node), lane, Bar(event.t_ns, event.t_ns, filled(label, event), _GOOD)))
    return list(bars)


def _packed(bars: Iterable[Bar]) -> list[list[Bar]]:
    rows: list[list[Bar]] = []
    for bar in sorted(bars, key=lambda bar: bar.start_ns):
        # Two marks at the same instant would hide each other.
        free = (row for row in rows if row[-1].end_ns <= bar.start_ns and row[-1].start_ns != bar.start_ns)
        row = next(free, None)
        if row is None:
            rows.append([bar])
        else:
            row.append(bar)
    return rows
