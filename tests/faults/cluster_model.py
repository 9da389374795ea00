"""A model of what faults do to a cluster. It follows their commands, and knows nothing of their claims.

The state is a set of facts, each a deviation from a healthy cluster, such as ("stopped", "rs-01", "pacemaker").
"""

from __future__ import annotations

import re
from pathlib import Path
from types import SimpleNamespace

from fenceline.core.errors import MachineError
from fenceline.faults.boot import AWAIT_SETUP
from fenceline.fencing.bmc import BmcMode
from fenceline.machines.protocol import Power
from fenceline.model.event import PoweredOff, PoweredOn
from fenceline.observe.log import EventLog
from tests.clocks import FakeClock
from tests.fakes import FakeCluster

#: Faults whose commands leave something on a disk, so that a boot does not undo it.
ON_DISK = {
    *("autostart-off", "bond-leg-fails", "configuration-spoilt", "corosync-reload", "disk-full"),
    *("member-removed", "quorum-device-removed"),
}
#: Faults whose commands leave a process or a cache, which a power cut ends.
IN_PROCESS = {
    *("cpu-load", "cpu-overload", "io-load", "memory-pressure", "nfs-restart"),
    *("daemon-hang", "service-hang", "mount-busy", "write-cache-lies", "process-hang"),
}
#: Faults whose commands leave something in a guest that a boot undoes.
IN_GUEST = {
    *("agent-fails", "agent-slow", "clock-drift", "clock-step", "clock-strobe", "daemon-respawn-loop", "dns-gone"),
    *("disk-delay", "disk-errors", "disk-vanishes", "drbd-disk-failure", "fence-watchdog-dead", "file-exhaustion"),
    *("firewall", "interface-down", "port-shut", "quorum-device-stop", "session-logout", "target-stop"),
}
#: The output of commands whose output a fault reads, by a part of the command.
_OUTPUT = {
    "kill -KILL $p ||": "gone 1",
    "MemAvailable": "99999999",
    "MemTotal": "1000000",
    "date +%s.%N": "0",
    "python3 -S - ": "1",
    "--read-keys": "2 registered reservation keys follow:\n  0x1\n  0x2",
    "--read-reservation": "  Key=0x1",
    "systemctl is-enabled": "corosync",
    "crm_node --cluster-id": "1",
    "cat /etc/corosync/corosync.conf": "quorum {\n device {\n }\n}\nnodelist {\n node {\n  nodeid: 1\n }\n}\n",
}
_READ_ONLY = re.compile(r"date |dd if=\S+ of=/dev/null|sg_persist --in|corosync-cfgtool")


class _Clock(FakeClock):
    def now_ns(self) -> int:
        self._now_ns += 1
        return self._now_ns


class ModelCluster(FakeCluster):
    """A fake cluster with systemd units, and guests that remember which fault's commands they ran.

    Attributes:
        injecting: The fault whose commands are being run, if any.
        undo_commands: {fault: its (node, command) when it is healed alone}. Running one ends that fault.
        commands: The (node, command) that may have changed something.
    """

    def __init__(self, topology, undo_commands: dict) -> None:
        super().__init__(topology, EventLog(clock=_Clock()), Path("consoles"))
        self.journal = SimpleNamespace(begin=lambda *_, **__: 0, done=lambda entry: None)
        self.injecting, self.undo_commands, self.commands = None, undo_commands, []
        self.marks: set[tuple] = set()
        self.log.listeners.append(self._on_event)
        self.stack.daemons = {**topology.stack.known_daemons, "sbd": "sbd"}
        self.stack.start_daemon = lambda node, name: self._start(node, [name])
        self.stack.corosync_conf = lambda changes: ""
        self.stack.pause = lambda is_paused: self._set(("paused stack",), is_paused)
        self.stack.original_setting = lambda key: None
        self.stack.change_setting = lambda key, value: self._set(("setting", key), value is not None)
        self.fabric = self._model_fabric()
        for node, machine in self.machines.items():
            self.sessions[node].answer = lambda command, node=node: self._run(node, command)
            self.sessions[node].wait = lambda within, node=node: self._require_running(node)
            machine.tear_writes = lambda share, machine=machine: machine.power_off()
            machine.slow_down = lambda times, node=node: self._set(("slow", node), times > 1)
            machine.fail_sectors = lambda disk, sectors, node=node: self._set(("sectors", node), bool(sectors))

    def facts(self) -> set[tuple]:
        """Return all deviations from a healthy cluster."""
        stack, machines = self.stack, self.machines.items()
        original = stack.original_property
        return {
            *self.marks,
            *(("power", node, machine.state) for node, machine in machines if machine.state is not Power.ON),
            *(("cable", node, network) for node, machine in machines for network in machine.cut),
            *(("bmc", node, mode.kind) for node, mode in self.bmcs.modes.items() if mode != BmcMode.NORMAL),
            *(("pdu", unit) for unit in self.pdus.dead),
            *(("constraint", service) for service in stack.moves),
            *(("standby", node) for node in stack.standbys),
            *(("maintenance", node) for node in stack.maintained),
            *(("disabled", service) for service in stack.switched_off),
            *(
                ("property", key, value)
                for key, value in stack.properties.items()
                if value != (original(key) or {"maintenance-mode": "false", "stonith-enabled": "true"}.get(key))
            ),
        }

    def poll(self, condition, within, what, error=None, backoff=0.0) -> float:
        """Return at once, because the model's cluster does not react."""
        if "to accept" in what:  # such a condition makes the change
            condition()
        return 0.0

    def _set(self, fact: tuple, is_true: bool) -> None:
        (self.marks.add if is_true else self.marks.discard)(fact)

    def _model_fabric(self) -> SimpleNamespace:
        return SimpleNamespace(
            drop_packets=lambda table, *_: self._set(("rules", table), True),
            drop_frames=lambda table, *_: self._set(("rules", table), True),
            shape_paths=lambda table, *_: self._set(("rules", table), True),
            remove_rules=lambda table: self._set(("rules", table), False),
            has_rules=lambda table: ("rules", table) in self.marks,
            shape=lambda node, network, shaping: self._set(("queue", node, network), True),
            unshape=lambda node, network, kind: self._set(("queue", node, network), False),
            is_shaped=lambda node, network, kind: ("queue", node, network) in self.marks,
            is_on_host=False,
            plug_in=lambda name, network: self._set(("port", name), True),
            unplug=lambda name: self._set(("port", name), False),
        )

    def _on_event(self, event) -> None:
        ended = {PoweredOff: ("killed", "process"), PoweredOn: ("stopped", "guest", "sectors")}.get(type(event), ())
        self.marks -= {mark for mark in self.marks if mark[0] in ended and mark[1] == event.node}

    def _require_running(self, node: str) -> None:
        if not self.is_running(node):
            raise MachineError(f"{node} does not answer")

    def _start(self, node: str, units: list[str]) -> None:
        self._require_running(node)
        required = ["corosync"] if {"pacemaker", "corosync-qdevice"} & set(units) else []
        self.marks -= {(how, node, unit) for how in ("stopped", "killed") for unit in (*units, *required)}

    def _run(self, node: str, command) -> tuple[int, str]:
        self._require_running(node)
        text, fault = command if isinstance(command, str) else " ".join(command), self.injecting
        systemctl = re.search(r"systemctl (?:--no-block )?(start|stop|kill) ([^;]+)", text)
        if "systemctl poweroff" in text:
            self.machines[node].power_off("poweroff")
        elif systemctl and "qnetd" not in text:
            units = [word.removesuffix(".service") for word in systemctl[2].split() if not word.startswith("-")]
            if systemctl[1] == "start":
                self._start(node, units)
            elif not (fault and fault.name in ON_DISK):  # it takes the configuration that a start would need
                self.marks |= {("stopped", node, unit) for unit in units}
        elif fault:
            self._note_injection(node, fault)
        elif text != AWAIT_SETUP and not _READ_ONLY.match(text):
            change = node, re.sub(r" -?\d+\.\d{3}$", "", text)  # without the size of a clock's step
            self.commands.append(change)
            self.marks -= {mark for mark in self.marks if change in self.undo_commands.get(mark[-1], ())}
        return 0, next((output for part, output in _OUTPUT.items() if part in text), "")

    def _note_injection(self, node: str, fault) -> None:
        stack = self.topology.stack
        if fault.name == "service-kill" and stack.moves_addresses_only:
            self.marks.add(("killed", node, self.topology.services[fault.service].daemon.name))
        elif fault.name == "daemon-kill" and fault.daemon in (*stack.base_units, *stack.serving_daemons):
            self.marks.add(("killed", node, fault.daemon))
        for kind, names in (("disk", ON_DISK), ("process", IN_PROCESS), ("guest", IN_GUEST)):
            if fault.name in names:
                self.marks.add((kind, node, fault))
