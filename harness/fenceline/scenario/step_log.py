"""Records the steps of a scenario for the judge, and decides whose fault an exception is."""

from __future__ import annotations

import contextlib
import sysconfig
import traceback
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FrameType

import pytest

from fenceline.core.errors import CheckFailed, ClusterSilent, CommandIgnored, FaultError, Undecided
from fenceline.core.masking import mask_error
from fenceline.model.event import Step
from fenceline.model.verdict import Harm
from fenceline.scenario.run import Run
from fenceline.scenario.windows import Windows

#: pytest exits with status 0 after a test that raised one of these.
SKIPS = pytest.skip.Exception, pytest.xfail.Exception, unittest.SkipTest
#: These end a scenario, and leave it to the judge whether the cluster has failed.
UNDECIDED_ERRORS = Undecided, CommandIgnored, *SKIPS
_LIBRARY_FOLDERS = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))


class NotMet(CheckFailed):
    """The log so far fails the expectation with the id ``expectation``."""

    expectation = 0


class NotDecided(Undecided):
    """The log so far does not decide the expectation with the id ``expectation``."""

    expectation = 0


def is_failed_check(error: BaseException | None) -> bool:
    """Return whether ``error`` says that the cluster failed: a check of Fenceline's or an assertion of the user's."""
    if isinstance(error, CheckFailed):
        return True
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_failed_check, error.exceptions))
    if not isinstance(error, AssertionError | pytest.fail.Exception) or isinstance(error, pytest.xfail.Exception):
        return False
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    if any(_package(frame) == "pytest_timeout" for frame in frames[-3:]):  # it calls pytest.fail
        return False
    # An assertion in a library is attributed to the library's caller.
    for frame in reversed(frames):
        if _package(frame) == "fenceline" and not frame.f_locals.get("__tracebackhide__"):
            return False
        if _is_users(frame):
            break
    return True


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", "")).partition(".")[0]


def _is_users(frame: FrameType) -> bool:
    return _package(frame) != "fenceline" and not frame.f_code.co_filename.startswith((*_LIBRARY_FOLDERS, "<"))


def _status(error: BaseException | None) -> str:
    if error is None:
        return "passed"
    if is_failed_check(error):
        return "failed"
    # If the cluster did not answer, the judge decides whether that lasted too long. Other errors reach it as the events
    # `broken` and `fault.unconfirmed`.
    return "undecided" if isinstance(error, (ClusterSilent, *UNDECIDED_ERRORS)) else "error"


class StepLog:
    """The steps of a ``run``. ``is_running`` is true during one, and ``text`` names it.

    ``progress`` shows a step's text, and ``record_error`` tells the judge of an error that the test may catch.
    """

    def __init__(
        self, run: Run, windows: Windows, progress: Callable[[str], None], record_error: Callable[[BaseException], None]
    ) -> None:
        self._run, self._windows, self._progress, self._record_error = run, windows, progress, record_error
        self._recorded: BaseException | None = None
        self._inner_errors: list[BaseException] = []
        self.is_running, self.text = False, ""
        #: The Ctrl-C that cut a step short. A bare ``except`` in the test may have caught it.
        self.interrupt: KeyboardInterrupt | None = None

    def begin(self, kind: str, text: str) -> None:
        """Record the start of a step of ``kind``: given, when, then, or "" for that of the step before."""
        self._record(Step(text=text, status="begin"))
        self.is_running, self.text = True, text
        self._windows.begin_step(kind, text)
        self._progress(self._run.log.secrets.learn_and_remove(text))

    def end(self, text: str, error: BaseException | None = None, harm: Harm | None = None) -> None:
        """Record the end of a step, which may have raised ``error``. ``harm`` is what its failure means."""
        self.is_running, self._recorded = False, error
        self._windows.end_step()
        if error:  # pytest and Allure will print it too
            mask_error(error, self._run.log.mask)
        # pytest appends the values of the failed expression to the message of an assert statement.
        message = error and (str(error).partition("\nassert ")[0] or type(error).__name__)
        expectation = error.expectation if isinstance(error, NotMet | NotDecided) else None
        harm = harm if error else None
        self._record(Step(text=text, status=_status(error), error=message or None, harm=harm, expectation=expectation))
        inner_errors, self._inner_errors = self._inner_errors, []
        for caught in (inner for inner in inner_errors if inner is not error):
            self._record_error(caught)

    @contextlib.contextmanager
    def within_step(self) -> Iterator[None]:
        """Run the block as part of another step. A failure or a mistake in it counts even if that step catches it."""
        __tracebackhide__ = True
        try:
            yield
        except (CheckFailed, FaultError, Undecided) as error:
            self._inner_errors.append(error)
            raise
        except KeyboardInterrupt as interrupt:
            self.interrupt = interrupt
            raise

    @contextlib.contextmanager
    def running(self, kind: str, text: str, harm: Harm | None = None) -> Iterator[None]:
        """Record the block as a step, unless it is part of one."""
        __tracebackhide__ = True
        if self.is_running:
            with self.within_step():
                yield
            return
        self.begin(kind, text)
        try:
            yield
        except (Exception, pytest.fail.Exception, pytest.skip.Exception) as error:
            self.end(text, error, harm)
            self._record_error(error)  # now, because the test may catch it
            raise
        except KeyboardInterrupt as interrupt:
            self.interrupt = interrupt
            raise
        self.end(text)

    def add_error(self, error: BaseException) -> None:
        """Record ``error`` as a step of its own, if a test raised it between two steps and it bears on the verdict."""
        if error is self._recorded or _status(error) == "error":
            return
        places = [(frame, line) for frame, line in traceback.walk_tb(error.__traceback__) if _is_users(frame)]
        text = " > ".join(f"{Path(frame.f_code.co_filename).name}:{line}" for frame, line in places)
        self.end(text or "the test", error)

    def _record(self, step: Step) -> None:
        if self._run.topology is not None:  # until the run begins, the log is that of an earlier run or of a template
            self._run.log.add(step)
