"""Input files as users have them: in archives, pasted into one text, or mixed with unrelated files and tool output."""

import bz2
import io
import tarfile
import zipfile

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources, read_input_files
from fenceline.core.errors import FencelineError
from tests.config.clusters import CLEAN, COROSYNC, CRM
from tests.config.source.input_files_helpers import CIB

STATUS = "Cluster Summary:\n  * Stack: corosync\n  * Current DC: two (version 2.1.6) - partition with quorum\n"
SUPPORTCONFIG = f"""\
#==[ Command ]======================================#
# /usr/sbin/crm_mon -1
{STATUS}
#==[ Configuration File ]===========================#
# /etc/corosync/corosync.conf
{COROSYNC}
#==[ Command ]======================================#
# /usr/sbin/cibadmin -Q
{CIB}
#==[ Command ]======================================#
# /usr/sbin/crm configure show
{CRM}"""


def _kinds(*paths):
    return {file.name: file.kind for file in read_input_files([str(path) for path in paths])}


def test_plain_archive_is_read_completely(tmp_path):
    files = {"crm.txt": CRM, "corosync.conf": COROSYNC, "lb/haproxy.cfg": "global\n  daemon\n"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    with tarfile.open(tmp_path / "a.tgz", "w:gz") as tar, zipfile.ZipFile(tmp_path / "a.zip", "w") as packed:
        for name in files:
            tar.add(tmp_path / name, f"c/{name}")
            packed.write(tmp_path / name, f"c/{name}")
        packed.writestr("__MACOSX/c/._crm.txt", b"\0\5")
    kinds = {"crm.txt": "crm", "corosync.conf": "corosync.conf", "lb/haproxy.cfg": "service's own"}
    assert _kinds(tmp_path / "a.tgz") == _kinds(tmp_path / "a.zip") == kinds


def test_compressed_file_is_read(tmp_path):
    (tmp_path / "pe-input-7.bz2").write_bytes(bz2.compress(CIB.encode()))
    assert _kinds(tmp_path / "pe-input-7.bz2") == {"pe-input-7": "cib"}


def test_binary_file_is_reported_as_left_out(tmp_path):
    (tmp_path / "crm.txt").write_text(CRM)
    (tmp_path / "rack.png").write_bytes(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR")
    project = make_project(read_input_files([str(tmp_path)]))
    assert ("rack.png", "not a text file") in project.dispositions.all("left out")
    assert "config/rack.png" not in project.files


def test_supportconfig_file_is_split(tmp_path, capsys):
    (tmp_path / "ha.txt").write_text(SUPPORTCONFIG)
    assert "10.1.4.80" in make_project(read_input_files([str(tmp_path / "ha.txt")])).real_addresses
    assert _kinds(tmp_path / "ha.txt") == {"etc/corosync/corosync.conf": "corosync.conf", "cib.xml": "cib"}


def test_pasted_files_are_split_and_keep_their_line_numbers(tmp_path):
    (tmp_path / "run.md").write_text(f"# Runbook\n```\n{COROSYNC}```\n## Resources\n```\n{CRM}```\n")
    project = make_project(read_input_files([str(tmp_path / "run.md")]))
    assert project.topology.cluster_nodes == ("one", "two")
    assert [diagnostic for diagnostic in project.diagnostics if not diagnostic.is_note] == []
    runbook = f"# Runbook\n{COROSYNC}{CRM}".replace("two_node: 1", "two_node: 1\n    wait_for_all: 0")
    (tmp_path / "run.md").write_text(runbook)
    diagnostics = make_project(read_input_files([str(tmp_path / "run.md")])).diagnostics
    line = next(number for number, line in enumerate(runbook.splitlines(), 1) if "wait_for_all" in line)
    assert [diagnostic.location for diagnostic in diagnostics] == [f"run.md.corosync.conf:{line}"]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("<resources><group/></resources>", "<resources> is a part of a CIB: give the whole"),
        ('<pacemaker-result api-version="2.25"/>', "is the output of crm_mon"),
    ],
)
def test_xml_that_is_not_a_complete_cib_is_identified(text, message):
    with pytest.raises(FencelineError, match=message):
        classify_sources([Source("x.xml", text)])


def test_a_folder_can_be_imported_as_well(tmp_path, capsys):
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "corosync.conf").write_text(COROSYNC)
        (tmp_path / name / "cib.xml").write_text(CIB.replace("3", "4" if name == "two" else "3"))
    project = make_project(read_input_files([str(tmp_path)]))
    assert project.dispositions.all("left out") == [("one/cib.xml", "superseded by two/cib.xml, which is newer")]


@pytest.mark.parametrize(
    ("text", "tool"),
    [
        (STATUS, "pcs status or crm_mon"),
        (
            f"[root@a ~]# pcs status\n{STATUS}[root@a ~]# pcs constraint show\nOrdering Constraints:\n  start (a) b\n",
            "pcs status or crm_mon",
        ),
        ("Cluster Name: a\nCorosync Nodes:\n one two\n", "pcs config"),
        ("r0 role:Primary\n  disk:UpToDate\n", "drbdadm status"),
        ("Cluster Status for c @ Mon\n", "clustat"),
    ],
)
def test_tool_output_is_identified(text, tool):
    status = Source("x.txt", text)
    with pytest.raises(FencelineError, match=f"x.txt is the output of {tool}, not a configuration"):
        classify_sources([status])
    with pytest.raises(FencelineError, match=f"x.txt is the output of {tool}, not a configuration"):
        make_project(classify_sources([Source("corosync.conf", COROSYNC), status]))
    project = make_project(classify_sources([*(Source(*item) for item in CLEAN["pacemaker"].items()), status]))
    assert ("x.txt", f"the output of {tool} is not a configuration") in project.dispositions.all("left out")


def test_only_service_is_adopted_even_if_stopped():
    project = make_project(
        classify_sources(
            [
                Source("corosync.conf", COROSYNC),
                Source("crm.txt", CRM.replace("group g vg fs ip web", "group g vg fs ip web meta target-role=Stopped")),
            ]
        )
    )
    assert list(project.topology.services) == ["g"]
    assert [diagnostic.rule for diagnostic in project.diagnostics] == ["resource-stopped-or-unmanaged"]


def test_file_that_is_merely_named_template_is_a_service_file():
    project = make_project(
        classify_sources(
            [
                Source("corosync.conf", COROSYNC),
                Source("crm.txt", CRM),
                Source("aws.template", '{"Parameters": {"KeyName": {}}}\n'),
            ]
        )
    )
    assert list(project.topology.services) == ["g"]


@pytest.mark.parametrize(
    "script",
    [
        "crm configure property maintenance-mode=true\napt-get -y upgrade\ncrm configure property "
        "maintenance-mode=false\n",
        "crm node standby $(uname -n)\n",
        "crm node standby one\n",
        "pcs resource move g two\npcs resource clear g\n",
        "crm resource stop web\ntar czf /srv/b.tgz /srv/www\ncrm resource start web\n",
    ],
)
def test_maintenance_script_is_not_configuration(script):
    project = make_project(
        classify_sources(
            [Source("corosync.conf", COROSYNC), Source("crm.txt", CRM), Source("night.sh", f"#!/bin/sh\n{script}")]
        )
    )
    assert list(project.topology.services) == ["g"] and project.diagnostics == []


def test_script_extends_the_crm_configuration():
    project = make_project(
        classify_sources(
            [
                Source("corosync.conf", COROSYNC),
                Source("crm.txt", CRM),
                Source("more.sh", "#!/bin/sh\ncrm configure location never g -inf: two\ncrm node standby\n"),
            ]
        )
    )
    assert [diagnostic.locations for diagnostic in project.diagnostics] == [("more.sh:2",)]
    assert any(
        location == "more.sh:3" and "the node that it runs on is not known" in message
        for location, message in project.dispositions.all("left out")
    )


def test_refusal_includes_the_diagnostics():
    text = (
        "node 1: one\nnode 2: two\nprimitive d ocf:linbit:drbd params drbd_resource=r0\nms m d meta notify=true\n"
        "property stonith-enabled=false\n"
    )
    with pytest.raises(FencelineError, match=r"has nothing that a client could reach(.|\n)*crm.txt:5: stonith-enabled"):
        make_project(classify_sources([Source("crm.txt", text)]))


def test_corosync_1_service_file_is_not_a_second_corosync_conf():
    files = {**CLEAN["pacemaker"], "service.d/pcmk": "service {\n    name: pacemaker\n    ver: 1\n}\n"}
    sources = [Source(*item) for item in files.items()]
    assert [
        diagnostic for diagnostic in make_project(classify_sources(sources)).diagnostics if not diagnostic.is_note
    ] == []


@pytest.mark.parametrize(
    "text",
    [
        f"[root@one ~]# cibadmin -Q\n{CIB}[root@one ~]#\n",
        "".join(f"> {line}\n" for line in CRM.splitlines()),
        "".join(f"{number:6}\t{line}\n" for number, line in enumerate(CRM.splitlines(), 1)),
        "".join(
            f"\x1b[32m{line.partition(' ')[0]}\x1b[0m{line.removeprefix(line.partition(' ')[0])}\n"
            for line in CRM.splitlines()
        ),
        CRM.replace("    ", "\u00a0\u00a0").replace("primitive ip ", "primitive\u00a0ip "),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_quoting_and_terminal_noise_are_stripped(text, encoding, tmp_path):
    (tmp_path / "x.txt").write_bytes(text.encode(encoding))
    project = make_project(read_input_files([str(tmp_path)]))
    assert "10.1.4.80" in [
        str(part.address)
        for service in project.topology.services.values()
        for part in service.group
        if part.kind == "vip"
    ]
    line_number = next(number for number, line in enumerate(text.splitlines(), 1) if "10.1.4.80" in line)
    assert f"x.txt:{line_number}" in {
        resource.parameters["ip"][1] for resource in project.config.cib.resources if resource.type == "IPaddr2"
    }


def test_no_name_in_an_archive_leads_out_of_the_project(tmp_path):
    with tarfile.open(tmp_path / "x.tar", "w") as tar:
        for name, text in (("../../up/crm.txt", CRM), ("/abs/corosync.conf", COROSYNC), ("up/crm.txt", "# other\n")):
            member = tarfile.TarInfo(name)
            member.size = len(text)
            tar.addfile(member, io.BytesIO(text.encode()))
    project = make_project(read_input_files([str(tmp_path / "x.tar")]))
    assert sorted(name for name in project.files if name.startswith("config/")) == [
        "config/.fenceline/adoption.json",
        "config/.fenceline/adoption.md",
        "config/.fenceline/hashes.json",
        "config/abs/corosync.conf",
        "config/up/crm.txt",
        "config/up/crm.txt-2",
    ]
    project.write(tmp_path / "a" / "b" / "c")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["a", "x.tar"]


@pytest.mark.parametrize(
    ("name", "raw"),
    [
        ("x.tgz", b"\x1f\x8b\x08" + b"\0\7" * 30),
        ("x.zip", b"PK\3\4" + b"x" * 90),
        ("x.tar.xz", b"\xfd7zXZ\0" + b"x" * 90),
    ],
)
def test_corrupt_archive_gives_one_error(name, raw, tmp_path):
    (tmp_path / name).write_bytes(raw)
    with pytest.raises(FencelineError, match=f"{name}: the archive cannot be read"):
        read_input_files([str(tmp_path / name)])


def test_a_document_is_refused_with_a_remedy():
    page = Source("README.md", f"# Our cluster\n\n```\n{CRM}```\n")
    with pytest.raises(FencelineError, match=r"README\.md is a document: copy the commands"):
        classify_sources([page])
