"""Fuzz the converters: a truncated or corrupted file must give a topology or one clear error, never a traceback.

``python -m tests.importers.fuzz 10000 [SEED]`` runs that many attempts and prints the failures.
"""

import random
import re
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from fenceline.config.convert.combine import import_sources
from fenceline.config.convert.validation import validate_topology
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from tests.importers.files import DATA

_FILE_SETS = [
    ("r2-ha.cf", "r2-haresources"),
    ("r5-ha.cf", "r5-haresources", "r5-authkeys"),
    ("lvs.conf",),
    ("haproxy-lb1.conf", "haproxy-lb2.conf"),
    ("cluster.conf",),
    ("r6-cluster.conf",),
    ("cib.xml", "corosync.conf"),
    ("r5-drbd.conf", "r5-ha.cf", "r5-haresources"),
    ("dual-primary.res",),
    ("crm.txt", "corosync.conf"),
    ("crm.txt",),
    ("pcs.sh",),
]
#: The files of each example: sets of test data, and the regression cases.
EXAMPLES = [tuple(DATA / name for name in names) for names in _FILE_SETS] + [
    tuple(path for path in sorted(case.iterdir()) if path.name != "expected.yaml")
    for case in sorted((DATA.parent / "cases").iterdir())
]
_INSERTED = ("{", "}", '"', "'", ";", "::", "\n", "<", ">", "/", "0", "\0", "é", "$", "(", "[", "=", ":", "-", "\\\n")
_ODD_NUMBERS = ("²", "٣", "0", "-1", "1.5", "08", "nan", "inf", "1e999", "9" * 400, "9" * 5000)


def corrupt(rng: random.Random, text: str) -> str:
    """Return ``text`` truncated, or with something deleted, added, moved or changed."""
    at = rng.randrange(len(text) or 1)
    lines, words = text.splitlines(), re.findall(r"[\w#.-]+", text) or [""]
    line = rng.randrange(len(lines) or 1)
    number = rng.choice(re.findall(r"\d+", text) or ["0"])
    return rng.choice(
        (
            lambda: text[:at],
            lambda: text[:at] + text[at + rng.randrange(1, 40) :],
            lambda: text[:at] + rng.choice(_INSERTED) + text[at:],
            lambda: re.sub(r"\d+", lambda match: rng.choice([match[0], "", "x", "99999999999"]), text),
            lambda: "\n".join(rng.sample(lines, len(lines))),
            lambda: "\n".join((*lines[:line], *lines[line + 1 :])),
            lambda: "\n".join((*lines[: line + 1], *lines[line:])),
            lambda: text.replace(rng.choice(words), rng.choice(words)),
            lambda: text[:at] + re.sub(r" .*", "", text[at:], count=1),
            lambda: re.sub(rf"(?<![\w.]){number}(?![\d.])", rng.choice(_ODD_NUMBERS), text),
        )
    )()


def failures(files: Sequence[Path], times: int, seed: int = 0) -> Iterator[str]:
    """Corrupt one of ``files`` ``times`` times, and yield each result that is neither a topology nor an error
    message."""
    rng = random.Random(f"{files[0].relative_to(DATA.parent)} {seed}")
    texts = {path.name: path.read_bytes().decode(errors="replace") for path in files}
    for _ in range(times):
        name = rng.choice(list(texts))
        text = corrupt(rng, texts[name]) if rng.random() < 0.7 else corrupt(rng, corrupt(rng, texts[name]))
        try:
            draft = import_sources(
                [Source(file_name, text if file_name == name else original) for file_name, original in texts.items()],
                "x",
            )
            validate_topology(draft.raw, "corrupted")
        except FencelineError as error:
            if not error.message:
                yield f"{files[0]}: an empty message"
        except Exception:  # noqa: BLE001 - any exception is a failure
            yield f"{files[0]}: {name}:\n{text}\n{traceback.format_exc()}"


def main(
    arguments: Sequence[str], examples: Sequence[Any], failures: Callable[[Any, int, int], Iterator[str]], what: str
) -> int:
    """Fuzz all examples in turn, as often as requested. Return 1 if anything failed."""
    times, seed = int(arguments[0]), int(arguments[1]) if len(arguments) > 1 else 0
    per_example = -(-times // len(examples))
    reports = [
        failure for index, files in enumerate(examples) for failure in failures(files, per_example, seed * 1000 + index)
    ]
    print("\n".join(reports))
    print(f"{per_example * len(examples)} {what}, {len(reports)} with a traceback")
    return bool(reports)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], EXAMPLES, failures, "imports"))
