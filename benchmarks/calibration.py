"""Measure the error of reported failover times, by injecting outages of known length.

The bridge in the cluster's network namespace (the fabric) drops the client's packets to and from a service's address.
Both ends of the outage are timestamped with the event log's clock. The target is a running cluster, or a plain HTTP
server in a fabric of its own.
"""

from __future__ import annotations

import ctypes
import random
import signal
import statistics
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.core.wait import poll_until
from fenceline.host.process import signal_child
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import all_incidents
from fenceline.model.event import Event, Reply
from fenceline.model.topology import Topology
from fenceline.model.verdict import Outage
from fenceline.report.stats import percentile

_TABLE = "fl_known_outage"
_RULES = """
add table bridge {table}
add set bridge {table} away {{ type ipv4_addr; }}
add chain bridge {table} out {{ type filter hook output priority -200; }}
add chain bridge {table} in {{ type filter hook input priority -200; }}
add rule bridge {table} out ip daddr @away drop
add rule bridge {table} in ip saddr @away drop
"""
# one thread per client, so that a client whose packets are dropped does not block the others
_SERVER = """\
import socket, sys, threading
answer = b"HTTP/1.0 200 OK\\r\\nContent-Length: 0\\r\\nX-Node: " + sys.argv[1].encode() + b"\\r\\n\\r\\n"
server = socket.create_server(("", 80), backlog=256)
print("listening", flush=True)
def serve(peer):
    with peer:
        peer.settimeout(5)
        try:
            while b"\\r\\n\\r\\n" not in peer.recv(4096):
                pass
            peer.sendall(answer)
        except OSError:
            pass
while True:
    threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()
"""


@dataclass(frozen=True, slots=True)
class KnownOutage:
    """An injected outage. Its begin and its end each lie between a ``before`` and an ``after`` timestamp."""

    begin_before_ns: int
    begin_after_ns: int
    end_before_ns: int
    end_after_ns: int

    @property
    def seconds(self) -> float:
        """The length in seconds."""
        return (self.end_before_ns + self.end_after_ns - self.begin_before_ns - self.begin_after_ns) / 2e9

    @property
    def plus_minus(self) -> float:
        """The error bound of the length, in seconds."""
        return (self.end_after_ns - self.end_before_ns + self.begin_after_ns - self.begin_before_ns) / 2e9


@dataclass(frozen=True, slots=True)
class Comparison:
    """A known outage and the outage that the judge reported for it, if any.

    ``service_time`` is the part of the error that the service caused, in seconds. It is the time that the first failed
    probe had already waited when the outage began, plus the time that the first reply took after it ended. A busy guest
    with one CPU answers late, and no client can tell that from an outage.
    """

    known: KnownOutage
    reported: Outage | None
    service_time: float = 0.0

    @property
    def error(self) -> float | None:
        """The reported length minus the known length, in seconds."""
        return None if self.reported is None else self.reported.seconds - self.known.seconds

    @property
    def measurement_error(self) -> float | None:
        """The part of the error that the measurement caused, in seconds."""
        return None if self.error is None else self.error - self.service_time

    @property
    def within_bound(self) -> bool:
        """Whether the error is within the reported error bound."""
        if self.reported is None or self.error is None:
            return False
        return abs(self.error) <= self.reported.plus_minus + self.known.plus_minus


class Switch:
    """Drops the client's packets to and from an address inside ``fabric``, with very little delay.

    Running ``nft`` takes 5 to 50 ms, which would make the reference itself inexact. This class calls libnftables in the
    process instead, on a socket in the fabric, which takes about 0.1 ms per command.

    Raises:
        HostError: If libnftables is missing or rejects a command.
    """

    def __init__(self, fabric: Any) -> None:
        try:
            self._lib = ctypes.CDLL("libnftables.so.1")
        except OSError as error:
            raise HostError("libnftables.so.1 is missing: apt-get install libnftables1") from error
        self._lib.nft_ctx_new.restype = ctypes.c_void_p
        self._lib.nft_ctx_get_error_buffer.restype = ctypes.c_char_p
        with fabric.entered():
            self._context: ctypes.c_void_p | None = ctypes.c_void_p(self._lib.nft_ctx_new(0))
        self._lib.nft_ctx_buffer_error(self._context)
        self._run(_RULES.format(table=_TABLE))

    def _run(self, command: str) -> None:
        if self._lib.nft_run_cmd_from_buffer(self._context, command.encode()):
            message = (self._lib.nft_ctx_get_error_buffer(self._context) or b"").decode(errors="replace").strip()
            raise HostError(f"nft refuses: {message or command}")

    def cut(self, address: str) -> tuple[int, int]:
        """Make ``address`` unreachable for the client. Return the timestamps before and after, in nanoseconds."""
        return self._run_timed(f"add element bridge {_TABLE} away {{ {address} }}")

    def restore(self, address: str) -> tuple[int, int]:
        """Make ``address`` reachable again. Return the timestamps before and after, in nanoseconds."""
        return self._run_timed(f"delete element bridge {_TABLE} away {{ {address} }}")

    def _run_timed(self, command: str) -> tuple[int, int]:
        before = HOST_CLOCK.now_ns()
        self._run(command)
        return before, HOST_CLOCK.now_ns()

    def close(self) -> None:
        """Remove the rules. Idempotent."""
        if self._context:
            self._lib.nft_run_cmd_from_buffer(self._context, f"delete table bridge {_TABLE}".encode())
            self._lib.nft_ctx_free(self._context)
            self._context = None


def inject(
    switch: Switch, address: str, lengths: Iterable[float], pause: Callable[[], float], clock: Clock = HOST_CLOCK
) -> list[KnownOutage]:
    """Inject outages of ``address`` with these ``lengths``, each after ``pause()`` of normal service, in seconds.

    ``clock`` must be the clock of the event log and of ``switch``.
    """
    known = []
    for length in lengths:
        clock.sleep(pause())
        begin = switch.cut(address)
        try:
            clock.sleep(length - (clock.now_ns() - begin[1]) / 1e9)
        finally:
            end = switch.restore(address)
        known.append(KnownOutage(*begin, *end))
    clock.sleep(pause())
    return known


def lengths_and_pauses(count: int, seed: int) -> tuple[list[float], Callable[[], float]]:
    """Return ``count`` log-uniform lengths (0.1 to 3 s), and a function that returns pauses (1.2 to 1.5 s).

    The pauses are random, because a fixed phase relative to the probes would hide the error.
    """
    rng = random.Random(seed)
    lengths = [0.1 * 30 ** rng.random() for _ in range(count)]
    return lengths, lambda: rng.uniform(1.2, 1.5)


def compare(known: Sequence[KnownOutage], events: Iterable[Event], topology: Topology) -> list[Comparison]:
    """Pair each known outage with the reported outage that overlaps it most."""
    events = list(events)
    reported = [outage for incident in all_incidents(History(events, topology)) for outage in incident.outages]
    replies = [event for event in events if isinstance(event, Reply)]
    # by (service, time of the good reply)
    sent_ns_by_reply: dict[tuple[str, int | None], int] = {
        (event.service, event.t_ns): event.sent_ns for event in replies if event.ok
    }

    def overlap_ns(injected: KnownOutage, outage: Outage) -> int:
        until = injected.end_after_ns if outage.end_ns is None else outage.end_ns
        return min(injected.end_after_ns, until) - max(injected.begin_before_ns, outage.start_ns)

    comparisons = []
    for injected in known:
        best = max(reported, key=lambda outage: overlap_ns(injected, outage), default=None)
        if best is None or overlap_ns(injected, best) <= 0:
            comparisons.append(Comparison(injected, None))
            continue
        probe_sent_ns = sent_ns_by_reply.get((best.service, best.end_ns), 0)
        # a probe from before the end that succeeded by retransmission counts as measurement error
        answering_ns = (
            best.end_ns - probe_sent_ns if best.end_ns is not None and probe_sent_ns >= injected.end_after_ns else 0
        )
        first_failed_ns = min(
            (
                event.sent_ns
                for event in replies
                if not event.ok and event.service == best.service and event.t_ns > best.start_ns
            ),
            default=injected.begin_before_ns,
        )
        waiting_ns = max(0, injected.begin_before_ns - max(first_failed_ns, best.start_ns))
        comparisons.append(Comparison(injected, best, (answering_ns + waiting_ns) / 1e9))
    return comparisons


def summary(compared: Sequence[Comparison]) -> dict[str, float]:
    """Return statistics of the error, in seconds unless they are counts.

    Returns:
        ``n`` and ``missed``: the numbers of known outages, and of those that were not reported.
        ``median``, ``p95`` and ``max``: of the absolute error.
        ``own_median``, ``own_p95`` and ``own_max``: of the absolute ``Comparison.measurement_error``.
        ``bias``: the mean signed error.
        ``bound`` and ``outside_bound``: the median reported error bound, and how many outages exceed theirs.
        ``truth_plus_minus``: the largest error bound of a known outage.
    """
    errors = [comparison.error for comparison in compared if comparison.error is not None]
    absolute_errors = sorted(abs(error) for error in errors)
    measurement_errors = sorted(
        abs(comparison.measurement_error) for comparison in compared if comparison.measurement_error is not None
    )
    return {
        "n": len(compared),
        "missed": sum(comparison.reported is None for comparison in compared),
        "median": statistics.median(absolute_errors),
        "p95": percentile(absolute_errors, 0.95),
        "max": absolute_errors[-1],
        "own_median": statistics.median(measurement_errors),
        "own_p95": percentile(measurement_errors, 0.95),
        "own_max": measurement_errors[-1],
        "bias": statistics.mean(errors),
        "outside_bound": sum(not comparison.within_bound for comparison in compared),
        "bound": statistics.median(
            comparison.reported.plus_minus for comparison in compared if comparison.reported is not None
        ),
        "truth_plus_minus": max(comparison.known.plus_minus for comparison in compared),
    }


@contextmanager
def plain_server(fabric: Any, node: str, network: str, address: str) -> Iterator[None]:
    """Run a plain HTTP server at ``address`` that answers as ``node``, in its own namespace attached to ``network``.

    Raises:
        HostError: If it does not start.
    """
    server = subprocess.Popen(
        fabric.command(
            [
                "unshare",
                "--net",
                sys.executable,
                "-S",
                "-c",
                "import sys; sys.stdin.readline(); exec(sys.argv.pop(1))",
                _SERVER,
                node,
            ]
        ),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert server.stdin is not None and server.stdout is not None
    try:
        _wait_for_namespace(server.pid, fabric)
        prefix = fabric.topology.networks[network].subnet.prefixlen
        fabric.run(["ip", "link", "add", "fl-plain", "type", "veth", "peer", "name", "eth0", "netns", str(server.pid)])
        fabric.run(["ip", "link", "set", "fl-plain", "master", fabric.bridge(network), "up"])
        for template in ("addr add {address}/{prefix} dev eth0", "link set eth0 up"):
            command = template.format(address=address, prefix=prefix).split()
            _in_namespace(server.pid, ["ip", *command])
        server.stdin.write("go\n")
        server.stdin.flush()
        if not server.stdout.readline():
            raise HostError("the plain HTTP server did not start")
        yield
    finally:
        signal_child(server, signal.SIGKILL)
        server.wait(60)
        server.stdin.close()
        server.stdout.close()


def _wait_for_namespace(pid: int, fabric: Any) -> None:
    """Wait until ``unshare`` has moved the process ``pid`` into a new network namespace."""
    from pathlib import Path

    host_namespace = Path("/proc/self/ns/net").readlink()
    with fabric.entered():
        fabric_namespace = Path(f"/proc/self/task/{threading.get_native_id()}/ns/net").readlink()
    poll_until(
        HOST_CLOCK,
        lambda: Path(f"/proc/{pid}/ns/net").readlink() not in (host_namespace, fabric_namespace),
        60,
        "unshare",
        lambda text, waited: HostError("unshare made no network namespace within 60 s"),
        0.01,
    )


def _in_namespace(pid: int, arguments: list[str]) -> None:
    result = subprocess.run(
        ["nsenter", f"--net=/proc/{pid}/ns/net", *arguments], capture_output=True, text=True, timeout=60, check=False
    )
    if result.returncode:
        raise HostError(f"`{' '.join(arguments)}` in the server's namespace failed: {result.stderr.strip()}")
