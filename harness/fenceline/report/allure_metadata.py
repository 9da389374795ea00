"""The files that describe a whole Allure report: its categories, its environment and the CI job that made it."""

from __future__ import annotations

import json
import re
import xml.etree.ElementTree as ET
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from fenceline.core.paths import replace_file
from fenceline.core.terminal import printable
from fenceline.judge.registry import all_invariants
from fenceline.model.verdict import Verdict

#: For each CI service: the variable that identifies it, Allure's name for it, and the templates of the build's number
#: and address.
_SERVICES = (
    (
        "GITHUB_ACTIONS",
        "github",
        "{GITHUB_RUN_NUMBER}",
        "{GITHUB_SERVER_URL}/{GITHUB_REPOSITORY}/actions/runs/{GITHUB_RUN_ID}",
    ),
    ("GITLAB_CI", "gitlab", "{CI_PIPELINE_IID}", "{CI_JOB_URL}"),
    ("JENKINS_URL", "jenkins", "{BUILD_NUMBER}", "{BUILD_URL}"),
)
#: The name of a percentile gate as a check.
GATE_CHECK = "percentile gate"
#: The end of the message of a scenario that fails only because of a regression.
SLOWER_TAG = "[category SLOWER]"
ENVIRONMENT_FILE = "environment.properties"
#: The first entry of the environment. In Allure 2, the value from environment.xml replaces the one from that file.
_DOWNTIME_KEY = "downtime"
#: Allure 2 escapes markup and collapses newlines. A browser lets ideographic spaces fill the rest of the line.
_LINE_BREAK = "\u3000" * 80 + " "


def with_category(message: str, verdict: Verdict, check: str = "") -> str:
    """Return a status ``message`` that ends with the tag of its category. ``check`` is the one that failed.

    Allure 2 can choose a category only by a regular expression. It matches this tag, so that wording does not matter.
    """
    return message if verdict is Verdict.PASS else f"{message}\n{_tag(verdict, check)}"


def _tag(verdict: Verdict, check: str = "") -> str:
    return f"[category {verdict}: {check}]" if verdict is Verdict.FAIL else f"[category {verdict}]"


def categories() -> list[dict[str, Any]]:
    """Return a category for each invariant and each verdict but PASS. They match the tag of ``with_category``."""
    tags = {
        **{f"FAIL: {invariant.name}": _tag(Verdict.FAIL, invariant.name) for invariant in all_invariants()},
        "FAIL: a step of the scenario": _tag(Verdict.FAIL, "steps"),
        "FAIL: failover too slow over repeated runs": _tag(Verdict.FAIL, GATE_CHECK),
        "UNKNOWN: the evidence does not decide": _tag(Verdict.UNKNOWN),
        "INVALID: a precondition did not hold, or a fault had no effect": _tag(Verdict.INVALID),
        "BROKEN: the harness or its host failed": _tag(Verdict.BROKEN),
        "SLOWER: the downtime has grown since earlier builds": SLOWER_TAG,
    }
    # Allure 2 matches the whole message with Java's regular expressions, and Allure 3 searches with JavaScript's.
    return [
        {"name": name, "messageRegex": r"^[\s\S]*" + re.sub(r"[^\w :]", r"\\\g<0>", tag) + "$"}
        for name, tag in tags.items()
    ]


def executor(variables: Mapping[str, str]) -> dict[str, Any]:
    """Return Allure's description of the CI job with these environment ``variables``, or of a local run."""
    for marker, kind, number, url in _SERVICES:
        if marker in variables:
            values = {name: variables.get(name, "") for name in re.findall(r"{(\w+)}", number + url)}
            number = number.format(**values)
            order = {"buildOrder": int(number)} if number.isdecimal() else {}
            return {
                "name": kind,
                "type": kind,
                "buildName": f"build {number}",
                "buildUrl": url.format(**values),
                **order,
            }
    return {"name": "local", "buildName": "local run"}


def write_metadata(results: Path, environment: Mapping[str, object], variables: Mapping[str, str]) -> None:
    """Write the three files into the folder ``results``. ``variables`` is the process's environment.

    Raises:
        OSError: If they cannot be written.
    """
    environment = {_DOWNTIME_KEY: "is shown as the duration of each test", **environment}
    lines = (f"{_property(name)}={_property(value)}\n" for name, value in environment.items() if value is not None)
    replace_file(results / ENVIRONMENT_FILE, "".join(lines))
    replace_file(results / "categories.json", json.dumps(categories(), indent=1))
    replace_file(results / "executor.json", json.dumps(executor(variables), indent=1))


def write_downtimes(results: Path, scenarios: Sequence[tuple[str, str]]) -> None:
    """List (title, figures) of the ``scenarios`` on the first page of Allure 2, which shows no names of results.

    Its widgets end after five or ten rows, so the whole list is one entry of the environment. Allure 3 does not need
    it, and ignores the file because its root element is not <environment>.

    Raises:
        OSError: If the file cannot be written.
    """
    root = ET.Element("downtimes")
    if scenarios:
        entry = ET.SubElement(root, "parameter")
        ET.SubElement(entry, "key").text = _DOWNTIME_KEY
        paragraphs = (f"{printable(title)}{_LINE_BREAK}{figures}" for title, figures in scenarios)
        ET.SubElement(entry, "value").text = f"{_LINE_BREAK}\N{NO-BREAK SPACE}{_LINE_BREAK}".join(paragraphs)
    replace_file(results / "environment.xml", ET.tostring(root, encoding="utf-8"))


def _property(value: object) -> str:
    """Return ``value`` for a Java properties file, in which few characters are safe."""
    return re.sub(r"[^\w .,:+~()/-]", "?", str(value), flags=re.ASCII)
