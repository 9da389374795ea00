"""Where the window of an expectation starts.

A deadline starts at the first fault or healing since a step saw a recovery, or checked the same thing. If the scenario
has healed a fault after its last one, the deadline of a state starts at that healing. ``docs/explanation/judging.md``
has examples.

A scenario is a list of actions, and of the checks between them. The *phase* of a check is the actions that it is about:
those since the last check that settles it.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum, auto

from fenceline.core.errors import FaultError
from fenceline.observe.log import EventLog
from fenceline.scenario.anchors import IS_ANCHORED


class Change(Enum):
    """What a step did to the cluster."""

    FAULT = auto()
    HEAL = auto()
    IDLE_HEAL = auto()  # of a harmless fault, beside a harmful one that lasts
    COMMAND = auto()  # it may only have looked


@dataclass(frozen=True)
class Action:
    """A ``change`` that the step ``text`` made from ``start_ns`` to ``end_ns``."""

    text: str
    start_ns: int
    end_ns: int
    change: Change | None = None


@dataclass(frozen=True)
class Check:
    """What a step expects, as far as the windows depend on it.

    Attributes:
        subject: It is equal for two steps that expect the same.
        service: The service that the step names, if any.
        main_service: The service of the scenario.
        is_state: The step expects a state, and not an event.
        shows_running: It expects ``service`` to run.
        recovered: The service whose recovery it waits for, or "" for the whole cluster.
        is_awaited: It is a Given or When step that waits for the cluster's recovery.
    """

    subject: str = ""
    service: str = ""
    main_service: str = ""
    has_deadline: bool = True
    is_state: bool = False
    shows_running: bool = False
    recovered: str | None = None
    is_awaited: bool = False

    def repeats(self, earlier: Check) -> bool:
        """Return whether an ``earlier`` step has expected the same."""
        return bool(self.subject) and self.subject == earlier.subject

    def is_settled_by(self, earlier: Check) -> bool:
        """Return whether an ``earlier`` step has dealt with the actions before it, as far as this step is concerned."""
        if earlier.is_awaited:  # it must hide nothing from a step such as "nobody is fenced"
            return self.has_deadline
        if earlier.recovered is not None:
            return earlier.recovered in ("", self.service or self.main_service)
        # That a service has not reacted says nothing about the cluster's other reactions, such as a fencing.
        return self.repeats(earlier) or (earlier.shows_running and earlier.service == self.service)


@dataclass(frozen=True)
class Window:
    """The fields of an ``Expectation`` that place it in the scenario."""

    since: str
    since_ns: int
    earliest_ns: int
    acted_ns: int
    phase_ns: int
    later_action: str = ""
    is_named: bool = False


class Windows:
    """The actions of a scenario. Times are nanoseconds on the clock of ``log``."""

    def __init__(self, log: EventLog) -> None:
        self._log = log
        self._kind = self._text = ""
        self._named: list[Action] = []
        self.restart()

    def restart(self) -> None:
        """Forget all steps so far: the cluster is ready now."""
        now_ns = self._log.clock.now_ns()
        self._start = Action("the start of the scenario", now_ns, now_ns)
        self._actions: list[Action] = []
        #: Each check, with the number of actions before it.
        self._checks: list[tuple[int, Check]] = []
        self._given_count: int | None = None  # the number of actions before the first When step
        #: The actions of each Given or When step, or else its end.
        self._steps: list[list[Action]] = []
        self._has_acted = False

    def begin_step(self, kind: str, text: str) -> None:
        """Note the start of a step of ``kind``: given, when, then, or "" for that of the step before."""
        if kind == "when" and self._given_count is None:
            self._given_count = len(self._actions)
            self.note_check(Check(recovered=""))  # the Given steps have set the normal state
        self._kind, self._has_acted = kind or self._kind, False
        self._text = re.sub(r"^(Given|When|Then|And|But|\*) ", "", text)

    def end_step(self) -> None:
        """Note the end of the step."""
        if not self._has_acted and self._kind != "then":
            self._steps.append([Action(self._text, now_ns := self._log.clock.now_ns(), now_ns)])

    @contextlib.contextmanager
    def acting(self, change: Change) -> Iterator[None]:
        """Note the block as an action of the current step."""
        start_ns = self._log.clock.now_ns()
        yield
        if not IS_ANCHORED.get():
            self._actions.append(action := Action(self._text, start_ns, self._log.clock.now_ns(), change))
            if not self._has_acted:
                self._steps.append([])
            self._steps[-1].append(action)
            self._has_acted = True

    def note_check(self, check: Check) -> None:
        """Note that a step has just expected something."""
        self._checks.append((len(self._actions), check))

    @property
    def is_setting_up(self) -> bool:
        """Whether the current step is a Given step."""
        return self._kind == "given"

    @property
    def is_acting(self) -> bool:
        """Whether the current step is a Given or When step."""
        return self._kind in ("given", "when")

    @property
    def last_action(self) -> Action:
        """The latest action of any kind. When steps that wait for something look back to it."""
        return self._actions[-1] if self._actions else self._start

    @contextlib.contextmanager
    def counting_from(self, origin: str | Action) -> Iterator[None]:
        """Start the windows in the block at an action, or at the last step whose text contains the words ``origin``.

        Raises:
            FaultError: If there is no such step, or if steps with different texts contain the words.
        """
        if isinstance(origin, Action):
            steps = [[origin]]
        elif not (steps := [step for step in self._steps if origin.lower() in step[0].text.lower()]):
            raise FaultError(f"no earlier Given or When step contains {origin!r}, so nothing can count from it")
        if len(texts := dict.fromkeys(step[0].text for step in steps)) > 1:
            raise FaultError(f"{origin!r} is a part of several steps, so give more words: {'; '.join(texts)}")
        outer, self._named = self._named, steps[-1]
        try:
            yield
        finally:
            self._named = outer

    def current(self, check: Check, was_down: Callable[[int], bool] = lambda ns: False) -> Window:
        """Return the window of a ``check`` that is made now. ``was_down`` says whether its service was down then."""
        phase = self._actions_since(check.is_settled_by)
        # What happened before the last fault or the last check is no reaction to what the scenario did afterwards.
        latest = _without_commands(self._actions_since(lambda earlier: True)) or phase
        cause = next((action for action in reversed(latest) if action.change is Change.FAULT), latest[0])
        acted_ns = latest[-1].end_ns
        if self._named:
            # A deadline may count from the end of a rolling restart, but what must never happen covers all of it.
            heals = [action for action in self._named if action.change is Change.HEAL and check.has_deadline]
            start = heals[-1] if heals else self._named[0]
            ns = start.start_ns
            return Window(start.text, ns, ns, max(acted_ns, start.end_ns), ns, is_named=True)
        first = _first_cause(phase, was_down) if check.has_deadline else phase[0]
        start = first
        if check.is_state and check.has_deadline:
            start = _final_healing(phase) or first
        # One reaction does not meet the same expectation again after a command.
        counts = [count for count, earlier in self._checks if check.repeats(earlier)]
        since_then = self._actions[counts[-1] :] if counts else []
        earliest_ns = max(action.start_ns for action in (start, cause, *since_then[:1]))
        later = self.last_action.text if self.last_action.text != start.text else ""
        return Window(start.text, start.start_ns, earliest_ns, acted_ns, first.start_ns, later)

    def _actions_since(self, is_meant: Callable[[Check], bool]) -> list[Action]:
        """Return the actions up to the last fault or healing, since the last check before it that ``is_meant``.

        Without any fault or healing, the first command is the only cause that there can be.
        """
        counts = [count for count, action in enumerate(self._actions, 1) if action.change is not Change.COMMAND]
        if not counts:
            commands = self._actions[self._given_count :] or self._actions
            return commands[:1] or [self._start]
        end = counts[-1]
        begin = max((count for count, check in self._checks if count < end and is_meant(check)), default=0)
        return self._actions[begin:end]


def _first_cause(phase: list[Action], was_down: Callable[[int], bool]) -> Action:
    """Return the first action of ``phase``, apart from commands that only prepare a fault."""
    if not any(action.change is Change.FAULT for action in phase):
        return phase[0]
    first = _without_commands(phase)[0]
    # If the commands have taken the service down, a harmless fault would otherwise give it more time.
    if first is not phase[0] and was_down(first.start_ns):
        return phase[0]
    return first


def _final_healing(phase: list[Action]) -> Action | None:
    """Return the first healing after the last fault of ``phase``, or None."""
    healing = None
    for action in phase:
        if action.change is Change.FAULT:
            healing = None
        elif action.change is Change.HEAL and healing is None:
            healing = action
    return healing


def _without_commands(actions: list[Action]) -> list[Action]:
    return [action for action in actions if action.change is not Change.COMMAND]
