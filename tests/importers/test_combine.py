"""Several files at once: detection of their kinds, valid combinations, and corrupt files."""

import re
import shutil

import pytest

from fenceline.cli import main
from fenceline.config.source.file_kinds import detect_kind
from fenceline.core.errors import FencelineError
from tests.importers import fuzz
from tests.importers.files import DATA, imported, source

KINDS = {
    "r2-ha.cf": "ha.cf",
    "r2-haresources": "haresources",
    "r5-ha.cf": "ha.cf",
    "r5-haresources": "haresources",
    "r5-authkeys": "authkeys",
    "lvs.conf": "keepalived.conf",
    "haproxy-lb1.conf": "keepalived.conf",
    "cluster.conf": "cluster.conf",
    "r6-cluster.conf": "cluster.conf",
    "cib.xml": "cib",
    "corosync.conf": "corosync.conf",
    "r5-drbd.conf": "drbd.conf",
    "single-primary.res": "drbd.conf",
    "dual-primary.res": "drbd.conf",
    "crm.txt": "crm",
    "pcs.sh": "pcs",
}


@pytest.mark.parametrize(("name", "kind"), KINDS.items())
def test_a_file_is_recognised_by_its_content(name, kind):
    assert detect_kind(source("whatever", (DATA / name).read_text())).name == kind


def test_comment_after_the_auth_method_is_ignored():
    assert detect_kind(source("x", "auth 1     # which\n1 crc   # no secret\n")).name == "authkeys"


@pytest.mark.parametrize(
    ("files", "words"),
    [
        (["lvs.conf", "cib.xml"], "lvs.conf and cib.xml are of two clusters"),
        (["r2-ha.cf"], "only r2-ha.cf .ha.cf.: give ha.cf and haresources together"),
        ([source("ha.cf", "node a b\ncrm respawn\n")], "give a CIB .cibadmin --query. and ha.cf together"),
        (["corosync.conf"], "give a CIB"),
        (
            ["lvs.conf", "corosync.conf"],
            "corosync.conf is a corosync.conf: it cannot be combined with a keepalived.conf",
        ),
        (["cib.xml", "cib.xml"], "both a cib: give one"),
    ],
)
def test_files_that_do_not_belong_together(files, words):
    with pytest.raises(FencelineError, match=words):
        imported(*files)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "is empty"),
        ("# nothing\n", "only comments: it names no service"),
        (
            "dear all,\nhello\n",
            "not recognised; the supported formats are: ha.cf, haresources, "
            "authkeys, keepalived.conf, drbd.conf .or \\*.res., a CIB .cibadmin --query., crm shell "
            "text .crm configure show., a script of pcs commands, the output of pcs config, "
            "corosync.conf, cluster.conf$",
        ),
        ("<html></html>", "<html> is neither a CIB .cibadmin --query. nor a cluster.conf$"),
    ],
)
def test_other_files_are_refused(text, words):
    with pytest.raises(FencelineError, match=words):
        detect_kind(source("x", text))


@pytest.mark.parametrize("example", fuzz.EXAMPLES, ids=lambda example: example[0].parent.name + "-" + example[0].name)
def test_corrupt_input_gives_a_topology_or_one_clear_error(example):
    assert not list(fuzz.failures(example, 10 if example[0].parent.parent.name == "cases" else 150))


def test_fuzzer_detects_a_crashing_converter(monkeypatch):
    monkeypatch.setattr(fuzz, "import_sources", lambda sources, name: {}["nothing"])
    assert "KeyError" in next(fuzz.failures(fuzz.EXAMPLES[0], 1))


def test_the_command_prints_a_topology_with_its_notes(tmp_path, capsys):
    assert main(["import", str(DATA / "r2-haresources"), str(DATA / "r2-ha.cf"), "--name", "r2"]) == 0
    out = capsys.readouterr()
    assert "name: r2\n" in out.out
    assert f"{DATA / 'r2-ha.cf'}:12: ping 192.168.60.1" in out.err
    assert f"{DATA / 'r2-ha.cf'}:12: ping" in out.err
    path = tmp_path / "r2.yaml"
    path.write_text(out.out)
    assert main(["topology", "check", str(path)]) == 0


@pytest.mark.parametrize(("content", "words"), [(None, "No such file"), (b"\xff\xfe\x00", "not valid UTF-8")])
def test_the_command_reports_an_invalid_file(tmp_path, capsys, content, words):
    path = tmp_path / "ha.cf"
    if content is not None:
        path.write_bytes(content)
    assert main(["import", str(path)]) == 1
    assert words in capsys.readouterr().err


def test_ambiguous_text_gets_the_kind_with_higher_precedence():
    assert detect_kind(source("x", "virtual_server 192.168.60.9 80 {\n}\n")).name == "keepalived.conf"
    assert detect_kind(source("x", "node one\npcs cluster setup x one\n")).name == "pcs"


def test_check_script_next_to_keepalived_conf_is_ignored():
    script = "#!/bin/sh\nfail() { exit 1; }\ncurl -s https://192.168.50.200:6443/ || fail\n"
    _, draft = imported("lvs.conf", source("check.sh", script))
    assert "check.sh: an application's file: the file is ignored" in draft.notes


def test_corosync_conf_written_by_a_script_keeps_the_scripts_lines():
    script = (
        "#!/bin/bash\nA=alpha\ncat > /etc/corosync/corosync.conf <<EOF\ntotem {\n  token: 4000\n  hold: 7\n}\n"
        "nodelist {\n  node {\n    ring0_addr: $A\n  }\n  node {\n    ring0_addr: beta\n  }\n}\nEOF\n"
        "crm configure primitive v IPaddr2 params ip=192.168.50.200\n"
    )
    topology, draft = imported(source("install.sh", script))
    assert (topology.cluster_nodes, topology.stack.token) == (("alpha", "beta"), 4.0)
    assert "install.sh:6: totem: hold: 7: not expressed" in draft.notes
    write = "#!/bin/sh\ncat > /etc/ha.d/{} <<EOF\n{}EOF\n"
    _, draft = imported(
        source("a.sh", write.format("ha.cf", "node a b\nkeepalive 1\ndeadtime 10\nbcast eth1\n")),
        source("b.sh", write.format("haresources", "a IPaddr::192.168.50.200/24/eth0 nginx\n")),
    )
    assert "a.sh: only the files that this script writes are read" in draft.notes


def test_a_cluster_conf_that_a_script_writes_gives_its_token():
    nodes = "".join(f'<clusternode name="{name}" nodeid="{number}"/>' for number, name in enumerate("ab", 1))
    topology, _ = imported(
        source(
            "x.sh",
            f"#!/bin/sh\ncat > /etc/cluster/cluster.conf <<EOF\n<cluster name='c'>"
            f"<clusternodes>{nodes}</clusternodes></cluster>\nEOF\n{CREATE}\n",
        )
    )
    assert topology.stack.token == 10


WRITTEN = {
    "ha.cf": "node $A beta\nkeepalive $EVERY\ndeadtime 10\nucast eth1 $(ip -4 addr)\n",
    "haresources": "$A IPaddr::{}/24/eth0 nginx\n",
    "keepalived.conf": "vrrp_instance V {{\n priority $EVERY\n virtual_ipaddress {{\n  {}\n }}\n unicast_peer {{\n"
    "  $A\n  $B\n }}\n}}\n",
    "cluster.conf": '<cluster name="c"><clusternodes><clusternode name="$A"/><clusternode name="b"/></clusternodes>'
    '<rm><service name="s"><ip address="{}" monitor_link="$EVERY"/></service></rm></cluster>\n',
}


@pytest.mark.parametrize("names", [("ha.cf", "haresources"), ("keepalived.conf",), ("cluster.conf",)])
@pytest.mark.parametrize(("name", "block"), [("x.sh", "{}"), ("x.md", "\n```\n{}```\n")])
def test_written_file_with_unknown_values_keeps_the_rest(names, name, block):
    """Each unknown value gets a note with its name and line. Without an address there is no service."""
    text = "#!/bin/sh\nVIP=$1\n" + "".join(f"cat > /etc/{item} <<EOF\n{WRITTEN[item]}EOF\n" for item in names)
    topology, draft = imported(source(name, block.format(text.format("192.168.50.200"))))
    assert str(next(iter(topology.services.values())).vip.address) == "192.168.50.200"
    assert len(topology.cluster_nodes) == (3 if "$B" in text else 2)
    number = next(number for number, line in enumerate(block.format(text).splitlines(), 1) if "$EVERY" in line)
    assert any(re.match(rf"{name}:{number}: \w+: \$EVERY is known only at run time", note) for note in draft.notes)
    if "haresources" not in names:
        with pytest.raises(FencelineError, match=r"\$VIP is known only at run time"):
            imported(source(name, block.format(text.format("$VIP"))))


@pytest.mark.parametrize(
    "text",
    [
        "crm configure primitive v IPaddr2 params ip=192.168.50.200 nic=$CARD op monitor interval=9s\n",
        "pcs resource create v IPaddr2 ip=192.168.50.200 nic=$CARD op monitor interval=9s\n",
    ],
)
def test_command_is_kept_without_its_unknown_option(text):
    topology, draft = imported(COROSYNC, source("x.sh", f"#!/bin/sh\n{text}"))
    assert topology.services["v"].vip.monitor == 9
    assert any("x.sh:2: " in note and "nic=$CARD: unknown variable" in note for note in draft.notes)


def test_node_names_from_unknown_variables():
    topology, draft = imported(
        source(
            "x.sh",
            (
                f"#!/bin/sh\nONE=$1\npcs cluster setup $CLUSTER $ONE addr=$IP $OTHER totem token=4000\n{CREATE}\n"
                "pcs constraint location v prefers $OTHER=50\n"
            ),
        )
    )
    assert topology.services["v"].domain.nodes == ("OTHER", "ONE") and topology.stack.token == 4
    assert any("x.sh:3: " in note and "$ONE: unknown variable: named ONE" in note for note in draft.notes)
    with pytest.raises(FencelineError, match=r"\$NODES: unknown variable: not read"):
        imported(source("x.sh", f"#!/bin/sh\npcs cluster setup c $NODES\n{CREATE}\n"))


def test_heartbeats_in_the_clients_network_are_a_note():
    nodes = "nodelist {{\n node {{\n  ring0_addr: {0}.1\n }}\n node {{\n  ring0_addr: {0}.2\n }}\n}}\n"
    crm = source("crm", "primitive v IPaddr2 params ip=192.168.50.200\n")
    for network, expected in (("192.168.50", ["corosync.conf:2"]), ("192.168.51", [])):
        _, draft = imported(source("corosync.conf", nodes.format(network)), crm)
        assert [note.partition(": ")[0] for note in draft.notes if "clients' network" in note] == expected


def test_heartbeats_on_the_vip_interface_or_the_totem_network():
    cf = "node a b\nkeepalive 1\ndeadtime 10\n{}\n"
    line = source("haresources", "a IPaddr::192.168.50.200/24/eth0 nginx\n")
    for media, expected in (
        ("bcast eth0", 1),
        ("ucast eth1 192.168.50.2", 1),
        ("bcast eth1", 0),
        ("ucast eth1 beta", 0),
    ):
        _, draft = imported(source("ha.cf", cf.format(media)), line)
        assert sum("clients' network" in note for note in draft.notes) == expected, media
    totem = source("corosync.conf", "totem {\n version: 2\n interface {\n  bindnetaddr: 192.168.50.0\n }\n}\n")
    _, draft = imported(totem, source("crm", "node a\nnode b\nprimitive v IPaddr2 params ip=192.168.50.200\n"))
    assert any(note.startswith("corosync.conf:3: heartbeats use the clients'") for note in draft.notes)


COROSYNC = source(
    "corosync.conf",
    "totem {\n version: 2\n}\nnodelist {\n node {\n  ring0_addr: alpha\n }\n node {\n  ring0_addr: beta\n }\n}\n",
)
CREATE = "pcs resource create v IPaddr2 ip=192.168.50.200"


@pytest.mark.parametrize(
    ("name", "text", "line"),
    [
        ("README.md", f"# Setup\n\nRun:\n\n```sh\n{CREATE} \\\n  cidr_netmask=24\n```\n\nThen (as root) wait.\n", 6),
        ("README.md", f"# Setup\n\n    {CREATE}\n\nThen wait.\n", 3),
        ("x.rst", f"S\n\n.. code-block:: console\n\n   # cat <<END >/tmp/x\n   a\n   END\n   # {CREATE}\n", 5),
        (
            "x.rst",
            f"Setup\n\n\n.. code-block:: console\n\n   # {CREATE}\n   # pcs status\n   Online: [ a ]\n\nWait.\n",
            6,
        ),
        ("README", f"Our cluster\n\n```\n{CREATE}\n```\n", 4),
        ("wiki.txt", f"= Ours =\n<code>\n{CREATE}\n</code>\nWait.\n", 3),
        ("x.adoc", f"== Setup\n----\n[root@a ~]# {CREATE}\nAssumed agent name\n----\n", 3),
        ("x.md", f"Setup\n-----\n\nRun:\n\n----\n\n```\n{CREATE}\n```\n\nThen wait.\n", 9),
        ("x.md", f"1. On one node:\n\n    Be root.\n\n    ```\n    {CREATE}\n    ```\n\n    Then wait.\n", 6),
        ("x.md", f"Setup\n\n1. On one node:\n\n    {CREATE}\n\n    Then wait for it.\n\n2. Be glad.\n", 5),
        ("x.md", f"* On one node:\n\n    {CREATE}\n", 3),
        ("x.adoc", f"Fencing\n-------\nNone.\n\nResources\n---------\n\n----\n{CREATE}\n----\n", 9),
        ("x.html", f"<p>Run</p>\n<pre class='x'><b>{CREATE}</b> &amp;&amp; echo ok</pre>", 2),
    ],
)
def test_document_is_read_if_no_other_file_defines_services(name, text, line):
    page = source(name, text)
    topology, draft = imported(COROSYNC, page)
    assert str(topology.services["v"].vips[0].address) == "192.168.50.200"
    assert any(note.startswith(f"{name}: a document") and note.endswith(f": {line}") for note in draft.notes)
    topology, draft = imported(page, source("crm", "node a\nnode b\nprimitive w IPaddr2 params ip=192.168.50.201\n"))
    assert list(topology.services) == ["w"] and f"{name}: a document: the file is ignored" in draft.notes


@pytest.mark.parametrize(
    "text",
    [
        "```\ncrm configure primitive v IPaddr2 params ip=192.168.50.200\ncrm configure primitive w nginx\n```\nThen\n"
        "```\nsudo crm configure group g v w\n```\nand look:\n```\ncrm status\n```\n",
        "```\nroot@alpha:~# crm configure\ncrm(live)configure# primitive v IPaddr2 \\\n> params ip=192.168.50.200 # "
        "VIP\n"
        "crm(live)configure# primitive w nginx\ncrm(live)configure# group g v w # in this order\ncrm(live)configure# "
        "commit\nINFO: done\n```\n",
        "   <pre><code>\n   crm configure primitive <b>v</b> IPaddr2 \\\n     params ip=192.168.50.200\n   "
        "</code></pre>\n"
        "```bash\ncrm configure primitive w nginx\ncrm configure group g v w\n```\n",
        "{% codeblock %}\nprimitive v IPaddr2 params ip=192.168.50.200\nprimitive w nginx\ngroup g v w\n"
        "{% endcodeblock %}\n",
    ],
)
def test_command_blocks_of_a_document_are_merged(text):
    topology, _ = imported(COROSYNC, source("x.md", text))
    assert [part.kind for part in topology.services["g"].group] == ["vip", "daemon"]


@pytest.mark.parametrize(
    "template",
    [
        "```\n{}```\n",
        "```\ncat <<EOF | tee /etc/keepalived/keepalived.conf\n{}EOF\n```\n",
        "```\n$ sudo tee /etc/keepalived/keepalived.conf <<'EOF'\n{}EOF\n```\n",
        "```\n[root@a ~]# cat /etc/keepalived/keepalived.conf\n{}```\n",
        "```\necho '{}' | sudo tee /etc/keepalived/keepalived.conf\nsystemctl restart keepalived\n```\n",
        "1. There:\n\n    ```\n{}    ```\n",
        "* There:\n\n  Write this:\n\n      {}\n  and start it.\n",
    ],
)
def test_director_in_a_document_is_found_in_any_form(template):
    conf = (
        "vrrp_instance V {{\n  interface eth0\n  virtual_router_id 5\n  priority {}\n  virtual_ipaddress {{\n"
        "    192.168.50.200\n  }}\n}}\n"
    )
    blocks = [
        template.format(
            conf.format(priority).replace("\n", "\n      ").rstrip(" ") if template[0] == "*" else conf.format(priority)
        )
        for priority in (100, 90)
    ]
    topology, draft = imported(source("x.md", "# Two\n\n" + "\n".join(blocks)))
    assert (len(topology.nodes), topology.services["V"].domain.failback) == (2, True)
    assert not [note for note in draft.notes if "not expressed" in note]


def test_consecutively_written_directors_are_kept_unless_from_two_clusters():
    conf = (
        "vrrp_instance V {{\n state {}\n virtual_router_id 5\n priority {}\n virtual_ipaddress {{\n"
        "  10.0.0.200\n }}\n}}\n"
    )
    confs = [conf.format(*item) for item in (("MASTER", 100), ("BACKUP", 90), ("MASTER", 80))]
    script = source("x", "".join(f"sudo cat > /etc/keepalived/keepalived.conf <<EOF\n{item}EOF\n" for item in confs))
    assert len(imported(script)[0].nodes) == 3
    assert len(imported(script, source("keepalived.conf", confs[0]))[0].nodes) == 2
    with pytest.raises(
        FencelineError, match="x.md:3 and x.md:25 are each the MASTER: the document shows several clusters"
    ):
        imported(source("x.md", "".join(f"\n```\n{item}```\n" for item in confs)))


SETUP = "pcs cluster setup {} {}\n" + CREATE
DIRECTOR = "vrrp_instance V {{\n state {}\n virtual_ipaddress {{\n  10.0.0.{}\n }}\n}}"


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (
            "x.md",
            f"## A\n```\n{DIRECTOR.format('MASTER', 200)}\n```\n## B\n```\n{DIRECTOR.format('BACKUP', 201)}\n```\n",
        ),
        ("x.rst", f"Option 1\n--------\n\n::\n\n  {CREATE}\n\nOption 2\n--------\n\n::\n\n  {CREATE}1\n"),
        ("x.adoc", f"Cluster A\n---------\n----\n{CREATE}\n----\n\nCluster B\n---------\n----\n{CREATE}1\n----\n"),
        ("x.md", f"```\n{SETUP.format('a', 'b')}\n```\nor\n```\n{SETUP.format('c', 'd')}\n```\n"),
    ],
)
def test_document_with_two_clusters_is_refused(name, text):
    with pytest.raises(FencelineError, match=rf"{name} .*a document that shows several clusters, for example at"):
        imported(COROSYNC, source(name, text))


def test_headings_that_number_nodes_do_not_separate_clusters():
    text = f"## First cluster node\n```\npcs cluster setup x a b\n```\n## Second cluster node\n```\n{CREATE}\n```\n"
    assert list(imported(source("x.md", text))[0].services) == ["v"]


def test_unrelated_blocks_of_a_document_are_ignored():
    topology, _ = imported(COROSYNC, source("x.md", f"```\n{CREATE}\n```\n\n```\n$ dig @10.1.1.103 a.org\n```\n"))
    assert list(topology.services) == ["v"]


def test_document_with_only_drbd_is_read():
    topology, _ = imported(source("x.md", f"# Disks\n\n```\n{(DATA / 'single-primary.res').read_text()}```\n"))
    assert topology.storage.drbd


def test_empty_or_ambiguous_document_is_refused_as_a_document():
    both = f"# Two ways\n\n```\n{CREATE}\n```\nor\n```\nprimitive v IPaddr2 params ip=192.168.50.200\n```\n"
    for text in ("# Setup\n\nRun pcs resource create.\n", both):
        with pytest.raises(FencelineError, match=r"README.md is a document: copy the commands"):
            imported(source("README.md", text))


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("notes.txt", "On Monday we put the\nnode beta in standby, then we look.\nThanks, Eva\n"),
        ("setup.ps1", "Import-Module FailoverClusters\nNew-Cluster -Node a,b -StaticAddress 10.0.0.5\nGet-Cluster\n"),
    ],
)
def test_prose_and_unrelated_scripts_are_not_heartbeat_files(name, text):
    with pytest.raises(FencelineError, match=f"{name} is not recognised"):
        imported(source(name, text))


def test_fuzzer_makes_the_same_inputs_in_any_checkout(monkeypatch, tmp_path):
    inputs = []
    monkeypatch.setattr(fuzz, "import_sources", lambda sources, name: inputs.append(sources))
    for checkout in ("here", "there"):
        monkeypatch.setattr(fuzz, "DATA", shutil.copytree(DATA, tmp_path / checkout / "data"))
        list(fuzz.failures([fuzz.DATA / "crm.txt"], 5))
    assert inputs[:5] == inputs[5:]
