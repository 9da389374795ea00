"""The commands that show a saved run, and the conveniences of the command line."""

from __future__ import annotations

import json
import subprocess

import pytest

from fenceline.cli import main, make_parser
from fenceline.cli.arguments.base import GroupedHelp
from tests.report.explanation.account_helpers import double_mount
from tests.report.viewer_helpers import with_lines
from tools.reference.commands import all_parsers


@pytest.fixture
def fenceline(tmp_path, monkeypatch, capsys):
    """Return a function that runs the command in a project with an old and a new run, and returns (status, output)."""
    monkeypatch.chdir(tmp_path)
    for name in ("20260101T000000.000-old", "20260102T000000.000-new"):
        (tmp_path / "reports/runs" / name).mkdir(parents=True)
        with_lines(tmp_path / "reports/runs" / name, double_mount())

    def run(*arguments: str) -> tuple[int, str]:
        try:
            status = main(arguments)
        except SystemExit as stop:
            status = stop.code
        return status, "".join(capsys.readouterr())

    return run


def test_logs_are_merged_in_time_order(fenceline):
    status, out = fenceline("logs", "latest")
    times = [float(line.split()[0]) for line in out.splitlines()]
    assert status == 0 and times == sorted(times)
    assert out.index("fault: network-cut") < out.index("state is now lost") < out.index("mounted on two nodes")


@pytest.mark.parametrize(
    ("options", "texts"),
    [
        (("--node", "rs-01", "--grep", "^corosync"), ["early", "late"]),
        (("--around", "17s", "--within", "1.5"), ["late"]),
        (("--level", "warning", "--node", "rs-02"), ["mounting"]),
    ],
)
def test_log_filters(fenceline, options, texts):
    assert [line["text"] for line in json.loads(fenceline("logs", "--json", *options)[1])] == texts


@pytest.mark.parametrize(
    ("arguments", "status", "text"),
    [
        (("logs", "--grep", "nothing like it"), 1, "none of the run's"),
        (("logs", "--grep", "("), 2, "not a regular expression"),
        (("logs", "--node", "rs-9"), 2, "it has rs-01, rs-02"),
        (("logs", "--runs-dir", "nowhere"), 2, "run pytest first"),
        (("runs", "jugde"), 2, "did you mean judge?"),
        (("judge",), 2, "use `fenceline runs judge`"),
        (("chaos", "shrnk"), 2, "did you mean shrink?"),
        (("runs", "judge", "latest", "--jsno"), 2, "did you mean --json?"),
        (("init", "--ci", "gihtub"), 2, "did you mean github"),
        (("--version",), 0, "fenceline 3."),
        (("steps", "FAILS OVER"), 0, 'Then  "SERVICE" fails over to NODE'),
        (("steps", "banana"), 1, "no step has 'banana'"),
        (("runs", "judge", "latest"), 1, "verdict FAIL"),
    ],
)
def test_status_and_message(fenceline, arguments, status, text):
    actual, out = fenceline(*arguments)
    assert actual == status and text in out


def test_open_never_shows_a_page_that_came_with_the_folder(fenceline, tmp_path, monkeypatch):
    page, opened = tmp_path / "reports/runs/20260102T000000.000-new/report.html", []
    page.write_text("<script>evil()</script>")
    monkeypatch.setattr("webbrowser.open", lambda url: opened.append(url) or True)
    assert fenceline("open") == (0, f"{page}\n") and opened == [page.as_uri()] and "evil()" not in page.read_text()


@pytest.mark.integration
@pytest.mark.parametrize(
    "command",
    ["steps", "cluster fault list", "topology list", "topology check web-iscsi", "runs judge latest", "doctor"],
)
def test_json(fenceline, command, capsys):
    main([*command.split(), "--json"])
    assert json.loads(capsys.readouterr().out)


def test_the_help_has_every_command_once():
    commands = [parser.prog.split()[1] for parser in all_parsers(make_parser()) if len(parser.prog.split()) == 2]
    assert sorted(commands) == sorted(" ".join(GroupedHelp.GROUPS.values()).split())


@pytest.mark.parametrize(("words", "completed"), [("fenceline runs ju", "judge"), ("fenceline logs --ar", "--around")])
def test_completion_in_bash(fenceline, words, completed):
    script = f"""{fenceline("--completion", "bash")[1]}
        COMP_WORDS=({words}); COMP_CWORD={words.count(" ")}; _shtab_fenceline; echo "${{COMPREPLY[@]}}"
    """
    assert subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True).stdout.split() == [
        completed
    ]
