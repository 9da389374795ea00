"""A simulated history: 14 nights of 20 scenarios, as run folders without event logs.

Pacemaker is updated in ``UPDATE_NIGHT``, which does no harm. From ``REGRESSION_NIGHT`` on, a longer token timeout
makes ``REGRESSED`` take 19.4 s instead of 14.7 s. ``python -m tests.report.nights FOLDER`` writes the runs.
"""

from __future__ import annotations

import json
import random
import re
import sys
from functools import cache
from pathlib import Path
from typing import NamedTuple

from fenceline.judge.verdict import judgement_to_json
from fenceline.model.load import dump_topology, load_topology
from fenceline.model.verdict import CheckResult, Incident, Judgement, Phase, Verdict

NIGHTS, UPDATE_NIGHT, REGRESSION_NIGHT = 14, 6, 12
_PHASES = ("detect", "stop", "fence", "storage", "vip", "service", "first reply")


class Scenario(NamedTuple):
    title: str
    topology: str
    phases_s: tuple[float, ...]  # for each of _PHASES


REGRESSED = Scenario(
    "A hung node is fenced and the database relocates", "mysql-iscsi", (2.3, 0, 7.1, 1.2, 0.2, 3.5, 0.4)
)
SCENARIOS = (
    Scenario("Heartbeat cut triggers fence then relocate", "web-iscsi", (0, 0, 2.1, 0.6, 0.2, 0.5, 0.2)),
    Scenario("Power-off of the active node", "web-iscsi", (2.2, 0, 2.3, 0.6, 0.2, 0.5, 0.2)),
    Scenario("Kernel panic on the active node", "web-iscsi", (2.2, 0, 3.4, 0.6, 0.2, 0.5, 0.2)),
    Scenario("The active node loses the service network", "web-iscsi", (12.4, 1.2, 0, 0.4, 0.2, 0.5, 0.2)),
    Scenario("A killed web server is restarted in place", "web-iscsi", (3.1, 0.2, 0, 0, 0, 0.5, 0.1)),
    Scenario("Standby moves the service", "web-iscsi", (0, 1.1, 0, 0.4, 0.2, 0.5, 0.1)),
    Scenario("Power-off of the standby goes unnoticed", "web-iscsi", ()),
    REGRESSED,
    Scenario("The watchdog resets a node that hangs", "web-iscsi-sbd", (2.2, 0, 11.0, 0.6, 0.2, 0.5, 0.2)),
    Scenario("The minority of a partition is fenced", "web-iscsi-3", (2.9, 0, 2.3, 0.6, 0.2, 0.5, 0.2)),
    Scenario("The second fencing level takes over", "web-iscsi-levels", (2.2, 0, 17.3, 0.6, 0.2, 0.5, 0.2)),
    Scenario("Power-off of the DRBD primary", "ledger-drbd", (2.2, 0, 2.3, 2.6, 0.2, 0.3, 0.1)),
    Scenario("The replication link is cut", "ledger-drbd", (6.1, 0, 0, 4.2, 0, 0, 0.3)),
    Scenario("NFS locks survive a failover", "ha-nfs", (2.2, 0, 2.3, 0.7, 0.2, 3.9, 11.2)),
    Scenario("The VRRP backup takes the address", "haproxy-keepalived", (3.1, 0, 0, 0, 0.1, 0, 0.1)),
    Scenario("HAProxy is killed on the master", "haproxy-keepalived", (1.7, 0, 0, 0, 0.6, 0, 0.1)),
    Scenario("Power-off of the Patroni leader", "pgsql-patroni", (18.6, 0, 0, 0, 0, 1.4, 1.1)),
    Scenario("A switchover loses no commit", "pgsql-patroni", (0, 1.3, 0, 0, 0, 1.4, 1.1)),
    Scenario("Sentinel promotes a replica", "redis-sentinel", (5.1, 0, 0, 0, 0, 1.2, 0.6)),
    Scenario("A Galera member is powered off", "mariadb-galera", (5.4, 0, 0, 0, 0, 0.5, 0.3)),
)


@cache
def _topology(name: str) -> tuple[str, str]:
    """Return a shipped topology as a run saves it, and its first service."""
    topology = load_topology(name)
    return dump_topology(topology), next(iter(topology.services))


def judgement_of(scenario: Scenario, night: int) -> Judgement:
    """Return the judgement of ``scenario`` in ``night``, which counts from 1."""
    rng = random.Random(f"{scenario.title} {night}")
    seconds = {name: mean * rng.gauss(1, 0.03) for name, mean in zip(_PHASES, scenario.phases_s, strict=False) if mean}
    if scenario == REGRESSED and night >= REGRESSION_NIGHT:
        seconds["detect"] += 4.7
    phases = tuple(Phase(name, round(value, 3), 0.02) for name, value in seconds.items())
    total_s = round(sum(phase.seconds for phase in phases), 3)
    incident = Incident(_topology(scenario.topology)[1], 20 * 10**9, round((20 + total_s) * 1e9), total_s, 0.02, phases)
    results = (CheckResult("steps", Verdict.PASS, "5 steps passed"),)
    return Judgement(Verdict.PASS, results, (incident,) if phases else (), {"seconds": 40 + total_s})


def make_night(base: Path, night: int) -> list[Path]:
    """Write the run folders of one night into ``base``, and return them in the order of ``SCENARIOS``."""
    folders = []
    for minute, scenario in enumerate(SCENARIOS):
        slug = re.sub(r"\W+", "_", scenario.title.lower())
        folder = base / f"202603{night:02d}T01{minute:02d}00.000-{slug.replace('_', '-')}"
        folder.mkdir(parents=True)
        topology = _topology(scenario.topology)[0]
        if scenario == REGRESSED and night >= REGRESSION_NIGHT:
            topology = re.sub(r"(?m)^(  token: )[\d.]+", r"\g<1>3", topology)
        facts = {
            "scenario": scenario.title,
            "origin": f"features/failover.feature::test_{slug}",
            "topology": scenario.topology,
            "tags": [],
            "seed": 100 + night,
            "driver": "uml",
            "host": "fenceline-ci",
            "host_kernel": "6.1.0",
            "begun": f"2026-03-{night:02d}T01:{minute:02d}:00+00:00",
            "build": f"nightly-{night}",
            "build_number": str(100 + night),
            "versions": {"corosync": "3.1.7-1", "pacemaker": "2.1.5-1" + "+deb12u1" * (night >= UPDATE_NIGHT)},
        }
        (folder / "run.json").write_text(json.dumps(facts))
        (folder / "topology.yaml").write_text(topology)
        (folder / "verdict.json").write_text(judgement_to_json(judgement_of(scenario, night)))
        folders.append(folder)
    return folders


def make_nights(base: Path, nights: int = NIGHTS) -> list[list[Path]]:
    """Write the first ``nights`` nights into ``base``, and return the run folders of each."""
    return [make_night(base, night) for night in range(1, nights + 1)]


if __name__ == "__main__":
    make_nights(Path(sys.argv[1]))
