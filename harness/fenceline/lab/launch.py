"""Starts a supervisor (the background process that owns a cluster), and implements both ends of its progress pipe.

The supervisor writes lines of JSON: {"say": progress text}, and finally {"ready": true} or {"error": ..., "detail":
...}. If the reader goes away before the cluster is ready, the supervisor removes the cluster.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from fenceline.core.errors import ClusterError, FencelineError
from fenceline.host.process import send, signal_child
from fenceline.lab.control import ClusterInfo, find
from fenceline.model.private_files import SUPERVISOR_LOG, private_folder

SUPERVISOR_COMMAND = (sys.executable, "-c", "import sys; from fenceline.lab.supervisor import main; sys.exit(main())")


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """The cluster to start.

    Attributes:
        topology: The topology as plain data.
        run: An existing run folder.
        uri: The libvirt connection.
        debs: Debian packages to add to the guest image.
        time_scale: The factor by which all clocks are slowed down, or None for the driver's default.
    """

    name: str
    topology: dict[str, Any]
    run: str
    driver: str = "auto"
    uri: str | None = None
    debs: tuple[str, ...] = ()
    time_scale: float | None = None


class StartupPipe:
    """The supervisor's end of the pipe. Every message also goes to standard error, which is its log."""

    def __init__(self, fd: int) -> None:
        os.set_inheritable(fd, False)  # A machine that inherited it would keep ``fenceline cluster up`` waiting.
        self._fd = fd

    def progress(self, text: str) -> None:
        """Send a line of progress."""
        print(text, file=sys.stderr, flush=True)
        self._send({"say": text})

    def ready(self) -> None:
        """Report that the cluster is ready, and close the pipe."""
        self._send({"ready": True})
        self.close()

    def error(self, message: str, detail: str = "") -> None:
        """Report that the cluster did not start, and close the pipe."""
        print(f"{message}\n{detail}", file=sys.stderr, flush=True)
        self._send({"error": message, "detail": detail})
        self.close()

    def _send(self, line: dict[str, Any]) -> None:
        if self._fd < 0:
            return
        try:
            os.write(self._fd, (json.dumps(line) + "\n").encode())
        except BrokenPipeError:
            self.close()
            # The reader is gone, so shut down. Use a signal, because the main thread may be blocked.
            send(os.getpid(), signal.SIGTERM, lambda: True)

    def close(self) -> None:
        """Close the pipe. Later messages go only to the log."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


def launch(
    spec: ClusterSpec, log_progress: Callable[[str], None], command: Sequence[str] = SUPERVISOR_COMMAND
) -> ClusterInfo:
    """Start a cluster in the background, and return when it is ready.

    Raises:
        FencelineError: If the cluster did not start. It leaves nothing behind.
        KeyboardInterrupt: After the cluster has been removed again.
    """
    read_end, write_end = os.pipe()
    log = private_folder(Path(spec.run)) / SUPERVISOR_LOG
    with log.open("ab") as out:
        # In its own session, it gets no signal from the terminal. We forward Ctrl-C ourselves.
        child = subprocess.Popen(
            [*command, str(write_end)],
            stdin=subprocess.PIPE,
            stdout=out,
            stderr=out,
            pass_fds=(write_end,),
            start_new_session=True,
        )
    os.close(write_end)
    assert child.stdin is not None
    with os.fdopen(read_end, encoding="utf-8") as lines:
        try:
            child.stdin.write(json.dumps(asdict(spec)).encode())
            child.stdin.close()
            _wait_until_ready(lines, child, log_progress, log)
        except BrokenPipeError as error:
            raise ClusterError(f"the supervisor ended at once; its log: {log}") from error
        except KeyboardInterrupt:
            _abort(lines, child, log_progress)
            raise
    return find(spec.name)


def _wait_until_ready(
    lines: Iterable[str], child: subprocess.Popen, log_progress: Callable[[str], None], log: Path
) -> None:
    for line in lines:
        message = json.loads(line)
        if "say" in message:
            log_progress(message["say"])
        elif message.get("ready"):
            return
        else:
            child.wait()
            raise FencelineError(message["error"], message["detail"])
    status = child.wait()
    raise ClusterError(
        f"the supervisor ended (exit status {status}) before the cluster was up; its log: {log}; "
        "`fenceline reap` removes what it may have left"
    )


def _abort(lines: Iterable[str], child: subprocess.Popen, log_progress: Callable[[str], None]) -> None:
    log_progress("interrupted: taking the cluster down again")
    try:
        signal_child(child, signal.SIGTERM)
        for _ in lines:
            pass  # The supervisor could not exit while its pipe is full.
        child.wait()
    except KeyboardInterrupt:
        log_progress(f"still being taken down by process {child.pid}; if you kill that too: fenceline reap")
        raise
