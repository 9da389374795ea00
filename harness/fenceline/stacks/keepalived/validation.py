"""Validation of a topology for keepalived. Each problem starts with the path of its field.

A *director* is a node that runs keepalived.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from fenceline.model.mistakes import Mistake
from fenceline.stacks.keepalived.settings import settings_of

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


def problems(topology: Topology) -> list[str]:
    """Return one message for each setting that is invalid, or that keepalived cannot implement."""
    messages = []
    if topology.fencing.method != "none":
        messages.append("fencing.method: keepalived has no fencing; set it to none")
    if not topology.networks_with(settings_of(topology).adverts_on):
        messages.append(f"stack.adverts_on: no network has the role {settings_of(topology).adverts_on}")
    messages += [*_tracking_problems(topology), *_extra_problems(topology), *_priority_problems(topology)]
    if settings_of(topology).router_id_first + len(topology.services) - 1 > 255:
        messages.append("stack.router_id_first: the ids of all services must be below 256")
    for name, service in topology.services.items():
        if service.vip is None:
            messages.append(f"services.{name}.group: keepalived needs a vip")
        messages += [
            f"services.{name}.group.{index}: keepalived moves only addresses, not a {resource.kind}"
            for index, resource in enumerate(service.group)
            if resource.kind == "filesystem"
        ]
        messages += [
            f"services.{name}.group.{index}.agent: with keepalived, an application is a systemd unit"
            for index, resource in enumerate(service.group)
            if resource.kind == "resource" and not resource.agent.startswith("systemd:")
        ]
        is_generated = not (topology.stack.runs_own_configuration or topology.attached)
        daemon = service.daemon
        if is_generated and daemon and daemon.kind == "daemon" and daemon.name not in topology.stack.serving_daemons:
            messages.append(
                f"services.{name}: the keepalived stack starts no {daemon.name}; "
                "use haproxy, and put the application on its real servers"
            )
        if service.domain.restricted and len(service.domain.nodes) < len(topology.cluster_nodes):
            messages.append(
                f"services.{name}.domain.restricted: is not supported, because every keepalived node can hold every "
                "service"
            )
    return messages


#: ``stack.extra`` adds raw keywords to keepalived.conf. {block: {keyword that it must not set: what sets it instead}}
_RESERVED_KEYWORDS = {
    "global_defs": {
        "router_id": "the director's name",
        "vrrp_version": "3, always",
        "vrrp_notify_fifo": "Fenceline, which reads it",
        "vrrp_notify_fifo_script": "Fenceline, which reads it",
    },
    "vrrp_instance": {
        "state": "states",
        "priority": "priorities",
        "nopreempt": "services.*.domain.failback",
        "preempt_delay": "preempt_delay",
        "advert_int": "advert_interval",
        "interface": "adverts_on",
        "virtual_router_id": "router_id_first",
        "unicast_peer": "transport",
        "unicast_src_ip": "transport",
        "virtual_ipaddress": "the group's vip",
        "track_script": "track_scripts",
    },
    "virtual_server": {
        "delay_loop": "interval",
        "lb_algo": "algorithm",
        "lb_kind": "forwarding",
        "protocol": "TCP, always",
        "real_server": "real_servers",
    },
    "real_server": {"HTTP_GET": "check", "TCP_CHECK": "check"},
}


def _extra_problems(topology: Topology) -> Iterable[str]:
    extra = settings_of(topology).extra
    for name in extra.services:
        if name not in topology.services:
            yield (
                f"stack.extra.services.{name}: there is no service {name!r}; there are {', '.join(topology.services)}"
            )
    blocks = [(block, block, getattr(extra, block)) for block in _RESERVED_KEYWORDS]
    blocks += [(f"services.{name}", "vrrp_instance", keywords) for name, keywords in extra.services.items()]
    yield from (
        f"stack.extra.{path}.{keyword}: is already set by {_RESERVED_KEYWORDS[block][keyword]}"
        for path, block, keywords in blocks
        for keyword in keywords
        if keyword in _RESERVED_KEYWORDS[block]
    )


def _priority_problems(topology: Topology) -> Iterable[str]:
    stack, nodes = settings_of(topology), topology.cluster_nodes
    for field in ("priorities", "states"):
        yield from (
            f"stack.{field}.{name}: there is no cluster node {name!r}; there are {', '.join(nodes)}"
            for name in getattr(stack, field)
            if name not in nodes
        )
    yield from (
        f"stack.priorities.{name}: {value}: VRRP priorities range from 1 to 254"
        for name, value in stack.priorities.items()
        if not 1 <= value <= 254
    )
    if stack.priorities and set(stack.priorities) != set(nodes):
        yield "stack.priorities: give a priority for every director, or for none to derive them from the domains"
    by_value: dict[int, list[str]] = {}
    for name, value in stack.priorities.items():
        by_value.setdefault(value, []).append(name)
    yield from (
        Mistake(
            "equal-priorities",
            f"stack.priorities: {' and '.join(names)} both have {value}, so their addresses decide which is master",
        )
        for value, names in by_value.items()
        if len(names) > 1
    )
    masters = [name for name, state in stack.states.items() if state == "MASTER"]
    if len(masters) > 1:
        yield Mistake(
            "two-masters",
            f"stack.states: {' and '.join(masters)} both start as MASTER and have the VIP until one hears the other; "
            "use MASTER at most once",
        )
    if masters and not all(service.domain.failback for service in topology.services.values()):
        yield Mistake(
            "master-without-preemption",
            f"stack.states.{masters[0]}: is MASTER, but the domain has no failback: keepalived then ignores "
            "nopreempt; use BACKUP for all",
        )


def _tracking_problems(topology: Topology) -> list[str]:
    stack = settings_of(topology)
    messages = [
        f"stack.track_scripts.{name}.services: there is no service {service!r}"
        for name, script in stack.track_scripts.items()
        for service in script.services
        if service not in topology.services
    ]
    grouped: dict[str, str] = {}
    for name, members in stack.sync_groups.items():
        path = f"stack.sync_groups.{name}"
        if len(members) < 2:
            messages.append(f"{path}: needs at least two services")
        for service in members:
            if service not in topology.services:
                messages.append(f"{path}: there is no service {service!r}; there are {', '.join(topology.services)}")
            if service in grouped:
                messages.append(f"{path}: {service} is already in {grouped[service]}")
            grouped[service] = name
        domains = {topology.services[service].domain for service in members if service in topology.services}
        if len(domains) > 1:
            messages.append(f"{path}: services that move together must have the same domain")
    return messages
