"""Generates schedules (lists of timed faults) from a profile (weights of faults).

The same seed, topology, profile and version give the same schedule on every host. An action is injected either at a
fixed time, or is anchored: it waits for a moment of a failover, such as "fencing starts". *Guided* generation
makes several candidates for each action, and chooses among them by the caller's weights (``prefer``).
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from importlib.metadata import version
from typing import Any

from fenceline.chaos.generation.moments import DELAYS_S, Moment, failover_moments
from fenceline.chaos.generation.survivability import Footprint, Survivability
from fenceline.chaos.profile import Profile, family
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import (
    ACTIVE_NODE_NOW,
    Action,
    Schedule,
    intrinsic_duration_s,
    probe_interval_for,
    resolve_roles,
    service_of,
    topology_key,
)
from fenceline.chaos.states import State
from fenceline.chaos.step_writer import StepWriter
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults import FAULTS, duration_of, make_fault
from fenceline.faults.base import affected_part_of
from fenceline.faults.claims import claims_of
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import NODE, Count, NameList, Number, types_of
from fenceline.faults.samples import RoleMap, chaos_samples, fault_from_sample
from fenceline.model import common_impacts
from fenceline.model.topology import Topology
from fenceline.scenario.roles import assign_roles

#: How many candidates are tried for an action that is compatible with the earlier ones.
_MAX_ATTEMPTS = 8
#: From how many compatible candidates guided generation chooses.
_GUIDED_CANDIDATES = 12
#: The shares of guided actions that are timed into a failover, and that wait for one of its moments.
_IN_FAILOVER_SHARE, _ANCHORED_SHARE = 0.35, 0.4
#: The extra weight of the first action that takes a node down. Every state except "steady" needs such a loss.
_FIRST_LOSS_WEIGHT = 4.0
#: The first action comes by this time.
_MAX_FIRST_S = 2.0
#: Assumed durations, used only to predict the cluster's state at an action.
_FENCING_S, _TAKEOVER_S = 1.5, 6.0
#: A numeric parameter is its value in one of the fault's samples (example parameters) times one of these.
_SCALE_FACTORS = (0.5, 1.0, 1.0, 2.0)


@dataclass(frozen=True)
class Situation:
    """The situation in which a fault is injected.

    Attributes:
        state: The cluster's state, a value of ``State``.
        fault: The fault's name.
        role: The role of its target, such as "serves" (the active node) or "stands by".
        concurrent_faults: The names of the other active faults.
        earlier_faults: (name, role of the target) of each earlier fault of the schedule.
    """

    state: str
    fault: str
    role: str
    concurrent_faults: tuple[str, ...] = ()
    earlier_faults: tuple[tuple[str, str], ...] = ()


#: Returns the relative weight of a situation. 1 is neutral.
SituationWeight = Callable[[Situation], float]


@dataclass(frozen=True)
class _PlannedAction:
    action: Action
    footprint: Footprint
    situation: Situation
    #: The nodes that the cluster may lose through this action, which would start a failover.
    lost_nodes: frozenset[str] = frozenset()


class ScheduleGenerator:
    """Generates schedules from one profile for one topology.

    Args:
        service: The service that clients probe. The default is the topology's first.
        title: The profile's name, for the schedule.
        changes: Overrides that were applied to the topology, for the schedule.
        topology_name: The name or path by which a schedule refers to the topology. The default is its own name.

    Raises:
        ScheduleError: If the topology has no such service.
        FaultError: If no fault of the profile applies to the topology.
    """

    def __init__(
        self,
        topology: Topology,
        profile: Profile,
        service: str | None = None,
        title: str = "",
        changes: dict[str, Any] | None = None,
        topology_name: str | None = None,
    ) -> None:
        self.topology, self.profile, self.topology_name = topology, profile, topology_name or topology.name
        self.service = service_of(topology, service)
        self.title, self.changes = title, changes
        self._key, self._version = topology_key(topology), version(DISTRIBUTION)
        self._survivability = Survivability(topology)
        self._step_writer = StepWriter(topology, self.service)
        self._detection_s = common_impacts.member_timeout_s(topology)
        self._moments: tuple[Moment, ...] = failover_moments(topology, self.service)
        self._sample_faults: dict[tuple[str, str, tuple[str, ...]], Any] = {}
        self._impact_cache: dict[str, tuple[tuple, frozenset]] = {}
        self._role_of: dict[str, str] = {}
        node_order = topology.preferred_nodes(self.service)
        weights = {
            name: weight
            for name, weight in profile.weights().items()
            if any(self._sample_fault(name, sample, node_order) is not None for sample in chaos_samples(FAULTS[name]))
        }
        if not weights:
            raise FaultError(f"no fault of the profile {title or 'given'} applies to the topology {topology.name}")
        self.names, self._weights = list(weights), list(weights.values())

    def generate(
        self, seed: int, length_s: float, driver: str = "auto", prefer: SituationWeight | None = None
    ) -> Schedule:
        """Return a schedule of ``length_s`` seconds. The weights of ``prefer``, if given, guide the choices."""
        stream = RandomStream(seed, self._key, self.profile.key, "schedule")
        schedule = self._schedule(seed, length_s, driver, self._fill(stream, [], 0.0, length_s, prefer))
        return schedule.with_actions(_without_idle_start(schedule.actions))

    def mutate(self, base: Schedule, seed: int, prefer: SituationWeight | None = None) -> Schedule:
        """Return a schedule that starts with some actions of ``base`` and continues differently."""
        stream = RandomStream(seed, base.key, "grow")
        # Keeping all of them would only repeat ``base``.
        kept = base.actions[: stream.below(max(1, len(base.actions) - 1)) + 1]
        start_s = max((action.at for action in kept if action.at is not None), default=0.0)
        start_s = round(start_s + stream.between(*self.profile.interval), 1)
        chosen = self._fill(stream, self._plan_actions(kept, base.length), start_s, base.length, prefer)
        return self._schedule(seed, base.length, base.driver, chosen)

    def predicted_situations(self, schedule: Schedule) -> list[Situation]:
        """Predict the situation in which each action of ``schedule`` will be injected."""
        return [planned.situation for planned in self._plan_actions(schedule.actions, schedule.length)]

    def _plan_actions(self, actions: Sequence[Action], length_s: float) -> list[_PlannedAction]:
        chosen: list[_PlannedAction] = []
        for action in actions:
            chosen.append(self._plan_action(action, length_s, chosen))
        return chosen

    def _schedule(self, seed: int, length_s: float, driver: str, chosen: Sequence[_PlannedAction]) -> Schedule:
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
            actions=_sorted_by_time([planned.action for planned in chosen]),
        )

    # Choosing actions.

    def _fill(
        self,
        stream: RandomStream,
        chosen: list[_PlannedAction],
        start_s: float,
        length_s: float,
        prefer: SituationWeight | None,
    ) -> list[_PlannedAction]:
        """Return ``chosen`` with further actions from ``start_s`` until ``length_s``."""
        extended = list(chosen)
        now_s = start_s or stream.between(*self.profile.interval)
        if not extended and now_s >= length_s > self.profile.interval[0]:  # The schedule would be empty.
            now_s = (self.profile.interval[0] + length_s) / 2
        while now_s < length_s:
            planned = self._next_action(stream, extended, now_s, length_s, prefer)
            if planned is not None:
                extended.append(planned)
            now_s = round(now_s + stream.between(*self.profile.interval), 1)
        return extended

    def _next_action(
        self,
        stream: RandomStream,
        chosen: Sequence[_PlannedAction],
        now_s: float,
        length_s: float,
        prefer: SituationWeight | None,
    ) -> _PlannedAction | None:
        candidates: list[_PlannedAction] = []
        for _ in range(_MAX_ATTEMPTS if prefer is None else 2 * _GUIDED_CANDIDATES):
            planned = self._candidate(stream, chosen, now_s, length_s, prefer is not None)
            if planned is not None and self._is_compatible(planned.footprint, [other.footprint for other in chosen]):
                candidates.append(planned)
                if prefer is None or len(candidates) == _GUIDED_CANDIDATES:
                    break
        if not candidates:
            return None
        if prefer is None:
            return candidates[0]
        no_node_lost_yet = not any(planned.lost_nodes for planned in chosen)
        return stream.weighted_choice(
            candidates,
            [
                max(1e-9, prefer(planned.situation))
                * (_FIRST_LOSS_WEIGHT if no_node_lost_yet and planned.lost_nodes else 1.0)
                for planned in candidates
            ],
        )

    def _choose_timing(
        self, stream: RandomStream, chosen: Sequence[_PlannedAction], now_s: float, length_s: float, guided: bool
    ) -> dict[str, Any]:
        """Return the timing fields of the next action: ``at``, or ``after`` and ``delay``.

        Guided generation may also place the action inside a failover that one of the ``chosen`` actions starts.
        """
        loss_times_s = (
            [planned.action.at for planned in chosen if planned.lost_nodes and planned.action.at is not None]
            if guided
            else []
        )
        if loss_times_s and stream.happens(_IN_FAILOVER_SHARE):
            # Each phase of the failover is equally likely, however short it is.
            edges = (
                0.1,
                self._detection_s,
                self._detection_s + _FENCING_S,
                self._detection_s + _FENCING_S + _TAKEOVER_S,
            )
            phase = stream.below(len(edges) - 1)
            at_s = round(
                stream.choice(loss_times_s) + edges[phase] + stream.uniform() * (edges[phase + 1] - edges[phase]), 1
            )
            if at_s < length_s:
                return {"at": at_s}
        anchored_share = self.profile.share_during_failover and (
            _ANCHORED_SHARE if guided else self.profile.share_during_failover
        )
        # An action whose moment never comes would be wasted.
        lost = frozenset().union(*(planned.lost_nodes for planned in chosen))
        possible_moments = [
            moment for moment in self._moments if not (guided and moment.loss_of and lost.isdisjoint(moment.loss_of))
        ]
        if chosen and possible_moments and stream.happens(anchored_share):
            return {"after": stream.choice(possible_moments).text, "delay": stream.choice(DELAYS_S)}
        return {"at": now_s}

    def _candidate(
        self, stream: RandomStream, chosen: Sequence[_PlannedAction], now_s: float, length_s: float, guided: bool
    ) -> _PlannedAction | None:
        """Return a random next action, or None if the chosen fault does not apply."""
        name = stream.weighted_choice(self.names, self._weights)
        node_order = tuple(stream.shuffled(self.topology.preferred_nodes(self.service)))
        sample = stream.choice(chaos_samples(FAULTS[name]))
        fault = self._sample_fault(name, sample, node_order)
        if fault is None or (not chosen and self._is_ineffective_at_start(fault)):
            return None
        fault = self._varied(stream, fault)
        ends_by_itself = duration_of(fault) is not None
        timing = self._choose_timing(stream, chosen, now_s, length_s, guided)
        seconds = min(stream.between(*self.profile.duration), round(max(1.0, length_s - timing.get("at", now_s)), 1))
        if ends_by_itself:
            fault = _with_parameter(fault, "seconds", seconds) or fault
        stays_active = (
            intrinsic_duration_s(fault) is None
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
        if guided and (survivor := self._surviving_target(parameters.get("node"), timing, chosen)):
            parameters = parameters | {"node": survivor}
            if getattr(fault, "on_serving_node", None) or not self._has_step(name, parameters):
                return None
        try:
            action = Action.model_validate(
                {
                    "fault": name,
                    "with": parameters,
                    **timing,
                    **({} if ends_by_itself or stays_active else {"for": seconds}),
                }
            )
            is_retargeted = guided or ACTIVE_NODE_NOW in parameters.values()
            if is_retargeted and any(incompatibility(variant, self.topology) for variant in self._faults(action)):
                return None
            return self._plan_action(action, length_s, chosen)
        except FencelineError:
            return None  # The fault does not apply to one of the nodes that may be active then.

    def _is_ineffective_at_start(self, fault: Any) -> bool:
        """Return whether ``fault`` needs an inactive node, but targets the node that is active at the start."""
        initial_node = self.topology.preferred_nodes(self.service)[0]
        return getattr(fault, "on_serving_node", None) is False and initial_node in fault.targets

    def _surviving_target(
        self, node: str | None, timing: dict[str, Any], chosen: Sequence[_PlannedAction]
    ) -> str | None:
        """Return the node that takes over, if ``node`` will probably be down at that time and the action be skipped."""
        lost = next((planned.lost_nodes for planned in reversed(chosen) if planned.lost_nodes), frozenset())
        state = self._predict_state(timing.get("at"), timing.get("after"), chosen)
        if state not in (State.FENCING, State.TAKING_OVER) or node not in (ACTIVE_NODE_NOW, *lost):
            return None
        return next(
            (candidate for candidate in self.topology.preferred_nodes(self.service) if candidate not in lost), None
        )

    def _plan_action(self, action: Action, length_s: float, chosen: Sequence[_PlannedAction]) -> _PlannedAction:
        footprint = self.footprint(action, length_s)
        impact = footprint.impacts[0]  # The impact if the service has not moved.
        lost_nodes = (impact.lost | self._survivability.victims(impact)) & set(self.topology.service_nodes)
        return _PlannedAction(action, footprint, self._predict_situation(action, footprint, chosen), lost_nodes)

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

    def _sample_fault(self, name: str, sample: str, order: tuple[str, ...]) -> Any:
        key = name, sample, order
        if key not in self._sample_faults:
            self._sample_faults[key] = fault_from_sample(RoleMap(self.topology, order, self.service), name, sample)
        return self._sample_faults[key]

    def _varied(self, stream: RandomStream, fault: Any) -> Any:
        """Return ``fault`` with random scaling of the numbers that its Gherkin steps can state, except counts."""
        step_parameters = {
            parameter
            for step_text in getattr(fault, "inject_steps", ())
            for kind in step_text.texts
            for parameter, _ in step_text.placeholders(kind)
        }
        for name, kind in types_of(type(fault)).items():
            if not isinstance(kind, Number) or isinstance(kind, Count) or name not in step_parameters:
                continue
            value = _rounded(getattr(fault, name) * stream.choice(_SCALE_FACTORS))
            fault = _with_parameter(fault, name, value) or fault
        return fault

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
        """Return when and how ``action`` affects the cluster, in a schedule of ``length_s`` seconds.

        An action that waits for a moment is assumed to be active throughout.

        Raises:
            FaultError: If there is no such fault, or its parameters name something that does not exist.
        """
        impacts, claims = self._impacts_and_claims(action)
        is_admin = family(action.fault) == "administration"
        if action.at is None:
            return Footprint(0.0, length_s, math.inf, impacts, claims, is_admin)
        seconds = action.lasts if action.lasts is not None else self._intrinsic_duration_s(action)
        end_s = max(length_s, action.at) if seconds is None else action.at + seconds
        return Footprint(action.at, end_s, self._survivability.recovered_s(end_s, impacts), impacts, claims, is_admin)

    def _faults(self, action: Action) -> list[Any]:
        """Return the faults that ``action`` may become: one for each node that its target may be."""
        node_by_role = assign_roles(self.topology, self.service, self.topology.preferred_nodes(self.service)[0])

        def node_of(active_node: str) -> Callable[[str], str]:
            def name(text: str) -> str:
                if text == ACTIVE_NODE_NOW:
                    return active_node
                return node_by_role.get(text, text.removeprefix("node "))

            return name

        follows_service = ACTIVE_NODE_NOW in action.parameters.values()
        possible_active_nodes = self.topology.preferred_nodes(self.service) if follows_service else ("",)
        return [
            make_fault(action.fault, **resolve_roles(action.fault, action.parameters, node_of(node)))
            for node in possible_active_nodes
        ]

    def _intrinsic_duration_s(self, action: Action) -> float | None:
        return intrinsic_duration_s(self._faults(action)[0])  # The duration does not depend on the target.

    def _impacts_and_claims(self, action: Action) -> tuple[tuple, frozenset]:
        key = f"{action.fault} {action.parameters}"
        if key not in self._impact_cache:
            faults = self._faults(action)
            self._impact_cache[key] = (
                tuple(dict.fromkeys(fault.impact(self.topology) for fault in faults)),
                frozenset(
                    (claim.resource, claim.shared) for fault in faults for claim in claims_of(fault, self.topology)
                ),
            )
        return self._impact_cache[key]

    def _is_compatible(self, footprint: Footprint, others: Sequence[Footprint]) -> bool:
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
        if self.profile.mode == "survivable":
            return self._survivability.is_survivable([footprint, *overlapping])
        if self.profile.mode == "maintenance":
            if footprint.is_admin:
                return self._survivability.is_survivable(
                    [footprint, *(other for other in overlapping if other.is_admin)]
                )
            return all(other.is_admin for other in overlapping)
        return True

    def _predict_situation(self, action: Action, footprint: Footprint, chosen: Sequence[_PlannedAction]) -> Situation:
        """Predict the situation in which ``action`` will be injected."""
        key = f"{action.fault} {action.parameters}"
        if key not in self._role_of:
            self._role_of[key] = self._predict_role(action)
        concurrent_faults = tuple(
            sorted(
                {
                    other.action.fault
                    for other in chosen
                    if other.action.at is not None
                    and action.at is not None
                    and other.footprint.begin_s <= action.at < other.footprint.end_s
                }
            )
        )
        return Situation(
            self._predict_state(action.at, action.after, chosen),
            action.fault,
            self._role_of[key],
            concurrent_faults,
            tuple((other.situation.fault, other.situation.role) for other in chosen),
        )

    def _predict_state(self, at_s: float | None, after: str | None, chosen: Sequence[_PlannedAction]) -> State:
        if at_s is None:
            return next((moment.state for moment in self._moments if moment.text == after), State.STEADY)
        losses = [
            planned
            for planned in chosen
            if planned.lost_nodes
            and planned.footprint.begin_s <= at_s < planned.footprint.recovered_s
            and planned.action.at is not None
        ]
        if not losses:
            return State.STEADY
        since_s = at_s - max(planned.footprint.begin_s for planned in losses)
        if since_s < self._detection_s:
            return State.DETECTING
        since_s -= self._detection_s
        if since_s < _FENCING_S and self.topology.fencing.method != "none":
            return State.FENCING
        return State.TAKING_OVER if since_s < _FENCING_S + _TAKEOVER_S else State.DEGRADED

    def _predict_role(self, action: Action) -> str:
        """Predict the role of the action's first target."""
        if part := affected_part_of(action.fault):
            return part
        if ACTIVE_NODE_NOW in action.parameters.values():
            return "serves"
        targets = [node for fault in self._faults(action) for node in fault.targets]
        if not targets:
            return "cluster"
        role = self.topology.nodes[targets[0]].role if targets[0] in self.topology.nodes else "client"
        if role not in ("cluster", "remote"):
            return role.replace("-", " ")
        return "serves" if targets[0] == self.topology.preferred_nodes(self.service)[0] else "stands by"


def _sorted_by_time(actions: Sequence[Action]) -> tuple[Action, ...]:
    """Sort ``actions`` by time. An anchored action stays behind the action that was generated before it."""
    keyed, at = [], 0.0
    for action in actions:
        at = action.at if action.at is not None else at
        keyed.append((at, action))
    return tuple(action for _, action in sorted(keyed, key=lambda pair: pair[0]))


def _without_idle_start(actions: Sequence[Action]) -> list[Action]:
    """Move all ``actions`` earlier by the same time. The first keeps a random phase against the cluster's timers."""
    first_s = min((action.at for action in actions if action.at is not None), default=0.0)
    idle_s = max(0, math.ceil(first_s / _MAX_FIRST_S) - 1) * _MAX_FIRST_S
    return [
        action if action.at is None else action.model_copy(update={"at": round(action.at - idle_s, 1)})
        for action in actions
    ]


def _rounded(value: float) -> float:
    """Round ``value`` to three significant digits."""
    return float(f"{value:.3g}")


def _with_parameter(fault: Any, name: str, value: Any) -> Any | None:
    """Return ``fault`` with another value for the parameter ``name``, or None if that value is invalid."""
    try:
        parsed = types_of(type(fault))[name].parse(value)
        return replace(fault, **{name: parsed})
    except (KeyError, ValueError, FencelineError):
        return None


def _tuples_to_lists(value: Any) -> Any:
    return [_tuples_to_lists(part) for part in value] if isinstance(value, tuple) else value
