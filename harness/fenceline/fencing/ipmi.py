"""IPMI 2.0 (RMCP+) for one BMC: pyghmi's protocol code on a socket that the harness owns.

pyghmi's I/O is global to the process, and identifies a session by the client's address and the BMC's *port*. All BMCs
here use port 623. A client that reuses a source port for another BMC would land in the first BMC's session, and the
wrong node would be fenced. So pyghmi's I/O is not used: packets come from the harness's sockets, and sessions are
looked up by their RMCP+ session id.
"""

from __future__ import annotations

import contextlib
import os
import socket
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pyghmi.ipmi.bmc import Bmc
from pyghmi.ipmi.private import serversession as pyghmi_server
from pyghmi.ipmi.private import session as pyghmi_session
from pyghmi.ipmi.private.serversession import ServerSession
from pyghmi.ipmi.private.session import Session

from fenceline.core.clock import HOST_CLOCK, Clock

IDLE_TIMEOUT_S = 120.0  # for sessions that the client did not close
_MAX_SESSIONS = 256
# The following values are from the IPMI 2.0 specification.
_RMCP_IPMI = b"\x06\x00\xff\x07"  # the RMCP header of every IPMI packet
_RMCP_PLUS = 6  # the authentication type that marks IPMI 2.0
_OPEN_SESSION, _RAKP1, _RAKP3 = 0x10, 0x12, 0x14  # payload types of the login handshake
_HANDSHAKE = {_OPEN_SESSION, _RAKP1, _RAKP3}
_CHASSIS, _APPLICATION = 0, 6  # network functions (netfn)
_STATUS, _CONTROL, _IDENTIFY = 1, 2, 4  # chassis commands
_GET_DEVICE_ID, _GET_SYSTEM_GUID, _SET_PRIVILEGE, _CLOSE_SESSION = 0x01, 0x37, 0x3B, 0x3C  # application commands
_ADMINISTRATOR = 4  # a privilege level
_ACTIONS = {0: "off", 1: "on", 2: "cycle", 3: "reset"}  # by the argument of the chassis control command
OK, NOT_IN_THIS_STATE, FAILED = 0x00, 0xD5, 0xFF  # completion codes
_UNKNOWN_COMMAND, _BAD_FIELD = 0xC1, 0xCC

#: Called in the endpoint's thread with a completion code and, for a status request, whether the power is on.
Reply = Callable[[int, bool], None]
#: Called in the endpoint's thread with (action, the client's address, reply). The reply may be sent later.
RequestHandler = Callable[[str, str, Reply], None]


class _SeededOs:
    """Replaces the module ``os`` inside pyghmi.

    Its random bytes (session ids, nonces, initialization vectors) come from the clock of the cluster whose packet is
    being handled, so simulations stay deterministic.
    """

    clock: Clock = HOST_CLOCK

    def urandom(self, size: int) -> bytes:
        return self.clock.random_bytes(size, "bmc")

    def __getattr__(self, name: str) -> Any:
        return getattr(os, name)


_OS = pyghmi_server.os = pyghmi_session.os = _SeededOs()


@dataclass(frozen=True, slots=True)
class _RequestHeader:
    """The fields of a request that its reply must echo. pyghmi keeps them only for the latest request."""

    sequence: int
    requester_lun: int
    requester: int
    netfn: int
    command: int
    data: bytes


class _ServerSession(ServerSession):
    """One client's session. It keeps its latest replies, in case the client retransmits."""

    def __new__(cls, *_: Any) -> _ServerSession:
        return object.__new__(cls)  # pyghmi's __new__ takes different arguments

    pending: _RequestHeader | None
    answered: tuple[_RequestHeader, int, list[int]] | None

    def __init__(self, endpoint: Endpoint, client: tuple, request: bytes) -> None:
        self.endpoint = endpoint
        self.last_seen_s = endpoint.clock.now()
        self.handshake: tuple[bytes, bytes] = (b"", b"")  # the latest handshake packet and the reply to it
        self.pending = None
        self.answered = None
        self.netpacket = b""
        super().__init__(endpoint.passwords, None, client, endpoint.socket, request, endpoint.uuid, endpoint)
        # The base class registered the session in pyghmi's global table, which is not used here.
        Session.bmc_handlers.pop(client, None)

    def _xmit_packet(self, retry: bool = True, delay_xmit: float | None = None, timeout: float | None = None) -> None:
        if self.sequencenumber:
            self.sequencenumber += 1
        self.endpoint.send(bytes(self.netpacket), self.sockaddr)

    def handle_client_request(self, request: dict[str, Any]) -> None:
        if request["netfn"] == _APPLICATION and request["command"] in (_SET_PRIVILEGE, _CLOSE_SESSION):
            self.clientpriv = getattr(self, "clientpriv", _ADMINISTRATOR)
            super().handle_client_request(request)
            return
        header = _RequestHeader(
            self.seqlun, self.rqlun, self.clientaddr, self.clientnetfn, self.clientcommand, bytes(request["data"])
        )
        if header == self.pending:
            return  # a retransmission; the action must not run twice
        if self.answered is not None and header == self.answered[0]:
            self.answer(*self.answered)  # the reply was lost
            return
        self.pending = header
        self.endpoint.dispatch(self, header, request)

    def answer(self, header: _RequestHeader, code: int, data: list[int]) -> None:
        """Send the reply to the request ``header``. It may be called long after the request."""
        _OS.clock = self.endpoint.clock
        self.seqlun, self.rqlun, self.clientaddr = header.sequence, header.requester_lun, header.requester
        self.clientnetfn, self.clientcommand = header.netfn, header.command
        if self.pending == header:
            self.pending = None
        self.answered = (header, code, data)
        self._send_ipmi_net_payload(data=data, code=code)

    def close_server_session(self) -> None:
        self.endpoint.forget(self)


class Endpoint(Bmc):
    """The BMC at the address that the UDP socket ``sock`` is bound to. Call all methods from one thread.

    ``passwords`` maps user names to passwords. A change affects only new sessions.
    """

    def __init__(self, sock: socket.socket, passwords: dict[str, str], request: RequestHandler, clock: Clock) -> None:
        # Skip IpmiServer.__init__, which would open its own socket and start pyghmi's thread.
        self.socket = self.serversocket = sock
        self.port = 623
        self.passwords = self.authdata = passwords
        self.uuid = uuid.UUID(bytes=clock.random_bytes(16, "bmc"), version=4)
        self.kg = None
        self.deviceid, self.revision, self.ipmiversion = 0, 0, 2
        self.firmwaremajor, self.firmwareminor, self.additionaldevices = 1, 0, 0
        self.mfgid = self.prodid = 0
        # channel 1, IPMI 2.0 only, users without a name are refused
        self.authcap = bytes((0, 1, 0x80, 0x04, 0x02, 0, 0, 0, 0))
        self._request, self.clock = request, clock
        self._sessions: dict[bytes, _ServerSession] = {}

    def receive(self) -> None:
        """Read one packet from the socket and handle it. A malformed packet is dropped."""
        try:
            packet, client = self.socket.recvfrom(4096, socket.MSG_DONTWAIT)
        except (BlockingIOError, ConnectionRefusedError):  # refused: an ICMP error for an earlier reply
            return
        _OS.clock = self.clock
        with contextlib.suppress(ValueError, IndexError, KeyError, AttributeError):  # pyghmi's reactions to garbage
            self._handle_packet(packet, client)

    def discard_packet(self) -> None:
        """Read one packet and ignore it, as a dead BMC would."""
        with contextlib.suppress(OSError):
            self.socket.recv(4096, socket.MSG_DONTWAIT)

    def send(self, packet: bytes, client: tuple) -> None:
        """Send ``packet``. It is silently lost if the network does not accept it."""
        with contextlib.suppress(OSError):
            self.socket.sendto(packet, client)

    def drop_all_sessions(self) -> None:
        """Drop all sessions."""
        self._sessions.clear()

    def forget(self, session: _ServerSession) -> None:
        """Drop ``session``."""
        self._sessions.pop(bytes(session.managedsessionid), None)

    def dispatch(self, session: _ServerSession, header: _RequestHeader, request: dict[str, Any]) -> None:
        """Handle a command in an established session."""
        netfn, command, data = request["netfn"], request["command"], request["data"]
        client = session.sockaddr[0]

        def answer(code: int, is_on: bool = False) -> None:
            is_status = command == _STATUS and code == OK
            session.answer(header, code, [int(is_on), 0, 0] if is_status else [])

        if netfn == _CHASSIS and command == _STATUS:
            self._request("status", client, answer)
        elif netfn == _CHASSIS and command == _CONTROL:
            action = _ACTIONS.get(data[0] & 0x0F) if data else None
            if action is None:  # diagnostic interrupt, soft shutdown
                session.answer(header, _BAD_FIELD, [])
            else:
                self._request(action, client, answer)
        elif netfn == _CHASSIS and command == _IDENTIFY:
            self._request("identify", client, answer)
        elif netfn == _APPLICATION and command == _GET_SYSTEM_GUID:
            session.answer(header, OK, list(self.uuid.bytes[::-1]))  # least significant byte first
        elif netfn == _APPLICATION and command == _GET_DEVICE_ID:
            session.answer(
                header,
                OK,
                [
                    self.deviceid,
                    self.revision,
                    self.firmwaremajor,
                    self.firmwareminor,
                    self.ipmiversion,
                    self.additionaldevices,
                    0,
                    0,
                    0,
                    0,
                    0,
                ],
            )
        else:
            session.answer(header, _UNKNOWN_COMMAND, [])

    def _handle_packet(self, packet: bytes, client: tuple) -> None:
        # Bytes 0-3 are the RMCP header, 4 the authentication type, 5 the payload type, and 6-9 the session id.
        if len(packet) < 16 or packet[:4] != _RMCP_IPMI:
            return
        payload_type = packet[5] & 0x3F
        if packet[4] != _RMCP_PLUS or (payload_type == 0 and packet[6:10] == bytes(4)):
            self.sessionless_data(packet, client)  # Get Channel Authentication Capabilities
        elif payload_type == _OPEN_SESSION:
            self._open(packet, client)
        else:
            # Handshake packets carry the session id in their payload, all others in their header.
            session_id = packet[20:24] if payload_type in _HANDSHAKE else packet[6:10]
            session = self._sessions.get(session_id)
            if session is None or session.sockaddr != client:
                return
            session.last_seen_s = self.clock.now()
            if payload_type in _HANDSHAKE:
                self._handle_handshake(session, packet)
            else:
                session._handle_ipmi2_packet(bytearray(packet))

    def _open(self, packet: bytes, client: tuple) -> None:
        for session in self._sessions.values():
            if session.sockaddr == client and session.handshake[0] == packet:
                self.send(session.handshake[1], client)
                return
        self._expire()
        session = _ServerSession(self, client, packet[16:])
        session.handshake = (packet, bytes(session.netpacket))
        self._sessions[bytes(session.managedsessionid)] = session

    def _handle_handshake(self, session: _ServerSession, packet: bytes) -> None:
        """Handle a handshake packet, and give a retransmission the same reply as before.

        A new reply would have a new nonce, and the client's next step, computed from the old one, would be rejected.
        """
        if session.handshake[0] == packet:
            self.send(session.handshake[1], session.sockaddr)
            return
        before = session.netpacket
        session._handle_ipmi2_packet(bytearray(packet))
        if session.netpacket is not before:
            session.handshake = (packet, bytes(session.netpacket))

    def _expire(self) -> None:
        """Drop idle sessions, and the oldest ones if there are too many."""
        idle_before_s = self.clock.now() - IDLE_TIMEOUT_S
        for session in sorted(self._sessions.values(), key=lambda session: session.last_seen_s):
            if session.last_seen_s >= idle_before_s and len(self._sessions) < _MAX_SESSIONS:
                break
            self.forget(session)
