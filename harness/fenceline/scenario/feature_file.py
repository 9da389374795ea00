"""The pytest collector for feature files.

pytest loads the plugin in every project, so heavy modules are imported only when there is a feature file.
"""

from __future__ import annotations

import contextlib
import sys
import types
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from types import MappingProxyType
from typing import Any, cast

import pytest

from fenceline.core.errors import FencelineError
from fenceline.core.registry import modules
from fenceline.scenario.names import FENCELINE, example_row, slug
from fenceline.scenario.options import is_in_feature_folder, project_of


def collect(path: Path, parent: pytest.Collector) -> FeatureFile | None:
    """Return a collector for the feature file ``path`` if it is a Fenceline feature, otherwise None.

    It is one if it lies in a folder of the ini option ``fenceline_features``, is named on the command line, or has a
    Fenceline step. The step definitions are registered with pytest in any case.

    Raises:
        pytest.Collector.CollectError: If a plug-in's steps cannot be imported.
    """
    from fenceline.scenario.feature_checks import has_fenceline_step

    plugins = parent.config.pluginmanager
    try:
        names = modules("step")
    except FencelineError as error:
        raise parent.CollectError(f"{error.message}; {error.detail}") from None
    for name in names:
        if not plugins.has_plugin(name):
            plugins.register(sys.modules[name], name)
    if is_in_feature_folder(path, parent.config) or parent.session.isinitpath(path) or has_fenceline_step(path):
        return FeatureFile.from_parent(parent, path=path)
    return None


def group_by_cluster(items: Iterable[pytest.Item]) -> Iterator[pytest.Item]:
    """Yield ``items`` so that the scenarios of a feature file that use the same cluster are adjacent.

    Building a new cluster takes most of the time of a short scenario.
    """
    for parent, siblings in groupby(items, lambda item: item.parent):
        if isinstance(parent, FeatureFile):
            seen: dict[Any, int] = {}
            yield from sorted(siblings, key=lambda item: seen.setdefault(cluster_key(item), len(seen)))
        else:
            yield from siblings


def steps_of(item: pytest.Item) -> list[Any]:
    """Return the steps of the scenario ``item``, with its Examples values filled in. A test in Python has none."""
    if not isinstance(item.parent, FeatureFile):
        return []
    function = cast(pytest.Function, item)
    return list(item.parent.templates[function.originalname].render(example_row(function)).steps)


def use_standard_texts(steps: Sequence[Any], project_folders: Sequence[Path]) -> None:
    """Rename the ``steps`` of a scenario that is about to run, so that pytest-bdd finds the definitions they mean.

    Each step gets the attributes ``written`` and ``reading``. The scenarios of other test suites are left alone.
    """
    if not any(step.name.startswith('the topology "') for step in steps):
        return
    from fenceline.scenario.feature_checks import step_definitions
    from fenceline.scenario.step_requirements import reader_for

    reader = reader_for(steps, step_definitions(), project_folders)
    for step in steps:
        with contextlib.suppress(FencelineError):  # pytest-bdd resolves an override, and reports an unknown step
            reading = reader.read(step.type, step.name)
            vars(step).update(written=step.name, name=reading.text, reading=reading)


def cluster_key(item: pytest.Item) -> tuple[str, str | None]:
    """Return the topology and its overrides, as the first step of the scenario ``item`` gives them."""
    given = steps_of(item)[0]
    return given.name.partition(" is up and ")[0], given.docstring


class FeatureFile(pytest.Module):
    """A .feature file as a module with one test function per scenario.

    Attributes:
        swept: The names of the tests that have a sweep step ("at every moment between ...").
        templates: The scenario of each test, by the test's name.
    """

    swept: frozenset[str] = frozenset()
    templates: Mapping[str, Any] = MappingProxyType({})

    def _getobj(self) -> types.ModuleType:
        from pytest_bdd import scenario
        from pytest_bdd.feature import get_feature

        from fenceline.scenario.feature_checks import feature_problems
        from fenceline.scenario.sweep_step import is_swept

        base, name = str(self.path.parent), self.path.name
        try:
            feature = get_feature(base, name)
        except KeyError:
            raise self.CollectError(f"{self.path}: there is no `Feature: NAME` in it") from None
        except Exception as error:
            # a Gherkin error has the file and the line, so no traceback is needed
            raise self.CollectError(f"{self.path}: {error}") from None
        errors = feature_problems(self.path, feature, project_of(self.config).topologies)
        if errors:
            raise self.CollectError("\n".join(errors))
        self.templates = {f"test_{slug(title)}": template for title, template in feature.scenarios.items()}
        self.swept = frozenset(
            name for name, template in self.templates.items() if any(is_swept(step.name) for step in template.steps)
        )
        module = types.ModuleType(f"feature_{slug(self.path.stem)}")
        module.__file__ = str(self.path)
        vars(module)["pytestmark"] = getattr(pytest.mark, FENCELINE)
        for title in feature.scenarios:

            @scenario(name, title, features_base_dir=base)
            def test() -> None:
                pass

            test.__name__ = f"test_{slug(title)}"
            setattr(module, test.__name__, test)
        return module
