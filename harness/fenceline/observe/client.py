"""The client observer: probes each service from outside every few milliseconds.

Each probe is a new TCP connection, because an existing connection would only test the node that it leads to. A web
service is asked for a page, and a database for its host name. Outage times come from clients, never from nodes.
"""

from __future__ import annotations

import contextlib
import errno
import os
import socket
import struct
from collections.abc import Callable, Iterable
from math import inf
from typing import cast

from fenceline.core.clock import paced
from fenceline.core.errors import HostError, Timeout
from fenceline.core.wait import Deadline
from fenceline.machines.network.frame_layout import address_family
from fenceline.machines.network.protocols import HostNetworks, Sockets
from fenceline.model.event import EVENT_TYPES, DeviceRequest, EndpointReply, Event, Reply, Request, is_event
from fenceline.model.probes import other_endpoints, sent_text
from fenceline.model.topology import Topology
from fenceline.observe import mysql
from fenceline.observe.command import CommandDialogue
from fenceline.observe.command_relay import CommandRelay
from fenceline.observe.dialogue import Answer, Dialogue, hang_up
from fenceline.observe.log import EventLog
from fenceline.observe.loop import READ, WRITE, ObserverLoop
from fenceline.observe.probers import PROBERS, TLS_INTERVAL_S, make_dialogue
from fenceline.observe.targets import Target, all_targets
from fenceline.observe.text import TextDialogue
from fenceline.observe.timed import TimedObserver
from fenceline.observe.unfinished_logins import UnfinishedLogins

#: Seconds between probes while connections are not accepted. Such probes cost the guests nothing, and show the recovery
#: sooner. Half the service's usual interval is used if that is longer, because all pending connections arrive at once
#: on recovery: probed every 4 ms, PostgreSQL had to fork 250 processes and was down again for minutes.
INTERVAL_DOWN_S = 0.004
#: Seconds between probes while an accepted connection waits for its reply. The service works off that queue first when
#: it recovers, so more probes would prolong the outage. At 6 ms, a stall of 1 s took another second to clear.
INTERVAL_SLOW_S = 0.020
#: Seconds between probes of ``RoutedClientObserver``, and at further endpoints. They need not be precise: they only
#: have to show an outage that outlasts the one that ``ClientObserver`` measures.
INTERVAL_ROUTED_S = 0.250
#: Seconds between probes before the first good reply, in virtual time. No outage can begin before that.
INTERVAL_STARTUP_S = 0.050
#: The longest time between probes during an outage, or just before a possible fencing, however idle the cluster is.
INTERVAL_ALERT_S = 0.008
#: A fence agent asks for the power status at most this long before it cuts the power.
_FENCING_FOLLOWS_NS = 500_000_000
SLOW_AFTER_S = 0.050  # a reply that takes longer marks the service as slow
DOWN_AFTER_S = 0.030  # a connection that takes longer marks the service as down
SWITCH_AFTER_S = 0.250  # if a reply takes longer, a client with several addresses tries the others too
PROBE_TIMEOUT_S = 1.0  # the time that a reply may take
MAX_OUTSTANDING = 320  # open probes per target: PROBE_TIMEOUT_S / INTERVAL_DOWN_S, plus a margin
#: A good reply that is older than this many seconds is renewed before a fault, in virtual time.
_STALE_AFTER_S = 0.010
#: The longest delay of a fault by that renewal, in seconds.
_RENEWAL_TIMEOUT_S = 0.050
#: Events that may cut a service off in the same instant. In virtual time, a probe follows each at once.
_SUDDEN_KINDS = frozenset({"fault.injected", "power.off", "power.paused", "link.down"})
_SAME_INSTANT_NS = 100_000  # such events share one probe if they are this close together
_RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER, 0 s: close sends RST and leaves nothing in TIME_WAIT
#: The result of a TCP probe. PostgreSQL would log each connection that is reset.
_CONNECTED = Answer(True, farewell=b"")

#: Creates a socket of an address family.
SocketFactory = Callable[[int], socket.socket]


class _Probe:
    """One connection, from its SYN until its event is recorded."""

    def __init__(
        self, target: Target, address: str, sock: socket.socket, dialogue: Dialogue | None, sent_ns: int
    ) -> None:
        self.target, self.address, self.socket, self.dialogue = target, address, sock, dialogue
        self.sent_ns = sent_ns
        self.connected = False
        self.has_reply = False  # whether any of it has arrived
        self.connect_ns: int | None = None  # how long the TCP handshake took
        self.follows_good_reply = False  # whether it is the first probe since a good reply
        self.round: list[_Probe] = []  # the probes that were sent together with it, to the target's addresses
        self.is_spare = False  # whether one of those stands for it in the log
        self.relay: CommandRelay | None = None  # in virtual time, it carries a command's connections

    def close(self) -> None:
        """Close the connection, whether or not it was answered."""
        self.socket.close()
        if self.relay is not None:
            self.relay.close()
        if isinstance(self.dialogue, CommandDialogue):
            self.dialogue.close()


class ClientObserver(TimedObserver):
    """Probes every service that has an address and an application. Each result is one ``reply`` event.

    A service that is active on all nodes is probed on each, and the event's ``to`` names the node. A service's further
    addresses and ports are probed less often, and give ``reply.endpoint`` events. A target with several addresses is
    probed at the one that last answered, and at all of them while that one does not. ``socket_factory`` creates the
    sockets, by default in the cluster's networks (``fabric``).

    In the event, ``sent_ns`` is the start of the probe, and ``status`` is None without a reply. ``error`` names the
    stage that failed: the connection was refused, it timed out, or it was accepted but not answered. The last means a
    slow node rather than an absent one. ``connect_ns`` is how long the TCP handshake took, or None without a
    connection. A probe that runs a command has no ``connect_ns``.
    """

    interval = INTERVAL_DOWN_S
    # A cluster often interrupts a service seconds after its last visible action: a watchdog expires, or a stop ends.
    idle_intervals = ((60.0, 1.0), (10.0, 0.200))
    kind = "reply"

    def __init__(
        self,
        fabric: Sockets,
        topology: Topology,
        log: EventLog,
        loop: ObserverLoop,
        socket_factory: SocketFactory | None = None,
    ) -> None:
        super().__init__(log, loop)
        self._fabric = fabric
        self._make_socket = socket_factory or fabric.tcp_socket
        self._targets = self._targets_in(topology)
        probers = {name: PROBERS[topology.services[name].protocol] for name in self._targets}
        self._services = topology.services
        least_s = topology.probe_interval or 0.0
        self._usual_interval_s = {
            name: max(
                least_s,
                TLS_INTERVAL_S * topology.services[name].login.tls,
                topology.services[name].probe_interval_s or paced(prober.interval, log.clock),
            )
            for name, prober in probers.items()
        }
        self.interval = max(self.interval, least_s / 2)  # no probe is due more often
        self._nodes = set(topology.nodes)
        self._open_probes: dict[Target, list[_Probe]] = {
            target: [] for targets in self._targets.values() for target in targets
        }
        if self.kind == Reply.kind:
            for name in self._targets:
                for other in other_endpoints(topology.services[name]):
                    self._open_probes[Target(name, None, other.address, other.port, other)] = []
        self._last_ns = dict.fromkeys(self._open_probes, 0)  # when the latest probe was sent
        self._good_ns = dict.fromkeys(self._open_probes, -1)  # when the latest good reply arrived
        self._chosen: dict[Target, str] = {}  # the address that answers
        self._refused: set[Target] = set()  # targets whose latest probe got no connection
        self._was_good = dict.fromkeys(self._open_probes, False)
        self._has_answered = False
        self._fencing_until_ns = 0
        self._unknown_users = {target: mysql.UnknownUser() for target in self._open_probes}
        self._unfinished_logins = UnfinishedLogins(loop)
        for target in self._open_probes:
            self._new_dialogue(target)  # this imports its client library, which would stall the loop

    def _targets_in(self, topology: Topology) -> dict[str, list[Target]]:
        return all_targets(topology)

    @property
    def services(self) -> tuple[str, ...]:
        """The services that are probed."""
        return tuple(self._targets)

    def _close(self) -> None:
        for probes in self._open_probes.values():
            for probe in list(probes):
                self._loop.remove(probe.socket)
                probe.close()
            probes.clear()
        self._unfinished_logins.close()

    def targets_of(self, service: str) -> list[Target]:
        """Return the targets at which ``service`` is probed."""
        return self._targets[service]

    def wait_answering(
        self, service: str, within: float, since_ns: int | None = None, node: str | None = None
    ) -> float:
        """Wait for a good reply to a probe that was sent at ``since_ns`` (default: now) or later.

        For a service that is active on all nodes, ``node`` selects the target. A site's client needs its site.

        Returns:
            The seconds waited.

        Raises:
            fenceline.core.errors.Timeout: If none came within ``within`` seconds. The message has the last error.
        """
        since = self._log.clock.now_ns() if since_ns is None else since_ns
        last_reply: list[Request] = []

        is_reply = is_event(self._event_type, service=service)

        def is_good_reply(event: Event) -> bool:
            if not is_reply(event) or event.sent_ns < since:
                return False
            if node is not None and event.recipient != node:
                return False
            last_reply[:] = [event]
            return event.ok

        targets = [target for target in self._targets[service] if node in (None, target.recipient)]
        endpoints = " or ".join(f"{address}:{target.port}" for target in targets for address in target.addresses)
        try:
            return self._log.wait_for(is_good_reply, within, f'"{service}" to answer at {endpoints}', since)[1]
        except Timeout as timeout:
            last_error = last_reply[0].error if last_reply else "no probe was sent"
            raise Timeout(f"{timeout.message}; last: {last_error}", timeout.waited) from None

    def prepare_for_change(self) -> None:
        """Return to the full rate, and renew the last good reply of each service if it is stale.

        Call this just before a fault is injected or healed, because an outage counts from the last good reply. It takes
        one response time, and at most ``_RENEWAL_TIMEOUT_S``. In real time it does nothing: probes never slow down.
        """
        if not self._log.clock.is_repeatable or self._timer is None:
            return

        def probe_stale_targets() -> list[_Probe]:
            now_ns = self._log.clock.now_ns()
            stale = [
                target
                for target, good_ns in self._good_ns.items()
                if self._was_good[target] and not target.other and now_ns - good_ns > _STALE_AFTER_S * 1e9
            ]
            self._probe_at_once(stale)
            self._note_activity(now_ns)
            return [probe for target in stale for probe in self._open_probes[target][-1:]]

        self._wait_for_results(probe_stale_targets, _RENEWAL_TIMEOUT_S)

    def wait_for_lost_probes(self) -> None:
        """Wait until the first lost probe of each outage that has ended is in the log.

        Call this before the log ends. A lost probe gets its event only when it times out, so an outage that is shorter
        than ``PROBE_TIMEOUT_S`` would otherwise have an uncertain start, or be missed.
        """

        def overtaken_probes() -> list[_Probe]:
            return [
                probe
                for target, probes in self._open_probes.items()
                for probe in probes
                if probe.follows_good_reply and not target.other and probe.sent_ns < self._good_ns[target]
            ]

        self._wait_for_results(overtaken_probes, 2 * PROBE_TIMEOUT_S)

    def wait_for_open_probes(self, service: str, since_ns: int) -> None:
        """Wait until all probes that ``service`` was sent from ``since_ns`` until now are in the log."""

        def open_probes() -> list[_Probe]:
            probes = (probe for target in self._targets.get(service, ()) for probe in self._open_probes[target])
            return [probe for probe in probes if probe.sent_ns >= since_ns]

        self._wait_for_results(open_probes, 2 * PROBE_TIMEOUT_S)

    @property
    def _event_type(self) -> type[Request]:
        return cast(type[Request], EVENT_TYPES[self.kind])

    def _kind_for(self, target: Target) -> str:
        return EndpointReply.kind if target.other else self.kind

    def _wait_for_results(self, select: Callable[[], list[_Probe]], within: float) -> None:
        """Wait at most ``within`` seconds for the events of the probes that ``select`` returns in the loop's thread."""
        deadline = Deadline(self._log.clock, within)
        probes: list[_Probe] = []
        self._loop.call(lambda: probes.extend(select()))
        with contextlib.suppress(Timeout):
            for probe in probes:
                is_result = is_event(
                    self._event_type, service=probe.target.service, recipient=probe.target.node, sent_ns=probe.sent_ns
                )
                self._log.wait_for(is_result, deadline.remaining_s, "the result of a probe", deadline.start_ns)

    def _on_event(self, event: Event) -> None:
        if event.kind in _SUDDEN_KINDS:
            self._loop.call_soon(lambda: self._probe_at_once(self._open_probes))
        if isinstance(event, DeviceRequest):
            self._fencing_until_ns = event.t_ns + _FENCING_FOLLOWS_NS
            self._wake_up()
        super()._on_event(event)

    def _probe_at_once(self, targets: Iterable[Target]) -> None:
        for target in targets:
            if self._timer is not None and self._log.clock.now_ns() - self._last_ns[target] > _SAME_INSTANT_NS:
                self._probe(target)

    def _tick(self) -> None:
        now = self._log.clock.now_ns()
        for target, probes in self._open_probes.items():
            self._expire_probes(probes)
            # allow half a tick early, so that a late tick does not delay the probe by a whole one
            if now - self._last_ns[target] > (self._interval_for(target) - self.interval / 2) * 1e9:
                self._probe(target)

    def _probe(self, target: Target) -> None:
        probes = self._open_probes[target]
        count = len(probes)
        if count < MAX_OUTSTANDING:
            follows_good_reply = self._last_ns[target] <= self._good_ns[target]
            self._last_ns[target] = self._log.clock.now_ns()
            for address in self._addresses_for(target):
                self._start_probe(target, address)
            for probe in probes[count:]:  # without those that have failed at once
                probe.follows_good_reply = follows_good_reply
                probe.round = probes[count:] if target.alternatives else []

    def _addresses_for(self, target: Target) -> tuple[str, ...]:
        chosen, limit_ns = self._chosen.get(target), self._log.clock.now_ns() - SWITCH_AFTER_S * 1e9
        is_overdue = any(probe.address == chosen and probe.sent_ns < limit_ns for probe in self._open_probes[target])
        if is_overdue:
            del self._chosen[target]
        return target.addresses if chosen is None or is_overdue else (chosen,)

    def _current_idle_interval_s(self) -> float:
        if not self._has_answered:
            return INTERVAL_STARTUP_S
        is_any_down = not all(any(map(self._was_good.get, targets)) for targets in self._targets.values())
        is_fencing_possible = self._log.clock.now_ns() < self._fencing_until_ns
        return min(super()._current_idle_interval_s(), INTERVAL_ALERT_S if is_any_down or is_fencing_possible else inf)

    def _note_activity(self, ns: int) -> None:
        if self._has_answered:
            super()._note_activity(ns)

    def _interval_for(self, target: Target) -> float:
        """Return the seconds until the next probe, depending on whether the service seems slow, down or fine."""
        if target.other:
            own_s = PROBERS[target.other.probe[0]].interval if target.other.probe else 0.0
            return max(INTERVAL_ROUTED_S, self._idle_interval_s, own_s, self._usual_interval_s[target.service])
        oldest = next(iter(self._open_probes[target]), None)
        waited_s = (self._log.clock.now_ns() - oldest.sent_ns) / 1e9 if oldest else 0.0
        if oldest and oldest.connected and waited_s > SLOW_AFTER_S:
            return max(INTERVAL_SLOW_S, self._idle_interval_s, self._usual_interval_s[target.service])
        if self._idle_interval_s:
            return max(self._idle_interval_s, self._usual_interval_s[target.service])
        is_connecting_too_long = oldest is not None and not oldest.connected and waited_s > DOWN_AFTER_S
        if target in self._refused or is_connecting_too_long:
            return max(INTERVAL_DOWN_S, self._usual_interval_s[target.service] / 2)
        return self._usual_interval_s[target.service]

    def _expire_probes(self, probes: list[_Probe]) -> None:
        limit = self._log.clock.now_ns() - int(PROBE_TIMEOUT_S * 1e9)
        while probes and probes[0].sent_ns <= limit:
            probe = probes[0]
            stage = "connected, but no answer" if probe.connected else "no connection"
            answer = Answer(False, error=f"{stage} within {PROBE_TIMEOUT_S:g} s")
            may_be_accepted = probe.has_reply or (probe.connect_ns or 0) > SLOW_AFTER_S * 1e9
            is_login_due = probe.connected and self._must_finish_login(probe.target, may_be_accepted)
            self._finish(probe, answer, probe.dialogue if is_login_due else None)

    def _must_finish_login(self, target: Target, may_be_accepted: bool) -> bool:
        """Return whether MySQL would count a probe of ``target`` that has timed out against the client's address.

        A server that is silent on a fast network has not accepted the connection. It never learns where a reset one
        came from, and it recovers sooner without a queue of logins.
        """
        protocol, request = self._probe_of(target)
        return may_be_accepted and (request if protocol == "ready" else protocol) == "mysql"

    def _probe_of(self, target: Target) -> tuple[str, str | None]:
        """Return the protocol and the request for ``target``."""
        service = self._services[target.service]
        return (target.other and target.other.probe) or (service.protocol, service.probe_request)

    def _new_dialogue(self, target: Target) -> Dialogue | None:
        service, (protocol, request) = self._services[target.service], self._probe_of(target)
        if protocol == "expect":
            return TextDialogue(target.service, request, sent_text(service, target.port))
        return make_dialogue(target.service, protocol, request, service.login, self._unknown_users[target])

    def _login_after_connecting(self, target: Target) -> Dialogue | None:
        """Return the login that must follow a TCP probe of ``target``, if that is MySQL."""
        daemon = None if target.other else getattr(self._services[target.service], "daemon", None)
        if target.port == mysql.PORT or (daemon and daemon.process_name.startswith(mysql.PROCESS_PREFIXES)):
            return mysql.MysqlDialogue(target.service, unknown_user=self._unknown_users[target])
        return None

    def _start_probe(self, target: Target, address: str) -> None:
        dialogue = self._new_dialogue(target)
        if isinstance(dialogue, CommandDialogue):
            self._start_command_probe(target, address, dialogue)
            return
        probe = _Probe(target, address, self._make_socket(address_family(address)), dialogue, self._log.clock.now_ns())
        self._open_probes[target].append(probe)
        sock = probe.socket
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
        code = sock.connect_ex((address, target.port))
        if code in (0, errno.EINPROGRESS):
            self._loop.add(sock, lambda: self._guard(probe, self._on_connected), WRITE)
        else:
            self._finish(probe, Answer(False, error=os.strerror(code)))

    def _start_command_probe(self, target: Target, address: str, dialogue: CommandDialogue) -> None:
        """Start a command as the probe. It makes its own connection, and its output is the reply."""
        sent_ns, endpoint = self._log.clock.now_ns(), (address, target.port)
        relay = None
        try:
            if self._log.clock.is_repeatable:
                relay = CommandRelay(dialogue, endpoint, self._loop, self._make_socket)
                sock = relay.output
            else:
                sock = dialogue.start(cast(HostNetworks, self._fabric), endpoint)
        except OSError as error:
            raise HostError(f"the probe command of {target.service} cannot be run: {error.strerror}") from error
        probe = _Probe(target, address, sock, dialogue, sent_ns)
        probe.connected, probe.relay = True, relay
        self._open_probes[target].append(probe)
        if relay is not None:
            relay.begin(lambda answer: self._finish(probe, answer) if answer else self._abandon(probe))
            return
        sock.setblocking(False)
        self._loop.add(sock, lambda: self._guard(probe, self._on_readable), READ)

    def _abandon(self, probe: _Probe) -> None:
        """End a probe that says nothing about the service, without an event."""
        self._open_probes[probe.target].remove(probe)
        probe.close()

    def _guard(self, probe: _Probe, step: Callable[[_Probe], None]) -> None:
        """Run ``step``, and finish the probe as failed if that raises a network or protocol error."""
        try:
            step(probe)
        except (BlockingIOError, InterruptedError):
            pass  # level-triggered: we are called again
        except OSError as error:
            stage = "connected, then: " if probe.connected else ""
            self._finish(probe, Answer(False, error=f"{stage}{error.strerror or error}"))
        except ValueError as error:
            self._finish(probe, Answer(False, error=str(error)))

    def _on_connected(self, probe: _Probe) -> None:
        code = probe.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))
        probe.connected = True
        probe.connect_ns = self._log.clock.now_ns() - probe.sent_ns
        self._refused.discard(probe.target)
        if probe.dialogue is None:  # a TCP probe only connects
            hang_up(probe.socket, _CONNECTED)
            self._finish(probe, _CONNECTED, self._login_after_connecting(probe.target))
            return
        if probe.dialogue.opening:
            # far smaller than the empty send buffer, so it is sent completely
            probe.socket.send(probe.dialogue.opening)
        self._loop.add(probe.socket, lambda: self._guard(probe, self._on_readable), READ)

    def _on_readable(self, probe: _Probe) -> None:
        assert probe.dialogue is not None  # a probe without one ends when it connects
        result = probe.dialogue.feed(probe.socket.recv(65536))
        probe.has_reply = True
        if isinstance(result, Answer):
            hang_up(probe.socket, result)
            self._finish(probe, result)
        elif result:
            probe.socket.send(result)

    def _follow_address(self, probe: _Probe, is_ok: bool) -> bool:
        """Choose or give up the address of ``probe``. Return whether its result counts.

        Of the probes of one round, a failure counts only if it is the last, and none has succeeded.
        """
        if is_ok:
            self._chosen.setdefault(probe.target, probe.address)
            for sibling in probe.round:
                sibling.is_spare = True
        elif self._chosen.get(probe.target) == probe.address:
            del self._chosen[probe.target]
        else:
            probe.is_spare |= any(sibling in self._open_probes[probe.target] for sibling in probe.round)
        return is_ok or not probe.is_spare

    def _finish(self, probe: _Probe, answer: Answer, unfinished_login: Dialogue | None = None) -> None:
        self._open_probes[probe.target].remove(probe)
        self._loop.remove(probe.socket)
        if unfinished_login is None:
            probe.close()
        else:
            self._unfinished_logins.add(probe.socket, unfinished_login)
        if probe.target.alternatives and not self._follow_address(probe, answer.ok):
            return
        if not answer.ok and not probe.connected:
            self._refused.add(probe.target)
        if answer.ok:
            self._good_ns[probe.target] = self._log.clock.now_ns()
        if answer.ok != self._was_good[probe.target]:
            self._was_good[probe.target] = answer.ok
            self._has_answered = True  # the first change is always to a good reply
            self._note_activity(self._log.clock.now_ns())
        known_node = answer.node if answer.node in self._nodes else None
        late_ns = min(self._loop.late_ns(), self._log.clock.now_ns() - probe.sent_ns)
        self._log.add(
            Request(
                kind=self._kind_for(probe.target),
                t_ns=self._log.clock.now_ns(),
                late_ns=late_ns,
                node=known_node,
                service=probe.target.service,
                ok=answer.ok,
                sent_ns=probe.sent_ns,
                sender=known_node,
                recipient=probe.target.recipient,
                status=answer.status,
                error=answer.error,
                connect_ns=0 if isinstance(probe.dialogue, CommandDialogue) else probe.connect_ns,
            )
        )


class RoutedClientObserver(ClientObserver):
    """A client behind a router whose ARP cache does not expire. Each result is one ``reply.routed`` event.

    It probes every service that has a VIP, and reaches a new owner only if that owner announced the address.
    """

    interval = INTERVAL_ROUTED_S
    kind = "reply.routed"

    def _targets_in(self, topology: Topology) -> dict[str, list[Target]]:
        """Return only the targets that are VIPs, because other addresses do not move."""
        return {
            name: targets for name, targets in all_targets(topology).items() if topology.services[name].is_probed_at_vip
        }

    def _interval_for(self, target: Target) -> float:
        return max(INTERVAL_ROUTED_S, self._usual_interval_s[target.service])
