"""Fuzzing of ``adopt``: a randomly corrupted configuration gives a project or a clear error, never a traceback.

``python -m tests.config.fuzz 10000 [SEED]`` runs that many attempts and prints the failures.
"""

import random
import sys
import traceback
from collections.abc import Iterator

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source, decode_source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError
from tests.config.clusters import CASES, CLEAN
from tests.config.formats.files import DATA
from tests.config.formats.fuzz import corrupt
from tests.config.supplied import CLUSTERS


def examples() -> list[dict[str, str]]:
    """Return the files of each example: the cases, the field configurations and the clean clusters."""
    cases = [
        {
            str(path.relative_to(case)): decode_source(str(path), path.read_bytes()).text
            for path in sorted(case.rglob("*"))
            if path.is_file() and path.name != "expected.yaml"
        }
        for case in sorted(
            path for folder in (CASES, CASES.parent / "field", DATA.parent / "cases") for path in folder.iterdir()
        )
    ]
    return cases + [dict(files) for files in (*CLEAN.values(), *CLUSTERS.values())]


def failures(files: dict[str, str], times: int, seed: int) -> Iterator[str]:
    """Corrupt one of ``files`` and adopt them, ``times`` times. Yield a description of each unexpected result."""
    rng = random.Random(seed)
    for _ in range(times):
        name = rng.choice(list(files))
        text = corrupt(rng, files[name]) if rng.random() < 0.7 else corrupt(rng, corrupt(rng, files[name]))
        try:
            make_project(
                classify_sources(
                    [
                        Source(file_name, text if file_name == name else original)
                        for file_name, original in files.items()
                    ]
                )
            )
        except FencelineError as error:
            if not any(file_name in error.message for file_name in files):
                yield f"{name}: a message that names no file: {error.message}"
        except Exception:  # noqa: BLE001 - any exception is a failure
            yield f"{name}:\n{text}\n{traceback.format_exc()}"


def main(times: int, seed: int = 0) -> int:
    """Fuzz all examples in turn, about ``times`` times in all. Return 1 if anything failed."""
    each = -(-times // len(all_files := examples()))
    reports = [text for index, files in enumerate(all_files) for text in failures(files, each, seed * 1000 + index)]
    print(*reports, f"{each * len(all_files)} adoptions, {len(reports)} with a traceback", sep="\n")
    return bool(reports)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
