"""Compare the blind, pairs and guided strategies by the episodes they need to hit rare fault combinations.

    python benchmarks/chaos_guidance.py [REPEATS [EPISODES]]

This benchmark uses a model of ``web-iscsi`` instead of a cluster. The model knows the phases of a failover, with the
times measured on an idle host, and so the state in which each action strikes. Each seeded defect is a predicate over
those hits. ``chaos_planted`` makes the same comparison on real clusters.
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
BOOTS_S = 20.0
LENGTH_S = 60.0
NODES = ("rs-01", "rs-02")
STRATEGIES = ("blind", "pairs", "guided")


@dataclass(frozen=True)
class Hit:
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

    def play(self, schedule: Schedule) -> tuple[list[Hit], list[str]]:
        """Return the hits of ``schedule`` and the sequence of cluster states."""
        active_node, lost_at, back_at, lost_node = "rs-01", None, 0.0, None
        hits: list[Hit] = []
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
            hits.append(Hit(at, action.fault, state, role, running))
            states.append(state)
            footprint = self._generator.footprint(action, schedule.length)
            active_faults.append(
                (footprint.end_s if action.at is not None else at + (action.lasts or 3.0), action.fault)
            )
            loses = target in NODES and any(target in impact.lost | impact.victims for impact in footprint.impacts)
            if loses and lost_at is None:
                lost_at, lost_node = at, target
                back_at = at + max(action.lasts or 0.0, PHASES[-1][1]) + BOOTS_S
                if target == active_node:
                    active_node = NODES[1 - NODES.index(target)]
                    states += [name for name, _ in PHASES]
                    queue += [
                        (at + self._anchor_offset_s(anchored.after) + anchored.delay, anchored)
                        for anchored in waiting
                        if self._anchor_offset_s(anchored.after) is not None
                    ]
                    waiting = []
        return hits, states

    @staticmethod
    def _anchor_offset_s(anchor: str) -> float | None:
        return {"fencing starts": 1.2}.get(
            anchor,
            2.2
            if "mount" in anchor
            else 3.6
            if "VIP" in anchor
            else 1.9
            if "fenced" in anchor
            else 8.0
            if "boots" in anchor
            else None,
        )

    @staticmethod
    def _target(action, active_node: str) -> str:
        node = action.parameters.get("node") or next(iter(action.parameters.get("nodes", ())), "")
        return active_node if node == ACTIVE_NODE_NOW else str(node)


def _hit(fault: str | None = None, state: str = "", role: str = "", beside: str = "") -> Callable[[list[Hit]], bool]:
    def rule(hits: list[Hit]) -> bool:
        return any(
            (fault is None or hit.fault == fault)
            and hit.state.startswith(state)
            and (not role or hit.role == role)
            and (not beside or beside in hit.active_faults)
            for hit in hits
        )

    return rule


#: The seeded defects. A single fault in a steady cluster exposes none of them.
DEFECTS: dict[str, Callable[[list[Hit]], bool]] = {
    "stop of the service hangs only under load": _hit("service-kill", role="serves", beside="cpu-overload"),
    "fencing device slow while a node is lost": _hit("power-off", beside="fence-device-slow"),
    "standby can't start it: its log disk is full": _hit("power-off", role="serves", beside="disk-full"),
    "a stun during the take-over of the file system": _hit("stun", "taking over: filesystem"),
    "heartbeat trouble while fencing": _hit("network-cut", "fencing"),
    "a daemon dies while the address is taken over": _hit("daemon-kill", "taking over: vip"),
    "the session breaks while it is mounted": _hit("session-reset", "taking over"),
    "an administrator moves the service while degraded": _hit("move", "degraded"),
    "the clock jumps while detecting": _hit("clock-step", "detecting"),
    "a second failure of the service while degraded": _hit("service-kill", "degraded", "serves"),
    "standby while a disk is slow": _hit("standby", role="serves", beside="disk-delay"),
    "a hang just as the daemon starts": _hit("hang", "taking over: daemon"),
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
        hits, states = model.play(schedule)
        if guide:
            guide.learn(
                schedule,
                [
                    (hit.state.partition(":")[0], hit.fault, hit.role, "+".join(sorted(hit.active_faults)))
                    for hit in hits
                ],
                states,
            )
        for name, rule in DEFECTS.items():
            if name not in first_episodes and rule(hits):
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
        name: ScheduleGenerator(generator.topology, Profile(ground="any", faults={name: 1})) for name in generator.names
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
