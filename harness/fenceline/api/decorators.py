"""The decorators with which a project or a plug-in defines steps."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any, Literal, TypeVar

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, step_decorator
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.windows import Check

F = TypeVar("F", bound=Callable[..., None])


def _decorator(
    keyword: Literal["given", "when", "then"], text: str, needs: tuple[str, ...], harm: Harm | None = None
) -> Callable[[F], F]:
    def register(function: F) -> F:
        is_deferred = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
        if any(check(function) for check in is_deferred):
            raise TypeError(f"the step {text!r} would never run: write it without `async` and `yield`")

        @functools.wraps(function)
        def step(context: ScenarioContext, **arguments: Any) -> None:
            __tracebackhide__ = True
            function(Scenario(context), **arguments)
            if keyword == "then":
                context.windows.note_check(Check())

        vars(step).update(needs=needs, harm=harm)
        step_decorator(keyword, phrase(text), stacklevel=3)(step)
        return function

    return register


def given(text: str, *, needs: tuple[str, ...] = ()) -> Callable[[F], F]:
    """Define a Given step. See `then`."""
    return _decorator("given", text, needs)


def when(text: str, *, needs: tuple[str, ...] = ()) -> Callable[[F], F]:
    """Define a When step. See `then`."""
    return _decorator("when", text, needs)


def then(text: str, *, needs: tuple[str, ...] = (), harm: Harm | None = None) -> Callable[[F], F]:
    """Define a Then step. Its function receives the `Scenario`, and a string for each named group of `text`.

    Args:
        text: A regular expression. It may have the placeholders `<node>`, `<other>` (a second node), `<service>`,
            `<network>`, `<daemon>` and `<seconds>`, which are groups of those names.
        needs: What the topology must have, such as "quorum" or "fencing". That is checked before anything is built.
        harm: What a failure of the step means, so that the report can explain it.
    """
    return _decorator("then", text, needs, harm)
