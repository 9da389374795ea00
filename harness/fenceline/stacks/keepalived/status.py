"""The command that queries a director (a node that runs keepalived), and the parser of its output."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from dataclasses import dataclass

from fenceline.core.errors import UnreadableOutput
from fenceline.model.addressing import address
from fenceline.model.topology import Topology
from fenceline.stacks.keepalived.config import LOGS, RUN_DIRECTORY
from fenceline.stacks.keepalived.settings import settings_of
from fenceline.stacks.state import ClusterState, MemberState, ResourceState
from fenceline.stacks.status_sections import (
    ADDRESSES_COMMAND,
    SOCKETS_COMMAND,
    listening_ports,
    parse_addresses,
    split_sections,
)


def command(states: str) -> str:
    """Return the command that queries a director. ``states`` prints lines "vrrp INSTANCE STATE"; the last counts.

    It prints "running" or "stopped", those lines, and then the sections with addresses, IPVS and sockets.
    """
    return (
        f"pgrep -x keepalived >/dev/null && echo running || echo stopped; {states}; "
        f"{ADDRESSES_COMMAND}; echo -- ipvs; cat /proc/net/ip_vs 2>/dev/null; {SOCKETS_COMMAND}"
    )


#: For a generated director. It also prints "untracked" if keepalived gets no process events.
COMMAND = command(
    f"grep -q 'does not support proc events' {LOGS[0]} && echo untracked; "
    f"cd {RUN_DIRECTORY} && for f in vrrp-*; do [ -e $f ] && echo vrrp ${{f#vrrp-}} $(cat $f); done"
)


@dataclass(frozen=True, slots=True)
class DirectorStatus:
    """The status that one director reports.

    Attributes:
        vrrp: {instance: its VRRP state}.
        real_servers: {virtual server: the real servers that get connections}, as ``parse_ipvs`` names them.
        has_process_events: Whether the kernel sends process events to keepalived.
    """

    node: str
    running: bool
    vrrp: Mapping[str, str]
    addresses: frozenset[str]
    real_servers: Mapping[str, frozenset[str]]
    ports: frozenset[int]
    has_process_events: bool = True


def parse(node: str, text: str) -> DirectorStatus:
    """Parse the output of ``COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    head, sections = split_sections(text)
    if not head or head[0] not in (["running"], ["stopped"]) or set(sections) != {"addresses", "ipvs", "sockets"}:
        raise UnreadableOutput(f"{node}: no status of keepalived", text[:500])
    try:
        real_servers = parse_ipvs("\n".join(sections["ipvs"]))
    except ValueError as error:
        raise UnreadableOutput(f"{node}: cannot parse /proc/net/ip_vs: {error}", text[:500]) from error
    return DirectorStatus(
        node,
        head[0] == ["running"],
        {line[1]: line[2] for line in head[1:] if len(line) == 3},
        parse_addresses(sections["addresses"]),
        real_servers,
        listening_ports(sections["sockets"]),
        ["untracked"] not in head,
    )


def parse_ipvs(text: str) -> dict[str, frozenset[str]]:
    """Parse /proc/net/ip_vs into {virtual server: its real servers with a weight above 0}.

    A server is ``ADDRESS:PORT``, without brackets for IPv6. Virtual servers of other protocols than TCP are named like
    ``UDP ADDRESS:PORT``, and those of a firewall mark like ``FWM 7``.

    Raises:
        ValueError: If an address, port or mark is malformed.
    """
    pools: dict[str, set[str]] = {}
    current: set[str] | None = None
    for fields in map(str.split, text.splitlines()):
        if len(fields) < 3 or fields[0] in ("IP", "Prot"):  # the version and the column headings
            continue
        if fields[0] != "->":
            current = pools.setdefault(_virtual_server(fields[0], fields[1]), set())
        elif current is not None and fields[3:4] != ["0"]:  # -> ADDRESS:PORT FORWARDING WEIGHT ...
            current.add(_endpoint(fields[1]))
    return {server: frozenset(real) for server, real in pools.items()}


def _virtual_server(protocol: str, text: str) -> str:
    if protocol == "FWM":
        return f"FWM {int(text, 16)}"
    return _endpoint(text) if protocol == "TCP" else f"{protocol} {_endpoint(text)}"


def _endpoint(text: str) -> str:
    """Convert ``C0A83CC8:0050`` to ``192.168.60.200:80``, and ``[fd00:0000:...:0001]:0050`` to ``fd00::1:80``."""
    host, _, port = text.rpartition(":")
    return f"{ipaddress.ip_address(host.strip('[]') if ':' in host else bytes.fromhex(host))}:{int(port, 16)}"


def cluster_state(topology: Topology, statuses: Mapping[str, DirectorStatus], seen_by: str) -> ClusterState:
    """Combine the directors' ``statuses`` into a cluster state. A director is online if keepalived runs on it."""
    members = tuple(MemberState(name, name in statuses and statuses[name].running) for name in topology.cluster_nodes)
    resources, failures = [], []
    network = topology.networks_with("service")[0]
    if settings_of(topology).check == "process":
        failures += [
            f"the kernel of {node} sends no process events to keepalived: set check: script"
            for node, status in statuses.items()
            if not status.has_process_events
        ]
    for name, service in topology.services.items():
        vip = str(service.required_vip.address)
        masters = tuple(
            node for node, status in statuses.items() if status.running and status.vrrp.get(name) == "MASTER"
        )
        holders = tuple(node for node, status in statuses.items() if vip in status.addresses)
        failures += [
            f"{name} is in the state {status.vrrp.get(name, 'unknown')} on {node}"
            for node, status in statuses.items()
            if status.vrrp.get(name) not in ("MASTER", "BACKUP")
        ]
        # {kind of resource: (the name shown as its agent, the nodes on which it is active)}
        locations = {"vrrp": ("VRRP", masters), "vip": ("address", holders)}
        if service.virtual_server:
            port = service.virtual_server.port
            endpoints = {f"{address(topology, real, network)}:{port}": real for real in service.real_servers}
            locations["virtual-server"] = (
                "IPVS",
                tuple(node for node in holders if statuses[node].real_servers.get(f"{vip}:{port}")),
            )
            failures += [
                f"{node} does not have {real} in the pool of {name}"
                for node, status in statuses.items()
                for endpoint, real in endpoints.items()
                if endpoint not in status.real_servers.get(f"{vip}:{port}", ())
            ]
        if service.daemon:
            # The proxy runs on every director. The instance on the VIP's holder is the service.
            locations["daemon"] = (
                service.daemon.name,
                tuple(node for node in holders if service.daemon.port in statuses[node].ports),
            )
        resources += [
            ResourceState(
                name=f"{name}-{kind}",
                agent=agent,
                role="Started" if nodes else "Stopped",
                nodes=nodes,
                active=bool(nodes),
                failed=False,
                managed=True,
                group=name,
            )
            for kind, (agent, nodes) in locations.items()
        ]
    return ClusterState(seen_by, statuses[seen_by].running, None, members, tuple(resources), tuple(failures))
