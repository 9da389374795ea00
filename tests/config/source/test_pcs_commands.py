"""Lists of commands are read by the real pcs, and scripts are refused."""

import pytest

from fenceline.config.formats.commands import read_commands
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.source import source_config
from fenceline.config.source.pcs_commands import PcsCommands
from fenceline.core.errors import FencelineError
from tests.config.clusters import PCS, diagnose, parse_config
from tests.config.secrets_helpers import RecordingTools
from tests.config.source.tools_helpers import in_image


def read(text: str) -> tuple[list[tuple[str, ...]], list[str]]:
    notes = NoteCollector()
    commands = read_commands(Source("x.sh", text), "pcs", notes)
    return [command.words for command in commands], list(map(str, notes.notes))


@pytest.mark.parametrize(
    "text",
    [
        "#!/bin/sh\nset -eu\ndnf install -y pcs pacemaker\necho x | passwd --stdin hacluster\npcs property set a='$b;'",
        "sudo /usr/sbin/pcs property set \\\n  a=\\$b\\; # a comment, with $x",
        "[root@a ~]# pcs property set 'a=$b;'\nif this is output, it is not read\n[root@a ~]# history | grep pcs",
        "  101  2023-05-04 09:12:01 pcs property set 'a=$b;'",
    ],
)
def test_a_literal_command_is_read(text):
    assert read(text) == ([("property", "set", "a=$b;")], [])


@pytest.mark.parametrize(
    "line",
    [
        "pcs property set a=$b",
        'pcs property set a="$(b)"',
        "pcs property set a=`b`",
        "pcs resource create r{1,2} Dummy",
        "pcs status || pcs property set a=b",
        "test -e /x && pcs property set a=b",
        "ssh other 'pcs property set a=b'",
        "run pcs property set a=b",
        "$PCS property set a=b",
        "if [ -e /x ]; then",
        "for node in a b; do",
        "add() {",
        "[ -e /x ] || exit",
        "[ -e /x ] && {",
        "cat >later.sh <<EOF",
        ". ./more.sh",
    ],
)
def test_what_needs_a_shell_is_refused_with_advice(line):
    with pytest.raises(FencelineError, match=r"^x.sh:3: only a shell can tell .*provision.*cibadmin"):
        read(f"{PCS}{line}\n")


@pytest.mark.parametrize(
    ("line", "is_noted"),
    [
        ("crm_attribute -N a -n standby -v on", True),
        ("sudo crm_resource --ban -r ip -N a", True),
        ("crm configure location l ip 100: b", True),
        ("crm_resource --cleanup -r ip", False),
        ("cibadmin -Ql", False),
    ],
)
def test_changes_by_other_tools_are_noted(line, is_noted):
    assert any(note.startswith("x.sh:3: ") and "not read" in note for note in read(f"{PCS}{line}\n")[1]) is is_noted


def test_without_the_image_the_message_says_how_to_get_it(monkeypatch):
    monkeypatch.setattr(source_config, "find_tools", lambda: None)
    with pytest.raises(FencelineError, match="x.sh: .*fenceline image build"):
        parse_config({"x.sh": PCS})


@pytest.mark.parametrize(
    ("line", "is_passed"),
    [
        ("resource create config Dummy", True),
        ("resource disable status", True),
        ("constraint location list avoids a", True),
        ("resource config ip", False),
        ("constraint location config", False),
    ],
)
def test_a_resource_that_is_named_like_a_query_is_not_left_out(line, is_passed):
    recorder = RecordingTools()
    with pytest.raises(FencelineError, match="could not be run"):
        PcsCommands(Source("x.sh", f"pcs {line}\n"), recorder, NoteCollector()).configuration(["a"])
    assert (line.split()[1] in recorder.files[0]["calls.json"]) is is_passed


@in_image
def test_a_diagnostic_has_the_line_of_its_option():
    text = (
        "pcs cluster setup pair a b \\\n  quorum wait_for_all=0 --start\npcs cluster cib my.xml\n"
        "pcs -f my.xml resource create ip IPaddr2 ip=10.1.4.80 \\\n  op monitor interval=9s \\\n  on-fail=ignore\n"
        "pcs cluster cib-push my.xml\npcs resource cleanup\n"
    )
    locations = {diagnostic.rule: diagnostic.location for diagnostic in diagnose({"x.sh": text})}
    assert (locations["wait-for-all"], locations["ignored-failure"]) == ("x.sh:2", "x.sh:5")


@pytest.mark.integration
@in_image
@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("resource clone absent", "pcs refuses it: .*absent"),
        ("resource master m ip", "pcs refuses it: its syntax is wrong"),
        ("cluster node add c", "not passed to pcs"),
    ],
)
def test_no_command_is_left_out(line, problem):
    with pytest.raises(FencelineError, match=f"^x.sh:3: {problem}"):
        parse_config({"x.sh": f"{PCS}pcs {line}\n"})
