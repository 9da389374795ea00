"""The error of the failover time: the arithmetic, and outages of known length."""

from __future__ import annotations

import os
import random
import socket
from types import SimpleNamespace

import pytest

from benchmarks import calibration
from benchmarks.calibration import Comparison, KnownOutage, compare, inject, lengths_and_pauses, summary
from benchmarks.failover_error import TARGET_P95_S, measure
from fenceline.observe.client import ClientObserver, _Probe
from fenceline.observe.dialogue import Answer
from tests.judge.logs import VIP, A, Log, ns, topology
from tests.observe.conftest import simulation  # noqa: F401  (a fixture)


def known(begin: float, end: float) -> KnownOutage:
    return KnownOutage(ns(begin), ns(begin), ns(end), ns(end))


def test_a_known_outage_is_matched_with_its_error():
    log = Log().baseline().ready(0.5).good(0.1, 4, A).bad(4, 6).good(6, 9, A)
    (result,) = compare([known(3.99, 5.99)], log.events, log.topology)
    assert result.error == pytest.approx(0.02, abs=0.001)
    assert result.within_bound
    assert result.service_time == pytest.approx(0.004) and result.measurement_error == pytest.approx(0.016, abs=0.001)
    assert summary([result])["own_p95"] == pytest.approx(0.016, abs=0.001)


def test_a_probe_sent_before_the_end_counts_as_measurement_error():
    log = Log().baseline().ready(0.5).good(0.1, 4, A).bad(4, 5.9).request(5.98, 0.4, True, A).good(6.4, 9, A)
    (result,) = compare([known(3.99, 5.99)], log.events, log.topology)
    assert result.service_time == 0 and result.measurement_error == result.error


def test_a_probes_wait_before_the_outage_counts_as_service_time():
    log = Log().baseline().ready(0.5).good(0.1, 4, A).bad(4, 6).good(6, 9, A)
    (result,) = compare([known(4.02, 6)], log.events, log.topology)
    first_in_vain = min(event.data["sent_ns"] for event in log.events if event.kind == "reply" and not event.data["ok"])
    assert first_in_vain < ns(4.02)
    assert result.service_time == pytest.approx((ns(4.02) - first_in_vain) / 1e9 + 0.004)


def test_an_outage_that_was_not_reported_is_missed():
    log = Log().baseline().ready(0.5).good(0.1, 9, A)
    (result,) = compare([known(4, 4.01)], log.events, log.topology)
    assert result.reported is None
    assert not result.within_bound


def test_an_error_beyond_the_bound_is_reported():
    log = Log().baseline().ready(0.5).good(0.1, 4, A).bad(4, 6).good(6, 9, A)
    (result,) = compare([known(4.5, 5.5)], log.events, log.topology)
    assert not result.within_bound
    figures = summary([result, Comparison(known(3.99, 5.99), result.reported)])
    assert (figures["n"], figures["missed"], figures["outside_bound"]) == (2, 0, 1)
    assert figures["max"] == pytest.approx(1.02, abs=0.001)


def test_lengths_are_the_same_for_the_same_seed():
    assert lengths_and_pauses(5, 7)[0] == lengths_and_pauses(5, 7)[0] != lengths_and_pauses(5, 8)[0]
    assert all(0.1 <= length <= 3.0 for length in lengths_and_pauses(50, 1)[0])


class Net:
    """A simulated network between a client and an HTTP server that answers within a millisecond.

    Its switch drops all packets while it is cut, and its TCP retransmits them as Linux does.
    """

    def __init__(self, simulation) -> None:
        self.simulation, self.chance, self.is_cut = simulation, random.Random(3), False
        self.client = ClientObserver(SimpleNamespace(tcp_socket=None), topology(), simulation.log, simulation.loop)
        self.client._start_probe = self.ask

    def cut(self, address):
        return self._set(True)

    def restore(self, address):
        return self._set(False)

    def _set(self, is_cut):
        before, self.is_cut = self.simulation.clock.now_ns(), is_cut
        return before, self.simulation.clock.now_ns()

    def ask(self, target, _address):
        probe = _Probe(
            target, target.address, SimpleNamespace(close=lambda: None), None, self.simulation.clock.now_ns()
        )
        self.client._open_probes[target].append(probe)

        def connected():
            probe.connected = True
            self.carry(0.2, lambda: self.simulation.loop.later(self.chance.uniform(0.0003, 0.001), answered))

        def answered():
            self.carry(
                0.2, lambda: probe in self.client._open_probes[target] and self.client._finish(probe, Answer(True, A))
            )

        self.carry(1.0, connected)

    def carry(self, retry_s, deliver):
        """Call ``deliver`` now, or retransmit after ``retry_s`` if the link is cut. Each retry doubles the delay."""
        if self.is_cut:
            self.simulation.loop.later(retry_s + self.chance.uniform(0, 0.01), lambda: self.carry(2 * retry_s, deliver))
        else:
            deliver()


@pytest.mark.integration
def test_the_failover_time_is_within_its_error_bound(simulation):
    """Test the client and the judge on a simulated network. benchmarks/failover_error.py uses a real one."""
    net = Net(simulation)
    net.client.start()
    simulation.log.record("scenario", None, "ready", {"service": "web"})
    lengths, pause = lengths_and_pauses(20, 3)
    result = summary(compare(inject(net, VIP, lengths, pause, simulation.clock), simulation.log.events(), topology()))
    net.client.stop()
    assert (result["n"], result["missed"], result["outside_bound"]) == (20, 0, 0), result
    assert result["p95"] <= TARGET_P95_S, result


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0 or not hasattr(socket, "AF_PACKET"), reason="needs root for the fabric")
def test_a_known_outage_in_a_real_fabric_is_seen_completely(monkeypatch):
    """A busy host makes the outage longer, but it is never shorter than its error bound allows."""
    monkeypatch.setattr(calibration, "lengths_and_pauses", lambda count, seed: ([2.0], lambda: 1.2))
    (result,) = measure(1, seed=3)
    assert result.reported is not None and result.error >= -result.reported.plus_minus - result.known.plus_minus
