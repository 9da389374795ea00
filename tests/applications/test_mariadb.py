"""MariaDB as an application: its configuration and its agent's parameters."""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.applications import mariadb
from fenceline.applications.seeding import agent_parameters, seed_daemon
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.setting_paths import merged
from fenceline.stacks.pacemaker.cib import cib_xml


def topology(**daemon):
    base = load_topology("mysql-iscsi").model_dump(mode="json", exclude_unset=True)
    group = [*base["services"]["mysql"]["group"][:2], {"kind": "daemon", "name": "mariadb", **daemon}]
    return parse_topology(merged(base, {"services": {"mysql": {"group": group}}}), "x")


def test_defaults_and_overrides():
    daemon = topology().services["mysql"].daemon
    assert (daemon.agent, daemon.port, daemon.process_name) == ("ocf:heartbeat:mysql", 3306, "mariadbd")
    other = topology(agent="systemd:mariadb", port=3307).services["mysql"]
    assert (other.daemon.agent, other.port, other.protocol) == ("systemd:mariadb", 3307, "mysql")
    assert load_topology("web-iscsi").services["web"].protocol == "http"


def test_seeded_files(web):
    seed = SeedDisk()
    seed_daemon(seed, topology(), "mysql")
    conf = seed.files["/etc/mysql/my.cnf"][0].splitlines()
    assert {
        "datadir=/data/mysql",
        "port=3306",
        "innodb_flush_log_at_trx_commit=1",
        "init-file=/etc/mysql/fenceline.sql",
    } <= set(conf)
    assert all(line.endswith(";") for line in seed.files["/etc/mysql/fenceline.sql"][0].splitlines())
    assert "/etc/nginx/fenceline-mysql.conf" not in seed.files
    other = SeedDisk()
    seed_daemon(other, web, "web")
    assert "/etc/mysql/my.cnf" not in other.files and "/etc/nginx/fenceline-web.conf" in other.files


def test_sync_off_delays_the_log_flush():
    conf = mariadb.my_cnf(topology(sync=False).services["mysql"])
    assert "innodb_flush_log_at_trx_commit=0" in conf and "innodb_flush_log_at_timeout=600" in conf
    assert "timeout=600" not in mariadb.my_cnf(topology().services["mysql"])


def test_ocf_agent_runs_mariadbd_directly():
    def primitive(**daemon):
        return ET.fromstring(cib_xml(topology(**daemon), "pw")).find(".//primitive[@id='mysql-daemon']")

    resource = primitive()
    assert (resource.get("class"), resource.get("provider"), resource.get("type")) == ("ocf", "heartbeat", "mysql")
    parameters = {pair.get("name"): pair.get("value") for pair in resource.findall("instance_attributes/nvpair")}
    assert parameters == agent_parameters(topology(), "mysql")
    assert parameters["binary"] == "/usr/sbin/mariadbd" and parameters["datadir"] == "/data/mysql"
    unit = primitive(agent="systemd:mariadb")
    assert unit.get("class") == "systemd" and unit.find("instance_attributes") is None
