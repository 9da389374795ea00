"""How the tests of the sentences say what a step must do: pass (green), or say that a promise was broken (red)."""

from __future__ import annotations

import pytest

from fenceline.judge.registry import INVARIANTS
from fenceline.steps.invariants import invariant_step

SOON = "0.2"
A, B = "the active node", "the standby"


def green(step, *arguments):
    """The step passes."""
    step(*arguments)


def red(step, *arguments, match=None):
    """The step says that a promise was broken: an AssertionError, and no other kind."""
    with pytest.raises(AssertionError, match=match):
        step(*arguments)


def promise(name):
    """The step that says that the promise ``name`` was kept."""
    return invariant_step(INVARIANTS[name])


def fault_was(stage, seconds_ago: float) -> None:
    stage.moments.last_fault_ns = stage.clock.ago(seconds_ago)


def keep(stage, reply, *arguments, **named):
    """Goes on replying until the end of the block."""
    return stage.clock.every(0.02, lambda: reply(*arguments, **named))
