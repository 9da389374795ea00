"""Virtual power distribution units (PDUs), whose outlets are switched over SNMP like APC's and power the machines."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable, Mapping

from fenceline.core.clock import Task
from fenceline.core.errors import HostError
from fenceline.fencing import snmp
from fenceline.machines.network.protocols import Networks
from fenceline.machines.protocol import Machine, Power
from fenceline.model.addressing import pdu_address
from fenceline.model.event import DeviceReply, DeviceRequest, HarnessFailure, OutletSwitched
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop

PORT = 161  # UDP: snmp
_ON, _OFF = 1, 2
#: OIDs. The standard sysObjectID gives the device type, which is a rack PDU in APC's PowerNet MIB.
_SYS_OBJECT_ID = (1, 3, 6, 1, 2, 1, 1, 2, 0)
_RPDU = (1, 3, 6, 1, 4, 1, 318, 1, 3, 4, 5)
#: An outlet's name, state and switch in that MIB. The outlet number is appended.
_NAMES = (1, 3, 6, 1, 4, 1, 318, 1, 1, 12, 3, 5, 1, 1, 2)
STATE = (1, 3, 6, 1, 4, 1, 318, 1, 1, 12, 3, 5, 1, 1, 4)
SWITCH = (1, 3, 6, 1, 4, 1, 318, 1, 1, 12, 3, 3, 1, 1, 4)
_CLOSE_TIMEOUT_S = 10.0  # for switching in progress

#: (name of the PDU, outlet number)
Outlet = tuple[str, int]


class PduRack:
    """The PDUs of ``topology``, on UDP port 161 of their addresses in the management network.

    A machine is off when all its outlets are off, and starts when one of them is switched on. Every change is recorded
    as an ``outlet`` event of the node. A change that cuts or restores the node's power is also recorded as
    ``bmc.request`` and ``bmc.done``, with the PDU in ``device``. A failure of the machine's driver is recorded as
    ``broken``, the event for a failure of the harness itself.

    Args:
        fabric: The cluster's virtual networks.
        community: The SNMP community, which serves as the password.
        power: Maps a node's name to its machine.

    Raises:
        HostError: If an address cannot be bound, or the thread cannot enter the cluster's network namespace.
    """

    def __init__(
        self, fabric: Networks, topology: Topology, log: EventLog, community: str, power: Callable[[str], Machine]
    ) -> None:
        self._log, self._community, self._machine_of = log, community, power
        self._node_by_outlet = {
            (unit, outlet): node for unit, pdu in topology.fencing.pdus.items() for outlet, node in pdu.outlets.items()
        }
        self._on = dict.fromkeys(self._node_by_outlet, True)
        self._dead: set[str] = set()
        self._lock = threading.Lock()  # serializes switching: two outlets of one node may get requests at once
        self._workers: list[Task] = []
        self._sockets: dict[str, socket.socket] = {}
        self._loop = ObserverLoop(log, source="bmc") if self._node_by_outlet else None
        try:
            for unit in topology.fencing.pdus:
                self._open(unit, fabric, str(pdu_address(topology, unit)))
        except BaseException:
            self.close()
            raise

    def _open(self, unit: str, fabric: Networks, address: str) -> None:
        try:
            sock = self._sockets[unit] = fabric.udp_socket(address, PORT)
        except HostError as error:
            raise HostError(f"the PDU {unit}: {error.message}") from error
        assert self._loop is not None  # it exists if there is any outlet
        self._loop.add(sock, lambda: self._receive(unit, sock))

    def has_supply(self, node: str) -> bool:
        """Return whether an outlet supplies ``node``, or the node is not connected to any PDU."""
        outlet_states = [
            self._on[outlet] for outlet, outlet_node in self._node_by_outlet.items() if outlet_node == node
        ]
        return not outlet_states or any(outlet_states)

    def set_dead(self, unit: str, dead: bool) -> None:
        """Make ``unit`` ignore all requests, or respond again. Its outlets do not change."""
        (self._dead.add if dead else self._dead.discard)(unit)

    def reset(self, node: str) -> None:
        """Switch on all outlets of ``node``, as an operator would. This does not start the machine."""
        with self._lock:
            for outlet, outlet_node in self._node_by_outlet.items():
                if outlet_node == node and not self._on[outlet]:
                    self._on[outlet] = True
                    self._record_outlet(outlet)

    def close(self) -> None:
        """Stop the PDUs, and wait up to 10 s for each switching in progress. Idempotent."""
        if self._loop is not None:
            self._loop.stop()
        for sock in self._sockets.values():
            sock.close()
        for worker in self._workers:
            if not worker.join(_CLOSE_TIMEOUT_S):
                self._log.add(HarnessFailure(reason=f"a power distribution unit's switching hangs: {worker.name}"))

    def _receive(self, unit: str, sock: socket.socket) -> None:
        try:
            packet, client = sock.recvfrom(4096, socket.MSG_DONTWAIT)
        except (BlockingIOError, ConnectionRefusedError):  # refused: an ICMP error for an earlier reply
            return
        if unit in self._dead:
            return
        response = snmp.respond(
            packet,
            self._community,
            self._table(unit),
            lambda name, value: self._handle_set(unit, name, value, client[0]),
        )
        if response is not None:
            with contextlib.suppress(OSError):
                sock.sendto(response, client)

    def _table(self, unit: str) -> Mapping[snmp.Oid, snmp.Value]:
        table: dict[snmp.Oid, snmp.Value] = {_SYS_OBJECT_ID: _RPDU}
        for (name, outlet), node in self._node_by_outlet.items():
            if name == unit:
                state = _ON if self._on[name, outlet] else _OFF
                table |= {(*_NAMES, outlet): node.encode(), (*STATE, outlet): state, (*SWITCH, outlet): state}
        return table

    def _handle_set(self, unit: str, oid: snmp.Oid, value: int, client: str) -> bool:
        """Start switching an outlet. A PDU replies at once; the outlet's state shows when it is done."""
        if oid[:-1] != SWITCH or value not in (_ON, _OFF):
            return False

        def work() -> None:
            with self._lock:
                self._switch((unit, oid[-1]), value == _ON, client)

        worker = Task(self._log.clock, work, f"pdu-{unit}-{oid[-1]}")
        self._workers = [*(task for task in self._workers if task.is_alive), worker]
        return True

    def _switch(self, outlet: Outlet, on: bool, client: str) -> None:
        node = self._node_by_outlet[outlet]
        if self._on[outlet] == on:
            return
        has_other_supply = any(
            self._on[other]
            for other, outlet_node in self._node_by_outlet.items()
            if outlet_node == node and other != outlet
        )
        if has_other_supply:
            self._on[outlet] = on
            self._record_outlet(outlet)
            return
        action = "on" if on else "off"
        self._log.add(DeviceRequest(node=node, action=action, sender=client, device=outlet[0]))
        error = self._power(self._machine_of(node), on)
        if error is None:
            self._on[outlet] = on
            self._record_outlet(outlet)
        self._log.add(DeviceReply(node=node, action=action, ok=error is None, error=error, device=outlet[0]))

    def _power(self, machine: Machine, on: bool) -> str | None:
        """Power ``machine`` on or off. Return the error message, if any."""
        try:
            if not on:
                machine.power_off(why="fence")
            elif machine.power() is Power.OFF:
                machine.start()
        except Exception as error:  # the cluster is not to blame for a driver failure
            reason = str(error) or repr(error)
            self._log.add(HarnessFailure(reason=f"a power distribution unit could not switch {machine.name}: {reason}"))
            return reason
        return None

    def _record_outlet(self, outlet: Outlet) -> None:
        self._log.add(
            OutletSwitched(node=self._node_by_outlet[outlet], device=outlet[0], outlet=outlet[1], on=self._on[outlet])
        )
