"""Virtual IPMI BMCs (baseboard management controllers), one per cluster node and Pacemaker Remote node.

Each controls its machine's power, and can misbehave as real BMCs do.
"""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar

from fenceline.core.clock import Flag, Lock, Task
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.key_derivation import derive_bytes
from fenceline.core.wait import Deadline
from fenceline.fencing.ipmi import FAILED, NOT_IN_THIS_STATE, OK, Endpoint, Reply
from fenceline.machines.network.protocols import Networks
from fenceline.machines.protocol import Machine, Power
from fenceline.model.addressing import bmc_address
from fenceline.model.event import DeviceReply, DeviceRequest, Event, HarnessFailure, Lamp, PoweredOff
from fenceline.model.fencing import BMC_USER
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop

PORT = 623  # UDP: asf-rmcp
_POLL_INTERVAL_S = 0.05  # while waiting for a machine to shut down
_CLOSE_TIMEOUT_S = 10.0  # for power actions in progress


@dataclass(frozen=True, slots=True)
class BmcMode:
    """How a BMC behaves.

    - ``NORMAL``: works correctly.
    - ``SILENT``: never replies.
    - ``WRONG_PASSWORD``: rejects every login.
    - ``LIES``: reports success and the requested power state, but does nothing.
    - ``SLOW(seconds)``: executes and answers each command after a delay.
    - ``EARLY(seconds)``: reports success at once, and executes the command after a delay.
    - ``GENTLE(seconds)``: presses the power button, and cuts the power only if the machine is still on after a delay.
    - ``ON_NODE_SUPPLY``: is dead while its node has no power supply.
    - ``LEAVES_OFF``: cuts the power, but never restores it.
    - ``WRONG_NODE(other)``: controls the power of the node ``other``.
    """

    kind: str
    seconds: float = 0.0
    other: str | None = None

    NORMAL: ClassVar[BmcMode]
    SILENT: ClassVar[BmcMode]
    WRONG_PASSWORD: ClassVar[BmcMode]
    LIES: ClassVar[BmcMode]
    ON_NODE_SUPPLY: ClassVar[BmcMode]
    LEAVES_OFF: ClassVar[BmcMode]

    @staticmethod
    def EARLY(seconds: float) -> BmcMode:
        """Return the mode that replies ``seconds`` before it acts."""
        return BmcMode("early", seconds=seconds)

    @staticmethod
    def GENTLE(seconds: float) -> BmcMode:
        """Return the mode that gives the machine ``seconds`` to shut down."""
        return BmcMode("gentle", seconds=seconds)

    @staticmethod
    def SLOW(seconds: float) -> BmcMode:
        """Return the mode that replies ``seconds`` late."""
        return BmcMode("slow", seconds=seconds)

    @staticmethod
    def WRONG_NODE(other: str) -> BmcMode:
        """Return the mode that controls the node ``other``."""
        return BmcMode("wrong-node", other=other)


BmcMode.NORMAL = BmcMode("normal")
BmcMode.SILENT = BmcMode("silent")
BmcMode.WRONG_PASSWORD = BmcMode("wrong-password")
BmcMode.LIES = BmcMode("lies")
BmcMode.ON_NODE_SUPPLY = BmcMode("on-node-supply")
BmcMode.LEAVES_OFF = BmcMode("leaves-off")


class _Device:
    """The socket and state of one BMC."""

    #: Set right after construction, because its callbacks refer to this object.
    endpoint: Endpoint

    def __init__(self, node: str, sock: socket.socket) -> None:
        self.node, self.socket = node, sock
        self.mode = BmcMode.NORMAL
        self.pretends_on: bool | None = None  # the power state that it reports instead of the real one
        self.deferred_actions = 0  # commands that were acknowledged but not yet executed


def bmc_settings(topology: Topology, password: str) -> dict[str, dict[str, Any]]:
    """Return {node: settings} for every node with a BMC. The keys are address, port (UDP), user and password."""
    if topology.fencing.method == "none":
        return {}
    return {
        node: {"address": str(bmc_address(topology, node)), "port": PORT, "user": BMC_USER, "password": password}
        for node in topology.service_nodes
    }


class BmcRack:
    """The BMCs of all cluster and remote nodes, on UDP port 623 of their addresses in the management network.

    One thread speaks IPMI for all of them. Each power action runs in its own thread, so a slow machine does not delay
    other BMCs.

    "off", "cycle" and "reset" are answered once the machine has stopped executing. If the topology has a ``cut_time``,
    "off" and "cycle" are answered before that. A reply never waits for a start. "identify" records ``bmc.lamp`` for the
    machine that the BMC really controls.

    Each command is recorded as ``bmc.request`` on arrival, and as ``bmc.done`` when its result is known (for "on", when
    the machine has started). In ``bmc.done``, ``ok`` is the result that the client gets, except that it is false if a
    start fails after the reply. ``mode`` is present if the BMC misbehaves. A failure of the machine's driver is
    recorded as ``broken``.

    Args:
        power: Maps a node's name to its machine.
        press: Briefly presses a node's power button. A node that then shuts down in time counts as fenced; see
            ``has_pressed``.
        has_supply: Returns whether a node's PDUs supply it with power.

    Raises:
        HostError: If an address cannot be bound, or the thread cannot enter the cluster's network namespace.
    """

    def __init__(
        self,
        fabric: Networks,
        topology: Topology,
        log: EventLog,
        password: str,
        power: Mapping[str, Machine] | Callable[[str], Machine],
        press: Callable[[str], None] = lambda node: None,
        has_supply: Callable[[str], bool] = lambda node: True,
    ) -> None:
        self._log = log
        self._on_node_supply = topology.fencing.bmc_supply == "node"
        self._cut_time_s = topology.timing.cut_s
        self._has_supply = has_supply
        self._press = press
        self._pressed: set[str] = set()
        self._off_reasons: dict[str, str] = {}  # by node: the "why" of its last power.off event
        self._machine_of = power.__getitem__ if isinstance(power, Mapping) else power
        self._passwords = {BMC_USER: password}
        self._power_locks = {node: Lock(log.clock) for node in topology.service_nodes}
        self._workers: list[Task] = []
        self._closed = False
        self._loop = ObserverLoop(log, source="bmc")
        self._devices: dict[str, _Device] = {}
        log.listeners.append(self._track_off_reason)
        try:
            for node in topology.service_nodes:
                self._devices[node] = self._make_device(node, fabric, str(bmc_address(topology, node)))
        except BaseException:
            self.close()
            raise

    def _make_device(self, node: str, fabric: Networks, address: str) -> _Device:
        try:
            sock = fabric.udp_socket(address, PORT)
        except HostError as error:
            raise HostError(f"the BMC of {node}: {error.message}") from error
        device = _Device(node, sock)
        device.endpoint = Endpoint(
            sock, dict(self._passwords), lambda *request: self._handle_request(device, *request), self._log.clock
        )
        self._loop.add(sock, lambda: self._receive(device))
        return device

    def set_mode(self, node: str, mode: BmcMode) -> None:
        """Switch the BMC of ``node`` to ``mode``, and discard any false power state that it reported.

        Raises:
            FencelineError: If ``node``, or the other node of ``WRONG_NODE``, has no BMC.
        """
        for name in (node, mode.other):
            if name is not None and name not in self._devices:
                raise FencelineError(f"{name!r} has no BMC; there are {', '.join(self._devices)}")
        device = self._devices[node]
        self._loop.call(lambda: self._apply_mode(device, mode))

    def mode(self, node: str) -> BmcMode:
        """Return the mode of the BMC of ``node``."""
        return self._devices[node].mode

    def control(self, node: str, action: str, client: str) -> bool | None:
        """Execute "status", "off" or "on" for a ``client`` that does not speak IPMI; see ``virsh.PowerControl``."""
        answered, answers = Flag(self._log.clock), []

        def reply(code: int, is_on: bool) -> None:
            answers.append(is_on if code == OK else None)
            answered.set()

        self._loop.call_soon(lambda: self._handle_request(self._devices[node], action, client, reply))
        return answers[0] if answered.wait(_CLOSE_TIMEOUT_S + self._cut_time_s) else None

    def has_pressed(self, node: str) -> bool:
        """Return whether a BMC has pressed the power button of ``node`` and is waiting for it to shut down."""
        return node in self._pressed

    def close(self) -> None:
        """Stop the BMCs, and wait up to 10 s for each power action in progress. Idempotent."""
        if self._closed:
            return
        self._closed = True
        self._log.listeners.remove(self._track_off_reason)
        self._loop.stop()
        for device in self._devices.values():
            device.socket.close()
        for worker in self._workers:
            if not worker.join(_CLOSE_TIMEOUT_S):
                self._log.add(HarnessFailure(reason=f"a BMC's power action hangs: {worker.name}"))

    def _apply_mode(self, device: _Device, mode: BmcMode) -> None:
        device.mode, device.pretends_on = mode, None
        has_wrong_password = mode == BmcMode.WRONG_PASSWORD
        password = self._passwords[BMC_USER]
        device.endpoint.passwords[BMC_USER] = (
            derive_bytes(password, "another", 8).hex() if has_wrong_password else password
        )
        if has_wrong_password or mode == BmcMode.SILENT:
            device.endpoint.drop_all_sessions()

    def _is_unreachable(self, device: _Device) -> bool:
        """Return whether the BMC ignores all packets.

        A BMC on its node's power supply keeps working if the node was fenced or shut itself down, but not after a power
        cut.
        """
        if device.mode == BmcMode.SILENT:
            return True
        if device.mode != BmcMode.ON_NODE_SUPPLY and not self._on_node_supply:
            return False
        if not self._has_supply(device.node):
            return True
        was_power_cut = self._off_reasons.get(device.node) == "power_off"
        return was_power_cut and self._machine_of(device.node).power() is Power.OFF

    def _track_off_reason(self, event: Event) -> None:
        if isinstance(event, PoweredOff) and event.node is not None:
            self._off_reasons[event.node] = str(event.why)

    def _receive(self, device: _Device) -> None:
        if self._is_unreachable(device):
            device.endpoint.drop_all_sessions()
            device.endpoint.discard_packet()
        else:
            device.endpoint.receive()

    def _handle_request(self, device: _Device, action: str, client: str, reply: Reply) -> None:
        self._log.add(DeviceRequest(node=device.node, action=action, sender=client))
        mode = device.mode

        def act() -> None:
            if mode == BmcMode.LIES:
                self._lie(device, action, reply)
            elif mode.kind == "early":
                self._reply_early(device, mode, action, reply)
            else:
                self._spawn(device, mode, action, reply)

        if mode.kind == "slow":
            self._loop.later(mode.seconds, act)
        else:
            act()

    def _lie(self, device: _Device, action: str, reply: Reply) -> None:
        if action == "status" and device.pretends_on is None:
            self._spawn(device, device.mode, action, reply)  # nothing to lie about yet
            return
        if action not in ("status", "identify"):
            device.pretends_on = action != "off"
        self._record_done(device, device.mode, action, None)
        reply(OK, bool(device.pretends_on))

    def _reply_early(self, device: _Device, mode: BmcMode, action: str, reply: Reply) -> None:
        """Acknowledge ``action`` at once and execute it later. Until then, report the requested power state."""
        if action == "status":
            if device.pretends_on is None:
                self._spawn(device, mode, action, reply)
            else:
                self._record_done(device, mode, action, None)
                reply(OK, device.pretends_on)
            return
        if action != "identify":
            device.pretends_on = action != "off"
        device.deferred_actions += 1
        self._record_done(device, mode, action, None)
        reply(OK, action != "off")

        def on_executed(code: int, is_on: bool) -> None:
            device.deferred_actions -= 1
            if not device.deferred_actions and device.mode == mode:
                device.pretends_on = None

        self._loop.later(mode.seconds, lambda: self._spawn(device, mode, action, on_executed, is_reported=True))

    def _spawn(self, device: _Device, mode: BmcMode, action: str, reply: Reply, is_reported: bool = False) -> None:
        """Execute ``action`` in a new thread. ``is_reported`` means that its ``bmc.done`` is already in the log."""
        node = mode.other or device.node

        def work() -> None:
            self._execute(device, mode, self._machine_of(node), action, self._in_loop(device, reply), is_reported)

        worker = Task(self._log.clock, work, f"bmc-{device.node}-{action}")
        self._workers = [*(task for task in self._workers if task.is_alive), worker]

    def _in_loop(self, device: _Device, reply: Reply) -> Reply:
        """Wrap ``reply`` so that a worker can call it. IPMI sessions may be used only in the loop's thread."""

        def send(code: int, is_on: bool) -> None:
            if device.mode != BmcMode.SILENT:
                reply(code, is_on)

        return lambda code, is_on: self._loop.call_soon(lambda: send(code, is_on))

    def _execute(
        self, device: _Device, mode: BmcMode, machine: Machine, action: str, reply: Reply, is_reported: bool
    ) -> None:
        """Execute ``action``. This runs in a worker thread."""
        try:
            if action == "status":
                is_on = machine.power() is not Power.OFF  # a hung machine is still on
                self._record_done(device, mode, action, None)
                reply(OK, is_on)
            elif action == "identify":
                # Harmless, and shows which machine the BMC really controls.
                self._log.add(Lamp(node=machine.name, by=device.node))
                if not is_reported:
                    self._record_done(device, mode, action, None)
                reply(OK, True)
            elif action == "on":
                reply(OK, True)
                error = None if mode == BmcMode.LEAVES_OFF else self._start(machine)
                if not is_reported or error:
                    self._record_done(device, mode, action, error)
            else:
                self._cut_power(device, mode, machine, action, reply, is_reported)
        except Exception as error:  # the client must learn of any driver failure
            self._record_done(device, mode, action, self._record_broken(machine, action, error))
            reply(FAILED, False)

    def _cut_power(
        self, device: _Device, mode: BmcMode, machine: Machine, action: str, reply: Reply, is_reported: bool
    ) -> None:
        with self._power_locks[machine.name]:
            if action != "off" and machine.power() is Power.OFF:
                if not is_reported:
                    self._record_done(device, mode, action, "it is off")
                reply(NOT_IN_THIS_STATE, False)
                return
            cut_s = 0.0 if action == "reset" else self._cut_time_s  # a reset does not interrupt the supply
            replies_first = mode.kind == "gentle" or cut_s > 0
            if replies_first:
                reply(OK, True)  # acknowledges only the request; the client polls the status
            if mode.kind == "gentle":
                self._shut_down_gracefully(machine, mode.seconds)
            elif cut_s:
                self._log.clock.sleep(cut_s)
            machine.power_off(why="fence")
            # A machine that is still in its boot delay emits no power.off event.
            self._off_reasons[machine.name] = "fence"
        if not is_reported:
            self._record_done(device, mode, action, None)
        if not replies_first:
            reply(OK, False)
        if action != "off" and mode != BmcMode.LEAVES_OFF and (error := self._start(machine)):
            self._record_done(device, mode, "on", error)  # the reset was already answered, so record a failed "on"

    def _shut_down_gracefully(self, machine: Machine, seconds: float) -> None:
        """Press the power button of ``machine``, and wait up to ``seconds`` for it to switch off."""
        if machine.power() is Power.OFF:
            return
        self._pressed.add(machine.name)
        try:
            with contextlib.suppress(FencelineError):  # a hung or unreachable machine ignores the button
                self._press(machine.name)
            deadline = Deadline(self._log.clock, seconds)
            while machine.power() is not Power.OFF and deadline.remaining_s and not self._closed:
                # Poll: the driver reports the power-off to the event log, not to this thread.
                self._log.clock.sleep(_POLL_INTERVAL_S)
        finally:
            self._pressed.discard(machine.name)

    def _start(self, machine: Machine) -> str | None:
        """Start ``machine`` if it is off. Return the error, if any, because the client already has its reply."""
        try:
            with self._power_locks[machine.name]:
                if not self._closed and machine.power() is Power.OFF and self._has_supply(machine.name):
                    machine.start()
        except Exception as error:  # any driver failure
            return self._record_broken(machine, "on", error)
        return None

    def _record_broken(self, machine: Machine, action: str, error: Exception) -> str:
        """Record a driver failure as ``broken``, the event for a failure of the harness itself. Return its message."""
        reason = str(error) or repr(error)
        self._log.add(HarnessFailure(reason=f"a fencing device could not switch {machine.name} ({action}): {reason}"))
        return reason

    def _record_done(self, device: _Device, mode: BmcMode, action: str, error: str | None) -> None:
        misbehaviour = None if mode == BmcMode.NORMAL else mode.kind
        self._log.add(DeviceReply(node=device.node, action=action, ok=error is None, error=error, mode=misbehaviour))
