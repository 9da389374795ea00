"""The cluster that a report is about, as the project's files describe it now, with its scenarios and requirements."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined
from fenceline.core.project import Project
from fenceline.model.documents import field_text, read_mapping, yaml_tree
from fenceline.model.fingerprint import digest, file_sha256, fingerprint, source_files
from fenceline.model.load import find_topology, load_topology, read_topology_file
from fenceline.model.topology import Topology
from fenceline.signoff.suite import PlannedScenario

#: The optional file with {id: text} of the requirements.
REQUIREMENTS = "features/requirements.yaml"


@dataclass(frozen=True)
class Subject:
    """The cluster in the file ``path`` of the project in ``root``.

    Attributes:
        requirements: {id: text} for those that it must meet. The text is "" if only a tag names the requirement.
        adoption: The content of adoption.json, if the cluster was adopted (see ``config.adopt.acceptance``).
    """

    root: Path
    path: Path
    topology: Topology
    fingerprint: Mapping[str, str]
    scenarios: Sequence[PlannedScenario]
    requirements: Mapping[str, str] = field(default_factory=dict)
    adoption: Mapping[str, Any] | None = None

    @property
    def configuration_id(self) -> str:
        """One hash for all parts of the fingerprint."""
        return digest(dict(self.fingerprint))

    def files(self) -> list[tuple[str, str]]:
        """Return (path, SHA-256) for the topology and each file that the cluster is made of."""
        paths = [self.path.resolve()]
        for files in source_files(self.topology, self.path).values():
            paths += files.values()
        root = self.root.resolve()
        names = {path: path.relative_to(root) if path.is_relative_to(root) else path for path in paths}
        return [(str(name), file_sha256(path)) for path, name in names.items()]

    def states_budget(self, service: str) -> bool:
        """Return whether the failover budget of ``service`` is the user's objective, and not a calculated value."""
        written = (read_topology_file(self.path).get("services") or {}).get(service) or {}
        if "failover_budget" not in written:
            return False
        if self.adoption is None or self.adoption["is_budget_explicit"]:
            return True
        return bool(self.topology.services[service].failover_budget != self.adoption["budget"])


def choose_subject(
    project: Project, scenarios: Sequence[PlannedScenario], name: str | None, adoption: Mapping[str, Any] | None
) -> Subject:
    """Return the cluster of the topology ``name``. The default is the adopted one, or the only one of ``scenarios``.

    Raises:
        FencelineError: If there is no such default, no scenario tests the cluster, or the requirements are malformed.
        TopologyError: If the topology is missing or invalid.
    """
    name = name or (adoption["topology"] if adoption else _only_topology(project, scenarios))
    path = Path(os.path.abspath(find_topology(name, project.topologies)))
    topology = load_topology(name, project.topologies)
    own = [scenario for scenario in scenarios if scenario.topology in (str(path), "")]
    if not own:
        raise _no_scenario(project, name)
    try:
        hashes = fingerprint(topology, path)
    except OSError as error:
        raise FencelineError(f"{error.filename}: {error.strerror}: the topology {name} needs this file") from error
    is_adopted = adoption is not None and adoption["topology"] == topology.name
    requirements = _requirements(project.root, own, scenarios)
    return Subject(project.root, path, topology, hashes, own, requirements, adoption if is_adopted else None)


def _only_topology(project: Project, scenarios: Sequence[PlannedScenario]) -> str:
    paths = sorted({scenario.topology for scenario in scenarios if scenario.topology})
    if not scenarios:
        raise _no_scenario(project, "TOPOLOGY")
    if len(paths) != 1:
        names = ", ".join(Path(path).stem for path in paths) or "no topology by name"
        raise FencelineError(f"a report is about one cluster, and the scenarios test {names}: give --topology NAME")
    return paths[0]


def _no_scenario(project: Project, name: str) -> FencelineError:
    return FencelineError(
        f"no scenario in {project.root} tests the cluster: write a feature file, or generate one with "
        f"`fenceline provision {name} --feature features/acceptance.feature` or `fenceline adopt FILES...`"
    )


def _requirements(root: Path, own: Sequence[PlannedScenario], scenarios: Sequence[PlannedScenario]) -> dict[str, str]:
    """Return the listed and the tagged requirements, without those that only other clusters' scenarios have."""
    tagged = [key for scenario in own for key in scenario.requirements]
    of_others = {key for scenario in scenarios for key in scenario.requirements} - set(tagged)
    requirements = {key: text for key, text in _read_requirements(root).items() if key not in of_others}
    for key in tagged:
        requirements.setdefault(key, "")
    return requirements


def _read_requirements(root: Path) -> dict[str, str]:
    path = confined(root, REQUIREMENTS)
    if (misnamed := path.with_suffix(".yml")).exists():
        raise FencelineError(f"{misnamed} would be ignored: rename it to {path.name}")
    if not path.exists():
        return {}
    listed = read_mapping(path, FencelineError, "a line `ID: text` for each requirement")
    for key, text in listed.items():
        if not (isinstance(key, str) and isinstance(text, str)):
            place = field_text([str(key)], path, yaml_tree(path))
            raise FencelineError(f'{place}: write each requirement as two texts, such as "4.1": "It survives"')
    return listed
