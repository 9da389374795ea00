"""Defects seeded into the correct clusters of ``field``. Each must give exactly one error, at its line.

``§`` marks a line that must be reported. ``*`` in a file name matches the file of every node.
"""

from fnmatch import fnmatch

import pytest

from tests.config.clusters import diagnose
from tests.config.field_helpers import FIELD, input_files
from tests.config.lint.field_defects_helpers import FIELD_DEFECTS, HA, LB, NAS

#: The connections of three replicas, each in its own section.
LINKS = "".join(
    f"connection {{ host {host} address 10.44.2.1:{port}; host {other} address 10.44.2.2:{port}; }}\n"
    for port, host, other in ((1, "kvm-a", "kvm-b"), (2, "kvm-a", "kvm-c"), (3, "kvm-b", "kvm-c"))
)
#: Changes that resemble a defect, but are correct.
LOOKALIKES = [
    ("drbd-9-quorum", {"data.res": [("connection-mesh { hosts kvm-a kvm-b kvm-c; }", LINKS)]}),
    ("crm-redis", {"redis.conf": [("", "# /etc/redis/redis.conf\nrequirepass pea\nmasterauth pea\n")]}),
    ("ka-proxies-with-peers", {HA: [("    default_backend web", "    default_backend web\n    timeout\n    bind")]}),
    ("corosync-hostnames", {"rules.v4": [("", ":INPUT DROP [0:0]\n-A INPUT -p udp --dport 5404: -j ACCEPT\n")]}),
    (
        "crm-redis",
        {
            "crm.txt": [
                (
                    "property",
                    (  # It connects to the database over the network.
                        "primitive queue systemd:sidekiq op start timeout=100 interval=0 op stop timeout=100 "
                        "interval=0 op monitor "
                        "interval=10 timeout=100\norder redis-first Mandatory: vip queue\nproperty"
                    ),
                )
            ]
        },
    ),
    (
        "crm-booth",
        {
            "crm.txt": [
                (
                    'mysql \\\n\tparams config="/etc/mysql/my.cnf" datadir="/srv/ledger/mysql"',
                    ('pgsql \\\n\tparams pgdata="/srv/ledger/pg"'),
                )
            ]
        },
    ),
    ("crm-redis", {"main.cf": [("", "# /etc/postfix/main.cf\nvirtual_mailbox_base = /srv/mail\n")]}),
    ("corosync-hostnames", {"hosts": [("", "127.0.1.1 n1\n10.90.10.1 n1-hb1\n10.90.10.2 n2-hb1\n")]}),
    ("corosync-hostnames", {"rules.v4": [("", ":INPUT DROP [0:0]\n-A INPUT -s 10.90.0.0/16 -j ACCEPT\n")]}),
    ("ka-mysql", {"rules.v4": [("", ":INPUT DROP [0:0]\n-A INPUT -p 112 -j ACCEPT\n")]}),
    (
        "corosync-hostnames",
        {
            "rules.v4": [
                (
                    "",
                    ":INPUT DROP [0:0]\n-A INPUT -p udp -m multiport --dports 5404,5405 -m "
                    "state --state NEW,ESTABLISHED -j ACCEPT\n",
                )
            ]
        },
    ),
    ("corosync-hostnames", {"ifcfg-eth0": [("", "IPADDR=10.1.4.11\nGATEWAY=10.1.4.80\n")]}),
    ("ka-mysql", {"*/my.cnf": [("bind-address", "lower_case_table_names = 1\nreplicate-do-db = a\nbind-address")]}),
    ("ka-sorry-server", {"notify.sh": [("", "systemctl restart nginx\n")]}),
    ("ka-mysql", {"*/my.cnf": [("server_id", "read_only = 1\nserver_id")]}),
    ("ka-mysql", {"*/my.cnf": [("auto_", "# auto_"), ("server_id", "read_only = 1\nserver_id")]}),
    ("ka-mysql", {LB: [("10.88.0.100/24", "10.88.0.100/23\n        10.88.0.255")]}),
    ("ka-mysql", {"chk_mysql.sh": [("", "# /etc/keepalived/chk_mysql.sh\nmysqladmin -h 127.0.0.1 ping >/dev/null\n")]}),
    (
        "hb-pgsql",
        {f"pg-{node}/my.cnf": [("", "[mysqld]\ndatadir = /var/lib/pgsql/my\nserver_id = 1\n")] for node in "ab"},
    ),
    ("ka-three", {LB: [("/usr/bin/dig +short @127.0.0.1 health.local", "/usr/bin/test ! -e /tmp/maintenance")]}),
    ("ka-galera", {HA: [("option httpchk\n", "option httpchk\n    http-check expect ! status 500\n")]}),
    ("crm-guests", {"crm.txt": [("order o-dns", "order turns Serialize: vm-ldap vm-jira\norder o-dns")]}),
    ("corosync-hostnames", {"main.cf": [("", "# /etc/postfix/main.cf\nsmtp_bind_address = 10.1.4.1\n")]}),
    ("ka-mail", {"mx12/*": [("via 10.77.0.1 ", "via 10.77.0.2 ")]}),  # Each director has its own router.
    *(
        (
            "ka-mail",
            {
                f"mx1{number}/*": [("10.78.0.0/16 via 10.77.0.1", route_suffix)]
                for number, route_suffix in enumerate(pair, 1)
            },
        )
        for pair in (
            ("10.78.0.1 via 10.77.0.1", "10.78.0.1/32 via 10.77.0.1"),
            ("default via fe80::1", "::/0 via fe80::1"),
        )
    ),
    ("crm-names-and-proxy", {"crm.txt": [("monitor_ip=10.30.0.53", "monitor_ip=127.0.0.1")]}),
    ("cib-guests-by-rules", {"cib.xml": [('weekdays="7"', 'weekdays="6-7" months="1-12"')]}),
    # The device mapper doubles the hyphens in a name.
    *(
        ("cman-fabric", {NAS: [("/dev/vgpg/lvpg", device), ('lv_name="lvpg"', 'lv_name="lv-pg"')]})
        for device in ("/dev/vgpg/lv-pg", "/dev/mapper/vgpg-lv--pg")
    ),
    ("hb-mail-web", {"*/haresources": [("vg_www", "vg-www")]}),
    (
        "cman-fabric",
        {
            NAS: [
                ('depend="service:pg"', 'depend="vm:tc"'),
                ('<service name="pg"', '<vm name="tc" path="/srv/vm"/><service name="pg"'),
            ]
        },
    ),
    ("crm-two-groups", {"crm.txt": [("ip-pg pg", "ip-pg\ncolocation with-disk 5000: pg g-pg\norder o g-pg pg")]}),
    (
        "crm-firewalls",
        {  # The third node only votes.
            "crm.txt": [
                ("node 168427522: fw-b", "node 168427522: fw-b\nnode 3: fw-c"),
                ("=ignore", "=stop"),
                ("eth-out meta", "eth-out meta clone-max=2"),
                (
                    "location needs-wan",
                    (
                        "primitive st-c stonith:fence_ilo4 params ipaddr=10.16.9.3 login=fence passwd=Ilo-5 "
                        "pcmk_host_list=fw-c"
                        " op monitor interval=300s timeout=60s\nlocation st-c-not-c st-c -inf: fw-c\n"
                        "location c-votes { router cl-link ms-ctd } -inf: fw-c\nlocation needs-wan"
                    ),
                ),
            ],
            "corosync.conf": [
                ("        two_node: 1\n", ""),
                (
                    "nodelist {\n",
                    (
                        "nodelist {\nnode {\nring0_addr: 10.16.250.3\nring1_addr: 10.16.251.3\nnodeid: 3\nname: "
                        "fw-c\n}\n"
                    ),
                ),
            ],
        },
    ),
]


def seed_defect(name, changes):
    """Return the files of the cluster ``name`` with ``changes`` applied, and the locations that must be reported."""
    files = {input_file.name: input_file.source.text for input_file in input_files(FIELD / name)}
    for pattern, pairs in changes.items():
        for file in [candidate for candidate in files if fnmatch(candidate, pattern)] or [pattern]:
            for old, new in pairs:
                assert old in files.setdefault(file, ""), (file, old)
                files[file] = files[file].replace(old, new) if old else new
    locations = {
        f"{file}:{number}"
        for file, text in files.items()
        for number, line in enumerate(text.splitlines(), 1)
        if "§" in line
    }
    return {file: text.replace("§", "") for file, text in files.items()}, locations


@pytest.mark.parametrize(("name", "changes"), LOOKALIKES)
def test_a_lookalike_is_not_an_error(name, changes):
    assert [
        diagnostic.message for diagnostic in diagnose(seed_defect(name, changes)[0]) if not diagnostic.is_note
    ] == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("rule", "name", "changes"),
    FIELD_DEFECTS,
    ids=[f"{defect[0]}-{index}" for index, defect in enumerate(FIELD_DEFECTS)],
)
def test_a_seeded_defect_gives_one_error_at_its_line(rule, name, changes):
    files, required = seed_defect(name, changes)
    (error,) = (diagnostic for diagnostic in diagnose(files) if not diagnostic.is_note)
    assert error.rule == rule and required and required <= set(error.locations), error
