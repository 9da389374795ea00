"""Cases derived from published configurations, and variations of them."""

import pytest

from fenceline.config.formats.source import decode_source
from fenceline.config.source.file_kinds import detect_kind
from fenceline.core.errors import FencelineError
from tests.config.formats.files import adopted, source

NODES = "node 1: alpha\nnode 2: beta\n"
VIPS = "".join(f"primitive {name} IPaddr2 params ip=192.168.50.20{index}\n" for index, name in enumerate("vw"))


@pytest.mark.parametrize(
    ("order", "after"),
    [
        ("v:stop w:stop", {"v": ("w",), "w": ()}),
        ("v:stop w:stop symmetrical=false", {"v": (), "w": ()}),
        ("v:stop w:start", {"v": (), "w": ()}),
    ],
)
def test_stop_order_is_the_reverse_start_order(order, after):
    topology, notes = adopted(source("crm", f"{NODES}{VIPS}order o inf: {order}\n"))
    assert {name: item.after for name, item in topology.services.items()} == after


MIRROR = "primitive d ocf:linbit:drbd params drbd_resource=r0\nms m d meta notify=true\n"


@pytest.mark.parametrize("device", ["/dev/data-vg/www", "/dev/mapper/data--vg-www"])
def test_logical_volume_on_drbd_maps_to_the_drbd_resource(device):
    topology, notes = adopted(
        source(
            "crm",
            (
                f"{NODES}{MIRROR}{VIPS}primitive g LVM params volgrpname=data-vg\nprimitive f Filesystem params "
                f"device={device} directory=/srv/www fstype=ext4\ngroup s g f v\ncolocation c inf: s m:Master\n"
                "order o inf: m:promote s:start\n"
            ),
        )
    )
    assert topology.services["s"].filesystem.drbd == "r0"
    assert topology.storage.iscsi is None
    topology, _ = adopted(
        "r2-ha.cf",
        source("haresources", ("node1 drbddisk::r0 LVM::vg Filesystem::/dev/vg/www::/srv/www::ext4 192.168.50.200\n")),
    )
    assert topology.services["service"].filesystem.drbd == "r0"


@pytest.mark.parametrize("resource", ["c", "d"])
def test_two_masters_are_noted_and_the_device_stays_on_drbd(resource):
    """See cib-two-primaries: the file system must not get a separate disk."""
    meta = {"c": "", "d": "", resource: " meta master-max=2"}
    topology, notes = adopted(
        source(
            "crm",
            (
                f"{NODES}primitive d ocf:linbit:drbd params drbd_resource=r0{meta['d']}\nms c d{meta['c']}\n"
                "primitive f "
                "Filesystem params device=/dev/drbd0 directory=/srv/x fstype=ext4\ncolocation k inf: f c:Master\n"
                "order o inf: c:promote f:start\n"
            ),
        )
    )
    assert topology.services["f"].filesystem.drbd == "r0"
    assert topology.storage.drbd[0].dual_primary is (resource == "c")


@pytest.mark.parametrize(
    "location",
    [
        "l t 100: beta",
        "l /^[vw]$/ 100: beta",
        "l { v w } 100: beta",
        "l t rule 10: #uname eq alpha rule 20: #uname eq beta",
    ],
)
def test_location_target_forms(location):
    topology, _ = adopted(source("crm", f"{NODES}{VIPS}tag t v w\nlocation {location}\n"))
    assert {item.domain.nodes for item in topology.services.values()} == {("beta", "alpha")}


PCMK = (
    '<cluster name="c"><cman two_node="1" expected_votes="1"/><totem token="20000"/><clusternodes>'
    '<clusternode name="alpha" nodeid="1"><altname name="a2"/></clusternode><clusternode name="beta" nodeid="2">'
    '<altname name="b2"/></clusternode></clusternodes>{}</cluster>'
)


def test_cman_two_node_needs_two_nodes():
    text = PCMK.format('<rm><service name="s"><ip address="10.0.0.200"/></service></rm>')
    topology, notes = adopted(source("c", text.replace("<clusternodes>", '<clusternodes><clusternode name="c"/>')))
    assert topology.stack.quorum.policy == "majority"


RULES = "location l x rule 200: #uname eq db1 rule 100: #uname eq db2\n"
ADDRESS = "primitive x IPaddr2 params ip=192.168.50.200\n"
MULTICAST = "totem {\n interface {\n  bindnetaddr: 192.168.50.0\n }\n}\nquorum {\n provider: corosync_votequorum\n}\n"
MIRRORED = (
    "resource r0 {\n device /dev/drbd0;\n disk /dev/sdb;\n on db1 { address 10.0.0.1:7788; }\n"
    " on db2 { address 10.0.0.2:7788; }\n}\n"
)


@pytest.mark.parametrize(
    "files",
    [
        [source("crm", ADDRESS + RULES)],
        [source("crm", ADDRESS + RULES), source("corosync.conf", MULTICAST)],
        [source("crm", ADDRESS), source("corosync.conf", MULTICAST), source("r0.res", MIRRORED)],
    ],
)
def test_unlisted_nodes_are_inferred(files):
    topology, notes = adopted(*files)
    assert topology.cluster_nodes == ("db1", "db2")


def test_single_inferred_node_is_not_a_cluster():
    with pytest.raises(FencelineError, match="names no node"):
        adopted(source("crm", f"{ADDRESS}location l x 50: db1\n"))


def test_default_values_get_no_note():
    text = (
        f"{NODES}{ADDRESS.rstrip()} op monitor interval=10s on-fail=restart meta is-managed=true "
        "allow-migrate=false\nproperty startup-fencing=true stop-all-resources=false\n"
    )
    _, notes = adopted(source("crm", text))
    assert not any("not expressed" in note for note in notes), notes


def test_go_template_in_a_script_is_allowed():
    text = f"#!/bin/bash\nIP=$(docker inspect -f '{{{{ .NetworkSettings.IPAddress }}}}' a)\ncrm configure {ADDRESS}"
    assert detect_kind(source("setup.sh", text)).name == "crm"
    with pytest.raises(FencelineError, match="setup.sh:2: {{ vip }}: it is a template"):
        detect_kind(source("setup.sh", "#!/bin/bash\npcs resource create x IPaddr2 ip={{ vip }}\n"))


def test_keepalive_below_the_minimum():
    topology, notes = adopted(
        source("ha.cf", "node a b\nkeepalive 10ms\ndeadtime 200ms\nbcast eth0\n"),
        source("haresources", "a 192.168.50.200 nginx\n"),
    )
    assert topology.stack.keepalive == 0.05


def test_heartbeats_minutes_and_seconds():
    topology, _ = adopted(
        source("ha.cf", "node a b\nkeepalive 2sec\ndeadtime 1m\ninitdead 3min\nbcast eth0\n"),
        source("haresources", "a 192.168.50.200 nginx\n"),
    )
    assert (topology.stack.keepalive, topology.stack.deadtime, topology.stack.initdead) == (2, 60, 180)


PING = (
    f"{NODES}{ADDRESS}primitive p ocf:pacemaker:ping params host_list=10.0.0.1 multiplier=100 dampen=5s "
    "op monitor interval=10s timeout=60s\nclone ps p\n"
)


@pytest.mark.parametrize(
    "more", ["", "location l x rule -inf: not_defined pingd and pingd lte 0\n", "location l x rule 200: pingd gt 0\n"]
)
def test_ping_without_a_rule_is_noted(more):
    topology, notes = adopted(source("crm", PING + more))
    assert topology.stack.ping is None


def test_custom_address_agent_becomes_a_vip():
    topology, notes = adopted(
        source(
            "crm",
            f"{NODES}primitive x ocf:suse:aws-vpc-move-ip params ip=192.168.50.200 "
            "routing_table=r op monitor interval=60s\n",
        )
    )
    assert str(topology.services["x"].vip.address) == "192.168.50.200"


MIRRORED_GROUP = (
    f"{NODES}{MIRROR}primitive f Filesystem params device=/dev/drbd0 directory=/x fstype=ext4\n"
    "colocation c inf: f m:Master\norder o m:promote f:start\n"
)


@pytest.mark.parametrize(
    ("location", "nodes", "words"),
    [
        ("l m rule $role=Master 50: #uname eq beta", ("beta", "alpha"), ""),
        ("l m role=Promoted -inf: alpha", ("beta",), ""),
        ("l m 50: beta", ("alpha", "beta"), "it is about m"),
        (
            "drbd-fence-by-handler-r0-m m rule $role=Master -inf: #uname ne beta",
            ("alpha", "beta"),
            "left over from an outage",
        ),
    ],
)
def test_promotion_preference_applies_to_the_service(location, nodes, words):
    topology, notes = adopted(source("crm", f"{MIRRORED_GROUP}location {location}\n"))
    assert topology.services["f"].domain.nodes == nodes


@pytest.mark.parametrize(
    ("rule", "nodes"),
    [
        ("-inf: site ne south", ("beta",)),
        ("50: site eq south and defined site", ("beta", "alpha")),
        ("-inf: not_defined site", ("alpha", "beta")),
        ("-inf: load ne 3", ("alpha", "beta")),
    ],
)
def test_rules_on_permanent_node_attributes(rule, nodes):
    listed = "node 1: alpha attributes site=north\nnode 2: beta attributes site=south\n"
    topology, notes = adopted(source("crm", f"{listed}{ADDRESS}location l x rule {rule}\n"))
    assert topology.services["x"].domain.nodes == nodes


def test_booleans_and_names_of_older_versions():
    text = f"{NODES}{ADDRESS.rstrip()} meta is_managed=1 allow-migrate=no resource_stickiness=100\n"
    topology, notes = adopted(source("crm", f"{text}location l x 50: beta\n"))
    assert not topology.services["x"].domain.failback
    assert not any("x: " in note and "not expressed" in note for note in notes), notes


def test_crm_transcript_is_read_without_its_output():
    text = (
        f"ha1:~ # crm configure property stonith-enabled=false\n[root@ha1 ~]# crm configure\ncrm(live)configure# "
        f"{ADDRESS}WARNING: x: default timeout 20s for start is smaller than the advised 90\n"
        "crm(live)configure# primitive w nginx \\\n    op monitor interval=9s\ncrm(live)configure# commit\n"
        "crm(live)configure# quit\nbye\nha1:~ # crm status\nStack: corosync\n"
    )
    topology, notes = adopted(source("x", text), source("r0.res", MIRRORED))
    assert (list(topology.services), topology.services["w"].daemon.monitor) == (["x", "w"], 9.0)
    assert topology.fencing.method == "none" and not any("not expressed" in note for note in notes), notes


def test_a_group_has_all_its_addresses_and_disks():
    text = "".join(
        f"primitive f{name} Filesystem params device=/dev/vg/{name} directory=/{name} fstype=ext4\n" for name in "ab"
    )
    topology, notes = adopted(source("crm", f"{NODES}{VIPS}{text}group g fa v fb w\n"))
    assert [part.kind for part in topology.services["g"].group] == ["filesystem", "vip", "filesystem", "vip"]
    assert not any("left out" in note for note in notes)


DISK = "primitive f{0} Filesystem params device={1} directory=/{0} fstype=ext4\n"


@pytest.mark.parametrize(
    ("scores", "sticky", "failback", "is_noted"),
    [
        ((300, 200, 100), 50, True, False),
        ((300, 200, 100), 150, False, True),
        ((300, 200, 100), 250, False, False),
        ((0, 0, -500), 0, False, False),
        ((100, 0, 0), 0, True, False),
        ((0, 0, 0), 0, False, False),
    ],
)
def test_failback_depends_on_the_lead_over_the_second_node(scores, sticky, failback, is_noted):
    locations = "".join(f"location l{node} x {points}: {node}\n" for node, points in zip("abc", scores, strict=True))
    topology, notes = adopted(
        source("crm", f"node a\nnode b\nnode c\n{ADDRESS}{locations}rsc_defaults resource-stickiness={sticky}\n")
    )
    assert topology.services["x"].domain.failback is failback


@pytest.mark.parametrize(
    ("operation", "monitor"), [("interval=0s timeout=9s", 0), ("timeout=9s", 0), ("interval=5s", 5)]
)
def test_monitor_without_an_interval_is_only_a_probe(operation, monitor):
    topology, notes = adopted(source("crm", f"{NODES}primitive v IPaddr2 params ip=10.0.0.200 op monitor {operation}"))
    assert topology.services["v"].vips[0].monitor == monitor


def test_nodes_listed_by_address_get_inferred_names():
    nodes = "".join(f"node {{\n ring0_addr: 10.1.1.{number}\n nodeid: {number}\n}}\n" for number in (1, 2))
    corosync = source("corosync.conf", f"totem {{\n version: 2\n}}\nnodelist {{\n{nodes}}}\n")
    topology, notes = adopted(corosync, source("crm", f"{VIPS}location here v 50: beta\nlocation there w 50: alpha\n"))
    assert list(topology.nodes) == ["alpha", "beta"]


def test_typographic_quotes_and_dashes_are_undone():
    text = "pcs property set –f cib stonith-enabled=“false” # – as „typed“\npcs cluster setup –name ‘x’ a b\n"
    assert decode_source("p.sh", text.encode()).text == (
        'pcs property set -f cib stonith-enabled="false" # – as "typed"\npcs cluster setup --name \'x\' a b\n'
    )
    assert "“" in decode_source("cib.xml", "<cib a='“'/>".encode()).text


def test_prompt_before_crm_output_is_ignored():
    _, notes = adopted(source("crm.txt", f"alpha:~ # crm configure show\n{NODES}{VIPS}"))
    assert not any("not expressed" in note for note in notes)
