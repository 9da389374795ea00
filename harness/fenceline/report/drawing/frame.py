"""The drawing area of the timeline: it maps times to positions and finds free space for labels."""

from __future__ import annotations

import math
from typing import ClassVar, TypedDict

from fenceline.core.clock import SECOND
from fenceline.report.drawing import palette
from fenceline.report.drawing.lanes import Window
from fenceline.report.drawing.svg import Canvas, fit, text_width

#: In px: the picture's width, and the x at which the plot begins and ends. Lane names are left of the plot.
WIDTH, LEFT, RIGHT_EDGE = 1200, 178, 1184
PLOT_WIDTH = RIGHT_EDGE - LEFT
MIN_TICK_PX = 62


class _Outline(TypedDict):
    """The SVG attributes of an outline around text."""

    stroke: str
    stroke_width: int
    stroke_linejoin: str
    paint_order: str


class Frame:
    """A canvas with a time axis and lanes (rows). ``y`` is the top of the next lane, and ``plot_top`` of the first."""

    # A white outline keeps text readable on bands and dashed lines.
    HALO: ClassVar[_Outline] = {
        "stroke": "#ffffff",
        "stroke_width": 3,
        "stroke_linejoin": "round",
        "paint_order": "stroke",
    }

    def __init__(self, window: Window, ready_ns: int = 0) -> None:
        self.window = window
        self.ready_ns = ready_ns  # the end of the cluster's start-up
        self.canvas = Canvas()
        self.y = 0.0
        self.plot_top = 0.0
        self._bands: list[tuple[float, float]] = []
        self._tall_lines: list[tuple[float, str, dict[str, object]]] = []
        self._taken: list[list[tuple[float, float]]] = []  # for each row of the lane, the spans that hold a label

    def x(self, t_ns: float) -> float:
        """Return the position of ``t_ns`` in px, clamped to the window."""
        share = (t_ns - self.window.start_ns) / (self.window.end_ns - self.window.start_ns)
        return LEFT + PLOT_WIDTH * min(max(share, 0.0), 1.0)

    def shows(self, t_ns: float) -> bool:
        """Return whether ``t_ns`` is in the window."""
        return self.window.start_ns <= t_ns <= self.window.end_ns

    def tick_seconds(self) -> float:
        """Return a round number of seconds between axis ticks that leaves room for their labels."""
        span = (self.window.end_ns - self.window.start_ns) / SECOND
        wanted = span * MIN_TICK_PX / PLOT_WIDTH
        power = 10.0 ** math.floor(math.log10(wanted))
        return next(factor * power for factor in (1, 2, 5, 10) if factor * power >= wanted)

    def lane_name(self, name: str, bold: bool = False) -> None:
        """Draw the name of the current lane in the left margin."""
        shown = fit(name, LEFT - 18, 11, bold)
        self.canvas.text(
            LEFT - 10, self.y + 12, shown, 11, bold=bold, anchor="end", fill=palette.INK if bold else palette.MUTED
        )

    def end_lane(self, height: float) -> None:
        """Move below the current lane of ``height``, and below its rows of labels."""
        self.y += height + max(0, len(self._taken) - 1) * 14
        self._taken = []

    def reserve_mark(self, x: float) -> None:
        """Keep labels off the mark at ``x``. Call this for all marks of a lane before drawing the first label."""
        self._take(0, (x - 6, x + 6))

    def mark_label(self, x: float, text: str, rows: int, colour: str = palette.INK, bold: bool = False) -> None:
        """Draw ``text`` beside the mark at ``x``, or with a leader line in one of ``rows`` rows below it.

        If there is no room, the label is left out. The mark's tooltip still has the information.
        """
        width = text_width(text, 10.5, bold)
        for row in range(rows):
            # In the first row the text is beside the mark. In lower rows it starts or ends at the mark.
            gap = 8 if row == 0 else -3
            for left in (x + gap, x - gap - width):
                fits = left >= LEFT and left + width <= RIGHT_EDGE and self._is_free(row, (left, left + width))
                if fits and all(self._is_free(above, (x - 2, x + 2)) for above in range(1, row)):
                    self._take(row, (left - 3, left + width + 3))
                    for above in range(1, row):
                        self._take(above, (x - 2, x + 2))
                    base = self.y + 12 + 14 * row
                    if row:
                        self.canvas.line(x, self.y + 13, x, base - 8, colour, stroke_width=0.7)
                    self.canvas.text(left, base, text, 10.5, bold=bold, fill=colour, **self.HALO)
                    return

    def _is_free(self, row: int, span: tuple[float, float]) -> bool:
        taken = self._taken[row] if row < len(self._taken) else []
        return all(right <= span[0] or span[1] <= left for left, right in taken)

    def _take(self, row: int, span: tuple[float, float]) -> None:
        while len(self._taken) <= row:
            self._taken.append([])
        self._taken[row].append(span)

    def label_in(self, x: float, width: float, base: float, choices: list[str], colour: str) -> None:
        """Centre the first of ``choices`` that fits in the bar of ``width`` at ``x``. Draw nothing if none fits."""
        for text in choices:
            if text and text_width(text, 10.5) + 6 <= width:
                self.canvas.text(x + width / 2, base, text, 10.5, anchor="middle", fill=colour)
                return

    def violation_bar(self, start_ns: int, end_ns: int, text: str) -> None:
        """Draw a red bar in the current lane, with ``text`` in it or beside it."""
        left, width = self.x(start_ns), max(self.x(end_ns) - self.x(start_ns), 3.0)
        self.canvas.rect(left, self.y + 1, width, 14, palette.FLAG, tip=text)
        needed = text_width(text, 10.5, bold=True) + 8
        if needed <= width:
            self.canvas.text(left + 4, self.y + 12, text, 10.5, bold=True, fill="#ffffff")
        else:
            x = left + width + 4 if left + width + needed <= RIGHT_EDGE else left - needed + 4
            self.canvas.text(x, self.y + 12, text, 10.5, bold=True, fill=palette.FLAG, **self.HALO)

    def band(self, left: float, right: float) -> None:
        """Add a fault's band behind all lanes."""
        self._bands.append((left, right))

    def tall_line(self, x: float, stroke: str, **style: object) -> None:
        """Add a vertical line behind all lanes."""
        self._tall_lines.append((x, stroke, style))

    def close_plot(self) -> None:
        """Draw the bands and vertical lines, now that the height of the lanes is known.

        Overlapping bands are merged, because two hatch patterns on top of each other would look like a third.
        """
        height = self.y - self.plot_top
        if (startup := self.x(self.ready_ns) - LEFT) > 0:
            self.canvas.rect(LEFT, self.plot_top, startup, height, palette.STARTUP, behind=True)
            self.label_in(LEFT, startup, self.plot_top + 12, ["the cluster starts", "start-up"], palette.MUTED)
        merged: list[tuple[float, float]] = []
        for left, right in sorted(self._bands):
            if merged and left <= merged[-1][1]:
                merged[-1] = (merged[-1][0], max(merged[-1][1], right))
            else:
                merged.append((left, right))
        for left, right in merged:
            self.canvas.rect(left, self.plot_top, max(right - left, 1.5), height, "url(#fault)", behind=True)
        for x in sorted({edge for band in self._bands for edge in band}):
            self.canvas.line(x, self.plot_top, x, self.y, palette.FAULT_EDGE, behind=True, stroke_width=0.7)
        for x, stroke, style in self._tall_lines:
            self.canvas.line(x, self.plot_top, x, self.y, stroke, behind=True, **style)

    def separator(self) -> None:
        """Draw a thin line between two groups of lanes."""
        self.canvas.line(8, self.y, RIGHT_EDGE, self.y, palette.FAINT, stroke_width=0.8)
        self.y += 4

    def document(self, title: str, definitions: str) -> str:
        """Return the SVG document."""
        return self.canvas.document(WIDTH, self.y + 4, title, definitions)
