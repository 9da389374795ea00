"""The topology settings of the keepalived stack. A director is a node that runs keepalived.

"The domain" is a service's failover domain: the nodes that may run it, in order of preference.
"""

import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar, Literal, cast

from pydantic import Field

from fenceline.model.declared_daemons import Options
from fenceline.model.log_format import LogFormat
from fenceline.model.stack import NO_QUORUM, OwnFiles, Quorum, StackModel
from fenceline.model.strict import Name, NodeName, Strict
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration
from fenceline.stacks.keepalived.logs import LOG_FORMAT

#: The time that a check script is assumed to need by itself.
_SCRIPT_S = 0.5


class TrackScript(Strict):
    """A custom vrrp_script. When it fails, the director gives up its VIPs or its priority drops."""

    script: str = Field(description="a command line; exit status 0 means success")
    interval: Duration = Field(1.0, ge=1.0)
    fall: int = Field(1, ge=1, description="consecutive failures after which the check counts as failed")
    rise: int = Field(1, ge=1, description="consecutive successes after which the check counts as good")
    weight: int = Field(
        0,
        ge=-253,
        le=253,
        description=(
            "added to the priority: a negative weight on failure, a positive weight on success; 0: a failure puts "
            "the instance into FAULT"
        ),
    )
    services: tuple[Name, ...] = Field((), description="the services that track the script; empty: all")


class Extra(Strict):
    """Additional keepalived.conf keywords, passed through unchanged. A keyword without a value has the value ""."""

    # The JSON schema has two models of this name and tells them apart by module. Keep the published name.
    __module__ = "fenceline.stacks.keepalived.model"

    global_defs: Options = Field(default_factory=dict)
    vrrp_instance: Options = Field(default_factory=dict, description="for the instances of all services")
    services: dict[Name, Options] = Field(default_factory=dict, description="for the vrrp_instance of one service")
    virtual_server: Options = Field(default_factory=dict)
    real_server: Options = Field(default_factory=dict)
    haproxy: Options = Field(default_factory=dict, description="for the defaults section of haproxy.cfg")
    text: str = Field("", description="complete blocks, appended to the file")


class KeepalivedSettings(StackModel):
    """The ``stack`` section for keepalived, and the values that derive from it."""

    abilities: ClassVar[frozenset[str]] = frozenset({"move"})
    moves_addresses_only: ClassVar[bool] = True
    runs_everywhere: ClassVar[bool] = True
    supports_ipv6: ClassVar[bool] = True
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")
    package_groups: ClassVar[frozenset[str]] = frozenset()
    packets: ClassVar[str] = "vrrp"
    tunable: ClassVar[tuple[str, ...]] = ("check_interval", "check_timeout")
    known_daemons: ClassVar[Mapping[str, str]] = {"keepalived": "keepalived", "haproxy": "haproxy"}
    serving_daemons: ClassVar[frozenset[str]] = frozenset({"haproxy"})
    base_units: ClassVar[tuple[str, ...]] = ("keepalived",)
    first_process: ClassVar[str] = "keepalived"
    log_format: ClassVar[LogFormat] = LOG_FORMAT

    kind: Literal["keepalived"]
    advert_interval: Duration = Field(
        1.0, ge=0.01, description="time between two adverts; the backup takes over after three missed adverts"
    )
    transport: Literal["unicast", "multicast"] = "multicast"
    adverts_on: Literal["heartbeat", "service"] = Field("heartbeat", description="the network that carries the adverts")
    check_interval: Duration = Field(
        1.0, ge=1.0, description="interval of the check of a proxy that runs on the directors themselves"
    )
    check_timeout: Duration | None = Field(
        None,
        ge=1.0,
        exclude_if=lambda seconds: seconds is None,
        description="the timeout of the scripts whose first failure counts; default: their interval",
    )
    check: Literal["script", "process", "none"] = Field(
        "script",
        description=(
            "how such a proxy is checked: by a script every check_interval, by the kernel's process events, or not "
            "at all, which is a defect"
        ),
    )
    check_weight: int = Field(
        0,
        ge=-253,
        le=253,
        description=(
            "weight of the check of such a proxy, as for a track script; 0: a director whose proxy died goes into FAULT"
        ),
    )
    preempt_delay: Duration = Field(
        0.0,
        le=1000,
        description="how long a preferred director waits before it takes the VIP back, if the domain has failback",
    )
    track_scripts: dict[Name, TrackScript] = Field(default_factory=dict)
    sync_groups: dict[Name, tuple[Name, ...]] = Field(
        default_factory=dict, description="services that move together: if one fails, all of them move"
    )
    priorities: dict[NodeName, int] = Field(
        default_factory=dict,
        description=(
            "VRRP priority of each director, for all services; absent: 200, 190, ... in the order of the domain"
        ),
    )
    states: dict[NodeName, Literal["MASTER", "BACKUP"]] = Field(
        default_factory=dict, description="initial state of each director, for all services; absent: BACKUP"
    )
    extra: Extra = Extra()
    router_id_first: int = Field(51, ge=1, le=255, description="virtual router id of the first service")
    config: OwnFiles = None

    @property
    def handover_s(self) -> float:
        """How long both directors may have a VIP during preemption, in seconds.

        The new master sends an advert, and the old one releases the VIP when it receives it (RFC 9568, 6.4.3).
        """
        return self.advert_interval

    @property
    def failback_s(self) -> float | None:
        if self.runs_own_configuration:
            return self.preempt_delay or None
        # With custom priorities, states or keywords, the time of a failback cannot be predicted.
        extra, keywords = self.extra, dict(self.extra.global_defs)
        startup = str(keywords.pop("vrrp_startup_delay", 0))
        has_keywords = extra.vrrp_instance or extra.services or extra.text or any("garp" not in key for key in keywords)
        if self.priorities or self.states or has_keywords or not startup.isdecimal():
            return None
        return int(startup) + self.preempt_delay

    @property
    def quorum(self) -> Quorum:
        """VRRP has no quorum: a director becomes master when it hears no higher priority."""
        return NO_QUORUM

    @property
    def member_timeout_s(self) -> float:
        return 3 * self.advert_interval

    @property
    def safe_pause_s(self) -> float:
        return 2 * self.advert_interval

    @property
    def notice_s(self) -> float:
        return 4 * self.advert_interval + max(
            [self.check_interval, *(script.interval * script.fall for script in self.track_scripts.values())]
        )

    @property
    def detection_s(self) -> float:
        """Three missed adverts plus one check of the proxy, in seconds. Custom track scripts are not counted."""
        return 3 * self.advert_interval + self.check_interval

    def check_interval_s(self, topology: TopologyView) -> float:
        servers = filter(None, (service.virtual_server for service in topology.services.values()))
        scripts_s = (script.interval for script in self.track_scripts.values())
        return max([self.check_interval, *scripts_s, *(server.interval for server in servers)])

    def membership_settings(self, topology: TopologyView) -> dict[str, Any]:
        # Only a generated keepalived.conf has the script that records the states.
        return {"instances": [] if self.runs_own_configuration or topology.attached else list(topology.services)}

    def heartbeat_networks(self, topology: TopologyView) -> tuple[str, ...]:
        return topology.networks_with(self.adverts_on)[:1]

    def daemons(self, topology: TopologyView) -> dict[str, str]:
        applications = {service.daemon.name for service in topology.services.values() if service.daemon}
        return {
            name: process
            for name, process in self.known_daemons.items()
            if name not in self.serving_daemons or name in applications
        }

    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        # RFC 9568, 5.2.7 and 6.1: three intervals, in centiseconds of up to 12 bits.
        return {"advert_interval": round(timeout_s / 3, 2)}

    def pause_limit_s(self, topology: TopologyView) -> float:
        if self.runs_own_configuration:
            timeouts_s = [self.check_timeout] if self.check_timeout else []
        else:
            intervals_s = [script.interval for script in self.track_scripts.values() if script.fall == 1]
            if self.check == "script" and any(service.daemon for service in topology.services.values()):
                intervals_s.append(self.check_interval)
            timeouts_s = [self.check_timeout or interval_s for interval_s in intervals_s]
        return min(timeouts_s, default=math.inf) - _SCRIPT_S

    def with_pause(self, pause_s: float) -> dict[str, float]:
        return {"check_timeout": math.ceil(pause_s + _SCRIPT_S)}

    def placement_s(self, topology: TopologyView, service: str) -> float:
        checks_s = max((script.interval * script.rise for script in self.track_scripts.values()), default=0.0)
        return self.notice_s + checks_s + self.preempt_delay

    def clears_failures(self, topology: TopologyView, service: str) -> bool:
        return True  # a failure ends as soon as the check succeeds again

    def moved_with(self, topology: TopologyView, service: str) -> tuple[str, ...]:
        return tuple(other for group in self.sync_groups.values() if service in group for other in group)


def settings_of(topology: TopologyView) -> KeepalivedSettings:
    """Return the ``stack`` section of ``topology``, which must use this stack."""
    return cast(KeepalivedSettings, topology.stack)
