"""Discovery describes what the machines run. Their answers are those of a real Pacemaker cluster, shortened."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest
import yaml

from fenceline.bring_up.on_demand import ProvisionError
from fenceline.config.formats.patroni import primary_port
from fenceline.core.errors import ClusterError
from fenceline.core.progress import Progress
from fenceline.guest.ssh import Result
from fenceline.model.load import load_with_overrides, parse_topology
from fenceline.model.probes import other_endpoints
from fenceline.provision.discovery import _patroni_file, discover

STORAGE = {
    "nodes": {"san": {"role": "storage"}},
    "networks": {"storage": {"role": "storage", "subnet": "10.9.3.0/24"}},
    "storage": {"iscsi": {"target": "san", "luns": [{"name": "other"}, {"name": "www", "filesystem": None}]}},
}


def primitive(name, agent, **parameters):
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in parameters.items())
    kind = 'class="ocf" provider="heartbeat"' if parameters else 'class="systemd"'
    attributes = f'<instance_attributes id="{name}-attributes">{pairs}</instance_attributes>'
    return f'<primitive id="{name}" {kind} type="{agent}">{attributes}</primitive>'


FILESYSTEM = primitive("fs", "Filesystem", device="/dev/vg/www", directory="/srv/www", fstype="xfs")
VIP, SHOP = primitive("vip", "IPaddr2", ip="192.168.50.200"), primitive("app", "shop")


def discovered(project, resources, **overrides):
    """Return the topology and the entries of not_tested. web1 runs everything."""
    blank = load_with_overrides("web", [project / "topologies"], STORAGE, "the test")
    cib = (
        '<cib validate-with="pacemaker-3.0"><configuration><crm_config/><nodes><node id="1" uname="web1"/>'
        f'<node id="2" uname="web2"/></nodes><resources>{resources}</resources><constraints/></configuration></cib>'
    )
    common = {"pgrep -x pacemakerd": "1", "crmadmin": "DC: web1", "cibadmin": cib, "cfgtool": " addr = 192.168.50.11"}
    answers = {
        "web1": {
            "crm_node": "web1",
            "MOUNTPOINT": "/srv/www",
            "FSTYPE -O rw": "xfs",
            "ip -o addr": "2: eth0 inet 192.168.50.11/24\n2: eth0 inet 192.168.50.200/24",
            "ss -ltnp": "".join(
                f'LISTEN 0 5 0.0.0.0:{port} 0.0.0.0:* users:(("{name}",pid={port},fd=3))\n'
                for name, port in (("sshd", 22), ("java", 8443), ("exporter", 9100))
            ),
            "/proc/8443/cgroup": "0::/system.slice/shop.service",
            "python3 -S": "200",
            "findmnt -nro FSTYPE,SOURCE": "xfs /dev/mapper/vg-www",
            "lsblk -snlpo": "/dev/dm-0\n/dev/sdb",
            "readlink -e /dev/fenceline/www": "/dev/sdb",
        },
        "web2": {"crm_node": "web2", "ip -o addr": "2: eth0 inet 192.168.50.12/24"},
    }

    def session(node):
        def run(command, within=0, check=True):
            known = [*overrides.get(node, {}).items(), *(common | answers[node]).items()]
            out = next((text for part, text in known if part in command), "")
            return Result(command, 0 if out else 1, out, "", 0.0)

        return SimpleNamespace(run=run)

    def poll(condition, within, what, interval_s):
        if not condition():
            raise ClusterError(what)

    found = discover(SimpleNamespace(topology=blank, session=session, poll=poll), Progress(lambda line: None))
    if found.problem:
        raise ProvisionError(found.problem)
    topology = parse_topology(json.loads(blank.model_dump_json()) | found.description, "discovery")
    return topology, list(topology.not_tested)


def test_the_machines_complete_the_description_with_disk_socket_and_link(project):
    topology, not_tested = discovered(project, f'<group id="web">{FILESYSTEM}{VIP}{SHOP}</group>')
    service = topology.services["web"]
    assert (service.filesystem.lun, str(service.vip.address)) == ("www", "192.168.50.200")
    assert (service.daemon.agent, service.port, service.daemon.process) == ("systemd:shop", 8443, "java")
    assert topology.stack.heartbeat_networks(topology) == ("service",)
    assert not_tested == ["whether exporter answers on port 9100: no client probes it"]


def test_an_application_that_is_not_colocated_is_still_expected_at_the_address(project):
    (service,) = discovered(project, VIP + SHOP)[0].services.values()
    assert (service.port, service.vip.probe_port) == (8443, None)


def test_a_mount_on_an_unknown_disk_is_named(project):
    elsewhere = {"MOUNTPOINT": "", "lsblk": "/dev/sdz"}
    topology, not_tested = discovered(project, f'<group id="web">{FILESYSTEM}{VIP}</group>', web1=elsewhere)
    assert topology.services["web"].filesystem is None
    assert "the mounts of /srv/www: it is on no disk of the topology's storage" in not_tested


def test_a_member_without_the_cluster_software_is_an_error(project):
    with pytest.raises(ProvisionError, match="pacemakerd does not run on web2"):
        discovered(project, VIP, web2={"pgrep -x pacemakerd": ""})


def test_an_address_that_clients_cannot_reach_is_an_error(project):
    with pytest.raises(ProvisionError, match="10.1.1.100, the address of vip, is not in the service network"):
        discovered(project, primitive("vip", "IPaddr2", ip="10.1.1.100"))


MOUNTED = {"MOUNTPOINT $(readlink -e /dev/fenceline/www": "/srv/data\n", "FSTYPE -O rw": "ext4\n"}


def test_a_file_system_for_one_node_that_two_have_mounted_is_an_error(project):
    with pytest.raises(ProvisionError, match="web1 and web2 both have /srv/data mounted, which destroys the ext4"):
        discovered(project, VIP, web1=MOUNTED, web2=MOUNTED)
    not_tested = discovered(project, VIP, web1=MOUNTED, web2=MOUNTED | {"FSTYPE -O rw": ""})[1]
    assert "the mounts of /srv/data: it is in the group of no service" in not_tested


def test_another_listener_is_not_taken_for_an_application_without_a_tcp_port(project):
    (service,) = discovered(project, f'<group id="dns">{VIP}{primitive("app", "udpd")}</group>')[0].services.values()
    assert service.vip.probe_port
    assert "whether clients of vip use java on port 8443: a guess" in discovered(project, VIP)[1]


def test_a_second_address_is_probed(project):
    second = primitive("second", "IPaddr2", ip="192.168.50.201")
    addresses = {"ip -o addr": "".join(f"2: eth0 inet 192.168.50.{host}/24\n" for host in (11, 200, 201))}
    topology, _ = discovered(project, f'<group id="web">{VIP}{second}{SHOP}</group>', web1=addresses)
    assert [endpoint.address for endpoint in other_endpoints(topology.services["web"])] == ["192.168.50.201"]


def test_patronis_live_settings_replace_those_of_its_first_start():
    live, first = '{"ttl": 20, "synchronous_mode": true}', "name: a\nbootstrap: {dcs: {ttl: 30, loop_wait: 9}}"
    session = SimpleNamespace(run=lambda command, **_: SimpleNamespace(out=live if "/config" in command else first))
    cluster = SimpleNamespace(poll=lambda *_, **__: None)
    document = yaml.safe_load(_patroni_file(cluster, SimpleNamespace(session=session)))
    assert document == {"name": "a", "bootstrap": {"dcs": {"ttl": 20, "synchronous_mode": True}}}


def test_the_program_of_the_agent_anything_is_probed(project):
    resources = f'<group id="web">{VIP}{primitive("app", "anything", binfile="/usr/bin/java")}</group>'
    started = {"/proc/8443/exe -ef /usr/bin/java": "0::/system.slice/pacemaker.service"}
    (service,) = discovered(project, resources, web1=started)[0].services.values()
    assert (service.daemon.agent, service.port) == ("ocf:heartbeat:anything", 8443)


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="discovery reads only TCP sockets")
def test_an_application_that_uses_udp_is_found(project):
    sockets = {"ss -lunp": 'UNCONN 0 0 0.0.0.0:53 0.0.0.0:* users:(("udpd",pid=53,fd=3))\n'}
    topology, _ = discovered(project, f'<group id="dns">{VIP}{primitive("app", "udpd")}</group>', web1=sockets)
    assert topology.services["dns"].port == 53


@pytest.mark.parametrize(
    ("text", "port"),
    [
        (
            "listen ro\n bind *:5001\n option httpchk /replica\nlisten rw\n bind *:5000\n option httpchk /primary\n",
            5000,
        ),
        ("frontend f\n bind :6432\n default_backend b\nbackend b\n option httpchk OPTIONS /master\n", 6432),
        ("listen stats\n bind *:7000\n # option httpchk /primary\n", None),
    ],
)
def test_clients_of_patroni_take_the_port_on_which_haproxy_leads_to_the_primary(text, port):
    assert primary_port(text) == port


def test_two_resources_with_one_agent_each_get_their_own_socket(project):
    programs = primitive("app", "anything", binfile="/usr/bin/java") + primitive("stats", "anything", binfile="/bin/ex")
    started = {
        f"/proc/{pid}/exe -ef {path}": "0::/system.slice/pacemaker.service"
        for pid, path in ((8443, "/usr/bin/java"), (9100, "/bin/ex"))
    } | {"/cgroup": ""}
    (service,) = discovered(project, f'<group id="web">{VIP}{programs}</group>', web1=started)[0].services.values()
    assert [daemon.port for daemon in service.daemons] == [8443, 9100]
