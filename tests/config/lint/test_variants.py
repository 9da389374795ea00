"""Variants of defects that the lint rules must still report, and similar configurations that they must accept."""

import re
from itertools import combinations

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from tests.config.clusters import CMAN, COROSYNC, CRM, DRBD, DRBD_CRM, KEEPALIVED, diagnose, parse_config
from tests.config.formats.files import DATA
from tests.config.lint.rules_helpers import THIRD_NODE, with_changes

#: (rule id, correct cluster, {file: [(old text, new text)]})
DEFECT_VARIANTS = [
    ("fencing-off", "pacemaker", {"crm.txt": [("stonith-enabled=true", "fencing-enabled=no")]}),
    ("no-fencing-delay", "pacemaker", {"crm.txt": [("pcmk_delay_base=8s", "pcmk_delay_base=0s")]}),
    (
        "fencing-delay-protects-standby",
        "pacemaker",
        {"crm.txt": [("location home g 50: one", "location home g rule 50: #uname eq two")]},
    ),
    (
        "fencing-delay-protects-standby",
        "drbd",
        {"crm.txt": [("location home g 50: one", "location home ms rule $role=Master 50: #uname eq two")]},
    ),
    (
        "fencing-delay-protects-standby",
        "pacemaker",
        {"crm.txt": [("location home g 50: one", "location home { ip web } 50: two")]},
    ),
    (
        "fence-device-runs-on-target",
        "pacemaker",
        {"crm.txt": [("location not-one fence-one -inf: one", "location not-one fence-one 100: one")]},
    ),
    # A node that may run nothing when the other is lost counts as banned.
    ("no-failover-target", "pacemaker", {"crm.txt": [("location home g 50: one", "location away g -100: two")]}),
    (
        "fence-device-banned",
        "pacemaker",
        {
            "crm.txt": [
                ("location not-one fence-one -inf: one", "location not-one fence-one rule -inf: #uname ne nobody")
            ]
        },
    ),
    (
        "fence-device-banned",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "location not-two fence-two -inf: two",
                    "location x /fence-two/ -inf: one\nlocation y fence-two -inf: two",
                )
            ]
        },
    ),
    # The ban is on the wrong node, so only the target could use the device.
    ("fence-device-banned", "pacemaker", {"crm.txt": [("fence-one -inf: one", "fence-one -inf: two")]}),
    (
        "expected-votes",
        "pacemaker",
        {"corosync.conf": [("    two_node: 1\n", "    device {\n        model: net\n        votes: 1\n    }\n")]},
    ),
    (
        "no-monitor",
        "pacemaker",
        {"crm.txt": [("op monitor interval=10s timeout=20s\n", "op monitor interval=10s timeout=20s enabled=false\n")]},
    ),
    ("short-timeout", "pacemaker", {"crm.txt": [("op start timeout=90s", "op start timeout=1min")]}),
    (
        "threshold-without-expiry",
        "pacemaker",
        {
            "crm.txt": [
                ("migration-threshold=3 failure-timeout=300s", ""),
                ("resource-stickiness=100", "migration-threshold=2"),
            ]
        },
    ),
    (
        "clone-not-interleaved",
        "gfs2",
        {
            "crm.txt": [
                ("fs meta interleave=true", "fs"),
                ("dlm-clone fs-clone", "( dlm-clone ) ( fs-clone )"),
            ]
        },
    ),
    (
        "order-without-colocation",
        "drbd",
        {
            "crm.txt": [
                ("colocation on-drbd inf: g ms:Promoted\n", ""),
                (
                    "order after-drbd Mandatory: ms:promote g:start",
                    "order after-drbd Mandatory: ms:promote g:start ip2:start\n"
                    "primitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s timeout=20s",
                ),
            ]
        },
    ),
    ("keepalived-instances-differ", "keepalived", {"lb2/keepalived.conf": [("advert_int 1", "advert_int 3")]}),
    (
        "keepalived-instances-differ",
        "keepalived",
        {
            "lb2/keepalived.conf": [
                ("    advert_int 1\n", "    advert_int 1\n    authentication {\n        auth_pass Pea-1\n    }\n")
            ]
        },
    ),
    ("expected-votes", "pacemaker", {"corosync.conf": [("nodeid: 1", "nodeid: 1\n        quorum_votes: 2")]}),
    ("sbd-msgwait", "sbd", {"dump.txt": [("(watchdog) : 10", "(watchdog) : 11")]}),
    ("drbd-not-fenced", "drbd", {"r0.res": [("fencing resource-and-stonith", "fencing dont-care")]}),
    ("database-not-durable", "database", {"postgresql.conf": [("fsync = on", "synchronous_commit = 'off'")]}),
    # Directors match instances by router id, whatever their names.
    (
        "keepalived-ineffective-weight",
        "keepalived",
        {
            "lb2/keepalived.conf": [("vrrp_instance V", "vrrp_instance W")],
            "lb1/keepalived.conf": [("weight -60", "weight -20")],
        },
    ),
    (
        "keepalived-instances-differ",
        "keepalived",
        {"lb2/keepalived.conf": [("vrrp_instance V", "vrrp_instance W"), ("10.1.4.80", "10.1.4.81")]},
    ),
    ("keepalived-undefined-check", "keepalived", {"lb1/keepalived.conf": [("vrrp_script web", "vrrp_script www")]}),
    ("colocation-without-role", "drbd", {"crm.txt": [("inf: g ms:Promoted", "inf: ( g ) ( ms )")]}),
    ("order-without-promote", "drbd", {"crm.txt": [("ms:promote g:start", "( ms ) ( g )")]}),
    (
        "storage-constraint-missing",
        "pacemaker",
        {
            "crm.txt": [
                ("configfile=/etc", "configfile=/srv/www"),
                ("group g vg fs ip web", "group g vg fs\ngroup h ip web\norder advice 0: g h"),
            ]
        },
    ),
    ("node-without-fence-device", "pacemaker", {"crm.txt": [("pcmk_host_list=one", "pcmk_host_list=one.example.com")]}),
    ("fencing-off", "pacemaker", {"crm.txt": [("stonith-enabled=true", "stonith_enabled=0")]}),
    (
        "bmc-target-mismatch",
        "pacemaker",
        {
            "crm.txt": [
                ("two stonith:fence_ipmilan", "two stonith:external/riloe"),
                ("ip=10.1.9.2 username=u password=p pcmk_host_list=two", 'ilo_hostname=ilo-1 hostlist="one two"'),
            ]
        },
    ),
    # The group with the disk has an address too.
    (
        "colocation-without-order",
        "pacemaker",
        {"crm.txt": [("group g vg fs ip web", "group g vg fs ip\ncolocation there inf: web g")]},
    ),
    # No failure reaches the threshold, not even a failed start.
    (
        "start-retried-forever",
        "pacemaker",
        {"crm.txt": [("migration-threshold=3 failure-timeout=300s", "migration-threshold=0")]},
    ),
    # DRBD 9 promotes automatically on the node that mounts it.
    (
        "drbd-not-fenced",
        "pacemaker",
        {
            "crm.txt": [
                ("device=/dev/vg/www", "device=/dev/drbd0"),
                ("group g vg fs", ("group g fs")),
                (
                    "primitive vg LVM-activate params vgname=vg vg_access_mode=system_id \\\n"
                    "    op start timeout=90s op stop timeout=90s op monitor interval=30s timeout=90s\n",
                    "",
                ),
            ],
            "r0.res": [("", "resource r0 {\n device /dev/drbd0;\n}\n")],
        },
    ),
]
LOOKALIKES = [
    *(
        (
            "pacemaker",
            {
                "crm.txt": [
                    ("web apache params configfile=/etc/apache2/apache2.conf", f"web systemd:{name}"),
                    (
                        "start timeout=60s op stop timeout=60s op monitor interval=10s",
                        ("start timeout=100s op stop timeout=100s op monitor interval=10s"),
                    ),
                ]
            },
        )
        for name in ("nfs-server", "chrony")
    ),
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "group g",
                    "primitive admin-ip IPaddr2 params ip=10.1.4.9 op monitor interval=10s timeout=20s\ngroup g",
                )
            ]
        },
    ),
    (
        "pacemaker",
        {
            "corosync.conf": [
                ("expected_votes: 2\n    two_node: 1\n", "expected_votes: 3\n    device {\n        votes: 1\n    }\n")
            ]
        },
    ),
    (
        "keepalived",
        {
            name: [("weight -60", "weight 0"), ("state BACKUP", "state BACKUP\n    nopreempt")]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
    ),
    (
        "keepalived",
        {
            "lb1/keepalived.conf": [
                (
                    "vrrp_instance V {",
                    "vrrp_sync_group G {\n group {\n V\n }\nsync_group_tracking_weight\n}\nvrrp_instance V {",
                )
            ]
        },
    ),
    (
        "keepalived",
        {
            name: [
                ("vrrp_script", "global_defs {\n vrrp_strict\n vrrp_version 3\n}\nvrrp_script"),
                ("    advert_int 1\n", "    accept\n"),
            ]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
    ),
    (
        "drbd",
        {
            "crm.txt": [("/dev/drbd0", "/dev/drbd9")],
            "r0.res": [
                (
                    "resource r0 {",
                    ("resource up {\n protocol A;\n stacked-on-top-of r0 { device /dev/drbd9; }\n}\nresource r0 {"),
                )
            ],
        },
    ),
    ("drbd", {"r0.res": [("protocol C", "protocol A"), ("resource r0 {", "resource r0 {\n    net { protocol C; }")]}),
    (
        "drbd",
        {
            "r0.res": [
                ("fencing resource-and-stonith", "on-io-error detach"),
                ("common {", "common {\n options { quorum majority; }"),
                (
                    "resource r0 {",
                    (
                        "resource r0 {\n    connection-mesh { hosts one two three; }\n    on three { address "
                        "10.1.5.3:7788; disk none; "
                        "}"
                    ),
                ),
            ]
        },
    ),
    # Addresses need no order among themselves.
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "rsc_defaults",
                    (
                        "primitive ip2 IPaddr2 params ip=10.1.4.81 op monitor interval=10s timeout=20s\n"
                        "primitive ip3 IPaddr2 params ip=10.1.4.82 op monitor interval=10s timeout=20s\n"
                        "group more ip2 ip3 meta ordered=false priority=1.0\nrsc_defaults"
                    ),
                )
            ]
        },
    ),
    # The replicas are identical, and the firewall runs where the address is.
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "rsc_defaults",
                    (
                        "primitive track conntrackd op start timeout=30s op stop timeout=30s op monitor interval=20s "
                        "timeout=20s \\\n"
                        "    op monitor interval=10s timeout=20s role=Promoted\nclone tracks track meta "
                        "promotable=true notify=true "
                        "interleave=true\ncolocation there inf: tracks:Promoted g\nrsc_defaults"
                    ),
                )
            ]
        },
    ),
    ("cman", {"cluster.conf": [("<rm>", '<rm><resources><ip address="10.1.4.90"/></resources>')]}),
    # A single service stays where it is, as crm_simulate confirms.
    ("pacemaker", {"crm.txt": [("location home g 50: one\n", ""), ("resource-stickiness=100", "priority=0")]}),
    # A text page among the files has full stops after its paths.
    ("pacemaker", {"README.md": [("", "# Intranet\n\nThe site's pages are in /srv/www. Its logs are not.\n")]}),
    ("pacemaker", {"crm.txt": [("stonith-enabled=true", "stonith-enabled=TRUE")]}),
    (
        "pacemaker",
        {
            "crm.txt": [
                ("two stonith:fence_ipmilan", "two stonith:external/libvirt"),
                (
                    "ip=10.1.9.2 username=u password=p pcmk_host_list=two",
                    "hostlist=two:vm-2 hypervisor_uri=qemu:///system",
                ),
            ]
        },
    ),
    ("pacemaker", {"crm.txt": [("pcmk_delay_base=8s", "pcmk_delay_max=8s")]}),
    ("pacemaker", {"crm.txt": [("50: one", "0: two")]}),
    ("pacemaker", {"crm.txt": [("location not-one fence-one -inf: one", "location not-one /^fence-one$/ -inf: one")]}),
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "location not-one fence-one -inf: one",
                    "location a fence-one 0: two\nlocation b fence-two 0: one\nlocation c g 0: one\n"
                    "location d g 0: two\nproperty symmetric-cluster=false",
                ),
                ("location not-two fence-two -inf: two\n", ""),
            ]
        },
    ),
    (
        "pacemaker",
        {
            "crm.txt": [
                ("stonith-timeout=60s", "stonith-timeout=20s"),
                ("username=u", "power_wait=15 pcmk_reboot_timeout=120 pcmk_off_timeout=120 username=u"),
            ]
        },
    ),
    ("pacemaker", {"corosync.conf": [("two_node: 1", "two_node: 1\n    wait_for_all: 1")]}),
    (
        "pacemaker",
        {
            "corosync.conf": [THIRD_NODE, ("    two_node: 1\n", "    wait_for_all: 0\n"), ("votes: 2", "votes: 3")],
            "crm.txt": [
                ("node 2: two", "node 2: two\nnode 3: three"),
                ("two stonith:fence_ipmilan", "two stonith:fence_vmware_soap"),
                ("pcmk_host_list=two", 'pcmk_host_list="two three"'),
            ],
        },
    ),
    ("pacemaker", {"crm.txt": [("no-quorum-policy=stop", "no-quorum-policy=ignore")]}),
    (
        "pacemaker",
        {
            "crm.txt": [("no-quorum-policy=stop", "no-quorum-policy=ignore")],
            "corosync.conf": [("    two_node: 1\n", "")],
        },
    ),
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "op monitor interval=10s timeout=20s\n",
                    "op monitor interval=10s timeout=20s op monitor interval=1h OCF_CHECK_LEVEL=10 timeout=20s\n",
                )
            ]
        },
    ),
    ("pacemaker", {"crm.txt": [("interval=10s timeout=20s\n", "interval=10s timeout=20s on-fail=standby\n")]}),
    ("pacemaker", {"crm.txt": [("migration-threshold=3 failure-timeout=300s", "migration-threshold=INFINITY")]}),
    (
        "pacemaker",
        {"crm.txt": [("group g vg fs ip web", "group g vg fs ip web meta target-role=Started is-managed=true")]},
    ),
    ("pacemaker", {"crm.txt": [("node 2: two", "node 2: two attributes standby=off maintenance=false")]}),
    ("pacemaker", {"crm.txt": [("location home g 50: one", "location client-g g 50: one")]}),
    (
        "gfs2",
        {
            "crm.txt": [
                ("fs meta interleave=true", "fs"),
                ("Mandatory", "Optional"),
            ]
        },
    ),
    ("drbd", {"r0.res": [("fencing resource-and-stonith", "fencing resource-only")]}),
    ("drbd", {"r0.res": [("protocol C;", "protocol C; allow-two-primaries no;")]}),
    ("sbd", {"dump.txt": [("(msgwait)  : 20", "(msgwait)  : 21")]}),
    ("keepalived", {"lb2/keepalived.conf": [("    advert_int 1\n", "")]}),
    ("keepalived", {"lb1/keepalived.conf": [("", KEEPALIVED.replace("BACKUP", "MASTER"))]}),
    (
        "heartbeat",
        {
            "two/ha.cf": [
                ("stonith_host one external/ipmi two", "stonith_host two external/ipmi one"),
                ("ucast eth0 10.1.1.1", "ucast eth0 10.1.1.2"),
            ]
        },
    ),
    ("heartbeat", {"two/haresources": [("one 10.1.4.80 ", "# the pair\none   10.1.4.80 \\\n    ")]}),
    ("cman", {"cluster.conf": [('expected_votes="3"', 'expected_votes="3" broadcast="yes"')]}),
    ("database", {"postgresql.conf": [("fsync = on", "#fsync = off")]}),
    # Two direct cables, each a /30.
    ("pacemaker", {"corosync.conf": [("10.1.2.1", "10.1.1.5"), ("10.1.2.2", "10.1.1.6")]}),
    ("pacemaker", {"corosync.conf": [("10.1.2.1", "10.1.1.101"), ("10.1.2.2", "10.1.1.102")]}),
    ("pacemaker", {"corosync.conf": [("10.1.2.1", "one-b"), ("10.1.2.2", "two-b")]}),
    (
        "pacemaker",
        {
            "corosync.conf": [
                THIRD_NODE,
                ("    two_node: 1\n", "    auto_tie_breaker: 1\n    wait_for_all: 1\n"),
                ("votes: 2", "votes: 3"),
                ("3000\n    consensus: 3600", "1000"),
            ],
            "crm.txt": [
                ("node 2: two", "node 2: two\nnode 3: three"),
                ("two stonith:fence_ipmilan", "two stonith:fence_vmware_soap"),
                ("pcmk_host_list=two", 'pcmk_host_list="two three"'),
            ],
        },
    ),
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "group g",
                    "".join(  # Each node has its own.
                        f"primitive ip{node} IPaddr2 params ip=10.1.4.8{number} op monitor interval=10s timeout=20s\n"
                        f"location only-{node} ip{node} -inf: {other}\n"
                        for number, node, other in ((1, "one", "two"), (2, "two", "one"))
                    )
                    + "group g",
                )
            ]
        },
    ),
    (
        "pacemaker",
        {
            "crm.txt": [
                ("    stonith-timeout", "    start-failure-is-fatal=false stonith-timeout"),
                ("resource-stickiness=100", "migration-threshold=2 failure-timeout=60s"),
            ]
        },
    ),
    ("drbd", {"crm.txt": [("notify=true", "notify=1")]}),
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    CRM[CRM.index("primitive fence-one") : CRM.index("primitive fs")],
                    "primitive keys stonith:fence_scsi params devices=/dev/vg/www "
                    'pcmk_host_list="one two" op monitor interval=60s meta provides=unfencing\n',
                ),
                ("location not-one fence-one -inf: one\nlocation not-two fence-two -inf: two\n", ""),
            ]
        },
    ),
    ("gfs2", {"crm.txt": [("fstype=gfs2", "fstype=ext4 options=ro")]}),
    ("gfs2", {"crm.txt": [("fs meta interleave=true", "fs\nrsc_defaults interleave=true")]}),
    ("keepalived", {"lb2/keepalived.conf": [("vrrp_instance V", "vrrp_instance W")]}),
    (
        "keepalived",
        {f"lb{number}/keepalived.conf": [("virtual_router_id 51", "virtual_router_id ${id}")] for number in (1, 2)},
    ),  # A placeholder that is filled in later.
    # Diskless SBD sets have-watchdog itself, so a handwritten file does not have it.
    ("diskless", {"crm.txt": [("have-watchdog=true ", "")]}),
    # Only the first eight characters of a password count.
    (
        "keepalived",
        {
            f"lb{number}/keepalived.conf": [
                ("    advert_int 1\n", f"    advert_int 1\n    authentication {{\n auth_pass Pea-Soup{number}\n }}\n")
            ]
            for number in (1, 2)
        },
    ),
    (
        "cman",
        {
            "cluster.conf": [
                (
                    "<rm>",
                    "<rm><failoverdomains>"
                    + "".join(
                        f'<failoverdomain name="{name}" restricted="1"><failoverdomainnode '
                        f'name="{name}"/></failoverdomain>'
                        for name in "ab"
                    )
                    + "</failoverdomains>",
                ),
                (
                    "</rm>",
                    "".join(
                        f'<service name="on-{name}" domain="{name}"><script file="/etc/init.d/x"/></service>'
                        for name in "ab"
                    )
                    + "</rm>",
                ),
            ]
        },
    ),
    # The constraint has expired.
    (
        "pacemaker",
        {
            "crm.txt": [
                (
                    "location home g 50: one",
                    'location cli-prefer-g g rule #uname eq one and date lt "2014-05-17 17:56:11Z"',
                )
            ]
        },
    ),
    # The resource that stops first starts last.
    (
        "gfs2",
        {
            "crm.txt": [
                (
                    "colocation",
                    "order stop Mandatory: fs-clone:stop dlm-clone:stop\ncolocation",
                )
            ]
        },
    ),
    ("pacemaker", {"crm.txt": [("pcmk_host_list=one", "pcmk_host_list=ONE")]}),
    (
        "pacemaker",
        {
            "crm.txt": [
                ("meta migration", "meta target-role=#default migration"),
                (
                    "location home g 50: one",
                    "location home g 50: one\nlocation x g rule -inf: fail-count-web#monitor_10000 gt 9",
                ),
            ]
        },
    ),
    # A read-only address follows the replica. An address is not storage that others depend on.
    (
        "drbd",
        {
            "crm.txt": [
                (
                    "order after-drbd",
                    (
                        "primitive r1 IPaddr2 params ip=10.1.4.81 op monitor interval=10s timeout=20s\nprimitive r2 "
                        "IPaddr2 params "
                        "ip=10.1.4.82 op monitor interval=10s timeout=20s\ncolocation rr inf: r2 r1\n"
                        "order r r1 r2 symmetrical=false\norder after-drbd"
                    ),
                )
            ]
        },
    ),
    # In a sync group an interface has no weight, and causes FAULT when it goes down.
    (
        "keepalived",
        {
            f"lb{number}/keepalived.conf": [
                ("    weight -60\n", ""),
                ("    track_script {", "    track_interface {\n        eth1 weight -20\n    }\n    track_script {"),
                ("vrrp_instance V", "vrrp_sync_group G {\n    group {\n        V\n    }\n}\nvrrp_instance V"),
            ]
            for number in (1, 2)
        },
    ),
    (
        "heartbeat",
        {
            "two/haresources": [("10.1.4.80", "IPaddr::10.1.4.80")],
            "two/ha.cf": [("keepalive 1\nwarntime 4\n", "warntime 4s\nkeepalive 1000ms\n")],
        },
    ),
]


@pytest.mark.parametrize(
    ("rule", "cluster", "changes"),
    DEFECT_VARIANTS,
    ids=lambda diagnostic: diagnostic if isinstance(diagnostic, str) else "",
)
def test_a_variant_of_a_defect_is_reported(rule, cluster, changes):
    assert {diagnostic.rule for diagnostic in diagnose(with_changes(cluster, changes)) if not diagnostic.is_note} == {
        rule
    }


@pytest.mark.parametrize(
    ("cluster", "changes"), LOOKALIKES, ids=[f"{diagnostic[0]}-{index}" for index, diagnostic in enumerate(LOOKALIKES)]
)
def test_a_lookalike_is_not_an_error(cluster, changes):
    assert [
        diagnostic.message for diagnostic in diagnose(with_changes(cluster, changes)) if not diagnostic.is_note
    ] == []


def test_corosync_files_may_differ_in_bindnetaddr():
    text = "totem {\n  version: 2\n  interface {\n    bindnetaddr: 10.1.1.1\n  }\n}\n"
    files = {"a/corosync.conf": text, "b/corosync.conf": "# b\n" + text.replace("1.1.1", "1.1.2"), "crm.txt": CRM}
    assert [problem.rule for problem in diagnose(files)] == []


def test_drbd_9_connections_may_use_paths_and_short_names():
    """LINSTOR writes its files this way."""
    ends = [(name, f"10.1.5.{number}:7788") for number, name in enumerate(("one", "two", "three"), 1)]
    sections = "".join(f"    on {name}.x.org {{ node-id {number}; }}\n" for number, (name, _) in enumerate(ends))
    paths = "".join(
        f"    connection {{ path {{ host {host} address {address}; host {other} address {other_address}; }} }}\n"
        for (host, address), (other, other_address) in combinations(ends, 2)
    )
    crm = DRBD_CRM.replace("node 2: two", "node 2: two\nnode 3: three")
    resource = DRBD[: DRBD.index("    on one")].replace("crm-fence-peer.sh", "crm-fence-peer.9.sh")
    diagnostics = diagnose({"crm.txt": crm, "r0.res": f"{resource}{sections}{paths}}}\n"})
    assert [diagnostic.message for diagnostic in diagnostics if diagnostic.location.startswith("r0.res")] == []


def test_pacemaker_on_cman_is_one_cluster():
    nodes = "".join(f'<clusternode name="{name}"><altname name="{name}-b"/></clusternode>' for name in ("one", "two"))
    files = {
        "crm.txt": CRM,
        "cluster.conf": f'<cluster name="c"><cman two_node="1" expected_votes="1"/>'
        f"<clusternodes>{nodes}</clusternodes></cluster>",
    }
    assert [diagnostic.message for diagnostic in diagnose(files) if not diagnostic.is_note] == []


def test_a_line_that_affects_many_resources_is_reported_once():
    crm = with_changes("pacemaker", {"crm.txt": [("rsc_defaults", "op_defaults on-fail=block\nrsc_defaults")]})
    (diagnostic,) = (diagnostic for diagnostic in diagnose(crm) if not diagnostic.is_note)
    assert diagnostic.location == f"crm.txt:{crm['crm.txt'][: crm['crm.txt'].index('op_defaults')].count(chr(10)) + 1}"
    crm = with_changes(
        "pacemaker",
        {
            "crm.txt": [
                ("stonith-timeout=60s", "stonith-timeout=10s"),
                ("ip=10.1.9.1", ("ip=10.1.9.1 power_wait=15")),
                ("ip=10.1.9.2", "ip=10.1.9.2 power_wait=15"),
            ]
        },
    )
    (diagnostic,) = (diagnostic for diagnostic in diagnose(crm) if not diagnostic.is_note)
    assert (
        diagnostic.rule == "stonith-timeout" and "fence-one" in diagnostic.message and "fence-two" in diagnostic.message
    )


def test_a_single_keepalived_file_implies_an_identical_peer():
    text = KEEPALIVED.replace("state BACKUP", "state BACKUP\n    nopreempt")
    assert [diagnostic.rule for diagnostic in diagnose({"keepalived.conf": text})] == ["keepalived-ineffective-weight"]
    assert diagnose({"keepalived.conf": KEEPALIVED}) == []


def test_a_conditional_line_implies_a_second_director():
    text = KEEPALIVED.replace("priority 150", "priority 100\n    @first priority 150").replace("-60", "-20")
    assert len(parse_config({"keepalived.conf": text}).keepalived) == 2
    assert [diagnostic.rule for diagnostic in diagnose({"keepalived.conf": text})] == ["keepalived-ineffective-weight"]


@pytest.mark.parametrize(
    ("location", "words"),
    [
        ("cli-standby-g g rule -inf: #uname eq two", "two may never run g"),
        ("cli-ban-g-on-two g -inf: two", "two may never run g"),
        ("cli-prefer-g g rule inf: #uname eq two", "g always goes back to two"),
    ],
)
def test_a_leftover_constraint_is_reported_with_its_effect(location, words):
    diagnostics = diagnose(
        with_changes("pacemaker", {"crm.txt": [("location home", f"location {location}\nlocation home")]})
    )
    assert [
        words in diagnostic.message for diagnostic in diagnostics if diagnostic.rule == "leftover-location-constraint"
    ] == [True]


def test_standby_until_reboot_is_reported():
    """crm_standby --lifetime=reboot writes the attribute to the status section."""
    text = (DATA.parent / "cases" / "cib-standby-until-restart" / "cib.xml").read_text()
    assert [
        diagnostic.location for diagnostic in diagnose({"cib.xml": text}) if diagnostic.rule == "node-in-standby"
    ] == ["cib.xml:4"]


def test_a_node_in_standby_may_be_listed_by_another_file():
    file, text = "crm.txt", CRM.replace("node 1: one\nnode 2: two\n", "") + "crm node standby two\n"
    diagnostics = diagnose({file: text, "corosync.conf": COROSYNC})
    assert [diagnostic.location for diagnostic in diagnostics if diagnostic.rule == "node-in-standby"] == [
        f"{file}:{len(text.splitlines())}"
    ]


@pytest.mark.parametrize("when", ["", "2023-05-04 09:12:01 ", "04/05/23 09:12:01  "])
def test_a_shell_history_may_have_timestamps(when):
    text = "".join(f"  101  {when}crm configure {line}\n" for line in CRM.replace(" \\\n", " ").splitlines())
    assert diagnose({"typed.txt": text, "corosync.conf": COROSYNC}) == []


NODES = "".join(
    f"    node {{\n        ring0_addr: 10.1.1.{number}\n        ring1_addr: 10.1.2.{number}\n    }}\n"
    for number in (1, 2)
)


def test_names_of_nodes_listed_by_address_are_inferred():
    files = with_changes(
        "pacemaker",
        {
            "crm.txt": [("node 1: one\nnode 2: two\n", "")],
            "corosync.conf": [(COROSYNC[COROSYNC.index("    node {") : COROSYNC.index("}\nquorum")], NODES)],
        },
    )
    assert [diagnostic.message for diagnostic in diagnose(files)] == []


def test_the_vendors_hana_configuration_is_accepted():
    """An address may follow the promotion score, and the file system agent has a long monitor interval."""
    crm = CRM.replace("group g vg fs ip web", "group g vg fs web").replace(
        "rsc_defaults",
        """\
primitive files ocf:suse:SAPHanaFilesystem params SID=HA1 InstanceNumber=00 \\
    op start timeout=10 op stop timeout=20 op monitor interval=120 timeout=120
clone all-files files meta interleave=true
primitive hana ocf:suse:SAPHanaController params SID=HA1 InstanceNumber=00 \\
    op start timeout=3600 op stop timeout=600 op promote timeout=900 op demote timeout=320 \\
    op monitor interval=60 role=Promoted timeout=700 op monitor interval=61 role=Unpromoted timeout=700
clone all-hana hana meta promotable=true interleave=true
location there ip rule 2000: master-hana eq 150
rsc_defaults""",
    )
    rules = {diagnostic.rule for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})}
    assert not rules & {"vip-not-colocated-with-promoted", "slow-monitor", "short-timeout"}


def test_fence_devices_without_any_ban_give_only_notes():
    """Pacemaker needs no bans for them. If only one of two devices has a ban, the other was forgotten."""
    crm = CRM.replace("location not-one fence-one -inf: one\nlocation not-two fence-two -inf: two\n", "")
    diagnostics = [
        diagnostic
        for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})
        if diagnostic.rule == "fence-device-runs-on-target"
    ]
    assert diagnostics and all(diagnostic.is_note for diagnostic in diagnostics)


def test_an_sbd_device_may_be_named_after_the_node_that_uses_it():
    begin, end = CRM.index("primitive fence-one"), CRM.index("primitive fs")
    sbd_devices = "".join(
        f"primitive pill-{at} stonith:external/sbd params pcmk_host_list={other} pcmk_delay_base={wait}\n"
        for at, other, wait in (("one", "two", "0"), ("two", "one", "30"))
    )
    crm = f"{CRM[:begin]}{sbd_devices}{CRM[end:]}".replace("location not-one fence-one -inf: one\n", "").replace(
        "location not-two fence-two -inf: two\n", ""
    )
    assert not {"fence-targets-swapped", "fence-device-runs-on-target"} & {
        diagnostic.rule for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})
    }


def test_an_agents_recommended_monitor_interval_is_accepted():
    """The interval may exceed the budget, and SAPStartSrv must not be monitored."""
    crm = (
        CRM.replace("ip web\n", "ip start web\n")
        .replace(
            "primitive web apache params configfile=/etc/apache2/apache2.conf",
            "primitive start ocf:suse:SAPStartSrv "
            "params InstanceName=C11_ASCS00_vsap\nprimitive web "
            "SAPInstance params InstanceName=C11_ASCS00_vsap",
        )
        .replace(
            "op monitor interval=10s timeout=20s \\\n    meta", "op monitor interval=120s timeout=60s \\\n    meta"
        )
    )
    assert "SAPInstance" in crm and "interval=120s" in crm
    assert not {"slow-monitor", "no-monitor"} & {
        diagnostic.rule for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})
    }


def test_a_resource_may_be_stopped_for_a_promotion():
    """A test system on the replica's node is stopped to make room for the promoted database."""
    crm = CRM + "primitive spare Dummy op monitor interval=20s\nlocation there spare -inf: one\n"
    rules = {"no-failover-target"}
    assert rules <= {diagnostic.rule for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})}
    crm += "order room Mandatory: spare:stop g:start\n"
    assert not rules & {diagnostic.rule for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC})}


def test_meta_attributes_among_a_clones_parameters_are_not_read():
    crm = DRBD_CRM.replace("meta promotable=true notify=true", "meta promotable=true params notify=true")
    messages = [
        diagnostic.message for diagnostic in diagnose({"crm.txt": crm, "corosync.conf": COROSYNC, "r0.res": DRBD})
    ]
    assert any("notify, interleave: these meta attributes are among the parameters" in message for message in messages)


def test_a_database_joins_the_address_with_the_mandatory_colocation():
    """Another address has an optional colocation, and comes first in the text."""
    crm = (
        CRM
        + """\
primitive pool IPaddr2 params ip=10.1.4.81 op monitor interval=10s
primitive writer IPaddr2 params ip=10.1.4.82 op monitor interval=10s
primitive db pgsql params rep_mode=sync node_list="one two" master_ip=10.1.4.82 op monitor interval=9s role=Promoted
clone all-db db meta promotable=true notify=true
colocation likes 100: pool all-db:Promoted
colocation must inf: writer all-db:Promoted
"""
    )
    services = make_project(
        classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)])
    ).topology.services
    assert [part.kind for part in services["pool"].group] == ["vip"]
    assert [part.kind for part in services["writer"].group] == ["resource", "vip"]


def test_an_address_is_bound_to_a_cloned_application():
    crm = (
        CRM
        + """\
primitive front haproxy op monitor interval=10s
clone fronts front
primitive entry IPaddr2 params ip=10.1.4.81 op monitor interval=10s
colocation entry-there inf: entry fronts
order front-first Mandatory: fronts entry
"""
    )
    service = make_project(
        classify_sources([Source("crm.txt", crm), Source("corosync.conf", COROSYNC)])
    ).topology.services["entry"]
    assert (service.after, service.colocated_with) == ((), ("front",)) and service.daemon.agent.endswith("haproxy")


def test_a_check_that_stops_keepalived_needs_no_weight():
    files = with_changes(
        "keepalived", {f"lb{number}/keepalived.conf": [("weight -60", "weight -5")] for number in (1, 2)}
    )
    assert "keepalived-ineffective-weight" in {diagnostic.rule for diagnostic in diagnose(files)}
    files["lb1/check"] = files["lb2/check"] = "#!/bin/sh\npidof mysqld || systemctl stop keepalived\n"
    assert "keepalived-ineffective-weight" not in {diagnostic.rule for diagnostic in diagnose(files)}


def test_the_same_unit_in_two_services_is_in_both_of_them():
    """An example is DRBD's unit on each node of a cluster.conf."""
    services = "".join(f'<service name="{name}"><script file="/etc/init.d/drbd"/></service>' for name in ("one", "two"))
    text = re.sub("<service.*</service>", services, CMAN)
    assert list(make_project(classify_sources([Source("cluster.conf", text)])).topology.services) == ["one", "two"]


def test_a_director_that_starts_the_service_need_not_track_it():
    files = with_changes("keepalived", {"lb2/keepalived.conf": [("    track_script {\n        web\n    }\n", "")]})
    assert "keepalived-tracked-checks-differ" in {diagnostic.rule for diagnostic in diagnose(files)}
    files = with_changes(
        "keepalived",
        {
            "lb2/keepalived.conf": [
                ("    track_script {\n        web\n    }\n", "    notify_master /usr/local/sbin/restore\n")
            ]
        },
    )
    assert "keepalived-tracked-checks-differ" not in {diagnostic.rule for diagnostic in diagnose(files)}


def test_a_truncated_device_address_is_not_taken_for_swapped():
    """The address has no last number to compare with the nodes' addresses."""
    files = with_changes("pacemaker", {"crm.txt": [("ip=10.1.9.1 ", "ip=10.1.9. ")]})
    assert "fence-targets-swapped" not in [diagnostic.rule for diagnostic in diagnose(files)]


def test_a_colocation_without_a_score_is_reported():
    """crm and pcs always write a score, but a handwritten CIB may lack it, and Pacemaker ignores a score of 0."""
    text = (DATA.parent / "cases" / "cib-colocation-without-score" / "cib.xml").read_text()
    assert [
        diagnostic.location
        for diagnostic in diagnose({"cib.xml": text})
        if diagnostic.rule == "colocation-without-score"
    ] == ["cib.xml:17"]
    text = text.replace('with-rsc="one"', 'with-rsc="one" score="100"')
    assert "colocation-without-score" not in {diagnostic.rule for diagnostic in diagnose({"cib.xml": text})}


def test_a_crm_command_without_arguments_is_listed_as_unread():
    script = "#!/bin/sh\ncrm configure primitive ip IPaddr2 params ip=10.1.4.80\ncrm resource stop ''\n"
    assert ("a.sh:3", "crm resource: the name is missing") in parse_config(
        {"a.sh": script, "corosync.conf": COROSYNC}
    ).unread
