"""A command line, a file or a plug-in of Fenceline 1.0 is refused with what to write instead."""

import re
from dataclasses import dataclass

import pytest

from fenceline.chaos.profile import ProfileError, load_profile
from fenceline.cli import main, make_parser
from fenceline.cli.commands.chaos import checked_schedule
from fenceline.core.project import current_project
from fenceline.extend import StackModel, fault
from fenceline.faults import FAULTS

#: The top-level commands of 1.0 that have moved into a group.
GROUPED = "up status fault ssh console advance note down exec cp ssh-config inventory abort judge trend jepsen sweep"


@pytest.fixture
def refused(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def run(command: str) -> str:
        try:
            status = main(command.split())
        except SystemExit as stop:
            status = stop.code
        assert status == 2
        return capsys.readouterr().err

    return run


@pytest.mark.parametrize("command", [*GROUPED.split(), "certificates", "scheduler", "worker"])
def test_a_grouped_command_names_its_group(refused, command):
    assert re.search(f"; use `fenceline \\w+ {command}`$", refused(command))


@pytest.mark.parametrize(
    ("command", "remedy"),
    [
        ("cache export images.tar", "`fenceline image export`"),
        ("compare a.sqlite b.sqlite", "`fenceline runs trend --history FILE"),
        ("completion bash", "`fenceline --completion SHELL`"),
        ("replay latest", "; use `fenceline runs replay`\n"),
        ("image unit", "a stock cloud image"),
        ("chaos accept 3f9a --reason known --fault=partition", "leave it out"),
    ],
)
def test_a_removed_command_names_its_successor(refused, command, remedy):
    assert remedy in refused(command)


def test_all_old_commands_of_the_ci_file_are_listed_at_once(refused, tmp_path):
    lines = [
        "fenceline image build",
        "fenceline trend --accept",
        "fenceline chaos nightly",
        "bin/fenceline cache import",
    ]
    (tmp_path / "Jenkinsfile").write_text("\n".join(lines))
    errors = refused("trend")
    assert re.findall(r"Jenkinsfile:(\d): no command '(\w+)'; use", errors) == [("2", "trend"), ("4", "cache")]
    assert "secrets" in errors and "fenceline init --ci jenkins" in errors


@pytest.mark.parametrize("service", ["github", "gitlab", "jenkins"])
def test_a_current_ci_file_is_not_blamed(refused, service):
    assert main(["init", "--ci", service]) == 0
    assert "version 1.0" not in refused("trend")


def test_all_removed_lint_rules_are_listed_at_once(refused):
    errors = refused("lint corosync.conf --ignore booth-even-sites,ctdb-no-lock")
    assert "remove these ids" in errors and "'booth-even-sites'" in errors and "'ctdb-no-lock'" in errors


def test_all_merged_faults_of_a_schedule_are_listed_before_its_old_key(refused, tmp_path):
    actions = "".join(f"- {{fault: {name}, at: 1s}}\n" for name in FAULTS.replaced)
    (tmp_path / "old.yaml").write_text(f"topology: web-iscsi\ntopology_key: old\nactions:\n{actions}")
    problems = re.findall(r"old.yaml:(\d): actions.\d: no fault .* write ([\w-]+)", refused("chaos replay old.yaml"))
    assert [int(line) for line, _ in problems] == list(range(4, 4 + len(FAULTS.replaced)))
    assert all(successor in FAULTS for _, successor in problems)

    (tmp_path / "old.yaml").write_text("topology: web-iscsi\ntopology_key: old\nactions: []\n")
    assert "delete this line" in refused("chaos replay old.yaml")


def test_a_schedule_of_another_major_version_warns_of_other_defaults(tmp_path, capsys):
    (path := tmp_path / "old.yaml").write_text("fenceline: 0.1.0\ntopology: web-iscsi\nactions: []\n")
    checked_schedule(make_parser().parse_args(["chaos", "replay", str(path)]), current_project(tmp_path))
    assert "other defaults" in capsys.readouterr().err


def test_all_merged_faults_of_a_profile_are_listed(tmp_path):
    (path := tmp_path / "old.yaml").write_text("mode: any\nfaults: {link-loss: 1, packet-reorder: 2}\n")
    with pytest.raises(ProfileError, match=r"old.yaml:2: .* write one-way.*\n.*old.yaml:2: .* write packet-damage"):
        load_profile(str(path))


def test_members_of_a_plug_in_that_nothing_reads_any_more_are_refused():
    @dataclass(frozen=True)
    class Old(FAULTS["power-off"]):
        """It was kept out of chaos."""

        chaos_samples = ()

    with pytest.raises(TypeError, match="write not_in_chaos"):
        fault(Old)
    with pytest.raises(TypeError, match="rename it to member_units"):

        class OldStack(StackModel):
            def units(self, topology):
                return ("old",)
