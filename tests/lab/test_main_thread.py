"""Calls that other threads hand to the main thread."""

from __future__ import annotations

import threading

import pytest

from fenceline.core.errors import ClusterError
from fenceline.lab.main_thread import MainThread
from tests.clocks import WAIT_TIMEOUT_S


def test_a_call_runs_on_the_main_thread_and_raises_in_the_caller():
    main, results = MainThread(), []

    def make_calls() -> None:
        results.append(main.call(threading.current_thread))
        with pytest.raises(ZeroDivisionError):
            main.call(lambda: 1 / 0)
        main.end()

    caller = threading.Thread(target=make_calls)
    caller.start()
    main.serve()
    caller.join(WAIT_TIMEOUT_S)
    assert results == [threading.current_thread()]
    with pytest.raises(ClusterError, match="taken down"):
        main.call(lambda: None)
