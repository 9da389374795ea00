"""Nothing outside of a kind's folder names the kind: what there is to know of it is asked of its model."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.machines.kinds import DRIVERS
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.stack import STACKS, StackModel, stacks_with
from fenceline.model.storage import STORAGE, storage_kinds
from tests.installed import write_metadata

ROOT = Path(__file__).parents[1]
FILES = sorted(path for part in ("harness", "steps") for path in (ROOT / part).rglob("*.py"))


def namings(text: str, kind: str) -> list[str]:
    """Where ``text`` tells ``kind`` apart, or takes something from its folder."""
    return re.findall(rf'''kind (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|fenceline\.stacks\.{kind}\b''', text)


@pytest.mark.parametrize("kind", STACKS)
def test_nobody_outside_of_its_folder_names_a_stack(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.startswith((f"harness/fenceline/stacks/{kind}/", "harness/fenceline/config/convert/")):
            assert namings(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", STACKS)
def test_one_that_does_is_seen(kind):
    for text in (f'if topology.stack.kind == "{kind}":', f"if kind != '{kind}'", f'kind in ("x", "{kind}")',
                 f"from fenceline.stacks.{kind}.stack import Stack"):
        assert namings(text, kind)


@pytest.mark.parametrize("kind", STACKS)
def test_a_stack_says_all_that_is_asked_of_it(kind):
    from tests.judge.logs import topology as sample
    model = STACKS[kind](kind=kind)
    assert issubclass(STACKS[kind], StackModel) and model.kind == kind
    assert model.member_timeout_s > 0 and model.notice_s >= model.detection_s > 0
    assert model.packets and model.base_units and model.first_process and model.log_file.startswith("/var/log/")
    assert set(model.base_units) <= set(model.units(sample()))
    assert model.daemons(sample()) and model.quorum


def test_what_only_some_can_is_said_with_who_can(monkeypatch):
    assert stacks_with("manages_resources") == "pacemaker"
    monkeypatch.setattr(STACKS, "_items", {})
    assert stacks_with("manages_resources") == "no stack"


PLUG_IN = '''
from typing import ClassVar, Literal
from fenceline.model.stack import NO_QUORUM, STACKS, StackModel
from fenceline.model.units import Duration

class CoffeeHa(StackModel):
    """Members who drink coffee together."""
    kind: Literal["coffee"]
    cup: Duration = 2.0
    abilities: ClassVar = frozenset({"move"})
    packets: ClassVar = "arp"
    own_daemons: ClassVar = {"coffeed": "coffeed"}
    own_units: ClassVar = ("coffee",)
    quorum = property(lambda self: NO_QUORUM)
    patience_s = property(lambda self: self.cup)
    notice_s = property(lambda self: 2 * self.cup)

    def problems(self, topology):
        return ["stack.cup: empty"] if self.cup < 1 else []

    def make(self, topology, sessions, bmc_password, is_reachable, slowdown):
        return f"{topology.name} drinks"

STACKS.register("coffee", CoffeeHa)
'''
LOOK = '''
import json, sys, yaml
from fenceline.faults import make_fault
from fenceline.faults.compatibility import misfit
from fenceline.model.load import TopologyError, find_topology, parse_topology, topology_schema
from fenceline.model.common_impacts import patience_s
from fenceline.stacks.base import make_stack
from fenceline.stacks.capabilities import offers
raw = yaml.safe_load(find_topology("web-iscsi").read_text()) | {"stack": {"kind": "coffee", "cup": "3s"}}
topology = parse_topology(raw, "here")
problem = ""
try:
    parse_topology(raw | {"stack": {"kind": "coffee", "cup": "0.5s"}}, "here")
except TopologyError as error:
    problem = str(error)
told = [patience_s(topology), make_stack(topology, {}, "", None), "daemon coffeed" in offers(topology),
        "CoffeeHa" in topology_schema()["$defs"], "stack.cup: empty" in problem,
        misfit(make_fault("daemon-kill", node="rs-01", daemon="coffeed"), topology)]
print(json.dumps(told))
'''


def installed(tmp_path: Path, group: str, module: str, text: str, look: str) -> object:
    """What ``look`` prints as JSON where a distribution is there whose entry point of ``group`` names ``module``."""
    (tmp_path / f"{module}.py").write_text(text)
    write_metadata(tmp_path, {"name": module, "version": "1.0", "entry-points": {group: {"coffee": module}}})
    done = subprocess.run([sys.executable, "-c", look], env=os.environ | {"PYTHONPATH": str(tmp_path)},
                          capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_a_stack_from_outside_is_a_module_and_an_entry_point(tmp_path):
    assert installed(tmp_path, "fenceline.stacks", "coffee_ha", PLUG_IN, LOOK) == [
        3.0, "web-iscsi drinks", True, True, True, None]


#: Who may name a driver of machines, and why. Only ever shorter.
DRIVERS_ALLOWED = {
    "harness/fenceline/machines/virtual/kernel_build.py": "machines in virtual time are User-Mode Linux too: of the same sources",
    "reports/history.py": "a saved run has its driver's name, by which one knows whose times were no host's",
}


def driver_namings(text: str, kind: str) -> list[str]:
    """Where ``text`` has the driver ``kind`` by its name, or takes something from its folder."""
    return re.findall(rf'''\.machines\.{kind}\b|machines import (?:.*, )?{kind}\b|["']{kind}(?:["']|: )''', text)


@pytest.mark.parametrize("kind", DRIVERS)
def test_nobody_outside_of_its_folder_names_a_driver(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.startswith(f"harness/fenceline/machines/{kind}/") and name not in DRIVERS_ALLOWED:
            assert driver_namings(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", DRIVERS)
def test_one_that_names_a_driver_is_seen(kind):
    for text in (f"from fenceline.machines.{kind}.kind import X", f"from fenceline.machines import process, {kind}",
                 f'if driver.name == "{kind}":', f"needs = ('{kind}: program x',)"):
        assert driver_namings(text, kind)


def test_whoever_is_allowed_to_name_a_driver_still_needs_it():
    for name in DRIVERS_ALLOWED:
        assert any(driver_namings((ROOT / name).read_text(), kind) for kind in DRIVERS), name


IMPORTER = '''
import re
from fenceline.config.convert.file_kinds import FileKind, file_kind

def read(draft, files):
    source = files["coffee.conf"][0]
    for number, line in enumerate(source.text.splitlines(), 1):
        draft.node(line.split()[1], source.at(number))
    draft.raw["stack"] = {"kind": "keepalived"}
    draft.service("cup", source.at(1), [{"kind": "vip", "address": "192.168.1.200"}], {})
    draft.finish()

file_kind(FileKind(name="coffee.conf", order=500, words=re.compile("^drinker", re.M), read=read))
'''
IMPORT = '''
import json
from fenceline.config.convert.combine import import_sources
from fenceline.config.formats.source import Source
print(json.dumps(sorted(import_sources([Source("x", "drinker anna\\ndrinker bert\\n")], "coffee").raw["nodes"])))
'''


def test_an_importer_from_outside_is_a_module_and_an_entry_point(tmp_path):
    assert installed(tmp_path, "fenceline.importers", "coffee_files", IMPORTER, IMPORT) == ["anna", "bert"]


#: Who may name a kind of storage, and why. Only ever shorter.
STORAGE_ALLOWED = {
    "harness/fenceline/config/adopt/acceptance_feature.py": "an adopted cluster is asked for what its DRBD must survive",
    "harness/fenceline/faults/disk.py": "faults of the disk behind a LUN",
    "harness/fenceline/faults/drbd.py": "faults of DRBD",
    "harness/fenceline/faults/nfs.py": "faults of the NFS server",
    "harness/fenceline/faults/reservation.py": "faults of a LUN's reservation",
    "harness/fenceline/faults/iscsi.py": "faults of the iSCSI session",
    "harness/fenceline/judge/timeline/replica_states.py": "which replica of DRBD is behind",
    "harness/fenceline/judge/invariants/drbd_replicas.py": "the promises that DRBD makes",
    "harness/fenceline/machines/virtual/kind.py": "what does not run in virtual time",
}


def storage_namings(text: str, kind: str) -> list[str]:
    """Where ``text`` asks for the storage ``kind``, or takes something from its folder."""
    return re.findall(rf'''\.storage\.{kind}\b|kind (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|STORAGE\[["']{kind}''', text)


@pytest.mark.parametrize("kind", STORAGE)
def test_nobody_outside_of_its_folder_names_a_kind_of_storage(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        if not name.startswith((f"harness/fenceline/storage/{kind}/", "harness/fenceline/config/convert/")) and name not in STORAGE_ALLOWED:
            assert storage_namings(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", STORAGE)
def test_one_that_names_a_kind_of_storage_is_seen(kind):
    for text in (f"if topology.storage.{kind}:", f"from fenceline.storage.{kind}.model import X",
                 f'STORAGE["{kind}"].host(topology)', f"if kind == '{kind}'"):
        assert storage_namings(text, kind)


def test_whoever_is_allowed_to_name_storage_still_needs_it():
    for name in STORAGE_ALLOWED:
        assert any(storage_namings((ROOT / name).read_text(), kind) for kind in STORAGE), name


def test_kinds_of_storage_are_told_apart_by_their_words():
    kinds = storage_kinds()
    assert [kind.name for kind in kinds] == ["iscsi", "nfs", "drbd"]
    assert len({kind.disk_field for kind in kinds}) == len(kinds) == len({kind.order for kind in kinds})
    assert [kind.name for kind in kinds if kind.is_scsi] == ["iscsi"]


TAPES = '''
from pydantic import Field
from fenceline.model.impact import Cost
from fenceline.model.common_impacts import services_of, storage_out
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
        said = self.settings(topology)
        return tuple(Disk(name, 2**20, "ltfs") for name in said.tapes) if said else ()

    def problems(self, topology):
        return host_problems(topology, self)

    def offers(self, topology):
        return {"rewinding"}

    def packets_lost(self, topology):
        return storage_out(topology, services_of(topology, self.host(topology)))

    def mount(self, topology, part, name):
        return Mount(f"/dev/st-{name}", "ltfs", part.options)

    def seed(self, topology, node, seed, secret):
        seed.setup.append(f"rewind {node}")

STORAGE.register(TapeKind.name, TapeKind())
'''
TAPED = '''
import json, yaml
from fenceline.model import common_impacts, packet_impacts
from fenceline.model.load import TopologyError, find_topology, parse_topology, topology_schema
from fenceline.model.storage import storage_kinds_in
from fenceline.stacks.capabilities import offers
from fenceline.storage.mounting import mount_of
from fenceline.guest.seed import Seed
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
seed = Seed()
for kind in storage_kinds_in(topology):
    kind.seed(topology, "rs-01", seed, "")
mount = mount_of(topology, topology.services["web"].filesystem)
print(json.dumps([topology.storage_host("web"), mount.device, {"rewinding", "packets tape"} <= offers(topology),
                  "there is no tape 'lost' in storage.tapes.tapes" in problem, seed.setup,
                  sorted(common_impacts.machine_lost(topology, "san-01").victims),
                  sorted(packet_impacts.kind_lost(topology, "storage", "tape", 100).stopped),
                  "tape" in topology_schema()["$defs"]["Filesystem"]["properties"]]))
'''


def test_a_kind_of_storage_from_outside_is_a_module_and_an_entry_point(tmp_path):
    assert installed(tmp_path, "fenceline.storage", "coffee_tapes", TAPES, TAPED) == [
        "san-01", "/dev/st-www", True, True, ["rewind rs-01"], ["rs-01", "rs-02"], ["web"], True]


#: Who may name a daemon that is a kind of its own, and why. Only ever shorter.
DAEMONS_ALLOWED = {
    "harness/fenceline/faults/bad_configuration.py": "a fault of nginx's configuration",
}


def daemon_namings(text: str, kind: str) -> list[str]:
    """Where ``text`` asks for the daemon ``kind``, or takes something from its module."""
    module = kind.replace("-", "_")
    return re.findall(rf'''name (?:[!=]=|in) \(?[^)\n]*["']{kind}["']|DAEMON_KINDS\[["']{kind}'''
                      rf'''|\.daemons\.{module}\b|\.daemons import (?:.*, )?{module}\b''', text)


@pytest.mark.parametrize("kind", DAEMON_KINDS)
def test_nobody_outside_of_their_folder_names_a_daemon(kind):
    for path in FILES:
        name = str(path.relative_to(ROOT))
        # what people's own files say is read there
        if not name.startswith(("harness/fenceline/daemons/", "harness/fenceline/config/")) and (
                name not in DAEMONS_ALLOWED):
            assert daemon_namings(path.read_text(), kind) == [], name


@pytest.mark.parametrize("kind", DAEMON_KINDS)
def test_one_that_names_a_daemon_is_seen(kind):
    for text in (f'if service.daemon.name == "{kind}":', f"name in ('x', '{kind}')", f'DAEMON_KINDS["{kind}"].port',
                 f"from fenceline.daemons import x, {kind.replace('-', '_')}"):
        assert daemon_namings(text, kind)


def test_whoever_is_allowed_to_name_a_daemon_still_needs_it():
    for name in DAEMONS_ALLOWED:
        assert any(daemon_namings((ROOT / name).read_text(), kind) for kind in DAEMON_KINDS), name


GROUNDS = '''
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind

class Grinder(DaemonKind):
    name, agent, port, process, speaks, keeps = "grinder", "systemd:grinder", 7000, "grindd", "tcp", "its beans"

    def seed(self, seed, name, service):
        seed.add("/etc/grinder.conf", f"{name} {service.daemon.port}")

DAEMON_KINDS.register(Grinder.name, Grinder())
'''
GROUND = '''
import json, yaml
from fenceline.daemons.seeding import seed_daemon
from fenceline.guest.seed import Seed
from fenceline.model.load import TopologyError, find_topology, parse_topology
raw = yaml.safe_load(find_topology("web-iscsi").read_text())
group = raw["services"]["web"]["group"]
group[2]["name"] = "grinder"
topology, seed = parse_topology(raw, "here"), Seed()
service = topology.services["web"]
seed_daemon(seed, "web", service)
told = []
for change in (lambda: group.pop(0), lambda: group[-1].update(name="grnder")):
    change()
    try:
        parse_topology(raw, "here")
    except TopologyError as error:
        told.append(str(error))
print(json.dumps([service.daemon.process_name, service.port, service.protocol, list(seed.files),
                  "grinder keeps its beans on the group's file system" in told[0],
                  "services.web.group.1.daemon.name: no daemon 'grnder'; the nearest: grinder" in told[1]]))
'''


def test_a_daemon_with_code_of_its_own_from_outside_is_a_module_and_an_entry_point(tmp_path):
    assert installed(tmp_path, "fenceline.daemons", "coffee_grounds", GROUNDS, GROUND) == [
        "grindd", 7000, "tcp", ["/etc/grinder.conf"], True, True]
