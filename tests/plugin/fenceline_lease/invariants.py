"""An invariant that is specific to Patroni: no member takes over before the leader's lease expires."""

from __future__ import annotations

from fenceline.extend import SECOND, CheckResult, History, Interval, Tally, Verdict, addresses, first, invariant


@invariant(
    "the lease is waited out",
    order=310,
    safety=True,
    step_text="the lease was waited out",
    violated_when="A node took the VIP of a powered-off leader before the leader's lease could have expired.",
)
def lease_waited_out(history: History) -> CheckResult:
    """Check that the VIP of a powered-off leader is not taken before its lease can have expired.

    The lease was renewed at most ``loop_wait`` plus ``retry_timeout`` before the power cut.
    """
    tally = Tally("the lease is waited out")
    stack = history.topology.stack
    if stack.kind != "patroni":
        return tally.result("", otherwise="the stack has no lease")
    minimum_ns = round((stack.ttl - stack.loop_wait - stack.retry_timeout) * SECOND)
    takeovers = 0
    for key in addresses(history.topology):
        intervals = history.held(key)
        for previous, current in zip(intervals, intervals[1:], strict=False):
            off = _power_cut_that_ended(history, previous)
            if current.node == previous.node or off is None:
                continue
            takeovers += 1
            longest_gap_ns = current.start.latest_ns - off.start.earliest_ns
            if longest_gap_ns < minimum_ns:
                tally.add(
                    Verdict.FAIL,
                    current.start.latest_ns,
                    f"{current.node} took the address {longest_gap_ns / SECOND:.1f} s "
                    f"after {previous.node} lost its power, with at least {minimum_ns / SECOND:g} s of its lease left",
                    *current.events,
                )
    reason = f"{takeovers} takeovers from a powered-off leader" if takeovers else ""
    return tally.result(reason, otherwise="no leader lost its power")


def _power_cut_that_ended(history: History, held: Interval) -> Interval | None:
    """Return the power-off interval of the node that ``held`` the VIP, if the power cut ended its ownership."""
    return first(off for off in history.off(held.node) if off.start.earliest_ns in held.possible)
