"""The cluster's own tools in the guest image: what they read, what they refuse, and that our readers say the same."""

import os

import pytest

from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.lint.diagnostic import run_rules
from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.source_config import read_source_config
from fenceline.config.source.tool_readers import read_with_crmsh, verification_errors
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.source.tools import Tools, ToolsError, find_tools
from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from tests.accept.clusters import COROSYNC, CRM, GFS

TOOLS = find_tools()
in_image = pytest.mark.skipif(TOOLS is None, reason="needs the guest image (fenceline image build) and the sandbox")


class Said(Tools):
    """Tools that say what they are told to."""

    def __init__(self, **files):
        self.files, self.asked = files, []

    def run(self, script, files):
        self.asked.append(dict(files))
        return {"said": "", **self.files}


def handed(**files):
    return classify_sources([Source(name.replace("_", "."), text) for name, text in files.items()])


@in_image
@pytest.mark.parametrize("files", [{"crm_txt": CRM, "corosync_conf": COROSYNC}, {"setup_sh": GFS}], ids=["crm", "pcs"])
def test_the_tools_and_our_readers_find_the_same_at_the_same_lines(files):
    told = [[(one.rule, one.locations) for one in run_rules(original, failover_budget(original).total)]
            for original in (read_source_config(handed(**{name: text.replace("on-fail=fence", "on-fail=ignore").replace(
                " meta migration", " op stop timeout=5 meta migration") for name, text in files.items()}), tools)
                for tools in (None, TOOLS))]
    assert told[0] and told[0] == told[1]


@in_image
def test_crm_text_beyond_our_reader_is_run_as_crmsh_reads_it():
    text = CRM + """\
rsc_ticket held ticketA: g loss-policy=stop
role watching read xpath:"/cib"
acl_target carol watching
location night g rule 200: date spec hours=0-5
"""
    project = make_project(handed(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    made = project.files["adopted/cib.xml"][0]
    assert all(word in made for word in ("<rsc_ticket", 'loss-policy="stop"', "<acl_target", "<date_spec"))
    assert project.tool_messages == [] and project.config.read_by == "crmsh of the guest image"
    assert not [text for _, text in project.dispositions.all("left out")]


@in_image
def test_crmsh_reads_a_text_with_a_word_of_pacemaker_1():
    text = CRM.replace("    stonith-timeout", '    expected-quorum-votes="2" cluster-infrastructure=cman '
                                              "stonith-timeout")
    project = make_project(handed(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    assert project.config.read_by == "crmsh of the guest image"
    assert [words.partition(":")[0] for _, words in project.dispositions.all("left out")] == [
        "expected-quorum-votes", "cluster-infrastructure"]


@in_image
def test_what_crmsh_refuses_is_told_with_its_words_and_the_line_and_the_rest_is_read():
    text = CRM + "frobnicate the cluster\ncolocation c inf: g nobody\n"
    original = read_source_config(handed(crm_txt=text, corosync_conf=COROSYNC), TOOLS)
    lines = len(text.splitlines())
    assert any(one.startswith(f"crm.txt:{lines - 1}: crmsh refuses it") and "frobnicate" in one
               for one in original.unread), original.unread
    assert any(one.startswith(f"crm.txt:{lines}: crmsh refuses it") and "nobody" in one for one in original.unread)
    assert len(original.cib.resources) == 4


@in_image
def test_what_crmsh_has_against_a_resource_that_is_there_is_said_and_nothing_is_left_out():
    text = CRM.replace("group g", "primitive db ocf:heartbeat:mariadb op monitor interval=20s timeout=30s\ngroup g")
    project = make_project(handed(crm_txt=text, corosync_conf=COROSYNC), tools=TOOLS)
    assert [words for _, words in project.tool_messages] == ['crmsh says: db: required parameter "node_list" not defined']
    assert "db" in {one.id for one in project.config.cib.resources} and not project.dispositions.all("left out")


@in_image
def test_what_pcs_refuses_is_told_and_what_an_older_pcs_took_is_read():
    original = read_source_config(handed(setup_sh=GFS + "pcs resource create x ocf:heartbeat:Nosuch op\n"), TOOLS)
    line = len(GFS.splitlines()) + 1
    assert any(place == f"setup.sh:{line}" and words.startswith("pcs refuses it") for place, words in original.outdated)
    project = make_project(handed(setup_sh=GFS + "pcs constraint colocation add fs-clone dlm-clone\n"), tools=TOOLS)
    assert not project.dispositions.all("left out")
    assert any(place == f"setup.sh:{line}" and "read as its older release took it" in words
               for place, words in project.dispositions.all("kept"))


@in_image
def test_a_cib_against_the_schema_is_told_with_its_line():
    text = ('<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">\n<configuration>\n'
            '<crm_config/>\n<nodes/>\n<resources>\n<primitive id="a" class="ocf" provider="heartbeat" type="Dummy"\n'
            ' colour="red"/>\n</resources>\n<constraints/></configuration><status/></cib>\n')
    source = Source("cib.xml", text)
    told = verification_errors(TOOLS, source, parse_crm(NoteCollector(), Source("x", "")), text)
    assert any(place.startswith("cib.xml:") and "schema" in words for place, words in told), told


def test_without_the_tools_our_reader_says_that_it_read():
    project = make_project(handed(crm_txt=CRM, corosync_conf=COROSYNC))
    assert "was read by our own reader" in project.files["adoption.md"][0]


def test_tools_that_fail_leave_it_to_our_reader_and_say_why():
    class Failing(Tools):
        def __init__(self):
            pass

        def run(self, script, files):
            raise ToolsError("no loop device")
    project = make_project(handed(crm_txt=CRM, corosync_conf=COROSYNC), tools=Failing())
    assert "crmsh could not be asked: no loop device" in project.files["adoption.md"][0]
    assert len(project.config.cib.resources) == 4


def test_a_crmsh_that_makes_nothing_is_no_cib():
    with pytest.raises(ToolsError, match="made no configuration"):
        read_with_crmsh(Said(**{"cib.xml": "<cib><configuration/></cib>"}), Source("crm.txt", CRM), parse_crm(
            NoteCollector(), Source("crm.txt", CRM)))


@in_image
def test_a_script_reads_its_files_and_returns_the_new_ones():
    assert TOOLS.run("cat given; echo new >made", {"given": "hello\n"}) == {"said": "hello\n", "made": "new\n"}


def test_an_image_that_cannot_be_unpacked_is_an_error(tmp_path):
    image = type("Image", (), {"folder": tmp_path, "rootfs": tmp_path / "none.ext4"})()
    with pytest.raises(ToolsError):
        Tools(image).run("true", {"x": str(os.getpid())})


def test_what_only_a_running_cluster_could_answer_is_not_held_against_a_cib():
    class Tools:
        def run(self, script, files):
            return {"made.verified": "warning: Stopping ip until one can be unfenced\nerror: ip: bad value\n"
                    "error: Either configure some or disable STONITH with the stonith-enabled option\n"}
    told = verification_errors(Tools(), Source("crm", ""), parse_crm(NoteCollector(), Source("crm", "")), "<cib/>")
    assert told == [("crm", "crm_verify: ip: bad value")]


@in_image
def test_what_later_commands_of_a_script_add_is_read_by_crmsh_too():
    """It takes each option and each resource once."""
    script = "#!/bin/sh\ncrm configure <<EOC\n" + CRM + ("EOC\ncrm configure property maintenance-mode=true\n"
                                                         "crm node standby two\ncrm resource stop web\n")
    lines = script.splitlines()
    original = read_source_config(handed(setup_sh=script, corosync_conf=COROSYNC), TOOLS)
    assert original.unread == []
    assert {lines[int(one.location.rpartition(":")[2]) - 1] for one in run_rules(original, 60.0)} == {
        "crm configure property maintenance-mode=true", "crm node standby two", "crm resource stop web"}
