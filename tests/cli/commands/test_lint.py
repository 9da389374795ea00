"""The command ``fenceline lint``, the metadata of the rules, and their reference page."""

import json
import re
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.config.formats.limits import MAX_FILE_BYTES
from fenceline.config.lint.diagnostic import RULES, Rule, diagnostic_at
from tests.config.clusters import COROSYNC, CRM, DRBD, KEEPALIVED, KEEPALIVED_2
from tools.reference.lint_rules import PRODUCT_TITLES, reference_page

NO_FENCING = CRM.replace("stonith-enabled=true", "stonith-enabled=false")
NO_FENCING_LINE = NO_FENCING.splitlines().index("    stonith-enabled=false \\") + 1
FORMATS = ("text", "json", "sarif")


class SilentTools:
    """Tools that have no complaint, and leave crm text to the built-in parser."""

    def run(self, script, files):
        return {"said": ""}


@pytest.fixture
def lint(tmp_path, monkeypatch, capsys):
    """Return a function that writes files to ``etc/``, lints them, and returns (status, stdout, stderr)."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("fenceline.cli.commands.lint.find_tools", SilentTools)

    def run(files, *options):
        for name, text in files.items():
            path = Path("etc", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        status = main(["lint", "etc", *options])
        return status, *capsys.readouterr()

    return run


def cluster(crm=CRM, corosync=COROSYNC):
    return {"crm.txt": crm, "corosync.conf": corosync}


def reported_rules(output):
    return [diagnostic["rules"] for diagnostic in json.loads(output)["diagnostics"]]


def test_a_correct_cluster_passes_and_nothing_is_written(lint, tmp_path):
    assert lint(cluster()) == (0, "0 errors, 0 warnings, 0 notes\n", "")
    assert [path.name for path in tmp_path.iterdir()] == ["etc"]


def test_an_error_has_its_path_line_and_rule(lint):
    status, output, _ = lint(cluster(NO_FENCING))
    assert status == 1
    assert re.match(rf"etc/crm.txt:{NO_FENCING_LINE}: error: stonith-enabled is false.* \[fencing-off\]\n", output)
    assert output.endswith("1 error, 0 warnings, 0 notes\n")


def test_notes_do_not_fail(lint):
    status, output, _ = lint(cluster(CRM.replace("location home g 50:", "location home g inf:")))
    assert status == 0
    assert ": note: " in output and output.endswith("0 errors, 0 warnings, 1 note\n")


def test_json_output(lint):
    status, output, _ = lint(cluster(NO_FENCING), "--format", "json")
    (diagnostic,) = json.loads(output)["diagnostics"]
    assert (status, diagnostic["rules"], diagnostic["severity"]) == (1, ["fencing-off"], "error")
    assert diagnostic["locations"] == [{"file": "etc/crm.txt", "line": NO_FENCING_LINE}]
    assert diagnostic["message"] and diagnostic["reference"] and diagnostic["shown_by"]


def test_sarif_output_has_rule_metadata_and_all_locations(lint):
    files = {"lb 1/keepalived.conf": KEEPALIVED, "lb 2/keepalived.conf": KEEPALIVED_2.replace("_id 51", "_id 52")}
    status, output, _ = lint(files, "--format", "sarif")
    log = json.loads(output)
    (run,) = log["runs"]
    (result,) = run["results"]
    rules = run["tool"]["driver"]["rules"]
    assert (status, log["version"], result["level"]) == (1, "2.1.0", "error")
    assert [rule["id"] for rule in rules] == list(RULES)
    assert rules[result["ruleIndex"]]["id"] == result["ruleId"] == "keepalived-instances-differ"
    assert all(rule["shortDescription"]["text"] and rule["defaultConfiguration"]["level"] for rule in rules)
    locations = [entry["physicalLocation"] for entry in result["locations"] + result["relatedLocations"]]
    assert {(entry["artifactLocation"]["uri"], entry["region"]["startLine"]) for entry in locations} == {
        ("etc/lb%201/keepalived.conf", 9),
        ("etc/lb%202/keepalived.conf", 9),
    }


@pytest.mark.parametrize(
    "options", [["--ignore", "fencing-off,token-short"], ["--ignore", "fencing-off", "--ignore", "token-short"]]
)
def test_rules_can_be_ignored(lint, options):
    files = cluster(NO_FENCING, COROSYNC.replace("token: 3000", "token: 500"))
    assert sorted(reported_rules(lint(files, "--format", "json")[1])) == [["fencing-off"], ["token-short"]]
    assert lint(files, *options)[:2] == (0, "0 errors, 0 warnings, 0 notes\n")


def test_ignoring_a_rule_keeps_other_rules_at_the_same_line(lint):
    files = cluster(CRM.replace("pcmk_host_list=two", "pcmk_host_list=two method=cycle privlvl=user"))
    assert reported_rules(lint(files, "--format", "json")[1]) == [["fence-device-bad-parameter", "fence-method-cycle"]]
    output = lint(files, "--format", "json", "--ignore", "fence-device-bad-parameter")[1]
    assert reported_rules(output) == [["fence-method-cycle"]] and "privlvl" not in output
    results = json.loads(lint(files, "--format", "sarif")[1])["runs"][0]["results"]
    assert [result["ruleId"] for result in results] == ["fence-device-bad-parameter", "fence-method-cycle"]


def test_a_rule_can_be_ignored_by_its_id(lint):
    files = cluster(CRM.replace("pcmk_host_list=two", "pcmk_host_list=two method=cycle"))
    assert reported_rules(lint(files, "--format", "json")[1]) == [["fence-method-cycle"]]
    assert lint(files, "--ignore", "fence-method-cycle")[:2] == (0, "0 errors, 0 warnings, 0 notes\n")


def test_an_unknown_rule_is_a_usage_error_that_suggests_ids(lint):
    status, output, errors = lint(cluster(), "--ignore", "fencing-of")
    assert (status, output) == (2, "")
    assert "no rule 'fencing-of'; the nearest ids are fencing-off" in errors


@pytest.mark.parametrize(
    "files",
    [{}, {"letter.txt": "Dear Sir,\n"}, {"cib.xml": "<cib><configuration>"}, {"crm.txt": CRM + "#" * MAX_FILE_BYTES}],
    ids=["missing", "unrecognised", "malformed", "too large"],
)
def test_bad_input_exits_with_2(lint, files):
    status, output, errors = lint(files)
    assert (status, output) == (2, "")
    assert errors.startswith("fenceline: ") and "FENCELINE_DEBUG" not in errors


@pytest.mark.parametrize(
    ("files", "rule_id"),
    [
        ({"corosync.conf": COROSYNC.replace("token: 3000", "token: 500")}, "token-short"),
        ({"r0.res": DRBD.replace("protocol C;", "protocol C; ko-count 0;")}, "drbd-bad-option-value"),
    ],
)
def test_an_incomplete_cluster_is_checked_with_a_warning(lint, files, rule_id):
    status, output, errors = lint(files, "--format", "json")
    assert (status, reported_rules(output)) == (1, [[rule_id]])
    assert "not a complete cluster" in errors and "not a complete cluster" in json.loads(output)["warnings"][0]


@pytest.mark.parametrize(
    "files",
    [
        {"r0.res": DRBD.replace("/usr/lib/drbd/crm-fence-peer.sh", "/usr/lib/heartbeat/drbd-peer-outdater")},
        {"ha.cf": "node one two\nbcast eth0 eth1\nkeepalive 1\ndeadtime 10\ncrm respawn\n"},
    ],
    ids=["no ha.cf", "no CIB"],
)
def test_a_missing_file_is_not_reported_as_a_missing_setting(lint, files):
    status, _, errors = lint(files)
    assert status == 0 and "not a complete cluster" in errors


@pytest.mark.parametrize("output_format", FORMATS)
def test_secrets_are_masked(lint, output_format):
    secret = "Zq7rT2vXw9Lk"
    # The secret is also a host name here, which a diagnostic quotes.
    crm = CRM.replace("password=p pcmk_host_list=two", f"password={secret} pcmk_host_list={secret}")
    status, output, errors = lint(cluster(crm), "--format", output_format)
    assert status == 1 and "fence-two: ..." in output
    assert secret not in output + errors and "msk0" not in output + errors


def test_control_characters_are_escaped(lint):
    status, output, _ = lint({"crm\x1b[2J.txt": NO_FENCING, "corosync.conf": COROSYNC})
    assert status == 1 and "\x1b" not in output


def test_every_rule_has_a_product_and_a_one_line_summary():
    assert [rule.id for rule in RULES.values() if rule.product not in PRODUCT_TITLES] == []
    assert [rule.id for rule in RULES.values() if not rule.summary.endswith(".") or len(rule.summary) > 120] == []


def test_a_note_rule_yields_only_notes():
    def function(_config, _budget):
        yield diagnostic_at("file:1", message="advice")

    (diagnostic,) = Rule("advice", function, "manual", "scenario", "note", needs_cib=False)(None, 0)
    assert (diagnostic.rule, diagnostic.severity) == ("advice", "note")


def test_the_reference_page_lists_every_rule_once_under_its_product():
    page = reference_page()
    assert page.startswith("# Lint rules\n")
    assert sorted(re.findall(r"^### `(.*)`$", page, re.MULTILINE)) == sorted(RULES)
    assert page.index("## Pacemaker") < page.index("### `fencing-off`") < page.index("## Corosync")


def test_without_the_image_a_warning_says_that_the_syntax_is_not_checked(lint, monkeypatch):
    monkeypatch.setattr("fenceline.cli.commands.lint.find_tools", lambda: None)
    status, _, errors = lint(cluster())
    assert status == 0 and "the syntax is not checked" in errors and "fenceline image build" in errors
