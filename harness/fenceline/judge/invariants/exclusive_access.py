"""Invariants: one node at a time has a mount or a VIP, and a takeover waits for a release or a fencing.

The events ``bmc.request`` and ``bmc.done`` are a request to a node's fence device and the device's reply.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, check_overlap, is_after
from fenceline.judge.exemptions.vrrp_handover import (
    has_not_heard,
    is_handover,
    is_handover_pending,
    is_takeover_from_paused,
    later_owner_yielded,
    regained_after_pause,
)
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import (
    OFF,
    ON,
    PAUSED,
    POWER_CUT_ACTIONS,
    Edge,
    Ended,
    History,
    Interval,
    Key,
    describe_start,
    node_of,
)
from fenceline.judge.timeline.requests import DIRECT, ROUTED, requests_of
from fenceline.judge.timeline.scsi_reservations import writable_pieces
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: A machine may be seen to stop this long after its fence device reported success: different threads record the two.
BMC_TOLERANCE_NS = SECOND
#: The assumed age of a fencing request that was not observed.
_ASSUMED_REQUEST_AGE_NS = 5 * SECOND


@invariant(
    "single mount",
    order=10,
    safety=True,
    step_text="the file system was never mounted on two nodes",
    violated_when=(
        "A file system that is not a cluster file system was mounted on two nodes at the same time. A paused node "
        "still holds its mounts."
    ),
)
def single_mount(history: History) -> CheckResult:
    """Check that a file system that is not a cluster file system is mounted on at most one node at any instant.

    A paused node keeps its mounts, because it continues to write when it resumes. A node whose SCSI key was removed
    does not.
    """
    tally = Tally("single mount")
    for key, intervals in _exclusive_mounts(history):
        for first, second in overlap_candidates(writable_pieces(history, key, intervals)):
            verdict, at_ns = check_overlap(first, second)
            if verdict is not Verdict.PASS:
                tally.add(
                    verdict,
                    at_ns,
                    f"{key[1]} {_certainty_verb(verdict)} mounted on two nodes: "
                    f"{history.describe(first)} and {history.describe(second)}",
                    *first.events,
                    *second.events,
                )
    mounts = ", ".join(str(key[1]) for key, _ in _exclusive_mounts(history)) or "no file system"
    return tally.result(f"never on two nodes at once: {mounts}")


@invariant(
    "single VIP owner",
    order=40,
    safety=True,
    step_text="the VIP never had two owners",
    violated_when=(
        "Two running nodes had the same virtual IP address (VIP), two MAC addresses alternately answered ARP for it, "
        "two nodes alternately answered its clients, or a machine outside the cluster claimed it. With VRRP, two "
        "nodes may both have it for one `advert_interval`: during preemption, or when both took it at the same "
        "moment and one yields on the other's first advertisement."
    ),
)
def single_vip_owner(history: History) -> CheckResult:
    """Check that a VIP is configured on at most one running node, and claimed on the wire by one owner at a time."""
    tally = Tally("single VIP owner")
    for key, intervals in history.intervals_by_key("address"):
        for first, second in overlap_candidates(running_pieces(history, intervals)):
            verdict, at_ns = check_overlap(first, second)
            if verdict is not Verdict.PASS and not is_handover(history, first, second):
                verdict = Verdict.UNKNOWN if is_handover_pending(history, first, second) else verdict
                tally.add(
                    verdict,
                    at_ns,
                    f"{key[1]} {_certainty_verb(verdict)} configured on two running nodes: {history.describe(first)} "
                    f"and {history.describe(second)}",
                    *first.events,
                    *second.events,
                )
    _judge_claims(history, tally)
    _judge_replies(history, tally)
    vips = ", ".join(str(key[1]) for key, _ in history.intervals_by_key("address")) or "no address"
    return tally.result(f"never had two owners: {vips}")


@invariant(
    "fence before takeover",
    order=60,
    safety=True,
    step_text="nothing was taken over before the fencing",
    violated_when=(
        "A node took over a mount, VIP or application from a node that had neither released it nor been fenced. Or "
        "fencing did not work: a fence device reported success while the machine kept running, it cut another node's "
        "power, or a node's redundant power supplies were never all off at the same time."
    ),
)
def fence_before_takeover(history: History) -> CheckResult:
    """Check that a resource that was not released starts elsewhere only after its node stopped or lost its disk.

    A paused node has not stopped. A fence device that reports "off" must have cut the power of its own node. If a node
    has several power supplies, all must have been off at the same time.
    """
    tally = Tally("fence before takeover")
    takeovers = 0
    ports = exclusive_ports(history.topology)
    applications = ((key, intervals) for key, intervals in history.intervals_by_key("listen") if key[1] in ports)
    for key, intervals in (*_exclusive_mounts(history), *history.intervals_by_key("address"), *applications):
        last: dict[str, Interval] = {}
        for interval in writable_pieces(history, key, intervals):
            for node, before in last.items():
                if node != interval.node:
                    takeovers += 1
                    _judge_takeover(history, tally, key, before, interval)
            last[interval.node] = interval
    for done in history.events_of("bmc.done"):
        _judge_device(history, tally, done)
    for cut in history.events_of("power.off"):
        _judge_target(history, tally, cut)
    for node in history.topology.service_nodes:
        _judge_supplies(history, tally, node)
    return tally.result(
        "nothing was taken over from a node that might still have used it" if takeovers else "nothing was taken over"
    )


def _exclusive_mounts(history: History) -> Iterable[tuple[Key, tuple[Interval, ...]]]:
    """Yield the mounts that only one node may hold at a time: all except cluster file systems."""
    shared = history.topology.cluster_mountpoints
    return ((key, intervals) for key, intervals in history.intervals_by_key("mount") if key[1] not in shared)


def exclusive_ports(topology: Topology) -> dict[int, str]:
    """Return the ports that may be open on only one node, each with a label such as "nginx of web".

    No two services share such a port.
    """
    if topology.stack.runs_everywhere:
        return {}  # the applications always run on every member
    return {
        cast(int, daemon.port): f"{daemon.name} of {name}"
        for name, service in topology.services.items()
        if service.active == "one"
        for daemon in service.daemons
    }


def overlap_candidates(intervals: Iterable[Interval]) -> Iterable[tuple[Interval, Interval]]:
    """Yield the pairs of intervals of different nodes that may overlap. ``intervals`` must be sorted by start."""
    active: list[Interval] = []
    for interval in intervals:
        earliest_ns = interval.start.earliest_ns
        active = [earlier for earlier in active if earlier.end is None or earlier.end.latest_ns > earliest_ns]
        yield from ((earlier, interval) for earlier in active if earlier.node != interval.node)
        active.append(interval)


def running_pieces(history: History, intervals: Iterable[Interval]) -> list[Interval]:
    """Return the pieces of ``intervals`` during which their nodes were running, sorted by start."""
    return sorted(
        (piece for interval in intervals for piece in _while_running(history, interval)),
        key=lambda piece: (piece.start.latest_ns, piece.node),
    )


def _while_running(history: History, interval: Interval) -> Iterable[Interval]:
    """Yield the pieces of ``interval`` during which its node was running. A paused node answers no client."""
    for running in history.running_intervals(interval.node):
        start = _later(interval.start, running.start)
        ends = [span.end for span in (interval, running) if span.end is not None]
        if not ends:
            yield Interval(interval.node, interval.key, start)
            continue
        end = min(ends, key=lambda edge: edge.latest_ns)
        ended = interval.ended if end is interval.end else Ended.OFF
        end = Edge(min(edge.earliest_ns for edge in ends), end.latest_ns, end.event)
        if start.latest_ns < end.latest_ns:
            yield Interval(interval.node, interval.key, start, end, ended)


def _later(first: Edge, second: Edge) -> Edge:
    last = max(first, second, key=lambda edge: edge.latest_ns)
    return Edge(max(first.earliest_ns, second.earliest_ns), last.latest_ns, last.event)


def _judge_claims(history: History, tally: Tally) -> None:
    """Check ARP claims: none comes from outside the cluster, and none from a node that has lost the address."""
    owned = {key[1]: intervals for key, intervals in history.intervals_by_key("address")}
    current: dict[str, Event] = {}
    # By (address, claimer): its last claim, and the rival's claim that superseded it.
    lost: dict[tuple[str, tuple[str, str | None]], tuple[Event, Event]] = {}
    for claim in history.events_of("arp"):
        ip, claimer = str(claim.data.get("ip")), _claimer(claim)
        mac = claimer[0]
        if ip not in owned:
            continue
        if claim.node is None:
            tally.add(
                Verdict.FAIL, claim.t_ns, f"an unknown machine, {mac}, claimed {ip} at {history.at(claim.t_ns)}", claim
            )
            continue
        if (ip, claimer) in lost and has_not_heard(history, claim, lost[ip, claimer][1]):
            continue
        before = current.get(ip)
        current[ip] = claim
        if before is not None and _claimer(before) != claimer:
            lost[ip, _claimer(before)] = (before, claim)
        if (ip, claimer) in lost:
            previous, rival = lost.pop((ip, claimer))
            if not (_acquired(owned[ip], claim, rival) or _rival_yielded(history, owned[ip], claim, rival)):
                tally.add(
                    Verdict.FAIL,
                    claim.t_ns,
                    f"{claim.node} ({mac}) claimed {ip} at {history.at(claim.t_ns)}, though {rival.node} had claimed "
                    f"it at {history.at(rival.t_ns)} and {claim.node} had not reacquired it",
                    previous,
                    rival,
                    claim,
                )


def _claimer(claim: Event) -> tuple[str, str | None]:
    """Return the MAC address and the node of ``claim``. A VM that is a cluster resource keeps its MAC when it moves."""
    return str(claim.data.get("mac")).lower(), claim.node


def _judge_replies(history: History, tally: Tally) -> None:
    """Check replies to clients: a node that another has replaced answers again only after reacquiring the address."""
    for name, service in history.topology.services.items():
        if service.vip is None or service.active != "one" or service.real_servers:
            continue
        intervals = history.facts.get(("address", str(service.vip.address)), ())
        for kind in (DIRECT, ROUTED):
            current: Event | None = None
            lost: dict[str, Event] = {}
            for request in requests_of(history, name, kind):
                answer = request.event
                is_same_responder = current is not None and current.node == answer.node
                if not request.ok or answer.node is None or is_same_responder:
                    continue
                rival = lost.pop(answer.node, None)
                if (
                    rival is not None
                    and request.sent_ns > rival.t_ns
                    and not (_acquired(intervals, answer, rival) or _rival_yielded(history, intervals, answer, rival))
                ):
                    tally.add(
                        Verdict.FAIL,
                        answer.t_ns,
                        f"{answer.node} answered a client of {name} at {history.at(answer.t_ns)}, though "
                        f"{rival.node} had answered at {history.at(rival.t_ns)} and {answer.node} had not reacquired "
                        "the address",
                        rival,
                        answer,
                    )
                if current is not None:
                    lost[str(current.node)] = answer
                current = answer


def _acquired(intervals: Iterable[Interval], claim: Event, rival: Event) -> bool:
    """Return whether the claiming node acquired the address after the rival's claim. Its report may lag by 1 s."""
    return any(
        interval.node == claim.node
        and interval.start.latest_ns >= rival.t_ns
        and interval.start.earliest_ns <= claim.t_ns + SECOND
        for interval in intervals
    )


def _rival_yielded(history: History, intervals: Iterable[Interval], claim: Event, rival: Event) -> bool:
    """Return whether the rival yielded the address to the claiming node, after a simultaneous takeover or a pause."""
    if any(
        second.node == rival.node and regained_after_pause(history, second, node_of(claim), claim.t_ns)
        for second in intervals
    ):
        return True
    simultaneous = (
        (held, second)
        for held in intervals
        for second in intervals
        if held.node == claim.node and second.node == rival.node and later_owner_yielded(history, held, second)
    )
    for held, second in simultaneous:
        covers_rival_claim = second.start.earliest_ns - SECOND <= rival.t_ns <= second.required_end.latest_ns
        was_first = held.start.latest_ns <= second.start.latest_ns
        is_still_held = held.end is None or held.end.latest_ns >= claim.t_ns
        if covers_rival_claim and was_first and is_still_held:
            return True
    return False


def _judge_takeover(history: History, tally: Tally, key: Key, earlier: Interval, later: Interval) -> None:
    came_after = False if earlier.end is None else is_after(earlier.end, later.start)
    from_paused = is_takeover_from_paused(history, earlier, later)
    if came_after or from_paused or is_handover(history, earlier, later):
        return
    at_ns = later.start.latest_ns
    power = history.power_at(earlier.node, at_ns)
    power_text = {ON: "kept running", PAUSED: "was only paused, not fenced", OFF: "was off"}[power]
    end_text = {
        Ended.OPEN: "it never released it",
        Ended.RELEASED: "it released it only",
        Ended.OFF: "it was powered off only",
        Ended.PREEMPTED: "its key was taken from the disk only",
        Ended.AGENT_RESTARTED: "its agent restarted",
    }[earlier.ended]
    end_time = "" if earlier.end is None else f" at {history.at(earlier.end.latest_ns)}"
    may_settle = from_paused is None or is_handover_pending(history, earlier, later)
    if may_settle:
        doubt = "; but the log ends there"
    elif came_after is False:
        doubt = ""
    else:
        doubt = "; within the error bounds it may have been the other way round"
    tally.add(
        Verdict.FAIL if came_after is False and not may_settle else Verdict.UNKNOWN,
        at_ns,
        f"{later.node} {describe_start(key)} at {history.at(at_ns)} while {earlier.node}, which had it since "
        f"{history.at(earlier.start.latest_ns)}, {power_text}: {end_text}{end_time}{doubt}",
        *earlier.events,
        *later.events,
    )


def _judge_device(history: History, tally: Tally, done: Event) -> None:
    """Check that the power really was cut if the ``bmc.done`` event says so."""
    if done.node is None or done.data.get("action") not in POWER_CUT_ACTIONS or not done.data.get("ok"):
        return
    requested_ns = max(
        (
            event.t_ns
            for event in history.by_kind.get("bmc.request", ())
            if event.node == done.node and event.data.get("action") == done.data["action"] and event.t_ns <= done.t_ns
        ),
        default=done.t_ns - _ASSUMED_REQUEST_AGE_NS,
    )
    limit_ns = done.t_ns + BMC_TOLERANCE_NS
    for interval in history.power.get(done.node, ()):
        if (
            interval.value == OFF
            and interval.start.earliest_ns <= limit_ns
            and (interval.end is None or interval.end.latest_ns >= requested_ns)
        ):
            return
    # A log that ends at once cannot show what came next.
    verdict = Verdict.FAIL if history.log_end_ns >= limit_ns else Verdict.UNKNOWN
    tally.add(
        verdict,
        done.t_ns,
        f'the fence device of {done.node} reported "{done.data["action"]}" as done at {history.at(done.t_ns)}, but '
        "the machine kept running",
        done,
    )


def _judge_target(history: History, tally: Tally, cut: Event) -> None:
    """Check that a fence device cut the power of the requested node and not that of another."""
    if cut.data.get("why") != "fence":
        return
    requests = [
        event
        for event in history.by_kind.get("bmc.request", ())
        if event.data.get("action") in POWER_CUT_ACTIONS and event.t_ns <= cut.t_ns
    ]
    if any(event.node == cut.node for event in requests):
        return
    for request in requests:
        is_done = any(
            event.node == request.node
            and event.data.get("action") == request.data["action"]
            and request.t_ns <= event.t_ns < cut.t_ns
            for event in history.by_kind.get("bmc.done", ())
        )
        if not is_done:
            tally.add(
                Verdict.FAIL,
                cut.t_ns,
                f"{cut.node} was fenced at {history.at(cut.t_ns)}, though only the fence device of {request.node} "
                f'had been asked for "{request.data["action"]}" (at {history.at(request.t_ns)}): it is wired to '
                "another node",
                request,
                cut,
            )
            return


def _judge_supplies(history: History, tally: Tally, node: str) -> None:
    """Check that the power supplies of a node were all off at the same time.

    Cycling them one after the other fences nothing, although each PDU reports success and the cluster considers the
    node safe.
    """
    supplies = set(history.topology.fencing.outlets_of(node))
    if len(supplies) < 2:
        return
    off: dict[tuple[str, int], Event] = {}
    rebooted: dict[tuple[str, int], Event] = {}
    for event in history.events_of("outlet", "power.off"):
        if event.node != node:
            continue
        if event.kind == "power.off":
            off, rebooted = {}, {}
            continue
        outlet = event.data["device"], event.data["outlet"]
        if not event.data["on"]:
            off[outlet] = event
            if set(off) == supplies:  # all off at once: a node that was already off gives no other sign of that
                off, rebooted = {}, {}
            continue
        if outlet in off:
            rebooted[outlet] = off.pop(outlet)
        since_ns = event.t_ns - round(history.topology.fencing.timeout * SECOND)
        if {supply for supply, cut in rebooted.items() if cut.t_ns >= since_ns} == supplies:
            cuts = ", ".join(f"{unit} at {history.at(cut.t_ns)}" for (unit, _), cut in rebooted.items())
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f"the power supplies of {node} were switched off and on again one after the other ({cuts}), never "
                "all at once, and the machine kept running",
                *rebooted.values(),
                event,
            )
            rebooted = {}


def _certainty_verb(verdict: Verdict) -> str:
    return "was" if verdict is Verdict.FAIL else "may have been"
