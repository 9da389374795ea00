"""What a run records so that an acceptance report can tell what it is evidence for."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from pytest_bdd.scenario import scenario_wrapper_template_registry

from fenceline.attach import DRIVER as ATTACH
from fenceline.attach.settings import FILE as ATTACH_FILE
from fenceline.model.fingerprint import digest, file_sha256
from fenceline.scenario.feature_file import FeatureFile
from fenceline.scenario.names import example_row, written_text
from fenceline.scenario.options import option, project_of

#: The options that make a cluster differ from its files.
_VARYING_OPTIONS = ("set", "release", "deb")
_CODE_HASHES = pytest.StashKey[dict[Path, str]]()


def gherkin_steps(item: pytest.Item) -> list[Any]:
    """Return the steps of ``item``, also if a test module binds its feature file. A test in Python has none."""
    function = getattr(item, "function", None)
    template = scenario_wrapper_template_registry.get(function) if function else None
    return list(template.render(example_row(item)).steps) if template else []


def definition_hash(item: pytest.Item) -> str:
    """Return a hash of what ``item`` does: its steps or its module, the conftest.py files above it, and steps/."""
    steps = [
        (step.type, written_text(step), step.docstring, step.datatable and step.datatable.raw())
        for step in gherkin_steps(item)
    ]
    return digest([steps, _code_hash(item)])


def _code_hash(item: pytest.Item) -> str:
    known = item.config.stash.setdefault(_CODE_HASHES, {})
    if item.path not in known:
        root = project_of(item.config).root
        files = [folder / "conftest.py" for folder in item.path.parents if folder.is_relative_to(root)]
        files += sorted(root.glob("steps/**/*.py"))
        if not isinstance(item.parent, FeatureFile):
            files.append(item.path)
        known[item.path] = digest([file_sha256(file) for file in files if file.is_file()])
    return known[item.path]


def attachment_hash(root: Path) -> str:
    """Return a hash of the file that names the real machines of the project in ``root``, or "" if it has none."""
    path = root / ATTACH_FILE
    return digest(file_sha256(path)) if path.is_file() else ""


def provenance_of_test(item: pytest.Item) -> dict[str, Any]:
    """Return the keys ``definition``, ``varied_by`` and ``attachment`` of run.json for a run of ``item``."""
    config = item.config
    is_attached = option(config, "driver") == ATTACH
    return {
        "definition": definition_hash(item),
        "varied_by": [f"--fenceline-{name}" for name in _VARYING_OPTIONS if option(config, name)],
        "attachment": attachment_hash(project_of(config).root) if is_attached else "",
    }
