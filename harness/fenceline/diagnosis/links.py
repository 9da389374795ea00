"""The links of a causal account. Each is one sentence about something that was observed or logged."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum

from fenceline.core.clock import SECOND
from fenceline.diagnosis.merged_log import filled
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.node_states import OFF
from fenceline.judge.timeline.resource_actions import resource_names
from fenceline.judge.timeline.resources import addresses, exclusive_mounts
from fenceline.model.event import (
    Decision,
    DeviceReply,
    DrbdConnection,
    DrbdDisk,
    DrbdHandler,
    DrbdRole,
    Event,
    PoweredOff,
    PoweredOn,
    View,
    is_baseline,
    is_fencing,
)

FAULT, DETECTION, DECISION, ACTION, VIOLATION = "fault", "detection", "decision", "action", "violation"
#: The stage of a log line that no event is based on.
LOG = "log"
#: An operation or a fencing that takes this many seconds is named.
SLOW_S = 1.0


class Weight(IntEnum):
    """How much a link contributes to an account. The lightest are left out of an account that is too long."""

    BACKGROUND = 0
    NORMAL = 1
    ESSENTIAL = 2
    ABNORMAL = 3  # not part of an ordinary failover, and so a possible cause


@dataclass(frozen=True, slots=True)
class Link:
    """One sentence. ``log_line`` is the line behind it, as "NODE PROGRAM: MESSAGE", or "" if Fenceline observed it."""

    t_ns: int
    stage: str
    text: str
    log_line: str = ""
    weight: Weight = Weight.NORMAL


#: {kind of decision: (stage, weight, sentence)}
_SENTENCES = {
    "dc.elected": (DECISION, Weight.BACKGROUND, "{node} became the DC"),
    "placement.refused": (DECISION, Weight.ABNORMAL, "The scheduler does not run {resource} {why}"),
    "fencing.decided": (DECISION, Weight.NORMAL, "{node} decided to fence {target}: {why}"),
    "fencing.withheld": (DECISION, Weight.ABNORMAL, "{node} found {target} unclean, and did not fence it: {why}"),
    "fencing.delayed": (DECISION, Weight.NORMAL, "{node} delayed the fencing of {target} by {delay} s"),
    "vrrp.timeout": (DETECTION, Weight.ESSENTIAL, "{node} received no more advertisements for {instance}"),
    "vrrp.state": (DECISION, Weight.NORMAL, "{node} entered the state {state} for {instance}"),
    "vrrp.preempted": (DECISION, Weight.ESSENTIAL, "{node} gave {instance} up to {peer}, which has a higher priority"),
    "vrrp.priority": (DECISION, Weight.ESSENTIAL, "{node} changed its priority for {instance} to {priority}"),
    "check.failed": (DETECTION, Weight.ABNORMAL, "The check {check} failed on {node}"),
}


def links_during(run: RunRecord, span: Span) -> list[Link]:
    """Return a link for everything that the cluster detected, decided and did during ``span``, in no order."""
    decisions = [event for event in run.decisions if event.t_ns in span]
    events = [event for event in run.history.events if event.t_ns in span and not is_baseline(event)]
    return [
        *_membership(run, span, decisions),
        *(_logged(event, *_SENTENCES[event.kind]) for event in decisions if event.kind in _SENTENCES),
        # A change may have its effect much later.
        *(
            _logged(event, DECISION, Weight.ABNORMAL, "The configuration was changed: {change}")
            for event in run.decisions
            if event.kind == "config.changed" and run.history.ready_ns <= event.t_ns <= span.end_ns
        ),
        *(Link(event.t_ns, ACTION, f"{event.node} booted") for event in events if isinstance(event, PoweredOn)),
        *_transitions(run, decisions),
        *_operations(run, span, decisions),
        *_fencings(run, span, decisions, events),
        *_replicas(events),
        *_acquisitions(run, span, decisions),
    ]


def timed_decisions(run: RunRecord, subject: str) -> Iterator[tuple[Span, Decision]]:
    """Yield the span and the last event of each "operation", "transition" or "fencing".

    If the log has no end, the last event is the beginning. The span then lasts until the node began the next of the
    same kind for the same resource or target, until it went off, or to the end of the log.
    """
    ends = [event for event in run.decisions if event.kind == f"{subject}.end"]
    spans = [Span(end.t_ns - round((end.seconds or 0) * SECOND), end.t_ns) for end in ends]
    yield from zip(spans, ends, strict=True)

    def key(event: Decision) -> tuple[object, ...]:
        return event.node, event.resource, event.target

    ended: dict[tuple[object, ...], list[int]] = defaultdict(list)
    for span, end in zip(spans, ends, strict=True):
        ended[key(end)].append(span.start_ns)
    next_ns: dict[tuple[object, ...], int] = {}
    for begin in (event for event in reversed(run.decisions) if event.kind == f"{subject}.begin"):
        if not any(abs(start_ns - begin.t_ns) <= SECOND // 1000 for start_ns in ended[key(begin)]):
            stops = (off.span.start_ns for off in run.history.off(str(begin.node)) if off.span.start_ns >= begin.t_ns)
            end_ns = min([next_ns.get(key(begin), run.history.log_end_ns), *stops])
            yield Span(begin.t_ns, max(end_ns, begin.t_ns)), begin
        next_ns[key(begin)] = begin.t_ns


def _logged(event: Event, stage: str, weight: Weight, sentence: str) -> Link:
    return Link(event.t_ns, stage, filled(sentence, event), _line_of(event), weight)


def _line_of(event: Event | None) -> str:
    return filled("{node} {program}: {line}", event) if event else ""


def _membership(run: RunRecord, span: Span, decisions: list[Decision]) -> Iterator[Link]:
    logged = [event for event in decisions if event.kind == "member.lost"]
    yield from (_logged(event, DETECTION, Weight.ESSENTIAL, "{node} lost {member}") for event in logged)
    named = {(event.node, event.member) for event in logged}
    for loss in member_losses(run.history):
        if loss.seen.t_ns in span and (loss.survivor, loss.lost) not in named:
            yield Link(loss.seen.t_ns, DETECTION, f"{loss.survivor} lost {loss.lost}", weight=Weight.ESSENTIAL)
    if run.history.topology.stack.moves_addresses_only:
        return
    for held in run.history.quorate():
        if held.span.end_ns in span and isinstance(held.end.event, View):
            yield Link(held.span.end_ns, DETECTION, f"{held.node} lost quorum")


def _transitions(run: RunRecord, decisions: list[Decision]) -> Iterator[Link]:
    """Yield what each transition planned for the services. Fence devices and other helpers are left out."""
    topology = run.history.topology
    names = resource_names(topology, topology.services)
    planned: dict[str | None, list[Decision]] = defaultdict(list)
    last_plans: dict[str | None, str] = {}
    empty = None
    for event in decisions:
        if event.kind == "transition.action":
            planned[event.node].append(event)
        elif event.kind == "transition.begin":
            actions = [
                action
                for action in planned.pop(event.node, [])
                if None in names or action.subject.partition(":")[0] in names
            ]
            plan = _plan_text(actions)
            if not actions:
                empty = event
            elif plan != last_plans.get(event.node):  # a plan that cannot be carried out is made again and again
                last_plans[event.node] = plan
                text = filled("Transition {id} on {node} planned to ", event) + plan
                yield Link(event.t_ns, DECISION, text, _line_of(actions[0]))
    if empty is not None and not last_plans:
        yield _logged(empty, DECISION, Weight.NORMAL, "Transition {id} on {node} planned nothing for the service")


def _plan_text(actions: list[Decision]) -> str:
    subjects: dict[tuple[str, str], list[str]] = defaultdict(list)
    for action in actions:
        detail = action.detail.replace("( ", "(").replace(" )", ")")
        subjects[action.action.lower(), detail].append(action.subject)
    return "; ".join(f"{verb} {', '.join(names)} {detail}".strip() for (verb, detail), names in subjects.items())


def _operations(run: RunRecord, span: Span, decisions: list[Decision]) -> Iterator[Link]:
    """Yield the operations that failed, were slow, or did not end."""
    reports_ends = any(event.kind == "transition.begin" for event in run.decisions)  # Heartbeat logs only some
    for during, event in timed_decisions(run, "operation"):
        name = filled("The {action} of {resource} on ", event) + str(event.on or event.node)
        if not during.touches(span):
            continue
        if event.kind == "operation.begin":
            if reports_ends and during.seconds >= SLOW_S and event.action != "monitor":
                text = f"{name} had not ended after {during.seconds:.1f} s"
                yield Link(during.start_ns, ACTION, text, _line_of(event), Weight.ABNORMAL)
        elif not event.has_succeeded and event.t_ns in span:
            stage = DETECTION if event.action in ("monitor", "probe") else ACTION
            yield Link(event.t_ns, stage, name + filled(" failed: {result}", event), _line_of(event), Weight.ABNORMAL)
        elif during.seconds >= SLOW_S and during.start_ns in span:
            yield Link(during.start_ns, ACTION, f"{name} took {during.seconds:.1f} s", _line_of(event))


def _fencings(run: RunRecord, span: Span, decisions: list[Decision], events: list[Event]) -> Iterator[Link]:
    fenced = [event for event in events if is_fencing(event)]
    for event in fenced:
        how = event.description if isinstance(event, PoweredOff) else "lost its SCSI reservation key"
        yield Link(event.t_ns, ACTION, f"{event.node} {how}", weight=Weight.ESSENTIAL)
    for event in (event for event in events if isinstance(event, DeviceReply) and not event.ok):
        yield Link(event.t_ns, ACTION, filled("The fence device of {node} failed at `{action}`: {error}", event))
    attempts = [
        (during, event)
        for during, event in timed_decisions(run, "fencing")
        if during.start_ns in span and event.action != "on"  # "on" is an unfencing
    ]
    for during, event in attempts:
        if event.kind == "fencing.begin":
            yield _logged(
                event, ACTION, Weight.NORMAL, "{node} requested the fencing of {target}, and logged no result"
            )
        elif not event.has_succeeded:
            yield _logged(event, ACTION, Weight.ABNORMAL, "The fencing of {target} failed: {result}")
        elif event.seconds is not None:  # the other members only repeat the result
            target = event.target
            is_on = run.history.power_at(target, event.t_ns) != OFF
            stayed_on = is_on and not any(stop.node == target and stop.t_ns <= event.t_ns for stop in fenced)
            text = f"The fencing of {{target}} was reported as done after {during.seconds:.1f} s"
            weight = Weight.ABNORMAL if stayed_on or during.seconds >= SLOW_S else Weight.BACKGROUND
            yield _logged(event, ACTION, weight, text + (", but {target} was not powered off" if stayed_on else ""))
    losses = [link for link in _membership(run, span, decisions) if link.weight is Weight.ESSENTIAL]
    can_fence = not run.history.topology.stack.runs_everywhere
    if can_fence and losses and run.decisions and not (attempts or fenced):
        decided_ns = [event.t_ns for event in decisions if event.kind == "fencing.decided"][:1]
        yield _no_fencing(run, max([*decided_ns, *(loss.t_ns for loss in losses)]))


def _no_fencing(run: RunRecord, t_ns: int) -> Link:
    disabled = next((event for event in run.decisions if event.kind == "fencing.disabled"), None)
    if disabled and disabled.setting:
        text = filled("No node was fenced, because {setting} is false", disabled)
    elif disabled or run.history.topology.fencing.method == "none":
        text = "No node was fenced, because the cluster has no fence device"
    else:
        text = "No fencing was requested"
    return Link(t_ns, DECISION, text, _line_of(disabled), Weight.ABNORMAL)


def _replicas(events: list[Event]) -> Iterator[Link]:
    for event in events:
        if isinstance(event, DrbdConnection) and event.connection in ("Connecting", "StandAlone"):
            yield Link(event.t_ns, DETECTION, filled("DRBD {resource} on {node} lost its peer ({connection})", event))
        elif isinstance(event, DrbdDisk) and event.disk in ("Outdated", "Failed", "Diskless"):
            yield Link(event.t_ns, DETECTION, filled("The disk of DRBD {resource} on {node} is {disk}", event))
        elif isinstance(event, DrbdHandler) and event.status is not None:
            yield Link(event.t_ns, DECISION, filled("DRBD's handler {helper} on {node} returned {status}", event))
        elif isinstance(event, DrbdRole) and event.role == "Primary":
            text = filled("{node} promoted DRBD {resource} to Primary", event)
            yield Link(event.t_ns, ACTION, text, weight=Weight.ESSENTIAL)


def _acquisitions(run: RunRecord, span: Span, decisions: list[Decision]) -> Iterator[Link]:
    """Yield each mount and each address that a node acquired, with the other nodes that still had it."""
    history = run.history
    starts = [entry for entry in timed_decisions(run, "operation") if entry[1].action == "start"]
    for key in (*exclusive_mounts(history.topology), *addresses(history.topology)):
        for held in history.held(key):
            t_ns = held.start.latest_ns
            if t_ns not in span:
                continue
            near = (
                (abs(during.end_ns - t_ns), event)
                for during, event in starts
                if (event.on or event.node) == held.node and t_ns in during.widened(0, SECOND // 20)
            )
            names = resource_names(history.topology, history.topology.services, key)
            near_key = [entry for entry in near if None in names or entry[1].resource in names]
            start = min(near_key, key=lambda entry: entry[0], default=(0, None))[1]
            text = f"{held.node} {'mounted' if key[0] == 'mount' else 'took the address'} {key[1]}"
            if start is not None and start.transition:
                text += filled(" in transition {transition}", start)
            others = [
                other.node for other in history.held(key) if other.node != held.node and other.span.holds_at(t_ns)
            ]
            text += f", while {' and '.join(others)} still had it" if others else ""
            if others and start is None and any(event.kind == "transition.begin" for event in run.decisions):
                text += ". The cluster logged no start for it"
            yield Link(t_ns, ACTION, text, _line_of(start), Weight.ABNORMAL if others else Weight.BACKGROUND)
