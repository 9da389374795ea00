"""The error bounds of an outage. Nothing is known between two probes, so each of its ends has one."""

from __future__ import annotations

from bisect import bisect_left, bisect_right

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.requests import LONG_GAP_NS, PROBE_NS, SLOW_NS, Gap, is_lost
from fenceline.model.event import Request

#: The normal response time is the longest one in this window before an outage. A guest with one CPU stalls for about 20
#: ms once a second, which a shorter window would sometimes miss.
_RESPONSE_WINDOW_NS = 3 * SECOND


class RequestIndex:
    """An index of the requests to one service, for fast lookup around each of possibly thousands of outages."""

    def __init__(self, requests: list[Request]) -> None:
        self._requests = requests
        self._ends = [request.t_ns for request in requests]
        self._by_send = sorted(requests, key=lambda request: request.sent_ns)
        self._sends = [request.sent_ns for request in self._by_send]
        self._lost = sorted(request.sent_ns for request in requests if is_lost(request))
        self.first_ns = requests[0].sent_ns if requests else 0

    def ended(self, after_ns: int, until_ns: int) -> list[Request]:
        """Return the requests that were answered or timed out within the span."""
        return self._requests[bisect_right(self._ends, after_ns) : bisect_right(self._ends, until_ns)]

    def sent_between(self, first_ns: int, last_ns: int) -> list[Request]:
        """Return the requests that were sent within the span, which includes both ends."""
        return self._by_send[bisect_left(self._sends, first_ns) : bisect_right(self._sends, last_ns)]

    def good_before(self, start_ns: int) -> list[Request]:
        """Return the requests that show the normal response time before an outage that starts at ``start_ns``."""
        return [request for request in self.ended(start_ns - _RESPONSE_WINDOW_NS, start_ns) if not is_lost(request)]

    def last_lost(self, start_ns: int, before_ns: int) -> int | None:
        """Return when the last lost request within the span was sent."""
        position = bisect_left(self._lost, before_ns) - 1
        return self._lost[position] if position >= 0 and self._lost[position] >= start_ns else None

    def sent_before(self, sent_ns: int) -> int:
        """Return the send time of the request before the one sent at ``sent_ns``."""
        return self._sends[max(bisect_right(self._sends, sent_ns) - 2, 0)]


def begin_error_ns(gap: Gap, index: RequestIndex, start_ns: int, end_ns: int) -> int:
    """Return the error bound of the outage's start.

    The service had failed by the time that a lost request was refused or overdue. A request is overdue once it has
    taken as long as the slowest good request before the outage: to connect if its SYN was lost, or else to be answered.
    A request from before the last good one, or one that was overdue before that was answered, shows an earlier failure.
    """
    good = index.good_before(start_ns)
    response_ns = max((request.t_ns - request.sent_ns for request in good), default=0)
    handshake_ns = max((request.connect_ns or response_ns for request in good), default=0)

    def overdue_ns(request: Request) -> int:
        is_syn_lost = request.connect_ns is None or request.connect_ns >= SLOW_NS  # TCP repeats a SYN after a second
        return min(request.t_ns, request.sent_ns + (handshake_ns if is_syn_lost else response_ns))

    late_ns, since_ns = (gap.before.late_ns, gap.before.sent_ns) if gap.before else (0, start_ns)
    overdue = [overdue_ns(request) for request in index.sent_between(since_ns, end_ns) if is_lost(request)]
    failed_ns = min((ns for ns in overdue if ns >= start_ns), default=start_ns + PROBE_NS + response_ns)
    return late_ns + failed_ns - start_ns


def end_error_ns(gap: Gap, index: RequestIndex, start_ns: int, end_ns: int) -> int:
    """Return the error bound of the outage's end. The service may have been back right after the last lost request.

    A service that hangs is different, because requests queue up in it. It would have answered them within its normal
    response time, so it was back at most that long before the first reply.
    """
    if gap.until is None:
        return 0
    sent_ns = gap.until.sent_ns
    has_waited = end_ns - sent_ns >= LONG_GAP_NS
    # A request with retransmissions was sent long before it could be answered, so later requests give a tighter bound.
    failed_ns = index.last_lost(start_ns, sent_ns if sent_ns > start_ns and not has_waited else end_ns)
    if failed_ns is None:
        failed_ns = index.sent_before(sent_ns)
    if has_waited:
        good = index.good_before(start_ns) + index.sent_between(end_ns, end_ns + SECOND)
        response_ns = max((request.t_ns - request.sent_ns for request in good if not is_lost(request)), default=SLOW_NS)
        retransmission_ns = SECOND // 5  # Linux's TCP_RTO_MIN; a faster reply proves that no packet was lost
        was_queued = any(
            request.ok and request.t_ns - request.sent_ns < retransmission_ns
            for request in index.sent_between(max(start_ns, end_ns - retransmission_ns), end_ns - response_ns)
        )
        if was_queued:
            failed_ns = max(failed_ns, end_ns - response_ns)
    return gap.until.late_ns + end_ns - max(min(failed_ns, end_ns), start_ns)
