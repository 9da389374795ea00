"""Where the window of an expectation starts.

It starts at the first action since a Then step last expected a running service, a recovery, or the same thing as now.
Only deadlines start later: after a When step has awaited a recovery, and for a state at a later healing. The scenario
can name another step. Other Then steps, waits, commands alone, scheduled steps, the end of a timed fault and the
cluster's behaviour have no part in this.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from itertools import chain, takewhile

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
        #: The actions between two Then steps. Those of the Given steps are a group too.
        self._groups: list[list[Action]] = [[]]
        self._first_when: int | None = None  # the index of the first group after the Given steps
        #: The actions of each Given or When step, or else its end.
        self._steps: list[list[Action]] = []
        #: (index of a group, subject) for each phase. The subject "" starts a phase for all expectations.
        self._phases: list[tuple[int, str]] = [(0, "")]
        #: When each subject was last expected.
        self._expected_ns: dict[str, int] = {}
        self._has_acted = False

    def begin_step(self, kind: str, text: str) -> None:
        """Note the start of a step of ``kind``: given, when, then, or "" for that of the step before."""
        if kind == "when" and self._first_when is None:
            self.start_phase()
            self._first_when = len(self._groups) - 1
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
            self._groups[-1].append(action := Action(self._text, start_ns, self._log.clock.now_ns(), change))
            if not self._has_acted:
                self._steps.append([])
            self._steps[-1].append(action)
            self._has_acted = True

    def close_group(self) -> None:
        """Note that the scenario has expected something, so that a later reaction must follow its next action."""
        if self._groups[-1]:
            self._groups.append([])

    def start_phase(self, subject: str = "") -> None:
        """Let the next fault or healing start a new window, for all expectations or those of a subject or service."""
        self.close_group()
        self._phases.append((len(self._groups) - 1, subject))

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
        return next((group[-1] for group in reversed(self._groups) if group), self._start)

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

    def current(
        self, subject: str = "", has_deadline: bool = True, is_state: bool = False, phases: Collection[str] = ()
    ) -> Window:
        """Return the window of an expectation about ``subject`` that is made now, and is part of these ``phases``."""
        with_faults = [group for group in self._groups if _faults_and_heals(group)]
        # Without any fault or healing, the first command is the only cause that there can be.
        with_commands = [group for group in self._groups[self._first_when :] + self._groups if group]
        group = [*with_faults[-1:], *with_commands, [self._start]][0]
        actions = _faults_and_heals(group) or group[:1]
        acted_ns = actions[-1].end_ns
        if self._named:
            # A deadline may count from the end of a rolling restart, but what must never happen covers all of it.
            heals = [action for action in self._named if action.change is Change.HEAL and has_deadline]
            start = heals[-1] if heals else self._named[0]
            ns = start.start_ns
            return Window(start.text, ns, ns, max(acted_ns, start.end_ns), ns, is_named=True)
        # What happened before the last fault is no reaction to it. Nor does one reaction meet an expectation again
        # after a command.
        cause = next((action for action in reversed(actions) if action.change is Change.FAULT), actions[0])
        expected_ns, taken = self._expected_ns.get(subject), [action for each in self._groups for action in each]
        repeated = [action for action in taken if expected_ns is not None and action.start_ns >= expected_ns]
        earliest_ns = max(action.start_ns for action in (cause, *repeated[:1]))
        first, *_ = phase = self._phase(group, {"", subject, *phases})
        relevant = [action for action in phase if action.change in (Change.FAULT, Change.HEAL)]
        heals = list(takewhile(lambda action: action.change is Change.HEAL, reversed(relevant)))
        start = heals[-1] if heals and is_state and has_deadline else first
        later = self.last_action.text if self.last_action.text != start.text else ""
        return Window(start.text, start.start_ns, max(earliest_ns, start.start_ns), acted_ns, first.start_ns, later)

    def _phase(self, group: list[Action], subjects: set[str]) -> list[Action]:
        """Return the actions from the start of the phase to the end of ``group``."""
        last = next((index for index, each in enumerate(self._groups) if each is group), 0)
        begin = max(index for index, each in self._phases if index <= last and each in subjects)
        return list(chain(*self._groups[begin:last], group))

    def note_expectation(self, subject: str, phase: str | None = None) -> None:
        """Note that a step has just expected ``subject``. It ends the ``phase`` of a service, or with "" all."""
        self._expected_ns[subject] = self._log.clock.now_ns()
        self.start_phase(subject if phase is None else phase)


def _faults_and_heals(actions: list[Action]) -> list[Action]:
    return [action for action in actions if action.change not in (None, Change.COMMAND)]
