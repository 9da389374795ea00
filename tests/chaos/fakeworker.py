"""A worker without clusters: ``python -m tests.chaos.fakeworker SCRIPT``.

SCRIPT is a JSON file that maps an episode's number to its behaviour: "hang", "die", "fail", or "fill" (the disk). An
experiment's runs follow the entry "experiments" instead. Each episode adds a line to the ``.episodes`` file next to the
script.
"""

from __future__ import annotations

import json
import os
import sys
import threading
from pathlib import Path

from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, save_schedule
from fenceline.chaos.workers.process import serve
from fenceline.model.verdict import Verdict
from fenceline.report.stats import Duration
from tests.small_disk import fill


def main() -> None:
    script = Path(sys.argv[1])
    behaviours = json.loads(script.read_text())

    def run_episode(schedule: Schedule, folder: Path, origin: str) -> Outcome:
        with script.with_suffix(".episodes").open("a") as record:
            record.write(f"{int(folder.name)} {schedule.seed} {os.getpid()}\n")
        behaviour = behaviours.get("experiments" if origin.startswith("an experiment") else str(int(folder.name)), "")
        if behaviour == "hang":
            threading.Event().wait()
        if behaviour == "die":
            os._exit(9)
        threading.Event().wait(behaviours.get("takes", 0.0))
        run = folder / "run"
        run.mkdir(parents=True)
        save_schedule(schedule, run)
        (run / "events.jsonl").write_text("x" * 5000)
        (run / "run.json").write_text("{}")
        (run / "timeline.svg").write_text('<svg><g id="a"/></svg>')
        if behaviour == "fill":
            fill(folder.parents[2])
        hits = (("steady", "stun", "serves", ""),)
        if behaviour.startswith("fail"):
            return Outcome(
                Verdict.FAIL,
                "single mount: twice",
                ("single mount",),
                str(run),
                1,
                hits,
                ("steady", "fencing"),
                findings=(Finding((Violation("single mount", "twice"),), behaviour[5:] or "fence-race"),),
            )
        return Outcome(
            Verdict.PASS,
            "all invariants hold",
            (),
            str(run),
            1,
            hits,
            ("steady",),
            (Duration(3.0),),
            Duration(8.0),
            12.0,
        )

    serve(run_episode, sys.stdin, sys.stdout)


if __name__ == "__main__":
    main()
