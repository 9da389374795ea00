"""Cases derived from published configurations, and variations of them."""

import pytest

from fenceline.config.source.file_kinds import detect_kind
from fenceline.config.formats.source import decode_source
from fenceline.core.errors import FencelineError
from tests.importers.files import imported, source

NODES = "node 1: alpha\nnode 2: beta\n"
VIPS = "".join(f"primitive {name} IPaddr2 params ip=192.168.50.20{index}\n" for index, name in enumerate("vw"))
SETUP = "#!/bin/bash\npcs cluster setup demo alpha beta\n"
VIP = "pcs resource create v IPaddr2 ip=192.168.50.200\n"


@pytest.mark.parametrize(
    "text",
    [
        f'if [[ $HOSTNAME = "alpha" ]]; then\n{VIP}fi\n',
        f'if [ "$(hostname -s)" = beta ]; then\n:\nelse\n{VIP}fi\n',
        f'me=$(uname -n)\nif [ "$me" = alpha ]; then\n{VIP}fi\n',
        f'[ "$(hostname)" != alpha ] && exit 0\n{VIP}',
        f'if [ "$(hostname)" != alpha ]; then\n exit 0\nfi\n{VIP}',
        f'[ "$HOSTNAME" = alpha ] && {VIP}',
        f"case $(hostname) in\n alpha)\n {VIP} ;;\n beta) : ;;\nesac\n",
    ],
)
def test_hostname_branches_all_configure_the_cluster(text):
    topology, draft = imported(source("p.sh", SETUP + text))
    assert list(topology.services) == ["v"]
    assert not any("not read" in note for note in draft.notes)


@pytest.mark.parametrize("question", ["[[ $REPLY =~ ^[Yy]$ ]]", '[ "$answer" = "yes" ]', '[[ "${REPLY}" == [yY] ]]'])
def test_confirmation_prompt_is_answered_with_yes(question):
    topology, _ = imported(source("p.sh", f'{SETUP}read -p "Sure? " answer\nif {question}; then\n{VIP}fi\n'))
    assert list(topology.services) == ["v"]


def test_per_node_values_are_unknown():
    branches = "if [ $(hostname) = alpha ]; then\nip=192.168.50.1\nelse\nip=192.168.50.2\nfi\n"
    _, draft = imported(source("p.sh", f"{SETUP}{VIP}{branches}pcs resource create w IPaddr2 ip=$ip\n"))
    assert any("ip=$ip: unknown variable" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("order", "after"),
    [
        ("v:stop w:stop", {"v": ("w",), "w": ()}),
        ("v:stop w:stop symmetrical=false", {"v": (), "w": ()}),
        ("v:stop w:start", {"v": (), "w": ()}),
    ],
)
def test_stop_order_is_the_reverse_start_order(order, after):
    topology, draft = imported(source("crm", f"{NODES}{VIPS}order o inf: {order}\n"))
    assert {name: item.after for name, item in topology.services.items()} == after
    assert any("rsc_order o" in note for note in draft.notes) is not any(after.values())


MIRROR = "primitive d ocf:linbit:drbd params drbd_resource=r0\nms m d meta notify=true\n"


@pytest.mark.parametrize("device", ["/dev/data-vg/www", "/dev/mapper/data--vg-www"])
def test_logical_volume_on_drbd_maps_to_the_drbd_resource(device):
    topology, draft = imported(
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
    assert any("without the volume group in between" in note for note in draft.notes)
    topology, _ = imported(
        "r2-ha.cf",
        source("haresources", ("node1 drbddisk::r0 LVM::vg Filesystem::/dev/vg/www::/srv/www::ext4 192.168.50.200\n")),
    )
    assert topology.services["service"].filesystem.drbd == "r0"


def test_drbd_resource_without_convertible_users_is_noted():
    _, draft = imported(
        source(
            "crm",
            (
                f"{NODES}{MIRROR}{VIPS}primitive t iSCSITarget params iqn=x\ngroup s t v\n"
                "colocation c inf: s m:Master\norder o inf: m:promote s:start\n"
            ),
        )
    )
    assert any("m: none of the resources on the DRBD resource r0 can be converted" in note for note in draft.notes)


def test_missing_nodes_error_lists_skipped_commands():
    text = "#!/bin/sh\nif [ -e /etc/x ]; then\n crm configure node alpha\nfi\ncrm configure primitive v IPaddr2\n"
    with pytest.raises(FencelineError, match=r"names no node(.|\n)*crm configure node alpha"):
        imported(source("crm", text))


@pytest.mark.parametrize("resource", ["c", "d"])
def test_two_masters_are_noted_and_the_device_stays_on_drbd(resource):
    """See cib-two-primaries: the file system must not get a separate disk."""
    meta = {"c": "", "d": "", resource: " meta master-max=2"}
    topology, draft = imported(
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
    assert any("master-max=2: without effect" in note for note in draft.notes) is (resource == "d")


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
    topology, _ = imported(source("crm", f"{NODES}{VIPS}tag t v w\nlocation {location}\n"))
    assert {item.domain.nodes for item in topology.services.values()} == {("beta", "alpha")}


@pytest.mark.parametrize("resource", ["v", "resource%v", "regexp%^v$"])
def test_pcs_location_target_forms(resource):
    topology, _ = imported(source("p.sh", f"{SETUP}{VIP}pcs constraint location {resource} prefers beta\n"))
    assert topology.services["v"].domain.nodes == ("beta", "alpha")


PCMK = (
    '<cluster name="c"><cman two_node="1" expected_votes="1"/><totem token="20000"/><clusternodes>'
    '<clusternode name="alpha" nodeid="1"><altname name="a2"/></clusternode><clusternode name="beta" nodeid="2">'
    '<altname name="b2"/></clusternode></clusternodes>{}</cluster>'
)


def test_cman_under_pacemaker_sets_members_votes_and_times():
    topology, _ = imported(source("crm", VIPS), source("cluster.conf", PCMK.format("")))
    assert topology.cluster_nodes == ("alpha", "beta") and len(topology.networks_with("heartbeat")) == 2
    assert (topology.stack.token, topology.stack.quorum.policy, topology.stack.quorum.wait_for_all) == (
        20.0,
        "two_node",
        False,
    )
    with pytest.raises(FencelineError, match="of two clusters"):
        imported(source("crm", VIPS), source("cluster.conf", PCMK.format('<rm><service name="s"/></rm>')))


def test_cman_two_node_needs_two_nodes():
    text = PCMK.format('<rm><service name="s"><ip address="10.0.0.200"/></service></rm>')
    topology, draft = imported(source("c", text.replace("<clusternodes>", '<clusternodes><clusternode name="c"/>')))
    assert topology.stack.quorum.policy == "majority"
    assert any("two_node 1: " in note and "3 nodes" in note for note in draft.notes)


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
    topology, draft = imported(*files)
    assert topology.cluster_nodes == ("db1", "db2")
    assert any("the CIB lists no node: using the nodes" in note for note in draft.notes)


def test_single_inferred_node_is_not_a_cluster():
    with pytest.raises(FencelineError, match="names no node"):
        imported(source("crm", f"{ADDRESS}location l x 50: db1\n"))


WEB = f"{NODES}{ADDRESS}primitive w nginx op monitor interval=10s\nclone everywhere w meta interleave=true\n"


def test_a_web_server_that_is_cloned_runs_on_every_node():
    topology, draft = imported(source("crm", f"{WEB}colocation c inf: x everywhere\norder o everywhere x\n"))
    web, address = topology.services["everywhere"], topology.services["x"]
    assert (web.active, web.daemon.name, web.daemon.monitor) == ("all", "nginx", 10)
    assert (address.colocated_with, address.after) == (("everywhere",), ("everywhere",))
    assert not any("<clone>" in note or "interleave" in note for note in draft.notes)


def test_all_active_service_has_no_constraints():
    topology, draft = imported(
        source("crm", f"{WEB}colocation c inf: everywhere x\norder o x everywhere\nlocation l everywhere -inf: alpha\n")
    )
    assert topology.services["everywhere"].after == topology.services["everywhere"].colocated_with == ()
    assert sum("is on every node" in note for note in draft.notes) == 3, draft.notes


@pytest.mark.parametrize(("score", "apart", "together"), [("-inf", ("g",), ()), ("inf", (), ("g",))])
def test_colocation_of_two_drbd_clones_applies_to_their_services(score, apart, together):
    text = NODES + "".join(
        f"primitive d{name} ocf:linbit:drbd params drbd_resource=r{name}\nms m{name} d{name}\n"
        f"primitive f{name} Filesystem params device=/dev/drbd/by-res/r{name} directory=/srv/{name} fstype=ext4\n"
        f"primitive i{name} IPaddr2 params ip=192.168.50.20{index}\ngroup {name} f{name} i{name}\n"
        f"colocation c{name} inf: {name} m{name}:Master\norder o{name} inf: m{name}:promote {name}:start\n"
        for index, name in enumerate("gh")
    )
    topology, draft = imported(source("crm", f"{text}colocation both {score}: mh:Master mg:Master\n"))
    assert (topology.services["h"].apart_from, topology.services["h"].colocated_with) == (apart, together)
    assert not any("both" in note for note in draft.notes)


def test_default_values_get_no_note():
    text = (
        f"{NODES}{ADDRESS.rstrip()} op monitor interval=10s on-fail=restart meta is-managed=true "
        "allow-migrate=false\nproperty startup-fencing=true stop-all-resources=false\n"
    )
    _, draft = imported(source("crm", text))
    assert not any("not expressed" in note for note in draft.notes), draft.notes


def test_go_template_in_a_script_is_allowed():
    text = f"#!/bin/bash\nIP=$(docker inspect -f '{{{{ .NetworkSettings.IPAddress }}}}' a)\ncrm configure {ADDRESS}"
    assert detect_kind(source("setup.sh", text)).name == "crm"
    with pytest.raises(FencelineError, match="setup.sh:2: {{ vip }}: it is a template"):
        detect_kind(source("setup.sh", "#!/bin/bash\npcs resource create x IPaddr2 ip={{ vip }}\n"))


def test_unrecognised_file_does_not_block_conversion():
    _, draft = imported(source("crm", NODES + ADDRESS), source("install.sh", "#!/bin/sh\nyum install pacemaker\n"))
    assert "install.sh: not recognised: the file is ignored" in draft.notes
    with pytest.raises(FencelineError, match="there is only ha.cf .ha.cf., x .not recognised.: give"):
        imported(source("ha.cf", "node a b\nkeepalive 1\n"), source("x", "hello you\n"))


def test_keepalive_below_the_minimum():
    topology, draft = imported(
        source("ha.cf", "node a b\nkeepalive 10ms\ndeadtime 200ms\nbcast eth0\n"),
        source("haresources", "a 192.168.50.200 nginx\n"),
    )
    assert topology.stack.keepalive == 0.05
    assert "ha.cf:2: keepalive 10ms: the minimum in a topology is 50ms" in draft.notes


def test_heartbeats_minutes_and_seconds():
    topology, _ = imported(
        source("ha.cf", "node a b\nkeepalive 2sec\ndeadtime 1m\ninitdead 3min\nbcast eth0\n"),
        source("haresources", "a 192.168.50.200 nginx\n"),
    )
    assert (topology.stack.keepalive, topology.stack.deadtime, topology.stack.initdead) == (2, 60, 180)


PING = (
    f"{NODES}{ADDRESS}primitive p ocf:pacemaker:ping params host_list=10.0.0.1 multiplier=100 dampen=5s "
    "op monitor interval=10s timeout=60s\nclone ps p\n"
)


@pytest.mark.parametrize(
    ("rule", "expected_rule"),
    [
        ("-inf: not_defined pingd or pingd lte 0", "must"),
        ("-inf: pingd lt 100", "must"),
        ("pingd: defined pingd", "prefer"),
    ],
)
def test_connectivity_rules(rule, expected_rule):
    topology, draft = imported(source("crm", f"{PING}location l x rule {rule}\n"))
    ping = topology.stack.ping
    assert (ping.hosts, ping.rule, ping.services, ping.monitor, ping.dampen) == (
        ("client",),
        expected_rule,
        ("x",),
        10,
        5,
    )
    assert not any("rsc_location" in note for note in draft.notes), draft.notes


def test_each_rule_of_a_location_applies_independently():
    topology, draft = imported(
        source(
            "crm", f"{PING}location l x rule 200: #uname eq beta \\\n  rule -inf: not_defined pingd or pingd lt 100\n"
        )
    )
    assert (topology.stack.ping.rule, topology.services["x"].domain.nodes) == ("must", ("beta", "alpha"))
    assert not any("rsc_location" in note for note in draft.notes), draft.notes


@pytest.mark.parametrize(
    "more", ["", "location l x rule -inf: not_defined pingd and pingd lte 0\n", "location l x rule 200: pingd gt 0\n"]
)
def test_ping_without_a_rule_is_noted(more):
    topology, draft = imported(source("crm", PING + more))
    assert topology.stack.ping is None
    assert any("ps: not expressed: no service has a connectivity rule" in note for note in draft.notes)


def test_unused_drbd_resources_get_a_mount_point():
    topology, draft = imported(source("crm", f"{NODES}primitive d ocf:linbit:drbd params drbd_resource=www\nms m d\n"))
    assert topology.services["www"].filesystem.drbd == "www"
    assert any("nothing is on the DRBD resource www" in note for note in draft.notes)
    with pytest.raises(FencelineError, match="no primitive and no group"):
        imported(
            source(
                "crm",
                f"{NODES}primitive d ocf:linbit:drbd params drbd_resource=www\nms m d\n"
                "primitive f Filesystem params device=/dev/drbd0 directory=/x fstype=ext4\n"
                "clone c f\n",
            )
        )


def test_custom_address_agent_becomes_a_vip():
    topology, draft = imported(
        source(
            "crm",
            f"{NODES}primitive x ocf:suse:aws-vpc-move-ip params ip=192.168.50.200 "
            "routing_table=r op monitor interval=60s\n",
        )
    )
    assert str(topology.services["x"].vip.address) == "192.168.50.200"
    assert "crm:3: x: aws-vpc-move-ip: replaced by IPaddr2" in draft.notes


SERVED = "primitive f Filesystem params device=/dev/sdb1 directory=/srv/x fstype=ext4\n" + ADDRESS
EXPORT = "primitive e exportfs params directory=/srv/x fsid=7 clientspec=*\n"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            f"{SERVED}{EXPORT}primitive n systemd:nfs-server\nclone c n\ngroup g f e x\norder o c g\n",
            "runs on every node",
        ),
        (f"{SERVED}{EXPORT}group g f e x\n", "runs on every node"),
        (f"{SERVED}primitive n nfsserver\ngroup g f n x\n", "/etc/exports is not read"),
    ],
)
def test_nfs_server_is_completed(text, words):
    topology, draft = imported(source("crm", NODES + text))
    assert [part.kind for part in topology.services["g"].group] == ["filesystem", "daemon", "export", "vip"]
    assert any(words in note for note in draft.notes) and not any("rsc_order" in note for note in draft.notes)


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
    topology, draft = imported(source("crm", f"{MIRRORED_GROUP}location {location}\n"))
    assert topology.services["f"].domain.nodes == nodes
    assert any("rsc_location" in note and words in note for note in draft.notes) is bool(words)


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
    topology, draft = imported(source("crm", f"{listed}{ADDRESS}location l x rule {rule}\n"))
    assert topology.services["x"].domain.nodes == nodes
    assert any("it has rules" in note for note in draft.notes) is ("load" in rule)
    assert any("attribute site" in note for note in draft.notes) is ("load" in rule)


@pytest.mark.parametrize(
    "text",
    ["crm configure {}crm node standby beta\n", "pcs resource create v IPaddr2 ip=10.0.0.200\npcs node standby beta\n"],
)
def test_the_state_of_a_node_that_another_file_lists(text):
    nodes = "".join(f"node {{\n name: {name}\n}}\n" for name in ("alpha", "beta"))
    _, draft = imported(source("s.sh", text.format(ADDRESS)), source("corosync.conf", f"nodelist {{\n{nodes}}}\n"))
    assert any(
        note.startswith(
            "s.sh:2: attribute standby=on of the node beta: not expressed: the node runs no resources in the source"
        )
        for note in draft.notes
    ), draft.notes


def test_sbd_without_a_disk_fences():
    _, draft = imported(source("crm", f"{NODES}{ADDRESS}property stonith-watchdog-timeout=10\n"))
    assert any("reset by its watchdog" in note for note in draft.notes)
    assert not any("would start no resource" in note for note in draft.notes)


def test_booleans_and_names_of_older_versions():
    text = f"{NODES}{ADDRESS.rstrip()} meta is_managed=1 allow-migrate=no resource_stickiness=100\n"
    topology, draft = imported(source("crm", f"{text}location l x 50: beta\n"))
    assert not topology.services["x"].domain.failback
    assert not any("x: " in note and "not expressed" in note for note in draft.notes), draft.notes


def test_crm_transcript_is_read_without_its_output():
    text = (
        f"ha1:~ # crm configure property stonith-enabled=false\n[root@ha1 ~]# crm configure\ncrm(live)configure# "
        f"{ADDRESS}WARNING: x: default timeout 20s for start is smaller than the advised 90\n"
        "crm(live)configure# primitive w nginx \\\n    op monitor interval=9s\ncrm(live)configure# commit\n"
        "crm(live)configure# quit\nbye\nha1:~ # crm status\nStack: corosync\n"
    )
    topology, draft = imported(source("x", text), source("r0.res", MIRRORED))
    assert (list(topology.services), topology.services["w"].daemon.monitor) == (["x", "w"], 9.0)
    assert topology.fencing.method == "none" and not any("not expressed" in note for note in draft.notes), draft.notes


def test_a_group_has_all_its_addresses_and_disks():
    text = "".join(
        f"primitive f{name} Filesystem params device=/dev/vg/{name} directory=/{name} fstype=ext4\n" for name in "ab"
    )
    topology, draft = imported(source("crm", f"{NODES}{VIPS}{text}group g fa v fb w\n"))
    assert [part.kind for part in topology.services["g"].group] == ["filesystem", "vip", "filesystem", "vip"]
    assert not any("left out" in note for note in draft.notes)


DISK = "primitive f{0} Filesystem params device={1} directory=/{0} fstype=ext4\n"


@pytest.mark.parametrize(
    ("text", "mirrors"),
    [
        (DISK.format("a", "/dev/drbd/by-res/web/0"), ["web"]),
        (DISK.format("a", "/dev/drbd4"), ["drbd4"]),
        (
            DISK.format("a", "/dev/drbd0") + DISK.format("b", "/dev/drbd1") + f"{MIRROR}group g fa fb\n"
            "colocation c inf: g m:Master\norder o m:promote g:start\n",
            ["r0", "drbd1"],
        ),
    ],
)
def test_drbd_device_without_a_clone_is_still_drbd(text, mirrors):
    """DRBD 9 promotes resources automatically, and a resource may have several volumes."""
    topology, _ = imported(source("crm", NODES + text))
    assert [part.drbd for item in topology.services.values() for part in item.filesystems] == mirrors
    assert topology.storage.iscsi is None


def test_predecessor_of_a_promotion_starts_first():
    text = f"{MIRRORED_GROUP}{ADDRESS}colocation d inf: m:Master x\norder p x m:promote\n"
    topology, draft = imported(source("crm", text))
    (service,) = topology.services.values()
    assert [part.kind for part in service.group] == ["vip", "filesystem"]
    assert not any("rsc_order" in note or "no order" in note for note in draft.notes), draft.notes


def test_devices_that_always_switch_off():
    text = "".join(
        f"primitive s{node} stonith:fence_ipmilan params pcmk_host_list={node} pcmk_reboot_action=off\n"
        for node in ("alpha", "beta")
    )
    topology, draft = imported(source("crm", NODES + ADDRESS + text))
    assert topology.fencing.action == "off" and not any("reboot_action" in note for note in draft.notes)


LOCKS = (
    "primitive l ocf:pacemaker:controld\nprimitive s Filesystem params device={} directory=/shared fstype={} "
    "options=acl\n"
)


@pytest.mark.parametrize(
    ("text", "fstype"),
    [
        (f"{LOCKS.format('/dev/sdb1', 'ocfs2')}group g l s\nclone c g meta interleave=true\n", "ocfs2"),
        (f"{LOCKS.format('/dev/vg/x', 'gfs2')}clone cl l\nclone c s\norder o cl c\ncolocation k inf: c cl\n", "gfs2"),
        (
            f"{LOCKS.format('/dev/drbd0', 'gfs2')}clone cl l\nclone c s\n{MIRROR.rstrip()} master-max=2\norder o cl c\n"
            "colocation k inf: c m:Master\norder p m:promote c:start\n",
            "gfs2",
        ),
    ],
)
def test_a_cluster_file_system_is_mounted_on_every_node(text, fstype):
    topology, draft = imported(source("crm", f"{NODES}{text}{ADDRESS}colocation z inf: x c\norder y c x\n"))
    shared = topology.services["c"]
    assert (shared.active, shared.filesystem.options, topology.services["x"].after) == ("all", "acl", ("c",))
    assert topology.filesystem_type(shared.filesystem) == fstype
    assert topology.stack.quorum.without_quorum == "freeze"
    assert all(item.dual_primary for item in topology.storage.drbd)
    assert not any("rsc_" in note or "<clone>" in note or "master-max" in note for note in draft.notes), draft.notes


def test_the_lock_manager_takes_one_link():
    nodes = "".join(f"node {{\n name: {name}\n ring0_addr: {name}0\n ring1_addr: {name}1\n}}\n" for name in "ab")
    topology, draft = imported(
        source("crm", f"{LOCKS.format('/dev/sdb1', 'gfs2')}group g l s\nclone c g\n"),
        source("corosync.conf", f"nodelist {{\n{nodes}}}\n"),
    )
    assert len(topology.networks_with("heartbeat")) == 1 and any(
        "2 links: only one is kept" in note for note in draft.notes
    )


def test_pcs_options_may_precede_the_agent():
    topology, _ = imported(
        source(
            "p.sh",
            f"{SETUP}pcs resource create v --group g IPaddr2 ip=10.0.0.200\n"
            "pcs resource create w --group g nginx op monitor interval=7s\n",
        )
    )
    assert [part.kind for part in topology.services["g"].group] == ["vip", "daemon"]


def test_anti_colocation_with_a_promoted_clone():
    topology, _ = imported(source("crm", f"{MIRRORED_GROUP}{ADDRESS}colocation n -inf: x m:Master\n"))
    assert topology.services["x"].apart_from == ("f",)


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
    topology, draft = imported(
        source("crm", f"node a\nnode b\nnode c\n{ADDRESS}{locations}rsc_defaults resource-stickiness={sticky}\n")
    )
    assert topology.services["x"].domain.failback is failback
    assert any("x: when a better node returns, it fails back from c" in note for note in draft.notes) is is_noted


@pytest.mark.parametrize(
    ("netmask", "prefix"),
    [("24", ""), ("", ""), ("255.255.255.0", ""), ("27", "/27"), ("32", "/32"), ("255.255.0.0", "/16")],
)
def test_an_address_has_the_prefix_of_its_network(netmask, prefix):
    files = {
        "crm": [source("crm", f"{NODES}primitive v IPaddr2 params ip=10.0.0.200 cidr_netmask={netmask or 24}\n")],
        "hb": ["r2-ha.cf", source("haresources", f"node1 IPaddr::10.0.0.200{netmask and '/' + netmask}/eth0 nginx\n")],
    }
    for kind, text in files.items():
        _, draft = imported(*text)
        notes = [note for note in draft.notes if "the prefix of its network" in note]
        assert [f"10.0.0.200{prefix}:" in note for note in notes] == [True] * bool(prefix), kind


@pytest.mark.parametrize(
    ("operation", "monitor"), [("interval=0s timeout=9s", 0), ("timeout=9s", 0), ("interval=5s", 5)]
)
def test_monitor_without_an_interval_is_only_a_probe(operation, monitor):
    topology, draft = imported(source("crm", f"{NODES}primitive v IPaddr2 params ip=10.0.0.200 op monitor {operation}"))
    assert topology.services["v"].vips[0].monitor == monitor
    assert any("v has no monitor operation" in note for note in draft.notes) is not bool(monitor)


def test_rule_condition_is_not_a_parameter():
    rule = "rule role=Started date in start=2009-05-26 end=2010-05-26 or date gt 2014-01-01"
    _, draft = imported(source("crm", f"{NODES}primitive v IPaddr2 params ip=10.0.0.200 params {rule} nic=eth2\n"))
    assert [note for note in draft.notes if "depends on a rule" in note] == [
        "crm:3: nic=eth2: depends on a rule: not expressed"
    ]


def test_quorum_device_added_before_setup_is_kept():
    topology, draft = imported(
        source("p.sh", f"pcs quorum device add model net host=q algorithm=lms\n{SETUP}{VIP}pcs stonith level\n")
    )
    assert topology.stack.quorum.policy == "qdevice"
    assert not any("left out" in note or "stonith level" in note for note in draft.notes)


@pytest.mark.parametrize("meta", ["", "interleave=true"])
def test_a_clone_that_is_not_interleaved_waits_for_all_nodes(meta):
    _, draft = imported(
        source(
            "crm",
            (
                f"{NODES}primitive d ocf:pacemaker:controld\nclone cd d\nprimitive f Filesystem params "
                "device=/dev/sdb1 "
                f"directory=/srv/x fstype=gfs2\nclone cf f meta {meta}\norder o cd cf\nprimitive s "
                "stonith:fence_ipmilan "
                "params power_wait=4\n"
            ),
        )
    )
    assert any("cf is not interleaved" in note for note in draft.notes) is not bool(meta)
    assert any("s: power_wait=4: not expressed" in note for note in draft.notes)


def test_terminal_output_is_not_read_as_commands():
    _, draft = imported(
        source(
            "session.txt",
            (
                "[root@a ~]# pcs cluster setup c a b\nDestroying cluster on hosts: 'a', 'b'...\n[root@a ~]# pcs "
                "resource "
                "create v IPaddr2 \\\n  ip=192.168.50.200\nAssumed agent name 'ocf:heartbeat:IPaddr2' (deduced)\n"
                "pcs resource create x Dummy\n[root@a ~]# pcs status\nOnline: [ a b ]\n"
            ),
        )
    )
    assert list(draft.raw["services"]) == ["v"]
    assert [note for note in draft.notes if note.startswith("session.txt:6")] == [
        "session.txt:6: Dummy: not expressed: it serves no client",
        "session.txt:6: x: none of its resources can be converted, so it is left out",
    ]


def test_own_operation_overrides_the_templates():
    text = (
        f"{NODES}rsc_template t IPaddr2 op monitor interval=10s op monitor interval=11s role=Stopped\n"
        "primitive v @t params ip=10.0.0.200 op monitor interval=30s role=Started\n"
    )
    topology, draft = imported(source("crm", text))
    assert topology.services["v"].vip.monitor == 30
    assert [any(words in note for note in draft.notes) for words in ("second monitor", "Stopped role")] == [False, True]


@pytest.mark.parametrize(("hosts", "is_noted"), [("alpha", True), ("alpha,beta", False), ("", False)])
def test_node_without_a_fence_device_is_noted(hosts, is_noted):
    device = f"primitive s stonith:fence_virsh params {f'pcmk_host_list={hosts}' if hosts else 'ip=x'}\n"
    _, draft = imported(source("crm", f"{NODES}{ADDRESS}{device}"))
    assert any("no fencing device is for beta" in note for note in draft.notes) is is_noted


def test_nodes_listed_by_address_get_inferred_names():
    nodes = "".join(f"node {{\n ring0_addr: 10.1.1.{number}\n nodeid: {number}\n}}\n" for number in (1, 2))
    corosync = source("corosync.conf", f"totem {{\n version: 2\n}}\nnodelist {{\n{nodes}}}\n")
    topology, draft = imported(corosync, source("crm", f"{VIPS}location here v 50: beta\nlocation there w 50: alpha\n"))
    assert list(topology.nodes) == ["alpha", "beta"]
    assert any("10.1.1.1 is assumed to be alpha" in note for note in draft.notes)


@pytest.mark.parametrize("where", ["which", "command -v"])
def test_looked_up_program_path_is_recognised(where):
    topology, draft = imported(source("p.sh", f"{SETUP}PCS=$({where} pcs)\n{VIP.replace('pcs', '$PCS')}"))
    assert list(topology.services) == ["v"] and not any("not read" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("status.conf", "<Location /server-status>\nSetHandler server-status\n</Location>\n"),
        ("edit.php", "<?php\n$x = 1;\n?>\n<!DOCTYPE html>\n<html>\n"),
        ("settings.yaml", "virtual_ip: 192.168.50.200\n"),
    ],
)
def test_neighbouring_files_are_not_mistaken_for_cluster_files(name, text):
    topology, draft = imported(source("crm", NODES + VIPS), source(name, text))
    assert list(topology.services) == ["v", "w"]
    assert any(name in note and "the file is ignored" in note for note in draft.notes)


def test_typographic_quotes_and_dashes_are_undone():
    text = "pcs property set –f cib stonith-enabled=“false” # – as „typed“\npcs cluster setup –name ‘x’ a b\n"
    assert decode_source("p.sh", text.encode()).text == (
        'pcs property set -f cib stonith-enabled="false" # – as "typed"\npcs cluster setup --name \'x\' a b\n'
    )
    assert "“" in decode_source("cib.xml", "<cib a='“'/>".encode()).text


def test_prompt_before_crm_output_is_ignored():
    _, draft = imported(source("crm.txt", f"alpha:~ # crm configure show\n{NODES}{VIPS}"))
    assert not any("not expressed" in note for note in draft.notes)


def test_pcs_options_accept_an_equals_sign():
    web = "pcs resource create w nginx --group=g --before=v\n"
    topology, _ = imported(source("p.sh", f"{SETUP}{VIP[:-1]} --group=g\n{web}"))
    assert [part.kind for part in topology.services["g"].group] == ["daemon", "vip"]


def test_continuation_prompt_is_not_a_redirection():
    topology, _ = imported(source("p.sh", f"pcs cluster setup demo --start \\\n> alpha \\\n> beta\n{VIP}"))
    assert (topology.cluster_nodes, list(topology.services)) == (("alpha", "beta"), ["v"])


def test_every_menu_entry_is_run():
    """The user sets up the cluster first, and runs the script again for the other entries."""
    menu = "read -p 'choice: ' n\ncase $n in\n1)\n {} ;;\n2)\n {} ;;\n*)\n echo 1 or 2\n exit ;;\nesac\n"
    topology, _ = imported(source("p.sh", menu.format("pcs cluster setup demo alpha beta", VIP)))
    assert (topology.cluster_nodes, list(topology.services)) == (("alpha", "beta"), ["v"])
