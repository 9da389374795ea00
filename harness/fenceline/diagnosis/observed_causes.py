"""The causes that Fenceline's own observations show, with any stack."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait
from fenceline.judge.timeline.history import first, times_of
from fenceline.judge.timeline.intervals import Ended, Span
from fenceline.judge.timeline.node_states import OFF
from fenceline.judge.timeline.resources import LEADER, resource_keys
from fenceline.model.event import Request, events_of

#: The name of the cause that says only where requests failed.
REQUESTS_FAILED = "requests-failed"
#: Settings of databases and file systems with which a write is acknowledged before it is on the disk.
UNFLUSHED = (
    r"innodb.flush.log.at.trx.commit ?= ?[02]|(?:synchronous_commit|fsync)[ =:']+off|nobarrier|barrier=0|async|sync=0"
)
#: Those with which it is not even in the kernel's cache.
_UNWRITTEN = r"innodb.flush.log.at.trx.commit ?= ?0|synchronous_commit[ =:']+off"


class ObservedCauses(Diagnosis):
    """Asked after the products, which know more."""

    def waits(self) -> Iterator[Wait]:
        failure = self.failure
        for record in failure.faults:
            if failure.service in record.impact.stopped:
                yield Wait(
                    record.span,
                    Cause("no-node-could-serve", f"no node could serve because of {failure.fault_name(record)}"),
                )
        if self.topology.stack.leader_command:
            yield from self._waits_for_leader()
            return
        keys = resource_keys(self.topology.services[failure.service])
        for node in self.topology.service_nodes:
            held = [interval for interval in self.history.held_any(keys, node) if interval.key[0] == "address"]
            for span in times_of(self.history.while_running(held)) & failure.downtime:
                ports = [key for key in keys if key[0] == "listen"]
                is_closed = ports and not times_of(self.history.held_any(ports, node)).holds_at(span.scaled(0.5).end_ns)
                state = (
                    f"nothing listened on port {ports[0][1]}" if is_closed else "requests failed" + self._error(span)
                )
                said = failure.complaint(Span(failure.span.start_ns, span.end_ns), node, failure.service_terms)
                text = f"{node} had the address, but {state}{said}"
                yield Wait(span, Cause(REQUESTS_FAILED, text))
        for key in (key for key in keys if key[0] == "address"):
            for last in sorted(self.history.held(key), key=lambda held: held.span.end_ns)[-1:]:
                if last.ended is Ended.RELEASED and abs(last.span.end_ns - failure.outage.start_ns) < SECOND:
                    text = f"no node had {key[1]}, which had vanished from {last.node}"
                    yield Wait(Span(last.span.end_ns), Cause("address-vanished", text))

    def _waits_for_leader(self) -> Iterator[Wait]:
        failure, leaders = self.failure, self.history.while_running(self.history.held(LEADER))
        for span in times_of(leaders).complement() & failure.downtime:
            yield Wait(span, Cause("no-leader", f"no member was the leader, and requests failed{self._error(span)}"))
        for held in leaders:
            for span in times_of([held]) & failure.downtime:
                text = f"{held.node} was the leader, but requests failed{self._error(span)}"
                yield Wait(span, Cause(REQUESTS_FAILED, text))

    def _error(self, span: Span) -> str:
        requests = events_of(Request, self.history.events_of("reply", "append"))
        errors = [
            str(request.error or f"status {request.status}")[:120]
            for request in requests
            if request.t_ns in span and request.service == self.failure.service and not request.ok
        ]
        return f' with "{errors[len(errors) // 2]}"' if errors else ""

    def why_data_lost(self) -> Iterator[Cause]:
        failure = self.failure
        stops = (off for node in self.topology.nodes for off in self.history.off(node))
        stop = first(off for off in stops if off.span.start_ns in failure.span)
        if stop and (setting := failure.settings.get("", UNFLUSHED, stop.node)):
            yield unflushed(stop.node, str(setting))
        ports = [key for key in resource_keys(self.topology.services[failure.service]) if key[0] == "listen"]
        for held in (held for held in self.history.held_any(ports) if held.span.end_ns in failure.span):
            if setting := failure.settings.get("", _UNWRITTEN, held.node):
                yield unflushed(held.node, str(setting), "its process ended")

    def why_not_recovered(self) -> Iterator[Cause]:
        failure, units = self.failure, self.topology.stack.member_units(self.topology)
        if (absent := self.absent_node()) is None:
            for line in failure.logged(rf"^Failed to start (?:{'|'.join(map(re.escape, units))})\b")[-1:]:
                said = failure.complaint(Span(failure.span.start_ns, line.t_ns), line.node, units)
                yield Cause("software-not-started", f"the cluster software failed to start on {line.node}{said}")
            return
        node, since = absent
        if self.history.power_at(node, since.end_ns) == OFF:
            yield Cause("node-off", f"{node} was still off")
        elif said := failure.complaint(since, node, units):
            yield Cause("not-rejoined", f"{node} was running, but did not rejoin{said}")
        elif self.history.boots(node, since) and not self._has_logged(node, since, units):
            text = f"{node} booted, but its cluster software logged nothing in the next {since.seconds:.0f} s"
            yield Cause("software-not-enabled", text, f"whether {node} starts {' and '.join(units)} at boot")

    def _has_logged(self, node: str, span: Span, programs: tuple[str, ...]) -> bool:
        lines = self.failure.logged("", node, span)
        return not lines or any(line.source.lower() in program.lower() for line in lines for program in programs)


def unflushed(node: str, setting: str, ending: str = "lost power") -> Cause:
    """Return the cause of a data loss on ``node``, which had a ``setting`` that matches ``UNFLUSHED``."""
    return Cause(
        "unflushed-writes", f"{node} acknowledged writes before they were on its disk, and then {ending}", setting
    )
