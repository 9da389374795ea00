"""The topology settings of the Redis Sentinel stack."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar, Literal

from pydantic import Field

from fenceline.model.declared_daemons import Options
from fenceline.model.log_format import LogFormat
from fenceline.model.mistakes import Mistake
from fenceline.model.replicating_stack import ReplicatingStackModel
from fenceline.model.stack import Quorum
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import MillisecondSetting

LOGS = ("/var/log/redis/sentinel.log", "/var/log/redis/server.log")
_ELECTION_S = 2.0  # from the first Sentinel's suspicion until a majority has chosen one to lead the failover


class SentinelSettings(ReplicatingStackModel):
    """The keys under ``stack`` for Redis Sentinel."""

    application: ClassVar[str] = "redis-sentinel"
    abilities: ClassVar[frozenset[str]] = frozenset({"move", "quorum", "restart"})
    probes_primary: ClassVar[bool] = True
    known_daemons: ClassVar[Mapping[str, str]] = {"redis-sentinel": "redis-sentinel"}
    base_units: ClassVar[tuple[str, ...]] = ("redis-server", "redis-sentinel")
    first_process: ClassVar[str] = "redis-sentinel"
    log_format: ClassVar[LogFormat] = LogFormat(
        files=LOGS,
        prefixes=(r"\d+:\w \d+ \w+ \d+ [\d:.]+ [.*#-]",),
        live_settings="redis-cli CONFIG GET '*' | paste -d ' ' - -",
    )
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")

    kind: Literal["sentinel"]
    down_after: MillisecondSetting = Field(
        30.0, ge=0.1, description="down-after-milliseconds: how long a server may be silent"
    )
    failover_timeout: MillisecondSetting = Field(
        180.0, ge=1, description="failover-timeout: a failover that fails is tried again after twice this time"
    )
    persistence: Literal["always", "everysec", "snapshots", "off"] = Field(
        "snapshots", description="appendfsync of an append-only file; or only Redis's periodic snapshots; off: neither"
    )
    redis: Options = Field(default_factory=dict, description="lines of redis.conf, passed through unchanged")

    @property
    def quorum(self) -> Quorum:
        """The Sentinels' majority. A master without it loses the VIP."""
        return Quorum(stop_within=self.down_after + 10, wait_for_all=True)

    @property
    def member_timeout_s(self) -> float:
        return self.down_after

    @property
    def safe_pause_s(self) -> float:
        return self.down_after - min(1.0, self.down_after)  # the interval of its pings

    @property
    def notice_s(self) -> float:
        return self.down_after + _ELECTION_S

    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        return {"down_after": timeout_s} if timeout_s > 1 else {}  # Sentinel pings once a second

    def problems(self, topology: TopologyView) -> list[str]:
        problems = super().problems(topology)
        if self.persistence == "off":
            text = "stack.persistence: off: a master that restarts before Sentinel notices empties its replicas"
            problems.append(Mistake("no-persistence", text))
        return problems
