"""The topologies that a project tests, for the commands that prepare or extend its pytest run."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fenceline.core.project import Project, ini_words
from fenceline.core.text import text_for_search
from fenceline.model.load import known_topologies, load_with_overrides
from fenceline.model.topology import Topology
from fenceline.scenario.feature_reader import read_feature
from fenceline.scenario.feature_search import is_feature_file
from fenceline.scenario.options import FEATURES_INI
from fenceline.scenario.step_requirements import given_topology


def tested_topology_names(project: Project) -> list[str]:
    """Return the topologies that the tests of ``project`` name, or without any, those in its own folders.

    Raises:
        FencelineError, TopologyError: If a feature file is malformed.
    """
    files = (path for pattern in ("test_*.py", "[!.]*/**/test_*.py") for path in project.root.glob(pattern))
    code = "".join(text_for_search(path) for path in files if "site-packages" not in path.parts)
    in_python = {name for name in _own_names(project) if f'"{name}"' in code or f"'{name}'" in code}
    return sorted({name for name, _ in _in_features(project)} | in_python) or _own_names(project)


def project_topologies(project: Project, release: str | None = None) -> list[Topology]:
    """Return the project's own topologies, and that of each Gherkin scenario with its overrides.

    Raises:
        FencelineError, TopologyError: If a feature file or a topology is malformed.
    """
    uses = [*_in_features(project)]
    # Tests in Python may use the others. A file that a scenario overrides need not be valid alone.
    uses += [(name, None) for name in _own_names(project) if name not in dict(uses)]
    distinct = {repr(use): use for use in uses}.values()
    return [load_with_overrides(name, project.topologies, changes, "a scenario", release) for name, changes in distinct]


def _own_names(project: Project) -> list[str]:
    return [path.stem for path in known_topologies(project.topologies) if path.parent in project.topologies]


def _in_features(project: Project) -> Iterator[tuple[str, dict[str, Any] | None]]:
    """Yield (topology, overrides) for each scenario."""
    folders = ini_words(project.root, FEATURES_INI) or ["features"]
    paths = (path for folder in folders for path in (project.root / folder).rglob("*"))
    for path in sorted(filter(is_feature_file, paths)):
        feature = read_feature(path)
        for template in feature.scenarios.values():
            for row in [row for table in template.examples for row in table.as_contexts()] or [{}]:
                if given := given_topology(template.render(row).steps):
                    yield given[0], given[2]
