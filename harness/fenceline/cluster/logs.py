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
from fenceline.model.node_logs import LIVE
from fenceline.model.private_files import CLUSTER_FOLDER, SETTINGS_FILE, private_folder

_DUMP_TIMEOUT_S, _MAX_DUMP_ATTEMPTS = 3, 3
_MAX_LOG_BYTES, _MAX_SETTINGS_BYTES = 2_000_000, 500_000
_MAX_JOURNAL_LINES = 3000
_WITHOUT_SECRETS = "grep -aviE 'pass|secret|auth'"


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
        """Save the configuration and status as a private file of the run ``folder``, such as cluster/cib-MOMENT.xml.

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
                create_file(private_folder(folder), f"{CLUSTER_FOLDER}/{name}", text, 0o600)
                if cluster.log.node_logs is not None:
                    cluster.log.node_logs.add_dump(node, text)
                return

    def collect(self, folder: Path) -> None:
        """Copy the guests' logs into ``folder``/NODE/ of a run. If that fails, missing.txt there says why.

        Their settings go to the same place in the run's private folder.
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
                is_private = name == SETTINGS_FILE
                place = (private_folder(folder.parent) / folder.name if is_private else folder) / node
                place.mkdir(parents=True, exist_ok=True)
                replace_file(place / name, self._cluster.log.mask(text), 0o600 if is_private else 0o644)

    def _files(self, node: str) -> Iterator[tuple[str, str]]:
        """Yield (file name, text) for ``node``. The console is among them, because its original is private."""
        cluster = self._cluster
        with contextlib.suppress(FileNotFoundError), (cluster.consoles / f"{node}.log").open("rb") as console:
            console.seek(max(0, console.seek(0, os.SEEK_END) - _MAX_LOG_BYTES - 1))
            yield (
                "console.txt",
                _last_bytes(console.read(_MAX_LOG_BYTES + 1).decode(errors="replace")).replace("\r", ""),
            )
        if node not in cluster.topology.service_nodes:
            return
        if node not in cluster.machines or not cluster.is_running(node):
            yield "missing.txt", f"{node} is not running; `fenceline logs` has its last lines\n"
            return
        log_format = cluster.topology.stack.log_format
        live, logs = shlex.quote(log_format.live_settings), log_format.files + log_format.debug_files
        # Each command prints a little more than is kept, which shows whether something is missing.
        journal = f"journalctl -b --no-pager -o short-monotonic | tail -n {_MAX_JOURNAL_LINES + 1}"
        settings = f"({print_files()}; timeout 5 sh -c {live} | sed s/^/{LIVE}:/) | {_WITHOUT_SECRETS}"
        commands = [(Path(path).name, f"tail -c {_MAX_LOG_BYTES + 1} {path}", _last_bytes) for path in logs]
        commands.append(("journal.txt", journal, _last_lines))
        commands.append((SETTINGS_FILE, f"{settings} | head -c {_MAX_SETTINGS_BYTES + 1}", _first_bytes))
        try:
            for name, command, cut in commands:
                yield name, cut(cluster.session(node).run(command, within=20, check=False).out)
        except FencelineError as error:
            yield "missing.txt", f"{error}\n"


def _last_bytes(text: str) -> str:
    """Mark a log that is too long. Its incomplete first line goes, because it may begin within a secret."""
    if len(text.encode()) <= _MAX_LOG_BYTES:
        return text
    rest = text.partition("\n")[2]
    return f"[fenceline: cut] earlier lines are missing: only the last {_MAX_LOG_BYTES} bytes were saved\n{rest}"


def _last_lines(text: str) -> str:
    if text.count("\n") <= _MAX_JOURNAL_LINES:
        return text
    rest = text.partition("\n")[2]
    return f"[fenceline: cut] earlier lines are missing: only the last {_MAX_JOURNAL_LINES} lines were saved\n{rest}"


def _first_bytes(text: str) -> str:
    if len(text.encode()) <= _MAX_SETTINGS_BYTES:
        return text
    start = text.rpartition("\n")[0]
    return f"{start}\n[fenceline: cut] later lines are missing: only the first {_MAX_SETTINGS_BYTES} bytes were saved\n"
