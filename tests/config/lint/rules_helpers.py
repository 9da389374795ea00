"""What test_rules.py shares with other tests."""

from tests.config.clusters import CLEAN, CRM, HA_CF, KEEPALIVED, KEEPALIVED_2

THIRD_NODE = (
    "    node {\n        name: two",
    "    node {\n        name: three\n        nodeid: 3\n        ring0_addr: "
    "1.1.1.3\n        ring1_addr: 1.1.2.3\n    }\n    node {\n        name: two",
)
MORE_DRBD = """resource r1 {
    device /dev/drbd1;
    disk /dev/sdc;
    meta-disk internal;
    on one { address 10.1.5.1:7789; }
    on two { address 10.1.5.2:7789; }
}
"""
#: (rule id, correct cluster, {file: [(old text, new text)]}, a word in the line that must be reported)
DEFECTS = [
    ("fencing-off", "pacemaker", {"crm.txt": [("stonith-enabled=true", "stonith-enabled=false")]}, "stonith-enabled"),
    (
        "test-only-fence-agent",
        "pacemaker",
        {"crm.txt": [("two stonith:fence_ipmilan", "two stonith:external/ssh")]},
        "ssh",
    ),
    ("no-fencing-delay", "pacemaker", {"crm.txt": [(" pcmk_delay_base=8s", "")]}, "primitive fence-one"),
    (
        "no-fencing-delay",
        "pacemaker",
        {"crm.txt": [("pcmk_host_list=two", "pcmk_host_list=two pcmk_delay_base=8s")]},
        "primitive fence-one",
    ),
    (
        "no-fencing-delay",
        "pacemaker",
        {"crm.txt": [("    stonith-timeout=60s", "    priority-fencing-delay=10s")]},
        "priority-fencing-delay",
    ),
    ("fencing-delay-protects-standby", "pacemaker", {"crm.txt": [("50: one", "50: two")]}, "primitive fence-one"),
    (
        "fence-device-runs-on-target",
        "pacemaker",
        {"crm.txt": [("location not-one fence-one -inf: one\n", "")]},
        "primitive fence-one",
    ),
    (
        "fence-device-banned",
        "pacemaker",
        {"crm.txt": [("location not-one", "location x fence-one -inf: two\nlocation not-one")]},
        "location x",
    ),
    ("node-without-fence-device", "pacemaker", {"crm.txt": [("pcmk_host_list=two", "pcmk_host_list=tow")]}, "tow"),
    ("stonith-timeout", "pacemaker", {"crm.txt": [("username=u", "power_wait=40 username=u")]}, "stonith-timeout"),
    (
        "stonith-timeout",
        "pacemaker",
        {"crm.txt": [("username=u", "power_wait=4 pcmk_reboot_timeout=5 username=u")]},
        "pcmk_reboot_timeout",
    ),
    ("stonith-timeout", "pacemaker", {"crm.txt": [("stonith-timeout=60s", "stonith-timeout=15s")]}, "stonith-timeout"),
    (
        "fencing-level-invalid",
        "pacemaker",
        {"crm.txt": [("location home", "fencing_topology one: fence-oen\nlocation home")]},
        "fencing_topology",
    ),
    (
        "wait-for-all",
        "pacemaker",
        {"corosync.conf": [("two_node: 1", "two_node: 1\n    wait_for_all: 0")]},
        "wait_for_all",
    ),
    ("two-node", "pacemaker", {"corosync.conf": [("    two_node: 1\n", "")]}, "quorum {"),
    (
        "two-node",
        "pacemaker",
        {
            "corosync.conf": [
                ("two_node: 1", "two_node: 1\n    device {\n    model: net\n    }"),
                ("    expected_votes: 2\n", ""),
            ]
        },
        "two_node",
    ),
    ("expected-votes", "pacemaker", {"corosync.conf": [("expected_votes: 2", "expected_votes: 3")]}, "expected_votes"),
    ("expected-votes", "cman", {"cluster.conf": [('votes="3"', 'votes="5"')]}, "expected_votes"),
    ("cman-two-node", "cman", {"cluster.conf": [('expected_votes="3"', 'two_node="1" expected_votes="1"')]}, "cman"),
    ("cman-not-fenced", "cman", {"cluster.conf": [('<device name="f" port="b"/>', "")]}, '"b"'),
    (
        "cman-no-fencing-delay",
        "cman",
        {
            "cluster.conf": [
                ('expected_votes="3"', 'two_node="1" expected_votes="1"'),
                (
                    '<clusternode name="c" nodeid="3"><fence><method name="m">'
                    '<device name="f" port="c"/></method></fence></clusternode>\n',
                    "",
                ),
            ]
        },
        '"a"',
    ),
    ("no-quorum-policy", "gfs2", {"crm.txt": [("freeze", "ignore")]}, "ignore"),
    ("no-quorum-policy", "gfs2", {"crm.txt": [("freeze", "stop")]}, "policy=stop"),
    (
        "corosync-single-link",
        "pacemaker",
        {"corosync.conf": [("        ring1_addr: 10.1.2.1\n", ""), ("        ring1_addr: 10.1.2.2\n", "")]},
        "node {",
    ),
    ("consensus", "pacemaker", {"corosync.conf": [("consensus: 3600", "consensus: 3000")]}, "consensus"),
    (
        "no-monitor",
        "pacemaker",
        {"crm.txt": [(" \\\n    op monitor interval=10s timeout=20s\n", "\n")]},
        "primitive ip",
    ),
    (
        "no-monitor",
        "pacemaker",
        {"crm.txt": [("op monitor interval=10s timeout=20s\n", "op monitor interval=0\n")]},
        "interval=0",
    ),
    (
        "slow-monitor",
        "pacemaker",
        {"crm.txt": [("op monitor interval=10s timeout=20s\n", "op monitor interval=10min\n")]},
        "10min",
    ),
    ("promoted-not-monitored", "drbd", {"crm.txt": [(" role=Promoted", "")]}, "interval=10"),
    (
        "promoted-not-monitored",
        "drbd",
        {"crm.txt": [("interval=10 timeout=20 role", "interval=20 timeout=20 role")]},
        "role=Promoted",
    ),
    (
        "ignored-failure",
        "pacemaker",
        {"crm.txt": [("interval=10s timeout=20s\n", "interval=10s on-fail=ignore\n")]},
        "on-fail",
    ),
    (
        "ignored-failure",
        "pacemaker",
        {"crm.txt": [("interval=10s timeout=20s\n", "interval=10s on-fail=block\n")]},
        "on-fail",
    ),
    (
        "stop-on-fail-block",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "op stop timeout=60s op monitor interval=20s",
                    "op stop timeout=60s on-fail=block op monitor interval=20s",
                )
            ]
        },
        "on-fail",
    ),
    (
        "short-timeout",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "op start timeout=60s op stop timeout=60s op monitor interval=20s",
                    "op start timeout=60s op stop timeout=6s op monitor interval=20s",
                )
            ]
        },
        "stop timeout=6s",
    ),
    (
        "missing-timeout",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "op start timeout=60s op stop timeout=60s op monitor interval=20s",
                    "op stop timeout=60s op monitor interval=20s",
                )
            ]
        },
        "primitive fs",
    ),
    ("threshold-without-expiry", "pacemaker", {"crm.txt": [(" failure-timeout=300s", "")]}, "migration-threshold"),
    ("clone-not-interleaved", "gfs2", {"crm.txt": [("fs meta interleave=true", "fs")]}, "clone fs"),
    (
        "leftover-location-constraint",
        "pacemaker",
        {"crm.txt": [("location home g 50: one", "location cli-prefer-g g inf: one")]},
        "cli-",
    ),
    ("node-in-standby", "pacemaker", {"crm.txt": [("node 2: two", "node 2: two attributes standby=on")]}, "standby"),
    (
        "cluster-in-maintenance",
        "pacemaker",
        {"crm.txt": [("    stonith-enabled=true", "    maintenance-mode=true")]},
        "maintenance",
    ),
    (
        "resource-stopped-or-unmanaged",
        "pacemaker",
        {"crm.txt": [("group g vg fs ip web", "group g vg fs ip web meta target-role=Stopped")]},
        "Stopped",
    ),
    (
        "resource-stopped-or-unmanaged",
        "pacemaker",
        {"crm.txt": [("meta migration", "meta is-managed=false migration")]},
        "is-managed",
    ),
    ("order-without-colocation", "drbd", {"crm.txt": [("colocation on-drbd inf: g ms:Promoted\n", "")]}, "after-drbd"),
    (
        "colocation-without-order",
        "drbd",
        {"crm.txt": [("order after-drbd Mandatory: ms:promote g:start\n", "")]},
        "on-drbd",
    ),
    ("colocation-without-role", "drbd", {"crm.txt": [("ms:Promoted", "ms")]}, "on-drbd"),
    ("order-without-promote", "drbd", {"crm.txt": [("ms:promote g:start", "ms g")]}, "after-drbd"),
    ("group-out-of-order", "pacemaker", {"crm.txt": [("group g vg fs", "group g fs vg")]}, "primitive fs"),
    ("drbd-not-fenced", "drbd", {"r0.res": [("fencing resource-and-stonith", "on-io-error detach")]}, "handlers"),
    ("drbd-not-fenced", "drbd", {"r0.res": [("fence-peer", "split-brain")]}, "handlers"),
    ("harmful-option-value", "pacemaker", {"crm.txt": [("stonith-timeout=60s", "stonith-timeout=60000")]}, "60000"),
    (
        "harmful-option-value",
        "pacemaker",
        {"crm.txt": [("op stop timeout=60s op monitor interval=20s", "op stop timeout=60000 op monitor interval=20s")]},
        "60000",
    ),
    (
        "drbd-bad-option-value",
        "drbd",
        {"r0.res": [("protocol C;", "protocol C;\n        ping-timeout 500;")]},
        "ping-timeout",
    ),
    ("drbd-bad-option-value", "drbd", {"r0.res": [("/crm-fence-peer.sh", "/crm-unfence-peer.sh")]}, "fence-peer"),
    ("drbd-protocol", "drbd", {"r0.res": [("protocol C", "protocol A")]}, "protocol"),
    ("drbd-two-primaries", "drbd", {"r0.res": [("protocol C;", "protocol C; allow-two-primaries yes;")]}, "allow"),
    ("sbd-msgwait", "sbd", {"dump.txt": [("(msgwait)  : 20", "(msgwait)  : 15")]}, "watchdog"),
    ("sbd-start-timeout", "sbd", {"sbd": [("SBD_STARTMODE=always", "SBD_DELAY_START=90")]}, "SBD_DELAY_START"),
    ("sbd-disks", "sbd", {"sbd": [("by-id/a", "by-id/a;/dev/disk/by-id/b")]}, "SBD_DEVICE"),
    ("sbd-disks", "sbd", {"sbd": [('SBD_DEVICE="/dev/disk/by-id/a"\n', "")]}, "SBD_STARTMODE"),
    ("database-not-durable", "database", {"postgresql.conf": [("fsync = on", "fsync = off")]}, "fsync"),
    (
        "deadtime",
        "heartbeat",
        {"one/ha.cf": [("warntime 4", "warntime 20")], "two/ha.cf": [("warntime 4", "warntime 20")]},
        "deadtime",
    ),
    (
        "heartbeat-not-fenced",
        "heartbeat",
        {name: [(HA_CF[HA_CF.index("stonith_host") :], "")] for name in ("one/ha.cf", "two/ha.cf")},
        "keepalive",
    ),
    (
        "deadtime-short",
        "heartbeat",
        {
            name: [
                ("keepalive 1", "keepalive 100ms"),
                ("warntime 4", "warntime 200ms"),
                ("deadtime 10", "deadtime 500ms"),
            ]
            for name in ("one/ha.cf", "two/ha.cf")
        },
        "deadtime",
    ),
    (
        "initdead",
        "heartbeat",
        {name: [("deadtime 10", "deadtime 10\ninitdead 8")] for name in ("one/ha.cf", "two/ha.cf")},
        "initdead",
    ),
    (
        "heartbeat-not-fenced",
        "heartbeat",
        {name: [("external/ipmi two", "external/ipmi one")] for name in ("one/ha.cf", "two/ha.cf")},
        "stonith_host",
    ),
    (
        "master-nopreempt",
        "keepalived",
        {"lb1/keepalived.conf": [("state BACKUP", "state MASTER\n    nopreempt")]},
        "nopreempt",
    ),
    (
        "keepalived-priority-conflict",
        "keepalived",
        {
            "lb1/keepalived.conf": [
                ("", KEEPALIVED.replace("BACKUP", "MASTER").replace("-60", "0").replace("150", "90"))
            ],
            "lb2/keepalived.conf": [("", KEEPALIVED.replace("BACKUP", "MASTER").replace("150", "90"))],
        },
        "priority",
    ),
    (
        "keepalived-ineffective-weight",
        "keepalived",
        {"lb1/keepalived.conf": [("weight -60", "weight -20")], "lb2/keepalived.conf": [("weight -60", "weight -20")]},
        "weight",
    ),
    ("keepalived-instances-differ", "keepalived", {"lb2/keepalived.conf": [("id 51", "id 52")]}, "virtual_router_id"),
    ("keepalived-instances-differ", "keepalived", {"lb2/keepalived.conf": [("4.80", "4.81")]}, "4.81"),
    (
        "keepalived-ineffective-weight",
        "keepalived",
        {"lb2/keepalived.conf": [("state BACKUP", "state BACKUP\n    nopreempt")]},
        "weight",
    ),
    (
        "keepalived-ineffective-weight",
        "keepalived",
        {"lb1/keepalived.conf": [("vrrp_instance V {", "vrrp_sync_group G {\n group {\n V\n }\n}\nvrrp_instance V {")]},
        "weight",
    ),
    (
        "keepalived-duplicate-router-id",
        "keepalived",
        {
            name: [
                (
                    "",
                    text
                    + KEEPALIVED[KEEPALIVED.index("vrrp_instance") :]
                    .replace("instance V ", "instance W ")
                    .replace("4.80", "4.81")
                    .replace("-60", "0"),
                )
            ]
            for name, text in (("lb1/keepalived.conf", KEEPALIVED),)
        },
        "virtual_router_id",
    ),
    (
        "keepalived-vrrp-strict",
        "keepalived",
        {"lb1/keepalived.conf": [("vrrp_script", "global_defs {\n vrrp_strict\n}\nvrrp_script")]},
        "vrrp_strict",
    ),
    (
        "keepalived-sync-group-mismatch",
        "keepalived",
        {
            name: [
                (
                    "",
                    text
                    + KEEPALIVED[KEEPALIVED.index("vrrp_instance") :]
                    .replace("instance V ", "instance W ")
                    .replace("4.80", "4.81")
                    .replace("id 51", "id 52")
                    .replace("-60", "0")
                    .replace("priority 150", f"priority {rank}")
                    + "vrrp_sync_group G {\n group {\n V\n W\n }\n"
                    " sync_group_tracking_weight\n}\n",
                )
            ]
            for name, text, rank in (("lb1/keepalived.conf", KEEPALIVED, 90), ("lb2/keepalived.conf", KEEPALIVED_2, 95))
        },
        "priority",
    ),
    (
        "keepalived-sync-group-mismatch",
        "keepalived",
        {
            name: [
                (
                    "",
                    text
                    + KEEPALIVED[KEEPALIVED.index("vrrp_instance") :]
                    .replace("instance V ", "instance W ")
                    .replace("4.80", "4.81")
                    .replace("id 51", "id 52")
                    .replace("priority 150", f"priority {rank}")
                    + more,
                )
            ]
            for name, text, rank, more in (
                (
                    "lb1/keepalived.conf",
                    KEEPALIVED,
                    150,
                    "vrrp_sync_group G {\n group {\n V\n W\n }\n sync_group_tracking_weight\n}\n",
                ),
                ("lb2/keepalived.conf", KEEPALIVED_2, 100, ""),
            )
        },
        "vrrp_sync_group",
    ),
    (
        "keepalived-priority-conflict",
        "keepalived",
        {"lb1/keepalived.conf": [("BACKUP", "MASTER"), ("150", "90"), ("-60", "0")]},
        "priority",
    ),
    ("keepalived-slow-check", "keepalived", {"lb1/keepalived.conf": [("interval 2", "interval 60")]}, "interval"),
    (
        "lvs-real-server-check-or-port",
        "keepalived",
        {
            name: [
                (
                    "vrrp_script",
                    "virtual_server 10.1.4.80 80 {\n"
                    "    real_server 10.1.4.7 80 {\n        weight 1\n    }\n}\nvrrp_script",
                )
            ]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
        "real_server",
    ),
    (
        "lvs-real-server-check-or-port",
        "keepalived",
        {
            name: [
                (
                    "vrrp_script",
                    "virtual_server 10.1.4.80 80 {\n"
                    "    lb_kind DR\n    real_server 10.1.4.7 8080 {\n        TCP_CHECK\n    }\n}\nvrrp_script",
                )
            ]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
        "real_server",
    ),
    (
        "keepalived-instances-differ",
        "keepalived",
        {"lb1/keepalived.conf": [("    advert_int", "    unicast_peer {\n 10.1.4.2\n }\n    advert_int")]},
        "vrrp_instance",
    ),
    ("bmc-target-mismatch", "pacemaker", {"crm.txt": [("pcmk_host_list=two", 'pcmk_host_list="one two"')]}, "one two"),
    ("drbd-not-unfenced", "drbd", {"r0.res": [("after-resync-target", "before-resync-target")]}, "fence-peer"),
    (
        "quorum-disk-slower-than-token",
        "cman",
        {"cluster.conf": [('expected_votes="3"/>', 'expected_votes="5"/>\n<quorumd interval="2" tko="7"/>')]},
        "quorumd",
    ),
    (
        "cman-two-node",
        "cman",
        {"cluster.conf": [('expected_votes="3"/>', 'expected_votes="5" two_node="1"/><quorumd/>')]},
        "two_node",
    ),
    (
        "dopd-missing",
        "drbd",
        {"r0.res": [("/usr/lib/drbd/crm-fence-peer.sh", "/usr/lib/heartbeat/drbd-peer-outdater")]},
        "drbd-peer-outdater",
    ),
    (
        "haresources-order",
        "heartbeat",
        {
            name: [
                (
                    "10.1.4.80 Filesystem::/dev/sdb1::/srv/www::ext4 apache2",
                    "10.1.4.80 apache2 Filesystem::/dev/sdb1::/srv/www::ext4",
                )
            ]
            for name in ("one/haresources", "two/haresources")
        },
        "apache2",
    ),
    (
        "haresources-order",
        "heartbeat",
        {
            name: [("/dev/sdb1::/srv/www::ext4", "/dev/drbd0::/srv/www::ext4 drbddisk::r0")]
            for name in ("one/haresources", "two/haresources")
        },
        "drbddisk",
    ),
    (
        "haresources-duplicate-address",
        "heartbeat",
        {
            name: [("apache2\n", "apache2\ntwo IPaddr::10.1.4.80/24 nginx\n")]
            for name in ("one/haresources", "two/haresources")
        },
        "nginx",
    ),
    ("cman-clean-start", "cman", {"cluster.conf": [("<rm>", '<fence_daemon clean_start="1"/>\n<rm>')]}, "clean_start"),
    (
        "cman-single-node-domain",
        "cman",
        {
            "cluster.conf": [
                (
                    "<rm>",
                    '<rm><failoverdomains><failoverdomain name="d" restricted="1"><failoverdomainnode name="b"/>'
                    '<failoverdomainnode name="bb"/></failoverdomain></failoverdomains>\n',
                ),
                ('name="s">', 'name="s" domain="d">'),
            ]
        },
        '"bb"',
    ),
    (
        "cman-not-unfenced",
        "cman",
        {
            "cluster.conf": [
                (
                    '</fence></clusternode>\n<clusternode name="b"',
                    '</fence><unfence><device name="f" port="a"/></unfence></clusternode>\n<clusternode name="b"',
                )
            ]
        },
        'name="b"',
    ),
    (
        "cman-wrong-bmc",
        "cman",
        {
            "cluster.conf": [
                ("fence_vmware_soap", "fence_ilo"),
                ('<device name="f" port="c"/>', '<device name="g"/>'),
                ("</fencedevices>", ('<fencedevice agent="fence_ilo" name="g" hostname="10.1.9.8"/></fencedevices>')),
            ]
        },
        'name="b"',
    ),
    (
        "cman-no-recovery-or-autostart",
        "cman",
        {"cluster.conf": [('name="s">', 'name="s" recovery="disable">')]},
        "disable",
    ),
    ("constraint-unknown-reference", "pacemaker", {"crm.txt": [("home g 50: one", "home g 50: oen")]}, "oen"),
    (
        "constraint-unknown-reference",
        "pacemaker",
        {"crm.txt": [("not-one fence-one -inf: one", "not-one fence-one -inf: oen")]},
        "oen",
    ),
    (
        "constraint-unknown-reference",
        "drbd",
        {"crm.txt": [("ms:promote g:start", "ms:promote g:start\norder x fs wbe")]},
        "wbe",
    ),
    (
        "drbd-two-primaries",
        "drbd",
        {
            "r0.res": [("protocol C", "protocol C; allow-two-primaries yes")],
            "crm.txt": [
                ("fs Filesystem params device=/dev/drbd0 directory=/srv/www fstype=ext4", "fs iSCSITarget params iqn=x")
            ],
        },
        "allow",
    ),
    ("colocation-not-mandatory", "drbd", {"crm.txt": [("inf: g ms:Promoted", "500: g ms:Promoted")]}, "500"),
    ("colocation-without-order", "drbd", {"crm.txt": [("Mandatory: ms:promote", "Optional: ms:promote")]}, "inf: g"),
    (
        "database-not-durable",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "group g vg fs ip web",
                    (
                        "primitive ex exportfs params directory=/srv/www clientspec=* fsid=1 options=rw,async op "
                        "start timeout=40s "
                        "op stop timeout=120s op monitor interval=10s timeout=20s\ngroup g vg fs ex ip web"
                    ),
                )
            ]
        },
        "async",
    ),
    ("no-failover-target", "drbd", {"crm.txt": [("notify=true", "notify=true clone-max=1")]}, "clone-max"),
    (
        "storage-constraint-missing",
        "gfs2",
        {"crm.txt": [("dlm-clone fs-clone", "fs-clone dlm-clone")]},
        "order locks",
    ),
    (
        "cman-services",
        "cman",
        {
            "cluster.conf": [
                ('<service name="s">', '<service name="t">\n<ip address="10.1.4.80"/>\n</service>\n<service name="s">')
            ]
        },
        "10.1.4.80",
    ),
    (
        "cman-two-node",
        "cman",
        {
            "cluster.conf": [
                ('expected_votes="3"', 'two_node="1" expected_votes="2"'),
                ('port="a"', 'port="a" delay="9"'),
                (
                    '<clusternode name="c" nodeid="3"><fence><method name="m"><device name="f" '
                    'port="c"/></method></fence>'
                    "</clusternode>\n",
                    "",
                ),
            ]
        },
        "two_node",
    ),
    (
        "haproxy-server-without-check",
        "keepalived",
        {"haproxy.cfg": [("", "global\n daemon\nbackend b\n server a 10.1.5.1:80 check\n server c 10.1.5.2:80\n")]},
        "server c",
    ),
    (
        "no-failover-target",
        "pacemaker",
        {"crm.txt": [("location home g 50: one", "location a g -inf: one\nlocation b g -inf: two")]},
        "location a",
    ),
    ("duplicate-vip", "pacemaker", {"crm.txt": [("ip=10.1.4.80", "ip=10.1.1.2")]}, "10.1.1.2"),
    ("bmc-target-mismatch", "pacemaker", {"crm.txt": [("ip=10.1.9.2", "ip=10.1.1.2")]}, "10.1.1.2"),
    ("resource-stopped-or-unmanaged", "drbd", {"crm.txt": [("notify=true", "notify=true target-role=Slave")]}, "Slave"),
    ("group-out-of-order", "pacemaker", {"crm.txt": [("group g vg fs ip web", "group g web vg fs ip")]}, "web"),
    ("startup-fencing", "pacemaker", {"crm.txt": [("stonith-timeout=60s", "enable-startup-probes=false")]}, "probes"),
    (
        "fencing-level-invalid",
        "pacemaker",
        {"crm.txt": [("location home", "fencing_topology one: fence-one two: fence-one\nlocation home")]},
        "fencing_topology",
    ),
    (
        "node-without-fence-device",
        "pacemaker",
        {"crm.txt": [("pcmk_host_list=two", "pcmk_host_list=one")]},
        "fence-one",
    ),
    (
        "heartbeat-no-working-link",
        "heartbeat",
        {name: [("ucast eth0 10.1.1.2\n", "")] for name in ("one/ha.cf", "two/ha.cf")},
        "ucast",
    ),
    (
        "heartbeat-single-link",
        "heartbeat",
        {name: [("serial /dev/ttyS0\n", "")] for name in ("one/ha.cf", "two/ha.cf")},
        "ucast",
    ),
    ("drbd-undefined-resource", "drbd", {"crm.txt": [("drbd_resource=r0", "drbd_resource=r1")]}, "r1"),
    ("drbd-undefined-resource", "drbd", {"r0.res": [("device /dev/drbd0", "device /dev/drbd7")]}, "/dev/drbd0"),
    ("heartbeat-not-fenced", "heartbeat", {"one/ha.cf": [("external/ipmi two", "external/ipmi one")]}, "stonith_host"),
    (
        "haresources-order",
        "heartbeat",
        {name: [("/dev/sdb1", "/dev/drbd0")] for name in ("one/haresources", "two/haresources")},
        "/dev/drbd0",
    ),
    ("drbd-hosts", "drbd", {"r0.res": [("on two", "on tow")]}, "on tow"),
    ("drbd-hosts", "drbd", {"r0.res": [("10.1.5.2", "10.1.5.1")]}, "on two"),
    (
        "keepalived-instances-differ",
        "keepalived",
        {
            name: [("advert_int 1", "unicast_peer {\n 10.1.1.2\n }\n advert_int 1")]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
        "10.1.1.2",
    ),
    (
        "lvs-real-server-check-or-port",
        "keepalived",
        {
            name: [("vrrp_script", "virtual_server 10.1.4.80 80 {\n real_server 10.1.5.1 80 {\n }\n}\nvrrp_script")]
            for name in ("lb1/keepalived.conf", "lb2/keepalived.conf")
        },
        "real_server",
    ),
    (
        "resource-does-not-require-fencing",
        "pacemaker",
        {"crm.txt": [("fs ip web", "fs ip web meta requires=quorum")]},
        "requires",
    ),
    (
        "heartbeat-test-only-stonith",
        "heartbeat",
        {name: [("external/ipmi", "external/ssh")] for name in ("one/ha.cf",)},
        "external/ssh",
    ),
    ("sbd-watchdog-timeout", "diskless", {"crm.txt": [("timeout=20\n", "timeout=10\n")]}, "watchdog-timeout"),
    ("sbd-watchdog-timeout", "diskless", {"crm.txt": [(" stonith-watchdog-timeout=20", "")]}, "node 1"),
    ("sbd-not-running", "sbd", {"crm.txt": [("    stonith-enabled=true", "    have-watchdog=false")]}, "have-watchdog"),
    (
        "order-cycle",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "group g",
                    "".join(
                        f"primitive i{number} IPaddr2 params ip=10.1.4.9{number} op monitor interval=10s timeout=20s\n"
                        for number in (1, 2)
                    )
                    + "order a inf: i1 i2\ncolocation c inf: i2 i1\norder b inf: i2 i1\ngroup g",
                )
            ]
        },
        "order b",
    ),
    (
        "corosync-links-not-independent",
        "pacemaker",
        {"corosync.conf": [("10.1.2.1", "10.1.1.3"), ("10.1.2.2", "10.1.1.4")]},
        "node {",
    ),
    (
        "corosync-links-not-independent",
        "pacemaker",
        {"corosync.conf": [("10.1.1.2", "10.1.2.3"), ("10.1.2.2", "10.1.1.2")]},
        "node {",
    ),
    (
        "quorum-device-inside-cluster",
        "pacemaker",
        {
            "corosync.conf": [
                ("two_node: 1", "device {\n    votes: 1\n    net {\n    host: 10.1.1.2\n    }\n    }"),
                ("votes: 2", "votes: 3"),
            ]
        },
        "host: 10.1.1.2",
    ),
    ("token-short", "pacemaker", {"corosync.conf": [("token: 3000\n    consensus: 3600", "token: 300")]}, "token: 300"),
    ("bmc-target-mismatch", "pacemaker", {"crm.txt": [("10.1.9.2", "10.1.9.1")]}, "ip=10.1.9.1"),
    ("bmc-target-mismatch", "pacemaker", {"crm.txt": [(" pcmk_host_list=two", "")]}, "fence-two"),
    ("redundant-power-not-fenced", "cabinet", {"crm.txt": [("p1,p2", "p1 p2")]}, "fencing_topology"),
    ("redundant-power-not-fenced", "cabinet", {"crm.txt": [("one: p1,p2 two: q", "two: q")]}, "primitive p1"),
    (
        "redundant-power-not-fenced",
        "cabinet",
        {"crm.txt": [("fencing_topology one: p1,p2 two: q\n", "")]},
        "primitive p1",
    ),
    (
        "startup-fencing",
        "pacemaker",
        {"crm.txt": [("    stonith-timeout", "    startup-fencing=no stonith-timeout")]},
        "startup-fencing",
    ),
    ("fence-method-cycle", "pacemaker", {"crm.txt": [("username=u", "method=cycle username=u")]}, "method"),
    (
        "fence-device-stopped",
        "pacemaker",
        {"crm.txt": [("pcmk_host_list=two \\", "pcmk_host_list=two meta target-role=Stopped \\")]},
        "Stopped",
    ),
    (
        "storage-only-fencing",
        "pacemaker",
        {
            "crm.txt": [
                (
                    CRM[CRM.index("primitive fence-one") : CRM.index("primitive fs")],
                    'primitive keys stonith:fence_scsi params devices=/dev/vg/www pcmk_host_list="one two" '
                    "op monitor interval=60s meta provides=unfencing\n",
                ),
                ("location not-one fence-one -inf: one\nlocation not-two fence-two -inf: two\n", ""),
            ]
        },
        "primitive ip",
    ),
    (
        "start-retried-forever",
        "pacemaker",
        {"crm.txt": [("    stonith-timeout", "    start-failure-is-fatal=false stonith-timeout")]},
        "start-failure-is-fatal",
    ),
    (
        "storage-constraint-missing",
        "pacemaker",
        {"crm.txt": [("group g vg fs ip web", "group g fs ip web")]},
        "primitive fs",
    ),
    ("storage-constraint-missing", "drbd", {"crm.txt": [("ms:promote g:start", "g:start ms:promote")]}, "order"),
    ("colocation-not-mandatory", "drbd", {"crm.txt": [("on-drbd inf:", "on-drbd 500:")]}, "on-drbd"),
    ("disk-mounted-twice", "gfs2", {"crm.txt": [("fstype=gfs2", "fstype=ext4")]}, "primitive fs"),
    (
        "disk-mounted-twice",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "group g",
                    (
                        "primitive more Filesystem params device=/dev/sdx directory=/srv/more fstype=xfs \\\n    op "
                        "start timeout=60s "
                        "op stop timeout=60s op monitor interval=20s timeout=40s\nprimitive again Filesystem params "
                        "device=/dev/sdx "
                        "directory=/srv/again fstype=xfs \\\n    op start timeout=60s op stop timeout=60s op monitor "
                        "interval=20s "
                        "timeout=40s\ngroup g"
                    ),
                )
            ]
        },
        "again",
    ),
    (
        "duplicate-vip",
        "pacemaker",
        {
            "crm.txt": [
                ("group g", "primitive ip2 IPaddr2 params ip=10.1.4.80 op monitor interval=10s timeout=20s\ngroup g")
            ]
        },
        "ip=10.1.4.80",
    ),
    ("drbd-clone", "drbd", {"crm.txt": [(" notify=true", "")]}, "clone ms"),
    ("drbd-clone", "drbd", {"crm.txt": [("notify=true", "notify=true promoted-max=2")]}, "promoted-max"),
    ("no-failover-target", "pacemaker", {"crm.txt": [("home g 50: one", "home g -inf: two")]}, "location home"),
    (
        "no-failover-target",
        "drbd",
        {"crm.txt": [("home g 50: one", "home ms role=Promoted -inf: two")]},
        "location home",
    ),
    (
        "leftover-location-constraint",
        "drbd",
        {
            "crm.txt": [
                (
                    "location home g 50: one",
                    ("location drbd-fence-by-handler-r0-ms ms rule $role=Master -inf: #uname ne one"),
                )
            ]
        },
        "drbd-fence",
    ),
    (
        "cluster-in-maintenance",
        "pacemaker",
        {"crm.txt": [("    stonith-timeout", "    stop-all-resources=true stonith-timeout")]},
        "stop-all",
    ),
    (
        "resource-stopped-or-unmanaged",
        "pacemaker",
        {"crm.txt": [("meta migration", "meta maintenance=true migration")]},
        "maintenance",
    ),
    ("keepalived-undefined-check", "keepalived", {"lb1/keepalived.conf": [("        web\n", "        wbe\n")]}, "wbe"),
    ("order-without-then-action", "drbd", {"crm.txt": [("ms:promote g:start", "ms:promote g")]}, "order"),
    ("two-node", "pacemaker", {"corosync.conf": [("two_node: 1", "auto_tie_breaker: 1")]}, "auto_tie_breaker"),
    (
        "knet-ping-timeout-too-long",
        "pacemaker",
        {
            "corosync.conf": [
                (
                    "    token: 3000",
                    (
                        "    interface {\n        linknumber: 0\n        knet_ping_interval: 1000\n        "
                        "knet_ping_timeout: 5000\n"
                        "    }\n    token: 3000"
                    ),
                )
            ]
        },
        "knet_ping_timeout",
    ),
    (
        "drbd-bad-option-value",
        "drbd",
        {"r0.res": [("common {", "common {\n    options {\n        quorum majority;\n    }")]},
        "quorum",
    ),
    ("lock-manager-missing", "pacemaker", {"crm.txt": [("mode=system_id", "mode=lvmlockd")]}, "primitive vg"),
    (
        "ignored-failure",
        "pacemaker",
        {"crm.txt": [("op start timeout=90s", "op start timeout=90s on-fail=block")]},
        "on-fail=block",
    ),
    (
        "harmful-option-value",
        "pacemaker",
        {"crm.txt": [("    stonith-timeout", "    shutdown-lock=true stonith-timeout")]},
        "shutdown-lock",
    ),
    (
        "keepalived-harmful-value",
        "keepalived",
        {f"lb{number}/keepalived.conf": [("state BACKUP", ("state BACKUP\n    no_accept"))] for number in (1, 2)},
        "no_accept",
    ),
    (
        "keepalived-harmful-value",
        "keepalived",
        {f"lb{number}/keepalived.conf": [("advert_int 1", "advert_int 20")] for number in (1, 2)},
        "advert_int",
    ),
    ("cman-fencing-late", "cman", {"cluster.conf": [('port="b"', 'port="b" action="on"')]}, 'port="b"'),
    (
        "no-resource-stickiness",
        "pacemaker",
        {
            "crm.txt": [
                ("location home g 50: one\n", ""),
                ("resource-stickiness=100", "priority=0"),
                (
                    "group g",
                    "primitive admin-ip IPaddr2 params ip=10.1.4.81 op monitor interval=10s timeout=20s\ngroup g",
                ),
            ]
        },
        "primitive",
    ),
    (
        "no-failover-target",
        "pacemaker",
        {"crm.txt": [("home g 50: one", "home g resource-discovery=exclusive 50: one")]},
        "location home",
    ),
    (
        "stonith-timeout",
        "pacemaker",
        {
            "crm.txt": [
                ("stonith-timeout=60s", "stonith-timeout=40s"),
                (
                    "location home",
                    "primitive dump stonith:fence_kdump params pcmk_host_list=two pcmk_reboot_action=off op "
                    "monitor interval=60s\nfencing_topology one: fence-one two: dump,fence-two\nlocation home",
                ),
            ]
        },
        "stonith-timeout",
    ),
    *(
        (
            "resource-set-ineffective",
            "pacemaker",
            {
                "crm.txt": [
                    (
                        "location home",
                        "".join(
                            f"primitive ip{defect} IPaddr2 params ip=10.1.4.8{defect} op monitor interval=10s "
                            "timeout=20s\n"
                            for defect in (1, 2)
                        )
                        + f"{constraint}: ( ip1 ip2 )\nlocation home",
                    )
                ]
            },
            constraint,
        )
        for constraint in ("colocation near inf", "colocation apart -inf", "order late Mandatory")
    ),
    (
        "nfs-state-not-shared",
        "pacemaker",
        {
            "crm.txt": [
                (
                    "primitive web apache params configfile=/etc/apache2/apache2.conf",
                    ("primitive web nfsserver params nfs_ip=10.1.4.80"),
                )
            ]
        },
        "nfsserver",
    ),
    ("corosync-rings-not-redundant", "multicast", {"corosync.conf": [("10.1.2.0", "10.1.1.0")]}, "interface"),
    ("corosync-rings-not-redundant", "multicast", {"corosync.conf": [("239.255.2.1", "239.255.1.1")]}, "interface"),
    ("corosync-rings-not-redundant", "multicast", {"corosync.conf": [("    rrp_mode: passive\n", "")]}, "interface"),
    ("expected-votes-missing", "multicast", {"corosync.conf": [("    expected_votes: 2\n", "")]}, "provider"),
    ("corosync-link-network-mismatch", "pacemaker", {"corosync.conf": [("10.1.1.2", "10.11.1.2")]}, "10.11"),
]


def with_changes(cluster, changes):
    files = dict(CLEAN[cluster])
    for name, pairs in changes.items():
        for old, new in pairs:
            if old:
                assert old in files[name], (name, old)
                files[name] = files[name].replace(old, new, 1)
            else:
                files[name] = new
    return files
