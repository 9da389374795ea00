"""What test_field_defects.py shares with other tests."""

LB, HA, NAS = "*/keepalived.conf", "haproxy.cfg", "cluster.conf"
NO_LIMIT = (" migration-threshold=1", "")
#: (rule id, cluster, {file: [(old text, new text)]})
FIELD_DEFECTS = [
    (
        "promotable-database-settings",
        "crm-pgsql-replication",
        {"crm.txt": [NO_LIMIT, ("rep_mode=sync", "rep_mode=none§")]},
    ),
    (
        "heartbeat-wrong-bmc",
        "hb-nfs-dopd",
        {"*/ha.cf": [("right 10.14.9.12", "right 10.14.9.1X§"), ("left 10.14.9.11", "left 10.14.9.12§"), ("1X", "11")]},
    ),
    ("heartbeat-wrong-bmc", "hb-directors", {"*/ha.cf": [("dir1 10.70.9.1", "dir1 10.70.9.2§")]}),
    (
        "fence-targets-swapped",
        "hb-crm-old-cib",
        {"cib.xml": [('"10.5.9.1"', '"10.5.9.X"§'), ('"10.5.9.2"', '"10.5.9.1"§'), ("9.X", "9.2")]},
    ),
    (
        "cman-services",
        "cman-nfs",
        {NAS: [('"10.90.9.1"', '"10.90.9.X"§'), ('"10.90.9.2"', '"10.90.9.1"§'), ("9.X", "9.2")]},
    ),
    (
        "cman-services",
        "cman-nfs",
        {
            NAS: [
                ('name="nas-a-drac" delay="10"/>', 'name="nas-X-drac" delay="10"/>§'),
                ('device name="nas-b-drac"/>', 'device name="nas-a-drac"/>§'),
                ("-X-", "-b-"),
            ]
        },
    ),
    ("cman-services", "cman-nfs", {NAS: [(' delay="10"', ""), ('"nas-b-drac"/>', '"nas-b-drac" delay="10"/>§')]}),
    (
        "keepalived-priority-conflict",
        "ka-three-vmac",
        {
            "gw3/*": [
                (
                    "100\n    advert_int 0.5\n    virtual_ipaddress {\n        203",
                    "120§\n    advert_int 0.5\n    virtual_ipaddress {\n        203",
                )
            ]
        },
    ),
    ("keepalived-instances-differ", "ka-three-vmac", {"gw3/*": [("vrrp_version 3", "vrrp_version 2§")]}),
    ("keepalived-ineffective-weight", "ka-three-vmac", {LB: [("weight -70", "weight -25§")]}),
    (
        "keepalived-instances-differ",
        "ka-firewalls",
        {"keepalived.conf": [("@fw-south 192.0.2.2\n", "@fw-south 192.0.2.3§\n")]},
    ),
    (
        "haproxy-nonlocal-bind",
        "ka-proxies-with-peers",
        {
            HA: [(" transparent", "")],
            "99-lb.conf": [("", "# /etc/sysctl.d/99-lb.conf\nnet.ipv4.ip_nonlocal_bind = 0§\n")],
        },
    ),
    ("haproxy-slow-check", "ka-proxies-with-peers", {HA: [("inter 3s", "inter 3m§")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("/dev/vg_www/data", "§/dev/vg_mail/spool")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("::/srv/www", "§::/var/spool/mail")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("httpd", "httpd postfix§")]}),
    ("haresources-volume-group", "hb-mail-web", {"*/haresources": [("LVM::vg_www", "§")]}),
    ("drbd-undefined-resource", "hb-nfs-dopd", {"*/haresources": [("drbddisk::export", "drbddisk::exports§")]}),
    ("nfs-async-export", "hb-nfs-dopd", {"*/exports": [("sync,no_subtree_check,fsid=1", "async,fsid=1§")]}),
    ("nfs-export-not-on-shared-storage", "hb-nfs-dopd", {"*/exports": [("/export/home", "/exports/home§")]}),
    ("heartbeat-multicast-differs", "hb-directors", {"dir2/ha.cf": [("225.0.0.7", "225.0.0.8§")]}),
    ("cman-services", "cman-nfs", {NAS: [('vg_name="vg_nas"', 'vg_name="vg_nass"§')]}),
    ("cman-wrong-bmc", "cman-nfs", {NAS: [('pdu2" port="6" action="off"', 'pdu2" port="5" action="off"§')]}),
    ("nfs-async-export", "cman-nfs", {NAS: [("rw,sync", "rw,async§")]}),
    ("cman-fencing-late", "cman-nfs", {NAS: [('post_fail_delay="0"', 'post_fail_delay="600"§')]}),
    ("cman-fencing-late", "cman-nfs", {NAS: [('drac5" ipaddr="10.90.9.1"', 'manual" ipaddr="10.90.9.1"§')]}),
    ("cman-services", "cman-four-with-disk", {NAS: [("mpath-crm", "§mpath-billing")]}),
    ("drbd-not-fenced", "drbd-9-quorum", {"data.res": [("quorum majority", "quorum off§")]}),
    ("drbd-hosts", "drbd-9-quorum", {"data.res": [("on kvm-c", "§on kvm-d"), ("b kvm-c", "b kvm-d")]}),
    ("drbd-clone", "drbd-9-quorum", {"crm.txt": [("clone-max=3", "clone-max=2§")]}),
    ("drbd-backing-disk-used-directly", "drbd-stacked-dr", {"crm.txt": [("device=/dev/drbd10", "device=/dev/drbd0§")]}),
    ("sbd-settings", "sbd-copies", {"*/sbd": [("/dev/disk/by-id/scsi-36000d-sbd1", "/dev/sdb§")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("10.63.1.3\n   }", "10.63.1.4§\n   }")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("53/24 dev ens3", "53/24 dev ens4§")]}),
    ("cman-not-unfenced", "cman-scsi", {NAS: [("nodeid", "§nodeid"), ("<unfence>", "<!--"), ("</unfence>", "-->")]}),
    (
        "node-has-half-of-votes",
        "cman-scsi",
        {NAS: [('nodeid="1"', 'nodeid="1" votes="3"§'), ('votes="3"/>', 'votes="5"/>')]},
    ),
    ("drbd-hosts", "hb-nfs-dopd", {"*/drbd.conf": [("on nfs-right", "§on nfs-right.example.org")]}),
    ("sbd-settings", "sbd-copies", {"crm.txt": [("params pcmk", "params sbd_device=/dev/disk/by-id/x§ pcmk")]}),
    (
        "data-not-on-shared-storage",
        "drbd-copies",
        {"crm.txt": [("directory=/var/lib/mysql", "§directory=/var/lib/mysq")]},
    ),
    ("two-node", "corosync-v1-copies", {"crm.txt": [("policy=ignore", "policy=stop§")]}),
    (
        "keepalived-tracked-checks-differ",
        "ka-web-three",
        {"web2/*": [("track_script {\n        nginx_alive", "track_script {§")]},
    ),
    ("initdead", "hb-own-lines", {"gw1/ha.cf": [("deadtime 15", "deadtime 45§")]}),
    (
        "heartbeat-wrong-bmc",
        "hb-own-lines",
        {"gw1/ha.cf": [("172.20.9.2", "172.20.9.1§")], "gw2/ha.cf": [("172.20.9.1", "172.20.9.2§")]},
    ),
    ("cman-single-node-domain", "cman-oracle", {NAS: [('<failoverdomainnode name="ora-b" priority="2"/>', "§")]}),
    ("drbd-hosts", "hb-nfs-dopd", {"*/drbd.conf": [("on nfs-right", "§on nfs-left")]}),
    ("data-not-on-shared-storage", "crm-mysql-multipath", {"my.cnf": [("/data/mysql/binlog", "§/var/log/mysql")]}),
    ("database-not-durable", "crm-mysql-multipath", {"my.cnf": [("sync_binlog = 1", "sync-binlog = 0§")]}),
    (
        "quorum-device-ffsplit-odd-nodes",
        "crm-guests",
        {
            "corosync.conf": [
                (
                    "votequorum\n",
                    (
                        "votequorum\n    device {\n        model: net\n        votes: 1\n        net {\n            "
                        "host: 10.9.9.9\n"
                        "            algorithm: ffsplit§\n        }\n    }\n"
                    ),
                )
            ]
        },
    ),
    (
        "vip-not-colocated-with-service",
        "crm-redis",
        {
            "crm.txt": [
                ("colocation vip-with-redis inf: vip redis-clone:Promoted\n", ""),
                ("order redis", "§order redis"),
            ]
        },
    ),
    ("drbd-clone", "crm-nfs-drbd", {"crm.txt": [("clone-node-max=1", "clone-node-max=2§")]}),
    (
        "lock-manager-missing",
        "pcs-ctdb-samba",
        {
            "filer.sh": [
                (
                    "pcs resource create dlm ocf:pacemaker:controld op monitor interval=30s on-fail=fence --group "
                    "locking\n",
                    "",
                ),
                ("pcs resource create lvmlockd", "§pcs resource create lvmlockd"),
            ]
        },
    ),
    ("cman-no-fencing-delay", "cman-nfs", {NAS: [('"nas-b-drac"/>', '"nas-b-drac" delay="10"/>§')]}),
    ("keepalived-harmful-value", "ka-sorry-server", {LB: [("    interface ", "    interface lo§ #")]}),
    (
        "keepalived-harmful-value",
        "ka-three",
        {LB: [('"/usr/bin/dig +short @127.0.0.1 health.local"', '"/tmp/dns.sh"§')]},
    ),
    ("keepalived-harmful-value", "ka-mysql", {LB: [("    interface ", "    interface lo§ #")]}),
    (
        "harmful-option-value",
        "crm-guests",
        {"crm.txt": [('dns.xml" hypervisor', 'dns.xml" force_stop=yes§ hypervisor')]},
    ),
    ("harmful-option-value", "crm-booth", {"crm.txt": [("=10min", "=10min multiple-active=block§")]}),
    (
        "clone-colocated-with-primitive",
        "crm-haproxy-everywhere",
        {"crm.txt": [("inf: vip cl-proxy", "inf: cl-proxy vip§")]},
    ),
    ("database-multiple-primaries", "crm-redis", {"crm.txt": [("notify=true", "notify=true promoted-max=2§")]}),
    ("no-failover-target", "crm-guests", {"crm.txt": [("interleave=true", "interleave=true clone-max=2§")]}),
    ("fence-device-bad-parameter", "crm-booth", {"crm.txt": [("base=5s", "base=5s pcmk_delay_max=2s§")]}),
    (
        "group-out-of-order",
        "crm-booth",
        {
            "crm.txt": [
                (
                    "group g-ledger db-fs db-ip",
                    (
                        "primitive src IPsrcaddr params ipaddress=10.71.4.31 op start timeout=20s interval=0 op stop "
                        "timeout=20s "
                        "interval=0 op monitor interval=10s timeout=20s§\ngroup g-ledger db-fs src db-ip"
                    ),
                )
            ]
        },
    ),
    (
        "order-without-colocation",
        "crm-booth",
        {
            "crm.txt": [
                (
                    "group g-ledger",
                    (
                        "primitive web systemd:nginx op start timeout=100s interval=0 op stop timeout=100s "
                        "interval=0 op monitor "
                        "interval=10s timeout=100s\norder web-last Mandatory: g-ledger web§\ngroup g-ledger"
                    ),
                )
            ]
        },
    ),
    (
        "last-man-standing",
        "crm-haproxy-everywhere",
        {"corosync.conf": [("quorum\n", "quorum\n    last_man_standing: 1§\n")]},
    ),
    (
        "undefined-node-attribute",
        "crm-booth",
        {
            "crm.txt": [
                (
                    "property",
                    (
                        "primitive net ethmonitor params interface=bond1 op start timeout=60 op stop timeout=20 op "
                        "monitor interval=10 "
                        "timeout=60\nclone cl-net net\nlocation wired g-ledger rule -inf: ethmonitor-bond0 eq 0§\n"
                        "property"
                    ),
                )
            ]
        },
    ),
    (
        "lvs-check-wrong-server",
        "ka-nat",
        {
            LB: [
                (
                    "weight 1\n        TCP_CHECK {",
                    ("weight 1\n        TCP_CHECK {\n            connect_ip 192.168.50.11§"),
                )
            ]
        },
    ),
    (
        "keepalived-check-not-tracked",
        "ka-mysql",
        {LB: [("    track_script {\n        chk_mysql\n    }\n", ""), ("vrrp_script chk", "§vrrp_script chk")]},
    ),
    ("heartbeat-services", "hb-mail-web", {"dovecot.conf": [("", "mail_location = maildir:/srv/mail§\n")]}),
    (
        "harmful-option-value",
        "crm-guests",
        {"crm.txt": [('dns.xml" hypervisor="qemu:', 'dns.xml" §hypervisor="qemu+ssh://kvm-a')]},
    ),
    (
        "group-out-of-order",
        "crm-zfs-store",
        {"crm.txt": [("nas tank exp-vm exp-iso smb vip", ("nas exp-vm exp-iso smb tank vip§"))]},
    ),
    ("group-out-of-order", "crm-firewalls", {"crm.txt": [("gw-out way-out", "way-out gw-out§")]}),
    ("group-out-of-order", "crm-names-and-proxy", {"crm.txt": [("fs0 ip0 dns", "fs0 dns ip0§")]}),
    ("ping-ineffective", "crm-firewalls", {"crm.txt": [("eth-out meta", "eth-out meta clone-max=1§")]}),
    ("order-without-promote", "crm-iscsi-target", {"crm.txt": [("ms_lun:promote g", "ms_lun:start g§")]}),
    ("option-misspelt", "crm-hana-azure", {"crm.txt": [("AUTOMATED_REGISTER", "§AUTOMATED_REGISTR")]}),
    ("option-misspelt", "pcs-paf", {"pcs.txt": [("bindir=", "§bindri=")]}),
    ("vip-colocated-with-unpromoted", "crm-hana-azure", {"crm.txt": [("4000: g_ip", "-4000: g_ip§")]}),
    (
        "lock-manager-missing",
        "cib-oracle-listener",
        {
            "cib.xml": [
                ('id="ora_vg">', 'id="ora_vg">§'),
                ('value="system_id"', 'value="clvmd"'),
                (
                    'class="ocf" provider="heartbeat" type="LVM-activate"',
                    '§class="ocf" provider="heartbeat" type="LVM-activate"',
                ),
            ]
        },
    ),
    ("deadtime", "hb-two-lines", {"*/ha.cf": [("keepalive 500ms", "keepalive 500§")]}),
    (
        "cman-services",
        "cman-fabric",
        {
            NAS: [
                ('domain="pgdom"', 'domain="pgdom" depend="service:tc"'),
                ('depend="service:pg"', 'depend="service:pg"§'),
            ]
        },
    ),
    ("data-not-on-shared-storage", "crm-two-groups", {"crm.txt": [("dove post", "dove\ngroup g-smtp§ post")]}),
    ("data-not-on-shared-storage", "crm-two-groups", {"postgresql.conf": [("/srv/pg/15", "/srv/mail/15§")]}),
    *(
        ("group-out-of-order", "crm-array-with-key", {"crm.txt": [("login-b md key fs", f"{order}§")]})
        for order in ("md login-b key fs", "login-b key md fs", "login-b md fs key")
    ),
    ("drbd-not-fenced", "crm-gcp-rsync", {"data.res": [("quorum majority", "quorum 1§")]}),
    ("volume-not-active", "pcs-kdump-first", {"cfg.sh": [("vgdb", "vdata"), ("lvname=lvdb", "lvname=lvdb2§")]}),
]
