"""How long a service may be away when its node is lost, by the cluster's own figures: the sum, with its parts."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass

from fenceline.config.adopt.advice import STORAGE, usual_start
from fenceline.config.adopt.fencetimes import delays, usual_fencing
from fenceline.config.adopt.original import SourceConfig, nodes_of
from fenceline.config.convert.cibvalues import seconds
from fenceline.core.errors import FencelineError
from fenceline.model.units import parse_duration

#: What real machines take beside the sum: a quarter, and no less than so much (s).
_ROOM = 1.25
_LEAST = 10.0
#: Corosync 3.1's own token, and what it adds for each node beyond two (s).
_TOKEN = 3.0
_COEFFICIENT = 0.65
_MINUTE = 60.0  # s
_LONGEST_CHECK = 15.0  # s, of keepalived


@dataclass(frozen=True, slots=True)
class Part:
    """``seconds`` of the sum, and where they come from."""

    what: str
    seconds: float
    place: str = ""


@dataclass(frozen=True, slots=True)
class Budget:
    """``total`` (s) is what the service may be away; ``given`` by the user, or the sum of ``parts`` with room."""

    parts: tuple[Part, ...]
    total: float
    given: bool = False
    #: How long until a dead service is noticed and runs again where it was, where that takes longer.
    again: Part | None = None

    @property
    def sum(self) -> float:
        """Of the parts alone (s)."""
        return sum(part.seconds for part in self.parts)

    def shown(self) -> str:
        """The sum in one line: "token 3 s + consensus 3.6 s + ... = 38.6 s, with a quarter's room 50 s"."""
        text = " + ".join(f"{part.what} {part.seconds:g} s" for part in self.parts if part.seconds)
        end = f"{self.total:g} s are given" if self.given else f"with a quarter for the machines {self.total:g} s"
        if self.again is not None and not self.given:
            end = f"{self.again.what} takes {self.again.seconds:g} s: {self.total:g} s"
        return f"{text or 'nothing'} = {self.sum:g} s; {end}"


def budget(config: SourceConfig, given: str | None = None) -> Budget:
    """The failover budget of the slowest service of ``original``; ``given`` ("45s") overrides it.

    Raises:
        FencelineError: ``given`` is no time, or 0.
    """
    parts = tuple(_parts(config))
    total = max(_LEAST, math.ceil(sum(part.seconds for part in parts) * _ROOM / 5) * 5)
    again = _noticed(config)
    if given is None:
        return Budget(parts, float(max(total, math.ceil(again.seconds / 5) * 5)),
                      again=again if again.seconds > total else None)
    try:
        wanted = parse_duration(given)
    except ValueError as error:
        raise FencelineError(f"--budget {given}: {error}") from error
    if wanted <= 0:
        raise FencelineError(f"--budget {given}: a service that may never be away can't be judged")
    return Budget(parts, wanted, given=True)


def _noticed(config: SourceConfig) -> Part:
    """How long a service is away that dies, is noticed, and is started where it was, and promoted, with all that waits
    for it. A monitor that comes less often than each minute is none of this: it is a finding."""
    if config.cib is None:
        return Part("", 0.0)
    waits, before = _starts(config)

    def up(unit: str, seen: frozenset[str]) -> float:
        return waits.get(unit, 0.0) + max((up(later, seen | {later}) for later, first in before.items()
                                           if unit in first and later not in seen), default=0.0)
    found = []
    for one in config.cib.resources:
        told = [op.interval for op in one.ops("monitor") if 0 < op.interval <= _MINUTE]
        if told and one.type not in STORAGE:
            start = usual_start(one.agent)
            again = max(start, up(one.unit, frozenset({one.unit}))) + start * config.cib.is_promotable(one.unit)
            found.append(Part(f"until {one.id} is noticed to be dead and runs again", min(told) + again * _ROOM))
    return max(found, key=lambda part: part.seconds, default=Part("", 0.0))


def _parts(config: SourceConfig) -> list[Part]:
    if config.keepalived:
        return _vrrp(config)
    if config.ha_cf:
        return _heartbeat(config)
    if config.cluster_conf is not None:
        return _cman(config)
    return _pacemaker(config)


def _pacemaker(config: SourceConfig) -> list[Part]:
    parts = _totem(config)
    longest = max(delays(config).values(), default=0.0)
    priority = config.option("priority-fencing-delay")
    if config.cib.is_on("stonith-enabled", True) and config.cib.primitives:
        fencing, how = usual_fencing(config)
        parts.append(Part(f"fencing ({how})", fencing))
        parts.append(Part("the longest fencing delay", longest))
        if priority is not None:
            parts.append(Part("priority-fencing-delay", seconds(priority.value) or 0.0, priority.place))
    name, start = _slowest(config)
    if start:
        parts.append(Part(f"starts of {name} (assumed)", start))
    grace = _grace(config)
    if grace:
        parts.append(Part("the NFS server's grace time", grace))
    return parts


def _totem(config: SourceConfig) -> list[Part]:
    corosync = config.corosync
    told = corosync.last("totem", "token") if corosync else None
    token = int(told.value) / 1000 if told and re.fullmatch(r"\d{1,9}", told.value) else _TOKEN
    beyond = max(0, len(nodes_of(corosync)) - 2) if corosync else 0
    whole = token + _COEFFICIENT * beyond
    waits = corosync.last("totem", "consensus") if corosync else None
    is_told = waits is not None and re.fullmatch(r"\d{1,9}", waits.value)
    return [Part("token" if not beyond else f"token with {_COEFFICIENT:g} s for each node beyond two", round(whole, 2),
                 told.place if told else ""),
            Part("consensus", int(waits.value) / 1000 if is_told else round(1.2 * whole, 2),
                 waits.place if is_told else "")]


def _sums(config: SourceConfig) -> dict[str, float]:
    """How long (s) the resources of each unit take to start."""
    sums: dict[str, float] = {}
    for one in (one for one in config.cib.resources if not one.is_remote):
        sums[one.unit] = sums.get(one.unit, 0.0) + usual_start(one.agent)
    return sums


def _starts(config: SourceConfig) -> tuple[dict[str, float], dict[str, set[str]]]:
    """How long (s) each unit takes to start, or to be promoted, where it takes over; and which must be up first."""
    cib = config.cib
    # what must run before is already there on the other node where it is a clone, unless it is to be promoted
    waits = {name: time for name, time in _sums(config).items() if name not in cib.clones or cib.is_promotable(name)}
    before: dict[str, set[str]] = {}
    for one in cib.constraints("rsc_order", "rsc_colocation"):
        if one.tag == "rsc_order" and one.get("kind", "Mandatory").lower() != "mandatory":
            continue
        for unit, other in cib.ties(one):
            if other in waits and unit != other and (one.tag == "rsc_order" or cib.is_promotable(other)):
                before.setdefault(unit, set()).add(other)
    return waits, before


def _slowest(config: SourceConfig) -> tuple[str, float]:
    """(the unit that is up last, with all that must run, or be promoted, before it; s)."""
    waits, before = _starts(config)

    def starts(unit: str, seen: frozenset[str]) -> float:
        first = [starts(other, seen | {unit}) for other in before.get(unit, ()) if other not in seen]
        return waits[unit] + max(first, default=0.0)
    units = ({name: starts(name, frozenset({name})) for name in waits if name not in config.cib.clones}
             or _sums(config))
    return max(units.items(), key=lambda one: one[1], default=("", 0.0))


def _grace(config: SourceConfig) -> float:
    if not config.cib or not any(one.type == "nfsserver" for one in config.cib.resources):
        return 0.0
    for one in config.own:
        match = re.search(r"^\s*grace-time\s*=\s*(\d{1,4})", one.source.text, re.MULTILINE)
        if match:
            return float(match[1])
    return 90.0


def _heartbeat(config: SourceConfig) -> list[Part]:
    def time(word: str, otherwise: float) -> Part:
        told = config.ha_cf[0].all(word)
        value = seconds(told[-1][1][0]) if told and told[-1][1] else None
        return Part(word, otherwise if value is None else value, config.ha_cf[0].at(told[-1][0]) if told else "")
    fences = config.ha_cf[0].all("stonith") or config.ha_cf[0].all("stonith_host")
    starts = max((2.0 * (len(words) - 1) for _, words in config.haresources[0].lines), default=0.0)
    return [time("deadtime", 30.0), Part("STONITH, and a server that goes off and on", 10.0 if fences else 0.0),
            Part("starts of the resources (assumed)", starts)]


def _vrrp(config: SourceConfig) -> list[Part]:
    blocks = [block for one in config.keepalived for block in one.root.all("vrrp_instance") if block.body]
    adverts = [seconds(told.value) or 1.0 for block in blocks if (told := block.last("advert_int"))] or [1.0]
    checks = [(seconds(told.value) or 1.0) * (int(fall.value) if (fall := script.last("fall")) and fall.value.isdigit()
                                              else 1)
              for one in config.keepalived for script in one.root.all("vrrp_script")
              if (told := script.last("interval"))]
    return [Part("three adverts", 3 * max(adverts)), Part("skew", 0.6),
            # one that takes longer is a finding
            Part("the slowest check, as often as it must fail", min(_LONGEST_CHECK, max(checks, default=0.0)))]


def _cman(config: SourceConfig) -> list[Part]:
    root = config.cluster_conf[1]
    totem = next(root.all("totem"), None)

    def milliseconds(word: str, otherwise: float) -> float:
        text = totem.get(word) if totem else ""
        return int(text) / 1000 if re.fullmatch(r"\d{1,9}", text) else otherwise
    token = milliseconds("token", 10.0)
    services = [one for one in root.walk() if one.tag == "service"]
    starts = max((5.0 * sum(1 for _ in one.walk()) - 5 for one in services), default=0.0)
    return [Part("token", token), Part("consensus", milliseconds("consensus", 1.2 * token)),
            Part("fencing", 15.0), Part("starts of the slowest service (assumed)", starts)]
