"""The ``Stack`` implementation for keepalived: directors with VRRP and IPVS or HAProxy, in front of real servers."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import Session
from fenceline.model.topology import Topology
from fenceline.stacks.base import SessionStack
from fenceline.stacks.keepalived import config, status
from fenceline.stacks.state import ClusterState

_PROXY_FILE = "/etc/haproxy/fenceline-{service}.cfg"
_AGE_COMMAND = "ps -o etimes= -p $(pgrep -ox keepalived)"  # prints whole seconds


def _proxy_command(service: str) -> str:
    """Return the command that starts the HAProxy of ``service``."""
    return f"haproxy -D -f {_PROXY_FILE.format(service=service)} -p {config.RUN_DIRECTORY}/haproxy-{service}.pid"


class KeepalivedStack(SessionStack):
    """Configures, queries and controls keepalived directors over SSH."""

    name = "keepalived"
    logs: tuple[str, ...] = config.LOGS
    _status_command = status.COMMAND

    def __init__(
        self,
        topology: Topology,
        sessions: Mapping[str, Session],
        is_reachable: Callable[[str], bool],
    ) -> None:
        super().__init__(topology, sessions, is_reachable)
        self._moved: dict[str, str] = {}  # {service: the target of its last move}
        self._is_warmed_up = False

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a director that starts keepalived and its proxies at every boot."""
        topology = self.topology
        seed.add("/etc/keepalived/keepalived.conf", config.keepalived_conf(topology, node))
        # Debian builds keepalived without --log-file.
        seed.add("/etc/default/keepalived", 'DAEMON_ARGS="--log-console --no-syslog --log-detail"\n')
        seed.add(
            "/etc/systemd/system/keepalived.service.d/fenceline.conf",
            f"[Service]\nStandardOutput=append:{config.LOGS[0]}\nStandardError=inherit\n",
        )
        seed.add(config.NOTIFY_SCRIPT_PATH, config.NOTIFY_SCRIPT, 0o755)
        seed.setup += [
            f"mkdir -p {config.RUN_DIRECTORY}",
            config.LOAD_IPVS,
        ]
        if any(
            service.virtual_server and service.virtual_server.forwarding == "nat"
            for service in topology.services.values()
        ):
            # Replies enter and leave by the same interface. Do not redirect the real server to a shorter route.
            seed.setup += [
                "echo 1 > /proc/sys/net/ipv4/ip_forward",
                "for c in /proc/sys/net/ipv4/conf/*; do echo 0 > $c/send_redirects; done",
            ]
        seed.setup += [f"echo 0 > {config.track_file(name)}" for name in topology.services]
        for name, service in topology.services.items():
            if service.daemon and service.daemon.name in topology.stack.serving_daemons:
                # one instance per service, each with its own file
                seed.add(_PROXY_FILE.format(service=name), config.haproxy_cfg(topology, name, service))
                seed.late.append(_proxy_command(name))
                # The boot script fails if keepalived is stopped while it starts. systemd would then kill the proxy.
                seed.add("/etc/systemd/system/fenceline-late.service.d/proxy.conf", "[Service]\nKillMode=process\n")
        if topology.stack.start == "boot":
            seed.late.append(seed.enable("keepalived"))

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Do nothing: the nginx application sets up the real servers, which are the same behind any director."""

    def members_seen_by(self, node: str) -> frozenset[str]:
        """Return only ``node`` itself, because VRRP has no membership."""
        return frozenset({node})

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the state of all directors, as seen by ``node`` or by the first director that answers.

        Raises:
            ClusterError: If no director answers.
        """
        statuses, seen_by = self._query_members(
            lambda name: self._status(name, within), node, "no director reports its state"
        )
        return status.cluster_state(self.topology, statuses, seen_by)

    def _status(self, node: str, within: float = 10.0) -> status.DirectorStatus:
        return status.parse(node, self._sessions[node].run(self._status_command, within=within).out)

    def redundancy_problems(self) -> list[str]:
        """Return the directors of a new or reused cluster that may not have checked every real server yet.

        keepalived runs the first check at a random time within ``delay_loop``, and does not retry it. A real server
        that fails before then is removed too quickly. A later recovery does not wait for this: the director works.

        Raises:
            FencelineError: If a director does not answer.
        """
        if self._is_warmed_up or not (interval_s := self._warm_up_s()):
            return []
        problems = []
        for node in self.topology.cluster_nodes:
            age_s = self._sessions[node].run(_AGE_COMMAND, within=10).out.strip()
            if not age_s.isdecimal() or float(age_s) <= interval_s:
                problems.append(f"{node} has not run for one interval of its health checks ({interval_s:g} s)")
        self._is_warmed_up = not problems
        return problems

    def require_warm_up(self) -> None:
        """See ``WarmsUp``."""
        self._is_warmed_up = False

    def _warm_up_s(self) -> float:
        services = self.topology.services.values()
        return max((service.virtual_server.interval for service in services if service.virtual_server), default=0.0)

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return the services whose proxy listens on no backup director. ``state`` shows directors in FAULT."""
        ports = {name: service.daemon.port for name, service in self.topology.services.items() if service.daemon}
        statuses = [self._status(node) for node in self.topology.cluster_nodes] if ports else []
        return {
            name: f"no backup director listens on port {port}"
            for name, port in ports.items()
            if not any(director.vrrp.get(name) == "BACKUP" and port in director.ports for director in statuses)
        }

    def move(self, service: str, target: str) -> None:
        """Move the VIP by putting all directors except the target into FAULT through their track files.

        The current master announces that in an advert, so the target takes over at once.
        """
        # An earlier move may have put the target into FAULT. If it does not answer, the master stays as it is.
        self._set_weight(target, service, 0)
        for node in self.topology.cluster_nodes:
            if node != target and self._is_reachable(node):
                self._set_weight(node, service, config.FAULT_WEIGHT)
        self._moved[service] = target

    def _set_weight(self, node: str, service: str, weight: int) -> None:
        self._sessions[node].run(f"echo {weight} > {config.track_file(service)}", within=10)

    def clear_moves(self, service: str) -> None:
        """Make every director eligible again."""
        for node in self.topology.cluster_nodes:
            if self._is_reachable(node):
                self._set_weight(node, service, 0)
        self._moved.pop(service, None)

    def has_moves(self, service: str) -> bool:
        """Return whether the target of the last move reports that it is the master."""
        target = self._moved.get(service)
        return target is not None and self._status(target).vrrp.get(service) == "MASTER"

    def start_daemon(self, node: str, daemon: str) -> None:
        """Start a proxy with the same command as at boot."""
        for name, service in self.topology.services.items():
            if service.daemon and service.daemon.name == daemon:
                # A proxy that has never started has no pid file, or an empty one.
                pid = f"$(grep -s . {config.RUN_DIRECTORY}/{daemon}-{name}.pid || echo none)"
                self._sessions[node].run(f"[ -d /proc/{pid} ] || {_proxy_command(name)}", within=60)

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Do nothing: keepalived keeps no record of failures."""
