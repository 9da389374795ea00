"""The topology settings of a stack for which Fenceline has no code."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from pydantic import Field

from fenceline.model.replicating_stack import ReplicatingStackModel
from fenceline.model.stack import NO_QUORUM, Quorum
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration

_Word = Annotated[str, Field(pattern=r"^\w[\w@.+-]*$")]
_Command = Annotated[str, Field(min_length=1)]


class DeclaredSettings(ReplicatingStackModel):
    """The fields of a declared stack."""

    is_known: ClassVar[bool] = False

    kind: Literal["declared"]
    units: tuple[_Word, ...] = Field(
        min_length=1, description="the systemd units on every member, in start order and without .service"
    )
    leader: _Command = Field(description="a shell command that succeeds on a member only while it leads")
    ready: _Command | None = Field(
        None, description="a shell command that succeeds on a member that has joined and caught up, also on the leader"
    )
    cold_start: _Command | None = Field(
        None, description="a shell command that runs on each member in turn, after all were off and have booted"
    )
    timeout: Duration = Field(
        5.0, ge=0.1, description="how long a member may be silent, and how long a former leader may take to step down"
    )
    majority: bool = Field(True, description="the service needs most members; false: any one must be enough")
    processes: dict[_Word, _Word] = Field(
        default_factory=dict, description="by unit: the name of its main process; default: the one that ran"
    )

    @property
    def quorum(self) -> Quorum:
        """A majority, or none."""
        return Quorum(wait_for_all=False) if self.majority else NO_QUORUM

    @property
    def leader_command(self) -> str:
        return self.leader

    @property
    def cold_start_command(self) -> str | None:
        return self.cold_start

    @property
    def member_timeout_s(self) -> float:
        return self.timeout

    @property
    def notice_s(self) -> float:
        return 2 * self.timeout  # as in Raft, whose members wait for a random time of up to twice the timeout

    def heartbeat_networks(self, topology: TopologyView) -> tuple[str, ...]:
        return topology.networks_with("heartbeat") or topology.networks_with("service")

    def member_units(self, topology: TopologyView) -> tuple[str, ...]:
        return self.units

    def daemons(self, topology: TopologyView) -> dict[str, str]:
        return {unit: self.processes.get(unit, unit[:15]) for unit in self.units}

    def problems(self, topology: TopologyView) -> list[str]:
        if not self.provisioned:
            return ["stack.kind: Fenceline cannot build a declared stack: add provision, with your playbook or script"]
        return super().problems(topology)
