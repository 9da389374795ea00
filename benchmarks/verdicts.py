"""Check on real guests, in virtual time, that verdicts do not depend on what should not matter.

    python -m benchmarks.verdicts {pairs,waits,episodes} [--first N] [--status] [-o DIR]

pairs     40 known-bad scenarios, each with a harmless fault before its first action. The expected violations must
          still be found. A fault that is refused or has no effect is replaced by the next one.
waits     60 shipped scenarios with a final wait of two minutes. The verdict must be the same as without it, unless a
          fault does harm by chance.
episodes  150 episodes of the nightly plan with new seeds. An item is one topology, whose episodes share a cluster.

The items are drawn with a fixed seed. Each keeps its runs and its result in a folder below DIR, and the next call
continues with the items that have none. Several processes may share DIR. Delete an item's folder to repeat it.

exit status: 0 all chosen items have run, and no result needs attention; 1 otherwise.
"""

from __future__ import annotations

import argparse
import fcntl
import json
import random
import shutil
import signal
import subprocess
import sys
import textwrap
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, replace
from datetime import date
from functools import partial
from pathlib import Path

import yaml
from pytest_bdd.parser import Scenario, Step

from fenceline.chaos.feature_writer import injection_step
from fenceline.chaos.findings.baseline import load_baseline
from fenceline.chaos.outcome import outcome_from_json
from fenceline.chaos.schedule import Action
from fenceline.chaos.step_writer import StepWriter
from fenceline.core.paths import replace_file
from fenceline.faults import FAULTS, Fault
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.judge import History, judge, load_run
from fenceline.judge.settling import acts_by_chance
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from fenceline.report.availability import Availability
from fenceline.scenario.feature_reader import read_feature
from fenceline.scenario.step_requirements import service_of, topology_of

ROOT = Path(__file__).resolve().parents[1]
BASELINE = ROOT / "nightly/baseline.yaml"
SEED = 3_000_017
PAIRS, WAITS, EPISODES = 40, 60, 150
_FAULTS_PER_PAIR = 5
_OTHER_DRIVERS = {"uml", "libvirt"}
_NOT_RUN = "not run"


@dataclass(frozen=True)
class Row:
    """One line of the table. ``seconds`` and ``unjudged_s`` are the ``Availability`` of an episode."""

    name: str
    verdict: str
    is_good: bool
    remark: str
    folder: str
    seconds: float = 0.0
    unjudged_s: float = 0.0


@dataclass(frozen=True)
class Run:
    """The result of one scenario."""

    verdict: str
    reason: str
    folder: str
    faults: tuple[FaultRecord, ...] = ()


#: Runs something in the given folder.
Item = Callable[[Path], list[Row]]


def shipped_scenarios(folder: str) -> Iterator[Scenario]:
    """Yield the scenarios below ``folder`` that run in virtual time, an outline once for each of its examples."""
    for path in sorted((ROOT / folder).rglob("*.feature")):
        feature = read_feature(path)
        for template in feature.scenarios.values():
            rows = [(row, examples.tags) for examples in template.examples for row in examples.as_contexts()]
            for row, tags in rows or [({}, set())]:
                scenario = template.render(row)
                scenario.tags = feature.tags | template.tags | tags
                if not scenario.tags & _OTHER_DRIVERS:
                    yield scenario


def feature_text(scenario: Scenario, first_action: str = "", last_action: str = "") -> str:
    """Return a feature file with ``scenario`` alone, and the given ``When`` steps."""
    steps = [_step_text(step) for step in scenario.steps]
    if first_action:
        position = next(number for number, step in enumerate(scenario.steps) if step.type != "given")
        steps.insert(position, f"When {first_action}")
    if last_action:
        steps.append(f"When {last_action}")
    tags = " ".join(f"@{tag}" for tag in sorted(scenario.tags))
    body = textwrap.indent("\n".join(steps), "    ")
    return f"Feature: {scenario.feature.name}\n\n  {tags}\n  Scenario: {scenario.name}\n{body}\n"


def _step_text(step: Step) -> str:
    lines = [f"{step.type.capitalize()} {step.name}"]
    if step.docstring is not None:
        lines += ['"""', step.docstring, '"""']
    if step.datatable:
        lines += [f"| {' | '.join(map(str, row))} |" for row in step.datatable.raw()]
    return "\n".join(lines)


def _topology(scenario: Scenario) -> Topology:
    topology = topology_of(scenario.steps, ())
    assert topology, scenario.name
    return topology


def _name(scenario: Scenario) -> str:
    return f"{scenario.name} ({_topology(scenario).name})"


def _call(folder: Path, *command: str) -> None:
    """Run ``command``, with its output in ``folder``. Raise ``KeyboardInterrupt`` if it is interrupted."""
    with (folder / "output.txt").open("w") as output:
        process = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        try:
            status = process.wait()
        finally:
            process.terminate()
            process.wait()
    if status < 0 or status in (130, 143) or "KeyboardInterrupt" in (folder / "output.txt").read_text():
        raise KeyboardInterrupt


def run_feature(text: str, folder: Path) -> Run:
    """Run the one scenario in the feature ``text``, in ``folder``."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    path = folder / "scenario.feature"
    path.write_text(text)
    options = ["-q", "-c", "pyproject.toml", "-p", "no:cacheprovider", "--driver=virtual", f"--fenceline-seed={SEED}"]
    options += [f"--runs-dir={folder}/runs", f"--fenceline-history={folder}/history.sqlite"]
    _call(folder, sys.executable, "-m", "pytest", str(path), *options)
    verdicts = sorted(folder.glob("runs/2*/verdict.json"))
    if not verdicts:
        return Run(_NOT_RUN, "see output.txt", str(folder))
    events, topology = load_run(verdicts[-1].parent)
    judgement, faults = judge(events, topology), tuple(fault_records(History(events, topology)))
    return Run(judgement.verdict, judgement.reason, str(verdicts[-1].parent), faults)


def harmless_faults(topology: Topology, service: str) -> list[Fault]:
    """Return the faults of chaos campaigns that take nothing from the cluster, and at most slow a failover down."""
    nodes = tuple(topology.preferred_nodes(service))
    found = []
    for name, cls in sorted(FAULTS.items()):
        for sample in samples(cls):
            for order in (nodes, nodes[::-1]):
                fault = fault_from_sample(RoleMap(topology, order, service), name, sample)
                if fault and fault not in found and _is_harmless(fault, topology):
                    found.append(fault)
    return found


def _is_harmless(fault: Fault, topology: Topology) -> bool:
    if hasattr(fault, "not_in_chaos") or (hasattr(fault, "chaos_exclusion") and fault.chaos_exclusion(topology)):
        return False
    impact = fault.impact(topology)
    return replace(impact, slower_s=0.0, slower_actions=frozenset(), fencing_slower=frozenset()) == Impact()


def pairs() -> list[Item]:
    """Return the known-bad scenarios, without those about a healthy cluster: no fault is harmless there."""
    scenarios = []
    for scenario in shipped_scenarios("features/known_bad"):
        expected = [step.name for step in scenario.steps if step.name.endswith("is expected to be violated")]
        if expected and not any("healthy cluster" in text for text in expected):
            scenarios.append(scenario)
    return [partial(run_pair, scenario) for scenario in random.Random(SEED).sample(scenarios, PAIRS)]


def drawn_faults(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield (name, step) of the harmless faults to try in ``scenario``. Each kind of fault is equally likely."""
    topology, service = _topology(scenario), service_of(scenario.steps)
    faults, rng = harmless_faults(topology, service), random.Random(f"{SEED} {_name(scenario)}")
    names = sorted({fault.name for fault in faults})
    rng.shuffle(names)
    for name in names[:_FAULTS_PER_PAIR]:
        fault = rng.choice([each for each in faults if each.name == name])
        action = Action.model_validate({"fault": name, "with": asdict(fault), "at": 0})
        yield name, injection_step(action, StepWriter(topology, service))


def run_pair(scenario: Scenario, folder: Path) -> list[Row]:
    """Run ``scenario`` with the first of its drawn faults that takes effect. It passes only with its violations."""
    replaced: list[str] = []
    for name, step in drawn_faults(scenario):
        run = run_feature(feature_text(scenario, first_action=step), folder / name)
        has_effect = any(record.begin.fault == name and record.confirmed_ns for record in run.faults)
        if run.verdict == Verdict.BROKEN or (has_effect and run.verdict != Verdict.INVALID):
            remark = "; ".join([f"with: {step}", *replaced, run.reason])
            return [Row(_name(scenario), run.verdict, run.verdict == Verdict.PASS, remark, run.folder)]
        replaced.append(f"instead of {name} ({run.verdict}: {run.reason})")
    return [Row(_name(scenario), _NOT_RUN, False, "; ".join(replaced), str(folder))]


def waits() -> list[Item]:
    """Return the scenarios that get a final wait."""
    scenarios = random.Random(SEED).sample(list(shipped_scenarios("features")), WAITS)
    return [partial(run_wait, scenario) for scenario in scenarios]


def run_wait(scenario: Scenario, folder: Path) -> list[Row]:
    """Run ``scenario`` with a final wait. Shipped scenarios pass, so the plain one runs only if that does not."""
    longer = run_feature(feature_text(scenario, last_action="2 minutes pass"), folder / "longer")
    is_by_chance = any(acts_by_chance(record.begin.impact) for record in longer.faults)
    remarks = ["a fault does harm by chance"] if is_by_chance else []
    is_good = longer.verdict == Verdict.PASS
    if not is_good:
        plain = run_feature(feature_text(scenario), folder / "plain")
        remarks += [f"without the wait: {plain.verdict}", longer.reason]
        has_run = longer.verdict in (Verdict.FAIL, Verdict.UNKNOWN)
        is_good = has_run and (is_by_chance or plain.verdict == longer.verdict)
    return [Row(_name(scenario), longer.verdict, is_good, "; ".join(remarks), longer.folder)]


def episodes() -> list[Item]:
    """Return a campaign for each topology of the nightly plan."""
    nightly = yaml.safe_load((ROOT / "nightly/plan.yaml").read_text())
    names = random.Random(SEED).sample(nightly["topologies"], len(nightly["topologies"]))
    items: list[Item] = []
    for number, name in enumerate(names):
        count = len(range(number, EPISODES, len(names)))
        plan = nightly | {"topologies": [name], "episodes": count, "seed": SEED + number}
        items.append(partial(run_campaign, plan | {"clusters": 1, "min_decided": 1, "triage": 0}))
    return items


def run_campaign(plan: dict, folder: Path) -> list[Row]:
    """Run or resume the campaign ``plan``, which has one topology. Return a row for each episode."""
    path = folder / "plan.yaml"
    path.write_text(yaml.safe_dump(plan))
    command = ("chaos", "nightly", str(path), "--baseline", str(BASELINE), "-o", str(folder / "runs"))
    _call(folder, str(Path(sys.executable).with_name("fenceline")), *command)
    paths = (folder / f"runs/episodes/{number:05d}/outcome.json" for number in range(plan["episodes"]))
    return [episode_row(plan["topologies"][0], path) for path in paths]


def episode_row(topology: str, path: Path) -> Row:
    """Return the row of the episode whose outcome is in the file ``path``."""
    name = f"{topology} {path.parent.name}"
    if not path.exists():
        return Row(name, _NOT_RUN, False, "see output.txt", str(path.parents[3]))
    outcome, baseline = outcome_from_json(path.read_text()), load_baseline(BASELINE, date.today())
    verdict, is_good = str(outcome.verdict), outcome.verdict is Verdict.PASS
    if outcome.failed:
        findings = (replace(finding, topology=topology) for finding in outcome.all_findings)
        is_good = all(map(baseline.accepts, findings)) and not outcome.is_broken
        verdict += ", in the baseline" if is_good else ", not in the baseline"
    availability = outcome.availability or Availability(0.0, 0.0)
    return Row(name, verdict, is_good, outcome.reason, outcome.folder, availability.seconds, availability.unjudged_s)


def run_once(item: Item, folder: Path) -> None:
    """Run ``item`` in ``folder``, unless it has a result or another process is running it."""
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        if not (folder / "result.json").exists():
            rows = item(folder)
            replace_file(folder / "result.json", json.dumps([asdict(row) for row in rows]))
            print(f"{folder}: {', '.join(row.verdict for row in rows)}", flush=True)


def table(rows: list[Row]) -> str:
    """Return ``rows`` as Markdown, and their totals. An episode that has passed is only counted."""
    lines = ["| Run | Verdict | Needs attention | Remark | Folder |", "|---|---|---|---|---|"]
    for row in rows:
        if not (row.seconds and row.verdict == Verdict.PASS):
            cells = row.name, row.verdict, "" if row.is_good else "yes", row.remark, row.folder
            lines.append(f"| {' | '.join(' '.join(cell.replace('|', '/').split()) for cell in cells)} |")
    counts = Counter(row.verdict for row in rows)
    lines += ["", "; ".join(f"{count} {verdict}" for verdict, count in sorted(counts.items()))]
    if seconds := sum(row.seconds for row in rows):
        lines.append(str(Availability(seconds, sum(row.unjudged_s for row in rows))))
    return "\n".join(lines)


def main() -> int:
    """Run the items that have no result yet, and print the table."""
    modes = {"pairs": pairs, "waits": waits, "episodes": episodes}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=modes)
    parser.add_argument("--first", type=int, metavar="N", help="only the first N items")
    parser.add_argument("--status", action="store_true", help="run nothing, and only print the table")
    parser.add_argument(
        "-o", "--output", type=Path, default=ROOT / "reports/verdicts", metavar="DIR", help="default: reports/verdicts"
    )
    options = parser.parse_args()
    items = modes[options.mode]()[: options.first]
    folders = [options.output.resolve() / options.mode / f"{number:02d}" for number in range(len(items))]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        for item, folder in zip(items, folders, strict=True):
            if not options.status:
                run_once(item, folder)
    except KeyboardInterrupt:
        print("interrupted; the same command continues")
    results = [folder / "result.json" for folder in folders if (folder / "result.json").exists()]
    rows = [Row(**row) for path in results for row in json.loads(path.read_text())]
    print(f"{table(rows)}\n{len(results)} of {len(items)} items have run")
    return int(len(results) < len(items) or not all(row.is_good for row in rows))


if __name__ == "__main__":
    sys.exit(main())
