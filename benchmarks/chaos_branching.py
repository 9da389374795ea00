"""Compare blind search with branching from states that showed new behaviour, by the CPU time to each seeded defect.

    taskset -c 1 .venv/bin/python -m benchmarks.chaos_branching blind|branching [--seed 0] [--minutes 8]

New behaviour is a pair of successive decisions of the stack, or changes of a node, that no earlier episode had. After
an episode with such a pair, three further episodes continue from its state at that time, with other faults. The defects
are those of ``branching_defects.sh``. They only report themselves, so that one does not hide another. The CPU must be
idle otherwise.
"""

from __future__ import annotations

import argparse
import os
import shlex
import tempfile
from itertools import count, pairwise, takewhile
from pathlib import Path

from benchmarks.chaos_seeded_defects import _LENGTH_S, _generator, seeding_overrides, triggered_defects
from benchmarks.cpu_against import busy_s
from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import Schedule
from fenceline.core.project import current_project
from fenceline.judge.verdict import load_run
from fenceline.model.event import DECISION_SOURCE

BRANCHES, BRANCH_S, RUNS_PER_BOOT = 3, 8.0, 10
_NODE_CHANGES = ("power.on", "power.off", "power.paused", "power.resumed", "quorum", "mount", "address")
_SCRIPT = Path(__file__).with_name("branching_defects.sh")


def overrides() -> dict:
    """Return the topology overrides that seed the defects."""
    changes = seeding_overrides(())
    for node in changes["nodes"].values():
        node["rc_local"] = [f"printf %s {shlex.quote(_SCRIPT.read_text())} >/run/planted.sh", *node["rc_local"][1:]]
    return changes


def new_behaviour_s(folder: Path, seen: set) -> list[float]:
    """Add the behaviour of the run in ``folder`` to ``seen``. Return the times at which it was new."""
    events = sorted(load_run(folder)[0], key=lambda event: event.t_ns)
    start_ns = next((event.t_ns for event in events if event.kind == "chaos"), events[-1].t_ns)
    end_ns = next((event.t_ns for event in events if event.kind == "settled"), events[-1].t_ns)
    keys = ("operation", "action", "resource", "result", "quorate", "mounted", "present", "why")
    steps = [
        ((event.t_ns - start_ns) / 1e9, (event.kind, *(str(event.data.get(key)) for key in keys)))
        for event in events
        if start_ns <= event.t_ns <= end_ns and (event.source == DECISION_SOURCE or event.kind in _NODE_CHANGES)
    ]
    times_s = [at_s for (_, before), (at_s, after) in pairwise(steps) if (before, after) not in seen]
    seen.update((before, after) for (_, before), (_, after) in pairwise(steps))
    return [at_s for at_s in times_s if at_s < _LENGTH_S - 2]


def branch(parent: Schedule, at_s: float, seed: int) -> Schedule:
    """Return a schedule that is ``parent`` until ``at_s``, and has other faults from then on."""
    kept = list(takewhile(lambda action: (action.at or 0) < at_s, parent.actions))
    further = _generator().generate(seed, _LENGTH_S).actions
    return parent.with_actions(
        kept
        + [
            action.model_copy(update={"at": round(at_s + action.at, 3)})
            for action in further
            if action.at is not None and action.at < min(BRANCH_S, _LENGTH_S - at_s)
        ]
    )


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("strategy", choices=("blind", "branching"))
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--minutes", type=float, default=8)
    options = parser.parse_args()
    (cpu,), base = os.sched_getaffinity(0), Path(tempfile.mkdtemp(prefix="branching-"))
    fresh, choices = RandomStream(options.seed, "fresh"), RandomStream(options.seed, "branches")
    start_s, seen, found, queue, fresh_count = busy_s(cpu), set(), set(), [], 0
    with episode_runner(base, current_project(), "virtual", None, None, lambda line: None) as runner:
        runner.uses_templates, runner.writes_viewer_on_pass = True, False
        for number in count(1):
            if queue:
                schedule = queue.pop(0)
            else:
                update = {"changes": overrides(), "topology_key": None}
                schedule = _generator().generate(fresh.below(2**32), _LENGTH_S, "virtual").model_copy(update=update)
                schedule = schedule.booted_with(1000 * options.seed + number // RUNS_PER_BOOT)
                fresh_count += 1
            outcome = runner.run(schedule, "chaos_branching")
            if (used_s := busy_s(cpu) - start_s) > 60 * options.minutes:
                break
            for name in sorted(triggered_defects(outcome) - found):
                found.add(name)
                print(f"{name}: after {used_s:.0f} s, in episode {number}", flush=True)
            if options.strategy == "branching" and (times_s := new_behaviour_s(Path(outcome.folder), seen)):
                if not queue:
                    at_s = choices.choice(times_s)
                    queue = [branch(schedule, at_s, choices.below(2**32)) for _ in range(BRANCHES)]
    print(f"{options.strategy}: {len(found)} defects in {number - 1} episodes, {fresh_count} fresh; the runs: {base}")


if __name__ == "__main__":
    main()
