"""CPU time that a busy host withheld from the machines. The cluster is not blamed for it, but it never gives a PASS.

A long total wait for a CPU does not prove that a machine was silent, because it may consist of many short waits. The
ticks of its guest agent show whether it ran. A machine that is silent without waiting for a CPU is hanging.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import chain, pairwise

from fenceline.core.clock import SECOND
from fenceline.impacts.common_impacts import MONITOR_TIMEOUT_S
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import IntervalSet, Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.requests import SLOW_NS
from fenceline.judge.timeline.resources import resource_keys
from fenceline.model.event import (
    AgentStart,
    Burst,
    Event,
    HostWait,
    PoweredOff,
    PoweredOn,
    ResourceAction,
    Tick,
    Uncharged,
    events_of,
)

#: A shorter delay by the host is not mentioned in the reason for a verdict.
NEGLIGIBLE_S = 0.05
#: A member may be fenced or lose its services this long after it was silent: first a membership forms, then its fence
#: device is called.
_LOOKBACK_NS = 10 * SECOND
#: keepalived gives a track script its interval, which is 1 s by default (keepalived.conf(5)).
_CHECK_TIMEOUT_S = 1.0


def host_delay_s(events: Iterable[Event], *spans: Span) -> float:
    """Return for how many seconds of ``spans`` the host kept runnable machines waiting for a CPU.

    Each sampling period counts with the longest wait of any machine, capped at the part of the period that lies within
    a span. That is an upper bound for the delay of a failover, whichever machine it was waiting for.
    """
    samples = events_of(HostWait, events)
    return sum(
        min(max(sample.waits_s.values(), default=0.0), (_period(sample) & span).seconds)
        for sample in samples
        if isinstance(sample, HostWait)
        for span in spans
    )


@dataclass(frozen=True)
class Computation:
    """``node`` computed throughout ``span``. At most ``seconds`` of it are missing from any one operation."""

    node: str
    span: Span
    seconds: float


@once_per_run
def computations(history: History) -> list[Computation]:
    """Return the stretches in which the nodes that may run services computed more than virtual time shows."""
    result = []
    for node in history.topology.service_nodes:
        samples = history.of(Uncharged, node)
        for stretch in IntervalSet(Span(each.t_ns - 2 * to_ns(each.period_s), each.t_ns + 1) for each in samples):
            # Light computing may go on for minutes, but an operation does not.
            own = [each for each in samples if each.t_ns in stretch]
            operations = (Span(last.t_ns - to_ns(MONITOR_TIMEOUT_S), last.t_ns + 1) for last in own)
            seconds = max(sum(each.seconds for each in own if each.t_ns in span) for span in operations)
            result.append(Computation(node, stretch, seconds))
    return result


def hidden_stalls(history: History, service: str, span: Span) -> list[Computation]:
    """Return when a node that ran ``service`` in ``span`` may have stalled unseen, and for how many seconds.

    While it computed, the clients' clock stood still. Only the computing beyond the time that passed can stall them.
    A stall as short as a slow reply is left out.
    """
    intervals = history.held_any(resource_keys(history.topology.services[service]))
    return [
        replace(each, seconds=seconds)
        for each in computations(history)
        if each.span.overlaps(span)
        and to_ns(seconds := each.seconds - each.span.seconds / 2) > SLOW_NS
        and any(held.node == each.node and held.span.overlaps(each.span) for held in intervals)
    ]


def uncharged_s(history: History, *spans: Span) -> float:
    """Return the most seconds that ``spans`` may lack, because machines computed without virtual time passing.

    The machines may have waited for each other, so their seconds add up.
    """
    return sum((each.seconds for each in history.of(Uncharged) if any(map(_period(each).overlaps, spans))), 0.0)


def longest_starvation_s(history: History, node: str, span: Span) -> float:
    """Return the longest continuous wait of ``node`` for a CPU within ``span``, in seconds.

    A wait is continuous over consecutive samples in which the machine waited for at least half of the period.
    """
    current_s = longest_s = 0.0
    last_ns = span.start_ns
    for sample in (sample for sample in history.of(HostWait) if sample.period_s and _period(sample).touches(span)):
        wait_s = sample.waits_s.get(node, 0.0)
        if _period(sample).start_ns - last_ns > SECOND // 2:  # samples without any wait are not recorded
            current_s = 0.0
        current_s = current_s + min(wait_s, sample.period_s) if wait_s >= sample.period_s / 2 else 0.0
        longest_s, last_ns = max(longest_s, current_s), sample.t_ns
    return longest_s


def starvation_remark(history: History, at_ns: int) -> str:
    """Return a clause for a message if the host starved a member just before ``at_ns``, or else "".

    The member must have been both starved and silent for longer than the failure detection timeout, or starved for
    most of the timeout of a monitor or a check that then failed. In virtual time, a ``Burst`` starves its machine.
    Otherwise the cluster is responsible for what happened.
    """
    timeout_s = history.topology.stack.member_timeout_s
    if history.has("host.waited"):
        for node in history.topology.cluster_nodes:
            for silence in (span for span in _silences(history, node, at_ns) if span.seconds >= timeout_s):
                starved_s = longest_starvation_s(history, node, silence)
                if starved_s > timeout_s:
                    return (
                        f"; but the host had just kept {node} from running for {starved_s:.1f} s at a time, and a "
                        f"member that is silent for {timeout_s:g} s is considered lost"
                    )
    for loss in (loss for loss in member_losses(history) if loss.seen.t_ns in Span(at_ns - _LOOKBACK_NS, at_ns + 1)):
        if history.of(Burst, loss.lost, Span(loss.seen.t_ns - to_ns(2 * timeout_s), loss.seen.t_ns)):
            return f"; but a program had just taken the only simulated CPU of {loss.lost}, which was then lost"
    # A line of the stack's log may be found only after its effect.
    recently = Span(at_ns - _LOOKBACK_NS, at_ns + SECOND)
    monitors = history.of(ResourceAction, None, recently, "monitor.failed")
    checks = (each for each in history.decisions if each.kind == "check.failed" and each.t_ns in recently)
    failures: list[tuple[Event, str, float]] = [(each, f"the check {each.check}", _CHECK_TIMEOUT_S) for each in checks]
    failures += [(each, f"the monitor of {each.resource}", MONITOR_TIMEOUT_S) for each in monitors]
    for failure, name, limit_s in failures:
        node, running = str(failure.node), Span(failure.t_ns - to_ns(limit_s), failure.t_ns)
        if (starved_s := longest_starvation_s(history, node, running)) > limit_s / 2:
            waiting = f"{node} waiting for a CPU for {starved_s:.1f} s"
            return f"; but the host had just kept {waiting}, so {name} may have timed out"
    return ""


def _period(sample: HostWait | Uncharged) -> Span:
    return Span(sample.t_ns - to_ns(sample.period_s), sample.t_ns)


def _silences(history: History, node: str, at_ns: int) -> Iterator[Span]:
    """Yield the spans between the ticks of ``node`` just before ``at_ns``, or the whole period without ticks."""
    period = Span(at_ns - _LOOKBACK_NS, at_ns)
    if not history.has("tick"):
        yield period
        return
    signs = (history.of(cls, node, period.widened(SECOND)) for cls in (PoweredOff, PoweredOn, AgentStart, Tick))
    events = sorted(chain.from_iterable(signs), key=lambda event: event.t_ns)
    for before, event in pairwise([*events, None]):
        # A node that is off or booting is silent, but it is not a member that could be lost.
        if before and not before.kind.startswith("power.") and (event is None or event.kind != "power.on"):
            yield Span(before.t_ns, event.t_ns if event else at_ns)
