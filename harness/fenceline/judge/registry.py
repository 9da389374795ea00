"""The registry of invariants. Each invariant is checked over the whole log of every scenario.

An invariant is a decorated function. No other code needs to name it::

    @invariant("no second coffee", order=155, safety=True, step_text="nobody had a second coffee",
               violated_when="A person had two cups of coffee within one hour.")
    def no_second_coffee(history: History) -> CheckResult: ...

Its module is found through the entry point group ``fenceline.invariants`` (see ``fenceline.core.registry``).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import wraps

from fenceline.core.registry import Registry
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm

Check = Callable[[History], CheckResult]


@dataclass(frozen=True)
class Invariant:
    """A property that the cluster must have in every run.

    Attributes:
        name: The name that results and scenarios use.
        check: The function that checks the invariant.
        order: The sort key among the check results.
        violated_when: A description of a violation, for the generated reference.
        safety: The log alone proves a violation, so the verdict is FAIL even if the harness or a fault failed too.
        step_text: The text of the Then step that asserts the invariant, if there is one.
        needs: The capabilities that a topology must offer for that step (see ``fenceline.stacks.capabilities``).
        needs_status: A violation shows only if the harness queries the cluster's status.
        needs_healing: A violation shows only after the scenario's faults have been healed.
        may_be_vacuous: The step passes if the check is N/A, because "it never happened" is what the step asks for.
        evidence: What the check must see. In a run that cannot collect it, the result is "not observable" or FAIL.
        applies_widely: It concerns nearly every cluster, so missing evidence is reported even if the check is N/A.
        needs_known_stack: It judges the decisions of the cluster software, so it is N/A for a declared one.
        harm: What a violation means, if the explanation of a run can trace it.
    """

    name: str
    check: Check
    order: float
    violated_when: str
    safety: bool = False
    step_text: str = ""
    needs: tuple[str, ...] = ()
    needs_status: bool = False
    needs_healing: bool = False
    may_be_vacuous: bool = False
    evidence: tuple[Evidence, ...] = ()
    applies_widely: bool = False
    harm: Harm | None = None
    needs_known_stack: bool = False


#: All invariants, by name.
INVARIANTS: Registry[Invariant] = Registry("invariant")


def invariant(
    name: str,
    *,
    order: float,
    violated_when: str,
    safety: bool = False,
    step_text: str = "",
    needs: tuple[str, ...] = (),
    needs_status: bool = False,
    needs_healing: bool = False,
    may_be_vacuous: bool = False,
    evidence: tuple[Evidence, ...] = (),
    applies_widely: bool = False,
    harm: Harm | None = None,
    needs_known_stack: bool = False,
) -> Callable[[Check], Check]:
    """Return a decorator that registers a check function as the invariant ``name``.

    The arguments are the attributes of ``Invariant``.

    Raises:
        TypeError: If an invariant with that name is already registered.
    """

    def register(check: Check) -> Check:
        @wraps(check)
        def if_it_applies(history: History) -> CheckResult:
            if needs_known_stack and not history.topology.stack.is_known:
                return Tally(name).result("", otherwise="Fenceline does not know how a declared stack decides")
            return check(history)

        options = safety, step_text, needs, needs_status, needs_healing, may_be_vacuous, evidence, applies_widely
        INVARIANTS.register(
            name, Invariant(name, if_it_applies, order, violated_when, *options, harm, needs_known_stack)
        )
        return check

    return register


def all_invariants() -> list[Invariant]:
    """Return all invariants in the order of the check results."""
    return sorted(INVARIANTS.values(), key=lambda entry: (entry.order, entry.name))
