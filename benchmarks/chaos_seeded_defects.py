"""Measure how many episodes chaos needs to find defects that no single fault exposes.

    .venv/bin/python -m benchmarks.chaos_seeded_defects [--campaigns 3] [--episodes 40] [-o DIR]
    .venv/bin/python -m benchmarks.chaos_seeded_defects single     # each fault alone: none may expose a defect
    .venv/bin/python -m benchmarks.chaos_seeded_defects targeted   # a schedule for each defect: all must expose theirs

The cluster is ``web-iscsi`` in virtual time, with the defects of ``seeded_defects.sh`` in the nginx resource agent. A
defect is found when it triggers in an episode whose verdict is FAIL. It is then disabled for the rest of the campaign,
so that it hides no other defect. Pass the same DIR to resume. The table covers everything in DIR. The exit status is 1
if a defect triggered without a violation, a single fault exposed a defect, or a targeted schedule did not.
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

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import Profile
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, Schedule
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.workers.process import worker_command
from fenceline.cli.commands.chaos import reap_dead
from fenceline.cli.commands.cluster import log_progress
from fenceline.model.load import load_with_overrides
from fenceline.model.private_files import private_folder
from fenceline.report.stats import bootstrap

_DEFECT_SCRIPT = Path(__file__).with_name("seeded_defects.sh").read_text()
DEFECTS = tuple(re.findall(r"strike ([a-z-]+)$", _DEFECT_SCRIPT, re.MULTILINE))
STRATEGIES = ("blind",)
_SINGLE, _TARGETED = "single", "targeted"
_TOPOLOGY, _DRIVER, _LENGTH_S = "web-iscsi", "virtual", 25.0
_ALL_STRATEGIES = (*STRATEGIES, _SINGLE, _TARGETED)
#: Few faults, so that a one-hour campaign is meaningful. Short deadlines, because a damaged cluster never recovers.
_PROFILE = Profile(
    mode="any",
    max_active=3,
    duration=(3, 15),
    interval=(2, 8),
    faults=dict.fromkeys(("reset", "stun", "service-kill", "standby", "move", "clock-step", "dns-gone", "cpu-slow"), 1),
)
_OVERRIDES = {"boot_deadline": "20s", "form_deadline": "20s", "services": {"web": {"failover_budget": "20s"}}}


def _action(fault: str, node: str, when: float | tuple[str, float], lasts: float | None = 15, **more: Any) -> Action:
    """Return an action. ``when`` is seconds from the start, or (an event, seconds after it)."""
    time = {"after": when[0], "delay": when[1]} if isinstance(when, tuple) else {"at": when}
    return Action.model_validate({"fault": fault, "with": {"node": node, **more}, "for": lasts, **time})


def _kill(node: str, when: float) -> Action:
    return _action("service-kill", node, when, 3, service="web")


_FIRST_NODE_LEAVES = _action("standby", "rs-01", 2, 3)
_DURING_START = ("node rs-02 has the VIP", 1.0)
#: The actions that expose each defect. They use only faults and anchors that a campaign can generate.
_EXPOSED_BY = {
    "lost-while-it-starts": (_FIRST_NODE_LEAVES, _action("reset", "rs-02", _DURING_START)),
    "lost-while-it-stops": (_FIRST_NODE_LEAVES, _action("reset", "rs-01", 3)),
    "back-where-it-crashed": (_action("reset", "rs-01", 2), _action("standby", "rs-02", 20, 5)),
    "on-a-node-that-just-booted": (_action("reset", "rs-02", 2), _action("standby", "rs-01", 6)),
    "lease-from-the-future": (_action("clock-step", "rs-01", 1, seconds=30), _action("standby", "rs-01", 5)),
    "start-without-names": (_action("dns-gone", "rs-02", 1), _action("standby", "rs-01", 5)),
    "stands-still-while-it-starts": (_FIRST_NODE_LEAVES, _action("stun", "rs-02", _DURING_START, None, seconds=1.5)),
    "failures-never-expire": (_kill("rs-01", 2), _kill(ACTIVE_NODE_NOW, 14)),
    "killed-after-a-takeover": (_FIRST_NODE_LEAVES, _kill("rs-02", 9)),
    "stop-under-load": (_action("cpu-slow", "rs-01", 1), _action("standby", "rs-01", 5)),
    "stop-without-the-peer": (_action("reset", "rs-02", 2), _action("standby", "rs-01", 5)),
}


def seeding_overrides(defects: Sequence[str]) -> dict[str, Any]:
    """Return the topology overrides that seed ``defects``."""
    text = f"ARMED={shlex.quote(' '.join(defects))}\n{_DEFECT_SCRIPT}"
    agent = "/usr/lib/ocf/resource.d/heartbeat/nginx"
    lines = [
        f"printf %s {shlex.quote(text)} >/run/planted.sh",
        f"grep -q planted.sh {agent} || sed -i '1a [ ! -e /run/planted.sh ] || . /run/planted.sh' {agent}",
        "echo >>/var/lib/web.boots; sync",
    ]
    return _OVERRIDES | {"nodes": {node: {"rc_local": lines} for node in ("rs-01", "rs-02")}}


def triggered_defects(outcome: Outcome) -> set[str]:
    """Return the defects that triggered in an episode, according to the console logs."""
    return {
        name
        for console in private_folder(Path(outcome.folder)).glob("consoles/*.log")
        for name in re.findall(r"planted: ([a-z-]+)", console.read_text(errors="replace"))
    }


@cache
def _generator() -> ScheduleGenerator:
    return ScheduleGenerator(
        load_with_overrides(_TOPOLOGY, (), _OVERRIDES, "the benchmark"), _PROFILE, title="seeded defects"
    )


@cache
def _single_fault_schedules() -> list[Schedule]:
    """Return a schedule for each single fault on each node, with the profile's longest duration."""
    schedules: dict[tuple[str, str], Schedule] = {}
    for seed in range(200):
        schedule = _generator().generate(seed, _LENGTH_S, _DRIVER)
        for action in schedule.actions[:1]:
            alone = action.model_copy(update={"lasts": action.lasts and _PROFILE.duration[1]})
            node = action.parameters["node"].replace(ACTIVE_NODE_NOW, "rs-01")
            schedules.setdefault((action.fault, node), schedule.with_actions([alone]))
    return [schedules[key] for key in sorted(schedules)]


def first_found(store: CampaignStore) -> dict[str, int]:
    """Return the number of the episode that first found each defect, counted from 1."""
    found: dict[str, int] = {}
    for entry in store.episodes():
        if entry.outcome is not None and entry.outcome.failed:
            found = dict.fromkeys(triggered_defects(entry.outcome), entry.number + 1) | found
    return found


@dataclass
class BenchmarkCampaign(Campaign):
    """A campaign that uses one strategy until it has found every defect or has run ``max_episodes``."""

    strategy: str = "blind"
    max_episodes: int = 0

    def _has_more(self, number: int) -> bool:
        return number < self.max_episodes and len(first_found(self.store)) < len(DEFECTS)

    def _needs_full_folder(self, number: int) -> bool:
        return True  # the console logs show which defects triggered

    def _schedule(self, number: int) -> Schedule:
        found = first_found(self.store)
        armed = [name for name in DEFECTS if name not in found]
        if self.strategy == _SINGLE:
            schedule = _single_fault_schedules()[number]
        elif self.strategy == _TARGETED:
            armed = [DEFECTS[number]]
            schedule = _single_fault_schedules()[0].with_actions(_EXPOSED_BY[DEFECTS[number]])
        else:
            schedule = super()._schedule(number)
        return schedule.model_copy(
            update={"changes": seeding_overrides(armed), "topology_key": None, "driver": _DRIVER}
        )


def _plan(campaign_number: int) -> Plan:
    return Plan(topologies=(_TOPOLOGY,), time=10**9, length=_LENGTH_S, seed=campaign_number, driver=_DRIVER)


def run_campaign(strategy: str, campaign_number: int, episodes: int, output: Path) -> None:
    """Run or resume the campaign ``campaign_number`` with one strategy."""
    folder, plan = output / f"{strategy}-{campaign_number}", _plan(campaign_number)
    with closing(CampaignStore(folder, plan)) as store:
        BenchmarkCampaign(
            folder,
            plan,
            store,
            WorkerPool(worker_command(_DRIVER, folder / "history.sqlite"), 1),
            lambda *_: _generator(),
            reap_dead,
            log_progress,
            origin="benchmarks.chaos_seeded_defects",
            strategy=strategy,
            max_episodes=episodes,
        ).run()


def _format_median(values: Sequence[float], max_episodes: int) -> str:
    """Format the median of episode counts. An infinite count means that the campaign did not find the defect."""

    def format_count(value: float) -> str:
        return f"> {max_episodes}" if not math.isfinite(value) else f"{value:g}"

    middle = statistics.median(values)
    return format_count(middle) + (f" ({' to '.join(map(format_count, bootstrap(values)))})" if len(values) > 2 else "")


def print_results(output: Path) -> int:
    """Print the results of the campaigns in ``output`` and return the exit status."""
    campaigns = {
        strategy: [
            CampaignStore(folder, _plan(int(folder.name.partition("-")[2]))) for folder in output.glob(f"{strategy}-*")
        ]
        for strategy in _ALL_STRATEGIES
    }
    outcomes_by_strategy = {
        strategy: [entry.outcome for store in stores for entry in store.episodes() if entry.outcome]
        for strategy, stores in campaigns.items()
    }
    problems = [
        f"{outcome.verdict} with the strategy {strategy}: {', '.join(triggered_defects(outcome))}: {outcome.folder}"
        for strategy, outcomes in outcomes_by_strategy.items()
        for outcome in outcomes
        if triggered_defects(outcome) and (strategy == _SINGLE or not outcome.failed)
    ]
    problems += [
        f"not exposed by its targeted schedule: {name}: {outcome.folder}"
        for name, outcome in zip(DEFECTS, outcomes_by_strategy[_TARGETED], strict=False)
        if name not in triggered_defects(outcome)
    ]
    strategies = [strategy for strategy in STRATEGIES if outcomes_by_strategy[strategy]]
    found = {strategy: [first_found(store) for store in campaigns[strategy]] for strategy in strategies}
    # Compare at the length of the shortest unfinished campaign.
    max_episodes = min(
        (
            store.next_number
            for strategy in strategies
            for store, campaign_found in zip(campaigns[strategy], found[strategy], strict=True)
            if len(campaign_found) < len(DEFECTS)
        ),
        default=max(map(len, outcomes_by_strategy.values())),
    )
    found = {
        strategy: [
            {name: at for name, at in campaign_found.items() if at <= max_episodes}
            for campaign_found in campaigns_found
        ]
        for strategy, campaigns_found in found.items()
    }
    rows = {
        name: [
            _format_median([campaign_found.get(name, math.inf) for campaign_found in found[strategy]], max_episodes)
            for strategy in strategies
        ]
        for name in DEFECTS
    }
    rows[f"found within {max_episodes}, of {len(DEFECTS)}"] = [
        ", ".join(str(len(campaign_found)) for campaign_found in found[strategy]) for strategy in strategies
    ]
    rows["minutes per episode"] = [
        f"{sum(store.elapsed_s for store in campaigns[strategy]) / 60 / len(outcomes_by_strategy[strategy]):.2f}"
        for strategy in strategies
    ]
    print(
        f"| episodes until found: median (95 % interval) | {' | '.join(strategies)} |\n|---|{'---|' * len(strategies)}"
    )
    for name, cells in rows.items():
        print(f"| {name} | {' | '.join(cells)} |")
    print(
        f"\n{len(outcomes_by_strategy[_SINGLE])} single faults and {len(outcomes_by_strategy[_TARGETED])} targeted "
        "schedules were run",
        *problems,
        sep="\n",
    )
    return int(bool(problems))


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "strategies", nargs="*", metavar="STRATEGY", default=STRATEGIES, help=f"any of {', '.join(_ALL_STRATEGIES)}"
    )
    parser.add_argument(
        "--campaigns", type=int, default=3, metavar="N", help="campaigns per strategy; 0 only prints the table"
    )
    parser.add_argument("--episodes", type=int, default=40, metavar="N", help="maximum episodes per campaign")
    parser.add_argument("-o", "--output", type=Path, default=Path("reports/chaos/seeded-defects"), metavar="DIR")
    options = parser.parse_args()
    if unknown := set(options.strategies) - set(_ALL_STRATEGIES):
        parser.error(f"unknown strategy: {', '.join(sorted(unknown))}")
    try:
        for campaign_number, strategy in product(range(options.campaigns), options.strategies):
            if strategy in STRATEGIES or not campaign_number:
                episodes = {_SINGLE: len(_single_fault_schedules()), _TARGETED: len(DEFECTS)}.get(
                    strategy, options.episodes
                )
                run_campaign(strategy, campaign_number, episodes, options.output.absolute())
    except KeyboardInterrupt:
        log_progress("interrupted; these are the results so far")
    return print_results(options.output.absolute())


if __name__ == "__main__":
    sys.exit(main())
