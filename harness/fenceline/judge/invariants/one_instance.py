"""Invariant: the application of a service runs on one node at a time."""

from __future__ import annotations

from fenceline.judge.check_results import Tally, check_overlap
from fenceline.judge.invariants.exclusive_access import exclusive_ports, overlap_candidates, running_pieces
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.scsi_reservations import writable_pieces
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "one instance",
    order=50,
    safety=True,
    step_text="no daemon ran on two nodes",
    violated_when=(
        "The port of a service's application was open on two running nodes at the same time. This does not apply to "
        "a service that is active on all nodes, or to keepalived, which moves only the address."
    ),
)
def one_instance(history: History) -> CheckResult:
    """Check that the port of a service's application is open on at most one running cluster node.

    This does not apply to a service that is active on all nodes, or to a stack that moves only the address. An
    application on a paused node answers no client, and one that is locked out of its disk does no harm, so neither
    counts.
    """
    tally = Tally("one instance")
    ports = exclusive_ports(history.topology)
    members = set(history.topology.service_nodes)
    for key, intervals in history.intervals_by_key("listen"):
        if key[1] not in ports:
            continue
        live = running_pieces(
            history, (interval for interval in writable_pieces(history, key, intervals) if interval.node in members)
        )
        for first, second in overlap_candidates(live):
            verdict, at_ns = check_overlap(first, second)
            if verdict is not Verdict.PASS:
                verb = "ran" if verdict is Verdict.FAIL else "may have run"
                tally.add(
                    verdict,
                    at_ns,
                    f"{ports[key[1]]} (port {key[1]}) {verb} on two nodes: "
                    f"{history.describe(first)} and {history.describe(second)}",
                    *first.events,
                    *second.events,
                )
    names = ", ".join(ports.values()) or "no application is limited to one node"
    return tally.result(f"never on two nodes at once: {names}" if ports else names)
