"""The project that `adopt` generates: a valid topology, a runnable feature, and no secrets outside config/."""

import re
import tarfile
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
import yaml

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.describe.description import read_description
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.config.source.input_files import classify_sources, read_input_files
from fenceline.core.errors import FencelineError
from fenceline.core.project import Project
from fenceline.model.load import load_topology
from fenceline.scenario.feature_checks import feature_problems
from tests.config.clusters import CASES, CLEAN, CMAN, COROSYNC, CRM, KEEPALIVED
from tests.config.lint.rules_helpers import with_changes

NAMES = [path.name for path in sorted(CASES.iterdir()) if not path.name.startswith("12")]
SECRETS = (
    "Wq7-chair",
    "tin-drum-88",
    "b7Kq0paper",
    "maple44",
    "velvet-91-hook",
    "n0t-in-the-wiki",
    "sm1-fence",
    "Ocelot_77!",
    "Zs8-ftp-pair-0117",
    "k0rnblum-5",
    "Kelp-3030",
    "apc-Kelp",
    "Reed+Pond7",
)

#: An operation with an invalid attribute name.
INVALID_OPERATION = CLEAN["pacemaker"]["crm.txt"].replace("interval=10s timeout", "{interval=10s timeout")


def adopted(name, **options):
    files = [str(path) for path in sorted((CASES / name).rglob("*")) if path.is_file() and path.name != "expected.yaml"]
    return make_project(read_input_files(files), **options)


def clean_project(cluster, **options):
    return make_project(classify_sources([Source(name, text) for name, text in CLEAN[cluster].items()]), **options)


def with_mountpoint(path):
    text = re.sub(r"directory=\S+", f'directory="{path}"', CLEAN["pacemaker"]["crm.txt"], count=1)
    files = CLEAN["pacemaker"] | {"crm.txt": text}
    return make_project(classify_sources([Source(name, text) for name, text in files.items()]))


@pytest.mark.parametrize("path", ["/srv/my data", "/srv/données"])
def test_a_mountpoint_with_a_space_or_an_accent_keeps_its_checks(path):
    plain, project = with_mountpoint("/srv/plain"), with_mountpoint(path)
    feature, _ = project.files["features/acceptance.feature"]
    assert "never mounted" in feature and feature == plain.files["features/acceptance.feature"][0]
    assert [service.filesystem.mountpoint for service in project.topology.services.values()] == [path]
    assert project.topology.not_tested == plain.topology.not_tested
    assert any(f"mkdir -p '{path}'" in text for text, _ in project.files.values())


def test_a_file_system_that_cannot_be_observed_is_named_as_not_tested():
    not_tested = with_mountpoint("/srv/a;b").topology.not_tested
    assert any(re.fullmatch(r"where the file system \S+ is mounted", text) for text in not_tested), not_tested


def test_members_keep_the_names_of_machines_that_exist():
    names = clean_project("pacemaker").topology.cluster_nodes
    renamed = {name: f"{name}_a.example.com" for name in names}
    pattern = re.compile(rf"(?<![\w-])({'|'.join(names)})(?![\w-])")
    files = [Source(name, pattern.sub(lambda m: renamed[m[0]], text)) for name, text in CLEAN["pacemaker"].items()]
    assert make_project(classify_sources(files)).topology.cluster_nodes == tuple(f"{name}-a" for name in names)
    description = read_description(classify_sources(files), machine_names=[*renamed.values()])
    assert description.cluster.sections().machines == list(renamed.values())


def test_an_adopted_project_keeps_its_runs_for_a_week(tmp_path):
    clean_project("pacemaker").write(tmp_path)
    assert Project.of(tmp_path).keep_days() == 7


def test_rgmanager_service_without_failback_can_be_moved():
    """With a stickiness of INFINITY the service could not be moved, because a move scores no more than that."""
    cib, _ = adopted("10-rhcs-three").files["adopted/cib.xml"]
    assert [
        pair.get("value") for pair in ET.fromstring(cib).iter("nvpair") if pair.get("name") == "resource-stickiness"
    ] == ["10000", "10000"]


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
    assert topology.timing.boot_s >= 30  # Otherwise a fenced node is back before its services have moved.


@pytest.mark.parametrize("name", NAMES)
def test_secrets_are_only_in_the_config_folder(name):
    for path, (text, _) in adopted(name).files.items():
        if not path.startswith("config/"):
            assert [secret for secret in SECRETS if secret in text] == [], path


@pytest.mark.parametrize(
    ("cluster", "old", "new"),
    [
        ("pacemaker", "fstype=ext4", 'fstype=cifs options="user=a,password=Pea-7"'),
        ("pacemaker", "configfile=/etc/apache2/apache2.conf", 'statusurl="http://u:Pea-7@localhost/"'),
        ("pacemaker", "node 1: one", "node 1: one attributes ipmi_password=Pea-7"),
        ("keepalived", "advert_int 1", 'notify "/x.sh --password Pea-7"'),
    ],
)
def test_secret_inside_a_value_is_only_in_the_config_folder(cluster, old, new):
    project = make_project(
        classify_sources([Source(name, text.replace(old, new)) for name, text in CLEAN[cluster].items()])
    )
    for path, (text, _) in project.files.items():
        assert path.startswith("config/") or "Pea-7" not in text, path


@pytest.mark.parametrize("name", NAMES)
def test_adoption_md_lists_every_input_line(name):
    project = adopted(name)
    text = project.files["config/.fenceline/adoption.md"][0]
    for file in project.config.files:
        part = text.partition(f"### {file.name}\n")[2].partition("```\n\n")[0]
        for number, line in enumerate(file.source.text.splitlines(), 1):
            assert not line.strip() or re.search(rf"^ *{number}  \S", part, re.MULTILINE), (file.name, number)


def test_generated_cib_keeps_the_source_settings():
    project = adopted("01-web-iscsi-lvm")
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    ids = {element.get("id") for element in root.iter() if element.tag in ("primitive", "group", "rsc_location")}
    assert {
        "fence-alpha",
        "fence-beta",
        "p-apache",
        "p-fs-www",
        "p-ip-www",
        "p-iscsi-www",
        "p-vg-web",
        "g-web",
        "cli-ban-g-web-on-beta",
        "l-fence-alpha",
        "l-fence-beta",
    } == ids
    apache = root.find(".//primitive[@id='p-apache']")
    assert [(op.get("name"), op.get("timeout")) for op in apache.iter("op")] == [
        ("start", "60s"),
        ("stop", "60s"),
        ("monitor", "20s"),
    ]
    device = root.find(".//primitive[@id='fence-alpha']")
    values = {pair.get("name"): pair.get("value") for pair in device.iter("nvpair")}
    assert (device.get("type"), values["ip"], values["password"], values["pcmk_delay_base"]) == (
        "fence_ipmilan",
        "10.20.9.11",
        "@bmc-password@",
        "8s",
    )
    assert all(
        re.fullmatch(r"[A-Za-z_][\w.-]*", element.get("id"))
        for element in root.iter()
        if element.get("id") and element.tag != "node"
    )
    corosync = project.files["adopted/corosync.conf"][0]
    assert "wait_for_all: 0" in corosync and "ring1_addr: 10.20.2.12" in corosync and "token: 3000" in corosync


def test_unavailable_software_gets_a_stub_of_the_same_name():
    project = adopted("07-git-vmware")
    agent = project.files["adopted/files/usr/sbin/fence_vmware_rest"][0]
    assert "forge-a_prod) H='@bmc forge-a@'" in agent and "sleep 19" in agent
    unit = project.files["adopted/files/etc/systemd/system/gitea.service"][0]
    assert " 3000 " in unit and "/srv/forge" in unit  # The port behind its proxy.
    assert "adopted/files/usr/local/lib/ha/alert_mail.sh" in project.files
    assert "adopted/files/etc/nginx/sites-enabled/forge" in project.files
    assert 'path="/usr/local/lib/ha/alert_mail.sh"' in project.files["adopted/cib.xml"][0]
    assert any("gitea" in text for _, text in project.dispositions.all("stood in"))
    assert "host: @management quorum-host@" in project.files["adopted/corosync.conf"][0]


def test_pdu_outlets_and_fencing_levels_are_kept():
    project = adopted("04-nfs-pair")
    fencing = project.topology.fencing
    assert fencing.levels == (("ipmi",), ("pdu-left", "pdu-right"))
    assert fencing.pdus["pdu-left"].outlets == {3: "nas1", 4: "nas2"}
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    assert [(level.get("target"), level.get("devices")) for level in root.iter("fencing-level")] == [
        ("nas1", "ipmi-nas1"),
        ("nas1", "pdu-left,pdu-right"),
        ("nas2", "ipmi-nas2"),
        ("nas2", "pdu-left,pdu-right"),
    ]
    values = {pair.get("name"): pair.get("value") for pair in root.find(".//primitive[@id='pdu-left']").iter("nvpair")}
    assert values["ip"] == "@pdu pdu-left@" and values["pcmk_delay_base"] == "nas1:6s;nas2:0s"


@pytest.mark.parametrize("name", [name for name in NAMES if name[:2] not in ("08", "09", "10")])
def test_every_operation_has_an_interval_and_every_element_an_id_of_its_own(name):
    root = ET.fromstring(adopted(name).files["adopted/cib.xml"][0])
    assert all(element.get("interval") and element.get("name") for element in root.iter("op"))
    ids = [
        element.get("id")
        for element in root.iter()
        if element.tag not in ("resource_ref", "obj_ref", "role") and element.get("id")
    ]
    assert len(set(ids)) == len(ids)
    named = ("nvpair", "op", "rule", "expression", "resource_set")
    assert all(element.get("id") for element in root.iter() if element.tag in named)


def test_clone_becomes_a_service_on_all_nodes():
    project = adopted("05-gfs2-three")
    services = project.topology.services
    assert {name: service.active for name, service in services.items()} == {"scratch": "all", "spool": "all"}
    assert services["spool"].port == 8080
    assert "vg_scratch" not in project.files["adopted/cib.xml"][0]


def test_fully_qualified_names_are_shortened_everywhere():
    project = adopted("03-mariadb-multipath")
    assert project.topology.cluster_nodes == ("db1", "db2")
    assert "db1.example.net" not in project.files["adopted/cib.xml"][0]
    assert "name: db1\n" in project.files["adopted/corosync.conf"][0]
    assert project.topology.stack.resource_ids == {"grp-mariadb": "grp.mariadb"}
    stubbed = adopted("03-mariadb-multipath", forced_stubs=frozenset({"svc.mariadb"}))
    assert "mariadb 3306 1 30" in stubbed.files["adopted/files/etc/fenceline/standins"][0]


def test_addresses_and_interface_names_are_kept():
    topology = adopted("01-web-iscsi-lvm").topology
    assert topology.networks["service"].device == "eno1"
    assert str(topology.services["g-web"].vip.address) == "10.20.4.80"
    assert {str(address) for address in topology.nodes["beta"].addresses.values()} >= {"10.20.1.12", "10.20.2.12"}


def test_leftover_ban_does_not_restrict_the_domain():
    topology = adopted("01-web-iscsi-lvm").topology
    assert topology.preferred_nodes("g-web") == ("alpha", "beta")


def test_cluster_filesystem_gets_a_page_and_a_rejoin_scenario():
    files = adopted("05-gfs2-three").files
    assert ">/srv/scratch/spool/index.html" in files["adopted/setup.sh"][0]
    assert "Scenario: The lost node rejoins" in files["features/acceptance.feature"][0]


def test_a_service_that_only_one_node_may_run_must_still_survive_its_loss():
    text = "node 1: a\nnode 2: b\nprimitive vip IPaddr2 params ip=192.168.50.200\nlocation ban vip -inf: b\n"
    feature = make_project(classify_sources([Source("crm.txt", text)])).files["features/acceptance.feature"][0]
    assert 'When the power of the active node is cut\n    Then "vip" answers within' in feature
    assert "the standby" not in feature


def test_postgresqls_unit_does_not_wait_for_the_clients_to_leave():
    text = "node 1: a\nnode 2: b\nprimitive vip IPaddr2 params ip=10.0.0.9\nprimitive db lsb:postgresql\ngroup g db vip"
    files = make_project(classify_sources([Source("crm.txt", text)])).files
    assert "KillSignal=SIGINT" in files["adopted/files/etc/systemd/system/postgresql.service"][0]


def test_three_nodes_get_a_quorum_loss_scenario():
    text = adopted("05-gfs2-three").files["features/acceptance.feature"][0]
    assert "no-quorum-policy\n  @acceptance\n  Scenario: Most nodes lose power" in text
    assert text.partition("Scenario: Most nodes")[2].partition("@acceptance")[0].count("the power of node") == 2
    assert "Most nodes" not in adopted("01-web-iscsi-lvm").files["features/acceptance.feature"][0]


def test_dc_scenarios_need_more_than_two_nodes():
    three, two = (adopted(name).files["features/acceptance.feature"][0] for name in ("10-rhcs-three", "04-nfs-pair"))
    for fault in ("the power of the DC is cut", "the DC hangs", "the heartbeat network of the DC is cut"):
        assert f"    When {fault}\n" in three and fault not in two


@pytest.mark.parametrize(
    ("name", "expected_step"),
    [("04-nfs-pair", "no service ran without quorum"), ("09-haproxy-keepalived", "answers within")],
)
def test_one_node_starts_alone(name, expected_step):
    text = adopted(name).files["features/acceptance.feature"][0]
    alone = text.partition("and one node starts alone\n")[2].partition("@acceptance")[0]
    cut, _, started = alone.partition("is switched on")
    assert cut.count("the power of node") == 2 and expected_step in started and started.count("is switched on\n") == 1


def test_pacemaker_1_properties_are_upgraded():
    text = CLEAN["pacemaker"]["crm.txt"] + (
        "property default-action-timeout=77s default-resource-stickiness=42 is-managed-default=true "
        "expected-quorum-votes=2\n"
    )
    project = make_project(
        classify_sources([Source("crm.txt", text), Source("corosync.conf", CLEAN["pacemaker"]["corosync.conf"])])
    )
    root = ET.fromstring(project.files["adopted/cib.xml"][0])
    values = {pair.get("name"): pair.get("value") for pair in root.iter("nvpair")}
    assert values.keys() & {"default-action-timeout", "default-resource-stickiness", "expected-quorum-votes"} == set()
    assert [pair.get("value") for pair in root.find(".//op_defaults").iter("nvpair")] == ["77s"]
    # A value in rsc_defaults takes precedence.
    assert {pair.get("name"): pair.get("value") for pair in root.find(".//rsc_defaults").iter("nvpair")} == {
        "resource-stickiness": "100",
        "is-managed": "true",
    }


def test_stub_can_be_forced():
    project = adopted("01-web-iscsi-lvm", forced_stubs=frozenset({"p-apache"}))
    assert "adopted/files/usr/lib/ocf/resource.d/heartbeat/apache" in project.files
    assert not project.topology.packages
    with pytest.raises(FencelineError, match="--stub apche: no such resource; there are"):
        adopted("01-web-iscsi-lvm", forced_stubs=frozenset({"apche"}))


def with_resources(text, cluster="pacemaker", **options):
    """Return the project of a clean cluster with ``text`` appended to its configuration."""
    files = dict(CLEAN[cluster])
    name = next(name for name in files if name in ("crm.txt", "setup.sh"))
    return make_project(
        classify_sources(
            [
                Source(file_name, content + text if file_name == name else content)
                for file_name, content in files.items()
            ]
        ),
        **options,
    )


def test_two_instances_of_an_application_become_stubs_on_different_ports():
    project = with_resources(
        "primitive web2 apache params configfile=/etc/apache2/two.conf op monitor interval=10s "
        "timeout=20s\nprimitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s\n"
        "group g2 ip2 web2\n"
    )
    ports = [
        next(part.port for part in project.topology.services[name].group if getattr(part, "port", None))
        for name in ("g", "g2")
    ]
    assert len(set(ports)) == 2 and not project.topology.packages
    assert {"web", "web2"} <= {text.partition(" ")[0] for _, text in project.dispositions.all("stood in")}


def test_two_resources_with_one_unit_share_a_stub():
    project = with_resources("".join(f"primitive {name} systemd:ledger op monitor interval=10s\n" for name in "ab"))
    assert any("b: uses the same systemd unit as a" in text for _, text in project.dispositions.all("stood in"))


def test_locks_that_pacemaker_does_not_start_are_started():
    files = {"crm.txt": "\n".join(line for line in CLEAN["gfs2"]["crm.txt"].splitlines() if "dlm" not in line)}
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    assert project.topology.cluster_mountpoints == {"/srv/x"}
    assert "systemctl start dlm" in project.files["adopted/setup.sh"][0]
    assert "start dlm" not in clean_project("gfs2").files["adopted/setup.sh"][0]


def test_project_is_named_after_the_cluster_if_a_file_is_superseded():
    cib = (
        '<cib epoch="2"><configuration><nodes><node id="1" uname="one"/><node id="2" uname="two"/></nodes>'
        '<resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">'
        '<nvpair id="p" name="ip" value="10.1.4.80"/></instance_attributes></primitive></resources>'
        "</configuration></cib>"
    )
    files = {**CLEAN["pacemaker"], "cib.xml": cib}
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    assert project.topology.name == "pair"
    assert project.dispositions.by_file["crm.txt"] == (
        "left out",
        "superseded by cib.xml, which is the cluster's current CIB",
    )


def test_diagnostic_about_a_node_gets_a_scenario_for_that_node():
    """The active node's fence device works, so losing the active node would not demonstrate this diagnostic."""
    project = adopted("11-kvm-hosts")
    assert (
        "# shows cib.xml:198: fence-device-banned\n  @acceptance\n  Scenario: kvm3 loses power\n"
        in project.files["features/acceptance.feature"][0]
    )
    assert "shown by: kvm3 loses its power" in project.files["adoption.md"][0].replace("Shown", "shown")


def test_fencing_devices_keep_their_addresses():
    """In case 04 the BMCs have the storage host's default address, so the storage host gets another."""
    from fenceline.model.addressing import bmc_address, management_address

    project = adopted("04-nfs-pair")
    assert [str(bmc_address(project.topology, node)) for node in ("nas1", "nas2")] == ["172.16.99.41", "172.16.99.42"]
    assert 'name="ip" value="172.16.99.41"' in project.files["adopted/cib.xml"][0]
    assert str(management_address(project.topology, "storage-host")) == "172.16.99.202"
    # The fabric has only one management network, so BMCs in two networks get new addresses.
    elsewhere = classify_sources(
        [Source(name, text.replace("ip=10.1.9.2", "ip=10.1.8.2")) for name, text in CLEAN["pacemaker"].items()]
    )
    assert "@bmc one@" in make_project(elsewhere).files["adopted/cib.xml"][0]


def test_no_file_is_overwritten(tmp_path):
    project = clean_project("pacemaker")
    (tmp_path / "adoption.md").write_text("mine")
    with pytest.raises(FencelineError, match="already exist"):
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
    assert [file.kind for file in files] == ["corosync.conf", "cib"]


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"x.txt": "hello\n"}, "not recognised"),
        (
            {"haproxy.cfg": "backend x\n  server a 10.1.1.1:80 check\n"},
            "the input has only haproxy.cfg: the definition of the cluster's services",
        ),
        ({"x.txt": ""}, "empty"),
        ({"crm.txt": "node 1: {{ name }}\n"}, "template"),
        ({"cib.xml": "<cib><configuration>"}, "the file is incomplete"),
        ({"cib.xml": "<html/>"}, "neither"),
        ({"cib.xml": "<cib/>"}, "no <configuration>"),
        ({"cib.xml": "<cib><configuration><resources/></configuration></cib>"}, "no resources"),
        ({"ha.cf": "node a b\n"}, "haresources together"),
        ({"ha.cf": "node a b\n", "haresources": "# nothing yet\n"}, "haresources has only comments"),
        ({"keepalived.conf": "virtual_server 10.0.0.1 80 {\n}\n"}, "keepalived.conf has no vrrp_instance"),
        ({"drbd.conf": "resource r { on a { address 1.1.1.1:1; } }\n"}, "the definition of the cluster's services"),
        (
            {"haproxy.cfg": "backend a\n    server b 10.0.0.2:80\n"},
            "only haproxy.cfg: the definition of the cluster's services",
        ),
        ({"keepalived.conf": "include conf.d/*.conf\n"}, r"no vrrp_instance(.|\n)*conf.d/\*.conf"),
        ({"cluster.conf": CMAN[: CMAN.index("<rm>")] + "</cluster>"}, "has no service (.|\n)*CIB"),
        ({"cluster.conf": "<cluster><rm><service/></rm></cluster>"}, "has no <clusternode>"),
        ({**CLEAN["pacemaker"], "crm.txt": INVALID_OPERATION}, "crm.txt:14: '{interval' is not a valid CIB attribute"),
        ({"crm.txt": CLEAN["pacemaker"]["crm.txt"], "keepalived.conf": KEEPALIVED}, "two different clusters"),
        ({"crm.txt": CLEAN["pacemaker"]["crm.txt"], "b.txt": CLEAN["pacemaker"]["crm.txt"] + "\n"}, "occurs twice"),
    ],
)
def test_incomplete_input_is_refused_with_one_message(files, message):
    with pytest.raises(FencelineError, match=message):
        make_project(classify_sources([Source(name, text) for name, text in files.items()]))


def test_the_budget_is_in_the_topology_with_its_sum():
    project = clean_project("pacemaker", explicit_budget="33s")
    text = project.files["topologies/pair.yaml"][0]
    assert yaml.safe_load(text)["services"]["g"]["failover_budget"] == "33s"
    assert "set to 33 s by --budget" in text


@pytest.mark.parametrize(
    ("unit", "port"),
    [
        ("postgresql-8.4", 5432),
        ("postgresql@14-main", 5432),
        ("mysqld", 3306),
        ("redis-server", 6379),
        ("tomcat9", 8080),
        ("db2", 50000),
        ("ledger", 7001),
    ],
)
def test_stub_listens_on_the_well_known_port(unit, port):
    project = with_resources(
        "primitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s\ngroup g2 ip2 x\n"
        f"primitive x lsb:{unit} op monitor interval=10s\n"
    )
    assert project.topology.services["g2"].group[-1].port == port


@pytest.mark.parametrize(
    ("location", "nodes", "ordered"),
    [
        ("rule $role=Master 50: #uname eq two", ["two", "one"], True),
        ("role=Promoted 50: two", ["two", "one"], True),
        ("50: two", ["one", "two"], False),
    ],
)
def test_service_inherits_the_preference_of_the_promoted_instance(location, nodes, ordered):
    files = dict(CLEAN["drbd"])
    files["crm.txt"] = files["crm.txt"].replace("location home g 50: one", f"location home ms {location}")
    domain = make_project(classify_sources([Source(*item) for item in files.items()])).topology.services["g"].domain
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


def test_promoted_instance_is_probed_at_one_address():
    services = with_resources(PROMOTED).topology.services
    assert {
        name: [getattr(part, "port", None) for part in service.group]
        for name, service in services.items()
        if name.startswith("ip")
    } == {"ip-w": [5432, None], "ip-w2": [None], "ip-r": [None]}


def test_service_inherits_the_bans_of_its_clone():
    files = dict(CLEAN["gfs2"])
    files["crm.txt"] += (
        "primitive ip IPaddr2 params ip=10.1.4.90\ncolocation with-fs inf: ip fs-clone\n"
        "order after-fs Mandatory: fs-clone ip\nlocation never fs-clone -inf: c\n"
    )
    domain = make_project(classify_sources([Source(*item) for item in files.items()])).topology.services["ip"].domain
    assert (domain.nodes, domain.restricted) == (("a", "b"), True)


def changed_project(cluster, changes):
    """Return the project of a clean cluster with ``changes``: {file name: [(old text, new text)]}."""
    return make_project(classify_sources([Source(*item) for item in with_changes(cluster, changes).items()]))


def test_two_sbd_disks_stay_two():
    project = changed_project("sbd", {"sbd": [("by-id/a", "by-id/a;/dev/disk/by-id/b")]})
    assert project.topology.fencing.sbd.luns == ("sbd-1", "sbd-2")
    assert [diagnostic.rule for diagnostic in project.diagnostics] == ["sbd-disks"]


def test_pdu_for_only_some_nodes_becomes_a_fence_stub():
    """In a topology, each fencing level must cover all nodes."""
    project = changed_project(
        "pacemaker",
        {
            "crm.txt": [
                (
                    "two stonith:fence_ipmilan \\\n    params ip=10.1.9.2 username=u password=p pcmk_host_list=two",
                    "two stonith:fence_apc_snmp \\\n    params ip=10.1.9.2 pcmk_host_map=two:7",
                )
            ]
        },
    )
    assert (project.topology.fencing.method, dict(project.topology.fencing.pdus), project.diagnostics) == (
        "ipmi",
        {},
        [],
    )
    assert "two) H='@bmc two@'" in project.files["adopted/files/usr/sbin/fence_apc_snmp"][0]


def test_order_cycle_is_a_diagnostic_and_not_an_error():
    more = "".join(
        f"primitive i{number} IPaddr2 params ip=10.1.4.9{number} op monitor interval=10s timeout=20s\n"
        for number in (1, 2)
    )
    project = with_resources(f"{more}order a inf: i1 i2\norder b inf: i2 i1\n")
    services = project.topology.services
    assert [services["i1"].after, services["i2"].after].count(()) == 1
    assert any("order-cycle" in diagnostic.rule for diagnostic in project.diagnostics)


def test_sbd_without_a_disk_and_two_nodes_is_refused_with_its_line():
    files = {"crm.txt": "\n".join(line for line in CLEAN["diskless"]["crm.txt"].splitlines() if "three" not in line)}
    with pytest.raises(FencelineError, match=r"crm\.txt:4: diskless SBD cannot fence safely in a two-node cluster"):
        make_project(classify_sources([Source(*item) for item in files.items()]))


def test_fence_agent_for_testing_runs_unchanged():
    project = changed_project("pacemaker", {"crm.txt": [("two stonith:fence_ipmilan", "two stonith:external/ssh")]})
    assert 'type="external/ssh"' in project.files["adopted/cib.xml"][0]
    assert not any("external/ssh" in path for path in project.files)


def files_of(name):
    return {
        str(path.relative_to(CASES / name)): path.read_text()
        for path in sorted((CASES / name).rglob("*"))
        if path.is_file() and path.name != "expected.yaml"
    }


def project_from(files):
    return make_project(classify_sources([Source(*item) for item in files.items()]))


def test_members_are_inferred_from_constraints():
    files = {
        "crm.txt": "primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s timeout=20s\n"
        "primitive web nginx op monitor interval=10s timeout=30s\nclone webs web\n"
        "location l ip rule 10: #uname eq one rule 5: #uname eq two\n"
    }
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    assert project.topology.cluster_nodes == ("one", "two")
    assert any("one, two, inferred from its constraints" in assumed for _, _, assumed in project.questions)
    assert "- web: an instance on every node; starts ocf:heartbeat:nginx; down for" in project.files["adoption.md"][0]


def test_cluster_with_fewer_than_two_inferred_members_is_refused():
    crm = "primitive ip IPaddr2 params ip=10.1.4.80\nlocation l ip 10: one\n"
    with pytest.raises(FencelineError, match="names no node, and neither does any other file"):
        make_project(classify_sources([Source("crm.txt", crm)]))


@pytest.mark.parametrize(
    ("agent", "parameters", "expected"),
    [
        ("fence_ipmilan", "ip=10.1.9.2 username=u password=p cipher=1 ipport=6230", {"lanplus": "1"}),
        ("fence_ipmilan", "ip=10.1.9.2 password_script=/root/p", {"lanplus": "1", "username": "@bmc-user@"}),
        (
            "external/ipmi",
            "ipaddr=10.1.9.2 userid=u interface=lan hostname=two",
            {"interface": "lanplus", "passwd": "@bmc-password@", "hostname": "two"},
        ),
    ],
)
def test_ipmi_device_gets_the_login_of_the_virtual_bmc(agent, parameters, expected):
    """Without lanplus or without a user, the device never starts."""
    crm = CRM.replace("two stonith:fence_ipmilan", f"two stonith:{agent}").replace(
        "ip=10.1.9.2 username=u password=p", parameters
    )
    project = make_project(classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]))
    device = next(
        element
        for element in parse_xml(Source("x", project.files["adopted/cib.xml"][0])).walk()
        if element.get("id") == "fence-two"
    )
    values = {element.get("name"): element.get("value") for element in device.walk() if element.tag == "nvpair"}
    assert expected.items() <= values.items() and not {"cipher", "ipport"} & values.keys()


@pytest.mark.parametrize(
    ("order", "kinds"), [("order o ms:promote ip:start\n", ["resource", "vip"]), ("", ["vip", "resource"])]
)
def test_address_ordered_after_a_promotion_comes_last(order, kinds):
    """The judge relies on this order: the promoted instance listens before the address is up."""
    crm = CRM.split("primitive fs ")[0] + (
        'primitive db pgsql params rep_mode=sync node_list="one two" master_ip=10.1.4.80 op monitor interval=10s '
        "op monitor interval=9s role=Promoted\nclone ms db meta promotable=true notify=true\n"
        "primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s\ncolocation c inf: ip ms:Promoted\n" + order
    )
    project = make_project(
        classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]), forced_stubs=frozenset({"db"})
    )
    assert [part.kind for part in project.topology.services["ip"].group] == kinds


@pytest.mark.parametrize(
    ("cards", "left"),
    [
        (("eth0", "eth0"), {"eth0"}),
        (("ens18", "ens18"), {"ens18"}),
        (("eth0", "eth0:1"), {"eth0"}),
        (("ens18", "eth0"), {"ens18"}),
    ],
)
def test_service_addresses_use_the_service_interface(cards, left):
    crm = CRM.replace("params ip=10.1.4.80", f"params ip=10.1.4.80 nic={cards[0]}").replace(
        "location home",
        (f"primitive ip2 IPaddr2 params ip=10.1.4.81 nic={cards[1]} op monitor interval=10s\nlocation home"),
        1,
    )
    project = make_project(classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)]))
    elements = parse_xml(Source("x", project.files["adopted/cib.xml"][0])).walk()
    assert {element.get("value") for element in elements if element.get("name") == "nic"} == left
    assert project.topology.networks["service"].device == (next(iter(left), None))


@pytest.mark.parametrize("case", ["cib-colocation-without-score", "cib-node-attribute"])
def test_a_colocation_that_pacemaker_may_ignore_is_still_expected_to_hold(case):
    """Two services would hide the mistake: each could run on its own node, and no client would probe the second."""
    folder = Path(__file__).parents[1] / "formats" / "cases" / case
    [service] = make_project(read_input_files([str(folder / "cib.xml")])).topology.services.values()
    assert len(service.group) == 2
