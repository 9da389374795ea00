"""What test_seeded_defects.py shares with other tests."""

WAL = """
resource wal {
    device /dev/drbd1;
    disk /dev/vg0/wal;
    meta-disk internal;
    on db1 { address 172.20.20.1:7789; }
    on db2 { address 172.20.20.2:7789; }
}
"""
LVS = """
virtual_server 172.21.5.11 443 {§
    lvs_sched rr
    real_server 172.21.6.21 443 {
        TCP_CHECK {
        }
    }
}
"""
PING = """\
primitive gw ocf:pacemaker:ping params host_list=10.20.4.1 multiplier=100 \\
	op start timeout=60s op stop timeout=20s op monitor interval=10s timeout=60s
clone cl-gw gw
location online g-web rule -inf: not_defined pingd or pingd number:lt 100
location l-fence-alpha"""
REPLICAS = """\
primitive db mariadb params node_list="alpha beta" \\
	op start timeout=120s op stop timeout=120s op promote timeout=120s op demote timeout=120s \\
	op monitor interval=20s timeout=30s op monitor interval=10s timeout=30s role=Promoted
clone cl-db db meta promotable=true notify=true
location l-fence-alpha"""
TARGET = """\
primitive shut portblock params ip=10.20.4.80 portno=3260 protocol=tcp action=block \\
	op start timeout=20s op stop timeout=20s op monitor interval=10s timeout=20s
primitive unit iSCSILogicalUnit params target_iqn=iqn.2020-01.net:a lun=1 path=/dev/sdx \\
	op start timeout=20s op stop timeout=20s op monitor interval=10s timeout=20s
primitive open portblock params ip=10.20.4.80 portno=3260 protocol=tcp action=unblock \\
	op start timeout=20s op stop timeout=20s op monitor interval=10s timeout=20s
group g-web shut unit open"""
GALERA = """\
primitive db galera params two_node_mode=true wsrep_cluster_address="gcomm://alpha,beta" \\
	op start timeout=120s op stop timeout=120s op promote timeout=300s op demote timeout=120s \\
	op monitor interval=20s timeout=30s op monitor interval=10s timeout=30s role=Promoted
clone cl-db db meta promotable=true promoted-max=2
location l-fence-alpha"""
SAP = """\
primitive ascs SAPInstance params InstanceName=QAS_ASCS00_a \\
	op start timeout=180s op stop timeout=240s op monitor interval=11s timeout=60s
primitive ers SAPInstance params InstanceName=QAS_ERS01_b IS_ERS=true \\
	op start timeout=180s op stop timeout=240s op monitor interval=11s timeout=60s
colocation apart -5000: ers ascs
location l-fence-alpha"""
PROXY = """\
primitive proxy systemd:haproxy op start timeout=100s op stop timeout=100s op monitor interval=10s timeout=100s
clone cl-proxy proxy
primitive ip2 IPaddr2 params ip=10.20.4.81 op monitor interval=10s timeout=20s
order proxy-first Optional: cl-proxy ip2
colocation beside inf: ip2 cl-proxy
location l-fence-alpha"""
HEURISTICS = """\
		heuristics {
			mode: on
			timeout: 5000
			exec_gw: /usr/bin/ping -c1 10.50.3.254
		}
"""
#: (rule id, case number, {file: [(old text, new text)]})
SEEDED_DEFECTS = [
    ("ping-ineffective", "01", {"crm.txt": [("location l-fence-alpha", PING.replace("10.20.4.1 ", "alpha§ "))]}),
    (
        "ping-ineffective",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    PING.replace("rule -inf: not_defined pingd or pingd number:lt 100", "rule -inf: pingd gt 0§"),
                )
            ]
        },
    ),
    # One line causes several problems, and is reported once.
    (
        "storage-constraint-missing",
        "05",
        {"crm.txt": [("locking dlm", "locking"), ("primitive dlm", "§primitive dlm")]},
    ),
    (
        "node-without-fence-device",
        "05",
        {
            "crm.txt": [
                ("primitive bmc1", "§primitive bmc1"),
                ("pcmk_host_list=gamma3", "pcmk_host_list=gamma2"),
            ]
        },
    ),
    (
        "node-without-fence-device",
        "07",
        {"crm.txt": [("primitive vcenter", "primitive§ vcenter"), (";forge-b:forge-b_prod", "")]},
    ),
    (
        "keepalived-ineffective-weight",
        "09",
        {
            "checks.conf": [("weight -60", "weight -60§")],
            **{f"lb{number}/keepalived.conf": [("    sync_group_tracking_weight\n", "")] for number in (1, 2)},
        },
    ),
    ("token-short", "10", {"cluster.conf": [('token="21000"', 'token="210"§')]}),
    (
        "group-out-of-order",
        "01",
        {
            "crm.txt": [
                ("primitive p-vg-web", "primitive§ p-vg-web"),
                ("g-web p-iscsi-www p-vg-web", "g-web p-vg-web p-iscsi-www"),
            ]
        },
    ),
    (
        "group-out-of-order",
        "02",
        {"crm.txt": [("primitive pg ", "primitive§ pg "), ("fs_pg pg ip_pg", "pg fs_pg ip_pg")]},
    ),
    (
        "fence-targets-swapped",
        "01",
        {"crm.txt": [("list=alpha", "list=X§"), ("list=beta", "list=alpha¤"), ("list=X", "list=beta")]},
    ),
    ("duplicate-vip", "04", {"crm.txt": [("ip=10.40.130.40", "ip=10.40.120.40§")]}),
    ("undefined-node-attribute", "07", {"crm.txt": [("rack eq r12", "rack eq r21§")]}),
    ("undefined-node-attribute", "07", {"crm.txt": [("rack eq r12", "rak eq r12§")]}),
    (
        "undefined-node-attribute",
        "03",
        {
            "cib.xml": [
                (
                    '<rsc_location id="not-self.db1"',
                    (
                        '<rsc_location id="east" rsc="grp.mariadb"><rule id="east-r" score="9">\n<expression '
                        'id="east-e" '
                        'attribute="datacentre" operation="eq" value="east1"/>§\n</rule></rsc_location>\n'
                        '<rsc_location id="not-self.db1"'
                    ),
                )
            ]
        },
    ),
    ("colocation-without-score", "06", {"cib.xml": [('score="2000" rsc="rsc_ip', '§rsc="rsc_ip')]}),
    ("haproxy-nonlocal-bind", "09", {"haproxy.cfg": [("172.21.5.10:80 transparent", "172.21.5.10:80§")]}),
    (
        "data-not-on-shared-storage",
        "04",
        {"crm.txt": [('/srv/nas/state" \\\n\top monitor interval=15', '/var/lib/nfs§" \\\n\top monitor interval=15')]},
    ),
    (
        "data-not-on-shared-storage",
        "04",
        {"crm.txt": [('projects" fsid', 'project§" fsid')]},
    ),
    ("data-not-on-shared-storage", "03", {"60-ha.cnf": [("/var/lib/mysql-ha", "/var/lib/mysql§")]}),
    (
        "data-not-on-shared-storage",
        "02",
        {"postgresql.conf": [("directory = '/srv/pg/main'", "directory = '/var/pg'§")]},
    ),
    ("duplicate-mount-point-or-fsid", "04", {"crm.txt": [("fsid=12", "fsid=11§")]}),
    (
        "duplicate-mount-point-or-fsid",
        "04",
        {"crm.txt": [('"/srv/nas/projects"', '"/srv/nas/home"'), ("vg_nas/projects", "vg_nas/projects§")]},
    ),
    ("wrong-volume-group-activated", "01", {"crm.txt": [("vgname=vg_web", "vgname=vg_www§")]}),
    (
        "utilization-exceeded-or-ignored",
        "11",
        {
            "cib.xml": [
                (
                    'id="vm-mail-hv_memory" name="hv_memory" value="32000"',
                    '§id="vm-mail-hv_memory" name="hv_memory" value="128000"',
                )
            ]
        },
    ),
    (
        "utilization-exceeded-or-ignored",
        "11",
        {"cib.xml": [('id="vm-mail-hv_memory" name="hv_memory"', '§id="vm-mail-memory" name="memory"')]},
    ),
    (
        "fence-targets-swapped",
        "07",
        {"crm.txt": [("forge-a:forge-a_prod;forge-b:forge-b_prod", "forge-a:forge-b_prod;§forge-b:forge-a_prod")]},
    ),
    (
        "fence-targets-swapped",
        "01",
        {
            "crm.txt": [
                ("lanplus=1 pcmk_host_list=alpha", "lanplus=1 §pcmk_host_list=BETA"),
                ("list=beta", "list=alpha§"),
                ("BETA", "beta"),
                ("fence-alpha -inf: alpha", "fence-alpha -inf: beta"),
                ("fence-beta -inf: beta", "fence-beta -inf: alpha"),
            ]
        },
    ),
    (
        "fence-targets-swapped",
        "01",
        {"crm.txt": [("10.20.9.11", "10.20.9.1X§"), ("10.20.9.12", "10.20.9.11¤"), ("1X", "12")]},
    ),
    (
        "fence-plug-mapped-twice",
        "04",
        {"crm.txt": [('0s" pcmk_host_map="nas1:3;nas2:4', '0s" §pcmk_host_map="nas1:3;nas2:3')]},
    ),
    ("anti-colocated-with-storage", "02", {"crm.txt": [("inf: grp_pg ms", "-inf: grp_pg §ms")]}),
    ("colocation-reversed", "02", {"crm.txt": [("grp_pg ms_pgdata:Promoted", "§ms_pgdata:Promoted grp_pg")]}),
    ("order-not-symmetrical", "02", {"crm.txt": [("grp_pg:start", "grp_pg:start §symmetrical=false")]}),
    ("sbd-settings", "06", {"sysconfig-sbd": [("SBD_PACEMAKER=yes", "SBD_PACEMAKER=no§")]}),
    ("sbd-settings", "06", {"sysconfig-sbd": [("sbd0c", "sbd0d§")]}),
    ("corosync-incomplete", "01", {"corosync.conf": [("crypto_hash: sha256", "crypto_hash: none§")]}),
    ("corosync-incomplete", "02", {"corosync.conf": [("{\n    provider: corosync_votequorum\n", "{§\n")]}),
    ("quorum-device-votes", "07", {"corosync.conf": [("votes: 1", "votes: 2§")]}),
    ("node-names-differ", "02", {"corosync.conf": [("name: db2", "name: dbb2§")]}),
    (
        "keepalived-networks-differ",
        "09",
        {
            "lb2/keepalived.conf": [
                ("interface ens18\n    virtual_router_id 51", "interface ens19§\n    virtual_router_id 51")
            ]
        },
    ),
    ("keepalived-instances-differ", "09", {"lb2/keepalived.conf": [("src_ip 172.21.5.12", "src_ip 172.21.5.11§")]}),
    (
        "keepalived-duplicate-address",
        "09",
        {
            f"lb{number}/keepalived.conf": [
                (
                    "        2001:db8:5::10/64 dev ens18",
                    "        2001:db8:5::10/64 dev ens18\n    }\n"
                    "    virtual_ipaddress_excluded {\n        172.21.5.10/24§",
                )
            ]
            for number in (1, 2)
        },
    ),
    ("cman-incomplete-fencing-or-link", "10", {"cluster.conf": [('"ilo-gamma"/>', '"ilo-gama"/>§')]}),
    (
        "cman-incomplete-fencing-or-link",
        "10",
        {"cluster.conf": [('<altname name="gamma-hb2.example.com"/>', ""), ('nodeid="3"', '§nodeid="3"')]},
    ),
    (
        "drbd-split-brain-discards-writes",
        "02",
        {"drbd.d/global_common.conf": [("1pri disconnect;", "1pri violently-as0p;§")]},
    ),
    (
        "drbd-primary-at-boot",
        "02",
        {"drbd.d/global_common.conf": [("\twfc-timeout", "\tbecome-primary-on db1;§ wfc-timeout")]},
    ),
    (
        "no-isolating-fence-device",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    (
                        'primitive dump stonith:fence_kdump params pcmk_host_list="alpha beta" op monitor '
                        "interval=60s\n"
                        "fencing_topology beta: dump§\nlocation l-fence-alpha"
                    ),
                )
            ]
        },
    ),
    ("ping-ineffective", "01", {"crm.txt": [("location l-fence-alpha", PING.replace("lt 100", "lt 200§"))]}),
    ("ping-ineffective", "01", {"crm.txt": [("location l-fence-alpha", PING.replace("10.20.4.1 ", "10.20.4.80 §"))]}),
    (
        "ping-ineffective",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    PING.replace("clone cl-gw gw\n", "").replace("primitive gw", "§primitive gw"),
                )
            ]
        },
    ),
    (
        "promotable-database-settings",
        "01",
        {"crm.txt": [("location l-fence-alpha", REPLICAS.replace("notify=true", "§"))]},
    ),
    (
        "promotable-database-settings",
        "01",
        {"crm.txt": [("location l-fence-alpha", REPLICAS.replace('beta"', 'bta"§'))]},
    ),
    ("option-misspelt", "05", {"crm.txt": [("no-quorum-policy", "no-quorum-polcy§")]}),
    ("option-misspelt", "05", {"crm.txt": [("=freeze", "=freez§")]}),
    ("option-misspelt", "01", {"crm.txt": [("failure-timeout", "failure-timout§")]}),
    ("option-misspelt", "01", {"crm.txt": [("failure-timeout", "failure_timeout§")]}),
    ("option-misspelt", "01", {"crm.txt": [("pcmk_delay_base", "§pcmk_delay_bas")]}),
    ("threshold-never-reached", "01", {"crm.txt": [("failure-timeout=600s", "failure-timeout=10s§")]}),
    (
        "monitor-start-delay-too-long",
        "01",
        {"crm.txt": [("op monitor interval=30s timeout=90s", "op monitor interval=30s timeout=90s start-delay=300s§")]},
    ),
    (
        "vip-starts-before-nfs-exports",
        "04",
        {
            "crm.txt": [
                ("nas_exp_home nas_exp_projects nas_ip_office", "nas_ip_office nas_exp_home nas_exp_projects"),
                ("primitive nas_ip_office", "§primitive nas_ip_office"),
            ]
        },
    ),
    ("quorum-device-inside-cluster", "07", {"corosync.conf": [("10.50.1.9", "10.50.3.20§")]}),
    ("mount-loses-writes", "01", {"crm.txt": [("noatime", "§noatime,nobarrier")]}),
    ("mount-loses-writes", "08", {f"{name}/haresources": [("rw,hard", "§rw,soft")] for name in ("alpha", "beta")}),
    ("consensus", "10", {"cluster.conf": [('consensus="26000"', '§consensus="20000"')]}),
    (
        "haresources-duplicate-address",
        "08",
        {f"{name}/haresources": [("alpha 192.168.77.50", "alpha 192.168.77.11§")] for name in ("alpha", "beta")},
    ),
    ("haproxy-server-without-check", "09", {"haproxy.cfg": [("$", "\nbackend half\n    server a§\n    server b§\n")]}),
    ("cman-wrong-bmc", "10", {"cluster.conf": [("192.168.12.103", "§192.168.12.102")]}),
    (
        "cman-wrong-bmc",
        "10",
        {
            "cluster.conf": [
                ('"pdu1" port="3" action="off"', '"pdu1" §port="2" action="off"'),
                ('"pdu1" port="3"', '"pdu1" port="2"'),
            ]
        },
    ),
    ("cman-fences-at-boot", "10", {"cluster.conf": [('post_join_delay="30"', '§post_join_delay="0"')]}),
    (
        "port-stays-blocked",
        "01",
        {
            "crm.txt": [
                (
                    "group g-web",
                    TARGET.replace("shut unit open", "unit shut").replace("primitive shut", "§primitive shut"),
                )
            ]
        },
    ),
    (
        "port-stays-blocked",
        "01",
        {
            "crm.txt": [
                (
                    "group g-web",
                    TARGET.replace("3260 protocol=tcp action=un", ("3261 protocol=tcp action=un")).replace(
                        "primitive shut", "§primitive shut"
                    ),
                )
            ]
        },
    ),
    ("galera-missing-members", "01", {"crm.txt": [("location l-fence-alpha", GALERA.replace("promoted-max=2", "§"))]}),
    ("galera-missing-members", "01", {"crm.txt": [("location l-fence-alpha", GALERA.replace('beta"', 'bta"§'))]}),
    (
        "vip-not-colocated-with-service",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    PROXY.replace("colocation beside inf: ip2 cl-proxy\n", "").replace("order", "§order"),
                )
            ]
        },
    ),
    (
        "order-against-colocation",
        "05",
        {"crm.txt": [("scratch-clone:start spool-clone:start", "spool-clone:start scratch-clone:start§")]},
    ),
    (
        "node-has-half-of-votes",
        "11",
        {
            "corosync.conf": [
                ("nodeid: 1\n", "nodeid: 1\n\t\tquorum_votes: 3§\n"),
                ("expected_votes: 3", "expected_votes: 5"),
            ]
        },
    ),
    ("no-failover-target", "01", {"crm.txt": [("\tstonith-enabled", "\tsymmetric-cluster=false §stonith-enabled")]}),
    (
        "missing-timeout",
        "01",
        {
            "crm.txt": [
                ("rsc_defaults", "op_defaults timeout=30s§\nrsc_defaults"),
                ("\top start interval=0s timeout=90s \\\n\top stop interval=0s timeout=90s \\\n", ""),
            ]
        },
    ),
    ("drbd-backing-disk-used-directly", "02", {"crm.txt": [('"/dev/drbd/by-res/pgdata/0"', '"/dev/vg0/pgdata"§')]}),
    *(
        (
            "quorum-device-heuristics-ineffective",
            "07",
            {"corosync.conf": [("votes: 1\n", f"votes: 1\n{HEURISTICS}".replace(*words))]},
        )
        for words in (
            ("mode: on", "mode: off§"),
            (HEURISTICS, "heuristics {\nmode: on§\n}\n"),
            ("/usr/bin/", "§"),
            ("3.254", "3.20§"),
            ("5000", "10000§"),
            ("5000", "500§"),
            ("mode: on", "mode: always§"),
        )
    ),
    (
        "ping-unused",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    PING.replace("primitive gw", "§primitive gw").replace(
                        "location online g-web rule -inf: not_defined pingd or pingd number:lt 100\n", ""
                    ),
                )
            ]
        },
    ),
    (
        "group-not-ordered-or-colocated",
        "01",
        {"crm.txt": [("p-ip-www p-apache\n", "p-ip-www p-apache meta collocated=false§\n")]},
    ),
    (
        "constraint-contradicts-group",
        "01",
        {"crm.txt": [("location l-fence-alpha", "order o Mandatory: p-apache p-fs-www§\nlocation l-fence-alpha")]},
    ),
    (
        "constraint-contradicts-group",
        "01",
        {"crm.txt": [("location l-fence-alpha", "colocation c -inf: p-apache p-ip-www§\nlocation l-fence-alpha")]},
    ),
    ("fence-device-bad-parameter", "01", {"crm.txt": [("pcmk_host_list=beta", "privlvl=user pcmk_host_list=beta§")]}),
    ("fence-device-bad-parameter", "01", {"crm.txt": [("ip=10.20.9.12", "ip=10.20.4.80§")]}),
    (
        "fence-device-bad-parameter",
        "01",
        {"crm.txt": [("pcmk_host_list=beta", "pcmk_host_check=none pcmk_host_list=beta§")]},
    ),
    (
        "sbd-disks",
        "06",
        {
            "sysconfig-sbd": [
                (
                    ";",
                    ",§",
                )
            ]
        },
    ),
    (
        "corosync-incomplete",
        "06",
        {"corosync.conf": [("\tsecauth: on\n\tcrypto_hash: sha1\n", ""), ("aes256", "aes256§")]},
    ),
    (
        "deadtime",
        "08",
        {
            f"{name}/ha.cf": [("deadtime\t20", "deadtime\t20000§"), ("initdead\t60", "initdead\t60000")]
            for name in ("alpha", "beta")
        },
    ),
    ("option-misspelt", "01", {"crm.txt": [("\tstonith-enabled", "\tmigration-threshold=3§ stonith-enabled")]}),
    (
        "node-without-fence-device",
        "07",
        {"crm.txt": [('pcmk_host_map="forge-a:forge-a_prod;forge-b:forge-b_prod"', "pcmk_host_check=static-list§")]},
    ),
    (
        "constraint-contradicts-group",
        "01",
        {"crm.txt": [("location l-fence-alpha", "order o Mandatory: g-web p-ip-www§\nlocation l-fence-alpha")]},
    ),
    ("sbd-not-running", "01", {"crm.txt": [("\tstonith-enabled", "\tstonith-watchdog-timeout=10§ stonith-enabled")]}),
    (
        "cman-incomplete-fencing-or-link",
        "10",
        {"cluster.conf": [('name="pdu1" port="1" action="off"', 'name="pdu1" action="off"§')]},
    ),
    ("cman-incomplete-fencing-or-link", "10", {"cluster.conf": [('"ilo-beta" agent="fence_ilo4"', '"ilo-beta"§')]}),
    (
        "keepalived-ineffective-weight",
        "09",
        {"lb2/keepalived.conf": [("    sync_group_tracking_weight\n", ""), ("vrrp_sync_group", "§vrrp_sync_group")]},
    ),
    ("colocation-not-mandatory", "06", {"cib.xml": [('score="2000" rsc="rsc_ip', 'score="500" §rsc="rsc_ip')]}),
    ("fencing-delay-too-long", "01", {"crm.txt": [("pcmk_delay_base=8s", "pcmk_delay_base=8min§")]}),
    ("sbd-watchdog-short", "06", {"sbd-dump.txt": [("(watchdog) : 20", "(watchdog) : 2§")]}),
    ("option-misspelt", "04", {"crm.txt": [("nfs_no_notify", "nfs_no_notfy§")]}),
    (
        "vip-not-colocated-with-service",
        "01",
        {
            "crm.txt": [
                (
                    "location l-fence-alpha",
                    (
                        "primitive mta systemd:postfix op start timeout=100s op stop timeout=100s op monitor "
                        "interval=20s "
                        "timeout=100s\nprimitive mx IPaddr2 params ip=10.20.4.83 op start timeout=20s op stop "
                        "timeout=20s op monitor "
                        "interval=10s timeout=20s\norder mta-first Mandatory: mta mx§\nlocation l-fence-alpha"
                    ),
                )
            ]
        },
    ),
    (
        "no-monitor",
        "01",
        {
            "crm.txt": [
                (
                    "monitor interval=10s timeout=20s\nprimitive p-fs",
                    ("montior interval=10s timeout=20s§\nprimitive p-fs"),
                )
            ]
        },
    ),
    (
        "no-monitor",
        "01",
        {
            "crm.txt": [
                (
                    "monitor interval=10s timeout=20s\nprimitive p-fs",
                    ("monitor interval=10s timeout=20s role=Stopped§\nprimitive p-fs"),
                )
            ]
        },
    ),
    (
        "corosync-incomplete",
        "03",
        {
            "corosync.conf": [
                ("quorum {\n  provider: corosync_votequorum\n  two_node: 1\n  wait_for_all: 1\n}\n", ""),
                ("nodelist {", "nodelist {§"),
            ]
        },
    ),
    ("drbd-bad-option-value", "02", {"drbd.d/global_common.conf": [("on-io-error detach", "on-io-error pass_on§")]}),
    ("drbd-bad-option-value", "02", {"drbd.d/global_common.conf": [("resource-and-stonith", "resource-and-stonit§")]}),
    (
        "vip-not-colocated-with-promoted",
        "06",
        {
            "cib.xml": [
                ("<rsc_colocation", "<!--"),
                ('with-rsc-role="Master"/>', "-->"),
                ('<primitive id="rsc_ip', '§<primitive id="rsc_ip'),
            ]
        },
    ),
    ("fencing-level-invalid", "04", {"crm.txt": [("nas1: ipmi-nas1", "nas1: ipmi-nas2§")]}),
    (
        "constraint-unknown-reference",
        "04",
        {"crm.txt": [("fencing_topology", "location home nas 50: nsa1§\nfencing_topology")]},
    ),
    (
        "data-not-on-shared-storage",
        "07",
        {
            "crm.txt": [("systemd:gitea", "systemd:mongod")],
            "mongod.conf": [("$", "# /etc/mongod.conf\nstorage:\n  dbPath: /var/lib/mongo§\n")],
        },
    ),
    (
        "service-starts-before-mount",
        "07",
        {
            "crm.txt": [("data ip-forge gitea", "ip-forge gitea data§")],
            "gitea.service": [("$", "# /etc/systemd/system/gitea.service\n[Service]\nWorkingDirectory=/srv/forge\n")],
        },
    ),
    (
        "data-not-on-shared-storage",
        "07",
        {"crm.txt": [("systemd:gitea", 'docker params run_opts="-v /srv/tea:/data"§')]},
    ),
    (
        "location-overrides-stickiness",
        "07",
        {
            "crm.txt": [
                (
                    'location rack-first forge \\\n\trule $id="rack-first-rule" 50: rack eq r12',
                    "location home forge inf: forge-a§",
                )
            ]
        },
    ),
    *(
        ("harmful-option-value", "01", {"crm.txt": [("\tstonith-enabled", f"\t{option} §stonith-enabled")]})
        for option in ("cluster-recheck-interval=0", "cluster-recheck-interval=0min", "stonith-max-attempts=1")
    ),
    ("harmful-option-value", "01", {"crm.txt": [("fstype=ext4", "fstype=ext4 force_unmount=false§")]}),
    ("monitor-timeout-too-short", "07", {"crm.txt": [("interval=15s timeout=100s", "interval=15s timeout=1s§")]}),
    (
        "data-not-on-shared-storage",
        "02",
        {"postgresql.conf": [("$", "archive_command = 'gzip < %p > /var/lib/wal/%f.gz'§\n")]},
    ),
    (
        "data-not-on-shared-storage",
        "02",
        {"postgresql.conf": [("$", "archive_command = 'test ! -f /var/lib/wal/%f && cp %p /var/lib/wal/%f'§\n")]},
    ),
    (
        "galera-two-node-no-arbitrator",
        "01",
        {"crm.txt": [("location l-fence-alpha", GALERA.replace("two_node_mode=true", "§"))]},
    ),
    (
        "data-not-on-shared-storage",
        "01",
        {
            "crm.txt": [
                (
                    "group g-web",
                    "primitive smb systemd:smbd op start timeout=100s op stop "
                    "timeout=100s op monitor interval=15s timeout=100s\ngroup g-web",
                ),
                ("p-ip-www p-apache\n", "p-ip-www p-apache smb\n"),
            ],
            "smb.conf": [("$", "# /etc/samba/smb.conf\n[global]\nprivate dir = /var/lib/samba/private§\n")],
        },
    ),
    (
        "harmful-option-value",
        "01",
        {"crm.txt": [("pcmk_host_list=beta", "pcmk_reboot_action=status pcmk_host_list=beta§")]},
    ),
    (
        "colocation-without-order",
        "02",
        {"crm.txt": [("drbd_pg Mandatory:", "drbd_pg §Serialize:"), ("colocation col", "¤colocation col")]},
    ),
    (
        "token-long",
        "06",
        {"corosync.conf": [("token: 5000", "token: 500000§"), ("consensus: 6000", "consensus: 600000")]},
    ),
    ("sbd-disks", "06", {"sysconfig-sbd": [("sbd0c", "sbd0b§")]}),
    ("drbd-bad-option-value", "02", {"drbd.d/pgdata.res": [("cram-hmac-alg", "ko-count 0;§ cram-hmac-alg")]}),
    ("drbd-hosts", "02", {"drbd.d/pgdata.res": [("172.20.20.2:7788;", "127.0.0.1:7788;§")]}),
]
