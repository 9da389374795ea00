"""Every Then step has a passing and a failing test in this folder."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from pytest_bdd.steps import step_function_context_registry

from tests.steps.invariants_helpers import BROKEN

#: Then steps that only wait, and so cannot fail.
DEMANDS_NOTHING = {"time_passes"}


def then_steps() -> set[str]:
    return {
        context.step_func.__name__
        for context in step_function_context_registry.values()
        if context.type == "then" and context.step_func.__module__.startswith("fenceline.steps.")
    } - DEMANDS_NOTHING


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
