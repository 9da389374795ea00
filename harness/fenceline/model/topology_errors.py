"""The errors of an invalid topology: all at once, each with its file and line, and a correction where it is obvious.

pydantic checks the relations between fields only once every field is valid. So the invalid fields are corrected or
left out of a copy, and that copy is checked again.
"""

from __future__ import annotations

import copy
import functools
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
from pydantic import ValidationError

from fenceline.core.spelling import similar_words
from fenceline.model.documents import EXTENSION_PREFIX, line_of, plain_message, yaml_tree
from fenceline.model.pacemaker_options import field_for_option
from fenceline.model.schema_fields import closest_fields, sibling_fields
from fenceline.model.stack import STACKS
from fenceline.model.storage import STORAGE
from fenceline.model.topology import Topology

Keys = tuple[str | int, ...]
#: Names from the cluster software, and the topology's keys and values for them.
_SYNONYMS = {
    "stonith": "fencing",
    "fence": "fencing",
    "hosts": "nodes",
    "machines": "nodes",
    "resources": "group services",
    "cluster": "stack",
    "type": "kind",
    "ip": "address",
    "directory": "mountpoint",
    "fstype": "filesystem",
    "cidr": "subnet",
    "ipaddr": "vip",
    "ipaddr2": "vip",
    "ocf:heartbeat:ipaddr2": "vip",
    "ocf:heartbeat:filesystem": "filesystem",
    "exportfs": "export",
    "fence_ipmilan": "ipmi",
    "fence_sbd": "sbd",
    "fence_scsi": "scsi",
    "corosync": "pacemaker",
}
#: The field that is meant if a section is given as one word, as in ``stack: pacemaker``.
_MAIN_FIELDS: dict[str | int, str] = {"stack": "kind", "quorum": "policy", "fencing": "method"}
#: Other fields depend on the keys with these names, so an error in one of them would cause false errors elsewhere.
_STRUCTURAL_KEYS = frozenset({"role", "name", "networks", "kind", "method", "levels", "filesystem", "policy", "config"})
#: Lists of shell commands, in which spaces and commas do not separate items.
_COMMAND_LISTS = frozenset({"rc_local", "run", "setup"})
_MAX_ROUNDS, _MAX_ERRORS_PER_ROUND = 10, 200
_NO_VALUE = (
    "an entry has no value: write KEY: VALUE with a space after the colon, and put a value with a comma in quotes"
)


@dataclass(frozen=True, slots=True)
class Problem:
    """An error at ``keys``. ``correction`` is (key, value) to put in place of that field, if that is obvious."""

    keys: Keys
    message: str
    correction: tuple[str | int, Any] | None = None


@functools.cache
def topology_schema() -> dict[str, Any]:
    """The JSON Schema of a topology file, for editors. It is cached, as the message of every unknown field uses it."""
    return Topology.model_json_schema(mode="validation") | {"patternProperties": {f"^{EXTENSION_PREFIX}": {}}}


def topology_errors_text(raw: dict[str, Any], origin: str, file: Path | None, overrides: object = None) -> str:
    """Return all errors of the invalid topology ``raw``, one per line.

    Args:
        origin: Names the input in the first line.
        file: The file from which ``raw`` was read, for line numbers.
        overrides: The mapping that was merged over that file. Its fields have no line in the file.
    """
    root, rows = yaml_tree(file), []
    problems = _all_problems(raw)
    written_as = {(*old.keys[:-1], old.correction[0]): old.keys[-1] for old in problems if old.correction}
    for problem in _with_final_corrections(problems):
        keys = tuple(written_as.get(problem.keys[: index + 1], key) for index, key in enumerate(problem.keys))
        line = 0 if root is None or _is_overridden(overrides, keys) else line_of(root, keys)
        # Such a key may be a piece of a password, as in {password: a,b}, and messages are published.
        path = ".".join(map(str, problem.keys[:-1] if problem.message == _NO_VALUE else problem.keys))
        text = ": ".join(filter(None, (path, problem.message)))
        rows.append((line, f"  {file}:{line}: {text}" if line else f"  {text}"))
    return "\n".join([f"{origin}: {len(rows)} error(s)", *(text for _, text in sorted(rows, key=lambda row: row[0]))])


def _with_final_corrections(problems: list[Problem]) -> list[Problem]:
    """Merge the problem of a wrong key with that of its value, which showed once the key was corrected."""
    merged: list[Problem] = []
    for problem in problems:
        for index, earlier in enumerate(merged):
            if earlier.correction and (*earlier.keys[:-1], earlier.correction[0]) == problem.keys != earlier.keys:
                message = f"there is no such field; use {problem.keys[-1]}, which {problem.message}"
                merged[index] = Problem(earlier.keys, message)
                break
        else:
            merged.append(problem)
    return merged


def _all_problems(raw: dict[str, Any]) -> list[Problem]:
    draft = copy.deepcopy(raw)
    problems: list[Problem] = []
    left_out: list[Keys] = []
    for _ in range(_MAX_ROUNDS):
        try:
            Topology.model_validate(draft)
            break
        except ValidationError as error:
            new = _field_problems(draft, error.errors()[:_MAX_ERRORS_PER_ROUND])
        if not new[0].keys and new[0].correction is None:  # all fields are valid, and their relations were checked
            related = (_relation_problem(line, raw) for line in new[0].message.splitlines())
            return problems + [problem for problem in related if not _may_follow_from(problem, left_out)]
        known = [problem.keys for problem in problems] + left_out
        problems += [problem for problem in new if not any(keys[: len(problem.keys)] == problem.keys for keys in known)]
        for problem in new:
            left_out += _repair(draft, problem)
    return problems


def _field_problems(draft: dict[str, Any], items: Sequence[Mapping[str, Any]]) -> list[Problem]:
    by_keys: dict[Keys, Problem] = {}
    for item in items:  # a union reports one error for each of its types
        problem = _problem(draft, item)
        by_keys.setdefault(problem.keys, problem)
    renamed = {(*keys[:-1], problem.correction[0]) for keys, problem in by_keys.items() if problem.correction} - {
        keys for keys, problem in by_keys.items() if problem.correction
    }
    # A list whose items are invalid counts as empty, and a misspelt field as missing.
    return [
        problem
        for keys, problem in by_keys.items()
        if keys not in renamed and not any(other[: len(keys)] == keys != other for other in by_keys)
    ]


def _problem(draft: dict[str, Any], item: Mapping[str, Any]) -> Problem:
    keys, given = _keys_in(draft, item["loc"], item["type"] == "missing"), item.get("input")
    match item:
        case {"type": "extra_forbidden" | "string_type", "input": None} if isinstance(keys[-1], str) and (
            keys[-1] not in sibling_fields(topology_schema(), item["loc"])
        ):
            return Problem(keys, _NO_VALUE)
        case {"type": "extra_forbidden"}:
            return _unknown_field(item["loc"], keys, given, _value_at(draft, keys[:-1]))
        case {"type": "union_tag_invalid", "ctx": {"tag": tag, "expected_tags": expected}}:
            problem = _unknown_value((*keys, "kind"), tag, expected)
            is_stack = keys == ("stack",) and not problem.correction
            return Problem(keys, STACKS.not_installed_message(str(tag))) if is_stack else problem
        case {"type": "union_tag_not_found"} if isinstance(given, dict) and "type" in given:
            return _corrected((*keys, "type"), "there is no such field", "kind", given["type"])
        case {"type": "literal_error", "ctx": {"expected": expected}}:
            return _unknown_value(keys, given, expected)
        case {"type": "tuple_type" | "list_type"} if isinstance(given, str | int) and keys:
            text = str(given).strip()
            items = [text] if keys[-1] in _COMMAND_LISTS else re.split(r"[,\s]+", text)
            return _corrected(keys, "must be a list", keys[-1], items)
        case {"type": "dict_type", "loc": ("nodes",)} if isinstance(given, list) and all(map(_is_text, given)):
            return _corrected(keys, "must be a mapping", "nodes", {name: {} for name in given})
        case {"type": "model_type", "loc": ("nodes", _)} if given is None:
            return _corrected(keys, "must be a mapping", keys[-1], {})
        case {"type": "model_type" | "model_attributes_type"} if _is_text(given) and keys and keys[-1] in _MAIN_FIELDS:
            return _corrected(keys, "must be a mapping", keys[-1], {_MAIN_FIELDS[keys[-1]]: given})
        case {"type": "dict_type", "loc": ("fencing", "delay")}:
            return Problem(keys, "must be set per node: {NODE: 5s}; delay_max applies to all nodes")
        case {"type": "ip_v4_address"} if isinstance(given, str) and re.fullmatch(r"[\d.]+/\d+", given):
            return _corrected(keys, "must be an address without a prefix length", keys[-1], given.partition("/")[0])
        case {"type": "string_pattern_mismatch", "loc": (*_, "ping" | "hosts", int())} if (
            str(given).replace(".", "").isdecimal()
        ):
            hint = "use the machine's name, or client for Fenceline's own client address"
            return Problem(keys, f"{given} is an address: {hint}")
    return Problem(keys, plain_message(item))


def _is_text(value: object) -> bool:
    return isinstance(value, str)


def _unknown_field(location: Keys, keys: Keys, given: object, siblings: Mapping[str, Any]) -> Problem:
    if field := field_for_option(location):
        return Problem(keys, f"there is no such field; use {field}")
    valid = sibling_fields(topology_schema(), location)
    if meant := _meant(keys[-1], [name for name in valid if name not in siblings]):
        return _corrected(keys, "there is no such field", meant, given)
    if keys[:-1] == ("storage",):
        return Problem(keys, STORAGE.not_installed_message(str(keys[-1])))
    listed = ", ".join(closest_fields(str(keys[-1]), valid))
    return Problem(keys, "there is no such field" + (f"; there are {listed}" if listed else ""))


def _unknown_value(keys: Keys, given: object, expected: str) -> Problem:
    choices = re.findall(r"'([^']*)'", expected) or [expected]
    message = f"must be one of {', '.join(choices)}, not {given}"
    meant = _meant(given, choices)
    return _corrected(keys, message, keys[-1], meant) if meant else Problem(keys, message)


def _meant(given: object, choices: Sequence[str]) -> str | None:
    """Return the one of ``choices`` for which ``given`` is a synonym or a misspelling, or None."""
    word = str(given).lower()
    synonyms = [name for name in _SYNONYMS.get(word, "").split() if name in choices]
    return next(iter(synonyms or similar_words(word, choices, 0.8)), None)


def _corrected(keys: Keys, message: str, key: str | int, value: Any) -> Problem:
    text = yaml.safe_dump([value], default_flow_style=True, sort_keys=False, width=10_000).strip()[1:-1]
    outline = '["..."]' if isinstance(value, list) and all(map(_is_text, value)) else "..."
    shown = text if len(text) <= 60 and "\n" not in text else outline
    return Problem(keys, f"{message}; write `{shown if isinstance(key, int) else f'{key}: {shown}'}`", (key, value))


def _keys_in(raw: object, location: Keys, is_missing: bool) -> Keys:
    """Return pydantic's ``location`` without the names of types and tags, which are not keys of ``raw``."""
    keys: list[str | int] = []
    for index, key in enumerate(location):
        if _has(raw, key):
            keys.append(key)
            raw = raw[key]  # type: ignore[index]
        elif is_missing and index == len(location) - 1:
            keys.append(key)
    return tuple(keys)


def _has(container: object, key: str | int) -> bool:
    if isinstance(container, list | tuple):
        return isinstance(key, int) and key < len(container)
    return isinstance(container, dict) and key in container


def _value_at(raw: Any, keys: Keys) -> Any:
    for key in keys:
        raw = raw[key] if _has(raw, key) else None
    return raw


def _repair(draft: dict[str, Any], problem: Problem) -> Iterator[Keys]:
    """Correct the field of ``problem`` in ``draft``, or leave it out. Yield the keys of what was left out.

    Where a field is required, or is an item of a list, the mapping around it is left out.
    """
    keys = problem.keys
    parent = _value_at(draft, keys[:-1])
    if problem.correction and isinstance(parent, dict):
        parent.pop(keys[-1], None)
        parent[problem.correction[0]] = problem.correction[1]
        return
    while keys and not (isinstance(parent, dict) and keys[-1] in parent):
        keys = keys[:-1]
        parent = _value_at(draft, keys[:-1])
    if keys:
        value = parent.pop(keys[-1])
        # Nothing depends on an unknown field, unless it is a whole section under a wrong name.
        if isinstance(value, dict | list) or not problem.message.startswith("there is no such field"):
            yield keys


def _relation_problem(line: str, raw: dict[str, Any]) -> Problem:
    path, _, message = line.partition(": ")
    if not message or path.partition(".")[0] not in {*raw, *Topology.model_fields} or " " in path:
        return Problem((), line)
    return Problem(tuple(int(key) if key.isdecimal() else key for key in path.split(".")), message)


def _may_follow_from(problem: Problem, left_out: list[Keys]) -> bool:
    """Return whether ``problem`` may exist only because the fields ``left_out`` are missing from the draft."""
    for keys in left_out:
        if any(keys[: len(outer)] == outer != keys for outer in left_out):
            continue
        # Nodes, networks and disks are named all over the file. A service is named only with its name.
        is_definition = len(keys) == 1 or keys[0] == "storage" or (len(keys) == 2 and keys[0] in ("nodes", "networks"))
        if is_definition or (keys[0] != "services" and keys[-1] in _STRUCTURAL_KEYS):
            return True
        if problem.keys[: len(keys) - 1] == keys[:-1] and keys[:-1] != ("services",):
            return True
        if re.search(rf"\b{re.escape(str(keys[-1]))}\b", problem.message):
            return True
    return False


def _is_overridden(overrides: object, keys: Keys) -> bool:
    for key in keys:
        if not isinstance(overrides, dict):
            break
        overrides = overrides.get(key)
    return bool(keys) and overrides is not None
