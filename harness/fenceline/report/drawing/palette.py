"""The colours and patterns of the timeline.

States that can be adjacent differ in lightness or pattern, not only in hue, so that the picture is legible in
greyscale.
"""

from __future__ import annotations

from fenceline.model.verdict import Verdict

INK, MUTED, FAINT, GRID = "#111111", "#555555", "#9aa3ad", "#dfe3e8"
STARTUP = "#eceef0"
GOOD_REPLY, FAILED_REPLY, LATENCY = "#2a6f97", "#a31621", "#1b3a57"
FAULT_EDGE, OUTAGE_EDGE, FLAG = "#a9740f", "#111111", "#a31621"

# {(kind of lane, state): (fill, stroke, text colour)}
STATES: dict[tuple[str, str], tuple[str, str, str]] = {
    ("power", "on"): ("#5c7287", "#3d4f60", "#ffffff"),
    ("power", "paused"): ("url(#paused)", "#3d4f60", INK),
    ("power", "off"): ("#ffffff", "#111111", INK),
    ("link", "cut"): ("url(#cut)", "#8a5a00", INK),
    ("quorum", "quorate"): ("#a9c5a0", "#5f7f55", INK),
    ("quorum", "inquorate"): ("url(#inquorate)", "#111111", INK),
    ("mount", "yes"): ("#8a6d1f", "#5f4a12", "#ffffff"),
    ("address", "yes"): ("#2f5fa8", "#1d3f74", "#ffffff"),
    ("listen", "yes"): ("#6d5a9c", "#493b6d", "#ffffff"),
    ("leader", "yes"): ("#7a3b2e", "#52271e", "#ffffff"),
    ("drbd", "primary"): ("#7a3b2e", "#52271e", "#ffffff"),
    ("drbd", "secondary"): ("#ead2c8", "#a9806f", INK),
    ("drbd", "behind"): ("url(#inquorate)", "#52271e", INK),
    ("write", "yes"): ("#20262e", "#20262e", "#ffffff"),
    ("answering", "node"): ("#e3ebf2", "#7d90a3", INK),
}

# {phase of an outage: (fill, text colour)}. Dark and light alternate, so that adjacent phases are distinct in
# greyscale.
PHASES: dict[str, tuple[str, str]] = {
    "detect": ("#27364a", "#ffffff"),
    "quorum": ("#d5dfe9", INK),
    "stop": ("#5c4a1e", "#ffffff"),
    "fence": ("#f0b3a6", INK),
    "decide": ("#44566c", "#ffffff"),
    "storage": ("#f2d7a8", INK),
    "vip": ("#22635a", "#ffffff"),
    "service": ("#cfe6d2", INK),
    "first reply": ("#553a86", "#ffffff"),
    "no reply": ("#8c8c8c", INK),
    "degraded": ("#f5c2dd", INK),
}

# {verdict: (fill, text colour)}
VERDICTS: dict[Verdict, tuple[str, str]] = {
    Verdict.PASS: ("#dcefdc", INK),
    Verdict.NOT_APPLICABLE: ("#eceef0", INK),
    Verdict.FAIL: ("#8f1320", "#ffffff"),
    Verdict.UNKNOWN: ("#f0e2b8", INK),
    Verdict.INVALID: ("#f0e2b8", INK),
    Verdict.BROKEN: ("#55505f", "#ffffff"),
}


def _hatched(name: str, size: int, background: str, ink: str, width: float, mirrored: bool = False) -> str:
    """Return a pattern of diagonal lines in an upright tile.

    A rotated tile would take the PNG converter three times as long as the rest of the picture.
    """
    low, half = size // 4, size - size // 4
    lines = f"M{-low} {low}L{low} {-low}M0 {size}L{size} 0M{half} {size + low}L{size + low} {half}"
    transform = f' transform="matrix(-1 0 0 1 {size} 0)"' if mirrored else ""
    return (
        f'<pattern id="{name}" width="{size}" height="{size}" patternUnits="userSpaceOnUse">'
        f'<rect width="{size}" height="{size}" fill="{background}"/>'
        f'<path d="{lines}" stroke="{ink}" stroke-width="{width}"{transform}/></pattern>'
    )


DEFINITIONS = (
    _hatched("fault", 12, "#fbeccb", "#eccf8e", 1.6)
    + _hatched("faultbar", 8, "#f0cf87", "#c58f2b", 1.5)
    + _hatched("paused", 8, "#f4f6f8", "#8fa0b0", 2)
    + _hatched("cut", 10, "#fff4dc", "#cf9a3a", 1.4, mirrored=True)
    + '<pattern id="inquorate" width="5" height="5" patternUnits="userSpaceOnUse">'
    '<rect width="5" height="5" fill="#ffffff"/><circle cx="2.5" cy="2.5" r="0.9" fill="#8a8a8a"/></pattern>'
)


def phase_style(name: str, index: int) -> tuple[str, str]:
    """Return the fill and text colour of the phase ``name``. An unknown phase gets a colour by its ``index``."""
    known = PHASES.get(name.lower().replace("_", " "))
    return known or list(PHASES.values())[index % len(PHASES)]
