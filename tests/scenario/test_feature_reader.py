"""Feature files as editors, wikis and PowerShell save them."""

import pytest

from fenceline.core.errors import FencelineError
from fenceline.scenario.feature_checks import feature_problems
from fenceline.scenario.feature_reader import feature_text, read_feature
from fenceline.scenario.feature_search import brings_up_topology, is_misnamed_feature

CLEAN = '''Feature: A cut
  Scenario: A cut
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      boot_time: 5s
      """
    When the power of node rs-01 is cut
    Then "web" relocates to the standby within 30 seconds
'''
SAVED = {
    "BOM": CLEAN.encode("utf-8-sig"),
    "PowerShell": CLEAN.replace("\n", "\r\n").encode("utf-16"),
    "old Mac": CLEAN.replace("\n", "\r").encode(),
    "no-break spaces": CLEAN.replace(" ", "\u00a0").encode(),
    "invisible characters": CLEAN.replace("When", "\u200bWhen").replace("topology", "topo\u00adlogy").encode(),
    "no-break hyphens": CLEAN.replace("-", "\u2011").encode(),
    "English quotes": CLEAN.replace(' "w', " “w").replace('" ', "” ").replace('"""', "“””").encode(),
    "German quotes": CLEAN.replace(' "w', " „w").replace('" ', "“ ").encode(),
}


@pytest.fixture
def save(tmp_path):
    def write(content, name="a.feature"):
        (path := tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    return write


@pytest.mark.parametrize("how", SAVED)
def test_a_feature_means_the_same_however_it_was_saved(save, how):
    path = save(SAVED[how])
    assert brings_up_topology(path)
    assert feature_text(path) == CLEAN
    assert feature_problems(path, read_feature(path), ()) == []


def test_typographic_quotes_stay_where_they_are_data(save):
    text = CLEAN.replace("boot_time: 5s", "description: a “b”") + '    And the log has "unit “a” failed"\n'
    assert feature_text(save(text)) == text


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (CLEAN.replace("Scenario: A cut", "Scenario: Ärger").encode("cp1252"), ":2: a character is not valid UTF-8"),
        (CLEAN.encode("utf-16-le"), ":1: a NUL byte"),
        (f"```gherkin\n{CLEAN}```\n", ":1: this is not Gherkin: '```gherkin'"),
        (CLEAN.replace("When", "when"), ":7: this is not Gherkin: 'when the power"),
        (CLEAN.replace("Given", "And"), ":3: First step in a scenario"),
        (CLEAN + "#" * 2**24, ": larger than 16 MiB: shorten it"),
    ],
    ids=["cp1252", "UTF-16 without BOM", "code fence", "keyword", "And", "large"],
)
def test_a_feature_that_cannot_be_read_is_found_and_refused(save, content, message):
    path = save(content)
    assert brings_up_topology(path)
    with pytest.raises(FencelineError) as error:
        read_feature(path)
    assert str(error.value).startswith(f"{path}{message}")


@pytest.mark.parametrize(
    ("step", "is_ours"),
    [
        ('Given the toplogy "a" is up and "b" is answering', True),
        ("Given The topology 'a' is up and 'b' is answring", True),
        ('Angenommen the topology "a" is up and "b" is answering, with', True),
        ('Given the topology "ring" is up and running', False),
        ('Given the topology "ring" is deployed', False),
        ('Given "web" is answering', False),
        ("Given the cluster is healthy", False),
        ('# Given the topology "a" is up and "b" is answering', False),
    ],
)
def test_the_step_that_brings_a_topology_up_tells_whose_feature_it_is(save, step, is_ours):
    assert brings_up_topology(save(f"Feature: F\n  Scenario: S\n    {step}\n")) is is_ours


@pytest.mark.parametrize("suffix", ["feature.txt", "features", "feautre", "gherkin", "feature ", "FEATURE.TXT"])
def test_a_stray_suffix_is_noticed_only_on_our_features(save, suffix):
    assert is_misnamed_feature(save(CLEAN, f"a.{suffix}"))
    assert not is_misnamed_feature(save("Feature: Theirs\n", f"b.{suffix}"))


@pytest.mark.parametrize("suffix", ["feature", "FEATURE", "feature.bak", "feature~", "feature.j2", "md"])
def test_backups_and_templates_are_no_misnamed_features(save, suffix):
    assert not is_misnamed_feature(save(CLEAN, f"a.{suffix}"))


def test_an_endless_step_is_refused_without_reading_it(save):
    path = save(CLEAN.replace("rs-01", "rs-01 " * 100_000))
    (problem,) = feature_problems(path, read_feature(path), ())
    assert problem.startswith(f"{path}:7: a step may have 10000 characters: shorten it") and len(problem) < 500


@pytest.mark.parametrize("name", ["failover", "failover.txt"])
def test_a_feature_without_its_suffix_is_noticed_among_features(save, name):
    assert is_misnamed_feature(save(f"# a comment\n@smoke\n{CLEAN}", name), is_among_features=True)
    assert not is_misnamed_feature(save(CLEAN, name))
    assert not is_misnamed_feature(save(f"Read me. For example:\n{CLEAN}", name), is_among_features=True)


OUTLINE = CLEAN.replace("Scenario:", "Scenario Outline:") + '    And no log contains "<message>"\n    Examples:\n'
TABLE = "      | message |\n      | fenced  |\n"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (OUTLINE + TABLE, None),
        (OUTLINE.replace("boot_time: 5s", "description: <cib> <b>a</b>") + TABLE, None),
        (OUTLINE.replace("<message>", "(?P<any>a)<message>") + TABLE, None),
        (OUTLINE.replace("<message>", "<title><message></title> < a > b") + TABLE, None),
        (OUTLINE.replace("<message>", "< message >") + TABLE, ":10: there is no column for < message >"),
        (OUTLINE.replace("<message>", "<msg>") + TABLE, ":10: there is no column for <msg>, only message"),
        (OUTLINE.replace("boot_time: 5s", "description: <Message>") + TABLE, ":10: there is no column for <Message>"),
        (OUTLINE + "      | message |\n", ":10: this table has no row of values"),
        (OUTLINE.removesuffix("    Examples:\n"), ":2: this outline has no Examples"),
        (OUTLINE + TABLE + "    @p95(1s)\n    Examples:\n", ":14: this table has no row of values"),
        (OUTLINE + "      | message | a\n      | fenced | b\n", ":11: the last cell would be ignored"),
    ],
    ids=[
        "good",
        "XML",
        "group",
        "element",
        "spaces",
        "no column",
        "doc string",
        "header",
        "no table",
        "empty table",
        "open row",
    ],
)
def test_an_outline_runs_as_it_is_written_or_is_refused(save, text, message):
    path = save(text)
    problems = feature_problems(path, read_feature(path), ())
    assert [problem.startswith(f"{path}{message}") for problem in problems] == ([True] if message else []), problems
