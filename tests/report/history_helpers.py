"""What test_history.py shares with other tests."""

from __future__ import annotations

import json

from fenceline.model.run_folder import record_name
from fenceline.report import history


def make_run(
    base,
    number,
    seconds=4.0,
    verdict="PASS",
    scenario="Power-off",
    plus_minus=0.03,
    topology="web",
    host="box",
    origin="x.feature",
    driver="uml",
    phases=None,
    end_ns=2,
    **versions,
):
    folder = base / f"202601{number:02d}-run"
    folder.mkdir(parents=True)
    (folder / "run.json").write_text(
        json.dumps(
            {
                "scenario": scenario,
                "origin": origin,
                "topology": topology,
                "driver": "auto",
                "driver_used": driver,
                "host": host,
                "host_kernel": "6.1",
                "seed": 1,
                "begun": f"2026-01-{number:02d}T00:00:00+00:00",
                "versions": {"pacemaker": "2.1.5", "image": str(number)} | versions,
            }
        )
    )
    (folder / "topology.yaml").write_text("name: web\n")
    record_name(folder)
    incidents = (
        [
            {
                "service": "web",
                "seconds": seconds,
                "plus_minus": plus_minus,
                "start_ns": 1,
                "end_ns": end_ns,
                "phases": [
                    {"name": name, "seconds": took, "plus_minus": 0.02}
                    for name, took in (phases or {"detect": seconds / 2, "fence": seconds / 2}).items()
                ],
            }
        ]
        if seconds
        else []
    )
    (folder / "verdict.json").write_text(
        json.dumps(
            {
                "verdict": verdict,
                "reason": "every <promise> was kept",
                "incidents": incidents,
                "figures": {"seconds": 60.0},
            }
        )
    )
    return folder


def make_runs(base, values, **more):
    for number, seconds in enumerate(values, 1):
        make_run(base, number, seconds, **more)
    return history.load(base)


OLD = [4.0, 4.1, 4.2, 4.3, 4.4, 4.5]
