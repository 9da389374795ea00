"""Seeded defects: two owners of an exclusive resource, and faulty fencing."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.intervals import FOREVER, Key
from fenceline.judge.timeline.node_states import PAUSED, POWER, QUORUM
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.event import Event, is_fencing
from tests.judge.seeded_defects.log_span import AlteredLog, LogSpan, add, keys_of, pick, seeded_defect

# -- exclusive resources --


def _pick_exclusive_resource(span: LogSpan, kind: str) -> tuple[Key, str, str] | None:
    """Return (key, its holder, a running node without it) for a resource that only one node may hold."""
    shared = span.topology.cluster_mountpoints
    return pick(span, (pair for pair in span.holder_pairs(kind) if pair[0][1] not in shared))


@seeded_defect("single mount", min_s=0.2)
def second_mount(span: LogSpan) -> AlteredLog:
    choice = _pick_exclusive_resource(span, "mount")
    return choice and add(span, span.ownership_events(choice[2], choice[0]))


def _taken_before_fencing(span: LogSpan, kind: str) -> AlteredLog:
    """The new owner does not wait for the fencing."""
    for power_off in span.history.events_of("power.off"):
        for service in span.topology.services.values():
            for key in keys_of(service) if service.active == "one" else ():
                intervals = span.history.held(key)
                old = next(
                    (
                        interval
                        for interval in intervals
                        if interval.node == power_off.node and interval.end.event is power_off
                    ),
                    None,
                )
                new = next(
                    (
                        interval
                        for interval in intervals
                        if interval.node != power_off.node and interval.start.latest_ns > power_off.t_ns
                    ),
                    None,
                )
                if key[0] != kind or key[1] in span.topology.cluster_mountpoints or not old or not new:
                    continue
                early_ns = power_off.t_ns - span.random.randrange(SECOND // 5, 2 * SECOND)
                if old.start.latest_ns < early_ns - SECOND:
                    return [
                        replace(event, t_ns=early_ns) if event.data is new.start.event.data else event
                        for event in span.events
                    ]
    return None


@seeded_defect("single mount")
def mounted_before_the_fencing(span: LogSpan) -> AlteredLog:
    return _taken_before_fencing(span, "mount")


@seeded_defect("fence before takeover")
def taken_before_the_fencing(span: LogSpan) -> AlteredLog:
    return _taken_before_fencing(span, span.random.choice(("mount", "address")))


@seeded_defect("single mount")
def released_after_the_takeover(span: LogSpan) -> AlteredLog:
    for key in (key for key in all_resource_keys(span.history.topology) if key[0] == "mount"):
        intervals = span.history.held(key)
        for old, new in zip(intervals, intervals[1:], strict=False):
            if (
                old.node != new.node
                and old.end
                and old.end.event
                and old.end.event.kind == "mount"
                and key[1] not in span.topology.cluster_mountpoints
            ):
                late_ns = new.start.latest_ns + span.random.randrange(SECOND // 5, 3 * SECOND)
                return [
                    replace(event, t_ns=late_ns) if event.data is old.end.event.data else event for event in span.events
                ]
    return None


@seeded_defect("single writer", min_s=0.3)
def second_writer(span: LogSpan) -> AlteredLog:
    luns = {
        resource.mountpoint: lun
        for service in span.topology.services.values()
        for resource in service.filesystems
        for lun in resource.disks.values()
    }
    choice = _pick_exclusive_resource(span, "mount")
    if choice is None or choice[0][1] not in luns:
        return None
    lun = luns[choice[0][1]]
    if not any(event.node == choice[1] and event.data["lun"] == lun for event in span.history.events_of("write")):
        return None  # this disk is not observed
    return add(span, (span.event(ns, "storage", choice[2], "write", lun=lun, count=3) for ns in span.timestamps(1.0)))


@seeded_defect("single writer", min_s=0.3)
def writes_after_its_fencing(span: LogSpan) -> AlteredLog:
    for power_off in span.history.events_of("power.off"):
        writes = [
            event
            for event in span.history.events_of("write")
            if event.node == power_off.node and event.t_ns < power_off.t_ns
        ]
        on_ns = next(
            (
                event.t_ns
                for event in span.history.events_of("power.on")
                if event.node == power_off.node and event.t_ns > power_off.t_ns
            ),
            span.history.log_end_ns,
        )
        if writes and on_ns - power_off.t_ns > SECOND:
            at_ns = power_off.t_ns + span.random.randrange(SECOND // 5, SECOND)
            return add(
                span, [span.event(at_ns, "storage", power_off.node, "write", lun=writes[-1].data["lun"], count=1)]
            )
    return None


@seeded_defect("single writer", min_s=0.3)
def second_primary(span: LogSpan) -> AlteredLog:
    for disk in span.topology.storage.drbd:
        key: Key = ("primary", disk.name)
        owners = span.holders(key)
        other = pick(span, span.nodes_without(key))
        if owners and other and not disk.dual_primary:
            return add(span, span.ownership_events(other, key))
    return None


@seeded_defect("no split brain")
def drbd_split_brain(span: LogSpan) -> AlteredLog:
    disk = pick(span, span.topology.storage.drbd)
    node = pick(span, span.nodes_without())
    return (
        disk
        and node
        and add(
            span,
            [
                span.event(
                    span.begin_ns,
                    "guest",
                    node,
                    "drbd.helper",
                    resource=disk.name,
                    status=None,
                    helper=span.random.choice(("initial-split-brain", "split-brain")),
                )
            ],
        )
    )


def _outlasts_handover(span: LogSpan) -> bool:
    return span.until_ns - span.begin_ns > (span.topology.stack.handover_s + 1) * SECOND


@seeded_defect("single VIP owner", min_s=0.3)
def second_address(span: LogSpan) -> AlteredLog:
    choice = _pick_exclusive_resource(span, "address")
    return choice and _outlasts_handover(span) and add(span, span.ownership_events(choice[2], choice[0])) or None


@seeded_defect("single VIP owner", min_s=3.0)
def another_mac_answers(span: LogSpan) -> AlteredLog:
    choice = _pick_exclusive_resource(span, "address")
    if choice is None or not _outlasts_handover(span):
        return None
    claims = [
        event
        for event in span.between(span.begin_ns, span.until_ns)
        if event.kind == "arp" and event.node == choice[1] and event.data["ip"] == choice[0][1]
    ]
    # Both nodes answer ARP requests, so they are seen to answer alternately.
    return (
        len(claims) > 2
        and add(span, (span.arp_event(event.t_ns + 1_000_000, choice[2], choice[0][1]) for event in claims[:-1]))
        or None
    )


@seeded_defect("single VIP owner")
def unknown_mac_answers(span: LogSpan) -> AlteredLog:
    choice = pick(span, span.holder_pairs("address"))
    return choice and add(span, [span.arp_event(span.begin_ns, None, choice[0][1])])


@seeded_defect("one instance")
def second_daemon(span: LogSpan) -> AlteredLog:
    choice = None if span.topology.stack.runs_everywhere else _pick_exclusive_resource(span, "listen")
    return choice and add(span, span.ownership_events(choice[2], choice[0]))


@seeded_defect("fence before takeover")
def taken_from_a_node_that_only_hangs(span: LogSpan) -> AlteredLog:
    """A takeover from a hanging node, which may resume with all its resources."""
    paused = [interval for interval in span.history.held(POWER) if interval.value == PAUSED]
    for interval in paused:
        end_ns = span.history.logged(interval.certain).end_ns
        if end_ns - interval.start.latest_ns < SECOND:
            continue
        begin_ns = span.random.randint(interval.start.latest_ns + SECOND // 2, end_ns - SECOND // 4)
        window = span.with_span(begin_ns, begin_ns + SECOND // 5, span.random)
        keys = [key for key in span.exclusive_keys() if interval.node in window.holders(key)]
        key, other = pick(span, keys), pick(span, window.nodes_without(*keys))
        if key and other and span.topology.stack.handover_s == 0:
            return add(span, [span.ownership_event(window.begin_ns, other, key, True)])
    return None


# -- fencing ----------------------------------------------------------------------------------------------------------


def _fence_request(span: LogSpan, node: str, action: str = "off") -> list[Event]:
    return [
        span.event(span.begin_ns, "bmc", node, "bmc.request", action=action, sender="10.0.0.12"),
        span.event(span.begin_ns + 10_000_000, "bmc", node, "bmc.done", action=action, ok=True, error=None),
    ]


def _with_node_off(span: LogSpan, node: str, why: str = "fence") -> list[Event]:
    """Return the log with ``node`` off during the span, and dropped by the other members."""
    begin_ns, on_ns = span.begin_ns + 5_000_000, span.end_ns
    others = [member for member in span.topology.cluster_nodes if member != node]
    new = _fence_request(span, node) if why == "fence" else []
    new.append(span.event(begin_ns, "machine", node, "power.off", why=why))
    new += [
        span.event(begin_ns + SECOND, "guest", member, "quorum", quorate=True, members=others, ring=99)
        for member in others
    ]
    if on_ns is not None:
        new.append(span.event(on_ns, "machine", node, "power.on"))
        new.append(span.event(on_ns + SECOND // 2, "guest", node, "agent.start"))
        new += [
            span.event(
                on_ns + SECOND, "guest", member, "quorum", quorate=True, ring=103, members=span.topology.cluster_nodes
            )
            for member in span.topology.cluster_nodes
        ]
    until_ns = None if on_ns is None else on_ns + SECOND // 2
    node_sources = ("guest", "client", "storage", "wire", "stack")
    remaining = span.events_without(
        lambda event: (
            event.node == node
            and event.source in node_sources
            and event.t_ns > begin_ns
            and (until_ns is None or event.t_ns < until_ns)
        )
    )
    return [*remaining, *new]


def _has_power_fencing(span: LogSpan) -> bool:
    return span.topology.fencing.method in ("ipmi", "levels")


def _idle_members(span: LogSpan) -> list[str]:
    """Return the members that were up throughout the span and ran no service."""
    return span.nodes_without(*(key for service in span.topology.services.values() for key in keys_of(service)))


@seeded_defect("fence before takeover", min_s=2.0)
def fence_device_reports_false_success(span: LogSpan) -> AlteredLog:
    node = pick(span, span.nodes_without()) if _has_power_fencing(span) else None
    return node and add(span, _fence_request(span, node, span.random.choice(("off", "reset"))))


def _is_before_first_fault(span: LogSpan) -> bool:
    """Return whether the span lies between readiness and the first fault."""
    ready_ns, fault_ns = span.history.ready_ns, span.history.first_fault_ns
    return ready_ns < span.begin_ns and span.until_ns < fault_ns


@seeded_defect("fence before takeover", min_s=4.0)
def another_node_is_cut(span: LogSpan) -> AlteredLog:
    """One node's fence device is called, and another node goes off."""
    candidates = span.nodes_without()
    if not _has_power_fencing(span) or len(candidates) < 2 or span.history.first_fault_ns == FOREVER:
        return None
    requested, victim = span.random.sample(candidates, 2)
    return [
        replace(event, node=requested)
        if event.kind.startswith("bmc.")
        and event.data.get("action") == "off"
        and span.begin_ns <= event.t_ns <= span.begin_ns + SECOND
        else event
        for event in _with_node_off(span, victim)
    ]


@seeded_defect("healthy cluster fences nobody", min_s=4.0)
def fenced_before_any_fault(span: LogSpan) -> AlteredLog:
    node = pick(span, _idle_members(span)) if _has_power_fencing(span) and _is_before_first_fault(span) else None
    return node and _with_node_off(span, node)


@seeded_defect("healthy cluster fences nobody", min_s=4.0)
def rebooted_before_any_fault(span: LogSpan) -> AlteredLog:
    node = pick(span, _idle_members(span)) if _is_before_first_fault(span) else None
    return node and _with_node_off(span, node, "reboot")


@seeded_defect("fenced only for cause", "one fault, one fencing", min_s=4.0)
def fenced_without_a_cause(span: LogSpan) -> AlteredLog:
    """A node is fenced that no fault or split affected, or long after the fault."""
    first_ns = span.history.first_fault_ns
    if not _has_power_fencing(span) or span.begin_ns < first_ns:
        return None
    impacts = [record.impact for record in fault_records(span.history) if record.begin.t_ns < span.begin_ns]
    touched = frozenset().union(*(impact.lost | impact.victims for impact in impacts))
    is_split = any(impact.dead_links or impact.lossy_links for impact in impacts)
    node = pick(span, (node for node in _idle_members(span) if span.is_quiet() or not is_split and node not in touched))
    return node and _with_node_off(span, node)


@seeded_defect("fenced only for cause", "evidence", min_s=4.0)
def a_machine_ends_by_itself(span: LogSpan) -> AlteredLog:
    """After the first fault, an unaffected node panics or reboots by itself."""
    first_ns = span.history.first_fault_ns
    if span.begin_ns < first_ns:
        return None
    node = pick(span, (node for node in span.nodes_without() if span.is_quiet() or span.is_unaffected(node)))
    return node and _with_node_off(span, node, span.random.choice(("panic", "reboot", "poweroff", "crash")))


@seeded_defect("one fault, one fencing", "fenced only for cause", min_s=2.0, max_s=4.0)
def fenced_again_while_booting(span: LogSpan) -> AlteredLog:
    for power_off in span.history.events_of("power.off"):
        power_on = next(
            (
                event
                for event in span.history.events_of("power.on")
                if event.node == power_off.node and event.t_ns > power_off.t_ns
            ),
            None,
        )
        if is_fencing(power_off) and power_on and _has_power_fencing(span):
            return _with_node_off(
                span.with_span(power_on.t_ns + SECOND // 4, power_on.t_ns + 4 * SECOND, span.random), power_off.node
            )
    return None


@seeded_defect("one fault, one fencing", "fenced only for cause", min_s=4.0)
def fenced_once_more(span: LogSpan) -> AlteredLog:
    """A node that was fenced and has rejoined is fenced again, without a new fault."""
    fencings = [
        event for event in span.history.events_of("power.off") if is_fencing(event) and event.t_ns < span.begin_ns
    ]
    faults = [event.t_ns for event in span.history.events_of("fault.begin")]
    node = pick(
        span,
        {event.node for event in fencings if not any(event.t_ns < ns < span.begin_ns for ns in faults)}
        & set(_idle_members(span)),
    )
    return node and _with_node_off(span, node)


@seeded_defect("no service without quorum")
def started_without_quorum(span: LogSpan) -> AlteredLog:
    for node in span.topology.cluster_nodes:
        for view in span.history.held(QUORUM, node):
            end_ns = span.history.logged(view.certain).end_ns
            begin_ns = view.start.latest_ns + SECOND * 3 // 10
            ignores_quorum = span.topology.stack.quorum.without_quorum == "ignore"
            if view.value or end_ns - begin_ns < SECOND * 3 // 10 or ignores_quorum:
                continue
            window = span.with_span(begin_ns, begin_ns + SECOND // 5, span.random)
            key = pick(
                span, (key for key in span.exclusive_keys() if window.is_up(node) and node not in window.holders(key))
            )
            if key:
                return add(span, window.ownership_events(node, key))
    return None


@seeded_defect("no service without quorum", min_s=25.0, max_s=40.0)
def kept_without_quorum(span: LogSpan) -> AlteredLog:
    """The owner of the services loses quorum, and keeps them for longer than allowed."""
    settings = span.topology.stack.quorum
    choice = pick(
        span, (pair for kind in ("mount", "address") for pair in span.holder_pairs(kind, active_passive_only=False))
    )
    if (
        choice is None
        or not span.is_up(choice[1])
        or settings.without_quorum not in ("stop", "suicide")
        or span.until_ns - span.begin_ns < (settings.stop_within + 1) * SECOND
    ):
        return None
    owner, members = choice[1], list(span.topology.cluster_nodes)
    # A lone node of three or more that claims quorum is a violation too.
    claims = len(members) > 2 and settings.policy == "majority" and not settings.last_man_standing
    new = [
        span.event(
            span.begin_ns,
            "guest",
            owner,
            "quorum",
            members=[owner],
            ring=99,
            quorate=claims and span.random.random() < 0.5,
        )
    ]
    if span.end_ns is not None:
        new.append(span.event(span.end_ns, "guest", owner, "quorum", quorate=True, members=members, ring=103))
    return [
        *span.events_without(lambda event: event.kind == "quorum" and event.node == owner and span.contains(event)),
        *new,
    ]
