"""The ``Stack`` implementation for Redis Sentinel. See redis.io, "High availability with Redis Sentinel"."""

from __future__ import annotations

from typing import cast

from fenceline.core.errors import ClusterError, UnreadableOutput
from fenceline.guest.seed import SeedDisk
from fenceline.model.topology import Topology
from fenceline.stacks.replicating import MemberStatus, ReplicatingStack, member_address
from fenceline.stacks.sentinel.membership import MASTER_NAME, SENTINEL_PORT, is_up, parse_entries
from fenceline.stacks.sentinel.settings import LOGS, SentinelSettings
from fenceline.stacks.status_sections import ADDRESSES_COMMAND, parse_addresses, split_sections

_CLI = f"timeout 3 redis-cli -p {SENTINEL_PORT} SENTINEL"
STATUS_COMMAND = "; ".join(
    [
        "echo",
        *(f"echo -- {what}; {_CLI} {what} {MASTER_NAME} 2>/dev/null" for what in ("master", "replicas", "ckquorum")),
        ADDRESSES_COMMAND,
    ]
)
#: Debian's sandbox for these units needs kernel features that User-Mode Linux lacks, so they are replaced.
_UNIT = """\
[Service]
Type=notify
User=redis
ExecStart=/usr/bin/{program} {conf} --supervised systemd --daemonize no
Restart=always
"""


class SentinelStack(ReplicatingStack):
    """Configures, queries and controls Redis and its Sentinels over SSH."""

    name = "sentinel"
    logs = LOGS

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a member. The first node begins as the master."""
        # Both programs rewrite their files. The name of the server's file tells clients which node they reached.
        files = {"redis-server": f"/etc/redis/{node}.conf", "redis-sentinel": "/etc/redis/sentinel.conf"}
        seed.add(files["redis-server"], redis_conf(self.topology, node))
        seed.add(files["redis-sentinel"], sentinel_conf(self.topology, node))
        for program, conf in files.items():
            seed.add(f"/etc/systemd/system/{program}.service", _UNIT.format(program=program, conf=conf))
        seed.first_boot.append("chown -R redis:redis /etc/redis")
        self._seed_service(node, seed, _is_master(self.topology, node))

    def _status(self, node: str, within: float) -> MemberStatus:
        return parse_status(self.topology, node, self._sessions[node].run(STATUS_COMMAND, within=within).out)

    def _switch_over(self, primary: str, target: str) -> None:
        """Force a failover. Sentinel takes no target, so the other replicas get the priority 0 until it has chosen."""
        (service,) = self.topology.services.values()
        others = [node for node in self.topology.cluster_nodes if node not in (primary, target)]
        servers = [f"timeout 2 redis-cli -h {member_address(self.topology, node)} -p {service.port}" for node in others]
        restore = "".join(
            f"{cli} CONFIG SET replica-priority $({cli} CONFIG GET replica-priority | tail -n 1); " for cli in servers
        )
        exclude = "".join(f"{cli} CONFIG SET replica-priority 0; " for cli in servers)
        # Sentinel reads the priorities every 10 s.
        script = f'trap "{restore}" EXIT; {exclude}sleep 11; echo "reply $({_CLI} failover {MASTER_NAME})"; sleep 3'
        reply = self.command(["sh", "-c", script], primary).partition("reply ")[2].partition("\n")[0]
        if not reply:
            raise ClusterError(f"Sentinel on {primary} does not answer the request to switch over")
        if reply != "OK":
            raise ClusterError(f"Sentinel refuses to switch over to {target}: {reply}")


def redis_conf(topology: Topology, node: str) -> str:
    """Return the first redis.conf of ``node``."""
    stack, first = cast(SentinelSettings, topology.stack), topology.cluster_nodes[0]
    (service,) = topology.services.values()
    assert service.local_disk is not None  # the application declares it
    settings = {
        "port": str(service.port),
        "protected-mode": "no",  # the networks are isolated
        "dir": service.local_disk.mountpoint,
        "logfile": LOGS[1],
        **({} if stack.persistence == "snapshots" else {"save": '""'}),
        **(
            {} if stack.persistence in ("snapshots", "off") else {"appendonly": "yes", "appendfsync": stack.persistence}
        ),
        "repl-diskless-sync-delay": "0",
        "replica-announce-ip": member_address(topology, node),
        **({} if node == first else {"replicaof": f"{member_address(topology, first)} {service.port}"}),
    }
    return "".join(f"{key} {value}\n" for key, value in (settings | stack.redis).items())


def sentinel_conf(topology: Topology, node: str) -> str:
    """Return the first sentinel.conf of ``node``."""
    stack, nodes = cast(SentinelSettings, topology.stack), topology.cluster_nodes
    (service,) = topology.services.values()
    return f"""\
port {SENTINEL_PORT}
protected-mode no
logfile {LOGS[0]}
sentinel announce-ip {member_address(topology, node)}
sentinel monitor {MASTER_NAME} {member_address(topology, nodes[0])} {service.port} {len(nodes) // 2 + 1}
sentinel down-after-milliseconds {MASTER_NAME} {stack.down_after * 1000:.0f}
sentinel failover-timeout {MASTER_NAME} {stack.failover_timeout * 1000:.0f}
"""


def _is_master(topology: Topology, node: str) -> str:
    """Return bash code that succeeds if the local Sentinel has quorum and calls this node's server the master."""
    return f"""\
exec 3<>/dev/tcp/127.0.0.1/{SENTINEL_PORT} || exit 1
printf 'SENTINEL CKQUORUM {MASTER_NAME}\\r\\nSENTINEL GET-MASTER-ADDR-BY-NAME {MASTER_NAME}\\r\\n' >&3
for line in quorum _ _ master; do read -r -t 1 $line <&3 || exit 1; done
[[ $quorum = +OK* && $master = {member_address(topology, node)}? ]]
"""


def parse_status(topology: Topology, node: str, text: str) -> MemberStatus:
    """Parse the output of ``STATUS_COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    _, sections = split_sections(text)
    nodes = {member_address(topology, member): member for member in topology.cluster_nodes}
    try:
        masters, replicas = parse_entries(sections["master"]), parse_entries(sections["replicas"])
        linked = [replica for replica in replicas if replica.get("master-link-status") == "ok"]
        online = frozenset(nodes[server["ip"]] for server in (*masters, *linked) if is_up(server))
        problems = [f"the Sentinel of {node} does not know all replicas"] if len(online) < len(nodes) else []
        problems += [
            f"the Sentinel of {node} is still in a failover" for master in masters if master["flags"] != "master"
        ]
        return MemberStatus(
            running=bool(masters),
            quorate="".join(sections["ckquorum"]).startswith("OK"),
            primary=nodes[masters[0]["ip"]] if masters else None,
            online=online,
            addresses=parse_addresses(sections["addresses"]),
            redundancy_problems=tuple(problems),
            ineligible=frozenset(nodes[replica["ip"]] for replica in replicas if replica.get("slave-priority") == "0"),
        )
    except LookupError as error:
        raise UnreadableOutput(f"{node}: cannot parse Sentinel's status: {error!r}", text[:500]) from error
