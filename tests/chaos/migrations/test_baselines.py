"""The baselines of earlier releases open, and accept no more than they did."""

import shutil
from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest

from fenceline.chaos.findings.baseline import BaselineError, load_baseline
from fenceline.chaos.findings.finding import Violation, load_findings
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.cli import main
from tests.chaos.migrations.saved_files import SAVED

TODAY = date(2030, 1, 1)


def finding_of(release):
    (finding,) = load_findings(SAVED / release)
    return finding


def test_a_baseline_of_2_0_accepts_its_finding_and_no_greater_harm():
    baseline, finding = load_baseline(SAVED / "2.0/baseline.yaml", TODAY), finding_of("2.0")
    assert finding.id == "be394012fd" and baseline.accepts(finding) and not baseline.inactive
    assert not baseline.accepts(replace(finding, violations=(Violation("failover budget", "never-returned", 17),)))


@pytest.mark.parametrize(("name", "lines"), [("baseline.yaml", [6]), ("nightly-baseline.yaml", [8, 41, 52, 63])])
def test_the_entries_of_1_0_are_listed_and_accept_nothing(name, lines):
    baseline = load_baseline(SAVED / "1.0" / name, TODAY)
    assert not baseline.entries and [line for line, _ in baseline.inactive] == lines
    assert not baseline.accepts(finding_of("1.0")) and not baseline.accepts(finding_of("2.0"))
    listed = [line for line in CampaignSummary("night", [], baseline).conclusion if "accepts nothing" in line]
    assert len(listed) == len(lines) and f"{name}:{lines[0]}: {baseline.inactive[0][1].reason}" in listed[0]


@pytest.mark.parametrize("name", ["baseline.yaml", "nightly-baseline.yaml"])
def test_accepting_a_finding_keeps_the_text_of_1_0(name, capsys):
    shutil.copy(SAVED / "1.0" / name, "baseline.yaml")
    for release in ("1.0", "2.0"):
        shutil.copytree(SAVED / release, f"reports/chaos/{release}")
    assert main(["chaos", "accept", "be394012fd", "--reason=known"]) == 0
    before = (SAVED / "1.0" / name).read_bytes()
    assert Path("baseline.yaml").read_bytes().startswith(before + b"\n- format: 2\n  reason: known\n")
    baseline = load_baseline(Path("baseline.yaml"), TODAY)
    assert baseline.accepts(finding_of("2.0")) and len(baseline.inactive) == capsys.readouterr().out.count("nothing")


def test_a_finding_of_1_0_cannot_be_accepted(capsys):
    finding = finding_of("1.0")
    assert main(["chaos", "accept", finding.id, "--reason=known", f"--campaign={SAVED / '1.0'}"]) == 2
    assert "was not recorded" in capsys.readouterr().err
    entry = f"topologies: [{finding.topology}], cause: {finding.key}, harm: {{failover budget: {{never-returned: 1s}}}}"
    Path("baseline.yaml").write_text(f"- {{reason: guessed, {entry}}}")
    assert not load_baseline(Path("baseline.yaml"), TODAY).accepts(finding), "its duration is unknown"


def test_a_newer_entry_is_refused():
    Path("baseline.yaml").write_text("# top\n- {format: 3, reason: later}\n")
    with pytest.raises(BaselineError, match=r"baseline\.yaml:2: this baseline entry has format 3.*upgrade Fenceline"):
        load_baseline(Path("baseline.yaml"), TODAY)
