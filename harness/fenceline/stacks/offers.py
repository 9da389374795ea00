"""What a topology's stack can do and what can be done to it.

Known from the topology alone, so that a scenario that asks for more is refused when it is collected, not when a
cluster stands.

Words: ``DC`` (its members agree on one of them that decides for all), ``move``, ``standby``, ``quorum``, ``restart`` (a
service that dies is restarted in place), ``configuration`` (one that the nodes share), ``maintenance`` (the cluster can
be told to leave everything alone), ``service switch`` (it can be told to stop a service), ``fencing``, ``fencing
switch`` (it can be told not to fence), ``fencing by hand``, ``BMC`` (a fencing device of its own for each node),
``PDU``, ``watchdog`` (one that SBD feeds on each node), ``nfs`` and ``iscsi`` (what its storage is), ``quorum device``,
``client`` (a machine is a service's client), ``upgrade`` (it says what a node is upgraded to), ``failover SERVICE`` (it
runs on one node, and there is another), ``process SERVICE`` (it is a daemon on a node), ``agent SERVICE`` (an agent of
its own starts and stops that), ``mount SERVICE`` (it has a file system), ``component NAME`` for each part of the
cluster software that may be stopped alone, ``daemon NAME`` for each daemon that may be killed, ``packets KIND`` for
each kind of packets that there are, ``DRBD`` and ``DRBD resource NAME`` for each of storage.drbd, and ``DRBD fencing``
where one of them calls the cluster when it loses its peer.
"""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.fencing import IPMI, SBD
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Service, Topology


def daemons(topology: Topology) -> dict[str, str]:
    """The daemons of the stack that run on every member."""
    return topology.stack.daemons(topology) | ({"sbd": "sbd"} if SBD in topology.fencing.devices else {})


def runs_on(topology: Topology, daemon: str) -> tuple[str, ...]:
    """The nodes on which ``daemon``, one of ``daemons``, runs."""
    return topology.nodes_with("remote") if daemon in topology.stack.remote_daemons else topology.cluster_nodes


def agent_file(service: Service) -> str | None:
    """The file of the agent that starts and stops ``service``'s daemon; None where there is none, or it is a unit."""
    if service.daemon is None:
        return None
    kind, *words = service.daemon.agent.split(":")
    return {"ocf": "/usr/lib/ocf/resource.d/" + "/".join(words), "lsb": f"/etc/init.d/{words[-1]}"}.get(kind)


def components(topology: Topology) -> tuple[str, ...]:
    """The units of the cluster software that may be stopped alone; none where all is one."""
    found = topology.stack.base_units
    return found if len(found) > 1 else ()


def packets(topology: Topology) -> frozenset[str]:
    """The kinds of packets (``fenceline.faults.traffic``) that machines of ``topology`` send each other."""
    found = {"arp", "http", topology.stack.packets}
    if IPMI in topology.fencing.devices:
        found.add("ipmi")
    found |= {kind.packets for kind in storage_kinds_in(topology) if kind.packets}
    return frozenset(found)


def offers(topology: Topology) -> frozenset[str]:
    """What the stack of ``topology`` offers."""
    found = set(topology.stack.abilities)
    if any(kind.restarts(service.daemon.agent) for service in topology.services.values() if service.daemon
           for kind in DAEMON_KINDS.values()):
        found.add("restart")
    if topology.stack.has_leader:
        found.add("DC")
    if topology.fencing.method != "none":
        found.add("fencing")
    if IPMI in topology.fencing.devices:
        found.add("BMC")
    if topology.fencing.pdus:
        found.add("PDU")
    if SBD in topology.fencing.devices:
        found.add("watchdog")
    for kind in storage_kinds_in(topology):
        found |= set(kind.offers(topology))
    if topology.stack.quorum.policy == "qdevice":
        found.add("quorum device")
    if topology.upgrade is not None:
        found.add("upgrade")
    if any(service.client for service in topology.services.values()):
        found.add("client")
    for name, service in topology.services.items():
        if service.active == "one" and len(topology.preferred_nodes(name)) > 1:
            found.add(f"failover {name}")
        if service.daemon is not None and not is_virtual_machine(service):
            found.add(f"process {name}")
            if not service.daemon.kill_command:  # threads of the kernel
                found.add(f"process {name} that a signal stops")
        if agent_file(service) and not topology.stack.runs_everywhere:
            found.add(f"agent {name}")
        if service.filesystem is not None:
            found.add(f"mount {name}")
    return frozenset(found | {f"daemon {name}" for name in daemons(topology)}
                     | {f"component {name}" for name in components(topology)}
                     | {f"packets {kind}" for kind in packets(topology)})


def lacking(topology: Topology, needed: Iterable[str]) -> str | None:
    """Why ``needed`` can't be had of ``topology``, naming the stack; None if it can."""
    there = offers(topology)
    missing = sorted(set(needed) - there)
    if not missing:
        return None
    return (f"the {topology.stack.kind} stack of the topology {topology.name!r} offers no {', no '.join(missing)}; "
            f"it offers {', '.join(sorted(there))}")
