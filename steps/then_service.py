"""Then: that a service was left alone."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.errors import Undecided
from fenceline.judge.exemptions.host_load import host_delay_s
from fenceline.model.event import Event
from fenceline.model.topology import Service
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.then import failed_reply
from fenceline.steps.words import phrase, then


@then(phrase(r"<service> was not interrupted"))
def not_interrupted(context: ScenarioContext, service: str) -> None:
    """Since the ``When`` before it: neither stopped nor restarted nor moved nor unanswered, and it answers now.

    Where the host kept machines from running for most of the time that a client waited in vain, nothing is decided.
    """
    context.wait_for_fault_effects()
    doubt, events = None, context.run.log.events()
    for stamp, seen, asked in interruptions(context, service):
        said = f"{service} was interrupted {(stamp - context.moments.when_steps_start_ns) / 1e9:.1f} s after the fault: {seen}"
        waited = (stamp - asked) / 1e9
        took = host_delay_s(events, asked, stamp)
        assert took > waited / 2, said
        doubt = doubt or (f"{said}; but for {took:.1f} s of the {waited:.1f} s machines that had something to do "
                          "waited for a CPU of the host")
    if doubt:
        raise Undecided(doubt)
    context.from_now.expect_reply(service)


def interruptions(context: ScenarioContext, service: str) -> Iterator[tuple[int, str, int]]:
    """Whatever happened to ``service`` since the ``When`` before this step that is more than nothing: when, what was
    seen, and since when somebody had waited for it."""
    topology, since = context.cluster.topology, context.moments.when_steps_start_ns
    settings = topology.services[service]
    unanswered, served = failed_reply(service, since), set()
    had: dict[tuple[str | None, str], bool] = {}
    for event in context.run.log.events():
        part, is_news = _part(settings, event), False
        if part is not None:
            # a standby that has booted says what it has not, and did not have
            is_news = not event.data.get("baseline") and (_is_there(event) or had.get((event.node, part), True))
            had[event.node, part] = _is_there(event)
        elif event.kind == "power.off" and event.t_ns < since:
            had |= {held: False for held in had if held[0] == event.node}
        if event.t_ns < since:
            continue
        if unanswered(event):
            yield event.t_ns, f"a client got no answer ({event.data['error']})", event.data["sent_ns"]
        elif event.kind == "reply" and event.data["service"] == service and event.data["ok"]:
            served.add(event.data["from"])
            if len(served) > 1 and settings.active == "one" and not settings.real_servers:
                yield event.t_ns, f"answers came from {', '.join(sorted(map(str, served)))}", event.t_ns
        elif is_news and event.node in topology.service_nodes and event.t_ns - event.late_ns >= since:  # not before?
            yield event.t_ns, f"{part} {'began' if _is_there(event) else 'ended'} on {event.node}", event.t_ns


def _part(settings: Service, event: Event) -> str | None:
    """The part of the service that ``event`` is about, if it is one that has only one node at a time, or its daemon."""
    if event.kind == "mount" and settings.filesystem and event.data["mountpoint"] == settings.filesystem.mountpoint:
        return f"the mount of {settings.filesystem.mountpoint}"
    if event.kind == "address" and settings.vip and event.data["ip"] == str(settings.vip.address):
        return f"the address {settings.vip.address}"
    # a director's proxy runs beside the address on every director: its restart elsewhere interrupts nobody
    if event.kind == "listen" and settings.daemon and not settings.real_servers and (
            event.data["port"] == settings.daemon.port):
        return f"the daemon on port {settings.daemon.port}"
    return None


def _is_there(event: Event) -> bool:
    return bool(event.data["mounted"] if event.kind == "mount" else event.data["present"])
