"""Topology files: found by name or path, read, checked, and every error said at once."""

from __future__ import annotations

import functools
import json
import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml
from pydantic import ValidationError

from fenceline.core.errors import FencelineError
from fenceline.core.places import shipped
from fenceline.core.trust import ALLOW_EXECUTABLE, ALLOW_PATH, NAMED_TOPOLOGIES
from fenceline.model.declared import declare_folder
from fenceline.model.documents import errors_text, read_mapping
from fenceline.model.fields import fields_beside
from fenceline.model.guest import from_folder
from fenceline.model.host_access import executable_fields, host_paths, is_inside, named_folders, path_problem
from fenceline.model.pacemakerwords import said_where
from fenceline.model.run_folder import run_file
from fenceline.model.shape import Shape
from fenceline.model.stack import STACKS
from fenceline.model.storage import STORAGE
from fenceline.model.topology import Topology

#: The topologies that are shipped.
TOPOLOGY_DIR = shipped("topologies")


class TopologyError(Exception):
    """A topology that can't be used; the text has the file and, a line each, the path to every bad field."""


def find_topology(name: str, own: Sequence[Path] = ()) -> Path:
    """The file of the topology ``name``: a path, or the name of a file without ``.yaml`` in one of the project's
    ``own`` folders or among those that are shipped; the first that there is.

    Raises:
        TopologyError: no such file; names those that there are, and where.
    """
    folders = list(dict.fromkeys((*own, TOPOLOGY_DIR)))
    for path in (Path(name), *(folder / f"{name}.yaml" for folder in folders)):
        if path.suffix in (".yaml", ".yml") and os.path.isfile(path):
            return path
    if os.path.isfile(name):
        raise TopologyError(f"{name}: a topology's file ends in .yaml or .yml")
    known = [f"in {'the shipped ' if folder == TOPOLOGY_DIR else ''}{folder} "
             f"(there: {', '.join(path.stem for path in _files(folder)) or 'none'})" for folder in folders]
    raise TopologyError(f"no topology {name!r}: neither a file nor {', nor '.join(known)}")


def lasting_name(name: str, own: Sequence[Path] = ()) -> str:
    """What finds the topology that ``name`` means from everywhere and tomorrow: its short name, or its full path.

    Raises:
        TopologyError: see ``find_topology``.
    """
    path = find_topology(name, own).absolute()
    named = next((known for known in known_topologies(own) if known.stem == path.stem), None)
    return path.stem if named is not None and named.samefile(path) else str(path)


def name_for_schedules(name: str, own: Sequence[Path] = ()) -> str:
    """Return the ``lasting_name`` of a topology that the user named, and let this command's schedules use it.

    Raises:
        TopologyError: See ``find_topology``.
    """
    if not is_own_topology(path := find_topology(name, own), own):
        NAMED_TOPOLOGIES.grant([str(path)])
    return lasting_name(name, own)


def _files(folder: Path) -> list[Path]:
    return sorted((path for path in folder.glob("*.yaml") if path.is_file()), key=lambda path: path.stem)


def known_topologies(own: Sequence[Path] = ()) -> list[Path]:
    """Every topology that has a name: the project's own, and those shipped ones that no own one hides."""
    found: dict[str, Path] = {}
    for folder in (*own, TOPOLOGY_DIR):
        for path in _files(folder):
            found.setdefault(path.stem, path)
    return list(found.values())


def load_topology(name: str, own: Sequence[Path] = ()) -> Topology:
    """Return the topology in the file that ``find_topology`` finds.

    Raises:
        TopologyError: If there is no such file, it is not a topology, or it names a host path outside
            ``host_access.named_folders``.
    """
    return load_changed(name, own, None, "")


def load_run_topology(folder: Path) -> Topology:
    """Return the topology of the run in ``folder``, for judging and reports. No other file is read.

    Its host paths and executable fields are not checked: see ``check_paths`` and ``check_executable`` before using one.

    Raises:
        TopologyError: If the file is missing, leads out of the folder, or is not a topology.
    """
    try:
        path = run_file(folder, "topology.yaml")
    except OSError as error:
        raise TopologyError(f"{error.filename}: {error.strerror}") from error
    return parse_topology(_read(path), str(path))


def _read(path: Path) -> dict[str, Any]:
    return _from_its_folder(read_mapping(path, TopologyError, "name, nodes, networks, ..."), path.absolute().parent)


def _declare_daemons(path: Path, folders: Sequence[Path]) -> None:
    """Declare the daemons beside the folder of the topology file ``path``, if they belong to one of ``folders``."""
    daemons = path.absolute().parent.resolve().parent / "daemons"
    is_named = is_inside(daemons.parent, folders) or is_inside(daemons, ALLOW_PATH.paths)
    if path.parent == TOPOLOGY_DIR or not is_named:
        return
    check_paths([("daemons", str(file)) for file in daemons.glob("*.yaml")], folders, str(path))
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


def check_executable(topology: Topology, source: Path, own: Sequence[Path], origin: str) -> None:
    """Check that a schedule or a saved run brings in no code to run on the host.

    A field is accepted if the user's own topology has the same value. That is ``source`` if it is shipped, is in one
    of the ``own`` folders or was named to this command. Otherwise it is the own or shipped topology of the same name.

    Args:
        topology: The topology as the schedule or the run has it.
        source: The file that it was read from.
        own: The topology folders of the user's project.
        origin: Names the input in errors.

    Raises:
        TopologyError: With every other executable field, unless ``--allow-executable`` was given.
    """
    fields = executable_fields(topology)
    if not fields or ALLOW_EXECUTABLE.is_given:
        return
    files = [source] if is_own_topology(source, own) else [
        path for path in known_topologies(own) if path.stem == topology.name]
    trusted = [value for path in files for value in _executable_values(path, own)]
    _refuse(origin, [f"{field}: this runs code on the host and is not from a topology of yours: read it, and if you "
                     f"trust it, give {ALLOW_EXECUTABLE.usage}" for field, value in fields.items()
                     if value not in trusted])


def is_own_topology(path: Path, own: Sequence[Path]) -> bool:
    """Return whether the file is shipped, is directly in one of the ``own`` folders, or was named to this command."""
    folder = path.absolute().parent.resolve()
    return (folder in [known.resolve() for known in (*own, TOPOLOGY_DIR)]
            or path.absolute() in NAMED_TOPOLOGIES.paths)


def _executable_values(path: Path, own: Sequence[Path]) -> Iterable[tuple[str, object]]:
    _declare_daemons(path, named_folders(path.parent, own))
    try:
        # not a Topology: the file may be consistent only with the changes
        return executable_fields(Shape.model_validate(_read(path))).values()
    except ValidationError:
        return ()


def _refuse(origin: str, problems: Sequence[str]) -> None:
    if problems:
        raise TopologyError("\n  ".join([f"{origin}: {len(problems)} error(s)", *problems]))


def _from_its_folder(raw: dict[str, Any], folder: Path) -> dict[str, Any]:
    """``raw`` with every path in it said from anywhere: those of a file are said from where it is."""
    def resolve(name: str) -> str:
        # validation reports a name with control characters
        return os.path.realpath(folder / os.path.expanduser(name)) if name.isprintable() else name

    stack, nodes = raw.get("stack"), raw.get("nodes")
    if isinstance(stack, dict) and isinstance(stack.get("config"), str):
        raw = {**raw, "stack": {**stack, "config": resolve(stack["config"])}}
    raw = {**raw, **{word: from_folder(raw[word], resolve) for word in ("guest", "upgrade") if word in raw}}
    if isinstance(nodes, dict):
        raw = {**raw, "nodes": {name: {**node, "guest": from_folder(node["guest"], resolve)}
                                if isinstance(node, dict) and "guest" in node else node
                                for name, node in nodes.items()}}
    return raw


def parse_topology(raw: dict[str, Any], origin: str) -> Topology:
    """The topology that ``raw`` describes; ``origin`` names it in errors.

    Raises:
        TopologyError: all errors at once, each with the path to its field.
    """
    try:
        return Topology.model_validate(raw)
    except ValidationError as error:
        raise TopologyError(errors_text(origin, error, _not_there)) from error


def _not_there(item: Mapping[str, Any]) -> str | None:
    """Words for an error of pydantic's that comes of a plug-in that is not installed, or of a field that there is not.
    """
    match item:
        case {"type": "extra_forbidden", "loc": ("storage", kind)}:
            return STORAGE.not_installed_message(str(kind))
        case {"type": "union_tag_invalid", "loc": ("stack",), "ctx": {"tag": kind}}:
            return STACKS.not_installed_message(str(kind))
        case {"type": "extra_forbidden", "loc": path}:
            where = said_where(path)
            there = ", ".join(fields_beside(topology_schema(), path))
            return f"there is no such field{f'; say {where}' if where else f'; there are {there}' if there else ''}"
        case {"type": "dict_type", "loc": ("fencing", "delay")}:
            return "is said by node: {NODE: 5s}; delay_max is for all of them"
        case {"type": "string_pattern_mismatch", "loc": (*_, "ping" | "hosts", int()), "input": str(given)} \
                if given.replace(".", "").isdigit():
            return f"{given} is an address: say the machine's name, or client for Fenceline's own among the clients"
    return None


def merged(base: dict, patch: dict) -> dict:
    """``base`` with ``patch`` laid over it, mapping by mapping; an empty mapping takes away what was in its place."""
    out = dict(base)
    for key, value in patch.items():
        both = value and isinstance(value, dict) and isinstance(out.get(key), dict)
        out[key] = merged(out[key], value) if both else value
    return out


def load_changed(name: str, own: Sequence[Path], changes: dict[str, Any] | None, by: str,
                 release: str | None = None) -> Topology:
    """The topology ``name`` with ``changes`` laid over it; ``by`` says whose they are, for errors: "the scenario".
    The file need not be a topology without them: they may mend a value, or say that a wrong one is planted. Its guests
    are of Debian's ``release`` where it says nothing of theirs, nor of an upgrade.

    Raises:
        TopologyError: see ``load_topology``; or it is none with these changes.
    """
    path = find_topology(name, own)
    folders = named_folders(None if path.parent == TOPOLOGY_DIR else path.parent, own)
    _declare_daemons(path, folders)
    raw = merged(_read(path), _from_its_folder(changes or {}, Path.cwd()))
    guest = raw.get("guest") or {}
    if release and isinstance(guest, dict) and not {"release", "image"} & set(guest) and not raw.get("upgrade"):
        raw["guest"] = {**guest, "release": release}
    origin = f"topology {name!r} as {by} changes it" if changes else str(path)
    topology = parse_topology(raw, origin)
    check_paths(host_paths(topology), folders, origin)
    return topology


def dump_topology(topology: Topology) -> str:
    """``topology`` as YAML that ``load_topology`` reads back to an equal one."""
    return yaml.safe_dump(json.loads(topology.model_dump_json()), sort_keys=False)


@functools.cache
def topology_schema() -> dict[str, Any]:
    """The JSON Schema of a topology file, for editors. It is cached, as the message of every unknown field uses it."""
    return Topology.model_json_schema(mode="validation")
