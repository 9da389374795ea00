"""No control character from an input file reaches the terminal."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from fenceline.cli import main
from tests.untrusted.inputs import write_run, write_topology

ESCAPES = "\x1b]0;title\x07\x1b[8m\x9b2J\u202e"


def assert_harmless(output):
    assert "title" in output and output.replace("\n", "").isprintable()


@pytest.mark.parametrize("command", [["topology", "check"], ["chaos", "replay"]])
def test_an_error_message_has_no_escapes(command, tmp_path, capsys):
    assert main([*command, str(write_topology(tmp_path / "t.yaml", {ESCAPES: 1}))]) != 0
    assert_harmless("".join(capsys.readouterr()))


def test_a_usage_error_has_no_escapes_from_a_file_name(capsys):
    with pytest.raises(SystemExit):
        main(["runs", "judge", "run", ESCAPES])
    assert_harmless(capsys.readouterr().err)


def test_json_has_no_escapes_and_keeps_its_values(tmp_path, capsys):
    text = f"{ESCAPES}\x7f\U000e0001"
    main(["runs", "judge", "--json", str(write_run(tmp_path / "run", text=text))])
    output = capsys.readouterr().out
    assert_harmless(output)
    assert json.dumps(text)[1:-1] in json.dumps(json.loads(output))


@pytest.mark.integration
def test_pytest_prints_no_escapes_from_a_topology(project):
    write_topology(project / "topologies/t.yaml", {ESCAPES: 1})
    (project / "pytest.ini").write_text("[pytest]\nfenceline_features = features\nfenceline_topologies = topologies\n")
    (project / "features/a.feature").write_text(
        'Feature: f\n  Scenario: s\n    Given the topology "t" is up and "web" is answering\n'
    )
    command = [sys.executable, "-m", "pytest", "--color=no", "--fenceline-driver=virtual"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert_harmless(result.stdout + result.stderr)
