"""Invariant: one node at a time has a virtual IP address (VIP)."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.vrrp import handover, is_handover_pending, just_resumed, not_heard_yet, rival_yielded
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Key, Span, overlaps
from fenceline.judge.timeline.requests import DIRECT, ROUTED, is_relayed, requests_of
from fenceline.judge.timeline.resources import addresses, service_of, vip_key
from fenceline.model.event import Arp, ArpSeen, Event, Request
from fenceline.model.verdict import CheckResult, Harm, Verdict


@invariant(
    "single VIP owner",
    harm=Harm.TWO_OWNERS,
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
    tally, keys = Tally("single VIP owner"), addresses(history.topology)
    for key in keys:
        for verdict, overlap, earlier, later in overlaps(history.while_running(history.held(key))):
            verdict = Verdict.UNKNOWN if is_handover_pending(history, earlier, later) else verdict
            verb = "was" if verdict is Verdict.FAIL else "may have been"
            reason = f"{key[1]} {verb} configured on two running nodes: {history.describe(earlier, later)}"
            tally.add(
                verdict,
                history.logged(overlap),
                reason,
                *earlier.events,
                *later.events,
                unless=handover(history, earlier, later),
                kind="two-owners",
                service=service_of(history.topology, key),
                nodes=(earlier.node, later.node),
            )
        _judge_claims(history, tally, key)
    for name, service in history.topology.services.items():
        if service.vip and service.active == "one" and not is_relayed(history.topology, name):
            for kind in (DIRECT, ROUTED):
                _judge_replies(history, tally, name, kind)
    vips = tally.require_observed(history, keys)
    return tally.result(vips and f"never had two owners: {vips}", otherwise="no VIP")


def _judge_claims(history: History, tally: Tally, key: Key) -> None:
    """Check ARP claims: none comes from outside the cluster, and none from a node that has lost the address."""
    current: Arp | None = None
    # By claimer: its last claim, and the rival's claim that superseded it.
    lost: dict[tuple[str, str | None], tuple[Arp, Arp]] = {}
    for claim in (claim for claim in history.of(ArpSeen) if claim.ip == key[1]):
        mac, node = claimer = _claimer(claim)
        subject = f"claimed {claim.ip} at {history.at(claim.t_ns)}"
        if node is None:
            tally.fail(
                claim.t_ns,
                f"an unknown machine, {mac}, {subject}",
                claim,
                kind="claimed-by-stranger",
                service=service_of(history.topology, key),
            )
            continue
        if claimer in lost and tally.use(not_heard_yet(history, claim, lost[claimer][1])):
            continue
        if current is not None and _claimer(current) != claimer:
            lost[_claimer(current)] = (current, claim)
        current = claim
        if claimer in lost:
            previous, rival = lost.pop(claimer)
            reason = f"{node} ({mac}) {subject}, though {rival.node} had claimed it at {history.at(rival.t_ns)}"
            _require_reacquired(
                history, tally, key, f"{reason} and {node} had not reacquired it", previous, rival, claim
            )


def _claimer(claim: Arp) -> tuple[str, str | None]:
    """Return the MAC address and the node of ``claim``. A VM that is a cluster resource keeps its MAC when it moves."""
    return claim.mac.lower(), claim.node


def _judge_replies(history: History, tally: Tally, name: str, kind: str) -> None:
    """Check replies to clients: a node that another has replaced answers again only after reacquiring the address."""
    current: Request | None = None
    rivals: dict[str | None, Request] = {}
    for reply in (reply for reply in requests_of(history, name, kind) if reply.ok and reply.node is not None):
        if reply.node in rivals and tally.use(just_resumed(history, reply, rivals[reply.node])):
            continue
        if current is not None and current.node != reply.node:
            rivals[current.node] = reply
        current = reply
        rival = rivals.pop(reply.node, None)
        if rival is not None and reply.sent_ns > rival.t_ns:
            reason = (
                f"{reply.node} answered a client of {name} at {history.at(reply.t_ns)}, though {rival.node} had "
                f"answered at {history.at(rival.t_ns)} and {reply.node} had not reacquired the address"
            )
            _require_reacquired(history, tally, vip_key(history.topology.services[name]), reason, rival, reply)


def _require_reacquired(history: History, tally: Tally, key: Key, reason: str, *events: Event) -> None:
    """Check that the node of the last event acquired the address after the rival's event before it."""
    *_, rival, claim = events
    since_rival = Span(rival.t_ns, claim.t_ns + SECOND)  # the node's report may lag
    if not any(held.start.span.touches(since_rival) for held in history.held(key, claim.node)):
        tally.fail(
            claim.t_ns,
            reason,
            *events,
            unless=rival_yielded(history, history.held(key), claim, rival),
            kind="old-owner-answered",
            service=service_of(history.topology, key),
            nodes=(str(claim.node), str(rival.node)),
        )
