"""Put the guests' consoles and logs into a run folder."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError


class GuestLogs:
    """The logs of the guests of ``cluster``."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def link_consoles(self, folder: Path) -> None:
        """Link the console logs into the ``folder`` of a scenario that reuses the cluster. They span its whole life."""
        folder.mkdir(parents=True, exist_ok=True)
        for node in self._cluster.topology.nodes:
            link = folder / f"{node}.log"
            if not link.exists():
                link.symlink_to(os.path.relpath(self._cluster.consoles / f"{node}.log", folder))

    def collect(self, folder: Path) -> None:
        """Copy the guests' cluster logs into ``folder``/NODE/. If that fails for a node, missing.txt there says why.

        If the folder cannot be written, only a progress message is shown, so that the run still gets its verdict.
        """
        try:
            self._collect(folder)
        except OSError as error:
            self._cluster.progress(f"{folder}: the guests' logs are incomplete: {error.strerror}")

    def _collect(self, folder: Path) -> None:
        cluster = self._cluster
        for node in cluster.topology.service_nodes:
            target = folder / node
            target.mkdir(parents=True, exist_ok=True)
            if node not in cluster.machines or not cluster.is_running(node):
                (target / "missing.txt").write_text(f"{node} is not running\n")
                continue
            session = cluster.session(node)
            try:
                for path in cluster.stack.logs:
                    result = session.run(f"tail -c 2000000 {path}", within=20, check=False)
                    (target / Path(path).name).write_text(result.out)
                journal = session.run(
                    "journalctl -b --no-pager -o short-monotonic | tail -n 3000", within=20, check=False
                )
                (target / "journal.txt").write_text(journal.out)
            except FencelineError as error:
                (target / "missing.txt").write_text(f"{error}\n")
