"""What a change alters, and the way there, for each kind of cluster."""

import json
import shutil

import pytest
import yaml

from fenceline.bring_up.builder import Secrets
from fenceline.bring_up.upgrade_plan import upgrade_plan
from fenceline.chaos.comparison.change import Change, route_of
from fenceline.core.places import cache_dir, shipped
from fenceline.model.installation.installer import KEPT_FILES
from fenceline.model.installation.provision_cache import RESULT, ProvisionResult
from fenceline.model.load import TOPOLOGY_DIR, load_with_overrides
from fenceline.model.setting_paths import merged
from fenceline.model.variation import varied_changes

COROSYNC = "totem {\n\tversion: 2\n\ttoken: 10000\n}\n"
CIB = """<cib><configuration><crm_config><cluster_property_set id="options">
<nvpair id="o" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<resources><primitive id="web" class="ocf" provider="heartbeat" type="nginx"><operations>
<op id="m" name="monitor" interval="60s"/></operations></primitive></resources>
<constraints/></configuration></cib>"""
VRRP = "vrrp_instance VI_1 {\n  advert_int 5\n  authentication {\n    auth_pass hush1234\n  }\n}\n"
DESCRIPTION = {
    "stack": {"kind": "keepalived", "adverts_on": "service", "provisioned": True},
    "fencing": {"method": "none"},
    "storage": {},
    "services": {"web": {"group": [{"kind": "vip", "address": "192.168.50.128", "probe_port": 80}]}},
}
COROSYNC_CONF, KEEPALIVED_CONF = "/etc/corosync/corosync.conf", "/etc/keepalived/keepalived.conf"


def load(name, project=None, settings=(), overrides=None):
    folders = [project / "topologies"] if project else []
    return load_with_overrides(name, folders, varied_changes(name, folders, overrides, settings), "the test")


def changed(name, *settings, project=None, later=None):
    return Change(load(name, project), load(name, later or project, settings))


def way(name, *settings, project=None, later=None):
    """Return the route, and its plan if there is one."""
    route = route_of(changed(name, *settings, project=project, later=later), lambda each: load(name, project, (), each))
    plan = route.overrides and upgrade_plan(load(name, project, (), route.overrides), Secrets(bytes(32)))
    return route, plan


@pytest.fixture
def adopted(tmp_path):
    project = tmp_path / "before"
    raw = yaml.safe_load((TOPOLOGY_DIR / "web-iscsi.yaml").read_text())
    topology = yaml.safe_dump(merged(raw, {"name": "own", "stack": {"config": "../own", "token": "10s"}}))
    for name, text in {"topologies/own.yaml": topology, "own/cib.xml": CIB, "own/corosync.conf": COROSYNC}.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    return project


def copy_of(project, edits):
    later = shutil.copytree(project, project.with_name("after"))
    for name, text in edits.items():
        (later / name).write_text(text)
    return later


def provision(project, conf, settings=()):
    folder, image = load("web", project, settings).provision.folder, cache_dir() / "images" / "blank"
    for path in (folder, image):
        path.mkdir(parents=True, exist_ok=True)
    (image / "image.json").write_text("{}")
    (folder / KEPT_FILES).write_text(json.dumps(dict.fromkeys(("web1", "web2"), {KEEPALIVED_CONF: conf})))
    fields = {"images": {}, "secret": "00", "started_units": {}, "search_paths": {}, "budget": {}, "sizes": {}}
    (folder / RESULT).write_text(ProvisionResult(build="1", description=DESCRIPTION, **fields).model_dump_json())


@pytest.fixture
def provisioned(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    project = shutil.copytree(shipped("docs") / "examples" / "ansible", tmp_path / "before")
    provision(project, VRRP)
    return project


@pytest.mark.parametrize(
    ("name", "setting", "path", "line"),
    [
        ("web-iscsi", "stack.token=7s", COROSYNC_CONF, "token: 7000"),
        ("haproxy-keepalived", "stack.advert_interval=3s", KEEPALIVED_CONF, "advert_int 3"),
        ("ledger-drbd", "storage.drbd.0.ping_int=7s", "/etc/drbd", "ping-int 7;"),
    ],
)
def test_a_generated_cluster_gets_its_edited_file_on_each_member(name, setting, path, line):
    route, plan = way(name, setting)
    assert route.members == load(name).cluster_nodes and not route.omissions
    for node in route.members:
        ((edited, text),) = plan.files[node].items()
        assert edited.startswith(path) and line in text and plan.in_files[node]


@pytest.mark.parametrize(
    ("name", "setting"), [("web-iscsi", "stack.properties.batch-limit=4"), ("pgsql-patroni", "stack.ttl=60s")]
)
def test_a_cluster_wide_setting_is_one_command_and_mixes_no_versions(name, setting):
    route, plan = way(name, setting)
    assert route.members == () and len(plan.commands) == 1 and not any(plan.in_files.values())


def test_what_no_running_cluster_can_get_is_named():
    route, plan = way("web-iscsi", "nodes.rs-01.memory=1G")
    assert not plan and "nodes.rs-01.memory" in route.omissions[0]
    route, plan = way("web-iscsi", "stack.token=7s", "fencing.timeout=99s")
    assert route.members and "fencing.timeout" in route.omissions[0] and not plan.unreached


def test_a_release_reinstalls_the_members_and_a_new_budget_applies_on_the_way():
    route, _ = way("web-iscsi", "guest.release=trixie", "services.web.failover_budget=99s")
    topology = load("web-iscsi", overrides=route.overrides)
    assert topology.upgrade_reinstalls and topology.upgraded_guest_of("rs-01").release == "trixie"
    assert topology.services["web"].failover_budget == 99 and route.members == ("rs-01", "rs-02")


def test_a_file_for_one_member_leaves_the_others_alone(adopted):
    route, _ = way("own", 'rs-02:/etc/a="x"', project=adopted)
    assert route.members == ("rs-02",)


@pytest.mark.parametrize(
    ("setting", "is_empty"),
    [
        ("stack.token=10s", True),
        ("stack.token=3s", False),
        ("config.corosync.totem.token=10000", True),
        ("config.cib.properties.stonith-enabled=true", True),
        ("config.cib.properties.batch-limit=4", False),
        (f"{COROSYNC_CONF}={json.dumps(COROSYNC)}", True),
        ('variation.commands=["x"]', False),
        ("description=other", True),
    ],
)
def test_a_change_may_alter_nothing(adopted, setting, is_empty):
    change = changed("own", setting, project=adopted)
    assert change.is_empty is is_empty


def test_a_copy_differs_only_by_its_edits(adopted):
    assert changed("own", project=adopted, later=copy_of(adopted, {})).is_empty


def test_an_edit_of_the_description_alone_does_not_reach_the_cluster(adopted):
    edited = (adopted / "topologies/own.yaml").read_text().replace("token: 10s", "token: 2s")
    later = copy_of(adopted, {"topologies/own.yaml": edited})
    assert "stack.token" in changed("own", project=adopted, later=later).unapplied
    assert not changed("own", "stack.token=2s", project=adopted).unapplied


def test_edited_files_of_a_copy_become_files_and_commands(adopted):
    cib = CIB.replace('interval="60s"', 'interval="5s"')
    edits = {"own/corosync.conf": COROSYNC.replace("10000", "2000"), "own/cib.xml": cib, "own/setup.sh": "true"}
    later = copy_of(adopted, edits)
    route, plan = way("own", project=adopted, later=later)
    assert plan.files["rs-01"] == {COROSYNC_CONF: edits["own/corosync.conf"]}
    assert "interval=5s" in plan.commands[0].shown[0] and "setup.sh" in route.omissions[0]
    assert "+\ttoken: 2000" in changed("own", project=adopted, later=later).lines()


def test_another_playbook_gets_there_by_its_differing_files_and_says_so(provisioned):
    later = copy_of(provisioned, {"site.yml": "# other"})
    provision(later, conf := VRRP.replace("advert_int 5", "advert_int 1"))
    route, plan = way("web", project=provisioned, later=later)
    assert plan.files["web1"] == {KEEPALIVED_CONF: conf} and "provision/site.yml" in route.omissions[0]
    assert "hush1234" not in "".join(changed("web", project=provisioned, later=later).lines())
    provision(later, VRRP)
    route, plan = way("web", project=provisioned, later=later)
    assert not plan and route.omissions


def test_a_provisioned_cluster_gets_packages_on_its_own_disks(provisioned):
    (deb := provisioned / "reports" / "a_1_all.deb").parent.mkdir()
    deb.write_text("x")
    provision(provisioned, VRRP + "# written at another time\n", [setting := f'guest.debs=["{deb}"]'])
    route, plan = way("web", setting, project=provisioned)
    assert plan.debs == (deb,) and route.members == ("web1", "web2") and not any(plan.files.values())
    assert not load("web", provisioned, (), route.overrides).upgrade_reinstalls
