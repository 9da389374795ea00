"""Topologies as people name, save and type them."""

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from fenceline.model.documents import parse_yaml
from fenceline.model.load import (
    TOPOLOGY_DIR,
    TopologyError,
    dump_topology,
    known_topologies,
    load_topology,
    load_with_overrides,
)

SHIPPED = (TOPOLOGY_DIR / "web-iscsi.yaml").read_text()
STRICT = SHIPPED.replace("failover_budget: 30s", "failover_budget: 1s")


@pytest.fixture
def save(tmp_path):
    def write(name, content=STRICT):
        (path := tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    return write


@pytest.fixture
def load(tmp_path):
    return lambda name="web-iscsi": load_topology(name, [tmp_path / "topologies"])


@pytest.mark.parametrize("suffix", ["yaml", "yml", "YAML", "Yml"])
def test_the_projects_topology_hides_the_shipped_one_whatever_its_suffix(save, load, suffix):
    path = save(f"topologies/web-iscsi.{suffix}")
    assert load().services["web"].failover_budget == 1
    assert [known for known in known_topologies([path.parent]) if known.stem == "web-iscsi"] == [path]


def test_two_files_of_one_name_are_refused(save, load):
    save("topologies/web-iscsi.yaml")
    save("topologies/web-iscsi.yml")
    with pytest.raises(TopologyError, match="web-iscsi.yaml and web-iscsi.yml both have the name 'web-iscsi'"):
        load()


@pytest.mark.parametrize(
    "name",
    [
        "topologies/web-iscsi (1).yaml",
        "topologies/production.yaml",
        "topologies/production/site.yaml",
        "tests/topologies/web-iscsi (1).yaml",
        "tests/ha/topologies/web-iscsi.yaml",
        "topologies/web-iscsi.yaml.yaml",
        "topologies/web-iscsi.yalm",
        "topologies/web-iscsi",
        "topologies/web-iscsi .yaml",
        "topologies/Web-iSCSI.yaml",
        "topologies/web_iscsi.yaml",
        "topologies/production/web-iscsi.yaml",
        "topology/web-iscsi.yaml",
        "Topologies/web-iscsi.yml",
        "features/web-iscsi.yaml",
        "web-iscsi.yaml",
    ],
)
def test_a_file_with_nearly_the_right_name_or_place_is_refused(save, load, name):
    path = save(name)
    with pytest.raises(TopologyError) as error:
        load()
    assert str(error.value).startswith(f"{path} would be ignored: to use it as the topology 'web-iscsi', rename it")


@pytest.mark.parametrize("name", ["topologies/web-iscsi.yaml.txt", "daemons/apache.yml.TXT"])
def test_the_suffix_that_notepad_adds_is_refused(save, load, name):
    save("topologies/mine.yaml")
    save(name)
    with pytest.raises(TopologyError, match=f"{name} would be ignored: remove .txt"):
        load("mine")


def test_a_broken_link_does_not_lead_to_the_shipped_topology(save, load):
    save("topologies/other.yaml", "").with_name("web-iscsi.yaml").symlink_to("gone.yaml")
    with pytest.raises(TopologyError, match="web-iscsi.yaml: No such file"):
        load()


def test_backups_playbooks_and_other_topologies_are_left_alone(save, load):
    for name in ("web-iscsi.yaml.bak", "web-iscsi.yaml~", "._web-iscsi.yaml", "web-iscsi-2.yaml"):
        save(f"topologies/{name}", STRICT.replace("name: web-iscsi", "name: web-iscsi-2"))
    for folder in ("venv/lib/site-packages", ".git", "reports", "vendor"):
        save(f"{folder}/topologies/web-iscsi.yaml")
    save("vendor/harness/fenceline/__init__.py", "")
    save("vars/web-iscsi.yml", "nodes: [a, b]\n")
    save("web-iscsi.yml", "- hosts: all\n  tasks: []\n")
    assert load().services["web"].failover_budget == 30


def test_an_application_may_be_saved_as_yml(save, load):
    save("daemons/saved-as-yml.yml", "port: 80\n")
    save("topologies/web-iscsi.yaml")
    with pytest.raises(TopologyError, match="saved-as-yml.yml: a daemon is a mapping with agent"):
        load()


@pytest.mark.parametrize(
    "content",
    [
        STRICT.encode("utf-8-sig"),
        STRICT.replace("\n", "\r\n").encode("utf-16"),
        f"# Müller\n{STRICT}".encode("cp1252"),
        STRICT.replace("  ", "\u00a0 ").replace(": ", ":\u00a0").replace("rs-01", "rs\u201101").encode(),
    ],
    ids=["BOM", "PowerShell", "cp1252", "wiki"],
)
def test_a_topology_means_the_same_however_it_was_saved(save, load, content):
    save("topologies/clean.yaml")
    save("topologies/web-iscsi.yaml", content)
    assert load() == load("clean")


def test_a_value_in_another_encoding_is_refused_with_its_line(save, load):
    save("topologies/web-iscsi.yaml", STRICT.replace("description: Two", "description: Zwölf").encode("cp1252"))
    with pytest.raises(TopologyError, match=r"web-iscsi.yaml:4: a character is not valid UTF-8"):
        load()


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (f"```yaml\n{STRICT}```", ":1:1: not YAML: a backtick: remove the code fence"),
        (STRICT.replace("  rs-02", "\trs-02"), ":8:1: not YAML: a tab: indent with spaces"),
        (STRICT.replace("description: Two", "description: # Two"), ":4: description: has no value"),
    ],
    ids=["code fence", "tab", "no value"],
)
def test_a_common_slip_is_named(save, load, content, message):
    save("topologies/web-iscsi.yaml", content)
    with pytest.raises(TopologyError, match=message):
        load()


def test_values_keep_the_meaning_that_their_author_sees(save, load):
    written = {
        "mac": "52:54:00:12:34:56",
        "iflabel": "010",
        "version": "1.10",
        "mode": "0644",
        "mark": "0x10",
        "id": "1_000",
        "at": "12:30",
        "day": "2027-01-05",
        "offset": "+5",
        "count": "7",
        "action": "off",
    }
    parameters = ", ".join(f"{name}: {value}" for name, value in written.items())
    text = SHIPPED.replace("nic: eth1, arp_count_refresh: 1", parameters).replace("budget: 30s", "budget: 030")
    save("topologies/web-iscsi.yaml", text.replace("login_retries: 600", "login_retries: 010"))
    topology = load()
    assert topology.services["web"].group[1].extra.parameters == written
    assert topology.services["web"].failover_budget == 30
    assert "login_retries: 10\n" in dump_topology(topology)


@pytest.mark.parametrize(("written", "seconds"), [("2.50", 2.5), (".5", 0.5), ("5.", 5), ("+7", 7), ("08", 8)])
def test_a_duration_may_be_any_decimal_number(save, load, written, seconds):
    save("topologies/web-iscsi.yaml", SHIPPED.replace("budget: 30s", f"budget: {written}"))
    assert load().services["web"].failover_budget == seconds


@pytest.mark.parametrize("written", ["1:30", "0x10", "1_0"])
def test_an_ambiguous_duration_is_refused(save, load, written):
    save("topologies/web-iscsi.yaml", SHIPPED.replace("budget: 30s", f"budget: {written}"))
    with pytest.raises(TopologyError, match=rf"web-iscsi.yaml:\d+: .*'{written}' is not a duration"):
        load()


def test_a_number_is_text_where_text_is_needed(save, load):
    save("topologies/web-iscsi.yaml", SHIPPED.replace("description: Two", "description: 2027 # Two"))
    assert load().description == "2027"


@given(st.lists(st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text("0123456789.:_+-exo")))
def test_what_fenceline_writes_is_read_back(values):
    assert [*map(repr, parse_yaml(yaml.safe_dump(values)))] == [*map(repr, values)]


def test_keys_with_x_only_hold_anchors(save, load, tmp_path):
    text = SHIPPED.replace("nodes:\n", "x-node: &node {memory: 768M}\nnodes:\n", 1)
    save(
        "topologies/web-iscsi.yaml",
        text.replace("rs-01: {}", "rs-01: *node").replace("rs-02: {}", "rs-02: {<<: *node}"),
    )
    assert [load().nodes[name].memory for name in ("rs-01", "rs-02")] == [768 * 2**20] * 2
    changes = parse_yaml("x-time: &time 7s\nboot_time: *time")
    assert load_with_overrides("web-iscsi", [], changes, "a test").boot_time == 7
