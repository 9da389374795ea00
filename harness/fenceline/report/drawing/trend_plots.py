"""The plots of the trend page: a scenario's downtime against its builds, on a linear axis. Sizes are in px."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from html import escape

from fenceline.model.verdict import Verdict
from fenceline.report.builds import Point
from fenceline.report.changes import changes_text
from fenceline.report.drawing import palette
from fenceline.report.history import Figures
from fenceline.report.overview import Row

_WIDTH, _HEIGHT = 640, 230
_MAX_LABELS = 10


@dataclass(frozen=True, slots=True)
class _Axes:
    """The area for ``count`` builds, and for the seconds from ``low_s`` to ``high_s``."""

    count: int
    high_s: float
    low_s: float = 0.0
    left: float = 50
    right: float = _WIDTH - 12
    top: float = 30
    bottom: float = _HEIGHT - 36

    def x(self, index: float) -> float:
        return round(self.left + (self.right - self.left) * (index + 0.5) / self.count, 1)

    def y(self, seconds: float) -> float:
        return round(self.bottom - (self.bottom - self.top) * (seconds - self.low_s) / (self.high_s - self.low_s), 1)


def sparkline_svg(row: Row) -> str:
    """Return the small plot for the table. It spans at least 40 % of the downtime, so that noise looks flat."""
    values = [point.downtime.seconds for point in row.points if point.downtime] or [0.0]
    middle_s = (max(values) + min(values)) / 2
    half_s = max(max(values) - middle_s, 0.2 * middle_s, 0.1)
    axes = _Axes(len(row.points), middle_s + half_s, middle_s - half_s, left=2, right=178, top=4, bottom=22)
    parts = [*_change_marks(row, axes), *_curve(row, axes)]
    for index, point in enumerate(row.points):
        is_usual = point.verdict is Verdict.PASS and point.downtime and point.downtime.is_over
        if point is row.latest or not is_usual:
            parts.append(_marker(point, axes, index, _colour(row, point)))
    return _svg(180, 26, "downtime by build", parts)


def plot_svg(row: Row, href: Callable[[Figures], str]) -> str:
    """Return the plot with each run and its error bound. ``href`` gives the link to a run, or ""."""
    longest_s = _longest_s(row)
    # A budget far above the downtime would flatten the curve.
    axes = _Axes(
        len(row.points), 1.1 * max(longest_s, row.budget_s if row.budget_s and row.budget_s < 3 * longest_s else 0)
    )
    parts = [*_grid(row, axes), *_change_marks(row, axes), *_budget(row, axes), *_curve(row, axes)]
    title = "Downtime of each run"
    if any(run.uncounted_text for point in row.points for run in point.runs):
        title += "; ○ the part that counts against the budget"
    parts.append(_text(axes.left, 16, title, "start"))
    for index, point in enumerate(row.points):
        for run in point.runs:
            x, colour = axes.x(index), _colour(row, point)
            low_s, high_s = max(run.downtime_s - run.plus_minus, 0), min(run.downtime_s + run.plus_minus, axes.high_s)
            mark = _line(x, axes.y(low_s), x, axes.y(high_s), colour)
            mark += _marker(Point(point.build, (run,)), axes, index, colour)
            if run.uncounted_text:
                mark += f'<circle cx="{x}" cy="{axes.y(run.counted_s)}" r="3" fill="none" stroke="{colour}"/>'
            parts.append(f'<a href="{escape(link)}">{mark}</a>' if (link := href(run)) else mark)
    return _svg(_WIDTH, _HEIGHT, "downtime of each run", parts)


def phases_svg(row: Row) -> str:
    """Return a stacked bar for the phases of each build's longest incident, or "" if none has phases."""
    longest = [max(point.runs, key=lambda run: run.downtime_s) for point in row.points]
    names = dict.fromkeys(name for run in longest for name, seconds in run.phases if seconds > 0)
    fills = {name: palette.phase_style(name, index)[0] for index, name in enumerate(names)}
    axes = _Axes(len(row.points), 1.1 * _longest_s(row))
    parts, width = list(_grid(row, axes)), min(0.7 * (axes.x(1) - axes.x(0)), 40)
    for index, run in enumerate(longest):
        total_s, bound = 0.0, "" if run.failover and run.failover.is_over else "≥ "
        for name, seconds in (phase for phase in run.phases if phase[1] > 0):
            total_s += seconds
            parts.append(
                f'<rect x="{axes.x(index) - width / 2:.1f}" y="{axes.y(total_s)}" width="{width:.1f}" '
                f'height="{axes.bottom - axes.y(seconds):.1f}" fill="{fills[name]}">'
                f"<title>{escape(name)} {bound}{seconds:.2f} s</title></rect>"
            )
        if bound and total_s:
            parts.append(_text(axes.x(index), axes.y(total_s) - 3, bound))
    x = axes.left
    for name, fill in fills.items():
        parts += [f'<rect x="{x}" y="7" width="10" height="10" fill="{fill}"/>', _text(x + 13, 16, name, "start")]
        x += 22 + 6 * len(name)
    return _svg(_WIDTH, _HEIGHT, "phases by build", parts) if fills else ""


def _longest_s(row: Row) -> float:
    return max(0.1, *(run.downtime_s for point in row.points for run in point.runs))


def _colour(row: Row, point: Point) -> str:
    return palette.FLAG if row.regression and point.build >= row.regression.since else palette.GOOD_REPLY


def _curve(row: Row, axes: _Axes) -> Iterator[str]:
    """Join the builds that passed. A line down to a failed run or a lower bound would look like an improvement."""
    last = None
    for index, point in enumerate(row.points):
        if point.downtime and point.downtime.is_over and point.verdict is Verdict.PASS:
            here = axes.x(index), axes.y(point.downtime.seconds)
            yield _line(*(last or here), *here, _colour(row, point), 'stroke-width="1.8" stroke-linecap="round"')
            last = here


def _marker(point: Point, axes: _Axes, index: int, colour: str) -> str:
    """Return a dot, a triangle for a lower bound, or a cross unless it passed. Without a downtime it is at the top."""
    x, y = axes.x(index), axes.y(point.downtime.seconds) if point.downtime else axes.top
    if point.downtime and not point.downtime.is_over:
        shape = f'<path d="M{x} {y}m0 -4l4 8h-8z" fill="{palette.FLAG}"/>'
    elif point.verdict is not Verdict.PASS:
        shape = f'<path d="M{x} {y}m-3 -3l6 6m0 -6l-6 6" stroke="{palette.FLAG}" stroke-width="2"/>'
    else:
        shape = f'<circle cx="{x}" cy="{y}" r="3" fill="{colour}"/>'
    return f"<g><title>{escape(str(point.build))}: {point.verdict}, {point.downtime_text}</title>{shape}</g>"


def _change_marks(row: Row, axes: _Axes) -> Iterator[str]:
    for index, point in enumerate(row.points):
        if point.changes:
            is_topology = any(change.kind == "topology" for change in point.changes)
            style = (palette.FAULT_EDGE, 'stroke-width="2"') if is_topology else (palette.FAINT, 'stroke-dasharray="2"')
            line = _line(axes.x(index - 0.5), axes.top - 3, axes.x(index - 0.5), axes.bottom + 3, *style)
            yield f"<g><title>{escape(changes_text(point.changes))}</title>{line}</g>"


def _budget(row: Row, axes: _Axes) -> Iterator[str]:
    for index, point in enumerate(row.points):
        if point.budget_s and point.budget_s <= axes.high_s:
            y = axes.y(point.budget_s)
            yield _line(axes.x(index - 0.5), y, axes.x(index + 0.5), y, palette.INK)
    if row.budget_s:
        y, remark = (axes.y(row.budget_s) - 4, "") if row.budget_s <= axes.high_s else (16, ", above the plot")
        yield _text(axes.right, y, f"budget {row.budget_s:g} s{remark}", "end")


def _grid(row: Row, axes: _Axes) -> Iterator[str]:
    power = 10 ** math.floor(math.log10(axes.high_s / 7))
    step_s = next(factor * power for factor in (1, 2, 5, 10, 20) if 7 * factor * power >= axes.high_s)
    for tick in range(int(axes.high_s / step_s) + 1):
        y = axes.y(tick * step_s)
        yield _line(axes.left, y, axes.right, y, palette.GRID)
        yield _text(axes.left - 6, y + 4, f"{tick * step_s:g} s", "end")
    for index in range(axes.count - 1, -1, -math.ceil(axes.count / _MAX_LABELS)):
        build = row.points[index].build
        yield _text(axes.x(index), axes.bottom + 16, build.label)
        yield _text(axes.x(index), axes.bottom + 30, build.begun[5:10])


def _line(x1: float, y1: float, x2: float, y2: float, colour: str, attributes: str = "") -> str:
    return f'<path d="M{x1} {y1}L{x2} {y2}" stroke="{colour}" {attributes}/>'


def _text(x: float, y: float, text: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(text)}</text>'


def _svg(width: int, height: int, label: str, parts: list[str]) -> str:
    size = f'width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
    return f'<svg {size} font-size="11" fill="{palette.MUTED}" role="img" aria-label="{label}">{"".join(parts)}</svg>'
