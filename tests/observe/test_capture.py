"""Captures: bounded, of the right networks, and gone with the run."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
from types import SimpleNamespace

import pytest

from fenceline.core.errors import HostError
from fenceline.machines.network import tcpdump
from fenceline.machines.network.tcpdump import Tcpdump
from fenceline.observe.capture import Capture
from tests.clocks import eventually
from tests.fabrics import plugged, real_fabric
from tests.judge import logs


def test_a_fabric_without_capture_support(tmp_path, monkeypatch):
    monkeypatch.setattr(shutil, "which", lambda name: None)
    assert not Tcpdump.is_available()
    capture = Capture(SimpleNamespace(capture=lambda *what: None), logs.topology())
    assert not capture.start(tmp_path / "captures")
    capture.stop()


class Process:
    """A fake process that ``survives`` this many signals."""

    def __init__(self, survives: int) -> None:
        self.pid, self.survives = 4711 + survives, survives

    def wait(self, within):
        if self.survives >= 0:
            raise subprocess.TimeoutExpired("tcpdump", within)


def test_a_stuck_capture_is_reported_and_the_others_are_stopped(monkeypatch):
    monkeypatch.setattr(
        tcpdump, "signal_child", lambda process, number: setattr(process, "survives", process.survives - 1)
    )
    capture = Capture(None, logs.topology())
    processes = [Process(2), Process(1), Process(0)]
    for process in processes:
        subject = Tcpdump.__new__(Tcpdump)
        subject._process = process
        capture._running.append(subject)
    with pytest.raises(HostError, match="tcpdump survives SIGKILL for 3 s: pid 4713$"):
        capture.stop()
    assert [process.survives for process in processes] == [0, -1, -1]
    capture.stop()


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0 or shutil.which("tcpdump") is None, reason="needs root and tcpdump")
def test_packets_of_the_service_network(tmp_path):
    topology = logs.topology()
    # a bridge without a plugged cable has no carrier, and sends nothing once the kernel has noticed
    with real_fabric(topology) as fabric, plugged(fabric, topology.cluster_nodes[0], "service"):
        capture = Capture(fabric, topology)
        try:
            assert capture.start(tmp_path / "captures")
            file, other = (tmp_path / "captures" / f"{network}.pcap0" for network in ("service", "heartbeat"))
            eventually(lambda: file.exists() and other.exists(), "tcpdump to begin")
            with fabric.entered():
                sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            with sock:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)

                def has_some():
                    sock.sendto(b"x" * 50, ("192.168.98.255", 9))
                    return file.stat().st_size >= 24 + 20 * 50  # its header, and the packets

                # the kernel delivers packets once per second, so the most recent ones are missing from the file
                eventually(has_some, "packets in the file")
            capture.stop()
            assert set((tmp_path / "captures").iterdir()) == {file, other}
        finally:
            capture.stop()
