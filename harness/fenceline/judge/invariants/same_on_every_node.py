"""Invariant: every node reads the same data from a cluster file system."""

from __future__ import annotations

from itertools import chain, islice, pairwise, repeat

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.records import reads_of
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult


@invariant(
    "same on every node",
    order=130,
    safety=True,
    evidence=(Evidence.CLIENT_WRITES,),
    violated_when=(
        "Two nodes returned different contents for the same file on a cluster file system: the later read did not "
        "begin with the data of the earlier read."
    ),
)
def same_on_every_node(history: History) -> CheckResult:
    """Check that all nodes read the same records: each read is a prefix of the next."""
    tally, notes = Tally("same on every node"), []
    for name in (name for name, service in history.topology.services.items() if service.active == "all"):
        reads = sorted(reads_of(history, name), key=lambda read: read.sent_ns)
        for earlier, later in pairwise(reads):
            lines = enumerate(zip(earlier.records, chain(later.records, repeat("nothing")), strict=False), 1)
            for line, (expected, actual) in islice((entry for entry in lines if entry[1][0] != entry[1][1]), 1):
                reason = (
                    f"the ledger of {name} differs: read through {earlier.sender} at {history.at(earlier.t_ns)}, line "
                    f"{line} is {expected}, and through {later.sender} at {history.at(later.t_ns)} it is {actual}"
                )
                tally.fail(
                    later.t_ns,
                    reason,
                    earlier,
                    later,
                    kind="records-differ",
                    service=name,
                )
        nodes = sorted({str(read.sender) for read in reads})
        if len(nodes) > 1:
            notes.append(f"{name}, read {len(reads)} times through {', '.join(nodes)}, was the same")
    return tally.result("; ".join(notes), otherwise="no shared ledger was read through two nodes")
