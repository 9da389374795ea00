"""Step texts that a fault class declares. ``fenceline.steps.faults`` turns them into Gherkin steps.

::

    inject_steps = (StepText("the power of <node> is cut"),)
    heal_steps = (StepText("<node> is switched on"),)

The placeholder ``<name>`` supplies the parameter ``name``. The parameter's type (``fenceline.faults.parameters``)
decides how it is written: nodes and networks by role or name, other names in quotes, numbers as numbers, and durations
as "N seconds".

``<name:KIND>`` overrides that. KIND is ``s`` ("N seconds"), ``ms`` ("N ms"), ``count`` (an integer), ``number``,
``node``, ``network``, ``quoted``, ``bare`` (a name without quotes), or a choice such as ``start|stop``. In the choice
``log=logs|service``, the step text has "log" and the fault receives "logs".

A placeholder that names no parameter is only an input for computed values (see ``Value``).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any, Protocol

_PLACEHOLDER = re.compile(r"<(?P<name>\w+)(?::(?P<kind>[^<>]+))?>")


class StepContext(Protocol):
    """The part of ``ScenarioContext`` that computed parameter values may use."""

    @property
    def cluster(self) -> Any:
        """The running ``fenceline.cluster.cluster.Cluster``."""

    def node(self, words: str) -> str:
        """Return the name of the node that a role or name refers to now."""


#: The value of a parameter that has no placeholder: a constant, or a function of the scenario context and the values of
#: the placeholders.
Value = Any | Callable[[StepContext, Mapping[str, Any]], Any]


class StepText:
    """The text of one step that injects or heals a fault.

    Args:
        when: The text of the When step.
        given: The text of the Given step, for a fault that is present from the start. It must have the same
            placeholders as ``when``.
        values: Parameters that have no placeholder.
    """

    def __init__(self, when: str = "", /, *, given: str = "", **values: Value) -> None:
        self.texts = {keyword: text for keyword, text in (("when", when), ("given", given)) if text}
        self.values = values

    def placeholders(self, keyword: str) -> list[tuple[str, str]]:
        """Return (name, kind or "") for each placeholder in the text for ``keyword``, "when" or "given"."""
        return [(match["name"], match["kind"] or "") for match in _PLACEHOLDER.finditer(self.texts[keyword])]

    def render(
        self, keyword: str, substitute: Callable[[str, str], str], escape: Callable[[str], str] = lambda text: text
    ) -> str:
        """Return the text for ``keyword`` with its placeholders replaced.

        Args:
            keyword: "when" or "given".
            substitute: Returns the replacement for a placeholder, given its name and kind.
            escape: Applied to the literal text between placeholders.
        """
        text, pieces, position = self.texts[keyword], [], 0
        for match in _PLACEHOLDER.finditer(text):
            pieces += [escape(text[position : match.start()]), substitute(match["name"], match["kind"] or "")]
            position = match.end()
        return "".join([*pieces, escape(text[position:])])


def all_members(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    """Return all cluster nodes."""
    return tuple(context.cluster.topology.cluster_nodes)


def serving_node(context: StepContext, arguments: Mapping[str, Any]) -> str:
    """Return the node that currently serves the step's ``service``."""
    return context.cluster.services.serving(arguments["service"])


def single_node(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the step's ``node`` as a one-element tuple."""
    return (arguments["node"],)
