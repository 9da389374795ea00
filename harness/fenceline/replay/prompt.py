"""The prompt of a world that stands still."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.replay.halt import Halt, NoMoment, Over, StopAt, parse_moment

HELP = """\
where                    the time, the last event, and whether the course is the saved run's
nodes                    each machine: its power, and its kernel's process on this host
events [N]               the last N events (10)
exec NODE COMMAND        have a shell of NODE do it; only NODE runs until it has answered
shell NODE               the same for line after line, until `exit`
get NODE PATH [FILE]     a file of NODE, to FILE here (default: to the terminal)
put NODE FILE PATH       a file from here to NODE
gdb NODE [COMMAND]       gdb on the kernel of NODE; its children are the programs of NODE
step TIME                go on for so long: step 1ms
next [N]                 go on to the next event, or the N-th from here
go MOMENT                go on to 12.3456s, or 'event 120'
continue                 go on to the end, and judge
quit                     take it all down (Ctrl-D and Ctrl-C too)
"""


class Prompt:
    """Reads commands by ``read`` (which raises EOFError at the end), writes to ``out``."""

    def __init__(self, read: Callable[[str], str] = input, out: Callable[[str], None] = print) -> None:
        self._read, self._out = read, out
        self._goes_on = False

    def __call__(self, halt: Halt) -> None:
        """Serves commands until one lets the world go on.

        Raises:
            Over: none does.
        """
        self._goes_on = False
        self._where(halt)
        while not self._goes_on:
            try:
                self.do(halt, self._read("fenceline> "))
            except (EOFError, KeyboardInterrupt):
                raise Over from None

    def do(self, halt: Halt, line: str) -> None:
        """Does one command; what is wrong with it is told."""
        word, _, rest = line.strip().partition(" ")
        rest = rest.strip()
        commands: dict[str, Callable[[Halt, str], None]] = {
            "where": lambda halt, rest: self._where(halt), "nodes": self._nodes, "events": self._events,
            "exec": self._exec, "shell": self._shell, "get": self._get, "put": self._put, "gdb": self._gdb,
            "step": self._step, "next": self._next, "go": self._go, "continue": self._continue, "quit": self._quit}
        if not word:
            return
        if word not in commands:
            self._out(HELP)
            return
        try:
            commands[word](halt, rest)
        except (FencelineError, OSError, ValueError) as error:
            self._out(f"{getattr(error, 'message', None) or error}")

    # -- looking -------------------------------------------------------------------------------------------

    def _where(self, halt: Halt) -> None:
        self._out(f"it is {halt.now_ns / 1e9:.9f} s; {halt.course.told}")

    def _nodes(self, halt: Halt, rest: str) -> None:
        for name, power, pid in halt.machines.states():
            self._out(f"{name:<16}{power:<8}{'' if pid is None else f'process {pid}'}".rstrip())

    def _events(self, halt: Halt, rest: str) -> None:
        count = int(rest or 10)
        for event in halt.course.last[-count:]:
            self._out(f"{event.t_ns / 1e9:14.9f}  {event.node or '':<12} {event.kind} {event.data}")

    def _exec(self, halt: Halt, rest: str) -> None:
        node, _, command = rest.partition(" ")
        if not command.strip():
            raise ValueError("say which node, and what: exec rs-01 crm_mon -1")
        status, out, err = self._ask(halt, node, command)
        self._out((out + err).decode(errors="replace").rstrip("\n"))
        if status:
            self._out(f"exit status {status}")

    def _shell(self, halt: Halt, node: str) -> None:
        halt.machines.machine(node)
        while (line := self._read(f"{node}# ").strip()) != "exit":
            if line:
                self._exec(halt, f"{node} {line}")

    def _ask(self, halt: Halt, node: str, command: str, text: str | None = None) -> tuple[int, bytes, bytes]:
        if halt.course.is_watched:
            halt.course.is_watched = False
            self._out("(what is asked takes its time: from here on it is not the saved run any more)")
        return halt.machines.run(node, command, text)

    def _get(self, halt: Halt, rest: str) -> None:
        node, path, *to = _words(rest, (2, 3), "get NODE PATH [FILE]")
        status, out, err = self._ask(halt, node, f"cat {shlex.quote(path)}")
        if status:
            self._out(err.decode(errors="replace").strip())
        elif to:
            Path(to[0]).write_bytes(out)
            self._out(f"{to[0]}: {len(out)} bytes")
        else:
            self._out(out.decode(errors="replace").rstrip("\n"))

    def _put(self, halt: Halt, rest: str) -> None:
        node, own, path = _words(rest, (3,), "put NODE FILE PATH")
        status, _, err = self._ask(halt, node, f"cat > {shlex.quote(path)}", Path(own).read_text())
        self._out(err.decode(errors="replace").strip() if status else f"{node}:{path} written")

    def _gdb(self, halt: Halt, rest: str) -> None:
        node, _, command = rest.partition(" ")
        pid = halt.machines.machine(node).pid
        sys.stdout.flush()
        own = ["-batch", "-ex", command] if command else []
        try:
            subprocess.run(["gdb", "-q", "-p", str(pid), *own], check=False, env={**os.environ, "DEBUGINFOD_URLS": ""})
        except FileNotFoundError:
            raise FencelineError("gdb is not installed; try: apt-get install gdb") from None

    # -- going on ------------------------------------------------------------------------------------------

    def _step(self, halt: Halt, rest: str) -> None:
        moment = parse_moment(rest)
        if moment.t_ns is None:
            raise NoMoment("say for how long: step 1ms; events are counted by `next`")
        self._until(halt, StopAt(t_ns=halt.now_ns + moment.t_ns))

    def _next(self, halt: Halt, rest: str) -> None:
        self._until(halt, StopAt(number=halt.course.count + int(rest or 1)))

    def _go(self, halt: Halt, rest: str) -> None:
        self._until(halt, parse_moment(rest))

    def _continue(self, halt: Halt, rest: str) -> None:
        self._goes_on = True

    def _quit(self, halt: Halt, rest: str) -> None:
        raise Over

    def _until(self, halt: Halt, moment: StopAt) -> None:
        halt.until(moment)
        self._goes_on = True


def _words(rest: str, counts: tuple[int, ...], usage: str) -> list[str]:
    words = shlex.split(rest)
    if len(words) not in counts:
        raise ValueError(f"say {usage}")
    return words
