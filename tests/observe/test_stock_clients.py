"""The benchmark's reading of the logs of curl, pgbench and fio."""

from __future__ import annotations

import pytest

from benchmarks.stock_clients import CLIENTS, client_downtime


@pytest.mark.parametrize(
    ("client", "output"),
    [
        ("curl", "100.0 0\n100.5 0\n101.5 28\n102.0 7\n105.5 0\n105.6"),
        ("curl", "100.0 0\n101.0 28\n105.0"),
        ("pgbench", "0 1 55000 0 105 500000\n0 1 55000 0 100 500000\n0 2 failed 0 101 0\n105.6"),
        ("fio", "100500, 3000, 1, 4096, 0\n105500, 5000000000, 1, 4096, 0\n105.6"),
    ],
)
def test_downtime_is_the_time_without_a_success(client, output):
    assert client_downtime(CLIENTS[client], output) == (5.0, CLIENTS[client].retry_s)


def test_a_client_that_never_worked_gives_no_figure():
    with pytest.raises(ValueError, match="never succeeded"):
        client_downtime(CLIENTS["curl"], "100.0 7\n100.1")
