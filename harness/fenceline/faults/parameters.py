"""Types of fault parameters. A parameter is declared once, by its annotation::

    node: Node
    networks: Networks
    seconds: Annotated[float, Seconds(1, 600), "duration of the load"] = 20.0

The type parses a value (from the command line, a step or code), checks its range, describes itself for help texts, and
knows which objects of a topology the value names. An optional string says what the parameter means.
"""

from __future__ import annotations

import dataclasses
import functools
import math
import typing
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Annotated, Any

from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.stack import STACKS
from fenceline.model.storage import storage_kinds_in
from fenceline.model.strict import single_line
from fenceline.model.topology import Topology
from fenceline.model.units import parse_duration
from fenceline.stacks.capabilities import components, stack_daemons


class ParameterType:
    """The values that a parameter accepts.

    Attributes:
        placeholder_kind: How a step text writes the value (a KIND of ``fenceline.faults.step_text``).
        entity: The kind of topology object that the value names, if any.
    """

    placeholder_kind: str = "quoted"
    entity: Entity | None = None

    @property
    def description(self) -> str:
        """A description of the accepted values, with their unit."""
        raise NotImplementedError

    @property
    def limits(self) -> str:
        """The range of values, or the syntax of a list; "" if there is neither."""
        return ""

    def parse(self, value: Any) -> Any:
        """Parse and validate a value as a user writes it. A parsed value is accepted too.

        Raises:
            ValueError: If the value is not valid.
        """
        raise NotImplementedError


@dataclass(frozen=True)
class Number(ParameterType):
    """A number of ``unit`` between ``low`` and ``high``.

    Attributes:
        above: Whether ``low`` itself is excluded.
        signed: Whether the range applies to the absolute value.
    """

    low: float
    high: float
    unit: str = ""
    above: bool = False
    signed: bool = False
    placeholder_kind = "number"

    @property
    def description(self) -> str:
        return self.unit or "a number"

    @property
    def limits(self) -> str:
        if self.signed:
            return f"from {self.low:g} to {self.high:g} or from {-self.high:g} to {-self.low:g}"
        if math.isinf(self.high):
            return f"above {self.low:g}" if self.above else f"at least {self.low:g}"
        return f"above {self.low:g} and at most {self.high:g}" if self.above else f"from {self.low:g} to {self.high:g}"

    def _to_float(self, value: Any) -> float:
        try:
            return float(value.removesuffix(self.unit) if isinstance(value, str) else value)
        except (TypeError, ValueError):
            raise ValueError(f"{value!r} is not a number") from None

    def parse(self, value: Any) -> float:
        number = self._to_float(value)
        magnitude = abs(number) if self.signed else number
        reaches_low = self.low < magnitude if self.above else self.low <= magnitude
        if not (reaches_low and magnitude <= self.high):  # this form also rejects NaN
            quantity = f"{number:g} {self.unit}" if self.unit else f"{number:g}"
            raise ValueError(f"{quantity} is not {self.limits}")
        return number


@dataclass(frozen=True)
class Seconds(Number):
    """A number of seconds, or a duration such as "500ms" or "2min"."""

    unit: str = "s"
    placeholder_kind = "s"

    @property
    def description(self) -> str:
        return "seconds (or 500ms, 20s, 2min)"

    def _to_float(self, value: Any) -> float:
        if not self.signed:
            return parse_duration(value)
        if isinstance(value, str) and value[:1] in ("+", "-"):
            magnitude = parse_duration(value[1:])
            return -magnitude if value[0] == "-" else magnitude
        if isinstance(value, (int, float)) and value < 0:
            return -parse_duration(-value)
        return parse_duration(value)


@dataclass(frozen=True)
class Percent(Number):
    """A percentage above 0."""

    low: float = 0
    high: float = 100
    unit: str = "%"
    above: bool = True


@dataclass(frozen=True)
class Count(Number):
    """An integer."""

    low: float = -math.inf
    high: float = math.inf
    placeholder_kind = "count"

    @property
    def description(self) -> str:
        return self.unit or "a whole number"

    @property
    def limits(self) -> str:
        return super().limits if math.isfinite(self.low) else ""

    def parse(self, value: Any) -> int:
        number = super().parse(value)
        if not float(number).is_integer():
            raise ValueError(f"{value} is not a whole number")
        return int(number)


@dataclass(frozen=True)
class Text(ParameterType):
    """One line of text."""

    description: str = "text"

    def parse(self, value: Any) -> str:
        return single_line(str(value))


@dataclass(frozen=True)
class Choice(ParameterType):
    """One of a fixed set of strings."""

    choices: tuple[str, ...]

    @property
    def description(self) -> str:
        return f"one of {', '.join(self.choices)}"

    def parse(self, value: Any) -> str:
        if value not in self.choices:
            raise ValueError(f"{value!r} is not {self.description}")
        return value


@dataclass(frozen=True)
class Entity(ParameterType):
    """The name of an object in a topology, such as a node or a network.

    Attributes:
        noun: What such an object is called in messages.
        names_in: Returns the names of all such objects in a topology.
        text: The description for help texts, or a function that returns it.
    """

    noun: str
    names_in: Callable[[Topology], Iterable[str]]
    text: str | Callable[[], str]
    placeholder_kind: str = "quoted"

    @property
    def entity(self) -> Entity:  # type: ignore[override]  # never assigned
        return self

    @property
    def description(self) -> str:
        return self.text if isinstance(self.text, str) else self.text()

    def parse(self, value: Any) -> str:
        if not isinstance(value, str):
            raise ValueError(f"{value!r} is not the name of a {self.noun}")
        return value


@dataclass(frozen=True)
class NameList(ParameterType):
    """A list of at least ``min_length`` distinct names. Some faults accept "*" for all."""

    entity: Entity
    min_length: int = 1

    @property
    def placeholder_kind(self) -> str:  # type: ignore[override]  # never assigned
        return self.entity.placeholder_kind

    @property
    def description(self) -> str:
        return f"{self.entity.noun}s"

    @property
    def limits(self) -> str:
        return "separated by commas"

    def parse(self, value: Any) -> tuple[str, ...]:
        if not isinstance(value, (str, list, tuple)):
            raise ValueError(f"{value!r} is not a list of {self.description}")
        if value == "" and not self.min_length:
            return ()
        names = tuple(name.strip() for name in value.split(",")) if isinstance(value, str) else _names(value)
        if len(names) < self.min_length or not all(names):
            raise ValueError("name at least one")
        if len(set(names)) < len(names):
            raise ValueError(f"{', '.join(names)} contains a name twice")
        return names


@dataclass(frozen=True)
class Groups(ParameterType):
    """Groups of names, written as ``a,b|c``."""

    entity: Entity

    @property
    def description(self) -> str:
        return f"groups of {self.entity.noun}s, such as a,b|c"

    def parse(self, value: Any) -> tuple[tuple[str, ...], ...]:
        if not isinstance(value, (str, list, tuple)):
            raise ValueError(f"{value!r} are not {self.description}")
        groups = value.split("|") if isinstance(value, str) else value
        return tuple(tuple(group.split(",")) if isinstance(group, str) else _names(group) for group in groups)


def _names(value: Any) -> tuple[str, ...]:
    if not isinstance(value, (list, tuple)) or not all(isinstance(name, str) for name in value):
        raise ValueError(f"{value!r} is not a list of names")
    return tuple(value)


def _describe_daemons() -> str:
    return "one of " + "; ".join(
        f"{kind}: {', '.join(model.known_daemons) or 'its units'}" for kind, model in STACKS.items()
    )


def _disk_lister(disk_key: str) -> Callable[[Topology], Iterable[str]]:
    """Return a function that lists a topology's disks for the storage kind with the given key ("lun", "drbd")."""
    return lambda topology: [
        disk.name for kind in storage_kinds_in(topology) if kind.disk_field == disk_key for disk in kind.disks(topology)
    ]


NODE = Entity("node", lambda topology: topology.nodes, "a node of the cluster", placeholder_kind="node")
NETWORK = Entity("network", lambda topology: topology.networks, "a network of the topology", placeholder_kind="network")
SERVICE = Entity("service", lambda topology: topology.services, "a service of the topology")
DAEMON = Entity("daemon", stack_daemons, _describe_daemons)
COMPONENT = Entity("component", components, "a systemd unit of the cluster software")
LUN = Entity("LUN", _disk_lister("lun"), "a LUN of storage.iscsi")
DRBD_RESOURCE = Entity("DRBD resource", _disk_lister("drbd"), "a resource of storage.drbd")
PINGED = Entity(
    "machine",
    lambda topology: (CLIENT_NAME, *topology.nodes),
    f"a machine that the stack pings, or {CLIENT_NAME}",
    placeholder_kind="bare",
)

SITE = Entity("site", lambda topology: topology.sites, "a site of the topology", placeholder_kind="bare")
UNIT = Entity("power distribution unit", lambda topology: topology.fencing.pdus, "a unit of fencing.pdus")

Node = Annotated[str, NODE]
Nodes = Annotated[tuple[str, ...], NameList(NODE)]
Network = Annotated[str, NETWORK]
Networks = Annotated[tuple[str, ...], NameList(NETWORK)]
Service = Annotated[str, SERVICE]
Daemon = Annotated[str, DAEMON]
Lun = Annotated[str, LUN]
DrbdResource = Annotated[str, DRBD_RESOURCE]
Pinged = Annotated[str, PINGED]
Site = Annotated[str, SITE]
Unit = Annotated[str, UNIT]


@functools.cache
def _declarations(cls: type) -> dict[str, tuple[ParameterType, str]]:
    """Return (parameter type, meaning or "") for each parameter of a fault class, by name."""
    declarations = {}
    # A mixin of a subclass may annotate a parameter again, without its parameter type.
    declaring_class = next(base for base in cls.__mro__ if "__dataclass_fields__" in vars(base))
    hints = typing.get_type_hints(declaring_class, include_extras=True)
    for field in dataclasses.fields(cls):
        metadata = getattr(hints[field.name], "__metadata__", ())
        types = [annotation for annotation in metadata if isinstance(annotation, ParameterType)]
        if not types:
            raise TypeError(
                f"{cls.__name__}: the parameter {field.name!r} has no parameter type: declare it with a type of "
                "fenceline.faults.parameters"
            )
        declarations[field.name] = (
            types[-1],
            next((annotation for annotation in reversed(metadata) if isinstance(annotation, str)), ""),
        )
    return declarations


def types_of(cls: type) -> dict[str, ParameterType]:
    """Return the type of each parameter of a fault class, by name.

    Raises:
        TypeError: If a parameter has no parameter type.
    """
    return {name: declared[0] for name, declared in _declarations(cls).items()}


def help_of(cls: type, name: str) -> str:
    """Return the help text of a parameter: its meaning, if declared, and the values that it accepts."""
    parameter_type, meaning = _declarations(cls)[name]
    accepted = (
        f"{parameter_type.description}, {parameter_type.limits}"
        if parameter_type.limits
        else parameter_type.description
    )
    return f"{meaning}: {accepted}" if meaning else accepted


def default_of(cls: type, name: str) -> str | None:
    """Return the default of a parameter as a user would write it, or None if it has none."""
    default = next(field.default for field in dataclasses.fields(cls) if field.name == name)
    if default is dataclasses.MISSING:
        return None
    if isinstance(default, tuple):
        return ",".join(default)
    return f"{default:g}" if isinstance(default, (int, float)) else str(default)


def parse_parameters(cls: type, raw_values: Mapping[str, Any]) -> dict[str, Any]:
    """Parse and validate the parameters of a fault class.

    Raises:
        ValueError: If a value is not valid. The message names the parameter.
    """
    types, parsed = types_of(cls), {}
    for name, value in raw_values.items():
        try:
            parsed[name] = types[name].parse(value)
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from None
    return parsed
