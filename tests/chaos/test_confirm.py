"""What a night found is played again, on other machines too, and told."""

from __future__ import annotations

import json
import sys

import pytest

from fenceline.chaos.confirmation import ConfirmPlan, first_episode_per_finding
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.results.summary import summarize
from fenceline.chaos.results.page import campaign_page
from fenceline.chaos.plan import Plan, PlanError, load_plan
from fenceline.cli.commands.nightly import confirm, write_reports
from tests.chaos.test_campaign import PLAN, Night
from tests.fakecluster import ROOT


@pytest.fixture(autouse=True)
def _here(monkeypatch):
    monkeypatch.chdir(ROOT)


def found_night(folder):
    """Three findings of two kinds."""
    night = Night(folder, {"1": "fail", "2": "fail", "4": "fail power-off"})
    night.run()
    return night


def again_on(night: Night, driver: str, script: dict, times: int = 2) -> dict:
    path = night.folder / f"{driver}.json"
    path.write_text(json.dumps(script))
    said: dict = {}
    confirm(night.folder, PLAN, night.append_client, WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(path)), 2),
            driver, times, said)
    return said


def test_the_first_of_each_kind_is_played_again_and_what_broke_is_counted(tmp_path):
    night = found_night(tmp_path / "night")
    said = again_on(night, "uml", {"0": "fail", "2": "fail", "3": "fail"})
    first, second = "single mount | fencing | stun + hang", "single mount | fencing | stun + power-off"
    assert said == {("web-iscsi", first): "uml: 1 of 2", ("web-iscsi", second): "uml: 2 of 2"}
    again = list(CampaignStore(night.folder / "again-uml", ConfirmPlan("uml", 1, 1, 1)).episodes())
    assert len(again) == 4 and all("driver: uml" in entry.schedule for entry in again)


def test_what_does_not_break_again_is_told_as_that(tmp_path):
    said = again_on(found_night(tmp_path / "night"), "uml", {})
    assert set(said.values()) == {"uml: 0 of 2"}


def test_what_was_played_again_is_not_played_a_third_time(tmp_path):
    night = found_night(tmp_path / "night")
    again_on(night, "uml", {"0": "fail"}, times=1)
    said = again_on(night, "uml", {str(number): "fail" for number in range(9)}, times=2)
    assert sorted(said.values()) == ["uml: 1 of 2", "uml: 2 of 2"]
    assert len(list((night.folder / "again-uml" / "episodes").iterdir())) == 4


def test_nothing_found_nothing_is_played(tmp_path):
    night = Night(tmp_path / "night")
    night.run()
    assert not first_episode_per_finding(night.append_client.episodes()) and again_on(night, "uml", {}) == {}
    assert not (night.folder / "again-uml").exists()


def test_the_page_and_the_last_lines_tell_it(tmp_path, capsys):
    night = found_night(tmp_path / "night")
    said = again_on(night, "uml", {"0": "fail"})
    with open_chaos_history(tmp_path / "history.sqlite") as memory:
        stock = summarize("night", list(night.append_client.entries()), memory, confirmations=said)
        assert "<td>uml: 1 of 2</td>" in campaign_page(stock, memory, night.folder)
    write_reports(night.folder, night.append_client, tmp_path / "history.sqlite", 1, said)
    assert "played again, uml: 1 of 2" in capsys.readouterr().out


def test_a_driver_that_is_not_there_is_refused_where_it_is_written(tmp_path):
    plan = tmp_path / "plan.yaml"
    for text, place in (("driver: vmware", "driver: "), ("confirm: {vmware: 2}", "confirm: ")):
        plan.write_text(f"topologies: [web-iscsi]\n{text}\n")
        with pytest.raises(PlanError, match=f"(?s){place}.*no driver 'vmware': there are auto, .*uml") as error:
            load_plan(plan)
        assert "plan.yaml" in error.value.message
    assert Plan(topologies=("web-iscsi",), confirm={"uml": 2}).key == Plan(topologies=("web-iscsi",)).key
