"""The invariants that cannot be observed on an attached cluster. Their result is never PASS there."""

from __future__ import annotations

from dataclasses import replace

from fenceline.judge.timeline.history import History
from fenceline.model.storage import storage_kinds_in
from fenceline.model.verdict import CheckResult, Verdict

_NO_WRITES = "no client writes to an attached cluster"
#: These would apply to nearly every cluster, so the report always lists them.
_ALWAYS_LISTED = {
    "single writer": "nothing watches the traffic to the shared disks",
    "new owner announces itself": "nothing watches the nodes' ARP announcements",
    "clients behind a router": "there is only one client",
    "durability": _NO_WRITES,
}
_REASONS = _ALWAYS_LISTED | {
    "NFS locks survive": "no client locks a file",
    **dict.fromkeys(("same on every node", "cluster file system freezes", "single primary"), _NO_WRITES),
    **dict.fromkeys(("no stale reads", "monotonic reads", "linearizability"), _NO_WRITES),
}


def with_observability(result: CheckResult, history: History) -> CheckResult:
    """Return ``result``, or N/A if its check lacks its evidence on an attached cluster. A violation always counts."""
    topology = history.topology
    if not topology.attached or result.check not in _REASONS or result.verdict is Verdict.FAIL:
        return result
    if result.verdict is Verdict.NOT_APPLICABLE and result.check not in _ALWAYS_LISTED:
        return result
    kinds = storage_kinds_in(topology)
    if result.check == "single writer" and kinds and all(kind.promotes for kind in kinds):
        return result  # the nodes report their roles
    reason = f"not observable: {_REASONS[result.check]}"
    return replace(
        result,
        verdict=Verdict.NOT_APPLICABLE,
        reason=reason,
        at_ns=None,
        evidence=(),
        problems=(),
        is_unobservable=True,
    )
