"""Writes an action as a Gherkin step. This is the inverse of ``fenceline.steps.faults``, which parses such steps."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, resolve_roles
from fenceline.core.errors import FencelineError
from fenceline.faults import FAULTS, Fault, make_fault
from fenceline.faults.parameters import NETWORK, NameList, types_of
from fenceline.faults.step_text import StepText
from fenceline.model.topology import Topology
from fenceline.scenario.roles import assign_roles

#: The maximum number of placeholder combinations that are tried for one step.
_MAX_COMBINATIONS = 4096


@dataclass(frozen=True)
class _Candidate:
    """A candidate for a placeholder: its ``text``, and the value that it means for each possible active node."""

    text: str
    values: tuple[Any, ...]


class StepWriter:
    """Writes steps for clusters of ``topology`` in which clients probe ``service``.

    Nodes are called by their role in the scenario, such as "the standby", if the node on which the service starts is
    predictable, and otherwise by name.
    """

    def __init__(self, topology: Topology, service: str) -> None:
        self.topology, self.service = topology, service
        preferred = topology.preferred_nodes(service)
        is_start_node_known = topology.services[service].domain.ordered and topology.services[service].active == "one"
        node_by_role = assign_roles(topology, service, preferred[0]) if is_start_node_known else {}
        self._role_of: dict[str, str] = {}
        for role, node in node_by_role.items():
            self._role_of.setdefault(node, role)
        self._possible_active_nodes = preferred
        self._step_cache: dict[str, str | None] = {}

    def node(self, name: str) -> str:
        """Return the text by which a step refers to the node ``name``. A role is returned unchanged."""
        if name.startswith(("the ", "node ")):
            return name
        return self._role_of.get(name, f"node {name}")

    def injection_step(self, action: Action) -> str | None:
        """Return the ``When`` step that injects ``action``, or None if no step can express its parameters."""
        key = f"{action.fault} {action.parameters}"
        if key not in self._step_cache:
            self._step_cache[key] = self._find_step(action, "inject_steps")
        return self._step_cache[key]

    def healing_step(self, action: Action) -> str:
        """Return the ``When`` step that heals ``action``."""
        if ACTIVE_NODE_NOW in action.parameters.values():
            return f'the fault "{action.fault}" is healed'
        return self._find_step(action, "heal_steps") or f'the fault "{action.fault}" is healed'

    def _find_step(self, action: Action, steps_attribute: str) -> str | None:
        cls = FAULTS[action.fault]
        active_nodes = self._possible_active_nodes  # The step must have the same meaning whichever node is active.
        try:
            wanted = [
                make_fault(action.fault, **resolve_roles(action.fault, action.parameters, self._node_resolver(node)))
                for node in active_nodes
            ]
        except FencelineError:
            return None
        for step_text in getattr(cls, steps_attribute, ()):
            if "when" in step_text.texts:
                step = self._fill_in(cls, step_text, action, wanted, active_nodes, steps_attribute == "inject_steps")
                if step is not None:
                    return step
        return None

    def _node_resolver(self, active_node: str) -> Callable[[str], str]:
        node_by_role = {role: node for node, role in self._role_of.items()}
        return lambda text: (
            active_node if text == ACTIVE_NODE_NOW else node_by_role.get(text, text.removeprefix("node "))
        )

    def _fill_in(
        self,
        cls: type[Fault],
        step_text: StepText,
        action: Action,
        wanted: Sequence[Any],
        active_nodes: Sequence[str],
        must_match_fully: bool,
    ) -> str | None:
        """Return ``step_text`` with placeholder values that give the ``wanted`` faults, or None if there are none."""
        placeholders = step_text.placeholders("when")
        candidates = [list(self._candidates(cls, name, kind, action, wanted)) for name, kind in placeholders]
        for combination in itertools.islice(itertools.product(*candidates), _MAX_COMBINATIONS):
            filled = dict(zip((name for name, _ in placeholders), combination, strict=True))
            if all(
                self._produces_fault(
                    cls,
                    step_text,
                    {name: candidate.values[number] for name, candidate in filled.items()},
                    fault,
                    node,
                    must_match_fully,
                )
                for number, (fault, node) in enumerate(zip(wanted, active_nodes, strict=True))
            ):
                return _render(step_text, filled)
        return None

    def _produces_fault(
        self,
        cls: type[Fault],
        step_text: StepText,
        values: dict[str, Any],
        wanted: Any,
        active_node: str,
        must_match_fully: bool,
    ) -> bool:
        """Return whether the step with ``values`` produces the fault ``wanted`` while ``active_node`` is active.

        Without ``must_match_fully`` (for a healing step), only the parameters that the step sets are compared.
        """
        context = SimpleNamespace(
            cluster=SimpleNamespace(topology=self.topology, services=SimpleNamespace(serving=lambda _: active_node)),
            node=self._node_resolver(active_node),
        )
        types = types_of(cls)
        try:
            parameters = {name: value for name, value in values.items() if name in types} | {
                name: value(context, values) if callable(value) else value for name, value in step_text.values.items()
            }
            # A network role resolves to a tuple of networks, but this parameter takes a single one.
            parameters = {
                name: value[0] if types[name] is NETWORK and isinstance(value, tuple) and len(value) == 1 else value
                for name, value in parameters.items()
            }
            if must_match_fully:
                return make_fault(cls.name, **parameters) == wanted
            return all(types[name].parse(value) == getattr(wanted, name) for name, value in parameters.items())
        except (FencelineError, AttributeError, KeyError, ValueError, TypeError, IndexError):
            return False  # The step needs a running cluster, or does not describe this fault.

    # Candidates for placeholders. ``fenceline.faults.step_text`` lists their kinds: "s", "quoted", "bare", ...

    def _candidates(
        self, cls: type[Fault], name: str, kind: str, action: Action, wanted: Sequence[Any]
    ) -> Iterator[_Candidate]:
        count = len(wanted)
        values = tuple(getattr(fault, name, None) for fault in wanted)
        if "|" in kind:  # a list of choices, each TEXT or TEXT=VALUE
            for choice in kind.split("|"):
                text, _, meaning = choice.partition("=")
                yield _Candidate(text, (meaning or text,) * count)
            return
        types = types_of(cls)
        notation = kind or (types[name].placeholder_kind if name in types else name)
        if notation == "node":
            if name in types and not isinstance(types[name], NameList) and isinstance(values[0], str):
                follows_service = action.parameters.get(name) == ACTIVE_NODE_NOW
                yield _Candidate(ACTIVE_NODE_NOW if follows_service else self.node(values[0]), values)
            else:
                yield from (_Candidate(self.node(node), (node,) * count) for node in self.topology.nodes)
        elif notation == "network":
            yield from (_Candidate(text, (names,) * count) for text, names in self._networks())
        elif values[0] is not None:
            yield from _literal_candidates(notation, values)

    def _networks(self) -> Iterator[tuple[str, tuple[str, ...]]]:
        for role in ("heartbeat", "service", "storage", "management"):
            names = self.topology.networks_used_as(role)
            if names:
                yield f"{role} network", names
        yield from ((f'network "{name}"', (name,)) for name in self.topology.networks)


def _literal_candidates(notation: str, values: tuple[Any, ...]) -> Iterator[_Candidate]:
    value = values[0]
    if notation in ("quoted", "bare"):
        yield _Candidate(f'"{value}"' if notation == "quoted" else str(value), values)
        return
    for number in dict.fromkeys((value, abs(value))):
        if number < 0:
            continue
        text = {
            "s": f"{number:.10g} seconds",
            "ms": f"{number * 1000:.10g} ms",
            "count": str(number),
            "number": f"{number:.10g}",
        }.get(notation)
        if text is not None:
            meaning = float(text.split()[0]) / 1000 if notation == "ms" else number
            yield _Candidate(text, (meaning,) * len(values))


def _render(step_text: StepText, filled: dict[str, _Candidate]) -> str:
    return step_text.render("when", lambda name, kind: filled[name].text)
