"""What only one node may have at a time: the mount, the address; and how it may change hands."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, is_after, check_overlap
from fenceline.judge.handover import gave_in, got_back, has_not_heard, may_yet_settle, settled, slept
from fenceline.judge.timeline.history import OFF, ON, PAUSED, Edge, Ended, History, Interval, Key, describe_start
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.requests import DIRECT, ROUTED, requests_of
from fenceline.judge.reservations import usable
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: How long (ns) after "done" the machine may at most be seen to stop: the two are stamped by different threads.
BMC_TOLERANCE_NS = SECOND
#: Where the request of an answer was not seen, it is taken to be this old (ns).
_BMC_ASKED_NS = 5 * SECOND
CUTTING = frozenset({"off", "cycle", "reset"})


@invariant("single mount", order=10, safety=True, step_text="the file system was never mounted on two nodes",
         violated_when="a file system that is not a cluster file system was mounted on two nodes at one instant (a "
                "paused node still holds its mounts)")
def single_mount(history: History) -> CheckResult:
    """A file system that is not a cluster file system is mounted on at most one node at any instant.

    A paused node keeps its mounts: it will write on when it is resumed. One whose key was taken from the disk will not.
    """
    tally = Tally("single mount")
    for key, intervals in _not_shared(history):
        for one, other in pairs(usable(history, key, intervals)):
            verdict, at_ns = check_overlap(one, other)
            if verdict is not Verdict.PASS:
                tally.add(verdict, at_ns, f"{key[1]} {_was(verdict)} mounted on two nodes: "
                          f"{history.describe(one)} and {history.describe(other)}", *one.events, *other.events)
    mounts = ", ".join(str(key[1]) for key, _ in _not_shared(history)) or "no file system"
    return tally.result(f"never on two nodes at once: {mounts}")


@invariant("single VIP owner", order=40, safety=True, step_text="the VIP never had two owners",
         violated_when="two executing nodes had the VIP, two MACs answered for it in turn, two nodes answered its clients "
                "in turn, or a stranger did. By VRRP "
                "both may have it for `advert_interval` while it is preempted: the one that takes it says so in "
                "an advert, and the other lets go on hearing that; or both took it at once, as directors that "
                "boot together do, and one gives in on the other's first advert")
def single_vip_owner(history: History) -> CheckResult:
    """A VIP is configured on at most one executing node, and claimed on the wire by one owner after the other."""
    tally = Tally("single VIP owner")
    for key, intervals in history.intervals_by_key("address"):
        for one, other in pairs(live_pieces(history, intervals)):
            verdict, at_ns = check_overlap(one, other)
            if verdict is not Verdict.PASS and not settled(history, one, other):
                verdict = Verdict.UNKNOWN if may_yet_settle(history, one, other) else verdict
                tally.add(verdict, at_ns, f"{key[1]} {_was(verdict)} configured on two executing nodes: "
                          f"{history.describe(one)} and {history.describe(other)}", *one.events, *other.events)
    _judge_claims(history, tally)
    _judge_answers(history, tally)
    vips = ", ".join(str(key[1]) for key, _ in history.intervals_by_key("address")) or "no address"
    return tally.result(f"never had two owners: {vips}")


@invariant("fence before takeover", order=60, safety=True, step_text="nothing was taken over before the fencing",
         violated_when="a node took over a mount, VIP or daemon that another had not released and had not yet stopped "
                "executing; or a fencing device said \"off\" and the machine went on, or it cut another node's power; "
                "or a node's power supplies were switched off and on one after the other, never all at once")
def fence_before_takeover(history: History) -> CheckResult:
    """What a node did not release starts elsewhere only after that node stopped executing, or was kept off its disk.

    Paused is not stopped. And a fencing device that says "off" must have cut the power, and that of its own node; of a
    node with several power supplies all must have been off at once.
    """
    tally = Tally("fence before takeover")
    takeovers = 0
    ports = exclusive_ports(history.topology)
    daemons = ((key, intervals) for key, intervals in history.intervals_by_key("listen") if key[1] in ports)
    for key, intervals in (*_not_shared(history), *history.intervals_by_key("address"), *daemons):
        last: dict[str, Interval] = {}
        for interval in usable(history, key, intervals):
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
    return tally.result("nothing was taken over from a node that might still have used it" if takeovers
                         else "nothing was taken over")


def _not_shared(history: History) -> Iterable[tuple[Key, tuple[Interval, ...]]]:
    """The mounts that only one node may have at a time: all but those of the topology's cluster file systems."""
    shared = history.topology.cluster_mountpoints
    return ((key, intervals) for key, intervals in history.intervals_by_key("mount") if key[1] not in shared)


def exclusive_ports(topology: Topology) -> dict[int, str]:
    """The ports that may be open on one node only, with whose they are: "nginx of web". No two services share one."""
    if topology.stack.runs_everywhere:
        return {}  # they run on every member, always
    return {daemon.port: f"{daemon.name} of {name}" for name, service in topology.services.items()
            if service.active == "one" for daemon in service.daemons}


def pairs(intervals: Iterable[Interval]) -> Iterable[tuple[Interval, Interval]]:
    """Those of two nodes that are not clearly apart; ``intervals`` are sorted by start."""
    active: list[Interval] = []
    for interval in intervals:
        earliest = interval.start.earliest_ns
        active = [one for one in active if one.end is None or one.end.latest_ns > earliest]
        yield from ((one, interval) for one in active if one.node != interval.node)
        active.append(interval)


def live_pieces(history: History, intervals: Iterable[Interval]) -> list[Interval]:
    """The pieces of ``intervals`` during which their nodes executed, by start."""
    return sorted((piece for interval in intervals for piece in _while_executing(history, interval)),
                  key=lambda piece: (piece.start.latest_ns, piece.node))


def _while_executing(history: History, interval: Interval) -> Iterable[Interval]:
    """The pieces of ``interval`` during which its node executed: a paused node answers nobody."""
    for running in history.running_intervals(interval.node):
        start = _later(interval.start, running.start)
        ends = [one.end for one in (interval, running) if one.end is not None]
        if not ends:
            yield Interval(interval.node, interval.key, start)
            continue
        end = min(ends, key=lambda edge: edge.latest_ns)
        why = interval.ended if end is interval.end else Ended.OFF
        end = Edge(min(edge.earliest_ns for edge in ends), end.latest_ns, end.event)
        if start.latest_ns < end.latest_ns:
            yield Interval(interval.node, interval.key, start, end, why)


def _later(one: Edge, other: Edge) -> Edge:
    last = max(one, other, key=lambda edge: edge.latest_ns)
    return Edge(max(one.earliest_ns, other.earliest_ns), last.latest_ns, last.event)


def _judge_claims(history: History, tally: Tally) -> None:
    """ARP on the wire: no stranger; and whoever lost the address to another claims it only if it got it again."""
    owned = {key[1]: intervals for key, intervals in history.intervals_by_key("address")}
    current: dict[str, Event] = {}
    lost: dict[tuple[str, tuple[str, str | None]], tuple[Event, Event]] = {}
    for claim in history.events_of("arp"):
        ip, who = str(claim.data.get("ip")), _claimer(claim)
        mac = who[0]
        if ip not in owned:
            continue
        if claim.node is None:
            tally.add(Verdict.FAIL, claim.t_ns, f"a stranger, {mac}, claimed {ip} at {history.at(claim.t_ns)}", claim)
            continue
        if (ip, who) in lost and has_not_heard(history, claim, lost[ip, who][1]):
            continue
        before = current.get(ip)
        current[ip] = claim
        if before is not None and _claimer(before) != who:
            lost[ip, _claimer(before)] = (before, claim)
        if (ip, who) in lost:
            own, rival = lost.pop((ip, who))
            if not (_acquired(owned[ip], claim, rival) or _outlived(history, owned[ip], claim, rival)):
                tally.add(Verdict.FAIL, claim.t_ns,
                          f"{claim.node} ({mac}) claimed {ip} at {history.at(claim.t_ns)}, though {rival.node} had "
                          f"claimed it at {history.at(rival.t_ns)} and {claim.node} had not got it again",
                          own, rival, claim)


def _claimer(claim: Event) -> tuple[str, str | None]:
    """Whose claim it is: a card's; a virtual machine has the same one wherever it runs, and there the node tells."""
    return str(claim.data.get("mac")).lower(), claim.node


def _judge_answers(history: History, tally: Tally) -> None:
    """What clients get: whoever lost them to another node answers again only if it got the address again."""
    for name, service in history.topology.services.items():
        if service.vip is None or service.active != "one" or service.real_servers:
            continue
        intervals = history.facts.get(("address", str(service.vip.address)), ())
        for kind in (DIRECT, ROUTED):
            current: Event | None = None
            lost: dict[str, Event] = {}
            for request in requests_of(history, name, kind):
                answer = request.event
                if not request.ok or answer.node is None or (current is not None and current.node == answer.node):
                    continue
                rival = lost.pop(answer.node, None)
                if rival is not None and request.sent_ns > rival.t_ns and not (
                        _acquired(intervals, answer, rival) or _outlived(history, intervals, answer, rival)):
                    tally.add(Verdict.FAIL, answer.t_ns, f"{answer.node} answered a client of {name} at "
                              f"{history.at(answer.t_ns)}, though {rival.node} had answered at "
                              f"{history.at(rival.t_ns)} and {answer.node} had not got the address again",
                              rival, answer)
                if current is not None:
                    lost[str(current.node)] = answer
                current = answer


def _acquired(intervals: Iterable[Interval], claim: Event, rival: Event) -> bool:
    """Whether the claim's node got the address since the rival's claim. Its own report may trail the wire by 1 s."""
    return any(interval.node == claim.node and interval.start.latest_ns >= rival.t_ns
               and interval.start.earliest_ns <= claim.t_ns + SECOND for interval in intervals)


def _outlived(history: History, intervals: Iterable[Interval], claim: Event, rival: Event) -> bool:
    """Whether the claim's node has the address since it and the rival took it at once, and the rival gave in; or since
    it woke up and the rival let it have it back."""
    if any(other.node == rival.node and got_back(history, other, claim.node, claim.t_ns) for other in intervals):
        return True
    return any(own.node == claim.node and other.node == rival.node and gave_in(history, own, other)
               and other.start.earliest_ns - SECOND <= rival.t_ns <= other.end.latest_ns
               and own.start.latest_ns <= other.start.latest_ns and (own.end is None or own.end.latest_ns >= claim.t_ns)
               for own in intervals for other in intervals)


def _judge_takeover(history: History, tally: Tally, key: Key, before: Interval, now: Interval) -> None:
    came_after = False if before.end is None else is_after(before.end, now.start)
    is_asleep = slept(history, before, now)
    if came_after or is_asleep or settled(history, before, now):
        return
    at_ns = now.start.latest_ns
    power = history.power_at(before.node, at_ns)
    doing = {ON: "went on executing", PAUSED: "was only paused, not fenced", OFF: "was off"}[power]
    fate = {Ended.OPEN: "it never released it", Ended.RELEASED: "it released it only",
            Ended.OFF: "it was powered off only",
            Ended.PREEMPTED: "its key was taken from the disk only", Ended.VOID: "its agent restarted"}[before.ended]
    when = "" if before.end is None else f" at {history.at(before.end.latest_ns)}"
    may_settle = is_asleep is None or may_yet_settle(history, before, now)
    doubt = ("; but there the log ends" if may_settle else "" if came_after is False
             else "; within the error bounds it may have been the other way round")
    tally.add(Verdict.FAIL if came_after is False and not may_settle else Verdict.UNKNOWN, at_ns,
              f"{now.node} {describe_start(key)} at {history.at(at_ns)} while {before.node}, which had it since "
              f"{history.at(before.start.latest_ns)}, {doing}: {fate}{when}{doubt}", *before.events, *now.events)


def _judge_device(history: History, tally: Tally, done: Event) -> None:
    """A ``bmc.done`` that says the power was cut: it must have been."""
    if done.node is None or done.data.get("action") not in CUTTING or not done.data.get("ok"):
        return
    asked_ns = max((event.t_ns for event in history.by_kind.get("bmc.request", ())
                    if event.node == done.node and event.data.get("action") == done.data["action"]
                    and event.t_ns <= done.t_ns), default=done.t_ns - _BMC_ASKED_NS)
    limit_ns = done.t_ns + BMC_TOLERANCE_NS
    for interval in history.power.get(done.node, ()):
        if interval.value == OFF and interval.start.earliest_ns <= limit_ns and (
                interval.end is None or interval.end.latest_ns >= asked_ns):
            return
    # a log that ends at once can't show what came next
    verdict = Verdict.FAIL if history.log_end_ns >= limit_ns else Verdict.UNKNOWN
    tally.add(verdict, done.t_ns, f"the fencing device of {done.node} said \"{done.data['action']}\" was done at "
              f"{history.at(done.t_ns)}, but the machine went on executing", done)


def _judge_target(history: History, tally: Tally, cut: Event) -> None:
    """A fencing device that was asked to cut its node's power and cuts another's, which nobody asked for."""
    if cut.data.get("why") != "fence":
        return
    asked = [event for event in history.by_kind.get("bmc.request", ())
             if event.data.get("action") in CUTTING and event.t_ns <= cut.t_ns]
    if any(event.node == cut.node for event in asked):
        return
    for request in asked:
        done = any(event.node == request.node and event.data.get("action") == request.data["action"]
                   and request.t_ns <= event.t_ns < cut.t_ns for event in history.by_kind.get("bmc.done", ()))
        if not done:
            tally.add(Verdict.FAIL, cut.t_ns, f"{cut.node} was fenced at {history.at(cut.t_ns)}, though only the "
                      f"fencing device of {request.node} had been asked for \"{request.data['action']}\" (at "
                      f"{history.at(request.t_ns)}): it is wired to another node", request, cut)
            return


def _judge_supplies(history: History, tally: Tally, node: str) -> None:
    """A node with several power supplies: each switched off and on again, one after the other, is no fencing. Every
    unit told the truth, and the cluster takes the node for safe."""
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
            if set(off) == supplies:  # all at once: one that was off already has no other sign of it
                off, rebooted = {}, {}
            continue
        if outlet in off:
            rebooted[outlet] = off.pop(outlet)
        since_ns = event.t_ns - round(history.topology.fencing.timeout * SECOND)
        if {one for one, cut in rebooted.items() if cut.t_ns >= since_ns} == supplies:
            told = ", ".join(f"{unit} at {history.at(cut.t_ns)}" for (unit, _), cut in rebooted.items())
            tally.add(Verdict.FAIL, event.t_ns, f"the power supplies of {node} were switched off and on again one "
                      f"after the other ({told}), never all at once, and the machine went on executing",
                      *rebooted.values(), event)
            rebooted = {}


def _was(verdict: Verdict) -> str:
    return "was" if verdict is Verdict.FAIL else "may have been"
