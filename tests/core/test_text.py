"""The one decoding of users' files."""

import pytest

from fenceline.core.text import NotTextError, as_seen, decode, text_for_search, with_plain_quotes

TEXT = "name: Müller\nnode: a\n"


@pytest.mark.parametrize("raw", [TEXT.encode(name) for name in ("utf-8", "utf-8-sig", "utf-16")])
def test_what_editors_and_powershell_write_is_read(raw):
    assert decode(raw, "f") == TEXT


def test_a_carriage_return_alone_ends_a_line():
    assert decode(b"# a\rtotem {\r\n}\r", "f") == "# a\ntotem {\r\n}\n"


@pytest.mark.parametrize(
    "line", ["# Müller", "a: 1  # Müller", 'a: "b" # Müller\'s', "! Müller", "<!-- \n Müller -->", "it's # Müller's"]
)
def test_a_comment_may_be_in_another_encoding(line):
    assert decode(f"{line}\nnode: a\n".encode("cp1252"), "f") == line.replace("ü", "\ufffd") + "\nnode: a\n"


@pytest.mark.parametrize("line", ["name: Müller", 'password: "a #ü"', "password: 'a !ü'", "a#ü", "<!-- a --> ü"])
def test_a_value_in_another_encoding_is_refused_with_its_line(line):
    with pytest.raises(NotTextError, match=r"^f:3: a character is not valid UTF-8: save the file as UTF-8"):
        decode(f"<!-- ü\n -->\n{line}\n".encode("cp1252"), "f")


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-32"])
def test_wide_characters_that_cannot_be_decoded_are_refused_but_can_be_searched(tmp_path, encoding):
    (path := tmp_path / "f").write_bytes(TEXT.encode(encoding))
    with pytest.raises(NotTextError, match=r"^f:1: a NUL byte"):
        decode(path.read_bytes(), "f")
    assert "\nnode: a\n" in text_for_search(path)


def test_look_alikes_become_what_their_author_sees():
    assert as_seen("\u00a0a\u200b\u2011b\u202fé\ufeff") == " a-b é"
    assert as_seen("e\u0301") == "\u00e9"
    assert with_plain_quotes("„a“ “b” ‘c’ it’s") == '"a" "b" \'c\' it’s'
