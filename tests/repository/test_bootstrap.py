"""script/bootstrap installs only pinned Python packages."""

from __future__ import annotations

import os
import shutil
import subprocess
import tomllib
from importlib import metadata
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

CHECKOUT = Path(__file__).resolve().parents[2]


def test_every_pip_call_gets_the_constraints(tmp_path):
    checkout = tmp_path / "a checkout"  # pip splits PIP_CONSTRAINT at spaces
    programs = checkout / ".venv/bin"
    programs.mkdir(parents=True)
    for name in ("script/bootstrap", "pyproject.toml", "harness/fenceline/host/packages.txt"):
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(CHECKOUT / name, checkout / name)
    (checkout / "script/constraints.txt").write_text("a==1")
    stubs = {
        "apt-get": "exit 1",
        "dpkg-query": "printf 'ii '",
        # pip builds a package in another folder
        "python": 'cd /; [ "$2" != pip ] || echo "constraints: $(cat /dev/null $PIP_CONSTRAINT)"',
    }
    for name, body in stubs.items():
        (programs / name).write_text(f"#!/bin/sh\n{body}\n")
        (programs / name).chmod(0o755)
    environment = {"PATH": f"{programs}:{os.defpath}", "PYTHON": "python"}
    output = subprocess.check_output([checkout / "script/bootstrap", "--no-image"], env=environment, timeout=600)
    assert set(output.splitlines()) == {b"constraints: a==1"}


def test_every_direct_and_indirect_dependency_is_pinned_within_its_range():
    lines = (CHECKOUT / "script/constraints.txt").read_text().splitlines()
    pairs = (line.split("==") for line in lines if not line.startswith("#"))
    pins = {canonicalize_name(name): version for name, version in pairs}
    settings = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())
    project = settings["project"]
    requirements = (
        settings["build-system"]["requires"] + project["dependencies"] + project["optional-dependencies"]["dev"]
    )
    for package in metadata.distributions():
        if pins.get(canonicalize_name(package.name)) == package.version:
            requirements += package.requires or []
    pinned_python = {"python_version": "3.11", "python_full_version": "3.11.2"}  # Debian 12's
    for requirement in map(Requirement, requirements):
        if not requirement.marker or requirement.marker.evaluate(pinned_python):
            version = pins.get(canonicalize_name(requirement.name))
            assert version and version in requirement.specifier, f"script/constraints.txt does not pin {requirement}"
