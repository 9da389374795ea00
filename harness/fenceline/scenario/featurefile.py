"""A feature file as pytest has it. The plugin is loaded wherever it is installed: what a feature needs is imported when
there is one."""

from __future__ import annotations

import sys
import types
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby
from pathlib import Path
from types import MappingProxyType
from typing import Any

import pytest

from fenceline.core.errors import FencelineError
from fenceline.core.registry import modules
from fenceline.scenario.names import row_of, slug
from fenceline.scenario.options import is_in_our_folders, project_of


def collect(path: Path, parent: pytest.Collector) -> FeatureFile | None:
    """The feature file at ``path``, if it is for machines: it lies where the project says that all are, is named on the
    command line, or has a sentence that is. The sentences are made known to pytest first, wherever the file is.

    Raises:
        pytest.Collector.CollectError: a plug-in's sentences can't be had.
    """
    from fenceline.scenario.features import speaks_of_machines
    plugins = parent.config.pluginmanager
    try:
        names = modules("step")
    except FencelineError as error:
        raise parent.CollectError(f"{error.message}; {error.detail}") from None
    for name in names:
        if not plugins.has_plugin(name):
            plugins.register(sys.modules[name], name)
    if is_in_our_folders(path, parent.config) or parent.session.isinitpath(path) or speaks_of_machines(path):
        return FeatureFile.from_parent(parent, path=path)
    return None


def by_cluster(items: Iterable[pytest.Item]) -> Iterator[pytest.Item]:
    """``items``, but those of a feature file that are played on the same cluster are one after the other: a new one is
    most of what a short scenario takes."""
    for parent, some in groupby(items, lambda item: item.parent):
        if isinstance(parent, FeatureFile):
            seen: dict[Any, int] = {}
            yield from sorted(some, key=lambda item: seen.setdefault(_cluster_of(item), len(seen)))
        else:
            yield from some


def _cluster_of(item: pytest.Function) -> tuple[str, str | None]:
    """What the first step of its scenario says of the topology, and what is laid over that."""
    given = item.parent.templates[item.originalname].render(row_of(item)).steps[0]
    return given.name.partition(" is up and ")[0], given.docstring


class FeatureFile(pytest.Module):
    """A .feature file as a module with one test function per scenario, named after it. ``swept`` are the names of those
    that are played at every moment between two of their course; ``templates`` has each one's scenario."""

    swept: frozenset[str] = frozenset()
    templates: Mapping[str, Any] = MappingProxyType({})

    def _getobj(self) -> types.ModuleType:
        from pytest_bdd import scenario
        from pytest_bdd.feature import get_feature

        from fenceline.scenario.features import problems
        from fenceline.scenario.swept import is_swept
        base, name = str(self.path.parent), self.path.name
        try:
            feature = get_feature(base, name)
        except KeyError:
            raise self.CollectError(f"{self.path}: there is no `Feature: NAME` in it") from None
        except Exception as error:
            # a Gherkin error knows file and line: that is all that a person needs
            raise self.CollectError(f"{self.path}: {error}") from None
        found = problems(self.path, feature, project_of(self.config).topologies)
        if found:
            raise self.CollectError("\n".join(found))
        self.templates = {f"test_{slug(title)}": one for title, one in feature.scenarios.items()}
        self.swept = frozenset(name for name, one in self.templates.items()
                               if any(is_swept(step.name) for step in one.steps))
        module = types.ModuleType(f"feature_{slug(self.path.stem)}")
        module.__file__ = str(self.path)
        for title in feature.scenarios:
            @scenario(name, title, features_base_dir=base)
            def test() -> None:
                pass
            test.__name__ = f"test_{slug(title)}"
            setattr(module, test.__name__, test)
        return module
