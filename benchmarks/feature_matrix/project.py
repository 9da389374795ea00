"""A project of one kind, in which the features run their commands."""

from __future__ import annotations

import contextlib
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from benchmarks.attach.site import FENCELINE
from fenceline.judge import judge_folder
from fenceline.model.verdict import Judgement
from fenceline.signoff.suite import FEATURE

SERVICE = "web"
_TIMEOUT_S = 3600


class CheckError(Exception):
    """A feature has not shown what it should."""


def require(condition: object, expectation: str) -> None:
    """Raise CheckError with ``expectation`` unless ``condition`` holds."""
    if not condition:
        raise CheckError(f"expected {expectation}")


@dataclass(frozen=True)
class Project:
    """The project in ``root``. Each command begins with ``prefix``, and its output is added to ``root``.log."""

    root: Path
    prefix: tuple[str, ...] = ()

    @property
    def topology_file(self) -> Path:
        """The file of its only topology."""
        (path,) = self.root.glob("topologies/*.yaml")
        return path

    @property
    def topology(self) -> str:
        """The name of that topology."""
        return self.topology_file.stem

    @contextlib.contextmanager
    def edited_topology(self) -> Iterator[dict[str, Any]]:
        """Yield the content of its topology, and save it afterwards."""
        content = yaml.safe_load(self.topology_file.read_text())
        yield content
        self.topology_file.write_text(yaml.safe_dump(content, sort_keys=False))

    def write_scenario(self, *steps: str) -> str:
        """Make ``steps`` the project's only scenario, and return its test id."""
        for old in self.root.glob("features/*.feature"):
            old.unlink()
        lines = "\n".join([f'Given the topology "{self.topology}" is up and "{SERVICE}" is answering', *steps])
        (self.root / FEATURE).write_text(f"Feature: Matrix\n  Scenario: Cell\n{textwrap.indent(lines, '    ')}\n")
        return f"{FEATURE}::test_cell"

    def fenceline(self, *arguments: str, status: int = 0, shows: str = "") -> str:
        """Run the command, and return its output, which must match the pattern ``shows``."""
        return self._run([FENCELINE, *arguments], status, shows)

    def pytest(self, *arguments: str, status: int = 0, shows: str = "") -> str:
        """The same for pytest."""
        return self._run([sys.executable, "-m", "pytest", "--fenceline-seed=1", *arguments], status, shows)

    def _run(self, command: list[str], status: int, shows: str) -> str:
        result = subprocess.run(
            [*self.prefix, *command], cwd=self.root, capture_output=True, text=True, timeout=_TIMEOUT_S, check=False
        )
        output, log = result.stderr + result.stdout, self.root.with_suffix(".log")
        with log.open("a") as file:
            file.write(f"$ {' '.join(command)}\n{output}\n")
        require(result.returncode == status, f"the exit status {status}, and not {result.returncode}: see {log}")
        require(re.search(shows, output), f"{shows!r} in the output: see {log}")
        return output

    @property
    def latest_run(self) -> Path:
        """The folder of its latest run."""
        logs = [log for log in self.root.glob("reports/**/events.jsonl") if not log.parent.is_symlink()]
        return max((log.parent for log in logs), key=lambda folder: folder.name)

    @property
    def latest_judgement(self) -> Judgement:
        """The judgement of its latest run."""
        return judge_folder(self.latest_run)
