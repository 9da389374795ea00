"""Chaos coverage as text and as an SVG picture: which faults were injected in which cluster states.

``hits`` counts the injections by the cluster's state at that moment (such as "steady"), the fault's name, and the role
of the target (such as "serves" for an active node).
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence

from fenceline.report.drawing.palette import DEFINITIONS, GRID, INK, MUTED
from fenceline.report.drawing.svg import Canvas, text_width

#: (state, fault, role)
Triple = tuple[str, str, str]
_CELL_WIDTH_PX, _ROW_HEIGHT_PX, _FONT_SIZE_PX = 34.0, 17.0, 11.0
_NAMES_PER_LINE = 12  # fault names per line of text
#: How the roles that histories have saved are shown.
_TARGETS = {"serves": "active node", "stands by": "standby", "coordinator": "standby DC", "cluster": "whole cluster"}


def coverage_text(hits: Counter[Triple], states: Sequence[str], faults: Sequence[str]) -> str:
    """Return a table of how often each of ``states`` was hit, and a list of the ``faults`` that never were."""
    by_state: Counter[str] = Counter()
    pairs: set[tuple[str, str]] = set()
    for (state, fault, _), count in hits.items():
        by_state[state] += count
        pairs.add((state, fault))
    total = sum(hits.values())
    lines = [
        f"{total} hits of {len({fault for _, fault in pairs})} faults in {len(by_state)} states; "
        f"{sum(fault in faults for _, fault in pairs)} of {len(states) * len(faults)} pairs of state and fault",
        "",
        f"{'state':<16}{'hits':>7}{'faults':>8}  targets",
    ]
    for state in states:
        roles: Counter[str] = Counter()
        for (hit_state, _, role), count in hits.items():
            if hit_state == state:
                roles[role] += count
        role_counts = _targets_text(roles.most_common())
        lines.append(
            f"{state:<16}{by_state[state]:>7}{sum(hit_state == state for hit_state, _ in pairs):>8}  "
            f"{role_counts or '-'}"
        )
    never = [fault for fault in faults if fault not in {fault for _, fault in pairs}]
    lines += ["", f"never hit, of {len(faults)} faults that can be generated: {len(never)}"]
    lines += [
        f"  {', '.join(never[first : first + _NAMES_PER_LINE])}" for first in range(0, len(never), _NAMES_PER_LINE)
    ]
    only_steady = sorted(
        fault for fault in faults if {hit_state for hit_state, hit_fault in pairs if hit_fault == fault} == {"steady"}
    )
    lines += [f"only hit in the steady state: {', '.join(only_steady) or 'none'}"]
    return "\n".join(lines)


def coverage_svg(hits: Counter[Triple], states: Sequence[str], faults: Sequence[str]) -> str:
    """Return a heat map with a row for each fault and a column for each state. The tooltips list the roles."""
    canvas = Canvas()
    left = max((text_width(fault, _FONT_SIZE_PX) for fault in faults), default=60.0) + 16
    top = max((text_width(state, _FONT_SIZE_PX) for state in states), default=60.0) * 0.75 + 40
    counts: Counter[tuple[str, str]] = Counter()
    for (state, fault, _), count in hits.items():
        counts[state, fault] += count
    max_count = max(counts.values(), default=1)
    canvas.text(8, 20, "Chaos coverage: faults by cluster state", 14, bold=True)
    for column, state in enumerate(states):
        x = left + column * _CELL_WIDTH_PX + _CELL_WIDTH_PX / 2
        canvas.text(x, top - 8, state, _FONT_SIZE_PX, transform=f"rotate(-45 {x:.1f} {top - 8:.1f})")
    for row, fault in enumerate(faults):
        y = top + row * _ROW_HEIGHT_PX
        is_hit = any(counts[state, fault] for state in states)
        canvas.text(left - 8, y + _ROW_HEIGHT_PX - 5, fault, _FONT_SIZE_PX, anchor="end", fill=INK if is_hit else MUTED)
        for column, state in enumerate(states):
            count = counts[state, fault]
            share = math.log1p(count) / math.log1p(max_count)
            role_counts = _targets_text(_roles(hits, state, fault))
            canvas.rect(
                left + column * _CELL_WIDTH_PX,
                y,
                _CELL_WIDTH_PX - 1,
                _ROW_HEIGHT_PX - 1,
                _shade(share),
                stroke=GRID,
                tip=f"{fault}, {state}: {role_counts or 'never'}",
            )
            if count:
                canvas.text(
                    left + column * _CELL_WIDTH_PX + _CELL_WIDTH_PX / 2,
                    y + _ROW_HEIGHT_PX - 5,
                    str(count),
                    _FONT_SIZE_PX - 1,
                    anchor="middle",
                    fill="#fff" if share > 0.55 else INK,
                )
    return canvas.document(
        left + len(states) * _CELL_WIDTH_PX + 60, top + len(faults) * _ROW_HEIGHT_PX + 16, "Chaos coverage", DEFINITIONS
    )


def _targets_text(counts: Iterable[tuple[str, int]]) -> str:
    return ", ".join(f"{count} on the {_TARGETS.get(role, role)}" for role, count in counts)


def _roles(hits: Counter[Triple], state: str, fault: str) -> Iterable[tuple[str, int]]:
    return sorted(
        (role, count)
        for (hit_state, hit_fault, role), count in hits.items()
        if (hit_state, hit_fault) == (state, fault)
    )


def _shade(share: float) -> str:
    """Return a colour from white (0) to dark blue (1), which is also legible in greyscale."""
    red, green, blue = (round(255 + (dark - 255) * share) for dark in (0x1B, 0x3A, 0x57))
    return f"#{red:02x}{green:02x}{blue:02x}"
