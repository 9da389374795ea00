"""The formats of a schedule. 1 is that of Fenceline 1.0, and 2 that of 2.0. Neither states its format."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from fenceline.chaos.topology_key import hash_of, stated_values, topology_key
from fenceline.faults import FAULTS
from fenceline.model.documents import read_mapping
from fenceline.model.fault_migration import MERGED_FAULTS, fault_from_1_0
from fenceline.model.run_folder import run_file
from fenceline.model.stored_data import FORMAT_KEY, Document, StoredFormat
from fenceline.model.topology import Topology
from fenceline.model.topology_migration import HAPROXY_AGENT_OF_2_0, is_topology_of_1_0

#: Returns the topology of an unvalidated schedule, or None if it cannot or may not be loaded.
TopologyLookup = Callable[[Mapping[str, Any]], Topology | None]

#: Without ``for``, 1.0 healed these at once. Today they last until the episode ends.
_ONE_SHOTS = ("daemon-kill", "drbd-resync", "manual-fencing", "service-kill", "session-reset", "vip-removed")
_ACTIVE_NODE = ("the node that serves now", "the active node")
#: The settings for which 1.0 took any whole number as seconds. Today only a float or a unit says that.
_SECONDS = re.compile(
    r"stack\.(token|consensus|join|down_after|failover_timeout)"
    r"|stack\.quorum\.(\w+_timeout|last_man_standing_window|heuristics\.(interval|timeout|sync_timeout))"
    r"|networks\.[^.]+\.bond\.interval|storage\.(nfs\.timeo|drbd\.\d+\.timeout)|services\.[^.]+\.client\.timeo"
)


def _actions(schedule: Mapping[str, Any]) -> list[Document]:
    """Return the actions that name a fault. Validation reports the others, with their place."""
    actions = schedule.get("actions")
    if not isinstance(actions, list | tuple):
        return []
    return [action for action in actions if isinstance(action, dict) and isinstance(action.get("fault"), str)]


def _is_merged(fault: str) -> bool:
    return fault in MERGED_FAULTS and fault not in FAULTS


def has_defaults_of_1_0(release: str | None) -> bool:
    """Return whether ``release`` is older than 2.0, which changed the defaults for hardware and timeouts."""
    return str(release).startswith(("0.", "1."))


def _version_without_key(schedule: Mapping[str, Any]) -> int:
    """A handwritten schedule has format 2, unless only 1.0 could run it."""
    if has_defaults_of_1_0(schedule.get("fenceline")):
        return 1
    return 1 if any(_is_merged(action["fault"]) for action in _actions(schedule)) else 2


def with_version_of_run(schedule: Document, file: Path) -> Document:
    """Return ``schedule`` with the format of the release that ran it, if it has none and ``file`` is in a run folder.

    That release gave the schedule its meaning, whichever one generated it.
    """
    if FORMAT_KEY not in schedule and file.name == "schedule.yaml" and (file.parent / "run.json").exists():
        with suppress(OSError):
            topology = read_mapping(run_file(file.parent, "topology.yaml"), OSError, "a topology")
            return {FORMAT_KEY: 1 if is_topology_of_1_0(topology) else 2, **schedule}
    return schedule


def logged_fault(name: str, parameters: Mapping[str, Any]) -> tuple[str, Mapping[str, Any]]:
    """Return today's name and parameters of a fault in the event log of any release."""
    return fault_from_1_0(name, parameters) if _is_merged(name) else (name, parameters)


def _from_1(schedule: Document, topology_for: TopologyLookup) -> Document:
    """The key covered the settings that differed from the defaults of 1.0, and says nothing about today's topology."""
    schedule.pop("topology_key", None)
    for action in _actions(schedule):
        if action["fault"] in _ONE_SHOTS and action.get("for") is None:
            action["for"] = 0.0
        action["fault"], action["with"] = fault_from_1_0(action["fault"], action.get("with", {}))
    if "changes" in schedule:
        schedule["changes"] = _with_float_seconds(schedule["changes"], ())
    stops = [action for action in _actions(schedule) if action["fault"] == "component-stop"]
    if stops and (topology := topology_for(schedule)):
        active = topology.preferred_nodes(schedule.get("service") or next(iter(topology.services)))[0]
        for action in stops:
            node = str(action["with"].get("node")).removeprefix("node ")
            if (active if node in _ACTIVE_NODE else node) in topology.nodes_with("remote"):
                action["not_converted"] = "Fenceline 1.0 allowed this fault on a remote node, which has no such unit"
    return schedule


def _with_float_seconds(value: Any, keys: tuple[str, ...]) -> Any:
    if isinstance(value, dict):
        return {key: _with_float_seconds(item, (*keys, str(key))) for key, item in value.items()}
    if isinstance(value, list):
        return [_with_float_seconds(item, (*keys, str(index))) for index, item in enumerate(value)]
    return float(value) if _SECONDS.fullmatch(".".join(keys)) and str(value).isdecimal() else value


def _from_2(schedule: Document, topology_for: TopologyLookup) -> Document:
    """Replace a ``topology_key`` that 2.0 would compute for today's topology. Any other stays, and is refused."""
    if schedule.get("topology_key") is None or (topology := topology_for(schedule)) is None:
        return schedule
    if topology.provision:  # the key covered disks that only the release that had built them could use
        del schedule["topology_key"]
    elif schedule["topology_key"] == hash_of(stated_values(_with_agent_of_2_0(topology))):
        schedule["topology_key"] = topology_key(topology)
    return schedule


def _with_agent_of_2_0(topology: Topology) -> Topology:
    services = {}
    for name, service in topology.services.items():
        group = tuple(
            resource.model_copy(update={"agent": HAPROXY_AGENT_OF_2_0})
            if resource.kind == "daemon" and resource.name == "haproxy"
            else resource
            for resource in service.group
        )
        services[name] = service.model_copy(update={"group": group})
    return topology.model_copy(update={"services": services})


#: The context of ``upgraded`` is a ``TopologyLookup``.
SCHEDULES = StoredFormat("schedule", (_from_1, _from_2), _version_without_key)
