"""Runs commands in the machines of a paused simulation. Meanwhile, all other machines stay paused."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from fenceline.core.errors import MachineError, Timeout
from fenceline.machines.protocol import Power


class PausedCluster:
    """The machines of ``cluster``, while its virtual clock is paused."""

    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self._calendar = cluster.clock.calendar  # the simulation's event queue
        #: The virtual time that commands have taken in total.
        self.spent_ns = 0

    def states(self) -> Iterator[tuple[str, Power, int | None]]:
        """Yield (name, power state, process id of its kernel) for each machine."""
        for name, machine in self.cluster.machines.items():
            yield name, machine.power(), machine.pid

    def machine(self, name: str) -> Any:
        """Return the machine ``name``.

        Raises:
            MachineError: If it does not exist or is not running.
        """
        if name not in self.cluster.machines:
            raise MachineError(f"no machine {name!r}; there are {', '.join(self.cluster.machines) or 'none yet'}")
        machine = self.cluster.machines[name]
        if machine.power() is not Power.ON:
            raise MachineError(f"{name} is {machine.power()} at this moment, so it cannot run commands")
        return machine

    def run(
        self, name: str, command: str, text: str | None = None, timeout_s: float = 30.0
    ) -> tuple[int, bytes, bytes]:
        """Run ``command`` in the machine ``name``, with ``text`` as its input. Return (exit status, output, errors).

        Raises:
            MachineError: If the machine is not running, is not ready for commands, or stops meanwhile.
            Timeout: If the command takes more than ``timeout_s`` of virtual time.
        """
        machine = self.machine(name)
        if not machine.command_channel.is_ready:
            raise MachineError(f"{name} is not ready for commands at this moment: it is booting, or hangs")
        start_ns = self._calendar.now
        # Make sure that the loop below always has a next step.
        self._calendar.after(round(timeout_s * 1e9), lambda: None)
        with self._running_only(name):
            pending = machine.command_channel.begin(command, text)
            deadline_ns = start_ns + timeout_s * 1e9
            while pending.answer is None and not pending.lost and self._calendar.now < deadline_ns:
                self._calendar.step()
        self.spent_ns += self._calendar.now - start_ns
        if pending.lost:
            raise MachineError(f"{name} ended during `{command}`")
        if pending.answer is None:
            raise Timeout(f"{name}: `{command}` did not end within {timeout_s:g} s", timeout_s)
        answer = pending.answer
        return answer["status"], base64.b64decode(answer["out"]), base64.b64decode(answer["err"])

    @contextmanager
    def _running_only(self, name: str) -> Iterator[None]:
        others = [
            machine for machine in self._calendar.machines.values() if machine.name != name and not machine.is_paused
        ]
        for machine in others:
            self._calendar.pause(machine)
        try:
            yield
        finally:
            for machine in others:
                if machine.is_alive:
                    self._calendar.resume(machine)
