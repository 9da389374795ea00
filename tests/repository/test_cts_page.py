"""Every scenario that docs/reference/cts-lab.md names exists in the feature file that it names."""

import html
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SCENARIO_REFERENCE = re.compile(r"`([a-z_]+/[a-z_]+\.feature)`: ([^|(]+?)(?= \||  ?\(|$)", re.MULTILINE)
PAGE = html.unescape((ROOT / "docs" / "reference" / "cts-lab.md").read_text())


def missing_scenarios(page: str) -> list[str]:
    """Return the scenarios that ``page`` names and that do not exist."""
    missing = []
    for path, scenario in SCENARIO_REFERENCE.findall(page):
        feature = ROOT / "features" / path
        text = feature.read_text() if feature.exists() else ""
        if scenario not in re.findall(r"^\s*Scenario(?: Outline)?: (.+?)\s*$", text, re.MULTILINE):
            missing.append(f"{path}: {scenario}")
    return missing


def test_every_scenario_on_the_page_exists():
    assert missing_scenarios(PAGE) == []


def test_every_row_names_a_scenario():
    rows = [line for line in PAGE.splitlines() if line.startswith("| ") and not line.startswith("| cts-lab")]
    assert len(rows) >= 24
    assert [row for row in rows if not SCENARIO_REFERENCE.search(row)] == []


@pytest.mark.parametrize(
    "row",
    [
        "| Flip | `admin/software.feature`: Flop | |",
        "| Flip | `admin/nothing.feature`: Flip | |",
        "| Disks | `admin/software.feature`: Flip (the audit) |",
    ],
)
def test_a_missing_scenario_is_reported(row):
    assert len(missing_scenarios(row)) == 1
