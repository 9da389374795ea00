"""What others ask of the main thread."""

from __future__ import annotations

import threading

import pytest

from fenceline.core.errors import ClusterError
from fenceline.lab.main_thread import MainThread
from tests.clocks import PATIENCE


def test_it_is_done_by_who_serves_and_what_goes_wrong_is_the_askers():
    main, told = MainThread(), []

    def ask() -> None:
        told.append(main.call(threading.current_thread))
        with pytest.raises(ZeroDivisionError):
            main.call(lambda: 1 / 0)
        main.end()
    asker = threading.Thread(target=ask)
    asker.start()
    main.serve()
    asker.join(PATIENCE)
    assert told == [threading.current_thread()]
    with pytest.raises(ClusterError, match="taken down"):
        main.call(lambda: None)
