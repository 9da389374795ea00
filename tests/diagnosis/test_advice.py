"""Each causes.yaml describes causes that exist."""

from __future__ import annotations

import pytest
import yaml

from fenceline.diagnosis.advice import _better
from tests.corpus import ROOT

PACKAGE = ROOT / "harness" / "fenceline"


@pytest.mark.parametrize("path", sorted(PACKAGE.rglob("causes.yaml")), ids=lambda path: path.parent.name)
def test_each_entry_names_a_cause_of_its_product(path):
    code = "".join(module.read_text() for module in path.parent.glob("*.py"))
    entries = yaml.safe_load(path.read_text())
    assert [name for name in entries if f'"{name.partition(":")[0]}' not in code] == []
    assert all(entry.keys() <= {"purpose", "try", "is_symptom"} for entry in entries.values())


@pytest.mark.parametrize(
    ("current", "wanted", "better"),
    [
        ("20s", "at most 3s", "3s"),
        ("1s", "at most 3s", None),
        (None, "at most 3s", None),
        (None, "at least 4s", "4s"),
        ("1min", "at least 4s", None),
        ("false", True, True),
        ("true", True, None),
    ],
)
def test_only_a_real_change_is_tried(current, wanted, better):
    assert _better(current, wanted) == better
