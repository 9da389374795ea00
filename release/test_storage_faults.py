"""Each kind of storage under packet drop, a power cut and CPU overload. script/release-check runs this."""

import pytest

from fenceline import Scenario

_ON_NFS = {
    "storage": {"iscsi": None, "nfs": {"server": "san-01", "exports": [{"name": "data"}]}},
    "services": {
        "ledger": {
            "group": [
                {"kind": "filesystem", "export": "data", "mountpoint": "/srv/ledger"},
                {"kind": "vip", "address": "192.168.97.244"},
                {"kind": "daemon", "name": "ledger", "agent": "ocf:fenceline:ledger"},
            ]
        }
    },
}
pytestmark = pytest.mark.parametrize(
    "storage",
    [
        pytest.param("iscsi", marks=pytest.mark.fenceline("ledger-iscsi")),
        pytest.param("drbd", marks=pytest.mark.fenceline("ledger-drbd")),
        pytest.param("nfs", marks=pytest.mark.fenceline("ledger-iscsi", changes=_ON_NFS)),
    ],
)


def _expect_nothing_lost(fenceline: Scenario) -> None:
    fenceline.step('Then 20 more records are acknowledged by "ledger" within 30 seconds')
    fenceline.step('Then no acknowledged record of "ledger" is lost')
    fenceline.expect_invariant("single mount")


def test_packet_drop(fenceline: Scenario, storage: str):
    fenceline.inject("packet-drop", network="storage", percent=5)
    fenceline.sleep(10)
    fenceline.heal()
    fenceline.expect_answers()
    _expect_nothing_lost(fenceline)


def test_power_off(fenceline: Scenario, storage: str):
    fenceline.inject("power-off", node="the active node")
    fenceline.expect_failover("the standby")
    _expect_nothing_lost(fenceline)


def test_cpu_overload(fenceline: Scenario, storage: str):
    fenceline.inject("cpu-overload", node="the active node", seconds=60)
    fenceline.expect_fenced("the active node", within_s=20)
    fenceline.expect_failover("the standby")
    _expect_nothing_lost(fenceline)
