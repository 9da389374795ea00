"""The reference page of the Python API."""

from pathlib import Path

from tools.reference.api import page


def test_the_page_is_up_to_date():
    assert (Path(__file__).parents[3] / "docs/reference/api.md").read_text() == page(), "run script/docs"
