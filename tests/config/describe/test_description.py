"""A description has the real cluster, also where ``adopt`` must run something else."""

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.describe.description import read_description
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError

CRM = """\
node 1: one
node 2: two
primitive fence stonith:fence_scsi
primitive disk ocf:linbit:drbd params drbd_resource=data
ms disk-clone disk
primitive fs Filesystem params device=/dev/drbd3 directory=/srv/db fstype=ext4
primitive db systemd:mariadb
primitive web systemd:httpd
primitive guest VirtualDomain params config=/etc/guest.xml
primitive vip IPaddr2 params ip=198.18.0.5
group shop fs db web vip
"""
DRBD = """\
resource data {
  device /dev/drbd3; disk /dev/sdb; meta-disk internal;
  on one { address 10.0.0.1:7000; }
  on two { address 10.0.0.2:7000; }
}
"""
KEEPALIVED = """\
vrrp_instance web {
  interface eth0
  virtual_router_id 1
  virtual_ipaddress {
    198.18.0.5
  }
}
virtual_server 198.18.0.5 80 {
  real_server 10.7.0.1 80 {
  }
}
"""


def files(**texts):
    return classify_sources([Source(name.replace("_", "."), text) for name, text in texts.items()])


def test_it_has_the_real_address_agents_port_and_fencing():
    sections = read_description(files(crm_txt=CRM, data_res=DRBD)).cluster.sections()
    filesystem, database, web, vip = sections.services["shop"]["group"]
    assert (filesystem["drbd"], sections.storage["drbd"][0]["port"]) == ("data", 7000)
    assert (database["of"], database["port"], web["agent"]) == ("db", 3306, "systemd:httpd")
    assert (vip["address"], sections.fencing["method"]) == ("198.18.0.5", "scsi")
    assert "config" not in sections.stack


def test_an_unknown_application_gets_no_address_port_or_process():
    (entry,) = read_description(files(crm_txt=CRM)).cluster.sections().services["guest"]["group"]
    assert (entry["agent"], entry["port"], entry.get("process")) == ("ocf:heartbeat:VirtualDomain", None, None)


def test_adopting_it_changes_only_the_test_cluster():
    project = make_project(files(crm_txt=CRM, data_res=DRBD))
    assert str(project.topology.services["shop"].vip.address) != "198.18.0.5"
    assert (project.topology.storage.drbd[0].port, project.topology.fencing.method) == (7788, "ipmi")
    assert (
        project.description.cluster.sections() == read_description(files(crm_txt=CRM, data_res=DRBD)).cluster.sections()
    )


def test_a_virtual_server_has_the_addresses_of_its_real_servers():
    vip, server = read_description(files(keepalived_conf=KEEPALIVED)).cluster.sections().services["web"]["group"]
    assert (vip["address"], server["real_servers"]) == ("198.18.0.5", ["10.7.0.1"])


def test_patroni_gets_no_member_and_no_address_that_its_files_lack():
    text = "scope: pg\nname: db1\netcd3: {host: e}\nrestapi: {listen: a}\npostgresql: {data_dir: /d}\n"
    sections = read_description(files(patroni_yml=text)).cluster.sections()
    assert sections.machines == ["db1"]
    assert [entry["kind"] for entry in sections.services["pgsql"]["group"]] == ["resource"]


def test_a_cluster_that_no_topology_can_describe_still_has_diagnostics():
    description = read_description(files(crm_txt="node 1: one\nnode 2: two\nprimitive idle ocf:pacemaker:Dummy\n"))
    assert description.diagnostics
    with pytest.raises(FencelineError, match="nothing that a client could reach"):
        description.cluster.sections()
