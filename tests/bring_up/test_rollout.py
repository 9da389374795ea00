"""An upgrade on the members' own disks, which are folders here."""

import json
import subprocess
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from fenceline.bring_up import rollout
from fenceline.bring_up.builder import Secrets
from fenceline.bring_up.upgrade_plan import upgrade_plan
from fenceline.core.errors import FaultError
from fenceline.model.load import TopologyError, dump_topology, load_with_overrides, parse_topology
from fenceline.model.saved_secrets import masked
from fenceline.model.upgrade import Upgrade
from tests.bring_up.members_helpers import Members


class Disks(Members):
    """Really runs the commands that copy and compare files, below ``root``/NODE."""

    def __init__(self, root, tokens=(3000, 3000), **variation):
        super().__init__(tokens=tokens)
        self.topology = load_with_overrides("web-iscsi", [], {"upgrade": {"variation": variation}}, "")
        self.root, self.scripts, self.upgraded, self.dpkg = root, [], set(), SimpleNamespace(ok=True, err="")
        self.plan = upgrade_plan(self.topology, Secrets(bytes(32)))

    def rollout(self, **fields):
        return rollout.Rollout(self, type(self.plan)(**vars(self.plan) | fields), self.upgraded)

    def session(self, node):
        def run(script, within=None, text=None, check=True):
            self.scripts.append((node, script))
            if "dpkg -i" in script:
                self.state += self.dpkg.ok and self.dpkg.err == "new"
                return self.dpkg
            if "/fenceline/upgrade" not in script:
                return SimpleNamespace(out=self._output(node, script))
            for top in ("/var/lib/", "/etc/"):
                script = script.replace(top, f"{self.root}/{node}{top}")
            done = subprocess.run(["sh", "-c", script], input=text, capture_output=True, text=True, check=True)
            return SimpleNamespace(out=done.stdout)

        return SimpleNamespace(run=run)


@pytest.fixture(autouse=True)
def _no_log(monkeypatch):
    monkeypatch.setattr(rollout, "manual_action", lambda *_: nullcontext())


def upgrade(way, node):
    way.install(node)
    return way.finish(node)


def test_each_member_gets_its_file_in_turn_and_the_cluster_wide_command_follows_the_last(tmp_path):
    disks = Disks(tmp_path, files={"/etc/a": "new $x", "rs-02:/etc/b": ""}, commands=["change"])
    way = disks.rollout()
    assert upgrade(way, "rs-02")["files"] == ["/etc/a", "/etc/b"]
    assert (tmp_path / "rs-02/etc/a").read_text() == "new $x" and not (tmp_path / "rs-01").exists()
    assert disks.state == 0
    upgrade(way, "rs-01")
    assert disks.state == 1 and disks.upgraded == {"rs-01", "rs-02"}
    with pytest.raises(FaultError, match="rs-01 has been upgraded already"):
        way.install("rs-01")


def test_a_file_that_the_node_had_or_loses_has_no_effect(tmp_path):
    way = Disks(tmp_path, files={"/etc/a": "new"}).rollout()
    (tmp_path / "rs-01/etc").mkdir(parents=True)
    (tmp_path / "rs-01/etc/a").write_text("new")
    with pytest.raises(FaultError, match="rs-01 had these files already"):
        way.install("rs-01")
    way.install("rs-02")
    (tmp_path / "rs-02/etc/a").write_text("what the boot wrote")
    with pytest.raises(FaultError, match="/etc/a on rs-02 was replaced"):
        way.finish("rs-02")


def test_only_the_upgraded_member_must_report_the_setting(tmp_path):
    way = Disks(tmp_path, tokens=(1000, 7000), settings={"stack.token": "7s"}).rollout()
    upgrade(way, "rs-02")
    with pytest.raises(FaultError, match="totem.token is 1000 on rs-01, instead of 7000"):
        upgrade(way, "rs-01")


@pytest.mark.parametrize(
    ("variation", "node", "problem"),
    [
        ({"member_commands": ["true"]}, "rs-01", "`true` changed no setting"),
        ({"commands": ["true"]}, "rs-01", "`true` changed no setting"),
        ({"settings": {"stack.properties.batch-limit": "4"}}, "rs-01", "batch-limit is not set on rs-01"),
        ({"settings": {"fencing.timeout": "99s"}}, "rs-01", "cannot change fencing.timeout in a running cluster"),
        ({"files": {"rs-02:/etc/a": "x"}}, "rs-01", "changes nothing on rs-01"),
        ({}, "rs-01", "changes nothing on rs-01"),
        ({"member_commands": ["change"]}, "somebody", "somebody is no member"),
    ],
)
def test_an_upgrade_without_an_effect_is_refused(tmp_path, variation, node, problem):
    with pytest.raises(FaultError, match=problem):
        upgrade(Disks(tmp_path, **variation).rollout(), node)


@pytest.mark.parametrize(
    ("ok", "err", "problem"), [(True, "new", None), (True, "", "had these packages"), (False, "needs b", "needs b")]
)
def test_a_package_arrives_whole_and_must_change_something(tmp_path, ok, err, problem):
    (deb := tmp_path / "a_1_all.deb").write_bytes(bytes(range(256)) * 1500)
    disks = Disks(tmp_path)
    disks.dpkg = SimpleNamespace(ok=ok, err=err)
    with pytest.raises(FaultError, match=problem) if problem else nullcontext():
        disks.rollout(debs=(deb,)).install("rs-01")
    assert (tmp_path / "rs-01/var/lib/fenceline/upgrade/0.deb").read_bytes() == deb.read_bytes()


def test_a_saved_upgrade_keeps_the_guests_release():
    changes = {"guest": {"release": "trixie"}, "upgrade": {"variation": {"commands": ["x"]}}}
    topology = load_with_overrides("web-iscsi", [], changes, "")
    saved = parse_topology(json.loads(topology.model_dump_json()), "")
    assert not saved.upgrade_reinstalls and dump_topology(saved) == dump_topology(topology)
    assert Upgrade(release="bookworm").model_dump()["release"] == "bookworm"


def test_a_file_for_an_unknown_node_is_refused():
    with pytest.raises(TopologyError, match=r"upgrade\.variation\.files: there is no node"):
        load_with_overrides("web-iscsi", [], {"upgrade": {"variation": {"files": {"nobody:/a": ""}}}}, "")


def test_the_secrets_in_a_new_file_are_not_saved():
    files = {"rs-01:/etc/keepalived/keepalived.conf": "authentication {\n  auth_pass hush1234\n}\n"}
    topology = load_with_overrides("web-iscsi", [], {"upgrade": {"variation": {"files": files}}}, "")
    assert "hush1234" not in str(masked(topology.model_dump(mode="json")))
