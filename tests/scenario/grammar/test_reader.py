"""A step's text has one meaning, or is refused with the step to write instead."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from pytest_bdd.steps import StepFunctionContext

from fenceline.api.step_patterns import _with_context_fixture, phrase
from fenceline.model.load import load_topology
from fenceline.scenario.feature_checks import display_text
from fenceline.scenario.grammar import vocabulary
from fenceline.scenario.grammar.forms import meaning_of
from fenceline.scenario.grammar.reader import StepReader, UnreadableStep, is_about
from fenceline.scenario.grammar.tokens import NUMBER, TIME, Names, entries, pattern_tokens
from tests.scenario.grammar.readings import outcome, read, reader
from tools.reference.step_examples import example


def _wordings():
    topology = ""
    for line in (Path(__file__).parent / "wordings.txt").read_text().splitlines():
        if line.startswith("["):
            topology = line.strip("[]")
        elif not line.startswith("#"):
            yield topology, *line.split("  ")


WORDINGS = list(_wordings())
#: Accepted steps without free text, in which a word or a number is a part of an argument.
ACCEPTED = st.sampled_from(
    [
        (topology, step)
        for topology, step, expected in WORDINGS
        if expected.startswith("=") and not re.search(r'I run|:|=|after "', step)
    ]
)
PROPERTY = settings(max_examples=150, deadline=None, derandomize=True, database=None)


@pytest.mark.parametrize(("topology", "step", "expected"), WORDINGS, ids=[step for _, step, _ in WORDINGS])
def test_a_wording_is_read_or_gets_the_step_to_write(topology, step, expected):
    first = outcome(step, topology)[0]
    assert ("? nothing" if "list of all steps" in first else first) == expected


@pytest.mark.parametrize(
    ("step", "note"),
    [
        ("Then no node is fenced twice", "how often"),
        ("Then the total downtime is at most 8 seconds", "each incident"),
        ("Then node2 does not fence", "not who fences"),
        ("Then ledger fails over immediately", "whole failover budget"),
        ("Given node2 did not have the VIP", "not the time before"),
    ],
)
def test_a_refusal_says_how_the_nearest_step_differs(step, note):
    assert note in outcome(step)[-1]


def _inserted(step: str, word: str, position: int) -> str:
    words = step.split()
    words.insert(1 + position % len(words), word)
    return " ".join(words)


def _meaning(reading):
    return reading and (reading.definition.step_func, reading.arguments, reading.lasts_s)


@pytest.mark.integration
@PROPERTY
@given(ACCEPTED, st.sampled_from(["not", "never", "no", "without", "7", "7 seconds", "except"]), st.integers(0, 30))
def test_no_negation_or_number_is_dropped(case, word, position):
    topology, step = case
    assert _meaning(read(_inserted(step, word, position), topology)) != _meaning(read(step, topology))


@pytest.mark.integration
@PROPERTY
@given(ACCEPTED, st.sampled_from(["still", "immediately", "already", "twice", "once", "total"]), st.integers(0, 30))
def test_no_word_about_time_or_frequency_is_dropped(case, word, position):
    topology, step = case
    assume("present" not in step)  # a record that is "still present" was never lost
    assert _meaning(read(_inserted(step, word, position), topology)) != _meaning(read(step, topology))


@pytest.mark.integration
@PROPERTY
@given(ACCEPTED, st.integers(0, 3))
def test_every_number_counts(case, index):
    topology, step = case
    numbers = list(re.finditer(r"(?<![\w-])\d+", step)) or [None]
    if number := numbers[index % len(numbers)]:
        changed = f"{step[: number.start()]}{int(number[0]) + 1}{step[number.end() :]}"
        assert _meaning(read(changed, topology)) != _meaning(read(step, topology))


@pytest.mark.integration
@settings(PROPERTY, max_examples=60)
@given(ACCEPTED, st.sampled_from(["not", "never"]), st.integers(0, 30))
def test_the_opposite_is_never_suggested(case, word, position):
    topology, step = case
    assume(not re.search(r"\b(no|not|never|neither|cannot)\b|at most", step))
    hints = outcome(_inserted(step, word, position), topology)
    assert f"? {step.split()[0]} {read(step, topology)}" not in hints


@pytest.mark.integration
def test_the_grammar_confuses_no_two_steps():
    for definition in reader()._definitions:
        text = example(definition)
        expected = definition.step_func, definition.parser.parse_arguments(text), None
        assert [_meaning(each) for each in reader()._free_readings(definition.type, text)] in ([], [expected]), text


def test_an_idiom_changes_something_and_drops_no_number():
    for old, new in (map(meaning_of, map(pattern_tokens, entry)) for entry in entries(vocabulary.IDIOMS)):
        assert old != new
        assert all(old.count(word) <= new.count(word) for word in (NUMBER, TIME)), old


@pytest.mark.parametrize(
    ("pattern", "text", "expected"),
    [
        ("<node> is drained for <seconds>", "I drain node1 for 2 min", "node node1 is drained for 120 seconds"),
        ("<node> (?:is|gets) drained", "node1 should be drained", "node node1 is drained"),
        ("the cache of <service> is warm", "the cache should be warm", 'the cache of "ledger" is warm'),
        ("<node> is drained", "node1 should not be drained", None),
        ("<node> is pinged", "node1 pings", None),
        ("<node> pings <other>", "node2 should ping node1", "node node2 pings node node1"),
        ("<node> pings <other>", "node1 is pinged by node2", None),
        ("<service> calls <node>", "node1 calls ledger", None),
        ("the proxy is replaced by <node>", "node1 is replaced by the proxy", None),
    ],
)
def test_a_users_step_shares_the_grammar(pattern, text, expected):
    definition = StepFunctionContext("when", _with_context_fixture(lambda context: None), phrase(pattern))
    own = StepReader([definition], lambda: Names.of(load_topology("ledger-drbd")))
    assert [str(reading) for reading in own._readings("when", text)] == ([expected] if expected else [])


def test_two_meanings_are_refused():
    definitions = [
        StepFunctionContext("when", _with_context_fixture(lambda context: None), phrase(pattern))
        for pattern in ("<node> is drained", "<node> was drained")
    ]
    with pytest.raises(UnreadableStep, match=r"(?s)ambiguous.*write: When the standby is drained"):
        StepReader(definitions).read("when", "I drain the standby")


@pytest.mark.parametrize("step", ["When I kill the service", "Then the services fail over", "Then no data is lost"])
def test_one_of_several_services_must_be_named(step):
    first = outcome(step, "services-3")[0]
    assert first.startswith("?") and "service" in first.lower()


@pytest.mark.parametrize(
    ("query", "wanted"),
    [
        ("failover", "fails over"),
        ("packet loss", "are dropped"),
        ("Power-off", "the power of NODE is cut"),
        ("split brain", "never mounted on two nodes"),
        ("STONITH", "is fenced"),
    ],
)
def test_steps_are_found_by_the_terms_of_the_field(query, wanted):
    found = [text for text in map(display_text, reader()._definitions) if is_about(text, query)]
    assert any(wanted in text for text in found)
    assert not any("seconds pass" in text for text in found)


@pytest.mark.parametrize(
    "step", ["Then the standby is fenced within {}", "When the standby is paused for {}", "When {} pass"]
)
@pytest.mark.parametrize("durations", ["10 seconds and 20 seconds", "10s 20s", "30 seconds and 1 minute"])
def test_only_a_smaller_unit_continues_a_duration(step, durations):
    topology = WORDINGS[0][0]
    assert outcome(step.format(durations), topology)[0].startswith("?")
    assert outcome(step.format("1 minute and 30 seconds"), topology) == outcome(step.format("90 seconds"), topology)
    assert not outcome(step.format("90 seconds"), topology)[0].startswith("?")
