"""A look into machines of a virtual world that stands still: the one that is asked runs for as long as its answer
takes, and nobody else does."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from fenceline.core.errors import MachineError, Timeout
from fenceline.machines.protocol import Power


class Standstill:
    """The machines of ``cluster``, in virtual time, while everybody waits (``VirtualClock.visit``)."""

    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self._calendar = cluster.clock.calendar
        #: Virtual ns that answers took, in all: by so much the world is behind the one that nobody looked at.
        self.took = 0

    def states(self) -> Iterator[tuple[str, Power, int | None]]:
        """(name, power, pid of its kernel's process on this host) of each machine."""
        for name, machine in self.cluster.machines.items():
            yield name, machine.power(), machine.pid

    def machine(self, name: str) -> Any:
        """The machine ``name``.

        Raises:
            MachineError: there is none, or it does not run.
        """
        if name not in self.cluster.machines:
            raise MachineError(f"no machine {name!r}; there are {', '.join(self.cluster.machines) or 'none yet'}")
        machine = self.cluster.machines[name]
        if machine.power() is not Power.ON:
            raise MachineError(f"{name} is {machine.power()} at this moment: nothing runs in it")
        return machine

    def run(self, name: str, command: str, text: str | None = None, within: float = 30.0) -> tuple[int, bytes, bytes]:
        """Has ``command`` done by the machine ``name``; its exit status, what it printed, and its errors.

        Raises:
            MachineError: the machine does not run, does not serve its command line, or ended meanwhile.
            Timeout: no answer within so many seconds of virtual time.
        """
        machine = self.machine(name)
        if not machine.line.is_ready:
            raise MachineError(f"{name} does not serve its command line at this moment: it boots, or hangs")
        begun = self._calendar.now
        self._calendar.after(round(within * 1e9), lambda: None)  # there is always something to step to
        with self._alone(name):
            asked = machine.line.begin(command, text)
            while asked.answer is None and not asked.lost and self._calendar.now - begun < within * 1e9:
                self._calendar.step()
        self.took += self._calendar.now - begun
        if asked.lost:
            raise MachineError(f"{name} ended during `{command}`")
        if asked.answer is None:
            raise Timeout(f"{name}: `{command}` did not end within {within:g} s", within)
        return (asked.answer["status"], *(base64.b64decode(asked.answer[stream]) for stream in ("out", "err")))

    @contextmanager
    def _alone(self, name: str) -> Iterator[None]:
        others = [place for place in self._calendar.machines.values() if place.name != name and not place.is_paused]
        for place in others:
            self._calendar.pause(place)
        try:
            yield
        finally:
            for place in others:
                if place.is_alive:
                    self._calendar.resume(place)
