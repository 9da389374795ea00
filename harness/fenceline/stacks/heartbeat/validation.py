"""Validation of a topology for Heartbeat. Each problem starts with the path of its field."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING

from fenceline.model.addressing import CLIENT_NAME, ping_address
from fenceline.model.mistakes import Mistake
from fenceline.stacks.heartbeat.settings import HeartbeatSettings, settings_of

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


#: {ha.cf directive that ``extra`` must not set: what sets it instead}
_RESERVED_DIRECTIVES = {
    **{
        directive: directive
        for directive in ("keepalive", "warntime", "deadtime", "initdead", "deadping", "udpport", "ping", "ping_group")
    },
    **{directive: "media" for directive in ("bcast", "mcast", "ucast")},
    "auto_failback": "services.*.domain.failback",
    "node": "nodes",
    "stonith": "fencing",
    "stonith_host": "fencing",
    "respawn": "ipfail",
    "crm": "Fenceline, always to no",
    "logfile": "Fenceline, which reads it",
    "debugfile": "Fenceline, which reads it",
    "logfacility": "Fenceline, always to none",
}


def problems(topology: Topology) -> list[str]:
    """Return one message for each setting that Heartbeat cannot implement."""
    stack = settings_of(topology)
    messages = []
    if len(topology.cluster_nodes) != 2:
        messages.append(
            f"nodes: heartbeat's haresources are for two cluster nodes, there are {len(topology.cluster_nodes)}"
        )
    if stack.runs_own_configuration:  # whatever is wrong with it, the run shows
        return messages
    messages += _timing_problems(stack)
    messages += [
        f"stack.extra.{directive}: is already set by {_RESERVED_DIRECTIVES[directive]}"
        for directive in stack.extra
        if directive in _RESERVED_DIRECTIVES
    ]
    if stack.media == "mcast" and not stack.mcast_group.is_multicast:
        messages.append(f"stack.mcast_group: {stack.mcast_group} is not a multicast address")
    return messages + _ping_problems(topology) + _service_problems(topology) + _fencing_problems(topology)


def _timing_problems(stack: HeartbeatSettings) -> list[str]:
    messages: list[str] = []
    stated = (name for name in ("keepalive", "warntime", "deadtime", "initdead") if getattr(stack, name) is not None)
    for shorter, longer in pairwise(stated):
        if getattr(stack, shorter) >= getattr(stack, longer):
            messages.append(
                Mistake(
                    f"{longer}-below-{shorter}",
                    f"stack.{longer}: {getattr(stack, longer):g} s is not longer "
                    f"than {shorter}, {getattr(stack, shorter):g} s",
                )
            )
    # A topology cannot accept these under ``mistakes``, because Heartbeat does not start with them.
    for setting in ("deadtime", "deadping"):
        seconds = getattr(stack, setting)
        if seconds is not None and seconds <= 2 * stack.keepalive:
            messages.append(
                f"stack.{setting}: {seconds:g} s is not longer than two times keepalive, {stack.keepalive:g} s: "
                "heartbeat refuses to start"
            )
    return messages


def _ping_problems(topology: Topology) -> list[str]:
    stack = settings_of(topology)
    messages = []
    if stack.ipfail and not stack.pinged:
        messages.append("stack.ipfail: needs ping or ping_group")
    messages += [f"stack.ping_group.{name}: has no machine" for name, group in stack.ping_group.items() if not group]
    for name in stack.pinged:
        if name != CLIENT_NAME and name not in topology.nodes:
            messages.append(
                f"stack.ping: there is no node {name!r}; there are {CLIENT_NAME}, {', '.join(topology.nodes)}"
            )
        elif name in topology.cluster_nodes:
            messages.append(f"stack.ping: {name!r} is a member itself")
        elif ping_address(topology, name) is None:
            messages.append(f"stack.ping: {name!r} is in no network that all cluster nodes are in")
    return messages


def _service_problems(topology: Topology) -> list[str]:
    messages = []
    failback = {service.domain.failback for service in topology.services.values()}
    if len(failback) > 1:
        messages.append(
            "services: heartbeat has one auto_failback for all services; give every domain the same failback"
        )
    for name, service in topology.services.items():
        path = f"services.{name}"
        if service.domain.restricted and len(service.domain.nodes) < len(topology.cluster_nodes):
            messages.append(f"{path}.domain.restricted: haresources can't keep a service from a node")
        if not service.domain.ordered:
            messages.append(f"{path}.domain.ordered: in haresources every service has its preferred node")
        for index, resource in enumerate(service.group):
            if resource.kind == "filesystem" and " " in resource.mountpoint:
                messages.append(f"{path}.group.{index}.mountpoint: haresources can't hold a space: choose another path")
            if resource.kind in ("daemon", "resource") and resource.agent.startswith("systemd:"):
                messages.append(
                    f"{path}.group.{index}.agent: heartbeat has no class systemd; it has heartbeat, lsb, ocf"
                )
    return messages


def _fencing_problems(topology: Topology) -> list[str]:
    messages = []
    if topology.fencing.method != "none":
        if topology.fencing.action != "reboot":
            messages.append("fencing.action: heartbeat's own STONITH can only reset a node")
        if topology.fencing.delay:
            messages.append("fencing.delay: heartbeat's own STONITH has no delay")
        if topology.fencing.monitor_interval:
            messages.append("fencing.monitor_interval: heartbeat monitors its fence devices at a fixed interval")
    return messages
