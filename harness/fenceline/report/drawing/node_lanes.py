"""One machine's lanes (rows) of the timeline: power, fencing, cables, quorum, resources and replicas."""

from __future__ import annotations

from collections.abc import Sequence

from fenceline.judge.timeline.history import History
from fenceline.model.event import ArpSeen, DeviceReply, DeviceRequest, DiskWrite, Event
from fenceline.report.drawing import lanes, palette
from fenceline.report.drawing.frame import Frame
from fenceline.report.drawing.svg import text_width

LANE_HEIGHT_PX, BAR_HEIGHT_PX = 17, 12
FENCE_LABEL_ROWS = 3


def draw_node(
    frame: Frame,
    history: History,
    node: str,
    is_member: bool,
    overlaps: dict[tuple[str, str, object], list[lanes.Span]],
) -> None:
    """Draw the lanes of ``node``. A machine that is not a cluster member has only power, fencing and cables.

    ``overlaps`` is the result of ``lanes.overlaps``.
    """
    events = history.events
    frame.separator()
    frame.canvas.text(12, frame.y + 12, _short_name(node), 12, bold=True)
    _draw_bars(frame, "power", "power", lanes.power_spans(history, node))
    _draw_fencing(frame, events, node)
    cut = [span for span in lanes.link_spans(history, node) if frame.window.has(span)]
    if cut:
        _draw_bars(frame, "cables", "link", cut)
    if not is_member:
        return
    if history.topology.stack.is_known:
        _draw_bars(frame, "quorum, members", "quorum", lanes.quorum_spans(history, node))
    for (kind, value), name in lanes.resource_lanes(history.topology).items():
        spans = lanes.resource_spans(history, node, (kind, value))
        _draw_bars(frame, name, kind, spans, overlaps.get((node, kind, value), []))
        if kind == "address":
            _draw_gratuitous_arps(frame, events, node, value)
    for resource in lanes.replicas(history):
        _draw_bars(frame, f"DRBD {resource}", "drbd", lanes.drbd_spans(history, node, resource))
    _draw_writes(frame, events, node)


def _draw_writes(frame: Frame, events: Sequence[Event], node: str) -> None:
    """Draw one lane for each disk that was written to, with bars while ``node`` wrote to it."""
    for lun in dict.fromkeys(event.lun for event in events if isinstance(event, DiskWrite)):
        _draw_bars(frame, f"writes {lun}", "write", lanes.write_spans(events, node, lun))


def _short_name(node: str) -> str:
    return node if len(node) <= 14 else node[:13] + "…"


def _draw_bars(frame: Frame, name: str, group: str, spans: list[lanes.Span], shared: Sequence[lanes.Span] = ()) -> None:
    frame.lane_name(name)
    for span in spans:
        if not frame.window.has(span):
            continue
        left, right = frame.x(span.start_ns), frame.x(span.end_ns)
        fill, stroke, colour = palette.STATES[group, span.state]
        begin, end = (frame.window.seconds(moment) for moment in (span.start_ns, span.end_ns))
        frame.canvas.rect(
            left,
            frame.y + 2,
            max(right - left, 1.5),
            BAR_HEIGHT_PX,
            fill,
            stroke=stroke,
            stroke_width=0.8,
            tip=f"{name}: {span.label or span.state}, {begin:.2f} s to {end:.2f} s",
        )
        choices = [span.label, f"{len(span.label.split())} members"] if group == "quorum" else [span.label]
        if fill.startswith("url"):  # text on a hatch pattern needs an outline
            _label_on_hatch(frame, left, right - left, span.label)
        else:
            frame.label_in(left, right - left, frame.y + 12, choices, colour)
    for span in filter(frame.window.has, shared):
        frame.violation_bar(span.start_ns, span.end_ns, span.label)
    frame.end_lane(LANE_HEIGHT_PX)


def _label_on_hatch(frame: Frame, x: float, width: float, text: str) -> None:
    if text and text_width(text, 10.5) + 8 <= width:
        frame.canvas.text(x + width / 2, frame.y + 12, text, 10.5, anchor="middle", **frame.HALO)


def _draw_gratuitous_arps(frame: Frame, events: Sequence[Event], node: str, ip: object) -> None:
    """Draw a triangle for each gratuitous ARP, at the lower edge of the previous lane."""
    for event in events:
        is_announcement = isinstance(event, ArpSeen) and event.ip == ip and event.how == "gratuitous"
        if is_announcement and event.node == node and frame.shows(event.t_ns):
            x, base = frame.x(event.t_ns), frame.y
            frame.canvas.path(
                f"M{x:.1f} {base - 8:.1f}l-4 7h8z",
                fill=palette.INK,
                stroke="#ffffff",
                tip=f"gratuitous ARP at {frame.window.seconds(event.t_ns):.2f} s",
            )


def _draw_fencing(frame: Frame, events: Sequence[Event], node: str) -> None:
    """Draw a mark for each request to the node's BMC and for its result. Status queries are left out."""
    marks = [
        event
        for event in events
        if isinstance(event, DeviceRequest | DeviceReply)
        and event.node == node
        and event.action != "status"
        and frame.shows(event.t_ns)
    ]
    if not marks:
        return
    frame.lane_name("fencing (BMC)")
    for event in marks:
        frame.reserve_mark(frame.x(event.t_ns))
    for event in marks:
        x, y = frame.x(event.t_ns), frame.y + 8.5
        action, when = event.action, f"{frame.window.seconds(event.t_ns):.2f} s"
        if isinstance(event, DeviceRequest):
            frame.canvas.path(
                f"M{x:.1f} {y - 5:.1f}l5 5l-5 5l-5 -5z",
                fill="#ffffff",
                stroke=palette.INK,
                tip=f"{action} requested at {when} by {event.sender}",
            )
        elif event.ok:
            frame.canvas.path(
                f"M{x:.1f} {y - 5:.1f}l5 5l-5 5l-5 -5z",
                fill=palette.INK,
                stroke=palette.INK,
                tip=f"{action} done at {when}",
            )
            frame.mark_label(x, f"{action} done {when}", FENCE_LABEL_ROWS)
        else:
            frame.canvas.path(
                f"M{x - 4:.1f} {y - 4:.1f}l8 8m0 -8l-8 8",
                stroke=palette.FLAG,
                stroke_width=2,
                fill="none",
                tip=f"{action} failed at {when}: {event.error}",
            )
            frame.mark_label(x, f"{action} FAILED {when}", FENCE_LABEL_ROWS, colour=palette.FLAG, bold=True)
    frame.end_lane(LANE_HEIGHT_PX + 1)
