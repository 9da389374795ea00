"""YAML input loses nothing."""

import pytest

from fenceline.model.documents import parse_foreign_yaml, parse_yaml, read_mapping


def test_a_repeated_key_is_refused_with_both_lines(tmp_path):
    (path := tmp_path / "a.yaml").write_text("services:\n- budget: 30s\n  port: 80\n  budget: 300s\n")
    with pytest.raises(ValueError, match="a.yaml:4:3: .*'budget' is in line 2 too"):
        read_mapping(path, ValueError, "")


def test_a_merged_key_may_be_overridden():
    assert parse_yaml("- &a {x: 1, y: 1}\n- {<<: *a, x: 2}") == [{"x": 1, "y": 1}, {"x": 2, "y": 1}]


def test_another_program_may_take_the_last_value():
    assert parse_foreign_yaml("ttl: 1\nttl: 030") == {"ttl": 24}
