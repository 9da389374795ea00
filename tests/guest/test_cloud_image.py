"""What a stock cloud image gets, and how it is downloaded. release/test_provision.py boots one."""

from __future__ import annotations

import ast
import hashlib
import io
from pathlib import Path

import pycdlib
import pytest
import yaml

import fenceline
from fenceline.guest.cloud_init import write_nocloud_disk
from fenceline.guest.ssh import KeyPair
from fenceline.machines.image.cloud_image import find_cloud_image
from fenceline.machines.image.rootfs import ImageError
from fenceline.model.guest import Guest
from fenceline.model.load import parse_topology
from fenceline.model.provision_cache import blank_form

PACKAGE = Path(fenceline.__file__).parent
GUEST_PROGRAMS = ("guest/agent.py", "guest/lock_holder.py", "storage/drbd/watch.py", "stacks/*/membership.py")


def test_cloud_init_gets_the_name_the_addresses_and_a_login(tmp_path):
    networks = {"front": ("service", "192.168.50.0/24"), "back": ("management", "10.9.0.0/24")}
    raw = {
        "name": "el",
        "guest": {"image": "/cloud.qcow2"},
        "nodes": {"el1": {}},
        "networks": {name: {"role": role, "subnet": subnet} for name, (role, subnet) in networks.items()},
        "provision": {"script": "/build.sh"},
    }
    key = KeyPair(private="private", public="ssh-ed25519 AAAA")
    write_nocloud_disk(tmp_path / "seed.iso", parse_topology(blank_form(raw), "a test"), "el1", key, key)
    disk = pycdlib.PyCdlib()
    disk.open(str(tmp_path / "seed.iso"))

    def read(name):
        disk.get_file_from_iso_fp(content := io.BytesIO(), rr_path=f"/{name}")
        return yaml.safe_load(content.getvalue())

    assert read("meta-data")["local-hostname"] == "el1"
    cards = read("network-config")["ethernets"].values()
    assert sorted(card["addresses"][0] for card in cards) == ["10.9.0.11/24", "192.168.50.11/24"]
    assert read("user-data")["users"][0]["ssh_authorized_keys"][0].endswith(key.public)
    disk.close()


def test_a_download_is_kept_only_if_it_has_the_checksum(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))
    monkeypatch.setattr("urllib.request.urlopen", lambda url, timeout: io.BytesIO(b"disk"))
    url, digest = "https://images.example.test/a.raw", hashlib.sha256(b"disk").hexdigest()
    with pytest.raises(ImageError, match=f"has the checksum {digest}"):
        find_cloud_image(Guest(image=url, sha256="0" * 64), print)
    path, disk_format = find_cloud_image(Guest(image=url, sha256=digest), print)
    assert (path.read_bytes(), disk_format, list(path.parent.iterdir())) == (b"disk", "raw", [path])


def test_a_url_needs_a_checksum():
    with pytest.raises(ValueError, match="sha256"):
        Guest(image="https://images.example.test/a.raw")


@pytest.mark.parametrize("path", [path for pattern in GUEST_PROGRAMS for path in sorted(PACKAGE.glob(pattern))])
def test_a_guests_program_has_the_syntax_of_python_3_6(path):
    ast.parse(source := path.read_text(), feature_version=(3, 6))
    assert not [name for name in ("__future__", "capture_output=", "text=True", "dataclasses") if name in source]
