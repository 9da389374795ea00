"""Steps that inject and heal faults, generated from the step texts of the fault classes
(``fenceline.faults.step_text``).
"""

from __future__ import annotations

import dataclasses
import inspect
import re
import string
from collections.abc import Callable, Iterator
from typing import Any, cast

from pytest_bdd import parsers

from fenceline.api.step_patterns import NUMBER, given, networks, placeholder_pattern, when
from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS, Fault
from fenceline.faults.base import make_fault
from fenceline.faults.compatibility import incompatibility, need_templates
from fenceline.faults.parameters import NETWORK, types_of
from fenceline.faults.step_text import StepText
from fenceline.scenario.context import ScenarioContext

_DECORATORS = {"given": given, "when": when}


@dataclasses.dataclass(frozen=True)
class _Placeholder:
    """One kind of placeholder in a step text.

    Attributes:
        pattern: The regular expression, with NAME in place of the group's name.
        convert: Converts the matched text to a value, given the scenario context.
        display: How documentation shows the placeholder.
        is_literal: Whether the value is a word from the step's text, which is known without a running cluster.
    """

    pattern: str
    convert: Callable[[ScenarioContext, str], Any]
    display: str = "NAME"
    is_literal: bool = False


def _text(context: ScenarioContext, text: str) -> str:
    return text


_KINDS = {
    "node": _Placeholder(placeholder_pattern("node"), lambda context, text: context.node(text), "NODE"),
    "network": _Placeholder(
        placeholder_pattern("network"), lambda context, text: networks(context.cluster.topology, text), "NETWORK"
    ),
    "quoted": _Placeholder('"(?P<NAME>[^"]+)"', _text, '"NAME"', is_literal=True),
    # quotes are accepted, as for other names
    "bare": _Placeholder(r'"?(?P<NAME>[A-Za-z0-9][A-Za-z0-9-]*)"?', _text, is_literal=True),
    "number": _Placeholder(rf"(?P<NAME>{NUMBER})", lambda context, text: float(text)),
    "count": _Placeholder(r"(?P<NAME>\d+)", lambda context, text: int(text)),
    "s": _Placeholder(rf"(?P<NAME>{NUMBER}) seconds?", lambda context, text: float(text), "N seconds"),
    "ms": _Placeholder(rf"(?P<NAME>{NUMBER}) ms", lambda context, text: float(text) / 1000, "N ms"),
}


def placeholder(cls: type[Fault], name: str, kind: str) -> _Placeholder:
    """Return the definition of the placeholder ``<name:kind>`` in a step text of a fault class.

    Raises:
        TypeError: If the kind is unknown, or cannot be derived from a parameter.
    """
    if "|" in kind:
        # each choice is TEXT=VALUE, or only TEXT if that is also the value
        value_by_text = dict((choice.split("=") * 2)[:2] for choice in kind.split("|"))
        return _Placeholder(
            f"(?P<NAME>{'|'.join(map(re.escape, value_by_text))})",
            lambda context, text: value_by_text[text],
            is_literal=True,
        )
    if not kind:
        kind = types_of(cls)[name].placeholder_kind if name in types_of(cls) else name
    if kind not in _KINDS:
        raise TypeError(
            f"{cls.__name__}: in a step text of the fault {cls.name!r}, <{name}> is not a parameter: give its kind "
            f"as <{name}:KIND>, where KIND is one of {', '.join(_KINDS)} or a|b"
        )
    return _KINDS[kind]


def _escaped(text: str) -> str:
    """Escape text for a regular expression. Unlike ``re.escape``, keep spaces readable."""
    return re.sub(r"[.^$*+?{}\[\]\\|()]", r"\\\g<0>", text)


def regex(cls: type[Fault], step_text: StepText, keyword: str) -> str:
    """Return the regular expression of a step text for ``keyword``, "when" or "given"."""
    return (
        step_text.render(
            keyword, lambda name, kind: placeholder(cls, name, kind).pattern.replace("NAME", name), _escaped
        )
        + "$"
    )


def display_text(cls: type[Fault], step_text: StepText, keyword: str) -> str:
    """Return a step text as documentation shows it. A second node is shown as OTHER-NODE."""
    nodes: list[str] = []

    def display(name: str, kind: str) -> str:
        text = placeholder(cls, name, kind).display.replace("NAME", name.upper())
        if text == "NODE":
            nodes.append(name)
            text = "OTHER-NODE" if nodes.index(name) else text
        return text

    return step_text.render(keyword, display)


def _placeholders(cls: type[Fault], step_text: StepText, texts: dict[str, str]) -> dict[str, _Placeholder]:
    kinds = {name: kind for keyword in step_text.texts for name, kind in step_text.placeholders(keyword)}
    return {name: placeholder(cls, name, kinds[name]) for name in texts}


def parameters(
    cls: type[Fault], step_text: StepText, context: ScenarioContext, texts: dict[str, str]
) -> dict[str, Any]:
    """Return the fault parameters that a step supplies, given the matched text of each placeholder."""
    arguments = {
        name: definition.convert(context, texts[name])
        for name, definition in _placeholders(cls, step_text, texts).items()
    }
    return {name: value for name, value in arguments.items() if name in types_of(cls)} | {
        name: value(context, arguments) if callable(value) else value for name, value in step_text.values.items()
    }


def _for_each_network(cls: type[Fault], arguments: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield one set of parameters per network, if the fault takes a single network and the step names several."""
    network_parameters = [name for name, kind in types_of(cls).items() if kind is NETWORK and name in arguments]
    if not network_parameters:
        yield arguments
        return
    for name in arguments[network_parameters[0]]:
        yield arguments | {network_parameters[0]: name}


def literal_needs(cls: type[Fault], step_text: StepText, texts: dict[str, str]) -> Iterator[str]:
    """Yield the fault's requirements on the topology that can be determined from the step's literal arguments."""
    no_context = cast(ScenarioContext, None)  # a literal placeholder does not use it
    literal = {
        name: definition.convert(no_context, texts[name])
        for name, definition in _placeholders(cls, step_text, texts).items()
        if definition.is_literal
    }
    for need in need_templates(cls):
        if {name for _, name, _, _ in string.Formatter().parse(need) if name} <= set(literal):
            yield need.format(**literal)


def _as_step(
    function: Callable[..., None],
    cls: type[Fault],
    step_text: StepText,
    keyword: str,
    faults: tuple[str, ...],
    needs: Callable[[dict[str, str]], set[str]],
) -> Callable[..., None]:
    """Give a generated step function the signature and attributes that pytest-bdd and scenario checks expect.

    ``faults`` names the faults that the step injects, and is empty for a heal step. ``needs`` returns the step's
    requirements on the topology, given the matched text of each placeholder.
    """
    placeholder_parameters = [
        inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY) for name, _ in step_text.placeholders(keyword)
    ]
    context = inspect.Parameter("context", inspect.Parameter.POSITIONAL_OR_KEYWORD)
    vars(function)["__signature__"] = inspect.Signature([context, *placeholder_parameters])
    function.__module__, function.__name__ = __name__, cls.name if faults else f"heal {cls.name}"
    vars(function).update(faults=faults, needs_of=needs, display=display_text(cls, step_text, keyword))

    def plan(context: ScenarioContext, texts: dict[str, str]) -> list[Fault]:
        """Resolve the step's arguments, and return the faults that it injects."""
        arguments = parameters(cls, step_text, context, texts)
        return [make_fault(cls.name, **each) for each in _for_each_network(cls, arguments)] if faults else []

    def check_arguments(context: ScenarioContext, texts: dict[str, str]) -> None:
        """Raise if an argument cannot be resolved, or a fault is incompatible with the topology."""
        for fault in plan(context, texts):
            if reason := incompatibility(fault, context.cluster.topology):
                raise FaultError(reason)

    vars(function).update(plan=plan, check_arguments=check_arguments)
    return function


def _inject_step(cls: type[Fault], step_text: StepText, keyword: str) -> Callable[..., None]:
    def step(context: ScenarioContext, **texts: str) -> None:
        for fault_parameters in _for_each_network(cls, parameters(cls, step_text, context, texts)):
            context.faults.inject(cls.name, **fault_parameters)

    return _as_step(step, cls, step_text, keyword, (cls.name,), lambda texts: set(literal_needs(cls, step_text, texts)))


def _heal_step(candidates: list[tuple[type[Fault], StepText]]) -> Callable[..., None]:
    """Return the step function for a heal step that one or more fault classes share."""

    def step(context: ScenarioContext, **texts: str) -> None:
        context.faults.heal_any(
            [(cls.name, parameters(cls, step_text, context, texts)) for cls, step_text in candidates]
        )

    function = _as_step(
        step,
        *candidates[0],
        "when",
        (),
        lambda texts: set.intersection(*(set(literal_needs(cls, step_text, texts)) for cls, step_text in candidates)),
    )
    # A step that can also undo what no fault did, such as a power-off by fencing, needs no earlier injection.
    vars(function)["heals"] = (
        () if any(hasattr(cls, "heal_untracked") for cls, _ in candidates) else tuple(cls.name for cls, _ in candidates)
    )
    return function


def step_texts_of(cls: type[Fault], attribute: str) -> tuple[StepText, ...]:
    """Return the ``inject_steps`` or ``heal_steps`` of a fault class.

    They are inherited from abstract base classes, but not from another registered fault.
    """
    for base in cls.__mro__:
        if base is not cls and FAULTS.get(vars(base).get("name", "")) is base:
            return ()
        if attribute in vars(base):
            return vars(base)[attribute]
    return ()


def fault_steps() -> Iterator[tuple[str, str, Callable[..., None]]]:
    """Yield (keyword, pattern, function) for every step of every fault."""
    heal_candidates: dict[str, list[tuple[type[Fault], StepText]]] = {}
    for cls in FAULTS.values():
        for step_text in step_texts_of(cls, "inject_steps"):
            for keyword in step_text.texts:
                yield keyword, regex(cls, step_text, keyword), _inject_step(cls, step_text, keyword)
        for step_text in step_texts_of(cls, "heal_steps"):
            heal_candidates.setdefault(regex(cls, step_text, "when"), []).append((cls, step_text))
    for pattern, candidates in heal_candidates.items():
        yield "when", pattern, _heal_step(candidates)


for _kind, _pattern, _function in fault_steps():  # pytest-bdd finds steps in the module's namespace
    _DECORATORS[_kind](parsers.re(_pattern))(_function)
