"""The user's project: its topology folders and its output folder."""

from __future__ import annotations

import hashlib
import json
import re
import shlex
import tomllib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

import iniconfig

from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, real_path
from fenceline.core.text import decode

#: pytest's ini option that names the folders of a project's own topologies, and its default.
TOPOLOGIES_INI, TOPOLOGIES = "fenceline_topologies", "topologies"
#: pytest's ini option for the days after which runs and campaigns are deleted.
KEEP_DAYS_INI = "fenceline_keep_days"
#: {a file of pytest's settings: its section}, in the order in which pytest looks for them.
_SETTINGS_FILES = {
    **dict.fromkeys(("pytest.toml", ".pytest.toml", "pytest.ini", ".pytest.ini"), "pytest"),
    "pyproject.toml": "tool.pytest",
    "tox.ini": "pytest",
    "setup.cfg": "tool:pytest",
}
#: A folder that contains any of these is a project. The nearest such folder wins.
_PROJECT_MARKERS = ("pytest.ini", ".pytest.ini", "pytest.toml", ".pytest.toml", "pyproject.toml", "features")
#: An adopted project's private folder for the input files, and its subfolder for the reports that quote them.
CONFIG_FOLDER, ADOPTION_FOLDER = "config", ".fenceline"
#: The file in which ``adopt`` saves ``input_hashes``.
INPUT_HASHES = f"{CONFIG_FOLDER}/{ADOPTION_FOLDER}/hashes.json"
ADOPT_AGAIN = (
    "Choose another folder with --into DIR. That is also how to test a fix: adopt the corrected files into a new "
    "folder, and repeat your edits of features/ and topologies/ there"
)


class ProjectError(FencelineError):
    """The project's settings cannot be read."""


@dataclass(frozen=True)
class Project:
    """A project's ``root`` folder, and the folders of its ``topologies`` in search order."""

    root: Path
    topologies: tuple[Path, ...]

    @classmethod
    def of(cls, root: Path, topologies: Iterable[str | Path] = ()) -> Project:
        """Return the project in ``root``. ``topologies`` are relative to it, and default to ``topologies/``."""
        return cls(root, tuple(root / folder for folder in topologies) or (root / TOPOLOGIES,))

    @property
    def runs(self) -> Path:
        """The default parent of run folders."""
        return self.root / "reports" / "runs"

    @property
    def campaigns(self) -> Path:
        """The default parent of the output folders of chaos commands."""
        return self.root / "reports" / "chaos"

    def keep_days(self) -> int | None:
        """Return the days after which runs and campaigns are deleted, or None if all are kept.

        Raises:
            ProjectError: If the setting cannot be read, or is not a positive number.
        """
        text = " ".join(ini_words(self.root, KEEP_DAYS_INI))
        if text and not re.fullmatch("[1-9][0-9]{0,5}", text):
            raise ProjectError(
                f"{self.root}: the pytest setting {KEEP_DAYS_INI} is {text!r}: give a number of days, such as 7, "
                "or remove it to keep all runs"
            )
        return int(text) if text else None

    def check_outside(self, run_folder: Path) -> None:
        """Make sure that a saved run's folder was not taken for the project.

        A run folder may come from someone else, whereas a project is trusted: its code is run, and output goes there.

        Raises:
            ProjectError: If the project's root is ``run_folder`` or lies inside it.
        """
        if real_path(self.root).is_relative_to(real_path(run_folder)):
            raise ProjectError(
                f"{run_folder} is a run folder, not a project: change to your own project's folder and "
                "name the run from there"
            )


def current_project(start: Path | None = None) -> Project:
    """Return the nearest project at or above ``start``, which defaults to the working directory.

    If no folder looks like a project, ``start`` itself is the project.

    Raises:
        ProjectError: If its settings cannot be read.
    """
    start = (start or Path.cwd()).absolute()
    root = enclosing_project(start) or start
    return Project.of(root, ini_words(root, TOPOLOGIES_INI))


def enclosing_project(start: Path) -> Path | None:
    """Return the nearest folder at or above the absolute path ``start`` that looks like a project, if there is one."""
    return next(
        (folder for folder in (start, *start.parents) if any((folder / mark).exists() for mark in _PROJECT_MARKERS)),
        None,
    )


def ini_words(root: Path, option: str) -> list[str]:
    """Return the words that pytest's ini ``option`` lists in the settings file that pytest would take in ``root``.

    Raises:
        ProjectError: If the file cannot be read.
    """
    for name, section in _SETTINGS_FILES.items():
        path = root / name
        try:
            if not path.is_file():
                continue
            settings = _settings(path, section)
            if settings is None and "pytest" not in name:  # such a file may belong to other tools alone
                continue
            for key in (key for key in settings or {} if key != option == key.lower().replace("-", "_")):
                raise ProjectError(f"{path}: pytest ignores {key}: write {option}")
            value = (settings or {}).get(option, "")
            return list(map(str, value)) if isinstance(value, list) else shlex.split(str(value))
        except OSError as error:
            raise ProjectError(f"{error.filename}: {error.strerror}") from error
        except iniconfig.ParseError as error:
            raise ProjectError(str(error)) from error
        except ValueError as error:
            raise ProjectError(f"{path}: {error}") from error
    return []


def _settings(path: Path, section: str) -> Mapping[str, object] | None:
    """Return the ``section`` of the ini or TOML file ``path``, or None if it has none."""
    text = decode(path.read_bytes(), str(path))
    if path.suffix != ".toml":
        return iniconfig.IniConfig(path, text).sections.get(section)
    table = tomllib.loads(text)
    for key in section.split("."):
        if not isinstance(table.get(key), dict):
            return None
        table = table[key]
    return dict(table.get("ini_options", table))


def input_hashes(texts: Mapping[str, str]) -> str:
    """Return JSON with the SHA-256 of each of ``texts``, which are {path in the project: content}."""
    return json.dumps({path: hashlib.sha256(text.encode(errors="replace")).hexdigest() for path, text in texts.items()})


def edited_inputs(root: Path) -> list[str]:
    """Return the paths of the files in ``config/`` that have changed since ``adopt`` created the project ``root``.

    The list is empty if the project was not adopted, or the files cannot be read.
    """
    try:
        hashes = dict(json.loads(confined(root, INPUT_HASHES).read_bytes()))
        return [
            name
            for name, digest in hashes.items()
            if (path := confined(root, name)).is_file() and hashlib.sha256(path.read_bytes()).hexdigest() != digest
        ]
    except (OSError, ValueError, TypeError, FencelineError):
        return []
