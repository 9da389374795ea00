"""Building blocks for step definitions: common placeholders, and the ``given``, ``when`` and ``then`` decorators."""

from __future__ import annotations

import contextlib
import functools
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any, Literal, TypeVar, cast

import pytest_bdd
from pytest_bdd import parsers

from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.resources import resource_keys
from fenceline.model.strict import NODE_NAME
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import NetworkRole
from fenceline.scenario.anchors import anchor_predicate
from fenceline.scenario.feature_checks import readable_pattern
from fenceline.scenario.grammar.tokens import WHOLE_NETWORK
from fenceline.scenario.roles import ROLE

F = TypeVar("F", bound=Callable[..., Any])
#: A node, by role or name: "the active node", "the DC", "the node that serves \"web\" now", "node rs-01".
NODE = rf'(?P<node>{ROLE}|(?:the member with the connection to )?(?:the )?node "?{NODE_NAME}"?)'
NUMBER = r"\d+(?:\.\d+)?"
SECONDS = rf"(?P<seconds>{NUMBER}) seconds?"
SERVICE = r'"(?P<service>[^"]+)"'
#: All networks of a role, one by its name, or all: "heartbeat network", "network \"ring-a\"", "whole network".
NETWORK = rf'(?P<network>(?:heartbeat|service|storage|management) network|network "[^"]+"|{WHOLE_NETWORK})'
_PLACEHOLDERS = {
    "node": NODE,
    "other": NODE.replace("?P<node>", "?P<other>"),
    "seconds": SECONDS,
    "service": SERVICE,
    "daemon": r'"(?P<daemon>[^"]+)"',
    "network": NETWORK,
}


def placeholder_pattern(placeholder: str) -> str:
    """Return the regular expression of a placeholder of ``phrase``, with its group renamed to the literal "NAME"."""
    return _PLACEHOLDERS[placeholder].replace(f"?P<{placeholder}>", "?P<NAME>")


def phrase(text: str) -> parsers.re:
    """Return the parser for a step.

    ``text`` is a regular expression that may contain the placeholders <node>, <other> (a second node), <seconds>,
    <service>, <daemon> and <network>. Each becomes a group, and thus a parameter of the step function, of that name.
    """
    for placeholder, pattern in _PLACEHOLDERS.items():
        text = text.replace(f"<{placeholder}>", pattern)
    return parsers.re(text + "$")


def display_pattern(pattern: str) -> str:
    """Return a step's regular expression as documentation shows it."""
    for placeholder_regex, name in (
        (NODE, "NODE"),
        (NODE.replace("?P<node>", "?P<other>"), "OTHER-NODE"),
        (SECONDS, "N seconds"),
        (SERVICE, '"SERVICE"'),
        (NETWORK, "NETWORK"),
    ):
        pattern = pattern.replace(placeholder_regex, name)
    return readable_pattern(pattern)


@functools.cache
def _with_context_fixture(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a step function so that its first parameter receives the scenario context.

    pytest-bdd passes fixtures by parameter name, in a namespace that all plug-ins and the user's project share. The
    fixture therefore has a prefixed name, which step functions need not repeat. ``fenceline_clause`` applies a clause
    of the step's text, such as "for 5 seconds" (see ``Reading``).
    """
    signature = inspect.signature(function)
    context, *others = signature.parameters.values()

    @functools.wraps(function)
    def step(fenceline_context: Any, *args: Any, fenceline_clause: Any = contextlib.nullcontext, **kwargs: Any) -> Any:
        __tracebackhide__ = True
        with fenceline_clause(fenceline_context):
            return function(fenceline_context, *args, **kwargs)

    vars(step)["takes_clauses"] = True
    vars(step)["__signature__"] = signature.replace(parameters=[context.replace(name="fenceline_context"), *others])
    return step


def check_arguments(context: Any, arguments: Mapping[str, str]) -> None:
    """Check that everything that a step's arguments name exists. Arguments are recognised by their group names.

    Raises:
        FencelineError: If something does not exist. The message lists the alternatives.
    """
    topology = context.cluster.topology
    for name, text in arguments.items():
        if name in ("node", "other"):
            context.node(text)
        elif name == "network":
            networks(topology, text)
        elif name == "service" and text not in topology.services:
            raise FaultError(f"{topology.name} has no service {text!r}; there are {', '.join(topology.services)}")
        elif name == "invariant" and text not in INVARIANTS:
            raise FaultError(INVARIANTS.unknown_message(text))
        elif name == "fault" and text not in FAULTS:
            raise FaultError(FAULTS.unknown_message(text))
        elif name in ("moment", "later_moment"):
            anchor_predicate(text, context.node)
        elif name == "pattern":
            try:
                re.compile(text)
            except re.error as error:
                raise FaultError(f"{text!r} is not a regular expression: {error}") from None


def _argument_checker(pattern: str | parsers.StepParser) -> Callable[[Any, Mapping[str, str]], None]:
    """Return the argument check for a step.

    It skips groups that have the name of a standard placeholder but another pattern, since they may mean anything.
    """
    text = pattern.regex.pattern if isinstance(pattern, parsers.re) else ""
    custom = {name for name, standard in _PLACEHOLDERS.items() if standard not in text}
    return lambda context, arguments: check_arguments(
        context, {name: value for name, value in arguments.items() if name not in custom}
    )


def step_decorator(
    keyword: Literal["given", "when", "then"], pattern: str | parsers.StepParser, stacklevel: int = 2
) -> Callable[[F], F]:
    """Return a decorator that defines a step in the module that is ``stacklevel`` frames up."""

    def register(function: F) -> F:
        if isinstance(pattern, parsers.re):
            vars(pattern)["display"] = display_pattern(pattern.regex.pattern)  # the readable form, for lists of steps
        if not hasattr(function, "check_arguments"):
            vars(function)["check_arguments"] = _argument_checker(pattern)
        pytest_bdd.step(pattern, keyword, stacklevel=stacklevel)(_with_context_fixture(function))
        return function

    return register


def given(pattern: str | parsers.StepParser) -> Callable[[F], F]:
    """Like ``pytest_bdd.given``, for a function whose first parameter is the ``ScenarioContext``."""
    return step_decorator("given", pattern)


def when(pattern: str | parsers.StepParser) -> Callable[[F], F]:
    """Like ``pytest_bdd.when``, for a function whose first parameter is the ``ScenarioContext``."""
    return step_decorator("when", pattern)


def then(pattern: str | parsers.StepParser) -> Callable[[F], F]:
    """Like ``pytest_bdd.then``, for a function whose first parameter is the ``ScenarioContext``."""
    return step_decorator("then", pattern)


def then_now_or_within(text: str) -> Callable[[F], F]:
    """Register a Then step about a state as the ``phrase`` ``text``, alone and followed by "within N seconds".

    After Given, ``text`` is a precondition. The function's parameter ``seconds`` must default to None.
    """

    def register(function: F) -> F:
        step_decorator("given", phrase(text), stacklevel=3)(function)
        for variant in (f"{text} within <seconds>", text):
            step_decorator("then", phrase(variant), stacklevel=3)(function)
        return function

    return register


def sole_service(kind: Literal["address", "mount", ""], instead: str) -> Callable[[F], F]:
    """Make a step refuse to omit its argument ``service`` if several services have a resource of ``kind``.

    For "", all services count. ``instead`` is what to write, with ``{}`` for a service. Put this below ``@then``.
    """

    def check(context: Any, arguments: Mapping[str, str]) -> None:
        names = [
            name
            for name, service in context.cluster.topology.services.items()
            if not kind or any(key[0] == kind for key in resource_keys(service))
        ]
        if len(names) > 1 and not arguments.get("service"):
            raise FaultError(
                f"this may mean any of the services {', '.join(names)}; "
                f"write one step for each that you mean, with: {instead.format(context.service)}"
            )

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def step(context: Any, *args: Any, **kwargs: Any) -> Any:
            __tracebackhide__ = True
            # The services of a topology that the scenario provisions are unknown at collection.
            check(context, inspect.signature(function).bind(context, *args, **kwargs).arguments)
            return function(context, *args, **kwargs)

        def check_all(context: Any, arguments: Mapping[str, str]) -> None:
            check_arguments(context, arguments)
            check(context, arguments)

        vars(step)["check_arguments"] = check_all
        return cast(F, step)

    return decorate


def optional_seconds(text: str | None) -> float | None:
    """Return the value of the placeholder <seconds> in a step that may lack it."""
    return None if text is None else float(text)


def networks(topology: Topology, text: str) -> tuple[str, ...]:
    """Return the networks that a step names with the placeholder ``NETWORK``.

    Raises:
        FaultError: If there are none.
    """
    if text == WHOLE_NETWORK:
        return tuple(topology.networks)
    named = re.fullmatch(r'network "([^"]+)"', text)
    matching = (
        tuple(network for network in topology.networks if network == named[1])
        if named
        else topology.networks_used_as(cast(NetworkRole, text.removesuffix(" network")))
    )
    if not matching:
        known = ", ".join(f"{network} ({settings.role})" for network, settings in topology.networks.items())
        raise FaultError(f"{topology.name} has no {text}; its networks are {known}")
    return matching
