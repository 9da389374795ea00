"""Invariant: the application of a service runs on one node at a time."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import overlaps
from fenceline.judge.timeline.resources import exclusive_ports, service_of
from fenceline.judge.timeline.scsi_reservations import held_with_access
from fenceline.model.verdict import CheckResult, Harm, Verdict


@invariant(
    "one instance",
    harm=Harm.TWO_OWNERS,
    order=50,
    safety=True,
    step_text="no daemon ran on two nodes",
    violated_when=(
        "The port of a service's application was open on two running nodes at the same time. This does not apply to "
        "a service that is active on all nodes, or to keepalived, which moves only the address. Another program that "
        "listens on a loopback address does not count, if clients use the port and the application's process is known."
    ),
)
def one_instance(history: History) -> CheckResult:
    """Check that the port of a service's application is open on at most one running cluster node.

    An application on a paused node answers no client, and one that is locked out of its disk does no harm, so neither
    counts.
    """
    tally, ports = Tally("one instance"), exclusive_ports(history.topology)
    for key, label in ports.items():
        intervals = (held for held in held_with_access(history, key) if held.node in history.topology.service_nodes)
        for verdict, overlap, earlier, later in overlaps(history.while_running(intervals)):
            verb = "ran" if verdict is Verdict.FAIL else "may have run"
            reason = f"{label} (port {key[1]}) {verb} on two nodes: {history.describe(earlier, later)}"
            tally.add(
                verdict,
                history.logged(overlap),
                reason,
                *earlier.events,
                *later.events,
                kind="two-instances",
                service=service_of(history.topology, key),
                nodes=(earlier.node, later.node),
            )
    names = tally.require_observed(history, ports) and ", ".join(ports.values())
    return tally.result(names and f"never on two nodes at once: {names}", otherwise="no single-node application")
