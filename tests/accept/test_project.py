"""What `adopt` makes: a project whose topology is good, whose feature can be run, and that tells no secret."""

import re
import tarfile
from xml.etree import ElementTree as ET

import pytest
import yaml

from fenceline.config.source.input_files import read_input_files, classify_sources
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.core.errors import FencelineError
from fenceline.model.load import load_topology
from fenceline.scenario.feature_checks import feature_problems
from fenceline.stacks.keepalived.config import keepalived_conf
from tests.accept.clusters import CASES, CLEAN, CMAN, COROSYNC, CRM, KEEPALIVED

NAMES = [path.name for path in sorted(CASES.iterdir()) if not path.name.startswith("12")]
SECRETS = ("Wq7-chair", "tin-drum-88", "b7Kq0paper", "maple44", "velvet-91-hook", "n0t-in-the-wiki", "sm1-fence",
           "Ocelot_77!", "Zs8-ftp-pair-0117", "k0rnblum-5", "Kelp-3030", "apc-Kelp", "Reed+Pond7")

#: An operation with a setting that is none.
ODD = CLEAN["pacemaker"]["crm.txt"].replace("interval=10s timeout", "{interval=10s timeout")


def adopted(name, **options):
    files = [str(path) for path in sorted((CASES / name).rglob("*")) if path.is_file() and path.name != "expected.yaml"]
    return make_project(read_input_files(files), **options)


def of(cluster, **options):
    return make_project(classify_sources([Source(name, text) for name, text in CLEAN[cluster].items()]), **options)


def test_a_service_of_rgmanager_that_does_not_go_back_can_be_moved():
    """Seen: with a stickiness of INFINITY it stayed where it was, as Pacemaker gives a move no more than that."""
    cib, _ = adopted("10-rhcs-three").files["adopted/cib.xml"]
    assert [one.get("value") for one in ET.fromstring(cib).iter("nvpair")
            if one.get("name") == "resource-stickiness"] == ["10000", "10000"]


@pytest.mark.parametrize("name", NAMES)
def test_a_case_becomes_a_project_that_can_be_collected(name, tmp_path, monkeypatch):
    from pytest_bdd.feature import get_feature
    project = adopted(name)
    project.write(tmp_path)
    for path in (CASES / name).rglob("*"):
        if path.is_file() and path.name != "expected.yaml":
            assert (tmp_path / "config" / path.relative_to(CASES / name)).read_bytes() == path.read_bytes()
    topology = load_topology(str(tmp_path / "topologies" / f"{project.topology.name}.yaml"))
    if project.config.cib is not None:
        assert topology.stack.config == str(tmp_path / "adopted")
        ET.fromstring((tmp_path / "adopted" / "cib.xml").read_text())
    path = tmp_path / "features" / "acceptance.feature"
    feature = get_feature(str(path.parent), path.name)
    assert list(feature_problems(path, feature, [tmp_path / "topologies"])) == []
    assert len(feature.scenarios) >= 8
    assert topology.boot_time >= 30  # else a node that is fenced is back before its services are elsewhere


@pytest.mark.parametrize("name", NAMES)
def test_no_secret_is_anywhere_but_in_the_originals(name):
    for path, (text, _) in adopted(name).files.items():
        if not path.startswith("config/"):
            assert [secret for secret in SECRETS if secret in text] == [], path


@pytest.mark.parametrize(("cluster", "old", "new"), [
    ("pacemaker", "fstype=ext4", 'fstype=cifs options="user=a,password=Pea-7"'),
    ("pacemaker", "configfile=/etc/apache2/apache2.conf", 'statusurl="http://u:Pea-7@localhost/"'),
    ("pacemaker", "node 1: one", "node 1: one attributes ipmi_password=Pea-7"),
    ("keepalived", "advert_int 1", 'notify "/x.sh --password Pea-7"')])
def test_a_secret_in_the_middle_of_a_value_is_none_elsewhere_either(cluster, old, new):
    project = make_project(classify_sources([Source(name, text.replace(old, new)) for name, text in CLEAN[cluster].items()]))
    for path, (text, _) in project.files.items():
        assert path.startswith("config/") or "Pea-7" not in text, path


@pytest.mark.parametrize("name", NAMES)
def test_every_line_of_the_original_can_be_looked_up(name):
    project = adopted(name)
    text = project.files["adoption.md"][0]
    for file in project.config.files:
        part = text.partition(f"### {file.name}\n")[2].partition("```\n\n")[0]
        for number, line in enumerate(file.source.text.splitlines(), 1):
            assert not line.strip() or re.search(rf"^ *{number}  \S", part, re.MULTILINE), (file.name, number)


def test_the_configuration_that_is_run_is_the_original():
    project = adopted("01-web-iscsi-lvm")
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    ids = {one.get("id") for one in root.iter() if one.tag in ("primitive", "group", "rsc_location")}
    assert {"fence-alpha", "fence-beta", "p-apache", "p-fs-www", "p-ip-www", "p-iscsi-www", "p-vg-web", "g-web",
            "cli-ban-g-web-on-beta", "l-fence-alpha", "l-fence-beta"} == ids
    apache = root.find(".//primitive[@id='p-apache']")
    assert [(op.get("name"), op.get("timeout")) for op in apache.iter("op")] == [
        ("start", "60s"), ("stop", "60s"), ("monitor", "20s")]
    device = root.find(".//primitive[@id='fence-alpha']")
    values = {pair.get("name"): pair.get("value") for pair in device.iter("nvpair")}
    assert (device.get("type"), values["ip"], values["password"], values["pcmk_delay_base"]) == (
        "fence_ipmilan", "10.20.9.11", "@bmc-password@", "8s")
    assert all(re.fullmatch(r"[A-Za-z_][\w.-]*", one.get("id")) for one in root.iter()
               if one.get("id") and one.tag != "node")
    corosync = project.files["adopted/corosync.conf"][0]
    assert "wait_for_all: 0" in corosync and "ring1_addr: 10.20.2.12" in corosync and "token: 3000" in corosync


def test_what_can_not_run_is_stood_in_for_under_its_own_name():
    project = adopted("07-git-vmware")
    agent = project.files["adopted/files/usr/sbin/fence_vmware_rest"][0]
    assert "forge-a_prod) H='@bmc forge-a@'" in agent and "sleep 19" in agent
    unit = project.files["adopted/files/etc/systemd/system/gitea.service"][0]
    assert " 3000 " in unit and "/srv/forge" in unit  # the port behind its proxy
    assert "adopted/files/usr/local/lib/ha/alert_mail.sh" in project.files
    assert "adopted/files/etc/nginx/sites-enabled/forge" in project.files
    assert 'path="/usr/local/lib/ha/alert_mail.sh"' in project.files["adopted/cib.xml"][0]
    assert any("gitea" in text for _, text in project.dispositions.all("stood in"))
    assert "host: @management quorum-host@" in project.files["adopted/corosync.conf"][0]


def test_outlets_are_those_of_units_of_ours_and_levels_stay():
    project = adopted("04-nfs-pair")
    fencing = project.topology.fencing
    assert fencing.levels == (("ipmi",), ("pdu-left", "pdu-right"))
    assert fencing.pdus["pdu-left"].outlets == {3: "nas1", 4: "nas2"}
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    assert [(one.get("target"), one.get("devices")) for one in root.iter("fencing-level")] == [
        ("nas1", "ipmi-nas1"), ("nas1", "pdu-left,pdu-right"), ("nas2", "ipmi-nas2"), ("nas2", "pdu-left,pdu-right")]
    values = {pair.get("name"): pair.get("value") for pair in root.find(".//primitive[@id='pdu-left']").iter("nvpair")}
    assert values["ip"] == "@pdu pdu-left@" and values["pcmk_delay_base"] == "nas1:6s;nas2:0s"


@pytest.mark.parametrize("name", [name for name in NAMES if name[:2] not in ("08", "09", "10")])
def test_every_operation_has_an_interval_and_every_element_an_id_of_its_own(name):
    root = ET.fromstring(adopted(name).files["adopted/cib.xml"][0])
    assert all(one.get("interval") and one.get("name") for one in root.iter("op"))
    ids = [one.get("id") for one in root.iter() if one.tag not in ("resource_ref", "obj_ref", "role") and one.get("id")]
    assert len(set(ids)) == len(ids)
    named = ("nvpair", "op", "rule", "expression", "resource_set")
    assert all(one.get("id") for one in root.iter() if one.tag in named)


def test_what_pcs_makes_has_its_agents_own_operations():
    root = ET.fromstring(adopted("04-nfs-pair").files["adopted/cib.xml"][0])
    told = {op.get("name"): op.get("timeout") for op in root.find(".//primitive[@id='nas_fs_home']").iter("op")}
    assert told == {"monitor": "40s", "start": "60s", "stop": "60s"}


def test_what_every_node_runs_is_a_service_of_all():
    project = adopted("05-gfs2-three")
    services = project.topology.services
    assert {name: one.active for name, one in services.items()} == {"scratch": "all", "spool": "all"}
    assert services["spool"].port == 8080
    assert "vg_scratch" not in project.files["adopted/cib.xml"][0]


def test_full_names_are_short_here_and_everywhere_the_same():
    project = adopted("03-mariadb-multipath")
    assert project.topology.cluster_nodes == ("db1", "db2")
    assert "db1.example.net" not in project.files["adopted/cib.xml"][0]
    assert "name: db1\n" in project.files["adopted/corosync.conf"][0]
    assert project.topology.stack.ids == {"grp-mariadb": "grp.mariadb"}
    assert "mariadb 3306 1 30" in project.files["adopted/files/etc/fenceline/standins"][0]


def test_machines_keep_their_addresses_and_cards_their_names():
    topology = adopted("01-web-iscsi-lvm").topology
    assert topology.networks["service"].device == "eno1"
    assert str(topology.services["g-web"].vip.address) == "10.20.4.80"
    assert {str(told) for told in topology.nodes["beta"].addresses.values()} >= {"10.20.1.12", "10.20.2.12"}


def test_a_ban_that_was_left_is_no_promise():
    topology = adopted("01-web-iscsi-lvm").topology
    assert topology.preferred_nodes("g-web") == ("alpha", "beta")


def test_what_all_members_mount_has_the_page_that_clients_ask_for_and_a_lost_node_returns():
    files = adopted("05-gfs2-three").files
    assert ">/srv/scratch/spool/index.html" in files["adopted/setup.sh"][0]
    assert "Scenario: The lost node rejoins" in files["features/acceptance.feature"][0]


def test_three_nodes_lose_their_majority_which_shows_what_the_policy_does():
    text = adopted("05-gfs2-three").files["features/acceptance.feature"][0]
    assert "no-quorum-policy\n  @acceptance\n  Scenario: Most nodes lose their power" in text
    assert text.partition("Scenario: Most nodes")[2].partition("@acceptance")[0].count("the power of node") == 2
    assert "Most nodes" not in adopted("01-web-iscsi-lvm").files["features/acceptance.feature"][0]


def test_the_dc_is_one_of_its_own_where_there_are_more_than_two():
    three, two = (adopted(name).files["features/acceptance.feature"][0] for name in ("10-rhcs-three", "04-nfs-pair"))
    for fault in ("the power of the DC is cut", "the DC hangs", "the heartbeat network of the DC is cut"):
        assert f"    When {fault}\n" in three and fault not in two


@pytest.mark.parametrize(("name", "then"), [
    ("04-nfs-pair", "no service ran without quorum"), ("09-haproxy-keepalived", 'answers within')])
def test_one_node_starts_alone(name, then):
    text = adopted(name).files["features/acceptance.feature"][0]
    alone = text.partition("and one node starts alone\n")[2].partition("@acceptance")[0]
    cut, _, started = alone.partition("is switched on")
    assert cut.count("the power of node") == 2 and then in started and started.count("is switched on") == 1


def test_the_words_of_pacemaker_1_are_said_as_pacemaker_2_has_them():
    text = CLEAN["pacemaker"]["crm.txt"] + (
        "property default-action-timeout=77s default-resource-stickiness=42 is-managed-default=true "
        "expected-quorum-votes=2\n")
    project = make_project(classify_sources([Source("crm.txt", text),
                                       Source("corosync.conf", CLEAN["pacemaker"]["corosync.conf"])]))
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    told = {one.get("name"): one.get("value") for one in root.iter("nvpair")}
    assert told.keys() & {"default-action-timeout", "default-resource-stickiness", "expected-quorum-votes"} == set()
    assert [one.get("value") for one in root.find(".//op_defaults").iter("nvpair")] == ["77s"]
    # what rsc_defaults says already holds
    assert {one.get("name"): one.get("value") for one in root.find(".//rsc_defaults").iter("nvpair")} == {
        "resource-stickiness": "100", "is-managed": "true"}


def test_a_resource_is_stood_in_for_at_ones_wish():
    project = adopted("01-web-iscsi-lvm", stood_in=frozenset({"p-apache"}))
    assert "adopted/files/usr/lib/ocf/resource.d/heartbeat/apache" in project.files
    assert not project.topology.packages
    with pytest.raises(FencelineError, match="--stand-in apche: no such resource; there are"):
        adopted("01-web-iscsi-lvm", stood_in=frozenset({"apche"}))


def with_resources(text, cluster="pacemaker", **options):
    """The project of a clean cluster that runs more."""
    files = dict(CLEAN[cluster])
    name = next(name for name in files if name in ("crm.txt", "setup.sh"))
    return make_project(classify_sources([Source(one, told + text if one == name else told) for one, told in files.items()]),
                        **options)


def test_two_of_one_daemon_are_stand_ins_each_on_a_port_of_its_own():
    project = with_resources("primitive web2 apache params configfile=/etc/apache2/two.conf op monitor interval=10s "
                             "timeout=20s\nprimitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s\n"
                             "group g2 ip2 web2\n")
    ports = [next(part.port for part in project.topology.services[name].group if getattr(part, "port", None))
             for name in ("g", "g2")]
    assert len(set(ports)) == 2 and not project.topology.packages
    assert {"web", "web2"} <= {text.partition(" ")[0] for _, text in project.dispositions.all("stood in")}


def test_one_unit_in_two_resources_is_one_stand_in():
    project = with_resources("".join(f"primitive {name} systemd:ledger op monitor interval=10s\n" for name in "ab"))
    assert any("b: the same unit as a" in text for _, text in project.dispositions.all("stood in"))


def test_locks_that_pacemaker_does_not_start_are_started():
    files = {"setup.sh": "\n".join(line for line in CLEAN["gfs2"]["setup.sh"].splitlines() if "dlm" not in line)}
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    assert project.topology.cluster_mountpoints == {"/srv/x"}
    assert "systemctl start dlm" in project.files["adopted/setup.sh"][0]
    assert "start dlm" not in of("gfs2").files["adopted/setup.sh"][0]


def test_a_project_is_called_after_its_cluster_where_files_say_the_same():
    cib = ('<cib epoch="2"><configuration><nodes><node id="1" uname="one"/><node id="2" uname="two"/></nodes>'
           '<resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">'
           '<nvpair id="p" name="ip" value="10.1.4.80"/></instance_attributes></primitive></resources>'
           '</configuration></cib>')
    files = {**CLEAN["pacemaker"], "cib.xml": cib}
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    assert project.topology.name == "pair"
    assert project.dispositions.by_file["crm.txt"] == ("left out", "cib.xml says it, as the cluster has it now")


def test_the_loss_of_the_node_that_a_finding_is_about_shows_it():
    """Seen: the node that serves had a fencing device that works, and the scenario that was to show it passed."""
    project = adopted("11-kvm-hosts")
    assert ("# shows cib.xml:198: device-nowhere\n  @acceptance\n  Scenario: kvm3 loses its power\n"
            in project.files["features/acceptance.feature"][0])
    assert "shown by: kvm3 loses its power" in project.files["adoption.md"][0].replace("Shown", "shown")


def test_fencing_devices_keep_their_addresses():
    """In case 04 they are those that storage hosts usually get: who is in the way makes room."""
    from fenceline.model.addressing import bmc_address, management_address
    project = adopted("04-nfs-pair")
    assert [str(bmc_address(project.topology, node)) for node in ("nas1", "nas2")] == ["172.16.99.41", "172.16.99.42"]
    assert 'name="ip" value="172.16.99.41"' in project.files["adopted/cib.xml"][0]
    assert str(management_address(project.topology, "storage-host")) == "172.16.99.202"
    # two BMCs in two networks: the fabric has one
    elsewhere = classify_sources([Source(name, text.replace("ip=10.1.9.2", "ip=10.1.8.2"))
                            for name, text in CLEAN["pacemaker"].items()])
    assert "@bmc one@" in make_project(elsewhere).files["adopted/cib.xml"][0]


def test_nothing_is_written_over(tmp_path):
    project = of("pacemaker")
    (tmp_path / "adoption.md").write_text("mine")
    with pytest.raises(FencelineError, match="in the way"):
        project.write(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["adoption.md"]


def test_folders_and_archives_are_read(tmp_path):
    for name, text in CLEAN["pacemaker"].items():
        (tmp_path / name).write_text(text)
    assert make_project(read_input_files([str(tmp_path)])).topology.name == "pair"
    with tarfile.open(tmp_path / "report.tar.bz2", "w:bz2") as tar:
        for node in ("one", "two"):
            tar.add(tmp_path / "corosync.conf", f"report/{node}/corosync.conf")
        tar.add(CASES / "03-mariadb-multipath" / "cib.xml", "report/one/cib.xml")
        tar.add(tmp_path / "crm.txt", "report/one/analysis.txt")
    files = read_input_files([str(tmp_path / "report.tar.bz2")])
    assert [one.kind for one in files] == ["corosync.conf", "cib"]


@pytest.mark.parametrize(("files", "words"), [
    ({"x.txt": "hello\n"}, "not recognised"),
    ({"haproxy.cfg": "backend x\n  server a 10.1.1.1:80 check\n"}, "there is only haproxy.cfg: what the cluster runs"),
    ({"x.txt": ""}, "empty"),
    ({"crm.txt": "node 1: {{ name }}\n"}, "template"),
    ({"cib.xml": "<cib><configuration>"}, "not whole"),
    ({"cib.xml": "<html/>"}, "neither"),
    ({"cib.xml": "<cib/>"}, "no <configuration>"),
    ({"cib.xml": "<cib><configuration><resources/></configuration></cib>"}, "no resources"),
    ({"ha.cf": "node a b\n"}, "haresources together"),
    ({"ha.cf": "node a b\n", "haresources": "# nothing yet\n"}, "haresources has only comments"),
    ({"keepalived.conf": "virtual_server 10.0.0.1 80 {\n}\n"}, "keepalived.conf has no vrrp_instance"),
    ({"drbd.conf": "resource r { on a { address 1.1.1.1:1; } }\n"}, "what the cluster runs"),
    ({"haproxy.cfg": "backend a\n    server b 10.0.0.2:80\n"}, "only haproxy.cfg: what the cluster runs"),
    ({"keepalived.conf": "include conf.d/*.conf\n"}, r"no vrrp_instance(.|\n)*conf.d/\*.conf"),
    ({"cluster.conf": CMAN[:CMAN.index("<rm>")] + "</cluster>"}, "has no service (.|\n)*CIB"),
    ({"cluster.conf": "<cluster><rm><service/></rm></cluster>"}, "has no <clusternode>"),
    ({**CLEAN["pacemaker"], "crm.txt": ODD}, "crm.txt:14: '{interval' is no attribute"),
    ({"crm.txt": CLEAN["pacemaker"]["crm.txt"], "keepalived.conf": KEEPALIVED}, "two clusters"),
    ({"crm.txt": CLEAN["pacemaker"]["crm.txt"], "b.txt": CLEAN["pacemaker"]["crm.txt"] + "\n"}, "is there twice"),
])
def test_what_is_no_cluster_is_refused_with_one_message(files, words):
    with pytest.raises(FencelineError, match=words):
        make_project(classify_sources([Source(name, text) for name, text in files.items()]))


def test_the_budget_is_in_the_topology_with_its_sum():
    project = of("pacemaker", given="33s")
    text = project.files["topologies/pair.yaml"][0]
    assert yaml.safe_load(text)["services"]["g"]["failover_budget"] == "33s"
    assert "33 s are given" in text


@pytest.mark.parametrize(("unit", "port"), [
    ("postgresql-8.4", 5432), ("postgresql@14-main", 5432), ("mysqld", 3306), ("redis-server", 6379),
    ("tomcat9", 8080), ("db2", 50000), ("ledger", 7001)])
def test_a_stand_in_listens_where_the_daemon_of_its_name_does(unit, port):
    project = with_resources("primitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s\ngroup g2 ip2 x\n"
                             f"primitive x lsb:{unit} op monitor interval=10s\n")
    assert project.topology.services["g2"].group[-1].port == port


@pytest.mark.parametrize(("location", "nodes", "ordered"), [
    ("rule $role=Master 50: #uname eq two", ["two", "one"], True), ("role=Promoted 50: two", ["two", "one"], True),
    ("50: two", ["one", "two"], False)])
def test_what_goes_with_a_promoted_instance_prefers_what_that_prefers(location, nodes, ordered):
    files = dict(CLEAN["drbd"])
    files["crm.txt"] = files["crm.txt"].replace("location home g 50: one", f"location home ms {location}")
    domain = make_project(classify_sources([Source(*one) for one in files.items()])).topology.services["g"].domain
    assert (list(domain.nodes), domain.ordered) == (nodes, ordered)


PROMOTED = """\
primitive db pgsql op monitor interval=10s role=Promoted timeout=30s op monitor interval=20s timeout=30s \\
    op start timeout=120s op stop timeout=120s op promote timeout=120s op demote timeout=120s
clone msdb db meta promotable=true notify=true
primitive ip-w IPaddr2 params ip=10.1.4.90 op monitor interval=10s timeout=20s
primitive ip-w2 IPaddr2 params ip=10.1.4.91 op monitor interval=10s timeout=20s
primitive ip-r IPaddr2 params ip=10.1.4.92 op monitor interval=10s timeout=20s
colocation w inf: ip-w msdb:Promoted
colocation w2 inf: ip-w2 msdb:Promoted
colocation r inf: ip-r msdb:Unpromoted
"""


def test_a_promoted_instance_is_asked_at_one_address():
    services = with_resources(PROMOTED).topology.services
    assert {name: [getattr(part, "port", None) for part in one.group] for name, one in services.items()
            if name.startswith("ip")} == {"ip-w": [None, 5432], "ip-w2": [None], "ip-r": [None]}


def test_what_is_with_a_clone_is_only_where_that_may_be():
    files = dict(CLEAN["gfs2"])
    files["setup.sh"] += ("pcs resource create ip IPaddr2 ip=10.1.4.90\n"
                          "pcs constraint colocation add ip with fs-clone\n"
                          "pcs constraint order fs-clone then ip\npcs constraint location fs-clone avoids c\n")
    domain = make_project(classify_sources([Source(*one) for one in files.items()])).topology.services["ip"].domain
    assert (domain.nodes, domain.restricted) == (("a", "b"), True)


def changed_project(cluster, changes):
    """The project of a clean cluster, changed: {file: [(text, what takes its place)]}."""
    from tests.accept.test_findings import with_changes
    return make_project(classify_sources([Source(*one) for one in with_changes(cluster, changes).items()]))


def test_drbd_waits_for_no_fencing_that_is_off():
    project = changed_project("drbd", {"crm.txt": [("stonith-enabled=true", "stonith-enabled=false")]})
    assert (project.topology.fencing.method, project.topology.storage.drbd[0].fencing) == ("none", "resource-only")


def test_two_disks_of_sbd_are_one_here():
    project = changed_project("sbd", {"sbd": [("by-id/a", "by-id/a;/dev/disk/by-id/b")]})
    assert project.topology.fencing.sbd.luns == ("sbd-1",)
    assert [one.rule for one in project.diagnostics] == ["sbd-disks"]


def test_a_unit_that_feeds_only_some_nodes_is_reached_as_any_device():
    """Its node alone is fenced by it: levels are for all nodes here."""
    project = changed_project("pacemaker", {"crm.txt": [(
        "two stonith:fence_ipmilan \\\n    params ip=10.1.9.2 username=u password=p pcmk_host_list=two",
        "two stonith:fence_apc_snmp \\\n    params ip=10.1.9.2 pcmk_host_map=two:7")]})
    assert (project.topology.fencing.method, dict(project.topology.fencing.pdus), project.diagnostics) == ("ipmi", {}, [])
    assert "two) H='@bmc two@'" in project.files["adopted/files/usr/sbin/fence_apc_snmp"][0]


def test_services_that_wait_for_each_other_are_a_finding_and_no_refusal():
    more = "".join(f"primitive i{number} IPaddr2 params ip=10.1.4.9{number} op monitor interval=10s timeout=20s\n"
                   for number in (1, 2))
    project = with_resources(f"{more}order a inf: i1 i2\norder b inf: i2 i1\n")
    services = project.topology.services
    assert [services["i1"].after, services["i2"].after].count(()) == 1
    assert any("order-in-a-circle" in one.rule for one in project.diagnostics)


def test_sbd_without_a_disk_and_two_nodes_is_refused_with_its_line():
    files = {"crm.txt": "\n".join(line for line in CLEAN["diskless"]["crm.txt"].splitlines() if "three" not in line)}
    with pytest.raises(FencelineError, match=r"crm\.txt:4: SBD without a disk, and two nodes"):
        make_project(classify_sources([Source(*one) for one in files.items()]))


def test_what_is_wrong_among_directors_is_so_on_the_machines():
    """Else the scenario that shows a mistake would be survived."""
    project = adopted("09-haproxy-keepalived")
    stack, service = project.topology.stack, project.topology.services["PUBLIC4"]
    assert (stack.priorities, stack.states, stack.check_weight, service.domain.failback) == (
        {"lb1": 150, "lb2": 100}, {"lb1": "MASTER", "lb2": "MASTER"}, -20, False)
    assert 'When the process of "PUBLIC4" is killed' in project.files["features/acceptance.feature"][0]
    text = keepalived_conf(project.topology, "lb1")
    assert "    weight -20\n" in text and "    nopreempt\n" in text and "    state MASTER\n" in text
    clean = adopted_of({name: text.replace("nopreempt", "").replace("-20", "-60") for name, text in files_of(
        "09-haproxy-keepalived").items()})
    assert (clean.topology.stack.check_weight, clean.topology.services["PUBLIC4"].domain.failback) == (-60, True)


def test_a_weight_in_a_sync_group_that_ignores_it_does_not_matter():
    files = {name: text.replace("sync_group_tracking_weight", "") for name, text in files_of(
        "09-haproxy-keepalived").items()}
    assert adopted_of(files).topology.stack.check_weight == -1


def test_fencing_that_is_for_trying_out_makes_nobody_safe_here_either():
    project = changed_project("pacemaker", {"crm.txt": [("two stonith:fence_ipmilan", "two stonith:external/ssh")]})
    assert 'type="external/ssh"' in project.files["adopted/cib.xml"][0]
    assert not any("external/ssh" in path for path in project.files)


def files_of(name):
    return {str(path.relative_to(CASES / name)): path.read_text() for path in sorted((CASES / name).rglob("*"))
            if path.is_file() and path.name != "expected.yaml"}


def adopted_of(files):
    return make_project(classify_sources([Source(*one) for one in files.items()]))


def test_members_that_no_file_lists_are_those_that_are_named():
    told = {"crm.txt": "primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s timeout=20s\n"
                       "primitive web nginx op monitor interval=10s timeout=30s\nclone webs web\n"
                       "location l ip rule 10: #uname eq one rule 5: #uname eq two\n"}
    project = make_project(classify_sources([Source(name, text) for name, text in told.items()]))
    assert project.topology.cluster_nodes == ("one", "two")
    assert any("one, two, as its constraints name them" in assumed for _, _, assumed in project.questions)
    assert "- web: an instance on every node; starts ocf:heartbeat:nginx; away for" in project.files["adoption.md"][0]


def test_a_cluster_of_which_nobody_names_two_members_is_refused():
    told = "primitive ip IPaddr2 params ip=10.1.4.80\nlocation l ip 10: one\n"
    with pytest.raises(FencelineError, match="names no node, nor does another file"):
        make_project(classify_sources([Source("crm.txt", told)]))


@pytest.mark.parametrize(("agent", "said", "ours"), [
    ("fence_ipmilan", "ip=10.1.9.2 username=u password=p cipher=1 ipport=6230", {"lanplus": "1"}),
    ("fence_ipmilan", "ip=10.1.9.2 password_script=/root/p", {"lanplus": "1", "username": "@bmc-user@"}),
    ("external/ipmi", "ipaddr=10.1.9.2 userid=u interface=lan hostname=two",
     {"interface": "lanplus", "passwd": "@bmc-password@", "hostname": "two"})])
def test_a_device_speaks_to_a_virtual_bmc_whatever_its_own_was_content_with(agent, said, ours):
    """Seen on machines: without lanplus, or without a user, the device never started."""
    crm = CRM.replace("two stonith:fence_ipmilan", f"two stonith:{agent}").replace(
        "ip=10.1.9.2 username=u password=p", said)
    made = make_project(classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]))
    device = next(one for one in parse_xml(Source("x", made.files["adopted/cib.xml"][0])).walk()
                  if one.get("id") == "fence-two")
    told = {one.get("name"): one.get("value") for one in device.walk() if one.tag == "nvpair"}
    assert ours.items() <= told.items() and not {"cipher", "ipport"} & told.keys()


@pytest.mark.parametrize(("order", "kinds"), [("order o ms:promote ip:start\n", ["resource", "vip"]),
                                              ("", ["vip", "resource"])])
def test_an_address_that_waits_for_a_promotion_is_after_what_is_promoted(order, kinds):
    """The judge goes by that order: what is promoted listens before the address is there."""
    crm = CRM.split("primitive fs ")[0] + (
        "primitive db pgsql params rep_mode=sync node_list=\"one two\" master_ip=10.1.4.80 op monitor interval=10s "
        "op monitor interval=9s role=Promoted\nclone ms db meta promotable=true notify=true\n"
        "primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s\ncolocation c inf: ip ms:Promoted\n" + order)
    made = make_project(classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]))
    assert [part.kind for part in made.topology.services["ip"].group] == kinds


@pytest.mark.parametrize(("cards", "left"), [(("eth0", "eth0"), set()), (("ens18", "ens18"), {"ens18"}),
                                             (("eth0", "eth0:1"), set()), (("ens18", "eth0"), {"ens18"})])
def test_every_address_of_the_clients_network_is_on_their_card(cards, left):
    """eth0 is the management's here: an address on it would answer nobody."""
    crm = CRM.replace("params ip=10.1.4.80", f"params ip=10.1.4.80 nic={cards[0]}").replace("location home", (
        f"primitive ip2 IPaddr2 params ip=10.1.4.81 nic={cards[1]} op monitor interval=10s\nlocation home"), 1)
    made = make_project(classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]))
    told = parse_xml(Source("x", made.files["adopted/cib.xml"][0])).walk()
    assert {one.get("value") for one in told if one.get("name") == "nic"} == left
    assert made.topology.networks["service"].device == (next(iter(left), None))
