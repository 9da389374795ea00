"""How long a service may be away when its node is lost, by the cluster's own figures: the sum, with its parts."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass

from fenceline.config.source.agent_catalog import STORAGE_AGENTS, typical_start_s
from fenceline.config.source.fence_devices import fencing_delays_s, typical_fencing_s
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.core.errors import FencelineError
from fenceline.model.units import parse_duration

#: What real machines take beside the sum: a quarter, and no less than so much (s).
_MARGIN = 1.25
_MIN_BUDGET_S = 10.0
#: Corosync 3.1's own token, and what it adds for each node beyond two (s).
_DEFAULT_TOKEN_S = 3.0
_TOKEN_COEFFICIENT_S = 0.65
_MAX_MONITOR_INTERVAL_S = 60.0  # s
_MAX_CHECK_TIME_S = 15.0  # s, of keepalived


@dataclass(frozen=True, slots=True)
class BudgetTerm:
    """``seconds`` of the sum, and where they come from."""

    label: str
    seconds: float
    location: str = ""


@dataclass(frozen=True, slots=True)
class Budget:
    """``total`` (s) is what the service may be away; ``given`` by the user, or the sum of ``parts`` with room."""

    terms: tuple[BudgetTerm, ...]
    total: float
    is_explicit: bool = False
    #: How long until a dead service is noticed and runs again where it was, where that takes longer.
    restart: BudgetTerm | None = None

    @property
    def sum(self) -> float:
        """Of the parts alone (s)."""
        return sum(part.seconds for part in self.terms)

    def explanation(self) -> str:
        """The sum in one line: "token 3 s + consensus 3.6 s + ... = 38.6 s, with a quarter's room 50 s"."""
        text = " + ".join(f"{part.label} {part.seconds:g} s" for part in self.terms if part.seconds)
        end = f"{self.total:g} s are given" if self.is_explicit else f"with a quarter for the machines {self.total:g} s"
        if self.restart is not None and not self.is_explicit:
            end = f"{self.restart.label} takes {self.restart.seconds:g} s: {self.total:g} s"
        return f"{text or 'nothing'} = {self.sum:g} s; {end}"


def failover_budget(config: SourceConfig, given: str | None = None) -> Budget:
    """The failover budget of the slowest service of ``original``; ``given`` ("45s") overrides it.

    Raises:
        FencelineError: ``given`` is no time, or 0.
    """
    parts = tuple(_terms(config))
    total = max(_MIN_BUDGET_S, math.ceil(sum(part.seconds for part in parts) * _MARGIN / 5) * 5)
    again = _slowest_restart(config)
    if given is None:
        return Budget(parts, float(max(total, math.ceil(again.seconds / 5) * 5)),
                      restart=again if again.seconds > total else None)
    try:
        wanted = parse_duration(given)
    except ValueError as error:
        raise FencelineError(f"--budget {given}: {error}") from error
    if wanted <= 0:
        raise FencelineError(f"--budget {given}: a service that may never be away can't be judged")
    return Budget(parts, wanted, is_explicit=True)


def _slowest_restart(config: SourceConfig) -> BudgetTerm:
    """How long a service is away that dies, is noticed, and is started where it was, and promoted, with all that waits
    for it. A monitor that comes less often than each minute is none of this: it is a finding."""
    if config.cib is None:
        return BudgetTerm("", 0.0)
    waits, before = _start_graph(config)

    def up(unit: str, seen: frozenset[str]) -> float:
        return waits.get(unit, 0.0) + max((up(later, seen | {later}) for later, first in before.items()
                                           if unit in first and later not in seen), default=0.0)
    found = []
    for one in config.cib.resources:
        told = [op.interval for op in one.ops("monitor") if 0 < op.interval <= _MAX_MONITOR_INTERVAL_S]
        if told and one.type not in STORAGE_AGENTS:
            start = typical_start_s(one.agent)
            again = max(start, up(one.top_level_id, frozenset({one.top_level_id}))) + start * config.cib.is_promotable(one.top_level_id)
            found.append(BudgetTerm(f"until {one.id} is noticed to be dead and runs again", min(told) + again * _MARGIN))
    return max(found, key=lambda part: part.seconds, default=BudgetTerm("", 0.0))


def _terms(config: SourceConfig) -> list[BudgetTerm]:
    if config.keepalived:
        return _vrrp_terms(config)
    if config.ha_cf:
        return _heartbeat_terms(config)
    if config.cluster_conf is not None:
        return _cman_terms(config)
    return _pacemaker_terms(config)


def _pacemaker_terms(config: SourceConfig) -> list[BudgetTerm]:
    parts = _totem_terms(config)
    longest = max(fencing_delays_s(config).values(), default=0.0)
    priority = config.option("priority-fencing-delay")
    if config.cib.is_on("stonith-enabled", True) and config.cib.primitives:
        fencing, how = typical_fencing_s(config)
        parts.append(BudgetTerm(f"fencing ({how})", fencing))
        parts.append(BudgetTerm("the longest fencing delay", longest))
        if priority is not None:
            parts.append(BudgetTerm("priority-fencing-delay", parse_seconds(priority.value) or 0.0, priority.location))
    name, start = _slowest_start(config)
    if start:
        parts.append(BudgetTerm(f"starts of {name} (assumed)", start))
    grace = _nfs_grace_s(config)
    if grace:
        parts.append(BudgetTerm("the NFS server's grace time", grace))
    return parts


def _totem_terms(config: SourceConfig) -> list[BudgetTerm]:
    corosync = config.corosync
    told = corosync.last("totem", "token") if corosync else None
    token = int(told.value) / 1000 if told and re.fullmatch(r"\d{1,9}", told.value) else _DEFAULT_TOKEN_S
    beyond = max(0, len(nodes_of(corosync)) - 2) if corosync else 0
    whole = token + _TOKEN_COEFFICIENT_S * beyond
    waits = corosync.last("totem", "consensus") if corosync else None
    is_told = waits is not None and re.fullmatch(r"\d{1,9}", waits.value)
    return [BudgetTerm("token" if not beyond else f"token with {_TOKEN_COEFFICIENT_S:g} s for each node beyond two", round(whole, 2),
                 told.location if told else ""),
            BudgetTerm("consensus", int(waits.value) / 1000 if is_told else round(1.2 * whole, 2),
                 waits.location if is_told else "")]


def _start_times_s(config: SourceConfig) -> dict[str, float]:
    """How long (s) the resources of each unit take to start."""
    sums: dict[str, float] = {}
    for one in (one for one in config.cib.resources if not one.is_remote):
        sums[one.top_level_id] = sums.get(one.top_level_id, 0.0) + typical_start_s(one.agent)
    return sums


def _start_graph(config: SourceConfig) -> tuple[dict[str, float], dict[str, set[str]]]:
    """How long (s) each unit takes to start, or to be promoted, where it takes over; and which must be up first."""
    cib = config.cib
    # what must run before is already there on the other node where it is a clone, unless it is to be promoted
    waits = {name: time for name, time in _start_times_s(config).items() if name not in cib.clones or cib.is_promotable(name)}
    before: dict[str, set[str]] = {}
    for one in cib.constraints("rsc_order", "rsc_colocation"):
        if one.tag == "rsc_order" and one.get("kind", "Mandatory").lower() != "mandatory":
            continue
        for unit, other in cib.dependencies(one):
            if other in waits and unit != other and (one.tag == "rsc_order" or cib.is_promotable(other)):
                before.setdefault(unit, set()).add(other)
    return waits, before


def _slowest_start(config: SourceConfig) -> tuple[str, float]:
    """(the unit that is up last, with all that must run, or be promoted, before it; s)."""
    waits, before = _start_graph(config)

    def starts(unit: str, seen: frozenset[str]) -> float:
        first = [starts(other, seen | {unit}) for other in before.get(unit, ()) if other not in seen]
        return waits[unit] + max(first, default=0.0)
    units = ({name: starts(name, frozenset({name})) for name in waits if name not in config.cib.clones}
             or _start_times_s(config))
    return max(units.items(), key=lambda one: one[1], default=("", 0.0))


def _nfs_grace_s(config: SourceConfig) -> float:
    if not config.cib or not any(one.type == "nfsserver" for one in config.cib.resources):
        return 0.0
    for one in config.service_files:
        match = re.search(r"^\s*grace-time\s*=\s*(\d{1,4})", one.source.text, re.MULTILINE)
        if match:
            return float(match[1])
    return 90.0


def _heartbeat_terms(config: SourceConfig) -> list[BudgetTerm]:
    def time(word: str, otherwise: float) -> BudgetTerm:
        told = config.ha_cf[0].all(word)
        value = parse_seconds(told[-1][1][0]) if told and told[-1][1] else None
        return BudgetTerm(word, otherwise if value is None else value, config.ha_cf[0].at(told[-1][0]) if told else "")
    fences = config.ha_cf[0].all("stonith") or config.ha_cf[0].all("stonith_host")
    starts = max((2.0 * (len(words) - 1) for _, words in config.haresources[0].lines), default=0.0)
    return [time("deadtime", 30.0), BudgetTerm("STONITH, and a server that goes off and on", 10.0 if fences else 0.0),
            BudgetTerm("starts of the resources (assumed)", starts)]


def _vrrp_terms(config: SourceConfig) -> list[BudgetTerm]:
    blocks = [block for one in config.keepalived for block in one.root.all("vrrp_instance") if block.body]
    adverts = [parse_seconds(told.value) or 1.0 for block in blocks if (told := block.last("advert_int"))] or [1.0]
    checks = [(parse_seconds(told.value) or 1.0) * (int(fall.value) if (fall := script.last("fall")) and fall.value.isdigit()
                                              else 1)
              for one in config.keepalived for script in one.root.all("vrrp_script")
              if (told := script.last("interval"))]
    return [BudgetTerm("three adverts", 3 * max(adverts)), BudgetTerm("skew", 0.6),
            # one that takes longer is a finding
            BudgetTerm("the slowest check, as often as it must fail", min(_MAX_CHECK_TIME_S, max(checks, default=0.0)))]


def _cman_terms(config: SourceConfig) -> list[BudgetTerm]:
    root = config.cluster_conf[1]
    totem = next(root.all("totem"), None)

    def milliseconds(word: str, otherwise: float) -> float:
        text = totem.get(word) if totem else ""
        return int(text) / 1000 if re.fullmatch(r"\d{1,9}", text) else otherwise
    token = milliseconds("token", 10.0)
    services = [one for one in root.walk() if one.tag == "service"]
    starts = max((5.0 * sum(1 for _ in one.walk()) - 5 for one in services), default=0.0)
    return [BudgetTerm("token", token), BudgetTerm("consensus", milliseconds("consensus", 1.2 * token)),
            BudgetTerm("fencing", 15.0), BudgetTerm("starts of the slowest service (assumed)", starts)]
