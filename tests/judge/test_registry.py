"""Tests that one decorated function is enough to check, expect and document an invariant."""

from __future__ import annotations

from pathlib import Path

import pytest

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import INVARIANTS, all_invariants, invariant
from fenceline.judge.verdict import judge
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, green
from tools.reference.invariants import page

BUILT_IN = [registered for registered in all_invariants() if registered.check.__module__.startswith("fenceline.")]


def no_second_coffee(history):
    tally = Tally("no second coffee")
    cups = history.events_of("coffee")
    for cup in cups[1:]:
        tally.add(Verdict.FAIL, cup.t_ns, f"{cup.node} had another cup at {history.at(cup.t_ns)}", cup)
    return tally.result(f"{len(cups)} cups")


@pytest.fixture
def coffee(monkeypatch):
    """Register one more safety invariant."""
    INVARIANTS.load()
    monkeypatch.setattr(INVARIANTS, "_items", dict(INVARIANTS._items))
    invariant(
        "no second coffee",
        order=15,
        safety=True,
        step_text="nobody had a second coffee",
        violated_when="somebody had two cups",
    )(no_second_coffee)


def verdict(log):
    return judge(log.events, log.topology)


def test_an_invariant_is_checked_in_its_order(coffee):
    names = [result.check for result in verdict(green()).results]
    assert names.index("no second coffee") == names.index("single mount") + 1


def test_a_safety_violation_is_fail_even_in_a_broken_run(coffee):
    log = green().add(20, "guest", A, "coffee").add(21, "guest", A, "coffee")
    assert verdict(log).verdict is Verdict.FAIL
    broken = log.add(22, "scenario", None, "broken", why="the host")
    assert verdict(broken).verdict is Verdict.FAIL
    assert verdict(broken).reason.startswith("no second coffee: rs-01 had another cup")


def test_a_violation_may_be_expected(coffee):
    log = green().add(0.6, "scenario", None, "expect", invariant="no second coffee")
    assert next(result for result in verdict(log).results if result.check == "no second coffee").verdict is Verdict.FAIL
    log.add(20, "guest", A, "coffee").add(21, "guest", A, "coffee")
    assert next(result for result in verdict(log).results if result.check == "no second coffee").verdict is Verdict.PASS


def test_a_violation_may_be_allowed(coffee):
    log = green().add(0.6, "scenario", None, "expect", invariant="no second coffee", always=False)
    assert verdict(log).verdict is Verdict.PASS
    log.add(20, "guest", A, "coffee").add(21, "guest", A, "coffee")
    assert next(result for result in verdict(log).results if result.check == "no second coffee").verdict is Verdict.PASS


def test_a_name_can_be_registered_only_once(coffee):
    with pytest.raises(TypeError, match="'single mount' is registered twice"):
        invariant("single mount", order=1, violated_when="x")(no_second_coffee)


def test_an_invariant_appears_in_the_reference(coffee):
    assert "| no second coffee (**safety**) | somebody had two cups | `nobody had a second coffee` |" in page()


def test_the_page_is_up_to_date():
    written = Path(__file__).parents[2] / "docs" / "reference" / "invariants.md"
    assert written.read_text() == page(BUILT_IN), "python -m tools.reference.invariants > docs/reference/invariants.md"


def test_each_invariant_has_a_description_and_a_unique_order():
    assert all(registered.violated_when for registered in BUILT_IN)
    assert len({registered.order for registered in BUILT_IN}) == len(BUILT_IN)
