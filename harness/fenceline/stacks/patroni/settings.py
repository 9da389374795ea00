"""The topology settings of the Patroni stack."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal

from pydantic import Field

from fenceline.model.declared_daemons import Options
from fenceline.model.log_format import LogFormat
from fenceline.model.mistakes import Mistake
from fenceline.model.replicating_stack import ReplicatingStackModel
from fenceline.model.stack import OwnFiles, Quorum
from fenceline.model.strict import NodeName
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration

LOG = "/var/log/patroni/patroni.log"
API_PORT = 8008
#: The local member's REST API for ``CURL``. On a provisioned member, a .curlrc adds its real address, TLS and login.
API, CURL_HOME = f"127.0.0.1:{API_PORT}", "/etc/fenceline"
CURL = f"env CURL_HOME={CURL_HOME} curl"
#: The shortest ``loop_wait`` that ``tune`` chooses, in seconds. Each loop writes to etcd.
_SHORT_LOOP_S = 2


class PatroniSettings(ReplicatingStackModel):
    """The keys under ``stack`` for Patroni."""

    application: ClassVar[str] = "postgresql-patroni"
    #: See ``GeneratesFiles``.
    generated_files: ClassVar[Mapping[str, str]] = {"config.yml": r"stack\.(?!kind|members_key|etcd_api)\w+"}
    abilities: ClassVar[frozenset[str]] = frozenset({"move", "quorum", "restart"})
    known_daemons: ClassVar[Mapping[str, str]] = {"patroni": "patroni", "etcd": "etcd"}
    base_units: ClassVar[tuple[str, ...]] = ("etcd", "patroni")
    first_process: ClassVar[str] = "patroni"
    log_format: ClassVar[LogFormat] = LogFormat(
        files=(LOG,),
        prefixes=(r"[\d-]+ [\d:,]+ (?P<level>[A-Z]+):",),
        omitted="INFO: no action",
        live_settings=(
            f"{CURL} -sm 2 {API}/config | tr '{{,}}' '\\n'; echo; psql -XAtF ' ' -U postgres "
            "-c \"SELECT name, current_setting(name) FROM pg_settings WHERE source <> 'default'\""
        ),
    )
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")
    packages: ClassVar[frozenset[str]] = frozenset({"patroni", "etcd-server", "python3-etcd"})
    minimums_s: ClassVar[Mapping[str, float]] = {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}

    kind: Literal["patroni"]
    ttl: Duration = Field(30.0, ge=5, description="lifetime of the leader key")
    loop_wait: Duration = Field(10.0, ge=1, description="interval of Patroni's main loop")
    retry_timeout: Duration = Field(
        10.0, ge=1, description="how long Patroni retries operations on etcd and PostgreSQL"
    )
    safety_margin: Duration = Field(5.0, ge=0, description="the watchdog fires this long before the leader key expires")
    watchdog: Literal["required", "automatic", "off"] = Field(
        "automatic", description="whether softdog resets a primary whose Patroni hangs"
    )
    synchronous_mode: Literal["off", "on", "strict"] = Field(
        "off", description="on: commits wait for one replica if there is one; strict: they always do"
    )
    synchronous_node_count: int = Field(
        1, ge=1, le=99, exclude_if=lambda count: count == 1, description="the replicas that a commit waits for"
    )
    quorum_commit: bool = Field(
        False,
        exclude_if=lambda is_on: not is_on,
        description="any replicas may confirm a commit (synchronous_mode: quorum); needs Patroni 4",
    )
    tags: dict[NodeName, Options] = Field(
        default_factory=dict,
        exclude_if=lambda tags: not tags,
        description="the tags of each member, such as nofailover, nosync, failover_priority or replicatefrom",
    )
    failsafe_mode: bool = Field(False, description="the primary stays without etcd while it reaches all other members")
    maximum_lag_on_failover: int = Field(2**20, ge=0, description="bytes by which a replica may lag and be promoted")
    parameters: Options = Field(default_factory=dict, description="settings of PostgreSQL, passed through unchanged")
    config: OwnFiles = None
    members_key: Annotated[str, Field(pattern=r"^(/[\w.-]+)+/members/$")] | None = Field(
        None,
        exclude_if=lambda key: key is None,
        description="with config: the folder of the members' keys in etcd, /NAMESPACE/SCOPE/members/",
    )
    etcd_api: Literal[2, 3] = Field(
        3, exclude_if=lambda version: version == 3, description="with config: the version of the API that Patroni uses"
    )

    @property
    def leader_command(self) -> str | None:
        """In the user's own cluster, an address need not follow the primary. A standby cluster has a leader too."""
        return f"{CURL} -fs {API}/leader" if self.provisioned else None

    def membership_settings(self, topology: TopologyView) -> dict[str, Any]:
        return {"prefix": self.members_key, "api": self.etcd_api}

    @property
    def quorum(self) -> Quorum:
        """etcd's majority. A primary that loses it demotes itself before its key expires, unless in failsafe mode."""
        return Quorum(
            without_quorum="freeze" if self.failsafe_mode else "stop", stop_within=self.ttl, wait_for_all=True
        )

    @property
    def member_timeout_s(self) -> float:
        return self.retry_timeout  # a primary that cannot reach etcd for this long demotes itself

    @property
    def takeover_timeout_s(self) -> float:
        return self.ttl

    @property
    def safe_pause_s(self) -> float:
        return self.ttl - self.loop_wait - (0 if self.watchdog == "off" else self.safety_margin)

    @property
    def notice_s(self) -> float:
        return self.ttl + self.loop_wait

    def timeouts_s(self, topology: TopologyView) -> tuple[float, ...]:
        return self.retry_timeout, self.ttl

    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        # "Dynamic Configuration Settings": ttl is at least 20 s, and at least loop_wait + 2 x retry_timeout.
        if timeout_s < self.minimums_s["ttl"]:
            return {}
        # retry_timeout is what lets a primary outlast an election in etcd, so loop_wait gives way first.
        loop_wait_s = min(self.loop_wait, max(_SHORT_LOOP_S, timeout_s - 2 * self.retry_timeout))
        retry_s = min(self.retry_timeout, (timeout_s - loop_wait_s) // 2)
        return {"ttl": timeout_s, "loop_wait": loop_wait_s, "retry_timeout": retry_s}

    def problems(self, topology: TopologyView) -> list[str]:
        problems = super().problems(topology)
        if self.runs_own_configuration:  # whatever is wrong with it, the run shows
            return problems
        if (minimum_s := self.loop_wait + 2 * self.retry_timeout) > self.ttl:
            text = f"stack.ttl: is less than loop_wait + 2 x retry_timeout, {minimum_s:g} s: a primary may lose its key"
            problems.append(Mistake("lease-too-short", text))
        if self.watchdog == "off":
            text = "stack.watchdog: off: if Patroni hangs, its PostgreSQL stays a primary beside the new one"
            problems.append(Mistake("no-watchdog", text))
        elif (
            0 < round(self.ttl) - round(self.safety_margin) < round(self.loop_wait)
        ):  # patroni/watchdog/base.py, timing_slack
            text = "stack.safety_margin: leaves less than loop_wait of the ttl, so Patroni does not use its watchdog"
            problems.append(Mistake("no-watchdog", text))
        if self.synchronous_mode == "off" and (self.quorum_commit or self.synchronous_node_count > 1):
            problems.append("stack.synchronous_mode: quorum_commit and synchronous_node_count need on or strict")
        for node in (node for node in self.tags if node not in topology.cluster_nodes):
            problems.append(f"stack.tags.{node}: is no member; there are {', '.join(topology.cluster_nodes)}")
        if self.safety_margin >= self.ttl:
            problems.append(f"stack.safety_margin: {self.safety_margin:g} s leaves nothing of the ttl, {self.ttl:g} s")
        return problems
