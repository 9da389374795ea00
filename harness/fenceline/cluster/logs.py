"""Put the guests' consoles and logs into a run folder."""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.core.paths import create_file, replace_file
from fenceline.model.node_logs import CLUSTER_FOLDER, LIVE, PRIVATE_FILES, SETTINGS_FILE

_DUMP_TIMEOUT_S, _MAX_DUMP_ATTEMPTS = 3, 3
_MAX_LOG_BYTES = 2_000_000
_WITHOUT_SECRETS = "grep -aviE 'pass|secret|auth' | head -c 500000"


def print_files(*more_suffixes: str) -> str:
    """Return a command that prints the lines of a node's configuration files as PATH:TEXT, without comments.

    An explanation quotes them, because a scenario or a user's set-up may have changed what the topology says.
    """
    suffixes = "|".join(("conf|cnf|cf|cfg|ya?ml|res|service", *more_suffixes))
    return (
        "find /etc -maxdepth 5 -type f -size -128k -regextype egrep "
        rf"-regex '.*\.({suffixes})|/etc/(default/.*|.*/default|fstab|exports|.*resources)' "
        r"-exec grep -HIvE '^\s*([#;]|$)' {} +"
    )


class GuestLogs:
    """The logs of the guests of ``cluster``."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster

    def link_consoles(self, folder: Path) -> None:
        """Link the console logs into the ``folder`` of a scenario that reuses the cluster. They span its whole life."""
        folder.mkdir(0o700, parents=True, exist_ok=True)
        for node in self._cluster.topology.nodes:
            link = folder / f"{node}.log"
            if not link.exists():
                link.symlink_to(os.path.relpath(self._cluster.consoles / f"{node}.log", folder))

    def dump_configuration(self, folder: Path, moment: str) -> None:
        """Save the cluster's configuration and status in the run ``folder``, such as cluster/cib-MOMENT.xml.

        The first member that answers provides them. Nothing is saved if none does, or if the stack has no such dump.
        """
        cluster, log_format = self._cluster, self._cluster.topology.stack.log_format
        if log_format.dump is None:
            return
        name, command = log_format.dump_file(moment), list(log_format.dump[1])
        for node in [node for node in cluster.topology.cluster_nodes if cluster.is_running(node)][:_MAX_DUMP_ATTEMPTS]:
            with contextlib.suppress(FencelineError, OSError):
                text = cluster.stack.command(command, node, within=_DUMP_TIMEOUT_S)
                text = cluster.log.mask(text)
                create_file(folder, f"{CLUSTER_FOLDER}/{name}", text, 0o600)
                if cluster.log.node_logs is not None:
                    cluster.log.node_logs.add_dump(node, text)
                return

    def collect(self, folder: Path) -> None:
        """Copy the guests' logs and settings into ``folder``/NODE/. If that fails, missing.txt there says why.

        If the folder cannot be written, only a progress message is shown, so that the run still gets its verdict.
        """
        if not self._cluster.topology.is_disposable:  # its log files have passwords, which streamed lines leave out
            return
        try:
            self._collect(folder)
        except OSError as error:
            self._cluster.progress.notice(f"{folder}: the guests' logs are incomplete: {error.strerror}")

    def _collect(self, folder: Path) -> None:
        for node in self._cluster.topology.nodes:
            for name, text in self._files(node):
                (folder / node).mkdir(parents=True, exist_ok=True)
                replace_file(
                    folder / node / name, self._cluster.log.mask(text), 0o600 if name in PRIVATE_FILES else 0o644
                )

    def _files(self, node: str) -> Iterator[tuple[str, str]]:
        """Yield (file name, text) for ``node``. The console is among them, because its original is private."""
        cluster = self._cluster
        with contextlib.suppress(FileNotFoundError), (cluster.consoles / f"{node}.log").open("rb") as console:
            console.seek(max(0, console.seek(0, os.SEEK_END) - _MAX_LOG_BYTES))
            yield "console.txt", console.read(_MAX_LOG_BYTES).decode(errors="replace").replace("\r", "")
        if node not in cluster.topology.service_nodes:
            return
        if node not in cluster.machines or not cluster.is_running(node):
            yield "missing.txt", f"{node} is not running; `fenceline logs` has its last lines\n"
            return
        log_format = cluster.topology.stack.log_format
        live, logs = shlex.quote(log_format.live_settings), log_format.files + log_format.debug_files
        commands = {Path(path).name: f"tail -c {_MAX_LOG_BYTES} {path}" for path in logs} | {
            "journal.txt": "journalctl -b --no-pager -o short-monotonic | tail -n 3000",
            SETTINGS_FILE: f"({print_files()}; timeout 5 sh -c {live} | sed s/^/{LIVE}:/) | {_WITHOUT_SECRETS}",
        }
        try:
            for name, command in commands.items():
                yield name, cluster.session(node).run(command, within=20, check=False).out
        except FencelineError as error:
            yield "missing.txt", f"{error}\n"
