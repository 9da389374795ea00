"""How the words of a step become values."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any

import pytest_bdd
from pytest_bdd import parsers

from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS
from fenceline.judge.registry import INVARIANTS
from fenceline.model.topology import Topology
from fenceline.scenario.anchors import anchor_predicate
from fenceline.scenario.feature_checks import readable_pattern

#: A role or a node's name: "the active node", "the DC", "the node that serves \"web\" now", "node rs-01".
NODE = (r"(?P<node>the DC|the [a-z][A-Za-z0-9 ]*?|the node that serves \"[^\"]+\" now"
        r"|(?:the member with the connection to )?(?:the )?node \"?[A-Za-z0-9-]+\"?)")
NUMBER = r"\d+(?:\.\d+)?"
SECONDS = rf"(?P<seconds>{NUMBER}) seconds?"
SERVICE = r'"(?P<service>[^"]+)"'
#: All networks of a role, or one by its name: "heartbeat network", "network \"ring-a\"".
NETWORK = r'(?P<network>(?:heartbeat|service|storage|management) network|network "[^"]+")'
_WORDS = {
    "node": NODE, "other": NODE.replace("?P<node>", "?P<other>"), "seconds": SECONDS, "service": SERVICE,
    "daemon": r'"(?P<daemon>[^"]+)"', "network": NETWORK}


def word_pattern(word: str) -> str:
    """What ``word``, one of those of ``phrase``, may be; its group is called NAME."""
    return _WORDS[word].replace(f"?P<{word}>", "?P<NAME>")


def phrase(text: str) -> parsers.re:
    """A step's pattern, in which <node>, <other>, <seconds>, <service>, <daemon> and <network> stand for those
    words."""
    for word, pattern in _WORDS.items():
        text = text.replace(f"<{word}>", pattern)
    return parsers.re(text + "$")


def sentence(pattern: str) -> str:
    """The ``pattern`` of a step as a person would read it."""
    for words, name in ((NODE, "NODE"), (NODE.replace("?P<node>", "?P<other>"), "OTHER-NODE"),
                        (SECONDS, "N seconds"), (SERVICE, '"SERVICE"'), (NETWORK, "NETWORK")):
        pattern = pattern.replace(words, name)
    return readable_pattern(pattern)


@functools.cache
def _handed_the_scene(function: Callable[..., Any]) -> Callable[..., Any]:
    """``function`` as pytest-bdd is to see it. It hands fixtures in by the parameters' names, and those of all plugins
    and of the user's project are one namespace: ours begin with fenceline_, but a sentence reads better with less."""
    signature = inspect.signature(function)
    context, *words = signature.parameters.values()

    @functools.wraps(function)
    def step(fenceline_scene: Any, *args: Any, **kwargs: Any) -> Any:
        return function(fenceline_scene, *args, **kwargs)

    step.__signature__ = signature.replace(parameters=[context.replace(name="fenceline_scene"), *words])
    return step


def understand(context: Any, words: Mapping[str, str]) -> None:
    """Looks for whatever the ``words`` of a sentence name, by the names that ``phrase`` gives them.

    Raises:
        FencelineError: there is no such thing; says which there are.
    """
    topology = context.cluster.topology
    for name, text in words.items():
        if name in ("node", "other"):
            context.node(text)
        elif name == "network":
            networks(topology, text)
        elif name == "service" and text not in topology.services:
            raise FaultError(f"{topology.name} has no service {text!r}; there are {', '.join(topology.services)}")
        elif name == "promise" and text not in INVARIANTS:
            raise FaultError(INVARIANTS.unknown_message(text))
        elif name == "fault" and text not in FAULTS:
            raise FaultError(FAULTS.unknown_message(text))
        elif name in ("moment", "later_moment"):
            anchor_predicate(text, context.node)


def _understanding(pattern: str | parsers.StepParser) -> Callable[[Any, Mapping[str, str]], None]:
    """``understand`` for the words of ``pattern``. Who calls a word so and has a pattern of his own for it may mean
    something else."""
    text = pattern.regex.pattern if isinstance(pattern, parsers.re) else ""
    others = {word for word, ours in _WORDS.items() if ours not in text}
    return lambda context, words: understand(context, {name: said for name, said in words.items() if name not in others})


def _step(kind: str, pattern: str | parsers.StepParser) -> Callable[[Callable], Callable]:
    def mark(function: Callable[..., Any]) -> Callable[..., Any]:
        if isinstance(pattern, parsers.re):
            pattern.reads = sentence(pattern.regex.pattern)  # for who lists sentences: a parser knows only its pattern
        if not hasattr(function, "understand"):
            function.understand = _understanding(pattern)
        pytest_bdd.step(pattern, kind, stacklevel=2)(_handed_the_scene(function))
        return function
    return mark


def given(pattern: str | parsers.StepParser) -> Callable[[Callable], Callable]:
    """pytest-bdd's ``given`` for a function whose first parameter is the scene (``fenceline.scenario.context``)."""
    return _step("given", pattern)


def when(pattern: str | parsers.StepParser) -> Callable[[Callable], Callable]:
    """As ``given``."""
    return _step("when", pattern)


def then(pattern: str | parsers.StepParser) -> Callable[[Callable], Callable]:
    """As ``given``."""
    return _step("then", pattern)


def networks(topology: Topology, words: str) -> tuple[str, ...]:
    """The networks that ``words`` mean: those of a role ("heartbeat network"), or one by its name.

    Raises:
        FaultError: there is none.
    """
    name = re.fullmatch(r'network "([^"]+)"', words)
    found = tuple(one for one in topology.networks if one == name[1]) if name else (
        topology.networks_with(words.removesuffix(" network")))
    if not found:
        there = ", ".join(f"{one} ({settings.role})" for one, settings in topology.networks.items())
        raise FaultError(f"{topology.name} has no {words}; its networks are {there}")
    return found
