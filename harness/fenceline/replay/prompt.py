"""The interactive prompt of a paused replay."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.model.documents import read_text
from fenceline.replay.debugger import Breakpoint, BreakpointError, Debugger, QuitReplay, parse_breakpoint

HELP = """\
where                    show the time, and whether the replay equals the saved run
nodes                    show each machine's power state and process id
events [N]               show the last N events (default: 10)
exec NODE COMMAND        run a command on NODE; all other machines stay paused
shell NODE               run commands on NODE until `exit`
get NODE PATH [FILE]     copy a file from NODE (default: print it)
put NODE FILE PATH       copy a file to NODE
gdb NODE [COMMAND]       attach gdb to the kernel of NODE
advance TIME             advance by this time: advance 1ms
next [N]                 advance by one event, or by N
go MOMENT                advance to 12.3456s, or to 'event 120'
continue                 run to the end, and print the verdict
quit                     remove the machines and exit (also Ctrl-D and Ctrl-C)
"""


class Prompt:
    """Reads commands with ``read``, which raises EOFError at the end, and prints with ``out``."""

    def __init__(self, read: Callable[[str], str] = input, out: Callable[[str], None] = print) -> None:
        self._read, self._out = read, out
        self._is_resumed = False

    def __call__(self, debugger: Debugger) -> None:
        """Execute commands until one resumes the simulation.

        Raises:
            QuitReplay: If the user quits.
        """
        self._is_resumed = False
        self._where(debugger)
        while not self._is_resumed:
            try:
                self.execute(debugger, self._read("fenceline> "))
            except (EOFError, KeyboardInterrupt):
                raise QuitReplay from None

    def execute(self, debugger: Debugger, line: str) -> None:
        """Execute one command, and print any error."""
        name, _, arguments = line.strip().partition(" ")
        arguments = arguments.strip()
        commands: dict[str, Callable[[Debugger, str], None]] = {
            "where": lambda debugger, arguments: self._where(debugger),
            "nodes": self._nodes,
            "events": self._events,
            "exec": self._exec,
            "shell": self._shell,
            "get": self._get,
            "put": self._put,
            "gdb": self._gdb,
            "advance": self._advance,
            "next": self._next,
            "go": self._go,
            "continue": self._continue,
            "quit": self._quit,
        }
        if not name:
            return
        if name not in commands:
            self._out(HELP)
            return
        try:
            commands[name](debugger, arguments)
        except (FencelineError, OSError, ValueError) as error:
            self._out(f"{getattr(error, 'message', None) or error}")

    # Inspection.

    def _where(self, debugger: Debugger) -> None:
        self._out(f"it is {debugger.now_ns / 1e9:.9f} s; {debugger.comparison.summary}")

    def _nodes(self, debugger: Debugger, arguments: str) -> None:
        for name, power, pid in debugger.machines.states():
            self._out(f"{name:<16}{power:<8}{'' if pid is None else f'process {pid}'}".rstrip())

    def _events(self, debugger: Debugger, arguments: str) -> None:
        count = int(arguments or 10)
        for event in debugger.comparison.events[-count:]:
            self._out(f"{event.t_ns / 1e9:14.9f}  {event.node or '':<12} {event.kind} {event.data}")

    def _exec(self, debugger: Debugger, arguments: str) -> None:
        node, _, command = arguments.partition(" ")
        if not command.strip():
            raise ValueError("name a node and a command: exec rs-01 crm_mon -1")
        status, out, err = self._run_on_node(debugger, node, command)
        self._out((out + err).decode(errors="replace").rstrip("\n"))
        if status:
            self._out(f"exit status {status}")

    def _shell(self, debugger: Debugger, node: str) -> None:
        debugger.machines.machine(node)  # raises unless the node exists and runs
        while (line := self._read(f"{node}# ").strip()) != "exit":
            if line:
                self._exec(debugger, f"{node} {line}")

    def _run_on_node(
        self, debugger: Debugger, node: str, command: str, text: str | None = None
    ) -> tuple[int, bytes, bytes]:
        if debugger.comparison.is_comparing:
            debugger.comparison.is_comparing = False
            self._out("(commands take virtual time, so from here on the replay differs from the saved run)")
        return debugger.machines.run(node, command, text)

    def _get(self, debugger: Debugger, arguments: str) -> None:
        node, path, *destination = _split_arguments(arguments, (2, 3), "get NODE PATH [FILE]")
        status, out, err = self._run_on_node(debugger, node, f"cat {shlex.quote(path)}")
        if status:
            self._out(err.decode(errors="replace").strip())
        elif destination:
            Path(destination[0]).write_bytes(out)
            self._out(f"{destination[0]}: {len(out)} bytes")
        else:
            self._out(out.decode(errors="replace").rstrip("\n"))

    def _put(self, debugger: Debugger, arguments: str) -> None:
        node, local_file, path = _split_arguments(arguments, (3,), "put NODE FILE PATH")
        status, _, err = self._run_on_node(debugger, node, f"cat > {shlex.quote(path)}", read_text(Path(local_file)))
        self._out(err.decode(errors="replace").strip() if status else f"{node}:{path} written")

    def _gdb(self, debugger: Debugger, arguments: str) -> None:
        node, _, command = arguments.partition(" ")
        pid = debugger.machines.machine(node).pid
        sys.stdout.flush()
        options = ["-batch", "-ex", command] if command else []
        try:
            subprocess.run(
                ["gdb", "-q", "-p", str(pid), *options], check=False, env={**os.environ, "DEBUGINFOD_URLS": ""}
            )
        except FileNotFoundError:
            raise FencelineError("gdb is not installed; try: apt-get install gdb") from None

    # Resuming.

    def _advance(self, debugger: Debugger, arguments: str) -> None:
        break_at = parse_breakpoint(arguments)
        if break_at.t_ns is None:
            raise BreakpointError("give a duration, such as: advance 1ms; `next` counts events")
        self._resume_until(debugger, Breakpoint(t_ns=debugger.now_ns + break_at.t_ns))

    def _next(self, debugger: Debugger, arguments: str) -> None:
        self._resume_until(debugger, Breakpoint(number=debugger.comparison.line_number(int(arguments or 1))))

    def _go(self, debugger: Debugger, arguments: str) -> None:
        self._resume_until(debugger, parse_breakpoint(arguments))

    def _continue(self, debugger: Debugger, arguments: str) -> None:
        self._is_resumed = True

    def _quit(self, debugger: Debugger, arguments: str) -> None:
        raise QuitReplay

    def _resume_until(self, debugger: Debugger, break_at: Breakpoint) -> None:
        debugger.set_breakpoint(break_at)
        self._is_resumed = True


def _split_arguments(arguments: str, counts: tuple[int, ...], usage: str) -> list[str]:
    parts = shlex.split(arguments)
    if len(parts) not in counts:
        raise ValueError(f"usage: {usage}")
    return parts
