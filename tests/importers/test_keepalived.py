"""Conversion of keepalived.conf (R8)."""

import pytest

from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, line_of, source


def test_one_directors_file_with_ipvs():
    topology, draft = imported("lvs.conf")
    assert topology.cluster_nodes == ("lb1", "lb2")
    service = topology.services["VI-1"]
    assert str(service.vip.address) == "10.23.8.208"
    server = service.virtual_server
    assert (server.algorithm, server.check, server.interval, server.timeout) == ("wlc", "tcp", 6.0, 3.0)
    assert server.forwarding == "nat"
    assert server.real_servers == ("rs-172-18-1-11", "rs-172-18-1-12")
    assert (service.domain.nodes, service.domain.failback) == (("lb1", "lb2"), True)
    stack = topology.stack
    assert stack.sync_groups == {"VG1": ("VI-1", "VI-2")}
    assert (stack.advert_interval, stack.transport, stack.adverts_on, stack.router_id_first) == (
        1.0,
        "multicast",
        "service",
        51,
    )
    for directive in (
        "vrrp_strict",
        "authentication",
        "notify_master",
        "weight 100",
        "persistence_timeout",
        "sorry_server",
        "12 8080",
        "virtual_router_id 60",
        "10.23.8.81",
    ):
        location = line_of("lvs.conf", directive)
        assert any(note.startswith(f"{location}: ") for note in draft.notes), location


def test_a_file_of_each_director_with_haproxy():
    topology, draft = imported("haproxy-lb2.conf", "haproxy-lb1.conf")
    assert topology.cluster_nodes == ("lb-2", "lb-1")
    service = topology.services["haproxy-vip"]
    assert service.domain.nodes == ("lb-1", "lb-2")  # by priority, not by the files' order
    assert service.daemon.name == "haproxy"
    stack = topology.stack
    assert (stack.transport, stack.check_interval, stack.router_id_first) == ("unicast", 2.0, 60)
    assert any("haproxy.cfg is not read" in note for note in draft.notes)


SYNC = """vrrp_sync_group G1 {{
group {{
V1
V2
}}
}}
vrrp_instance V1 {{
state BACKUP
priority 150
virtual_ipaddress {{
10.0.0.200
}}
}}
vrrp_instance V2 {{
state BACKUP
{}
virtual_ipaddress {{
10.0.0.201
}}
}}
"""


@pytest.mark.parametrize(("line", "groups"), [("priority 150", {"G1": ("V1", "V2")}), ("priority 150\nnopreempt", {})])
def test_sync_groups(line, groups):
    topology, draft = imported(source("k.conf", SYNC.format(line)))
    assert topology.stack.sync_groups == groups
    assert any("prefer different directors" in note for note in draft.notes) is not bool(groups)


@pytest.mark.parametrize(
    ("state", "more", "first", "failback"),
    [
        ("MASTER", "", "lb1", True),
        ("BACKUP", "", "lb2", True),
        ("BACKUP", "nopreempt", "lb1", False),
        ("MASTER", "nopreempt", "lb1", True),
    ],
)
def test_failback(state, more, first, failback):
    text = f"vrrp_instance V {{\nstate {state}\n{more}\nvirtual_ipaddress {{ 10.0.0.200 }}\n}}\n"
    topology, draft = imported(source("k.conf", text))
    domain = topology.services["V"].domain
    assert (domain.nodes[0], domain.failback) == (first, failback)
    assert any("no effect" in note for note in draft.notes) is (state == "MASTER" and bool(more))


def test_unknown_check_is_noted():
    text = (
        (DATA / "haproxy-lb1.conf")
        .read_text()
        .replace("killall -0 haproxy", "/etc/keepalived/check.sh")
        .replace("chk_haproxy", "chk_it")
    )
    topology, draft = imported(source("k.conf", text))
    assert topology.services["haproxy-vip"].daemon is None
    assert any("/etc/keepalived/check.sh, interval 2, weight 2): not expressed" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("name", "command"),
    [("chk_it", "killall -0 nginx"), ("chk_nginx", "/etc/keepalived/check.sh"), ("chk_it", "curl -f http://127.0.0.1")],
)
def test_web_server_on_the_directors_becomes_a_proxy(name, command):
    text = (DATA / "haproxy-lb1.conf").read_text().replace("killall -0 haproxy", command).replace("chk_haproxy", name)
    topology, draft = imported(source("k.conf", text))
    assert topology.services["haproxy-vip"].daemon.real_servers
    assert any("the tracked application is replaced by HAProxy" in note for note in draft.notes)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("vrrp_instance V {\npriority 1\n", r"k\.conf:1: the block `vrrp_instance V` is not closed"),
        ("global_defs {\n}\n}\n", r"k\.conf:3: a closing brace too many"),
        ("global_defs {\n{\n}\n}\n", r"k\.conf:2: a brace without a name"),
        ('vrrp_script x {\nscript "a\n}\n', r"k\.conf:2: a quotation mark is not closed"),
        ("virtual_server 10.0.0.1 80 {\n}\n", "no vrrp_instance"),
        ("vrrp_instance V {\n}\n", "no vrrp_instance has a virtual_ipaddress"),
        (
            "vrrp_instance V {\npriority high\nvirtual_ipaddress {\n10.0.0.200\n}\n}\n",
            r"k\.conf:2: 'high' is not a number",
        ),
        (
            "vrrp_instance V {\nvirtual_ipaddress {\n10.0.0.300\n}\n}\n",
            r"k\.conf:3: 10\.0\.0\.300 is not a valid address",
        ),
    ],
)
def test_invalid_files_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        imported(source("k.conf", text))


VIP = "virtual_ipaddress {\n10.0.0.200\n}\n"


def test_includes_are_expanded_in_place():
    topology, draft = imported(
        source(
            "ha/keepalived.conf",
            "include /etc/keepalived/conf.d/*.conf\nvrrp_instance V {\ninclude vip.inc\n"
            "track_script {\nproxy\n}\nmcast_src_ip 10.0.0.1\nfoo\n}\n",
        ),
        source("ha/vip.inc", f"vrrp_garp_x 1\n{VIP}"),
        source("ha/conf.d/checks.conf", 'vrrp_script proxy {\nscript "pidof haproxy"\n}\n'),
        source("ha/conf.d/odd.conf", "# ours\nstatic_routes {\n}\n"),
    )
    assert topology.services["V"].daemon.name == "haproxy"
    for location in ("ha/vip.inc:1: vrrp_garp_x 1", "ha/conf.d/odd.conf:2: static_routes", "ha/keepalived.conf:8: foo"):
        assert any(note.startswith(location) for note in draft.notes), (location, draft.notes)
    assert not any("not read" in note and "include" in note for note in draft.notes)


def test_each_director_includes_its_own_files():
    files = [
        source(f"{name}/{file}", text)
        for name, priority in (("a", 100), ("b", 150))
        for file, text in (
            ("keepalived.conf", f"include own.conf\nvrrp_instance V {{\npriority {priority}\n{VIP}}}\n"),
            ("own.conf", f"global_defs {{\nrouter_id {name}\n}}\n"),
        )
    ]
    assert imported(*files)[0].services["V"].domain.nodes == ("b", "a")


def test_recursive_or_missing_include():
    topology, draft = imported(source("k.conf", f"include k.conf\ninclude more.conf\nvrrp_instance V {{\n{VIP}}}\n"))
    assert [note for note in draft.notes if "include" in note] == [
        "k.conf:1: include k.conf: not read",
        "k.conf:2: include more.conf: not read",
    ]


def test_a_file_whose_first_words_are_conditional():
    text = "@a vrrp_instance V {\n@b vrrp_instance V {\n@a priority 100\n@b priority 150\n" + VIP + "}\n"
    assert imported(source("k.conf", text))[0].services["V"].domain.nodes == ("b", "a")


def test_different_health_checks_are_noted():
    text = (
        f"vrrp_instance V {{\n{VIP}}}\nvirtual_server 10.0.0.200 80 {{\n"
        + "".join(
            f"real_server 10.0.0.{number} 80 {{\n{check}\n}}\n"
            for number, check in (
                (1, "HTTP_GET {\nurl {\npath /alive\nstatus_code 204\n}\n}"),
                (2, "MISC_CHECK {\nmisc_path /x\n}"),
            )
        )
        + "}\n"
    )
    _, draft = imported(source("k.conf", text))
    for words in (
        "path /alive: the check requests /",
        "status_code 204: the check expects the status 200",
        "real_server 10.0.0.2 80: its health check is replaced by that of 10.0.0.1",
    ):
        assert any(words in note for note in draft.notes), words


PROCESS = """vrrp_track_process proxy {
    process haproxy
    delay 2
}
vrrp_instance V {
    interface eth0
    priority 100
    virtual_ipaddress {
        192.168.50.200
    }
    track_process {
        proxy
    }
}
"""


def test_a_process_that_is_tracked_is_a_check():
    topology, draft = imported(source("keepalived.conf", PROCESS))
    assert topology.services["V"].daemon.name == "haproxy"
    assert not any("track_process" in note for note in draft.notes)
    assert any(note == "keepalived.conf:3: delay 2: not expressed" for note in draft.notes)


@pytest.mark.parametrize("directive", ["%PRIORITY%", "VRRP_PRIORITY", "__PRIORITY__"])
def test_placeholder_is_refused_with_advice(directive):
    with pytest.raises(
        FencelineError, match=r"keepalived.conf:7: .* is not a number: it is a placeholder: give the file"
    ):
        imported(source("keepalived.conf", PROCESS.replace("priority 100", f"priority {directive}")))


def test_block_of_only_one_director_is_noted_once():
    text = (
        PROCESS.replace("vrrp_track_process", "vrrp_script")
        .replace("track_process", "track_script")
        .replace("process haproxy", "script /bin/check")
        .replace("delay 2", "interval 2")
    )
    other = text[text.index("vrrp_instance") :].replace("    track_script {\n        proxy\n    }\n", "")
    _, draft = imported(source("a/keepalived.conf", text), source("b/keepalived.conf", other))
    assert [note.split(": ")[0] for note in draft.notes if "only lb1 has it" in note] == [
        "a/keepalived.conf:1",
        "a/keepalived.conf:11",
    ]


def test_adverts_use_the_service_network_if_addresses_name_no_device():
    text = PROCESS.replace("192.168.50.200\n", "192.168.50.200\n        172.16.0.9 dev eth1\n")
    assert imported(source("keepalived.conf", text))[0].stack.adverts_on == "service"


def test_virtual_server_of_a_dropped_address_is_noted():
    servers = "".join(
        f"virtual_server 10.0.0.{number} 80 {{\n real_server 10.0.1.1 80 {{\n }}\n}}\n" for number in (200, 201)
    )
    _, draft = imported(
        source(
            "keepalived.conf",
            f"vrrp_instance V {{\n virtual_ipaddress {{\n 10.0.0.200\n 10.0.0.201\n }}\n}}\n{servers}",
        )
    )
    assert "keepalived.conf:11: virtual_server 10.0.0.201 80: left out with its address" in draft.notes


@pytest.mark.parametrize(
    ("weight", "expected_text"),
    [
        ("-20", "moves no address in the source, as 150 and 100"),
        ("-60", "releases its address"),
        ("60", "releases its address"),
        ("2", "moves no address in the source"),
    ],
)
def test_too_small_a_weight_moves_nothing(weight, expected_text):
    text = PROCESS.replace("delay 2", f"weight {weight}")
    _, draft = imported(source("a", text.replace("priority 100", "priority 150")), source("b", text))
    assert any(f"weight {weight}: " in note and expected_text in note for note in draft.notes), draft.notes


def test_weight_moves_nothing_to_a_director_with_nopreempt():
    text = PROCESS.replace("delay 2", "weight -60").replace("priority", "nopreempt\n    priority")
    _, draft = imported(source("a", text.replace("priority 100", "priority 150")), source("b", text))
    assert any("moves no address in the source, as the next one has nopreempt" in note for note in draft.notes), (
        draft.notes
    )
    # A director that starts as MASTER preempts anyway.
    _, draft = imported(
        source("a", text.replace("priority 100", "priority 150")),
        source("b", text.replace("interface eth0", "interface eth0\n    state MASTER")),
    )
    assert any("the instance releases its address when the check fails" in note for note in draft.notes), draft.notes


def test_backup_directors_with_equal_priority():
    topology, draft = imported(
        source("a", PROCESS.replace("priority 100", "priority 150")), source("b", PROCESS), source("c", PROCESS)
    )
    assert topology.services["V"].domain.failback
    assert any("lb2 and lb3 have the same priority 100" in note for note in draft.notes)


def test_duplicate_instance_is_noted():
    _, draft = imported(source("a", f"{PROCESS}{PROCESS[PROCESS.index('vrrp_instance') :]}"))
    assert "a:15: vrrp_instance V is defined twice: the first definition is used" in draft.notes


def test_tracked_items_are_noted_with_their_weight():
    _, draft = imported(
        source(
            "a.conf",
            (
                'vrrp_script chk {\nscript "/bin/x"\nweight 10\ninit_fail\n}\n'
                "vrrp_instance V {\nvirtual_ipaddress {\n10.0.0.200\n}\n"
                "track_script {\nchk weight -20\n}\ntrack_interface {\neth1 weight -5\neth2\n}\n}\n"
            ),
        )
    )
    for words in (
        "chk (/bin/x, init_fail, weight -20)",
        "changes its priority by -5 when eth1",
        "releases its addresses when eth2",
    ):
        assert any(words in note for note in draft.notes), draft.notes


@pytest.mark.parametrize(
    ("directives", "failback"), [("nopreempt", False), ("preempt\nnopreempt", False), ("nopreempt\npreempt", True)]
)
def test_last_preemption_directive_wins(directives, failback):
    text = "vrrp_instance {}{{\npriority 150\n{}\nvirtual_ipaddress {{\n10.0.0.{}\n}}\n}}\n"
    topology, _ = imported(
        source(
            "a.conf",
            "vrrp_sync_group G { group { V W } }\n"
            + text.format("V ", directives, 200)
            + text.format("W ", directives, 201),
        )
    )
    assert topology.services["V"].domain.failback is failback
    assert topology.stack.sync_groups == {"G": ("V", "W")}
