"""Proof that a node's logs reach the run: a marker line is written to each, and must come back through the agent."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterable

from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError, Timeout
from fenceline.core.wait import poll_until
from fenceline.model.log_format import JOURNAL, KERNEL_LOG
from fenceline.observe.log import NodeLogSink

_TIMEOUT_S = 15.0


def prove_logs(cluster: Cluster, logs: NodeLogSink, nodes: Iterable[str]) -> None:
    """Send a marker line through each log of ``nodes``, and update ``logs.unproven``.

    All earlier lines of a log arrive before its marker. A node that accepts no command keeps its previous result.
    """
    written: dict[str, dict[str, str]] = {}
    for node in nodes:
        with contextlib.suppress(FencelineError):
            written[node] = _write_markers(cluster, logs, node)

    def missing(node: str) -> list[str]:
        return [source for source, marker in written[node].items() if not logs.markers[marker]]

    with contextlib.suppress(Timeout):
        poll_until(cluster.clock, lambda: not any(map(missing, written)), _TIMEOUT_S, "the markers", interval_s=0.05)
    for node in written:
        logs.unproven.pop(node, None)
        if sources := missing(node):
            logs.unproven[node] = f"a marker line did not come back from: {', '.join(sources)}"


def _write_markers(cluster: Cluster, logs: NodeLogSink, node: str) -> dict[str, str]:
    """Return {log: its marker} for the logs that exist on ``node``. Raise the errors of its session."""
    files = cluster.log_files(node)
    prefix = f"fenceline-marker-{node}-{cluster.clock.now_ns()}"
    markers = {source: f"{prefix}-{number}" for number, source in enumerate((JOURNAL, KERNEL_LOG, *files))}
    logs.markers.update(dict.fromkeys(markers.values(), False))
    script = [
        f"echo {markers[JOURNAL]} | timeout 5 systemd-cat -t fenceline",
        f"echo '<14>{markers[KERNEL_LOG]}' >{KERNEL_LOG}",  # user.info
    ]
    for file in files:
        path = shlex.quote(file)
        # The cluster's user owns the folder, so root must not follow a link in it.
        append = f"echo {markers[file]} | dd of={path} oflag=append,nofollow conv=notrunc,nocreat status=none"
        script.append(f"if [ -e {path} ]; then {append}; else echo {path}; fi")
    absent = cluster.session(node).run("\n".join(script), within=_TIMEOUT_S, check=False).out.splitlines()
    return {source: marker for source, marker in markers.items() if source not in absent}
