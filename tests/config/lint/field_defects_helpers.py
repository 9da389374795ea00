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
        "keepalived-sync-group-single-member",
        "ka-firewalls",
        {"keepalived.conf": [("    group {\n        OUTSIDE\n        INSIDE", "    group {§\n        OUTSIDE")]},
    ),
    ("keepalived-check-targets-cluster", "ka-firewalls", {"conf.d/scripts.conf": [("192.0.2.6", "192.0.2.1§")]}),
    ("keepalived-check-targets-cluster", "ka-firewalls", {"conf.d/scripts.conf": [("192.0.2.6", "192.0.2.2§")]}),
    (
        "keepalived-checked-service-stopped",
        "ka-nginx-unicast",
        {"notify.sh": [("fault) :", "fault) systemctl stop nginx§")]},
    ),
    ("lvs-quorum-or-sorry-server", "ka-sorry-server", {LB: [("quorum 2\n", "quorum 40§\n")]}),
    ("lvs-quorum-or-sorry-server", "ka-sorry-server", {LB: [("2.30 443", "2.21 443§")]}),
    ("virtual-servers-differ", "ka-sorry-server", {"dir-b/*": [("2.30 443", "2.31 443§")]}),
    ("lvs-sync-daemon-unknown-instance", "ka-sorry-server", {LB: [("VI_SHOP id 33", "VI_WEB id 33§")]}),
    (
        "haproxy-nonlocal-bind",
        "ka-proxies-with-peers",
        {
            HA: [(" transparent", "")],
            "99-lb.conf": [("", "# /etc/sysctl.d/99-lb.conf\nnet.ipv4.ip_nonlocal_bind = 0§\n")],
        },
    ),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("default_backend web", "default_backend wbe§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("30m peers lbs", "30m peers lb§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("server web3", "server web2§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("5.32:9000 check", "5.32:9000 check resolvers dns§")]}),
    (
        "haproxy-invalid-config",
        "ka-proxies-with-peers",
        {HA: [("102:443 transparent ssl crt /etc/haproxy/certs/", "102:443 transparent§ ssl")]},
    ),
    ("haproxy-disabled-servers", "ka-proxies-with-peers", {HA: [("9000 check\n", "9000 check weight 0§\n")]}),
    ("haproxy-disabled-servers", "ka-proxies-with-peers", {HA: [("9000 check\n", "9000 check disabled§\n")]}),
    ("haproxy-slow-check", "ka-proxies-with-peers", {HA: [("inter 3s", "inter 3m§")]}),
    ("galera-cluster-address", "ka-galera", {"60*": [("10.61.0.71,10.61.0.72,10.61.0.73", "§")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("/dev/vg_www/data", "§/dev/vg_mail/spool")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("::/srv/www", "§::/var/spool/mail")]}),
    ("haresources-duplicate-resource", "hb-mail-web", {"*/haresources": [("httpd", "httpd postfix§")]}),
    ("haresources-volume-group", "hb-mail-web", {"*/haresources": [("LVM::vg_www", "§")]}),
    ("drbd-undefined-resource", "hb-nfs-dopd", {"*/haresources": [("drbddisk::export", "drbddisk::exports§")]}),
    ("heartbeat-misspelt-node", "hb-nfs-dopd", {"*/ha.cf": [("node nfs-right", "node nfs-rigth§")]}),
    ("nfs-async-export", "hb-nfs-dopd", {"*/exports": [("sync,no_subtree_check,fsid=1", "async,fsid=1§")]}),
    ("nfs-export-not-on-shared-storage", "hb-nfs-dopd", {"*/exports": [("/export/home", "/exports/home§")]}),
    ("file-copies-differ", "hb-nfs-dopd", {"nfs-right/exports": [("fsid=2", "fsid=3§")]}),
    ("file-copies-differ", "hb-directors", {"dir2/ldirectord.cf": [("        real=10.70.0.23:443 gate 10\n", "§")]}),
    ("heartbeat-multicast-differs", "hb-directors", {"dir2/ha.cf": [("225.0.0.7", "225.0.0.8§")]}),
    ("cman-services", "cman-nfs", {NAS: [('vg_name="vg_nas"', 'vg_name="vg_nass"§')]}),
    (
        "cman-service-storage-mismatch",
        "cman-nfs",
        {NAS: [('      <lvm ref="halvm">\n', ""), ("      </lvm>\n", ""), ('<fs ref="export">', '<fs ref="export">§')]},
    ),
    ("cman-wrong-bmc", "cman-nfs", {NAS: [('pdu2" port="6" action="off"', 'pdu2" port="5" action="off"§')]}),
    ("cman-invalid-service-attribute", "cman-nfs", {NAS: [('recovery="relocate"', 'recovery="restrat"§')]}),
    ("nfs-async-export", "cman-nfs", {NAS: [("rw,sync", "rw,async§")]}),
    ("cman-fencing-late", "cman-nfs", {NAS: [('post_fail_delay="0"', 'post_fail_delay="600"§')]}),
    ("cman-fencing-late", "cman-nfs", {NAS: [('drac5" ipaddr="10.90.9.1"', 'manual" ipaddr="10.90.9.1"§')]}),
    ("file-copies-differ", "cman-nfs", {"b/cluster.conf": [("", '<cluster name="nascl" config_version="36"/>§')]}),
    ("cman-services", "cman-four-with-disk", {NAS: [("mpath-crm", "§mpath-billing")]}),
    ("quorum-disk-misconfigured", "cman-four-with-disk", {NAS: [('10.33.0.1" score', '10.33.0.101" §score')]}),
    ("quorum-disk-misconfigured", "cman-four-with-disk", {NAS: [('tko="4"', 'tko="40"§')]}),
    ("quorum-disk-misconfigured", "cman-four-with-disk", {NAS: [('poll="50000"', 'poll="5000"§')]}),
    ("cman-invalid-service-attribute", "cman-four-with-disk", {NAS: [("service:billing", "service:biling§")]}),
    (
        "cman-duplicate-vm-uuid",
        "cman-four-with-disk",
        {NAS: [("4211aa30-1f2e-7c1b-aa10-000000000003", "4211aa20-1f2e-7c1b-aa10-000000000002§")]},
    ),
    ("cman-service-storage-mismatch", "cman-four-with-disk", {NAS: [('"/data/billing/pg', '§"/data/crm/pg')]}),
    ("vm-managed-twice", "cman-vms", {NAS: [("conf/wiki.xml", "conf/mail.xml§")]}),
    ("cman-invalid-service-attribute", "cman-vms", {NAS: [('name="wiki"', 'name="wiki" exclusive="1"§')]}),
    ("drbd-not-fenced", "drbd-9-quorum", {"data.res": [("quorum majority", "quorum off§")]}),
    ("drbd-hosts", "drbd-9-quorum", {"data.res": [("on kvm-c", "§on kvm-d"), ("b kvm-c", "b kvm-d")]}),
    ("drbd-clone", "drbd-9-quorum", {"crm.txt": [("clone-max=3", "clone-max=2§")]}),
    ("drbd-address-mismatch", "drbd-9-quorum", {"data.res": [("2.2:", "2.X§:"), ("2.3:", "2.2§:"), ("2.X", "2.3")]}),
    ("drbd-backing-disk-used-directly", "drbd-stacked-dr", {"crm.txt": [("device=/dev/drbd10", "device=/dev/drbd0§")]}),
    ("file-copies-differ", "drbd-copies", {"erp2/drbd.d/mysql.res": [("vg0/mysql", "vg0/mysq§")]}),
    ("file-copies-differ", "drbd-copies", {"erp2/drbd.d/global*": [('fence-peer "', '§split "')]}),
    ("file-copies-differ", "sbd-copies", {"erp2/sbd": [("sbd1", "sbd2§")]}),
    ("sbd-settings", "sbd-copies", {"*/sbd": [("/dev/disk/by-id/scsi-36000d-sbd1", "/dev/sdb§")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("10.63.1.3\n   }", "10.63.1.4§\n   }")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("53/24 dev ens3", "53/24 dev ens4§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("if is_api", "if is_ap§")]}),
    ("cman-not-unfenced", "cman-scsi", {NAS: [("nodeid", "§nodeid"), ("<unfence>", "<!--"), ("</unfence>", "-->")]}),
    ("cman-domain-without-order", "cman-scsi", {NAS: [('ordered="1"', 'ordered="0"§')]}),
    (
        "node-has-half-of-votes",
        "cman-scsi",
        {NAS: [('nodeid="1"', 'nodeid="1" votes="3"§'), ('votes="3"/>', 'votes="5"/>')]},
    ),
    ("drbd-hosts", "hb-nfs-dopd", {"*/drbd.conf": [("on nfs-right", "§on nfs-right.example.org")]}),
    (
        "corosync-invalid-config",
        "crm-guests",
        {"corosync.conf": [("node {\n        name: kvm-c\n        nodeid: 3", "node {§\n        name: kvm-c")]},
    ),
    (
        "corosync-invalid-config",
        "crm-guests",
        {
            "corosync.conf": [
                (
                    "votequorum\n",
                    ("votequorum\n    auto_tie_breaker: 1\n    wait_for_all: 1\n    auto_tie_breaker_node: 5§\n"),
                )
            ]
        },
    ),
    ("sbd-settings", "sbd-copies", {"crm.txt": [("params pcmk", "params sbd_device=/dev/disk/by-id/x§ pcmk")]}),
    (
        "data-not-on-shared-storage",
        "drbd-copies",
        {"crm.txt": [("directory=/var/lib/mysql", "§directory=/var/lib/mysq")]},
    ),
    ("keepalived-broken-check", "ka-mysql", {"chk_mysql.sh": [("2>&1\n", "2>&1\nexit 0§\n")]}),
    ("corosync-differs", "corosync-v1-copies", {"erp2/corosync.conf": [("5405", "5505§")]}),
    ("two-node", "corosync-v1-copies", {"crm.txt": [("policy=ignore", "policy=stop§")]}),
    (
        "keepalived-tracked-checks-differ",
        "ka-web-three",
        {"web2/*": [("track_script {\n        nginx_alive", "track_script {§")]},
    ),
    ("haresources-differ", "hb-own-lines", {"gw1/ha.cf": [("node gw2", "node gw3§")]}),
    ("initdead", "hb-own-lines", {"gw1/ha.cf": [("deadtime 15", "deadtime 45§")]}),
    (
        "heartbeat-wrong-bmc",
        "hb-own-lines",
        {"gw1/ha.cf": [("172.20.9.2", "172.20.9.1§")], "gw2/ha.cf": [("172.20.9.1", "172.20.9.2§")]},
    ),
    ("quorum-disk-misconfigured", "cman-oracle", {NAS: [("/dev/mapper/qd", "§/dev/vgora/u02")]}),
    ("cman-single-node-domain", "cman-oracle", {NAS: [('<failoverdomainnode name="ora-b" priority="2"/>', "§")]}),
    ("drbd-hosts", "hb-nfs-dopd", {"*/drbd.conf": [("on nfs-right", "§on nfs-left")]}),
    ("heartbeat-auth-key-missing", "hb-nfs-dopd", {"*/authkeys": [("auth 1\n", ""), ("1 sha1", "§1 sha1")]}),
    ("galera-cluster-address", "ka-galera", {"60*": [("72,10.61.0.73", "72,10.61.0.37§")]}),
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
    ("keepalived-invalid-value", "ka-web-three", {"web1/*": [("priority 130", "priority 300§")]}),
    ("keepalived-invalid-value", "ka-galera", {LB: [("auth_type PASS", "auth_type PSS§")]}),
    ("invalid-parameter-value", "crm-pgsql-replication", {"crm.txt": [("rep_mode=sync", "rep_mode=snyc§"), NO_LIMIT]}),
    ("cman-missing-attribute", "cman-nfs", {NAS: [('name="nas-b-drac" passwd="Kett-l3"', 'name="nas-b-drac"§')]}),
    ("cman-missing-attribute", "cman-gfs2", {NAS: [('file="/etc/init.d/app-b"', "§")]}),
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
        "keepalived-nopreempt-lower-priority",
        "ka-galera",
        {"lb1/*": [("    nopreempt\n", ""), ("state BACKUP", "state BACKUP§")]},
    ),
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
    (
        "harmful-node-setting",
        "ka-galera",
        {"60*": [("[galera]", '[galera]\nwsrep_provider_options="pc.ignore_sb=yes"§')]},
    ),
    ("harmful-node-setting", "crm-guests", {"libvirt-guests": [("", "ON_BOOT=start§\n")]}),
    (
        "firewall-blocks-cluster-traffic",
        "ka-mysql",
        {"rules.v4": [("", ":INPUT DROP [0:0]§\n-A INPUT -p tcp -j ACCEPT\n")]},
    ),
    ("cman-no-fencing-delay", "cman-nfs", {NAS: [('"nas-b-drac"/>', '"nas-b-drac" delay="10"/>§')]}),
    (
        "master-stops-service",
        "ka-nginx-unicast",
        {LB: [('notify_master "/etc/keepalived/notify.sh master', 'notify_master "/bin/systemctl stop nginx§')]},
    ),
    (
        "cman-harmful-value",
        "cman-nfs",
        {NAS: [('<device name="nas-b-drac"/>', '<device name="nas-b-drac" action="status"/>§')]},
    ),
    ("cman-harmful-value", "cman-nfs", {NAS: [('token="21000"', 'token="210000"§')]}),
    (
        "harmful-node-setting",
        "ka-mysql",
        {"*/my.cnf": [("server_id", "read_only = 1§\nserver_id")], "master.sh": [("read_only=0", "wait_timeout=99")]},
    ),
    ("keepalived-harmful-value", "ka-sorry-server", {LB: [("    interface ", "    interface lo§ #")]}),
    (
        "keepalived-harmful-value",
        "ka-three",
        {LB: [('"/usr/bin/dig +short @127.0.0.1 health.local"', '"/tmp/dns.sh"§')]},
    ),
    ("keepalived-harmful-value", "ka-mysql", {LB: [("    interface ", "    interface lo§ #")]}),
    ("invalid-address-or-netmask", "ka-mysql", {LB: [("10.88.0.100/24", "10.88.0.255§")]}),
    ("invalid-address-or-netmask", "hb-nfs-dopd", {"*/haresources": [("10.14.0.50/24/eth0", "10.14.0.255§")]}),
    (
        "harmful-option-value",
        "crm-guests",
        {"crm.txt": [('dns.xml" hypervisor', 'dns.xml" force_stop=yes§ hypervisor')]},
    ),
    ("harmful-option-value", "crm-booth", {"crm.txt": [("=10min", "=10min multiple-active=block§")]}),
    ("shutdown-escalation-too-short", "crm-booth", {"crm.txt": [("=stop\n", "=stop shutdown-escalation=1min§\n")]}),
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
        "listens-before-address-starts",
        "crm-booth",
        {
            "kamailio.cfg": [("", "listen=udp:10.71.4.31:5060\n")],
            "crm.txt": [
                (
                    "primitive db ",
                    "primitive kam systemd:kamailio op start timeout=100s interval=0 op stop timeout=100s "
                    "interval=0 op monitor interval=10s timeout=100s§\nprimitive db ",
                ),
                ("db-fs db-ip", "db-fs kam db-ip"),
            ],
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
        "keepalived-mixed-address-families",
        "ka-mysql",
        {LB: [("label bond0:1", "label bond0:1\n        2001:db8::5/64§")]},
    ),
    ("lvs-unknown-server-group", "ka-nat", {LB: [("virtual_server group WEB", "§virtual_server group WBE")]}),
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
        "keepalived-notify-scripts-swapped",
        "ka-mysql",
        {LB: [('notify_master "/etc/keepalived/master.sh"', "notify_master /etc/role backup§")]},
    ),
    (
        "keepalived-check-timeout-too-short",
        "ka-three",
        {
            LB: [
                ("/usr/bin/dig +short @127.0.0.1 health.local", "/bin/ping -c 3 10.63.1.254"),
                ("timeout 1", "timeout 1§"),
            ]
        },
    ),
    (
        "keepalived-check-not-tracked",
        "ka-mysql",
        {LB: [("    track_script {\n        chk_mysql\n    }\n", ""), ("vrrp_script chk", "§vrrp_script chk")]},
    ),
    ("lvm-local-locking-on-shared-vg", "cman-gfs2", {"lvm.conf": [("", "# /etc/lvm/lvm.conf\nlocking_type = 1§\n")]}),
    (
        "cman-services",
        "cman-nfs",
        {"lvm.conf": [("", '# /etc/lvm/lvm.conf\nvolume_list = [ "vg_root", "vg_nas", "@a" ]§\n')]},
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
    ("agent-address-not-colocated", "crm-firewalls", {"crm.txt": [("source=198.51.100.2", "source=198.51.100.3§")]}),
    (
        "agent-address-not-colocated",
        "crm-names-and-proxy",
        {"crm.txt": [("monitor_ip=10.30.0.53", "monitor_ip=10.30.0.35§")]},
    ),
    ("ping-ineffective", "crm-firewalls", {"crm.txt": [("eth-out meta", "eth-out meta clone-max=1§")]}),
    ("order-without-promote", "crm-iscsi-target", {"crm.txt": [("ms_lun:promote g", "ms_lun:start g§")]}),
    ("drbd-address-mismatch", "crm-iscsi-target", {"lun0.res": [("10.8.3.2:7788", "10.8.2.2:7788§")]}),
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
    ("keepalived-sync-group-unknown-member", "ka-mail", {"mx12/*": [("MX_IN\n    }", "MX_INN§\n    }")]}),
    ("heartbeat-unknown-keyword", "hb-two-lines", {"*/ha.cf": [("auto_failback", "auto_failbak§")]}),
    ("deadping", "hb-two-lines", {"*/ha.cf": [("baud 19200", "deadping 1§")]}),
    ("deadtime", "hb-two-lines", {"*/ha.cf": [("keepalive 500ms", "keepalive 500§")]}),
    ("cman-invalid-service-attribute", "cman-fabric", {NAS: [('depend="service:pg"', 'depend="service:tc"§')]}),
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
    ("cman-service-storage-mismatch", "cman-fabric", {NAS: [('lv_name="lvtc"', 'lv_name="lvpg"§')]}),
    ("data-not-on-shared-storage", "crm-two-groups", {"crm.txt": [("dove post", "dove\ngroup g-smtp§ post")]}),
    ("data-not-on-shared-storage", "crm-two-groups", {"postgresql.conf": [("/srv/pg/15", "/srv/mail/15§")]}),
    ("listens-on-wrong-address", "crm-two-groups", {"main.cf": [("= 10.11.0.51", "= 10.11.0.15§")]}),
    (
        "resource-missing-from-group",
        "pcs-kdump-first",
        {"cfg.sh": [("interval=10s --group db", "interval=10s --group dbs§")]},
    ),
    ("corosync-invalid-key-or-value", "pcs-kdump-first", {"corosync.conf": [("link_priority: 5", "link_priorty: 5§")]}),
    ("corosync-link-number-invalid", "pcs-kdump-first", {"corosync.conf": [("linknumber: 1", "linknumber: 2§")]}),
    *(
        ("group-out-of-order", "crm-array-with-key", {"crm.txt": [("login-b md key fs", f"{order}§")]})
        for order in ("md login-b key fs", "login-b key md fs", "login-b md fs key")
    ),
    ("drbd-not-fenced", "crm-gcp-rsync", {"data.res": [("quorum majority", "quorum 1§")]}),
    ("volume-not-active", "pcs-kdump-first", {"cfg.sh": [("vgdb", "vdata"), ("lvname=lvdb", "lvname=lvdb2§")]}),
]
