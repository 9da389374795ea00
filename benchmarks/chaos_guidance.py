"""Compare the blind, pairs and guided strategies by the episodes they need to hit rare fault combinations.

    python benchmarks/chaos_guidance.py [REPEATS [EPISODES]]

Blind schedules are random, pairs try every two faults in succession, and guided schedules prefer what is still
untested. This benchmark uses a model of ``web-iscsi`` instead of a cluster. The model knows the phases of a failover,
with the times measured on an idle host, and so the cluster's state at each injection. Each seeded defect is a predicate
over those injections. ``chaos_seeded_defects`` makes the same comparison on real clusters.
"""

from __future__ import annotations

import statistics
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.generation.guide import Guide
from fenceline.chaos.profile import Profile, load_profile
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Schedule
from fenceline.model.load import load_topology
from fenceline.report.stats import bootstrap

#: The phases of a failover: (state, seconds from the node loss to the start of the state).
PHASES = (
    ("detecting", 0.0),
    ("fencing", 1.2),
    ("taking over: filesystem", 2.2),
    ("taking over: vip", 3.6),
    ("taking over: daemon", 4.2),
    ("degraded", 5.2),
)
BOOT_S = 20.0
LENGTH_S = 60.0
NODES = ("rs-01", "rs-02")
STRATEGIES = ("blind", "pairs", "guided")


@dataclass(frozen=True)
class Injection:
    """One action in the model: its time, the cluster's state, the target's role and the other active faults."""

    at: float
    fault: str
    state: str
    role: str
    active_faults: frozenset[str]


class Model:
    """A model of a two-node cluster that tracks the active node, the lost node and the failover's progress."""

    def __init__(self, generator: ScheduleGenerator) -> None:
        self._generator = generator

    def run(self, schedule: Schedule) -> tuple[list[Injection], list[str]]:
        """Return the injections of ``schedule`` and the sequence of cluster states."""
        active_node, lost_at, back_at, lost_node = "rs-01", None, 0.0, None
        injections: list[Injection] = []
        states = ["steady"]
        active_faults: list[tuple[float, str]] = []
        waiting = [action for action in schedule.actions if action.at is None]
        timed = sorted((action for action in schedule.actions if action.at is not None), key=lambda action: action.at)
        queue = [(action.at, action) for action in timed]
        while queue:
            queue.sort(key=lambda pair: pair[0])
            at, action = queue.pop(0)
            state = "steady"
            if lost_at is not None:
                if at >= back_at:
                    lost_at = lost_node = None
                else:
                    state = next(name for name, since in reversed(PHASES) if at - lost_at >= since)
            target = self._target(action, active_node)
            if target in NODES and target == lost_node:
                continue  # the node is off
            running = frozenset(fault for until, fault in active_faults if until > at)
            role = "serves" if target == active_node else "stands by" if target in NODES else "other"
            injections.append(Injection(at, action.fault, state, role, running))
            states.append(state)
            footprint = self._generator.footprint(action, schedule.length)
            active_faults.append(
                (footprint.end_s if action.at is not None else at + (action.lasts or 3.0), action.fault)
            )
            loses_node = target in NODES and any(target in impact.lost | impact.victims for impact in footprint.impacts)
            if loses_node and lost_at is None:
                lost_at, lost_node = at, target
                back_at = at + max(action.lasts or 0.0, PHASES[-1][1]) + BOOT_S
                if target == active_node:
                    active_node = NODES[1 - NODES.index(target)]
                    states += [name for name, _ in PHASES]
                    queue += [
                        (at + self._anchor_offset_s(anchored.after) + anchored.delay, anchored)
                        for anchored in waiting
                        if self._anchor_offset_s(anchored.after) is not None
                    ]
                    waiting = []
        return injections, states

    @staticmethod
    def _anchor_offset_s(anchor: str) -> float | None:
        """Return the seconds from a node loss to the event ``anchor``, or None if the model lacks that event."""
        if anchor == "fencing starts":
            return 1.2
        offsets_s = {"mount": 2.2, "VIP": 3.6, "fenced": 1.9, "boots": 8.0}
        return next((offset_s for keyword, offset_s in offsets_s.items() if keyword in anchor), None)

    @staticmethod
    def _target(action, active_node: str) -> str:
        node = action.parameters.get("node") or next(iter(action.parameters.get("nodes", ())), "")
        return active_node if node == ACTIVE_NODE_NOW else str(node)


def _exposed_by(
    fault: str | None = None, state: str = "", role: str = "", other_fault: str = ""
) -> Callable[[list[Injection]], bool]:
    def rule(injections: list[Injection]) -> bool:
        return any(
            (fault is None or injection.fault == fault)
            and injection.state.startswith(state)
            and (not role or injection.role == role)
            and (not other_fault or other_fault in injection.active_faults)
            for injection in injections
        )

    return rule


#: The seeded defects. A single fault in a steady cluster exposes none of them.
DEFECTS: dict[str, Callable[[list[Injection]], bool]] = {
    "stop of the service hangs only under load": _exposed_by("service-kill", role="serves", other_fault="cpu-overload"),
    "fencing device slow while a node is lost": _exposed_by("power-off", other_fault="fence-device-slow"),
    "standby can't start it: its log disk is full": _exposed_by("power-off", role="serves", other_fault="disk-full"),
    "a stun during the take-over of the file system": _exposed_by("stun", "taking over: filesystem"),
    "heartbeat trouble while fencing": _exposed_by("network-cut", "fencing"),
    "a daemon dies while the address is taken over": _exposed_by("daemon-kill", "taking over: vip"),
    "the session breaks while it is mounted": _exposed_by("session-reset", "taking over"),
    "an administrator moves the service while degraded": _exposed_by("move", "degraded"),
    "the clock jumps while detecting": _exposed_by("clock-step", "detecting"),
    "a second failure of the service while degraded": _exposed_by("service-kill", "degraded", "serves"),
    "standby while a disk is slow": _exposed_by("standby", role="serves", other_fault="disk-delay"),
    "a hang just as the daemon starts": _exposed_by("hang", "taking over: daemon"),
}


def episodes_needed(
    strategy: str,
    seed: int,
    episodes: int,
    generator: ScheduleGenerator,
    single_fault_generators: dict[str, ScheduleGenerator],
) -> dict[str, int]:
    """Return the first episode that exposed each defect, or ``episodes`` + 1 if none did."""
    model, guide = Model(generator), Guide() if strategy == "guided" else None
    rng, first_episodes = RandomStream(seed, strategy), {}
    pairs = [(first, second) for first in generator.names for second in generator.names]
    pairs = rng.shuffled(pairs) if strategy == "pairs" else pairs
    for number in range(1, episodes + 1):
        episode_seed = rng.below(2**32)
        schedule = (
            guide.schedule(generator, episode_seed, LENGTH_S) if guide else generator.generate(episode_seed, LENGTH_S)
        )
        if strategy == "pairs":
            schedule = pair_schedule(
                [single_fault_generators[name] for name in pairs[(number - 1) % len(pairs)]],
                generator,
                episode_seed,
                LENGTH_S,
            )
        injections, states = model.run(schedule)
        if guide:
            guide.learn(
                schedule,
                [
                    (
                        injection.state.partition(":")[0],
                        injection.fault,
                        injection.role,
                        "+".join(sorted(injection.active_faults)),
                    )
                    for injection in injections
                ],
                states,
            )
        for name, rule in DEFECTS.items():
            if name not in first_episodes and rule(injections):
                first_episodes[name] = number
    return {name: first_episodes.get(name, episodes + 1) for name in DEFECTS}


def pair_schedule(
    pair: Sequence[ScheduleGenerator], base_generator: ScheduleGenerator, seed: int, length: float
) -> Schedule:
    """Return a schedule of ``length`` seconds with one fault from each generator in ``pair``, in quick succession."""
    rng, at, actions = RandomStream(seed, "pair"), 5.0, []
    for single_fault_generator in pair:
        timed_actions = [
            action
            for action in single_fault_generator.generate(rng.below(2**32), length).actions
            if action.at is not None
        ]
        actions += [action.model_copy(update={"at": round(at, 1)}) for action in timed_actions[:1]]
        at += rng.between(0.5, 10.0)
    return base_generator.generate(seed, length).with_actions(actions)


def main(arguments: Sequence[str]) -> int:
    """Print the table."""
    repeats, episodes = (int(arguments[0]) if arguments else 10), (int(arguments[1]) if len(arguments) > 1 else 300)
    generator = ScheduleGenerator(load_topology("web-iscsi"), load_profile("everything"), title="everything")
    single_fault_generators = {
        name: ScheduleGenerator(generator.topology, Profile(mode="any", faults={name: 1})) for name in generator.names
    }
    first_episodes = {
        strategy: [
            episodes_needed(strategy, seed, episodes, generator, single_fault_generators) for seed in range(repeats)
        ]
        for strategy in STRATEGIES
    }
    print(f"episodes until first exposed, median (95 % interval) of {repeats}; > {episodes}: not exposed\n")
    print(f"| defect | {' | '.join(STRATEGIES)} |\n|---|{'---|' * len(STRATEGIES)}")

    def format_median(values: list[int]) -> str:
        low, high = bootstrap(values)
        middle = statistics.median(values)
        return f"> {episodes}" if middle > episodes else f"{middle:.0f} ({low:.0f} to {high:.0f})"

    for name in DEFECTS:
        print(
            f"| {name} | "
            + " | ".join(format_median([trial[name] for trial in first_episodes[strategy]]) for strategy in STRATEGIES)
            + " |"
        )
    print(
        "| all of them | "
        + " | ".join(
            format_median([max(trial.values()) for trial in first_episodes[strategy]]) for strategy in STRATEGIES
        )
        + " |"
    )
    print(
        f"| of {len(DEFECTS)}, shown within {episodes} | "
        + " | ".join(
            format(
                statistics.mean(
                    sum(value <= episodes for value in trial.values()) for trial in first_episodes[strategy]
                ),
                ".1f",
            )
            for strategy in STRATEGIES
        )
        + " |"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
