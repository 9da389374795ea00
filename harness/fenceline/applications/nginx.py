"""nginx as a service's application, on any stack."""

from __future__ import annotations

from typing import cast

from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import harness_address, router_address
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.topology import Daemon, Service, Topology
from fenceline.model.topology_view import TopologyView

NGINX_CONF = "/etc/nginx/fenceline-{service}.conf"


def config_path(service: str, daemon: Daemon) -> str:
    """Return the path of the nginx.conf of ``service``. An init script or unit always reads Debian's default path."""
    return NGINX_CONF.format(service=service) if daemon.agent.startswith("ocf:") else "/etc/nginx/nginx.conf"


class Nginx(DaemonKind):
    """The ``DaemonKind`` for nginx. It also runs on the real servers behind a director (a load balancer)."""

    name = "nginx"
    is_default = True
    supports_ipv6 = True
    agent = "ocf:heartbeat:nginx"

    def seed(self, seed: SeedDisk, name: str, service: Service) -> None:
        daemon = service.builtin_daemon
        root = daemon.document_root or service.required_filesystem.mountpoint
        # With an OCF agent, each service gets its own process.
        pid = f"/run/nginx-{name}.pid" if daemon.agent.startswith("ocf:") else "/run/nginx.pid"
        has_ipv6 = any(vip.address.version == 6 for vip in service.vips)
        seed.add(config_path(name, daemon), nginx_conf(daemon.port, root, pid, has_ipv6))
        if service.filesystem is None:
            # Without a shared file system, every node gets the same page.
            seed.add(f"{root}/index.html", f"{name}\n")
        seed.setup.append("mkdir -p /var/lib/nginx /var/log/nginx")

    def seed_helper(self, topology: TopologyView, node: str, seed: SeedDisk) -> None:
        if topology.nodes[node].role == "real-server":
            seed_real_server(cast(Topology, topology), node, seed)

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        daemon = service.builtin_daemon
        # The agent's defaults are for a status page, which this configuration lacks.
        page = {"status10url": f"http://127.0.0.1:{daemon.port}/", "status10regex": "."} if daemon.deep_monitor else {}
        return {"configfile": NGINX_CONF.format(service=name)} | page


DAEMON_KINDS.register(Nginx.name, Nginx())


def seed_real_server(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Make ``node`` serve the services that list it as a real server."""
    roots: dict[int, str] = {}
    for name, service in topology.services.items():
        if node not in service.real_servers:
            continue
        # Listen on the port of the virtual server. Services that share a port share a page.
        port = service.port if service.virtual_server else 80
        assert port is not None
        roots.setdefault(port, f"/srv/{name}")
        if service.virtual_server and service.vip:
            seed.setup += _return_path_commands(topology, service)
    if not topology.stack.runs_own_configuration:  # that brings its servers
        for port, root in roots.items():
            conf = f"/etc/nginx/fenceline-{port}.conf"
            seed.add(f"{root}/index.html", f"{topology.name}: {node}\n")
            seed.add(conf, nginx_conf(port, root, f"/run/nginx-{port}.pid"))
            # Start one nginx per port. A second one would fail, and systemd would then stop the first.
            seed.late.append(f"/usr/sbin/nginx -c {conf}")
    seed.setup.append("mkdir -p /var/lib/nginx /var/log/nginx")


def _return_path_commands(topology: Topology, service: Service) -> list[str]:
    """Return the commands that let a real server's replies reach the client, for the director's forwarding method."""
    assert service.virtual_server is not None
    vip, forwarding = service.required_vip.address, service.virtual_server.forwarding
    if forwarding == "nat":
        # The clients are in the same network, but replies must pass through the director, which rewrites the source.
        network = topology.networks_with("service")[0]
        return [
            f"ip route add {client}/32 via {vip}"
            for client in (harness_address(topology, network), router_address(topology, network))
        ]
    # Replies have the VIP as their source, but the real server must not answer ARP requests for it.
    lines = [
        "for c in all lo; do echo 1 > /proc/sys/net/ipv4/conf/$c/arp_ignore; "
        "echo 2 > /proc/sys/net/ipv4/conf/$c/arp_announce; done"
    ]
    if forwarding == "tun":
        return [
            *lines,
            "modprobe ipip",
            "ip link set tunl0 up",
            f"ip addr add {vip}/32 dev tunl0",
            "for c in all tunl0; do echo 0 > /proc/sys/net/ipv4/conf/$c/rp_filter; done",
        ]
    return [*lines, f"ip addr add {vip}/32 dev lo"]


def nginx_conf(port: int, root: str, pid: str = "/run/nginx.pid", has_ipv6: bool = False) -> str:
    """Return a complete nginx.conf that serves ``root`` and names the answering node in a header."""
    listen = f"[::]:{port} ipv6only=off" if has_ipv6 else port
    return f"""\
user www-data;
worker_processes 1;
pid {pid};
error_log /var/log/nginx/error.log;
events {{ worker_connections 512; }}
http {{
    access_log off;
    default_type text/plain;
    # which node answered: the client observer reads it
    add_header X-Node $hostname;
    server {{
        listen {listen};
        root {root};
    }}
}}
"""
