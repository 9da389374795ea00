"""The user's files are what runs. ``python -m benchmarks.supplied_files`` runs the same clusters on machines."""

import re

import pytest
import yaml

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError
from fenceline.model.verdict import Judgement, Verdict
from tests.config.supplied import CLUSTERS, MISTAKES


def adopt(files):
    return make_project(classify_sources([Source(name, text) for name, text in files.items()]))


def running(project):
    """Return the files of the machines, without their comments."""
    files = {path: text for path, (text, _) in project.files.items() if path.startswith("adopted/")}
    return {path: re.sub(r"(?m)^\s*#.*", "", text) for path, text in files.items()}


def moved(name, new_name):
    """Return the cluster with HAProxy, with its file ``name`` at another place."""
    return {new_name if path == name else path: text for path, text in CLUSTERS["haproxy"].items()}


def is_named(project, file, line):
    """Return whether the topology's ``not_tested`` names the whole ``file``, or a range with its ``line``."""
    places = re.search(r"changed or left out \((.*)\)", " ".join(project.topology.not_tested))
    for name, _, ranges in (place.partition(":") for place in places[1].split(", ")) if places else ():
        bounds = [[int(number) for number in part.split("-")] for part in filter(None, ranges.split(","))]
        if name == file and (not bounds or any(pair[0] <= line <= pair[-1] for pair in bounds)):
            return True
    return False


@pytest.mark.parametrize("mistake", MISTAKES, ids=lambda mistake: f"{mistake.cluster}: {mistake.new[:30]}")
def test_a_planted_mistake_reaches_the_machines_or_is_named(mistake):
    project, text = adopt(mistake.files), CLUSTERS[mistake.cluster][mistake.file]
    if mistake.scenario:
        assert running(project) != running(adopt(CLUSTERS[mistake.cluster]))
    else:
        assert is_named(project, mistake.file, text[: text.index(mistake.old)].count("\n") + 1)


@pytest.mark.parametrize("cluster", CLUSTERS)
def test_every_line_runs_unchanged_or_is_named(cluster):
    project = adopt(CLUSTERS[cluster])
    lines = {line for text in running(project).values() for line in text.splitlines()}
    for name, text in CLUSTERS[cluster].items():
        if name in ("crm.txt", "patroni.yml"):  # these run in another syntax
            continue
        for number, line in enumerate(text.splitlines(), 1):
            is_secret = "secret" in line or "sha1 0" in line
            assert line in lines or line.startswith("#") or is_secret or is_named(project, name, number), (name, line)


def test_a_changed_line_is_shown_before_and_after():
    page = adopt(CLUSTERS["nginx"]).files["config/.fenceline/adoption.md"][0]
    assert "`site.conf:2`: `server 192.168.50.11:8080;` runs as `server 198.18.0.10:8080;`" in page


@pytest.mark.parametrize(
    ("files", "named"),
    [
        (CLUSTERS["samba"], "what g answers: clients only connect"),
        (CLUSTERS["own-unit"], "whether app answers"),
        (CLUSTERS["own-unit"] | {"orders.service": "[Service]\nExecStart=/opt/orders\n"}, "app (orders): replaced by"),
        (CLUSTERS["redis"] | {"pgbouncer.ini": "[databases]\nshop = host=db\n"}, "pgbouncer.ini"),
        (CLUSTERS["haproxy"] | {"globals.conf": "global_defs {\n  vrrp_strict\n}\n"}, "globals.conf"),
        (
            {"crm.txt": CLUSTERS["postgresql"]["crm.txt"].replace("/srv/db/data", "/local")},
            "whether writes to g survive",
        ),
        ({"crm.txt": CLUSTERS["redis"]["crm.txt"].replace("/dev/sdb1", "/dev/drbd0")}, "DRBD, which a shared disk"),
        ({"crm.txt": CLUSTERS["postgresql"]["crm.txt"]}, "the settings of app: it runs with generated ones"),
        ({name: text for name, text in CLUSTERS["haproxy"].items() if name != "check.sh"}, "check.sh, which is not"),
        (
            {name: text.replace("200 80", "200 22") for name, text in CLUSTERS["ipvs"].items()},
            "virtual_server 192.168.50.200 22: no client probes it",
        ),
        (
            {name: text.replace("192.168.50.200 80", "fwmark 21") for name, text in CLUSTERS["ipvs"].items()},
            "virtual_server fwmark 21: no client probes it",
        ),
        (CLUSTERS["haproxy"], "the mode of check.sh"),
        (moved("check.sh", "etc/keepalived/scripts/check.sh"), "(etc/keepalived/scripts/check.sh"),
        (moved("check.sh", "lb1/check.sh"), "lb1/check.sh:1"),
        (CLUSTERS["haproxy"] | {"etc/sysctl.d/haproxy": "net.ipv4.ip_nonlocal_bind = 1\n"}, "etc/sysctl.d/haproxy"),
        (
            CLUSTERS["haproxy"] | {"haproxy.cfg": "listen a\n bind 127.0.0.1:80\nlisten b\n bind :8080\n"},
            "whether haproxy answers on port 80",
        ),
        (CLUSTERS["heartbeat"] | {"conf.d/a.cnf": "[mysqld]\nsync_binlog=0\n"}, "which option files"),
        (CLUSTERS["patroni"], "which is not in the input and was added"),
        ({"keepalived.conf": CLUSTERS["ipvs"]["lb1/keepalived.conf"]}, "the second director's own file"),
    ],
)
def test_what_is_replaced_or_not_probed_is_named_with_a_pass(files, named):
    not_tested = adopt(files).topology.not_tested
    assert named in Judgement(Verdict.PASS, not_tested=not_tested).reason


@pytest.mark.parametrize(
    ("cluster", "file", "after", "limit"),
    [
        ("haproxy", "haproxy.cfg", "frontend front", "http-request deny if { sc_http_req_rate(0) gt 100 }"),
        ("haproxy", "haproxy.cfg", "frontend front", "acl abuse src_conn_rate ge 10"),
        ("nginx", "site.conf", "listen 80;", "limit_req zone=one burst=5;"),
    ],
)
def test_a_rate_limit_does_not_shut_out_the_client(cluster, file, after, limit):
    text = CLUSTERS[cluster][file].replace(after, f"{after}\n  {limit}")
    project = adopt(CLUSTERS[cluster] | {file: text})
    assert f"{limit}\n" not in "".join(running(project).values())
    assert is_named(project, file, text.splitlines().index(f"  {limit}") + 1)


def test_an_application_without_files_listens_where_its_check_connects():
    files = {name: text.replace("check.sh", "nginx_check.sh") for name, text in CLUSTERS["nginx"].items()}
    del files["site.conf"], files["check.sh"]
    topology = adopt(files | {"nginx_check.sh": "#!/bin/sh\ncurl -f http://localhost:8080/\n"}).topology
    assert topology.services["front"].daemon.port == 8080


def test_an_included_option_file_overrides_the_one_that_includes_it():
    included = {"conf.d/tuning.cnf": "[mysqld]\ninnodb_flush_log_at_trx_commit=0\n"}
    files = included | CLUSTERS["heartbeat"] | {"my.cnf": CLUSTERS["heartbeat"]["my.cnf"] + "!includedir conf.d\n"}
    text = adopt(files).files["adopted/files/etc/mysql/my.cnf"][0]
    assert text.index("supplied/my") < text.index("supplied/tuning")


def test_a_script_that_is_called_by_a_wrong_path_is_not_put_there():
    assert not any("check.sh" in path for path in running(adopt(moved("check.sh", "etc/keepalivd/check.sh"))))


def test_a_front_end_that_is_bound_to_loopback_by_mistake_is_still_probed():
    text = CLUSTERS["haproxy"]["haproxy.cfg"].replace("192.168.50.200:80", "127.0.0.1:80")
    text += "listen admin\n  bind :8080\n  server admin 10.1.1.6:80\n"
    assert 80 in adopt(CLUSTERS["haproxy"] | {"haproxy.cfg": text}).topology.services["front"].daemon.other_ports


def test_a_stub_does_not_satisfy_a_check_for_a_misspelt_process():
    project = adopt(CLUSTERS["haproxy"] | {"check.sh": "#!/bin/sh\nkillall -0 haprxy\n"})
    assert "haprxy" not in project.files["topologies/vrrp-front.yaml"][0]
    assert {diagnostic.severity for diagnostic in project.diagnostics} <= {"warning", "note"}


def test_a_script_is_installed_where_it_is_called_whatever_its_comment_says():
    script = "### /etc/keepalived/keepalived.conf\n#!/bin/sh\ntrue\n"
    files = adopt(CLUSTERS["haproxy"] | {"check.sh": script}).files
    assert files["adopted/files/etc/keepalived/check.sh"] == (script, 0o755)


def test_a_database_without_a_data_folder_is_on_the_disk_of_its_group():
    project = adopt({"crm.txt": CLUSTERS["postgresql"]["crm.txt"].replace("pgsql params pgdata=/srv/db/data", "mysql")})
    assert project.topology.services["g"].guarantees and is_named(project, "crm.txt", 12)


def test_an_address_does_not_start_after_the_clone_that_is_part_of_its_service():
    crm = CLUSTERS["own-unit"]["crm.txt"].replace("systemd:orders", "systemd:nginx").replace("group g vip app", "")
    topology = adopt({"crm.txt": f"{crm}clone apps app\ncolocation c inf: vip apps\norder o apps vip\n"}).topology
    assert topology.services["vip"].daemon and not topology.services["vip"].after


def test_an_export_without_fsid_blames_the_guest():
    resources = (
        "primitive state Filesystem params device=/dev/sdb1 directory=/var/lib/nfs fstype=ext4\n"
        "primitive data Filesystem params device=/dev/sdc1 directory=/srv/data fstype=ext4\n"
        "primitive server nfsserver\nprimitive export exportfs params directory=/srv/data clientspec=* options=rw\n"
        "primitive vip IPaddr2 params ip=192.168.50.200\ngroup g state data server export vip\n"
    )
    project = adopt({"crm.txt": f"node 1: alpha\nnode 2: beta\n{resources}"})
    assert 'name="fsid"' in project.files["adopted/cib.xml"][0] and "too old" in " ".join(project.topology.not_tested)
    assert "nfs-state-not-shared" not in " ".join(diagnostic.rule for diagnostic in project.diagnostics)


@pytest.mark.parametrize(("cluster", "release"), [("samba", "trixie"), ("postgresql", "bookworm")])
def test_pacemaker_3_gets_a_newer_guest_or_a_remark(cluster, release):
    crm = CLUSTERS[cluster]["crm.txt"].replace("cluster-name=demo", "dc-version=3.0.0-1 cluster-name=demo")
    topology = adopt(CLUSTERS[cluster] | {"crm.txt": crm}).topology
    assert topology.guest.release == release
    assert ("may be too old" in " ".join(topology.not_tested)) is (release == "bookworm")


def test_patroni_keeps_its_own_settings_and_name():
    project = adopt(CLUSTERS["patroni"])
    document = yaml.safe_load(project.files["adopted/nodes/alpha/files/etc/patroni/config.yml"][0])
    assert (project.topology.name, document["scope"], document["bootstrap"]["dcs"]["ttl"]) == ("demo", "demo", 20)


def patroni_with(settings):
    return adopt({"patroni.yml": f"scope: demo\nname: alpha\nbootstrap:\n  dcs:\n    {settings}\npostgresql: {{}}\n"})


@pytest.mark.parametrize(
    ("settings", "field", "expected"),
    [
        ('ttl: "45"', "ttl", 45),
        ("ttl: 45.0", "ttl", 45),
        ("loop_wait: '4'", "loop_wait", 4),
        ('synchronous_mode: "off"', "synchronous_mode", "off"),
        ('synchronous_mode: "False"', "synchronous_mode", "off"),
        ('synchronous_mode: "On"', "synchronous_mode", "on"),
        ("synchronous_mode: quorum", "synchronous_mode", "on"),
        ('{synchronous_mode: yes, synchronous_mode_strict: "false"}', "synchronous_mode", "on"),
        ('failsafe_mode: "no"', "failsafe_mode", False),
    ],
)
def test_a_quoted_setting_means_what_it_means_to_patroni(settings, field, expected):
    assert getattr(patroni_with(settings).topology.stack, field) == expected


@pytest.mark.parametrize("value", ["45s", "", "[45]", ".inf"])
def test_a_timeout_that_patroni_cannot_read_is_refused(value):
    with pytest.raises(FencelineError, match=r"patroni\.yml:5: Patroni cannot read this ttl: give whole seconds"):
        patroni_with(f"ttl: {value}")


@pytest.mark.parametrize(
    ("shop", "other_ports"),
    [
        ("bind 127.0.0.1:80\n server a 10.0.0.1:80", {80: {"http": "/"}}),
        ("bind :443 ssl crt /etc/haproxy/a.pem\n server a 10.0.0.1:80", {443: {"https": "/"}}),
        ("bind 127.0.0.1:80\n stats enable", {}),
        ("bind 127.0.0.1:81\n server a 10.0.0.1:80\nbackend first\n server a 127.0.0.1:81", {}),
    ],
    ids=["on loopback by mistake", "TLS", "statistics", "behind another front end"],
)
def test_each_front_end_of_haproxy_is_probed(shop, other_ports):
    text = f"listen shop\n {shop}\nlisten office\n bind :8080\n server b 10.0.0.2:80\n"
    (service,) = adopt(CLUSTERS["haproxy"] | {"haproxy.cfg": text}).topology.services.values()
    assert (service.port, service.daemon.other_ports) == (8080, other_ports)
