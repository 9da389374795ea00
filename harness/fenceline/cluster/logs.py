"""Put the guests' consoles and logs into a run folder."""

from __future__ import annotations

import contextlib
import os
import shlex
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.core.paths import create_file
from fenceline.model.node_logs import CLUSTER_FOLDER, LIVE, SETTINGS_FILE

_DUMP_TIMEOUT_S, _MAX_DUMP_ATTEMPTS = 3, 3
#: Prints the lines of the configuration files, without comments. An explanation quotes them, because a scenario or a
#: user's set-up may have changed what the topology says.
_PRINT_FILES = (
    "find /etc -maxdepth 5 -type f -size -128k -regextype egrep "
    r"-regex '.*\.(conf|cnf|cf|cfg|ya?ml|res|service)|/etc/(default/.*|.*/default|fstab|exports|.*resources)' "
    r"-exec grep -HIvE '^\s*([#;]|$)' {} +"
)
_WITHOUT_SECRETS = "grep -aviE 'pass|secret|auth' | head -c 500000"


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

    def dump_configuration(self, folder: Path, moment: str) -> None:
        """Save the cluster's configuration and status in the run ``folder``, such as cluster/cib-MOMENT.xml.

        The first member that answers provides them. Nothing is saved if none does, or if the stack has no such dump.
        """
        cluster, dump = self._cluster, self._cluster.topology.stack.log_format.dump
        if dump is None:
            return
        name, command = Path(dump[0]), list(dump[1])
        for node in [node for node in cluster.topology.cluster_nodes if cluster.is_running(node)][:_MAX_DUMP_ATTEMPTS]:
            with contextlib.suppress(FencelineError, OSError):
                text = cluster.stack.command(command, node, within=_DUMP_TIMEOUT_S)
                text = cluster.log.mask(text)
                create_file(folder, f"{CLUSTER_FOLDER}/{name.stem}-{moment}{name.suffix}", text)
                if cluster.log.node_logs is not None:
                    cluster.log.node_logs.add_dump(node, text)
                return

    def collect(self, folder: Path) -> None:
        """Copy the guests' logs and settings into ``folder``/NODE/. If that fails, missing.txt there says why.

        If the folder cannot be written, only a progress message is shown, so that the run still gets its verdict.
        """
        if self._cluster.topology.attached:  # its log files have passwords, which the streamed lines leave out
            return
        try:
            self._collect(folder)
        except OSError as error:
            self._cluster.progress.notice(f"{folder}: the guests' logs are incomplete: {error.strerror}")

    def _collect(self, folder: Path) -> None:
        cluster = self._cluster
        for node in cluster.topology.service_nodes:
            target = folder / node
            target.mkdir(parents=True, exist_ok=True)
            if node not in cluster.machines or not cluster.is_running(node):
                (target / "missing.txt").write_text(f"{node} is not running; `fenceline logs` has its last lines\n")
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
                live = shlex.quote(cluster.topology.stack.log_format.live_settings)
                command = f"({_PRINT_FILES}; timeout 5 sh -c {live} | sed s/^/{LIVE}:/) | {_WITHOUT_SECRETS}"
                (target / SETTINGS_FILE).write_text(cluster.log.mask(session.run(command, within=20, check=False).out))
            except FencelineError as error:
                (target / "missing.txt").write_text(f"{error}\n")
