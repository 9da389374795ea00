"""How the clients of a topology probe its services, and what they do not see. Every report names it."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, cast

from fenceline.model.declared_daemons import AgentResource
from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.topology import Service, Topology

#: The value of a ``tcp`` probe that Fenceline has generated, and the user has not accepted yet.
UNCONFIRMED = "unconfirmed"
_LIMITS = {"tcp": ", which only connects", "ready": ", which only asks whether it takes logins"}


def unprobed_services(topology: Topology) -> Iterator[str]:
    """Yield the entries of ``not_tested`` for the services whose answers the clients do not see, or only in part."""
    for name, service in topology.services.items():
        if service.port is None or not service.has_address:
            yield f"whether {name} answers: no client can reach it"
            continue
        if service.vip and service.vip.probe_port:
            yield f"what runs behind the address of {name}: clients probe only the address"
        elif service.protocol in DATABASE_PROTOCOLS and not (service.supports_appends or topology.stack.leader_command):
            yield f"whether writes to {name} survive: its data is neither on its disk nor replicated"
        elif service.protocol == "ready" and topology.provision:
            yield f"whether writes to {name} survive: clients need provision.applications.{name}.login"
        elif topology.stack.leader_command and not service.supports_appends:
            yield f"whether {name} takes writes and keeps them: clients need its records or a login"
        elif service.protocol == "tcp" and service.client is None:
            yield f"what {name} answers: clients only connect"


@dataclass(frozen=True, slots=True)
class Endpoint:
    """An address and a port of a service, besides the pair at which its downtime is measured.

    Attributes:
        probe: (protocol, request), or None for the same probe as at that first pair.
        is_required: Whether the user has given its port a probe, so that the port must answer at some address.
    """

    address: str
    port: int
    probe: tuple[str, str | None] | None = None
    is_required: bool = False

    def __str__(self) -> str:
        return f"{self.address} port {self.port}"


def other_endpoints(service: Service) -> list[Endpoint]:
    """Return each further pair of a VIP of ``service`` and a port of its applications."""
    if service.is_probed is False or not service.is_probed_at_vip or service.port is None:
        return []
    addresses = [str(vip.address) for vip in service.vips]
    endpoints = [Endpoint(address, service.port) for address in addresses[1:]]
    for port, probe in _probes_by_port(service).items():
        if port != service.port:
            protocol, request = next(iter(probe.items()), ("tcp", UNCONFIRMED))
            endpoints += [
                Endpoint(address, port, (protocol, request or None), request != UNCONFIRMED) for address in addresses
            ]
    return endpoints


def sent_text(service: Service, port: int) -> str:
    """Return the text that the probe of ``service`` at ``port`` sends before it expects one."""
    return _probes_by_port(service)[port].get("send", "")


def _probes_by_port(service: Service) -> dict[int, Mapping[Any, str]]:
    probes: dict[int, Mapping[Any, str]] = {}
    for application in service.daemons:
        if isinstance(application, AgentResource):
            port = application.client_port or cast(int, application.port)
            probes |= {port: application.probe, **application.other_ports}
        else:
            probes[application.port] = {application.daemon_kind.protocol: ""}
    return probes


def describe_probe(topology: Topology, name: str) -> str:
    """Return how clients probe the service ``name``, such as "http / at 192.168.98.244 port 80", or else ""."""
    service = topology.services[name]
    if service.is_probed is not None:
        text = service.attached_probe or "see attach.yaml" * service.is_probed
        text += _LIMITS.get("ready" if text.startswith(("pgsql:", "mysql:")) else text.partition(":")[0], "")
    elif service.port is None or not service.has_address:
        return ""
    elif service.client is not None:
        return f"a program on {service.client.node}, which uses its storage"
    else:
        where = f"{service.vip.address} port" if service.vip and service.active == "one" else "each node, port"
        where = f"any of {', '.join(service.endpoints)}, port" if service.endpoints else where
        where = f"the balancer {service.balancer.node}, port" if service.balancer else where
        text = _probe_text(service.protocol, service.probe_request, f"{where} {service.port}")
        text += " with TLS" * service.login.tls
        text += ", and writes" * service.supports_appends
    others = (
        _probe_text(*endpoint.probe, str(endpoint)) if endpoint.probe else f"the same at {endpoint}"
        for endpoint in other_endpoints(service)
    )
    return ", and ".join([text, *others])


def _probe_text(protocol: str, request: str | None, where: str) -> str:
    is_web = protocol in ("http", "https")
    names = {"command": "a command", "ready": request, "expect": f"a reply with {request!r}"}
    what = f"{protocol} {request or '/'}" if is_web else names.get(protocol, protocol)
    return f"{what} at {where}{_LIMITS.get(protocol, '')}"


def fallback_ports(service: Service, answered: Container[str]) -> list[int | None]:
    """Return the ports of ``service`` to which clients only connect, although the user has not chosen that.

    An application accepts connections long before it serves them, so its downtime is then a lower bound. A further
    endpoint counts if its name is in ``answered``.
    """
    is_unchosen = isinstance(service.daemon, AgentResource) and service.daemon.probe in ({}, {"tcp": UNCONFIRMED})
    is_only_client = service.is_probed is None and service.client is None and not service.supports_appends
    others = (each for each in other_endpoints(service) if each.probe == ("tcp", UNCONFIRMED))
    return [service.port] * (is_unchosen and is_only_client) + [each.port for each in others if str(each) in answered]
