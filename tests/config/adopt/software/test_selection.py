"""Lint tests for clusters of specific software, each as a control and with seeded defects.

``§`` marks the line that the diagnostic must point to.
"""

import pytest

from fenceline.config.lint.diagnostic import RULES
from fenceline.core.errors import FencelineError
from tests.config.clusters import BOOTH, CLEAN, COROSYNC, CRM, GFS, apply_marked_changes, diagnose, parse_config
from tests.config.lint.field_defects_helpers import FIELD_DEFECTS
from tests.config.lint.rules_helpers import DEFECTS
from tests.config.lint.seeded_defects_helpers import SEEDED_DEFECTS

AGENT = """\
#!/bin/sh
# /usr/lib/ocf/resource.d/acme/tariffd
meta() { cat <<END
<resource-agent name="tariffd"><parameters>
<parameter name="datadir" required="1"><content type="string"/></parameter>
<parameter name="port"><content type="integer"/></parameter>
</parameters><actions>
<action name="start" timeout="180s"/><action name="stop" timeout="240s"/><action name="monitor" timeout="30s"/>
</actions></resource-agent>
END
}
tariffd_monitor() {
    [ -f "$PIDFILE" ] || return $OCF_NOT_RUNNING
    kill -0 "$(cat "$PIDFILE")" || return $OCF_ERR_GENERIC
}
tariffd_stop() {
    tariffd_monitor
    [ $? -eq $OCF_NOT_RUNNING ] && return $OCF_SUCCESS
    kill "$(cat "$PIDFILE")"
}
"""
CUSTOM_AGENT = CRM.replace(
    "group g vg fs ip web",
    """\
primitive tariffd ocf:acme:tariffd params datadir=/srv/www/t \\
    op start timeout=180s \\
    op stop timeout=240s op monitor interval=15s timeout=30s
primitive queue systemd:queue op start timeout=60s \\
    op stop timeout=300s op monitor interval=15s timeout=60s
group g vg fs ip web queue tariffd""",
)
UNIT = "[Service]\nExecStart=/opt/queue\nTimeoutStartSec=60\nTimeoutStopSec=5min\n"
THREE_NODES = """\
node a
node b
node c
primitive vm stonith:fence_vmware_rest params ip=10.1.9.9 pcmk_host_map="a:A;b:B;c:C" op monitor interval=60s
op_defaults timeout=300s
"""
PAF = f"""{THREE_NODES}\
primitive db pgsqlms params pgdata=/var/lib/pgsql/data \\
    op monitor interval=15s role=Promoted op monitor interval=16s role=Unpromoted
clone db-clone db meta promotable=true notify=true
primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s
colocation with-db inf: ip db-clone:Promoted
order after-db Mandatory: db-clone:promote ip:start symmetrical=false
"""
CONF = "wal_level = replica\nport = 5432\nprimary_conninfo = 'host=10.1.4.80 port=5432 application_name=%s'\n"
DRBD9 = """\
common {
    options {
        quorum majority;
    }
}
resource r0 {
    device /dev/drbd0;
    disk /dev/sdb;
    on a {
        node-id 0;
        address 10.1.5.1:7788;
    }
    on b {
        node-id 1;
        address 10.1.5.2:7788;
    }
    on c {
        node-id 2;
        address 10.1.5.3:7788;
    }
    connection-mesh {
        hosts a b c;
    }
}
"""
MIRROR = f"""{THREE_NODES}\
primitive drbd ocf:linbit:drbd params drbd_resource=r0 \\
    op monitor interval=10 role=Promoted op monitor interval=20 role=Unpromoted
clone drbd-clone drbd meta promotable=true notify=true clone-max=3
primitive fs Filesystem params device=/dev/drbd0 directory=/srv/x fstype=xfs op monitor interval=20s
colocation on-drbd inf: fs drbd-clone:Promoted
order after-drbd Mandatory: drbd-clone:promote fs:start
"""
ORACLE = f"""{THREE_NODES}\
primitive vg LVM-activate params vgname=ora vg_access_mode=system_id lvname=home op monitor interval=30s
primitive u1 Filesystem params device=/dev/ora/home directory=/u01 fstype=xfs op monitor interval=20s
primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s
primitive db oracle params sid=ORCL home=/u01/db op monitor interval=30s
group oracl vg u1 ip db
"""
SECOND_MOUNT = "primitive u2 Filesystem params device={} directory=/u02 fstype=xfs op monitor interval=20s§\ngroup"
BUNDLE = """\
<cib validate-with="pacemaker-3.4"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes><resources>
<primitive id="f" class="stonith" type="fence_scsi"><instance_attributes id="i">
<nvpair id="i1" name="pcmk_host_list" value="a b c far"/></instance_attributes>
<meta_attributes id="m"><nvpair id="m1" name="provides" value="unfencing"/></meta_attributes>
<operations><op id="o" name="monitor" interval="60s"/></operations></primitive>
<primitive id="far" class="ocf" provider="pacemaker" type="remote"><instance_attributes id="r">
<nvpair id="r1" name="server" value="far.example.com"/></instance_attributes>
<operations><op id="ro" name="monitor" interval="60s"/></operations></primitive>
<bundle id="web"><podman image="web" replicas="3"/>
<network ip-range-start="10.1.4.101"/>
<primitive id="httpd" class="ocf" provider="heartbeat" type="apache"/></bundle>
<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="v">
<nvpair id="v1" name="ip" value="10.1.4.80"/></instance_attributes>
<operations><op id="vo" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
</resources><constraints/></configuration></cib>
"""
GEO = (
    CLEAN["booth"]["crm.txt"]
    + """\
primitive bip IPaddr2 params ip=10.1.4.70 op monitor interval=10s timeout=20s
primitive site ocf:pacemaker:booth-site params config=booth \\
    op start timeout=90s op stop timeout=100s op monitor interval=10s timeout=20s
group geo bip site
order first Mandatory: geo g
"""
)
HANDLED = BOOTH + "before-acquire-handler = /usr/share/booth/service-runnable web\n"
GUESTS = """\
node 1: one utilization ram=9 attributes rack=a
node 2: two utilization ram=9 attributes rack=a
node 3: three utilization ram=9 attributes rack=b
rsc_template vm VirtualDomain op start timeout=90 op stop timeout=90 op monitor interval=30 timeout=30
primitive v1 @vm params config=/srv/vm/1.xml utilization ram=4
primitive v2 @vm params config=/srv/vm/2.xml utilization ram=4
primitive store Filesystem params device=10.1.7.1:/vm directory=/srv/vm fstype=nfs \\
    op start timeout=60 op stop timeout=60 op monitor interval=20 timeout=40
primitive up ethmonitor params interface=bond1 name=up op start timeout=60 op stop timeout=20 \\
    op monitor interval=10 timeout=60
primitive a stonith:fence_apc_snmp params ip=10.1.9.1 pcmk_host_map="one:1;two:2" op monitor interval=60
primitive b stonith:fence_apc_snmp params ip=10.1.9.2 pcmk_host_map="three:1" op monitor interval=60
clone cl-store store
clone cl-up up
colocation on inf: ( v1 v2 ) cl-store
order after Mandatory: cl-store ( v1 v2 )
location night v1 rule 9: #uname eq three and date date_spec hours=0-5
location there v2 \\
    rule -inf: not_defined up or up eq 0 \\
    rule 5: #uname eq two
location off b -inf: three
fencing_topology attr:rack=a a attr:rack=b b
property placement-strategy=balanced
alert tell /usr/local/bin/tell.sh to ops
"""
TIMER = "[Timer]\nOnCalendar=02:15\nUnit=export.service\n"
SAP = (
    CRM
    + """\
primitive ascs SAPInstance params InstanceName=HA1_ASCS00_a START_PROFILE=/sapmnt/HA1/profile/HA1_ASCS00_a \\
    op start timeout=180 op stop timeout=240 op monitor interval=11 timeout=60
primitive ers SAPInstance params InstanceName=HA1_ERS10_b START_PROFILE=/sapmnt/HA1/profile/HA1_ERS10_b \\
    IS_ERS=true op start timeout=180 op stop timeout=240 op monitor interval=11 timeout=60
primitive export systemd:export.timer op start timeout=100 op stop timeout=100 op monitor interval=60 timeout=100
location to-ers ascs rule 2000: runs_ers_HA1 eq 1
colocation apart -5000: ers ascs
"""
)
HANA = (
    CRM[: CRM.index("primitive fs ")]
    + """\
primitive top ocf:suse:SAPHanaTopology params SID=HA1 InstanceNumber=10 \\
    op start timeout=600 op stop timeout=300 op monitor interval=10 timeout=600
primitive hana ocf:suse:SAPHana params SID=HA1 InstanceNumber=10 \\
    op start timeout=3600 op stop timeout=3600 op promote timeout=3600 \\
    op monitor interval=60 timeout=700 role=Promoted op monitor interval=61 timeout=700 role=Unpromoted
primitive ip IPaddr2 params ip=10.1.4.80 op monitor interval=10s timeout=20s
primitive probe azure-lb params port=62500 op monitor interval=10s timeout=20s
group front ip probe
clone tops top meta interleave=true
clone db hana meta promotable=true notify=true interleave=true
colocation with 2000: front db:Promoted
order later Optional: tops db
location not-one fence-one -inf: one
location not-two fence-two -inf: two
rsc_defaults resource-stickiness=100
"""
)
GALERA = (
    GFS
    + """\
primitive gal galera params wsrep_cluster_address=gcomm://a,b,c \\
    op start timeout=120 op stop timeout=120 op promote timeout=300 op demote timeout=120 \\
    op monitor interval=20 timeout=30 op monitor interval=10 timeout=30 role=Promoted
clone gal-clone gal meta promotable=true promoted-max=3
"""
)
DEVICE = """\
    device {
        model: net
        votes: 1
        net {
            host: 10.3.1.1
            algorithm: ffsplit
        }
    }
"""
#: {name: the files of a cluster without defects}
SOFTWARE = {
    "own": {"crm.txt": CUSTOM_AGENT, "tariffd": AGENT, "queue.service": UNIT},
    "paf": {"crm.txt": PAF, **{f"{name}/postgresql.conf": CONF % name for name in "abc"}},
    "drbd9": {"crm.txt": MIRROR, "r0.res": DRBD9},
    "oracle": {"crm.txt": ORACLE},
    "bundle": {"cib.xml": BUNDLE},
    "geo": {"crm.txt": GEO, "a/booth.conf": HANDLED, "b/booth.conf": HANDLED},
    "guests": {"crm.txt": GUESTS, "tell.sh": "#!/bin/sh\n# /usr/local/bin/tell.sh\ncurl http://ops.example.com\n"},
    "sap": {"crm.txt": SAP, "export.timer": TIMER, "export.service": "[Service]\nType=oneshot\nExecStart=/opt/x\n"},
    "diskless": CLEAN["diskless"],
    "hana": {"crm.txt": HANA, "corosync.conf": COROSYNC},
    "galera": {
        "crm.txt": GALERA,
        "galera.cnf": "wsrep_cluster_address=gcomm://a,b,c\ninnodb_flush_log_at_trx_commit=0\n",
        "multipath.conf": "multipaths {\nmultipath {\nwwid 36000001\n}\nmultipath {\nwwid 36000002\n}\n}\n",
    },
    "qdevice": {
        "crm.txt": CRM,
        "corosync.conf": COROSYNC.replace("    two_node: 1\n", DEVICE).replace("votes: 2", "votes: 3"),
    },
}
#: (rule, cluster name, {file: [(old text, new text)]})
WRONG = [
    ("short-timeout", "own", {"crm.txt": [("start timeout=180s", "start timeout=60s§")]}),
    ("short-timeout", "own", {"crm.txt": [("stop timeout=300s", "stop timeout=100s§")]}),
    ("data-not-on-shared-storage", "own", {"crm.txt": [("/srv/www/t", "/var/lib/t§")]}),
    ("promotable-database-settings", "paf", {"crm.txt": [(" notify=true", "§")]}),
    ("order-without-promote", "paf", {"crm.txt": [("db-clone:promote", "db-clone:start§")]}),
    ("drbd-not-fenced", "drbd9", {"r0.res": [("quorum majority", "quorum off§")]}),
    ("drbd-clone", "drbd9", {"crm.txt": [("clone-max=3", "clone-max=2§")]}),
    ("volume-not-active", "oracle", {"crm.txt": [("lvname=home", "lvname=hoem§")]}),
    *(
        (rule, "oracle", {"crm.txt": [("u1 ip", "u1 u2 ip"), ("group", SECOND_MOUNT.format(device))]})
        for rule, device in (("disk-mounted-twice", "/dev/ora/home"), ("volume-not-active", "/dev/data/d"))
    ),
    (
        "node-without-fence-device",
        "bundle",
        {"cib.xml": [("a b c far", "a b c"), ('<primitive id="f"', '§<primitive id="f"')]},
    ),
    (
        "disk-not-fenced",
        "bundle",
        {
            "cib.xml": [
                (
                    '<nvpair id="i1"',
                    '§<nvpair id="i2" name="devices" value="/dev/disk/by-id/wwn-0x1"/>\n<nvpair id="i1"',
                ),
                (
                    "<bundle",
                    '<primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="d">'
                    '<nvpair id="d1" name="device" value="/dev/disk/by-id/wwn-0x2-part1"/><nvpair id="d2" '
                    'name="directory" value="/srv/x"/><nvpair id="d3" name="fstype" value="xfs"/></instance_attributes>'
                    '<operations><op id="d4" name="start" interval="0" timeout="60s"/><op id="d5" name="stop" '
                    'interval="0" timeout="60s"/><op id="d6" name="monitor" interval="20s" timeout="40s"/></operations>'
                    "</primitive>\n<bundle",
                ),
            ]
        },
    ),
    (
        "unfencing-missing",
        "bundle",
        {"cib.xml": [('value="unfencing"', 'value=""'), ('<primitive id="f"', '§<primitive id="f"')]},
    ),
    ("parameter-missing", "guests", {"crm.txt": [("v2 @vm", "v2 @vms§")]}),
    ("parameter-missing", "guests", {"crm.txt": [(" directory=/srv/vm", "§")]}),
    (
        "utilization-exceeded-or-ignored",
        "guests",
        {"crm.txt": [("property placement-strategy=balanced", "property placement-strategy=default§")]},
    ),
    (
        "colocation-without-order",
        "guests",
        {"crm.txt": [("cl-store ( v1 v2 )", "cl-store v1"), ("colocation on", "§colocation on")]},
    ),
    ("constraint-unknown-reference", "guests", {"crm.txt": [("eq two", "eq tow§")]}),
    ("undefined-node-attribute", "guests", {"crm.txt": [("name=up", "name=link§")]}),
    ("ping-ineffective", "guests", {"crm.txt": [("clone cl-up up\n", ""), ("primitive up", "§primitive up")]}),
    ("ping-ineffective", "guests", {"crm.txt": [("up eq 0", "up eq 1§")]}),
    ("fencing-level-invalid", "guests", {"crm.txt": [("attr:rack=b b", "attr:rack=c b§")]}),
    ("fencing-level-invalid", "guests", {"crm.txt": [("rack=a\nnode 3", "rack=b§\nnode 3")]}),
    ("undefined-node-attribute", "sap", {"crm.txt": [("ers_HA1", "ers_HA2§")]}),
    ("sbd-watchdog-timeout", "diskless", {"crm.txt": [("watchdog-timeout=20", "watchdog-timeout=8§")]}),
    ("short-timeout", "hana", {"crm.txt": [("op start timeout=3600", "op start timeout=60§")]}),
    ("vip-colocated-with-unpromoted", "hana", {"crm.txt": [("db:Promoted", "db:Unpromoted§")]}),
    ("negative-stickiness", "hana", {"crm.txt": [("stickiness=100", "stickiness=-100§")]}),
    ("galera-missing-members", "galera", {"galera.cnf": [("a,b,c", "a,b,d§")]}),
    ("galera-missing-members", "galera", {"crm.txt": [("gcomm://a,b,c", "gcomm://a,b§")]}),
    # a name that is misspelled in one place is reported once
    (
        "constraint-unknown-reference",
        "guests",
        {"crm.txt": [("after Mandatory: cl-store", "after Mandatory: cl-stoer§")]},
    ),
    ("constraint-unknown-reference", "guests", {"crm.txt": [("clone cl-store", "clone cl-stoer§")]}),
    ("constraint-unknown-reference", "qdevice", {"crm.txt": [("not-one fence-one", "not-one fence-oen§")]}),
    ("node-names-differ", "qdevice", {"crm.txt": [("node 1: one", "node 1: oen§")]}),
    ("node-without-fence-device", "qdevice", {"crm.txt": [("host_list=one", "host_list=oen§")]}),
    ("option-misspelt", "oracle", {"crm.txt": [("=system_id", "=systemid§")]}),
    ("corosync-incomplete", "qdevice", {"corosync.conf": [("ffsplit", "fsplit§")]}),
]


def test_pcs_placeholder_for_an_empty_section_is_not_parsed_as_a_name():
    config = (
        "Cluster Name: c\nPacemaker Nodes:\n a b\nResources:\n Resource: ip (class=ocf provider=heartbeat "
        "type=IPaddr2)\n  Attributes: ip=10.1.4.80\nTags:\n No tags defined\nAlerts:\n No alerts defined\n"
    )
    assert parse_config({"c.txt": config}).cib.tags == {}


def test_truncated_file_is_refused():
    with pytest.raises(FencelineError, match="crm.txt:4: .*the file is truncated"):
        parse_config({"crm.txt": "".join(CRM.splitlines(keepends=True)[:4])})


@pytest.mark.parametrize("end", ["resource-stick", "resource-stickiness=", "", "x:", 'a="b'])
def test_file_that_ends_inside_a_token_is_refused(end):
    with pytest.raises(FencelineError, match="the file is truncated"):
        parse_config({"crm.txt": CRM.replace("rsc-options: resource-stickiness=100\n", end)})


@pytest.mark.parametrize("name", SOFTWARE)
def test_correct_cluster_has_no_diagnostics(name):
    assert [diagnostic for diagnostic in diagnose(SOFTWARE[name]) if not diagnostic.is_note] == []


@pytest.mark.parametrize(
    ("rule", "name", "changes"), WRONG, ids=[f"{defect[0]}-{index}" for index, defect in enumerate(WRONG)]
)
def test_seeded_defect_is_reported_at_its_line_by_only_its_rule(rule, name, changes):
    files, wanted, _ = apply_marked_changes(SOFTWARE[name], changes)
    diagnostics = [diagnostic for diagnostic in diagnose(files) if not diagnostic.is_note]
    assert {diagnostic.rule for diagnostic in diagnostics} == {rule}, diagnostics
    assert wanted <= {location for diagnostic in diagnostics for location in diagnostic.locations}


def test_every_rule_has_a_seeded_defect():
    tested_elsewhere = {"budget-cannot-be-met", "keepalived-proxy-not-tracked", "syntax"}
    assert {defect[0] for defect in (*DEFECTS, *SEEDED_DEFECTS, *WRONG, *FIELD_DEFECTS)} | tested_elsewhere == set(
        RULES
    )
