"""The shipped features name only invariants that exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from fenceline.judge.registry import INVARIANTS

CHECKOUT = Path(__file__).resolve().parents[2]


@pytest.mark.parametrize("feature", sorted((CHECKOUT / "features").rglob("*.feature")), ids=lambda path: path.stem)
def test_every_invariant_that_a_feature_names_exists(feature):
    named = set(re.findall(r'the invariant "([^"]+)"', feature.read_text()))
    assert named <= set(INVARIANTS)
