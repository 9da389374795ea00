"""Each format's boolean parser, and rules that must recognize all of a format's spellings."""

import pytest

from fenceline.model import booleans
from tests.config.clusters import COROSYNC, CRM, diagnose

SYNTAXES = {name: value for name, value in vars(booleans).items() if isinstance(value, booleans.BooleanSyntax)}


@pytest.mark.parametrize("name", SYNTAXES)
def test_no_spelling_is_both_true_and_false(name):
    syntax = SYNTAXES[name]
    assert [syntax.parse(f" {text.upper()} ") for text in syntax.true] == [True] * len(syntax.true)
    assert [syntax.parse(f" {text.upper()} ") for text in syntax.false] == [False] * len(syntax.false)
    assert syntax.parse("maybe") is None and not syntax.is_true("maybe") and not syntax.is_false("maybe")


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("PACEMAKER", "y", True),
        ("KEEPALIVED", "1", None),
        ("QDEVICE", "true", None),
        ("DRBD", "", True),
        ("PACEMAKER", "", None),
        ("POSTGRESQL", "f", False),
        ("POSTGRESQL", "o", None),
        ("MYSQL", "yes", None),
    ],
)
def test_formats_accept_different_spellings(name, text, expected):
    assert SYNTAXES[name].parse(text) is expected


def reported_rules(name, text):
    """Return the ids of the rules that report a clean Pacemaker cluster with one more file."""
    diagnostics = diagnose({"crm.txt": CRM, "corosync.conf": COROSYNC, name: text})
    return {rule for diagnostic in diagnostics for rule in diagnostic.rule.split(", ")}


@pytest.mark.parametrize(("value", "is_reported"), [("off", True), ("false", True), ("f", True), ("on", False)])
def test_postgresql_synchronous_commit_is_off_in_every_spelling(value, is_reported):
    postgresql_conf = f"synchronous_commit = {value}\n"
    assert ("database-not-durable" in reported_rules("postgresql.conf", postgresql_conf)) is is_reported
