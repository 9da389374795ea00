"""Fence agents are called as Pacemaker calls them."""

from __future__ import annotations

from xml.etree import ElementTree as ET

import pytest

from fenceline.attach import fencer
from fenceline.attach.audit import AuditLog
from fenceline.attach.power import PowerSwitch
from fenceline.attach.settings import PowerAgent
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import MachineError
from fenceline.core.wait import poll_until
from fenceline.host.process import start_time
from fenceline.stacks.attached import FenceDevice
from fenceline.stacks.pacemaker.fence_devices import possible_devices, power_levels
from tests.attach.stub_nodes import StubSession

#: Like a stock agent with a slow BMC: it gives up unless Pacemaker's environment disables its own timeouts.
SLOW = '[ "$PCMK_service" = pacemaker-fenced ] || { echo Timed out waiting to power OFF >&2; exit 1; }'


@pytest.fixture
def switch(tmp_path, monkeypatch):
    """Return a function that makes a switch whose agent is a shell script, which runs in ``tmp_path``."""

    def make(script, on_controller=False, **parameters):
        peer = StubSession("two", tmp_path, {"fence_bmc": f"cd {tmp_path}; cat >>input; {script}"})
        monkeypatch.setenv("PATH", str(peer.folder), prepend=":")
        if on_controller:
            return PowerSwitch.on_controller(
                "one", PowerAgent(agent="fence_bmc", parameters=parameters), AuditLog(None)
            )
        devices = [FenceDevice("bmc", "fence_bmc", parameters)]
        return PowerSwitch("one", devices, lambda: [peer], AuditLog(None), "one.example.org")

    monkeypatch.setattr(fencer, "RETRY_DELAY_S", 0.0)
    return make


@pytest.mark.parametrize("on_controller", [False, True])
def test_a_slow_bmc_switches_its_node_off(switch, tmp_path, on_controller):
    switch(f"{SLOW}; touch off", on_controller).switch(on=False)
    assert (tmp_path / "off").exists()


def test_a_node_that_lost_its_controller_calls_the_agent_alike(switch, tmp_path):
    power = switch(f"{SLOW}; touch on")
    [peer] = power._peers()
    peer.run(power.restore_script(peer) + "wait")
    assert (tmp_path / "on").exists()


def test_the_agent_gets_the_name_of_its_node_and_none_of_the_fencers_parameters(switch, tmp_path):
    switch("", ip="bmc", pcmk_off_timeout="90", pcmk_off_action="poweroff", **{"stonith-timeout": "9"}).switch(on=False)
    assert (tmp_path / "input").read_text() == "nodename=one.example.org\nip=bmc\naction=poweroff\n"


@pytest.mark.parametrize(("action", "alias"), [("status", "off"), ("off", "Reboot"), ("on", "")])
def test_an_alias_does_not_turn_one_action_into_another(action, alias):
    assert fencer.agent_input({f"pcmk_{action}_action": alias}, action, "") == {"action": action}


@pytest.mark.parametrize(
    ("parameters", "expected_s"),
    [
        ({}, (120, 120)),
        ({"stonith-timeout": "5min", "power_timeout": "900"}, (300, 300)),
        ({"stonith-timeout": "20s", "pcmk_reboot_timeout": "480"}, (480, 20)),
        ({"pcmk_off_timeout": "1500ms", "pcmk_reboot_timeout": "480", "pcmk_status_timeout": "1h"}, (1.5, 3600)),
        ({"pcmk_off_timeout": "soon", "pcmk_status_timeout": "0", "stonith-timeout": "2m"}, (120, 120)),
    ],
)
def test_the_timeouts_are_those_of_the_device_and_the_cluster(parameters, expected_s):
    assert (fencer.timeout_s(parameters, "off"), fencer.timeout_s(parameters, "status")) == expected_s


def test_an_agent_that_hangs_is_killed_with_its_tool_and_no_password_is_blamed(switch, tmp_path):
    with pytest.raises(MachineError, match=r"no result within 0\.3 s.*raise its pcmk_off_timeout") as error:
        switch("sleep 60 & echo $! >pid; wait", on_controller=True, pcmk_off_timeout="300ms").switch(on=False)
    assert "password" not in str(error.value)
    poll_until(HOST_CLOCK, lambda: start_time(int((tmp_path / "pid").read_text())) is None, 5, "the tool's end")


def test_a_busy_bmc_is_asked_again(switch):
    assert not switch("[ -e asked ] && exit 2; touch asked; exit 1").is_on()


@pytest.mark.parametrize(
    ("parameters", "count"), [({}, 2), ({"pcmk_off_retries": "1"}, 1), ({"pcmk_off_retries": "4"}, 4)]
)
def test_a_device_that_keeps_failing_fails(switch, tmp_path, parameters, count):
    with pytest.raises(MachineError, match="user name and password"):
        switch("exit 1", **parameters).switch(on=False)
    assert (tmp_path / "input").read_text().count("action=off") == count


@pytest.mark.parametrize("name", ["stonith-timeout", "fencing-timeout"])
def test_a_device_of_the_cluster_has_the_clusters_timeouts(name):
    configuration = ET.fromstring(
        f'<configuration><crm_config><cluster_property_set><nvpair name="{name}" value="200s"/></cluster_property_set>'
        '</crm_config><nodes><node uname="one"/></nodes><resources><primitive id="d" class="stonith" type="fence_ilo4">'
        '<instance_attributes><nvpair name="pcmk_host_list" value="one"/><nvpair name="pcmk_off_timeout" value="300"/>'
        "</instance_attributes></primitive></resources></configuration>"
    )
    [[device]] = power_levels(configuration, "one")
    assert [fencer.timeout_s(device.parameters, action) for action in ("off", "on")] == [300, 200]
    assert possible_devices(configuration, "one") == [device]
