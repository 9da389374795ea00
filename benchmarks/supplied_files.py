"""Whether a mistake in a supplied file changes the run of an adopted cluster, in virtual time.

Each cluster of ``tests/config/supplied.py`` must pass as it is, and must not pass with a mistake planted.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.report import history
from fenceline.scenario.names import slug
from fenceline.signoff.suite import FEATURE
from tests.config.supplied import CLUSTERS, MISTAKES, POWER

_TIMEOUT_S = 900


def run(files: dict[str, str], scenario: str, folder: Path) -> history.Figures:
    """Adopt ``files`` into ``folder``, and return the result of ``scenario``."""
    make_project(classify_sources([Source(name, text) for name, text in files.items()])).write(folder)
    command = [sys.executable, "-m", "pytest", f"{FEATURE}::test_{slug(scenario)}", "--fenceline-driver=virtual"]
    with (folder / "output.txt").open("w") as output:
        subprocess.run(command, cwd=folder, stdout=output, stderr=output, timeout=_TIMEOUT_S, check=False)
    return history.load(folder / "reports" / history.NAME)[-1]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clusters", nargs="*", default=list(CLUSTERS), metavar="CLUSTER")
    parser.add_argument("--only", choices=("controls", "mistakes"))
    args = parser.parse_args()
    base, wrong = Path(tempfile.mkdtemp(prefix="supplied-")), 0
    print(f"The projects are in {base}")
    for name in args.clusters:
        cases = [("as it is", CLUSTERS[name], POWER)] if args.only != "mistakes" else []
        mistakes = [each for each in MISTAKES if each.cluster == name and each.scenario and args.only != "controls"]
        cases += [(f"{each.file}: {each.old!r} -> {each.new!r}", each.files, each.scenario) for each in mistakes]
        for index, (label, files, scenario) in enumerate(cases):
            result = run(files, scenario, base / f"{name}-{index}")
            is_right = (result.verdict == "PASS") is (files is CLUSTERS[name])
            wrong += not is_right
            print(
                f"{'ok' if is_right else 'WRONG':5} {name}, {label}: {result.verdict}: {result.reason[:200]}",
                flush=True,
            )
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
