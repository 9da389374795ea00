"""CPU time that a busy host withheld from the machines. The cluster is not blamed for that time."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict

#: A shorter delay by the host is not mentioned in the reason for a verdict.
NEGLIGIBLE_S = 0.05


def host_delay_s(events: Iterable[Event], begin_ns: int, end_ns: int) -> float:
    """Return for how many seconds of the span the host kept runnable machines waiting for a CPU.

    Each ``host.waited`` event covers one sampling period of ``over`` seconds, and other events are ignored. A period
    counts with the longest wait of any machine, capped at the part of the period that lies within the span. That is an
    upper bound for the delay of a failover, whichever machine it was waiting for. A sample that ends after the span
    counts too, because a wait is recorded only when it is over.
    """
    total_s = 0.0
    for event in events:
        if event.kind != "host.waited":
            continue
        period_s = float(event.data.get("over", 0.0))
        from_ns = event.t_ns - int(period_s * SECOND)
        overlap_s = (min(event.t_ns, end_ns) - max(from_ns, begin_ns)) / SECOND
        if overlap_s <= 0:
            continue
        longest_s = max((float(seconds) for seconds in event.data.get("seconds", {}).values()), default=0.0)
        total_s += min(longest_s, overlap_s)
    return total_s


def judge_overrun(
    events: Iterable[Event], begin_ns: int, end_ns: int, seconds: float, allowed_s: float
) -> tuple[Verdict, str]:
    """Judge a duration of ``seconds`` that exceeds ``allowed_s``, taking the host's delay into account.

    Returns:
        FAIL, or UNKNOWN if the host's delay explains the excess; and a remark on that delay to append to the reason.
    """
    delay_s = host_delay_s(events, begin_ns, end_ns)
    return (
        Verdict.FAIL if seconds - delay_s > allowed_s else Verdict.UNKNOWN,
        f"; the host caused {delay_s:.1f} s of delay" if delay_s >= NEGLIGIBLE_S else "",
    )


def longest_starvation_s(events: Iterable[Event], begin_ns: int, end_ns: int) -> dict[str, float]:
    """Return each machine's longest continuous wait for a CPU within the span, in seconds.

    A wait is continuous over consecutive samples in which the machine waited for at least half of the period.
    """
    current_wait_s: dict[str, float] = {}
    longest_wait_s: dict[str, float] = {}
    last_ns = begin_ns
    for event in events:
        period_s = float(event.data.get("over", 0.0)) if event.kind == "host.waited" else 0.0
        if not period_s or event.t_ns < begin_ns or event.t_ns - int(period_s * SECOND) > end_ns:
            continue
        waited = event.data.get("seconds", {})
        if event.t_ns - int(period_s * SECOND) - last_ns > SECOND // 2:  # samples without any wait are not recorded
            current_wait_s = {}
        last_ns = event.t_ns
        current_wait_s = {
            node: current_wait_s.get(node, 0.0) + min(float(seconds), period_s)
            for node, seconds in waited.items()
            if float(seconds) >= period_s / 2
        }
        for node, seconds in current_wait_s.items():
            if seconds > longest_wait_s.get(node, 0.0):
                longest_wait_s[node] = seconds
    return longest_wait_s
