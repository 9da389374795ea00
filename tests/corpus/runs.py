"""Saved runs: how they are packed into the corpus, and what the judge says about them."""

from __future__ import annotations

import hashlib
import json
import lzma
import re
import tempfile
from pathlib import Path

from fenceline.judge.verdict import judge, load_run
from fenceline.model.event import Event, repeatable_lines
from fenceline.model.run_folder import check_hashes, run_hashes
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from tests.corpus import DATA

RUNS = DATA / "runs"
_FILES = ("run.json", "topology.yaml", "events.jsonl")
#: The keys of run.json that describe the run. The others describe the host that it ran on.
_FACTS = ("scenario", "topology", "seed", "driver", "traffic", "bursts", "versions")


def archives() -> dict[str, Path]:
    """Return the corpus's runs by name, such as ``tour/web-iscsi-heartbeat-cut``."""
    return {
        f"{path.parent.name}/{path.name.removesuffix('.json.xz')}": path for path in sorted(RUNS.glob("*/*.json.xz"))
    }


def portable_files(run_folder: Path) -> dict[str, str]:
    """Return the text of each file that the judge reads, without anything about this host."""
    check_hashes(run_folder)
    files = {
        name: (run_folder / name).read_text().replace(str(Path.cwd()), ".").replace(str(run_folder.parent), "runs")
        for name in _FILES
    }
    facts = {key: value for key, value in json.loads(files["run.json"]).items() if key in _FACTS}
    facts["sha256"] = {name: hashlib.sha256(files[name].encode()).hexdigest() for name in run_hashes(run_folder)}
    return files | {"run.json": json.dumps(facts)}


def pack(run_folder: Path, group: str) -> Path:
    """Add the run in ``run_folder`` to the folder ``group`` of the corpus, and return its archive."""
    files = portable_files(run_folder)
    facts = json.loads(files["run.json"])
    stem = re.sub(r"[^a-z0-9]+", "-", f"{facts['topology']} {facts['scenario']}".lower())[:90].strip("-")
    path = RUNS / group / f"{stem}-{timing_hash(files['events.jsonl'])[:6]}.json.xz"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(lzma.compress(json.dumps(files).encode()))
    return path


def replace(group: str, folder: Path) -> None:
    """Replace the archives of ``group`` with the finished runs in ``folder``.

    Raises:
        SystemExit: If no run has a verdict. The archives are kept.
    """
    verdicts = sorted(folder.glob("*/verdict.json"))
    if not verdicts:
        raise SystemExit(f"no run of {group} reached a verdict; its saved runs are unchanged")
    for archive in (RUNS / group).iterdir():
        archive.unlink()
    for verdict in verdicts:
        pack(verdict.parent, group)


def unpack(archive: Path) -> dict[str, str]:
    """Return the text of each file of a run, by file name."""
    return json.loads(lzma.decompress(archive.read_bytes()))


def load(archive: Path) -> tuple[list[Event], Topology]:
    """Return the events and the topology of a run."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in unpack(archive).items():
            Path(folder, name).write_text(text)
        return load_run(folder)


def timing_hash(event_log: str) -> str:
    """Return a hash of when each event happened, on which node, and of which kind it is.

    Titles and messages are left out, so that rewording them does not change the hash.
    """
    events = map(json.loads, repeatable_lines(event_log))
    trace = [(event["t_ns"], event["node"], event["kind"]) for event in events]
    return hashlib.sha256(json.dumps(trace).encode()).hexdigest()


def judged(archive: Path) -> str:
    """Return one line with a run's verdict, the checks that found something, the incidents and the exemptions."""
    judgement = judge(*load(archive))
    # An expected violation is a PASS that has a time.
    notable = sorted(
        f"{result.check}: {result.verdict}" + (f" at {result.at_ns} ns" if result.at_ns else "")
        for result in judgement.results
        if not result.found_nothing or result.at_ns
    )
    incidents = [
        f"{incident.service} down {'at least ' * (incident.end_ns is None)}{incident.seconds:.3f} s"
        for incident in judgement.incidents
    ]
    exemptions = dict.fromkeys(f"exempt: {use.name}" for _, use in judgement.exemptions)
    applicable = sum(result.verdict is not Verdict.NOT_APPLICABLE for result in judgement.results)
    return "; ".join([str(judgement.verdict), f"{applicable} checks", *notable, *incidents, *exemptions])
