"""Predicates about what no observer reports, so that a step has to sample it: health, commands, a user's condition."""

from __future__ import annotations

from collections.abc import Sequence

from fenceline.core.clock import SECOND
from fenceline.judge.expectations.predicates import Mode, Observation, Watch, predicate
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Expectation, HealthCheck, Sample
from fenceline.model.verdict import Harm

#: For this long a node may fail to answer a query, as during the election of a DC.
_SILENCE_NS = 5 * SECOND


@predicate("sampled state", Mode.EVENTUALLY, Watch.REST)
def sampled_state(history: History, window: Expectation, what: str) -> Observation:
    """The step's samples become good, and stay so."""
    return _lasting(window, what, [sample for sample in history.of(Sample) if sample.expectation == window.id])


@predicate("sampled recovery", Mode.EVENTUALLY, Watch.REST, ends_phase=True)
def sampled_recovery(history: History, window: Expectation, what: str, service: str | None = None) -> Observation:
    """Like "sampled state", for samples that show that `service` runs, or else that the cluster has recovered."""
    return sampled_state(history, window, what)


@predicate("sampled stop", Mode.EVENTUALLY, Watch.REST)
def sampled_stop(history: History, window: Expectation, what: str, service: str) -> Observation:
    """Like "sampled state", for samples that show that `service` runs nowhere."""
    return sampled_state(history, window, what)


@predicate("sampled condition", Mode.EVENTUALLY)
def sampled_condition(history: History, window: Expectation, what: str) -> Observation:
    """One of the step's samples is good."""
    samples = [sample for sample in history.of(Sample) if sample.expectation == window.id]
    count = first(number for number, sample in enumerate(samples, 1) if not sample.problem)
    return _lasting(window, what, samples[:count])


@predicate("recovered", Mode.EVENTUALLY, Watch.EFFECTS, Harm.NO_RECOVERY, ends_phase=True)
def recovered(history: History, window: Expectation, service: str) -> Observation:
    """All members are online, and all services run and answer. ``service`` is that of the scenario."""
    checks = history.of(HealthCheck, during=Span(window.begun_ns, window.t_ns))
    samples = [Sample(t_ns=each.t_ns, asked_ns=each.asked_ns, problem="; ".join(each.problems)) for each in checks]
    return _lasting(window, "the cluster healthy", samples)


def _lasting(window: Expectation, what: str, samples: Sequence[Sample]) -> Observation:
    """Return when the last series of good samples began. A brief failure to ask a node does not interrupt it."""
    if not samples or samples[-1].problem:
        problem = samples[-1].problem if samples else "it was not sampled"
        is_unknown = not samples or (samples[-1].is_error and window.seconds is None)
        return Observation(what, detail=problem, doubt=problem if is_unknown else "")
    answers = [sample for sample in samples if not sample.is_error]
    answered = [
        sample
        for sample in samples
        if not sample.is_error or not any(0 <= each.t_ns - sample.t_ns <= _SILENCE_NS for each in answers)
    ]
    last_bad = max((number for number, sample in enumerate(answered) if sample.problem), default=-1)
    good = answered[last_bad + 1]
    if good.is_exact:
        return Observation(what, good.t_ns)
    bad = first(sample for sample in reversed(samples) if sample.problem and sample.t_ns <= good.t_ns)
    detail = f"before that: {bad.problem}" if bad else "it was first looked at then, so move this step up"
    return Observation(what, good.t_ns, detail, error_ns=good.t_ns - (bad.asked_ns if bad else window.since_ns))
