"""An adopted cluster can come up, its scenarios test each service, and its budget has every configured wait."""

import re
from xml.etree import ElementTree as ET

import pytest

from benchmarks.budget_formula import VARIANTS, pacemaker
from fenceline.config.source.pcs_commands import changed_cib
from fenceline.config.source.tool_readers import refusals
from fenceline.core.errors import FencelineError
from fenceline.model.installation import cib_changes as changes
from tests.config.adopt.runnable_helpers import adopt
from tests.config.source.tools_helpers import TOOLS, in_image

DISK = (
    "primitive fs Filesystem params device={} directory=/srv/data fstype=xfs options=nouuid op monitor interval=20s\n"
)
HANA = (
    "primitive db ocf:suse:SAPHana params SID=T01 InstanceNumber=00 DUPLICATE_PRIMARY_TIMEOUT=7200 {}\n"
    "clone c-db db meta promotable=true\ncolocation with-db 2000: vip c-db:Promoted"
)
REPLICATED = "primitive db {}\nclone c-db db meta promotable=true\ncolocation with-db inf: vip c-db:Promoted"


def cluster(crm, **options):
    """Return the project of two nodes with fencing and the address ``vip``, and the statements ``crm``."""
    return adopt(pacemaker(crm=crm, device="pcmk_delay_max=5"), **options)


def primitive(project, name):
    """Return (the agent's type, its parameters) in the CIB that runs."""
    element = ET.fromstring(project.files["adopted/cib.xml"][0]).find(f".//primitive[@id='{name}']")
    pairs = element.iterfind("instance_attributes/nvpair")
    return element.get("type"), {pair.get("name"): pair.get("value") for pair in pairs}


def scenarios(project):
    return re.findall(r"Scenario: (.*)", project.files["features/acceptance.feature"][0])


def stubs(project):
    return [text.partition(":")[0] for text in project.topology.not_tested if text.endswith(": replaced by stubs")]


def rules(project):
    return {rule: diagnostic.severity for diagnostic in project.diagnostics for rule in diagnostic.rule_ids}


# It comes up


def test_corosync_conf_from_pcs_has_a_version_and_the_vote_of_a_quorum_device():
    script = "pcs cluster setup plain a b\npcs quorum device add model net host=10.1.0.9 algorithm=ffsplit\n"
    project = adopt({"setup.sh": script + "pcs resource create vip IPaddr2 ip=10.1.4.80\n"})
    assert {"version: 2", "votes: 1"} <= set(map(str.strip, project.files["adopted/corosync.conf"][0].splitlines()))


@in_image
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("corosync.conf", "totem {\nversion: 2\ntoken: 1\n}\n"),
        ("cib.xml", '<cib validate-with="pacemaker-3.9"><wrong/></cib>'),
        ("drbd.conf", "resource a { wrong; }\n"),
    ],
)
def test_each_checker_refuses_a_bad_file(name, text):
    assert refusals(TOOLS, {name: text}).keys() == {name}


@pytest.mark.integration
@in_image
def test_adopt_refuses_a_cluster_whose_files_a_checker_refuses():
    with pytest.raises(FencelineError, match=r"would not come up(.|\n)*corosync\.conf: "):
        adopt(pacemaker(totem="token: 1"), tools=TOOLS)


@pytest.mark.integration
@in_image
def test_checkers_accept_the_generated_files_of_keepalived_and_drbd():
    drbd = "primitive d ocf:linbit:drbd params drbd_resource=r0\nms ms-d d meta notify=true\n" + DISK.format(
        "/dev/drbd0"
    )
    assert cluster(drbd, tools=TOOLS).topology.storage.drbd
    assert adopt(VARIANTS["advert_int"], tools=TOOLS).tool_messages == []


@pytest.mark.parametrize(
    ("crm", "state"),
    [
        ("property maintenance-mode=true", "maintenance-mode"),
        ("property stop-all-resources=yes", "stop-all-resources"),
        ("node 1: alpha attributes standby=on\nnode 2: beta", "standby"),
        ("node 1: alpha attributes pgsql-data-status=DISCONNECT\nnode 2: beta", "pgsql-data-status"),
        ("group g vip meta target-role=Stopped", "target-role"),
        ("group g vip meta is-managed=false", "is-managed"),
    ],
)
def test_saved_state_is_reported_and_left_out(crm, state):
    project = cluster(crm)
    assert state not in project.files["adopted/cib.xml"][0] and not project.topology.stack.expected_down
    assert any(text.startswith(f"{state}=") for _, text in project.dispositions.all("left out"))


def test_configuration_that_resembles_saved_state_is_kept():
    project = cluster("primitive s Stateful params standby=on\nms ms-s s meta master-max=2 target-role=Started")
    assert all(name in project.files["adopted/cib.xml"][0] for name in ("standby", "-max", "target-role"))


def test_crmsh_abbreviations_are_read():
    script = "node a\nnode b\ncrm conf prim vip IPaddr2 params ip=10.1.4.80\n"
    assert list(adopt({"setup.sh": "crm configure property a=b\n" + script}).topology.services) == ["vip"]


def test_ping_reaches_the_client_in_place_of_each_host():
    project = cluster('primitive p ocf:pacemaker:pingd params host_list="gw1 gw2"\nclone c-p p')
    assert primitive(project, "p") == ("ping", {"host_list": "192.168.50.9 192.168.50.9"})


def test_a_group_without_anything_to_reach_is_refused_for_that_reason():
    files = pacemaker(crm="primitive a Dummy\nprimitive b Dummy\ngroup pair a b")
    files["crm.txt"] = re.sub("primitive vip.*\n", "", files["crm.txt"])
    with pytest.raises(FencelineError, match="none of its resources is an address, a file system or an application"):
        adopt(files)


# No empty PASS


def test_each_service_is_killed_and_moved():
    project = cluster(
        "primitive ip2 IPaddr2 params ip=10.7.0.201\nprimitive ascs SAPInstance params InstanceName=T01_ASCS00_a\n"
        "primitive ers SAPInstance params InstanceName=T01_ERS10_e IS_ERS=true\n"
        "group g-ers vip ers\ngroup g-ascs ip2 ascs\ncolocation apart -5000: g-ers g-ascs"
    )
    for name in ("g-ers", "g-ascs"):
        titles = (
            "The active node loses power",
            "The service's process is killed",
            "The service is moved to the standby and back",
        )
        assert {f"{title} ({name})" for title in titles} <= set(scenarios(project))
    assert project.topology.stack.avoids == {"g-ers": ["g-ascs"]}


@pytest.mark.parametrize(
    "agent",
    [
        "aws-vpc-move-ip params ip={} routing_table=rtb-1",
        "eip params elastic_ip={}",
        "gcp-vpc-move-vip params alias_ip={}/32",
    ],
)
def test_a_cloud_address_is_added_to_the_interface_and_probed(agent):
    project = cluster(f"primitive route {agent.format('192.168.50.7')}\nprimitive app systemd:shop\ngroup g route app")
    service = project.topology.services["g"]
    assert primitive(project, "route") == ("IPaddr2", {"ip": str(service.vip.address), "cidr_netmask": "24"})
    assert service.is_probed_at_vip


def test_a_cloud_agent_that_routes_the_address_of_an_ipaddr2_is_a_stub():
    project = cluster("primitive route awsvip params secondary_private_ip=192.168.50.200\ngroup g route vip")
    assert primitive(project, "route")[0] == "awsvip" and len(project.topology.services["g"].vips) == 1


@pytest.mark.parametrize("variant", ["defaults", "advert_int", "deadtime"])
def test_an_address_without_an_application_is_probed(variant):
    (service,) = adopt(VARIANTS[variant]).topology.services.values()
    assert service.is_probed_at_vip and service.daemon is None


def test_a_heartbeat_script_gets_a_stub_that_clients_probe():
    project = adopt(VARIANTS["deadtime"] | {"haresources": "alpha IPaddr2::192.168.50.200/24/eth0 shop\n"})
    assert stubs(project) == ["shop"] and project.topology.services["service"].daemon.probe
    assert rules(project) == {"heartbeat-single-link": "note"}


def test_an_untracked_proxy_is_a_warning_and_is_killed():
    project = adopt(VARIANTS["advert_int"] | {"haproxy.cfg": "frontend in\n    bind 192.168.50.200:80\n"})
    assert rules(project)["keepalived-proxy-not-tracked"] == "warning"
    assert "The service's process is killed" in scenarios(project)
    assert not any("vrrp_script" in text for name, (text, _) in project.files.items() if name.endswith("alived.conf"))


def test_the_heartbeat_network_of_keepalived_is_the_one_with_the_adverts():
    assert adopt(VARIANTS["advert_int"]).topology.networks_used_as("heartbeat") == ("service",)


# Real services, and stubs


@pytest.mark.parametrize(
    ("agent", "protocol"),
    [
        ("pgsql params pgdata=/srv/data/pg", "pgsql"),
        ("systemd:postgresql-12", "pgsql"),
        ("mysql params datadir=/srv/data", "mysql"),
        ("lsb:mysqld", "mysql"),
        ("systemd:redis", "redis"),
    ],
)
def test_a_database_on_a_shared_disk_runs_for_real_and_may_lose_nothing(agent, protocol):
    project = cluster(f"{DISK.format('/dev/sdb')}primitive db {agent}\ngroup g fs db vip")
    service = project.topology.services["g"]
    assert (stubs(project), service.protocol, service.guarantees.rpo) == ([], protocol, 0)
    # Data in an empty mount point would hide a missing constraint.
    assert project.files["adopted/files/etc/fenceline/before-start/db.sh"][0].startswith("grep -qF ' /srv/data '")


@pytest.mark.parametrize(
    ("agent", "rpo_s"),
    [
        ('pgsql params rep_mode=sync node_list="alpha beta" master_ip=192.168.50.200', 0),
        ('pgsql params rep_mode=async node_list="alpha beta" master_ip=192.168.50.200', 5),
        ("pgsqlms", 5),
        ("mysql", 5),
        ("redis", 5),
    ],
)
def test_a_replicated_database_runs_for_real(agent, rpo_s):
    topology = cluster(REPLICATED.format(agent)).topology
    assert topology.is_replicated("vip") and topology.services["vip"].guarantees.rpo == rpo_s
    assert topology.stack.promoted_clones == {"vip": "c-db"}


def test_parameters_that_decide_a_failover_are_kept_and_replaced_ones_are_listed():
    agent = (
        'pgsql params rep_mode=sync node_list=alpha master_ip=192.168.50.200 pgctl=/opt/pg_ctl restore_command="cp a"'
    )
    project = cluster(REPLICATED.format(agent))
    assert primitive(project, "db")[1].items() >= {"rep_mode": "sync", "node_list": "alpha"}.items()
    assert any("pgctl is replaced" in text for _, text in project.dispositions.all("stood in"))
    assert any("restore_command is ignored" in text for _, text in project.dispositions.all("ignored"))


NFS = (
    "primitive vg LVM-activate params vgname=nfs vg_access_mode=system_id\n" + DISK.format("/dev/nfs/share") +
    "primitive server nfsserver\nprimitive root exportfs params directory=/srv/data fsid=0 options=ro clientspec=a\n"
    "primitive home exportfs params directory=/srv/data/home fsid=1 options={} clientspec=a\n"
    "group g vg fs server root home vip"
)  # fmt: skip


def test_an_nfs_server_on_lvm_runs_for_real_and_a_client_mounts_it():
    project = cluster(NFS.format("rw"))
    assert project.topology.services["g"].client.path == "/home" and stubs(project) == []
    assert "lvcreate" in project.files["adopted/files/etc/fenceline/before-start/vg.sh"][0]
    assert primitive(project, "fs")[1] == {"device": "/dev/nfs/share", "directory": "/srv/data", "fstype": "ext4"}
    assert "grace time" in project.budget.explanation()


def test_the_grace_time_is_not_in_the_budget_if_no_client_waits_for_it():
    project = cluster(NFS.format("ro"))
    assert project.topology.services["g"].client is None and "grace" not in project.budget.explanation()


def test_a_former_hana_primary_needs_registering_unless_that_is_automated():
    by_hand, automated = (cluster(HANA.format(f"AUTOMATED_REGISTER={value}")) for value in ("false", "true"))
    assert "adopted/repair.sh" in by_hand.files and "adopted/repair.sh" not in automated.files
    assert by_hand.diagnostics[-1].changes[0].pcs == "pcs resource update db AUTOMATED_REGISTER=true"
    assert [text for _, text in by_hand.dispositions.all("ignored")] == [
        "db: the stub ignores SID, DUPLICATE_PRIMARY_TIMEOUT"
    ]


# Budgets and diagnostics


@pytest.mark.parametrize(
    ("variant", "term", "seconds"),
    [
        ("token", "consensus", 12),
        ("consensus", "consensus", 15),
        ("token_coefficient", "token, with token_coefficient", 7),
        ("qdevice", "the quorum device's vote", 11.4),
        ("pcmk_delay_base", "the longest fencing delay", 12),
        ("pcmk_delay_max", "pcmk_delay_max", 2),
        ("delay", "the longest fencing delay", 10),
        ("power_wait", "fencing with fence_ipmilan", 14),
        ("priority-fencing-delay", "priority-fencing-delay", 15),
        ("transition-delay", "transition-delay", 6),
        ("msgwait", "SBD's msgwait", 20),
        ("stonith-watchdog-timeout", "stonith-watchdog-timeout", 30),
    ],
)
def test_the_budget_has_each_configured_wait(variant, term, seconds):
    assert {entry.label: entry.seconds for entry in adopt(VARIANTS[variant]).budget.terms}[term] == seconds


def test_a_budget_that_the_timeouts_exceed_is_an_error():
    assert rules(adopt(VARIANTS["token"], explicit_budget="20s"))["budget-cannot-be-met"] == "error"
    assert "budget-cannot-be-met" not in rules(adopt(VARIANTS["token"], explicit_budget="25s"))


def test_a_very_long_token_gets_a_note_although_the_budget_allows_it():
    assert rules(adopt(pacemaker(totem="token: 90000")))["token-long"] == "note"
    assert "token-long" not in rules(adopt(pacemaker(totem="token: 30000")))


@pytest.mark.parametrize(
    ("members", "meta", "rule", "is_reported"),
    [
        ("clvmd fs", "", "group-out-of-order", False),
        ("app fs", "", "group-out-of-order", True),
        ("app clvmd", "meta ordered=false", "group-not-ordered-or-colocated", True),
        ("app vip", "meta ordered=false", "group-not-ordered-or-colocated", False),
    ],
)
def test_the_order_of_a_group_matters_only_for_storage(members, meta, rule, is_reported):
    others = "primitive clvmd ocf:lvm2:clvmd\nprimitive app systemd:shop\n" + DISK.format("/dev/sdb")
    assert (rule in rules(cluster(f"{others}group g {members} {meta}"))) == is_reported


@pytest.mark.integration
@in_image
@pytest.mark.parametrize(
    ("change", "text"),
    [
        (changes.set_property("no-quorum-policy", "freeze"), 'value="freeze"'),
        (changes.set_parameter("db", "AUTOMATED_REGISTER", "yes"), 'value="yes"'),
        (changes.set_parameter("fence-alpha", "pcmk_delay_max", "17s", is_fence_device=True), 'value="17s"'),
        (changes.set_meta_attribute("vip", "requires", "fencing"), 'name="requires"'),
        (changes.add_monitor("db", 11, "Promoted"), 'interval="11s"'),
        (changes.add_colocation("other", "c-db", is_promoted=True), 'rsc="other"'),
        (changes.add_order("c-db", "vip", is_promoted=True), 'first-action="promote"'),
    ],
)
def test_pcs_accepts_each_kind_of_recommended_change(change, text):
    cib = cluster(f"{HANA.format('')}\nprimitive other Dummy").files["adopted/cib.xml"][0]
    assert text not in cib and text in changed_cib(TOOLS, cib, [change.pcs])


@in_image
def test_a_command_from_an_edited_project_is_not_run():
    with pytest.raises(FencelineError, match="could not be applied"):
        changed_cib(TOOLS, "<cib/>", ["pcs cluster destroy --all"])


@pytest.mark.parametrize("tools", [None, pytest.param(TOOLS, marks=in_image)])
def test_corosync_2_encryption_over_udpu_runs_over_knet(tools):
    project = adopt(pacemaker(totem="transport: udpu\ncrypto_cipher: aes256\ncrypto_hash: sha1"), tools=tools)
    assert "udpu" not in project.files["adopted/corosync.conf"][0]


def test_clients_probe_the_promoted_database_and_not_a_health_check_beside_its_address():
    project = cluster(
        HANA.format("").replace("2000: vip", "2000: g") + "\nprimitive check service:haproxy\ngroup g check vip"
    )
    assert project.topology.services["g"].daemon.agent == "ocf:suse:SAPHana"


def test_indented_output_of_pcs_config_is_read():
    text = (
        "Cluster Name: c\n Pacemaker Nodes:\n  a b\n Resources:\n"
        "  Resource: vip (class=ocf provider=heartbeat type=IPaddr2)\n   Attributes: ip=10.1.4.80\n"
    )
    assert list(adopt({"config.txt": text}).topology.services) == ["vip"]


def test_replicas_that_would_stream_from_a_replica_are_refused():
    crm = REPLICATED.format("pgsql params rep_mode=sync node_list='a b' master_ip=192.168.50.99")
    reader = "\nprimitive reader IPaddr2 params ip=192.168.50.99\ncolocation r inf: reader c-db:"
    with pytest.raises(FencelineError, match="master_ip is the address of reader, which runs on a replica"):
        cluster(f"{crm}{reader}Unpromoted")
    assert primitive(cluster(f"{crm}{reader}Promoted"), "db")[0] == "pgsql"


def test_a_group_may_mount_several_nfs_exports():
    mounts = (f"primitive {name} Filesystem params device=nas:/{name} directory=/srv/{name}" for name in "ab")
    project = cluster("\n".join(mounts) + "\ngroup g a b vip")
    assert [primitive(project, name)[1]["device"].rpartition("/")[2] for name in "ab"] == ["a", "b"]


@pytest.mark.parametrize(("agent", "parameter"), [("fence_sbd", "devices"), ("external/sbd", "sbd_device")])
def test_an_sbd_device_names_the_lun_of_the_test_cluster(agent, parameter):
    project = adopt(pacemaker(agent="", crm=f"primitive sbd stonith:{agent} params {parameter}=/dev/sdc1"))
    assert primitive(project, "sbd")[1][parameter] == "/dev/fenceline/sbd-1"


@pytest.mark.parametrize(
    ("constraint", "avoided"),
    [
        ("colocation r inf: reader c-db:Unpromoted", {"vip"}),
        ("location r reader rule 200: db-status eq HS:sync", {"vip"}),
        ("location r reader 200: beta", set()),
    ],
)
def test_the_address_of_a_replica_gives_way_to_the_primary(constraint, avoided):
    crm = REPLICATED.format("pgsql params rep_mode=sync") + "\nprimitive reader IPaddr2 params ip=192.168.50.99\n"
    assert cluster(crm + constraint).topology.stack.avoided_by("reader") == avoided


def test_the_time_that_commits_wait_for_a_lost_replica_is_the_users():
    files = pacemaker(crm=REPLICATED.format("pgsql params rep_mode=sync"))
    project = adopt(files | {"postgresql.conf": "wal_level = replica\nwal_sender_timeout = 20s\n"})
    installed = "".join(text for name, (text, _) in project.files.items() if name.startswith("adopted/"))
    assert re.findall("wal_sender_timeout.*", installed) == ["wal_sender_timeout = 20s"]


@pytest.mark.parametrize(("value", "delay_s"), [("no", 0), ("yes", 10), ("25", 25), ("216", 216)])
def test_sbd_delay_start_is_kept(value, delay_s):
    files = VARIANTS["stonith-watchdog-timeout"] | {"sbd": f"SBD_WATCHDOG_TIMEOUT=5\nSBD_DELAY_START={value}\n"}
    assert adopt(files).topology.fencing.sbd.delay_start == delay_s


@pytest.mark.parametrize(("interval", "severity"), [("40s", "warning"), ("300s", "error")])
def test_a_usual_monitor_interval_of_storage_is_no_error(interval, severity):
    crm = f"primitive vg LVM params volgrpname=data op monitor interval={interval}\ngroup g vg vip"
    assert rules(cluster(crm))["slow-monitor"] == severity


@pytest.mark.parametrize(
    ("resource", "unit", "package"),
    [("systemd:smb", "smbd", "samba"), ("lsb:postfix", "postfix@-", "postfix"), ("systemd:billing", "billing", None)],
)
def test_a_unit_runs_for_real_if_its_debian_package_is_known(resource, unit, package):
    project = cluster(f"primitive app {resource} op monitor interval=10s\ngroup g vip app")
    assert primitive(project, "app")[0] == unit
    assert project.topology.packages == ({package} if package else set())
    assert bool(stubs(project)) is (package is None)
