"""The candidates of a tuning: sets of settings, each written PATH=VALUE (see ``fenceline.model.variation``)."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Mapping, Sequence

from fenceline.core.errors import FencelineError
from fenceline.model.stack_protocols import HasFatalChecks, fields_for_timeout
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration, parse_duration
from fenceline.report.changes import flat_settings

Settings = tuple[str, ...]

#: The times after which a silent node may be given up, in seconds.
_TIMEOUTS_S = (0.5, 0.75, 1, 1.5, 2, 3, 4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 40, 50, 60, 90, 120)
#: A setting that the user names without values gets its present one times each of these.
_FACTORS = (0.25, 0.5, 0.75, 1.5, 2)
_MAX_NAMED = 16
#: The storage's timeouts are varied if the phases that may wait for them have this share of the failover time.
_LONG_SHARE, _STORAGE_PHASES = 0.2, ("stop", "decide", "storage")
#: The times that may be named: those that decide how soon a failure is noticed, and protect neither fencing nor data.
_NAMEABLE = re.compile(
    r"stack\.(?P<field>\w+)"
    r"|stack\.(ping|track_scripts\.[^.]+)\.(timeout|dampen|monitor|interval)"
    r"|storage\.[\w.]+\.(\w*timeout|\w*_int|noop_interval|monitor)"
    r"|services\.[^.]+\.group\.\d+\.(monitor|deep_monitor)"
)


class TuningError(FencelineError):
    """A cluster cannot be tuned as it was asked."""

    status = 2


def waits_for_storage(phases_s: Mapping[str, float]) -> bool:
    """Return whether those of the phases of a failover that may wait for the storage's timeouts are long."""
    return sum(phases_s.get(name, 0.0) for name in _STORAGE_PHASES) >= _LONG_SHARE * sum(phases_s.values())


def by_timeout(topology: Topology, with_storage: bool, pause_s: float = 0.0) -> dict[Settings, float]:
    """Return the candidates with their timeouts in seconds, shortest first. The storage's are at most as long.

    In each, the health checks outlast a pause of ``pause_s``.
    """
    stack, for_pause = topology.stack, {}
    if isinstance(stack, HasFatalChecks) and stack.pause_limit_s(topology) < pause_s:
        for_pause = {f"stack.{name}": value for name, value in stack.with_pause(pause_s).items()}
    kinds = storage_kinds_in(topology) if with_storage else ()
    candidates: dict[Settings, float] = {}
    for timeout_s in _TIMEOUTS_S:
        values_s = {f"stack.{name}": value for name, value in fields_for_timeout(topology.stack, timeout_s).items()}
        if not values_s:
            continue
        for kind in kinds:
            values_s |= kind.with_timeout(topology, timeout_s)
        candidates.setdefault(_changes(topology, values_s | for_pause), timeout_s)
    return candidates


def named(topology: Topology, options: Sequence[str]) -> list[Settings]:
    """Return each combination of the values in ``options``, which are PATH or PATH=VALUE,VALUE.

    Raises:
        TuningError: If a setting is no time or protects fencing or data, or there are too many combinations.
    """
    present, values_s = _present_s(topology), {}
    for option in options:
        path, _, listed = option.partition("=")
        if not _is_nameable(topology, path):
            raise TuningError(
                f"--vary {path}: tune changes only the times that decide how soon a failure is noticed, and none that "
                f"protects fencing or data; try others with `fenceline chaos replay --set {path}=VALUE`"
            )
        if path in values_s or not (listed or present.get(path)):
            raise TuningError(f"--vary {path}: give it once, with its values, as in {path}=1s,2s")
        try:
            times_s = map(parse_duration, listed.split(",")) if listed else _around(topology, path, present[path])
            values_s[path] = sorted(set(times_s), reverse=True)  # of equally good candidates, the first is proposed
        except ValueError as error:
            raise TuningError(f"--vary {path}: {error}") from error
    if (count := math.prod(map(len, values_s.values()))) > _MAX_NAMED:
        raise TuningError(f"--vary gives {count} combinations: list values, as in PATH=1s,2s, for at most {_MAX_NAMED}")
    combinations = (dict(zip(values_s, each, strict=True)) for each in itertools.product(*values_s.values()))
    return list(dict.fromkeys(_changes(topology, each) for each in combinations))


def _around(topology: Topology, path: str, present_s: float) -> list[float]:
    minimum_s = topology.stack.minimums_s.get(path.removeprefix("stack."), 0.0)
    return [max(minimum_s, present_s * factor) for factor in _FACTORS]


def _is_nameable(topology: Topology, path: str) -> bool:
    match = _NAMEABLE.fullmatch(path)
    return match is not None and match["field"] in (
        None,
        *fields_for_timeout(topology.stack, 60),
        *topology.stack.tunable,
    )


def _changes(topology: Topology, values_s: Mapping[str, float]) -> Settings:
    present = _present_s(topology)
    return tuple(f"{path}={format_duration(value)}" for path, value in values_s.items() if value != present.get(path))


def _present_s(topology: Topology) -> dict[str, float]:
    """Return the settings of ``topology`` that are times, in seconds."""
    settings = flat_settings(topology.model_dump(mode="json"))
    return {path: parse_duration(text) for path, text in settings if re.fullmatch(r"[\d.]+(ms|s|min|h)", text)}
