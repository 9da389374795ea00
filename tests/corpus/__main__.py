"""Compare the current code with the regression corpus, or change the corpus."""

from __future__ import annotations

import argparse
import difflib
import json
import lzma
import subprocess
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from fenceline.judge import judge
from tests.corpus import DATA, ROOT, adversary, configurations, runs

VERDICTS, DIAGNOSTICS, OUTPUTS = DATA / "verdicts.txt", DATA / "diagnostics.txt", DATA / "outputs.json.xz"


def current_results() -> dict[str, str]:
    """Return what the current code gives for the corpus: the two summaries, and each output, by name."""
    archives, fixtures = runs.archives(), configurations.fixtures()
    print(f"judging {len(archives)} runs and converting {len(fixtures)} configurations", file=sys.stderr)
    with ProcessPoolExecutor() as pool:
        verdicts = dict(zip(archives, pool.map(runs.judged, archives.values()), strict=True))
        conversions = dict(zip(fixtures, pool.map(configurations.converted, fixtures.values()), strict=True))
    results = {VERDICTS.name: "".join(f"{name}: {line}\n" for name, line in verdicts.items()), DIAGNOSTICS.name: ""}
    for name, (diagnostics, outputs) in conversions.items():
        results[DIAGNOSTICS.name] += "".join(f"{name}: {line}\n" for line in diagnostics)
        results |= {f"{name}: {output}": text for output, text in outputs.items()}
    return results


def check(_: argparse.Namespace) -> int:
    """Print every difference between the current code's results and the saved ones."""
    saved = json.loads(lzma.decompress(OUTPUTS.read_bytes()))
    saved |= {path.name: path.read_text() for path in (VERDICTS, DIAGNOSTICS)}
    current = current_results()
    different = [name for name in current | saved if saved.get(name) != current.get(name)]
    for name in different:
        before, after = (results.get(name, "").splitlines() for results in (saved, current))
        print(*difflib.unified_diff(before, after, f"saved {name}", f"current {name}", n=0, lineterm=""), sep="\n")
    print(
        f"{len(different)} results differ. If you intended this: script/corpus update"
        if different
        else "all results are identical"
    )
    return int(bool(different))


def update(_: argparse.Namespace) -> int:
    """Save the current code's results as the expected ones."""
    results = current_results()
    for path in (VERDICTS, DIAGNOSTICS):
        path.write_text(results.pop(path.name))
    OUTPUTS.write_bytes(lzma.compress(json.dumps(results).encode(), preset=9))
    return 0


def add(args: argparse.Namespace) -> int:
    """Add a finished run to the corpus, with its verdict."""
    print(runs.pack(args.folder.resolve(), "cases").relative_to(ROOT))
    return update(args)


def run_tour(folder: Path) -> None:
    """Run the scenarios tagged ``@tour`` in virtual time, and leave their run folders in ``folder``."""
    options = ("driver=virtual", "seed=1", f"runs-dir={folder}", f"history={folder}.sqlite")
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "features", "-m", "tour", *(f"--fenceline-{each}" for each in options)],
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        check=False,
    )


def record(args: argparse.Namespace) -> int:
    """Replace the saved runs of the tour, with which `traces` compares."""
    with tempfile.TemporaryDirectory() as scratch:
        run_tour(Path(scratch, "runs"))
        runs.replace("tour", Path(scratch, "runs"))
    return update(args)


def attack(_: argparse.Namespace) -> int:
    """Switch off each exemption, plant harm and make harmless changes in all saved runs, and check the verdicts."""
    archives = runs.archives()
    print(f"attacking the judge with {len(archives)} runs", file=sys.stderr)
    with ProcessPoolExecutor() as pool:
        text, has_withstood = sum(pool.map(adversary.attack, archives.values()), adversary.Results()).report()
    print(text)
    return int(not has_withstood)


def traces(_: argparse.Namespace) -> int:
    """Run the tour in virtual time and compare its trace hashes. They also depend on the guest's package versions."""
    saved = {runs.timing_hash(runs.unpack(path)["events.jsonl"]) for path in (runs.RUNS / "tour").iterdir()}
    with tempfile.TemporaryDirectory() as scratch:
        run_tour(Path(scratch, "runs"))
        current = {
            runs.timing_hash(path.read_text()): path.parent.name
            for path in sorted(Path(scratch).glob("runs/*/events.jsonl"))
        }
    for trace, name in current.items():
        print(f"{'identical' if trace in saved else 'DIFFERENT'} {trace[:12]} {name}")
    return int(set(current) != saved)


def show(args: argparse.Namespace) -> int:
    """Judge saved runs, and print why each has its verdict."""
    for path in args.paths:
        judgement = judge(*runs.load(path))
        print(f"{path.name}: {judgement.verdict}: {judgement.reason}")
    return 0


def main() -> int:
    """Run the command on the command line."""
    parser = argparse.ArgumentParser(prog="script/corpus", description=__doc__)
    parser.set_defaults(command=check)
    commands = parser.add_subparsers(title="commands (default: check)")
    for command in (check, update, add, record, attack, traces, show):
        subparser = commands.add_parser(command.__name__, help=command.__doc__, description=command.__doc__)
        subparser.set_defaults(command=command)
        if command is add:
            subparser.add_argument("folder", type=Path, metavar="RUN")
        if command is show:
            subparser.add_argument("paths", nargs="+", type=Path, metavar="ARCHIVE")
    args = parser.parse_args()
    return args.command(args)


if __name__ == "__main__":
    sys.exit(main())
