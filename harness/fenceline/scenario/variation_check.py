"""Checks the settings of ``--fenceline-set`` against the collected scenarios, before any cluster is built."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.model.variation import varied_changes
from fenceline.scenario.feature_file import steps_of
from fenceline.scenario.options import option, project_of
from fenceline.scenario.step_requirements import given_topology


def variation_problem(config: pytest.Config, scenarios: Sequence[pytest.Item]) -> str | None:
    """Return why the settings are refused for one of ``scenarios``. A test in Python is checked when it runs."""
    try:
        topologies = {repr(given): given for item in scenarios if (given := given_topology(steps_of(item)))}
        for name, _, changes in topologies.values():
            folders = project_of(config).topologies
            varied = varied_changes(name, folders, changes, option(config, "set"))
            load_with_overrides(name, folders, varied, "the variation")
    except TopologyError as error:
        return str(error)
    return None
