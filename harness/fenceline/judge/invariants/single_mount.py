"""Invariant: one node at a time has a file system mounted, unless it is a cluster file system."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Key, overlaps
from fenceline.judge.timeline.resources import exclusive_mounts, service_of
from fenceline.judge.timeline.scsi_reservations import held_with_access
from fenceline.model.event import FilesystemUse
from fenceline.model.verdict import CheckResult, Harm, Verdict


@invariant(
    "single mount",
    harm=Harm.TWO_OWNERS,
    order=10,
    safety=True,
    step_text="the file system was never mounted on two nodes",
    violated_when=(
        "A file system that is not a cluster file system was mounted on two nodes at the same time, at any path. A "
        "paused node still holds its mounts."
    ),
)
def single_mount(history: History) -> CheckResult:
    """Check that a file system that is not a cluster file system is mounted on at most one node at any instant.

    A paused node keeps its mounts, because it continues to write when it resumes. A node whose SCSI key was removed
    does not.
    """
    tally, keys = Tally("single mount"), exclusive_mounts(history.topology)
    for key in keys:
        paths = _other_paths(history, key)
        for verdict, overlap, earlier, later in overlaps(held_with_access(history, key, paths)):
            elsewhere = {held.node: paths[held.key] for held in (earlier, later) if held.key in paths}
            if verdict is Verdict.UNKNOWN and "" in elsewhere.values():
                continue  # every unmount ends without a path, and that state is only polled
            verb = "was" if verdict is Verdict.FAIL else "may have been"
            reason = f"{key[1]} {verb} mounted on two nodes: {history.describe(earlier, later)}"
            for node, path in elsewhere.items():
                reason += f", on {node} " + (f"at {path}" if path else "in another namespace or after a lazy unmount")
            tally.add(
                verdict,
                history.logged(overlap),
                reason,
                *earlier.events,
                *later.events,
                kind="two-mounts",
                service=service_of(history.topology, key),
                nodes=(earlier.node, later.node),
            )
    mounts = tally.require_observed(history, keys)
    return tally.result(mounts and f"never on two nodes at once: {mounts}", otherwise="no single-node file system")


def _other_paths(history: History, key: Key) -> dict[Key, str]:
    """Return {key: mountpoint} for the other mounts of the file systems that any node had at the mountpoint ``key``.

    Other file systems do not count, because the local disks of cloned machines have equal UUIDs.
    """
    uses = history.of(FilesystemUse)
    ids = {use.filesystem for use in uses if use.mountpoint == key[1]}
    return {use.key: use.mountpoint for use in uses if use.filesystem in ids and use.mountpoint != key[1]}
