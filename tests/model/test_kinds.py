"""No code outside the folder of a stack, driver, kind of storage or application names it. Plug-ins can add more."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.core.errors import HostError
from fenceline.machines.kinds import DRIVERS
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.stack import STACKS, StackModel, stacks_with
from fenceline.model.storage import STORAGE, storage_kinds
from tests.installed import write_metadata

ROOT = Path(__file__).parents[2]
FILES = sorted(path for part in ("harness", "steps") for path in (ROOT / part).rglob("*.py"))


def stack_references(text: str, kind: str) -> list[str]:
    """Return the places where ``text`` compares with the stack ``kind`` or imports from its folder."""
    return re.findall(rf"""kind (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|fenceline\.stacks\.{kind}\b""", text)


@pytest.mark.parametrize("kind", STACKS)
def test_no_code_outside_its_folder_names_a_stack(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.startswith((f"harness/fenceline/stacks/{kind}/", "harness/fenceline/config/adopt/")):
            assert stack_references(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", STACKS)
def test_a_reference_to_a_stack_is_detected(kind):
    for text in (
        f'if topology.stack.kind == "{kind}":',
        f"if kind != '{kind}'",
        f'kind in ("x", "{kind}")',
        f"from fenceline.stacks.{kind}.stack import Stack",
    ):
        assert stack_references(text, kind)


@pytest.mark.parametrize("kind", [kind for kind, model in STACKS.items() if model.is_known])
def test_a_stack_model_is_complete(kind):
    from tests.judge.logs import topology as sample

    model = STACKS[kind](kind=kind)
    assert issubclass(STACKS[kind], StackModel) and model.kind == kind
    assert model.member_timeout_s > 0 and model.notice_s >= model.detection_s > 0
    assert (model.packets or model.replicates) and model.base_units and model.first_process
    assert model.log_format.files and all(file.startswith("/var/log/") for file in model.log_format.files)
    assert set(model.base_units) <= set(model.member_units(sample()))
    assert model.daemons(sample()) and model.quorum


def test_stacks_with_names_the_stacks_that_have_a_trait(monkeypatch):
    assert stacks_with("manages_resources") == "pacemaker"
    monkeypatch.setattr(STACKS, "_items", {})
    assert stacks_with("manages_resources") == "no stack"


STACK_PLUGIN = '''
from typing import ClassVar, Literal
from fenceline.model.stack import NO_QUORUM, STACKS, StackModel
from fenceline.model.units import Duration

class CoffeeHa(StackModel):
    """Members who drink coffee together."""
    kind: Literal["coffee"]
    cup: Duration = 2.0
    abilities: ClassVar = frozenset({"move"})
    packets: ClassVar = "arp"
    known_daemons: ClassVar = {"coffeed": "coffeed"}
    base_units: ClassVar = ("coffee",)
    quorum = property(lambda self: NO_QUORUM)
    member_timeout_s = property(lambda self: self.cup)
    notice_s = property(lambda self: 2 * self.cup)

    def problems(self, topology):
        return ["stack.cup: empty"] if self.cup < 1 else []

    def make(self, topology, sessions, bmc_password, is_reachable):
        return f"{topology.name} drinks"

STACKS.register("coffee", CoffeeHa)
'''
STACK_CHECK = """
import json, sys, yaml
from fenceline.faults import make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.model.load import TopologyError, find_topology, parse_topology
from fenceline.model.topology_errors import topology_schema
from fenceline.impacts.common_impacts import member_timeout_s
from fenceline.stacks.base import make_stack
from fenceline.stacks.capabilities import capabilities_of
raw = yaml.safe_load(find_topology("web-iscsi").read_text()) | {"stack": {"kind": "coffee", "cup": "3s"}}
del raw["services"]["web"]["group"][1]["extra"]
topology = parse_topology(raw, "here")
problem = ""
try:
    parse_topology(raw | {"stack": {"kind": "coffee", "cup": "0.5s"}}, "here")
except TopologyError as error:
    problem = str(error)
results = [member_timeout_s(topology), make_stack(topology, {}, "", None),
           "daemon coffeed" in capabilities_of(topology),
        "CoffeeHa" in topology_schema()["$defs"], "stack.cup: empty" in problem,
        incompatibility(make_fault("daemon-kill", node="rs-01", daemon="coffeed"), topology)]
print(json.dumps(results))
"""


def run_with_plugin(tmp_path: Path, group: str, module: str, text: str, script: str) -> object:
    """Install ``text`` as a plug-in module for the entry point ``group``, run ``script`` and return its JSON output."""
    (tmp_path / f"{module}.py").write_text(text)
    write_metadata(tmp_path, {"name": module, "version": "1.0", "entry-points": {group: {"coffee": module}}})
    done = subprocess.run(
        [sys.executable, "-c", script],
        env=os.environ | {"PYTHONPATH": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.integration
def test_a_plugin_can_add_a_stack(tmp_path):
    assert run_with_plugin(tmp_path, "fenceline.stacks", "coffee_ha", STACK_PLUGIN, STACK_CHECK) == [
        3.0,
        "web-iscsi drinks",
        True,
        True,
        True,
        None,
    ]


#: The files that may name a driver, with the reason. Do not add to this list.
DRIVERS_ALLOWED = {
    "harness/fenceline/report/history.py": "the driver's name identifies the saved runs that used virtual time",
}


def driver_references(text: str, kind: str) -> list[str]:
    """Return the places where ``text`` names the driver ``kind`` or imports from its folder."""
    return re.findall(rf"""\.machines\.{kind}\b|machines import (?:.*, )?{kind}\b|["']{kind}(?:["']|: )""", text)


@pytest.mark.parametrize("kind", DRIVERS)
def test_no_code_outside_its_folder_names_a_driver(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.startswith(f"harness/fenceline/machines/{kind}/") and name not in DRIVERS_ALLOWED:
            assert driver_references(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", DRIVERS)
def test_a_reference_to_a_driver_is_detected(kind):
    for text in (
        f"from fenceline.machines.{kind}.kind import X",
        f"from fenceline.machines import process, {kind}",
        f'if driver.name == "{kind}":',
        f"needs = ('{kind}: program x',)",
    ):
        assert driver_references(text, kind)


def test_every_file_allowed_to_name_a_driver_still_does():
    for name in DRIVERS_ALLOWED:
        assert any(driver_references((ROOT / name).read_text(), kind) for kind in DRIVERS), name


#: The files that may name a kind of storage, with the reason. Do not add to this list.
STORAGE_ALLOWED = {
    "harness/fenceline/faults/storage/disk.py": "faults of the disk behind a LUN",
    "harness/fenceline/faults/storage/drbd.py": "faults of DRBD",
    "harness/fenceline/faults/storage/nfs.py": "faults of the NFS server",
    "harness/fenceline/faults/storage/reservation.py": "faults of a LUN's reservation",
    "harness/fenceline/faults/storage/iscsi.py": "faults of the iSCSI session",
    "harness/fenceline/judge/timeline/replica_states.py": "the states of DRBD replicas",
    "harness/fenceline/faults/storage/vanished_disk.py": "deletes the SCSI device of a LUN",
    "harness/fenceline/judge/invariants/single_writer.py": "DRBD allows only one primary",
    "harness/fenceline/machines/virtual/kind.py": "lists the storage that virtual time does not support",
}


def storage_references(text: str, kind: str) -> list[str]:
    """Return the places where ``text`` names the storage ``kind`` or imports from its folder."""
    return re.findall(
        rf"""(?<!faults)\.storage\.{kind}\b|kind (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|STORAGE\[["']{kind}""", text
    )


@pytest.mark.parametrize("kind", STORAGE)
def test_no_code_outside_its_folder_names_a_kind_of_storage(kind):
    own = (f"storage/{kind}/", f"config/describe/{kind}.py", "config/adopt/")
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.removeprefix("harness/fenceline/").startswith(own) and name not in STORAGE_ALLOWED:
            assert storage_references(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", STORAGE)
def test_a_reference_to_a_kind_of_storage_is_detected(kind):
    for text in (
        f"if topology.storage.{kind}:",
        f"from fenceline.storage.{kind}.model import X",
        f'STORAGE["{kind}"].host(topology)',
        f"if kind == '{kind}'",
    ):
        assert storage_references(text, kind)


def test_every_file_allowed_to_name_storage_still_does():
    for name in STORAGE_ALLOWED:
        assert any(storage_references((ROOT / name).read_text(), kind) for kind in STORAGE), name


def test_kinds_of_storage_have_distinct_fields_and_orders():
    kinds = storage_kinds()
    assert [kind.name for kind in kinds] == ["iscsi", "nfs", "drbd"]
    assert len({kind.disk_field for kind in kinds}) == len(kinds) == len({kind.order for kind in kinds})
    assert [kind.name for kind in kinds if kind.is_scsi] == ["iscsi"]


STORAGE_PLUGIN = '''
from pydantic import Field
from fenceline.model.impact import Impact
from fenceline.impacts.common_impacts import services_of, storage_lost
from fenceline.model.storage import STORAGE, Disk, Mount, StorageKind, host_problems
from fenceline.model.strict import Name, Strict

class Tapes(Strict):
    """A robot with tapes."""
    robot: Name
    tapes: tuple[Name, ...] = Field(min_length=1)

class TapeKind(StorageKind):
    name, order = "tapes", 500
    section = (Tapes | None, None)
    disk_field, disk_title, disks_path = "tape", "a tape", "storage.tapes.tapes"
    host_field, host_title = "robot", "the tape robot"
    packets = "tape"

    def disks(self, topology):
        settings = self.settings(topology)
        return tuple(Disk(name, 2**20, "ltfs") for name in settings.tapes) if settings else ()

    def problems(self, topology):
        return host_problems(topology, self)

    def offers(self, topology):
        return {"rewinding"}

    def packets_lost(self, topology):
        return storage_lost(topology, services_of(topology, self.host(topology)))

    def mount(self, topology, part, name):
        return Mount(f"/dev/st-{name}", "ltfs", part.options)

    def seed(self, topology, node, seed, secret):
        seed.setup.append(f"rewind {node}")

STORAGE.register(TapeKind.name, TapeKind())
'''
STORAGE_CHECK = """
import json, yaml
from fenceline.impacts import common_impacts, packet_impacts
from fenceline.model.load import TopologyError, find_topology, parse_topology
from fenceline.model.topology_errors import topology_schema
from fenceline.model.storage import storage_kinds_in
from fenceline.stacks.capabilities import capabilities_of
from fenceline.storage.mounting import mount_of
from fenceline.guest.seed import SeedDisk
raw = yaml.safe_load(find_topology("web-iscsi").read_text())
raw["storage"] = {"tapes": {"robot": "san-01", "tapes": ["www"]}}
part = next(part for part in raw["services"]["web"]["group"] if part["kind"] == "filesystem")
part["tape"] = part.pop("lun")
topology = parse_topology(raw, "here")
part["tape"] = "lost"
try:
    problem = parse_topology(raw, "here") and ""
except TopologyError as error:
    problem = str(error)
seed = SeedDisk()
for kind in storage_kinds_in(topology):
    kind.seed(topology, "rs-01", seed, "")
mount = mount_of(topology, topology.services["web"].filesystem)
print(json.dumps([topology.storage_host("web"), mount.device,
                  {"rewinding", "packets tape"} <= capabilities_of(topology),
                  "there is no tape 'lost' in storage.tapes.tapes" in problem, seed.setup,
                  sorted(common_impacts.machine_lost(topology, "san-01").victims),
                  sorted(packet_impacts.traffic_lost(topology, "storage", "tape", 100).stopped),
                  "tape" in topology_schema()["$defs"]["Filesystem"]["properties"]]))
"""


@pytest.mark.integration
def test_a_plugin_can_add_a_kind_of_storage(tmp_path):
    assert run_with_plugin(tmp_path, "fenceline.storage", "coffee_tapes", STORAGE_PLUGIN, STORAGE_CHECK) == [
        "san-01",
        "/dev/st-www",
        True,
        True,
        ["rewind rs-01"],
        ["rs-01", "rs-02"],
        ["web"],
        True,
    ]


#: The files that may name a kind of application, with the reason. Do not add to this list.
DAEMONS_ALLOWED = {
    "harness/fenceline/chaos/migrations/schedules.py": "the agent that HAProxy had in the hashes of 2.0",
    "harness/fenceline/faults/admin/bad_configuration.py": "a fault of nginx's configuration",
}


def daemon_references(text: str, kind: str) -> list[str]:
    """Return the places where ``text`` names the application ``kind`` or imports from its module."""
    module = kind.replace("-", "_")
    return re.findall(
        rf"""name (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|DAEMON_KINDS\[["']{kind}"""
        rf"""|\.applications\.{module}\b|\.applications import (?:.*, )?{module}\b""",
        text,
    )


@pytest.mark.parametrize("kind", DAEMON_KINDS)
def test_no_code_outside_their_folder_names_an_application(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        # config/ reads users' files, which name applications.
        if not name.startswith(("harness/fenceline/applications/", "harness/fenceline/config/")) and (
            name not in DAEMONS_ALLOWED
        ):
            assert daemon_references(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", DAEMON_KINDS)
def test_a_reference_to_an_application_is_detected(kind):
    for text in (
        f'if service.daemon.name == "{kind}":',
        f"name in ('x', '{kind}')",
        f'DAEMON_KINDS["{kind}"].port',
        f"from fenceline.applications import x, {kind.replace('-', '_')}",
    ):
        assert daemon_references(text, kind)


def test_every_file_allowed_to_name_an_application_still_does():
    for name in DAEMONS_ALLOWED:
        assert any(daemon_references((ROOT / name).read_text(), kind) for kind in DAEMON_KINDS), name


DAEMON_PLUGIN = """
from fenceline.core.errors import HostError
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind

class Grinder(DaemonKind):
    name, agent, port, process, protocol, stored_data = "grinder", "systemd:grinder", 7000, "grindd", "tcp", "its beans"

    def seed(self, seed, name, service):
        seed.add("/etc/grinder.conf", f"{name} {service.daemon.port}")

DAEMON_KINDS.register(Grinder.name, Grinder())
"""
DAEMON_CHECK = """
import json, yaml
from fenceline.applications.seeding import seed_daemon
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import TopologyError, find_topology, parse_topology
raw = yaml.safe_load(find_topology("web-iscsi").read_text())
group = raw["services"]["web"]["group"]
group[2] = {"kind": "daemon", "name": "grinder"}
topology, seed = parse_topology(raw, "here"), SeedDisk()
service = topology.services["web"]
seed_daemon(seed, topology, "web")
errors = []
for change in (lambda: group.pop(0), lambda: group[-1].update(name="grnder")):
    change()
    try:
        parse_topology(raw, "here")
    except TopologyError as error:
        errors.append(str(error))
print(json.dumps([service.daemon.process_name, service.port, service.protocol, list(seed.files),
                  "grinder keeps its beans on the group's file system" in errors[0],
                  "services.web.group.1.name: no daemon 'grnder'; the nearest: grinder" in errors[1]]))
"""


@pytest.mark.integration
def test_a_plugin_can_add_an_application(tmp_path):
    assert run_with_plugin(tmp_path, "fenceline.daemons", "coffee_grounds", DAEMON_PLUGIN, DAEMON_CHECK) == [
        "grindd",
        7000,
        "tcp",
        ["/etc/grinder.conf"],
        True,
        True,
    ]


def test_a_stack_with_a_part_of_a_protocol_is_refused_instead_of_ignored():
    class Partial(StackModel):
        def stopped_without(self, topology, pinged):
            return frozenset()

    with pytest.raises(HostError, match="add ping_loss_timeout_s"):
        Partial(kind="partial")
