"""The run history as one self-contained HTML page, with links to the run folders."""

from __future__ import annotations

import math
import os
from collections import Counter
from collections.abc import Callable, Sequence
from html import escape
from itertools import groupby
from pathlib import Path
from typing import Any
from urllib.parse import quote

from fenceline.report.drawing import palette
from fenceline.report.history import Figures, Series, by_series, failover_times, versions_text
from fenceline.report.pages import render
from fenceline.report.stats import Duration, distribution

#: In px: the width of the pictures and their margins.
WIDTH, LEFT, RIGHT = 1000, 60, 20
#: In px: the height of the scatter plot, and of one run's bar of phases.
PLOT_HEIGHT, STACK_HEIGHT = 170, 26


def history_page(all_runs: Sequence[Figures], base: Path) -> str:
    """Return the page for ``all_runs``, which are sorted oldest first. Links are relative to the folder ``base``."""
    groups = sorted(by_series(all_runs).items(), key=lambda item: str(item[0]))
    # The legend for the short software names.
    software = {run.series.software: versions_text(run.versions) for run in all_runs if run.series.software}
    return render(
        "history.html.j2",
        all_runs=all_runs,
        counts=Counter(run.verdict for run in all_runs),
        summary=[_summary(series, runs) for series, runs in groups],
        software=sorted(software.items()),
        groups=[_section(series, runs, base) for series, runs in groups],
    )


def _downtime_text(run: Figures, digits: int = 3) -> str:
    return f"{run.failover.text(digits)} s" if run.failover else ""


def _summary(series: Series, runs: list[Figures]) -> list[str]:
    values = failover_times(runs)
    figures = ["", "", "", ""]
    if any(value.seconds for value in values):
        stats = distribution(values)
        spread = [stats.interval_text, stats.text("p95")] if stats.n > 1 else ["", ""]
        figures = [stats.text("median"), *spread, stats.text("maximum")]
    return [str(series), f"{sum(run.verdict == 'PASS' for run in runs)} of {len(runs)}", *figures]


def _section(series: Series, runs: list[Figures], base: Path) -> dict[str, Any]:
    """Return the values that ``history.html.j2`` shows for the ``runs`` of one series."""
    timed = [run for run in runs if run.downtime_s > 0]
    values = failover_times(runs)
    summary = ""
    if values:
        summary = str(distribution(values)) if len(values) > 1 else f"{values[0].text()} s in the one run"
    return {
        "series": series,
        "counts": Counter(run.verdict for run in runs),
        "runs": runs,
        "summary": summary,
        "pictures": [_scatter_svg(timed, values, base), _phases_svg(timed)] if timed else [],
        "newest": [
            {
                "href": _href(run, base),
                "begun": run.begun,
                "verdict": run.verdict,
                "downtime": f"{_downtime_text(run)} ± {run.plus_minus:.3f} s" if run.downtime_s else "",
                "reason": run.reason[:160],
            }
            for run in reversed(runs[-50:])
        ],
    }


def _scatter_svg(runs: list[Figures], values: list[Duration], base: Path) -> str:
    """Return an SVG with a dot and an error bar for each run in order, the budget, and the ``values`` on the right.

    The scale is logarithmic, because the budget is often many times the failover time.
    """
    top = max(max(run.downtime_s + run.plus_minus, run.budget or 0.0) for run in runs) * 1.5
    bottom = max(min(run.downtime_s for run in runs) / 2, top / 1e6)
    plot_right = WIDTH - RIGHT - 110

    def y(seconds: float) -> float:
        return 10 + (PLOT_HEIGHT - 20) * math.log(top / max(seconds, bottom)) / math.log(top / bottom)

    step = (plot_right - LEFT) / max(len(runs), 1)
    parts = [f'<svg viewBox="0 0 {WIDTH} {PLOT_HEIGHT + 10}" role="img" aria-label="failover time of each run">']
    for seconds in (tick for power in range(-3, 5) for tick in (10.0**power, 3 * 10.0**power) if bottom <= tick <= top):
        parts.append(
            f'<line x1="{LEFT}" x2="{plot_right}" y1="{y(seconds):.1f}" y2="{y(seconds):.1f}" stroke="#ddd"/>'
            f'<text x="{LEFT - 6}" y="{y(seconds) + 4:.1f}" font-size="11" text-anchor="end">{seconds:g} s</text>'
        )
    parts += _budget_lines(runs, step, y) + _day_labels(runs, step)
    for index, run in enumerate(runs):
        x = LEFT + step * (index + 0.5)
        passed = run.verdict == "PASS"
        fill = "#1b6ca8" if passed else "#ffffff"
        tip = f"{run.begun}: {run.verdict}, {_downtime_text(run)} ± {run.plus_minus:.3f} s"
        href = _href(run, base)
        at_most_s = run.downtime_s + run.plus_minus if run.failover and run.failover.is_over else top
        dot = (
            f'<line x1="{x:.1f}" x2="{x:.1f}" '
            f'y1="{y(at_most_s):.1f}" y2="{y(run.downtime_s - run.plus_minus):.1f}" stroke="#111"/>'
            f'<circle cx="{x:.1f}" cy="{y(run.downtime_s):.1f}" r="4" fill="{fill}" stroke="#111">'
            f"<title>{escape(tip)}</title></circle>"
        )
        parts.append(f'<a href="{escape(href)}">{dot}</a>' if href else dot)
    if values:
        stats, x = distribution(values), plot_right + 55
        parts.append(
            f'<rect x="{x - 16}" width="32" y="{y(stats.median_high):.1f}" '
            f'height="{max(y(stats.median_low) - y(stats.median_high), 1):.1f}" fill="#cfe3f2" stroke="#111"/>'
            f'<line x1="{x - 16}" x2="{x + 16}" y1="{y(stats.median):.1f}" y2="{y(stats.median):.1f}" '
            'stroke="#111" stroke-width="2"><title>median and its 95 % interval</title></line>'
        )
        parts += [
            f'<circle cx="{x + 28 + 5 * (index % 4)}" cy="{y(value.seconds):.1f}" r="2" fill="#444"/>'
            for index, value in enumerate(sorted(values))
        ]
    parts.append("</svg>")
    return "".join(parts)


def _budget_lines(runs: list[Figures], step: float, y: Callable[[float], float]) -> list[str]:
    """Return a dashed line for each series of runs with the same budget. Each run is ``step`` px wide."""
    parts, left = [], float(LEFT)
    for budget, same in groupby(run.budget for run in runs):
        right = left + step * len(list(same))
        if budget:
            parts.append(
                f'<line x1="{left:.1f}" x2="{right:.1f}" y1="{y(budget):.1f}" y2="{y(budget):.1f}" '
                f'stroke="{palette.FLAG}" stroke-dasharray="6 3"/><text x="{right:.1f}" y="{y(budget) - 4:.1f}" '
                f'font-size="11" text-anchor="end" fill="{palette.FLAG}">budget {budget:g} s</text>'
            )
        left = right
    return parts


def _day_labels(runs: list[Figures], step: float) -> list[str]:
    """Return a label at the first run of each day, as far as there is room."""
    parts, free, day = [], 0.0, ""
    for index, run in enumerate(runs):
        x = LEFT + step * index
        if run.begun[:10] != day and x >= free:
            parts.append(
                f'<line x1="{x:.1f}" x2="{x:.1f}" y1="10" y2="{PLOT_HEIGHT + 6}" stroke="#ddd"/>'
                f'<text x="{x + 3:.1f}" y="{PLOT_HEIGHT + 5}" font-size="11">{escape(run.begun[:10])}</text>'
            )
            free = x + 75
        day = run.begun[:10]
    return parts


def _phases_svg(runs: list[Figures]) -> str:
    """Return an SVG with the stacked phases of the longest incident of each of the last 12 runs."""
    shown = [run for run in runs if run.phases][-12:]
    if not shown:
        return ""
    widest = max(sum(seconds for _, seconds in run.phases) for run in shown) or 1.0
    parts = [f'<svg viewBox="0 0 {WIDTH} {STACK_HEIGHT * len(shown) + 22}" role="img" aria-label="phases">']
    names: dict[str, int] = {}
    for row, run in enumerate(shown):
        x, y = float(LEFT), row * STACK_HEIGHT
        parts.append(
            f'<text x="{LEFT - 6}" y="{y + 16}" font-size="11" text-anchor="end">{_downtime_text(run, 2)}</text>'
        )
        for index, (name, seconds) in enumerate(run.phases):
            fill, colour = palette.phase_style(name, index)
            width = seconds / widest * (WIDTH - LEFT - RIGHT)
            if width <= 0:
                continue
            names[name] = index
            parts.append(
                f'<rect x="{x:.1f}" y="{y + 3}" width="{width:.1f}" height="{STACK_HEIGHT - 6}" fill="{fill}" '
                f'stroke="#fff"><title>{escape(name)} {seconds:.2f} s</title></rect>'
            )
            if width > 12 + 6.5 * len(name) + 26:
                parts.append(
                    f'<text x="{x + 5:.1f}" y="{y + 17}" font-size="11" fill="{colour}">{escape(name)} '
                    f"{seconds:.1f}</text>"
                )
            x += width
    x, y = float(LEFT), STACK_HEIGHT * len(shown) + 6
    for name, index in names.items():
        fill, _ = palette.phase_style(name, index)
        parts.append(
            f'<rect x="{x:.1f}" y="{y}" width="10" height="10" fill="{fill}" stroke="#111"/>'
            f'<text x="{x + 14:.1f}" y="{y + 9}" font-size="11">{escape(name)}</text>'
        )
        x += 34 + 6.5 * len(name)
    parts.append("</svg>")
    return "".join(parts)


def _href(run: Figures, base: Path) -> str:
    """Return the link to the run's page or folder, or "" if the folder has been deleted."""
    folder = Path(run.folder)
    page = folder / "report.html"
    return quote(os.path.relpath(page if page.exists() else folder, base)) if folder.exists() else ""
