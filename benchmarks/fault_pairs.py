"""Run sixty pairs of faults that share a node on real guests, and heal each pair in a drawn order.

    python -m benchmarks.fault_pairs [--count N] [--again]

The pairs are drawn with a fixed seed, and run as chaos episodes in virtual time. In a third of them, the healing of
one fault concerns a unit that the other one claims, and in another third the power or a cable. A pair is replaced if
one of its faults has no effect, such as the kill of a daemon that the other fault has stopped. Each result is appended
to reports/fault-pairs/results.jsonl with its commit, and the next call continues from it. Delete it to start again.

exit status: 0 all pairs have run, and passed or shown a known defect; 1 otherwise.
"""

from __future__ import annotations

import argparse
import json
import random
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import asdict
from itertools import chain, islice, permutations
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.schedule import Action, Schedule
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.project import current_project
from fenceline.faults import FAULTS, ActiveFault, Fault
from fenceline.faults.claims import PowerOf, UnitOf, claims_of
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.faults.state import FaultState
from fenceline.model.load import load_topology
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog

ROOT = Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "reports/fault-pairs"
RESULTS = OUTPUT / "results.jsonl"
SEED = 86
#: For each topology, the number of pairs that share a unit, another part, and only the node.
TOPOLOGIES = {
    "web-iscsi": (10, 7, 7),
    "haproxy-keepalived": (2, 4, 4),
    "pgsql-patroni": (0, 3, 3),
    "ledger-drbd": (4, 3, 3),
    "web-nfs-heartbeat": (4, 3, 3),
}
#: Seconds from the start to each injection, and each fault's duration if the first or the second is healed first.
_INJECTIONS_S, _DURATIONS_S = (1, 11), ((20, 25), (35, 10))
_LENGTH_S = 60
#: The pairs that show a defect of the cluster, as nightly/baseline.yaml describes it.
KNOWN_DEFECTS = {
    "a852eb9c4646": "Heartbeat without fencing: a paused standby considers the owner dead",
    "ffa3d9d2841f": "Heartbeat without fencing: a standby that gets no CPU time does the same",
    "df2bb75ac11a": "Heartbeat without fencing: a standby that misses heartbeats takes the service",
}


def faults_on_standby(topology: Topology) -> list[Fault]:
    """Return the faults of chaos campaigns that target the standby. Most leave it running for a second fault."""
    active, standby, *others = topology.preferred_nodes(RoleMap(topology).service)
    faults = (
        fault_from_sample(role_map, name, sample)
        for name, cls in sorted(FAULTS.items())
        if not getattr(cls, "on_serving_node", None) and not hasattr(cls, "not_in_chaos")
        for sample in samples(cls)
        for role_map in (RoleMap(topology), RoleMap(topology, (standby, active, *others)))
    )
    return [
        fault
        for fault in dict.fromkeys(faults)
        if fault
        and fault.targets == (standby,)
        and not (hasattr(fault, "chaos_exclusion") and fault.chaos_exclusion(topology))
    ]


def possible_pairs(topology: Topology) -> Iterator[tuple[tuple[Fault, Fault], str]]:
    """Yield the pairs that can overlap, each with what they share: "unit", "part" (another one) or "node"."""
    cluster = cast(Any, SimpleNamespace(topology=topology, log=EventLog(), clock=HOST_CLOCK))
    for first, second in permutations(faults_on_standby(topology), 2):
        actives = [ActiveFault(1, fault, 0, HOST_CLOCK.now_ns()) for fault in (first, second)]
        claimed = [{claim.resource for claim in claims_of(fault, topology)} for fault in (first, second)]
        state = FaultState(cluster, actives[:1])
        if PowerOf(first.targets[0]) not in claimed[0] and not state.conflict(second):
            shared = state.parts_of(actives[0]) & claimed[1] | state.parts_of(actives[1]) & claimed[0]
            has_unit = any(isinstance(part, UnitOf) for part in shared)
            yield (first, second), "unit" if has_unit else "part" if shared else "node"


def schedules(results: Mapping[str, dict]) -> Iterator[Schedule]:
    """Yield the sixty schedules. One with a fault without effect is replaced by another, if possible of its kind."""
    rng = random.Random(SEED)
    for name, counts in TOPOLOGIES.items():
        pairs = list(possible_pairs(load_topology(name)))
        for wanted, count in zip(("unit", "part", "node"), counts, strict=True):
            candidates = [pair for pair, shared in pairs if shared == wanted]
            drawn = rng.sample(candidates, count)
            first = [_schedule(name, pair, rng) for pair in drawn]
            spare_rng, others = (
                random.Random(f"{SEED} {name} {wanted}"),
                [pair for pair in candidates if pair not in drawn],
            )
            others = [*spare_rng.sample(others, len(others)), *(pair for pair, shared in pairs if shared != wanted)]
            spares = (_schedule(name, pair, spare_rng) for pair in others)
            usable = (each for each in chain(first, spares) if results.get(each.key, {}).get("confirmed", 2) == 2)
            yield from islice(usable, count)


def _schedule(topology: str, pair: tuple[Fault, Fault], rng: random.Random) -> Schedule:
    actions = (
        Action.model_validate({"fault": fault.name, "with": asdict(fault), "at": at_s, "for": duration_s})
        for fault, at_s, duration_s in zip(pair, _INJECTIONS_S, rng.choice(_DURATIONS_S), strict=True)
    )
    return Schedule(topology=topology, driver="virtual", seed=SEED, length=_LENGTH_S, actions=tuple(actions))


def read_results() -> dict[str, dict]:
    """Return the latest result of each schedule, by its key."""
    lines = RESULTS.read_text().splitlines() if RESULTS.exists() else []
    return {result["key"]: result for result in map(json.loads, lines)}


def run_pairs(remaining: list[Schedule]) -> None:
    """Run the schedules, and record each result at once."""
    commit = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], cwd=ROOT, text=True).strip()
    OUTPUT.mkdir(parents=True, exist_ok=True)
    with episode_runner(OUTPUT, current_project(), "virtual", None, None, lambda line: None) as runner:
        runner.uses_templates, runner.writes_viewer_on_pass = True, False
        for schedule in remaining:
            outcome = runner.run(schedule, "benchmarks.fault_pairs")
            actions = list(map(str, schedule.actions))
            result = {"key": schedule.key, "commit": commit, "topology": schedule.topology, "actions": actions}
            verdict = {"confirmed": outcome.confirmed, "verdict": outcome.verdict, "reason": outcome.reason}
            with RESULTS.open("a") as file:
                print(json.dumps(result | verdict), file=file)
            print(f"{outcome.verdict}: {'; '.join(actions)}\n  {outcome.reason}\n  {outcome.folder}", flush=True)


def main() -> int:
    """Run the pairs that have no result yet, and print a summary."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, metavar="N", help="run at most N pairs")
    parser.add_argument("--again", action="store_true", help="also repeat the pairs that did not pass")
    options = parser.parse_args()
    repeated = {key for key, result in read_results().items() if options.again and not _is_good(result)}
    done, limit = read_results().keys() - repeated, options.count
    try:
        while remaining := [each for each in schedules(read_results()) if each.key not in done][:limit]:
            run_pairs(remaining)
            done |= {each.key for each in remaining}
            limit = limit and limit - len(remaining)
    except KeyboardInterrupt:
        print("interrupted; these are the results so far")
    recorded = read_results()
    results = [recorded[schedule.key] for schedule in schedules(recorded) if schedule.key in recorded]
    wanted, verdicts = sum(map(sum, TOPOLOGIES.values())), Counter(result["verdict"] for result in results)
    print(
        f"{len(results)} of {wanted} pairs have run, and {len(recorded) - len(results)} were replaced: {dict(verdicts)}"
    )
    return int(sum(map(_is_good, results)) < wanted)


def _is_good(result: dict) -> bool:
    return result["verdict"] == (Verdict.FAIL if result["key"] in KNOWN_DEFECTS else Verdict.PASS)


if __name__ == "__main__":
    sys.exit(main())
