"""Which nodes held each resource of a service. All times are nanoseconds on the run's clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Key
from fenceline.judge.timeline.registers import OK, WRITE, operations_of
from fenceline.judge.timeline.resources import all_resource_keys, exclusive_mounts, exclusive_ports, resource_keys
from fenceline.report.drawing import lanes

#: {kind of resource: (the name of its lane, the invariant that allows only one holder)}, in the order shown.
_KINDS = {
    "leader": ("leader", "single leader"),
    "address": ("VIP", "single VIP owner"),
    "mount": ("mount", "single mount"),
    "primary": ("primary of", "single writer"),
    "listen": ("port", "one instance"),
}
_WRITES_APART_NS = SECOND  # a node's writes that are at most this far apart form one period


@dataclass(frozen=True, slots=True)
class Holders:
    """The ``nodes`` that held a resource. It ``is_conflict`` if they are several, and that invariant was violated."""

    start_ns: int
    end_ns: int
    nodes: tuple[str, ...]
    is_conflict: bool


def holders_of(run: RunRecord, service: str) -> dict[str, list[Holders]]:
    """Return, by the name of its lane, the successive holders of each resource of ``service``."""
    history, topology = run.history, run.history.topology
    violated = {result.check for result in violations(run.judgement)}
    writers = _writing_spans(history, service)
    result = {"primary (took writes)": list(_successive(writers, "single primary" in violated))}
    promoted = [key for key in all_resource_keys(topology) if key[0] in ("primary", "leader")]
    keys = [*resource_keys(topology.services[service]), *promoted]
    for kind, (name, check) in _KINDS.items():
        for key in (key for key in keys if key[0] == kind):
            spans = {node: lanes.resource_spans(history, node, key) for node in topology.nodes}
            result[f"{name} {key[1]}".strip()] = list(
                _successive(spans, check in violated and _is_exclusive(history, key))
            )
    return result


def _is_exclusive(history: History, key: Key) -> bool:
    if key[0] == "primary":
        return not history.topology.cluster_mountpoints
    return key[0] in ("address", "leader") or key in (
        *exclusive_mounts(history.topology),
        *exclusive_ports(history.topology),
    )


def _writing_spans(history: History, service: str) -> dict[str, list[lanes.Span]]:
    """Return when each node of a database acknowledged writes, which is how its clients know a primary."""
    by_node: dict[str, list[lanes.Span]] = {}
    for operation in sorted(operations_of(history, service), key=lambda operation: operation.t_ns):
        if (operation.action, operation.result) == (WRITE, OK) and operation.node:
            spans = by_node.setdefault(operation.node, [])
            is_continued = spans and operation.t_ns - spans[-1].end_ns <= _WRITES_APART_NS
            spans.append(
                lanes.Span(spans.pop().start_ns if is_continued else operation.t_ns, operation.t_ns + 1, "yes")
            )
    return by_node


def _successive(by_node: Mapping[str, Sequence[lanes.Span]], is_violated: bool) -> Iterator[Holders]:
    changes = sorted(
        change
        for node, spans in by_node.items()
        for span in spans
        for change in ((span.start_ns, 1, node), (span.end_ns, -1, node))
    )
    held: Counter[str] = Counter()
    for (start_ns, step, node), (end_ns, _, _) in pairwise(changes):
        held[node] += step
        if end_ns > start_ns and (nodes := tuple(sorted(+held))):
            yield Holders(start_ns, end_ns, nodes, is_violated and len(nodes) > 1)
