"""Waits until the cluster has settled. ``fenceline.judge.settling`` has the rule."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.cluster.cluster import Cluster
from fenceline.core.clock import SECOND
from fenceline.judge.settling import Until, Wait, quiet_s, should_be_quiet, waits
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER, to_ns
from fenceline.judge.timeline.node_states import OFF
from fenceline.machines.protocol import DelaysBoot, Power
from fenceline.model.event import Append, BootSkipped, PoweredOff, Reply, Request, Settled

#: What begins later than this after the start of a wait is not awaited: the cluster may never be quiet.
_PATIENCE_S = 120.0
#: The time between two scans of the log is at least this fraction of the time waited. A longer log takes longer.
_SCAN_BACKOFF = 0.1
#: The most seconds between two scans while a step samples the cluster, or waits for the faults to show.
_SHORT_PAUSE_S = 2.0
#: Nanoseconds to wait past a deadline. In virtual time the log would otherwise end exactly at the deadline, when
#: nothing is late yet.
_OVERDUE_NS = 1_000_000
_QUICKEST_BOOT_S = 4.0  # that of a virtual machine


def settle_and_read(cluster: Cluster, read_back: Callable[[], None]) -> None:
    """End a healed run: settle, and ``read_back``. Return at a moment at which no outage is known to have begun.

    Reading and scanning take time, and the read itself may stall a service. So the last rounds only settle.
    """
    for is_reading in (True, True, False, False):
        has_settled = settle(cluster, Until.END, "healing")
        if is_reading:
            read_back()
        if not has_settled or _is_calm(cluster):
            return


def _is_calm(cluster: Cluster) -> bool:
    """Return whether nothing is to be awaited, and no request has failed in the time that it took to find that out."""
    now_ns = cluster.log.clock.now_ns()
    if waits(History(cluster.log.complete_events(), cluster.topology), now_ns - _OVERDUE_NS, Until.END):
        return False
    return all(event.ok for event in cluster.log.events() if event.t_ns > now_ns and isinstance(event, Request))


def settle(cluster: Cluster, until: Until, after: str = "steps", look: Callable[[], object] | None = None) -> bool:
    """Wait until ``cluster`` has settled, and return whether it did. Steps and runs all end by this rule.

    Args:
        cluster: The cluster under test.
        until: For what the wait is meant.
        after: "steps", "core" or "healing", for the ``settled`` event.
        look: Records in the log what no observer reports. It is called before each scan.
    """
    clock, start_ns = cluster.log.clock, cluster.log.clock.now_ns()
    aftermath_ns = to_ns(3 * quiet_s(cluster.topology, after_repair=True))
    patience_ns = first_patience_ns = start_ns + max(to_ns(_PATIENCE_S), aftermath_ns)
    waited_for: list[str] = []
    while True:
        if look is not None:
            look()
        now_ns = clock.now_ns()  # nothing is seen of the time that the scan takes
        history = History(cluster.log.complete_events(), cluster.topology)
        found = waits(history, now_ns - _OVERDUE_NS, until)
        if until is Until.END:
            found += _await_firmware(cluster, history, may_skip=all(wait.is_quiet_time for wait in found))
        awaited = [wait for wait in found if wait.since_ns < patience_ns]
        if not awaited:
            break
        longest = max(awaited, key=lambda wait: (not wait.is_quiet_time, wait.due_ns))
        if longest.description not in waited_for:
            waited_for.append(longest.description)
            cluster.progress(f"before judging, waiting for {longest.description}")
        is_watching = look is not None or until is Until.FAULTS_SHOW
        clock.sleep(_pause_s(cluster, awaited, start_ns, is_watching))
        if any(wait.since_ns < first_patience_ns and not wait.is_quiet_time for wait in awaited):
            # The end of something slow, such as a resync, is a change too, and the cluster may react to it.
            patience_ns = max(patience_ns, clock.now_ns() + aftermath_ns)
    if until is not Until.FAULTS_SHOW:
        is_restless = found and until is Until.END and should_be_quiet(history)
        seconds = round((clock.now_ns() - start_ns) / SECOND, 3)
        restless = found[0].description if is_restless else ""
        cluster.log.add(Settled(seconds=seconds, waited_for=waited_for, after=after, restless=restless))
    return not found


def _pause_s(cluster: Cluster, awaited: list[Wait], start_ns: int, is_watching: bool) -> float:
    """Return the time until the next scan. The quiet time follows every change, so scans need not be frequent."""
    now_ns = cluster.log.clock.now_ns()
    pause_s = _SHORT_PAUSE_S if is_watching else quiet_s(cluster.topology) / 2
    pause_s = max(pause_s, _SCAN_BACKOFF * (now_ns - start_ns) / SECOND)
    left_ns = max(wait.due_ns for wait in awaited) + _OVERDUE_NS - now_ns
    return min(pause_s, max(left_ns, _OVERDUE_NS) / SECOND)


def _await_firmware(cluster: Cluster, history: History, may_skip: bool) -> list[Wait]:
    """Return a wait for each machine that has power but does not execute yet. No event shows that."""
    found = []
    for node, machine in cluster.machines.items():
        stop = history.last(PoweredOff, node, history.log_end_ns)
        is_off_in_log = history.power_at(node, history.log_end_ns) == OFF
        if stop and is_off_in_log and isinstance(machine, DelaysBoot) and machine.power() is Power.ON:
            found.append(Wait(f"the boot of {node}", stop.t_ns, FOREVER))
    if found and may_skip:
        skip_firmware(cluster)
    return found


def skip_firmware(cluster: Cluster) -> None:
    """Skip a server's firmware, once the others have noticed its absence, and while no client depends on it."""
    if not _do_services_work(cluster):
        return
    min_off_s = max(_QUICKEST_BOOT_S, cluster.topology.stack.notice_s)
    for node, machine in cluster.machines.items():
        if isinstance(machine, DelaysBoot) and (seconds := machine.skip_boot_delay(min_off_s)):
            cluster.log.add(BootSkipped(node=node, seconds=round(seconds, 3)))


def _do_services_work(cluster: Cluster) -> bool:
    """Return whether the last read and the last write of each service succeeded, and were recent."""
    last = {(event.service, event.kind): event for event in cluster.log.events() if isinstance(event, Reply | Append)}
    since_ns = cluster.log.clock.now_ns() - 2 * SECOND
    is_each_probed = {service for service, _ in last} >= set(cluster.topology.services)
    return is_each_probed and all(event.ok and event.t_ns > since_ns for event in last.values())
