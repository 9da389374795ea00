"""What is known about a cause: what its settings protect against, and which other values may end it.

Each ``Diagnosis`` has a causes.yaml beside its module, with an entry for a ``Cause.name`` or its first word::

    member-detection:
      purpose: The timeout keeps a short pause from getting a healthy node fenced.
      try:
      - {stack.token: at most 3s}

``try`` lists changes of the topology, the least drastic first. A path with ``*`` stands for the existing settings that
it matches, which include those that the software of a user's own cluster has reported. ``$service`` is the
harmed service, and ``$standby`` the last node of its failover domain. The user's own cluster also has the placeholders
of ``Diagnosis.remedy_values``. A change that uses one without a value is left out. A cause without an entry, or with
``is_symptom``, says what went wrong but not why.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from string import Template
from typing import Any

import yaml

from fenceline.diagnosis.base import Cause, Diagnosis
from fenceline.model.event import SettingsRead
from fenceline.model.setting_paths import leaves
from fenceline.model.units import parse_duration

_AT_MOST, _AT_LEAST = "at most ", "at least "


@dataclass(frozen=True)
class Advice:
    """``purpose`` is a sentence or "". Each of ``changes`` is a possible remedy, as PATH=VALUE for each setting."""

    purpose: str
    changes: tuple[tuple[str, ...], ...]
    is_symptom: bool


def advice_for(cause: Cause, diagnoses: Sequence[Diagnosis]) -> Advice:
    """Return the advice for ``cause``, which one of ``diagnoses`` has found. It has only real changes."""
    known = {
        name: entry for diagnosis in diagnoses for name, entry in _entries(inspect.getfile(type(diagnosis))).items()
    }
    names = (name if name in known else name.partition(":")[0] for name in cause.name.split("+"))
    entries = [known.get(name, {"is_symptom": True}) for name in names]
    current = _current(cause, diagnoses)
    values = _placeholders(diagnoses, current)
    filled = (_filled(change, values) for entry in entries for change in entry.get("try", ()))
    changes = (tuple(dict.fromkeys(_settings(change, current))) for change in filled)
    return Advice(
        next((entry["purpose"] for entry in entries if "purpose" in entry), ""),
        tuple(dict.fromkeys(filter(None, changes))),
        all(entry.get("is_symptom") for entry in entries),
    )


@cache
def _entries(module_file: str) -> dict[str, dict[str, Any]]:
    path = Path(module_file).with_name("causes.yaml")
    return yaml.safe_load(path.read_text()) if path.is_file() else {}


def _current(cause: Cause, diagnoses: Sequence[Diagnosis]) -> dict[str, Any]:
    """Return the settings of the topology, and those of the user's own configuration that ``cause`` may concern."""
    history = diagnoses[0].failure.history
    read = next(iter(history.of(SettingsRead)), None)
    own = dict(read.settings) if read and history.topology.stack.runs_own_configuration else {}
    for diagnosis in diagnoses:
        own = diagnosis.concerned_settings(cause, own)
    described = leaves(history.topology.model_dump(mode="json", exclude={"variation"}))
    return {path: value for path, value in described if not isinstance(value, dict | list)} | own


def _placeholders(diagnoses: Sequence[Diagnosis], current: dict[str, Any]) -> dict[str, str]:
    failure = diagnoses[0].failure
    topology = failure.history.topology
    values = {"service": failure.service, "standby": topology.preferred_nodes(failure.service)[-1]}
    for diagnosis in diagnoses if topology.stack.runs_own_configuration else ():
        values |= diagnosis.remedy_values(current)
    return values


def _filled(change: dict[str, Any], values: dict[str, str]) -> dict[str, Any]:
    """Return ``change`` with the ``values`` of its placeholders, or no change if one is missing."""
    escaped = {name: json.dumps(value)[1:-1] for name, value in values.items() if value}
    try:
        return json.loads(Template(json.dumps(change)).substitute(escaped))
    except KeyError:
        return {}


def _settings(change: dict[str, Any], current: dict[str, Any]) -> Iterator[str]:
    for pattern, wanted in change.items():
        for path in [path for path in current if fnmatchcase(path, pattern)] if "*" in pattern else [pattern]:
            if (value := _better(current.get(path), wanted)) is not None:
                yield f"{path}={value if isinstance(value, str) else json.dumps(value)}"


def _better(current: Any, wanted: Any) -> Any:
    """Return the value that ``wanted`` asks for, or None if ``current`` meets it. A zero is off, and not too long."""
    if not (isinstance(wanted, str) and wanted.startswith((_AT_MOST, _AT_LEAST))):
        return None if str(current).lower() == str(wanted).lower() else wanted
    limit = wanted.rpartition(" ")[2]
    try:
        excess_s = parse_duration(current or 0) - parse_duration(limit)
    except ValueError:  # the product's own notation
        return limit
    if isinstance(current, str) and current.isdecimal():  # the software may take no unit
        limit = f"{parse_duration(limit):g}"
    return limit if (excess_s > 0 if wanted.startswith(_AT_MOST) else excess_s < 0) else None
