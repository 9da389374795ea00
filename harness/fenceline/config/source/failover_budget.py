"""The failover budget: how long a service may be down after its node is lost, from the cluster's own timeouts."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.agent_catalog import STORAGE_AGENTS, typical_start_s
from fenceline.config.source.fence_devices import member_delays_s, typical_fencing_s
from fenceline.config.source.source_config import CibConfig, SourceConfig, has_cib, nodes_of
from fenceline.core.errors import FencelineError
from fenceline.model.units import parse_duration

#: The failover budget that the lint rules assume if the configuration is too incomplete to calculate one.
DEFAULT_BUDGET_S = 60.0
#: Real machines need more than the sum of the timeouts: add 25 %, and allow at least this many seconds in all.
_MARGIN = 1.25
_MIN_BUDGET_S = 10.0
#: Corosync 3.1's default token timeout, and what it adds for each node beyond two.
_DEFAULT_TOKEN_S = 3.0
_TOKEN_COEFFICIENT_S = 0.65
#: Slower monitors are ignored, and slower keepalived checks count as this limit. Lint rules report them instead.
_MAX_MONITOR_INTERVAL_S = 60.0
_MAX_CHECK_TIME_S = 15.0
#: Corosync's default consensus timeout, as a multiple of the token timeout.
_CONSENSUS_FACTOR = 1.2
_DEFAULT_NFS_GRACE_S = 90.0
_DEFAULT_DEADTIME_S = 30.0
_DEFAULT_CMAN_TOKEN_S = 10.0
#: VRRP's skew time, (256 - priority) / 256 s, at the default priority of 100 (RFC 3768).
_VRRP_SKEW_S = 0.6
#: The assumed time to start one resource.
_HEARTBEAT_START_S = 2.0
_RGMANAGER_START_S = 5.0


@dataclass(frozen=True, slots=True)
class BudgetTerm:
    """One term of the budget's sum, with the location of the setting that it comes from."""

    label: str
    seconds: float
    location: str = ""


@dataclass(frozen=True, slots=True)
class Budget:
    """The longest acceptable outage, ``total``, in seconds.

    If ``is_explicit``, the user gave it. Otherwise it is the sum of ``terms`` plus a margin, or ``restart`` if that is
    longer.
    """

    terms: tuple[BudgetTerm, ...]
    total: float
    is_explicit: bool = False
    #: The time to detect a failed service and restart it on the same node, if that is longer than a failover.
    restart: BudgetTerm | None = None

    @property
    def sum(self) -> float:
        """The sum of the terms in seconds, without the margin."""
        return sum(term.seconds for term in self.terms)

    def explanation(self) -> str:
        """Return the calculation as one line: "token 3 s + consensus 3.6 s + ... = 38.6 s; with a 25 % margin 50 s"."""
        text = " + ".join(f"{term.label} {term.seconds:g} s" for term in self.terms if term.seconds)
        end = f"set to {self.total:g} s by --budget" if self.is_explicit else f"with a 25 % margin {self.total:g} s"
        if self.restart is not None and not self.is_explicit:
            end = f"{self.restart.label} takes {self.restart.seconds:g} s: {self.total:g} s"
        return f"{text or 'nothing'} = {self.sum:g} s; {end}"


def failover_budget(config: SourceConfig, explicit: str | None = None) -> Budget:
    """Return the failover budget of the slowest service. An ``explicit`` duration such as "45s" overrides it.

    Raises:
        FencelineError: If ``explicit`` is not a duration, or is 0.
    """
    terms = tuple(_terms(config))
    total = max(_MIN_BUDGET_S, _round_up_to_5(sum(term.seconds for term in terms) * _MARGIN))
    restart = _slowest_restart(config)
    if explicit is None:
        return Budget(
            terms,
            float(max(total, _round_up_to_5(restart.seconds))),
            restart=restart if restart.seconds > total else None,
        )
    try:
        explicit_s = parse_duration(explicit)
    except ValueError as error:
        raise FencelineError(f"--budget {explicit}: {error}") from error
    if explicit_s <= 0:
        raise FencelineError(f"--budget {explicit}: the budget must be longer than 0")
    return Budget(terms, explicit_s, is_explicit=True)


def _round_up_to_5(seconds: float) -> int:
    return math.ceil(seconds / 5) * 5


def _slowest_restart(config: SourceConfig) -> BudgetTerm:
    """Return the longest time to detect a failed resource, and to restart and promote it and its dependents in place.

    Monitors with an interval of more than a minute are ignored here, because a lint rule reports them.
    """
    if not has_cib(config):
        return BudgetTerm("", 0.0)
    start_times, prerequisites = _start_graph(config)

    def chain_s(resource_id: str, seen: frozenset[str]) -> float:
        return start_times.get(resource_id, 0.0) + max(
            (
                chain_s(dependent, seen | {dependent})
                for dependent, required in prerequisites.items()
                if resource_id in required and dependent not in seen
            ),
            default=0.0,
        )

    terms = []
    for resource in config.cib.resources:
        intervals = [op.interval for op in resource.ops("monitor") if 0 < op.interval <= _MAX_MONITOR_INTERVAL_S]
        if intervals and resource.type not in STORAGE_AGENTS:
            top_level_id = resource.top_level_id
            start_s = typical_start_s(resource.agent)
            promote_s = start_s if config.cib.is_promotable(top_level_id) else 0.0
            restart_s = max(start_s, chain_s(top_level_id, frozenset({top_level_id}))) + promote_s
            terms.append(
                BudgetTerm(
                    f"detecting the failure of {resource.id} and restarting it", min(intervals) + restart_s * _MARGIN
                )
            )
    return max(terms, key=lambda term: term.seconds, default=BudgetTerm("", 0.0))


def _terms(config: SourceConfig) -> list[BudgetTerm]:
    if config.keepalived:
        return _vrrp_terms(config)
    if config.ha_cf:
        return _heartbeat_terms(config)
    if config.cluster_conf is not None:
        return _cman_terms(config.cluster_conf[1])
    assert has_cib(config)
    return _pacemaker_terms(config)


def _pacemaker_terms(config: CibConfig) -> list[BudgetTerm]:
    terms = _totem_terms(config)
    longest_delay_s = max(member_delays_s(config).values(), default=0.0)
    priority_delay = config.option("priority-fencing-delay")
    if config.cib.is_on("stonith-enabled", True) and config.cib.primitives:
        fencing_s, explanation = typical_fencing_s(config)
        terms.append(BudgetTerm(f"fencing ({explanation})", fencing_s))
        terms.append(BudgetTerm("the longest fencing delay", longest_delay_s))
        if priority_delay is not None:
            terms.append(
                BudgetTerm(
                    "priority-fencing-delay", parse_seconds(priority_delay.value) or 0.0, priority_delay.location
                )
            )
    name, start_s = _slowest_start(config)
    if start_s:
        terms.append(BudgetTerm(f"starting {name} (assumed)", start_s))
    grace_s = _nfs_grace_s(config)
    if grace_s:
        terms.append(BudgetTerm("the NFS server's grace time", grace_s))
    return terms


def _totem_terms(config: SourceConfig) -> list[BudgetTerm]:
    corosync = config.corosync
    token_setting = corosync.last("totem", "token") if corosync else None
    token_s = (
        int(token_setting.value) / 1000
        if token_setting and re.fullmatch(r"\d{1,9}", token_setting.value)
        else _DEFAULT_TOKEN_S
    )
    extra_nodes = max(0, len(nodes_of(corosync)) - 2) if corosync else 0
    effective_token_s = token_s + _TOKEN_COEFFICIENT_S * extra_nodes
    consensus = corosync.last("totem", "consensus") if corosync else None
    if consensus and not re.fullmatch(r"\d{1,9}", consensus.value):
        consensus = None
    return [
        BudgetTerm(
            "token" if not extra_nodes else f"token with {_TOKEN_COEFFICIENT_S:g} s for each node beyond two",
            round(effective_token_s, 2),
            token_setting.location if token_setting else "",
        ),
        BudgetTerm(
            "consensus",
            int(consensus.value) / 1000 if consensus else round(_CONSENSUS_FACTOR * effective_token_s, 2),
            consensus.location if consensus else "",
        ),
    ]


def _start_times_s(config: CibConfig) -> dict[str, float]:
    """Return the start time of each top-level resource."""
    totals: dict[str, float] = {}
    for resource in (resource for resource in config.cib.resources if not resource.is_remote):
        totals[resource.top_level_id] = totals.get(resource.top_level_id, 0.0) + typical_start_s(resource.agent)
    return totals


def _start_graph(config: CibConfig) -> tuple[dict[str, float], dict[str, set[str]]]:
    """Return each top-level resource's time to start or be promoted in a failover, and its prerequisites."""
    cib = config.cib
    # A clone already runs on the other node, so it takes time only if it must be promoted.
    start_times = {
        name: time for name, time in _start_times_s(config).items() if name not in cib.clones or cib.is_promotable(name)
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


def _slowest_start(config: CibConfig) -> tuple[str, float]:
    """Return the id of the resource that is up last, and its start time including its prerequisites."""
    start_times, prerequisites = _start_graph(config)

    def chain_s(resource_id: str, seen: frozenset[str]) -> float:
        prerequisite_times = [
            chain_s(other, seen | {resource_id}) for other in prerequisites.get(resource_id, ()) if other not in seen
        ]
        return start_times[resource_id] + max(prerequisite_times, default=0.0)

    totals = {
        name: chain_s(name, frozenset({name})) for name in start_times if name not in config.cib.clones
    } or _start_times_s(config)
    return max(totals.items(), key=lambda item: item[1], default=("", 0.0))


def _nfs_grace_s(config: SourceConfig) -> float:
    if not config.cib or not any(resource.type == "nfsserver" for resource in config.cib.resources):
        return 0.0
    for file in config.service_files:
        match = re.search(r"^\s*grace-time\s*=\s*(\d{1,4})", file.source.text, re.MULTILINE)
        if match:
            return float(match[1])
    return _DEFAULT_NFS_GRACE_S


def _heartbeat_terms(config: SourceConfig) -> list[BudgetTerm]:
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
        BudgetTerm("STONITH, and a power cycle", 10.0 if has_stonith else 0.0),
        BudgetTerm("starting the resources (assumed)", _HEARTBEAT_START_S * resource_count),
    ]


def _vrrp_terms(config: SourceConfig) -> list[BudgetTerm]:
    blocks = [block for file in config.keepalived for block in file.root.all("vrrp_instance") if block.body]
    adverts_s = [parse_seconds(interval.value) or 1.0 for block in blocks if (interval := block.last("advert_int"))]
    checks_s = [
        (parse_seconds(interval.value) or 1.0)
        * (int(fall.value) if (fall := script.last("fall")) and fall.value.isdigit() else 1)
        for file in config.keepalived
        for script in file.root.all("vrrp_script")
        if (interval := script.last("interval"))
    ]
    return [
        BudgetTerm("three adverts", 3 * max(adverts_s, default=1.0)),
        BudgetTerm("skew", _VRRP_SKEW_S),
        BudgetTerm("the slowest check, times its fall count", min(_MAX_CHECK_TIME_S, max(checks_s, default=0.0))),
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
        BudgetTerm("fencing", 15.0),
        BudgetTerm("starting the slowest service (assumed)", _RGMANAGER_START_S * resource_count),
    ]
