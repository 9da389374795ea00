"""Correct clusters with each kind of supplied file, and a mistake to plant in each file."""

from typing import NamedTuple

POWER, KILLED = "The active node loses power", "The service's process is killed"
_NODES = """\
node 1: alpha
node 2: beta
primitive f-alpha stonith:fence_ipmilan params ip=10.9.0.1 username=u password=p lanplus=1 pcmk_host_list=alpha pcmk_delay_base=5 op monitor interval=60s
primitive f-beta stonith:fence_ipmilan params ip=10.9.0.2 username=u password=p lanplus=1 pcmk_host_list=beta op monitor interval=60s
location l-f-alpha f-alpha -inf: alpha
location l-f-beta f-beta -inf: beta
property cib-bootstrap-options: stonith-enabled=true cluster-name=demo
rsc_defaults rsc-options: resource-stickiness=1000
op_defaults op-options: timeout=240
primitive vip IPaddr2 params ip=192.168.50.200 cidr_netmask=24 op monitor interval=10s
"""  # noqa: E501
_DISK = "primitive fs Filesystem params device=/dev/sdb1 directory=/srv/db fstype=ext4 op monitor interval=20s\n"
_DRBD = """\
resource r0 {
  protocol C;
  device /dev/drbd1;
  disk /dev/sdb1;
  meta-disk internal;
  net {
    cram-hmac-alg sha1;
    shared-secret "quite-secret";
  }
  on alpha { address 10.8.0.1:7789; }
  on beta { address 10.8.0.2:7789; }
}
"""
_DIRECTOR = """\
vrrp_script alive {{
    script "/etc/keepalived/check.sh"
    interval 1
    fall 2
}}
vrrp_instance front {{
    state BACKUP
    interface ens18
    virtual_router_id 61
    priority {priority}
    unicast_src_ip 192.168.50.{own}
    unicast_peer {{
        192.168.50.{peer}
    }}
    virtual_ipaddress {{
        192.168.50.200/24
    }}
    track_script {{
        alive
    }}
}}
"""
_DIRECTORS = {
    "lb1/keepalived.conf": _DIRECTOR.format(priority=110, own=2, peer=3),
    "lb2/keepalived.conf": _DIRECTOR.format(priority=100, own=3, peer=2),
}
_VIRTUAL_SERVER = """\
virtual_server 192.168.50.200 80 {
    delay_loop 2
    lb_algo rr
    lb_kind DR
    protocol TCP
    real_server 192.168.50.61 80 {
        TCP_CHECK {
            connect_port 80
        }
    }
}
"""


def _pacemaker(resource: str, disk: str = _DISK) -> str:
    return f"{_NODES}{disk}primitive app {resource} op monitor interval=5s\ngroup g {'fs ' * bool(disk)}vip app\n"


CLUSTERS = {
    "haproxy": _DIRECTORS
    | {
        "check.sh": "#!/bin/sh\npgrep -x haproxy >/dev/null\n",
        "sysctl.conf": "net.ipv4.ip_nonlocal_bind = 1\n",
        "haproxy.cfg": (
            "defaults\n  mode http\n  timeout connect 2s\n  timeout client 10s\n  timeout server 10s\n"
            "frontend front\n  bind 192.168.50.200:80\n  default_backend pool\n"
            "backend pool\n  option httpchk\n  server one 10.1.1.5:8080 check\n  server two web2.example.org:80 check\n"
        ),
    },
    "nginx": _DIRECTORS
    | {
        "check.sh": "#!/bin/sh\ncurl -fsm 1 -o /dev/null http://127.0.0.1/\n",
        "site.conf": (
            "upstream pool {\n  server 192.168.50.11:8080;\n}\n"
            "server {\n  listen 80;\n  location / {\n    proxy_pass http://pool;\n  }\n}\n"
        ),
    },
    "ipvs": {name: text + _VIRTUAL_SERVER for name, text in _DIRECTORS.items()} | {"check.sh": "#!/bin/sh\ntrue\n"},
    "heartbeat": {
        "ha.cf": (
            "logfacility local0\nkeepalive 1\ndeadtime 5\ninitdead 15\nucast eth1 10.7.0.1\nucast eth1 10.7.0.2\n"
            "auto_failback off\nnode alpha beta\nstonith_host * external/ipmi alpha 10.9.0.1 admin secret123\n"
        ),
        "haresources": "alpha drbddisk::r0 Filesystem::/dev/drbd1::/srv/db::ext4 10.1.4.80/24/eth0 prepare mysql\n",
        "authkeys": "auth 1\n1 sha1 0123456789abcdef\n",
        "r0.res": _DRBD,
        "prepare": "#!/bin/sh\ncase $1 in\nstart) touch /run/prepared ;;\nstop) rm -f /run/prepared ;;\n"
        "status) [ -e /run/prepared ] && echo running || exit 3 ;;\nesac\n",
        "my.cnf": "[mysqld]\ndatadir = /srv/db/mysql\ninnodb_buffer_pool_size=8G\ninnodb_flush_log_at_trx_commit=1\n",
    },
    "postgresql": {
        "crm.txt": _pacemaker("pgsql params pgdata=/srv/db/data"),
        "postgresql.conf": "listen_addresses = '*'\nshared_buffers = 8GB\nsynchronous_commit = on\n",
    },
    "redis": {
        "crm.txt": _pacemaker("systemd:redis-server"),
        "redis.conf": "daemonize yes\nappendonly yes\nappendfsync always\n",
    },
    "samba": {
        "crm.txt": _pacemaker("systemd:smbd"),
        "smb.conf": "[global]\nsmb ports = 445\n[share]\npath = /srv/db\n",
    },
    "apache": {
        "crm.txt": _pacemaker("systemd:httpd", disk=""),
        "httpd.conf": (
            'ServerRoot "/etc/httpd"\nListen 80\nInclude conf.modules.d/*.conf\nUser apache\n'
            'ErrorLog "logs/error_log"\n'
            'DocumentRoot "/srv/site"\n<Directory "/srv/site">\n  Require all granted\n</Directory>\n'
        ),
    },
    "own-unit": {
        "crm.txt": _pacemaker("systemd:orders", disk=""),
        "orders.service": "[Service]\nExecStart=/usr/local/bin/orders.sh\n",
        "orders.sh": "#!/bin/sh\nexec sleep infinity\n",
    },
    "iscsi": {
        "crm.txt": _NODES
        + """\
primitive disk ocf:linbit:drbd params drbd_resource=r0 op monitor interval=15s role=Promoted op monitor interval=30s role=Unpromoted
clone disks disk meta promotable=true promoted-max=1 clone-max=2 notify=true
primitive target iSCSITarget params iqn=iqn.2026-01.org.example:store op monitor interval=20s
primitive lun iSCSILogicalUnit params target_iqn=iqn.2026-01.org.example:store lun=0 path=/dev/drbd1 op monitor interval=20s
group g target lun vip
colocation together inf: g disks:Promoted
order disk-first Mandatory: disks:promote g:start
""",  # noqa: E501
        "r0.res": _DRBD,
    },
    "patroni": {
        "patroni.yml": """\
scope: demo
name: alpha
etcd3: {hosts: "10.0.0.1:2379"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 4, retry_timeout: 5, synchronous_mode: true}
postgresql:
  data_dir: /var/lib/postgresql/15/demo
  parameters: {synchronous_commit: "on"}
""",
        "61-watchdog.rules": 'KERNEL=="watchdog", OWNER="postgres"\n',
    },
}


class Mistake(NamedTuple):
    """``old`` becomes ``new`` in the ``file`` of a cluster. Then ``scenario`` must not pass, unless it is empty."""

    cluster: str
    file: str
    old: str
    new: str
    scenario: str = POWER

    @property
    def files(self) -> dict[str, str]:
        """The cluster's files with the mistake."""
        files = CLUSTERS[self.cluster]
        assert self.old in files[self.file]
        return files | {self.file: files[self.file].replace(self.old, self.new)}


MISTAKES = [
    Mistake("haproxy", "check.sh", "-x haproxy", "-f check", KILLED),
    Mistake("haproxy", "lb2/keepalived.conf", "virtual_router_id 61", "virtual_router_id 62"),
    Mistake("haproxy", "haproxy.cfg", "default_backend pool", "default_backend poll"),
    Mistake("nginx", "site.conf", "listen 80", "listen 127.0.0.1:80"),
    Mistake("ipvs", "lb2/keepalived.conf", "virtual_server 192.168.50.200 80", "virtual_server 192.168.50.200 81"),
    Mistake("heartbeat", "ha.cf", "initdead 15", "initdead 2"),
    Mistake("heartbeat", "authkeys", "auth 1", "auth 2"),
    Mistake("heartbeat", "haresources", "drbddisk::r0 ", ""),
    Mistake("heartbeat", "prepare", "touch /run/prepared", "test $(hostname) = alpha && touch /run/prepared"),
    Mistake("heartbeat", "my.cnf", "trx_commit=1", "trx_commit=0"),
    Mistake("heartbeat", "my.cnf", "/srv/db/mysql", "/var/lib/mysql", ""),
    Mistake("heartbeat", "r0.res", "/dev/drbd1", "/dev/drbd2"),
    Mistake("heartbeat", "r0.res", "/dev/sdb1", "/dev/sda1", ""),
    Mistake(
        "postgresql", "postgresql.conf", "synchronous_commit = on", "synchronous_commit = off\nwal_writer_delay = 5s"
    ),
    Mistake("postgresql", "crm.txt", "username=u", "username=nobody", ""),
    Mistake("redis", "redis.conf", "appendonly yes", "appendonly no"),
    Mistake("samba", "smb.conf", "smb ports = 445", "smb ports = 139"),
    Mistake("apache", "httpd.conf", "all granted", "all denied"),
    Mistake("own-unit", "orders.sh", "sleep infinity", "false"),
    Mistake("iscsi", "crm.txt", "path=/dev/drbd1", "path=/dev/drbd0"),
    Mistake("patroni", "patroni.yml", 'synchronous_commit: "on"', 'synchronous_commit: "off", wal_writer_delay: 5s'),
    Mistake("patroni", "patroni.yml", "10.0.0.1:2379", "10.0.0.9:2379", ""),
]
