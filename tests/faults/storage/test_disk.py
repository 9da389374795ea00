"""Faults of the disk behind a LUN: which answers of the storage host confirm them."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.guest.seed import SeedDisk
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from fenceline.storage.device_mapper import device
from fenceline.storage.iscsi.target import seed_target
from tests.checks import assert_shell

# output on a UML storage host: dmsetup table, and the disk's device number
FREE = "0 131072 linear 98:32 0\n98:32\n"
CACHED = "0 131072 linear 254:1 0\n98:32\n"
FLAKY = "0 131072 flakey 98:32 0 0 1 0\n98:32\n"


class Disk:
    """The storage host's scripted answers: the table, whether reads and writes succeed, the seconds per read, and
    successive write counts of the device and the disk.
    """

    def __init__(self, session):
        self.table, self.reads, self.writes, self.read_s = FREE, True, True, 0.001
        self.counts = ["10\n5\n"]
        session.answer = self.answer
        session.wait = lambda within: 0.0
        self.scripts = session.commands

    def answer(self, script):
        if script.count("dmsetup") == 1 and "table" in script:
            return 0, self.table
        if "of=/dev/null" in script:
            return 0, f"{0 if self.reads else 1} {int(self.read_s * 1e9)}\n"
        if "bs=512" in script:
            return 0, f"{0 if self.writes else 1}\n"
        if "/stat" in script:
            return 0, self.counts.pop(0) if len(self.counts) > 1 else self.counts[0]
        return (0, "180000\n") if "MemAvailable" in script else 0


@pytest.fixture
def disk(cluster):
    return Disk(cluster.sessions["san-01"])


@pytest.mark.parametrize(
    ("what", "reads", "writes"), [("all", False, False), ("reads", False, True), ("writes", True, False)]
)
def test_errors_are_confirmed_by_the_operations_that_fail(cluster, disk, what, reads, writes):
    fault = make_fault("disk-errors", lun="www", what=what)
    with pytest.raises(FaultError, match="reads pass, writes pass"):
        fault.confirm(cluster, 0)
    disk.reads, disk.writes = reads, writes
    assert fault.confirm(cluster, 0) == {
        "reads": "pass" if reads else "I/O error",
        "writes": "pass" if writes else "I/O error",
    }
    disk.reads, disk.writes = writes, not reads or what == "all"
    with pytest.raises(FaultError, match="not confirmed"):
        fault.confirm(cluster, 0)


def test_a_delay_is_measured(cluster, disk):
    fault = make_fault("disk-delay", lun="www", delay="300ms")
    disk.read_s = 0.29
    with pytest.raises(FaultError, match="was read in 0.290 s$"):
        fault.confirm(cluster, 0)
    disk.read_s = 0.301
    assert fault.confirm(cluster, 0) == {"read_s": 0.301}
    disk.reads = False
    with pytest.raises(FaultError, match="with an error"):
        fault.confirm(cluster, 0)


@pytest.mark.parametrize(("delay", "victims"), [("3s", []), ("3500ms", ["rs-01", "rs-02"]), ("5s", ["rs-01", "rs-02"])])
def test_slow_disk_justifies_fencing_only_if_a_stop_times_out(cluster, delay, victims):
    """Fencing one node does not help if the array is slow for all of them."""
    impact = make_fault("disk-delay", lun="www", delay=delay).impact(cluster.topology)
    assert sorted(impact.victims) == victims and bool(impact.disturbed) == bool(victims)


def test_cache_is_confirmed_by_writes_that_miss_the_disk(cluster, disk):
    fault = make_fault("write-cache-lies", lun="www")
    disk.counts = ["10\n5\n", "10\n5\n", "14\n5\n"]
    assert fault.confirm(cluster, 0) == {"writes_taken": 4, "writes_on_disk": 0}
    disk.counts = ["10\n5\n", "14\n6\n"]
    with pytest.raises(FaultError, match="1 writes reached the disk"):
        fault.confirm(cluster, 0)


def test_cache_is_unconfirmed_without_writes(cluster, disk):
    with pytest.raises(FaultError, match="something to be written to www"):
        make_fault("write-cache-lies", lun="www").confirm(cluster, 0)


@pytest.mark.parametrize("name", ["disk-errors", "disk-delay", "write-cache-lies"])
def test_healed_only_when_the_disk_works_at_normal_speed(cluster, disk, name):
    fault = make_fault(name, lun="www")
    for field, bad, message in (
        ("reads", False, "can't be read"),
        ("writes", False, "can't be written"),
        ("read_s", 1.5, "takes 1.50 s"),
    ):
        good = getattr(disk, field)
        setattr(disk, field, bad)
        with pytest.raises(FaultError, match=message):
            fault.confirm_healed(cluster)
        setattr(disk, field, good)
    disk.counts = ["10\n5\n", "11\n6\n"]
    assert fault.confirm_healed(cluster)["write"] == "ok"


def test_cache_that_is_still_active_is_not_healed(cluster, disk):
    disk.counts = ["10\n5\n", "11\n5\n"]
    with pytest.raises(FaultError, match="still do not reach the disk"):
        make_fault("write-cache-lies", lun="www").confirm_healed(cluster)


@pytest.mark.parametrize(
    ("name", "parameters", "part"),
    [
        ("disk-errors", {}, 'flakey $D 0 0 1"'),
        ("disk-errors", {"what": "reads"}, "0 0 1 1 error_reads"),
        ("disk-errors", {"what": "writes"}, "0 0 1 1 error_writes"),
        ("disk-delay", {"delay": 0.25}, 'delay $D 0 250"'),
        ("write-cache-lies", {}, 'snapshot $D /dev/ram0 P 8"'),
    ],
)
def test_table_is_swapped_and_restored(cluster, disk, name, parameters, part):
    fault = make_fault(name, lun="www", **parameters)
    fault.inject(cluster)
    assert part in disk.scripts[-1] and "dmsetup resume fl-www" in disk.scripts[-1]
    fault.heal(cluster)
    assert "linear $D 0" in disk.scripts[-1] and "dmsetup resume fl-www" in disk.scripts[-1]
    for script in disk.scripts:
        assert_shell(script)


def test_storage_host_that_is_off_needs_no_healing(cluster, disk, monkeypatch):
    cache, cut = make_fault("write-cache-lies", lun="www"), make_fault("power-off", node="san-01")
    for fault in (cache, cut):
        monkeypatch.setattr(type(fault), "confirm", lambda *_: {})
        cluster.faults.inject(fault)
    disk.scripts.clear()
    cluster.faults.heal(cluster.faults.active[0])
    assert disk.scripts == [] and cluster.machines["san-01"].state is Power.OFF


def test_cache_larger_than_memory_is_refused(cluster, disk):
    cluster.sessions["san-01"].answer = lambda script: (0, "50000\n" if "MemAvailable" in script else FREE)
    with pytest.raises(FaultError, match="san-01 has 48 MiB of memory left, and the cache needs 67"):
        make_fault("write-cache-lies", lun="www").inject(cluster)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("disk-errors", {"what": "some"}, "not one of all, reads, writes"),
        ("disk-delay", {"delay": 0}, "from 0.01"),
        ("disk-delay", {"delay": "1min"}, "to 30"),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, lun="www", **parameters)


def test_unknown_lun_is_refused(cluster, disk):
    with pytest.raises(FaultError, match="no LUN 'moon' in web-iscsi; there are www"):
        make_fault("disk-delay", lun="moon").inject(cluster)


def test_the_target_exports_the_device_not_the_disk():
    seed = SeedDisk()
    seed_target(load_topology("web-iscsi"), seed)
    assert f"echo udev_path={device('www')} >" in "\n".join(seed.setup)
