"""The client's lanes (rows) of the timeline picture: good and failed replies, the answering node, and latency."""

from __future__ import annotations

import math
from collections.abc import Sequence

from fenceline.core.clock import SECOND
from fenceline.model.event import Append, Event, Reply, Request
from fenceline.report.drawing import palette
from fenceline.report.drawing.frame import LEFT, RIGHT_EDGE, Frame
from fenceline.report.drawing.lanes import answering_spans, request_time_ns

LATENCY_HEIGHT = 40
MIN_MS, MAX_MS = 1.0, 10_000.0
SCALE_MS = ((10.0, "10 ms"), (1000.0, "1 s"))
GAP_S = 0.5  # replies further apart than this are not joined by the latency line


def draw_client(frame: Frame, events: list[Event], service: str, lost: list[Event]) -> None:
    """Draw the lanes of ``service`` as its client saw it. ``lost`` are the acknowledgements of lost writes."""
    replies = [
        event
        for event in events
        if isinstance(event, Reply) and event.service == service and frame.shows(request_time_ns(event))
    ]
    frame.separator()
    frame.canvas.text(12, frame.y + 12, "client", 12, bold=True)
    good = [reply for reply in replies if reply.ok]
    failed = [reply for reply in replies if not reply.ok]
    # The tick heights differ so that they are distinct in greyscale.
    _draw_ticks(frame, good, f"{service} ok", palette.GOOD_REPLY, 7)
    _draw_ticks(frame, failed, "failed", palette.FAILED_REPLY, 13)
    _draw_answering_node(frame, events, service)
    _draw_appends(frame, events, service)
    if lost:
        frame.lane_name("lost records", bold=True)
        frame.violation_bar(lost[0].t_ns, lost[-1].t_ns, f"{len(lost)} acknowledged records were lost")
        frame.end_lane(18)
    _draw_latency(frame, good)


def _draw_ticks(frame: Frame, replies: Sequence[Request], name: str, colour: str, height: int) -> None:
    """Draw a tick for each reply. Replies on the same pixel share one tick."""
    frame.lane_name(name)
    times = [request_time_ns(reply) for reply in replies]
    for is_startup in (True, False):
        shown = [t_ns for t_ns in times if (t_ns < frame.ready_ns) is is_startup]
        if columns := sorted({round(frame.x(t_ns)) for t_ns in shown}):
            frame.canvas.path(
                "".join(f"M{x} {frame.y + 15:.0f}v-{height}" for x in columns),
                stroke=palette.FAINT if is_startup else colour,
                stroke_width=1,
                fill="none",
                tip=f"{name}{' during the start-up' if is_startup else ''}: {len(shown)}",
            )
    frame.end_lane(18)


def _draw_appends(frame: Frame, events: list[Event], service: str) -> None:
    """Draw the acknowledged and unacknowledged records of a writing client."""
    appends = [
        event
        for event in events
        if isinstance(event, Append) and event.service == service and frame.shows(request_time_ns(event))
    ]
    if not appends:
        return
    _draw_ticks(frame, [append for append in appends if append.ok], "record acked", palette.GOOD_REPLY, 7)
    _draw_ticks(frame, [append for append in appends if not append.ok], "not acked", palette.FAILED_REPLY, 13)


def _draw_answering_node(frame: Frame, events: list[Event], service: str) -> None:
    frame.lane_name("answered by")
    fill, stroke, colour = palette.STATES["answering", "node"]
    drawn_to = 0.0
    for span in answering_spans(events, service):
        if not frame.window.has(span):
            continue
        left, right = frame.x(span.start_ns), frame.x(span.end_ns)
        if right - drawn_to < 1:
            continue  # skip spans below one pixel: an hour of flapping has thousands
        drawn_to = right
        frame.canvas.rect(left, frame.y + 2, right - left, 13, fill, stroke=stroke, stroke_width=0.8, tip=span.label)
        frame.label_in(left, right - left, frame.y + 12.5, [span.label], colour)
    frame.end_lane(18)


def latency_ms(reply: Request) -> float:
    """Return how many milliseconds the client waited for ``reply``."""
    return (reply.t_ns - reply.sent_ns) / 1e6


def _draw_latency(frame: Frame, replies: Sequence[Request]) -> None:
    """Draw the slowest good reply of each pixel, on a logarithmic scale that shows both 2 ms and 2 s."""
    top, bottom = frame.y + 3, frame.y + LATENCY_HEIGHT - 3

    def height(ms: float) -> float:
        share = math.log10(min(max(ms, MIN_MS), MAX_MS) / MIN_MS) / math.log10(MAX_MS / MIN_MS)
        return bottom - share * (bottom - top)

    frame.canvas.text(LEFT - 46, frame.y + 24, "latency", 11, anchor="end", fill=palette.MUTED)
    for ms, label in SCALE_MS:
        frame.canvas.line(
            LEFT, height(ms), RIGHT_EDGE, height(ms), palette.FAINT, stroke_width=0.5, stroke_dasharray="1 3"
        )
        frame.canvas.text(LEFT - 5, height(ms) + 3, label, 8.5, anchor="end", fill=palette.MUTED)
    slowest: dict[int, tuple[float, int]] = {}
    for reply in replies:
        column = round(frame.x(reply.t_ns))
        slowest[column] = (max(latency_ms(reply), slowest.get(column, (0.0, 0))[0]), reply.t_ns)
    path, last_ns = "", None
    for column in sorted(slowest):
        ms, t_ns = slowest[column]
        joined = last_ns is not None and t_ns - last_ns <= GAP_S * SECOND
        # A single point becomes a short dash, because a path of one point is invisible.
        path += f"{'L' if joined else 'M'}{column} {height(ms):.1f}" + ("" if joined else "h1")
        last_ns = t_ns
    if path:
        worst = max(ms for ms, _ in slowest.values())
        frame.canvas.path(
            path,
            stroke=palette.LATENCY,
            stroke_width=1.2,
            fill="none",
            tip=f"latency of good replies, the slowest {worst:.1f} ms",
        )
    frame.end_lane(LATENCY_HEIGHT)
