"""Remote nodes that some members can't reach: one that is reached by the member with its connection is as well as
before, and nobody has a reason to fence it."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History, resource_keys
from fenceline.model.impact import Impact
from fenceline.model.event import Event

#: What Pacemaker takes (s) to give up the connection to a remote node: it moves, stops and starts it, each in vain;
#: then it fences the node (seen: 107 s).
CONNECTION_S = 120.0
#: And to connect to one that has booted: twice our ``reconnect_interval``.
_CONNECTS_S = 10.0


def spared(history: History, cost: Impact, begin_ns: int, end_ns: int) -> Impact:
    """``cost``, of a fault from ``begin_ns`` to ``end_ns``, without the remote nodes whose connection it left alone."""
    remotes = {remote for _, remote in cost.unreached}
    well = {remote for remote in remotes if _is_held(history, remote, cost, begin_ns, end_ns)}
    return replace(cost, victims=cost.victims - well) if well else cost


def _is_held(history: History, remote: str, cost: Impact, begin_ns: int, end_ns: int) -> bool:
    """Whether a member that reaches ``remote`` is known to have held the connection when the fault came, and was there
    all the time. Where it had to go elsewhere, by then or later, nobody is blamed for what the log does not tell."""
    owner, since_ns = holder(history, remote, begin_ns)
    if owner is None or (owner, remote) in cost.unreached:
        return False
    before = (event.data.get("cost") or {} for event in history.events_of("fault.begin") if event.t_ns < begin_ns)
    return not (any(owner in told.get(what, ()) for told in before for what in ("lost", "left", "unfit"))
                or any(_is_gone(event, owner) for event in history.events_of("power.off", "power.paused", "quorum")
                       if since_ns <= event.t_ns <= end_ns))


def holder(history: History, remote: str, at_ns: int) -> tuple[str | None, int]:
    """Who held the connection to ``remote`` when the cluster was last asked before ``at_ns``, and when that was."""
    for event in reversed([event for event in history.events_of("state") if event.t_ns < at_ns]):
        for told in event.data.get("resources", ()):
            if told["name"] == remote and told["active"] and len(told["nodes"]) == 1:
                return told["nodes"][0], event.t_ns
    return None, at_ns


def is_fenced_and_not_back(history: History, remote: str, at_ns: int) -> bool:
    """Whether ``remote`` was fenced, has hardly booted at ``at_ns``, and nothing shows that it had a connection again:
    the cluster knows that it runs nothing, and has no reason to fence it once more."""
    fenced_ns = max((event.t_ns for event in history.fencing_events() if event.node == remote and event.t_ns < at_ns),
                    default=None)
    if fenced_ns is None or any(event.node == remote and fenced_ns < event.t_ns < at_ns - _CONNECTS_S * SECOND
                                for event in history.events_of("agent.start")):
        return False
    owner, told_ns = holder(history, remote, at_ns)
    return not (owner is not None and told_ns > fenced_ns or any(
        held.node == remote and held.start.latest_ns > fenced_ns for service in history.topology.services.values()
        for key in resource_keys(service) for held in history.facts.get(key, ())))


def _is_gone(event: Event, node: str) -> bool:
    return event.node == node and (event.kind != "quorum" or node not in event.data["members"])
