"""One instance: the daemon of a service runs on one node at a time, as its mount and its address do."""

from __future__ import annotations

from fenceline.judge.invariants.exclusive_access import exclusive_ports, running_pieces, overlap_candidates
from fenceline.judge.check_results import Tally, check_overlap
from fenceline.judge.timeline.history import History
from fenceline.judge.registry import invariant
from fenceline.judge.reservations import usable
from fenceline.model.verdict import CheckResult, Verdict


@invariant("one instance", order=50, safety=True, step_text="no daemon ran on two nodes",
         violated_when="the port of a group's daemon was open on two executing nodes. Not of a service that is active on"
                " all nodes, nor under keepalived, which moves the address alone")
def one_instance(history: History) -> CheckResult:
    """The port of a group's daemon is open on at most one executing node of the cluster.

    Not of a service that is active on all nodes, nor of one whose stack moves the address alone and runs the daemon
    everywhere. A paused node's daemon answers nobody, and one that was kept off its disk does no harm.
    """
    tally = Tally("one instance")
    owned = exclusive_ports(history.topology)
    members = set(history.topology.service_nodes)
    for key, intervals in history.intervals_by_key("listen"):
        if key[1] not in owned:
            continue
        live = running_pieces(history, (interval for interval in usable(history, key, intervals)
                                     if interval.node in members))
        for one, other in overlap_candidates(live):
            verdict, at_ns = check_overlap(one, other)
            if verdict is not Verdict.PASS:
                word = "ran" if verdict is Verdict.FAIL else "may have run"
                tally.add(verdict, at_ns, f"{owned[key[1]]} (port {key[1]}) {word} on two nodes: "
                          f"{history.describe(one)} and {history.describe(other)}", *one.events, *other.events)
    names = ", ".join(owned.values()) or "there is none that runs on one node only"
    return tally.result(f"never on two nodes at once: {names}" if owned else names)
