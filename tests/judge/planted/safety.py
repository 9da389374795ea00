"""Seeded defects: two owners of an exclusive resource, and faulty fencing."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import PAUSED, Key
from fenceline.model.event import Event, is_fencing
from tests.judge.planted.scenes import Made, Scene, add, keys_of, pick, plant

# -- exclusive resources --


def _exclusive(scene: Scene, kind: str) -> tuple[Key, str, str] | None:
    shared = scene.topology.cluster_mountpoints
    return pick(scene, (pair for pair in scene.pairs(kind) if pair[0][1] not in shared))


@plant("single mount", least_s=0.2)
def second_mount(scene: Scene) -> Made:
    choice = _exclusive(scene, "mount")
    return choice and add(scene, scene.holds(choice[2], choice[0]))


def _taken_early(scene: Scene, kind: str) -> Made:
    """The new owner does not wait for the fencing."""
    for cut in scene.history.events_of("power.off"):
        for service in scene.topology.services.values():
            for key in keys_of(service) if service.active == "one" else ():
                held = scene.history.facts.get(key, ())
                old = next(
                    (
                        interval
                        for interval in held
                        if interval.node == cut.node and interval.end and interval.end.event is cut
                    ),
                    None,
                )
                new = next(
                    (
                        interval
                        for interval in held
                        if interval.node != cut.node and interval.start.latest_ns > cut.t_ns
                    ),
                    None,
                )
                if key[0] != kind or key[1] in scene.topology.cluster_mountpoints or not old or not new:
                    continue
                early_ns = cut.t_ns - scene.random.randrange(SECOND // 5, 2 * SECOND)
                if old.start.latest_ns < early_ns - SECOND:
                    return [
                        replace(event, t_ns=early_ns) if event is new.start.event else event for event in scene.events
                    ]
    return None


@plant("single mount")
def mounted_before_the_fencing(scene: Scene) -> Made:
    return _taken_early(scene, "mount")


@plant("fence before takeover")
def taken_before_the_fencing(scene: Scene) -> Made:
    return _taken_early(scene, scene.random.choice(("mount", "address")))


@plant("single mount")
def released_after_the_takeover(scene: Scene) -> Made:
    for key, held in scene.history.intervals_by_key("mount"):
        for old, new in zip(held, held[1:], strict=False):
            if (
                old.node != new.node
                and old.end
                and old.end.event
                and old.end.event.kind == "mount"
                and key[1] not in scene.topology.cluster_mountpoints
            ):
                late_ns = new.start.latest_ns + scene.random.randrange(SECOND // 5, 3 * SECOND)
                return [replace(event, t_ns=late_ns) if event is old.end.event else event for event in scene.events]
    return None


@plant("single writer", least_s=0.3)
def second_writer(scene: Scene) -> Made:
    luns = {
        part.mountpoint: lun
        for service in scene.topology.services.values()
        for part in service.filesystems
        for lun in part.disks.values()
    }
    choice = _exclusive(scene, "mount")
    if choice is None or choice[0][1] not in luns:
        return None
    lun = luns[choice[0][1]]
    if not any(event.node == choice[1] and event.data["lun"] == lun for event in scene.history.events_of("write")):
        return None  # this disk is not observed
    return add(scene, (scene.tell(ns, "storage", choice[2], "write", lun=lun, count=3) for ns in scene.every(1.0)))


@plant("single writer", least_s=0.3)
def writes_after_its_fencing(scene: Scene) -> Made:
    for cut in scene.history.events_of("power.off"):
        last = [event for event in scene.history.events_of("write") if event.node == cut.node and event.t_ns < cut.t_ns]
        on_ns = next(
            (
                event.t_ns
                for event in scene.history.events_of("power.on")
                if event.node == cut.node and event.t_ns > cut.t_ns
            ),
            scene.history.log_end_ns,
        )
        if last and on_ns - cut.t_ns > SECOND:
            at_ns = cut.t_ns + scene.random.randrange(SECOND // 5, SECOND)
            return add(scene, [scene.tell(at_ns, "storage", cut.node, "write", lun=last[-1].data["lun"], count=1)])
    return None


@plant("single writer", least_s=0.3)
def second_primary(scene: Scene) -> Made:
    for disk in scene.topology.storage.drbd:
        key: Key = ("primary", disk.name)
        owners = scene.held(key)
        other = pick(scene, scene.free(key))
        if owners and other and not disk.dual_primary:
            return add(scene, scene.holds(other, key))
    return None


@plant("no split brain")
def replicas_of_two_histories(scene: Scene) -> Made:
    disk = pick(scene, scene.topology.storage.drbd)
    node = pick(scene, scene.free())
    return (
        disk
        and node
        and add(
            scene,
            [
                scene.tell(
                    scene.begin_ns,
                    "guest",
                    node,
                    "drbd.helper",
                    resource=disk.name,
                    status=None,
                    helper=scene.random.choice(("initial-split-brain", "split-brain")),
                )
            ],
        )
    )


def _long_enough(scene: Scene) -> bool:
    return scene.until_ns - scene.begin_ns > (scene.topology.stack.handover_s + 1) * SECOND


@plant("single VIP owner", least_s=0.3)
def second_address(scene: Scene) -> Made:
    choice = _exclusive(scene, "address")
    return choice and _long_enough(scene) and add(scene, scene.holds(choice[2], choice[0])) or None


@plant("single VIP owner", least_s=3.0)
def another_mac_answers(scene: Scene) -> Made:
    choice = _exclusive(scene, "address")
    if choice is None or not _long_enough(scene):
        return None
    claims = [
        event
        for event in scene.history.between(scene.begin_ns, scene.until_ns)
        if event.kind == "arp" and event.node == choice[1] and event.data["ip"] == choice[0][1]
    ]
    # Both nodes answer ARP requests, so they are seen to answer alternately.
    return (
        len(claims) > 2
        and add(scene, (scene.claim(event.t_ns + 1_000_000, choice[2], choice[0][1]) for event in claims[:-1]))
        or None
    )


@plant("single VIP owner")
def a_stranger_answers(scene: Scene) -> Made:
    choice = pick(scene, scene.pairs("address"))
    return choice and add(scene, [scene.claim(scene.begin_ns, None, choice[0][1])])


@plant("one instance")
def second_daemon(scene: Scene) -> Made:
    choice = None if scene.topology.stack.runs_everywhere else _exclusive(scene, "listen")
    return choice and add(scene, scene.holds(choice[2], choice[0]))


@plant("fence before takeover")
def taken_from_a_node_that_only_hangs(scene: Scene) -> Made:
    """A takeover from a hanging node, which may resume with all its resources."""
    paused = [interval for views in scene.history.power.values() for interval in views if interval.value == PAUSED]
    for interval in paused:
        end_ns = scene.history.log_end_ns if interval.end is None else interval.end.earliest_ns
        if end_ns - interval.start.latest_ns < SECOND:
            continue
        begin_ns = scene.random.randint(interval.start.latest_ns + SECOND // 2, end_ns - SECOND // 4)
        span = scene.at(begin_ns, begin_ns + SECOND // 5, scene.random)
        keys = [key for key in scene.exclusive_keys() if interval.node in span.held(key)]
        key, other = pick(scene, keys), pick(scene, span.free(*keys))
        if key and other and scene.topology.stack.handover_s == 0:
            return add(scene, [scene.fact(span.begin_ns, other, key, True)])
    return None


# -- fencing ----------------------------------------------------------------------------------------------------------


def _fence_request(scene: Scene, node: str, action: str = "off") -> list[Event]:
    return [
        scene.tell(scene.begin_ns, "bmc", node, "bmc.request", action=action, **{"from": "10.0.0.12"}),
        scene.tell(scene.begin_ns + 10_000_000, "bmc", node, "bmc.done", action=action, ok=True, error=None),
    ]


def _stopped(scene: Scene, node: str, why: str = "fence") -> list[Event]:
    """Return the log with ``node`` off during the scene, and dropped by the other members."""
    begin_ns, on_ns = scene.begin_ns + 5_000_000, scene.end_ns
    others = [member for member in scene.topology.cluster_nodes if member != node]
    new = _fence_request(scene, node) if why == "fence" else []
    new.append(scene.tell(begin_ns, "machine", node, "power.off", why=why))
    new += [
        scene.tell(begin_ns + SECOND, "guest", member, "quorum", quorate=True, members=others, ring=99)
        for member in others
    ]
    if on_ns is not None:
        new.append(scene.tell(on_ns, "machine", node, "power.on"))
        new.append(scene.tell(on_ns + SECOND // 2, "guest", node, "agent.start"))
        new += [
            scene.tell(
                on_ns + SECOND, "guest", member, "quorum", quorate=True, ring=103, members=scene.topology.cluster_nodes
            )
            for member in scene.topology.cluster_nodes
        ]
    until_ns = None if on_ns is None else on_ns + SECOND // 2
    its = ("guest", "client", "storage", "wire", "stack")
    gone = scene.but(
        lambda event: (
            event.node == node
            and event.source in its
            and event.t_ns > begin_ns
            and (until_ns is None or event.t_ns < until_ns)
        )
    )
    return [*gone, *new]


def _fences(scene: Scene) -> bool:
    return scene.topology.fencing.method in ("ipmi", "levels")


def _idle(scene: Scene) -> list[str]:
    """Return the members that were up throughout the scene and ran no service."""
    return scene.free(*(key for service in scene.topology.services.values() for key in keys_of(service)))


@plant("fence before takeover", least_s=2.0)
def the_device_lies(scene: Scene) -> Made:
    node = pick(scene, scene.free()) if _fences(scene) else None
    return node and add(scene, _fence_request(scene, node, scene.random.choice(("off", "reset"))))


def _healthy(scene: Scene) -> bool:
    """Return whether the scene lies between readiness and the first fault."""
    ready_ns, fault_ns = scene.history.ready_ns(), scene.history.first_fault_ns()
    return ready_ns is not None and ready_ns < scene.begin_ns and (fault_ns is None or scene.until_ns < fault_ns)


@plant("fence before takeover", least_s=4.0)
def another_node_is_cut(scene: Scene) -> Made:
    """One node's fence device is called, and another node goes off."""
    some = scene.free()
    if not _fences(scene) or len(some) < 2 or scene.history.first_fault_ns() is None:
        return None
    asked, cut = scene.random.sample(some, 2)
    return [
        replace(event, node=asked)
        if event.kind.startswith("bmc.")
        and event.data.get("action") == "off"
        and scene.begin_ns <= event.t_ns <= scene.begin_ns + SECOND
        else event
        for event in _stopped(scene, cut)
    ]


@plant("healthy cluster fences nobody", least_s=4.0)
def fenced_before_any_fault(scene: Scene) -> Made:
    node = pick(scene, _idle(scene)) if _fences(scene) and _healthy(scene) else None
    return node and _stopped(scene, node)


@plant("healthy cluster fences nobody", least_s=4.0)
def rebooted_before_any_fault(scene: Scene) -> Made:
    node = pick(scene, _idle(scene)) if _healthy(scene) else None
    return node and _stopped(scene, node, "reboot")


@plant("fenced only for cause", "one fault, one fencing", least_s=4.0)
def fenced_without_a_cause(scene: Scene) -> Made:
    """A node is fenced that no fault or split affected, or long after the fault."""
    first_ns = scene.history.first_fault_ns()
    if not _fences(scene) or first_ns is None or scene.begin_ns < first_ns:
        return None
    costs = [record.impact for record in fault_records(scene.history) if record.begin.t_ns < scene.begin_ns]
    touched = frozenset().union(*(cost.lost | cost.victims for cost in costs))
    is_split = any(cost.unheard or cost.unsteady for cost in costs)
    node = pick(scene, (node for node in _idle(scene) if scene.quiet() or not is_split and node not in touched))
    return node and _stopped(scene, node)


@plant("fenced only for cause", "evidence", least_s=4.0)
def a_machine_ends_by_itself(scene: Scene) -> Made:
    """After the first fault, an unaffected node panics or reboots by itself."""
    first_ns = scene.history.first_fault_ns()
    if first_ns is None or scene.begin_ns < first_ns:
        return None
    node = pick(scene, (node for node in scene.free() if scene.quiet() or scene.untouched(node)))
    return node and _stopped(scene, node, scene.random.choice(("panic", "reboot", "poweroff", "crash")))


@plant("one fault, one fencing", "fenced only for cause", least_s=2.0, most_s=4.0)
def shot_again_while_it_boots(scene: Scene) -> Made:
    for cut in scene.history.events_of("power.off"):
        on = next(
            (
                event
                for event in scene.history.events_of("power.on")
                if event.node == cut.node and event.t_ns > cut.t_ns
            ),
            None,
        )
        if is_fencing(cut) and on and _fences(scene):
            return _stopped(scene.at(on.t_ns + SECOND // 4, on.t_ns + 4 * SECOND, scene.random), cut.node)
    return None


@plant("one fault, one fencing", "fenced only for cause", least_s=4.0)
def fenced_once_more(scene: Scene) -> Made:
    """A node that was fenced and has rejoined is fenced again, without a new fault."""
    done = [
        event for event in scene.history.events_of("power.off") if is_fencing(event) and event.t_ns < scene.begin_ns
    ]
    faults = [event.t_ns for event in scene.history.events_of("fault.begin")]
    node = pick(
        scene,
        {event.node for event in done if not any(event.t_ns < ns < scene.begin_ns for ns in faults)}
        & set(_idle(scene)),
    )
    return node and _stopped(scene, node)


@plant("no service without quorum")
def started_without_quorum(scene: Scene) -> Made:
    for node, views in scene.history.quorum.items():
        for view in views:
            end_ns = scene.history.log_end_ns if view.end is None else view.end.earliest_ns
            begin_ns = view.start.latest_ns + SECOND * 3 // 10
            ignores = scene.topology.stack.quorum.without_quorum == "ignore"
            if view.value or end_ns - begin_ns < SECOND * 3 // 10 or ignores:
                continue
            span = scene.at(begin_ns, begin_ns + SECOND // 5, scene.random)
            key = pick(scene, (key for key in scene.exclusive_keys() if span.up(node) and node not in span.held(key)))
            if key:
                return add(scene, span.holds(node, key))
    return None


@plant("no service without quorum", least_s=25.0, most_s=40.0)
def kept_without_quorum(scene: Scene) -> Made:
    """The owner of the services loses quorum, and keeps them for longer than allowed."""
    settings = scene.topology.stack.quorum
    choice = pick(scene, (pair for kind in ("mount", "address") for pair in scene.pairs(kind, one_only=False)))
    if (
        choice is None
        or not scene.up(choice[1])
        or settings.without_quorum not in ("stop", "suicide")
        or scene.until_ns - scene.begin_ns < (settings.stop_within + 1) * SECOND
    ):
        return None
    owner, members = choice[1], list(scene.topology.cluster_nodes)
    # A lone node of three or more that claims quorum is a violation too.
    claims = len(members) > 2 and settings.policy == "majority" and not settings.last_man_standing
    new = [
        scene.tell(
            scene.begin_ns,
            "guest",
            owner,
            "quorum",
            members=[owner],
            ring=99,
            quorate=claims and scene.random.random() < 0.5,
        )
    ]
    if scene.end_ns is not None:
        new.append(scene.tell(scene.end_ns, "guest", owner, "quorum", quorate=True, members=members, ring=103))
    return [*scene.but(lambda event: event.kind == "quorum" and event.node == owner and scene.within(event)), *new]
