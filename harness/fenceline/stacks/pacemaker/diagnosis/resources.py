"""The resources of a service: their slow and failed operations, and what kept the scheduler from running them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import cast

from fenceline.applications.declared import PREPARE_AGENT
from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Wait, joined, listed
from fenceline.diagnosis.failure import Failure
from fenceline.diagnosis.links import SLOW_S, timed_decisions
from fenceline.diagnosis.merged_log import filled
from fenceline.diagnosis.new_lines import sounds_like_error
from fenceline.judge.timeline.history import first
from fenceline.judge.timeline.intervals import FOREVER, Key, Span
from fenceline.judge.timeline.resource_actions import resource_names
from fenceline.judge.timeline.resources import resource_key
from fenceline.model.booleans import PACEMAKER
from fenceline.model.event import Decision
from fenceline.model.stack_protocols import resource_manager
from fenceline.stacks.pacemaker.diagnosis.placement import Placement
from fenceline.stacks.pacemaker.diagnosis.scheduler_input import SchedulerInputs, explaining, quoted
from fenceline.stacks.pacemaker.settings import PacemakerSettings

#: The agents of the resources that Fenceline observes, apart from applications.
_AGENTS = {"address": ":IP(?:v6)?addr", "mount": ":Filesystem$"}
#: After this exit status, Pacemaker starts the resource nowhere (Pacemaker Administration, "OCF Return Codes").
_OCF_ERR_CONFIGURED = 6


class ServiceResources:
    """The resources of the service that ``failure`` harmed.

    Attributes:
        names: Their ids, and that of their group.
        placement: Their constraints at the end of the failure.
        operations: (span, last event) for each operation of any resource, in the order of their ends.
        failed: Those of the service and its dependencies that failed since the cluster was ready.
    """

    def __init__(self, failure: Failure, inputs: SchedulerInputs) -> None:
        self._failure, self._inputs, self._cib = failure, inputs, inputs.at(failure.end_ns)
        topology, service = failure.history.topology, failure.service
        self.names = sorted(filter(None, resource_names(topology, [service])))
        self.names.append(cast(PacemakerSettings, topology.stack).resource_ids.get(service, service))
        self.placement = Placement(self._cib, self.names)
        self.operations = sorted(timed_decisions(failure.run, "operation"), key=lambda entry: entry[0].end_ns)
        needed = self.placement.needed or self.names
        self.failed = [
            (span, event)
            for span, event in self.operations
            if event.kind == "operation.end" and not event.has_succeeded and event.resource in needed
            if failure.history.ready_ns <= event.t_ns <= failure.span.end_ns
        ]

    def slow_operations(self) -> Iterator[Wait]:
        """Yield the operations that took long during the outage."""
        needed = self.placement.needed
        slow = [
            (span, event)
            for span, event in self.operations
            if span.seconds >= SLOW_S and span.overlaps(self._failure.outage) and event.action != "monitor"
        ]
        for span, event in slow:
            if event.kind == "operation.end" and not event.has_succeeded:
                if event.resource in needed or not needed:
                    yield Wait(span, self.failed_operation(span, event), is_obstacle=True)
            elif event.resource in needed or not needed:
                text = filled("the cluster waited for the {action} of {resource} on {on}", event)
                yield Wait(
                    span,
                    Cause(
                        self._name("operation-slow", event),
                        text + self._output(span, event),
                        self._durations(span, event),
                    ),
                )

    def _name(self, outcome: str, event: Decision) -> str:
        return f"{outcome}:{self._cib.agent_type(event.resource)}:{event.action}"

    def _output(self, span: Span, event: Decision) -> str:
        """Return a clause with what the agent, the unit or the application logged during an operation."""
        resource, node = event.resource, str(event.on or event.node)
        terms = list(filter(None, [resource, self._cib.agent(resource).rpartition(":")[2]]))
        if event.action == "monitor":  # it finds what happened since the previous one
            span = Span(min(span.start_ns, self._failure.span.start_ns), span.end_ns)
        return self._failure.complaint(span.widened(0, SECOND // 20), node, terms)

    def _durations(self, span: Span, event: Decision) -> str:
        """Return the parameters and the lines of a unit that can explain why an operation took ``span``."""
        resource, action = event.resource, event.action
        values = explaining(self._cib.parameters(resource), span & self._failure.span)
        parameters = quoted(values, r"^\w*(?:wait|delay|time|grace|fsck|unmount)", resource)
        keys = ("ExecStop", "TimeoutStopSec", "KillSignal") if action == "stop" else ("ExecStartPre", "ExecStartPost")
        is_lease = "leasetime" in parameters
        lease = self._failure.settings.quote("nfs.conf", "lease-time") if is_lease else ""
        delay = self._cib.operation_text(resource, action, "start-delay")
        return listed(parameters, lease, self.unit_settings(resource, event.on, *keys), delay)

    def unit_settings(self, resource: str, node: str | None, *keys: str) -> str:
        """Return a phrase with the ``keys`` of the unit of a systemd ``resource``, or ""."""
        standard, _, unit = self._cib.agent(resource).partition(":")
        path = rf"/{re.escape(unit.removesuffix('.service'))}\.service"
        return self._failure.settings.quote(path, *keys, node=node) if standard in ("systemd", "service") else ""

    def failed_operation(self, span: Span, event: Decision) -> Cause:
        """Describe the operation that took ``span`` and ended with ``event``."""
        resource, action, result = event.resource, event.action, event.result
        text, said = filled("the {action} of {resource} on {on} ", event), self._output(span, event)
        if event.has_timed_out:
            timeout = self._cib.operation_text(resource, action, "timeout")
            durations = "" if action == "monitor" else self._durations(span, event)
            # More time does not help a start that has reported an error.
            is_stuck = action == "start" and sounds_like_error(said.replace(resource, ""))
            settings = "" if is_stuck else listed(durations, timeout)
            return Cause(
                self._name("operation-timed-out", event), f"{text}{result.partition(' (')[0].lower()}{said}", settings
            )
        parameters = self._cib.parameters(resource)
        named = {name: value for name, value in parameters.items() if len(value) > 3 and value in result + said}
        settings = self._durations(span, event) if action == "stop" else ""
        if action == "start" and "inactive" in result:  # Pacemaker takes a start job that is still queued for a failure
            unit = re.escape(self._cib.agent_type(resource).removesuffix(".service"))
            order = rf"Before=(?:.* )?{unit}\.service"
            settings = listed(*map(str, self._failure.settings.all("/systemd/", order, event.on)))
        return Cause(
            self._name("operation-failed", event),
            f'{text}returned "{result}"{said}',
            settings or quoted(named, "", resource),
        )

    def missing_behind_address(self) -> Iterator[Wait]:
        """Yield the times in which a node had the address, while a later resource of its group was not running."""
        address = self.resource_for("address")
        group = self._cib.primitives(address)
        later = group[group.index(address) + 1 :] if address in group else []
        for span, event in self.operations:
            if event.resource in later and event.action in ("start", "stop"):
                own = [
                    other
                    for other, each in self.operations
                    if (each.resource, each.on, each.action) == (address, event.on, event.action)
                ]
                if event.action == "stop":
                    gap = Span(
                        span.start_ns,
                        min((each.end_ns for each in own if each.end_ns > span.start_ns), default=FOREVER),
                    )
                else:
                    gap = Span(
                        max((each.start_ns for each in own if each.start_ns < span.end_ns), default=span.start_ns),
                        span.end_ns,
                    )
                text = f"{event.on} had the address while {event.resource} was not running, which comes after it"
                settings = f"the order of the group: {', '.join(group)}"
                yield Wait(gap, Cause("address-without-resource", text, settings), is_obstacle=True)

    def obstacles(self, t_ns: int) -> Iterator[Cause]:
        """Yield why the transition that began at ``t_ns`` could not bring the service back."""
        cib = self._inputs.at(t_ns)
        placement = Placement(cib, self.names)
        yield from placement.why_left_alone(self._failure.old_owner)
        failed = [(span, event) for span, event in self.failed if self._failure.span.start_ns <= event.t_ns <= t_ns]
        for span, event in failed[-1:]:
            resource, action = event.resource, event.action
            policy = cib.operation_text(resource, action, "on-fail=(?:block|ignore|stop)")
            if action == "stop" and PACEMAKER.is_false(cib.properties.get("stonith-enabled", "")):
                policy = policy or quoted(cib.properties, "^stonith-enabled=")
            if policy or event.rc == _OCF_ERR_CONFIGURED:
                cause = self.failed_operation(span, event)
                yield Cause(
                    joined("no-recovery", cause.name),
                    f"Pacemaker {'attempted no recovery' if policy else 'tried no other node'} after {cause.text}",
                    listed(policy, cause.settings),
                )
        nodes = sorted(cib.online_nodes(), key=lambda node: node == self._failure.old_owner)
        for resources in (placement.together, *([name] for name in placement.needed if name not in placement.together)):
            reasons = [first(self.why_not_on(Placement(cib, resources), node, t_ns)) for node in nodes]
            if resources and reasons and all(reasons):
                name = self._failure.service if resources is placement.together else f"its dependency {resources[0]}"
                named = list(filter(None, reasons))[:2]
                text = f"the scheduler had no node for {name}, because {', and '.join(cause.text for cause in named)}"
                # The reason for which the service left its owner does not explain why no other node took it.
                settings = named[0].settings and listed(*(cause.settings for cause in named))
                yield Cause(joined(*sorted(cause.name for cause in named)), text, settings)

    def why_not_on(self, placement: Placement, node: str, t_ns: int) -> Iterator[Cause]:
        """Like ``Placement.why_not_on``, but name the failure behind a fail count or a missing promotion score."""
        refused = [event for event in self._failure.run.decisions if event.kind == "placement.refused"]
        hard = {event.resource for event in refused if f"on {node} because" in event.why}
        resources = hard.intersection(placement.together) | {name for name, _ in placement.failed_on(node)}
        reason = first(placement.why_not_on(node))
        for span, event in reversed(self.failed):
            is_behind = event.t_ns <= t_ns and event.on == node and event.resource in resources
            if is_behind and event.t_ns >= self._failure.outage.start_ns and event.action != "monitor":
                cause = self.failed_operation(span, event)
                # If a fault that has ended made the operation fail, only the fail count keeps the service down.
                is_past = any(
                    event.t_ns in record.span and record.span.end_ns < self._failure.end_ns
                    for record in self._failure.faults
                    if record.impact.stopped or node in record.begin.targets
                )
                yield Cause(
                    joined(cause.name, is_past and reason and reason.name),
                    cause.text,
                    listed(cause.settings, is_past and reason and reason.settings),
                )
            elif is_behind and not reason:
                yield self.failed_operation(span, event)
        if reason and reason.name == "no-promotion-score":  # an agent whose last call failed gives no score
            last = {
                entry[1].resource: entry for entry in self.operations if entry[1].on == node and entry[0].end_ns <= t_ns
            }
            yield from (self.failed_operation(*entry) for entry in last.values() if entry in self.failed)
        yield from filter(None, [reason])

    def repeated_failures(self) -> Iterator[Wait]:
        """Yield the time for which a resource failed on one node again and again."""
        attempts = [(span, event) for span, event in self.failed if event.action in ("start", "promote", "monitor")]
        failed = [(span, event) for span, event in attempts if event.t_ns in self._failure.outage]
        for span, event in failed[-1:]:
            keys = ("resource", "on")
            same = [other for _, other in failed if all(getattr(other, key) == getattr(event, key) for key in keys)]
            if len(same) > 1:
                cause, resource = self.failed_operation(span, event), event.resource
                threshold = self._cib.meta(resource, "migration-threshold")[1] or "the unset `migration-threshold`"
                settings = listed(cause.settings, threshold, quoted(self._cib.properties, "^start-failure-is-fatal=f"))
                text = f"Pacemaker kept retrying on the same node, with {len(same)} failures: {cause.text}"
                period_ns = event.t_ns - same[-2].t_ns
                yield Wait(
                    Span(same[0].t_ns, event.t_ns + period_ns),
                    Cause(joined("retried-in-place", cause.name), text, settings),
                    is_obstacle=True,
                )

    def resource_with(self, key: Key) -> str:
        """Return the resource behind the observed ``key``. It is "" if the service has several that could be."""
        topology, service = self._failure.history.topology, self._failure.service
        members = {resource_key(member): member for member in topology.services[service].group}
        name = resource_manager(topology.stack).resource_of(topology, service, members[key]) if key in members else None
        if name and self._cib.agent(name):
            return name
        return self.resource_for(key[0]) if sum(bool(other and other[0] == key[0]) for other in members) <= 1 else ""

    def resource_for(self, kind: str) -> str:
        """Return the resource behind an observed "address", "mount" or "listen", or ""."""
        own = [name for resource in self.names for name in self._cib.primitives(resource)]
        if kind in _AGENTS:
            return first(name for name in own if name in self._cib.with_agent(_AGENTS[kind])) or ""
        topology, service = self._failure.history.topology, self._failure.service
        application = topology.services[service].daemon
        if (
            application
            and (name := resource_manager(topology.stack).resource_of(topology, service, application))
            and name in own
        ):
            return name
        helpers = self._cib.with_agent("|".join([*_AGENTS.values(), PREPARE_AGENT]))
        return first(name for name in own if name not in helpers) or ""
