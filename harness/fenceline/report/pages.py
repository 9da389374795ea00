"""Renders the Jinja templates in ``templates/``, which escape all text from logs.

A full page extends ``page.html.j2``: it is self-contained, and readable on a narrow screen and in print. Single tables
can be embedded in other reports, such as Allure's.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from fenceline.diagnosis.result_text import headline, outage_text, violations
from fenceline.model.verdict import Judgement, Outage, Phase, Verdict
from fenceline.report.drawing import palette
from fenceline.report.tables import (
    connection_texts,
    detail_text,
    endpoint_texts,
    exemption_rows,
    gap_text,
    routed_texts,
    shown_seconds,
    site_texts,
    workload_lines,
)

_TEMPLATES = Path(__file__).with_name("templates")


def render(template: str, **values: Any) -> str:
    """Render ``template``, a file in ``templates/``. All ``values`` are escaped unless the template marks them safe.

    Raises:
        jinja2.UndefinedError: If the template uses a value that is not given.
    """
    return _ENVIRONMENT.get_template(template).render(values)


def template_file(name: str) -> str:
    """Return the text of a script or style sheet in ``templates/``."""
    return (_TEMPLATES / name).read_text(encoding="utf-8")


def results_html(judgement: Judgement) -> str:
    """Return a styled HTML table with the verdict and the result of each check."""
    return _table("results", judgement)


def phases_html(judgement: Judgement) -> str:
    """Return a styled HTML table for each incident, with its phases, their error bounds and their sum."""
    return _table("phases", judgement)


def _table(name: str, judgement: Judgement) -> str:
    macro: Callable[..., str] = getattr(_ENVIRONMENT.get_template("tables.html.j2").module, name)
    return render("style.html.j2") + str(macro(judgement))


def _row_class(verdict: Verdict) -> str:
    if verdict in (Verdict.PASS, Verdict.NOT_APPLICABLE):
        return "good" if verdict is Verdict.PASS else "skipped"
    return "bad" if verdict in (Verdict.FAIL, Verdict.BROKEN) else "open"


def _verdict_style(verdict: str) -> str:
    fill, colour = palette.VERDICTS[Verdict(verdict)]
    return f"background: {fill}; color: {colour}"


def _differences() -> list[tuple[str, list[str]]]:
    """Return (heading, entries) for each section of the documentation's page on how a node differs from a real one."""
    page = (Path(__file__).parents[1] / "docs/reference/differences.md").read_text()
    page = re.sub(r"\[([^]]*)]\([^)]*\)", r"\1", page)
    page = page.replace("\n  ", " ")
    sections = (section.replace("`", "").splitlines() for section in page.split("\n## ")[1:])
    return [(heading, [line.removeprefix("- ") for line in lines if line]) for heading, *lines in sections]


def _shown_phases(outage: Outage) -> list[tuple[Phase, float]]:
    return list(zip(outage.phases, shown_seconds(outage), strict=True))


_ENVIRONMENT = Environment(
    loader=FileSystemLoader(_TEMPLATES),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
    keep_trailing_newline=True,
)
_ENVIRONMENT.globals["differences"] = _differences
_ENVIRONMENT.filters |= {
    "outage_text": outage_text,
    "exemption_rows": exemption_rows,
    "detail_text": detail_text,
    "gap_text": gap_text,
    "violations": violations,
    "headline": headline,
    "connection_texts": connection_texts,
    "endpoint_texts": endpoint_texts,
    "workload_lines": workload_lines,
    "routed_texts": routed_texts,
    "site_texts": site_texts,
    "row_class": _row_class,
    "shown_phases": _shown_phases,
    "verdict_style": _verdict_style,
}
