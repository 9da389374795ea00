"""The topology settings of the Heartbeat stack."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import IPv4Address
from pathlib import Path
from typing import ClassVar, Literal, cast

from pydantic import Field

from fenceline.model.declared_daemons import OptionValue
from fenceline.model.log_format import LogFormat
from fenceline.model.stack import NO_QUORUM, OwnFiles, Quorum, StackModel
from fenceline.model.strict import Name, NodeName
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration
from fenceline.stacks.heartbeat.logs import LOG_FORMAT


class HeartbeatSettings(StackModel):
    """The ``stack`` section for Heartbeat, and the values that derive from it."""

    abilities: ClassVar[frozenset[str]] = frozenset({"move", "standby"})
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")
    moves_by_preferred_node: ClassVar[bool] = True  # hb_takeover moves all services with one preferred node together
    # Heartbeat does not fence a dead node that gave up its resources before (see hb_rsc_recover_dead_resources).
    spares_idle: ClassVar[bool] = True
    package_groups: ClassVar[frozenset[str]] = frozenset({"heartbeat"})
    packets: ClassVar[str] = "heartbeat"
    known_daemons: ClassVar[Mapping[str, str]] = {"heartbeat": "heartbeat", "ipfail": "ipfail"}
    optional_daemons: ClassVar[frozenset[str]] = frozenset({"ipfail"})
    base_units: ClassVar[tuple[str, ...]] = ("heartbeat",)
    first_process: ClassVar[str] = "heartbeat"
    log_format: ClassVar[LogFormat] = LOG_FORMAT
    #: See ``GeneratesFiles``.
    generated_files: ClassVar[Mapping[str, str]] = {"ha.cf": r"stack\.(?!auth|kind)\w+", "authkeys": r"stack\.auth"}

    kind: Literal["heartbeat"]
    keepalive: Duration = Field(1.0, ge=0.05, description="time between two heartbeats")
    warntime: Duration | None = Field(None, description="a heartbeat that is this late is logged; absent: deadtime / 2")
    deadtime: Duration = Field(30.0, description="a node that is silent for this long is declared dead")
    initdead: Duration | None = Field(
        None, description="the deadtime while the cluster starts; absent: Heartbeat's own"
    )
    deadping: Duration | None = Field(
        None, description="a ping node that is silent for this long is declared dead; absent: deadtime"
    )
    udpport: int = Field(694, ge=1, le=65535)
    media: Literal["ucast", "mcast", "bcast"] = Field(
        "ucast", description="how heartbeats travel on every heartbeat network"
    )
    mcast_group: IPv4Address = IPv4Address("239.0.0.1")
    auth: Literal["crc", "md5", "sha1"] = Field("sha1", description="how heartbeats are signed; crc is only a checksum")
    ping: tuple[NodeName, ...] = Field(
        (),
        description=(
            "ping nodes, which ipfail counts separately: machines, or 'client' for Fenceline's own address in the "
            "service network"
        ),
    )
    ping_group: dict[Name, tuple[NodeName, ...]] = Field(
        default_factory=dict, description="ping groups: alive while one of their machines answers"
    )
    ipfail: bool = Field(False, description="give up the services when the peer reaches more ping nodes")

    extra: dict[str, OptionValue | tuple[OptionValue, ...]] = Field(
        default_factory=dict,
        description="additional ha.cf directives, passed through unchanged; several values give several lines",
    )
    config: OwnFiles = None

    @property
    def packets_port(self) -> int:
        return self.udpport

    @property
    def pinged(self) -> tuple[str, ...]:
        """The machines that are pinged, individually or in a group."""
        return tuple(dict.fromkeys([*self.ping, *(name for group in self.ping_group.values() for name in group)]))

    @property
    def quorum(self) -> Quorum:
        """Heartbeat has no quorum: in a partition both nodes keep running."""
        return NO_QUORUM

    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        warning = {"warntime": timeout_s / 2} if self.warntime else {}
        return {"deadtime": timeout_s, "keepalive": min(self.keepalive, timeout_s / 5)} | warning

    @property
    def member_timeout_s(self) -> float:
        return self.deadtime

    @property
    def safe_pause_s(self) -> float:
        return self.deadtime - self.keepalive

    @property
    def notice_s(self) -> float:
        return max(self.deadtime, self.deadping or 0.0)

    @property
    def detection_s(self) -> float:
        return self.deadtime

    @property
    def forming_s(self) -> float:
        return self.deadtime + self.keepalive

    def daemons(self, topology: TopologyView) -> dict[str, str]:
        return {name: process for name, process in self.known_daemons.items() if name != "ipfail" or self.ipfail}

    def moved_with(self, topology: TopologyView, service: str) -> tuple[str, ...]:
        preferred = topology.preferred_nodes(service)[:1]
        return tuple(other for other in topology.services if topology.preferred_nodes(other)[:1] == preferred)


def settings_of(topology: TopologyView) -> HeartbeatSettings:
    """Return the ``stack`` section of ``topology``, which must use this stack."""
    return cast(HeartbeatSettings, topology.stack)
