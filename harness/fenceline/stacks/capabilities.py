"""The capabilities of a topology: what its stack (the cluster software) can do and which faults apply to it.

Capabilities follow from the topology alone, so a scenario that needs more is rejected at collection, before any machine
starts.

- ``DC``: the members elect one node that decides for all.
- ``leader``: a command tells which member leads the service.
- ``move``, ``ban``, ``standby``, ``node maintenance``: an administrator has these commands.
- ``quorum``, ``fencing``, ``quorum device``, ``PDU``: the cluster has these.
- ``stop without quorum``: a node without quorum must stop its services, so its policy is not ignore or freeze.
- ``fencing by hand``: an administrator can confirm that a node is off.
- ``fail counts``: the cluster counts the failures of each resource.
- ``restart``: a service that dies is restarted on the same node.
- ``configuration``: the nodes share one configuration.
- ``maintenance``: the cluster can stop managing all resources.
- ``service switch``: the cluster can keep a service stopped.
- ``BMC``: each node has its own fence device.
- ``watchdog``: SBD feeds a watchdog on each node.
- ``nfs``, ``iscsi``: the kind of storage.
- ``client``: a machine acts as the client of a service.
- ``upgrade``: the topology says what a node is upgraded to.
- ``sites``: the machines stand in sites.
- ``IPv6``: the service network has an IPv6 subnet.
- ``bond NETWORK``: the members connect to the network through a bond.
- ``corosync.conf``: Fenceline generates that file, and can change it.
- ``failover SERVICE``: the service runs on one node and has another to go to.
- ``process SERVICE``: the service has an application process on a node.
- ``process SERVICE that a signal stops``: that process is not made of kernel threads.
- ``agent SERVICE``: an agent script starts and stops that process.
- ``mount SERVICE``: the service has a file system.
- ``address SERVICE``: the cluster adds the service's VIP to an interface of a node.
- ``records SERVICE``: a client writes records to the service, and reads them back.
- ``connections SERVICE``: clients keep connections to the service.
- ``guarantees``: concurrent clients read and write a database.
- ``replicas``, ``replicas SERVICE``: that database has a copy on every member.
- ``local disk``: each member has its own disk for a service's data.
- ``component NAME``: a systemd unit of the stack that can be stopped on its own.
- ``daemon NAME``: a daemon of the stack that can be killed.
- ``packets KIND``: a kind of traffic between the machines.
- ``DRBD``, ``DRBD resource NAME``: the resources in storage.drbd.
- ``DRBD fencing``: a DRBD resource calls the cluster when it loses its peer.
"""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.fencing import IPMI, SBD
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Service, Topology
from fenceline.model.virtual_machines import is_virtual_machine

#: What a step needs to expect a fencing: software or a watchdog that could. If that is switched off, the step fails.
FENCER = "fencing software"


def stack_daemons(topology: Topology) -> dict[str, str]:
    """Return {daemon: process name} for the daemons of the stack, including sbd."""
    return topology.stack.daemons(topology) | ({"sbd": "sbd"} if SBD in topology.fencing.devices else {})


def nodes_running(topology: Topology, daemon: str) -> tuple[str, ...]:
    """Return the nodes on which a daemon of the stack runs."""
    return topology.nodes_with("remote") if daemon in topology.stack.remote_daemons else topology.cluster_nodes


def agent_file(service: Service) -> str | None:
    """Return the path of the agent that runs the application of ``service``, or None for no agent or a systemd unit."""
    if service.daemon is None:
        return None
    agent_class, *names = service.daemon.agent.split(":")
    return {"ocf": "/usr/lib/ocf/resource.d/" + "/".join(names), "lsb": f"/etc/init.d/{names[-1]}"}.get(agent_class)


def components(topology: Topology) -> tuple[str, ...]:
    """Return the units of the stack that can be stopped on their own. A stack with a single unit has none."""
    units = topology.stack.base_units
    return units if len(units) > 1 and topology.stack.is_known else ()


def packet_kinds(topology: Topology) -> frozenset[str]:
    """Return the kinds of packets that the machines of ``topology`` exchange (see the packet faults)."""
    kinds = {"all", "arp", "http", topology.stack.packets} - {""}
    if any(network.subnet6 for network in topology.networks.values()):
        kinds -= {"http", "vrrp"}  # the filters for these match only IPv4
    if IPMI in topology.fencing.devices:
        kinds.add("ipmi")
    kinds |= {kind.packets for kind in storage_kinds_in(topology) if kind.packets}
    return frozenset(kinds)


def capabilities_of(topology: Topology) -> frozenset[str]:
    """Return the capabilities of ``topology``."""
    names = set(topology.stack.abilities)
    if any(
        kind.restarts(service.daemon.agent)
        for service in topology.services.values()
        if service.daemon
        for kind in DAEMON_KINDS.values()
    ):
        names.add("restart")
    if "quorum" in names and topology.stack.quorum.without_quorum not in ("ignore", "freeze"):
        names.add("stop without quorum")
    names |= {"DC"} if topology.stack.has_leader else set()
    names |= {"leader"} if topology.stack.leader_command else set()
    if topology.fencing.method != "none":
        names.add("fencing")
    if names & {"fencing", "fencing by hand"} or getattr(topology.stack, "watchdog", "off") != "off":
        names.add(FENCER)
    if IPMI in topology.fencing.devices:
        names.add("BMC")
    if topology.fencing.pdus:
        names.add("PDU")
    if SBD in topology.fencing.devices:
        names.add("watchdog")
    for kind in storage_kinds_in(topology):
        names |= set(kind.offers(topology))
    if topology.stack.quorum.policy == "qdevice":
        names.add("quorum device")
    if any(network.subnet6 for network in topology.networks.values()):
        names.add("IPv6")
    names |= {f"bond {name}" for name, network in topology.networks.items() if network.bond}
    if topology.stack.on_corosync and not topology.stack.runs_own_configuration:
        names.add("corosync.conf")
    names |= {"sites"} if topology.sites else set()
    if topology.upgrade is not None:
        names.add("upgrade")
    if any(service.nfs_client for service in topology.services.values()):
        names.add("client")
    for name, service in topology.services.items():
        names |= _service_capabilities(topology, name, service)
    return frozenset(
        names
        | {f"daemon {name}" for name in stack_daemons(topology)}
        | {f"component {name}" for name in components(topology)}
        | {f"packets {kind}" for kind in packet_kinds(topology)}
    )


def _service_capabilities(topology: Topology, name: str, service: Service) -> set[str]:
    names = set()
    if service.active == "one" and len(topology.preferred_nodes(name)) > 1:
        names.add(f"failover {name}")
    if service.daemon is not None and not is_virtual_machine(service):
        names.add(f"process {name}")
        if not service.daemon.kill_command:  # an application with a kill command consists of kernel threads
            names.add(f"process {name} that a signal stops")
    if agent_file(service) and not topology.stack.runs_everywhere:
        names.add(f"agent {name}")
    if service.filesystem is not None:
        names.add(f"mount {name}")
    if service.local_disk is not None:
        names.add("local disk")
    if service.vip is not None and not is_virtual_machine(service):
        names.add(f"address {name}")
    if service.supports_appends:
        names.add(f"records {name}")
    if service.keeps_connections:
        names.add(f"connections {name}")
    if service.guarantees is not None:
        names.add("guarantees")
        if topology.is_replicated(name):
            names |= {"replicas", f"replicas {name}"}
    return names


def missing_capabilities_reason(topology: Topology, needed: Iterable[str]) -> str | None:
    """Return a message that lists the ``needed`` capabilities that ``topology`` lacks, or None if it has them all."""
    available = capabilities_of(topology)
    missing = sorted(set(needed) - available)
    if not missing:
        return None
    reason = f"the {topology.stack.kind} stack of the topology {topology.name!r} offers no {', no '.join(missing)}"
    kinds = tuple(name.rpartition(" ")[0] + " " for name in missing if " " in name)
    alternatives = sorted(name for name in available if name.startswith(kinds))
    return f"{reason}; it offers {', '.join(alternatives)}" if alternatives else reason
