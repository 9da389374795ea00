"""What a night found is played again on other machines: found in virtual time, confirmed in real time, or the other way
round; and what was found on a cluster that had been through other episodes, on a new one.
"""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.ledger import Episode
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, dump_schedule, parse_schedule
from fenceline.model.documents import parse_yaml

#: (topology, kind) of a finding: what failures have in common that are one.
Kind = tuple[str, str]


@dataclass(frozen=True)
class ConfirmPlan:
    """Every one of ``episodes`` runs of findings on machines of ``driver``, whatever ``time`` (s) it takes: each run is
    bounded, and so are they."""

    driver: str
    length: float
    disk: int
    hang: float
    episodes: int = 0
    time: float = float("inf")

    @property
    def key(self) -> str:
        """By which one sees that it goes on with another plan."""
        return hashlib.sha256(self.driver.encode()).hexdigest()[:12]


@dataclass
class Confirmation(Campaign):
    """The campaign that plays ``schedules``, one after the other."""

    schedules: list[Schedule] = field(default_factory=list)

    def _schedule(self, number: int) -> Schedule:
        return self.schedules[number]


def first_of_each(entries: Iterable[Episode]) -> dict[Kind, tuple[Schedule, Outcome]]:
    """The first episode of each kind of finding."""
    found: dict[Kind, tuple[Schedule, Outcome]] = {}
    for entry in entries:
        if entry.outcome is not None and entry.outcome.failed:
            schedule = parse_schedule(parse_yaml(entry.schedule), "campaign")
            found.setdefault((schedule.topology, entry.outcome.kind), (schedule, entry.outcome))
    return found


def to_play(found: Iterable[Schedule], driver: str, times: int, played: Iterable[str]) -> list[Schedule]:
    """What is to be played on ``driver`` so that each of ``found`` was ``times`` times: first what was ``played`` or
    begun already, as it was numbered then."""
    done = [parse_schedule(parse_yaml(text), "campaign") for text in played]
    left = Counter(dump_schedule(one) for one in done)
    more = []
    for schedule in found:
        again = schedule.model_copy(update={"driver": driver})
        more += [again] * max(0, times - left[dump_schedule(again)])
    return done + more


def told(found: Mapping[Kind, tuple[Schedule, Outcome]], driver: str, entries: Iterable[Episode]) -> dict[Kind, str]:
    """For each kind of finding that was played again on ``driver``, how often the same promise broke there:
    "DRIVER: 1 of 2"."""
    runs: dict[str, list[Outcome]] = defaultdict(list)
    for entry in entries:
        if entry.outcome is not None:
            runs[entry.schedule].append(entry.outcome)
    said = {}
    for kind, (schedule, outcome) in found.items():
        again = runs[dump_schedule(schedule.model_copy(update={"driver": driver}))]
        if again:
            broke = sum(outcome.broken[0] in one.broken for one in again)
            said[kind] = f"{driver}: {broke} of {len(again)}"
    return said
