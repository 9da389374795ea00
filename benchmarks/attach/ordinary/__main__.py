"""Run a whole `fenceline acceptance --live` on a cluster that has none of Fenceline's settings, beside its twin.

    .venv/bin/python -m benchmarks.attach.ordinary [--only WORDS] DIR

"staging" is built with pcs. It is not enabled at boot, has no node names in corosync.conf, runs firewalld, and has a
disabled resource and a ban. "production" has the same node names and key, and those names lead the controller to it.
All machines are in one network namespace, which this program creates. DIR is a new folder for the runs.

The exit status is 1 if a member of production is accepted, the suite does not complete, a verdict or a downtime differs
from the ground truth (see `verdicts`), staging's configuration has changed, or production was touched.
"""

from __future__ import annotations

import argparse
import difflib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from benchmarks.attach.ordinary import clusters
from benchmarks.attach.site import FENCELINE, Site, run, running_site
from benchmarks.attach.verdicts import Comparison, ground_truth
from fenceline.judge import judge_folder
from fenceline.model.run_folder import read_run_facts
from fenceline.scenario.live_plan import read_skipped
from fenceline.signoff.suite import LIVE, collect_scenarios

Checks = Iterator[tuple[str, bool]]
_SUITE_TIMEOUT_S = 3 * 3600


def check_suite(site: Site, only: str | None) -> Checks:
    """Attach to staging, and run its scenarios, or those that the pytest expression ``only`` selects."""
    budget_s = site.topology.services[site.service].failover_budget
    attach = site.on_controller(FENCELINE, "attach", f"--budget={budget_s:g}", "--into", str(site.project))
    mixed = [clusters.DESTINATIONS[0], "root@node2", clusters.DESTINATIONS[2]]
    refusal = subprocess.run([*attach, *mixed], capture_output=True, text=True, timeout=300, check=False)
    yield "a namesake from production is refused", "another cluster" in refusal.stderr and not site.project.exists()
    before, logins = clusters.state(site), clusters.production_logins(site)
    yield "that login was noticed", logins == 1
    print(run(*attach, *clusters.DESTINATIONS), flush=True)
    site.vouch()
    accept = site.on_controller(FENCELINE, "acceptance", "--live", "--yes", *(["--only", only] if only else []))
    subprocess.run(accept, cwd=site.project, timeout=_SUITE_TIMEOUT_S, check=False)
    changes = list(difflib.unified_diff(before, clusters.state(site), lineterm=""))
    yield "\n".join(["both clusters are as before", *changes]), not changes
    yield "nobody has logged in to production", clusters.production_logins(site) == logins


def check_verdicts(site: Site, is_whole_suite: bool) -> Checks:
    """Compare the saved runs with the log of the machines' own observers."""
    [folder] = site.project.glob(f"reports/acceptance-*/{LIVE}")
    runs, skipped = sorted(log.parent for log in folder.glob("[0-9]*/events.jsonl")), read_skipped(folder)
    if is_whole_suite:
        is_complete = len(runs) + len(skipped) == len(collect_scenarios(site.project))
        yield f"the suite is complete: {len(runs)} scenarios ran, and {len(skipped)} cannot run live", is_complete
    events, topology = clusters.staging_log(site)
    for path in runs:
        title, truth = read_run_facts(path)["scenario"], ground_truth(events, topology, path)
        comparison = Comparison(title, judge_folder(path), truth)
        yield str(comparison), comparison.attached.verdict is truth.verdict and not comparison.problems


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="DIR")
    parser.add_argument("--only", metavar="WORDS", help="as for `fenceline acceptance`")
    args = parser.parse_args()

    def report(checks: Checks) -> bool:
        results = []
        for check, is_right in checks:
            print(f"{'ok   ' if is_right else 'WRONG'} {check}", flush=True)
            results.append(is_right)
        return all(results)

    with running_site(args.folder.absolute(), str(clusters.MACHINES), {}) as site:
        print("building both clusters with pcs", flush=True)
        clusters.build(site)
        clusters.mislead_controller(site)
        is_safe = report(check_suite(site, args.only))
    return int(not (report(check_verdicts(site, not args.only)) and is_safe))


if __name__ == "__main__":
    sys.exit(main())
