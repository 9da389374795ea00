"""The output formats of ``fenceline lint``.

Each formatter takes the diagnostics and the warnings about input that was not checked. The caller masks secrets first,
because masking the finished text could break its syntax.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Sequence
from importlib.metadata import version
from urllib.parse import quote

from fenceline.config.formats.source import Location
from fenceline.config.lint.diagnostic import RULES, SEVERITIES, Diagnostic, Rule, ranked_groups
from fenceline.core.distribution import DISTRIBUTION

_SARIF_SCHEMA = "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"


def format_text(diagnostics: Sequence[Diagnostic], _warnings: Sequence[str]) -> str:
    """Return the diagnostics in the usual ``file:line: severity: message`` form, followed by their totals.

    The most severe come first. Those of one rule form one entry, with a short line for each further occurrence.
    """
    lines = []
    for first, *others in ranked_groups(diagnostics):
        lines.append(f"{first.location}: {first.severity}: {first.message} [{first.rule}]")
        if related := first.locations[1:]:
            lines.append(f"    see also: {', '.join(related)}")
        lines += [f"    also {', '.join(other.locations)}: {other.message}" for other in others]
        lines.append(f"    reference: {first.reference}")
    return "\n".join([*lines, totals_text(diagnostics)])


def totals_text(diagnostics: Sequence[Diagnostic]) -> str:
    """Return the number of diagnostics of each severity, such as "1 error, 2 warnings, 0 notes"."""
    counts = Counter(diagnostic.severity for diagnostic in diagnostics)
    return ", ".join(f"{counts[severity]} {severity}{'s' * (counts[severity] != 1)}" for severity in SEVERITIES)


def format_json(diagnostics: Sequence[Diagnostic], warnings: Sequence[str]) -> str:
    """Return a JSON object with the lists ``diagnostics`` and ``warnings``."""
    entries = [
        {
            "rules": diagnostic.rule_ids,
            "severity": diagnostic.severity,
            "message": diagnostic.message,
            "locations": [{"file": place.file, "line": place.line} for place in map(Location.of, diagnostic.locations)],
            "reference": diagnostic.reference,
            "shown_by": diagnostic.shown_by,
        }
        for diagnostic in diagnostics
    ]
    return json.dumps({"diagnostics": entries, "warnings": list(warnings)}, indent=2)


def format_sarif(diagnostics: Sequence[Diagnostic], warnings: Sequence[str]) -> str:
    """Return a SARIF 2.1.0 log with one run.

    A SARIF result has exactly one rule, so a merged diagnostic gives one result for each of its rules.
    """
    indexes = {rule_id: index for index, rule_id in enumerate(RULES)}
    results = [
        {
            "ruleId": rule_id,
            "ruleIndex": indexes[rule_id],
            "level": max(RULES[rule_id].severity, diagnostic.severity, key=SEVERITIES.index),
            "message": _sarif_message(diagnostic.message),
            "locations": [_sarif_location(diagnostic.location)],
            "relatedLocations": [
                {"id": number, **_sarif_location(location)}
                for number, location in enumerate(diagnostic.locations[1:], 1)
            ],
        }
        for diagnostic in diagnostics
        for rule_id in diagnostic.rule_ids
    ]
    driver = {"name": "fenceline", "version": version(DISTRIBUTION), "rules": list(map(_sarif_rule, RULES.values()))}
    notifications = [{"level": "warning", "message": _sarif_message(warning)} for warning in warnings]
    run = {
        "tool": {"driver": driver},
        "invocations": [{"executionSuccessful": True, "toolExecutionNotifications": notifications}],
        "results": results,
    }
    return json.dumps({"$schema": _SARIF_SCHEMA, "version": "2.1.0", "runs": [run]}, indent=2)


def _sarif_rule(rule: Rule) -> dict[str, object]:
    return {
        "id": rule.id,
        "shortDescription": {"text": rule.summary},
        "help": {"text": f"Reference: {rule.reference}. Shown by: {rule.shown_by}."},
        "defaultConfiguration": {"level": rule.severity},
        "properties": {"tags": [rule.product]},
    }


def _sarif_message(text: str) -> dict[str, str]:
    """Escape ``text``, so that it cannot form a placeholder (SARIF 3.11.5) or an embedded link (3.11.6)."""
    return {"text": text.replace("{", "{{").replace("}", "}}").replace("](", "\\](")}


def _sarif_location(location: str) -> dict[str, object]:
    name, line = Location.of(location).file, Location.of(location).line
    uri = f"file://{quote(name)}" if name.startswith("/") else quote(name)
    region = {"region": {"startLine": line}} if line else {}
    return {"physicalLocation": {"artifactLocation": {"uri": uri}, **region}}


#: The formatter for each value of ``--format``.
FORMATTERS: dict[str, Callable[[Sequence[Diagnostic], Sequence[str]], str]] = {
    "text": format_text,
    "json": format_json,
    "sarif": format_sarif,
}
