"""Helpers that assert that a step passes (``green``) or fails its assertion (``red``)."""

from __future__ import annotations

import pytest

from fenceline.judge.registry import INVARIANTS
from fenceline.steps.invariants import invariant_step

SOON = "0.2"
A, B = "the active node", "the standby"


def green(step, *arguments):
    """Run a step that must pass."""
    step(*arguments)


def red(step, *arguments, match=None):
    """Run a step that must raise ``AssertionError``, and no other exception."""
    with pytest.raises(AssertionError, match=match):
        step(*arguments)


def invariant_holds(name):
    """Return the step that asserts the named invariant."""
    return invariant_step(INVARIANTS[name])


def fault_was(context, seconds_ago: float) -> None:
    context.moments.last_fault_ns = context.clock.ago(seconds_ago)


def keep(context, reply, *arguments, **named):
    """Keep recording replies until the end of the ``with`` block."""
    return context.clock.every(0.02, lambda: reply(*arguments, **named))
