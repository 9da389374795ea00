"""Generation of the configuration of Patroni and etcd. See patroni.readthedocs.io, "YAML Configuration Settings"."""

from __future__ import annotations

import json
from typing import Any, cast

import yaml

from fenceline.model.topology import Topology
from fenceline.stacks.patroni.membership import ETCD_CLIENT_PORT, NAMESPACE, SCOPE
from fenceline.stacks.patroni.settings import API, API_PORT, CURL, PatroniSettings
from fenceline.stacks.replicating import member_address

ETCD_PEER_PORT = 2380
_TAG_VALUES = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}
WATCHDOG = "/dev/watchdog"
#: Bash code that asks the local Patroni whether it is the primary, without starting another process.
IS_PRIMARY = f"""\
exec 3<>/dev/tcp/127.0.0.1/{API_PORT} || exit 1
printf 'OPTIONS /primary HTTP/1.0\\r\\n\\r\\n' >&3
read -r -t 1.5 _ status _ <&3 && [ "$status" = 200 ]
"""
#: Does for the curl command in its arguments what --fail-with-body does since curl 7.76. Enterprise Linux 8 has 7.61.
_FAIL_WITH_BODY = """\
reply=$("$@" -w ' %{http_code}') || exit
printf %s "${reply% *}"
[ "${reply##* }" -lt 400 ] || exit 22
"""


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
        "LISTEN_CLIENT_URLS": f"http://0.0.0.0:{ETCD_CLIENT_PORT}",
        "ADVERTISE_CLIENT_URLS": f"http://{local_address}:{ETCD_CLIENT_PORT}",
        # The host may be busy. Long timeouts avoid an election whenever a disk is slow.
        "HEARTBEAT_INTERVAL": "250",
        "ELECTION_TIMEOUT": "1250",
        # Otherwise a member that returns from a partition deposes etcd's leader.
        "PRE_VOTE": "true",
    }
    if cast(PatroniSettings, topology.stack).etcd_api == 2:
        settings["ENABLE_V2"] = "true"
    return "".join(f"ETCD_{name}={value}\n" for name, value in settings.items())


def patroni_yml(topology: Topology, node: str) -> str:
    """Return the text of /etc/patroni/config.yml for ``node``."""
    stack, local_address = cast(PatroniSettings, topology.stack), member_address(topology, node)
    (service,) = topology.services.values()
    assert service.local_disk is not None  # the application declares it
    document = {
        "scope": SCOPE,
        "name": node,
        "namespace": NAMESPACE,
        "log": {"level": "INFO", "dir": "/var/log/patroni"},
        "restapi": {"listen": f"0.0.0.0:{API_PORT}", "connect_address": f"{local_address}:{API_PORT}"},
        "etcd3": {
            "hosts": [f"{member_address(topology, member)}:{ETCD_CLIENT_PORT}" for member in topology.cluster_nodes]
        },
        "bootstrap": {"dcs": _dynamic_configuration(stack)},
        "postgresql": {
            "listen": f"0.0.0.0:{service.port}",
            "connect_address": f"{local_address}:{service.port}",
            "data_dir": f"{service.local_disk.mountpoint}/data",
            "bin_dir": "/usr/local/pgsql/bin",
            "pgpass": "/var/lib/postgresql/pgpass",
            # The networks are isolated, so there is no password.
            "pg_hba": ["local all all trust", "host all all all trust", "host replication all all trust"],
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "postgres"}},
            "parameters": {"fenceline.node": node},
        },
        "watchdog": {"mode": stack.watchdog, "device": WATCHDOG, "safety_margin": round(stack.safety_margin)},
    }
    if node in stack.tags:
        # Patroni takes any text for true, also "false".
        document["tags"] = {name: _TAG_VALUES.get(value.lower(), value) for name, value in stack.tags[node].items()}
    return yaml.safe_dump(document, sort_keys=False)


def _dynamic_configuration(stack: PatroniSettings) -> dict[str, Any]:
    parameters = {
        "unix_socket_directories": "/run/postgresql",
        "dynamic_shared_memory_type": "mmap",  # POSIX shared memory does not exist before systemd has mounted it
        "max_connections": 200,
        "shared_buffers": "16MB",
        "wal_keep_size": "64MB",
        "max_wal_size": "128MB",
        "client_connection_check_interval": "1s",
        "log_min_messages": "log",
    }
    return {
        # Patroni counts in whole seconds.
        **{key: round(getattr(stack, key)) for key in ("ttl", "loop_wait", "retry_timeout")},
        "maximum_lag_on_failover": stack.maximum_lag_on_failover,
        "synchronous_mode": "quorum" if stack.quorum_commit else stack.synchronous_mode != "off",
        **({"synchronous_node_count": stack.synchronous_node_count} if stack.synchronous_node_count > 1 else {}),
        "synchronous_mode_strict": stack.synchronous_mode == "strict",
        "failsafe_mode": stack.failsafe_mode,
        "postgresql": {
            "use_pg_rewind": True,
            # Otherwise an old primary never follows again if pg_rewind is impossible. That happens after a power cut
            # soon after a start, which empties the unflushed files that switch wal_log_hints on.
            "remove_data_directory_on_diverged_timelines": True,
            "remove_data_directory_on_rewind_failure": True,
            "use_slots": True,
            "parameters": parameters | stack.parameters,
        },
    }


def api_command(path: str, body: dict[str, Any], method: str = "POST") -> list[str]:
    """Return the command that sends a request to the local member's REST API, and prints the reply.

    Its exit status is curl's, and 22 if the status of the reply is 400 or above.
    """
    request = [*CURL.split(), "-sS", "-m", "50", "-X", method, "-d", json.dumps(body), API + path]
    return ["sh", "-c", _FAIL_WITH_BODY, "sh", *request]
