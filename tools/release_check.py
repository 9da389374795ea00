"""Run the checks of a release that have no result yet.

Each result is appended to reports/release/results.jsonl with the last commit that changed the code, and the check
continues from that file. Git does not track it: copy the folder to continue on another machine. Change no code until
every check has a result. After a fix, repeat what it affects with --since. For the next release, delete the folder.

Explain everything that did not pass in reports/release/explanations.yaml, as {its name: the explanation}.
Then put the summary into git's history: git tag -a VERSION --cleanup=verbatim -F reports/release/summary.md

exit status: 0 all checks have run, and passed or are explained; 1 otherwise; 2 the code has uncommitted changes.
"""

from __future__ import annotations

import argparse
import json
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from fnmatch import fnmatch
from pathlib import Path
from xml.etree import ElementTree

import yaml

from benchmarks import parity
from tools.reference import seeded_defects

ROOT = Path(__file__).resolve().parents[1]
PAGES, OUTPUT = ROOT / "docs/reference", ROOT / "reports/release"
RESULTS, EXPLANATIONS, SUMMARY = OUTPUT / "results.jsonl", OUTPUT / "explanations.yaml", OUTPUT / "summary.md"
#: Fixed before the first run, and never used until then. The nth topology's campaign has the seed ``SEED + n``.
SEED = 3_000_111
EPISODES = 200
PARTS = {
    "features": "All of `features/` in virtual time",
    "episodes": f"{EPISODES} episodes of the nightly plan",
    "acceptance": "Plain `pytest features/` on `uml`, with Debian 12 and 13",
    "drivers": "iSCSI, DRBD and NFS under packet drop, power-off and CPU overload, and `fence_virsh`, on `libvirt`",
    "hosts": "Other hosts and users",
    "tests": "The static checks, the corpus, both tiers of tests, and `.ci/other-checks`",
}
PASS, SKIPPED = "PASS", "skipped"
_CODE = (
    "harness",
    "steps",
    "features",
    "topologies",
    "nightly",
    "script",
    "pyproject.toml",
    "release/*.py",
    "release/*.sh",
)
_AS_USER = "unshare --user --map-user=1000 --map-group=1000 "
_WHEEL = "script/installed --driver=uml"
_HOST_CHECKS = {
    **{
        f"the container: {part}": f"script/check-container {part}"
        for part in ("unprivileged", "privileged", "gitlab", "github")
    },
    "a cloud image": ".venv/bin/pytest release/test_provision.py -k stand_in",
    "KVM on Debian 13": "script/check-kvm-host",
    "the contract of the live faults": ".venv/bin/python -m benchmarks.attach.contract",
    "every feature on every kind of cluster": ".venv/bin/python -m benchmarks.feature_matrix",
    "the wheel on Debian 12, as root": _WHEEL,
    "the wheel on Debian 12, as an ordinary user": _AS_USER + _WHEEL,
    "the wheel on Debian 13, as root": f"script/bare trixie sh -c 'script/bootstrap && {_WHEEL}'",
    "the wheel on Debian 13, as an ordinary user": f"script/bare trixie sh -c 'script/bootstrap && {_AS_USER}{_WHEEL}'",
    "attach through a jump host": ".venv/bin/python -m benchmarks.attach.access --release bookworm",
    "provisioning by script, sweep and --keep-on-failure": ".venv/bin/pytest release/test_workflows.py",
    "a journal replay, and the probes of live clusters": ".venv/bin/pytest release/test_realism.py",
    "nightly failures that our own configuration caused": ".venv/bin/pytest release/test_nightly.py",
    "declared services and real scripts": ".venv/bin/pytest release/test_provision.py -k 'not stand_in'",
    "every kind of probe on every driver": ".venv/bin/pytest release/test_probes.py",
    "clients, load and data": ".venv/bin/pytest release/test_clients.py",
    "sites with provision and tune": ".venv/bin/pytest release/test_sites.py",
    "sites in real time": "script/features features/sites --fenceline-all --driver=uml -m 'not known_bad'",
    "remedies for planted mistakes": ".venv/bin/pytest release/test_remedies.py",
    "tune on keepalived": ".venv/bin/pytest release/test_tune.py -k keepalived",
}


@dataclass(frozen=True)
class Check:
    """One command, which runs again as a whole if it is interrupted. A campaign also has a ``plan``."""

    part: str
    name: str
    command: str
    plan: dict[str, object] | None = None

    def matches(self, text: str) -> bool:
        """Return whether ``text`` is its part, or a glob pattern for its name."""
        return text == self.part or fnmatch(self.name, text)

    @property
    def folder(self) -> Path:
        """The folder of its output and its runs."""
        return OUTPUT / self.part / "".join(char if char.isalnum() else "-" for char in self.name)


@dataclass(frozen=True)
class Result:
    """What a check gave. ``outcomes`` has PASS, "skipped" or the failure for each of its scenarios or episodes."""

    part: str
    name: str
    commit: str
    begun: str
    seconds: int
    outcomes: dict[str, str]
    defects: list[dict] = field(default_factory=list)  # the rows of ``seeded_defects.matrix``
    repeated_on: str = ""  # the commit on which only its failed scenarios ran again

    @property
    def failures(self) -> dict[str, str]:
        """The outcomes that need an explanation."""
        return {name: text for name, text in self.outcomes.items() if text not in (PASS, SKIPPED)}


def all_checks() -> Iterator[Check]:
    """Yield everything that a release needs."""
    options = f"-q --fenceline-seed={SEED} --runs-dir={{folder}}/runs --junitxml={{folder}}/junit.xml"
    others = [line for line in (ROOT / ".ci/other-checks").read_text().splitlines() if not line.startswith("#")]
    for command in ("script/check", "script/corpus", "script/test -q --integration", *others):
        yield Check("tests", command, command)
    for release in ("bookworm", "trixie"):
        yield Check("acceptance", f"acceptance on {release}", f"script/features --release={release} {options}")
    for path in sorted(ROOT.glob("features/**/*.feature")):
        name = str(path.relative_to(ROOT))
        yield Check("features", name, f".venv/bin/pytest {name} --driver=virtual {options}")
    for fault in ("packet_drop", "power_off", "cpu_overload"):
        test = f"features/storage/basic_faults.feature -k {fault}"
        yield Check("drivers", f"{fault} on libvirt", f"script/features {test} --driver=libvirt {options}")
    yield Check("drivers", "fence_virsh on libvirt", f"script/features -m libvirt --driver=libvirt {options}")
    nightly = yaml.safe_load((ROOT / "nightly/plan.yaml").read_text())
    topologies = nightly["topologies"]
    for number, topology in enumerate(topologies):
        episodes = len(range(number, EPISODES, len(topologies)))
        plan = nightly | {"topologies": [topology], "episodes": episodes, "clusters": 1, "min_decided": 1, "triage": 0}
        command = (
            ".venv/bin/fenceline chaos nightly {folder}/plan.yaml --baseline nightly/baseline.yaml -o {folder}/runs"
        )
        yield Check("episodes", topology, command, plan | {"seed": SEED + number})
    yield from (Check("hosts", name, command) for name, command in _HOST_CHECKS.items())


def outcomes_in(check: Check, status: int) -> dict[str, str]:
    """Return the outcomes of ``check``, whose command has ended with ``status``. Whatever is missing is a failure."""
    outcomes, expected_statuses = {}, {0}
    if check.plan:
        for number in range(int(str(check.plan["episodes"]))):
            path = check.folder / f"runs/episodes/{number:05d}/outcome.json"
            raw = json.loads(path.read_text()) if path.exists() else {"verdict": "BROKEN", "reason": "it has not run"}
            outcomes[f"{check.name} {number}"] = PASS if raw["verdict"] == PASS else "{verdict}: {reason}".format(**raw)
    elif (report := check.folder / "junit.xml").exists():
        for case in ElementTree.parse(report).iter("testcase"):
            problems = [each.get("message") or each.tag for each in case if each.tag in ("failure", "error")]
            outcome = problems[0].partition("\n")[0] if problems else PASS if case.find("skipped") is None else SKIPPED
            name = f"{check.name}::{case.get('name')}"
            outcomes[name] = outcome if outcomes.get(name, PASS) == PASS else outcomes[name]
    if set(outcomes.values()) - {PASS, SKIPPED}:
        expected_statuses |= {1, 3}
    if status not in expected_statuses or not outcomes:
        outcomes[check.name] = f"exit status {status}" if status else PASS
    return {name: text.replace(str(ROOT), ".")[:300] for name, text in outcomes.items()}


def run(check: Check, commit: str) -> Result | None:
    """Run ``check``, and return its result, or None if it was interrupted."""
    shutil.rmtree(check.folder, ignore_errors=True)
    check.folder.mkdir(parents=True)
    if check.plan:
        (check.folder / "plan.yaml").write_text(yaml.safe_dump(check.plan))
    command = [word.replace("{folder}", str(check.folder)) for word in shlex.split(check.command)]
    begun = datetime.now(UTC)
    with (check.folder / "output.txt").open("w") as output:
        status = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
    is_pytest = "--junitxml" in check.command
    if status < 0 or status in (130, 143) or (is_pytest and status == 2 and "collect" not in _last_line(check)):
        return None
    rows = seeded_defects.matrix(sorted(check.folder.glob("runs/2*"))) if check.part == "features" else []
    seconds, when = round((datetime.now(UTC) - begun).total_seconds()), begun.isoformat(timespec="minutes")
    return Result(check.part, check.name, commit, when, seconds, outcomes_in(check, status), list(map(asdict, rows)))


def run_or_repeat(check: Check, commit: str, earlier: Result | None) -> Result | None:
    """Run ``check``, or only the scenarios of a feature file that failed in ``earlier``.

    The other outcomes are kept, so the combined result has the earlier commit.
    """
    if earlier is None or check.part != "features" or check.name in earlier.failures:
        return run(check, commit)
    command = check.command.replace(check.name, shlex.join(earlier.failures), 1)
    if (result := run(replace(check, command=command), earlier.commit)) is None:
        return None
    defects = {(row["scenario"], row["topology"]): row for row in (*earlier.defects, *result.defects)}
    outcomes = earlier.outcomes | result.outcomes
    return replace(result, outcomes=outcomes, defects=list(defects.values()), repeated_on=commit)


def _last_line(check: Check) -> str:
    return "".join((check.folder / "output.txt").read_text().splitlines()[-2:])


def load_results() -> list[Result]:
    """Return all recorded results, oldest first."""
    return [Result(**json.loads(line)) for line in RESULTS.read_text().splitlines()] if RESULTS.exists() else []


def _latest(results: Iterable[Result]) -> dict[tuple[str, str], Result]:
    return {(result.part, result.name): result for result in results}


def _counts(results: Iterable[Result]) -> str:
    kinds = (text if text in (PASS, SKIPPED) else "other" for result in results for text in result.outcomes.values())
    return ", ".join(f"{count} {kind}" for kind, count in sorted(Counter(kinds).items())) or "not run"


def summary(checks: list[Check], results: list[Result], explanations: dict[str, str]) -> str:
    """Return the first and the latest result of each check, as Markdown."""
    first, latest = _latest(reversed(results)), _latest(results)
    lines = [
        "# Release check\n",
        "A part is repeated only after a fix, or if a busy host disturbed it. The first results show what was found.\n",
        "| Part | Commands run | First results | On commit | Latest results | On commits |\n|---|---|---|---|---|---|",
    ]
    for part, title in PARTS.items():
        keys = [(check.part, check.name) for check in checks if check.part == part]
        done = [key for key in keys if key in latest]
        row = [title, f"{len(done)} of {len(keys)}"]
        for table in (first, latest):
            commits = (commit for key in done for commit in (table[key].commit, table[key].repeated_on) if commit)
            row += _counts(table[key] for key in done), ", ".join(dict.fromkeys(commits))
        lines.append(f"| {' | '.join(row)} |")
    lines.append("\n## Platforms\n\n| Check | Result | Commit |\n|---|---|---|")
    for check in (check for check in checks if check.part in ("drivers", "hosts")):
        result = latest.get((check.part, check.name))
        lines.append(f"| {check.name} | {_counts(filter(None, [result]))} | {result.commit if result else ''} |")
    lines.append("\n## What did not pass\n\n| Name | Result | Explanation | Latest result |\n|---|---|---|---|")
    failures = {name: (text, latest[each.part, each.name]) for each in results for name, text in each.failures.items()}
    for name, (text, last) in failures.items():
        now = "not passed" if name in last.failures else last.outcomes.get(name, "removed")
        now += f" on {last.repeated_on or last.commit}"
        cells = f"`{name}`", text, explanations.get(name, "**unexplained**"), now
        lines.append(f"| {' | '.join(cell.replace('|', '/') for cell in cells)} |")
    return "\n".join(lines) + "\n"


def write_pages(checks: list[Check]) -> bool:
    """Write the summary and the page of seeded defects. Return whether all checks have passed or are explained."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    EXPLANATIONS.touch()
    results, explanations = load_results(), yaml.safe_load(EXPLANATIONS.read_text()) or {}
    latest = _latest(results)
    SUMMARY.write_text(summary(checks, results, explanations))
    features = [latest.get((check.part, check.name)) for check in checks if check.part == "features"]
    if all(features):  # a part of the table would look as if the other defects did not exist
        rows = [seeded_defects.Row(**row) for result in filter(None, features) for row in result.defects]
        (PAGES / "seeded-defects.md").write_text(seeded_defects.page(sorted(rows, key=lambda row: row.scenario)))
    missing = sum((check.part, check.name) not in latest for check in checks)
    unexplained = {name for result in results for name in result.failures} - explanations.keys()
    print(f"{missing} of {len(checks)} commands have not run; {len(unexplained)} results are unexplained: {SUMMARY}")
    return not missing and not unexplained


def _record(check: Check, result: Result) -> None:
    with RESULTS.open("a") as file:
        file.write(json.dumps(asdict(result)) + "\n")
    if check.part == "features":
        rows = parity.read_rows()
        parity.record(rows, check.folder / "runs")
        parity.write_rows(rows)
        parity.PAGE.write_text(parity.page(rows))
    print(f"{check.name}: {_counts([result])} in {result.seconds} s", flush=True)
    for name, text in result.failures.items():
        print(f"  {name}: {text}", flush=True)


def _run_all(checks: list[Check], jobs: int, earlier: dict[tuple[str, str], Result]) -> None:
    commit = _git("log", "-1", "--format=%h", "--abbrev=8", "--", *_CODE)
    with ThreadPoolExecutor(jobs) as pool:
        futures = {
            pool.submit(run_or_repeat, check, commit, earlier.get((check.part, check.name))): check for check in checks
        }
        try:
            for future in as_completed(futures):
                if (result := future.result()) is None:
                    raise KeyboardInterrupt
                _record(futures[future], result)
        finally:
            pool.shutdown(cancel_futures=True)


def _git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()


def _results_since(commit: str | None) -> list[Result]:
    if commit is None:
        return load_results()
    recent = _git("rev-list", f"{commit}^..HEAD").split()
    return [result for result in load_results() if any(each.startswith(result.commit) for each in recent)]


def main() -> int:
    """Run the selected checks."""
    parser = argparse.ArgumentParser(
        "script/release-check", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("text", nargs="*", help=f"only these parts ({', '.join(PARTS)}), or names such as '*drbd*'")
    parser.add_argument("--since", metavar="COMMIT", help="also run the checks whose results are older than COMMIT")
    parser.add_argument("--status", action="store_true", help="run nothing, and only write the summary")
    parser.add_argument(
        "--strict", action="store_true", help="repeat what has failed, and exit with 0 only if all chosen checks pass"
    )
    parser.add_argument("-j", "--jobs", type=int, default=2, help="simulations at a time (default: 2)")
    options = parser.parse_args()
    try:
        checks, earlier = list(all_checks()), _latest(_results_since(options.since))
    except subprocess.CalledProcessError:
        parser.error(f"--since: {options.since} is not a commit of this clone; see git log")
    for text in options.text:
        if not any(check.matches(text) for check in checks):
            parser.error(f"no check is called {text!r}; for a part of a name, write '*{text}*'")
    chosen = [check for check in checks if not options.text or any(map(check.matches, options.text))]
    done = {key for key, result in earlier.items() if not (options.strict and result.failures)}
    selected = [check for check in chosen if (check.part, check.name) not in done and not options.status]
    if selected and (changes := _git("status", "--porcelain", "--", *_CODE)):
        parser.error(f"a result must belong to a commit; commit these first:\n{changes}")
    print(f"{len(selected)} commands to run; their output is in {OUTPUT}", flush=True)
    try:
        for part in PARTS:  # machines in real time need the host to themselves
            jobs = options.jobs if part in ("features", "episodes") else 1
            _run_all([check for check in selected if check.part == part], jobs, earlier)
    except KeyboardInterrupt:
        print("interrupted; the same command continues")
        write_pages(checks)
        return 130
    is_complete, latest = write_pages(checks), _latest(_results_since(options.since))
    results = (latest.get((check.part, check.name)) for check in chosen)
    return int(not (all(result and not result.failures for result in results) if options.strict else is_complete))


if __name__ == "__main__":
    sys.exit(main())
