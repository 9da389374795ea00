"""Static checks of feature files: every step must match exactly one definition before anything runs."""

from __future__ import annotations

import re
import subprocess
import sys
import textwrap

import pytest
from pytest_bdd.feature import get_feature

from fenceline.scenario.feature_checks import (
    description_problems,
    feature_problems,
    step_problems,
    tag_problems,
    title_problems,
)
from tests.plugin_helpers import session

UP = 'Given the topology "web-iscsi" is up and "web" is answering'


@pytest.fixture
def check(tmp_path):
    """Return a function that lists the problems of a feature's text with their lines, without the suggestions."""

    def check_text(text):
        path = tmp_path / "x.feature"
        path.write_text(textwrap.dedent(text).lstrip())
        feature = get_feature(str(tmp_path), path.name)
        problems = [
            *title_problems(path),
            *tag_problems(path, feature),
            *description_problems(path, feature),
            *step_problems(path, feature),
        ]
        assert all(problem.startswith(f"{path}:") for problem in problems)
        return [problem.removeprefix(f"{path}:").partition("\n")[0] for problem in problems]

    return check_text


def test_a_valid_feature(check):
    assert (
        check(f"""
        Feature: F
          Scenario: S
            {UP}
            When the power of the active node is cut
            Then "web" relocates to the standby within 30 seconds
            And nobody is fenced
    """)
        == []
    )


@pytest.mark.parametrize(
    "line",
    [
        "when I power off rs-01",
        "Wehn I power off rs-01",
        "When: I power off the standby",
        "I power off the active node",
        "When\tthe power of the standby is cut",
        "when the power of <n> is cut",
        "when rs-01 fails.",
        "- When I power off rs-01",
        "given the fencing device of rs-01 does not answer",
    ],
)
def test_a_step_that_gherkin_takes_for_a_description_is_refused(check, line):
    text = f"Feature: F\nBackground:\n{UP}\nScenario: S\nSome prose.\n{line}\nThen nobody is fenced\n"
    assert check(text) == [f"6: this step would not run, because it is part of a description: {line}"]


def test_a_scenario_with_a_misspelt_header_does_not_vanish(check):
    scenario = f"{UP}\nThen nobody is fenced\n"
    [problem] = check(f"Feature: F\nSenario: one\n{scenario}Scenario: two\n{scenario}")
    assert problem.startswith("3: this step would not run")


def test_a_wrong_given_step_does_not_make_correct_steps_look_wrong(check):
    text = 'Feature: F\nScenario: S\nGiven the cluster "web-iscsi" is fine\nWhen I power off rs-01\n'
    assert [problem[:16] for problem in check(text)] == ["3: unknown step:"]


def test_an_unknown_node_is_named(tmp_path):
    (path := tmp_path / "x.feature").write_text(f"Feature: F\nScenario: S\n{UP}\nWhen I power off rs-03\n")
    [problem] = step_problems(path, get_feature(str(tmp_path), path.name))
    assert problem.endswith("there is no node rs-03; the nodes are rs-01, rs-02, san-01")


def test_an_examples_table_loses_nothing(check):
    outline = (
        f"Scenario Outline: S\n{UP}\nWhen <n> seconds pass\nExamples:\nthen nobody is fenced\n| n | n |\n| 1 | 2 |\n"
    )
    assert [problem[:14] for problem in check(f"Feature: F\n{outline}")] == ["6: this step w", "5: two columns"]


def test_prose_may_describe_a_scenario(check):
    prose = "The active node crashes.\nOne node must win\nwhen two disagree (see version 2.1).\n"
    assert not check(f"Feature: F\n{prose}Scenario: S\n{prose}{UP}\nThen nobody is fenced\n")


def test_a_doc_string_or_table_that_no_step_reads_is_refused(check):
    changes = '"""\nfencing: {method: none}\n"""'
    first, second = check(f"Feature: F\nScenario: S\n{UP}\n{changes}\nThen nobody is fenced\n| rs-01 |\n")
    assert first.startswith('3: this step would ignore its doc string, so end the step with ", with"')
    assert second.startswith("7: this step would ignore its data table")


def test_an_invalid_repeat_count(check):
    scenarios = "".join(
        f"""
          @{tag}
          Scenario: {tag}
            {UP}"""
        for tag in ("repeat(0)", "repeat", "repeat(many)", "repeat(5)", "slow")
    )
    assert check(f"""
        Feature: F{scenarios}
    """) == [
        "3: @repeat(0) has no valid count; write @repeat(5): repeat(0)",
        "6: @repeat has no valid count; write @repeat(5): repeat",
        "9: @repeat(many) has no valid count; write @repeat(5): repeat(many)",
    ]


def test_a_deferred_step_must_be_known_too(check):
    assert check(f"""
        Feature: F
          Scenario: S
            {UP}
            When 200 ms after fencing starts: the power of the standby is cut
            And 200 ms after fencing starts: the moon is cut
    """) == ["5: unknown step: When the moon is cut"]


def test_an_unknown_step(check):
    assert check(f"""
        Feature: F
          Scenario: S
            {UP}
            When the power of the active node is cit
            Then "web" is fine
    """) == ["4: unknown step: When the power of the active node is cit", '5: unknown step: Then "web" is fine']


def test_without_a_similar_step_the_reference_is_named(tmp_path):
    path = tmp_path / "x.feature"
    path.write_text(f"Feature: F\n  Scenario: S\n    {UP}\n    When xyzzy\n")
    (problem,) = step_problems(path, get_feature(str(tmp_path), path.name))
    assert "docs/reference/steps.md" in problem


def test_suggestions_follow_the_problem(tmp_path):
    path = tmp_path / "x.feature"
    path.write_text(f"Feature: F\n  Scenario: S\n    {UP}\n    When the power of the active node is cut badly\n")
    (problem,) = step_problems(path, get_feature(str(tmp_path), path.name))
    first, *proposed = problem.splitlines()
    assert first.endswith("unknown step: When the power of the active node is cut badly")
    assert proposed[0] == "    nearest: When the power of the active node is cut" and len(proposed) <= 3


@pytest.mark.parametrize(
    ("steps", "problem"),
    [
        ("When I cut the storage network of rs-01 for 15 s|And the fault is over", None),
        ("When rs-01 hangs for 15 seconds|And the fault is over", None),
        ("When I cut the storage network of rs-01|And the fault is over", "no earlier fault has a duration"),
        ("When the fault is over|And rs-01 hangs for 15 seconds", "no earlier fault has a duration"),
        ('When I power off rs-01|And 5 seconds pass|Then rs-01 is fenced within 9 s after "POWER off"', None),
        ('When I power off rs-01|Then nobody is fenced, counted from "power of rs-01"', "but 0 have it"),
        ('When rs-01 hangs|And rs-02 hangs|Then nobody is fenced, counted from "hangs"', "but 2 have it"),
        ('Then nobody is fenced, counted from "hangs"|When rs-01 hangs', "but 0 have it"),
        ('Then nobody is fenced|And web answers, counted from "fenced"', "but 0 have it"),
        ("When the ring0 network of rs-01 is cut", "its networks are heartbeat (heartbeat), service"),
        ("When I power off node1", "node NAME with one of rs-01, rs-02"),
        ("When 1 second after fencing starts: I power off rs-02 for 1 minute", None),
    ],
)
def test_a_step_is_checked_against_its_scenario(tmp_path, steps, problem):
    path = tmp_path / "x.feature"
    path.write_text("\n".join(["Feature: F", "Scenario: S", UP, *steps.split("|")]))
    problems = feature_problems(path, get_feature(str(tmp_path), path.name), ())
    assert [problem in each for each in problems] == ([True] if problem else [])


def test_a_step_of_another_kind(check):
    assert check("""
        Feature: F
          Scenario: S
            Given the power of the active node is cut
    """) == ["3: unknown step: Given the power of the active node is cut"]


def test_and_continues_the_previous_keyword(check):
    assert check("""
        Feature: F
          Scenario: S
            When the active node hangs
            And nobody is fenced
    """) == ["4: unknown step: When nobody is fenced"]


def test_an_ambiguous_step(check, monkeypatch):
    from pytest_bdd import parsers
    from pytest_bdd.steps import StepFunctionContext, step_function_context_registry

    def also_hangs():
        """Never called."""

    monkeypatch.setitem(
        step_function_context_registry, also_hangs, StepFunctionContext("when", also_hangs, parsers.re("the .* hangs$"))
    )
    assert check("""
        Feature: F
          Scenario: S
            When the active node hangs
    """) == ["3: ambiguous (also_hangs, hang): When the active node hangs"]


def test_a_background_is_checked(check):
    assert check("""
        Feature: F
          Background:
            Given nothing at all
          Scenario: S
            When the active node hangs
    """) == ["3: unknown step: Given nothing at all"]


def test_every_row_of_an_outline_is_checked(check):
    assert check("""
        Feature: F
          Scenario Outline: S
            When the active node hangs
            Then <who> is fenced within <n> seconds

            Examples:
              | who             | n    |
              | the active node | 5    |
              | anybody         | 5    |
              | the active node | soon |
    """) == [
        "4: unknown step: Then anybody is fenced within 5 seconds",
        "4: unknown step: Then the active node is fenced within soon seconds",
    ]


@pytest.mark.parametrize(("first", "second"), [("S one", "S one"), ("S one", "S: one!"), ("S-one", "s  ONE")])
def test_a_duplicate_title(check, first, second):
    problems = check(f"""
        Feature: F
          Scenario: {first}
            When the active node hangs
          Scenario: T
            When the active node hangs
          Scenario: {second}
            When the active node hangs
    """)
    assert problems == [f"6: the scenario in line 2 has the same title: {second}"]


def test_a_scenario_without_steps_is_refused(check):
    assert check("""
        Feature: F
          Scenario: S
            Whenever it rains, one would think that this is a step.
    """) == ["2: no steps, so nothing that could fail: S"]


def test_rules_do_not_hide_scenarios(check):
    assert check("""
        Feature: F
          Rule: A
            Scenario: S
              When the active node hangs
          Rule: B
            Scenario: S
              When the active node hangs
    """) == ["6: the scenario in line 3 has the same title: S"]


GOOD = f"""
    Feature: Good
      @verdict-PASS
      Scenario: One thing
        {UP}
      @verdict-PASS
      Scenario Outline: Row of <n>
        {UP}
        When a step raises <n>
        Examples:
          | n              |
          | AssertionError |
          | FaultError     |
"""


@pytest.mark.integration
def test_collected_from_the_files_alone(tmp_path):
    done = session(tmp_path, GOOD, options=("--collect-only", "-q"))
    assert "f0.feature::test_one_thing" in done.output
    assert "f0.feature::test_row_of_n[AssertionError]" in done.output
    assert "3 tests collected" in done.output and done.code == 0


@pytest.mark.integration
def test_scenarios_are_grouped_by_cluster(tmp_path):
    done = session(
        tmp_path,
        """
        Feature: Two clusters
          Scenario Outline: One
            Given the topology "<on>" is up and "web" is answering
            When 1 second passes
            Examples:
              | on              |
              | web-iscsi       |
              | web-iscsi-sbd   |

          Scenario Outline: Other
            Given the topology "<on>" is up and "web" is answering
            When 2 seconds pass
            Examples:
              | on              |
              | web-iscsi-sbd   |
              | web-iscsi       |
    """,
        options=("--collect-only", "-q"),
    )
    assert re.findall(r"::test_(\S+)", done.output) == [
        "one[web-iscsi]",
        "other[web-iscsi]",
        "one[web-iscsi-sbd]",
        "other[web-iscsi-sbd]",
    ]


@pytest.mark.integration
def test_problems_are_reported_at_collection_and_nothing_runs(tmp_path):
    done = session(
        tmp_path,
        GOOD,
        f"""
        Feature: Bad
          Scenario: S
            {UP}
            When the moon is cut
            Then nobody is fenced for ever
    """,
        f"Feature: Worse\n  Scenario: S\n    {UP}\n    Given rain\n    Whenever it rains\n",
    )
    assert done.reports == [] and done.code == 2, done.output
    assert "f1.feature:5: unknown step: When the moon is cut" in done.output
    assert "f1.feature:6: unknown step: Then nobody is fenced for ever" in done.output
    assert "f2.feature" in done.output and "Whenever it rains" in done.output
    assert "Traceback" not in done.output


@pytest.mark.integration
def test_a_feature_may_be_anywhere(tmp_path):
    """A feature outside the checkout, in a folder without a conftest, gets its steps from the plugin."""
    (tmp_path / "my.feature").write_text(
        f"Feature: F\n  Scenario: S\n    {UP}\n    When the active node hangs\n    Then nobody is fenced\n"
    )
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--collect-only", "-q", "my.feature"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    assert "my.feature::test_s" in done.stdout


@pytest.mark.integration
def test_a_run_shows_the_outlines_values_and_the_steps_as_written(tmp_path):
    done = session(
        tmp_path,
        f"""
        Feature: F
          @verdict-PASS
          Scenario Outline: Standby for <time>
            {UP}
            When I put rs-02 into standby for <time>
            And the fault is over
            Examples:
              | time  |
              | 100ms |
    """,
    )
    assert done.code == 0, done.output
    (log,) = tmp_path.rglob("*standby-for-100ms*/events.jsonl")
    assert "When I put rs-02 into standby for 100ms" in log.read_text() and "fault.healed" in log.read_text()
