"""The client's requests to each service, and the gaps between good replies. Times are nanoseconds."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise
from weakref import WeakKeyDictionary

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.model.event import Event

#: The event kinds for replies to the client on the service network and to the client behind a router.
DIRECT, ROUTED = "reply", "reply.routed"
#: The interval at which the client probes each service.
PROBE_NS = SECOND // 100
#: A gap between good replies up to this length is an outage only if a request in it failed.
LONG_GAP_NS = max(5 * PROBE_NS, SECOND // 4)
#: A reply that takes longer than this counts as lost.
SLOW_NS = SECOND


@dataclass(frozen=True, slots=True)
class Request:
    """One request, sent at ``sent_ns`` and answered or timed out at ``t_ns``."""

    sent_ns: int
    t_ns: int
    ok: bool
    event: Event

    @property
    def slow(self) -> bool:
        """Whether the reply was good but came too late to be useful."""
        return self.ok and self.t_ns - self.sent_ns > SLOW_NS


@dataclass(frozen=True, slots=True)
class Gap:
    """A time without good replies, between ``before`` and ``until``. ``until`` is None if it lasts to the end."""

    before: Request | None
    until: Request | None


#: {kind: {service: requests}}, cached for as long as the history exists because many invariants need it.
_CACHE: WeakKeyDictionary[History, dict[str, dict[str | None, list[Request]]]] = WeakKeyDictionary()


def requests_of(history: History, service: str, kind: str = DIRECT) -> list[Request]:
    """Return the requests to ``service`` that were sent before the scenario ended, in order of their completion."""
    cached = _CACHE.setdefault(history, {})
    if kind not in cached:
        cached[kind] = defaultdict(list)
        for request in map(_request, history.by_kind.get(kind, ())):
            if request.sent_ns <= history.end_ns:
                cached[kind][request.event.data.get("service")].append(request)
    return cached[kind].get(service, [])


def _request(event: Event) -> Request:
    return Request(int(event.data.get("sent_ns", event.t_ns)), event.t_ns, bool(event.data["ok"]), event)


def availability_requests(history: History, service: str) -> list[Request]:
    """Return the requests that show whether ``service`` was available to its clients.

    For a service that is active on all nodes these are the writes, if there were any: a node that answers but cannot
    write is useless. A lost request to one node is left out while other nodes answered at least once a second, because
    that client would have switched to them.
    """
    if history.topology.services[service].active == "one":
        return requests_of(history, service)
    requests = appends_or_probes(history, service)
    replies = _GoodReplies(
        [request.t_ns for request in requests if request.ok and not request.slow], history.end_ns, SLOW_NS
    )
    return [request for request in requests if (request.ok and not request.slow) or not replies.cover(request)]


def appends_or_probes(history: History, service: str) -> list[Request]:
    """Return the client's writes to ``service`` (each appends a numbered record), or its probes if there were none."""
    return [
        _request(event)
        for event in history.by_kind.get("append", ())
        if event.data.get("service") == service and event.data["sent_ns"] <= history.end_ns
    ] or requests_of(history, service)


class _GoodReplies:
    """The ``timestamps`` of the good replies, with an index of the gaps that are longer than ``long_ns``."""

    def __init__(self, timestamps: list[int], end_ns: int, long_ns: int) -> None:
        self.timestamps = timestamps
        self.widths = [until_ns - ns for ns, until_ns in pairwise([*timestamps, max([end_ns, *timestamps[-1:]])])]
        self._long = [index for index, width in enumerate(self.widths) if width > long_ns]

    def gaps_around(self, request: Request) -> tuple[int, list[int]]:
        """Return the gap in which ``request`` was sent (-1: before all replies), and the long gaps it waited in."""
        first = bisect_right(self.timestamps, request.sent_ns) - 1
        last = max(bisect_left(self.timestamps, request.t_ns) - 1, first, 0)
        return first, self._long[bisect_left(self._long, first) : bisect_right(self._long, last)]

    def cover(self, request: Request) -> bool:
        """Return whether good replies kept arriving, without a long gap, while ``request`` was waiting."""
        first, waited = self.gaps_around(request)
        return first >= 0 and not waited


def outage_gaps(requests: list[Request], end_ns: int) -> list[Gap]:
    """Return the gaps between good replies that are outages.

    A gap is an outage if a request in it failed, or if it is longer than 250 ms and a request in it took more than 1 s.
    So a slow node that answers everything within a second has no outage, however far apart its replies are. Nor is it
    an outage if no request was sent: then the harness stalled, not the service.

    A request that timed out belongs to the longest long gap in which it waited, or else to the gap in which it was
    sent. Failures before the very first good reply are not an outage, unless there was no good reply at all.
    """
    good = [request for request in requests if request.ok]
    if not good:
        return [Gap(None, None)] if requests else []
    replies = _GoodReplies([request.t_ns for request in good], end_ns, LONG_GAP_NS)
    lost: set[int] = set()
    for request in requests:
        if request.ok and not request.slow:
            continue
        first, waited = replies.gaps_around(request)
        if waited:
            widest = max(waited, key=lambda index: (replies.widths[index], -index))
            # Skip a request that ended before the very first good reply.
            if request.t_ns > replies.timestamps[widest]:
                lost.add(widest)
        elif not request.ok and first >= 0:
            lost.add(first)
    return [Gap(good[index], good[index + 1] if index + 1 < len(good) else None) for index in sorted(lost)]


def client_stalls(requests: list[Request], limit_ns: int) -> list[tuple[int, int]]:
    """Return (start, length) of each time longer than ``limit_ns`` in which the client failed to send requests.

    A client that waits for each reply before it sends again is not stalled while it waits. That does not apply to a
    client that was ever seen to pipeline requests.
    """
    ordered = sorted(requests, key=lambda request: request.sent_ns)
    pipelined = any(after.sent_ns < before.t_ns for before, after in zip(ordered, ordered[1:], strict=False))
    pauses = []
    for before, after in zip(ordered, ordered[1:], strict=False):
        begin_ns = before.sent_ns if pipelined else before.t_ns
        if after.sent_ns - begin_ns > limit_ns:
            pauses.append((begin_ns, after.sent_ns - begin_ns))
    return pauses
