"""How the clients of a topology probe its services, and what they do not see. Every report names it."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.model.declared_daemons import AgentResource
from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.topology import Service, Topology

#: The value of a ``tcp`` probe that Fenceline has generated, and the user has not accepted yet.
UNCONFIRMED = "unconfirmed"


def unprobed_services(topology: Topology) -> Iterator[str]:
    """Yield the entries of ``not_tested`` for the services whose answers the clients do not see, or only in part."""
    for name, service in topology.services.items():
        if service.port is None or (service.vip is None and service.active == "one"):
            yield f"whether {name} answers: no client can reach it"
            continue
        if service.vip and service.vip.probe_port:
            yield f"what runs behind the address of {name}: clients probe only the address"
        elif service.protocol in DATABASE_PROTOCOLS and service.guarantees is None:
            yield f"whether writes to {name} survive: its data is neither on its disk nor replicated"
        elif service.protocol == "tcp" and service.client is None:
            yield f"what {name} answers: clients only connect"
        if others := ", ".join(str(vip.address) for vip in service.vips[1:]):
            yield f"whether {name} answers on {others}: clients probe only its first address"


def describe_probe(topology: Topology, name: str) -> str:
    """Return how clients probe the service ``name``, such as "http / at 192.168.98.244:80", or "" if they do not."""
    service = topology.services[name]
    if service.is_probed is not None:
        text = service.attached_probe or "see attach.yaml" * service.is_probed
        return text + ", which only connects" * text.startswith("tcp:")
    if service.port is None or (service.vip is None and service.active == "one"):
        return ""
    if service.client is not None:
        return f"a program on {service.client.node}, which uses its storage"
    request = {"http": f"http {service.probe_request or '/'}", "command": "a command"}.get(service.protocol)
    where = f"{service.vip.address} port" if service.vip and service.active == "one" else "each node, port"
    text = f"{request or service.protocol} at {where} {service.port}"
    return text + ", which only connects" * (service.protocol == "tcp") + ", and writes" * service.supports_appends


def has_fallback_probe(service: Service) -> bool:
    """Return whether clients only connect to ``service``, and the user has not chosen that.

    An application accepts connections long before it serves them, so its downtime is then a lower bound.
    """
    is_unchosen = isinstance(service.daemon, AgentResource) and service.daemon.probe in ({}, {"tcp": UNCONFIRMED})
    return is_unchosen and service.is_probed is None and service.client is None and not service.supports_appends
