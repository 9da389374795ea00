"""Find a project's YAML files by name. A file that the user evidently meant is used or refused, and never skipped."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from fenceline.core.errors import FencelineError

_SUFFIXES = (".yaml", ".yml")
#: What a name may end in by accident: no suffix, Notepad's ".txt", a doubled or mistyped one. Not a backup's.
_STRAY_SUFFIXES = re.compile(r"(?:\s*\.(?:y[aml]{1,4}|txt|json))*\s*")


def is_yaml(path: Path) -> bool:
    """Return whether ``path`` has the suffix of a YAML file, in any letter case."""
    return path.suffix.lower() in _SUFFIXES


def named_files(folder: Path, error: type[Exception] = FencelineError) -> dict[str, Path]:
    """Return the YAML files in ``folder`` by their names without the suffix, sorted. It may be missing.

    Raises:
        error: If two files have one name, such as a.yaml and a.yml, or the folder cannot be read.
    """
    files: dict[str, Path] = {}
    if os.path.isdir(folder) and not os.access(folder, os.R_OK | os.X_OK):
        raise error(f"{folder}: Permission denied")
    for path in sorted(filter(is_yaml, _visible(folder)), key=lambda path: (path.stem, path.suffix)):
        # A broken link counts, so that reading it fails.
        if not os.path.isdir(path) and files.setdefault(path.stem, path) != path:
            raise error(f"{files[path.stem]} and {path.name} both have the name {path.stem!r}: remove or rename one")
    return files


def near_misses(name: str, folders: Iterable[Path]) -> Iterator[Path]:
    """Yield the files that may be meant by ``name``, although their spelling or their folder is not quite right.

    They lie in one of ``folders``, in its parent, or in a folder directly in either.
    """
    wanted = _plain(name)
    tops = dict.fromkeys(top for folder in folders for top in (folder, folder.parent))
    for place in dict.fromkeys(place for top in tops for place in (top, *_visible(top))):
        for path in _visible(place):
            plain = _plain(path.name)
            if plain.startswith(wanted) and _STRAY_SUFFIXES.fullmatch(plain, len(wanted)) and os.path.isfile(path):
                yield path


def _plain(name: str) -> str:
    return name.casefold().replace("_", "-").strip()


def _visible(folder: Path) -> list[Path]:
    """Return the entries of ``folder`` without the hidden ones, which editors and macOS leave."""
    try:
        return sorted(path for path in folder.iterdir() if not path.name.startswith("."))
    except (OSError, ValueError):  # it is no folder, or has no valid name
        return []
