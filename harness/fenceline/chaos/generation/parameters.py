"""Chooses the parameters of a generated fault: its targets from the topology, and its times from the timeouts there.

A fault's sample (``fenceline.faults.samples``) is only the starting point. It supplies typical numbers and targets.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from fenceline.chaos.profile import family
from fenceline.chaos.random_stream import RandomStream
from fenceline.core.errors import FencelineError
from fenceline.faults.parameters import (
    NETWORK,
    NODE,
    SERVICE,
    Choice,
    Count,
    Entity,
    Groups,
    NameList,
    Number,
    ParameterType,
    Seconds,
    types_of,
)
from fenceline.model.fencing import SBD
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology

#: A number is its value in the sample times one of these.
_SCALE_FACTORS = (0.5, 1.0, 1.0, 2.0)
#: A time is a timeout times one of these: just below, just above and far above it.
TIMEOUT_FACTORS = (0.8, 1.25, 2.5)
#: The share of times that follow a timeout.
SHARE_NEAR_TIMEOUT = 0.5
#: The share of machines and networks that differ from the sample's, which are those that matter most.
_SHARE_OTHER_TARGET = 0.2


def timeouts_s(topology: Topology, service: str) -> list[float]:
    """Return the timeouts of the stack, of its monitoring of ``service``, of fencing and of storage, in seconds."""
    stack, fencing = topology.stack, topology.fencing
    timeouts = [*stack.timeouts_s(topology), resource_manager(stack).monitor_s(topology, service)]
    timeouts += [kind.io_timeout_s(topology) for kind in storage_kinds_in(topology)]
    timeouts += [fencing.timeout] if fencing.method != "none" else []
    timeouts += [fencing.required_sbd.watchdog_timeout] if SBD in fencing.devices else []
    return sorted({timeout for timeout in timeouts if timeout})


def near_timeout_s(stream: RandomStream, timeouts: list[float], limit_s: float) -> float | None:
    """Return a time near one of ``timeouts``, or None if all are above ``limit_s``."""
    times_s = [_rounded(timeout * factor) for timeout in timeouts for factor in TIMEOUT_FACTORS]
    possible_s = [time_s for time_s in times_s if time_s <= limit_s]
    return stream.choice(possible_s) if possible_s else None


def named_values(fault: Any, kind: ParameterType, topology: Topology) -> list[Any]:
    """Return the values that chaos may give a parameter of ``fault`` that is a choice, or names one object.

    The service is always the probed one. A machine outside the cluster, such as a storage host, may be lost or paused
    in any way. Of the other faults it gets only those whose samples name it, because only their impact is known.
    """
    if isinstance(kind, Choice):
        return list(kind.choices)
    if not isinstance(kind, Entity) or kind is SERVICE:
        return []
    if kind is not NODE or family(fault.name) == "node":
        return list(kind.names_in(topology))
    if hasattr(fault, "service"):
        return list(topology.preferred_nodes(fault.service))
    return [*topology.cluster_nodes, *topology.nodes_with("remote")]


def alternatives(fault: Any, topology: Topology) -> Iterator[Any]:
    """Yield ``fault`` itself, then with each other name or choice for one parameter. Some may not apply."""
    yield fault
    for name, kind in types_of(type(fault)).items():
        yield from filter(None, (with_parameter(fault, name, each) for each in named_values(fault, kind, topology)))


def varied(stream: RandomStream, fault: Any, topology: Topology, timeouts: list[float]) -> Any:
    """Return ``fault`` with random parameters. The result may not apply to ``topology``."""
    stated_in_steps = {
        parameter
        for step_text in getattr(fault, "inject_steps", ())
        for keyword in step_text.texts
        for parameter, _ in step_text.placeholders(keyword)
    }
    for name, kind in types_of(type(fault)).items():
        if not isinstance(kind, Number):
            value = _other_names(stream, kind, getattr(fault, name), named_values(fault, kind.entity or kind, topology))
        elif name in stated_in_steps and not isinstance(kind, Count):
            value = _other_number(stream, kind, getattr(fault, name), timeouts)
        else:
            continue
        fault = with_parameter(fault, name, value) or fault
    return fault


def _other_number(stream: RandomStream, kind: Number, value: float, timeouts: list[float]) -> float:
    follows_timeout = isinstance(kind, Seconds) and stream.happens(SHARE_NEAR_TIMEOUT)
    near_s = near_timeout_s(stream, timeouts, kind.high) if follows_timeout else None
    sign = stream.choice((1, -1)) if kind.signed else 1
    return sign * (near_s or _rounded(value * stream.choice(_SCALE_FACTORS)))


def _other_names(stream: RandomStream, kind: ParameterType, value: Any, possible: list[Any]) -> Any:
    if not possible or (kind.entity in (NODE, NETWORK) and not stream.happens(_SHARE_OTHER_TARGET)):
        return value
    if not isinstance(kind, NameList | Groups):
        return stream.choice(possible)
    names = stream.shuffled(possible)
    if isinstance(kind, NameList):
        return names[: 1 + stream.below(len(names))]
    if len(names) < sum(map(len, value)):
        return value
    ends = itertools.accumulate(map(len, value), initial=0)
    return [names[begin:end] for begin, end in itertools.pairwise(ends)]


def _rounded(value: float) -> float:
    """Round ``value`` to three significant digits."""
    return float(f"{value:.3g}")


def with_parameter(fault: Any, name: str, value: Any) -> Any | None:
    """Return ``fault`` with another value for the parameter ``name``, or None if that value is invalid."""
    try:
        return replace(fault, **{name: types_of(type(fault))[name].parse(value)})
    except (KeyError, ValueError, FencelineError):
        return None
