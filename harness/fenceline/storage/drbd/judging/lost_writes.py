"""The acknowledged writes that asynchronous replication may lose."""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.model.event import PoweredOff, Request
from fenceline.model.verdict import ExemptionUse
from fenceline.storage.drbd.model import Drbd

ASYNCHRONOUS_REPLICATION = Exemption(
    "asynchronous replication",
    "DRBD's protocol A may lose what a primary acknowledged just before its power was cut. Protocol B may do so if the "
    "peer lost power too.",
    "The lost writes are the last ones before a power cut, within DRBD's `timeout` plus one second, without a gap. "
    "The peer was promoted next. The topology has no sites.",
)
#: The tolerance for timestamps, added to DRBD's timeout, after which a primary knows that its peer is behind.
_SLACK_NS = SECOND


def allowed_loss(
    history: History, drbd: Drbd, service: str, lost: list[Request], acknowledged: list[Request]
) -> tuple[list[ExemptionUse], str]:
    """Return the exemptions for the ``lost`` writes out of all ``acknowledged`` ones, or else why there are none."""
    if drbd.protocol == "C":
        return [], "protocol C may lose none"
    if history.topology.sites:  # a service that has an rpo is judged by that
        return [], f"protocol {drbd.protocol} is asynchronous, and a service across sites may lose only its rpo"
    uses, window_ns, lost_ids = [], to_ns(drbd.timeout) + _SLACK_NS, {write.id for write in lost}
    for node in dict.fromkeys(str(write.sender) for write in lost):
        times_ns = [write.t_ns for write in lost if str(write.sender) == node]
        span = Span(min(times_ns), first_ns(history.of(PoweredOff, node, Span(max(times_ns)))))
        if span.end_ns == FOREVER:
            return [], f"protocol {drbd.protocol} may lose none while {node} has power"
        if span.length_ns > window_ns:
            age = f"{span.seconds:.1f} s before the power of {node} was cut"
            return [], f"the first was acknowledged {age}, which is longer than DRBD's timeout"
        later = (write for write in acknowledged if write.sender == node and write.t_ns in span.widened(-1))
        if kept := sum(write.id not in lost_ids for write in later):
            return [], f"{kept} later records that {node} acknowledged are there: a replica has no holes"
        cuts = history.of(PoweredOff, during=Span(span.end_ns, span.end_ns).widened(window_ns, window_ns))
        if drbd.protocol == "B" and not {cut.node for cut in cuts}.intersection(history.topology.cluster_nodes) - {
            node
        }:
            return [], "protocol B may lose none while the peer has power"
        successor = first(held for held in history.held(("primary", drbd.name)) if held.span.end_ns > span.end_ns)
        if successor is None or successor.node == node:
            return [], f"they were on the disk of {node}, and its peer was not promoted"
        detail = f"protocol {drbd.protocol} lost the last {len(times_ns)} records that {node} acknowledged"
        uses += ASYNCHRONOUS_REPLICATION.over(history, span, detail, service=service, nodes=[node])
    return uses, ""
