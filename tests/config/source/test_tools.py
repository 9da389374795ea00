"""crmsh, pcs and crm_verify from the guest image: what they accept and reject, and that the built-in parsers agree."""

import os

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.config.lint.diagnostic import run_rules
from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.source_config import read_source_config
from fenceline.config.source.tool_readers import read_with_crmsh, verification_errors
from fenceline.config.source.tools import Tools, ToolsError
from tests.config.clusters import COROSYNC, CRM
from tests.config.source.tools_helpers import TOOLS, in_image


class FakeTools(Tools):
    """Tools that return fixed output files."""

    def __init__(self, **files):
        self.files, self.asked = files, []

    def run(self, script, files):
        self.asked.append(dict(files))
        return {"said": "", **self.files}


def input_files(**files):
    return classify_sources([Source(name.replace("_", "."), text) for name, text in files.items()])


@pytest.mark.integration
@in_image
def test_crmsh_and_the_builtin_parser_give_the_same_diagnostics():
    files = {"crm_txt": CRM, "corosync_conf": COROSYNC}
    results = [
        [(diagnostic.rule, diagnostic.locations) for diagnostic in run_rules(config, failover_budget(config).total)]
        for config in (
            read_source_config(
                input_files(
                    **{
                        name: text.replace(" meta migration", " op stop timeout=5 meta migration")
                        for name, text in files.items()
                    }
                ),
                tools,
            )
            for tools in (None, TOOLS)
        )
    ]
    assert results[0] and results[0] == results[1]


@pytest.mark.integration
@in_image
def test_crmsh_reads_statements_that_the_builtin_parser_does_not():
    text = (
        CRM
        + """\
rsc_ticket held ticketA: g loss-policy=stop
role watching read xpath:"/cib"
acl_target carol watching
location night g rule 200: date spec hours=0-5
"""
    )
    project = make_project(input_files(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    cib = project.files["adopted/cib.xml"][0]
    assert all(fragment in cib for fragment in ("<rsc_ticket", 'loss-policy="stop"', "<acl_target", "<date_spec"))
    assert project.tool_messages == [] and project.config.read_by == "crmsh from the guest image"
    assert not [text for _, text in project.dispositions.all("left out")]


@pytest.mark.integration
@in_image
def test_crmsh_reads_pacemaker_1_properties():
    text = CRM.replace(
        "    stonith-timeout", '    expected-quorum-votes="2" cluster-infrastructure=cman stonith-timeout'
    )
    project = make_project(input_files(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    assert project.config.read_by == "crmsh from the guest image"
    assert [message.partition(":")[0] for _, message in project.dispositions.all("left out")] == [
        "expected-quorum-votes",
        "cluster-infrastructure",
    ]


@pytest.mark.integration
@in_image
def test_rejected_crm_statement_is_reported_and_the_rest_is_read():
    text = CRM + "frobnicate the cluster\ncolocation c inf: g nobody\n"
    config = read_source_config(input_files(crm_txt=text, corosync_conf=COROSYNC), TOOLS)
    lines = len(text.splitlines())
    assert any(
        str(note).startswith(f"crm.txt:{lines - 1}: not passed to crmsh") and "frobnicate" in note.text
        for note in config.unread
    ), config.unread
    assert any(
        str(note).startswith(f"crm.txt:{lines}: crmsh refuses it") and "nobody" in note.text for note in config.unread
    )
    assert len(config.cib.resources) == 4


@pytest.mark.integration
@in_image
def test_crmsh_warning_is_reported_and_the_resource_is_kept():
    text = CRM.replace("group g", "primitive db ocf:heartbeat:mariadb op monitor interval=20s timeout=30s\ngroup g")
    project = make_project(input_files(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    assert [message for _, message in project.tool_messages] == [
        'crmsh says: db: required parameter "node_list" not defined'
    ]
    assert "db" in {resource.id for resource in project.config.cib.resources} and not project.dispositions.all(
        "left out"
    )


@in_image
def test_schema_violation_is_reported_with_its_line():
    text = (
        '<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">\n<configuration>\n'
        '<crm_config/>\n<nodes/>\n<resources>\n<primitive id="a" class="ocf" provider="heartbeat" type="Dummy"\n'
        ' colour="red"/>\n</resources>\n<constraints/></configuration><status/></cib>\n'
    )
    source = Source("cib.xml", text)
    errors = verification_errors(TOOLS, source, parse_crm(NoteCollector(), Source("x", "")), text)
    assert any(location.startswith("cib.xml:") and "schema" in message for location, message in errors), errors


def test_builtin_parser_is_named_if_there_are_no_tools():
    project = make_project(input_files(crm_txt=CRM, corosync_conf=COROSYNC))
    assert "was read by the built-in parser" in project.files["adoption.md"][0]


def test_failing_tools_fall_back_to_the_builtin_parser():
    class Failing(Tools):
        def __init__(self):
            pass

        def run(self, script, files):
            raise ToolsError("no loop device")

    project = make_project(input_files(crm_txt=CRM, corosync_conf=COROSYNC), tools=Failing())
    assert "crmsh could not be run: no loop device" in project.files["adoption.md"][0]
    assert len(project.config.cib.resources) == 4


def test_empty_crmsh_result_is_an_error():
    with pytest.raises(ToolsError, match="produced no configuration"):
        read_with_crmsh(
            FakeTools(**{"cib.xml": "<cib><configuration/></cib>"}),
            Source("crm.txt", CRM),
            parse_crm(NoteCollector(), Source("crm.txt", CRM)),
        )


@in_image
def test_a_script_reads_its_files_and_returns_the_new_ones():
    assert TOOLS.run("cat given; echo new >made", {"given": "hello\n"}) == {"said": "hello\n", "made": "new\n"}


def test_an_image_that_cannot_be_unpacked_is_an_error(tmp_path):
    image = type("Image", (), {"folder": tmp_path, "rootfs": tmp_path / "none.ext4"})()
    with pytest.raises(ToolsError):
        Tools(image).run("true", {"x": str(os.getpid())})


def test_offline_noise_of_crm_verify_is_ignored():
    class Tools:
        def run(self, script, files):
            return {
                "made.verified": "warning: Stopping ip until one can be unfenced\nerror: ip: bad value\n"
                "error: Either configure some or disable STONITH with the stonith-enabled option\n"
            }

    errors = verification_errors(Tools(), Source("crm", ""), parse_crm(NoteCollector(), Source("crm", "")), "<cib/>")
    assert errors == [("crm", "crm_verify: ip: bad value")]


@pytest.mark.integration
@in_image
def test_crmsh_reads_later_commands():
    """crmsh accepts each option and each resource only once."""
    script = CRM + "crm configure property maintenance-mode=true\ncrm node standby two\ncrm resource stop web\n"
    lines = script.splitlines()
    config = read_source_config(input_files(setup_sh=script, corosync_conf=COROSYNC), TOOLS)
    assert config.unread == []
    assert {lines[int(diagnostic.location.rpartition(":")[2]) - 1] for diagnostic in run_rules(config, 60.0)} == {
        "crm configure property maintenance-mode=true",
        "crm node standby two",
        "crm resource stop web",
    }


@pytest.mark.parametrize(("schema", "is_checked"), [("3.2", True), ("3.9", True), ("3.10", False), ("10.0", False)])
def test_the_source_cib_is_checked_only_if_the_guest_has_its_schema(schema, is_checked):
    tools, source = FakeTools(), Source("cib.xml", f'<cib validate-with="pacemaker-{schema}"/>')
    verification_errors(tools, source, parse_xml(source), '<cib validate-with="pacemaker-3.9"/>')
    assert ("handed.xml" in tools.asked[0]) == is_checked


@pytest.mark.parametrize("statement", ["property", "op_defaults"])
def test_a_statement_without_options_is_passed_to_crmsh(statement):
    tools = FakeTools()
    read_source_config(input_files(crm_txt=f"{statement}\n{CRM}"), tools)
    assert statement in tools.asked[0]["crm.txt"]
