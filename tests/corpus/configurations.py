"""What ``adopt`` and the lint rules make of each configuration among the tests' fixtures."""

from __future__ import annotations

import contextlib
import io
import os
import shutil
import tempfile
from pathlib import Path

from fenceline.cli import main
from fenceline.config.lint.diagnostic import run_rules
from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.source.input_files import read_input_files
from fenceline.config.source.source_config import read_source_config
from fenceline.core.errors import FencelineError
from tests.corpus import ROOT

_FIXTURE_FOLDERS = ("config/cases", "config/field", "config/formats/cases", "config/formats/data")


def fixtures() -> dict[str, Path]:
    """Return each fixture, a file or a folder of files, by name."""
    return {
        f"{folder}/{path.name}": path
        for folder in _FIXTURE_FOLDERS
        for path in sorted((ROOT / "tests" / folder).iterdir())
    }


def converted(fixture: Path) -> tuple[list[str], dict[str, str]]:
    """Run ``adopt`` and the lint rules on ``fixture``.

    Returns:
        A line for each diagnostic, with its rule and locations. And the text of everything that ``adopt``
        printed or wrote, by name.
    """
    with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
        # An empty cache has no guest image, so the result does not depend on the installed crmsh and pcs.
        os.environ["FENCELINE_CACHE"] = f"{scratch}/cache"
        for path in fixture.iterdir() if fixture.is_dir() else [fixture]:
            if path.name != "expected.yaml":
                (shutil.copytree if path.is_dir() else shutil.copy)(path, path.name)
        names = sorted(os.listdir())
        outputs = {"adopt": _output("adopt", *names, "--into", "project")}
        outputs |= {
            str(path): path.read_text(errors="replace")
            for path in sorted(Path("project").rglob("*"))
            if path.is_file() and not path.is_relative_to("project/config")
        }
        # The private reports have everything that the public ones of the same name do.
        outputs |= {f"project/{path.name}": path.read_text() for path in Path("project/config/.fenceline").glob("*")}
        return _diagnostics(names), outputs


def _output(*arguments: str) -> str:
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
        status = main(arguments)
    return f"{printed.getvalue()}exit status {status}\n"


def _diagnostics(names: list[str]) -> list[str]:
    try:
        configuration = read_source_config(read_input_files(names))
        diagnostics = run_rules(configuration, failover_budget(configuration).total)
    except FencelineError:
        return ["refused"]
    return [f"{diagnostic.rule} {' '.join(diagnostic.locations)}" for diagnostic in diagnostics]
