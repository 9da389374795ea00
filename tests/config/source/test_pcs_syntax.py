"""The commands that pcs 0.12 accepts and exports are read by the guest image's pcs."""

import shlex

import pytest

from fenceline.config.formats.commands import read_commands
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.source.pcs_commands import PcsCommands
from fenceline.config.source.pcs_syntax import for_offline_pcs
from fenceline.core.errors import FencelineError
from tests.config.clusters import parse_config
from tests.config.source.tools_helpers import TOOLS, in_image

#: In the form of `--output-format=cmd`, as the output modules in pcs/cli of pcs 0.12.3 write it.
EXPORT = """\
pcs cluster setup c \\
  n1 addr=10.1.0.1 \\
  n2 addr=10.1.0.2 \\
  transport \\
  knet \\
  --no-cluster-uuid
pcs stonith create --no-default-ops --force -- f1 fence_ipmilan \\
  ip=10.3.0.1 pcmk_host_list=n1;
pcs stonith level add --force -- 1 regexp%n.* f1 id=fl-1;
pcs resource create --no-default-ops --force -- ip ocf:heartbeat:IPaddr2 \\
  ip=192.168.5.50 \\
  op \\
    monitor interval=10s id=ip-monitor-interval-10s timeout=20s;
pcs cib element description ip 'the address; ours';
pcs resource create --future db ocf:heartbeat:Dummy meta priority=1 clone meta clone-max=2
pcs resource create --future web ocf:heartbeat:Dummy group g
pcs -- constraint location add l1 resource%ip n1 score=-100 \\
  resource-discovery=never;
pcs -- constraint location 'regexp%^d' rule \\
  id=l2-rule constraint-id=l2 score=-INFINITY \\
  '(not_defined pingd or pingd lt 1) and #uname eq string "n 1"';
pcs -- constraint colocation add g with ip \\
  id=c1 score=-5;
pcs -- resource defaults set create id=d \\
  meta resource-stickiness=7 \\
  rule 'resource ::Dummy'
"""


@pytest.mark.parametrize(
    ("new", "old"),
    [
        ("-- constraint location add l r n score=100", "constraint location add l r n 100"),
        ("constraint location add l r n a=b", "constraint location add l r n INFINITY a=b"),
        ("constraint location add l r n -5 a=b", "constraint location add l r n -5 a=b"),
        ("constraint location r rule score=5 '#uname eq a'", "constraint location r rule score=5 #uname eq a"),
        ("constraint location r rule site eq 'a b'", "constraint location r rule site eq 'a b'"),
        ("constraint rule add l 'defined a'", "constraint rule add l defined a"),
        ("stonith level add 1 attrib%id=1 a b id=x", "stonith level add 1 attrib%id=1 a b"),
        ("resource create --future r A group after before x", "resource create r A --group after --before x"),
        ("resource create r A clone meta a=b", "resource create r A clone meta a=b"),
        ("resource delete r --no-stop --agent-validation", "resource delete r"),
    ],
)
def test_a_command_is_rewritten(new, old):
    assert list(for_offline_pcs(shlex.split(new))) == shlex.split(old)


@pytest.mark.parametrize(("end", "last"), [("a=b;", "a=b"), ("a=b ;", "a=b"), ("'a=b;'", "a=b;"), ("a=b\\;;", "a=b;")])
def test_a_semicolon_may_end_a_command(end, last):
    (command,) = read_commands(Source("x", f"pcs property set \\\n {end}\n"), "pcs", NoteCollector())
    assert command.words == ("property", "set", last) and command.words[-1].line == 2


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("property set a=b; reboot;", "only a shell"),
        ("-- constraint location r rule 'defined a --debug'", "not on the allow list"),
        ("cib push x", "not on the allow list"),
    ],
)
def test_the_newer_syntax_is_no_way_around_the_checks(line, problem):
    with pytest.raises(FencelineError, match=problem):
        PcsCommands(Source("x", f"pcs {line}\n"), object(), NoteCollector())


@pytest.mark.integration
@in_image
def test_an_export_of_pcs_0_12_is_read():
    root = PcsCommands(Source("x", EXPORT), TOOLS, NoteCollector()).configuration(["n1", "n2"])
    by_id = {element.get("id"): element for element in root.walk()}
    assert (by_id["l1"].get("score"), by_id["l1"].get("resource-discovery")) == ("-100", "never")
    assert (by_id["l2"].get("rsc-pattern"), by_id["l2-rule"].get("score")) == ("^d", "-INFINITY")
    expressions = [
        (each.get("attribute"), each.get("value")) for each in by_id["l2"].walk() if each.tag == "expression"
    ]
    assert sorted(expressions) == [("#uname", "n 1"), ("pingd", ""), ("pingd", "1")]
    assert by_id["c1"].get("score") == "-5"
    (level,) = (element for element in root.walk() if element.tag == "fencing-level")
    assert (level.get("target-pattern"), level.get("devices")) == ("n.*", "f1")
    assert [pair.get("name") for pair in by_id["db-clone"].first("meta_attributes").children] == ["clone-max"]
    assert by_id["web"] in by_id["g"].children and by_id["d"].first("rule")


@pytest.mark.integration
@in_image
def test_an_exported_cluster_is_recognized():
    assert parse_config({"commands.txt": EXPORT.partition("pcs resource create --future")[0]}).cib.devices
