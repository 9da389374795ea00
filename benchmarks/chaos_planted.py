"""Blind, pairs or guided, on real clusters: how many episodes and minutes each needs for defects that no single fault
shows.

    .venv/bin/python -m benchmarks.chaos_planted [blind pairs guided] [--nights 3] [--episodes 40] [-o DIR]
    .venv/bin/python -m benchmarks.chaos_planted single       # each fault alone: none may show anything
    .venv/bin/python -m benchmarks.chaos_planted aimed        # each defect by a schedule made for it: all must show

The cluster is ``web-iscsi`` in virtual time, with the defects of ``planted.sh`` in the agent of its web server. One is
found when an episode in which it struck is FAIL; for the rest of that night it is mended, so that it hides no other.
Named again with the same DIR it goes on; ways of drawing may be played side by side, a process each. The table is of
all that DIR has. Exit status 1 if a defect struck and no promise broke, a single fault showed one, or a schedule that
is aimed at one did not.
"""

from __future__ import annotations

import argparse
import math
import re
import shlex
import statistics
import sys
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any

from benchmarks.chaos_guidance import WAYS, pair_of
from fenceline.chaos.campaign import Campaign
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.generation.guide import Guide
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import Profile
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, Schedule
from fenceline.chaos.workers.process import worker_command
from fenceline.cli.commands.chaos import reap_dead
from fenceline.cli.commands.cluster import log_progress
from fenceline.model.load import load_with_overrides
from fenceline.report.stats import bootstrap

_AGENT = Path(__file__).with_name("planted.sh").read_text()
DEFECTS = tuple(re.findall(r"strike ([a-z-]+)$", _AGENT, re.MULTILINE))
_SINGLE, _AIMED, _TOPOLOGY, _DRIVER, _LENGTH_S = "single", "aimed", "web-iscsi", "virtual", 25.0
_ALL = (*WAYS, _SINGLE, _AIMED)
#: Few faults, so that a night of an hour tells something; short deadlines, as what is damaged never becomes whole.
_PROFILE = Profile(ground="any", at_once=3, lasts=(3, 15), rest=(2, 8), faults=dict.fromkeys(
    ("reset", "stun", "service-kill", "standby", "move", "clock-step", "dns-gone", "cpu-slow"), 1))
_CHANGES = {"boot_deadline": "20s", "form_deadline": "20s", "services": {"web": {"failover_budget": "20s"}}}


def _do(fault: str, node: str, when: float | tuple[str, float], lasts: float | None = 15, **more: Any) -> Action:
    time = {"after": when[0], "delay": when[1]} if isinstance(when, tuple) else {"at": when}
    return Action.model_validate({"fault": fault, "with": {"node": node, **more}, "for": lasts, **time})


def _kill(node: str, when: float) -> Action:
    return _do("service-kill", node, when, 3, service="web")


_LEAVES, _STARTS = _do("standby", "rs-01", 2, 3), ("node rs-02 has the VIP", 1.0)
#: What shows each defect, of the faults and moments that a night may draw.
_SHOWN_BY = {
    "lost-while-it-starts": (_LEAVES, _do("reset", "rs-02", _STARTS)),
    "lost-while-it-stops": (_LEAVES, _do("reset", "rs-01", 3)),
    "back-where-it-crashed": (_do("reset", "rs-01", 2), _do("standby", "rs-02", 20, 5)),
    "on-a-node-that-just-booted": (_do("reset", "rs-02", 2), _do("standby", "rs-01", 6)),
    "lease-from-the-future": (_do("clock-step", "rs-01", 1, seconds=30), _do("standby", "rs-01", 5)),
    "start-without-names": (_do("dns-gone", "rs-02", 1), _do("standby", "rs-01", 5)),
    "stands-still-while-it-starts": (_LEAVES, _do("stun", "rs-02", _STARTS, None, seconds=1.5)),
    "failures-never-expire": (_kill("rs-01", 2), _kill(ACTIVE_NODE_NOW, 14)),
    "killed-after-a-takeover": (_LEAVES, _kill("rs-02", 9)),
    "stop-under-load": (_do("cpu-slow", "rs-01", 1), _do("standby", "rs-01", 5)),
    "stop-without-the-peer": (_do("reset", "rs-02", 2), _do("standby", "rs-01", 5)),
}


def planted(defects: Sequence[str]) -> dict[str, Any]:
    """What is laid over the topology so that its cluster has ``defects``."""
    text = f"ARMED={shlex.quote(' '.join(defects))}\n{_AGENT}"
    agent = "/usr/lib/ocf/resource.d/heartbeat/nginx"
    lines = [f"printf %s {shlex.quote(text)} >/run/planted.sh",
             f"grep -q planted.sh {agent} || sed -i '1a [ ! -e /run/planted.sh ] || . /run/planted.sh' {agent}",
             "echo >>/var/lib/web.boots; sync"]
    return _CHANGES | {"nodes": {node: {"rc_local": lines} for node in ("rs-01", "rs-02")}}


def struck(outcome: Outcome) -> set[str]:
    """The defects that struck in an episode, as the consoles of its machines tell."""
    return {name for console in Path(outcome.folder).glob("consoles/*.log")
            for name in re.findall(r"planted: ([a-z-]+)", console.read_text(errors="replace"))}


@cache
def _repertoire(*faults: str) -> ScheduleGenerator:
    profile = _PROFILE.model_copy(update={"faults": dict.fromkeys(faults, 1)}) if faults else _PROFILE
    return ScheduleGenerator(load_with_overrides(_TOPOLOGY, (), _CHANGES, "the benchmark"), profile, title="planted")


@cache
def _singles() -> list[Schedule]:
    """Each fault as drawn, for as long as any, on each node."""
    found: dict[tuple[str, str], Schedule] = {}
    for seed in range(200):
        schedule = _repertoire().generate(seed, _LENGTH_S, _DRIVER)
        for action in schedule.actions[:1]:
            alone = action.model_copy(update={"lasts": action.lasts and _PROFILE.lasts[1]})
            node = action.parameters["node"].replace(ACTIVE_NODE_NOW, "rs-01")
            found.setdefault((action.fault, node), schedule.with_actions([alone]))
    return [found[key] for key in sorted(found)]


def first_found(ledger: CampaignStore) -> dict[str, int]:
    """For each defect that a night has found, with which episode, from 1."""
    found: dict[str, int] = {}
    for entry in ledger.episodes():
        if entry.outcome is not None and entry.outcome.failed:
            found = dict.fromkeys(struck(entry.outcome), entry.number + 1) | found
    return found


@dataclass
class Night(Campaign):
    """A campaign that draws in one ``way`` until it has found every defect, or has played ``most`` episodes."""

    way: str = "blind"
    most: int = 0

    def _has_more(self, number: int) -> bool:
        return number < self.most and len(first_found(self.store)) < len(DEFECTS)

    def _needs_full_folder(self, number: int) -> bool:
        return True  # its consoles tell what struck

    def _schedule(self, number: int) -> Schedule:
        found = first_found(self.store)
        armed = [name for name in DEFECTS if name not in found]
        if self.way == _SINGLE:
            schedule = _singles()[number]
        elif self.way == _AIMED:
            armed = [DEFECTS[number]]
            schedule = _singles()[0].with_actions(_SHOWN_BY[DEFECTS[number]])
        elif self.way == "pairs":
            pairs = RandomStream(self.plan.seed, "pairs").shuffled(list(product(_repertoire().names, repeat=2)))
            schedule = pair_of([_repertoire(name) for name in pairs[number % len(pairs)]], _repertoire(),
                               self.plan.episode_settings(number)[2], _LENGTH_S)
        else:
            schedule = super()._schedule(number)
        return schedule.model_copy(update={"changes": planted(armed), "topology_key": None, "driver": _DRIVER})


def _plan(night: int) -> Plan:
    return Plan(topologies=(_TOPOLOGY,), time=10**9, length=_LENGTH_S, seed=night, driver=_DRIVER)


def play(way: str, night: int, episodes: int, output: Path) -> None:
    """Plays the ``night`` of this number in one ``way``, or what is left of it."""
    folder, plan = output / f"{way}-{night}", _plan(night)
    with closing(CampaignStore(folder, plan)) as ledger:
        Night(folder, plan, ledger, WorkerPool(worker_command(_DRIVER, folder / "history.sqlite"), 1),
              lambda *_: _repertoire(), Guide() if way == "guided" else None, reap_dead, log_progress,
              origin="benchmarks.chaos_planted", way=way, most=episodes).run()


def _median(values: Sequence[float], most: int) -> str:
    """Of episodes, infinite where a night of ``most`` did not find it."""
    def told(value: float) -> str:
        return f"> {most}" if not math.isfinite(value) else f"{value:g}"
    middle = statistics.median(values)
    return told(middle) + (f" ({' to '.join(map(told, bootstrap(values)))})" if len(values) > 2 else "")


def tell(output: Path) -> int:
    """Prints what the nights in ``output`` came to; returns the exit status."""
    nights = {way: [CampaignStore(folder, _plan(int(folder.name.partition("-")[2]))) for folder in output.glob(f"{way}-*")]
              for way in _ALL}
    played = {way: [entry.outcome for one in each for entry in one.episodes() if entry.outcome]
              for way, each in nights.items()}
    wrong = [f"{outcome.verdict}, of {way} faults: {', '.join(struck(outcome))}: {outcome.folder}"
             for way, outcomes in played.items() for outcome in outcomes
             if struck(outcome) and (way == _SINGLE or not outcome.failed)]
    wrong += [f"not shown by what is aimed at it: {name}: {outcome.folder}"
              for name, outcome in zip(DEFECTS, played[_AIMED], strict=False) if name not in struck(outcome)]
    ways = [way for way in WAYS if played[way]]
    found = {way: [first_found(one) for one in nights[way]] for way in ways}
    # as far as all have come: a longer night has no advantage
    most = min((night.next_number for way in ways for night, one in zip(nights[way], found[way], strict=True)
                if len(one) < len(DEFECTS)), default=max(map(len, played.values())))
    found = {way: [{name: at for name, at in one.items() if at <= most} for one in each] for way, each in found.items()}
    rows = {name: [_median([one.get(name, math.inf) for one in found[way]], most) for way in ways] for name in DEFECTS}
    rows[f"found within {most}, of {len(DEFECTS)}"] = [", ".join(str(len(one)) for one in found[way]) for way in ways]
    rows["minutes an episode"] = [f"{sum(one.elapsed_s for one in nights[way]) / 60 / len(played[way]):.2f}"
                                  for way in ways]
    print(f"| episodes until found: median (95 % interval) | {' | '.join(ways)} |\n|---|{'---|' * len(ways)}")
    for name, cells in rows.items():
        print(f"| {name} | {' | '.join(cells)} |")
    print(f"\n{len(played[_SINGLE])} single faults were played, and {len(played[_AIMED])} aimed schedules", *wrong,
          sep="\n")
    return int(bool(wrong))


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ways", nargs="*", metavar="WAY", default=WAYS, help=f"of {', '.join(_ALL)}")
    parser.add_argument("--nights", type=int, default=3, metavar="N", help="0: only the table")
    parser.add_argument("--episodes", type=int, default=40, metavar="N", help="of a night, at most")
    parser.add_argument("-o", "--output", type=Path, default=Path("reports/chaos/planted"), metavar="DIR")
    options = parser.parse_args()
    if unknown := set(options.ways) - set(_ALL):
        parser.error(f"no way of drawing: {', '.join(sorted(unknown))}")
    try:
        for night, way in product(range(options.nights), options.ways):
            if way in WAYS or not night:
                episodes = {_SINGLE: len(_singles()), _AIMED: len(DEFECTS)}.get(way, options.episodes)
                play(way, night, episodes, options.output.absolute())
    except KeyboardInterrupt:
        log_progress("interrupted: what was found so far")
    return tell(options.output.absolute())


if __name__ == "__main__":
    sys.exit(main())
