"""What the client asked and got, per service. Times in ns of the host's CLOCK_MONOTONIC."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise
from weakref import WeakKeyDictionary

from fenceline.core.clock import SECOND
from fenceline.judge.history import History
from fenceline.model.event import Event

#: The kinds of the events that tell what a client got: of the one beside the cluster, and of the one behind a router.
DIRECT, ROUTED = "reply", "reply.routed"
#: The client asks each service this often (ns).
PROBE_NS = SECOND // 100
#: Between good replies that are no further apart than this (ns) nothing is looked for but failed requests.
LONG_GAP_NS = max(5 * PROBE_NS, SECOND // 4)
#: An answer that took longer (ns) is as good as none.
SLOW_NS = SECOND


@dataclass(frozen=True, slots=True)
class Request:
    """One question: begun at ``sent_ns``, answered or given up at ``t_ns``."""

    sent_ns: int
    t_ns: int
    ok: bool
    event: Event

    @property
    def slow(self) -> bool:
        """Answered well, but so late that nobody waited for it."""
        return self.ok and self.t_ns - self.sent_ns > SLOW_NS


@dataclass(frozen=True, slots=True)
class Gap:
    """A time without good replies: after ``before``, until ``until`` (None: to the end of the scenario)."""

    before: Request | None
    until: Request | None


#: {kind: {service: requests}} of the histories that are still looked at: many promises ask for them.
_KNOWN: WeakKeyDictionary[History, dict[str, dict[str, list[Request]]]] = WeakKeyDictionary()


def requests_of(history: History, service: str, kind: str = DIRECT) -> list[Request]:
    """Every request to ``service`` that was begun before the scenario ended, by the time of its answer."""
    known = _KNOWN.setdefault(history, {})
    if kind not in known:
        known[kind] = defaultdict(list)
        for request in map(_request, history.by_kind.get(kind, ())):
            if request.sent_ns <= history.end_ns:
                known[kind][request.event.data.get("service")].append(request)
    return known[kind].get(service, [])


def _request(event: Event) -> Request:
    return Request(int(event.data.get("sent_ns", event.t_ns)), event.t_ns, bool(event.data["ok"]), event)


def served(history: History, service: str) -> list[Request]:
    """The requests that tell whether ``service`` was there for its clients.

    For one that is active on all nodes these are what its nodes were asked to write, if anything was: one that answers
    and can't write is of no use. What a node did not answer, or late, is left out while others answered at least once a
    second: that client would have gone to them.
    """
    if history.topology.services[service].active == "one":
        return requests_of(history, service)
    every = asked(history, service)
    answers = _Answers([request.t_ns for request in every if request.ok and not request.slow], history.end_ns, SLOW_NS)
    return [request for request in every if request.ok and not request.slow or not answers.cover(request)]


def asked(history: History, service: str) -> list[Request]:
    """What the nodes of a ``service`` that is active on all of them were asked to write; if nothing was, to answer."""
    return [_request(event) for event in history.by_kind.get("append", ())
            if event.data.get("service") == service and event.data["sent_ns"] <= history.end_ns
            ] or requests_of(history, service)


class _Answers:
    """When good answers came (``stamps``), and which gaps after them are longer than ``long_ns``: of those that a
    request waited through, these few alone are looked at."""

    def __init__(self, stamps: list[int], end_ns: int, long_ns: int) -> None:
        self.stamps = stamps
        self.widths = [until_ns - ns for ns, until_ns in pairwise([*stamps, max([end_ns, *stamps[-1:]])])]
        self._long = [index for index, width in enumerate(self.widths) if width > long_ns]

    def around(self, request: Request) -> tuple[int, list[int]]:
        """The gap in which ``request`` was sent (-1: before all answers), and the long ones in which it waited."""
        first = bisect_right(self.stamps, request.sent_ns) - 1
        last = max(bisect_left(self.stamps, request.t_ns) - 1, first, 0)
        return first, self._long[bisect_left(self._long, first):bisect_right(self._long, last)]

    def cover(self, request: Request) -> bool:
        """Whether no two answers around ``request`` have a long gap between them."""
        first, waited = self.around(request)
        return first >= 0 and not waited


def lost_gaps(requests: list[Request], end_ns: int) -> list[Gap]:
    """The gaps between good replies that are outages.

    A gap between two consecutive good replies is one if a request in it failed, or if it is longer than 250 ms
    and a request in it took more than 1 s. So a slow node, that answers everything within a second, has no outage
    however far apart its answers are; nor has one from which nothing was asked (that is the harness's own stall).
    A request that was given up late belongs to the long gap in which it waited, if there is one, else to the gap
    in which it was sent. What failed before the first good reply of all is no outage of a service that ran,
    unless there was no good reply at all.
    """
    good = [request for request in requests if request.ok]
    if not good:
        return [Gap(None, None)] if requests else []
    answers = _Answers([request.t_ns for request in good], end_ns, LONG_GAP_NS)
    lost: set[int] = set()
    for request in requests:
        if request.ok and not request.slow:
            continue
        first, waited = answers.around(request)
        if waited:
            widest = max(waited, key=lambda index: (answers.widths[index], -index))
            # not one that was over before the first good reply of all
            if request.t_ns > answers.stamps[widest]:
                lost.add(widest)
        elif not request.ok and first >= 0:
            lost.add(first)
    return [Gap(good[index], good[index + 1] if index + 1 < len(good) else None) for index in sorted(lost)]


def stalls(requests: list[Request], limit_ns: int) -> list[tuple[int, int]]:
    """(from, length) in ns of each time longer than ``limit_ns`` in which the client asked nothing by its own fault.

    A client that waits for one answer before it asks again is not stalled while it waits; one that was ever seen
    to ask while an answer was outstanding has no such excuse.
    """
    ordered = sorted(requests, key=lambda request: request.sent_ns)
    pipelined = any(after.sent_ns < before.t_ns for before, after in zip(ordered, ordered[1:], strict=False))
    found = []
    for before, after in zip(ordered, ordered[1:], strict=False):
        begin = before.sent_ns if pipelined else before.t_ns
        if after.sent_ns - begin > limit_ns:
            found.append((begin, after.sent_ns - begin))
    return found
