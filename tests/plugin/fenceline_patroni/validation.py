"""Validation of a topology for Patroni. Each problem starts with the path of its field."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fenceline.model.mistakes import Mistake

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


def problems(topology: Topology) -> list[str]:
    """Return one message for each setting that Patroni cannot implement."""
    stack, messages = topology.stack, []
    if topology.fencing.method != "none":
        messages.append("fencing.method: Patroni fences with its watchdog; set it to none")
    if len(topology.cluster_nodes) < 3:
        messages.append(f"nodes: etcd needs three members to survive a loss, not {len(topology.cluster_nodes)}")
    if len(topology.services) != 1:
        messages.append(
            f"services: a Patroni cluster has one leader and one address, but there are {len(topology.services)} "
            "services"
        )
    for name, service in topology.services.items():
        if [resource.kind for resource in service.group] != ["vip", "resource"]:
            messages.append(f"services.{name}.group: must be a vip and {{kind: resource, daemon: patroni-postgresql}}")
        if service.domain.nodes:
            messages.append(f"services.{name}.domain: Patroni has no preferred nodes")
    if stack.loop_wait + 2 * stack.retry_timeout > stack.ttl:
        minimum_s = stack.loop_wait + 2 * stack.retry_timeout
        messages.append(
            Mistake(
                "lease-too-short",
                f"stack.ttl: {stack.ttl:g} s is less than loop_wait + 2 x "
                f"retry_timeout, {minimum_s:g} s: a leader that retries loses its lease",
            )
        )
    if stack.watchdog == "off":
        messages.append(
            Mistake(
                "no-watchdog",
                "stack.watchdog: off: a hung leader keeps its address after another member takes the lease; set it "
                "to required",
            )
        )
    if stack.safety_margin >= stack.ttl:
        messages.append(f"stack.safety_margin: {stack.safety_margin:g} s leaves nothing of the lease, {stack.ttl:g} s")
    return messages
