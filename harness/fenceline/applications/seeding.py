"""The files and resource agent parameters of a service's application, whichever kind it is.

The files go into the seed, the data with which a machine is set up.
"""

from __future__ import annotations

from fenceline.applications import container, declared, nfs_server
from fenceline.applications.virtual_machine import machine
from fenceline.guest.seed import SeedDisk
from fenceline.model.declared_daemons import AgentResource
from fenceline.model.topology import Daemon, Service, Topology
from fenceline.model.virtual_machines import is_virtual_machine

#: The agent of an ``export`` resource, which exports a directory over NFS.
EXPORT_AGENT = nfs_server.AGENT


def seed_daemon(seed: SeedDisk, topology: Topology, name: str) -> None:
    """Add to ``seed`` what the application of the service ``name`` needs, if it has one."""
    service = topology.services[name]
    if isinstance(service.daemon, Daemon):
        service.daemon.daemon_kind.seed(seed, name, service)
    container.seed_container(seed, service)
    machine.seed_machine(seed, name, service)
    declared.seed_declared(seed, topology, name)


def agent_parameters(topology: Topology, name: str) -> dict[str, str]:
    """Return the parameters of the OCF agent that runs the application of the service ``name``."""
    service = topology.services[name]
    if isinstance(service.daemon, AgentResource):
        return declared.parameters(topology, name, service.daemon)
    if is_virtual_machine(service):
        return machine.parameters(name)
    if container.is_container(service):
        return container.parameters(service)
    return service.builtin_daemon.daemon_kind.parameters(name, service)


def export_parameters(topology: Topology, service: Service) -> dict[str, str]:
    """Return the parameters of the agent of the ``export`` resource of ``service``."""
    return nfs_server.export_parameters(topology, service)
