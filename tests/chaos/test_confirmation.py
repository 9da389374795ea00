"""The findings of a campaign are run again, also on other drivers, and the results are reported."""

from __future__ import annotations

import json
import sys
from dataclasses import replace

import pytest

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.confirmation import ConfirmPlan, confirmation_schedules, schedules_to_confirm
from fenceline.chaos.findings.baseline import Entry
from fenceline.chaos.plan import Plan, PlanError, load_plan
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.cli.commands.nightly import confirm, write_reports
from tests.chaos.campaign_helpers import NO_BASELINE, PLAN, ScriptedCampaign
from tests.fakecluster import ROOT

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _in_checkout(monkeypatch):
    monkeypatch.chdir(ROOT)


def campaign_with_findings(folder):
    """Run a campaign in which three episodes fail, with two distinct findings."""
    campaign = ScriptedCampaign(folder, {"1": "fail", "2": "fail", "4": "fail power-off"})
    campaign.run()
    return campaign


def confirm_on(campaign: ScriptedCampaign, driver: str, script: dict, times: int = 2) -> dict:
    path = campaign.folder / f"{driver}.json"
    path.write_text(json.dumps(script))
    confirmations: dict = {}
    confirm(
        campaign.folder,
        PLAN,
        campaign.store,
        NO_BASELINE,
        WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(path)), 2),
        driver,
        times,
        confirmations,
    )
    return confirmations


def test_the_first_episode_of_each_finding_is_repeated_and_failures_are_counted(tmp_path):
    campaign = campaign_with_findings(tmp_path / "night")
    confirmations = confirm_on(campaign, "uml", {"0": "fail", "2": "fail", "3": "fail"})
    texts = {finding.suspects[1]: text for finding, text in confirmations.items()}
    assert texts == {"hang": "uml: 1 of 2", "power-off": "uml: 2 of 2"}
    episodes = list(CampaignStore(campaign.folder / "again-uml", ConfirmPlan("uml", 1, 1, 1)).episodes())
    assert len(episodes) == 4 and all("driver: uml" in entry.schedule for entry in episodes)


def test_a_finding_that_does_not_recur_is_reported(tmp_path):
    confirmations = confirm_on(campaign_with_findings(tmp_path / "night"), "uml", {})
    assert set(confirmations.values()) == {"uml: 0 of 2"}


def test_finished_confirmation_runs_are_not_repeated(tmp_path):
    campaign = campaign_with_findings(tmp_path / "night")
    confirm_on(campaign, "uml", {"0": "fail"}, times=1)
    confirmations = confirm_on(campaign, "uml", {str(number): "fail" for number in range(9)}, times=2)
    assert sorted(confirmations.values()) == ["uml: 1 of 2", "uml: 2 of 2"]
    assert len(list((campaign.folder / "again-uml" / "episodes").iterdir())) == 4


def test_nothing_runs_without_findings(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night")
    campaign.run()
    assert confirm_on(campaign, "uml", {}) == {}
    assert not (campaign.folder / "again-uml").exists()


def test_the_page_and_the_summary_show_the_confirmation(tmp_path, capsys):
    campaign = campaign_with_findings(tmp_path / "night")
    confirmations = confirm_on(campaign, "uml", {"0": "fail"})
    summary = CampaignSummary("night", list(campaign.store.episodes()), NO_BASELINE, confirmations=confirmations)
    write_reports(campaign.folder, summary, tmp_path / "history.sqlite")
    assert "<td>uml: 1 of 2</td>" in (campaign.folder / "report.html").read_text()
    assert "reproduced on: uml: 1 of 2" in capsys.readouterr().out


def test_accepted_findings_are_not_repeated_and_findings_of_one_episode_share_their_runs(tmp_path):
    entry = Entry(reason="known", topologies=["web-iscsi"], causes=["hang"], violations={"single mount": ["twice"]})
    episodes = campaign_with_findings(tmp_path / "night").store.episodes()
    ((finding, schedule),) = schedules_to_confirm(episodes, replace(NO_BASELINE, entries=((1, entry),))).items()
    assert "power-off" in finding.suspects
    assert len(confirmation_schedules([schedule, schedule], "uml", 2, [])) == 2


def test_an_unknown_driver_is_refused_with_its_location(tmp_path):
    plan = tmp_path / "plan.yaml"
    for text, location in (("driver: vmware", "driver: "), ("confirm: {vmware: 2}", "confirm: ")):
        plan.write_text(f"topologies: [web-iscsi]\n{text}\n")
        with pytest.raises(PlanError, match=f"(?s){location}.*no driver 'vmware': there are auto, .*uml") as error:
            load_plan(plan)
        assert "plan.yaml" in error.value.message
    assert Plan(topologies=("web-iscsi",), confirm={"uml": 2}).key == Plan(topologies=("web-iscsi",)).key
