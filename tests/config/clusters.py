"""Correct cluster configurations as text, and helpers that change them and run the lint rules."""

from __future__ import annotations

from pathlib import Path

from fenceline.config.formats.source import Source, decode_source
from fenceline.config.lint.diagnostic import Diagnostic, run_rules
from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.source_config import SourceConfig, read_source_config

CASES = Path(__file__).parent / "cases"

COROSYNC = """\
totem {
    version: 2
    cluster_name: pair
    token: 3000
    consensus: 3600
}
nodelist {
    node {
        name: one
        nodeid: 1
        ring0_addr: 10.1.1.1
        ring1_addr: 10.1.2.1
    }
    node {
        name: two
        nodeid: 2
        ring0_addr: 10.1.1.2
        ring1_addr: 10.1.2.2
    }
}
quorum {
    provider: corosync_votequorum
    expected_votes: 2
    two_node: 1
}
"""
CRM = """\
node 1: one
node 2: two
primitive fence-one stonith:fence_ipmilan \\
    params ip=10.1.9.1 username=u password=p pcmk_host_list=one pcmk_delay_base=8s \\
    op monitor interval=60s
primitive fence-two stonith:fence_ipmilan \\
    params ip=10.1.9.2 username=u password=p pcmk_host_list=two \\
    op monitor interval=60s
primitive fs Filesystem params device=/dev/vg/www directory=/srv/www fstype=ext4 \\
    op start timeout=60s op stop timeout=60s op monitor interval=20s timeout=40s
primitive vg LVM-activate params vgname=vg vg_access_mode=system_id \\
    op start timeout=90s op stop timeout=90s op monitor interval=30s timeout=90s
primitive ip IPaddr2 params ip=10.1.4.80 \\
    op monitor interval=10s timeout=20s
primitive web apache params configfile=/etc/apache2/apache2.conf \\
    op start timeout=60s op stop timeout=60s op monitor interval=10s timeout=20s \\
    meta migration-threshold=3 failure-timeout=300s
group g vg fs ip web
location home g 50: one
location not-one fence-one -inf: one
location not-two fence-two -inf: two
property cib-bootstrap-options: \\
    stonith-enabled=true \\
    stonith-timeout=60s \\
    no-quorum-policy=stop
rsc_defaults rsc-options: resource-stickiness=100
"""
DRBD_CRM = (
    CRM.replace("device=/dev/vg/www", "device=/dev/drbd0").replace("group g vg fs", "group g fs")
    + """\
primitive drbd ocf:linbit:drbd params drbd_resource=r0 \\
    op start timeout=240 op stop timeout=100 op promote timeout=90 op demote timeout=90 \\
    op monitor interval=10 timeout=20 role=Promoted op monitor interval=20 timeout=20 role=Unpromoted
clone ms drbd meta promotable=true notify=true interleave=true
colocation on-drbd inf: g ms:Promoted
order after-drbd Mandatory: ms:promote g:start
"""
)
DRBD = """\
common {
    handlers {
        fence-peer "/usr/lib/drbd/crm-fence-peer.sh";
        after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh";
    }
    disk {
        fencing resource-and-stonith;
    }
    net {
        protocol C;
    }
}
resource r0 {
    device /dev/drbd0;
    disk /dev/sdb;
    meta-disk internal;
    on one { address 10.1.5.1:7788; }
    on two { address 10.1.5.2:7788; }
}
"""
PCS = """\
pcs cluster setup pair a b
pcs resource create ip IPaddr2 ip=10.1.4.80
"""
GFS = """\
node 1: a
node 2: b
node 3: c
property no-quorum-policy=freeze
primitive f1 stonith:fence_ipmilan params ip=10.1.9.1 pcmk_host_list=a op monitor interval=60s
primitive f2 stonith:fence_ipmilan params ip=10.1.9.2 pcmk_host_list=b op monitor interval=60s
primitive f3 stonith:fence_ipmilan params ip=10.1.9.3 pcmk_host_list=c op monitor interval=60s
location not-a f1 -inf: a
location not-b f2 -inf: b
location not-c f3 -inf: c
primitive dlm ocf:pacemaker:controld op monitor interval=30s on-fail=fence op start timeout=90 op stop timeout=100
clone dlm-clone dlm meta interleave=true
primitive fs Filesystem params device=/dev/vg/lv directory=/srv/x fstype=gfs2 \\
    op monitor interval=20s timeout=40s on-fail=fence op start timeout=60 op stop timeout=60
clone fs-clone fs meta interleave=true
order locks-first Mandatory: dlm-clone fs-clone
colocation with-locks inf: fs-clone dlm-clone
"""
#: The first node has two power supplies, on two PDUs.
CABINET = (
    CRM.replace(
        """\
primitive fence-one stonith:fence_ipmilan \\
    params ip=10.1.9.1 username=u password=p pcmk_host_list=one pcmk_delay_base=8s \\
    op monitor interval=60s
primitive fence-two stonith:fence_ipmilan \\
    params ip=10.1.9.2 username=u password=p pcmk_host_list=two \\
    op monitor interval=60s
""",
        """\
primitive p1 stonith:fence_apc_snmp params ip=10.1.9.1 pcmk_host_map=one:1 pcmk_delay_base=8s op monitor interval=60s
primitive p2 stonith:fence_apc_snmp params ip=10.1.9.2 pcmk_host_map=one:1 pcmk_delay_base=8s op monitor interval=60s
primitive q stonith:fence_apc_snmp params ip=10.1.9.1 pcmk_host_map=two:2 op monitor interval=60s
fencing_topology one: p1,p2 two: q
""",
    )
    .replace("fence-one -inf: one", "p1 -inf: one")
    .replace("not-two fence-two", "not-two q")
    .replace("location not-two", "location not-one-either p2 -inf: one\nlocation not-two")
)
SBD_DUMP = """\
==Dumping header on disk /dev/disk/by-id/a
Timeout (watchdog) : 10
Timeout (msgwait)  : 20
==Header on disk /dev/disk/by-id/a is dumped
"""
SBD_CRM = (
    "\n".join(
        line
        for line in CRM.replace(
            "primitive fence-one stonith:fence_ipmilan", "primitive pill stonith:external/sbd"
        ).splitlines()
        if "fence-two" not in line and "fence-one" not in line and "pcmk_host_list" not in line
    )
    + "\n"
)
SBD_CRM = SBD_CRM.replace(
    "primitive pill stonith:external/sbd \\\n", "primitive pill stonith:external/sbd params pcmk_delay_max=10s \\\n"
)
SBD_CRM = SBD_CRM.replace("    op monitor interval=60s\n" * 2, "    op monitor interval=60s\n")
#: Three nodes that are fenced only by their watchdogs.
DISKLESS = """\
node 1: one
node 2: two
node 3: three
primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s timeout=20s
property have-watchdog=true stonith-watchdog-timeout=20
"""
BOOTH = """\
arbitrator = 10.3.4.1
site = 10.1.4.70
site = 10.2.4.70
ticket = "ticket-a"
acquire-after = 60
"""
#: Two rings by multicast, without a nodelist.
MULTICAST = """\
totem {
    version: 2
    rrp_mode: passive
    interface {
        ringnumber: 0
        bindnetaddr: 10.1.1.0
        mcastaddr: 239.255.1.1
        mcastport: 5405
    }
    interface {
        ringnumber: 1
        bindnetaddr: 10.1.2.0
        mcastaddr: 239.255.2.1
        mcastport: 5405
    }
}
quorum {
    provider: corosync_votequorum
    expected_votes: 2
    two_node: 1
}
"""
SBD = 'SBD_DEVICE="/dev/disk/by-id/a"\nSBD_STARTMODE=always\n'
HA_CF = """\
keepalive 1
warntime 4
deadtime 10
ucast eth0 10.1.1.1
ucast eth0 10.1.1.2
serial /dev/ttyS0
node one two
stonith_host one external/ipmi two 10.1.9.2 u p lanplus
stonith_host two external/ipmi one 10.1.9.1 u p lanplus
"""
HARESOURCES = "one 10.1.4.80 Filesystem::/dev/sdb1::/srv/www::ext4 apache2\n"
AUTHKEYS = "auth 1\n1 sha1 secret\n"
KEEPALIVED = """\
vrrp_script web {
    script "/bin/check"
    interval 2
    weight -60
}
vrrp_instance V {
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority 150
    advert_int 1
    virtual_ipaddress {
        10.1.4.80/24
    }
    track_script {
        web
    }
}
"""
KEEPALIVED_2 = KEEPALIVED.replace("priority 150", "priority 100")
CMAN = """\
<cluster name="c" config_version="1">
<cman expected_votes="3"/>
<clusternodes>
<clusternode name="a" nodeid="1"><fence><method name="m"><device name="f" port="a"/></method></fence></clusternode>
<clusternode name="b" nodeid="2"><fence><method name="m"><device name="f" port="b"/></method></fence></clusternode>
<clusternode name="c" nodeid="3"><fence><method name="m"><device name="f" port="c"/></method></fence></clusternode>
</clusternodes>
<fencedevices><fencedevice agent="fence_vmware_soap" name="f" ipaddr="10.1.9.9"/></fencedevices>
<rm><service name="s"><ip address="10.1.4.80"/></service></rm>
</cluster>
"""
CLEAN = {
    "pacemaker": {"crm.txt": CRM, "corosync.conf": COROSYNC},
    "multicast": {"crm.txt": CRM, "corosync.conf": MULTICAST},
    "drbd": {"crm.txt": DRBD_CRM, "corosync.conf": COROSYNC, "r0.res": DRBD},
    "cabinet": {"crm.txt": CABINET, "corosync.conf": COROSYNC},
    "gfs2": {"crm.txt": GFS},
    "sbd": {"crm.txt": SBD_CRM, "corosync.conf": COROSYNC, "dump.txt": SBD_DUMP, "sbd": SBD},
    "diskless": {"crm.txt": DISKLESS, "sbd": "SBD_STARTMODE=always\nSBD_WATCHDOG_TIMEOUT=10\n"},
    "booth": {
        "crm.txt": CRM + "rsc_ticket t ticket-a: g loss-policy=stop\n",
        "corosync.conf": COROSYNC,
        "booth.conf": BOOTH,
    },
    "heartbeat": {
        "one/ha.cf": HA_CF,
        "two/ha.cf": HA_CF,
        "one/haresources": HARESOURCES,
        "two/haresources": HARESOURCES,
        "authkeys": AUTHKEYS,
    },
    "keepalived": {"lb1/keepalived.conf": KEEPALIVED, "lb2/keepalived.conf": KEEPALIVED_2},
    "cman": {"cluster.conf": CMAN},
    "database": {"crm.txt": CRM, "corosync.conf": COROSYNC, "postgresql.conf": "# /etc/postgresql.conf\nfsync = on\n"},
}


def parse_config(files: dict[str, str]) -> SourceConfig:
    """Parse ``files``, which is ``{name: text}``."""
    return read_source_config(classify_sources([Source(name, text) for name, text in files.items()]))


def diagnose(files: dict[str, str]) -> list[Diagnostic]:
    """Run all lint rules on ``files``."""
    config = parse_config(files)
    return run_rules(config, failover_budget(config).total)


def load_case(name: str) -> SourceConfig:
    """Parse the fixture ``cases/<name>``."""
    return read_source_config(
        classify_sources(
            [
                Source(str(path.relative_to(CASES / name)), decode_source(str(path), path.read_bytes()).text)
                for path in sorted((CASES / name).rglob("*"))
                if path.is_file() and path.name != "expected.yaml"
            ]
        )
    )


def apply_marked_changes(
    files: dict[str, str], *changes: dict[str, list[tuple[str, str]]]
) -> tuple[dict[str, str], set[str], set[str]]:
    """Apply ``changes`` to ``files``, and collect the lines that they mark.

    Each change is ``{file: [(old text, new text)]}``. The old text "$" appends to the file.

    Returns:
        The files without marks, the locations marked with ``§``, and the locations marked with ``¤``.
    """
    files = dict(files)
    for change in changes:
        for file, pairs in change.items():
            for old, new in pairs:
                assert old == "$" or old in files[file], (file, old)
                files[file] = files.get(file, "") + new if old == "$" else files[file].replace(old, new)
    locations = {
        mark: {
            f"{file}:{number}"
            for file, text in files.items()
            for number, line in enumerate(text.splitlines(), 1)
            if mark in line
        }
        for mark in "§¤"
    }
    return (
        {file: text.replace("§", "").replace("¤", "") for file, text in files.items()},
        locations["§"],
        locations["¤"],
    )
