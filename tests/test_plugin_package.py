"""The example plug-in in tests/plugin: its stack, application, fault and invariant are found through entry points.

Its scenarios run on real machines: ``script/installed patroni``.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.installed import write_metadata

PLUGIN = Path(__file__).parent / "plugin"
ROOT = PLUGIN.parents[1]
CHECK = """
import json
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.judge.registry import INVARIANTS
from fenceline.model.declared_daemons import DAEMONS
from fenceline.model.load import TopologyError, load_topology, parse_topology
from fenceline.model.topology_errors import topology_schema
from fenceline.stacks.capabilities import capabilities_of
from pathlib import Path
import yaml
path = "topologies/pg-patroni.yaml"
raw = yaml.safe_load(Path(path).read_text())
topology = load_topology(path)
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    """Return a site-packages folder with the plug-in and its entry point metadata."""
    site = tmp_path_factory.mktemp("site")
    shutil.copytree(PLUGIN / "fenceline_patroni", site / "fenceline_patroni")
    write_metadata(site, tomllib.loads((PLUGIN / "pyproject.toml").read_text())["project"])
    return site


@pytest.fixture
def run(site):
    """Return a function that runs Python in the project folder of the plug-in."""

    def run(*arguments: str) -> str:
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=PLUGIN,
            text=True,
            stdout=subprocess.PIPE,
            timeout=600,
            env=os.environ | {"PYTHONPATH": f"{site}:{ROOT}", "PYTEST_ADDOPTS": "-p no:cacheprovider"},
            stderr=subprocess.STDOUT,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        return done.stdout

    return run


def test_entry_points_are_found(run):
    run(
        "-c",
        CHECK
        + """
assert "patroni-paused" in FAULTS and "the lease is waited out" in INVARIANTS and "patroni-postgresql" in DAEMONS
assert topology.packages == {"patroni", "etcd-server", "etcd-client", "postgresql-15"}
assert {"move", "quorum", "daemon etcd", "component patroni", "failover pg"} <= capabilities_of(topology)
assert "agent pg" not in capabilities_of(topology), "its daemons are not started by the cluster"
assert incompatibility(make_fault("patroni-paused"), topology) is None
assert "Patroni" in topology_schema()["$defs"]
service = topology.services["pg"]
assert (service.protocol, service.port) == ("pgsql", 5432) and "pg_is_in_recovery" in service.probe_request
""",
    )


def test_unsupported_topologies_are_rejected(run):
    run(
        "-c",
        CHECK
        + """
for changes, expected in (
        ({"fencing": {"method": "ipmi"}}, "fencing.method: Patroni fences with its watchdog"),
        ({"nodes": {"pg-01": {}, "pg-02": {}}}, "nodes: etcd needs three members"),
        ({"services": {}}, "services: a Patroni cluster has one leader"),
        ({"services": {"pg": {"group": raw["services"]["pg"]["group"][:1]}}}, "services.pg.group: must be a vip and"),
        ({"services": {"pg": raw["services"]["pg"] | {"domain": {"nodes": ["pg-01"]}}}}, "services.pg.domain: "),
        ({"stack": raw["stack"] | {"ttl": "10s"}}, "mistakes: [lease-too-short]"),
        ({"stack": raw["stack"] | {"watchdog": "off"}}, "mistakes: [no-watchdog]"),
        ({"stack": raw["stack"] | {"safety_margin": "20s"}}, "stack.safety_margin: 20 s leaves nothing")):
    try:
        parse_topology(raw | changes, "x")
    except TopologyError as error:
        assert expected in str(error), error
    else:
        raise AssertionError(expected)
parse_topology(raw | {"stack": raw["stack"] | {"watchdog": "off"}, "mistakes": ["no-watchdog"]}, "x")
""",
    )


def test_seed_of_a_member(run):
    run(
        "-c",
        CHECK
        + """
from fenceline.guest.seed import SeedDisk
from fenceline.stacks.base import make_stack
seed = SeedDisk()
make_stack(topology, {}, "", lambda node: True).seed_member("pg-02", seed)
patroni_yml = yaml.safe_load(seed.files["/etc/patroni/config.yml"][0])
assert patroni_yml["bootstrap"]["dcs"]["ttl"] == 20 and patroni_yml["watchdog"]["mode"] == "required"
assert patroni_yml["etcd3"]["hosts"] == ["10.95.1.11:2379", "10.95.1.12:2379", "10.95.1.13:2379"]
assert patroni_yml["postgresql"]["parameters"]["fenceline.node"] == "pg-02"
assert "ETCD_NAME=pg-02\\n" in seed.files["/etc/default/etcd"][0]
assert "192.168.90.150/24 dev eth1" in seed.files["/usr/lib/fenceline/patroni-vip"][0]
""",
    )


def test_status_is_parsed(run):
    run(
        "-c",
        CHECK
        + """
from fenceline.core.errors import UnreadableOutput
from fenceline_patroni import status
from fenceline_patroni.membership import members
cluster = json.dumps({"members": [
    {"name": "pg-01", "role": "leader", "state": "running", "timeline": 1},
    {"name": "pg-02", "role": "replica", "state": "streaming", "lag": 0},
    {"name": "pg-03", "role": "replica", "state": "stopped"}]})
text = cluster + '\\n-- health\\n{"health":"true"}\\n-- addresses\\n3: eth1    inet 192.168.90.150/24 scope global\\n'
state = status.cluster_state(topology, {"pg-01": status.parse("pg-01", text)}, "pg-01")
assert state.owner("pg") == "pg-01" and state.online() == ("pg-01", "pg-02") and state.quorate
assert members(cluster) == ["pg-01", "pg-02"]
dead = status.parse("pg-02", "\\n-- health\\n\\n-- addresses\\n")
assert not dead.running and not dead.quorate and dead.leader is None
for noise in ("what?", "{,\\n-- health\\n-- addresses\\n"):
    try:
        status.parse("pg-02", noise)
    except UnreadableOutput:
        continue
    raise AssertionError(noise)
""",
    )


def test_lease_invariant(run):
    run(
        "-c",
        CHECK
        + """
from fenceline.judge.verdict import judge
from tests.judge.logs import Log
for seconds, wanted in ((3, "FAIL"), (25, "PASS")):
    log = Log(topology).add(1, "guest", "pg-01", "address", ip="192.168.90.150", present=True)
    log.add(10, "machine", "pg-01", "power.off", why="power_off")
    log.add(10 + seconds, "guest", "pg-02", "address", ip="192.168.90.150", present=True)
    result, = (each for each in judge(log.events, topology).results if each.check == "the lease is waited out")
    assert result.verdict == wanted, result
""",
    )


def test_its_scenarios_are_collected(run):
    assert "3 tests collected" in run("-m", "pytest", "--collect-only", "-q", "features")
