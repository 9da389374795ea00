"""Seeded defects: lost records, services that stop, move or wait, and a cluster that does not settle."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import Key
from fenceline.model.event import Event
from tests.judge.planted.scenes import Made, Scene, add, keys_of, pick, plant

# -- records -----------------------------------------------------------------------------------------------------------


def _read_since(scene: Scene, edit: Callable[[list], list]) -> Made:
    """Return the log with ``edit`` applied to the records of every read after the scene's start."""
    changed = False

    def one(event: Event) -> Event:
        nonlocal changed
        if event.kind != "ledger.read" or event.data["sent_ns"] <= scene.begin_ns:
            return event
        records = edit([list(record) for record in event.data["records"]])
        changed |= records != event.data["records"]
        return replace(event, data=event.data | {"records": records})

    events = [one(event) for event in scene.events]
    return events if changed else None


def _acknowledged(scene: Scene) -> list[int]:
    """Return the records that were acknowledged during the scene and read later."""
    read_ns = max((event.data["sent_ns"] for event in scene.history.events_of("ledger.read")), default=0)
    return [
        event.data["id"]
        for event in scene.history.events_of("append")
        if event.data["ok"] and scene.within(event) and event.t_ns < read_ns
    ]


@plant("no lost acknowledgement", least_s=0.1, most_s=5.0)
def records_are_lost(scene: Scene) -> Made:
    if any(disk.protocol != "C" for disk in scene.topology.storage.drbd):
        return None
    gone = set(_acknowledged(scene))
    return gone and _read_since(scene, lambda records: [record for record in records if record[0] not in gone])


@plant("no lost acknowledgement", least_s=0.3, most_s=5.0)
def a_record_is_there_twice(scene: Scene) -> Made:
    twice = pick(scene, _acknowledged(scene))
    return twice and _read_since(
        scene,
        lambda records: [
            entry for record in records for entry in ([record, record] if record[0] == twice else [record])
        ],
    )


@plant("no lost acknowledgement", least_s=0.3, most_s=5.0)
def records_change_places(scene: Scene) -> Made:
    acknowledged = _acknowledged(scene)

    def swapped(records: list) -> list:
        at = [index for index, record in enumerate(records) if record[0] in acknowledged]
        if len(at) > 2:
            records[at[0]], records[at[-1]] = records[at[-1]], records[at[0]]
        return records

    return _read_since(scene, swapped)


@plant("no lost acknowledgement", least_s=0.1, most_s=1.0)
def nobody_reads_what_was_acknowledged(scene: Scene) -> Made:
    if not any(event.data["ok"] for event in scene.history.events_of("append")):
        return None
    return scene.but(lambda event: event.kind == "ledger.read")


@plant("same on every node", least_s=0.1, most_s=1.0)
def a_node_reads_something_else(scene: Scene) -> Made:
    shared = {name for name, service in scene.topology.services.items() if service.active == "all"}
    reads = [event for event in scene.history.events_of("ledger.read") if event.data.get("service") in shared]
    if len(reads) < 2 or not reads[0].data["records"]:
        return None
    last = reads[-1]
    return [
        replace(event, data=event.data | {"records": event.data["records"][1:]}) if event is last else event
        for event in scene.events
    ]


@plant("cluster file system freezes", least_s=3.0)
def it_writes_on_without_the_other(scene: Scene) -> Made:
    """A member is lost but keeps running, and the survivor keeps writing."""
    for name, service in scene.topology.services.items():
        if not any(part.mountpoint in scene.topology.cluster_mountpoints for part in service.filesystems):
            continue
        acks = [
            event
            for event in scene.history.events_of("append")
            if event.data["ok"]
            and scene.within(event)
            and event.data["service"] == name
            and event.data["sent_ns"] > scene.begin_ns + 1.5 * SECOND
        ]
        survivor = pick(scene, {event.data["from"] for event in acks})
        others = [member for member in scene.topology.cluster_nodes if member != survivor and scene.up(member)]
        if survivor and others:
            return _without(scene, survivor, others[0])
    return None


def _without(scene: Scene, node: str, lost: str) -> list[Event]:
    """Make ``node`` not see ``lost`` during the scene."""
    members = list(scene.topology.cluster_nodes)
    new = [
        scene.tell(
            scene.begin_ns,
            "guest",
            node,
            "quorum",
            quorate=True,
            ring=99,
            members=[member for member in members if member != lost],
        )
    ]
    if scene.end_ns is not None:
        new.append(scene.tell(scene.end_ns, "guest", node, "quorum", quorate=True, members=members, ring=103))
    return [*scene.but(lambda event: event.kind == "quorum" and event.node == node and scene.within(event)), *new]


# -- groups ------------------------------------------------------------------------------------------------------------


def _pick_stable_service(scene: Scene) -> tuple[str, list[Key], str, str] | None:
    """Return (service, its keys, a node that held all of them throughout, a running node that held none)."""
    kinds = ("address",) if scene.topology.stack.runs_everywhere else ("mount", "address", "listen")
    candidates = []
    for name, service in scene.topology.services.items():
        keys = [key for key in keys_of(service) if key[0] in kinds]
        owners = set.intersection(*(set(scene.held(key)) for key in keys)) if keys and service.active == "one" else ()
        candidates += [(name, keys, owner, other) for owner in owners for other in scene.free(*keys)]
    return pick(scene, candidates)


@plant("start order", least_s=0.1, most_s=1.0)
def started_in_another_order(scene: Scene) -> Made:
    """The first resource of a group starts after the last one."""
    if scene.topology.stack.runs_everywhere:
        return None
    for service in scene.topology.services.values():
        keys = keys_of(service)
        starts = [
            [interval.start.event for interval in scene.history.facts[key] if interval.start.event] for key in keys
        ]
        starts[-1] = [
            event
            for event in starts[-1]
            if any(
                interval.start.event is event
                and (interval.end is None or interval.end.latest_ns - event.t_ns > 2 * SECOND)
                for interval in scene.history.facts[keys[-1]]
            )
        ]
        if len(keys) < 2 or not starts[0] or not starts[-1]:
            continue
        first = pick(scene, starts[0])
        last = next((start for start in starts[-1] if start.node == first.node and start.t_ns > first.t_ns), None)
        if last and last.t_ns - first.t_ns < 10 * SECOND:
            return [replace(event, t_ns=last.t_ns + SECOND) if event is first else event for event in scene.events]
    return None


@plant("group together", least_s=1.5)
def the_address_is_elsewhere(scene: Scene) -> Made:
    choice = _pick_stable_service(scene)
    if choice is None or len(choice[1]) < 2 or scene.topology.stack.runs_everywhere:
        return None
    _, keys, owner, other = choice
    key = next((key for key in keys if key[0] == "address"), None)
    return key and add(scene, [*_released(scene, owner, [key]), *scene.holds(other, key)])


def _released(scene: Scene, node: str, keys: list[Key]) -> list[Event]:
    """Make ``node`` release ``keys`` during the scene."""
    new = [scene.fact(scene.begin_ns - index * 10_000_000, node, key, False) for index, key in enumerate(keys)]
    if scene.end_ns is not None:
        new += [scene.fact(scene.end_ns + (index + 5) * 10_000_000, node, key, True) for index, key in enumerate(keys)]
    return new


@plant("placement", least_s=6.0)
def services_on_the_wrong_nodes(scene: Scene) -> Made:
    """Colocated services are split, services that must be apart share a node, or a dependency stops too early."""
    candidates = []
    for service in scene.topology.services.values():
        mine = keys_of(service)
        for other in (*service.colocated_with, *service.apart_from, *service.after):
            theirs = keys_of(scene.topology.services[other])
            owners, other_owners = (scene.held(keys[0]) if keys else [] for keys in (mine, theirs))
            if not owners or not other_owners:
                continue
            if other in service.apart_from and scene.up(other_owners[0]):
                candidates.append([*_released(scene, owners[0], mine), *scene.holds(other_owners[0], *mine)])
            elif other in service.after:
                candidates.append(_released(scene, other_owners[0], theirs))
            elif other in service.colocated_with and (away := pick(scene, scene.free(*mine, *theirs))):
                candidates.append([*_released(scene, owners[0], mine), *scene.holds(away, *mine)])
    return candidates and add(scene, scene.random.choice(candidates)) or None


# -- moves -------------------------------------------------------------------------------------------------------------


def _pick_unaffected_service(scene: Scene) -> tuple[str, list[Key], str, str] | None:
    """Like ``_pick_stable_service``, but only where no fault justifies an interruption."""
    choice = _pick_stable_service(scene)
    alone = len(scene.topology.services) == 1 and not any(
        service.domain.failback for service in scene.topology.services.values()
    )
    if choice is None or scene.expects(choice[0]):
        return None
    return choice if scene.quiet() or (alone and scene.untouched(choice[2])) else None


@plant("moved only for cause", "healthy cluster fences nobody", least_s=0.3)
def restarted_without_a_cause(scene: Scene) -> Made:
    choice = _pick_unaffected_service(scene)
    return choice and add(scene, _released(scene, choice[2], choice[1][-1:]))


@plant("moved only for cause", "healthy cluster fences nobody", least_s=1.0)
def moved_without_a_cause(scene: Scene) -> Made:
    choice = _pick_unaffected_service(scene)
    return choice and add(scene, [*_released(scene, choice[2], choice[1]), *scene.holds(choice[3], *choice[1])])


@plant("standby takes over", least_s=1.0)
def it_waits_for_the_lost_node(scene: Scene) -> Made:
    """No node takes over: the service returns only with the machine that it was lost with."""
    history = scene.history
    if scene.topology.fencing.method == "sbd":
        return None  # A node that is back before msgwait has passed may keep its services.
    for cut in history.events_of("power.off"):
        for name, service in scene.topology.services.items():
            keys = keys_of(service)
            old = [
                interval
                for key in keys
                for interval in history.facts[key]
                if interval.node == cut.node
                and interval.end
                and interval.end.event is cut
                and cut.t_ns - interval.start.latest_ns > 2 * SECOND
            ]
            new = [
                interval
                for key in keys
                for interval in history.facts[key]
                if interval.node != cut.node and interval.start.latest_ns > cut.t_ns
            ]
            back = next(
                (
                    event
                    for event in history.events_of("quorum")
                    if event.node == cut.node and event.t_ns > cut.t_ns + SECOND and event.data["quorate"]
                ),
                None,
            )
            then = scene.at(cut.t_ns + 1, cut.t_ns + 1, scene.random)
            if any(
                (name, interval.node) in record.impact.unfit_for
                for interval in new
                for record in fault_records(history)
            ):
                continue  # the other node could not have taken over
            if (
                service.active == "all"
                or not keys
                or len(old) < len(keys)
                or not new
                or back is None
                or scene.topology.stack.runs_everywhere
                or then.expects(name)
            ):
                continue
            gone = {id(edge.event) for interval in new for edge in (interval.start, interval.end) if edge}
            rest = [
                event
                for event in scene.events
                if id(event) not in gone
                and not (
                    event.kind == "reply"
                    and event.data.get("service") == name
                    and cut.t_ns < event.t_ns < back.t_ns + SECOND
                )
            ]
            return [*rest, *(scene.fact(back.t_ns + SECOND, cut.node, key, True) for key in keys)]
    return None


@plant("new owner announces itself", least_s=0.1, most_s=1.0)
def nobody_is_told_of_the_new_owner(scene: Scene) -> Made:
    ready_ns = scene.history.ready_ns() or 0
    for key, held in scene.history.intervals_by_key("address"):
        for old, new in zip(held, held[1:], strict=False):
            until_ns = scene.history.log_end_ns if new.end is None else new.end.earliest_ns
            if old.node != new.node and new.start.latest_ns > ready_ns and until_ns - new.start.latest_ns > 4 * SECOND:
                return scene.but(
                    lambda event, node=new.node, since_ns=new.start.latest_ns - SECOND, ip=key[1]: (
                        event.node == node
                        and event.data.get("ip") == ip
                        and event.t_ns > since_ns
                        and (event.kind == "arp.sent" or event.data.get("how") == "gratuitous")
                    )
                )
    return None


# -- clients -----------------------------------------------------------------------------------------------------------


def _silent(scene: Scene, kind: str) -> Made:
    """A service that was answering stops for longer than its budget."""
    service = pick(
        scene,
        (
            name
            for name, settings in scene.topology.services.items()
            if scene.served(name) and scene.until_ns - scene.begin_ns > (settings.failover_budget + 5) * SECOND
        ),
    )
    return service and any(event.kind == kind for event in scene.events) and _unanswered(scene, service, kind) or None


def _unanswered(scene: Scene, service: str, kind: str) -> list[Event]:
    """No request of this ``kind`` is answered during the scene, and nothing is written."""
    return [
        replace(event, node=None, data=event.data | {"ok": False, "from": None, "error": "no connection"})
        if event.kind in (kind, "append") and event.data["service"] == service and scene.within(event)
        else event
        for event in scene.events
    ]


@plant("liveness at the end", least_s=30.0, most_s=60.0)
def no_answer_for_longer_than_the_budget(scene: Scene) -> Made:
    return _silent(scene, "reply")


@plant("liveness at the end", least_s=15.0, most_s=60.0)
def no_record_for_longer_than_the_budget(scene: Scene) -> Made:
    """The service answers, but acknowledges no record."""

    def may_be(name: str) -> bool:
        sent = [
            event.t_ns
            for event in scene.history.events_of("append")
            if scene.within(event) and event.data["service"] == name
        ]
        budget_s = scene.topology.services[name].failover_budget
        return bool(sent) and sent[-1] - sent[0] > (budget_s + 5) * SECOND and scene.served(name)

    service = pick(scene, filter(may_be, scene.topology.services))
    return service and _unanswered(scene, service, "append")


@plant("clients behind a router", least_s=30.0, most_s=60.0)
def no_answer_behind_the_router(scene: Scene) -> Made:
    return _silent(scene, "reply.routed")


# -- membership and health --


def _settled(scene: Scene) -> bool:
    """Return whether the last cause of a membership change is so long ago that the cluster must have settled."""
    moving = (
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
    quiet_ns = round(6 * (scene.topology.stack.forming_s or 0) * SECOND)
    return (
        quiet_ns > 0
        and scene.quiet()
        and not any(event.kind in moving for event in scene.history.between(scene.begin_ns - quiet_ns, scene.until_ns))
    )


@plant("membership settles", least_s=6.0, most_s=40.0)
def membership_is_formed_again_and_again(scene: Scene) -> Made:
    nodes = list(scene.topology.cluster_nodes)
    return (
        add(
            scene,
            (
                scene.tell(ns, "guest", node, "quorum", quorate=True, members=nodes, ring=1000 + 4 * number)
                for number, ns in enumerate(scene.every(1.5))
                for node in nodes
            ),
        )
        if _settled(scene)
        else None
    )


@plant("membership settles", least_s=20.0, most_s=50.0)
def a_member_is_missed_for_nothing(scene: Scene) -> Made:
    running = [node for node in scene.topology.cluster_nodes if scene.up(node)]
    is_long = scene.until_ns - scene.begin_ns > 6 * (scene.topology.stack.forming_s or 0) * SECOND
    return (
        _without(scene, *scene.random.sample(running, 2)) if len(running) > 1 and is_long and _settled(scene) else None
    )


@plant("evidence", least_s=12.0, most_s=40.0)
def a_node_is_not_heard(scene: Scene) -> Made:
    node = pick(scene, scene.free()) if scene.quiet() else None
    return node and scene.but(lambda event: event.node == node and event.source == "guest" and scene.within(event))


@plant("cluster answers", least_s=35.0, most_s=70.0)
def nobody_tells_the_state(scene: Scene) -> Made:
    budget_s = max(service.failover_budget for service in scene.topology.services.values()) + sum(
        record.impact.slower_s for record in fault_records(scene.history)
    )
    if scene.until_ns - scene.begin_ns < (budget_s + 6) * SECOND or not scene.free():
        return None
    remaining = scene.but(lambda event: event.kind == "state" and scene.within(event))
    return [
        *remaining,
        *(
            scene.tell(
                ns + 4 * SECOND,
                "stack",
                None,
                "state.unknown",
                asked_ns=ns,
                unreachable=[],
                nodes=list(scene.topology.cluster_nodes),
                error="crm_mon: no answer",
            )
            for ns in scene.every(5.0)
            if ns + 4 * SECOND < scene.until_ns
        ),
    ]


@plant("whole again", least_s=0.1, most_s=1.0)
def something_is_left_broken(scene: Scene) -> Made:
    problem = scene.random.choice(
        (
            "the resource web failed on rs-01",
            "the configuration differs on rs-02",
            "the replica of r0 on rs-02 is behind",
            "rs-02 is no member",
        )
    )
    events = [
        replace(event, data=event.data | {"problems": [problem]})
        if event.kind == "whole" and not event.data.get("skipped")
        else event
        for event in scene.events
    ]
    return events if events != list(scene.events) else None


@plant("single VIP owner", least_s=1.0)
def two_nodes_answer_the_clients(scene: Scene) -> Made:
    choice = _pick_stable_service(scene)
    if choice is None or scene.topology.services[choice[0]].real_servers:
        return None
    service, _, owner, other = choice
    answers = [
        event
        for event in scene.history.between(scene.begin_ns, scene.until_ns)
        if event.kind == "reply" and event.data["service"] == service and event.data.get("from") == owner
    ]
    by_turns = {id(event) for event in answers[1::2]}
    return (
        len(by_turns) > 3
        and [
            replace(event, node=other, data=event.data | {"from": other}) if id(event) in by_turns else event
            for event in scene.events
        ]
        or None
    )


@plant("liveness at the end", "moved only for cause", "healthy cluster fences nobody", least_s=3.0, most_s=20.0)
def no_answer_though_nothing_happened(scene: Scene) -> Made:
    service = pick(scene, (name for name in scene.topology.services if scene.served(name)))
    return _unanswered(scene, service, "reply") if service and scene.quiet() else None
