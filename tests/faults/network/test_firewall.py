"""Firewall faults in a guest: their rules, confirmation and impact."""

from __future__ import annotations

import json
import subprocess

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.model.impact import Impact
from tests.clocks import WAIT_TIMEOUT_S
from tests.fabrics import skip_unless
from tests.faults.faults_helpers import NODE, ticking

PING = "3 packets transmitted, {} received, 0% packet loss\n"


def answers(dropped, reply_count=0):
    """Script a guest with the given counter values and number of replies to three pings."""

    def answer(command):
        if command[0] == "ping":
            return 0, PING.format(reply_count)
        if "list counters" in command:
            return 0, json.dumps(
                {
                    "nftables": [
                        {"metainfo": {}},
                        *(
                            {"counter": {"name": f"shut{number}", "packets": count}}
                            for number, count in enumerate(dropped)
                        ),
                    ]
                }
            )
        return 0

    return answer


def test_firewall_blocks_and_is_healed(cluster):
    guest = cluster.sessions[NODE]
    guest.answer = answers([4, 2])
    active = cluster.faults.inject(make_fault("firewall", node=NODE, networks="heartbeat,storage"))
    assert active.evidence == {"kept_out": 6, "pings": "no answer"}
    with ticking(cluster):
        cluster.faults.heal(active)
    assert any("nft delete table ip fl_firewall_" in command for command in guest.commands if isinstance(command, str))


@pytest.mark.parametrize(
    ("dropped", "reply_count", "message"),
    [
        ([4], 3, "rs-02 still answers rs-01 on heartbeat"),
        ([0], 0, "has blocked no packets on at least one of heartbeat"),
    ],
)
def test_unconfirmed_cases(cluster, dropped, reply_count, message):
    cluster.sessions[NODE].answer = answers(dropped, reply_count)
    with pytest.raises(FaultError, match=message):
        make_fault("firewall", node=NODE, networks="heartbeat").confirm(cluster, 0)


def test_rules_that_stay_are_not_healed(cluster):
    fault = make_fault("port-shut", node=NODE, service="web")
    cluster.sessions[NODE].answer = lambda command: (0, f"table ip {fault._table}\n")
    with ticking(cluster), pytest.raises(FaultError, match="the rules in the firewall of rs-01 are still there"):
        fault.confirm_healed(cluster)


def test_blocked_port_without_traffic_is_unconfirmed(cluster):
    cluster.sessions[NODE].answer = answers([0])
    with pytest.raises(FaultError, match="no packet was sent to the port of web on rs-01"):
        make_fault("port-shut", node=NODE, service="web").confirm(cluster, 0)
    assert "/dev/tcp/" in cluster.sessions["rs-02"].commands[-1][-1], "clients ask only who serves"


def test_impact(web):
    def impact(**more):
        return make_fault("firewall", node=NODE, **more).impact(web)

    assert impact(networks="heartbeat") == Impact(dead_links=frozenset({("heartbeat", "rs-02", NODE)}))
    assert impact(networks="heartbeat", way="out") == Impact(dead_links=frozenset({("heartbeat", NODE, "rs-02")}))
    assert impact(networks="service") == Impact(ineligible=frozenset({NODE}))
    assert impact(networks="service", peers="rs-02") == Impact(), "clients get through"
    assert impact(networks="management").unable_to_fence == frozenset({NODE})
    assert make_fault("port-shut", node=NODE, service="web").impact(web) == Impact(
        ineligible_for=frozenset({("web", NODE)})
    )


#: Runs in its own network namespace, and sends three UDP requests to 127.0.0.1:8080.
_PROBE_SCRIPT = """
import socket, subprocess, sys
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
subprocess.run(["nft", "-f", "-"], input=sys.argv[1], text=True, check=True)
there, here = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
there.bind(("127.0.0.1", 8080)); there.settimeout(0.1)
try:
    here.connect(("127.0.0.1", 8080)); here.send(b"?"); there.recv(1); print("heard")
except OSError as error:
    print(type(error).__name__)
print(subprocess.run(["nft", "-j", "list", "counters"], capture_output=True, text=True, check=True).stdout)
"""


@pytest.mark.parametrize(
    ("name", "parameters", "expected"),
    [
        ("firewall", {"networks": "heartbeat"}, "TimeoutError"),
        ("firewall", {"networks": "heartbeat", "way": "out", "answer": "reject"}, "PermissionError"),
        ("firewall", {"networks": "heartbeat", "peers": "rs-02"}, "heard"),
        ("port-shut", {"service": "web"}, "heard"),
    ],
)  # the request comes from the node itself
def test_kernel_accepts_the_rules(cluster, monkeypatch, name, parameters, expected):
    skip_unless("ip", "nft", "unshare")
    rules = []
    monkeypatch.setattr("fenceline.faults.built.firewall.device", lambda *_: "lo")
    monkeypatch.setattr(cluster.sessions[NODE], "run", lambda command, within, text: rules.append(text))
    make_fault(name, node=NODE, **parameters).inject(cluster)
    done = subprocess.run(
        ["unshare", "-n", "python3", "-c", _PROBE_SCRIPT, rules[0]],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
    )
    assert done.returncode == 0, done.stderr
    received, counted = done.stdout.split("\n", 1)
    packets = sum(item["counter"]["packets"] for item in json.loads(counted)["nftables"] if "counter" in item)
    assert received == expected and bool(packets) is (expected != "heard")
