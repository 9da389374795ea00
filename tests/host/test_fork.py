"""A forked process answers requests, and whatever happens to it leaves its parent as it was."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import threading

import pytest

from fenceline.core.errors import Timeout
from fenceline.host import process
from fenceline.host.fork import ForkDied, ForkedProcess, InterruptedWithResult, abort_fork
from tests.clocks import WAIT_TIMEOUT_S


def test_the_child_keeps_its_state_between_requests_and_the_parent_does_not_see_it():
    numbers = [1]
    with contextlib.closing(ForkedProcess(lambda number: numbers.append(number) or numbers)) as child:
        assert (child.call(2), child.call(3)) == ([1, 2], [1, 2, 3])
    assert numbers == [1] and process.start_time(child.pid) is None


def test_an_error_arrives_with_its_type_and_attributes():
    def serve(_):
        raise Timeout("too late", 3.5)

    with contextlib.closing(ForkedProcess(serve)) as child, pytest.raises(Timeout) as caught:
        child.call()
    assert (str(caught.value), caught.value.waited) == ("too late", 3.5)


@pytest.mark.parametrize("die", [abort_fork, lambda: signal.raise_signal(signal.SIGKILL)])
def test_a_child_that_dies_gives_no_result_and_is_cleaned_up_after(die):
    deaths = []
    child = ForkedProcess(lambda _: die(), on_death=lambda: deaths.append(True))
    with pytest.raises(ForkDied):
        child.call()
    child.close()
    assert deaths == [True]


def test_the_child_ends_although_a_later_one_holds_its_connection(tmp_path):
    @contextlib.contextmanager
    def lifetime():
        yield
        (tmp_path / "left").touch()

    first = ForkedProcess(str, lifetime)
    with contextlib.closing(ForkedProcess(str)):
        first.close()
        assert (tmp_path / "left").exists()


@pytest.mark.parametrize("has_result", [False, True])
def test_ctrl_c_interrupts_the_child_and_keeps_its_result(has_result):
    def serve(_):
        try:
            process.send(os.getppid(), signal.SIGUSR1, lambda: True)
            process.wait_exit(os.getppid(), WAIT_TIMEOUT_S)
        except KeyboardInterrupt:
            if has_result:
                return "judged"
            raise

    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        child = ForkedProcess(serve)
        with pytest.raises(KeyboardInterrupt) as caught:
            child.call()
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert isinstance(caught.value, InterruptedWithResult) is has_result
    assert getattr(caught.value, "result", "judged") == "judged" and process.start_time(child.pid) is None


def test_a_busy_child_dies_with_its_parent():
    program = (
        "import os, signal\nfrom fenceline.host.fork import ForkedProcess\n"
        "ForkedProcess(lambda _: (print(os.getpid(), flush=True), signal.alarm(600), signal.pause())).call()"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as parent:
        pid = int(parent.stdout.readline())
        parent.kill()
    assert process.wait_exit(pid, WAIT_TIMEOUT_S)


@pytest.mark.integration
def test_ctrl_c_that_another_thread_receives_interrupts_the_child():
    """Like a signal just before the read, it does not wake the waiting parent."""

    def serve(_):
        try:
            process.wait_exit(os.getppid(), 5)
        except KeyboardInterrupt:
            return "judged"

    child = ForkedProcess(serve)
    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt) as caught:
            threading.Timer(1, signal.raise_signal, [signal.SIGUSR1]).start()
            child.call()
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert getattr(caught.value, "result", None) == "judged"
