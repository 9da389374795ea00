"""The ``guest`` section of a topology, and how a node's guest overrides it."""

from __future__ import annotations

import pytest
import yaml

from fenceline.model.guest import Guest
from fenceline.model.load import TopologyError, dump_topology, load_topology, load_with_overrides


def changed(**changes):
    return load_with_overrides("web-iscsi", (), changes, "the test")


def test_guests_default_to_debian_12():
    topology = load_topology("web-iscsi")
    assert all(topology.guest_of(node) == Guest() for node in topology.nodes)
    assert Guest().release == "bookworm"


def test_a_nodes_guest_is_merged_over_the_topologys():
    topology = changed(
        guest={"release": "trixie", "packages": ["a1"], "files": {"/x": "1", "/y": "1"}},
        nodes={
            "rs-01": {"guest": {"release": "bookworm", "packages": ["b1"], "files": {"/y": "2"}}},
            "rs-02": {"guest": {"run": ["true"]}},
        },
    )
    first, second = topology.guest_of("rs-01"), topology.guest_of("rs-02")
    assert (first.release, first.packages, first.files) == ("bookworm", ("a1", "b1"), {"/x": "1", "/y": "2"})
    assert (second.release, second.run) == ("trixie", ("true",)) and topology.guest_of("san-01").release == "trixie"


@pytest.mark.parametrize(
    ("name", "changes", "release"),
    [
        ("web-iscsi", None, "trixie"),
        ("web-iscsi", {"guest": {"packages": ["a1"]}}, "trixie"),
        ("web-iscsi", {"guest": {"release": "sid"}}, "sid"),
        ("web-upgrade", None, "bookworm"),
    ],
)
def test_the_release_option_applies_only_if_the_topology_sets_none(name, changes, release):
    topology = load_with_overrides(name, (), changes, "the test", "trixie")
    assert {topology.guest_of(node).release for node in topology.nodes} == {release}


def test_a_guest_has_the_packages_that_the_topology_needs():
    assert load_topology("web-iscsi-levels").guest_of("rs-01").packages == ("snmp",)


def test_debs_are_relative_to_the_topology_file(tmp_path):
    raw = yaml.safe_load(dump_topology(load_topology("web-iscsi")))
    raw["guest"] = {"debs": "build"}
    raw["nodes"]["rs-01"]["guest"] = {"debs": ["one.deb", str(tmp_path / "two.deb")]}
    path = tmp_path / "own.yaml"
    path.write_text(yaml.safe_dump(raw))
    topology = load_topology(str(path))
    assert topology.guest_of("rs-02").debs == (str(tmp_path / "build"),)
    assert topology.guest_of("rs-01").debs == tuple(str(tmp_path / name) for name in ("build", "one.deb", "two.deb"))
    (tmp_path / "saved.yaml").write_text(dump_topology(topology))
    assert load_topology(str(tmp_path / "saved.yaml")) == topology


@pytest.mark.parametrize(
    ("guest", "words"),
    [
        ({"release": "woody"}, "guest.release.*bookworm.*trixie.*sid"),
        ({"packages": ["A b"]}, "guest.packages"),
        ({"sources": ["http://x"]}, "guest.sources"),
        ({"files": {"x": "y"}}, "guest.files"),
        ({"deb": "x"}, "guest.deb"),
    ],
)
def test_invalid_values_are_reported_with_their_field(guest, words):
    with pytest.raises(TopologyError, match=words):
        changed(guest=guest)


def test_a_guest_with_its_own_image_can_be_saved_and_loaded():
    guest = Guest(image="own.qcow2")
    assert Guest.model_validate(guest.model_dump()) == guest
