"""Runs commands in a simulated machine over a dedicated console. ``shell.py`` executes them in the guest.

No network is involved, so a command reaches even a machine whose cables are all cut.
"""

from __future__ import annotations

import base64
import json
import shlex
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.core.clock import Clock
from fenceline.core.errors import MachineError, Timeout
from fenceline.core.wait import Deadline
from fenceline.guest.common_setup import add_modprobe_stub
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import Result, wait_until_reachable
from fenceline.machines.virtual.devices.console import Console
from fenceline.model.documents import parse_json

_PROGRAM = "/usr/lib/fenceline/shell.py"
_CANCEL_POLL_S = 1.0  # in virtual time
_UNIT = f"""\
[Unit]
Description=Fenceline: commands over the console line
DefaultDependencies=no

[Service]
ExecStart=/usr/bin/python3 {_PROGRAM}
Restart=always
OOMScoreAdjust=-900
"""


def add_console_shell(seed: SeedDisk) -> None:
    """Add the program that serves commands on the console to a node's seed disk, and stub out modprobe."""
    add_modprobe_stub(seed)
    seed.add(_PROGRAM, Path(__file__).with_name("shell.py").read_text(), 0o755)
    seed.add("/etc/systemd/system/fenceline-shell.service", _UNIT)
    seed.units.append("fenceline-shell.service")


@dataclass
class PendingCommand:
    """A running command. ``answer`` is set when it ends, ``lost`` if its machine or shell stops first."""

    answer: dict | None = None
    lost: bool = False


@dataclass
class CommandChannel:
    """The harness's end of the command console. Output from the machine is passed to ``feed``."""

    clock: Clock
    node: str
    console: Console | None = None
    is_ready: bool = False
    _partial_line: bytes = b""
    _last_id: int = 0
    _pending: dict[int, PendingCommand] = field(default_factory=dict)
    _changed: threading.Condition = field(default_factory=threading.Condition)

    def feed(self, data: bytes) -> None:
        """Process output from the machine."""
        *lines, self._partial_line = (self._partial_line + data).split(b"\n")
        for line in lines:
            try:
                reply = parse_json(line)
            except ValueError:
                continue
            if not isinstance(reply, dict) or not isinstance(reply.get("id"), int):
                continue
            if reply["id"] == 0:  # the shell has started or restarted, so earlier commands are lost
                self._fail_pending()
                self.is_ready = True
            elif (pending := self._pending.pop(reply["id"], None)) is not None:
                pending.answer = reply
        with self._changed:
            self._changed.notify_all()

    def on_power_off(self) -> None:
        """Fail all pending commands, because the machine has lost power."""
        self._fail_pending()
        self.is_ready, self._partial_line = False, b""
        with self._changed:
            self._changed.notify_all()

    def _fail_pending(self) -> None:
        for pending in self._pending.values():
            pending.lost = True
        self._pending.clear()

    def begin(self, command: str, text: str | None = None) -> PendingCommand:
        """Send ``command`` to a machine that is ready. Its reply arrives as virtual time advances."""
        self._last_id += 1
        pending = self._pending[self._last_id] = PendingCommand()
        assert self.console is not None
        self.console.write((json.dumps({"id": self._last_id, "command": command, "input": text}) + "\n").encode())
        return pending

    def execute(
        self, command: str, text: str | None, within: float, is_cancelled: Callable[[], bool] | None = None
    ) -> dict:
        """Run ``command`` with the input ``text``, and return the shell's reply.

        Raises:
            MachineError: If the shell is not ready in time, the machine loses power, or ``is_cancelled()`` becomes
                true. A cancelled command keeps running in the machine.
            Timeout: If there is no reply in ``within`` seconds.
        """
        deadline = Deadline(self.clock, within)
        with self._changed:
            while not self.is_ready:
                if not deadline.remaining_s:
                    raise MachineError(f"{self.node}: its console shell is not ready")
                self.clock.wait(self._changed, deadline.remaining_s)
            pending = self.begin(command, text)
            while pending.answer is None:
                if pending.lost:
                    raise MachineError(f"{self.node}: the connection was lost during `{command}`")
                if not deadline.remaining_s:
                    raise Timeout(f"{self.node}: `{command}` did not end within {within:g} s", deadline.elapsed_s)
                if is_cancelled is not None and is_cancelled():
                    raise MachineError(f"{self.node}: `{command}` was cancelled")
                self.clock.wait(
                    self._changed,
                    deadline.remaining_s if is_cancelled is None else min(deadline.remaining_s, _CANCEL_POLL_S),
                )
        return pending.answer


class ConsoleSession:
    """Like ``fenceline.guest.ssh.Session``, but over a machine's command console."""

    def __init__(self, channel: CommandChannel) -> None:
        self.node = channel.node
        self._channel = channel

    def run(
        self,
        command: str | Sequence[str],
        within: float = 30.0,
        check: bool = True,
        text: str | None = None,
        is_cancelled: Callable[[], bool] | None = None,
    ) -> Result:
        """See ``Session.run`` and ``CommandChannel.execute``."""
        command_line = command if isinstance(command, str) else shlex.join(command)
        start_s = self._channel.clock.now()
        reply = self._channel.execute(command_line, text, within, is_cancelled)
        out, err = (base64.b64decode(reply[stream]).decode(errors="replace") for stream in ("out", "err"))
        result = Result(command_line, reply["status"], out, err, self._channel.clock.now() - start_s)
        return result.checked(self.node) if check else result

    def wait(self, within: float) -> float:
        """See ``Session.wait``."""
        return wait_until_reachable(self, self._channel.clock, within, "answer on its console shell")

    def close(self) -> None:
        """Do nothing: the session holds no connection."""
