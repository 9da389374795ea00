"""Host names and mountpoints as they are in production."""

import re
from pathlib import Path

import pytest

from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_topology
from fenceline.scenario.feature_checks import step_definitions
from fenceline.scenario.grammar.reader import StepReader, UnreadableStep
from fenceline.scenario.grammar.tokens import Names
from fenceline.scenario.roles import resolve_node
from fenceline.storage.iscsi.target import initiator_name

#: This has files of its own, in a folder beside it.
SKIPPED = ("orders-drbd",)


def changed(folder: Path, name: str, replacements: dict[str, str]):
    text = (TOPOLOGY_DIR / f"{name}.yaml").read_text()
    for old, new in replacements.items():
        text = re.sub(rf"(?<![\w/-]){re.escape(old)}(?![\w-])", new, text)
    (folder / "mine.yaml").write_text(text)
    return load_topology("mine", [folder])


@pytest.mark.parametrize(
    "name", [path.stem for path in sorted(TOPOLOGY_DIR.glob("*.yaml")) if path.stem not in SKIPPED]
)
def test_each_node_may_have_a_domain_and_an_underscore(tmp_path, name):
    shipped = load_topology(name)
    names = {node: f"{node}_a.dc1.example.com" for node, each in shipped.nodes.items() if each.role != "client"}
    assert set(changed(tmp_path, name, names).nodes) >= set(names.values())


@pytest.mark.parametrize("name", ["10.0.0.1", "a..b", "a.", ".a", "a b", "a;b", "a/b", "-a", "a" * 64])
def test_other_names_are_refused(tmp_path, name):
    with pytest.raises(TopologyError, match=r"mine.yaml:\d+: nodes"):
        changed(tmp_path, "web-iscsi", {"rs-01": f'"{name}"'})


def test_a_step_means_the_node_with_exactly_that_name(tmp_path):
    topology = changed(tmp_path, "web-iscsi", {"rs-01": "web.dc_1", "rs-02": "web.dc_1.example.com"})
    reader = StepReader(step_definitions(), lambda: Names.of(topology))
    for node in topology.cluster_nodes:
        for text in (f"I power off {node}", f"the power of node {node} is cut"):
            assert resolve_node(reader.read("when", text).arguments["node"], {}, topology, str, str) == node
    with pytest.raises(UnreadableStep):
        reader.read("when", "I power off web.dc_1.example.org")
    assert initiator_name(topology, "web.dc_1").endswith(":web.dc:1")


@pytest.mark.parametrize("path", ["/srv/my data", "/srv/données", "/srv/データ"])
def test_a_mountpoint_may_have_a_space_or_an_accent(tmp_path, path):
    replacements = {"/srv/www": path, "name: nginx": "name: nginx, document_root: /var/www"}
    assert changed(tmp_path, "web-iscsi", replacements).services["web"].filesystem.mountpoint == path


@pytest.mark.parametrize("path", ["/srv/$x", "/srv/a;b", "/srv/a'b", "/srv/a ", "/srv/a\\nb"])
def test_a_mountpoint_has_nothing_else_that_a_shell_acts_on(tmp_path, path):
    with pytest.raises(TopologyError, match="mountpoint"):
        changed(tmp_path, "web-iscsi", {"/srv/www": f'"{path}"'.replace("\\", "\\\\")})


def test_a_space_is_refused_where_a_placeholder_would_split_the_path(tmp_path):
    (service,) = load_topology("pgsql-iscsi").services.values()
    with pytest.raises(TopologyError, match="@mountpoint@ is not quoted"):
        changed(tmp_path, "pgsql-iscsi", {service.filesystem.mountpoint: "/srv/my data"})
