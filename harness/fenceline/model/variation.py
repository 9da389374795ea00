"""A variation changes a topology for one experiment. It is a list of settings, each written PATH=VALUE.

PATH leads through the topology file, as in ``services.web.group.2.monitor``, or has the software's own name of a
setting, as in ``config.cib.properties.stonith-timeout``. VALUE is YAML. /PATH and NODE:/PATH are files on the nodes.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from fenceline.core.errors import FencelineError
from fenceline.model.documents import parse_yaml
from fenceline.model.installation.described_settings import is_configuration
from fenceline.model.installation.provision_cache import is_variable_used
from fenceline.model.installation.reconfiguration import implied_description, reconfiguration
from fenceline.model.installation.variation_fields import FILE_PLACE, OWN_NAMES
from fenceline.model.load import TopologyError, find_topology, load_with_overrides, read_topology_file
from fenceline.model.setting_paths import leaves, merged, override
from fenceline.model.topology import Topology

_Changes = dict[str, Any]
_VARIABLE = "provision.variables."


def varied_changes(
    name: str, project_folders: Sequence[Path], changes: _Changes | None, settings: Sequence[str]
) -> _Changes | None:
    """Return the ``changes`` of the topology ``name`` with ``settings`` added. Loading the result validates it.

    Whatever the installer would not bring into the cluster, also of ``changes``, goes into its section ``variation``.

    Raises:
        TopologyError: If there is no such topology, or a setting is malformed, leads through a missing list item, or
            would not reach the cluster (see ``fenceline.model.installation.described_settings``).
    """
    if not (changes or settings):
        return changes
    raw = read_topology_file(find_topology(name, project_folders))
    stack = merged(raw, changes or {}).get("stack")
    is_generated = "provision" not in raw and not (isinstance(stack, dict) and stack.get("config"))
    if is_generated and not settings:  # this spares most scenarios a second loading
        return changes
    installed = _installed(name, project_folders, changes)
    result = _with_applied_overrides(raw, changes or {}, installed)
    for setting in settings:
        path, has_value, text = setting.partition("=")
        try:
            if not (path and has_value):
                raise ValueError("write PATH=VALUE, such as stack.token=5s")
            result = merged(result, _setting_override(merged(raw, result), path, parse_yaml(text), installed))
        except (ValueError, yaml.YAMLError, FencelineError) as error:
            raise TopologyError(f"--set {path}: {error}") from error
    return _checked(name, project_folders, result) if "variation" in result else result


def _installed(name: str, project_folders: Sequence[Path], changes: _Changes | None) -> Topology | None:
    """Return the topology with ``changes``, or else without. The caller reports why one is invalid."""
    for each in (changes, None):
        with contextlib.suppress(TopologyError):
            return load_with_overrides(name, project_folders, each, "the variation")
    return None


def _with_applied_overrides(raw: _Changes, changes: _Changes, installed: Topology | None) -> _Changes:
    """Return ``changes`` with a variation that applies the settings which the installer would ignore.

    Changes that also bring other files or another playbook describe what those do, and stay as they are.
    """
    old, new = dict(leaves(raw)), dict(leaves(merged(raw, changes)))
    for path, value in leaves(changes):
        is_input = path.startswith(("stack.config", "provision"))
        if is_input and old.get(path) not in (value, os.path.realpath(str(value))):
            return changes
    differing = (path for path in new | old if old.get(path, ...) != new.get(path, ...))
    settings = {path: new.get(path) for path in differing if installed and installed.installer.only_describes(path)}
    return merged({"variation": {"settings": settings}}, changes) if settings else changes


def _setting_override(raw: _Changes, path: str, value: Any, installed: Topology | None) -> _Changes:
    """Return the override of ``raw`` that gives the cluster ``value`` at ``path``."""
    if re.fullmatch(FILE_PLACE, path):
        if installed and (line := installed.installer.untranslated_line(path[path.index("/") :], str(value))):
            raise ValueError(
                f"adopt has replaced line {line} for the test cluster: start from the file in adopted/, or adopt your "
                "files again and use `fenceline compare --after`"
            )
        return _file_override(raw, path, value)
    if path.startswith(f"{OWN_NAMES}."):
        return {"variation": {"settings": {path: value}}}
    if path.startswith(_VARIABLE) and installed and installed.provision:
        variable = path.removeprefix(_VARIABLE).partition(".")[0]
        if not is_variable_used(installed.provision, variable):
            raise ValueError(f"neither {installed.provision.program.name} nor its inputs mention {variable}")
    if not (installed and is_configuration(path)):
        return dict(override(raw, path, value))
    # A setting that the installer takes is only read back.
    varied = {"variation": {"settings": _by_path(path, value)}}
    return varied if installed.installer.only_describes(path) else merged(override(raw, path, value), varied)


def _by_path(path: str, value: Any) -> dict[str, Any]:
    """Return each setting in the mapping ``value`` by its own path. A list is one setting."""
    if not (value and isinstance(value, dict)):
        return {path: value}
    return {each: item for key, below in value.items() for each, item in _by_path(f"{path}.{key}", below).items()}


def _file_override(raw: _Changes, place: str, text: Any) -> _Changes:
    """Return the override for the resources that bring the file ``place``, or else for the variation."""
    result: _Changes = {}
    for name, service in (raw.get("services") or {}).items():
        for index, resource in enumerate(service.get("group", ())):
            if place in resource.get("files", ()):
                path = f"services.{name}.group.{index}.files.{place}"
                result = merged(result, override(merged(raw, result), path, text))
    return result or {"variation": {"files": {place: text}}}


def _checked(name: str, project_folders: Sequence[Path], changes: _Changes) -> _Changes:
    """Return ``changes`` with a description that follows their variation, which must be able to reach the cluster.

    The variation keeps only those settings that can be read back. The installer takes care of the others.
    """
    try:
        topology = load_with_overrides(name, project_folders, changes, "the variation")
    except TopologyError:  # the caller loads it too, and can say where the value comes from
        return changes
    if topology.is_blank:  # the caller provisions it, and asks again
        return changes
    try:
        implied, reached = implied_description(topology), reconfiguration(topology).paths
    except (ValueError, FencelineError) as error:
        raise TopologyError(f"this would not change the cluster {name}: {error}") from error
    settings = {path: value for path, value in topology.variation.settings.items() if path in reached}
    variation = changes["variation"] | {"settings": settings, "described": implied}
    changes = changes | {"variation": {key: value for key, value in variation.items() if value}}
    return {key: value for key, value in changes.items() if value or key != "variation"}
