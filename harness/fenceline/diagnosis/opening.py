"""The first sentences of an account: the harm, its cause, and the settings to look at."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import chain

from fenceline.core.clock import SECOND
from fenceline.diagnosis.advice import advice_for
from fenceline.diagnosis.base import Cause, Diagnosis, listed
from fenceline.diagnosis.connections import blamed_disruptions, connection_causes
from fenceline.diagnosis.failure import TIMED_HARMS, Failure, cited
from fenceline.diagnosis.observed_causes import REQUESTS_FAILED, ObservedCauses
from fenceline.diagnosis.other_clients import OtherClients
from fenceline.diagnosis.result_text import lead_text, violations
from fenceline.judge.timeline.history import first, first_ns
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Address, ArpSent, FaultHealed, Step
from fenceline.model.storage import storage_kinds_in
from fenceline.model.verdict import Harm, Judgement, Verdict

#: The least shares of an outage for a wait that is named, and for all ordinary waits that are named.
_MIN_SHARE, _MIN_EXPLAINED = 0.15, 0.4
#: More waits do not fit into a sentence.
_MAX_NAMED = 3
#: A shorter obstacle is just a state that the cluster passes through.
_MIN_OBSTACLE_S = 0.5
#: The log lines in an opening that names no cause.
_MAX_QUOTED = 2
_NOT_SHOWN = "The run does not show the cause"


def opening(failure: Failure) -> tuple[str, ...]:
    """Return sentences on the harm, on its cause or that the run does not show it, and on the settings."""
    run = failure.run
    return lead_text(run.judgement, run.history.has("reply")).rstrip(".") + ".", *diagnose(failure)[1]


def diagnose(failure: Failure) -> tuple[Cause | None, tuple[str, ...]]:
    """Return the cause of ``failure`` if the run shows it, and the sentences that explain it."""
    judgement = failure.run.judgement
    is_violated = bool(violations(judgement))
    try:
        cause = first(_causes(failure)) if failure.service else None
    except (ValueError, TypeError, LookupError, OverflowError) as error:  # the guests' logs may hold anything
        return None, (f"The search for the cause failed: {error!r}.",)
    if cause is None:
        return None, (f"{_NOT_SHOWN}{_longest_phase(failure)}.", *_differences(failure)) if is_violated else ()
    label = ("Cause" if failure.harm else "Possible cause") if is_violated else "Longest wait"
    if is_violated and not cause.settings:  # such a cause may be only a symptom
        return cause, (f"{label}: {cause.text}.", *_differences(failure, cause))
    if not cause.settings or not (is_violated or is_near_budget(judgement)):
        return cause, (f"{label}: {cause.text}.",)
    purpose = advice_for(cause, diagnoses_of(failure)).purpose
    return cause, (f"{label}: {cause.text}.", f"Look at {cause.settings}. {purpose}".strip())


def is_near_budget(judgement: Judgement) -> bool:
    """Return whether the run is undecided only about its failover budget, so that the longest wait is of interest."""
    deciding = judgement.deciding_result
    return judgement.verdict is Verdict.UNKNOWN and deciding is not None and deciding.check == "failover budget"


def diagnoses_of(failure: Failure) -> list[Diagnosis]:
    """Return the diagnoses of the storage, of the stack, and of Fenceline's own observations."""
    topology = failure.history.topology
    storage = [found for kind in storage_kinds_in(topology) if (found := kind.diagnosis(failure))]
    return [*storage, topology.stack.diagnosis(failure) or Diagnosis(failure), ObservedCauses(failure)]


def _causes(failure: Failure) -> Iterator[Cause]:
    if (blamed := blamed_disruptions(failure)) is not None:
        yield from connection_causes(failure, blamed)
        return
    *storage, stack, _ = diagnoses = diagnoses_of(failure)
    if failure.awaited and failure.harm in TIMED_HARMS:
        # Fenceline's own observations explain failed requests, and there may have been none.
        yield from _longest_wait(failure, [stack] if failure.harm is Harm.NO_FENCING else [*storage, stack])
    match failure.harm:
        case Harm.DOWNTIME:
            if _has_stayed(failure):
                yield from stack.why_not_moved()
            elif failure.incident:
                yield from _longest_wait(failure, [OtherClients(failure), *diagnoses])
        case Harm.NO_FENCING:
            yield from _longest_wait(failure, [stack])
        case Harm.PLACEMENT:
            yield from stack.why_not_moved()
        case Harm.NO_QUORUM:
            yield from stack.why_ran_without_quorum()
        case Harm.INTERRUPTION:
            yield from chain.from_iterable(diagnosis.why_interrupted() for diagnosis in diagnoses)
        case Harm.TWO_OWNERS:
            yield from chain.from_iterable(diagnosis.why_two_owners() for diagnosis in diagnoses)
        case Harm.DATA_LOSS:
            yield from chain.from_iterable(diagnosis.why_data_lost() for diagnosis in diagnoses)
        case Harm.NO_RECOVERY:
            yield from chain.from_iterable(diagnosis.why_not_recovered() for diagnosis in diagnoses)
        case Harm.UNANNOUNCED:
            yield from _unannounced(failure, stack)
        case None if failure.problem.kind == "failed":
            # A user's step may check anything, such as data that no client of Fenceline wrote.
            yield from chain.from_iterable(diagnosis.why_data_lost() for diagnosis in storage)


def _has_stayed(failure: Failure) -> bool:
    """Return whether a step waited in vain for a move, while the service answered on one node."""
    incident = failure.incident
    if incident is None:
        return True
    begins = [step for step in failure.history.of(Step) if step.status == "begin"]
    step_ns = max((step.t_ns for step in begins if step.t_ns <= failure.problem.start_ns), default=0)
    answered_ns = failure.problem.start_ns - max(failure.end_ns, step_ns)
    is_brief = incident.seconds * SECOND < answered_ns
    is_earlier = any(failure.end_ns < healed.t_ns <= step_ns for healed in failure.history.of(FaultHealed))
    return is_brief and (is_earlier or failure.owner_at(failure.problem.start_ns) == failure.old_owner)


def _longest_wait(failure: Failure, diagnoses: list[Diagnosis]) -> Iterator[Cause]:
    """Divide the downtime among the waits, and yield the obstacle that remained, or else what took longest."""
    unexplained, total_s = failure.downtime, failure.down_s(failure.downtime)
    seconds: dict[Cause, float] = defaultdict(float)
    obstacles, triggers, last_ns = set(), [], failure.end_ns - SECOND // 10
    is_over = failure.incident.end_ns == failure.end_ns if failure.incident else failure.awaited is not None
    for wait in chain.from_iterable(diagnosis.waits() for diagnosis in diagnoses):
        share = unexplained & [wait.span]
        if wait.is_obstacle and share.holds_at(last_ns) and not is_over:
            yield wait.cause
            return
        unexplained -= share
        seconds[wait.cause] += failure.down_s(share)
        obstacles |= {wait.cause} if wait.is_obstacle else set()
        triggers += [wait.cause] * wait.is_trigger
    if _returned_with_its_node(failure):
        yield from sorted(
            (cause for cause in seconds if cause in obstacles and seconds[cause] > _MIN_OBSTACLE_S),
            key=lambda cause: -seconds[cause],
        )
    large = [cause for cause in seconds if seconds[cause] > max(_MIN_SHARE * total_s, failure.down_s(unexplained))]
    large = sorted(large, key=lambda cause: -seconds[cause] * (2 if cause in obstacles else 1))[:_MAX_NAMED]
    named = [cause for cause in large if 2 * seconds[cause] > seconds[large[0]]]
    rest = first(cause for cause in large if cause.name == REQUESTS_FAILED)
    if rest and not is_over and obstacles.isdisjoint(large):
        # The settings of the ordinary waits before it would not have ended the outage.
        yield Cause(rest.name, f"for {seconds[rest]:.1f} s, {rest.text}")
    if sum(seconds[cause] for cause in named) > _MIN_EXPLAINED * total_s or obstacles.intersection(named):
        chain_of_causes = [*(cause for cause in triggers[:1] if cause not in named and seconds[cause]), *named]
        text = "; and ".join(f"for {seconds[cause]:.1f} s, {cause.text}" for cause in chain_of_causes)
        yield Cause(named[0].name, text, listed(*(cause.settings for cause in chain_of_causes)))


def _returned_with_its_node(failure: Failure) -> bool:
    """Return whether no other node took over, so that the outage lasted until the owner had booted again."""
    owner = failure.old_owner
    return bool(owner and failure.owner_at(failure.end_ns) == owner and failure.history.boots(owner, failure.outage))


def _unannounced(failure: Failure, stack: Diagnosis) -> Iterator[Cause]:
    node, span = failure.owner_at(stack.aftermath.end_ns), stack.aftermath
    sent = [event for event in failure.history.of(ArpSent) if event.node == node and event.t_ns in span]
    taken_ns = first_ns(event for event in failure.history.of(Address, node, span) if event.present)
    networks = failure.history.topology.networks_with("service")
    if node and any(failure.history.cable_cuts(node, network).holds_at(taken_ns) for network in networks):
        text = f"{node} took the address while its cable was cut, so neighbours kept the old owner's MAC address"
        yield Cause("announced-without-link", text, stack.announcement_settings())
    elif node != failure.old_owner and failure.history.has("wire.watch"):
        fate = "its announcements did not reach the router" if sent else "did not announce it"
        text = f"{node} took the address, but {fate}, so neighbours kept the old owner's MAC address"
        yield Cause(
            "unannounced",
            text + ("" if sent else failure.complaint(span, node, ["arp"])),
            stack.announcement_settings(),
        )


def _differences(failure: Failure, cause: Cause | None = None) -> Iterator[str]:
    """Yield a sentence with lines that the nodes on the service's path had not logged while it was healthy.

    These are complaints since the harm began that ``cause`` does not quote. If it explains nothing, earlier ones count
    too, and without any, whatever the cluster software has said.
    """
    history, span = failure.history, failure.span
    path = {failure.old_owner, failure.owner_at(span.end_ns), *failure.problem.nodes} - {None}
    # If the service is down and has not moved, the reason may lie with any node that could have taken it.
    is_stuck = failure.incident is not None and failure.owner_at(span.end_ns) == failure.old_owner
    others = set(history.topology.service_nodes) - path if path and not is_stuck else set()
    is_unexplained = cause is None or cause.name == REQUESTS_FAILED
    during = span if is_unexplained else Span(failure.start_ns, span.end_ns)
    complaints = failure.new_lines.ranked(during, terms=failure.service_terms if failure.service else ())
    remarks = failure.new_lines.of_programs(span, history.topology.stack.member_units(history.topology))
    lines = [line for line in complaints if line.node not in others]
    if not lines and is_unexplained:
        lines = [line for line in reversed(remarks) if line.node not in others]
    unquoted = [line for line in lines if not (cause and cited(line) in cause.text)]
    if quoted := sorted(unquoted[:_MAX_QUOTED], key=lambda line: line.t_ns):
        yield f"New since the cluster was healthy: {''.join(map(cited, quoted)).removeprefix('; ')}."


def _longest_phase(failure: Failure) -> str:
    if failure.incident is None or not failure.incident.phases or _has_stayed(failure):
        return ""
    phase = max(failure.incident.phases, key=lambda phase: phase.seconds)
    return f'; the longest phase of the outage was "{phase.name}", with {phase.seconds:.1f} s'
