"""A fingerprint changes with all that the user wrote for a cluster, and with nothing else."""

import shutil

import pytest

from fenceline.model.fingerprint import fingerprint
from fenceline.model.load import TOPOLOGY_DIR, load_topology

BUILT = """
name: db
nodes: {db1: {}, db2: {}}
networks:
  public: {role: service, subnet: 10.40.2.0/24}
  mgmt: {role: management, subnet: 10.40.4.0/24}
provision: {script: ../build.sh, inputs: [../files], variables: {PASSWORD: one}}
guest: {files: {/etc/motd: {source: ../motd}}}
"""


@pytest.fixture
def root(tmp_path):
    root = tmp_path / "project"
    for name in ("build.sh", "files/a", "motd", "conf/cib.xml", "conf/files/etc/a", "README"):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text("one\n")
    (root / "topologies").mkdir()
    (root / "topologies/db.yaml").write_text(BUILT)
    web = (TOPOLOGY_DIR / "web-iscsi.yaml").read_text()
    (root / "topologies/web.yaml").write_text(web.replace("\nstack:\n", "\nstack:\n  config: ../conf\n"))
    return root


def hashes(root, name):
    return fingerprint(load_topology(name, [root / "topologies"]), root / f"topologies/{name}.yaml")


@pytest.mark.parametrize(
    ("name", "file", "old", "new", "parts"),
    [
        ("db", "build.sh", "one", "two", {"playbook or script"}),
        ("db", "files/a", "one", "two", {"playbook or script"}),
        ("db", "topologies/db.yaml", "PASSWORD: one", "PASSWORD: two", {"playbook or script"}),
        ("db", "motd", "one", "two", {"other files"}),
        ("db", "topologies/db.yaml", "db1: {}", "db1: {memory: 2G}", {"topology"}),
        ("db", "topologies/db.yaml", "name: db", "name: db  # a comment\ndescription: ours", set()),
        ("db", "README", "one", "two", set()),
        ("web", "conf/cib.xml", "one", "two", {"configuration files"}),
        ("web", "conf/files/etc/a", "one", "two", {"configuration files"}),
        ("web", "topologies/web.yaml", "failover_budget: ", "failover_budget: 1", {"topology"}),
    ],
)
def test_the_part_that_changes(root, name, file, old, new, parts):
    before, text = hashes(root, name), (root / file).read_text()
    assert old in text
    (root / file).write_text(text.replace(old, new))
    assert {part for part, _ in hashes(root, name).items() ^ before.items()} == parts


@pytest.mark.parametrize("name", ["db", "web"])
def test_another_checkout_has_the_same_fingerprint(root, name):
    copy = shutil.copytree(root, root.with_name("copy"))
    for path in copy.rglob("*"):
        path.chmod(path.stat().st_mode | 0o020)
    assert hashes(copy, name) == hashes(root, name)
