"""Predicates about nodes: fencing, quorum, DRBD, and who holds a resource."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from fenceline.judge.expectations.predicates import Mode, Observation, Watch, predicate
from fenceline.judge.timeline.fencings import stop_confirmed_by
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Ended, Key, Span
from fenceline.judge.timeline.node_states import ON
from fenceline.judge.timeline.ownership import resource_intervals
from fenceline.judge.timeline.resources import describe_resource, ownership_keys, resource_keys
from fenceline.model.event import (
    ConsideredFenced,
    DeviceReply,
    DrbdBacklog,
    DrbdConnection,
    DrbdDisk,
    DrbdHandler,
    DrbdRole,
    DuplicateAddress,
    E,
    Event,
    Expectation,
    PoweredOff,
    View,
    is_event,
    is_fencing,
    is_split_brain,
)
from fenceline.model.verdict import Harm

_DRBD = ("DRBD resource {drbd}",)
_NOUNS = {"address": "VIP", "mount": "file system"}
#: The kinds of events after which a state may be different.
_CHANGES = (
    *("power.on", "power.off", "power.paused", "power.resumed", "agent.start", "quorum", "mount", "address", "listen"),
    *("drbd.connection", "drbd.disk", "drbd.oos", "drbd.role"),
)


def events_since(history: History, window: Expectation, cls: type[E], node: str | None, **values: Any) -> list[E]:
    """Return the events with these field ``values`` that can be a reaction to the actions before ``window``."""
    return list(filter(is_event(cls, **values), history.of(cls, node, Span(window.earliest_ns))))


def _never(what: str, window: Expectation, events: Sequence[Event], detail: Callable[[Event], str]) -> Observation:
    event = first(event for event in events if window.since_ns <= event.t_ns <= window.t_ns)
    return Observation(what, event.t_ns, detail(event)) if event else Observation(what)


def _lasting(history: History, window: Expectation, what: str, problem: Callable[[int], str]) -> Observation:
    """Return since when ``problem(ns)`` has been empty, if it is so at the end of the window.

    Right after a fault every node still reports its earlier state, so a state that does not last proves nothing.
    """
    changes_ns = {event.t_ns for event in history.events_of(*_CHANGES) if window.since_ns < event.t_ns <= window.t_ns}
    since_ns = None
    for ns in sorted({window.since_ns, *changes_ns}, reverse=True):
        if detail := problem(ns):
            return Observation(what, since_ns, f"before that, {detail}" if since_ns else detail)
        since_ns = ns
    return Observation(what, since_ns)


# -- fencing --


def _target(fencing: Event) -> str:
    return fencing.target if isinstance(fencing, ConsideredFenced) else str(fencing.node)


def _fencings(history: History, window: Expectation, node: str | None) -> Iterator[Event]:
    """Yield the events that show a fencing of ``node``, or of any node.

    Fencing a node that is off cuts no power, so the report of its fence device or of the cluster counts instead.
    """
    for event in history.events_of("power.off", "scsi.key", "fenced", "bmc.done"):
        target = _target(event)
        if isinstance(event, ConsideredFenced) and not history.topology.has_virtual_hardware:
            # The node may be back before its power cut is known.
            is_fenced = bool(history.of(PoweredOff, target, Span(window.since_ns, window.t_ns)))
        elif isinstance(event, ConsideredFenced | DeviceReply):
            is_fenced = stop_confirmed_by(history, event) is not None
        else:
            is_fenced = is_fencing(event)
        if is_fenced and node in (None, target):
            yield event


@predicate("fenced", Mode.EVENTUALLY, harm=Harm.NO_FENCING, needs=("fencing",))
def fenced(history: History, window: Expectation, node: str | None = None) -> Observation:
    """`node`, or else any node, is fenced."""
    events = (event for event in _fencings(history, window, node) if event.t_ns >= window.earliest_ns)
    return Observation.of_first(f"{node or 'somebody'} fenced", events)


@predicate("not fenced", Mode.NEVER, Watch.REST, Harm.INTERRUPTION)
def not_fenced(history: History, window: Expectation, node: str | None = None) -> Observation:
    """No node is fenced, or at least not `node`."""
    what = f"{node} not fenced" if node else "nobody fenced"
    return _never(what, window, list(_fencings(history, window, node)), lambda event: f"{_target(event)} was fenced")


@predicate("at most one fenced", Mode.ALWAYS, Watch.REST, Harm.INTERRUPTION)
def at_most_one_fenced(history: History, window: Expectation) -> Observation:
    """No second node is fenced. The first one may be fenced again."""
    fencings = [event for event in _fencings(history, window, None) if event.t_ns >= window.since_ns]
    others = [event for event in fencings if _target(event) != _target(fencings[0])]
    return _never(
        "at most one node fenced",
        window,
        others,
        lambda event: f"{_target(fencings[0])} and {_target(event)} were fenced",
    )


# -- quorum --


@predicate("loses quorum", Mode.EVENTUALLY, needs=("quorum",))
def loses_quorum(history: History, window: Expectation, node: str) -> Observation:
    """`node` reports that it has no quorum, and not because it has booted again."""
    seen = Observation.of_first(f"{node} without quorum", events_since(history, window, View, node, quorate=False))
    if seen.at_ns is not None and history.boots(node, Span(window.earliest_ns, seen.at_ns)):
        return Observation(seen.what, detail=f"{node} did not lose quorum: it has booted again")
    return seen


@predicate("quorum", Mode.EVENTUALLY, Watch.REST, Harm.DOWNTIME, ("quorum",))
def quorum(history: History, window: Expectation, node: str | None = None, present: bool = True) -> Observation:
    """`node`, or else some running member, has quorum. Unless `present`, the opposite is true."""
    members = history.topology.cluster_nodes
    what = f"{node or 'the cluster'} {'with' if present else 'without'} quorum"
    if node is not None and node not in members and not present:
        return Observation(what, doubt=f"{node} is not a member, so it never has quorum")

    def problem(ns: int) -> str:
        holders = (held.node for held in history.quorate(node) if held.span.holds_at(ns))
        member = first(name for name in holders if name in members and history.power_at(name, ns) == ON)
        if present:
            return "" if member else "it has none" if node else "no running member has it"
        return f"{member} has it" if member else ""

    return _lasting(history, window, what, problem)


@predicate("keeps quorum", Mode.ALWAYS, Watch.REST, Harm.DOWNTIME, ("quorum",))
def keeps_quorum(history: History, window: Expectation, node: str | None = None) -> Observation:
    """`node`, or else one and the same member, runs and has quorum throughout."""
    what, members = f"{node or 'the cluster'} with quorum", [node] if node else history.topology.cluster_nodes
    kept = history.while_running(held for member in members for held in history.quorate(member))
    until_ns = max((held.span.end_ns for held in kept if held.span.holds_at(window.since_ns)), default=window.since_ns)
    if until_ns > window.t_ns:
        return Observation(what)
    return Observation(what, until_ns, f"{' and '.join(members)} did not keep quorum")


# -- resources --


def _keys(history: History, service: str, kind: str) -> list[Key]:
    return [key for key in resource_keys(history.topology.services[service]) if key[0] == kind]


def _holders(history: History, key: Key, ns: int) -> list[str]:
    """Return the nodes that hold ``key``. A paused one does: it carries on when it resumes."""
    holders = {held.node for held in history.held(key) if held.span.holds_at(ns)}
    return [node for node in history.topology.service_nodes if node in holders]


def _holding(
    history: History, window: Expectation, service: str, kind: str, wanted: Callable[[list[str]], bool], whom: str
) -> Observation:
    """Observe that the holders of each resource of ``kind`` are ``wanted``, and that one of them, if any, runs."""
    keys, noun = _keys(history, service, kind), _NOUNS[kind]
    if not keys:
        return Observation(f"the {noun} {whom}", doubt=f"{service} has no {noun}")

    def problem(ns: int) -> str:
        for key in keys:
            holders = _holders(history, key, ns)
            if not wanted(holders):
                return f"{describe_resource(key)} is on {' and '.join(holders) or 'no node'}"
            if not wanted([node for node in holders if history.power_at(node, ns) == ON]):
                return f"{describe_resource(key)} is on a node that is not running"
        return ""

    return _lasting(history, window, f"the {noun} of {service} {whom}", problem)


@predicate("holds", Mode.EVENTUALLY, Watch.REST, ends_phase=True)
def holds(
    history: History, window: Expectation, service: str, kind: str, node: str | None = None, exclusive: bool = True
) -> Observation:
    """`node`, or else one node, holds the service's resources of the `kind` "address" or "mount"."""
    whom = f"{'only ' * exclusive}on {node or 'one node'}"
    keys = _keys(history, service, kind)
    node = node or first(holder for key in keys for holder in _holders(history, key, window.t_ns))

    def is_wanted(holders: list[str]) -> bool:
        return node in holders and (len(holders) == 1 or not exclusive)

    return _holding(history, window, service, kind, is_wanted, whom)


@predicate("does not hold", Mode.EVENTUALLY, Watch.REST)
def does_not_hold(history: History, window: Expectation, service: str, kind: str, node: str) -> Observation:
    """`node` holds none of the service's resources of the `kind` "address" or "mount"."""
    return _holding(history, window, service, kind, lambda holders: node not in holders, f"not on {node}")


@predicate("never holds", Mode.NEVER, Watch.REST)
def never_holds(history: History, window: Expectation, service: str, kind: str, node: str) -> Observation:
    """`node` at no time holds a resource of that `kind`, in the whole scenario unless the step names its start."""
    what, keys = f"the {_NOUNS[kind]} of {service} never on {node}", _keys(history, service, kind)
    during = Span(window.since_ns if window.is_named else history.ready_ns, window.t_ns)
    for key in keys:
        for held in (held for held in history.held(key, node) if held.span.touches(during)):
            return Observation(what, held.span.start_ns, f"{node} had {describe_resource(key)}")
    return Observation(what, doubt="" if keys else f"{service} has no {_NOUNS[kind]}")


@predicate("stopped", Mode.EVENTUALLY, Watch.REST)
def stopped(history: History, window: Expectation, service: str, node: str | None = None) -> Observation:
    """No node holds a resource of the service. Or `node` has released them: losing them with its power is no stop."""
    keys = ownership_keys(history.topology, service)
    what = f"{service} stopped on {node or 'all nodes'}"
    if not keys:
        return Observation(what, doubt=f"{service} has no mount, address or port of its own")

    def problem(ns: int) -> str:
        held = ((holder, key) for key in keys for holder in _holders(history, key, ns) if node in (None, holder))
        return next((f"{holder} holds {describe_resource(key)}" for holder, key in held), "")

    seen = _lasting(history, window, what, problem)
    if node is None or seen.at_ns is None:
        return seen
    in_window = [
        held
        for held in resource_intervals(history, service)
        if held.span.touches(Span(window.earliest_ns, window.t_ns))
    ]
    endings = {held.ended for held in in_window if held.node == node}
    if endings & {Ended.OFF, Ended.AGENT_RESTARTED}:
        return Observation(what, detail=f"{node} still held a resource when it went off")
    return Observation(what, detail=f"{node} was not running it") if in_window and not endings else seen


# -- DRBD --


def _drbd_report(history: History, cls: type[E], node: str, drbd: str, ns: int) -> E | None:
    """Return what ``node`` has last reported since it booted, or None if it is not running at ``ns``."""
    off = history.last(PoweredOff, node, ns)
    reports = history.of(cls, node, Span(off.t_ns if off else history.start_ns, ns))
    return first(filter(is_event(cls, resource=drbd), reversed(reports))) if history.power_at(node, ns) == ON else None


@predicate("DRBD role", Mode.EVENTUALLY, Watch.REST, needs=_DRBD)
def drbd_role(history: History, window: Expectation, node: str, drbd: str, role: str) -> Observation:
    """`node` runs, and has the `role` "primary" or "secondary"."""

    def problem(ns: int) -> str:
        report = _drbd_report(history, DrbdRole, node, drbd, ns)
        actual = report.role.lower() if report else "not running DRBD"
        return "" if actual == role else f"it is {actual}"

    return _lasting(history, window, f"{node} {role} of {drbd}", problem)


@predicate("replicas in sync", Mode.EVENTUALLY, Watch.REST, Harm.NO_RECOVERY, _DRBD, ends_phase=True)
def replicas_in_sync(history: History, window: Expectation, drbd: str) -> Observation:
    """Both replicas report that they are connected and up to date. Their blocks are not compared."""

    def is_in_sync(node: str, ns: int) -> bool:
        link = _drbd_report(history, DrbdConnection, node, drbd, ns)
        disk = _drbd_report(history, DrbdDisk, node, drbd, ns)
        backlog = _drbd_report(history, DrbdBacklog, node, drbd, ns)
        if not (link and disk and backlog):
            return False
        return link.connection == "Connected" and disk.disk == disk.peer_disk == "UpToDate" and backlog.kib == 0

    def problem(ns: int) -> str:
        nodes = history.topology.cluster_nodes
        return "" if sum(is_in_sync(node, ns) for node in nodes) == 2 else "they are not"

    return _lasting(history, window, f"both replicas of {drbd} up to date", problem)


@predicate("split brain reported", Mode.EVENTUALLY, needs=_DRBD)
def split_brain_reported(history: History, window: Expectation, drbd: str) -> Observation:
    """DRBD calls its handler for a split brain."""
    calls = events_since(history, window, DrbdHandler, None, resource=drbd)
    return Observation.of_first(f"DRBD reporting a split brain of {drbd}", filter(is_split_brain, calls))


@predicate("becomes primary", Mode.EVENTUALLY, harm=Harm.DOWNTIME, needs=_DRBD)
def becomes_primary(history: History, window: Expectation, node: str, drbd: str) -> Observation:
    """`node` is promoted for the DRBD resource."""
    promotions = events_since(history, window, DrbdRole, node, resource=drbd, role="Primary")
    return Observation.of_first(f"{node} primary of {drbd}", promotions)


@predicate("does not become primary", Mode.NEVER, Watch.REST, Harm.DATA_LOSS, _DRBD)
def does_not_become_primary(history: History, window: Expectation, node: str, drbd: str) -> Observation:
    """`node` is not promoted for the DRBD resource."""
    promotions = list(filter(is_event(DrbdRole, resource=drbd, role="Primary"), history.of(DrbdRole, node)))
    return _never(f"{node} not primary of {drbd}", window, promotions, lambda _: f"{node} became primary of {drbd}")


@predicate("outdated", Mode.EVENTUALLY, needs=_DRBD)
def outdated(history: History, window: Expectation, node: str, drbd: str) -> Observation:
    """The replica on `node` is marked as outdated."""
    changes = events_since(history, window, DrbdDisk, node, resource=drbd, disk="Outdated")
    return Observation.of_first(f"{node}'s replica of {drbd} outdated", changes)


# -- IPv6 --


@predicate("duplicate address", Mode.EVENTUALLY, needs=("IPv6",))
def duplicate_address(history: History, window: Expectation, node: str) -> Observation:
    """Duplicate address detection fails on `node`."""
    return Observation.of_first(f"{node} finding its VIP taken", events_since(history, window, DuplicateAddress, node))


@predicate("no duplicate address", Mode.NEVER, Watch.REST, needs=("IPv6",))
def no_duplicate_address(history: History, window: Expectation) -> Observation:
    """Duplicate address detection has not failed since the log began."""
    what = "no duplicate address"
    for failure in history.of(DuplicateAddress, during=Span(end_ns=window.t_ns)):
        return Observation(what, failure.t_ns, f"{failure.node} could not use {failure.ip}: another host had it")
    return Observation(what)
