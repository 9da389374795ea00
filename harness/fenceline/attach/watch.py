"""Polls one node, and infers from the answers when it stopped and when it booted.

Nothing reports a power cut. A node stopped between its last answer and the moment when its next answer was overdue.
That interval becomes a ``power.off`` event only when something confirms the silence: a new boot, the fence device, or
the cluster's log. If the node's spool later shows that it ran on, the run is BROKEN.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from fenceline.attach.agent import FOLDER, LEASE_FILE, LEASE_S
from fenceline.attach.relay import Relay, RelaySession, Request
from fenceline.attach.settings import WrongMachine
from fenceline.attach.spool import SpoolReader
from fenceline.attach.stop import LiveLog
from fenceline.core.clock import SECOND, Flag, Task
from fenceline.core.errors import FencelineError
from fenceline.model.event import ConsideredFenced, Event, HarnessFailure, PoweredOff, PoweredOn

_POLL_INTERVAL_S = 0.1
#: An answer is overdue after this time, or after twice the longest of the recent round trips.
_MIN_OVERDUE_S = 0.25
#: A shorter silence may be a busy node, whatever the cluster claims.
_MIN_SILENCE_S = 1.5
#: The first query of the fence device and the time between two. Each costs a member CPU time during a failover.
_DEVICE_QUERY_S = 4.0
#: After this time, an unexplained silence ends the run.
MAX_SILENCE_S = 120.0
_RECONNECT_TIMEOUT_S, _RECONNECT_INTERVAL_S = 2.0, 0.5
#: The agent looks at ports and logs up to this long after a change.
_AGENT_DELAY_NS = 270_000_000


class NodeWatch:
    """Watches the node of ``session`` in a thread, from ``start`` until ``stop``. Each poll renews the lease.

    Args:
        session: Must be connected.
        spool: Gets the replies.
        log: Gets the events ``power.off``, ``power.on`` and ``broken``.
        identity: The run that has the lock.
        default_reason: ``why`` in a ``power.off`` event that no fault explains.
        device_reports_off: Queries the node's fence device.
        on_power: Is called with whether the node is on, after each of those events.

    Attributes:
        is_up: Whether the node has answered since it last stopped.
        claimed_ns: When the cluster last reported that it had fenced the node.
        is_released: Set this before ending the lease. The node's evidence no longer matters then.
        has_agent: Set this once the agent is installed. Its loss then ends the run.
        expected_reason: Set this before stopping the node. It becomes ``why`` in the next ``power.off`` event.
        is_cut: Set this when the command that stops the node has succeeded, which confirms a silence.
        is_held_off: While this is set, a node that has stopped counts as off, even if it boots. See ``release``.
        may_stall_until_s: Until this time, the node may fall silent long before it stops, as during a shutdown.
    """

    def __init__(
        self,
        session: RelaySession,
        spool: SpoolReader,
        log: LiveLog,
        identity: str,
        default_reason: str,
        device_reports_off: Callable[[], bool],
        on_power: Callable[[bool], None],
    ) -> None:
        self._session, self._spool, self._log, self._clock = session, spool, log, log.clock
        self._identity, self._default_reason = identity, default_reason
        self._device_reports_off, self._on_power = device_reports_off, on_power
        self.is_up, self.has_agent, self.is_released = True, False, False
        self._overdue_poll: Request | None = None
        self.expected_reason: str | None = None
        self.is_cut, self.may_stall_until_s = False, 0.0
        self._round_trips_s = deque([0.0], maxlen=30)
        self._alive_ns = self._leased_ns = self._clock.now_ns()
        self.claimed_ns = self._off_ns = self._released_ns = 0
        self.is_held_off = False
        self._stopping = Flag(self._clock)
        self._task: Task | None = None

    def start(self) -> None:
        """Start the thread."""
        self._log.listeners.append(self._note_claim)
        self._task = Task(self._clock, self._run, f"watch of {self._session.node}")

    def stop(self) -> None:
        """End the thread. Idempotent."""
        self._stopping.set()
        if self._note_claim in self._log.listeners:
            self._log.listeners.remove(self._note_claim)

    def release(self) -> None:
        """Clear ``is_held_off``. The node's boot counts from now."""
        if self.is_held_off:
            self._released_ns, self.is_held_off = self._clock.now_ns(), False

    def is_answering(self, within_s: float = _MIN_SILENCE_S) -> bool:
        """Return whether the node would run a command now. An overdue answer may take ``within_s`` in all."""
        if (poll := self._overdue_poll) is not None:
            poll.has_ended.wait(max(0.0, within_s - (self._clock.now_ns() - poll.sent_ns) / SECOND))
        return self.is_up and (poll is None or poll.reply is not None)

    def has_reported(self, until_ns: int) -> bool:
        """Return whether everything that happened on the node until ``until_ns`` is in the log."""
        is_watched = self.has_agent and self._task is not None and self._task.is_alive
        return not (is_watched and self.is_up) or self._spool.heard_ns >= until_ns + _AGENT_DELAY_NS

    def give_up(self, reason: str) -> None:
        """Make the verdict BROKEN and stop the run, because the evidence about the node cannot be trusted."""
        if self.is_released:
            return
        message = f"{self._session.node}: {reason}"
        if self._log.stop_switch.reason != message:
            self._log.add(HarnessFailure(reason=message))
        self._log.stop_switch.stop(message)

    def _note_claim(self, event: Event) -> None:
        if isinstance(event, ConsideredFenced) and event.target == self._session.node:
            self.claimed_ns = event.t_ns

    def _run(self) -> None:
        try:
            while not self._stopping.wait(_POLL_INTERVAL_S if self.is_up else _RECONNECT_INTERVAL_S):
                if self.is_up:
                    self._poll()
                elif relay := self._reconnect():
                    self._record_boot(relay)
        except Exception as error:  # a malformed reply, or a bug
            self.give_up(f"it can no longer be watched: {error!r}")

    def _send_poll(self, relay: Relay, owner: str) -> Request:
        return relay.send("poll", folder=FOLDER, lease=LEASE_FILE, owner=owner, offsets=self._spool.offsets)

    def _poll(self) -> None:
        poll = self._send_poll(self._session.relay, self._identity)
        poll.has_ended.wait(max(_MIN_OVERDUE_S, 2 * max(self._round_trips_s)))
        if poll.reply is None:
            self._overdue_poll = poll
            self._wait_out_silence(poll)
            self._overdue_poll = None
        if poll.reply is None or not self.is_up:
            return
        self._alive_ns = poll.sent_ns
        self._round_trips_s.append(min((poll.ended_ns - poll.sent_ns) / SECOND, _MIN_SILENCE_S))
        self._spool.read(self._session.relay.boot, poll)
        if poll.reply.get("has_lease") or not self.has_agent:
            self._leased_ns = poll.ended_ns
        elif poll.ended_ns - self._leased_ns > LEASE_S * SECOND:  # after a boot, the agent may start later than sshd
            self.has_agent = False
            self.give_up("its agent is gone, because the lease expired or the agent did not start")

    def _wait_out_silence(self, poll: Request) -> None:
        """Return when the node has answered ``poll``, is connected again, or is known to be off."""
        # A node that closed the connection may have run for much longer.
        overdue_ns = None if poll.has_ended.is_set() else self._clock.now_ns()
        next_query_s = _DEVICE_QUERY_S
        while poll.reply is None and not self._stopping.wait(_POLL_INTERVAL_S):
            silence_s = (self._clock.now_ns() - poll.sent_ns) / SECOND
            if silence_s < _MIN_SILENCE_S:
                continue
            is_confirmed = self.is_cut or self.claimed_ns > self._alive_ns
            if not is_confirmed and silence_s > next_query_s:
                is_confirmed, next_query_s = self._device_reports_off(), silence_s + _DEVICE_QUERY_S
            if is_confirmed and poll.reply is None:
                self._record_off(overdue_ns, self._clock.now_ns())
                return
            if relay := self._reconnect():
                if relay.boot == self._session.relay.boot:
                    self._session.connect(relay)
                else:
                    self._record_boot(relay, overdue_ns)
                return
            if silence_s > MAX_SILENCE_S:
                self._record_off(None, self._clock.now_ns())
                self.give_up(f"it has not answered for {MAX_SILENCE_S:g} s, and nothing shows that it is off")
                return

    def _reconnect(self) -> Relay | None:
        try:
            return None if self.is_held_off else self._session.open_relay(_RECONNECT_TIMEOUT_S)
        except WrongMachine as error:
            self.give_up(error.message)
            self._stopping.set()
        except FencelineError:
            pass
        return None

    def _record_off(self, overdue_ns: int | None, confirmed_ns: int) -> None:
        """Record that the node had stopped by ``overdue_ns`` if that is known, and in any case by ``confirmed_ns``."""
        may_have_stalled = self._alive_ns < self.may_stall_until_s * SECOND
        off_ns = confirmed_ns if overdue_ns is None or may_have_stalled else min(overdue_ns, confirmed_ns)
        self._off_ns = off_ns = max(off_ns, self._alive_ns + 1)
        is_fenced = self.claimed_ns > self._alive_ns
        why = self.expected_reason or ("poweroff" if overdue_ns is None and not is_fenced else self._default_reason)
        self._spool.end_boot(self._session.relay.boot, off_ns)
        self._session.close()
        self._log.add(PoweredOff(node=self._session.node, why=why, t_ns=off_ns, late_ns=off_ns - self._alive_ns))
        self.expected_reason, self.is_cut, self.may_stall_until_s = None, False, 0.0
        self._on_power(False)
        self.is_up = False

    def _record_boot(self, relay: Relay, overdue_ns: int | None = None) -> None:
        """Record the boot of the node that ``relay`` leads to, after the end of the previous one if that is missing."""
        for _ in range(3):  # the first answer is slow
            poll = self._send_poll(relay, owner="")
            if not poll.has_ended.wait(_RECONNECT_TIMEOUT_S) or poll.reply is None:
                relay.close()
                return
            clock = self._spool.measure(relay.boot, poll)
        boot_ns, _ = clock.convert(0)
        if self.is_up:
            self._record_off(overdue_ns, boot_ns)
        if relay.boot == self._session.relay.boot:
            self.give_up("it was taken for off, but it kept running")
        self._log.add(PoweredOn(node=self._session.node, t_ns=max(boot_ns, self._off_ns + 1, self._released_ns)))
        self._session.connect(relay)
        self._alive_ns = self._leased_ns = poll.sent_ns
        self._on_power(True)
        self.is_up = True
