"""The reference page of the steps is up to date, and its examples are valid."""

from __future__ import annotations

from pathlib import Path

from fenceline.scenario.feature_checks import display_text
from tools.reference.step_examples import example
from tools.reference.steps import load_steps, page, topic


def test_every_example_matches_its_step_and_no_other():
    definitions = load_steps()
    assert len(definitions) > 200
    for definition in definitions:
        text = example(definition)
        matching = {
            other.step_func.__name__
            for other in definitions
            if other.type == definition.type and other.parser.is_matching(text)
        }
        assert definition.parser.is_matching(text), text
        assert matching == {definition.step_func.__name__}, text


def test_every_step_is_on_the_page_with_its_example():
    markdown = page()
    for definition in load_steps():
        assert f"`{display_text(definition)}`" in markdown and f" {example(definition)}`" in markdown


def test_every_step_has_a_topic():
    assert [display_text(definition) for definition in load_steps() if topic(definition) == "Other steps"] == []


def test_the_page_is_up_to_date():
    saved = Path(__file__).parents[3] / "docs" / "reference" / "steps.md"
    assert saved.read_text() == page(), "python -m tools.reference.steps > docs/reference/steps.md"
