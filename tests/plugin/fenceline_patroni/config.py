"""Generation of the Patroni and etcd configuration for a topology."""

from __future__ import annotations

import json

import yaml

from fenceline.model.addressing import address, device
from fenceline.model.topology import Topology

API_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT = 8008, 2379, 2380
DATA = "/var/lib/patroni/data"
CALLBACK = "/usr/lib/fenceline/patroni-vip"
_CALLBACKS = ("on_start", "on_stop", "on_role_change")
_WATCHDOG = "/dev/fenceline/watchdog"


def member_address(topology: Topology, node: str) -> str:
    """Return the address at which the other members reach ``node``."""
    return str(address(topology, node, topology.networks_with("heartbeat")[0]))


def etcd_environment(topology: Topology, node: str) -> str:
    """Return the text of /etc/default/etcd for ``node``."""
    local_address = member_address(topology, node)
    settings = {
        "NAME": node,
        "DATA_DIR": "/var/lib/etcd/fenceline",
        "INITIAL_CLUSTER_STATE": "new",
        "INITIAL_CLUSTER_TOKEN": topology.name,
        "INITIAL_CLUSTER": ",".join(
            f"{member}=http://{member_address(topology, member)}:{ETCD_PEER_PORT}" for member in topology.cluster_nodes
        ),
        "LISTEN_PEER_URLS": f"http://{local_address}:{ETCD_PEER_PORT}",
        "INITIAL_ADVERTISE_PEER_URLS": f"http://{local_address}:{ETCD_PEER_PORT}",
        "LISTEN_CLIENT_URLS": f"http://{local_address}:{ETCD_CLIENT_PORT},http://127.0.0.1:{ETCD_CLIENT_PORT}",
        "ADVERTISE_CLIENT_URLS": f"http://{local_address}:{ETCD_CLIENT_PORT}",
        # The host may be busy. Long timeouts avoid an election whenever a disk is slow.
        "HEARTBEAT_INTERVAL": "250",
        "ELECTION_TIMEOUT": "2500",
    }
    return "".join(f"ETCD_{name}={value}\n" for name, value in settings.items())


def patroni_yml(topology: Topology, node: str) -> str:
    """Return the text of /etc/patroni/config.yml for ``node``."""
    stack, local_address = topology.stack, member_address(topology, node)
    access = ["local all all trust", "host all all 0.0.0.0/0 trust", "host replication all 0.0.0.0/0 trust"]
    # Patroni counts in whole seconds
    lease = {key: round(getattr(stack, key)) for key in ("ttl", "loop_wait", "retry_timeout")}
    return yaml.safe_dump(
        {
            "scope": topology.name,
            "name": node,
            "namespace": "/fenceline/",
            "log": {"level": "INFO", "dir": "/var/log/patroni"},
            "restapi": {"listen": f"0.0.0.0:{API_PORT}", "connect_address": f"{local_address}:{API_PORT}"},
            "etcd3": {
                "hosts": [f"{member_address(topology, member)}:{ETCD_CLIENT_PORT}" for member in topology.cluster_nodes]
            },
            "bootstrap": {
                "dcs": {
                    **lease,
                    "maximum_lag_on_failover": 1048576,
                    "postgresql": {
                        "use_pg_rewind": True,
                        "use_slots": True,
                        "parameters": {
                            "max_connections": 100,
                            "shared_buffers": "16MB",
                            "wal_level": "replica",
                            "hot_standby": "on",
                            "wal_keep_size": "64MB",
                        },
                    },
                },
                "initdb": [{"encoding": "UTF8"}, {"locale": "C"}, "data-checksums", "no-sync"],
            },
            "postgresql": {
                "listen": "0.0.0.0:5432",
                "connect_address": f"{local_address}:5432",
                "data_dir": DATA,
                "bin_dir": "/usr/lib/postgresql/15/bin",
                "pgpass": "/var/lib/patroni/pgpass",
                "pg_hba": access,
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {
                    "unix_socket_directories": "/run/postgresql",
                    "fenceline.node": node,
                    "dynamic_shared_memory_type": "mmap",
                },
                "callbacks": dict.fromkeys(_CALLBACKS, CALLBACK),
            },
            "watchdog": {"mode": stack.watchdog, "device": _WATCHDOG, "safety_margin": round(stack.safety_margin)},
        },
        sort_keys=False,
    )


def callback(topology: Topology, node: str) -> str:
    """Return the script that Patroni calls with (action, role, scope). It keeps the VIP on the leader only."""
    (service,) = topology.services.values()
    network = topology.networks_with("service")[0]
    interface, subnet = device(topology, node, network), topology.networks[network].subnet
    return f"""\
#!/bin/sh
case "$1-$2" in
on_start-master|on_start-primary|on_role_change-master|on_role_change-primary|on_role_change-promoted)
    ip addr add {service.vip.address}/{subnet.prefixlen} dev {interface} 2>/dev/null
    arping -q -c 3 -w 2 -U -I {interface} {service.vip.address} ;;
*)  ip addr del {service.vip.address}/{subnet.prefixlen} dev {interface} 2>/dev/null ;;
esac
exit 0
"""


def api_command(path: str, body: dict, method: str = "POST") -> list[str]:
    """Return the curl command that sends a request to the local member's REST API."""
    return [
        "curl",
        "-sS",
        "-m",
        "30",
        "--fail-with-body",
        "-X",
        method,
        "-H",
        "Content-Type: application/json",
        "-d",
        json.dumps(body),
        f"http://127.0.0.1:{API_PORT}{path}",
    ]
