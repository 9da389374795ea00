import pytest

from fenceline.core.block_text import parse, replaced, set_statement


def edited(text, block, key, statement):
    return replaced(text, set_statement(text, parse(text).blocks(block)[0], key, statement))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("totem {\n\ttoken: 10000 # ours\n}\n", "totem {\n\ttoken: 3000 # ours\n}\n"),
        ("totem\n{\n  token:1\n  token: 2\n}", "totem\n{\n  token: 3000\n  token: 3000\n}"),
        ("totem {\n\tversion: 2\n\t# token: 1\n}\n", "totem {\n\tversion: 2\n\t# token: 1\n\ttoken: 3000\n}\n"),
        ("totem {\n  a {\n    token: 1\n  }\n}\n", "totem {\n  a {\n    token: 1\n  }\n  token: 3000\n}\n"),
        ("totem {\n  token_coefficient: 1\n}\n", "totem {\n  token_coefficient: 1\n  token: 3000\n}\n"),
        ('totem { name "}"; }', 'totem { name "}"; \n    token: 3000\n}'),
    ],
)
def test_only_the_named_statement_changes(before, after):
    assert edited(before, "totem", "token", "token: 3000") == after


def test_a_statement_ends_with_its_semicolon():
    assert (
        edited("net { protocol A; timeout 60; }", "net", "protocol", "protocol C;") == "net { protocol C; timeout 60; }"
    )


def test_an_empty_statement_removes_the_setting():
    assert [each.key for each in parse(edited("a {\n b 1\n c 2\n}", "a", "b", "")).blocks("a")[0].settings()] == ["c"]


@pytest.mark.parametrize("text", ["}", "{", "a {", '"', ";;", "a { } } {"])
def test_broken_text_has_no_settings_and_does_not_crash(text):
    assert not [each for each in parse(text).settings() if each.value]
