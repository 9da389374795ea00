"""Generates schedules (lists of timed faults) from a profile (weights of faults).

The same seed, topology, profile and version give the same schedule on every host. An action is injected either at a
fixed time, or is anchored: it waits for a moment, such as "fencing starts", that an earlier action brings about.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from importlib.metadata import version
from typing import Any

from fenceline.chaos.generation.footprints import Footprints
from fenceline.chaos.generation.moments import DELAYS_S, moments_caused_by
from fenceline.chaos.generation.parameters import (
    SHARE_NEAR_TIMEOUT,
    alternatives,
    near_timeout_s,
    timeouts_s,
    varied,
    with_parameter,
)
from fenceline.chaos.generation.survivability import Footprint, Survivability
from fenceline.chaos.profile import Profile
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import (
    ACTIVE_NODE_NOW,
    Action,
    Schedule,
    probe_interval_for,
    service_of,
)
from fenceline.chaos.step_writer import StepWriter
from fenceline.chaos.topology_key import topology_key
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults import FAULTS, duration_of
from fenceline.faults.claims import OneShot
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import NODE, NameList, types_of
from fenceline.faults.samples import RoleMap, samples, unchecked_fault
from fenceline.model.topology import Topology
from fenceline.model.workload_placement import place_workload

#: How many candidates are tried for an action that is compatible with the earlier ones.
_MAX_ATTEMPTS = 8
#: The first action comes by this time.
_MAX_FIRST_S = 2.0
#: An episode draws from this many faults, so that they recur and meet each other. See Groce et al., "Swarm Testing".
_SWARM_SIZES = (1.5, 16.0)
#: Among the faults of a topology's limits, this stands for any that keep running members from hearing each other.
_SPLIT = "split"
#: The basic scenarios, one for each defence of a cluster. Each maps its faults to a sample of their parameters.
_BASIC_FAULTS = (
    {"power-off": "node={active}"},
    {"network-cut": "node={active} networks={heartbeat-nets}"},
    {"service-kill": "node={active} service={service}"},
    {"service-hang": "node={active} service={service}"},
    {"network-cut": "node={active} networks={service-nets}"},
    {"power-off": "node={real-server}"},
    {"drbd-link-cut": "resource={drbd}", "power-off": "node={active}"},
    {"target-stop": ""},
    {"network-cut": "node={active} networks={storage-nets}"},
    {"site-lost": "site={site}"},
    {"site-isolated": "site={site}"},
)
#: The time between the faults of a basic scenario, and how long one lasts that stops the service on all nodes.
_BASIC_STEP_S = 30.0
#: The profile that the schedule of a basic scenario names.
BASIC = "basic"


class ScheduleGenerator:
    """Generates schedules from one profile for one topology.

    Args:
        service: The service that clients probe. The default is the topology's first.
        title: The profile's name, for the schedule.
        changes: Overrides that were applied to the topology, for the schedule.
        topology_name: The name or path by which a schedule refers to the topology. The default is its own name.
        variations: (topology, changes) for each variation of the topology that an ``episode`` may use instead.

    Raises:
        ScheduleError: If the topology has no such service.
        FaultError: If no fault of the profile applies to the topology, or its limits name an unknown one.
    """

    def __init__(
        self,
        topology: Topology,
        profile: Profile,
        service: str | None = None,
        title: str = "",
        changes: dict[str, Any] | None = None,
        topology_name: str | None = None,
        variations: Sequence[tuple[Topology, dict[str, Any] | None]] = (),
    ) -> None:
        self.topology, self.profile, self.topology_name = topology, profile, topology_name or topology.name
        self.service = service_of(topology, service)
        self.title, self.changes = title, changes
        self._key, self._version = topology_key(topology), version(DISTRIBUTION)
        self._survivability = Survivability(topology)
        self._limits = {name for limit in topology.limits for name in limit.faults}
        for name in sorted(self._limits - {_SPLIT, *FAULTS}):
            raise FaultError(f"limits of the topology {topology.name}: {FAULTS.unknown_message(name)}")
        self._step_writer = StepWriter(topology, self.service)
        self._timeouts_s = timeouts_s(topology, self.service)
        self._variations = variations or [(topology, changes)]
        self._generators: dict[str, ScheduleGenerator] = {}
        self._footprints = Footprints(self._survivability, self.service)
        self._role_map = RoleMap(topology, topology.preferred_nodes(self.service), self.service)
        self._samples = {name: self._usable_samples(name) for name in profile.weights()}
        weights = {name: weight for name, weight in profile.weights().items() if self._samples[name]}
        if not weights:
            raise FaultError(f"no fault of the profile {title or 'given'} applies to the topology {topology.name}")
        self.names, self._weights = list(weights), list(weights.values())

    def episode(self, seed: int, boot_seed: int, length_s: float, driver: str) -> Schedule:
        """Return the schedule of an episode whose cluster is built for it, and forms with ``boot_seed``.

        That seed also chooses the variation. Unless the topology states its hardware, half of the seeds get virtual
        machines. A node that is back before the others have reacted finds other defects than a slow one.
        """
        topology, changes = RandomStream(boot_seed, "variation").choice(self._variations)
        if "hardware" not in topology.model_fields_set and RandomStream(boot_seed, "hardware").happens(0.5):
            hardware = {"hardware": "virtual-machine"}
            topology, changes = topology.model_copy(update=hardware), (changes or {}) | hardware
        return self._variant(topology, changes).generate(seed, length_s, driver).booted_with(boot_seed)

    @property
    def variants(self) -> list[ScheduleGenerator]:
        """A generator for each variation of the topology."""
        return [self._variant(*variation) for variation in self._variations]

    def _variant(self, topology: Topology, changes: dict[str, Any] | None) -> ScheduleGenerator:
        if (key := str(changes)) not in self._generators:
            self._generators[key] = ScheduleGenerator(
                topology, self.profile, self.service, self.title, changes, self.topology_name
            )
        return self._generators[key]

    def generate(self, seed: int, length_s: float, driver: str = "auto") -> Schedule:
        """Return a schedule of ``length_s`` seconds."""
        stream = RandomStream(seed, self._key, self.profile.key, "schedule")
        # The profile may allow none of a swarm's faults.
        attempts = (self._actions(stream, self._swarm(stream), length_s) for _ in range(_MAX_ATTEMPTS))
        actions = next(filter(None, attempts), [])
        return Schedule(
            fenceline=self._version,
            topology=self.topology_name,
            service=self.service,
            changes=self.changes,
            topology_key=self._key,
            driver=driver,
            seed=seed,
            profile=self.title or None,
            mode=self.profile.mode,
            length=length_s,
            probe_interval=probe_interval_for(self.topology),
            actions=tuple(_without_idle_start(actions)),
        )

    @cached_property
    def basic_scenarios(self) -> dict[int, tuple[Action, ...]]:
        """The actions of those basic scenarios that the topology and the profile allow, by their number."""
        scenarios: dict[int, tuple[Action, ...]] = {}
        for number, texts in enumerate(_BASIC_FAULTS):
            faults = [
                name in self.names and unchecked_fault(self._role_map, name, text) for name, text in texts.items()
            ]
            if all(map(self._is_allowed, faults)):
                actions = tuple(self._basic_action(fault, step) for step, fault in enumerate(faults))
                *earlier, last = (self.footprint(action, math.inf) for action in actions)
                if self.is_compatible(last, earlier) and actions not in scenarios.values():
                    scenarios[number] = actions
        return scenarios

    def _basic_action(self, fault: Any, step: int) -> Action:
        parameters = self._retargeted_to_active_node(self._parameters(fault), type(fault))
        lasts_s = _BASIC_STEP_S if fault.impact(self.topology).stopped else None
        return Action.model_validate(
            {"fault": fault.name, "with": parameters, "at": _MAX_FIRST_S + step * _BASIC_STEP_S, "for": lasts_s}
        )

    # Choosing actions.

    def _swarm(self, stream: RandomStream) -> list[str]:
        """Return the faults from which one episode draws. They are chosen by their weights, and may repeat."""
        return [stream.weighted_choice(self.names, self._weights) for _ in range(round(stream.between(*_SWARM_SIZES)))]

    def _actions(self, stream: RandomStream, swarm: Sequence[str], length_s: float) -> list[Action]:
        """Return the actions in the order of their times. An anchored one follows the action generated before it."""
        actions: list[Action] = []
        footprints: list[Footprint] = []
        moments: list[str] = []
        now_s = stream.between(*self.profile.interval)
        if now_s >= length_s > self.profile.interval[0]:  # The schedule would be empty.
            now_s = (self.profile.interval[0] + length_s) / 2
        while now_s < length_s:
            for _ in range(_MAX_ATTEMPTS):
                candidate = self._candidate(stream, stream.choice(swarm), not actions, moments, now_s, length_s)
                if candidate is not None and self.is_compatible(candidate[1], footprints):
                    actions.append(candidate[0])
                    footprints.append(candidate[1])
                    if candidate[0].at is not None:
                        moments += moments_caused_by(candidate[1], self.topology, self.service, length_s)
                    break
            now_s = round(now_s + stream.between(*self.profile.interval), 1)
        return actions

    def _choose_timing(self, stream: RandomStream, moments: Sequence[str], now_s: float) -> dict[str, Any]:
        """Return the timing fields of the next action: ``at``, or ``after`` and ``delay``."""
        if moments and stream.happens(self.profile.share_during_failover):
            return {"after": stream.choice(moments), "delay": stream.choice(DELAYS_S)}
        return {"at": now_s}

    def _candidate(
        self, stream: RandomStream, name: str, is_first: bool, moments: Sequence[str], now_s: float, length_s: float
    ) -> tuple[Action, Footprint] | None:
        """Return a random next action with the fault ``name``, or None if its parameters do not apply."""
        fault = self.random_fault(stream, name)
        if fault is None or (is_first and self._is_ineffective_at_start(fault)):
            return None
        ends_by_itself = duration_of(fault) is not None
        timing = self._choose_timing(stream, moments, now_s)
        seconds = self._duration_s(stream, round(max(1.0, length_s - timing.get("at", now_s)), 1))
        if seconds <= getattr(fault, "period", 0.0):
            return None  # It would be healed before it repeats.
        if ends_by_itself:
            fault = with_parameter(fault, "seconds", seconds) or fault
        stays_active = (
            not (duration_of(fault) or isinstance(fault, OneShot))
            and self.profile.share_unhealed
            and stream.happens(self.profile.share_unhealed)
        )
        parameters = self._parameters(fault)
        on_active_node = self._retargeted_to_active_node(parameters, type(fault))
        # A schedule can be exported as a scenario, and some Gherkin steps can only name the active node.
        if (
            stream.happens(self.profile.share_on_active_node)
            or getattr(fault, "on_serving_node", None)
            or (not self._has_step(name, parameters) and self._has_step(name, on_active_node))
        ):
            parameters = on_active_node
        try:
            action = Action.model_validate(
                {
                    "fault": name,
                    "with": parameters,
                    **timing,
                    **({} if ends_by_itself or stays_active else {"for": seconds}),
                }
            )
            is_retargeted = ACTIVE_NODE_NOW in parameters.values()
            if is_retargeted and not all(map(self._is_allowed, self._footprints.faults(action))):
                return None
            return action, self.footprint(action, length_s)
        except FencelineError:
            return None  # The fault does not apply to one of the nodes that may be active then.

    def _is_ineffective_at_start(self, fault: Any) -> bool:
        """Return whether ``fault`` needs an inactive node, but targets the node that is active at the start."""
        initial_node = self.topology.preferred_nodes(self.service)[0]
        return getattr(fault, "on_serving_node", None) is False and initial_node in fault.targets

    def _has_step(self, name: str, parameters: dict[str, Any]) -> bool:
        return self._step_writer.injection_step(Action.model_construct(fault=name, parameters=parameters)) is not None

    def _parameters(self, fault: Any) -> dict[str, Any]:
        """Return the parameters of ``fault`` for a schedule: without defaults, and with nodes in topology order."""
        parameters, nodes = {}, list(self.topology.nodes)
        for parameter in dataclasses.fields(fault):
            value = getattr(fault, parameter.name)
            kind = types_of(type(fault))[parameter.name]
            if isinstance(kind, NameList) and kind.entity is NODE and set(value) <= set(nodes):
                value = tuple(sorted(value, key=nodes.index))
            if parameter.default is dataclasses.MISSING or value != parameter.default:
                parameters[parameter.name] = _tuples_to_lists(value)
        return parameters

    def random_fault(self, stream: RandomStream, name: str) -> Any | None:
        """Return the fault ``name`` with random parameters, or None if no attempt gave any that chaos may use."""
        role_map = replace(self._role_map, node_order=tuple(stream.shuffled(self._role_map.node_order)))
        for _ in range(_MAX_ATTEMPTS):
            sample = unchecked_fault(role_map, name, stream.choice(self._samples[name]))
            if self._is_allowed(fault := sample and varied(stream, sample, self.topology, self._timeouts_s)):
                return fault
        return None

    def _duration_s(self, stream: RandomStream, limit_s: float) -> float:
        follows_timeout = "duration" not in self.profile.model_fields_set and stream.happens(SHARE_NEAR_TIMEOUT)
        near_s = near_timeout_s(stream, self._timeouts_s, limit_s) if follows_timeout else None
        return near_s or min(stream.between(*self.profile.duration), limit_s)

    def _usable_samples(self, name: str) -> list[str]:
        """Return the samples of the fault ``name`` that apply, if need be with another daemon, disk or choice."""
        faults = {sample: unchecked_fault(self._role_map, name, sample) for sample in samples(FAULTS[name])}
        return [
            sample
            for sample, fault in faults.items()
            if fault and any(map(self._is_allowed, alternatives(fault, self.topology)))
        ]

    def allows(self, action: Action) -> bool:
        """Return whether the profile has the fault of ``action``, and chaos may inject it on this topology."""
        return action.fault in self.names and all(map(self._is_allowed, self._footprints.faults(action)))

    def _is_allowed(self, fault: Any) -> bool:
        """Return whether ``fault`` applies to the topology, and neither its class nor a limit excludes it."""
        topology = self.topology
        if not fault or incompatibility(fault, topology):
            return False
        if hasattr(fault, "chaos_exclusion") and fault.chaos_exclusion(topology):
            return False
        if any(place_workload(topology, name).node in fault.targets for name in topology.workloads):
            return False  # a workload measures the cluster, which cannot help it with its own machine
        if fault.name not in self._limits:
            return True
        is_elsewhere = fault.targets and set(fault.targets).isdisjoint(topology.service_nodes)
        return bool(is_elsewhere) and not fault.impact(topology).disturbed  # it may hit the service from there

    def _retargeted_to_active_node(self, parameters: dict[str, Any], cls: type) -> dict[str, Any]:
        """Return ``parameters`` with the target replaced by "the node that serves now", where that is possible."""
        if self.topology.services[self.service].active == "all" or getattr(cls, "on_serving_node", None) is False:
            return parameters
        nodes = self.topology.preferred_nodes(self.service)
        for name, kind in types_of(cls).items():
            if kind is NODE and parameters.get(name) in nodes:
                return parameters | {name: ACTIVE_NODE_NOW}
        return parameters

    # Impact and compatibility.

    def footprint(self, action: Action, length_s: float) -> Footprint:
        """Return when and how ``action`` affects the cluster. See ``Footprints.of``."""
        return self._footprints.of(action, length_s)

    def is_compatible(self, footprint: Footprint, others: Sequence[Footprint]) -> bool:
        """Return whether the profile allows an action with ``footprint`` in addition to ``others``."""
        overlapping = [other for other in others if other.overlaps(footprint)]
        # The time of an anchored action is unknown, so it is counted only against other anchored actions.
        same_timing = [other for other in others if math.isinf(other.recovered_s) is math.isinf(footprint.recovered_s)]
        if (
            sum(other.begin_s < footprint.end_s and footprint.begin_s < other.end_s for other in same_timing)
            >= self.profile.max_active
        ):
            return False
        if any(footprint.clashes(other) for other in others):
            return False
        if _SPLIT in self._limits and self._survivability.is_split([footprint, *overlapping]):
            return False
        if self.profile.mode == "survivable":
            return self._survivability.is_survivable([footprint, *overlapping])
        if self.profile.mode == "maintenance":
            if footprint.is_admin:
                return self._survivability.is_survivable(
                    [footprint, *(other for other in overlapping if other.is_admin)]
                )
            return all(other.is_admin for other in overlapping)
        return True


def as_basic_scenario(schedule: Schedule, actions: Sequence[Action]) -> Schedule:
    """Return ``schedule`` with the ``actions`` of a basic scenario in place of its own."""
    return schedule.model_copy(update={"actions": tuple(actions), "profile": BASIC, "length": 2 * _BASIC_STEP_S})


def _without_idle_start(actions: Sequence[Action]) -> list[Action]:
    """Move all ``actions`` earlier by the same time. The first keeps a random phase against the cluster's timers."""
    first_s = min((action.at for action in actions if action.at is not None), default=0.0)
    idle_s = max(0, math.ceil(first_s / _MAX_FIRST_S) - 1) * _MAX_FIRST_S
    return [
        action if action.at is None else action.model_copy(update={"at": round(action.at - idle_s, 1)})
        for action in actions
    ]


def _tuples_to_lists(value: Any) -> Any:
    return [_tuples_to_lists(part) for part in value] if isinstance(value, tuple) else value
