"""Commands in a virtual machine, over a console line of its own: see ``shell``, which does them there.

No network has a part in it: a command reaches a machine whose cables are all pulled.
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
from fenceline.guest.base import seed_built_in
from fenceline.guest.seed import Seed
from fenceline.guest.ssh import Result, wait_for_answer
from fenceline.machines.virtual.console import Console
from fenceline.model.documents import parse_json

_PROGRAM = "/usr/lib/fenceline/shell.py"
_LOOK = 1.0  # s of virtual time between two looks whether somebody still waits
_UNIT = f"""\
[Unit]
Description=Fenceline: commands over the console line
DefaultDependencies=no

[Service]
ExecStart=/usr/bin/python3 {_PROGRAM}
Restart=always
OOMScoreAdjust=-900
"""


def seed_shell(seed: Seed) -> None:
    """Lets the machine serve its command line from its boot on, on which modules are there already."""
    seed_built_in(seed)
    seed.add(_PROGRAM, Path(__file__).with_name("shell.py").read_text(), 0o755)
    seed.add("/etc/systemd/system/fenceline-shell.service", _UNIT)
    seed.units.append("fenceline-shell.service")


@dataclass
class Asked:
    """A command that is being done: what it gave, or that its machine is gone."""

    answer: dict | None = None
    lost: bool = False


@dataclass
class CommandLine:
    """The world's end of the line: what comes from the machine goes in by ``heard``."""

    clock: Clock
    node: str
    console: Console | None = None
    is_ready: bool = False
    _rest: bytes = b""
    _number: int = 0
    _open: dict[int, Asked] = field(default_factory=dict)
    _changed: threading.Condition = field(default_factory=threading.Condition)

    def heard(self, data: bytes) -> None:
        """The machine says ``data``."""
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            try:
                said = parse_json(line)
            except ValueError:
                continue
            if not isinstance(said, dict) or not isinstance(said.get("id"), int):
                continue
            if said["id"] == 0:  # it has begun, or begun again: what it was asked before is lost
                self._lose()
                self.is_ready = True
            elif (asked := self._open.pop(said["id"], None)) is not None:
                asked.answer = said
        with self._changed:
            self._changed.notify_all()

    def gone(self) -> None:
        """The machine's power has gone."""
        self._lose()
        self.is_ready, self._rest = False, b""
        with self._changed:
            self._changed.notify_all()

    def _lose(self) -> None:
        for asked in self._open.values():
            asked.lost = True
        self._open.clear()

    def begin(self, command: str, text: str | None = None) -> Asked:
        """Has ``command`` done, of a machine that serves its line; its answer comes as time goes on."""
        self._number += 1
        asked = self._open[self._number] = Asked()
        self.console.write((json.dumps({"id": self._number, "command": command, "input": text}) + "\n").encode())
        return asked

    def ask(self, command: str, text: str | None, within: float, given_up: Callable[[], bool] | None = None) -> dict:
        """Has ``command`` done; its answer.

        Raises:
            MachineError: the machine does not serve its line, or its power went; or ``given_up`` says that nobody waits
                any more: then the command goes on in the machine.
            Timeout: no answer within ``within`` seconds.
        """
        deadline = Deadline(self.clock, within)
        with self._changed:
            while not self.is_ready:
                if not deadline.remaining_s:
                    raise MachineError(f"{self.node}: it does not serve its command line")
                self.clock.wait(self._changed, deadline.remaining_s)
            asked = self.begin(command, text)
            while asked.answer is None:
                if asked.lost:
                    raise MachineError(f"{self.node}: the connection was lost during `{command}`")
                if not deadline.remaining_s:
                    raise Timeout(f"{self.node}: `{command}` did not end within {within:g} s", deadline.elapsed_s)
                if given_up is not None and given_up():
                    raise MachineError(f"{self.node}: nobody waits for `{command}` any more")
                self.clock.wait(self._changed, deadline.remaining_s if given_up is None else min(deadline.remaining_s, _LOOK))
        return asked.answer


class ConsoleSession:
    """As ``fenceline.guest.ssh.Session``, but over ``line``."""

    def __init__(self, line: CommandLine) -> None:
        self.node = line.node
        self._line = line

    def run(self, command: str | Sequence[str], within: float = 30.0, check: bool = True,
            text: str | None = None, given_up: Callable[[], bool] | None = None) -> Result:
        """See ``Session.run`` and ``CommandLine.ask``."""
        words = command if isinstance(command, str) else shlex.join(command)
        begun = self._line.clock.now()
        said = self._line.ask(words, text, within, given_up)
        out, err = (base64.b64decode(said[stream]).decode(errors="replace") for stream in ("out", "err"))
        result = Result(words, said["status"], out, err, self._line.clock.now() - begun)
        return result.checked(self.node) if check else result

    def wait(self, within: float) -> float:
        """See ``Session.wait``."""
        return wait_for_answer(self, self._line.clock, within, "serve its command line")

    def close(self) -> None:
        """Nothing is held open."""
