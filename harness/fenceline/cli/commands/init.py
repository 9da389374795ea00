"""The command ``init``, which creates a project."""

from __future__ import annotations

import argparse
import shlex
import tomllib
from importlib.metadata import version
from pathlib import Path

from fenceline.cli.commands.cluster import log_progress
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined
from fenceline.core.places import command, documentation
from fenceline.core.text import decode

_TEMPLATES = Path(__file__).with_name("project")
#: The template of each file of a project.
_FILES = {
    "features/first.feature": "features/first.feature",
    "topologies/my-web.yaml": "topologies/my-web.yaml",
    "pytest.ini": "pytest.ini",
    ".gitignore": "gitignore",
}
#: For each CI service: the path of its file, and the template.
CI = {
    "github": (".github/workflows/fenceline.yml", "ci/github.yml"),
    "gitlab": (".gitlab-ci.yml", "ci/gitlab.yml"),
    "jenkins": ("Jenkinsfile", "ci/Jenkinsfile"),
}
#: The plan and the baseline of the nightly campaign.
_PLAN, _BASELINE = "nightly.yaml", "baseline.yaml"
#: The command that builds the wheel which the CI files install.
_WHEEL = "pip wheel --no-deps -w vendor /path/to/fenceline"


class ExistingFilesError(FencelineError):
    """The project would overwrite or hide existing files."""


def init(args: argparse.Namespace) -> int:
    """Create a project, with the file for the CI service ``args.ci``.

    Raises:
        ExistingFilesError: If a file exists already. Nothing has been written then.
    """
    folder = Path(args.folder)
    files = dict(_FILES)
    if args.ci != "none":
        name, source = CI[args.ci]
        files |= {name: source, _PLAN: _PLAN, _BASELINE: _BASELINE}
    existing = [name for name in files if (folder / name).is_symlink() or confined(folder, name).exists()]
    if _has_pytest_settings(folder / "pyproject.toml"):
        existing.append("pyproject.toml (pytest.ini would hide its pytest settings)")
    if existing:
        raise ExistingFilesError(
            f"{folder} already has {', '.join(existing)}; nothing was written. Name another folder: fenceline init DIR"
        )
    for name, source in files.items():
        target = folder / name
        target.parent.mkdir(parents=True, exist_ok=True)
        with target.open("x", encoding="utf-8") as file:
            file.write(_fill_in((_TEMPLATES / source).read_text(encoding="utf-8")))
        print(target)
    lines = ["next:"]
    if folder != Path("."):
        lines.append(f"  cd {shlex.quote(str(folder))}")
    if args.ci != "none":
        lines.append(f"  {_WHEEL}   # commit this wheel: CI installs it")
    commands = {
        f"{command('fenceline')} doctor": "check this host",
        f"{command('fenceline')} image build --project": "once, some minutes",
        command("pytest"): "run features/first.feature",
    }
    width = max(map(len, commands))
    lines += [f"  {text:{width}}   # {purpose}" for text, purpose in commands.items()]
    log_progress("\n".join([*lines, f"documentation: {documentation('index.md')}"]))
    return 0


def _fill_in(text: str) -> str:
    from fenceline.host.packages import host_packages

    return text.replace("@VERSION@", version(DISTRIBUTION)).replace("@PACKAGES@", " ".join(host_packages()))


def _has_pytest_settings(pyproject: Path) -> bool:
    try:
        return "pytest" in tomllib.loads(decode(pyproject.read_bytes(), str(pyproject))).get("tool", {})
    except (FileNotFoundError, NotADirectoryError):
        return False
    except (OSError, ValueError) as error:
        raise ExistingFilesError(f"{pyproject}: {error}") from error
