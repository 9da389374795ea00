"""A remedy for the user's own cluster starts from the settings that its software has reported."""

from types import SimpleNamespace

from fenceline.diagnosis.advice import advice_for
from fenceline.diagnosis.base import Cause
from fenceline.model.load import load_topology
from fenceline.stacks.keepalived.diagnosis import KeepalivedDiagnosis
from fenceline.stacks.pacemaker.diagnosis.causes import PacemakerDiagnosis

READ = {
    "resources.pg.agent": "ocf:heartbeat:pgsql",
    "resources.pg.operations.monitor.interval": "120s",
    "resources.ip.agent": "ocf:heartbeat:IPaddr2",
    "resources.ip.operations.monitor.interval": "120s",
    "resources.f.agent": "stonith:fence_ipmilan",
    "resources.f.operations.monitor.interval": "120s",
    "resources.f.parameters.power_wait": "30",
}


def own_changes(cause, config="own"):
    topology = load_topology("web-iscsi")
    topology = topology.model_copy(update={"stack": topology.stack.model_copy(update={"config": config})})
    event = SimpleNamespace(settings={f"config.cib.{path}": value for path, value in READ.items()})
    diagnosis = object.__new__(PacemakerDiagnosis)
    diagnosis.topology = topology
    diagnosis.failure = SimpleNamespace(service="web", history=SimpleNamespace(topology=topology, of=lambda _: [event]))
    changes = advice_for(Cause(cause, ""), [diagnosis]).changes
    return [each.removeprefix("config.cib.") for change in changes for each in change if each.startswith("config.")]


def test_only_the_operations_of_the_agent_in_the_cause_change():
    assert own_changes("monitor-slow:pgsql") == ["resources.pg.operations.monitor.interval=5s"]


def test_a_parameter_without_a_unit_gets_none():
    assert own_changes("fencing-wait") == ["resources.f.parameters.power_wait=2"]


def test_a_generated_cluster_is_changed_only_by_its_topology():
    assert own_changes("monitor-slow:pgsql", config=None) == []


def keepalived_changes(cause, *paths, config="own"):
    topology = load_topology("haproxy-keepalived")
    topology = topology.model_copy(update={"stack": topology.stack.model_copy(update={"config": config})})
    event = SimpleNamespace(settings={f"config.keepalived.{path}": "1" for path in paths})
    history = SimpleNamespace(topology=topology, of=lambda _: [event])
    diagnosis = KeepalivedDiagnosis(SimpleNamespace(service=next(iter(topology.services)), history=history))
    changes = advice_for(Cause(cause, ""), [diagnosis]).changes
    return [[each.removeprefix("config.keepalived.") for each in change] for change in changes]


def test_an_instance_without_a_check_gets_the_user_s_own_first_and_then_a_new_one():
    own, new, link = keepalived_changes("no-monitor", "vrrp_instance.VI_1.priority", "vrrp_script.chk.interval")
    assert own == ["vrrp_instance.VI_1.track_script=chk"]
    assert new[0].startswith("vrrp_script.service_works.script=/usr/bin/curl ")
    assert link[0].startswith("vrrp_instance.VI_1.track_interface=eth")


def test_a_change_is_left_out_if_it_is_not_known_what_it_applies_to():
    assert keepalived_changes("no-monitor", "vrrp_instance.a.priority", "vrrp_instance.b.priority") == []
    assert keepalived_changes("no-monitor", "vrrp_instance.a.priority", config=None) == []
