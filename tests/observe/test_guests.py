"""The observer of a guest agent."""

from __future__ import annotations

import json
import selectors

import pytest
from greenlet import getcurrent

from fenceline.cluster.agents import Agents
from fenceline.observe.guests import GuestObserver, late_ns, parse_line

MOUNT = {"source": "/dev/sda", "mountpoint": "/srv/www", "fstype": "ext4", "mounted": True}


def line(kind, **data) -> bytes:
    return json.dumps({"kind": kind, "data": data}).encode() + b"\n"


class FakeStream:
    """A fake agent stream on a fake clock. ``end`` closes it."""

    def __init__(self):
        self.wakers, self.waiting, self.ended, self.closed = [], b"", False, False

    def feed(self, text):
        self.waiting += text
        self._wake()

    def end(self):
        self.ended = True
        self._wake()

    def _wake(self):
        for wake in self.wakers:
            wake(self)

    def ready(self):
        return selectors.EVENT_READ if self.waiting or self.ended else 0

    def read(self, size):
        data, self.waiting = self.waiting, b""
        return data

    def close(self):
        self.closed = True


@pytest.fixture
def log(simulation):
    return simulation.log


@pytest.fixture
def stream(simulation):
    """A guest observer, and a fake stream that feeds it."""
    observer, fake_stream = GuestObserver("rs-01", simulation.log, simulation.loop), FakeStream()
    observer.attach(fake_stream)
    yield observer, fake_stream.feed
    observer.close()


def wait(log, kind, **data):
    return log.wait_for(lambda e: e.kind == kind and all(e.data[k] == v for k, v in data.items()), 2, kind)[0]


def test_lines_become_events(simulation, log, stream):
    observer, write = stream
    write(line("agent.start") + line("mount", **MOUNT)[:20])
    simulation.clock.sleep(0.05)
    write(line("mount", **MOUNT)[20:] + line("listen", port=80, present=True))
    event = wait(log, "mount")
    assert (event.source, event.node, event.data, event.late_ns) == ("guest", "rs-01", MOUNT, 20_000_000)
    assert wait(log, "listen").late_ns == 120_000_000
    # QEMU pushes this; otherwise no live migration could be shown to be clean
    assert late_ns("listen", {"port": 8081, "present": True, "machine": "guest-1"}) == 20_000_000
    assert observer.current["mount", "/srv/www"] == MOUNT


def test_a_baseline_records_the_state_again(log, stream, tmp_path):
    observer, write = stream
    write(
        line("mount", **MOUNT)
        + line("quorum", quorate=True, members=["rs-01", "rs-02"])
        + line("address", ip="192.168.98.244", device="", present=False)
        + line("address", ip="192.168.98.244", device="eth1", present=True)
        + line("listen", port=80, present=True)
    )
    wait(log, "listen")
    log.switch(tmp_path / "second.jsonl")
    observer.baseline()
    assert [(event.kind, event.node) for event in log.events()] == [
        ("mount", "rs-01"),
        ("quorum", "rs-01"),
        ("address", "rs-01"),
        ("listen", "rs-01"),
    ]
    assert log.events()[2].data["present"] is True


def test_a_reused_cluster_still_watches_for_unclean_nodes(log, stream, tmp_path):
    observer, write = stream
    write(line("agent.start") + line("unclean.watch"))
    wait(log, "unclean.watch")
    log.switch(tmp_path / "second.jsonl")
    observer.baseline()
    assert [(event.kind, event.node) for event in log.events()] == [("unclean.watch", "rs-01")]


def test_a_scsi_key_event_belongs_to_the_keys_node(log, stream, tmp_path):
    observer, write = stream
    write(line("scsi.key", lun="www", node="rs-02", registered=False, writes=False, preempted=True))
    event = wait(log, "scsi.key")
    assert (event.source, event.node, event.data["preempted"]) == ("storage", "rs-02", True)
    assert "node" not in event.data
    log.switch(tmp_path / "second.jsonl")
    observer.baseline()  # a baseline does not repeat the preemption
    assert [(event.node, event.data["preempted"], event.data["writes"]) for event in log.events()] == [
        ("rs-02", False, False)
    ]
    agents = Agents((), log, None)
    agents._observers["san-01"] = observer
    assert agents.locked_out_nodes("san-01") == [("rs-02", "www")]


def test_a_restart_and_a_power_cut_clear_the_state(log, stream):
    observer, write = stream
    write(line("mount", **MOUNT))
    wait(log, "mount")
    log.record("machine", "rs-02", "power.off", {"why": "fence"})
    assert observer.current
    log.record("machine", "rs-01", "power.off", {"why": "fence"})
    assert not observer.current
    write(line("mount", **MOUNT) + line("agent.start") + line("tick"))
    wait(log, "tick")
    assert not observer.current


def test_a_reader_sees_a_consistent_snapshot(log, stream):
    """A step may iterate over the state while the observers' thread updates it."""
    observer, write = stream
    write(line("mount", **MOUNT) + line("listen", port=80, present=True))
    wait(log, "listen")
    agents = Agents((), log, None)
    agents._observers["rs-01"] = observer

    reader = getcurrent()

    class Slow(dict):
        def items(self):
            for index, pair in enumerate(super().items()):
                if not index and getcurrent() is reader:  # in the middle of the iteration
                    write(line("address", ip="192.168.98.244", device="eth1", present=True) + line("tick"))
                    wait(log, "tick")
                yield pair

    observer.current = Slow(observer.current)
    assert agents.holdings_of("rs-01") == ["mount /srv/www", "listen 80"]
    assert agents.holdings_of("rs-01") == ["mount /srv/www", "listen 80", "address 192.168.98.244"]


def test_garbage_is_counted_and_logged_once(log, stream):
    observer, write = stream
    write(
        b"\x00\xff{garbage\n"
        + b'{"kind":"nonsense","data":{}}\n'
        + b'{"kind":"mount","data":{}}\n'
        + b"[1]\n"
        + b"\n"
        + line("tick")
    )
    wait(log, "tick")
    assert observer.garbage == 4
    assert [event.kind for event in log.events()] == ["log", "tick"]
    assert not observer.current


@pytest.mark.parametrize(("silence", "late"), [(0.4, 0.12), (0.7, 0.82)])
def test_after_a_silence_the_bound_is_its_length(simulation, silence, late):
    observer, said = GuestObserver("rs-01", simulation.log, simulation.loop), FakeStream()
    observer.attach(said)
    said.feed(line("tick"))
    simulation.clock.sleep(silence)
    said.feed(line("listen", port=80, present=False))
    assert wait(simulation.log, "listen").late_ns / 1e9 == pytest.approx(late, abs=0.001)
    observer.close()


def test_a_new_stream_replaces_the_old_one(simulation):
    observer, first, second = GuestObserver("rs-01", simulation.log, simulation.loop), FakeStream(), FakeStream()
    observer.attach(first)
    observer.attach(second)
    assert first.closed and not second.closed
    second.feed(line("tick"))
    wait(simulation.log, "tick")
    second.end()
    simulation.clock.sleep(1)
    assert second.closed and observer._stream is None
    assert not [event for event in simulation.log.events() if event.kind == "broken"]
    observer.close()


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"{}",
        b"null",
        b'{"kind":"tick"}',
        b'{"kind":"listen","data":{"port":1}}',
        b'{"kind":["x"],"data":{}}',
        b'{"kind":"listen","data":3}',
    ],
)
def test_the_parser_rejects_invalid_lines(raw):
    with pytest.raises(ValueError):
        parse_line(raw)
