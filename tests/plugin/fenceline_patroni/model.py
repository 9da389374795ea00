"""The topology settings and the model of the Patroni stack."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from pydantic import Field

from fenceline.model.log_format import LogFormat
from fenceline.model.stack import STACKS, Quorum, StackModel
from fenceline.model.units import Duration

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


class Patroni(StackModel):
    """Patroni with etcd. The PostgreSQL instance that holds the lease is the leader and has the VIP.

    A watchdog resets a leader that hangs.
    """

    abilities: ClassVar[frozenset[str]] = frozenset({"move", "quorum", "restart"})
    runs_everywhere: ClassVar[bool] = True  # the other members run replicas
    packets: ClassVar[str] = "arp"
    known_daemons: ClassVar[Mapping[str, str]] = {"patroni": "patroni", "etcd": "etcd"}
    base_units: ClassVar[tuple[str, ...]] = ("etcd", "patroni")
    first_process: ClassVar[str] = "patroni"
    log_format: ClassVar[LogFormat] = LogFormat(files=("/var/log/patroni/patroni.log",))
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")
    packages: ClassVar[frozenset[str]] = frozenset({"patroni", "etcd-server", "etcd-client", "postgresql-15"})

    kind: Literal["patroni"]
    ttl: Duration = Field(20.0, ge=5, description="lifetime of the leader's lease")
    loop_wait: Duration = Field(4.0, ge=1, description="interval of Patroni's main loop")
    retry_timeout: Duration = Field(5.0, ge=1, description="how long Patroni retries operations on etcd and PostgreSQL")
    safety_margin: Duration = Field(5.0, ge=0, description="the watchdog fires this long before the lease expires")
    watchdog: Literal["required", "automatic", "off"] = "required"

    @property
    def quorum(self) -> Quorum:
        """etcd's majority quorum. A leader that loses it demotes itself before its lease expires."""
        return Quorum(stop_within=self.ttl)

    @property
    def member_timeout_s(self) -> float:
        return self.ttl

    @property
    def notice_s(self) -> float:
        return self.ttl + self.loop_wait

    def problems(self, topology: Topology) -> list[str]:
        from fenceline_patroni.validation import problems

        return problems(topology)

    def make(
        self,
        topology: Topology,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        from fenceline_patroni.stack import PatroniStack

        return PatroniStack(topology, sessions, is_reachable)


STACKS.register("patroni", Patroni)
