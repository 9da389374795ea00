"""What a stock cloud image gets, and how it is downloaded. release/test_provision.py boots one."""

from __future__ import annotations

import ast
import hashlib
import io
import os
import re
import shutil
import subprocess
from pathlib import Path

import pycdlib
import pytest
import yaml

import fenceline
from fenceline.guest.cloud_init import cloud_seed_disk, write_nocloud_disk
from fenceline.guest.ssh import KeyPair
from fenceline.machines.image.cloud_image import find_cloud_image
from fenceline.machines.image.rootfs import ImageError
from fenceline.model.guest import Guest
from fenceline.model.installation.provision_cache import blank_form
from fenceline.model.load import parse_topology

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


def blank(nodes, guest):
    networks = {"front": {"role": "service", "subnet": "192.168.50.0/24"}}
    networks["back"] = {"role": "management", "subnet": "10.9.0.0/24"}
    raw = {"name": "el", "guest": guest, "nodes": nodes, "networks": networks, "provision": {"script": "/build.sh"}}
    return parse_topology(blank_form(raw), "a test")


@pytest.mark.parametrize("python", ["usr/libexec/platform-python", "usr/bin/python3"])
def test_the_link_to_python_works_at_every_boot(tmp_path, python):
    for folder in ("usr/bin", "usr/libexec"):
        (tmp_path / folder).mkdir(parents=True)
    for tool in ("mkdir", "ln", "readlink"):
        (tmp_path / "usr/bin" / tool).symlink_to(shutil.which(tool))
    shutil.copy(shutil.which("true"), tmp_path / python)
    setup = cloud_seed_disk(blank({"el1": {}}, {"image": "/cloud.qcow2"}), "el1", {}).setup
    script = "\n".join(line for line in setup if "PATH=" in line or "/etc/fenceline/bin" in line)
    script = re.sub(r"(?<=[ =:])/", f"{tmp_path}/", script)
    for _ in range(3):
        subprocess.run(["sh", "-c", script], cwd=tmp_path, check=True)
        assert (tmp_path / "etc/fenceline/bin/python3").samefile(tmp_path / python)


def test_a_cloud_image_gets_enough_memory_for_enterprise_linux():
    nodes = {"el1": {}, "el2": {"memory": "1G"}, "deb": {"guest": {"release": "trixie"}}, "app": {"role": "client"}}
    topology = blank(nodes, {"image": "/cloud.qcow2"})
    assert [node.memory >> 20 for node in topology.nodes.values()] == [2048, 1024, 1024, 2048]
    topology = blank({"el1": {"guest": {"image": "/cloud.qcow2"}}, "deb": {}, "app": {"role": "client"}}, {})
    assert [node.memory >> 20 for node in topology.nodes.values()] == [2048, 1024, 512]


@pytest.mark.parametrize(("missing", "line"), [("sch_netem", "WARNING  no sch_netem: "), ("x", "OK       sch_netem")])
def test_the_check_of_an_image_looks_for_netem(tmp_path, missing, line):
    for name, script in {"modprobe": f'[ "$1" != {missing} ]', "tc": "", "stty": "", "ip": ""}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["sh", PACKAGE / "provision/check-image.sh"], env=environment, capture_output=True, text=True)
    assert line in done.stdout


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
