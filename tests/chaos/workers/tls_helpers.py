"""What test_tls.py shares with other tests."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator

import pytest

from tests.clocks import WAIT_TIMEOUT_S
from tests.fakecluster import ROOT

psutil = pytest.importorskip("psutil", reason="pytest-fenceline[fleet] is not installed")


#: `fenceline` on a host that has no guest image and no kernel.
_FENCELINE = """
import sys, fenceline.chaos.workers.process, fenceline.cli, fenceline.machines.doctor.host_info
fenceline.machines.doctor.host_info.HostInfo.image = lambda self: object()
fenceline.chaos.workers.process.ensure_driver_kernel = lambda *_: None
sys.exit(fenceline.cli.main(sys.argv[1:]))
"""


@contextlib.contextmanager
def running(folder, greeting: str, *arguments: object) -> Iterator[tuple[subprocess.Popen, str]]:
    """Run a fleet command, and yield the process and its line with ``greeting``. It must exit cleanly on SIGTERM."""
    environment = {
        **os.environ,
        "PYTHONPATH": str(ROOT),
        "FENCELINE_STATE": str(folder / "state"),
        "FENCELINE_CACHE": str(folder / "cache"),
    }
    with subprocess.Popen(
        [sys.executable, "-c", _FENCELINE, *map(str, arguments)],
        stderr=subprocess.PIPE,
        text=True,
        env=environment,
        cwd=folder,
    ) as process:
        try:
            yield process, next(line.strip() for line in process.stderr if greeting in line)
            process.send_signal(signal.SIGTERM)
            output = process.communicate(timeout=WAIT_TIMEOUT_S)[1]
            assert process.returncode == 0, output
        finally:
            process.kill()


@contextlib.contextmanager
def running_fleet(folder, protocol: str, *options: object) -> Iterator[tuple[str, list[tuple[str, int]]]]:
    """Run a scheduler and a worker; yield the scheduler's address and all addresses that the two listen on."""
    with running(folder, "scheduler at ", "fleet", "scheduler", f"{protocol}://127.0.0.1:0", *options) as (
        scheduler,
        line,
    ):
        address = line.split()[-1]
        with running(folder, "clusters at a time", "fleet", "worker", address, *options) as (worker, _):
            yield (
                address,
                [
                    tuple(connection.laddr)
                    for process in (scheduler, worker)
                    for connection in psutil.Process(process.pid).net_connections()
                    if connection.status == psutil.CONN_LISTEN
                ],
            )
