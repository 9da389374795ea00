"""Every Then step has a passing and a failing test in this folder."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.steps.colours import then_steps
from tests.steps.invariants_helpers import BROKEN


@pytest.mark.parametrize("colour", ["green", "red"])
def test_every_then_step_has_its_tests(colour):
    """A Then step without a ``red(module.step, ...)`` test might be unable to fail."""
    text = "".join(path.read_text() for path in Path(__file__).parent.glob("test_*.py"))
    covered = {
        *re.findall(rf"\b{colour}\(\s*\w+\.(\w+)", text),
        *re.findall(r"\b(?:Case|takeover)\(\s*\w+\.(\w+)", text),  # test_properties.py runs these in both colours
        *BROKEN,
        *re.findall(rf'\b{colour}\(\s*invariant_holds\("([^"]+)"\)', text),
    }
    names = then_steps()
    assert len(names) >= 20
    assert names - covered == set()
