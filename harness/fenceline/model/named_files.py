"""Find a project's YAML files by name. A file that the user evidently meant is used or refused, and never skipped."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from fenceline.core.errors import FencelineError

_SUFFIXES = (".yaml", ".yml")
#: What a name may end in by accident: no suffix, Notepad's ".txt", a doubled or mistyped one. Not a backup's.
_STRAY_SUFFIXES = re.compile(r"(?:\s*\.(?:y[aml]{1,4}|txt|json))*\s*")
_FOREIGN_FOLDERS = ("reports", "node_modules", "site-packages", "__pycache__")
_MAX_SEARCHED = 100_000


def is_yaml(path: Path) -> bool:
    """Return whether ``path`` has the suffix of a YAML file, in any letter case."""
    return path.suffix.lower() in _SUFFIXES


def named_files(folder: Path, error: type[Exception] = FencelineError) -> dict[str, Path]:
    """Return the YAML files in ``folder`` by their names without the suffix, sorted. It may be missing.

    Raises:
        error: If two files have one name, such as a.yaml and a.yml, one ends in .yaml.txt, or the folder is unreadable.
    """
    files: dict[str, Path] = {}
    if os.path.isdir(folder) and not os.access(folder, os.R_OK | os.X_OK):
        raise error(f"{folder}: Permission denied")
    for path in _visible(folder):
        if path.suffix.lower() == ".txt" and is_yaml(path.with_suffix("")):
            raise error(f"{path} would be ignored: remove .txt from its name, or move it away")
    for path in sorted(filter(is_yaml, _visible(folder)), key=lambda path: (path.stem, path.suffix)):
        # A broken link counts, so that reading it fails.
        if not os.path.isdir(path) and files.setdefault(path.stem, path) != path:
            raise error(f"{files[path.stem]} and {path.name} both have the name {path.stem!r}: remove or rename one")
    return files


def near_misses(name: str, folders: Iterable[Path]) -> Iterator[Path]:
    """Yield the files that may be meant by ``name``, although their spelling or their folder is not quite right.

    They lie anywhere below the parent of one of ``folders``.
    """
    wanted = _plain(name)
    for top in dict.fromkeys(folder.absolute().parent for folder in folders):
        for plain, path in _files_below(top):
            if plain.startswith(wanted) and _STRAY_SUFFIXES.fullmatch(plain, len(wanted)):
                yield Path(path)


def yaml_files_near(folders: Iterable[Path]) -> Iterator[Path]:
    """Yield the YAML files in and below ``folders``, and in the project's other folders of the same name."""
    for folder in map(Path.absolute, folders):
        for plain, path in _files_below(folder.parent):
            if plain.endswith(_SUFFIXES) and f"/{folder.name}/" in path[len(str(folder.parent)) :]:
                yield Path(path)


def forget_listings() -> None:
    """Read the folders again at the next search."""
    _files_below.cache_clear()


@functools.lru_cache(maxsize=8)  # a session looks each scenario's topology up several times
def _files_below(top: Path) -> list[tuple[str, str]]:
    """Return (plain name, path) of the user's files below ``top``, the nearest first, up to ``_MAX_SEARCHED``."""
    files, folders, count = [], [str(top)], 0
    for folder in folders:  # the list grows meanwhile
        with contextlib.suppress(OSError, ValueError), os.scandir(folder) as listing:
            entries = sorted(itertools.islice(listing, _MAX_SEARCHED - count), key=lambda entry: entry.name)
            count += len(entries)
            for entry in (entry for entry in entries if not entry.name.startswith(".")):
                if not entry.is_dir(follow_symlinks=False):
                    files.append((_plain(entry.name), entry.path))
                elif not _is_foreign(entry):
                    folders.append(entry.path)
    return files


def _is_foreign(folder: os.DirEntry[str]) -> bool:
    """Return whether ``folder`` holds output, installed software or a checkout of Fenceline, or is another disk."""
    marks = (os.path.join(folder.path, mark) for mark in ("pyvenv.cfg", "harness/fenceline", "fenceline/plugin.py"))
    return folder.name in _FOREIGN_FOLDERS or os.path.ismount(folder.path) or any(map(os.path.exists, marks))


def _plain(name: str) -> str:
    return name.casefold().replace("_", "-").strip()


def _visible(folder: Path) -> list[Path]:
    """Return the entries of ``folder`` without the hidden ones, which editors and macOS leave."""
    try:
        return sorted(path for path in folder.iterdir() if not path.name.startswith("."))
    except (OSError, ValueError):  # it is no folder, or has no valid name
        return []
