"""What test_field_defects.py shares with other tests."""

LB, HA, NAS, LD = "*/keepalived.conf", "haproxy.cfg", "cluster.conf", "*/ldirectord.cf"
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
    (
        "keepalived-unknown-config-id",
        "ka-firewalls",
        {
            "keepalived.conf": [
                (
                    "@fw-south priority 90\n    advert_int 1\n    virtual",
                    "@fw-suoth priority 90§\n    advert_int 1\n    virtual",
                )
            ]
        },
    ),
    ("keepalived-check-targets-cluster", "ka-firewalls", {"conf.d/scripts.conf": [("192.0.2.6", "192.0.2.1§")]}),
    ("keepalived-check-targets-cluster", "ka-firewalls", {"conf.d/scripts.conf": [("192.0.2.6", "192.0.2.2§")]}),
    ("keepalived-check-misspelt-process", "ka-nginx-unicast", {LB: [("process nginx\n", "process ngnix§\n")]}),
    (
        "keepalived-checked-service-stopped",
        "ka-nginx-unicast",
        {"notify.sh": [("fault) :", "fault) systemctl stop nginx§")]},
    ),
    ("lvs-quorum-or-sorry-server", "ka-sorry-server", {LB: [("quorum 2\n", "quorum 40§\n")]}),
    ("lvs-quorum-or-sorry-server", "ka-sorry-server", {LB: [("2.30 443", "2.21 443§")]}),
    ("lvs-zero-weight", "ka-sorry-server", {LB: [("22 443 {\n        weight 10", "22 443 {\n        weight 0§")]}),
    (
        "lvs-check-port-differs",
        "ka-sorry-server",
        {
            LB: [
                (
                    "23 443 {\n        weight 10\n        SSL_GET {",
                    "23 443 {\n        weight 10\n        SSL_GET {\n            connect_port 8443§",
                )
            ]
        },
    ),
    ("virtual-servers-differ", "ka-sorry-server", {"dir-b/*": [("2.30 443", "2.31 443§")]}),
    ("real-server-answers-arp", "ka-sorry-server", {"60*": [("arp_ignore = 1", "arp_ignore = 0§")]}),
    ("lvs-sync-daemon-unknown-instance", "ka-sorry-server", {LB: [("VI_SHOP id 33", "VI_WEB id 33§")]}),
    (
        "haproxy-nonlocal-bind",
        "ka-proxies-with-peers",
        {
            HA: [(" transparent", "")],
            "99-lb.conf": [("", "# /etc/sysctl.d/99-lb.conf\nnet.ipv4.ip_nonlocal_bind = 0§\n")],
        },
    ),
    ("haproxy-duplicate-server", "ka-proxies-with-peers", {HA: [("cookie web3", "cookie web2§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("default_backend web", "default_backend wbe§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("30m peers lbs", "30m peers lb§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("server web3", "server web2§")]}),
    ("haproxy-unknown-peer", "ka-proxies-with-peers", {HA: [("peer px2", "peer px3§")]}),
    ("haproxy-invalid-config", "ka-proxies-with-peers", {HA: [("5.32:9000 check", "5.32:9000 check resolvers dns§")]}),
    (
        "haproxy-invalid-config",
        "ka-proxies-with-peers",
        {HA: [("102:443 transparent ssl crt /etc/haproxy/certs/", "102:443 transparent§ ssl")]},
    ),
    ("haproxy-disabled-servers", "ka-proxies-with-peers", {HA: [("9000 check\n", "9000 check weight 0§\n")]}),
    ("haproxy-disabled-servers", "ka-proxies-with-peers", {HA: [("9000 check\n", "9000 check disabled§\n")]}),
    ("haproxy-slow-check", "ka-proxies-with-peers", {HA: [("inter 3s", "inter 3m§")]}),
    ("haproxy-multiple-writers", "ka-galera", {HA: [("72:3306 check backup", "72:3306 check§")]}),
    (
        "haproxy-clustercheck-tcp-only",
        "ka-galera",
        {HA: [("3306\n    option httpchk\n    default", "3306\n    default§")]},
    ),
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
    ("ldirectord-wrong-address-or-file", "hb-directors", {LD: [("virtual=10.70.0.80:443", "virtual=10.70.0.81:443§")]}),
    ("ldirectord-wrong-address-or-file", "hb-directors", {"*/haresources": [("ldirectord.cf", "ldirector.cf§")]}),
    ("ldirectord-servers", "hb-directors", {LD: [("22:80 gate", "22:8080 gate§")]}),
    ("ldirectord-servers", "hb-directors", {LD: [("22:443", "21:443§")]}),
    ("ldirectord-servers", "hb-directors", {LD: [("23:80 gate", "23:80 masq§")]}),
    ("ldirectord-servers", "hb-directors", {LD: [("=connect", "=off§")]}),
    ("ldirectord-servers", "hb-directors", {LD: [("quiescent=no", "quiescent=yes§")]}),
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
    ("vm-definition-not-shared", "cman-vms", {NAS: [("/srv/vm/conf/wiki.xml", "/etc/libvirt/qemu/wiki.xml§")]}),
    ("vm-managed-twice", "cman-vms", {NAS: [("conf/wiki.xml", "conf/mail.xml§")]}),
    ("cman-invalid-service-attribute", "cman-vms", {NAS: [('name="wiki"', 'name="wiki" exclusive="1"§')]}),
    ("vm-definition-not-shared", "crm-guests", {"crm.txt": [("/srv/guests/ldap.xml", "/etc/libvirt/qemu/ldap.xml§")]}),
    ("drbd-not-connected", "drbd-9-quorum", {"data.res": [("node-id 2", "node-id 1§")]}),
    ("drbd-not-connected", "drbd-9-quorum", {"data.res": [("hosts kvm-a kvm-b kvm-c", "hosts kvm-a kvm-b§")]}),
    ("drbd-not-fenced", "drbd-9-quorum", {"data.res": [("quorum majority", "quorum off§")]}),
    ("drbd-hosts", "drbd-9-quorum", {"data.res": [("on kvm-c", "§on kvm-d"), ("b kvm-c", "b kvm-d")]}),
    ("drbd-clone", "drbd-9-quorum", {"crm.txt": [("clone-max=3", "clone-max=2§")]}),
    ("drbd-address-mismatch", "drbd-9-quorum", {"data.res": [("2.2:", "2.X§:"), ("2.3:", "2.2§:"), ("2.X", "2.3")]}),
    ("drbd-backing-disk-used-directly", "drbd-stacked-dr", {"crm.txt": [("device=/dev/drbd10", "device=/dev/drbd0§")]}),
    ("drbd-stacked-resource-invalid", "drbd-stacked-dr", {"drbd.d/r0.res": [("10.20.0.6", "10.21.0.1§")]}),
    ("drbd-stacked-resource-invalid", "drbd-stacked-dr", {"drbd.d/r0.res": [("top-of r0", "top-of r1§")]}),
    ("file-copies-differ", "drbd-copies", {"erp2/drbd.d/mysql.res": [("vg0/mysql", "vg0/mysq§")]}),
    ("file-copies-differ", "drbd-copies", {"erp2/drbd.d/global*": [('fence-peer "', '§split "')]}),
    ("file-copies-differ", "sbd-copies", {"erp2/sbd": [("sbd1", "sbd2§")]}),
    ("sbd-settings", "sbd-copies", {"*/sbd": [("/dev/disk/by-id/scsi-36000d-sbd1", "/dev/sdb§")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("10.63.1.3\n   }", "10.63.1.4§\n   }")]}),
    ("keepalived-instances-differ", "ka-three", {"g2/*": [("53/24 dev ens3", "53/24 dev ens4§")]}),
    (
        "keepalived-wrong-tracked-interface",
        "ka-three",
        {LB: [("   track_s", "   track_interface {\n      eth0§\n   }\n   track_s")]},
    ),
    ("haproxy-harmful-setting", "ka-proxies-with-peers", {HA: [("backend api\n", "backend api\n    mode tcp§\n")]}),
    (
        "haproxy-harmful-setting",
        "ka-proxies-with-peers",
        {HA: [("bind 127.0.0.1:8404", "bind 172.30.4.101:80 transparent§")]},
    ),
    ("haproxy-harmful-setting", "ka-proxies-with-peers", {HA: [("server  50s", "server  50§")]}),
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
    ("mysql-replica-identity", "ka-mysql", {"db2/my.cnf": [("server_id = 2", "server_id = 1§")]}),
    ("database-loopback-only", "ka-mysql", {"*/my.cnf": [("0.0.0.0", "127.0.0.1§")]}),
    ("keepalived-broken-check", "ka-mysql", {"chk_mysql.sh": [("2>&1\n", "2>&1\nexit 0§\n")]}),
    ("real-server-answers-arp", "ka-nat", {"99*": [("ip_forward = 1", "ip_forward = 0§")]}),
    ("cman-fsid-twice", "cman-samba-gfs", {NAS: [('fsid="12346"', 'fsid="12345"§')]}),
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
    ("samba-not-clustered", "pcs-ctdb-samba", {"smb.conf": [("clustering = yes", "clustering = no§")]}),
    ("samba-not-clustered", "crm-ctdb", {"smb.conf": [("", "# /etc/samba/smb.conf\n[global]§\n")]}),
    (
        "samba-started-twice",
        "crm-ctdb",
        {"crm.txt": [("manages_samba=false", "manages_samba=true§"), ("smb systemd", "smb §systemd")]},
    ),
    (
        "ctdb-lock-missing",
        "pcs-ctdb-samba",
        {"ctdb.conf": [("recovery lock", "recovry lock"), ("[cluster]", "[cluster]§")]},
    ),
    ("ctdb-lock-missing", "pcs-ctdb-samba", {"ctdb.conf": [("/srv/share/.ctdb", "§/var/lib/ctdb")]}),
    ("ctdb-nodes", "pcs-ctdb-samba", {"nodes": [("2.13", "2.31§")]}),
    ("ctdb-nodes", "pcs-ctdb-samba", {"nodes": [("10.12.2.13\n", ""), ("2.12", "2.12§")]}),
    ("ctdb-addresses", "pcs-ctdb-samba", {"public_addresses": [("1.102", "1.12§")]}),
    ("ctdb-addresses", "pcs-ctdb-samba", {"public_addresses": [("10.12.1.102", "10.21.1.102§")]}),
    ("samba-share-on-local-disk", "pcs-ctdb-samba", {"smb.conf": [("/srv/share/data", "/srv/data§")]}),
    (
        "multipath-alias-undefined",
        "crm-mysql-multipath",
        {"multipath.conf": [("alias mysqldata", "alias mysql-data§")]},
    ),
    ("multipath-alias-undefined", "crm-mysql-multipath", {"crm.txt": [("mapper/mysqldata", "mapper/mpathb§")]}),
    ("multipath-disk-blacklisted", "crm-mysql-multipath", {"multipath.conf": [("^sda$", "^sd[a-z]§")]}),
    ("multipath-disk-blacklisted", "crm-mysql-multipath", {"multipath.conf": [('devnode "^sda$"', 'wwid "36005.*"§')]}),
    (
        "agent-application-config-mismatch",
        "crm-mysql-multipath",
        {"my.cnf": [("pid-file = /run/mysqld/mysqld.pid", "pid-file = /run/mysqld/mysql.pid§")]},
    ),
    ("data-not-on-shared-storage", "crm-mysql-multipath", {"my.cnf": [("/data/mysql/binlog", "§/var/log/mysql")]}),
    ("database-not-durable", "crm-mysql-multipath", {"my.cnf": [("sync_binlog = 1", "sync-binlog = 0§")]}),
    ("database-loopback-only", "crm-mysql-multipath", {"my.cnf": [("bind-address = 0.0.0.0", "skip-networking§")]}),
    ("wrong-config-file-path", "crm-mysql-multipath", {"crm.txt": [('config="/etc', '§config="/etc/mysql')]}),
    (
        "wrong-config-file-path",
        "crm-apache-status",
        {"crm.txt": [("/etc/apache2/apache2.conf", "/etc/httpd/httpd.conf§")]},
    ),
    ("wrong-config-file-path", "crm-nginx-status", {"crm.txt": [("nginx/nginx.conf", "nginx/shop.conf§")]}),
    ("monitor-url-not-served", "crm-apache-status", {"crm.txt": [("127.0.0.1:8080", "§127.0.0.1")]}),
    ("monitor-url-not-served", "crm-apache-status", {"status.conf": [("/server-status", "/status§")]}),
    ("monitor-url-not-served", "crm-apache-status", {"status.conf": [("Require local", "Require ip 10.9.0.0/16§")]}),
    ("monitor-url-not-served", "crm-nginx-status", {"nginx.conf": [("listen 8080", "listen 80§")]}),
    ("apache-vhost-port-not-listening", "crm-apache-status", {"shop.conf": [("*:8080>", "*:8088>§")]}),
    ("document-root-not-on-shared-storage", "crm-nginx-status", {"nginx.conf": [("root /srv/www", "root /var/www§")]}),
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
    ("invalid-fstype-or-iscsi-target", "cman-nfs", {NAS: [('fstype="ext4"', 'fstype="etx4"§')]}),
    ("invalid-fstype-or-iscsi-target", "hb-mail-web", {"*/haresources": [("www::ext3", "www::etx3§")]}),
    ("nfs-export-wrong-client-network", "cman-nfs", {NAS: [("10.90.0.0/24", "10.9.0.0/24§")]}),
    ("galera-required-option", "ka-galera", {"60*": [("= row", "= STATEMENT§")]}),
    ("galera-loopback-only", "ka-galera", {"60*": [("0.0.0.0", "127.0.0.1§")]}),
    *(
        (
            "postgresql-replica-rejected",
            "crm-pgsql-replication",
            {"crm.txt": [NO_LIMIT], file: [("", f"# /etc/postgresql/15/main/{file}\n{text}§\n")]},
        )
        for file, text in (
            ("postgresql.conf", "max_wal_senders = 1"),
            ("postgresql.conf", "synchronous_standby_names = 'pg9'"),
            ("pg_hba.conf", "local all all peer\nhost all all 10.61.3.0/24 md5"),
            ("pg_hba.conf", "local all all peer\nhost replication replica 10.16.4.0/24 md5"),
        )
    ),
    ("redis-harmful-setting", "crm-redis", {"redis.conf": [("", "# /etc/redis/redis.conf\nbind 127.0.0.1§\n")]}),
    ("redis-harmful-setting", "crm-redis", {"redis.conf": [("", "# /etc/redis/redis.conf\nport 6380§\n")]}),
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
    ("sap-or-iscsi-parameter-mismatch", "crm-sap-ensa2", {"crm.txt": [("/usr/sap/HA1/ERS10", "§/usr/sap/HA1/ERS11")]}),
    (
        "keepalived-nopreempt-lower-priority",
        "ka-galera",
        {"lb1/*": [("    nopreempt\n", ""), ("state BACKUP", "state BACKUP§")]},
    ),
    (
        "mysql-replica-identity",
        "ka-mysql",
        {"db2/my.cnf": [("log_bin = mysql-bin\n", ""), ("server_id", "§server_id")]},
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
    *(
        ("redis-harmful-setting", "crm-redis", {"redis.conf": [("", f"# /etc/redis/redis.conf\n{line}§\n")]})
        for line in ("requirepass pea", "replicaof 10.8.8.1 6379", "min-replicas-to-write 2", 'save ""')
    ),
    ("galera-cluster-name-differs", "ka-galera", {"61.cnf": [("", "wsrep_cluster_name = other§\n")]}),
    ("haproxy-protocol-mismatch", "ka-proxies-with-peers", {HA: [("172.30.5.31:9000", "172.30.5.31:443§")]}),
    ("haproxy-protocol-mismatch", "ka-proxies-with-peers", {HA: [("172.30.5.31:9000", "172.30.5.31:5432§")]}),
    *(
        ("hosts-file-wrong-address", "corosync-hostnames", {"hosts": [("", f"10.90.10.1 n1-hb1\n{line}§\n")]})
        for line in ("127.0.1.1 n2 n2-hb1", "10.90.10.1 n2-hb1")
    ),
    ("haproxy-bind-conflict", "ka-proxies-with-peers", {HA: [("172.30.5.31:9000", "172.30.4.101:80§")]}),
    (
        "harmful-node-setting",
        "ka-galera",
        {"60*": [("[galera]", '[galera]\nwsrep_provider_options="pc.ignore_sb=yes"§')]},
    ),
    ("harmful-node-setting", "crm-guests", {"libvirt-guests": [("", "ON_BOOT=start§\n")]}),
    ("vm-disk-not-shared", "crm-guests", {"dns.xml": [("", "<domain>\n<source file='/dns.img'/>§\n</domain>")]}),
    (
        "firewall-blocks-cluster-traffic",
        "ka-mysql",
        {"rules.v4": [("", ":INPUT DROP [0:0]§\n-A INPUT -p tcp -j ACCEPT\n")]},
    ),
    *(
        ("settings-differ", "ka-mysql", {"db2/my.cnf": [("server_id = 2", f"server_id = 2\n{line}§")]})
        for line in ("lower_case_table_names = 1", "gtid-mode = ON", "replicate-do-db = shop")
    ),
    (
        "settings-differ",
        "ka-mysql",
        {
            "db1/smb.conf": [("", "# /etc/samba/smb.conf\n[global]\nnetbios name = a§\n")],
            "db2/smb.conf": [("", "# /etc/samba/smb.conf\n[global]\nnetbios name = b§\n")],
        },
    ),
    ("mounted-read-only", "hb-mail-web", {"*/haresources": [("mail::ext3", "mail::ext3::ro§")]}),
    ("cman-no-fencing-delay", "cman-nfs", {NAS: [('"nas-b-drac"/>', '"nas-b-drac" delay="10"/>§')]}),
    (
        "master-stops-service",
        "ka-nginx-unicast",
        {LB: [('notify_master "/etc/keepalived/notify.sh master', 'notify_master "/bin/systemctl stop nginx§')]},
    ),
    ("lvs-protocol-mismatch", "ka-sorry-server", {LB: [("300\n    protocol TCP", "300\n    protocol UDP§")]}),
    (
        "live-migration-storage-not-shared",
        "crm-guests",
        {
            "crm.txt": [
                (
                    "allow-migrate=true\norder o-dns",
                    "allow-migrate=true§\nprimitive own Filesystem params device=/dev/sdq1 "
                    "directory=/srv/dns fstype=ext4 op start timeout=60s op stop timeout=60s op monitor interval=20s "
                    "timeout=40s\n"
                    "group dns own vm-dns\norder o-dns",
                )
            ]
        },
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
    ("haproxy-harmful-setting", "ka-proxies-with-peers", {HA: [("server  50s", "server  30ms§")]}),
    (
        "haproxy-harmful-setting",
        "ka-galera",
        {HA: [("3306\n    option httpchk\n", ("3306\n    option httpchk\n    http-check expect status 500§\n"))]},
    ),
    ("keepalived-harmful-value", "ka-mysql", {LB: [("    interface ", "    interface lo§ #")]}),
    ("invalid-address-or-netmask", "ka-mysql", {LB: [("10.88.0.100/24", "10.88.0.255§")]}),
    ("invalid-address-or-netmask", "hb-nfs-dopd", {"*/haresources": [("10.14.0.50/24/eth0", "10.14.0.255§")]}),
    (
        "mysql-auto-increment-collision",
        "ka-mysql",
        {
            "*/my.cnf": [
                ("auto_increment_increment = 2\n", ""),
                ("auto_increment_offset", "# auto_increment_offset"),
                ("server_id", "§server_id"),
            ]
        },
    ),
    ("mysql-auto-increment-collision", "ka-mysql", {"*/my.cnf": [("increment = 2\n", "increment = 1§\n")]}),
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
        "ticket-covers-part-of-group",
        "crm-booth",
        {"crm.txt": [("g-ledger loss-policy=fence", "db-ip loss-policy=stop§")]},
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
        "application-loopback-only",
        "ka-three",
        {"site.conf": [("", "server:\n    interface: 127.0.0.1§\n    interface: ::1\n")]},
    ),
    (
        "keepalived-mixed-address-families",
        "ka-mysql",
        {LB: [("label bond0:1", "label bond0:1\n        2001:db8::5/64§")]},
    ),
    (
        "listens-on-ipv4-only",
        "ka-nginx-unicast",
        {
            LB: [
                (
                    "    virtual_ipaddress {",
                    ("    virtual_ipaddress_excluded {\n        2001:db8::5/64\n    }\n    virtual_ipaddress {"),
                )
            ],
            "site.conf": [("", "# /etc/nginx/conf.d/site.conf\nserver {\n    listen 443 ssl;§\n}\n")],
        },
    ),
    ("lvs-unknown-server-group", "ka-nat", {LB: [("virtual_server group WEB", "§virtual_server group WBE")]}),
    ("lvs-nat-wrong-gateway", "ka-nat", {"ifcfg-eth0": [("", "IPADDR=192.168.50.11\nGATEWAY=192.168.50.2§\n")]}),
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
    (
        "ip-forwarding-off",
        "ka-mysql",
        {
            "nat.conf": [("", "table ip nat {\n  oif eth0 masquerade\n}\n")],
            "sysctl.conf": [("", "net.ipv4.ip_forward = 0§\n")],
        },
    ),
    (
        "conntrackd-wrong-peer",
        "ka-mysql",
        {
            "db1/conntrackd.conf": [("", "IPv4_address 10.1.1.1\nIPv4_Destination_Address 10.1.1.2\n")],
            "db2/conntrackd.conf": [("", "IPv4_address 10.1.1.2\nIPv4_Destination_Address 10.1.1.2§\n")],
        },
    ),
    (
        "keepalived-invalid-route-gateway",
        "ka-mysql",
        {
            LB: [
                (
                    "    track_script",
                    ("    virtual_routes {\n        default via 10.88.0.100§\n    }\n    track_script"),
                )
            ]
        },
    ),
    (
        "replica-follows-itself",
        "ka-mysql",
        {f"db{number}/follow.sql": [("", "CHANGE MASTER TO MASTER_HOST='10.88.0.1';§\n")] for number in (1, 2)},
    ),
    ("redis-missing-masterauth", "ka-mysql", {"redis.conf": [("", "requirepass pea§\nreplicaof 10.88.0.100 6379\n")]}),
    ("database-check-wrong-port", "ka-mysql", {"chk_mysql.sh": [("--connect", "§--port=3307 --connect")]}),
    (
        "nginx-unknown-upstream",
        "ka-nginx-unicast",
        {"site.conf": [("", "upstream shop_app {\n}\nserver {\n  location / { proxy_pass http://shop_ap; }§\n}\n")]},
    ),
    (
        "haproxy-bind-conflict",
        "ka-galera",
        {
            HA: [
                ("*:3307", "*:3306§"),
                ("*:3306\n", "*:3308\n"),
                ("db3 10.61.0.73:3306 check\n", "db3 10.61.0.73:3306 check\n    server lb1 10.61.0.70:3306 check\n"),
            ]
        },
    ),
    (
        "haproxy-httpchk-on-database-port",
        "ka-galera",
        {HA: [("port 9200 inter 2s fall 2 rise 3\n    server", ("inter 2s fall 2 rise 3\n    §server"))]},
    ),
    (
        "haproxy-writes-to-replicas",
        "ka-proxies-with-peers",
        {
            HA: [
                (
                    "listen stats",
                    (
                        "listen pg\n    bind *:5000\n    mode tcp\n    option httpchk GET /health§\n"
                        "    server a 10.1.1.1:5432 check port 8008\n    server b 10.1.1.2:5432 check port 8008\n\n"
                        "listen stats"
                    ),
                )
            ]
        },
    ),
    ("cman-invalid-multicast-address", "cman-gfs2", {NAS: [("239.1.2.3", "§192.168.2.3")]}),
    ("lvm-local-locking-on-shared-vg", "cman-gfs2", {"lvm.conf": [("", "# /etc/lvm/lvm.conf\nlocking_type = 1§\n")]}),
    (
        "cman-services",
        "cman-nfs",
        {"lvm.conf": [("", '# /etc/lvm/lvm.conf\nvolume_list = [ "vg_root", "vg_nas", "@a" ]§\n')]},
    ),
    ("vm-name-or-cache-mode", "cman-vms", {"mail.xml": [("", "<domain>\n<name>post</name>§\n</domain>\n")]}),
    ("ldirectord-servers", "hb-ldirectord", {"ldirectord.cf": [(":80", ":443"), ("service=http", "service=http§")]}),
    (
        "multipath-alias-not-on-all-nodes",
        "hb-mail-web",
        {
            "*/haresources": [("LVM::vg_www Filesystem::/dev/vg_www/data", ("Filesystem::/dev/mapper/www"))],
            **{
                f"{name}/multipath.conf": [
                    ("", f"multipaths {{\n  multipath {{\n    wwid 36\n    alias {alias}\n  }}\n}}\n")
                ]
                for name, alias in (("mail", "www"), ("web", "mpathb§"))
            },
        },
    ),
    ("heartbeat-services", "hb-mail-web", {"dovecot.conf": [("", "mail_location = maildir:/srv/mail§\n")]}),
    ("heartbeat-services", "hb-mail-web", {"site.conf": [("", "Listen 192.168.3.51:80§\nDocumentRoot /srv/www\n")]}),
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
    *(
        ("misspelt-parameter-path", "crm-zfs-store", {"crm.txt": [pair]})
        for pair in (("pool=tank", "pool=tnak§"), ("directory=/tank/iso", "directory=/tnak/iso§"))
    ),
    (
        "misspelt-parameter-path",
        "crm-names-and-proxy",
        {"crm.txt": [("named_config=/srv/infra/", "named_config=/srv/infar/§")]},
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
    (
        "drbd-obsolete-fence-peer-script",
        "crm-iscsi-target",
        {"lun0.res": [("crm-fence-peer.9.sh", "crm-fence-peer.sh§")]},
    ),
    ("drbd-address-mismatch", "crm-iscsi-target", {"lun0.res": [("10.8.3.2:7788", "10.8.2.2:7788§")]}),
    ("monitor-url-not-served", "crm-names-and-proxy", {"crm.txt": [("squid_port=3128", "squid_port=8080§")]}),
    ("option-misspelt", "crm-hana-azure", {"crm.txt": [("AUTOMATED_REGISTER", "§AUTOMATED_REGISTR")]}),
    ("option-misspelt", "pcs-paf", {"pcs.txt": [("bindir=", "§bindri=")]}),
    ("vip-colocated-with-unpromoted", "crm-hana-azure", {"crm.txt": [("4000: g_ip", "-4000: g_ip§")]}),
    ("multicast-in-a-cloud", "crm-hana-azure", {"corosync.conf": [("transport:      udpu", "transport: udp§")]}),
    (
        "multicast-in-a-cloud",
        "crm-hana-azure",
        {
            "corosync.conf": [("transport:      udpu", "transport: udp§")],
            "crm.txt": [
                ("azure-lb port=62503", "awseip elastic_ip=1.2.3.4 allocation_id=e"),
                ("fence_azure_arm", "fence_openstack"),
                ("azure-events op", "Dummy op"),
            ],
        },
    ),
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
    *(
        ("date-spec-never-matches", "cib-guests-by-rules", {"cib.xml": [pair]})
        for pair in (('weekdays="7"', 'weekdays="0"§'), ('hours="2-4"', 'hours="24"§'))
    ),
    (
        "keepalived-routes-differ",
        "ka-mail",
        {
            "mx12/*": [
                ("    virtual_routes {\n        10.78.0.0/16 via 10.77.0.1 dev ens224\n    }\n", ""),
                ("vrrp_instance MX_IN {", "vrrp_instance MX_IN {§"),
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
    (
        "cman-storage-path-not-fenced",
        "cman-fabric",
        {
            NAS: [
                (
                    '<device name="sanswitch1" port="12"/><device name="sanswitch2" port="12"/></method>',
                    '<device name="sanswitch1" port="12"/></method>§',
                )
            ]
        },
    ),
    ("data-not-on-shared-storage", "crm-two-groups", {"crm.txt": [("dove post", "dove\ngroup g-smtp§ post")]}),
    ("data-not-on-shared-storage", "crm-two-groups", {"postgresql.conf": [("/srv/pg/15", "/srv/mail/15§")]}),
    ("listens-on-wrong-address", "crm-two-groups", {"main.cf": [("= 10.11.0.51", "= 10.11.0.15§")]}),
    (
        "resource-missing-from-group",
        "pcs-kdump-first",
        {"cfg.sh": [("interval=10s --group db", "interval=10s --group dbs§")]},
    ),
    (
        "kdump-level-after-power-fencing",
        "pcs-kdump-first",
        {"cfg.sh": [("add 1 db-a kdump", "add 3 db-a kdump§"), ("add 1 db-b kdump", "add 1 db-b kdump")]},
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
