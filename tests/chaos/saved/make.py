"""Makes the files in this folder with the commands of an earlier release: see README.md.

Only the clusters are fake. The worker answers each episode with a real log of that release's corpus, and the release
judges and records it.
"""

import json
import shutil
import sqlite3
import sys
from contextlib import closing, redirect_stdout
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

from fenceline.chaos.episode import outcome_of
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.schedule import dump_schedule
from fenceline.chaos.workers import process
from fenceline.cli import main
from fenceline.judge.verdict import judge, judgement_to_json, load_run
from fenceline.model.load import dump_topology, load_topology
from fenceline.report import history
from tests.corpus import runs

PLAN = """\
topologies: [haproxy-keepalived]
profiles: {power: 1}
driver: virtual
length: 30s
episodes: 3
seed: 1
"""
IS_1_0 = not Path(history.__file__).parents[1].joinpath("chaos/findings/triage.py").exists()
MERGED = "fencing-off link-loss packet-corrupt packet-duplicate packet-kind-drop packet-reorder service-kill"


def run_episode(schedule, folder, origin):
    from dataclasses import replace

    fails = any(action.fault == "power-off" for action in schedule.actions)
    (archive,) = (runs.RUNS / "chaos").glob(f"haproxy-keepalived-seed-{5039 if fails else 5029}-*")
    run = folder / f"run-{schedule.seed}"
    run.mkdir(parents=True)
    files = runs.unpack(archive)
    for name, text in files.items():
        (run / name).write_text(text)
    events, topology = load_run(run)
    judgement = judge(events, topology)
    context = SimpleNamespace(
        run=SimpleNamespace(log=SimpleNamespace(events=lambda: events), folder=run, topology=topology),
        cluster=SimpleNamespace(topology=topology),
        has_cluster=True,
    )
    outcome = outcome_of(judgement, context)
    (run / "verdict.json").write_text(judgement_to_json(judgement))
    if fails and not IS_1_0:
        from fenceline.chaos.findings.incidents import findings_of
        from fenceline.diagnosis.run_record import load_run_record

        outcome = replace(outcome, findings=findings_of(load_run_record(run)))
    begun = datetime.now(UTC).isoformat(timespec="seconds")
    facts = {"begun": begun, "host_kernel": "6.1", "origin": origin, "driver": "virtual", "seed": schedule.seed}
    (run / "run.json").write_text(json.dumps({"scenario": "chaos: power", "topology": topology.name} | facts))
    (run / "events.jsonl").write_text(files["events.jsonl"].replace('"hashed"', '"unhashed"'))
    (run / "topology.yaml").write_text(dump_topology(load_topology(schedule.topology)))
    (run / "schedule.yaml").write_text(dump_schedule(schedule))
    with history.opened(sys.argv[2]) as db:
        history.record_run(db, run)
    with open_chaos_history(sys.argv[2]) as chaos:
        chaos.record(schedule, outcome, begun)
    return outcome


def save(database, file):
    with closing(sqlite3.connect(database)) as db:
        (version,) = db.execute("PRAGMA user_version").fetchone()
        file.write_text("\n".join([f"PRAGMA user_version = {version};", *db.iterdump(), ""]))


def make(out):
    out.mkdir(exist_ok=True)
    process.worker_command = lambda driver, history: (sys.executable, __file__, "worker", str(history))
    main(["init", "--ci", "github"])
    Path("plan.yaml").write_text(PLAN)
    main(["chaos", "nightly", "plan.yaml", "-o", "reports/chaos/night"])
    night = Path("reports/chaos/night")
    from fenceline.chaos.findings.finding import load_findings

    ids = [finding.id for finding in load_findings(night)]
    main(["chaos", "accept", *ids, "--reason", "The directors share a power supply."])
    for file in ("plan.yaml", "baseline.yaml", night / "findings.json", night / "episodes/00001/outcome.json"):
        shutil.copy(file, out)
    save(night / "campaign.sqlite", out / "campaign.sql")
    save("reports/history.sqlite", out / "history.sql")
    if IS_1_0:
        Path("merged.yaml").write_text(f"mode: any\nfaults: {dict.fromkeys(MERGED.split(), 1)}\ninterval: [4s, 5s]\n")
        command = "chaos run web-iscsi --profile merged.yaml --length 120s --seed 1 --dry-run"
    else:
        command = "chaos run haproxy-keepalived --profile network --length 20s --seed 1 --driver virtual --dry-run"
    with (out / "schedule.yaml").open("w") as file, redirect_stdout(file):
        main(command.split())
    if not IS_1_0:
        save(night / "triage/campaign.sqlite", out / "triage.sql")
        shutil.copy(out / "schedule.yaml", "base.yaml")
        main(["chaos", "sweep", "base.yaml", "--fault", "hang", "node=lb1", "--max-runs", "1", "-o", "sweep"])
        save("sweep/campaign.sqlite", out / "sweep.sql")


if __name__ == "__main__":
    if sys.argv[1] == "worker":
        process.serve(run_episode, sys.stdin, sys.stdout)
    else:
        make(Path(sys.argv[1]))
