"""General steps for checks that no other step offers: run a command on a node, search the logs, read a fail count.

A command in a Given or When step may change the cluster, so it is recorded as a manual action. A command in a Then step
must only look: the judge holds the cluster responsible for whatever it causes.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from fenceline.api.commands import outcome_text, query, run_as_administrator
from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, optional_seconds, phrase, then, then_now_or_within, when
from fenceline.core.errors import ClusterError
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs
from fenceline.stacks.base import require_ability

COMMAND, PATTERN = r'"(?P<command>.+)"', r'"(?P<pattern>.+)"'


@given(phrase(f"the command {COMMAND} is run on <node>"))
@when(phrase(f"the command {COMMAND} is run on <node>"))
def run_command(context: ScenarioContext, command: str, node: str) -> None:
    run_as_administrator(context, command, node)  # not ``Scenario.run``, which is always a When step


@then_now_or_within(f"the command {COMMAND} succeeds on <node>")
@then_now_or_within(rf"the command {COMMAND} exits with status (?P<status>\d+) on <node>")
def exits_with(
    context: ScenarioContext, command: str, node: str, status: str = "0", seconds: str | None = None
) -> None:
    name = context.node(node)

    def problem() -> str:
        result = query(context, name, command)
        return "" if result.status == int(status) else outcome_text(result)

    _expect_of_command(context, seconds, f"`{command}` exiting with status {status} on {name}", problem)


@then_now_or_within(f"the output of {COMMAND} on <node> (?P<verb>contains|does not contain) {PATTERN}")
def output_contains(
    context: ScenarioContext, command: str, node: str, verb: str, pattern: str, seconds: str | None = None
) -> None:
    """The command must also succeed. Otherwise a misspelt command would satisfy "does not contain"."""
    name, is_wanted = context.node(node), verb == "contains"

    def problem() -> str:
        result = query(context, name, command)
        is_there = re.search(pattern, result.out + result.err, re.MULTILINE) is not None
        return "" if result.status == 0 and is_there == is_wanted else outcome_text(result)

    what = f'`{command}` succeeding on {name} {"with" if is_wanted else "without"} "{pattern}" in its output'
    _expect_of_command(context, seconds, what, problem)


def _expect_of_command(context: ScenarioContext, seconds: str | None, what: str, problem: Callable[[], str]) -> None:
    """Accept a passing state before a deadline: a command may wait for "UNCLEAN", say."""
    Scenario(context).expect_state(problem, what, within_s=optional_seconds(seconds), lasting=False)


@then_now_or_within(f"the log of <node> contains {PATTERN}")
@then_now_or_within(f"a log contains {PATTERN}")
def log_contains(context: ScenarioContext, pattern: str, node: str | None = None, seconds: str | None = None) -> None:
    Scenario(context).expect_log_line(pattern, node, within_s=optional_seconds(seconds))


@then(phrase(f"the log of <node> does not contain {PATTERN}"))
@then(phrase(f"no log contains {PATTERN}"))
def log_does_not_contain(context: ScenarioContext, pattern: str, node: str | None = None) -> None:
    Scenario(context).expect_log_line(pattern, node, present=False)


@then_now_or_within(
    r'the fail count of "(?P<primitive>[^"]+)" on <node> is (?P<relation>exactly|at least|at most) (?P<count>\d+)'
)
@needs("fail counts")
def fail_count(
    context: ScenarioContext, primitive: str, node: str, relation: str, count: str, seconds: str | None = None
) -> None:
    """Compare the fail count of a resource, or the sum over the resources of a service."""
    name, stack = context.node(node), require_ability(context.cluster.stack, "fail counts")
    state = context.state()
    resources = {resource.name for resource in state.resources_of(primitive)}
    if not resources:
        known = ", ".join(dict.fromkeys(resource.name for resource in state.resources))
        raise ClusterError(f"the cluster has no resource or service {primitive!r}; it has {known}")

    def problem() -> str:
        actual = sum(stack.fail_count(resource, name) for resource in resources)
        is_met = {"exactly": actual == int(count), "at least": actual >= int(count), "at most": actual <= int(count)}
        return "" if is_met[relation] else f"it is {actual}"

    what = f"a fail count of {relation} {count} for {primitive} on {name}"
    Scenario(context).expect_state(problem, what, within_s=optional_seconds(seconds))
