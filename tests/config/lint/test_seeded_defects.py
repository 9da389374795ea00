"""Defects seeded into the clusters of ``cases``, after their own defects are fixed.

Each defect must be reported at its line, and nothing else may be. ``§`` marks a line that must be reported, and ``¤`` a
line that may be.
"""

import pytest

from tests.config.clusters import CASES, apply_marked_changes, diagnose
from tests.config.field_helpers import input_files
from tests.config.lint.seeded_defects_helpers import GALERA, PING, PROXY, REPLICAS, SAP, SEEDED_DEFECTS, TARGET

#: {case: the changes that fix its own defects}
FIXES = {
    "01-web-iscsi-lvm": {
        "corosync.conf": [("\twait_for_all: 0\n", "")],
        "crm.txt": [("location cli-ban-g-web-on-beta g-web role=Started -inf: beta\n", "")],
    },
    "02-pgsql-drbd": {
        "crm.txt": [("inf: grp_pg ms_pgdata", "inf: grp_pg ms_pgdata:Promoted")],
        "drbd.d/global_common.conf": [
            (
                "handlers {",
                'handlers {\nfence-peer "/usr/lib/drbd/crm-fence-peer.9.sh";\n'
                'unfence-peer "/usr/lib/drbd/crm-unfence-peer.9.sh";',
            ),
            ("protocol C;", "protocol C;\nfencing resource-and-stonith;"),
        ],
    },
    "03-mariadb-multipath": {
        "cib.xml": [
            (
                '<nvpair id="stonith.db1-params-hosts"',
                '<nvpair id="delay" name="pcmk_delay_base" value="8s"/><nvpair id="stonith.db1-params-hosts"',
            ),
            ('"10s" on-fail="block"', '"120s"'),
            ('interval="300s" timeout="100s"', 'interval="20s" timeout="100s"'),
        ]
    },
    "04-nfs-pair": {},
    "05-gfs2-three": {"crm.txt": [("policy=stop", "policy=freeze"), ("meta ordered", "meta interleave=1 ordered")]},
    "06-hana-sbd": {"sbd-dump.txt": [("(msgwait)  : 10", "(msgwait)  : 40")]},
    "07-git-vmware": {"crm.txt": [("stonith-timeout=20s", "stonith-timeout=90s"), (" on-fail=ignore", "")]},
    "08-ftp-heartbeat": {
        **{f"{name}/ha.cf": [("deadtime\t6", "deadtime\t20")] for name in ("alpha", "beta")},
        "alpha/haresources": [(" stunnel4", "")],
    },
    "09-haproxy-keepalived": {
        "checks.conf": [("weight -20", "weight -60")],
        **{f"lb{number}/keepalived.conf": [("state MASTER\n    nopreempt", "state BACKUP")] for number in (1, 2)},
    },
    "10-rhcs-three": {"cluster.conf": [('expected_votes="5"', 'expected_votes="3"')]},
    "11-kvm-hosts": {
        "cib.xml": [
            ('value="ignore"', 'value="stop"'),
            (
                '<op id="vm-erp-start"',
                '<op id="vm-erp-mon" name="monitor" interval="15s" timeout="60s"/><op id="vm-erp-start"',
            ),
            ('<rsc_location id="fence-kvm3-not-kvm1" rsc="fence-kvm3" node="kvm1" score="-INFINITY"/>', ""),
            ('<rsc_location id="fence-kvm3-not-kvm2" rsc="fence-kvm3" node="kvm2" score="-INFINITY"/>', ""),
        ]
    },
}
#: Changes that resemble one of these defects, but are correct.
LOOKALIKES = [
    (
        "07",
        {
            "crm.txt": [("systemd:gitea", "systemd:tomcat9")],
            "nginx-forge.conf": [(":3000", ":8080")],
            "server.xml": [("$", '<Server port="8005" shutdown="SHUTDOWN">\n<Connector port="8080"/>\n</Server>\n')],
        },
    ),
    (
        "02",
        {
            "postgresql.conf": [
                ("$", "archive_command = 'cp %p /backup/wal/%f'\nrecovery_target_timeline = 'latest'\n")
            ],
            "drbd.d/global_common.conf": [("ping-timeout 10;", "ping-timeout 10; ping-int 20; timeout 90;")],
        },
    ),
    (
        "01",
        {
            "crm.txt": [
                ("noatime", "noatime,errors=remount-ro"),
                ("\tstonith-en", "\tstonith-max-attempts=10 stonith-en"),
            ],
            "make.sh": [("$", "# mkfs.xfs /dev/vg_web/www\nmkfs.ext4 -q /dev/vg_web/www\n")],
        },
    ),
    ("08", {"vsftpd.conf": [("listen=YES", "listen=NO\nlisten_ipv6=YES")]}),
    (
        "01",
        {
            "crm.txt": [
                ("pcmk_host_list=beta", "pcmk_reboot_action=off pcmk_host_list=beta"),
                ("cidr_netmask=24", "cidr_netmask=32"),
            ]
        },
    ),
    (
        "02",
        {
            "drbd.d/pgdata.res": [
                ("172.20.20.1:7788", "127.0.0.1:7788"),
                ("172.20.20.2:7788", "127.0.0.1:7789"),
                ("cram-hmac-alg", "ko-count 7; cram-hmac-alg"),
            ]
        },
    ),
    ("03", {"60-ha.cnf": [("$", "innodb_force_recovery = 0\nread_only = OFF\n")]}),
    (
        "07",
        {
            "gitea.service": [
                (
                    "$",
                    "# /etc/systemd/system/gitea.service\n[Service]\n"
                    # Pacemaker overrides this with Restart=no in its own drop-in file.
                    "Restart=always\n",
                )
            ]
        },
    ),
    ("06", {"corosync.conf": [("token: 5000", "token: 30000"), ("consensus: 6000", "consensus: 36000")]}),
]


def seed_defect(number, changes):
    """Return the changed files, the locations that must be reported, and the locations that may be."""
    name = next(case_name for case_name in FIXES if case_name.startswith(number))
    files = {file.name: file.source.text for file in input_files(CASES / name)}
    return apply_marked_changes(files, FIXES[name], changes)


@pytest.mark.parametrize("more", [PING, REPLICAS, TARGET, GALERA, SAP, PROXY])
def test_the_added_resources_have_no_diagnostic(more):
    anchor = more.splitlines()[-1].partition(" ")[0] + " " + more.splitlines()[-1].split()[1]
    assert [diagnostic.message for diagnostic in diagnose(seed_defect("01", {"crm.txt": [(anchor, more)]})[0])] == []


@pytest.mark.parametrize(("number", "changes"), LOOKALIKES)
def test_a_lookalike_has_no_diagnostic(number, changes):
    assert [diagnostic.message for diagnostic in diagnose(seed_defect(number, changes)[0])] == []


@pytest.mark.parametrize("name", FIXES)
def test_a_fixed_cluster_has_no_diagnostic(name):
    assert [diagnostic.message for diagnostic in diagnose(seed_defect(name, {})[0])] == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("rule", "number", "changes"),
    SEEDED_DEFECTS,
    ids=[f"{defect[0]}-{index}" for index, defect in enumerate(SEEDED_DEFECTS)],
)
def test_a_seeded_defect_is_reported_only_at_its_line(rule, number, changes):
    files, required, optional = seed_defect(number, changes)
    diagnostics = diagnose(files)
    assert {diagnostic.rule for diagnostic in diagnostics} == {rule}, diagnostics
    assert (
        required <= {location for diagnostic in diagnostics for location in diagnostic.locations}
        and {diagnostic.location for diagnostic in diagnostics} <= required | optional
    )
