"""Take every live fault through inject, confirm and heal, and through the loss of the controller, on UML nodes.

    .venv/bin/python -m benchmarks.attach.contract [--record] [--resume] [--keep DIR] [FAULT...]

The CIB and the nodes' state must differ while a fault is active, and must be as before once it is healed. The fault is
then injected again, and the controller is killed. The nodes must restore the state by themselves; only a node that has
lost power gets `fenceline reap`. The exit status is 1 otherwise.
"""

from __future__ import annotations

import argparse
import itertools
import subprocess
import sys
from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.contract.check import Contract
from benchmarks.attach.contract.results import Result, has_passed, save_results
from benchmarks.attach.contract.rounds import CLUSTERS, ROUNDS, Round
from benchmarks.attach.site import product_commit, running_site
from benchmarks.attach.verdicts import attach_as_user_would
from fenceline.core.progress import Progress


def run_rounds(rounds: Sequence[Round], folder: Path, commit: str) -> Iterator[list[Result]]:
    """Yield the results of each round. A cluster is reused until a round fails on it."""
    queue, numbers, progress = deque(rounds), itertools.count(1), Progress()
    while queue:
        cluster, verdict = queue[0].cluster, "PASS"
        with running_site(folder / f"{cluster}-{next(numbers)}", *CLUSTERS[cluster]) as site:
            attach_as_user_would(site)
            contract = Contract(site)
            while queue and queue[0].cluster == cluster and verdict == "PASS":
                round_, seen_in = queue.popleft(), {}
                try:
                    seen_in = contract.check(round_)
                except (RuntimeError, subprocess.TimeoutExpired) as error:
                    verdict = "FAIL"
                    progress(str(error))
                progress(f"{verdict} on {site.folder.name}: {', '.join(round_.names)}")
                yield [
                    Result(cluster, fault, verdict, commit, " ".join(sorted(seen_in.get(fault, ()))))
                    for fault in round_.faults
                ]


def main() -> int:
    """Run the contract test."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="FAULT", help="only the rounds with this fault, or on this cluster")
    parser.add_argument("--record", action="store_true", help="save each result in results.csv")
    parser.add_argument("--resume", action="store_true", help="skip the rounds that have passed in results.csv")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the logs in this new folder")
    args = parser.parse_args()
    if unknown := set(args.names).difference(CLUSTERS, *(each.names for each in ROUNDS)):
        parser.error(f"rounds.py has no {', '.join(unknown)}")
    rounds = [each for each in ROUNDS if not args.names or {each.cluster, *each.names} & set(args.names)]
    if args.resume:
        rounds = [each for each in rounds if not all(has_passed(each.cluster, fault) for fault in each.faults)]
    commit, verdicts = product_commit() if args.record else "", set()
    with TemporaryDirectory() as folder:
        for results in run_rounds(rounds, (args.keep or Path(folder)).absolute(), commit):
            verdicts |= {result.verdict for result in results}
            if args.record:
                save_results(results)
    return int("FAIL" in verdicts)


if __name__ == "__main__":
    sys.exit(main())
