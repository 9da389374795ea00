"""The pytest collector for feature files.

pytest loads the plugin in every project, so heavy modules are imported only for a feature file that is Fenceline's.
"""

from __future__ import annotations

import contextlib
import re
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
from fenceline.scenario.feature_search import brings_up_topology, has_first_step, is_feature_file, is_misnamed_feature
from fenceline.scenario.names import FENCELINE, example_row, repetition_of, slug
from fenceline.scenario.options import has_own_settings, is_in_feature_folder, project_of
from fenceline.scenario.run_tags import apply_tags, run_count, take_tags

#: The feature files that may belong to another test suite, with their folders' collectors.
_UNCLAIMED = pytest.StashKey[dict[Path, pytest.Collector]]()


def collect(path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    """Return a collector for the file ``path`` if it is evidently a Fenceline feature, otherwise None.

    A feature file is one if it lies in a folder of the ini option ``fenceline_features``, is named on the command line,
    or brings a topology up. See ``collect_remaining`` for the others.
    """
    is_among_features = "features" in path.parent.parts or is_in_feature_folder(path, parent.config)
    if is_misnamed_feature(path, is_among_features):
        return _MisnamedFile.from_parent(parent, path=path)
    if not is_feature_file(path):
        return None
    if is_in_feature_folder(path, parent.config) or parent.session.isinitpath(path) or has_first_step(path):
        return FeatureFile.from_parent(parent, path=path)
    parent.config.stash.setdefault(_UNCLAIMED, {})[path] = parent
    return None


def collect_remaining(session: pytest.Session) -> Iterator[pytest.Item]:
    """Yield the scenarios of the files that ``collect`` left, if no module binds them and they seem to be Fenceline's.

    Their first step may be mistyped. In a project that uses Fenceline, it may also be missing, or the project's own.
    """
    config = session.config
    if not (unclaimed := config.stash.get(_UNCLAIMED, {})):
        return
    from pytest_bdd.feature import features as bound_features

    folders = [(config.invocation_params.dir / name.partition("::")[0]).resolve() for name in config.args]
    for path, parent in unclaimed.items():
        is_selected = any(path.resolve().is_relative_to(folder) for folder in folders)
        if is_selected and str(path) not in bound_features and _seems_ours(path, config):
            yield from session.genitems(FeatureFile.from_parent(parent, path=path))


def _seems_ours(path: Path, config: pytest.Config) -> bool:
    if brings_up_topology(path):
        return True
    if not _uses_fenceline(config):
        return False
    from fenceline.scenario.feature_checks import has_fenceline_step

    return has_fenceline_step(path)


def is_skipped_by_name(folder: Path, config: pytest.Config) -> bool:
    """Return whether ``folder`` has Fenceline features that pytest would skip for its name, as in features/dist."""
    is_among_features = "features" in folder.parent.parts or is_in_feature_folder(folder, config)
    if folder.name not in ("build", "dist") or not is_among_features:
        return False
    is_default = "{arch}" in config.getini("norecursedirs")
    is_ignored = folder in [Path(path).absolute() for path in config.getoption("ignore") or ()]
    return is_default and not is_ignored and any(map(has_first_step, filter(is_feature_file, folder.rglob("*"))))


def holds_features(collector: pytest.Collector) -> bool:
    """Return whether ``collector`` is a Fenceline feature, or a folder or a module in ``fenceline_features``."""
    if isinstance(collector, FeatureFile | _MisnamedFile):
        return True
    is_path = isinstance(collector, pytest.File | pytest.Directory)
    return is_path and is_in_feature_folder(collector.path, collector.config)


def _uses_fenceline(config: pytest.Config) -> bool:
    """Return whether a scenario or the project's own code has loaded Fenceline's steps, or a setting names it."""
    return "fenceline.api.scenario" in sys.modules or has_own_settings(config)


def _register_steps(collector: pytest.Collector) -> None:
    """Register all step definitions with pytest.

    Raises:
        pytest.Collector.CollectError: If a plug-in's steps cannot be imported.
    """
    plugins = collector.config.pluginmanager
    try:
        names = modules("step")
    except FencelineError as error:
        raise collector.CollectError(f"{error.message}; {error.detail}") from None
    for name in names:
        if not plugins.has_plugin(name):
            plugins.register(sys.modules[name], name)


def group_by_cluster(items: Iterable[pytest.Item]) -> Iterator[pytest.Item]:
    """Yield ``items`` so that the scenarios in feature files that use the same cluster are adjacent.

    Building a new cluster takes most of the time of a short scenario.
    """
    for is_gherkin, siblings in groupby(items, lambda item: isinstance(item.parent, FeatureFile)):
        if is_gherkin:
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
    if not any(re.match('the topology ".*" is up and ".*" is answering', step.name) for step in steps):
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

    def collect(self) -> Iterable[pytest.Item | pytest.Collector]:
        """Return the tests. Each row of an outline is repeated as often as its own Examples table requires."""
        items = cast(list[pytest.Item], super().collect())
        return [item for item in items if (repetition_of(item) or 1) <= run_count(item)]

    def _refusal(self, message: str) -> Exception:
        """Return the error with ``message``, which may quote a step's secret and goes into the JUnit file."""
        from fenceline.core.masking import mask_command

        # The rows of a topology's errors quote no step, and "stack.token: ..." would be taken for a secret.
        lines = (line if re.match(r"  \S", line) else mask_command(line) for line in message.splitlines())
        return self.CollectError("\n".join(lines))

    def _getobj(self) -> types.ModuleType:
        from pytest_bdd import scenario
        from pytest_bdd.feature import features

        from fenceline.scenario.feature_checks import feature_problems
        from fenceline.scenario.feature_reader import read_feature
        from fenceline.scenario.sweep_step import is_swept

        try:
            feature = read_feature(self.path)
        except FencelineError as error:
            raise self._refusal(str(error)) from None
        _register_steps(self)
        errors = feature_problems(self.path, feature, project_of(self.config).topologies)
        if errors:
            raise self._refusal("\n".join(errors))
        self.templates = {f"test_{slug(title)}": template for title, template in feature.scenarios.items()}
        self.swept = frozenset(
            name for name, template in self.templates.items() if any(is_swept(step.name) for step in template.steps)
        )
        module = types.ModuleType(f"feature_{slug(self.path.stem)}")
        module.__file__ = str(self.path)
        vars(module)["pytestmark"] = getattr(pytest.mark, FENCELINE)
        markers = take_tags(feature)
        features[feature.filename] = feature  # `scenario` looks there before it reads the file
        for title, template in feature.scenarios.items():

            @scenario(self.path.name, title, features_base_dir=str(self.path.parent))
            def test() -> None:
                pass

            apply_tags(test, template, markers)
            test.__name__ = f"test_{slug(title)}"
            setattr(module, test.__name__, test)
        return module


class _MisnamedFile(pytest.File):
    """A Fenceline feature with the wrong suffix."""

    def collect(self) -> Iterable[pytest.Item]:
        raise self.CollectError(f"{self.path}: its scenarios would not run: let its name end in .feature, or remove it")
