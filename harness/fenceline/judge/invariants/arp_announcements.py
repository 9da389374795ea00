"""Invariant: the new owner of a VIP sends a gratuitous ARP. Until then, neighbours keep sending to the old owner.

The check looks at the owner's own link, so an announcement that is dropped on the way still counts. The effect of a
dropped announcement shows at the client behind a router (``routed_clients``).
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import CLEAN_GAP_NS, TRUSTED_LATE_NS, Tally
from fenceline.judge.exemptions.causes import manual_change_spans
from fenceline.judge.exemptions.host_load import NEGLIGIBLE_S, host_delay_s
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import Edge, Ended, History, Interval, slowdown
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: A new owner must announce itself within this time. A VRRP master does so at once (RFC 5798, 6.4.2). IPaddr2 runs
#: send_arp after adding the address: five announcements 200 ms apart (arp_count, arp_interval), so the last is out
#: after 1 s. The rest is for its shell script, measured at 0.2 to 0.3 s on an idle host.
WITHIN_NS = 2 * SECOND


@invariant(
    "new owner announces itself",
    order=220,
    step_text="the new owner announced itself",
    violated_when=(
        "A node that took over a virtual IP address sent no gratuitous ARP within 2 s. (VRRP sends it at once, and "
        "IPaddr2 within 1 s.) The node's own link is observed, so an announcement that the network drops still "
        "counts. The result is UNKNOWN if the link was not observed."
    ),
)
def new_owner_announces_itself(history: History) -> CheckResult:
    """Check that a node that takes over a VIP after the cluster is ready announces it within ``WITHIN_NS``.

    A node is exempt if it released the VIP or stopped before that, or if its link was down. The result is UNKNOWN if
    its link was not observed or the log ends too early.
    """
    tally = Tally("new owner announces itself", manual_change_spans(history))
    slowest: tuple[float, str] | None = None
    takeovers = 0
    for ip, earlier, later in _takeovers(history):
        takeovers += 1
        delay_s = _judge_takeover(history, tally, ip, earlier, later)
        if delay_s is not None and (slowest is None or delay_s > slowest[0]):
            slowest = (delay_s, f"{later.node} {ip}")
    if slowest is None:
        if not takeovers:
            return tally.result("no address was taken over")
        return tally.result("no takeover lasted long enough to require an announcement")
    return tally.result(f"every new owner announced itself, {slowest[1]} after {slowest[0]:.3f} s")


def pending_announcements(history: History) -> Iterator[tuple[str, str, int]]:
    """Yield (address, new owner, deadline) for each announcement still missing from the log of a live run."""
    for ip, _, later in _takeovers(history):
        due_ns = _due_ns(history, later)
        if _held_until_ns(history, later) >= due_ns and _announcement(history, ip, later) is None:
            yield ip, later.node, due_ns


def _takeovers(history: History) -> Iterator[tuple[str, Interval, Interval]]:
    """Yield (address, old owner's interval, new owner's interval) for each takeover after the cluster was ready."""
    ready_ns = history.ready_ns() or history.start_ns
    for key, intervals in history.intervals_by_key("address"):
        for earlier, later in pairwise(intervals):
            if earlier.node != later.node and later.start.latest_ns > ready_ns:
                yield str(key[1]), earlier, later


def _due_ns(history: History, later: Interval) -> int:
    """Return the deadline for the announcement, extended for slow machines, slowing faults and CPU starvation."""
    taken_ns = later.start.latest_ns
    slower_s = sum(
        record.impact.slower_s
        for record in fault_records(history)
        if later.node in record.targets
        and record.begin.t_ns <= taken_ns
        and (record.ended_ns is None or record.ended_ns >= taken_ns)
    )
    return (
        taken_ns
        + round(WITHIN_NS * slowdown(history) + slower_s * SECOND)
        + _starved_ns(history, later.node, later.start)
    )


def _judge_takeover(history: History, tally: Tally, ip: str, earlier: Interval, later: Interval) -> float | None:
    """Judge one takeover. If it was announced in time, return after how many seconds."""
    taken = later.start
    due_ns = _due_ns(history, later)
    subject = f"{later.node} took {ip} from {earlier.node} at {history.at(taken.latest_ns)}, and announced it"
    announcement = _announcement(history, ip, later)
    held_until_ns = _held_until_ns(history, later)
    if announcement is not None and announcement.t_ns - announcement.late_ns <= due_ns:
        if announcement.t_ns > due_ns:
            tally.add(
                Verdict.UNKNOWN,
                announcement.t_ns,
                f"{subject} at {history.at(announcement.t_ns)}: the error bounds leave open whether that was in time",
                *later.events,
                announcement,
            )
        return max(announcement.t_ns - taken.latest_ns, 0) / SECOND
    if held_until_ns < due_ns:
        return None
    late = f"only at {history.at(announcement.t_ns)}" if announcement is not None else "to nobody"
    doubt = _doubt(history, later.node, taken, due_ns)
    if doubt:
        tally.add(
            Verdict.UNKNOWN,
            taken.latest_ns,
            f"{subject} {late}, as far as was observed: {doubt}",
            *later.events,
            announcement,
        )
    elif (delay_s := _host_delay_s(history, taken, announcement)) >= NEGLIGIBLE_S and (
        _waited_until_ns(history, announcement) - delay_s * SECOND <= due_ns
    ):
        tally.add(
            Verdict.UNKNOWN,
            taken.latest_ns,
            f"{subject} {late}; but machines waited {delay_s:.1f} s for a host CPU",
            *later.events,
            announcement,
        )
    elif not _has_link(history, later.node, taken.earliest_ns, due_ns):
        return None
    else:
        tally.add(
            Verdict.FAIL,
            taken.latest_ns,
            f"{subject} {late}; {(due_ns - taken.latest_ns) / SECOND:g} s are allowed",
            *earlier.events,
            *later.events,
            announcement,
        )
    return None


def _waited_until_ns(history: History, announcement: Event | None) -> int:
    return history.log_end_ns if announcement is None else announcement.t_ns


def _host_delay_s(history: History, taken: Edge, announcement: Event | None) -> float:
    return host_delay_s(history.events_of("host.waited"), taken.latest_ns, _waited_until_ns(history, announcement))


def _announcement(history: History, ip: str, later: Interval) -> Event | None:
    """Return the new owner's first announcement, as seen on its own link or on the bridge."""
    # The kernel may notify the guest agent of the address after the first announcement has left.
    since_ns = later.start.earliest_ns - CLEAN_GAP_NS
    announcements = (
        event
        for event in history.events_of("arp.sent", "arp")
        if event.data.get("ip") == ip and event.data.get("how", "gratuitous") == "gratuitous"
    )
    return next((event for event in announcements if event.node == later.node and event.t_ns >= since_ns), None)


def _held_until_ns(history: History, interval: Interval) -> int:
    """Return until when the node certainly had the address and was running: far in the future if it still is."""
    if interval.ended is not Ended.OPEN and interval.end is not None:
        until_ns = interval.end.earliest_ns
    else:
        until_ns = history.log_end_ns + WITHIN_NS * 1000
    for running in history.running_intervals(interval.node):
        if running.covers(interval.start.latest_ns) and running.end is not None:
            return min(until_ns, running.end.earliest_ns)
    return until_ns


def _doubt(history: History, node: str, taken: Edge, due_ns: int) -> str | None:
    """Return why a missing announcement proves nothing, or None if the observation was complete."""
    watched = history.by_kind.get("wire.watch", ())
    if not any(event.t_ns <= taken.earliest_ns for event in watched):
        return f"the link of {node} was not observed"
    for stall in history.events_of("observer.stall"):
        begin_ns = stall.t_ns - round(float(stall.data.get("seconds", 0)) * SECOND)
        if stall.source == "client" and stall.t_ns >= taken.earliest_ns and begin_ns <= due_ns:
            return f"the observer was stalled until {history.at(stall.t_ns)}"
    if taken.latest_ns - taken.earliest_ns > TRUSTED_LATE_NS:
        return f"the agent of {node} was late"
    if history.log_end_ns < due_ns:
        return "the log ends there"
    return None


def _starved_ns(history: History, node: str, taken: Edge) -> int:
    """Return for how long the guest was not run around the takeover, from gaps in its guest agent's ticks."""
    ticks = [
        event.t_ns
        for event in history.by_kind.get("tick", ())
        if event.node == node and taken.latest_ns - SECOND <= event.t_ns <= taken.latest_ns + WITHIN_NS + SECOND
    ]
    return sum(
        next_ns - tick_ns
        for tick_ns, next_ns in zip(ticks, ticks[1:], strict=False)
        if next_ns - tick_ns > TRUSTED_LATE_NS
    )


def _has_link(history: History, node: str, begin_ns: int, end_ns: int) -> bool:
    """Return whether the links of ``node`` to the service networks were up during the whole span."""
    down: set[str] = set()
    networks = set(history.topology.networks_with("service"))
    for event in history.events_of("link.down", "link.up"):
        if event.node != node or event.data.get("network") not in networks:
            continue
        if event.t_ns > end_ns:
            break
        if event.kind == "link.down":
            down.add(event.data["network"])
        elif event.t_ns < begin_ns:
            down.discard(event.data["network"])
    return not down
