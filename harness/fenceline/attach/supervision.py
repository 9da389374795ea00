"""Threads that stop a live run: at `fenceline cluster abort`, a violation of safety, or the user's probe."""

from __future__ import annotations

import subprocess
from collections.abc import Callable

from fenceline.attach.cleanup import abort_marker
from fenceline.attach.cluster import AttachedCluster
from fenceline.core.clock import Flag, Task
from fenceline.judge.registry import all_invariants
from fenceline.judge.timeline.history import History
from fenceline.model.verdict import Verdict

_MARKER_INTERVAL_S, _SAFETY_INTERVAL_S, _PROBE_INTERVAL_S = 0.2, 1.0, 2.0
_PROBE_TIMEOUT_S = 10.0


class Supervision:
    """Watches ``cluster`` until ``close``. ``abort_probe`` is a shell command that must keep succeeding, or None."""

    def __init__(self, cluster: AttachedCluster, abort_probe: str | None) -> None:
        self._cluster, self._closed = cluster, Flag(cluster.clock)
        marker = abort_marker(cluster.journal.path)
        self._repeat(lambda: "`fenceline cluster abort` was called" if marker.exists() else None, _MARKER_INTERVAL_S)
        self._repeat(self._safety_violation, _SAFETY_INTERVAL_S)
        if abort_probe:
            self._repeat(lambda: abort_probe_problem(abort_probe), _PROBE_INTERVAL_S)

    def close(self) -> None:
        """End the threads."""
        self._closed.set()

    def _repeat(self, find_reason: Callable[[], str | None], interval_s: float) -> None:
        def run() -> None:
            while not (self._closed.wait(interval_s) or self._cluster.stop_switch.reason):
                try:
                    reason = find_reason()
                except Exception as error:  # without its supervision, the run must not go on
                    reason = f"its supervision failed: {error!r}"
                if reason and not self._closed.is_set():
                    self._cluster.stop_switch.stop(reason)

        Task(self._cluster.clock, run, "supervision")

    def _safety_violation(self) -> str | None:
        history = History(self._cluster.log.complete_events(), self._cluster.topology)
        results = (invariant.check(history) for invariant in all_invariants() if invariant.safety and history.is_ready)
        violated = (result.check for result in results if result.verdict is Verdict.FAIL)
        return next((f'the safety invariant "{name}" was violated' for name in violated), None)


def abort_probe_problem(command: str) -> str | None:
    """Run the shell ``command`` on the controller. Return how it failed, or None if it succeeded."""
    try:
        status = subprocess.run(
            ["timeout", f"{_PROBE_TIMEOUT_S:g}", "sh", "-c", command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            check=False,
        ).returncode
    except OSError as error:
        return f"the abort probe could not be run: {error.strerror}"
    return f"the abort probe exited with status {status}" if status else None
