"""Versioned documents are converted on reading."""

import pytest

from fenceline.model.stored_data import FormatError, StoredFormat


def rename(document, unit):
    document["length"] = f"{document.pop('seconds')}{unit}"
    return document


def add_mode(document, unit):
    return document | {"mode": "any"}


NOTES = StoredFormat("note", (rename, add_mode), lambda document: 1 if "seconds" in document else 2)


@pytest.mark.parametrize(
    "document",
    [{"seconds": 3}, {"format": 1, "seconds": 3}, {"length": "3s"}, {"format": 3, "length": "3s", "mode": "any"}],
)
def test_each_version_takes_only_the_later_migrations(document):
    original = dict(document)
    assert NOTES.upgraded(document, "a.yaml", "s") == {"length": "3s", "mode": "any"}
    assert document == original


def test_what_is_written_today_is_not_converted():
    assert NOTES.upgraded(NOTES.stamped({"seconds": 3}), "a.yaml", "s") == {"seconds": 3}


def test_a_newer_format_is_refused():
    with pytest.raises(FormatError, match=r"a\.yaml: this note has format 4, .* up to 3: upgrade Fenceline"):
        NOTES.upgraded({"format": 4}, "a.yaml")


@pytest.mark.parametrize("version", [0, -1, True, "2", 2.0, None, [1]])
def test_a_format_must_be_a_version(version):
    with pytest.raises(FormatError, match=r"a\.yaml: format: must be a whole number from 1 to 3"):
        NOTES.upgraded({"format": version}, "a.yaml")


def test_a_damaged_document_is_named():
    with pytest.raises(FormatError, match=r"a\.yaml: not a note of format 1"):
        NOTES.upgraded({"format": 1}, "a.yaml", "s")
