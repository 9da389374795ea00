"""A service is interrupted only for a cause, and once for each: it neither moves nor restarts without one."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.agreed import expected_outages, is_expected
from fenceline.judge.timeline.resource_actions import action_begin_event
from fenceline.judge.causes import Cause, Causes, Split
from fenceline.judge.cluster_fs import cluster_fs_losses
from fenceline.judge.exemptions.survivability import coupled_services, has_quorum, affects_service, required_services, exemption_reason
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import Ended, History, resource_key
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline
from fenceline.judge.registry import invariant
from fenceline.judge.starving import not_run
from fenceline.judge.timeline.ownership import Interruption, LostBy, interruptions, ownership_keys, interruptions_per_node
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict


@dataclass(slots=True)
class _Used:
    """What each cause has cost a service so far, by the cause."""

    #: Nodes that it has left for it, and nodes on which it was mended in place.
    left: dict[str, set[str]] = field(default_factory=dict)
    mended: dict[str, set[str]] = field(default_factory=dict)


@invariant("moved only for cause", order=170,
         violated_when="a service was moved, restarted or stopped without a fault that is a reason for it, or once more "
                "for a fault that had interrupted it already")
def moved_only_for_cause(history: History) -> CheckResult:
    """Once the cluster is ready, no service is moved, restarted or stopped without a fault that is a reason for it, and
    none twice for one: it may be mended in place once where a fault hits its node, and leave that node once.

    A reason is what costs the node that it is on, its storage host, or the service itself (``Cost``); for who
    depends on another service, or shares its fate, that one's reason, and its going back. Where the failover domain
    says ``failback: true``, each return of a node that is preferred is a reason to go there, once, and so is each
    failure there that the cluster forgets. What nothing could run may come and go, and so may what faults had left
    without quorum, or what stopped with its machine: whether that had to stop, other promises tell. A stop counts from
    its beginning, where the cluster software tells that. Of a service that is active on all nodes this is said of
    each one's own.
    """
    tally = Tally("moved only for cause")
    causes, when = Causes(history), impairment_timeline(history)
    expected = expected_outages(history)
    counts, notes = 0, []
    for name, service in history.topology.services.items():
        if name in expected:
            notes.append(f"the outage of {name} is expected")
        for found in interruptions_per_node(history, name) if service.active == "all" else [interruptions(history, name)]:
            used = _Used()
            for one in found:
                if is_expected(history, name, one.begin_ns):
                    continue
                counts += 1
                why = _objection(history, causes, when, used, one)
                if why is not None and not stood_still(history, one.old_owner, one.begin_ns, one.service):
                    doubt = not_run(history, one.begin_ns)
                    tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, one.begin_ns,
                              f"{_said(history, one)} {why}{doubt}", *one.events)
    notes.append(f"{counts} interruptions, each with a cause of its own" if counts else "nothing was interrupted")
    return tally.result("; ".join(notes))


def stood_still(history: History, node: str, ns: int, service: str | None = None) -> bool:
    """Whether the cluster file system (of ``service``, or any) on ``node`` had frozen for another node's sake, for so
    long that checks of it failed by ``ns``, and a stop after them."""
    checked_ns = _checked_ns(history.topology)
    return any(service in (None, name) and loss.survivor == node
               and loss.seen.t_ns + checked_ns <= min(ns, loss.until_ns(history))
               and ns <= loss.until_ns(history) + checked_ns for name, loss in cluster_fs_losses(history))


def _said(history: History, one: Interruption) -> str:
    said = f"{one.service} was interrupted on {one.old_owner} at {history.at(one.begin_ns)}"
    if one.new_owner is None:
        return f"{said}, not to be whole again in this log,"
    how = "was there again" if one.new_owner == one.old_owner else f"was on {one.new_owner}"
    return f"{said} and {how} from {history.at(one.end_ns)} on,"


def _objection(history: History, causes: Causes, when: list[tuple[int, Impairment]], used: _Used,
               one: Interruption) -> str | None:
    """Why ``one`` should not have been; None if it had a cause."""
    if one.how is LostBy.PAUSED and one.new_owner == one.old_owner and not _was_released(history, one):
        return None  # it stood still, and went on
    reasons = list(_reasons(history, causes, one))
    # it is the answer to all that was in force
    if (any([_take(history, used, cause, one) for cause in reasons]) or one.how in (LostBy.OFF, LostBy.UNKNOWN)
            or _is_excused(history, causes, when, one) or _lost_quorum(history, causes, one) or _follows(history, one)
            or _made_room(history, causes, one)):
        return None
    before = next(iter(reasons), None)
    one = _as_meant(history, causes, one)
    returned = _returned(history, causes, one)
    back = returned or _set_free(history, causes, one) or _forgiven(history, causes, one)
    if (back is not None and _wants_back(history.topology, one)
            and (key := f"return {back.t_ns}") not in used.left):
        used.left[key] = {one.old_owner}
        return None
    if before is not None:
        return f"though {before.title} had interrupted it already"
    if returned is not None:
        return (f"without a cause: {one.new_owner} had returned at {history.at(returned.t_ns)}, and its failover domain has "
                "no failback")
    first_ns = history.first_fault_ns()
    titles = dict.fromkeys(cause.title for cause in causes.in_force(one.begin_ns))
    if first_ns is None or one.begin_ns < first_ns:
        return "before any fault"
    return f"without a cause: {' and '.join(titles)} is none" if titles else "without a cause: no fault was in force"


def _was_released(history: History, one: Interruption) -> bool:
    """Whether the node that had the service gave some of it up meanwhile."""
    return any(held.node == one.old_owner and held.ended is Ended.RELEASED and held.end is not None
               and one.begin_ns < held.end.latest_ns <= (one.end_ns or history.log_end_ns)
               for key in ownership_keys(history, one.service) for held in history.facts.get(key, ()))


def _take(history: History, used: _Used, cause: Cause | Split, one: Interruption) -> bool:
    """Whether ``cause`` is still good for ``one``, which uses it up."""
    left, mended = used.left.setdefault(cause.id, set()), used.mended.setdefault(cause.id, set())
    # a split is decided when the service has left a side; if it had not, one of two has to give it up when they meet
    is_pulled = isinstance(cause, Split) and _lost_its_carrier(history, one)
    own = (not left or _had_by_two(history, one) or is_pulled if isinstance(cause, Split) else
           cause.afflicts(one.service, one.old_owner))
    if one.new_owner == one.old_owner:
        if mended or (left and not is_pulled):
            return False
        mended.add(one.old_owner)
        return True
    # one that was mended in place where the fault goes on may leave, and none comes to where it goes on
    if one.old_owner in left or (not own and (left or mended)):
        return False
    left.add(one.old_owner)
    return True


def _had_by_two(history: History, one: Interruption) -> bool:
    """Whether another node had the service as well when it was interrupted."""
    service = history.topology.services[one.service]
    keys = {resource_key(part) for part in service.group if part.kind != "daemon"} if service.active == "one" else ()
    return any(held.node != one.old_owner and held.covers(one.begin_ns)
               and any(running.covers(one.begin_ns) for running in history.running_intervals(held.node))
               for key in keys for held in history.facts.get(key, ()))


def _lost_its_carrier(history: History, one: Interruption) -> bool:
    """Whether a cable of the director that had the address was pulled since: VRRP gives it up for that, at once."""
    return history.topology.stack.moves_addresses_only and any(
        event.node == one.old_owner and one.owned_since_ns <= event.t_ns <= one.begin_ns for event in history.events_of("link.down"))


def _is_excused(history: History, causes: Causes, when: list[tuple[int, Impairment]], one: Interruption) -> bool:
    """Whether nothing could run the service when it stopped, or shortly before: what comes later is no reason. Nor is
    what was over when it came to where it then stopped: it ran there well."""
    since_ns = max(_stop_begun_ns(history, one) - causes.answer_ns, one.owned_since_ns)
    for index, (at_ns, impairment) in enumerate(when):
        until_ns = when[index + 1][0] if index + 1 < len(when) else history.log_end_ns
        if at_ns <= one.begin_ns and until_ns >= since_ns and exemption_reason(
                history.topology, one.service, impairment.impact, stays_in_place=True):
            return True
    return False


def _stop_begun_ns(history: History, one: Interruption) -> int:
    """When the cluster began to stop it, which may be long before that shows: a daemon that does not heed SIGTERM
    serves on until it is killed. Where nobody told, when it showed."""
    own = [(one.service, part) for part in history.topology.services[one.service].group]
    told = action_begin_event(history, "stop.begin", one.old_owner, own, one.owned_since_ns, one.begin_ns)
    return one.begin_ns if told is None else min(told.t_ns, one.begin_ns)


def _lost_quorum(history: History, causes: Causes, one: Interruption) -> bool:
    """Whether it had to be stopped, as its node was left with too few for a quorum, and faults account for each member
    that it missed. Their costs don't tell that: a lossy network or a daemon that is killed may cost a member, or not.
    A remote node goes by whichever member holds its connection."""
    topology = history.topology
    if topology.stack.quorum.without_quorum != "stop":
        return False
    members = frozenset(topology.cluster_nodes)
    earliest_ns = max(one.moving_since_ns, _stop_begun_ns(history, one) - causes.answer_ns)
    for event in history.events_of("quorum"):
        seen = frozenset(event.data.get("members") or ())
        if (event.data["quorate"] or not seen or one.old_owner in members - {event.node}
                or not earliest_ns <= event.t_ns <= one.begin_ns + event.late_ns):
            continue
        if not has_quorum(topology, causes.cost_at(event.t_ns), seen) and all(
                causes.took(node, event.t_ns) for node in members - seen):
            return True
    return False


def _follows(history: History, one: Interruption) -> bool:
    """Whether a service that it can't run without was interrupted just then, for which it had to stop first: what that
    one's cause was, is told of that one."""
    topology = history.topology
    until_ns = one.begin_ns + round(topology.stack.action_timeout_s * SECOND)
    return any(theirs.overlaps(one.begin_ns, until_ns)
               for name in required_services(topology, one.service) if one.service not in required_services(topology, name)
               for theirs in interruptions(history, name))


def _made_room(history: History, causes: Causes, one: Interruption) -> bool:
    """Whether a service that it must be apart from came to its node instead: it had been sent there, or that was the
    only one left for it."""
    topology = history.topology
    for name, other in topology.services.items():
        if name not in topology.services[one.service].apart_from and one.service not in other.apart_from:
            continue
        for theirs in interruptions(history, name):
            if theirs.new_owner != one.old_owner or theirs.begin_ns > (one.end_ns or history.log_end_ns) or (
                    theirs.end_ns < one.begin_ns):
                continue
            reasons = [cause for cause in _reasons(history, causes, theirs) if isinstance(cause, Cause)]
            unfit = {theirs.old_owner} | {node for cause in reasons for node in topology.service_nodes
                                    if cause.afflicts(name, node)}
            if any(_sends(cause, name, one.old_owner) for cause in reasons) or (
                    reasons and set(topology.preferred_nodes(name)) - unfit == {one.old_owner}):
                return True
    return False


def _reasons(history: History, causes: Causes, one: Interruption) -> Iterator[Cause | Split]:
    """What may have interrupted it, the latest first."""
    topology = history.topology
    in_place, stopped_ns = one.new_owner == one.old_owner, _stop_begun_ns(history, one)
    sharing = (required_services if in_place else coupled_services)(topology, one.service)
    machines = {one.old_owner, *(topology.storage_host(name) for name in sharing)}
    for cause in reversed(causes.faults):
        if _was_over(topology, cause, one) and not _was_put_off(causes, sharing, cause, one.begin_ns):
            continue
        cost = cause.cost
        if any((name, one.old_owner) in cost.unmanaged_on for name in sharing):
            cost = replace(cost, unfit=cost.unfit - {one.old_owner})  # nothing is started there, and nothing stopped
        hit = any(affects_service(topology, name, one.old_owner, cost, in_place=in_place) for name in sharing)
        if not hit:
            continue
        since_ns = one.begin_ns
        if cause.begin_ns <= one.begin_ns:
            hangs = _fails_checks(topology, sharing, one.old_owner, cost, in_place=in_place)
            since_ns = max(cause.begin_ns, stopped_ns - (_checked_ns(topology) if hangs else 0))
        if _was_put_off(causes, sharing, cause, one.begin_ns) or any(
                causes.lasts(cause, node, since_ns) for node in machines if node is not None):
            yield cause
    yield from (split for split in causes.splitting(one.old_owner, one.begin_ns) if not _was_won(history, split, one))


def _was_won(history: History, split: Split, one: Interruption) -> bool:
    """Whether somebody of the other side had been fenced by then: the split is decided, and this side goes on,
    unless it was shot too."""
    return not _is_being_shut_down(history, one.old_owner, one.begin_ns) and any(
        split.cut_ns <= event.t_ns < one.begin_ns and any(
            one.old_owner in side and event.node not in side for side in split.sides) for event in history.fencing_events())


def _is_being_shut_down(history: History, node: str, ns: int) -> bool:
    """Whether at ``ns`` the fencing device of ``node`` had pressed its power button, and waited for it."""
    told = [event for event in history.events_of("bmc.request", "bmc.done")
            if event.node == node and event.data.get("action") in CUTTING]
    return any(asked.kind == "bmc.request" and asked.t_ns <= ns <= done.t_ns and done.data.get("mode") == "gentle"
               for asked, done in pairwise(told))


def _was_over(topology: Topology, cause: Cause, one: Interruption) -> bool:
    """Whether the service was sought a new node only when ``cause`` was over, so that it came there when all was well.
    What runs on all nodes comes to none."""
    over_ns = cause.record.ended_ns
    return topology.services[one.service].active == "one" and over_ns is not None and over_ns <= one.moving_since_ns


def _was_put_off(causes: Causes, sharing: frozenset[str], cause: Cause, ns: int) -> bool:
    """Whether the cluster had been told to leave the service alone when ``cause`` came, and answers it now, as it is
    no longer. To leave it alone is itself no reason to touch it."""
    return cause.begin_ns <= ns and any(
        sharing & told.cost.unmanaged and told.begin_ns <= cause.until_ns and cause.begin_ns <= told.until_ns
        and told.record.ended_ns is not None and told.record.ended_ns <= ns <= told.until_ns for told in causes.faults)


def _fails_checks(topology: Topology, sharing: frozenset[str], node: str, cost: Impact, *, in_place: bool) -> bool:
    """Whether checks on ``node`` may hang under ``cost``: not where the node itself was out, and they with it; nor
    for a service network that is cut, or standby, of which they notice nothing."""
    elsewhere = replace(cost, lost=cost.lost - {node}, left=cost.left - {node}, unfit=cost.unfit - {node})
    return any(affects_service(topology, name, node, elsewhere, in_place=in_place) for name in sharing)


def _checked_ns(topology: Topology) -> int:
    """How long (ns) after a fault is over a check may still fail that was begun under it."""
    return round(common_impacts.MONITOR_TIMEOUT_S * SECOND) if topology.stack.manages_resources else 0


def _wants_back(topology: Topology, one: Interruption) -> bool:
    domain = topology.services[one.service].domain
    return domain.failback and one.new_owner is not None and domain.prefers(one.new_owner, one.old_owner)


def _as_meant(history: History, causes: Causes, one: Interruption) -> Interruption:
    """``one`` as it would have ended: where the log does so first, or the node that it was going back to was lost, or
    cut off, on the way."""
    def is_turned_round(node: str) -> bool:
        return any(one.begin_ns <= cause.begin_ns <= (one.end_ns or history.log_end_ns)
                   and (cause.afflicts(one.service, node) or cause.cost.unheard) for cause in causes.faults)

    for node in history.topology.preferred_nodes(one.service):
        meant = replace(one, new_owner=node)
        if node != one.new_owner and _wants_back(history.topology, meant) and (one.new_owner is None or is_turned_round(node)):
            return meant
    return one


def _set_free(history: History, causes: Causes, one: Interruption) -> Event | None:
    """The end of what an administrator had sent the service away by, while ``one.old`` had it."""
    sharing = coupled_services(history.topology, one.service)
    ended = {cause.record.id for cause in causes.faults if cause.cost.disturbed & sharing}
    return next((event for event in reversed(history.events_of("fault.healed")) if str(event.data.get("id")) in ended
                 and one.owned_since_ns < event.t_ns <= one.begin_ns), None)


def _sends(cause: Cause, service: str, node: str | None) -> bool:
    """Whether somebody had ``service`` go to ``node`` by ``cause``."""
    return node in cause.record.targets and service in cause.cost.disturbed


def _forgiven(history: History, causes: Causes, one: Interruption) -> Event | None:
    """What showed that the service had failed on ``one.new``, where the cluster forgets that by itself."""
    if not history.topology.stack.clears_failures(history.topology, one.service):
        return None
    left = (before for before in interruptions(history, one.service) if before.old_owner == one.new_owner
            and before.how is LostBy.RELEASED and before.begin_ns < one.begin_ns and before.events
            and not any(_sends(cause, one.service, before.new_owner) for cause in causes.in_force(before.begin_ns)))
    return max((before.events[-1] for before in left), key=lambda event: event.t_ns, default=None)


def _returned(history: History, causes: Causes, one: Interruption) -> Event | None:
    """What shows that ``one.new`` came back while ``one.old`` had the service, or was getting it."""
    def within(event: Event) -> bool:
        return one.moving_since_ns < event.t_ns <= one.begin_ns

    found = [event for event in history.events_of("power.on", "power.resumed")
             if event.node == one.new_owner and within(event) and not event.data.get("baseline")]
    healed = {cause.record.id for cause in causes.faults if one.new_owner in cause.record.targets}
    found += [event for event in history.events_of("fault.healed") if str(event.data.get("id")) in healed and within(event)]
    members: frozenset[str] | None = None
    for event in history.events_of("quorum"):
        if event.node != one.old_owner:
            continue
        now = frozenset(event.data.get("members") or ())
        if members is not None and one.new_owner in now - members and within(event):
            found.append(event)
        members = now
    return max(found, key=lambda event: event.t_ns, default=None) if one.new_owner != one.old_owner else None
