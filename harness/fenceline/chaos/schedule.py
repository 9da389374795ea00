"""A schedule lists the faults of an episode (one chaos run) with their times. It is a generated or handwritten file.

::

    format: 3
    topology: web-iscsi
    seed: 7
    length: 40s
    actions:
    - {fault: stun, with: {node: rs-01, seconds: 5}, at: 12.3s}
    - {fault: network-cut, with: {node: the node that serves now, networks: heartbeat}, at: 20s, for: 10s}
    - {fault: packet-drop, with: {network: storage, percent: 10}, after: fencing starts, delay: 200ms, for: 5s}

``at`` counts from when the cluster is ready. A node is given by its name or its role, as in a step.
``fenceline.scenario.anchors`` defines the moments for ``after``.
"""

from __future__ import annotations

import functools
import hashlib
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Any, Literal

import yaml
from pydantic import Field, ValidationError, model_validator

from fenceline.chaos.migrations.schedules import SCHEDULES, TopologyLookup, with_version_of_run
from fenceline.chaos.topology_key import topology_key
from fenceline.core.errors import FaultError, FencelineError
from fenceline.core.paths import replace_file
from fenceline.core.project import current_project
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import NODE, types_of
from fenceline.model.documents import errors_text, field_text, read_mapping, yaml_tree
from fenceline.model.host_access import named_folders
from fenceline.model.load import (
    TopologyError,
    check_executable,
    check_paths,
    find_topology,
    is_own_topology,
    load_with_overrides,
)
from fenceline.model.saved_secrets import hide, masked, reveal
from fenceline.model.strict import SingleLine, Strict
from fenceline.model.topology import Topology
from fenceline.model.units import Duration, format_duration
from fenceline.scenario.anchors import anchor_predicate
from fenceline.scenario.roles import assign_roles

#: The role of the node that is active when the action is executed.
ACTIVE_NODE_NOW = "the node that serves now"
#: The name of the schedule's file in a run folder.
SCHEDULE_FILE = "schedule.yaml"


class ScheduleError(FencelineError):
    """A schedule is invalid. The message names the file and each bad field."""

    status = 2


class Action(Strict):
    """One fault of a schedule.

    It is injected ``at`` a time, or with a ``delay`` ``after`` a moment, and is healed after ``for``. Without ``for``
    it stays active until the episode ends, unless it ends by itself.
    """

    fault: str
    parameters: dict[str, Any] = Field(default_factory=dict, alias="with")
    at: Duration | None = Field(None, description="seconds after the cluster is ready")
    after: SingleLine | None = Field(None, description="a moment, such as: fencing starts, node rs-02 starts to mount")
    delay: Duration = Field(0.0, le=600, description="seconds after that moment")
    lasts: Duration | None = Field(
        None, le=3600, alias="for", description="seconds until it is healed; by default it stays active"
    )
    not_converted: SingleLine | None = Field(None, description="why this action of an earlier format is skipped")

    @model_validator(mode="after")
    def _has_a_time(self) -> Action:
        if (self.at is None) == (self.after is None):
            raise ValueError("give exactly one of `at` and `after`, such as `at: 12s` or `after: fencing starts`")
        if self.delay and self.after is None:
            raise ValueError("`delay` needs `after`, the moment from which it counts")
        return self

    @property
    def when(self) -> str:
        """The action's time as text."""
        if self.at is not None:
            return f"at {self.at:g} s"
        return f"{round(self.delay * 1000)} ms after {self.after}" if self.delay else f"when {self.after}"

    def __str__(self) -> str:
        parameters = " ".join(f"{name}={_value_text(value)}" for name, value in self.parameters.items())
        return f"{self.when}: {self.fault} {parameters}".rstrip() + (f", for {self.lasts:g} s" if self.lasts else "")


def _value_text(value: Any) -> str:
    return ",".join(map(_value_text, value)) if isinstance(value, list | tuple) else str(value)


class Schedule(Strict):
    """The faults of one episode, and the cluster that they are injected into.

    Clients probe ``service``, or the topology's first service. A generated schedule names its ``profile``, which says
    which faults to choose and how often. ``mode`` comes from there, and limits how much of the cluster the faults may
    take down together: see ``fenceline.chaos.profile.Profile``.
    """

    fenceline: str | None = Field(None, description="the version that generated it")
    topology: SingleLine
    service: str | None = None
    changes: dict[str, Any] | None = Field(None, description="overrides for the topology")
    topology_key: str | None = Field(None, description="the hash of the topology that it was generated for")
    driver: str = "auto"
    seed: int = Field(0, ge=0)
    boot_seed: int | None = Field(
        None, ge=0, description="in virtual time, the seed until the cluster has formed; the default is `seed`"
    )
    profile: SingleLine | None = Field(None, description="the profile that it was generated from")
    mode: Literal["survivable", "any", "maintenance"] = "any"
    length: Duration = Field(0.0, description="the duration in seconds")
    full_length: bool = Field(
        False, description="whether the episode lasts its full length even if all actions are done"
    )
    probe_interval: Duration | None = Field(
        None, ge=0.008, le=0.1, description="the topology's field of that name; another value gives another run"
    )
    actions: tuple[Action, ...] = ()

    @property
    def key(self) -> str:
        """A hash of the topology, the service and the actions. It does not depend on the seed."""
        hashed = {"topology", "changes", "service", "actions"}
        content = self.model_dump(mode="json", by_alias=True, include=hashed, exclude_defaults=True)
        return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:12]

    @property
    def overrides(self) -> dict[str, Any] | None:
        """The overrides of the topology for a run: ``changes``, and ``probe_interval``, which ``key`` leaves out."""
        if self.probe_interval is None:
            return self.changes
        return (self.changes or {}) | {"probe_interval": format_duration(self.probe_interval)}

    @property
    def last_second(self) -> int:
        """The last whole second at which the episode is certain to be running, with its later actions not started."""
        last_s = max((action.at or 0.0 for action in self.actions), default=0.0)
        return int(self.length if self.full_length else min(last_s, self.length))

    def shared_seconds(self, other: Schedule) -> int:
        """Return for how many whole seconds the runs of this schedule and ``other`` are identical in virtual time."""
        if self.with_actions(()) != other.with_actions(()):
            return 0
        pairs = (pair for pair in zip_longest(self.actions, other.actions) if pair[0] != pair[1])
        differing_s = [action.at or 0.0 for pair in pairs for action in pair if action]
        return int(min(self.last_second, other.last_second, *differing_s))

    def booted_with(self, seed: int) -> Schedule:
        """Return a copy whose cluster forms with ``seed``."""
        return self.model_copy(update={"boot_seed": None if seed == self.seed else seed})

    def with_actions(self, actions: Sequence[Action]) -> Schedule:
        """Return a copy with other actions."""
        return self.model_copy(update={"actions": tuple(actions)})


def probe_interval_for(topology: Topology) -> float:
    """Return the seconds between probes in an episode, which only has to tell whether a budget was exceeded.

    Unless the topology sets it, the interval is a hundredth of the smallest failover budget, from 8 to 100 ms.
    """
    budget_s = min(service.failover_budget for service in topology.services.values())
    return topology.probe_interval or round(min(max(budget_s / 100, 0.008), 0.1), 3)


def service_of(topology: Topology, name: str | None) -> str:
    """Return the service ``name``, or the first service if ``name`` is None.

    Raises:
        ScheduleError: If there is no such service.
    """
    if name is not None and name not in topology.services:
        raise ScheduleError(
            f"service: the topology {topology.name!r} has no {name!r}; there are "
            f"{', '.join(topology.services) or 'none'}"
        )
    if not topology.services:
        raise ScheduleError(f"topology: {topology.name!r} has no service for clients to probe")
    return name or next(iter(topology.services))


def topology_of(schedule: Schedule, project_folders: Sequence[Path] = ()) -> Topology:
    """Load the topology of ``schedule``, with its overrides. ``project_folders`` are searched before the shipped ones.

    Raises:
        TopologyError: If it is missing or invalid, or would run code or read a path on the host without the user's
            permission.
        ScheduleError: If it has changed since the schedule was generated, or has no such service.
    """
    topology = load_with_overrides(schedule.topology, project_folders, schedule.changes, "the schedule")
    check_executable(
        topology,
        find_topology(schedule.topology, project_folders),
        project_folders,
        f"topology {schedule.topology!r} of the schedule",
    )
    if topology.is_blank:  # a schedule is data, and so never runs a playbook
        raise ScheduleError(f"topology: {schedule.topology!r} is not provisioned: run `fenceline provision` with it")
    service_of(topology, schedule.service)
    if schedule.topology_key not in (None, topology_key(topology)):
        raise ScheduleError(
            f"topology_key: the topology {schedule.topology!r} has changed since this schedule was generated "
            f"({schedule.topology_key}, now {topology_key(topology)}): delete this line to run the schedule on the "
            "current topology"
        )
    return topology


def check_topology_path(schedule: Schedule, file: Path, project_folders: Sequence[Path]) -> None:
    """Check that the schedule read from ``file`` names a topology that is shipped, the user's, or in ``named_folders``.

    Raises:
        TopologyError: If there is no such topology, or it lies elsewhere and ``--allow-path`` does not cover it.
    """
    path = find_topology(schedule.topology, project_folders)
    if not is_own_topology(path, project_folders):
        check_paths([("topology", str(path))], named_folders(file.parent, project_folders), str(file))


def topology_lookup(file: Path) -> TopologyLookup:
    """Return a function that finds the topologies of the schedules in ``file``, as the current project has them."""

    @functools.cache
    def load(text: str) -> Topology | None:
        try:
            schedule, folders = Schedule.model_validate_json(text), current_project().topologies
            check_topology_path(schedule, file, folders)
            return load_with_overrides(schedule.topology, folders, schedule.changes, "the schedule")
        except (FencelineError, TopologyError, ValidationError):  # whatever uses the schedule reports it
            return None

    return lambda raw: load(json.dumps({key: raw.get(key) for key in ("topology", "changes")}, default=str))


def parse_schedule(raw: Mapping[str, Any], origin: str, topology_for: TopologyLookup = lambda raw: None) -> Schedule:
    """Validate the parsed YAML ``raw`` as a schedule. ``origin`` names it in error messages.

    A schedule that was saved needs the ``topology_lookup`` of its file, because it may have to be converted.

    Raises:
        ScheduleError: With all errors at once.
        FormatError: If it has an unknown format.
    """
    if not isinstance(raw, Mapping):
        raise ScheduleError(f"{origin}: expected a mapping with topology and actions")
    try:
        return Schedule.model_validate(SCHEDULES.upgraded(raw, origin, topology_for))
    except ValidationError as error:
        raise ScheduleError(errors_text(origin, error)) from error


def load_schedule(path: Path | str) -> Schedule:
    """Read the schedule in the file ``path``.

    Raises:
        ScheduleError, FormatError: If it cannot be read or is invalid.
        MissingSecretError: If it was saved without a secret, whose original is not on this host.
    """
    path = Path(path)
    raw = reveal(read_mapping(path, ScheduleError, "topology and actions"), path.parent)
    return parse_schedule(with_version_of_run(raw, path), str(path), topology_lookup(path))


def schedule_fields(schedule: Schedule) -> dict[str, Any]:
    """Return ``schedule`` as JSON-like data for ``parse_schedule``."""
    return SCHEDULES.stamped(schedule.model_dump(mode="json", by_alias=True, exclude_defaults=True))


def masked_schedule(schedule: Schedule) -> Schedule:
    """Return ``schedule`` with ``...`` for its secrets, to be shown."""
    return parse_schedule(masked(schedule_fields(schedule)), "the schedule")


def hidden_schedule(schedule: Schedule, folder: Path) -> Schedule:
    """Return ``schedule`` with marks for its secrets, to be saved in the run or campaign ``folder``.

    Raises:
        OSError: If the secrets cannot be saved in its private folder.
    """
    return parse_schedule(hide(schedule_fields(schedule), folder), "the schedule")


def save_schedule(schedule: Schedule, folder: Path) -> None:
    """Write ``schedule`` into ``folder``, without its secrets, for ``load_schedule``. Raise OSError if that fails."""
    replace_file(folder / SCHEDULE_FILE, dump_schedule(hidden_schedule(schedule, folder)))


def dump_schedule(schedule: Schedule) -> str:
    """Return ``schedule`` as YAML, with its secrets. Equal schedules give the same text."""
    return schedule_text(schedule_fields(schedule))


def schedule_text(raw: Mapping[str, Any]) -> str:
    """Return the unvalidated schedule ``raw`` as YAML, with one line for each action."""
    fields = dict(raw)
    actions = fields.pop("actions", [])
    lines = [yaml.safe_dump(fields, sort_keys=False, allow_unicode=True, width=10_000)]
    lines += ["actions:\n"] if actions else ["actions: []\n"]
    lines += [
        "- " + yaml.safe_dump(action, sort_keys=False, allow_unicode=True, width=10_000, default_flow_style=True)
        for action in actions
    ]
    return "".join(lines)


def is_node_phrase(value: Any) -> bool:
    """Return whether ``value`` is a phrase such as "the standby" or "node rs-01", and not a bare name."""
    return isinstance(value, str) and value.startswith(("the ", "node "))


def resolve_roles(fault: str, parameters: Mapping[str, Any], node_of: Callable[[str], str]) -> dict[str, Any]:
    """Return the ``parameters`` of ``fault`` with each role replaced by the node that ``node_of`` gives for it.

    Raises:
        FaultError: If there is no such fault.
        FencelineError: Whatever ``node_of`` raises.
    """
    if fault not in FAULTS:
        raise FaultError(FAULTS.unknown_message(fault))
    types = types_of(FAULTS[fault])

    def resolve(value: Any) -> Any:
        if isinstance(value, list | tuple):
            return tuple(resolve(part) for part in value)
        return node_of(value) if is_node_phrase(value) else value

    return {
        name: resolve(value) if name in types and types[name].entity is NODE else value
        for name, value in parameters.items()
    }


def schedule_errors(schedule: Schedule, topology: Topology, file: Path | None = None) -> Iterator[str]:
    """Yield a line for each action of ``schedule`` that does not fit ``topology``, with its line in ``file``."""
    service, root = service_of(topology, schedule.service), yaml_tree(file)
    node_by_role = assign_roles(topology, service, topology.preferred_nodes(service)[0])

    def node_of(text: str) -> str:
        if text == ACTIVE_NODE_NOW:
            return topology.preferred_nodes(service)[0]
        name = text.removeprefix("node ")
        if name in topology.nodes:
            return name
        if text not in node_by_role:
            raise FaultError(
                f"{text!r} is not a node of this topology; use {', '.join(node_by_role)}, {ACTIVE_NODE_NOW}, or one "
                f"of {', '.join(topology.nodes)}"
            )
        return node_by_role[text]

    for number, action in enumerate(schedule.actions):
        if action.not_converted:
            continue
        field = field_text(("actions", number), file, root)
        try:
            reason = incompatibility(
                make_fault(action.fault, **resolve_roles(action.fault, action.parameters, node_of)), topology
            )
            if reason:
                yield f"{field}: {reason}"
            if action.after is not None:
                anchor_predicate(action.after, node_of)
        except FencelineError as error:
            yield f"{field}: {error.message}"


def check_schedule(schedule: Schedule, topology: Topology, origin: str, file: Path | None = None) -> None:
    """Check that all actions fit ``topology``. ``origin`` names the schedule in the message, and ``file`` holds it.

    Raises:
        ScheduleError: With all errors at once.
    """
    errors = list(schedule_errors(schedule, topology, file))
    if errors:
        raise ScheduleError(f"{origin}: {len(errors)} error(s)\n" + "\n".join(f"  {line}" for line in errors))
