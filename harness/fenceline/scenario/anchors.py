"""Actions that are anchored to an event: "200 ms after fencing starts", "when the standby starts to mount".

An anchored action is armed before its event happens. It then runs in its own thread, after the requested delay. If the
event never comes or the action fails, the log records that and the run is INVALID.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from fenceline.core.clock import Flag
from fenceline.core.errors import FaultError, FencelineError
from fenceline.model.event import (
    EVENT_TYPES,
    POWER_CUT_ACTIONS,
    AnchorFired,
    DeviceRequest,
    DrbdBacklog,
    DrbdRole,
    Event,
    FaultBegin,
    FaultUnconfirmed,
    Leader,
    LoggedLine,
    RegisterResult,
    is_event,
    is_fencing,
)
from fenceline.observe.log import EventLog

Predicate = Callable[[Event], bool]
_ACTION_TIMEOUT_S = 60.0
#: Whether the running code is an anchored action. Not a thread-local: the simulation's threads are greenlets.
IS_ANCHORED = ContextVar("is_anchored", default=False)


def _event_of_kind(kind: str, **data: Any) -> Callable[[str | None], Predicate]:
    return lambda node: is_event(EVENT_TYPES[kind], node, **data)


def _fencing_requested(node: str | None) -> Predicate:
    return lambda event: (
        isinstance(event, DeviceRequest) and event.action in POWER_CUT_ACTIONS and (node is None or event.node == node)
    )


def _promoted(node: str | None) -> Predicate:
    """Match DRBD's promotion, a member that begins to lead, and a write that the node's database has taken."""
    signs = (
        is_event(DrbdRole, node, role="Primary"),
        is_event(Leader, node, present=True),
        is_event(RegisterResult, node, action="write", result="ok"),
    )
    return lambda event: any(is_sign(event) for is_sign in signs)


def _replaced(node: str) -> Predicate:
    is_promotion = _promoted(None)
    return lambda event: event.node not in (None, node) and is_promotion(event)


def _logs(node: str, text: str) -> Predicate:
    return lambda event: isinstance(event, LoggedLine) and event.node == node and text in event.line


#: The text of each anchor event, and a function that makes its predicate from the values of its placeholders.
ANCHOR_EVENTS: dict[str, Callable[..., Predicate]] = {
    "fencing starts": _fencing_requested,
    "NODE is about to be fenced": _fencing_requested,
    "NODE has been fenced": lambda node: lambda event: is_fencing(event) and node in (None, event.node),
    # the superblock and the journal are written before the mount appears
    "NODE starts to mount": _event_of_kind("write"),
    "NODE has mounted": _event_of_kind("mount", mounted=True),
    "NODE has the VIP": _event_of_kind("address", present=True),
    "NODE loses quorum": _event_of_kind("quorum", quorate=False),
    "NODE boots": _event_of_kind("agent.start"),
    "NODE is promoted": _promoted,
    "NODE has a successor": _replaced,
    'NODE logs "TEXT"': _logs,
    "the replica is N blocks behind": lambda count: replica_behind(int(count or 0)),
}


def replica_behind(blocks: int) -> Predicate:
    """Return a predicate for a DRBD replica that is at least ``blocks`` of 4 KiB out of sync."""
    return lambda event: isinstance(event, DrbdBacklog) and event.kib >= 4 * blocks


def anchor_predicate(text: str, node_of: Callable[[str], str]) -> Predicate:
    """Return the predicate of the anchor event ``text``. ``node_of`` resolves a role to a node.

    Raises:
        FaultError: If ``text`` matches none of ``ANCHOR_EVENTS``.
    """
    for pattern, predicate in ANCHOR_EVENTS.items():
        regex = re.escape(pattern).replace("NODE", "(?P<node>.+?)").replace(r"\ N\ ", r"\ (?P<count>\d+)\ ")
        match = re.fullmatch(regex.replace("TEXT", "(?P<text>.+)"), text)
        if match:
            values = [node_of(value) if name == "node" else value for name, value in match.groupdict().items()]
            return predicate(*(values or [None]))
    raise FaultError(f"{text!r} is not an event that a step can wait for; there are {', '.join(ANCHOR_EVENTS)}")


class AnchoredAction:
    """Runs ``action`` ``delay`` seconds after the next event that satisfies ``predicate``. ``what`` describes it."""

    def __init__(self, log: EventLog, predicate: Predicate, delay: float, action: Callable[[], Any], what: str) -> None:
        self.what = what
        self._log, self._predicate, self._delay, self._action = log, predicate, delay, action
        self._armed_ns = self._log.clock.now_ns()
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._done = Flag(log.clock)
        self._is_disarmed = False
        self.problem: str | None = None
        log.listeners.append(self._listen)
        log.line_listeners.append(self._listen)

    def _listen(self, event: Event) -> None:
        if event.t_ns >= self._armed_ns and self._predicate(event):
            self.fire(event)

    def fire(self, event: Event) -> None:
        """Take ``event`` for the one that the action waits for."""
        with self._lock:
            if self._thread is not None or self._is_disarmed:
                return
            self._thread = self._log.clock.thread(lambda: self._run(event), self.what)

    def _run(self, event: Event) -> None:
        IS_ANCHORED.set(True)
        # the delay counts from the event's timestamp, not from its arrival
        self._log.clock.sleep(self._delay - (self._log.clock.now_ns() - event.t_ns) / 1e9)
        actual_delay_s = (self._log.clock.now_ns() - event.t_ns) / 1e9
        self._log.add(
            AnchorFired(
                node=event.node,
                what=self.what,
                after_s=round(actual_delay_s, 4),
                wanted_s=self._delay,
                event=event.kind,
            )
        )
        try:
            self._action()
        except FencelineError as error:
            self.problem = error.message
        except Exception as error:  # a bug in a step must not vanish with its thread
            self.problem = repr(error)
        finally:
            self._done.set()

    def wait(self, within: float) -> None:
        """Wait until the action has finished.

        Raises:
            FaultError: If the action failed, or did not start or finish within ``within`` seconds.
        """
        if not self._done.wait(within):
            state = "did not end" if self._thread is not None else "did not run: its event did not occur"
            raise FaultError(f"{self.what}: {state} within {within:g} s")
        if self.problem:
            raise FaultError(f"{self.what}: {self.problem}")

    def wait_if_due(self) -> bool:
        """Wait for the action if its event has occurred, and return whether it has ended only now."""
        is_running = self._thread is not None and not self._done.is_set()
        return is_running and self._done.wait(self._delay + _ACTION_TIMEOUT_S)

    def disarm(self, within: float = _ACTION_TIMEOUT_S) -> str | None:
        """Stop waiting for the event, and give a started action ``within`` seconds to finish.

        Returns:
            None if the action succeeded, otherwise a message that says why not.
        """
        with self._lock:
            self._is_disarmed = True
        for listeners in (self._log.listeners, self._log.line_listeners):
            if self._listen in listeners:
                listeners.remove(self._listen)
        try:
            self.wait(within if self._thread is not None else 0.0)
        except FaultError as error:
            return error.message
        return None

    def end(self) -> None:
        """Disarm the action. If it never ran or failed, record it in the log as a fault that had no effect."""
        problem = self.disarm()
        if problem is not None:
            name = f"anchored: {self.what}"
            self._log.add(
                FaultBegin(
                    id=name,
                    fault="anchored",
                    targets=[],
                    params={"what": self.what},
                )
            )
            self._log.add(FaultUnconfirmed(id=name, reason=problem))


class Anchors:
    """The anchored actions of a scenario. ``node_of`` resolves a role to a node."""

    def __init__(self, log: EventLog, node_of: Callable[[str], str]) -> None:
        self._log, self._node_of = log, node_of
        self._actions: list[AnchoredAction] = []

    def after(self, text: str, delay: float, action: Callable[[], Any], what: str) -> None:
        """Run ``action`` ``delay`` seconds after the event ``text``, which matches one of ``ANCHOR_EVENTS``.

        Raises:
            FaultError: If there is no such anchor event.
        """
        self.after_event(anchor_predicate(text, self._node_of), delay, action, what)

    def after_event(self, predicate: Predicate, delay: float, action: Callable[[], Any], what: str) -> None:
        """Run ``action`` ``delay`` seconds after the next event that satisfies ``predicate``."""
        self._actions.append(AnchoredAction(self._log, predicate, delay, action, what))

    def after_past_event(self, event: Event, delay: float, action: Callable[[], Any], what: str) -> None:
        """Run ``action`` ``delay`` seconds after ``event``, which is in the log already."""
        self.after_event(lambda _: False, delay, action, what)
        self._actions[-1].fire(event)

    def wait(self, within: float) -> None:
        """Wait at most ``within`` seconds for each action to finish.

        Raises:
            FaultError: If an action failed or did not finish.
        """
        for anchored in self._actions:
            anchored.wait(within)

    def wait_for_due(self) -> bool:
        """Wait for an action whose event has occurred, and return whether there was one."""
        return not IS_ANCHORED.get() and any(anchored.wait_if_due() for anchored in self._actions)

    def end(self) -> None:
        """End the scenario's actions, and record in the log those that never ran or failed."""
        for anchored in self._actions:
            anchored.end()
