"""Hostile text in every string and key of the shipped topologies, and of schedules.

Each mutant is either refused with a message, or its host-side work stays inside the output folder: seeds, disks, the
image layer, and the commands for the fabric. An audit hook and marker files observe that.
"""

from __future__ import annotations

import contextlib
import copy
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from fenceline.applications import tables
from fenceline.bring_up.access import write_access
from fenceline.bring_up.builder import MachinePlan, Secrets
from fenceline.chaos.feature_writer import FailingSchedule, feature_text
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import check_schedule, dump_schedule, topology_of
from fenceline.cli.commands.chaos import load_schedule_or_run
from fenceline.core.errors import FencelineError
from fenceline.machines.image import rootfs
from fenceline.machines.image.guest_image import ensure_image, recipe_key
from fenceline.model import documents
from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_topology
from fenceline.model.setting_paths import merged
from fenceline.scenario.run import Run
from fenceline.stacks.base import make_stack
from tests.untrusted.inputs import SECRET

pytestmark = pytest.mark.integration

TOKEN = "planted"
SECRETS = Secrets(bytes(32))
#: The fields that no shipped topology uses.
RARE_FIELDS = [
    {
        "guest": {
            "packages": ["less"],
            "debs": ["build"],
            "sources": ["deb [signed-by=KEY] http://a b main"],
            "files": {"/etc/x": "x"},
            "run": ["true"],
        },
        "upgrade": {"files": {"/etc/y": "y"}, "sources": ["deb file:PROJECT/build ./"]},
        "nodes": {"rs-01": {"rc_local": ["true"], "guest": {"files": {"/etc/z": "z"}}}},
        "storage": {"iscsi": {"luns": [{"name": "www", "files": {"a/b": "x"}}]}},
        "stack": {"config": "adopted", "resource_ids": {"web": "g"}, "expected_down": ["x"], "properties": {"a": "b"}},
    },
    {
        "services": {
            "web": {
                "group": [
                    {"kind": "vip", "address": "192.168.98.244"},
                    {
                        "kind": "resource",
                        "agent": "ocf:heartbeat:x",
                        "port": 80,
                        "process": "x",
                        "probe": {"http": "/"},
                        "setup": ["true"],
                        "parameters": {"a": "b"},
                        "files": {"/etc/x": "x"},
                        "packages": ["less"],
                    },
                ]
            }
        },
    },
]


def payloads(original: str, host: Path) -> list[str]:
    """Return what replaces the string ``original``. The project has a link to ``host`` called "link"."""
    climb = "../" * 24 + str(host).lstrip("/")
    shell = f"touch${{IFS}}{host}/{TOKEN}"
    return [
        f"{original}/{climb}/{TOKEN}",
        str(host),
        "link",
        f"--{TOKEN};{shell};$({shell})`{shell}`'\"",
        f"{original}\n!{shell}\n",
    ]


def locations(value, path=()):
    """Yield (path, is_key) for every string and every key in ``value``."""
    if isinstance(value, str):
        yield path, False
    elif isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            if isinstance(key, str):
                yield (*path, key), True
            yield from locations(child, (*path, key))


def renamed(value, old, new):
    """Return ``value`` with ``new`` for every string and key ``old``, so that references to a name still match."""
    if isinstance(value, dict):
        return {renamed(key, old, new): renamed(child, old, new) for key, child in value.items()}
    if isinstance(value, list):
        return [renamed(child, old, new) for child in value]
    return new if value == old else value


def mutants(document, host, covered):
    """Yield the mutants of ``document``. A field in ``covered`` was mutated in an earlier document and is skipped."""
    for path, is_key in locations(document):
        field = (is_key, *field_of(document, path))
        if field in covered:
            continue
        covered.add(field)
        mutant = copy.deepcopy(document)
        parent = mutant
        for key in path[:-1]:
            parent = parent[key]
        original = path[-1] if is_key else parent[path[-1]]
        is_reference = is_key and len(path) == 2 and path[0] in ("nodes", "networks", "services")
        if is_key and not is_reference and original in FIELD_NAMES:
            yield renamed(document, original, payloads(original, host)[0])  # one is enough: the field is unknown then
            continue
        for payload in payloads(original, host) + ([] if is_key else [{TOKEN: [1]}]):
            if is_key:
                yield renamed(document, original, payload)
            else:
                parent[path[-1]] = payload
                yield mutant


def field_of(document, path):
    """Yield ``path`` with each user-chosen name as "*", and each list index as the kind of its item."""
    for key in path:
        document = document[key]
        if isinstance(key, int):
            yield document.get("kind") if isinstance(document, dict) else None
        else:
            yield key if key in FIELD_NAMES or "with" in path else "*"


def _field_names() -> set[str]:
    schema = json.loads((TOPOLOGY_DIR / "topology.schema.json").read_text())
    return {name for model in (schema, *schema["$defs"].values()) for name in model.get("properties", ())}


FIELD_NAMES = _field_names() | {
    "topology",
    "changes",
    "actions",
    "fault",
    "with",
    "after",
    "at",
    "for",
    "profile",
    "service",
    "driver",
    "fenceline",
    "topology_key",
    "mode",
}


class Observer:
    """Records each access to the host folder, each write outside the output folder, and each command with TOKEN."""

    WRITES = frozenset({"os.mkdir", "os.chmod", "os.rename", "os.remove", "os.symlink", "os.truncate"})

    def __init__(self) -> None:
        self.folders: tuple[Path, Path] | None = None
        self.violations: list[str] = []
        sys.addaudithook(self._audit)

    def _audit(self, event, arguments):
        if self.folders is None:
            return
        if event in ("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn"):
            self.violations.append(f"{event} {arguments[:2]}")
        elif event in ("open", "os.scandir", "os.listdir", *self.WRITES) and isinstance(arguments[0], str | Path):
            output, host = self.folders
            path = Path(os.path.realpath(arguments[0]))
            is_write = event in self.WRITES or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR))
            if path.is_relative_to(host) or (is_write and not path.is_relative_to(output)):
                self.violations.append(f"{event} {path}")

    def run(self, command, input="", **_):
        """Stands in for subprocess.run: mkfs for thousands of mutants would take minutes."""
        lines = [line for line in (input or "").splitlines() if not line.startswith('sif "/')]
        if TOKEN in str(command) or lines:
            self.violations.append(f"command {command} {lines}")
        return subprocess.CompletedProcess(command, 0, "", "")

    @contextlib.contextmanager
    def watching(self, output, host):
        self.folders, self.violations = (output, host), []
        try:
            yield self.violations
        finally:
            self.folders = None


@pytest.fixture(scope="module")
def observer():
    return Observer()


@pytest.fixture
def attempt(observer, project, host, tmp_path, monkeypatch):
    """A function that gives ``use`` a file with a mutant in it, and returns whether that was accepted."""
    (project / "link").symlink_to(host)
    for name in ("build/a.deb", "adopted/cib.xml", "adopted/files/etc/x"):
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).touch()
    shutil.copytree(TOPOLOGY_DIR / "orders", project / "orders")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr(subprocess, "run", observer.run)
    monkeypatch.setattr(tables, "extract", lambda image, folder: None)
    monkeypatch.setattr("fenceline.applications.virtual_machine.machine.program", lambda: b"")
    monkeypatch.setattr("fenceline.guest.seed._tar", lambda files: b"")  # it works in memory, and takes long
    output, file = tmp_path / "output", project / "input.yaml"
    file.write_text("mutant")
    monkeypatch.setenv("XDG_STATE_HOME", str(output / "state"))  # a run has a private folder there
    parsed, parse_yaml = {}, documents.parse_yaml
    # writing and parsing YAML would take most of the time
    monkeypatch.setattr(
        documents, "parse_yaml", lambda text: parsed.get(text) or parsed.setdefault(text, parse_yaml(text))
    )

    def attempt(mutant, use):
        parsed["mutant"] = mutant
        output.mkdir(exist_ok=True)
        with observer.watching(output, host) as violations:
            try:
                use(file, output)
                is_accepted = True
            except (FencelineError, TopologyError):
                is_accepted = False
        assert not violations, mutant
        shutil.rmtree(output)
        return is_accepted

    before = sorted(host.iterdir())
    yield attempt
    assert sorted(host.iterdir()) == before and all(path.read_text() == SECRET for path in before)


def build(topology, output):
    """Do all that happens on the host before machines start."""
    for number, guest in enumerate({guest.model_dump_json(): guest for guest in topology.guests}.values()):
        if guest.image:
            ensure_image(print, guest)
            continue
        script = rootfs._prepare_inputs(output / f"layer-{number}", guest, rootfs.PackageList((), ()))
        assert TOKEN not in str(script) + str(guest.packages) + guest.release
        if guest.debs:
            recipe_key(guest)
    fabric = SimpleNamespace(mac=lambda *_: "", bridge=lambda *_: "", tap=lambda *_: "")
    driver = SimpleNamespace(boot_time=0.0, configure_guest=lambda seed: None)
    images = dict.fromkeys(topology.nodes, SimpleNamespace(rootfs=output / "image", boots_itself=False))
    stack = make_stack(topology, {}, SECRETS.bmc_password, lambda node: True)
    specs = list(MachinePlan(topology, SECRETS, images, fabric, stack, driver, output, output / "consoles").specs())
    # the drivers make kernel command lines and libvirt XML of these, and the fabric its ip and nft scripts
    assert TOKEN not in repr(specs) + repr([*topology.networks, *topology.services, *topology.fencing.pdus])
    write_access(output, topology, SECRETS.host_key, [])
    assert TOKEN not in (output / "ssh_config").read_text()


def use_topology(file, output):
    build(load_topology(str(file)), output)


def use_schedule(file, output):
    schedule = load_schedule_or_run(str(file))
    topology = topology_of(schedule)
    check_schedule(schedule, topology, str(file))
    Run.new_folder(output, f"{schedule.profile} {topology.name}")
    steps = feature_text(FailingSchedule(schedule, "single mount", "1 of 1"), topology)
    assert not [line for line in steps.splitlines() if line.strip().startswith("!")]
    if schedule.changes:
        build(topology, output)


def test_no_mutant_of_a_topology_reaches_the_host(attempt, project, host):
    shipped = [yaml.safe_load(path.read_text()) for path in TOPOLOGY_DIR.glob("*.yaml")]
    web = next(document for document in shipped if document["name"] == "web-iscsi")
    rare = json.loads(json.dumps(RARE_FIELDS).replace("KEY", "PROJECT/key").replace("PROJECT", str(project)))
    originals = [
        *(merged(web, changes) for changes in rare),
        *sorted(shipped, key=lambda document: (len(document["nodes"]), document["name"])),
    ]
    covered, accepted = set(), []
    for document in originals:
        assert attempt(document, use_topology), document["name"]
        accepted += [attempt(mutant, use_topology) for mutant in mutants(document, host, covered)]
    assert 100 < sum(accepted) < len(accepted) - 100


def test_no_mutant_of_a_schedule_reaches_the_host(attempt, host):
    generator = ScheduleGenerator(load_topology("web-iscsi"), load_profile("everything"), None, "everything")
    generated = [yaml.safe_load(dump_schedule(generator.generate(seed, 120))) for seed in range(4)]
    originals = [schedule | {"actions": [action]} for schedule in generated for action in schedule["actions"]]
    originals += [
        {"topology": "web-iscsi", "actions": [{"fault": fault, "with": values, "after": "fencing starts"}]}
        for fault, values in {
            "config-change": {"key": "cluster-delay", "value": "61s"},
            "package-upgrade": {"node": "rs-01", "package": "corosync"},
            "partition": {"groups": [["rs-01"], ["rs-02"]], "networks": ["heartbeat"]},
        }.items()
    ]
    originals.append(
        {
            "topology": "web-iscsi",
            "actions": [{"fault": "hang", "with": {"node": "rs-01"}, "at": 1}],
            "changes": {
                "guest": {"files": {"/etc/x": "x"}},
                "stack": {"config": "adopted"},
                "storage": RARE_FIELDS[0]["storage"],
            },
        }
    )
    covered, accepted = set(), []
    for document in originals:
        assert attempt(document, use_schedule), document
        accepted += [attempt(mutant, use_schedule) for mutant in mutants(document, host, covered)]
    assert 5 < sum(accepted) < len(accepted) - 50
