"""A mistake in the input reaches the machines, or else the topology has an alteration for it."""

import re

import pytest

from fenceline.guest.seed import SeedDisk
from fenceline.impacts.common_impacts import sbd_disks_lost
from fenceline.stacks.pacemaker import sbd
from tests.checks import assert_shell
from tests.config.adopt.runnable_helpers import adopt
from tests.config.clusters import CLEAN, CMAN, COROSYNC, CRM, DRBD, SBD_DUMP
from tests.config.supplied import CLUSTERS

SBD_FILE, DRBD_FILE = "files/etc/default/sbd", "files/etc/drbd.d/r0.res"
DROP_IN = "etc/systemd/system/sbd.service.d/timeout.conf"
DRBD_9 = """\
resource r0 {
  device /dev/drbd0;
  meta-disk internal;
  disk /dev/vg/lun;
  on one { node-id 0; address 10.1.5.1:7789; }
  on two { node-id 1; address 10.1.5.2:7789; }
  connection-mesh { hosts one two; }
  MORE
}
"""


def running(project, path):
    return project.files[f"adopted/{path}"][0]


def alterations(project):
    return {" ".join((*each.matters, *each.faults)): each.change for each in project.topology.alterations}


def changed(files, name, old, new):
    assert old in files[name]
    return files | {name: files[name].replace(old, new)}


def with_sbd(settings, **files):
    return adopt(CLEAN["sbd"] | {"sbd": settings} | files)


def with_drbd_9(more):
    return adopt(CLEAN["drbd"] | {"r0.res": DRBD_9.replace("MORE", more)})


@pytest.mark.parametrize("files", [*map(CLEAN.get, ("pacemaker", "drbd", "sbd", "diskless")), *CLUSTERS.values()])
def test_an_ordinary_cluster_has_no_alteration(files):
    assert alterations(adopt(files)) == {}


# SBD


def test_a_long_start_delay_runs_as_it_is_and_is_reported():
    project = with_sbd('SBD_DEVICE="/dev/disk/by-id/a"\nSBD_DELAY_START=120\n')
    assert "SBD_DELAY_START=120\n" in running(project, SBD_FILE)
    assert project.topology.fencing.sbd.delay_start == 120
    assert project.topology.form_deadline == with_sbd("SBD_DEVICE=/dev/a\n").topology.form_deadline + 240
    assert [(each.rule, each.location) for each in project.diagnostics] == [("sbd-start-timeout", "sbd:2")]


@pytest.mark.parametrize(
    ("timeout", "severities"), [("144", []), ("2min 5s", []), ("infinity", []), ("100", ["error"])]
)
def test_a_drop_in_that_raises_the_start_timeout_runs_and_counts(timeout, severities):
    text = f"[Service]\nTimeoutStartSec={timeout}\n"
    project = with_sbd('SBD_DEVICE="/dev/disk/by-id/a"\nSBD_DELAY_START=120\n', **{DROP_IN: text})
    assert running(project, f"files/{DROP_IN}") == text
    assert [each.severity for each in project.diagnostics] == severities


def test_only_the_first_start_skips_the_delay():
    topology, seed = with_sbd('SBD_DEVICE="/dev/disk/by-id/a"\nSBD_DELAY_START=120\n').topology, SeedDisk()
    sbd.seed_member(topology, "one", seed, "/run/first")
    (line,) = (line for line in seed.setup if "SBD_DELAY_START" in line)
    assert line.startswith("[ ! -e /run/first ] || ") and "ExecStartPost=/bin/rm" in line
    assert_shell(line)


@pytest.mark.parametrize("line", ["SBD_PACEMAKER=no", "SBD_STARTMODE=clean", "SBD_WATCHDOG_DEV=/dev/wachdog"])
def test_the_settings_of_sbd_run_as_they_are(line):
    assert line in running(with_sbd(f"SBD_DEVICE=/dev/disk/by-id/a\n{line}\n"), SBD_FILE)


@pytest.mark.parametrize(
    ("line", "is_used"),
    [("SBD_WATCHDOG_DEV=/dev/null", False), ('SBD_OPTS="-W -W"', False), ("SBD_OPTS=-W", True), ("", True)],
)
def test_a_node_without_a_watchdog_gets_none(line, is_used):
    assert with_sbd(f"SBD_DEVICE=/dev/disk/by-id/a\n{line}\n").topology.fencing.sbd.has_watchdog is is_used


def test_a_long_watchdog_timeout_is_kept():
    dump = SBD_DUMP.replace(": 10", ": 90").replace(": 20", ": 180")
    assert adopt(CLEAN["sbd"] | {"dump.txt": dump}).topology.fencing.sbd.watchdog_timeout == 90


@pytest.mark.parametrize(
    ("disks", "expected"),
    [("/dev/sda", "@1"), ("/dev/sdb;/dev/sda", "@1;@2"), ("/dev/a,/dev/b", "@1,@2"), ("/dev/a;/dev/a", "@1;@1")],
)
def test_sbd_gets_luns_in_the_place_of_its_disks(disks, expected):
    project = with_sbd(f'SBD_DEVICE="{disks}"\n')
    assert running(project, SBD_FILE) == f'SBD_DEVICE="{expected.replace("@", "/dev/fenceline/sbd-")}"\n'
    assert not re.search(r"/dev/sd[a-z]\b", running(project, "setup.sh"))


def test_the_loss_of_one_of_two_disks_stops_the_fencing():
    topology = with_sbd('SBD_DEVICE="/dev/a;/dev/b"\n').topology
    assert sbd_disks_lost(topology, ["sbd-1"]).unfenceable == {"one", "two"}


def test_a_file_system_on_a_name_of_the_kernel_gets_its_lun():
    project = adopt(changed(CLUSTERS["redis"], "crm.txt", "/dev/sdb1", "/dev/sda"))
    assert 'name="device" value="/dev/fenceline/sda"' in running(project, "cib.xml")
    assert " /dev/sda" not in running(project, "setup.sh")


def test_one_file_for_all_members_loses_the_slot_name_of_its_node():
    assert 'SBD_OPTS=""' in running(with_sbd('SBD_DEVICE=/dev/a\nSBD_OPTS="-n one"\n'), SBD_FILE)


def test_a_fence_device_that_names_too_few_disks_gets_no_more():
    files = changed(CLEAN["sbd"], "crm.txt", "pcmk_delay_max=10s", "sbd_device=/dev/b")
    project = adopt(files | {"sbd": 'SBD_DEVICE="/dev/a;/dev/b;/dev/c"\n'})
    assert 'name="sbd_device" value="/dev/fenceline/sbd-2"' in running(project, "cib.xml")


def test_diskless_sbd_keeps_its_dc_deadtime():
    assert "dc-deadtime" not in running(adopt(CLEAN["diskless"]), "cib.xml")


# DRBD


def test_quorum_and_a_third_node_are_named_and_matter_when_a_replica_is_lost():
    third = "on three { node-id 2; address 10.1.5.3:7789; disk none; }"
    project = with_drbd_9("options { quorum majority; on-no-quorum io-error; }\n" + third)
    change = alterations(project)["member-loss replica-loss"]
    assert change.startswith("r0.res:8: DRBD runs without quorum, on-no-quorum, the further node three")
    assert change in project.topology.not_tested
    assert "quorum" not in running(project, DRBD_FILE)


def test_a_pair_with_drbd_9_keeps_its_options_and_gets_no_handler():
    project = with_drbd_9("options { quorum off; } net { fencing resource-only; ko-count 0; } disk { md-flushes no; }")
    text = " ".join(running(project, DRBD_FILE).split())
    assert "disk { fencing resource-only; md-flushes no; } net { ko-count 0; }" in text
    assert "fence-peer" not in text and alterations(project) == {}


def test_the_handlers_of_drbd_9_become_those_of_8():
    project = with_drbd_9('handlers { unfence-peer "/usr/lib/drbd/crm-unfence-peer.9.sh"; }')
    assert 'unfence-peer "/usr/lib/drbd/crm-unfence-peer.sh";' in running(project, DRBD_FILE)


def test_a_device_that_drbd_9_does_not_define_is_not_created():
    files = CLEAN["drbd"] | {"r0.res": DRBD_9.replace("MORE", "").replace("drbd0", "drbd1")}
    assert "/dev/drbd0" not in running(adopt(files), "setup.sh")


# The others


def test_each_member_runs_its_own_corosync_conf():
    other = COROSYNC.replace("token: 3000", "token: 9000")
    project = adopt({"crm.txt": CRM, "one/corosync.conf": COROSYNC, "two/corosync.conf": other})
    assert "token: 9000" in running(project, "nodes/two/files/etc/corosync/corosync.conf")


def test_a_missing_quorum_provider_stays_missing():
    files = changed(CLEAN["pacemaker"], "corosync.conf", "provider: corosync_votequorum", "")
    assert "provider" not in running(adopt(files), "corosync.conf")


def test_two_fence_devices_with_one_address_reach_one_bmc():
    cib = running(adopt(changed(CLEAN["pacemaker"], "crm.txt", "10.1.9.2", "10.1.9.1")), "cib.xml")
    assert re.findall(r"@bmc \w+@", cib) == ["@bmc one@"] * 2


@pytest.mark.parametrize(("setting", "source"), [('system_id_source = "uname"', "uname"), ("locking_type = 1", "none")])
def test_lvm_gets_the_system_id_that_its_file_sets(setting, source):
    project = adopt(CLEAN["pacemaker"] | {"lvm.conf": f"global {{\n{setting}\n}}\n"})
    assert f'system_id_source = "{source}"' in running(project, "files/etc/lvm/lvmlocal.conf")


def test_mysql_keeps_equal_server_ids_and_gets_no_binary_log():
    crm = CRM + "primitive db mysql op monitor interval=9s\nclone dbs db meta promotable=true\n"
    project = adopt({"crm.txt": crm} | {f"{node}/my.cnf": "[mysqld]\nserver-id = 1\n" for node in ("one", "two")})
    assert "\nserver-id = 1" in running(project, "nodes/two/files/etc/mysql/supplied/my-cnf.cnf")
    assert "log_bin" not in running(project, "files/etc/mysql/my.cnf")


def test_postgresql_has_its_own_timeouts_where_the_file_omits_them():
    text = running(adopt(CLUSTERS["postgresql"]), "files/etc/fenceline/replication.conf")
    assert text.index("wal_receiver_timeout = 60s") < text.index("include")


def test_a_ticket_without_booth_is_granted_only_once():
    once, always = adopt({"crm.txt": CLEAN["booth"]["crm.txt"]}), adopt(CLEAN["booth"])
    assert "cib.xml.sig ] || (until crm_ticket" in running(once, "setup.sh")
    assert "\n(until crm_ticket" in running(always, "setup.sh")


PATRONI = CLUSTERS["patroni"]["patroni.yml"]
WITHOUT_SYSCTL = {name: text for name, text in CLUSTERS["haproxy"].items() if name != "sysctl.conf"}
WITHOUT_CHECK = {name: text for name, text in CLUSTERS["haproxy"].items() if name != "check.sh"}
THREE_NODES = {"crm.txt": "node 3: three\n" + CLEAN["drbd"]["crm.txt"], "r0.res": DRBD}
WITHOUT_DLM = re.sub(r"(?m)^.*dlm.*\n", "", CLEAN["gfs2"]["crm.txt"])


@pytest.mark.parametrize(("device", "runs_as"), [("/dev/wachdog", "/dev/wachdog"), ("/dev/watchdog1", "/dev/watchdog")])
def test_patroni_keeps_its_watchdog_device_and_its_rule(device, runs_as):
    project = adopt(CLUSTERS["patroni"] | {"patroni.yml": f"{PATRONI}watchdog: {{device: {device}}}\n"})
    assert f"device: {runs_as}\n" in running(project, "nodes/alpha/files/etc/patroni/config.yml")
    assert [text for path, (text, _) in project.files.items() if path.startswith("adopted/files/etc/udev/")] == [
        CLUSTERS["patroni"]["61-watchdog.rules"]
    ]


@pytest.mark.parametrize(
    ("files", "matters", "words"),
    [
        (changed(CLEAN["pacemaker"], "crm.txt", "stonith-timeout=60s", "maintenance-mode=true"), "always", "mainten"),
        (changed(CLEAN["pacemaker"], "crm.txt", "failure-timeout=300s", "is-managed=false"), "always", "is-managed"),
        (changed(CLEAN["pacemaker"], "crm.txt", " password=p", ""), "fencing", "has no password"),
        (changed(CLEAN["pacemaker"], "crm.txt", " password=p", " password=p privlvl=user"), "fencing", "privilege"),
        (changed(CLEAN["sbd"], "crm.txt", "pcmk_delay_max=10s", "sbd_device=/dev/other"), "fencing", "another name"),
        (CLEAN["sbd"] | {"dump.txt": SBD_DUMP + SBD_DUMP.replace("20", "30")}, "fencing storage-loss", "msgwait"),
        (changed(CLEAN["drbd"], "crm.txt", "drbd_resource=r0", "drbd_resource=r1"), "always", "lack the resource r1"),
        (THREE_NODES, "member-loss storage-loss", "DRBD does not run"),
        (CLEAN["pacemaker"] | {"multipath.conf": "defaults {\nno_path_retry queue\n}\n"}, "storage-loss", "left out"),
        (CLEAN["pacemaker"] | {"corosync-2.conf": COROSYNC.replace("3600", "4000")}, "always", "differs"),
        ({"crm.txt": CRM + "primitive far ocf:pacemaker:remote\n"}, "always", "the node of far"),
        ({"crm.txt": WITHOUT_DLM}, "always", "lock manager"),
        ({"cluster.conf": CMAN.replace("<rm>", '<quorumd label="q"/><rm>')}, "member-loss", "quorum disk"),
        (WITHOUT_SYSCTL, "always", "ip_nonlocal_bind"),
        (WITHOUT_CHECK, "service-kill service-hang", "check.sh"),
        (
            {name: text.replace("lb_kind DR", "lb_kind NAT") for name, text in CLUSTERS["ipvs"].items()},
            "always",
            "ip_f",
        ),
        ({"a.yml": PATRONI, "b.yml": PATRONI.replace("alpha", "beta")}, "member-loss", "a third member"),
        ({"a.yml": PATRONI, "b.yml": PATRONI + "tags: {}\n"}, "always", "same member name"),
        ({"a.yml": PATRONI + "  pre_promote: /bin/false\n"}, "member-loss", "pre_promote"),
        ({"a.yml": PATRONI}, "daemon-hang daemon-kill", "access to the watchdog"),
    ],
)
def test_a_change_that_must_stay_is_an_alteration(files, matters, words):
    assert words in alterations(adopt(files))[matters]
