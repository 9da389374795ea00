"""Parsing the status of Heartbeat members and keepalived directors, and combining it into a cluster state."""

from types import SimpleNamespace

import pytest

from fenceline.core.errors import ClusterError
from fenceline.model.load import load_topology
from fenceline.stacks.heartbeat import status as heartbeat
from fenceline.stacks.keepalived import status as keepalived
from fenceline.stacks.keepalived.stack import KeepalivedStack
from tests.stacks.stack_states_helpers import HB_ACTIVE, HB_IDLE, HB_STOPPED, IPVS, MASTER

HEARTBEAT = load_topology("web-nfs-heartbeat")
LVS = load_topology("lvs-keepalived")


def hb_state(seen_by="node1", standby=(), **texts):
    return heartbeat.cluster_state(
        HEARTBEAT, {node: heartbeat.parse(node, text) for node, text in texts.items()}, seen_by, frozenset(standby)
    )


def test_heartbeat_status_is_parsed():
    status = heartbeat.parse("node1", HB_ACTIVE)
    assert status.running
    assert status.nodes == {"node1": "active", "node2": "active"}
    assert status.holds == "all"
    assert "192.168.60.200" in status.addresses
    assert "/var/www/html" in status.mounts
    assert status.ports == {22, 80}


def test_owner_both_claims_and_runs_the_service():
    state = hb_state(node1=HB_ACTIVE, node2=HB_IDLE)
    assert state.owner("web") == "node1"
    assert state.online() == ("node1", "node2")
    assert not any(member.standby for member in state.members)


@pytest.mark.parametrize("part", ["192.168.60.200/24", "/var/www/html", "00000000:0050"])
def test_service_with_a_missing_resource_has_no_owner(part):
    assert hb_state(node1=HB_ACTIVE.replace(part, "0.0.0.0:0000"), node2=HB_IDLE).owner("web") is None


def test_unclaimed_service_has_no_owner():
    assert hb_state(node1=HB_ACTIVE.replace("rsc all", "rsc none"), node2=HB_IDLE).owner("web") is None


@pytest.mark.parametrize(
    ("node", "holds", "has"),
    [
        ("node1", "local", True),
        ("node1", "foreign", False),
        ("node2", "foreign", True),
        ("node2", "local", False),
        ("node2", "all", True),
        ("node1", "none", False),
        ("node1", "transition", False),
    ],
)
def test_local_and_foreign_are_seen_from_the_preferred_node(node, holds, has):
    status = heartbeat.parse(node, HB_IDLE.replace("rsc none", f"rsc {holds}"))
    assert heartbeat.holds_service(status, "node1") is has


def test_split_brain_is_on_two_nodes():
    state = hb_state(node1=HB_ACTIVE, node2=HB_ACTIVE)
    assert state.owner("web") is None
    assert {len(resource.nodes) for resource in state.resources} == {2}


def test_a_stopped_heartbeat_is_no_member_and_sees_none():
    assert not heartbeat.parse("node2", HB_STOPPED).running
    assert hb_state("node2", node2=HB_STOPPED).online() == ()
    state = hb_state(node1=HB_ACTIVE.replace("node node2 active", "node node2 dead"), node2=HB_STOPPED)
    assert state.online() == ("node1",)


def test_standby_must_be_requested_and_effective():
    state = hb_state(standby=["node2"], node1=HB_ACTIVE, node2=HB_IDLE)
    assert [member.standby for member in state.members] == [False, True]
    assert not any(member.standby for member in hb_state(standby=["node1"], node1=HB_ACTIVE, node2=HB_IDLE).members)


@pytest.mark.parametrize("text", ["", "bash: cl_status: not found\n", HB_ACTIVE.split("-- mounts")[0]])
def test_invalid_heartbeat_status_is_rejected(text):
    with pytest.raises(ClusterError, match="node1: no status of heartbeat"):
        heartbeat.parse("node1", text)


BACKUP = MASTER.replace("MASTER", "BACKUP").replace("192.168.70.200", "192.168.70.12")


def lvs_state(**texts):
    return keepalived.cluster_state(LVS, {node: keepalived.parse(node, text) for node, text in texts.items()}, "lb1")


def test_ipvs_is_read_from_the_kernel():
    assert keepalived.parse_ipvs(IPVS) == {"192.168.70.200:80": {"192.168.70.61:80", "192.168.70.62:80"}}
    assert keepalived.parse_ipvs("") == {}


def test_a_real_server_of_weight_0_gets_nothing():
    text = IPVS.replace("C0A8463E:0050      Route   1 ", "C0A8463E:0050      Route   0 ")
    assert keepalived.parse_ipvs(text) == {"192.168.70.200:80": {"192.168.70.61:80"}}


def test_the_master_with_the_address_has_the_service():
    state = lvs_state(lb1=MASTER, lb2=BACKUP)
    assert state.owner("web") == "lb1"
    assert state.failures == ()
    assert state.online() == ("lb1", "lb2")


def test_master_without_the_vip_is_not_the_owner():
    assert lvs_state(lb1=MASTER.replace("192.168.70.200/24", "192.168.70.99/24"), lb2=BACKUP).owner("web") is None


def test_two_masters_mean_no_owner():
    assert lvs_state(lb1=MASTER, lb2=MASTER).owner("web") is None


def test_real_server_missing_from_a_pool_is_a_failure():
    state = lvs_state(lb1=MASTER, lb2=BACKUP.replace("  -> C0A8463E:0050      Route   1      0          37\n", ""))
    assert state.failures == ("lb2 does not have www2 in the pool of web",)


def test_new_directors_are_not_ready_before_their_first_health_check():
    """Regression: keepalived does not retry its first check, so the loss of a real server was measured too short."""
    ages = {"lb1": SimpleNamespace(out="   2\n"), "lb2": SimpleNamespace(out="   1\n")}
    sessions = {node: SimpleNamespace(run=lambda command, within, age=age: age) for node, age in ages.items()}
    stack = KeepalivedStack(LVS, sessions, lambda node: True)
    assert stack.redundancy_problems() == ["lb2 has not run for one interval of its health checks (1 s)"]
    ages["lb2"].out = "   2\n"
    assert stack.redundancy_problems() == []
    ages["lb2"].out = "   0\n"  # a restart does not delay the recovery
    assert stack.redundancy_problems() == []


def test_stopped_and_faulty_directors_are_reported():
    state = lvs_state(lb1=MASTER.replace("running\n", "stopped\n"), lb2=BACKUP.replace("BACKUP", "FAULT"))
    assert state.online() == ("lb2",)
    assert "web is in the state FAULT on lb2" in state.failures
    assert state.owner("web") is None


def test_process_check_needs_kernel_process_events():
    by_process = LVS.model_copy(update={"stack": LVS.stack.model_copy(update={"check": "process"})})
    statuses = {
        "lb1": keepalived.parse("lb1", MASTER.replace("running\n", "running\nuntracked\n", 1)),
        "lb2": keepalived.parse("lb2", BACKUP),
    }
    assert keepalived.cluster_state(by_process, statuses, "lb1").failures == (
        "the kernel of lb1 sends no process events to keepalived: set check: script",
    )
    assert keepalived.cluster_state(LVS, statuses, "lb1").failures == ()


@pytest.mark.parametrize("text", ["", "sh: pgrep: not found\n", MASTER.split("-- ipvs")[0]])
def test_invalid_keepalived_status_is_rejected(text):
    with pytest.raises(ClusterError, match="lb1: no status of keepalived"):
        keepalived.parse("lb1", text)


def test_each_kind_of_virtual_server_keeps_its_own_real_servers():
    """In the formats of ip_vs_info_seq_show in Linux's ip_vs_ctl.c."""
    text = IPVS + (
        "UDP  C0A846C8:0050 rr\n  -> C0A84640:0050      Route   1      0          0\n"
        "SCTP  C0A846C8:0050 rr\n  -> C0A84641:0050      Masq    1      0          0\n"
        "FWM  0000001A wlc  persistent 360 FFFFFFFF\n  -> C0A84642:0000      Route   1      0          0\n"
        "TCP  [fd00:0000:0000:0000:0000:0000:0000:00c8]:01BB rr\n"
        "  -> [fd00:0000:0000:0000:0000:0000:0000:0001]:01BB      Route   1      0          0\n"
        "  -> [fd00:0000:0000:0000:0000:0000:0000:0002]:01BB      Route   0      0          0\n"
        "  -> C0A84643:01BB      Tunnel  1      0          0\n"
    )
    assert keepalived.parse_ipvs(text) == {
        "192.168.70.200:80": {"192.168.70.61:80", "192.168.70.62:80"},
        "UDP 192.168.70.200:80": {"192.168.70.64:80"},
        "SCTP 192.168.70.200:80": {"192.168.70.65:80"},
        "FWM 26": {"192.168.70.66:0"},
        "fd00::c8:443": {"fd00::1:443", "192.168.70.67:443"},
    }


def test_a_damaged_ipvs_table_is_rejected():
    with pytest.raises(ClusterError, match="lb1: cannot parse /proc/net/ip_vs"):
        keepalived.parse("lb1", MASTER.replace("C0A8463E", "C0A8"))
