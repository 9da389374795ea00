"""The table, the plot and the conclusion of a tuning."""

from __future__ import annotations

import math
from collections.abc import Iterator

from fenceline.chaos.experiment import settings_diff
from fenceline.chaos.tuning.search import TOO_SLOW, Row, Tuning
from fenceline.model.saved_secrets import masked_setting
from fenceline.report.drawing import palette
from fenceline.report.drawing.svg import Canvas, fit

_WIDTH, _HEIGHT = 720.0, 400.0
_LEFT, _RIGHT, _TOP, _BOTTOM = 56.0, 700.0, 36.0, 352.0


def _rows(tuning: Tuning) -> list[Row]:
    return sorted(tuning.rows.values(), key=lambda row: row.times_s[-1])


def _name(row: Row) -> str:
    return " ".join(dict.fromkeys(map(_short, row.settings))) or "present settings"


def _short(setting: str) -> str:
    path, _, value = masked_setting(setting).partition("=")
    return f"{path.rpartition('.')[2]}={value}"


def table(tuning: Tuning, proposal: Row | None) -> list[tuple[str, ...]]:
    """Return the heading, and a row for each candidate."""

    def cells(row: Row) -> tuple[str, ...]:
        pause = "none" if row.pause_s is None else f"{row.pause_s:g} s"
        pause += f", not {row.fatal_pause_s:g} s" if row.fatal_pause_s else ""
        problems = "; ".join(filter(None, (row.failure_problem, row.noise_problem)))
        return (
            _name(row),
            f"{row.times_s[0]:.1f} to {row.times_s[-1]:.1f} s",
            f"{row.bound_s:.1f} s",
            f"{row.phases_s.get('detect', 0.0):.1f} s",
            pause,
            f"{tuning.candidate(row.settings).safe_pause_s:.3g} s",
            problems or ("proposed" if row is proposal else "may do too; not checked"),
        )

    return [
        ("Settings", "Failover", "With margin", "Detection", "Pause survived", "Safe pause", "Result"),
        *map(cells, _rows(tuning)),
    ]


def conclusion(tuning: Tuning, proposal: Row | None) -> Iterator[str]:
    """Yield the lines that propose a change, or say why there is none."""
    if proposal is None:
        yield from _refusal(tuning)
        return
    yield "Proposal:" if proposal.settings else "The present settings meet both demands."
    before, after = (tuning.candidate(settings).topology for settings in ((), proposal.settings))
    yield from (f"  {line}" for line in settings_diff(before, after))
    yield "Checked with:"
    yield from (f"  {line}" for line in proposal.checks)
    if proposal.old_harm:
        yield f"But a split violates an invariant, with the present settings too: {proposal.old_harm}"
    yield "The RTO was checked for the loss of the active node. A failed application is noticed by its monitor instead."


def _refusal(tuning: Tuning) -> Iterator[str]:
    rows = _rows(tuning)
    yield "No value that was tried meets both demands."
    if fast := [row for row in rows if not row.failure_problem]:
        yield f"  The RTO is met with {_name(fast[-1])}, but {fast[-1].noise_problem}."
    if stable := [row for row in rows if not row.noise_problem]:
        row = stable[0]
        failure = f"a failover may take {row.bound_s:.1f} s" if row.failure_problem == TOO_SLOW else row.failure_problem
        phases = sorted(row.phases_s.items(), key=lambda phase: -phase[1])[:3]
        yield f"  The noise is survived with {_name(row)}, but {failure}."
        yield f"  Its longest phases: {', '.join(f'{name} {seconds:.1f} s' for name, seconds in phases)}."
    yield "  Relax a demand, or name other timeouts with --vary. Fencing and durability are never changed."


def plot_svg(tuning: Tuning, proposal: Row | None) -> str:
    """Return a plot of each candidate's failover time against the longest pause that it survived."""
    rows, demand, canvas = _rows(tuning), tuning.demand, Canvas()
    wide_s = 1.35 * max(demand.pause_s, 0.5, *(row.pause_s or 0.0 for row in rows))
    high_s = 1.1 * max(demand.rto_s, *(row.bound_s for row in rows))

    def x(seconds: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * seconds / wide_s

    def y(seconds: float) -> float:
        return _BOTTOM - (_BOTTOM - _TOP) * seconds / high_s

    corner_x, corner_y = x(demand.pause_s), y(demand.rto_s)
    canvas.rect(corner_x, corner_y, _RIGHT - corner_x, _BOTTOM - corner_y, "#e6f0e2", behind=True)
    canvas.text(
        _RIGHT - 6,
        _BOTTOM - 8,
        f"RTO {demand.rto_s:g} s, pause {demand.pause_s:g} s",
        11,
        anchor="end",
        fill=palette.MUTED,
    )
    for seconds in _ticks(high_s):
        canvas.line(_LEFT, y(seconds), _RIGHT, y(seconds), palette.GRID, behind=True)
        canvas.text(_LEFT - 6, y(seconds) + 4, f"{seconds:g} s", 11, anchor="end", fill=palette.MUTED)
    for seconds in _ticks(wide_s):
        canvas.text(x(seconds), _BOTTOM + 16, f"{seconds:g} s", 11, anchor="middle", fill=palette.MUTED)
    canvas.text(_LEFT, 20.0, f"Failover time of {tuning.candidate(()).topology.name} after a power cut", 13, bold=True)
    canvas.text((_LEFT + _RIGHT) / 2, _HEIGHT - 12, "longest pause that caused no failover", 12, anchor="middle")
    for row in rows:
        left, top = x(row.pause_s or 0.0), y(row.times_s[-1])
        colour = palette.FLAG if row.failure_problem or row.noise_problem else palette.GOOD_REPLY
        canvas.line(left, y(row.times_s[0]), left, y(row.bound_s), colour)
        canvas.rect(left - 4, top - 4, 8.0, 8.0, colour, tip=" ".join(map(masked_setting, row.settings)))
        is_left = left > (_LEFT + _RIGHT) / 2
        label = fit(_name(row), left - _LEFT - 10 if is_left else _RIGHT - left - 10, 11)
        canvas.text(
            left + (-9 if is_left else 9),
            top + 4,
            label,
            11,
            bold=row is proposal,
            anchor="end" if is_left else "start",
        )
    return canvas.document(_WIDTH, _HEIGHT, "failover time against the pause that was survived", "")


def _ticks(limit_s: float) -> list[float]:
    unit_s = 10 ** math.floor(math.log10(limit_s / 3))
    step_s = next(unit_s * factor for factor in (1, 2, 5, 10) if limit_s / (unit_s * factor) <= 8)
    return [round(step_s * number, 6) for number in range(int(limit_s / step_s) + 1)]
