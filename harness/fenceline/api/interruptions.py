"""The check that a service was not interrupted."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.api.service import failed_reply
from fenceline.core.errors import CheckFailed, Undecided
from fenceline.judge.timeline.host_load import host_delay_s
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Address, Event, Listen, Mount, PoweredOff, Reply, Request, is_baseline
from fenceline.model.topology import Service
from fenceline.scenario.context import ScenarioContext


def not_interrupted(context: ScenarioContext, service: str) -> None:
    """Assert that the service answers, and was not stopped, restarted, moved or unresponsive since the preceding When.

    The result is undecided if the host starved the machines of CPU for most of the time that a client waited.
    """
    context.settle()
    asked, outages = context.from_now, list(_outages(context, service))
    observations = [*_changes(context, service), *outages]
    undecided_reason, events = None, context.run.log.events()
    for at_ns, observation, until_ns in observations:
        after_s = max(at_ns - context.moments.when_steps_start_ns, 0) / 1e9
        message = f"{service} was interrupted {after_s:.1f} s after the fault: {observation}"
        waited_s, host_delay = (until_ns - at_ns) / 1e9, host_delay_s(events, Span(at_ns, until_ns))
        is_caused_by_host = host_delay > waited_s / 2
        if not is_caused_by_host:
            raise CheckFailed(message)
        undecided_reason = undecided_reason or (
            f"{message}; but runnable machines waited for a CPU of the host for {host_delay:.1f} s of those "
            f"{waited_s:.1f} s"
        )
    if undecided_reason:
        raise Undecided(undecided_reason)
    asked.expect_reply(service)


def _outages(context: ScenarioContext, service: str) -> Iterator[tuple[int, str, int]]:
    """Yield (start in ns, description, end in ns) for each outage since the preceding When step."""
    for incident in context.judge.incidents(service):
        for outage in incident.outages:
            end_ns = outage.end_ns or context.clock.now_ns()
            if end_ns > context.moments.when_steps_start_ns:
                bound = "at least " if outage.end_ns is None else ""
                yield outage.start_ns, f"it was down for {bound}{outage.seconds:.2f} s", end_ns


def _changes(context: ScenarioContext, service: str) -> Iterator[tuple[int, str, int]]:
    """Like ``_outages``, for each start, stop or move of a resource, and each failed probe on any node."""
    topology, since_ns = context.cluster.topology, context.moments.when_steps_start_ns
    settings = topology.services[service]
    is_unanswered, serving_nodes = failed_reply(service, since_ns), set()
    was_present: dict[tuple[str | None, str], bool] = {}
    for event in context.run.log.events():
        resource, is_change = _affected_resource(settings, event), False
        if resource is not None:
            # A standby that has just booted reports resources as absent that it never had. That is not a change.
            # Nor is a "baseline" event, which only repeats the current state at the start of a log.
            is_change = not is_baseline(event) and (_is_present(event) or was_present.get((event.node, resource), True))
            was_present[event.node, resource] = _is_present(event)
        elif isinstance(event, PoweredOff) and event.t_ns < since_ns:
            was_present |= {key: False for key in was_present if key[0] == event.node}
        if event.t_ns < since_ns:
            continue
        if isinstance(event, Request) and is_unanswered(event):
            yield event.sent_ns, f"a client got no answer ({event.error})", event.t_ns
        elif isinstance(event, Reply) and event.service == service and event.ok:
            serving_nodes.add(event.sender)
            if len(serving_nodes) > 1 and settings.active == "one" and not settings.real_servers:
                yield event.t_ns, f"answers came from {', '.join(sorted(map(str, serving_nodes)))}", event.t_ns
        # count only changes that certainly came after the When step, given their timestamps' error bounds
        elif is_change and event.node in topology.service_nodes and event.t_ns - event.late_ns >= since_ns:
            yield event.t_ns, f"{resource} {'began' if _is_present(event) else 'ended'} on {event.node}", event.t_ns


def _affected_resource(settings: Service, event: Event) -> str | None:
    """Return a description of the service's mount, VIP or application if the event is about it; otherwise None."""
    if isinstance(event, Mount) and any(event.mountpoint == each.mountpoint for each in settings.filesystems):
        return f"the mount of {event.mountpoint}"
    if isinstance(event, Address) and any(event.ip == str(vip.address) for vip in settings.vips):
        return f"the address {event.ip}"
    # A proxy runs on every director, so its restart on a standby interrupts no client.
    ports = () if settings.real_servers else [daemon.port for daemon in settings.daemons]
    if isinstance(event, Listen) and event.port in ports:
        return f"the daemon on port {event.port}"
    return None


def _is_present(event: Event) -> bool:
    return event.mounted if isinstance(event, Mount) else isinstance(event, Address | Listen) and event.present
