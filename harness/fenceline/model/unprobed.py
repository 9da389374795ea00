"""What the clients of a topology do not see of its services. Every verdict on a user's cluster names it."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.topology import Topology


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
