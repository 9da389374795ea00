"""Find topology files by name or path, read them, and report all their errors at once."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml
from pydantic import ValidationError

from fenceline.core.errors import FencelineError
from fenceline.core.paths import UnusablePathError, real_path
from fenceline.core.places import shipped
from fenceline.core.spelling import similar_words
from fenceline.core.text import text_for_search
from fenceline.core.trust import ALLOW_EXECUTABLE, ALLOW_PATH, NAMED_TOPOLOGIES
from fenceline.model.declared_daemons import declare_folder
from fenceline.model.documents import read_mapping, without_extensions
from fenceline.model.event import Event
from fenceline.model.guest import resolve_guest_paths
from fenceline.model.host_access import (
    executable_fields,
    host_paths,
    is_inside,
    named_folders,
    path_problem,
    project_files,
    provisioning_rights,
)
from fenceline.model.installation.provision_cache import (
    blank_form,
    provision_key,
    read_result,
    with_default_memory,
)
from fenceline.model.installation.provisioned_services import describe_cluster
from fenceline.model.installation.variation_fields import OWN_NAMES
from fenceline.model.named_files import is_yaml, named_files, near_misses, yaml_files_near
from fenceline.model.probes import unprobed_services
from fenceline.model.project_files import with_all_sources
from fenceline.model.run_folder import run_file, upgraded_topology
from fenceline.model.setting_paths import merged, override
from fenceline.model.topology import Topology
from fenceline.model.topology_errors import topology_errors_text
from fenceline.model.topology_fields import TopologyFields

#: The folder of the shipped topologies.
TOPOLOGY_DIR = shipped("topologies")


class TopologyError(Exception):
    """An unusable topology. The message names the file, and has one line with the field path per problem."""


def find_topology(name: str, project_folders: Sequence[Path] = ()) -> Path:
    """Return the file of the topology ``name``, which is a path or a file name without ``.yaml`` or ``.yml``.

    A name is looked up in ``project_folders`` first, then among the shipped topologies.

    Raises:
        TopologyError: If there is no such file. The message lists the available topologies by folder. Also if a file
            of the project was evidently meant, but has the wrong name or place.
    """
    if is_yaml(Path(name)) and os.path.isfile(name):
        return Path(name)
    for folder in project_folders:
        if path := named_files(folder, TopologyError).get(name):
            return path
        if "/" in name and os.path.isfile(in_subfolder := folder / f"{name}.yaml"):
            return in_subfolder
    for path in _meant_instead(name, project_folders):
        raise TopologyError(
            f"{path} would be ignored: to use it as the topology {name!r}, rename it to "
            f"{project_folders[0] / name}.yaml. Otherwise give it a different name"
        )
    if path := named_files(TOPOLOGY_DIR).get(name):
        return path
    folders = list(dict.fromkeys((*project_folders, TOPOLOGY_DIR)))
    if os.path.isfile(name):
        raise TopologyError(f"{name}: the name of a topology file must end in .yaml or .yml")
    if nearest := similar_words(name, [path.stem for folder in folders for path in _files(folder)], 0.8):
        raise TopologyError(f"no topology {name!r}: did you mean {nearest[0]}? `fenceline topology list` shows all")
    known = [
        f"in {'the shipped ' if folder == TOPOLOGY_DIR else ''}{folder} "
        f"(there: {', '.join(path.stem for path in _files(folder)) or 'none'})"
        for folder in folders
    ]
    raise TopologyError(f"no topology {name!r}: neither a file nor {', nor '.join(known)}")


def _meant_instead(name: str, project_folders: Sequence[Path]) -> Iterator[Path]:
    """Yield the project's topologies that have ``name`` inside, or nearly have it as their file name."""
    named = re.compile(rf"""(?m)^name:\s+["']?{re.escape(name)}["']?\s*(#.*)?$""")
    candidates = [path for path in yaml_files_near(project_folders) if named.search(text_for_search(path))]
    for path in (*candidates, *near_misses(name, project_folders)):
        # A playbook, its variables or a schedule may have that name too.
        keys = re.findall(r"""(?m)^(?:[ {]*")?(nodes|networks)"?\s*:""", text_for_search(path))
        if len(set(keys)) == 2 and real_path(path.parent) != real_path(TOPOLOGY_DIR):
            yield path


def stable_name(name: str, project_folders: Sequence[Path] = ()) -> str:
    """Return a reference to the topology ``name`` that works from any directory: its short name or absolute path.

    Raises:
        TopologyError: See ``find_topology``.
    """
    path = find_topology(name, project_folders).absolute()
    named = next((known for known in known_topologies(project_folders) if known.stem == path.stem), None)
    return path.stem if named is not None and named.samefile(path) else str(path)


def name_for_schedules(name: str, project_folders: Sequence[Path] = ()) -> str:
    """Return the ``stable_name`` of a topology that the user named, and trust it for the rest of this command.

    Chaos schedules (files of timed faults) may then use its fields that run code on the host: see ``check_executable``.

    Raises:
        TopologyError: See ``find_topology``.
    """
    if not is_own_topology(path := find_topology(name, project_folders), project_folders):
        NAMED_TOPOLOGIES.grant([str(path)])
    return stable_name(name, project_folders)


def _files(folder: Path) -> list[Path]:
    return list(named_files(folder, TopologyError).values())


def known_topologies(project_folders: Sequence[Path] = ()) -> list[Path]:
    """Return the files of all named topologies. A project's topology hides a shipped one of the same name."""
    by_name: dict[str, Path] = {}
    for folder in (*project_folders, TOPOLOGY_DIR):
        for path in _files(folder):
            by_name.setdefault(path.stem, path)
    return list(by_name.values())


def load_topology(name: str, project_folders: Sequence[Path] = ()) -> Topology:
    """Return the topology in the file that ``find_topology`` finds.

    Raises:
        TopologyError: If there is no such file, it is not a topology, or it names a host path outside
            ``host_access.named_folders``.
    """
    return load_with_overrides(name, project_folders, None, "")


def load_run_topology(folder: Path, events: list[Event] | None = None, for_replay: bool = False) -> Topology:
    """Return the topology of the run in ``folder``, for judging and reports. See ``read_run_topology``.

    Its host paths and executable fields are not checked: see ``check_paths`` and ``check_executable`` before using one.
    """
    path = folder / "topology.yaml"
    return parse_topology(read_run_topology(folder, events, for_replay), str(path), path)


def read_run_topology(folder: Path, events: list[Event] | None = None, for_replay: bool = False) -> dict[str, Any]:
    """Return the unvalidated topology of the run in ``folder`` in today's format, and convert the run's ``events``.

    Raises:
        TopologyError: If the file is missing, leads out of the folder, or is not a topology.
        FormatError: See ``upgraded_topology``.
    """
    try:
        path = run_file(folder, "topology.yaml")
    except OSError as error:
        raise TopologyError(f"{error.filename}: {error.strerror}") from error
    return upgraded_topology(folder, read_topology_file(path), events or [], for_replay)


def read_topology_file(path: Path) -> dict[str, Any]:
    """Return the parsed file, not yet validated, with its paths made absolute. It may raise TopologyError."""
    return _resolve_paths(read_mapping(path, TopologyError, "name, nodes, networks, ..."), path.absolute().parent)


def _declare_daemons(path: Path, folders: Sequence[Path]) -> None:
    """Register the applications in ``../daemons/*.yaml``, relative to the topology file ``path``.

    Nothing is registered for a shipped topology, or from outside ``folders`` and the paths of ``--allow-path``.
    """
    daemons = real_path(path.absolute().parent).parent / "daemons"
    is_allowed = is_inside(daemons.parent, folders) or is_inside(daemons, ALLOW_PATH.paths)
    if path.parent == TOPOLOGY_DIR or not is_allowed:
        return
    check_paths([("daemons", str(file)) for file in _files(daemons)], folders, str(path))
    try:
        declare_folder(daemons)
    except FencelineError as error:
        raise TopologyError(str(error)) from error


def check_paths(paths: Iterable[tuple[str, str]], folders: Sequence[Path], origin: str) -> None:
    """Check that each (field, host path) of ``paths`` stays inside ``folders``. ``origin`` names the input in errors.

    Raises:
        TopologyError: With every field that does not, unless ``--allow-path`` covers it.
    """
    _refuse(origin, [f"{field}: {problem}" for field, path in paths if (problem := path_problem(path, folders))])


def check_executable(topology: Topology, source: Path, project_folders: Sequence[Path], origin: str) -> None:
    """Check that a schedule or a saved run brings in no code to run on the host.

    An executable field is accepted if a trusted topology file has the same value. That file is ``source`` if
    ``is_own_topology`` accepts it. Otherwise it is the project's or the shipped topology of the same name.

    Args:
        topology: The topology as the schedule or the run has it.
        source: The file that it was read from.
        project_folders: The topology folders of the user's project.
        origin: Names the input in errors.

    Raises:
        TopologyError: With every other executable field, unless ``--allow-executable`` was given.
    """
    fields = executable_fields(topology)
    if not fields or ALLOW_EXECUTABLE.is_given:
        return
    files = (
        [source]
        if is_own_topology(source, project_folders)
        else [path for path in known_topologies(project_folders) if path.stem == topology.name]
    )
    trusted = [value for path in files for value in _executable_values(path, project_folders)]
    _refuse(
        origin,
        [
            f"{field}: this runs code on the host and is not from a topology of yours: read it, and if you "
            f"trust it, give {ALLOW_EXECUTABLE.usage}"
            for field, value in fields.items()
            if value not in trusted
        ],
    )


def is_own_topology(path: Path, project_folders: Sequence[Path]) -> bool:
    """Return whether the file is shipped, is directly in one of the ``project_folders``, or was given on the
    command line."""
    folder = real_path(path.absolute().parent)
    return (
        folder in [real_path(known) for known in (*project_folders, TOPOLOGY_DIR)]
        or path.absolute() in NAMED_TOPOLOGIES.paths
    )


def _executable_values(path: Path, project_folders: Sequence[Path]) -> Iterable[tuple[str, object]]:
    _declare_daemons(path, named_folders(path.parent, project_folders))
    try:
        if "provision" in read_topology_file(path):  # most of its fields are discovered
            return executable_fields(load_topology(str(path), project_folders)).values()
        # not a Topology: the file may be valid only with a scenario's overrides
        return executable_fields(TopologyFields.model_validate(read_topology_file(path))).values()
    except ValidationError:
        return ()


def _refuse(origin: str, problems: Sequence[str]) -> None:
    if problems:
        raise TopologyError("\n  ".join([f"{origin}: {len(problems)} error(s)", *problems]))


def _resolve_paths(raw: dict[str, Any], folder: Path) -> dict[str, Any]:
    """Return ``raw`` with all host paths made absolute. Relative paths start at ``folder``."""

    def resolve(name: str) -> str:
        # validation reports a name with control characters
        if not name.isprintable():
            return name
        path = folder / os.path.expanduser(name)
        try:
            return str(real_path(path))
        except UnusablePathError:  # ``check_paths`` refuses it, and names the field
            return str(path)

    stack, nodes = raw.get("stack"), raw.get("nodes")
    if isinstance(stack, dict) and isinstance(stack.get("config"), str):
        raw = {**raw, "stack": {**stack, "config": resolve(stack["config"])}}
    if isinstance(provision := raw.get("provision"), dict):
        paths = {key: resolve(provision[key]) for key in ("ansible", "script") if isinstance(provision.get(key), str)}
        inputs = provision.get("inputs")
        if isinstance(inputs, list) and all(isinstance(name, str) for name in inputs):
            provision = {**provision, "inputs": list(map(resolve, inputs))}
        raw = {**raw, "provision": {**provision, **paths}}
    raw = {**raw, **{key: resolve_guest_paths(raw[key], resolve) for key in ("guest", "upgrade") if key in raw}}
    if isinstance(nodes, dict):
        raw = {
            **raw,
            "nodes": {
                name: {**node, "guest": resolve_guest_paths(node["guest"], resolve)}
                if isinstance(node, dict) and "guest" in node
                else node
                for name, node in nodes.items()
            },
        }
    return with_all_sources(raw, lambda source: {"source": source and resolve(source)})


def parse_topology(
    raw: dict[str, Any], origin: str, file: Path | None = None, overrides: dict[str, Any] | None = None
) -> Topology:
    """Validate ``raw`` and return the topology. The other arguments are those of ``topology_errors_text``.

    Raises:
        TopologyError: With all errors, each with the path to its field.
    """
    try:
        return Topology.model_validate(raw)
    except ValidationError as error:
        raise TopologyError(topology_errors_text(raw, origin, file, overrides)) from error


def load_with_overrides(
    name: str,
    project_folders: Sequence[Path],
    changes: dict[str, Any] | None,
    changed_by: str,
    release: str | None = None,
) -> Topology:
    """Return the topology ``name`` with ``changes`` merged over it.

    The file alone need not be valid: the changes may fix a value, or declare a wrong one as a seeded defect under
    the key ``mistakes``.

    Args:
        name: See ``find_topology``.
        project_folders: The topology folders of the user's project.
        changes: The overrides, or None.
        changed_by: The source of the overrides for error messages, such as "the scenario".
        release: The guests' Debian release, if the topology sets no release, image or upgrade.

    Raises:
        TopologyError: See ``load_topology``; also if the merged topology is invalid.
    """
    path = find_topology(name, project_folders)
    folders = named_folders(None if path.parent == TOPOLOGY_DIR else path.parent, project_folders)
    _declare_daemons(path, folders)
    raw = merged(read_topology_file(path), _resolve_paths(without_extensions(changes or {}), Path.cwd()))
    guest = raw.get("guest") or {}
    if release and isinstance(guest, dict) and not {"release", "image"} & set(guest) and not raw.get("upgrade"):
        raw["guest"] = {**guest, "release": release}
    origin = f"topology {name!r} as {changed_by} changes it" if changes else str(path)
    if raw.get("provision") is None:
        topology = parse_topology(as_varied(raw, origin), origin, path, changes)
    else:
        topology = _blank_topology(raw, origin, path, changes, project_folders)
        topology = _with_discovered_cluster(topology, raw, origin, path, changes)
    if topology.attached:  # it would switch off the checks of the topology, and several invariants
        raise TopologyError(f"{origin}: attached: only Fenceline sets this field: remove it")
    for key in (key for key, service in topology.services.items() if service.is_probed is not None):
        raise TopologyError(f"{origin}: services.{key}.is_probed: only Fenceline sets this field: remove it")
    check_paths(host_paths(topology), [*folders, TOPOLOGY_DIR] if path.parent == TOPOLOGY_DIR else folders, origin)
    _hash_files(topology, origin)
    return topology


def as_varied(raw: dict[str, Any], origin: str) -> dict[str, Any]:
    """Return ``raw`` as it describes the cluster once the settings of its variation have been applied."""
    variation = raw["variation"] if isinstance(raw.get("variation"), dict) else {}
    sections = (variation.get(name) for name in ("settings", "described"))
    for path, value in [item for section in sections if isinstance(section, dict) for item in section.items()]:
        try:
            raw = raw if str(path).startswith(f"{OWN_NAMES}.") else merged(raw, override(raw, str(path), value))
        except ValueError as error:
            raise TopologyError(f"{origin}: {path}: {error}") from error
    return raw


def _hash_files(topology: Topology, origin: str) -> None:
    """Set the hash of each project file of the newly parsed ``topology``, whose paths have been checked."""
    problems = []
    for field, files in project_files(topology):
        try:
            # In place: a topology that is dumped and parsed again forgets which fields were left unset.
            object.__setattr__(files, "sha256", files.current_hash())
        except FencelineError as error:
            problems.append(f"{field}: {error}")
    _refuse(origin, problems)


def load_blank_topology(name: str, project_folders: Sequence[Path]) -> Topology:
    """Return the machines of the topology ``name``, whether or not its ``provision`` has run.

    Raises:
        TopologyError: See ``load_topology``; also if it has no ``provision``.
    """
    path = find_topology(name, project_folders)
    if (raw := read_topology_file(path)).get("provision") is None:
        raise TopologyError(f"{path} has no provision: add `provision: {{ansible: site.yml}}`, or `{{script: FILE}}`")
    return _blank_topology(raw, str(path), path, None, project_folders)


def _blank_topology(
    raw: dict[str, Any], origin: str, path: Path, changes: dict[str, Any] | None, project_folders: Sequence[Path]
) -> Topology:
    """Return the blank form of ``raw``. It has no ``provision.key`` if the user has not allowed its playbook to run.

    A playbook is a program, and a topology is only data, even on the command line. So it must be the project's own.
    The same holds for the hosts that it may reach.
    """
    blank = parse_topology(blank_form(raw), origin, path, changes)
    assert blank.provision is not None
    check_paths(host_paths(blank), named_folders(path.parent, project_folders), origin)
    _hash_files(blank, origin)
    is_own = real_path(path.absolute().parent) in [real_path(known) for known in (*project_folders, TOPOLOGY_DIR)]
    try:
        key = provision_key(blank) if is_own or ALLOW_EXECUTABLE.is_given or not provisioning_rights(blank) else None
    except OSError as error:
        raise TopologyError(
            f"{origin}: provision: {error.filename}: {error.strerror}; paths are relative to the topology file"
        ) from error
    return blank.model_copy(update={"provision": blank.provision.model_copy(update={"key": key})})


def _with_discovered_cluster(
    blank: Topology, raw: dict[str, Any], origin: str, path: Path, changes: dict[str, Any] | None
) -> Topology:
    """Return ``raw`` merged over the cluster that was discovered, or ``blank`` if the cache has none."""
    provision = blank.provision
    assert provision is not None
    if provision.key is None or (result := read_result(provision)) is None:
        return blank
    try:
        description = describe_cluster(blank, result, raw.get("stack"))
    except ValueError as error:
        raise TopologyError(f"{origin}: {error}") from error
    discovered, own = description["services"], raw.get("services") or {}
    partial = (
        [name for name in own if isinstance(own[name], dict) and "group" not in own[name]]
        if isinstance(own, dict)
        else []
    )
    for name in (name for name in partial if name not in discovered):
        raise TopologyError(f"{origin}: no service {name!r} was discovered; there are {', '.join(discovered)}")
    complete = merged(description, {key: value for key, value in with_default_memory(raw).items() if value != {}})
    complete["nodes"] = with_default_memory(raw)["nodes"] | description.get("nodes", {})  # in this order
    complete |= {"storage": description["storage"], "provision": provision.model_dump(mode="json")}
    topology = parse_topology(as_varied(complete, origin), f"{origin} with the discovered cluster", path, changes)
    not_tested = (
        *topology.not_tested,
        *result.not_tested,
        *description.get("not_tested", ()),
        *unprobed_services(topology),
    )
    return topology.model_copy(update={"not_tested": tuple(dict.fromkeys(not_tested))})


def dump_topology(topology: Topology) -> str:
    """Return ``topology`` as YAML from which ``load_topology`` reads an equal topology."""
    return yaml.safe_dump(json.loads(topology.model_dump_json()), sort_keys=False)
