"""Why Pacemaker noticed the failure of a resource late, or not at all."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Wait, listed
from fenceline.diagnosis.failure import Failure
from fenceline.diagnosis.links import SLOW_S
from fenceline.judge.timeline.fault_records import FaultRecord
from fenceline.judge.timeline.history import first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Ended, IntervalSet, Span
from fenceline.judge.timeline.resources import resource_keys
from fenceline.model.booleans import PACEMAKER
from fenceline.stacks.pacemaker.diagnosis.placement import score_of
from fenceline.stacks.pacemaker.diagnosis.resources import ServiceResources
from fenceline.stacks.pacemaker.diagnosis.scheduler_input import Cib, interval_s, quoted

_MONITOR = "interval|timeout|enabled|on-fail|OCF_CHECK_LEVEL"


class Monitoring:
    """The monitors that ``cib`` has for the resources of a ``service``."""

    def __init__(self, failure: Failure, cib: Cib, service: ServiceResources) -> None:
        self._failure, self._history, self._cib, self._service = failure, failure.history, cib, service

    def waits(self) -> Iterator[Wait]:
        """Yield the time from the start of each outage until Pacemaker reacted in any way."""
        failure, cib = self._failure, self._cib
        reactions = [event for _, event in self._service.failed] + failure.decisions("member.lost")
        reactions += [
            event
            for event in failure.decisions("transition.action")
            if event.subject.partition(":")[0] in self._service.placement.needed
        ]
        if cib.is_known and failure.incident:
            for outage in failure.downtime:
                nodes = [failure.owner_at(outage.start_ns), *self._history.topology.nodes_with("storage")]
                suspects = failure.suspects(outage, nodes)
                since_ns = suspects[-1].begin.t_ns if suspects else outage.start_ns - SECOND
                later = sorted((event for event in reactions if event.t_ns >= since_ns), key=lambda event: event.t_ns)
                span = Span(outage.start_ns, min(first_ns(later), outage.end_ns, self._monitored_until_ns(outage)))
                if span.length_ns <= 0:
                    continue
                record = failure.fault_behind(span, nodes)
                fault = failure.fault_name(record)
                noticed = later[0].resource if later else ""
                networks = self._history.topology.networks_with("service")
                cuts = IntervalSet(
                    cut for net in networks for cut in self._history.cable_cuts(failure.old_owner or "", net)
                )
                if not noticed and (cuts & [span]):
                    yield Wait(span, self._unnoticed_cut(fault))
                else:
                    yield Wait(span, self._unnoticed_failure(noticed or self._suspect(span, record), fault, span))

    def _monitored_until_ns(self, outage: Span) -> int:
        """Return when the service's last owner before ``outage`` lost its power, and its monitors with it."""
        history, owner = self._history, self._failure.owner_at(outage.start_ns) or ""
        held = history.held_any(resource_keys(history.topology.services[self._failure.service]), owner)
        since_ns = max((each.span.start_ns for each in held if each.span.start_ns <= outage.start_ns), default=0)
        return min((off.span.start_ns for off in history.off(owner) if off.span.start_ns > since_ns), default=FOREVER)

    def _unnoticed_cut(self, fault: str) -> Cause:
        cib = self._cib
        if ping := first(cib.with_agent(":(?:ping|ethmonitor)$")):
            parameters = quoted(cib.parameters(ping), "^(?:host_list|dampen|attempts|interface|multiplier)=", ping)
            settings = listed(parameters, cib.operation_text(ping, "monitor", "interval"))
            return Cause("link-monitor-slow", f"{ping} did not make Pacemaker react to {fault}", settings)
        text = f"Pacemaker did not notice {fault}, because no resource watches the service network"
        return Cause("no-link-monitor", text, "ocf:pacemaker:ping, which is not configured")

    def _suspect(self, span: Span, record: FaultRecord | None) -> str:
        """Return the resource that vanished when ``span`` began, or else the one that the fault has hit, or ""."""
        failure = self._failure
        keys = resource_keys(self._history.topology.services[failure.service])
        ended = (held for held in self._history.held_any(keys) if held.ended is Ended.RELEASED)
        if key := first(held.key for held in ended if abs(held.span.end_ns - span.start_ns) < SECOND):
            return self._service.resource_with(key)
        if record and record.impact.io_timeout_s:
            return self._service.resource_for("mount")
        is_hit = record and failure.may_have_hit(record, [failure.owner_at(span.start_ns)])
        return self._service.resource_for("listen") if is_hit else ""

    def _unnoticed_failure(self, resource: str, fault: str, span: Span) -> Cause:
        cib, text = self._cib, f"Pacemaker did not notice {fault}"
        settings, agent = cib.operation_text(resource, "monitor", _MONITOR), cib.agent(resource)
        kind = cib.agent_type(resource)
        monitors = [op for op in cib.operations(resource, "monitor") if not PACEMAKER.is_false(op.get("enabled", ""))]
        cycles_s = [interval_s(op.get("interval", "")) for op in monitors]
        if not resource:
            return Cause("unnoticed", text)
        if not any(cycles_s):
            return Cause(
                f"no-monitor:{kind}",
                f"{text}, because {resource} has no active monitor",
                settings or f"the operations of {resource}",
            )
        was_noticed = span.end_ns < self._failure.end_ns
        longest_s = max(interval_s(op.get("interval", "")) + interval_s(op.get("timeout", "20s")) for op in monitors)
        if was_noticed and span.seconds > longest_s + SLOW_S:
            return Cause("unnoticed", f"{text}, which is longer than the monitor of {resource} can explain")
        if was_noticed or span.seconds <= max(cycles_s) + SLOW_S:
            return Cause(f"monitor-slow:{kind}", f"the monitor of {resource} had not yet reported {fault}", settings)
        if agent.startswith(("systemd:", "service:", "lsb:")):
            unit = self._service.unit_settings(
                resource, self._failure.old_owner, "RemainAfterExit", "Restart", "RestartSec"
            )
            text += f", because the monitor of {agent} only asks whether it is running, and sends no request"
            return Cause(f"monitor-shallow:{kind}", text, listed(unit, f"the agent `{agent}` of {resource}"))
        is_shallow = not any(score_of(op.get("OCF_CHECK_LEVEL")) for op in monitors)
        text += f": the monitor of {resource} ({agent}) reported no failure"
        text += self._failure.complaint(span, self._failure.old_owner, [kind, *self._failure.service_terms])
        return Cause(
            f"monitor-shallow:{kind}", text, settings + (", which has no `OCF_CHECK_LEVEL`" if is_shallow else "")
        )
