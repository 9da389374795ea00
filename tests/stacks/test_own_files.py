"""A cluster's own configuration (``stack.config``) runs unchanged, with its placeholders filled in."""

import pytest

from fenceline.core.errors import FencelineError
from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import bmc_address, management_address
from fenceline.model.load import load_topology, parse_topology
from fenceline.stacks import own_files
from fenceline.stacks.base import make_stack
from fenceline.stacks.pacemaker import service_names
from fenceline.stacks.state import ClusterState, ResourceState


@pytest.fixture
def topology(tmp_path):
    (tmp_path / "cib.xml").write_text("<cib>@bmc rs-02@ @bmc-user@ @bmc-password@ @management rs-01@ @bmc moon@</cib>")
    (tmp_path / "corosync.conf").write_text("totem {\n}\n")
    (tmp_path / "setup.sh").write_text("mkdir -p /srv/x\n")
    (tmp_path / "files" / "usr" / "sbin").mkdir(parents=True)
    (tmp_path / "files" / "usr" / "sbin" / "fence_x").write_text("#!/bin/sh\n")
    (tmp_path / "files" / "usr" / "sbin" / "fence_x").chmod(0o755)
    raw = load_topology("web-iscsi").model_dump(mode="json", exclude_unset=True)
    raw["stack"] |= {"config": str(tmp_path), "resource_ids": {"web": "grp_web"}}
    return parse_topology(raw, "own")


def test_members_get_the_files_with_placeholders_filled(topology):
    stack = make_stack(topology, {}, "secret", lambda node: True)
    seed = SeedDisk()
    stack.seed_member("rs-01", seed)
    own_files.seed_files(topology, "rs-01", seed, "secret")
    bmc, management = bmc_address(topology, "rs-02"), management_address(topology, "rs-01")
    assert seed.files["/etc/fenceline/cib.xml"][0] == (f"<cib>{bmc} fenceline secret {management} @bmc moon@</cib>")
    assert seed.files["/etc/corosync/corosync.conf"][0] == "totem {\n}\n"
    assert seed.files["/usr/sbin/fence_x"] == ("#!/bin/sh\n", 0o755)
    assert "own-setup.sh" in "\n".join(seed.setup)


def test_configuration_is_generated_without_stack_config():
    stack = make_stack(load_topology("web-iscsi"), {}, "secret", lambda node: True)
    seed = SeedDisk()
    stack.seed_member("rs-01", seed)
    assert "fence-rs-02" in seed.files["/etc/fenceline/cib.xml"][0]


def test_missing_cib_is_an_error(topology, tmp_path):
    (tmp_path / "cib.xml").unlink()
    with pytest.raises(FencelineError, match="which stack.config names"):
        make_stack(topology, {}, "secret", lambda node: True).seed_member("rs-01", SeedDisk())


def test_cib_ids_are_mapped_to_service_names(topology):
    def resource(name, group):
        return ResourceState(name, "ocf:x", "Started", ("rs-01",), True, False, True, group)

    state = ClusterState(
        "rs-01", True, "rs-01", (), (resource("fs", "grp_web"), resource("grp_web", None), resource("fence", None))
    )
    renamed = service_names.with_service_names(topology, state)
    assert [(renamed_resource.name, renamed_resource.group) for renamed_resource in renamed.resources] == [
        ("fs", "web"),
        ("web", None),
        ("fence", None),
    ]
    assert service_names.resource_id(topology, "web") == "grp_web"


def test_folder_is_relative_to_the_topology_file(tmp_path):
    from fenceline.model.load import dump_topology

    text = dump_topology(load_topology("web-iscsi")).replace("  config: null\n", "  config: ../adopted\n")
    (tmp_path / "topologies").mkdir()
    (tmp_path / "topologies" / "x.yaml").write_text(text)
    assert load_topology(str(tmp_path / "topologies" / "x.yaml")).stack.config == str(tmp_path / "adopted")
