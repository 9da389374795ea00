"""The few SVG shapes that the pictures need, with escaped text and a conservative estimate of text widths.

All lengths are in SVG user units (px at 100 %).
"""

from __future__ import annotations

import re
import unicodedata
from dataclasses import dataclass, field
from xml.sax.saxutils import escape, quoteattr

FONT = "DejaVu Sans, Verdana, Arial, sans-serif"
# Widths in em of DejaVu Sans, the widest of the fonts in FONT: an estimate may be too big, never too small.
_NARROW, _WIDE = set("iljtfrI.,:;'|!()[] /-"), set("mwMW@%+=<>~→±")
_NARROW_EM, _WIDE_EM, _UPPER_EM, _USUAL_EM, _FULL_EM = 0.42, 0.98, 0.76, 0.64, 1.05
BOLD_FACTOR = 1.12
# XML 1.0 cannot represent these characters, even escaped. A picture that contains one does not open.
_FORBIDDEN = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def clean(text: object) -> str:
    """Return ``text`` as one line of characters that are valid in XML. The result is not escaped yet."""
    return _FORBIDDEN.sub("\ufffd", " ".join(str(text).split()))


def text_width(text: str, size: float, bold: bool = False) -> float:
    """Return an upper bound for the width of ``text`` at the font ``size`` (px)."""
    total = 0.0
    for char in text:
        if unicodedata.east_asian_width(char) in "WF":
            total += _FULL_EM
        elif char in _WIDE:
            total += _WIDE_EM
        elif char in _NARROW:
            total += _NARROW_EM
        else:
            total += _UPPER_EM if char.isupper() else _USUAL_EM
    return total * size * (BOLD_FACTOR if bold else 1.0)


def fit(text: str, width: float, size: float, bold: bool = False) -> str:
    """Return ``text``, truncated with an ellipsis to fit ``width`` (px). Return "" if nothing fits."""
    text = clean(text)
    if text_width(text, size, bold) <= width:
        return text
    while text and text_width(text + "…", size, bold) > width:
        text = text[:-1]
    return text.rstrip() + "…" if text.strip() else ""


def wrap(text: str, width: float, size: float, lines: int) -> list[str]:
    """Wrap ``text`` into at most ``lines`` lines of ``width`` (px). The last line is truncated to fit."""
    words, current = clean(text).split(), ""
    done: list[str] = []
    for index, word in enumerate(words):
        longer = f"{current} {word}".strip()
        if current and text_width(longer, size) > width:
            if len(done) == lines - 1:
                return [*done, fit(" ".join([current, *words[index:]]), width, size)]
            done.append(fit(current, width, size))
            longer = word
        current = longer
    return [*done, fit(current, width, size)] if current else done


def number(value: float) -> str:
    """Format a coordinate with at most one decimal."""
    return f"{value:.1f}".rstrip("0").rstrip(".")


def _attributes(values: dict[str, object]) -> str:
    parts = []
    for name, value in values.items():
        if value is not None:
            shown = number(value) if isinstance(value, float) else clean(value)
            parts.append(f" {name.replace('_', '-')}={quoteattr(shown)}")
    return "".join(parts)


@dataclass(slots=True)
class Canvas:
    """SVG shapes in drawing order. The shapes in ``back`` lie behind those in ``front``."""

    back: list[str] = field(default_factory=list)
    front: list[str] = field(default_factory=list)

    def rect(
        self,
        x: float,
        y: float,
        width: float,
        height: float,
        fill: str,
        *,
        tip: str = "",
        behind: bool = False,
        **style: object,
    ) -> None:
        """Draw a rectangle with the tooltip ``tip``."""
        shape = {"x": x, "y": y, "width": max(width, 0.0), "height": height, "fill": fill}
        self._put(f"<rect{_attributes({**shape, **style})}", "rect", tip, behind)

    def line(
        self, x1: float, y1: float, x2: float, y2: float, stroke: str, *, behind: bool = False, **style: object
    ) -> None:
        """Draw a straight line."""
        body = _attributes({"x1": x1, "y1": y1, "x2": x2, "y2": y2, "stroke": stroke, **style})
        self._put(f"<line{body}", "line", "", behind)

    def path(self, d: str, *, tip: str = "", behind: bool = False, **style: object) -> None:
        """Draw a path from the SVG path data ``d``."""
        self._put(f"<path{_attributes({'d': d, **style})}", "path", tip, behind)

    def text(
        self,
        x: float,
        y: float,
        text: str,
        size: float,
        *,
        bold: bool = False,
        anchor: str = "start",
        fill: str = "#111",
        **style: object,
    ) -> None:
        """Draw one line of text with its baseline at ``y``. The text is escaped here."""
        body = _attributes(
            {
                "x": x,
                "y": y,
                "font_size": size,
                "fill": fill,
                "font_weight": "bold" if bold else None,
                "text_anchor": None if anchor == "start" else anchor,
                **style,
            }
        )
        self.front.append(f"<text{body}>{escape(clean(text))}</text>")

    def _put(self, opening: str, tag: str, tip: str, behind: bool) -> None:
        shape = f"{opening}><title>{escape(clean(tip))}</title></{tag}>" if tip else f"{opening}/>"
        (self.back if behind else self.front).append(shape)

    def document(self, width: float, height: float, title: str, definitions: str) -> str:
        """Return the SVG document. It has a white background, so that it is legible on a dark page."""
        return (
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{number(width)}" height="{number(height)}" '
            f'viewBox="0 0 {number(width)} {number(height)}" font-family="{FONT}" role="img">'
            f"<title>{escape(clean(title))}</title><defs>{definitions}</defs>"
            f'<rect width="100%" height="100%" fill="#fff"/>' + "\n".join([*self.back, *self.front]) + "</svg>\n"
        )
