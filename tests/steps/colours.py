"""Helpers that assert that a step passes (``green``) or fails its assertion (``red``)."""

from __future__ import annotations

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest
from pytest_bdd.steps import step_function_context_registry

from fenceline.judge import INVARIANTS, History, check
from fenceline.model.event import NOW, RecordsRead, events_of
from fenceline.model.verdict import CheckResult
from fenceline.scenario.windows import Action, Change, Check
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


def acted(context, change: Change = Change.FAULT, seconds_ago: float = 0.0) -> None:
    """Note an action of a When step that is called "the fault"."""
    ns = context.clock.ago(seconds_ago) if seconds_ago else context.clock.now_ns()
    context.windows._actions.append(Action("the fault", ns, ns, change))


def fault_was(context, seconds_ago: float) -> None:
    """Start a new window in the past."""
    context.windows.note_check(Check(recovered=""))
    acted(context, seconds_ago=seconds_ago)


def interim(context, invariant: str) -> CheckResult:
    """Return the result of a check for the log so far."""
    return check(invariant, History(context.run.log.events(), context.cluster.topology))


def reads_again(context) -> None:
    """Make the client repeat the last read in the log whenever a step reads the records back."""
    last = events_of(RecordsRead, context.run.log.events())[-1]

    def read_back(service: str) -> None:
        context.run.log.add(replace(last, t_ns=NOW, data=last.data | {"sent_ns": context.clock.now_ns()}))

    context.cluster.append_client = SimpleNamespace(services=(last.service,), read_back=read_back)


def echo_markers(context, node, lost="no log"):
    """Make ``node`` report the marker lines that it is given, except that of the command which contains ``lost``."""

    def answer(script):
        markers = (re.search(r"fenceline-marker[\w-]+", line)[0] for line in script.splitlines() if lost not in line)
        report = {"file": "journal", "text": "\n".join(markers), "clock_s": 0, "age_s": (0, 0)}
        context.run.log.node_logs.add_lines(node, report, context.clock.now_ns())
        return 0, ""

    context.cluster.sessions[node].answer = answer


def then_steps() -> set[str]:
    """Return the names of the shipped Then steps, without the one that only waits."""
    return {
        context.step_func.__name__
        for context in step_function_context_registry.values()
        if context.type == "then" and context.step_func.__module__.startswith("fenceline.steps.")
    } - {"time_passes"}


def keep(context, reply, *arguments, **named):
    """Keep recording replies until the end of the ``with`` block."""
    return context.clock.every(0.02, lambda: reply(*arguments, **named))
