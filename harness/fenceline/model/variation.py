"""A variation changes a topology for one experiment. It is a list of settings, each written PATH=VALUE.

PATH leads through the topology file, as in ``services.web.group.2.monitor``, and VALUE is YAML. A PATH that begins with
a slash is a file on the nodes.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

from fenceline.model.described_settings import is_configuration, is_overwritten, only_describes, remedy
from fenceline.model.documents import parse_yaml
from fenceline.model.load import TopologyError, find_topology, load_with_overrides, merged, read_topology_file


def varied_changes(
    name: str, project_folders: Sequence[Path], changes: dict[str, Any] | None, settings: Sequence[str]
) -> dict[str, Any] | None:
    """Return the ``changes`` of the topology ``name`` with ``settings`` added. Loading the result validates it.

    Raises:
        TopologyError: If there is no such topology, or a setting is malformed, leads through a missing list item, or
            would not reach the cluster (see ``fenceline.model.described_settings``).
    """
    original = changes
    for setting in settings:
        raw = merged(read_topology_file(find_topology(name, project_folders)), changes or {})
        path, has_value, text = setting.partition("=")
        try:
            if not (path and has_value):
                raise ValueError("write PATH=VALUE, such as stack.token=5s")
            for full_path in _file_paths(raw, path) if path.startswith("/") else [path]:
                changes = merged(changes or {}, _patch(merged(raw, changes or {}), full_path, parse_yaml(text)))
        except (ValueError, yaml.YAMLError) as error:
            raise TopologyError(f"--set {path}: {error}") from error
    if settings:
        files = [setting.partition("=")[0] for setting in settings if setting.startswith("/")]
        _require_effect(name, project_folders, original, changes, files)
    return changes


def require_effective_overrides(name: str, project_folders: Sequence[Path], changes: dict[str, Any] | None) -> None:
    """Check that the ``changes`` of a scenario or a schedule reach the cluster of the topology ``name``.

    Changes that also bring other files, or other input for the playbook, may describe what those do.

    Raises:
        TopologyError: If one only describes a cluster that runs the user's own configuration.
    """
    if not changes:
        return
    stated = dict(_leaves(read_topology_file(find_topology(name, project_folders))))
    for path, value in _leaves(changes):
        is_input = path.startswith(("stack.config", "provision"))
        if is_input and stated.get(path) not in (value, os.path.realpath(str(value))):
            return
    _require_effect(name, project_folders, None, changes, ())


def _require_effect(
    name: str,
    project_folders: Sequence[Path],
    before: dict[str, Any] | None,
    after: dict[str, Any] | None,
    files: Sequence[str],
) -> None:
    """Raise ``TopologyError`` if a difference between two changes, or one of ``files``, would not reach the cluster."""
    raw = read_topology_file(find_topology(name, project_folders))
    old, new = (dict(_leaves(merged(raw, changes or {}))) for changes in (before, after))
    paths = [path for path in new | old if old.get(path, ...) != new.get(path, ...) and is_configuration(path)]
    topology = None
    for changes in (after, before) if paths or files else ():  # either may be invalid, which the caller reports
        with contextlib.suppress(TopologyError):
            topology = topology or load_with_overrides(name, project_folders, changes, "the variation")
    if topology is None:
        return
    problems = [f"{path} only describes it" for path in paths if only_describes(topology, path)]
    problems += [f"that would replace {file}" for file in files if is_overwritten(topology, file)]
    if problems:
        raise TopologyError(
            f"this would not change the cluster {name}: it runs your own configuration, and {problems[0]}: "
            f"{remedy(topology)}"
        )


def _leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield (path, value) for each setting at or below ``value``."""
    if not (value and isinstance(value, dict | list)):
        yield path, value
        return
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        yield from _leaves(item, f"{path}.{key}" if path else str(key))


def _file_paths(raw: dict[str, Any], file: str) -> list[str]:
    """Return the settings for the ``file`` of the nodes: those of the resources that bring it, or else the image's."""
    owners = [
        f"services.{name}.group.{index}"
        for name, service in (raw.get("services") or {}).items()
        for index, resource in enumerate(service.get("group", ()))
        if file in resource.get("files", ())
    ]
    return [f"{owner}.files.{file}" for owner in owners or ["guest"]]


def _patch(current: Any, path: str, value: Any) -> Any:
    """Return the override that sets ``path`` below ``current``. An override replaces a list, and so repeats it."""
    keys = [key for key in current if f"{path}.".startswith(f"{key}.")] if isinstance(current, dict) else []
    key = max(map(str, keys), key=len, default=path if path.startswith("/") else path.partition(".")[0])
    rest = path[len(key) + 1 :]
    if not isinstance(current, list):
        below = current.get(key) if isinstance(current, dict) else None
        return {key: _patch(below, rest, value) if rest else value}
    if not key.isdecimal() or int(key) >= len(current):
        raise ValueError(f"{key!r} is no item of a list of {len(current)}: give a number, counted from 0")
    item = current[int(key)]
    new = merged(item, _patch(item, rest, value)) if rest and isinstance(item, dict) else value
    return [new if index == int(key) else other for index, other in enumerate(current)]
