"""Seeded defects: lost records, services that stop, move or wait, and a cluster that does not settle."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.intervals import Key
from fenceline.judge.timeline.resources import addresses
from fenceline.model.event import Event
from tests.judge.seeded_defects.log_span import AlteredLog, LogSpan, add, keys_of, pick, seeded_defect

# -- records -----------------------------------------------------------------------------------------------------------


def _with_edited_reads(span: LogSpan, edit: Callable[[list], list]) -> AlteredLog:
    """Return the log with ``edit`` applied to the records of every read after the span's start."""
    changed = False

    def edited(event: Event) -> Event:
        nonlocal changed
        if event.kind != "ledger.read" or event.data["sent_ns"] <= span.begin_ns:
            return event
        records = edit([list(record) for record in event.data["records"]])
        changed |= records != event.data["records"]
        return replace(event, data=event.data | {"records": records})

    events = [edited(event) for event in span.events]
    return events if changed else None


def _acknowledged(span: LogSpan) -> list[int]:
    """Return the records that were acknowledged during the span and read later."""
    read_ns = max((event.data["sent_ns"] for event in span.history.events_of("ledger.read")), default=0)
    return [
        event.data["id"]
        for event in span.history.events_of("append")
        if event.data["ok"] and span.contains(event) and event.t_ns < read_ns
    ]


@seeded_defect("durability", min_s=0.1, max_s=5.0)
def records_are_lost(span: LogSpan) -> AlteredLog:
    if any(disk.protocol != "C" for disk in span.topology.storage.drbd):
        return None
    lost_ids = set(_acknowledged(span))
    return lost_ids and _with_edited_reads(
        span, lambda records: [record for record in records if record[0] not in lost_ids]
    )


@seeded_defect("durability", min_s=0.3, max_s=5.0)
def a_record_is_there_twice(span: LogSpan) -> AlteredLog:
    duplicated_id = pick(span, _acknowledged(span))
    return duplicated_id and _with_edited_reads(
        span,
        lambda records: [
            entry for record in records for entry in ([record, record] if record[0] == duplicated_id else [record])
        ],
    )


@seeded_defect("durability", min_s=0.3, max_s=5.0)
def records_change_places(span: LogSpan) -> AlteredLog:
    acknowledged = _acknowledged(span)

    def swapped(records: list) -> list:
        positions = [index for index, record in enumerate(records) if record[0] in acknowledged]
        if len(positions) > 2:
            records[positions[0]], records[positions[-1]] = records[positions[-1]], records[positions[0]]
        return records

    return _with_edited_reads(span, swapped)


@seeded_defect("durability", min_s=0.1, max_s=1.0)
def records_are_never_read_back(span: LogSpan) -> AlteredLog:
    if not any(event.data["ok"] for event in span.history.events_of("append")):
        return None
    return span.events_without(lambda event: event.kind == "ledger.read")


@seeded_defect("same on every node", min_s=0.1, max_s=1.0)
def a_node_reads_something_else(span: LogSpan) -> AlteredLog:
    shared = {name for name, service in span.topology.services.items() if service.active == "all"}
    reads = [event for event in span.history.events_of("ledger.read") if event.data.get("service") in shared]
    if len(reads) < 2 or not reads[0].data["records"]:
        return None
    last = reads[-1]
    return [
        replace(event, data=event.data | {"records": event.data["records"][1:]}) if event.data is last.data else event
        for event in span.events
    ]


@seeded_defect("cluster file system freezes", min_s=3.0)
def survivor_writes_before_fencing(span: LogSpan) -> AlteredLog:
    """A member is lost but keeps running, and the survivor keeps writing."""
    for name, service in span.topology.services.items():
        if not any(resource.mountpoint in span.topology.cluster_mountpoints for resource in service.filesystems):
            continue
        acks = [
            event
            for event in span.history.events_of("append")
            if event.data["ok"]
            and span.contains(event)
            and event.data["service"] == name
            and event.data["sent_ns"] > span.begin_ns + 1.5 * SECOND
        ]
        survivor = pick(span, {event.sender for event in acks})
        others = [member for member in span.topology.cluster_nodes if member != survivor and span.is_up(member)]
        if survivor and others:
            return _with_member_unseen(span, survivor, others[0])
    return None


def _with_member_unseen(span: LogSpan, node: str, lost: str) -> list[Event]:
    """Make ``node`` not see ``lost`` during the span."""
    members = list(span.topology.cluster_nodes)
    new = [
        span.event(
            span.begin_ns,
            "guest",
            node,
            "quorum",
            quorate=True,
            ring=99,
            members=[member for member in members if member != lost],
        )
    ]
    if span.end_ns is not None:
        new.append(span.event(span.end_ns, "guest", node, "quorum", quorate=True, members=members, ring=103))
    return [
        *span.events_without(lambda event: event.kind == "quorum" and event.node == node and span.contains(event)),
        *new,
    ]


# -- groups ------------------------------------------------------------------------------------------------------------


def _pick_stable_service(span: LogSpan) -> tuple[str, list[Key], str, str] | None:
    """Return (service, its keys, a node that held all of them throughout, a running node that held none)."""
    kinds = ("address",) if span.topology.stack.runs_everywhere else ("mount", "address", "listen")
    candidates = []
    for name, service in span.topology.services.items():
        keys = [key for key in keys_of(service) if key[0] in kinds]
        owners = set.intersection(*(set(span.holders(key)) for key in keys)) if keys and service.active == "one" else ()
        candidates += [(name, keys, owner, other) for owner in owners for other in span.nodes_without(*keys)]
    return pick(span, candidates)


@seeded_defect("start order", min_s=0.1, max_s=1.0)
def started_in_another_order(span: LogSpan) -> AlteredLog:
    """The first resource of a group starts after the last one."""
    if span.topology.stack.runs_everywhere:
        return None
    for service in span.topology.services.values():
        keys = keys_of(service)
        starts = [[interval.start.event for interval in span.history.held(key) if interval.start.event] for key in keys]
        starts[-1] = [
            event
            for event in starts[-1]
            if any(
                interval.start.event == event and interval.end.latest_ns - event.t_ns > 2 * SECOND
                for interval in span.history.held(keys[-1])
            )
        ]
        if len(keys) < 2 or not starts[0] or not starts[-1]:
            continue
        first = pick(span, starts[0])
        last = next((start for start in starts[-1] if start.node == first.node and start.t_ns > first.t_ns), None)
        if last and last.t_ns - first.t_ns < 10 * SECOND:
            return [
                replace(event, t_ns=last.t_ns + SECOND) if event.data is first.data else event for event in span.events
            ]
    return None


@seeded_defect("group together", min_s=1.5)
def the_address_is_elsewhere(span: LogSpan) -> AlteredLog:
    choice = _pick_stable_service(span)
    if choice is None or len(choice[1]) < 2 or span.topology.stack.runs_everywhere:
        return None
    _, keys, owner, other = choice
    key = next((key for key in keys if key[0] == "address"), None)
    return key and add(span, [*_released(span, owner, [key]), *span.ownership_events(other, key)])


def _released(span: LogSpan, node: str, keys: list[Key]) -> list[Event]:
    """Make ``node`` release ``keys`` during the span."""
    new = [span.ownership_event(span.begin_ns - index * 10_000_000, node, key, False) for index, key in enumerate(keys)]
    if span.end_ns is not None:
        new += [
            span.ownership_event(span.end_ns + (index + 5) * 10_000_000, node, key, True)
            for index, key in enumerate(keys)
        ]
    return new


@seeded_defect("placement", min_s=6.0)
def services_on_the_wrong_nodes(span: LogSpan) -> AlteredLog:
    """Colocated services are split, services that must be apart share a node, or a dependency stops too early."""
    candidates = []
    for service in span.topology.services.values():
        keys = keys_of(service)
        for other in (*service.colocated_with, *service.apart_from, *service.after):
            other_keys = keys_of(span.topology.services[other])
            owners, other_owners = (span.holders(keys[0]) if keys else [] for keys in (keys, other_keys))
            if not owners or not other_owners:
                continue
            if other in service.apart_from and span.is_up(other_owners[0]):
                candidates.append([*_released(span, owners[0], keys), *span.ownership_events(other_owners[0], *keys)])
            elif other in service.after:
                candidates.append(_released(span, other_owners[0], other_keys))
            elif other in service.colocated_with and (idle_node := pick(span, span.nodes_without(*keys, *other_keys))):
                candidates.append([*_released(span, owners[0], keys), *span.ownership_events(idle_node, *keys)])
    return candidates and add(span, span.random.choice(candidates)) or None


# -- moves -------------------------------------------------------------------------------------------------------------


def _pick_unaffected_service(span: LogSpan) -> tuple[str, list[Key], str, str] | None:
    """Like ``_pick_stable_service``, but only where no fault justifies an interruption."""
    choice = _pick_stable_service(span)
    is_only_service = len(span.topology.services) == 1 and not any(
        service.domain.failback for service in span.topology.services.values()
    )
    if choice is None or span.expects_outage(choice[0]):
        return None
    return choice if span.is_quiet() or (is_only_service and span.is_unaffected(choice[2])) else None


@seeded_defect("moved only for cause", "healthy cluster fences nobody", min_s=0.3)
def restarted_without_a_cause(span: LogSpan) -> AlteredLog:
    choice = _pick_unaffected_service(span)
    if choice is None:
        return None
    _, keys, owner, _ = choice
    return add(span, _released(span, owner, keys[-1:]))


@seeded_defect("moved only for cause", "healthy cluster fences nobody", min_s=1.0)
def moved_without_a_cause(span: LogSpan) -> AlteredLog:
    choice = _pick_unaffected_service(span)
    if choice is None:
        return None
    _, keys, owner, other = choice
    return add(span, [*_released(span, owner, keys), *span.ownership_events(other, *keys)])


@seeded_defect("standby takes over", min_s=1.0)
def service_waits_for_the_lost_node(span: LogSpan) -> AlteredLog:
    """No node takes over: the service returns only with the machine that it was lost with."""
    history = span.history
    if span.topology.fencing.method == "sbd":
        return None  # A node that is back before msgwait has passed may keep its services.
    for power_off in history.events_of("power.off"):
        for name, service in span.topology.services.items():
            keys = keys_of(service)
            old = [
                interval
                for key in keys
                for interval in history.held(key)
                if interval.node == power_off.node
                and interval.end.event is power_off
                and power_off.t_ns - interval.start.latest_ns > 2 * SECOND
            ]
            new = [
                interval
                for key in keys
                for interval in history.held(key)
                if interval.node != power_off.node and interval.start.latest_ns > power_off.t_ns
            ]
            rejoin = next(
                (
                    event
                    for event in history.events_of("quorum")
                    if event.node == power_off.node and event.t_ns > power_off.t_ns + SECOND and event.data["quorate"]
                ),
                None,
            )
            instant = span.with_span(power_off.t_ns + 1, power_off.t_ns + 1, span.random)
            if any(
                (name, interval.node) in record.impact.ineligible_for
                for interval in new
                for record in fault_records(history)
            ):
                continue  # the other node could not have taken over
            if (
                service.active == "all"
                or not keys
                or len(old) < len(keys)
                or not new
                or rejoin is None
                or span.topology.stack.runs_everywhere
                or instant.expects_outage(name)
            ):
                continue
            removed_ids = {id(event.data) for interval in new for event in interval.events}
            remaining = [
                event
                for event in span.events
                if id(event.data) not in removed_ids
                and not (
                    event.kind == "reply"
                    and event.data.get("service") == name
                    and power_off.t_ns < event.t_ns < rejoin.t_ns + SECOND
                )
            ]
            return [
                *remaining,
                *(span.ownership_event(rejoin.t_ns + SECOND, power_off.node, key, True) for key in keys),
            ]
    return None


@seeded_defect("new owner announces itself", min_s=0.1, max_s=1.0)
def new_owner_sends_no_gratuitous_arp(span: LogSpan) -> AlteredLog:
    ready_ns = span.history.ready_ns
    for key in addresses(span.history.topology):
        intervals = span.history.held(key)
        for old, new in zip(intervals, intervals[1:], strict=False):
            until_ns = span.history.logged(new.certain).end_ns
            if old.node != new.node and new.start.latest_ns > ready_ns and until_ns - new.start.latest_ns > 4 * SECOND:
                return span.events_without(
                    lambda event, node=new.node, since_ns=new.start.latest_ns - SECOND, ip=key[1]: (
                        event.node == node
                        and event.data.get("ip") == ip
                        and event.t_ns > since_ns
                        and (event.kind == "arp.sent" or event.data.get("how") == "gratuitous")
                    )
                )
    return None


# -- clients -----------------------------------------------------------------------------------------------------------


def _with_outage_over_budget(span: LogSpan, kind: str) -> AlteredLog:
    """A service that was answering stops for longer than its budget."""
    service = pick(
        span,
        (
            name
            for name, settings in span.topology.services.items()
            if span.is_served(name) and span.until_ns - span.begin_ns > (settings.failover_budget + 5) * SECOND
        ),
    )
    return service and any(event.kind == kind for event in span.events) and _unanswered(span, service, kind) or None


def _unanswered(span: LogSpan, service: str, kind: str) -> list[Event]:
    """No request of this ``kind`` is answered during the span, and nothing is written."""
    return [
        replace(event, node=None, data=event.data | {"ok": False, "sender": None, "error": "no connection"})
        if event.kind in (kind, "append") and event.data["service"] == service and span.contains(event)
        else event
        for event in span.events
    ]


@seeded_defect("failover budget", min_s=30.0, max_s=60.0)
def no_answer_for_longer_than_the_budget(span: LogSpan) -> AlteredLog:
    return _with_outage_over_budget(span, "reply")


@seeded_defect("failover budget", min_s=15.0, max_s=60.0)
def no_record_for_longer_than_the_budget(span: LogSpan) -> AlteredLog:
    """The service answers, but acknowledges no record."""

    def is_candidate(name: str) -> bool:
        sent = [
            event.t_ns
            for event in span.history.events_of("append")
            if span.contains(event) and event.data["service"] == name
        ]
        budget_s = span.topology.services[name].failover_budget
        return bool(sent) and sent[-1] - sent[0] > (budget_s + 5) * SECOND and span.is_served(name)

    service = pick(span, filter(is_candidate, span.topology.services))
    return service and _unanswered(span, service, "append")


@seeded_defect("clients behind a router", min_s=30.0, max_s=60.0)
def no_answer_behind_the_router(span: LogSpan) -> AlteredLog:
    return _with_outage_over_budget(span, "reply.routed")


# -- membership and health --


def _has_settled(span: LogSpan) -> bool:
    """Return whether the last cause of a membership change is so long ago that the cluster must have settled."""
    membership_causes = (
        "power.on",
        "power.off",
        "power.paused",
        "power.resumed",
        "link.down",
        "link.up",
        "agent.start",
        "fault.begin",
        "fault.injected",
        "fault.confirmed",
        "fault.healed",
        "quorum",
        "ready",
    )
    quiet_ns = round(6 * (span.topology.stack.forming_s or 0) * SECOND)
    return (
        quiet_ns > 0
        and span.is_quiet()
        and not any(event.kind in membership_causes for event in span.between(span.begin_ns - quiet_ns, span.until_ns))
    )


@seeded_defect("membership settles", min_s=6.0, max_s=40.0)
def membership_is_formed_again_and_again(span: LogSpan) -> AlteredLog:
    nodes = list(span.topology.cluster_nodes)
    return (
        add(
            span,
            (
                span.event(ns, "guest", node, "quorum", quorate=True, members=nodes, ring=1000 + 4 * number)
                for number, ns in enumerate(span.timestamps(1.5))
                for node in nodes
            ),
        )
        if _has_settled(span)
        else None
    )


@seeded_defect("membership settles", min_s=20.0, max_s=50.0)
def a_member_is_missed_for_nothing(span: LogSpan) -> AlteredLog:
    """A node loses sight of a running member, although no fault is active."""
    running = [node for node in span.topology.cluster_nodes if span.is_up(node)]
    is_long = span.until_ns - span.begin_ns > 6 * (span.topology.stack.forming_s or 0) * SECOND
    return (
        _with_member_unseen(span, *span.random.sample(running, 2))
        if len(running) > 1 and is_long and _has_settled(span)
        else None
    )


@seeded_defect("evidence", min_s=12.0, max_s=40.0)
def a_node_is_not_heard(span: LogSpan) -> AlteredLog:
    node = pick(span, span.nodes_without()) if span.is_quiet() else None
    return node and span.events_without(
        lambda event: event.node == node and event.source == "guest" and span.contains(event)
    )


@seeded_defect("cluster answers", min_s=35.0, max_s=70.0)
def status_queries_get_no_answer(span: LogSpan) -> AlteredLog:
    budget_s = max(service.failover_budget for service in span.topology.services.values()) + sum(
        record.impact.slower_s for record in fault_records(span.history)
    )
    if span.until_ns - span.begin_ns < (budget_s + 6) * SECOND or not span.nodes_without():
        return None
    remaining = span.events_without(lambda event: event.kind == "state" and span.contains(event))
    return [
        *remaining,
        *(
            span.event(
                ns + 4 * SECOND,
                "stack",
                None,
                "state.unknown",
                asked_ns=ns,
                unreachable=[],
                nodes=list(span.topology.cluster_nodes),
                error="crm_mon: no answer",
            )
            for ns in span.timestamps(5.0)
            if ns + 4 * SECOND < span.until_ns
        ),
    ]


@seeded_defect("recovery", min_s=0.1, max_s=1.0)
def problem_remains_after_recovery(span: LogSpan) -> AlteredLog:
    problem = span.random.choice(
        (
            "the resource web failed on rs-01",
            "the configuration differs on rs-02",
            "the replica of r0 on rs-02 is behind",
            "rs-02 is no member",
        )
    )
    events = [
        replace(event, data=event.data | {"problems": [problem]})
        if event.kind == "recovery" and not event.data.get("skipped")
        else event
        for event in span.events
    ]
    return events if events != list(span.events) else None


@seeded_defect("single VIP owner", min_s=1.0)
def two_nodes_answer_the_clients(span: LogSpan) -> AlteredLog:
    choice = _pick_stable_service(span)
    if choice is None or span.topology.services[choice[0]].real_servers:
        return None
    service, _, owner, other = choice
    answers = [
        event
        for event in span.between(span.begin_ns, span.until_ns)
        if event.kind == "reply" and event.data["service"] == service and event.data.get("sender") == owner
    ]
    alternate_ids = {id(event) for event in answers[1::2]}
    return (
        len(alternate_ids) > 3
        and [
            replace(event, node=other, data=event.data | {"sender": other}) if id(event) in alternate_ids else event
            for event in span.events
        ]
        or None
    )


@seeded_defect("failover budget", "moved only for cause", "healthy cluster fences nobody", min_s=3.0, max_s=20.0)
def no_answer_though_nothing_happened(span: LogSpan) -> AlteredLog:
    service = pick(span, (name for name in span.topology.services if span.is_served(name)))
    return _unanswered(span, service, "reply") if service and span.is_quiet() else None
