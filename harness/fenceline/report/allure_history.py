"""The file in which Allure 3 keeps earlier reports, one for each line. Fenceline 1.0 and 2.0 left secrets in it."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from pathlib import Path
from typing import Any

from fenceline.core.masking import KnownSecrets, mask_value
from fenceline.core.paths import replace_file
from fenceline.report.old_texts import keep_original, opening_of

#: The field that we add to an entry whose texts are masked. Allure ignores it.
MASKED = {"fencelineMasked": True}
_VERDICT, _CATEGORY = re.compile(r"(verdict [A-Z]+: )?"), re.compile(r"(\n\[category [\w :-]+\])?\Z")


def read_history(path: Path) -> list[dict[str, Any]]:
    """Return the entries of Allure's history. A line that an interrupted job cut short would stop Allure."""
    entries = []
    if path.exists():
        for line in path.read_bytes().splitlines():
            with suppress(ValueError):
                if isinstance(entry := json.loads(line), dict):
                    entries.append(entry)
    return entries


def write_history(path: Path, entries: list[dict[str, Any]]) -> None:
    """Replace the history in ``path`` with ``entries``."""
    replace_file(path, "".join(f"{json.dumps(entry)}\n" for entry in entries))


def mask_history(path: Path) -> None:
    """Take the secrets out of the entries that an earlier release wrote into ``path``. Every result stays.

    Raises:
        OSError: If the file cannot be converted.
    """
    if not path.exists():
        return
    lines = path.read_bytes().splitlines()
    entries = read_history(path)
    masked = [entry if MASKED.items() <= entry.items() else _without_secrets(entry) | MASKED for entry in entries]
    if masked != entries or len(lines) != len(entries):
        keep_original(path)
        write_history(path, masked)


def _without_secrets(entry: dict[str, Any]) -> dict[str, Any]:
    results = entry.get("testResults")
    if not isinstance(results, dict):
        return entry
    return entry | {"testResults": {key: _masked_result(result) for key, result in results.items()}}


def _masked_result(result: Any) -> Any:
    if not isinstance(result, dict):
        return result
    masked = {key: value for key, value in result.items() if key != "trace"}
    for key in sorted(masked.keys() & {"name", "labels"}):
        masked[key] = mask_value(masked[key], KnownSecrets().remove_from_title)
    if isinstance(message := masked.get("message"), str):
        verdict, category = _VERDICT.match(message), _CATEGORY.search(message)
        assert verdict and category  # both may be empty
        masked["message"] = verdict[0] + opening_of(message[verdict.end() : category.start()]) + category[0]
    return masked
