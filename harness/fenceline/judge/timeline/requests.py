"""The clients' requests to each service, and the gaps between good replies."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Request
from fenceline.model.topology import Topology

#: The event kinds for probes on the service network, for probes from behind a router, and for writes.
DIRECT, ROUTED, WRITES = "reply", "reply.routed", "append"
#: The event kind for probes at a service's further addresses and ports.
ENDPOINT = "reply.endpoint"
#: The event kind for probes from inside a site.
IN_SITE = "reply.site"
#: The interval at which the client probes each service.
PROBE_NS = SECOND // 100
#: A gap between good replies up to this length is an outage only if a request in it failed.
LONG_GAP_NS = SECOND // 4
#: How long a client waits for the reply to a probe. A reply that takes longer counts as lost.
SLOW_NS = SECOND


@dataclass(frozen=True, slots=True)
class Gap:
    """A time without good replies, between ``before`` and ``until``. ``until`` is None if it lasts to the end."""

    before: Request | None
    until: Request | None


def is_lost(request: Request) -> bool:
    """Return whether ``request`` failed, or its reply came too late to be useful."""
    return not request.ok or request.t_ns - request.sent_ns > SLOW_NS


def is_relayed(topology: Topology, service: str) -> bool:
    """Return whether another machine than its owner may answer for ``service``: a real server, a proxy, a follower."""
    return bool(topology.services[service].real_servers or topology.stack.leader_command)


def named_owner(topology: Topology, reply: Request) -> str | None:
    """Return the owner of the service that ``reply`` names, if it does."""
    return None if is_relayed(topology, reply.service) else reply.sender


@once_per_run
def requests_of(history: History, service: str, kind: str = DIRECT) -> list[Request]:
    """Return the requests to ``service`` that were sent before the scenario ended, in order of their completion."""
    requests = history.of(Request, kind=kind)
    return [request for request in requests if request.service == service and request.sent_ns <= history.end_ns]


def writes_or_probes(history: History, service: str) -> list[Request]:
    """Return the client's writes to ``service``, or its probes if there were none."""
    return requests_of(history, service, WRITES) or requests_of(history, service)


@once_per_run
def availability_requests(history: History, service: str) -> list[Request]:
    """Return the probes of ``service``, or its writes if it is active on all nodes and has any."""
    writes = counted_requests(history, service, WRITES) if history.topology.services[service].active == "all" else []
    return writes or counted_requests(history, service, DIRECT)


@once_per_run
def counted_requests(history: History, service: str, kind: str) -> list[Request]:
    """Return the requests of ``kind`` that show whether ``service`` was available to its clients.

    For a service that is active on all nodes, a lost request to one node is left out while other nodes answered at
    least once a second, because that client would have switched to them.
    """
    requests = requests_of(history, service, kind)
    if history.topology.services[service].active == "one":
        return requests
    replies = _GoodReplies([request.t_ns for request in requests if not is_lost(request)], history.end_ns, SLOW_NS)
    # An idle cluster is probed only once a second, but on all nodes together.
    answered = {request.sent_ns for request in requests if not is_lost(request)}
    return [
        request
        for request in requests
        if not is_lost(request) or not (request.sent_ns in answered or replies.cover(request))
    ]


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


def outage_gaps(requests: Sequence[Request], end_ns: int) -> list[Gap]:
    """Return the gaps between good replies that are outages.

    A gap is an outage if a request in it failed, or if it is longer than 250 ms and a request in it took more than 1 s.
    So a slow node that answers everything within a second has no outage, however far apart its replies are. Nor is it
    an outage if no request was sent: then the harness stalled, not the service.

    A request that timed out belongs to the longest long gap in which it waited, or else to the gap in which it was
    sent. Requests sent before the very first good reply are not an outage, unless there was no good reply at all.
    """
    good = [request for request in requests if request.ok]
    if not good:
        return [Gap(None, None)] if requests else []
    replies = _GoodReplies([request.t_ns for request in good], end_ns, LONG_GAP_NS)
    lost: set[int] = set()
    for request in filter(is_lost, requests):
        first, waited = replies.gaps_around(request)
        if first >= 0 and (waited or not request.ok):
            lost.add(max(waited, key=lambda index: (replies.widths[index], -index), default=first))
    return [Gap(good[index], good[index + 1] if index + 1 < len(good) else None) for index in sorted(lost)]


def client_stalls(requests: Sequence[Request], limit_ns: int) -> list[Span]:
    """Return the spans longer than ``limit_ns`` in which the client failed to send requests.

    A client that waits for each reply before it sends again is not stalled while it waits. That does not apply to a
    client that was ever seen to pipeline requests.
    """
    pairs = list(pairwise(sorted(requests, key=lambda request: request.sent_ns)))
    is_pipelined = any(after.sent_ns < before.t_ns for before, after in pairs)
    pauses = ((before.sent_ns if is_pipelined else before.t_ns, after.sent_ns) for before, after in pairs)
    return [Span(start_ns, end_ns) for start_ns, end_ns in pauses if end_ns - start_ns > limit_ns]
