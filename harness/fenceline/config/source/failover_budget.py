"""The failover budget: how long a service may be down after its node is lost, from the cluster's own timeouts."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from fenceline.config.formats.cib.fencing import configured_delays, is_sbd
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.patroni import parse_patroni, patroni_timeout_s
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.agent_catalog import NFS_SERVERS, STORAGE_AGENTS, typical_start_s
from fenceline.config.source.fence_devices import (
    member_delays_s,
    minimum_fencing_s,
    msgwait_s,
    priority_delay_s,
    random_delay_s,
    sbd_watchdog_timeout_s,
    watchdog_fencing_s,
)
from fenceline.config.source.source_config import CibConfig, SourceConfig, has_cib
from fenceline.core.errors import FencelineError
from fenceline.model.units import parse_duration

#: The failover budget that the lint rules assume if the configuration is too incomplete to calculate one.
DEFAULT_BUDGET_S = 60.0
#: The budget is this multiple of the sum of its terms.
_MARGIN = 1.25
#: Corosync 3.1's default token timeout, and what it adds for each node beyond two.
_DEFAULT_TOKEN_S = 3.0
_TOKEN_COEFFICIENT_S = 0.65
#: Slower monitors are ignored, and slower keepalived checks count as this limit. Lint rules report them instead.
MAX_MONITOR_INTERVAL_S = 60.0
_MAX_CHECK_TIME_S = 15.0
#: Corosync's default consensus timeout, as a multiple of the token timeout.
_CONSENSUS_FACTOR = 1.2
#: qdevice sends a heartbeat every 0.8 x its timeout, and qnetd waits for 1.5 x that interval.
_DEFAULT_DEVICE_TIMEOUT_S, _DEAD_PEER_FACTOR = 10.0, 1.2
_DEFAULT_KDUMP_TIMEOUT_S = 60.0
#: The time for the election of a DC and for the scheduler, and the time that fence_sbd needs in addition to msgwait.
_SCHEDULING_S, _POISON_PILL_S = 0.5, 1.0
_COMMANDS_S = 2.0  # for the off and the on command of a fence device
_DEFAULT_NFS_GRACE_S = 90.0
_DEFAULT_DEADTIME_S = 30.0
_DEFAULT_CMAN_TOKEN_S = 10.0
#: VRRP's skew time, (256 - priority) / 256 s, at the default priority of 100 (RFC 3768).
_VRRP_SKEW_S = 0.6
_PROMOTION_S = 6.0
#: The assumed time to start one resource.
_RGMANAGER_START_S = 5.0


@dataclass(frozen=True, slots=True)
class BudgetTerm:
    """One term of the budget's sum.

    Attributes:
        location: The setting that it comes from, if there is one.
        is_assumed: Whether it is an estimate or an upper limit. Otherwise the cluster always waits for this long.
    """

    label: str
    seconds: float
    location: str = ""
    is_assumed: bool = False


@dataclass(frozen=True, slots=True)
class Durations:
    """How long the actions take that no setting determines. The defaults are typical of real servers.

    Attributes:
        start_s: Returns how long a resource takes to start or be promoted.
        stop_s: Returns how long it takes to stop.
        power_cycle_s: How long a server takes to power off and on after the command.
        has_nfs_clients: Whether clients wait for the grace period of an NFS server.
        script_start_s: How long a resource of Heartbeat takes to start.
    """

    start_s: Callable[[Primitive], float] = lambda resource: typical_start_s(resource.agent)
    stop_s: Callable[[Primitive], float] = lambda resource: 0.0
    power_cycle_s: float = 8.0
    has_nfs_clients: bool = True
    script_start_s: float = 2.0


REAL_SERVERS = Durations()


@dataclass(frozen=True, slots=True)
class Budget:
    """The longest acceptable outage, in seconds.

    Attributes:
        terms: The waits and actions between the loss of a node and the takeover.
        node_loss: The limit after the loss of a node: the sum of ``terms`` plus a margin.
        total: The limit after any fault. It also allows for ``restart``.
        is_explicit: Whether the user gave the limits.
        restart: The time to detect a failed resource and restart it in place, if that is longer than ``node_loss``.
    """

    terms: tuple[BudgetTerm, ...]
    node_loss: float
    total: float
    is_explicit: bool = False
    restart: BudgetTerm | None = None

    @property
    def sum(self) -> float:
        """The sum of the terms in seconds, without the margin."""
        return round(sum(term.seconds for term in self.terms), 2)

    def rows(self) -> list[tuple[str, str, str]]:
        """Return the calculation as a table: (what, seconds, where it comes from)."""
        rows = [
            (term.label, term.seconds, term.location or ("assumed" if term.is_assumed else "default"))
            for term in self.terms
        ]
        rows.append(("Sum", self.sum, ""))
        if self.is_explicit:
            rows.append(("Required", self.total, "--budget"))
        else:
            rows.append(("Budget after the loss of a node", self.node_loss, "the sum, with a 25 % margin"))
        if self.restart is not None:
            rows.append(("Budget after other faults", self.total, self.restart.label))
        return [(label, f"{seconds:g}", origin) for label, seconds, origin in rows]

    def explanation(self) -> str:
        """Return the calculation as one line: "token 3 s + consensus 3.6 s + ... = 38.6 s; with a 25 % margin 49 s"."""
        text = " + ".join(f"{term.label} {term.seconds:g} s" for term in self.terms)
        end = f"set to {self.total:g} s by --budget" if self.is_explicit else f"with a 25 % margin {self.node_loss:g} s"
        if self.restart is not None:
            end += f"; for {self.restart.label}, {self.total:g} s"
        return f"{text} = {self.sum:g} s; {end}" if text else end


def failover_budget(config: SourceConfig, explicit: str | None = None, durations: Durations = REAL_SERVERS) -> Budget:
    """Return the failover budget of the slowest service. An ``explicit`` duration such as "45s" overrides it.

    Raises:
        FencelineError: If ``explicit`` is not a duration, or is 0.
    """
    terms = _terms(config, durations)
    if explicit is None:
        node_loss = float(math.ceil(sum(term.seconds for term in terms) * _MARGIN))
        restart = _slowest_restart(config, durations)
        total = max(node_loss, float(math.ceil(restart.seconds)))
        return Budget(terms, node_loss, total, restart=restart if total > node_loss else None)
    try:
        explicit_s = parse_duration(explicit)
    except ValueError as error:
        raise FencelineError(f"--budget {explicit}: {error}") from error
    if explicit_s <= 0:
        raise FencelineError(f"--budget {explicit}: the budget must be longer than 0")
    return Budget(terms, explicit_s, explicit_s, is_explicit=True)


def budget_text(config: SourceConfig, budget_s: float) -> str:
    """Return the clause in which a diagnostic quotes its limit.

    Without ``--budget``, the rules assume real servers. That limit is not the test cluster's budget.
    """
    if config.has_explicit_budget:
        return f"the budget is {budget_s:g} s"
    return f"a failover of real servers should take at most {budget_s:g} s"


def configured_waits(config: SourceConfig) -> list[BudgetTerm]:
    """Return the waits between the loss of a node and the takeover that no hardware can shorten."""
    return [term for term in _terms(config, REAL_SERVERS) if not term.is_assumed]


def detection_time_s(config: SourceConfig) -> float:
    """Return the seconds after which Corosync reports a lost node."""
    return round(sum(term.seconds for term in _totem_terms(config)), 2)


def _slowest_restart(config: SourceConfig, durations: Durations) -> BudgetTerm:
    """Return the longest time to detect a failed resource, and to restart and promote it and its dependents in place.

    Monitors with an interval of more than a minute are ignored here, because a lint rule reports them.
    """
    if not has_cib(config):
        return BudgetTerm("", 0.0)
    start_times, prerequisites = _start_graph(config, durations)
    dependents: dict[str, set[str]] = {}
    for dependent, required in prerequisites.items():
        for name in required:
            dependents.setdefault(name, set()).add(dependent)

    def chain_s(resource_id: str, seen: frozenset[str]) -> float:
        later = dependents.get(resource_id, set()) - seen
        return start_times.get(resource_id, 0.0) + max((chain_s(each, seen | {each}) for each in later), default=0.0)

    waits_s = _transition_delay(config).seconds + _nfs_grace(config, durations).seconds
    terms = []
    for resource in config.cib.resources:
        intervals = [op.interval for op in resource.ops("monitor") if 0 < op.interval <= MAX_MONITOR_INTERVAL_S]
        if intervals and resource.type not in STORAGE_AGENTS:
            top_level_id = resource.top_level_id
            start_s = _start_s(resource, durations)
            promote_s = start_s if config.cib.is_promotable(top_level_id) else 0.0
            stop_s = sum(map(durations.stop_s, config.cib.primitives_in[top_level_id]))
            restart_s = stop_s + max(start_s, chain_s(top_level_id, frozenset({top_level_id}))) + promote_s
            terms.append(
                BudgetTerm(
                    f"detecting the failure of {resource.id} and restarting it",
                    min(intervals) + waits_s + (_SCHEDULING_S + restart_s) * _MARGIN,
                )
            )
    return max(terms, key=lambda term: term.seconds, default=BudgetTerm("", 0.0))


def _terms(config: SourceConfig, durations: Durations) -> tuple[BudgetTerm, ...]:
    if config.keepalived:
        terms = _vrrp_terms(config)
    elif config.patroni:
        terms = _patroni_terms(parse_patroni(config.patroni[0].source))
    elif config.ha_cf:
        terms = _heartbeat_terms(config, durations)
    elif has_cib(config):
        terms = _pacemaker_terms(config, durations)
    else:
        assert config.cluster_conf is not None
        terms = _cman_terms(config.cluster_conf[1])
    return tuple(replace(term, seconds=round(term.seconds, 2)) for term in terms if term.seconds)


def _pacemaker_terms(config: CibConfig, durations: Durations) -> list[BudgetTerm]:
    name, start_s = _slowest_start(config, durations)
    return [
        *_totem_terms(config),
        _quorum_device_term(config),
        _transition_delay(config),
        *(_fencing_terms(config, durations) if config.cib.is_on("stonith-enabled", True) else ()),
        BudgetTerm("scheduling", _SCHEDULING_S, is_assumed=True),
        BudgetTerm(f"starting {name}", start_s, is_assumed=True),
        _nfs_grace(config, durations),
    ]


def _property_term(config: SourceConfig, *names: str) -> BudgetTerm:
    """Return the duration in the first cluster property of ``names`` that is set."""
    name, setting = next(((name, value) for name in names if (value := config.option(name))), (names[0], None))
    return BudgetTerm(name, parse_seconds(setting.value) or 0.0, setting.location) if setting else BudgetTerm(name, 0.0)


def _transition_delay(config: SourceConfig) -> BudgetTerm:
    return _property_term(config, "transition-delay", "crmd-transition-delay")


def _fencing_terms(config: CibConfig, durations: Durations) -> Iterator[BudgetTerm]:
    devices = config.cib.devices
    if not devices:
        location = _property_term(config, "stonith-watchdog-timeout").location
        yield BudgetTerm("stonith-watchdog-timeout", watchdog_fencing_s(config), location)
        return
    for device in (device for device in devices if device.type == "fence_kdump"):
        timeout_s = parse_seconds(device.value("timeout")) or _DEFAULT_KDUMP_TIMEOUT_S
        yield BudgetTerm("the timeout of fence_kdump", timeout_s, device.location)
        break
    delayed = [device for device in devices if configured_delays(device)] or devices
    yield BudgetTerm(
        "the longest fencing delay", max(member_delays_s(config).values(), default=0.0), delayed[0].location
    )
    slowest = max(devices, key=random_delay_s)
    yield BudgetTerm("pcmk_delay_max", random_delay_s(slowest), slowest.location, is_assumed=True)
    yield replace(_property_term(config, "priority-fencing-delay"), seconds=priority_delay_s(config))
    if any(map(is_sbd, devices)):
        msgwait = msgwait_s(config)
        yield BudgetTerm("SBD's msgwait", msgwait or 2 * sbd_watchdog_timeout_s(config), is_assumed=not msgwait)
        yield BudgetTerm("writing the poison pill", _POISON_PILL_S, is_assumed=True)
    else:
        slowest = max(devices, key=lambda device: minimum_fencing_s(config, device)[0])
        # The power cycle happens while the agent waits.
        fencing_s = max(minimum_fencing_s(config, slowest)[0], _COMMANDS_S + durations.power_cycle_s)
        yield BudgetTerm(f"fencing with {slowest.type}", fencing_s, is_assumed=True)


def _corosync_ms(config: SourceConfig, *path: str) -> tuple[float | None, str]:
    """Return (seconds, location) of a setting that is in milliseconds, or (None, "")."""
    setting = config.corosync.last(*path) if config.corosync else None
    if setting is None or not re.fullmatch(r"\d{1,9}", setting.value):
        return None, ""
    return int(setting.value) / 1000, setting.location


def _totem_terms(config: SourceConfig) -> list[BudgetTerm]:
    token_s, token_location = _corosync_ms(config, "totem", "token")
    coefficient_s, _ = _corosync_ms(config, "totem", "token_coefficient")
    consensus_s, consensus_location = _corosync_ms(config, "totem", "consensus")
    added_s = max(0, len(config.members) - 2) * (_TOKEN_COEFFICIENT_S if coefficient_s is None else coefficient_s)
    effective_s = (token_s or _DEFAULT_TOKEN_S) + added_s
    return [
        BudgetTerm("token, with token_coefficient" if added_s else "token", effective_s, token_location),
        BudgetTerm("consensus", consensus_s or _CONSENSUS_FACTOR * effective_s, consensus_location),
    ]


def _quorum_device_term(config: SourceConfig) -> BudgetTerm:
    """Return how long the survivor waits for the device's vote after Corosync has noticed the loss.

    The vote comes when qnetd has given the lost node up. See corosync-qdevice(8) and corosync-qnetd(8).
    """
    timeout_s, location = _corosync_ms(config, "quorum", "device", "timeout")
    dead_peer_s = _DEAD_PEER_FACTOR * (timeout_s or _DEFAULT_DEVICE_TIMEOUT_S) if config.has_quorum_device else 0.0
    return BudgetTerm("the quorum device's vote", max(0.0, dead_peer_s - detection_time_s(config)), location, True)


def _start_times_s(config: CibConfig, durations: Durations) -> dict[str, float]:
    """Return the start time of each top-level resource."""
    totals: dict[str, float] = {}
    for resource in (resource for resource in config.cib.resources if not resource.is_remote):
        totals[resource.top_level_id] = totals.get(resource.top_level_id, 0.0) + _start_s(resource, durations)
    return totals


def _start_s(resource: Primitive, durations: Durations) -> float:
    """Return the start time of ``resource``, including a start-delay of its start or promotion."""
    delays_s = (
        parse_seconds(op.get("start-delay")) or 0.0
        for block in resource.element.all("operations")
        for op in block.all("op")
        if op.get("name") in ("start", "promote")
    )
    return durations.start_s(resource) + max(delays_s, default=0.0)


def _start_graph(config: CibConfig, durations: Durations) -> tuple[dict[str, float], dict[str, set[str]]]:
    """Return each top-level resource's time to start or be promoted in a failover, and its prerequisites."""
    cib = config.cib
    # A clone already runs on the other node, so it takes time only if it must be promoted.
    start_times = {
        name: time
        for name, time in _start_times_s(config, durations).items()
        if name not in cib.clones or cib.is_promotable(name)
    }
    prerequisites: dict[str, set[str]] = {}
    for constraint in cib.constraints("rsc_order", "rsc_colocation"):
        if constraint.tag == "rsc_order" and constraint.get("kind", "Mandatory").lower() != "mandatory":
            continue
        for dependent, other in cib.dependencies(constraint):
            if (
                other in start_times
                and dependent != other
                and (constraint.tag == "rsc_order" or cib.is_promotable(other))
            ):
                prerequisites.setdefault(dependent, set()).add(other)
    return start_times, prerequisites


def _slowest_start(config: CibConfig, durations: Durations) -> tuple[str, float]:
    """Return the id of the resource that is up last, and its start time including its prerequisites."""
    start_times, prerequisites = _start_graph(config, durations)

    def chain_s(resource_id: str, seen: frozenset[str]) -> float:
        prerequisite_times = [
            chain_s(other, seen | {resource_id}) for other in prerequisites.get(resource_id, ()) if other not in seen
        ]
        return start_times[resource_id] + max(prerequisite_times, default=0.0)

    totals = {
        name: chain_s(name, frozenset({name})) for name in start_times if name not in config.cib.clones
    } or _start_times_s(config, durations)
    return max(totals.items(), key=lambda item: item[1], default=("", 0.0))


def nfs_grace_s(config: SourceConfig) -> float:
    """Return the grace period of the NFS server, from nfs.conf or by default."""
    for file in config.service_files:
        if match := re.search(r"^\s*grace-time\s*=\s*(\d{1,4})", file.source.text, re.MULTILINE):
            return float(match[1])
    return _DEFAULT_NFS_GRACE_S


def _nfs_grace(config: CibConfig, durations: Durations) -> BudgetTerm:
    has_server = durations.has_nfs_clients and any(
        resource.type in (*NFS_SERVERS, "exportfs") for resource in config.cib.resources
    )
    return BudgetTerm("the NFS server's grace time, at most", nfs_grace_s(config) * has_server, is_assumed=True)


def _heartbeat_terms(config: SourceConfig, durations: Durations) -> list[BudgetTerm]:
    def duration_term(keyword: str, default: float) -> BudgetTerm:
        lines = config.ha_cf[0].all(keyword)
        value = parse_seconds(lines[-1][1][0]) if lines and lines[-1][1] else None
        return BudgetTerm(
            keyword, default if value is None else value, config.ha_cf[0].at(lines[-1][0]) if lines else ""
        )

    has_stonith = config.ha_cf[0].all("stonith") or config.ha_cf[0].all("stonith_host")
    resource_count = max((len(tokens) - 1 for _, tokens in config.haresources[0].lines), default=0)
    return [
        duration_term("deadtime", _DEFAULT_DEADTIME_S),
        BudgetTerm("STONITH", 2.0 + durations.power_cycle_s if has_stonith else 0.0, is_assumed=True),
        BudgetTerm("starting the resources", durations.script_start_s * resource_count, is_assumed=True),
    ]


def _vrrp_terms(config: SourceConfig) -> list[BudgetTerm]:
    adverts = [
        (parse_seconds(interval.value) or 1.0, file.at(interval))
        for file in config.keepalived
        for block in file.root.all("vrrp_instance")
        if block.body and (interval := block.last("advert_int"))
    ]
    advert_s, advert_location = max(adverts, key=lambda advert: advert[0], default=(1.0, ""))
    check_s, check_location = _slowest_check(config)
    if check_s > _MAX_CHECK_TIME_S:
        check_s, check_location = _MAX_CHECK_TIME_S, ""
    return [
        BudgetTerm("three adverts", 3 * advert_s, advert_location),
        BudgetTerm("skew", _VRRP_SKEW_S),
        BudgetTerm("the slowest check, times its fall count", check_s, check_location, True),
    ]


def slowest_check_s(config: SourceConfig) -> float:
    """Return the longest time that one of keepalived's scripts takes to notice a failure."""
    return _slowest_check(config)[0]


def _slowest_check(config: SourceConfig) -> tuple[float, str]:
    checks = (
        (
            (parse_seconds(interval.value if (interval := script.last("interval")) else "") or 1.0)
            * (int(fall.value) if (fall := script.last("fall")) and fall.value.isdecimal() else 1),
            file.at_key(script, "interval"),
        )
        for file in config.keepalived
        for script in file.root.all("vrrp_script")
    )
    return max(checks, key=lambda check: check[0], default=(0.0, ""))


def _patroni_terms(document: dict[str, Any]) -> list[BudgetTerm]:
    return [
        BudgetTerm("ttl", patroni_timeout_s(document, "ttl")),
        BudgetTerm("loop_wait, twice", 2 * patroni_timeout_s(document, "loop_wait"), is_assumed=True),
        BudgetTerm("the promotion, and moving the address", _PROMOTION_S, is_assumed=True),
    ]


def _cman_terms(root: Element) -> list[BudgetTerm]:
    totem = next(root.all("totem"), None)

    def totem_timeout_s(attribute: str, default_s: float) -> float:
        text = totem.get(attribute) if totem else ""
        return int(text) / 1000 if re.fullmatch(r"\d{1,9}", text) else default_s

    token_s = totem_timeout_s("token", _DEFAULT_CMAN_TOKEN_S)
    services = [element for element in root.walk() if element.tag == "service"]
    # walk() yields the service itself, too.
    resource_count = max((len(list(service.walk())) - 1 for service in services), default=0)
    return [
        BudgetTerm("token", token_s),
        BudgetTerm("consensus", totem_timeout_s("consensus", _CONSENSUS_FACTOR * token_s)),
        BudgetTerm("fencing", 15.0, is_assumed=True),
        BudgetTerm("starting the slowest service", _RGMANAGER_START_S * resource_count, is_assumed=True),
    ]
