"""attach.yaml has the ports of the cluster's own files, so that a live fault drops the right traffic."""

from unittest.mock import MagicMock

import pytest

from fenceline.config.adopt.attach_settings import _Mapper
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from tests.config.clusters import COROSYNC, DRBD_CRM


def mapped(sources, names):
    """Return the settings for the members ``names``, whose configuration is ``sources``."""
    members = [MagicMock(output=lambda command: "", interface=lambda device: device) for _ in names]
    for member, name in zip(members, names, strict=True):
        member.name = name
    return _Mapper(make_project(classify_sources(sources)), members).settings()


@pytest.mark.parametrize(
    "hosts",
    [
        "on one { address ipv4 10.1.5.1:7801; }\n on two { address ipv4 10.1.5.2:7802; }",
        "on one { address ipv6 [FD00::1]:7801; }\n on two { address ipv6 [FD00::2]:7802; }",
        "on one { address 10.1.5.1:7801; } # address 10.1.5.1:7000;\n on two { address 10.1.5.2:7802; }",
        "on one { node-id 0; }\n on two { node-id 1; }\n"
        " connection { host one address 10.1.5.1:7801; host two address 10.1.5.2:7802; }",
    ],
)
def test_the_ports_of_drbd_and_corosync(hosts):
    files = {
        "crm.txt": DRBD_CRM,
        "corosync.conf": COROSYNC.replace("totem {", "totem {\ninterface {\nlinknumber: 0\nmcastport:6000\n}"),
        "drbd.conf": f"resource r0 {{\n device /dev/drbd0; disk /dev/sdb; meta-disk internal;\n {hosts}\n}}\n",
    }
    traffic = mapped([Source(name, text) for name, text in files.items()], ["one", "two"])["traffic"]
    assert traffic["drbd-r0"] == ["tcp/7801", "tcp/7802"]
    assert ["udp/5404-5412", "udp/5999-6007"] in traffic.values()


def test_the_adverts_of_each_director_are_on_the_interface_in_its_own_file():
    devices = {"lb1.example.org": "ens1", "lb2.example.org": "ens2"}
    instance = (
        "vrrp_instance A {{\n interface {}\n virtual_router_id 5\n virtual_ipaddress {{\n 192.0.2.5 dev eth0\n}}\n}}"
    )
    sources = [Source(f"{name}/keepalived.conf", instance.format(device)) for name, device in devices.items()]
    nodes = mapped(sources, devices)["nodes"].values()
    assert {node["name"]: node["networks"]["heartbeat"] for node in nodes} == devices
