"""Members that the host starved of CPU. The others rightly consider them lost, although no fault was the cause.

A long total wait for a CPU does not prove that a machine was silent, because it may consist of many short waits.
Fenceline's agent in each guest sends a tick four times a second, which shows whether the machine ran. A machine that is
silent without waiting for a CPU is hanging.
"""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.host_load import longest_starvation_s
from fenceline.judge.timeline.history import History
from fenceline.model.common_impacts import member_timeout_s

#: A member may be fenced or lose its services this long after it was silent: first a membership forms, then its fence
#: device is called.
_LOOKBACK_NS = 10 * SECOND


def starvation_remark(history: History, at_ns: int) -> str:
    """Return text to append to a verdict's reason if the host starved a member just before ``at_ns``, or else "".

    The member must have been both starved and silent for longer than the failure detection timeout. Otherwise the
    cluster is responsible for what happened.
    """
    timeout_s = member_timeout_s(history.topology)
    for node in history.topology.cluster_nodes:
        for begin_ns, end_ns in _silences(history, node, at_ns):
            starved_s = longest_starvation_s(history.events_of("host.waited"), begin_ns, end_ns).get(node, 0.0)
            if starved_s > timeout_s and end_ns - begin_ns >= timeout_s * SECOND:
                return (
                    f"; but the host had just kept {node} from running for {starved_s:.1f} s at a time, and a member "
                    f"that is silent for {timeout_s:g} s is considered lost"
                )
    return ""


def _silences(history: History, node: str, at_ns: int) -> Iterator[tuple[int, int]]:
    """Yield the spans between the ticks of ``node`` just before ``at_ns``, while it was on and had booted.

    If the log has no ticks, yield the whole period.
    """
    if not history.by_kind.get("tick"):
        yield at_ns - _LOOKBACK_NS, at_ns
        return
    events = [
        event
        for event in history.between(at_ns - _LOOKBACK_NS - SECOND, at_ns)
        if event.node == node and event.kind in ("tick", "power.on", "power.off", "agent.start")
    ]
    for before, event in zip(events, [*events[1:], None], strict=False):
        # A node that is off or booting is silent, but it is not a member that could be lost.
        if before.kind in ("power.off", "power.on") or (event is not None and event.kind == "power.on"):
            continue
        yield before.t_ns, event.t_ns if event is not None else at_ns
