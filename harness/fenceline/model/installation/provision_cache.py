"""The cached result of a topology's ``provision``, its key, and the topology that results from it.

A topology with ``provision`` has two forms. The *blank* one has only the machines. The complete one also has the
description of the cluster that was discovered on them, with the user's own fields merged over it.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatch
from importlib.metadata import version
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from fenceline.core.cache import has_sizes
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.places import cache_dir
from fenceline.model.guest import CLOUD_KEY_PREFIX
from fenceline.model.installation.installed_topology import InstalledTopology
from fenceline.model.installation.provision import OWN_CLIENT, Provision
from fenceline.model.stack import default_stack
from fenceline.model.strict import Strict

RESULT = "result.json"
_FORMAT = 7  # increase it when the layout of a result, or what discovery writes into it, changes
_MEMBER_MEMORY = "1G"  # with 512M, the kernel kills Corosync when pcsd runs too
_CLOUD_IMAGE_MEMORY = "2G"  # Enterprise Linux 9 asks for up to 1.5 GiB, before any cluster software
_RECIPE = Path(__file__).parents[2] / "machines" / "recipe"
#: What a project has beside a playbook in its top folder. Hidden folders there are left out too.
_PROJECT_FILES = (
    "features",
    "reports",
    "steps",
    "topologies",
    "conftest.py",
    "pytest.ini",
    "allure-results",
    "junit.xml",
)
_NEVER_INPUTS = (".git", "__pycache__", "*.retry", "*.log", ".*.swp", "*~")
#: The environment variables that tell Ansible where its settings, roles and modules are.
_ANSIBLE_VARIABLES = ("ANSIBLE_CONFIG", "ANSIBLE_ROLES_PATH", "ANSIBLE_COLLECTIONS_PATH", "ANSIBLE_LIBRARY")


class RunningUnit(Strict):
    """A service of systemd: the name of its main ``process``, and the TCP ``ports`` that others can connect to."""

    process: str
    ports: list[int]


class ProvisionResult(Strict):
    """What the cache has besides the disks.

    Attributes:
        build: A random id. Two runs of one playbook give different disks.
        description: The sections of the topology that discovery proposes. Empty if there is a ``problem``.
        problem: Why no cluster was discovered.
        guarantees: By service, those of a database, which apply if its clients can log in.
        password: That of the discovered login. It is not in the description, which every run saves.
        units: The services that ran on the first member at the end, by name.
        not_tested: What differs from the user's servers, whatever the stack is.
        images: The key of the blank image of each machine that was provisioned.
        secret: The cluster's secret in hexadecimal. The disks contain the keys and passwords that derive from it.
        user_secrets: The playbook's or script's own secrets, which are masked in every run.
        started_units: By machine, the units that ran at the end, but are not enabled.
        search_paths: The ``tree_hash`` of each further path that Ansible may have read. A relative one starts at
            the working folder.
        budget: The fields of the calculated failover budget.
        sizes: The size in bytes of each file.
    """

    build: str
    description: dict[str, Any]
    problem: str = ""
    guarantees: dict[str, Any] = {}
    password: str = ""
    units: dict[str, RunningUnit] = {}
    not_tested: list[str] = []
    images: dict[str, str]
    secret: str
    user_secrets: list[str] = []
    started_units: dict[str, list[str]]
    search_paths: dict[str, str]
    budget: dict[str, Any]
    sizes: dict[str, int]


def read_result(provision: Provision) -> ProvisionResult | None:
    """Return the cached result, or None if it is missing, incomplete or out of date."""
    try:
        result = ProvisionResult.model_validate_json((provision.folder / RESULT).read_bytes())
        is_current = all(
            tree_hash(provision.working_folder / path) == digest for path, digest in result.search_paths.items()
        )
    except (OSError, ValidationError):
        return None
    built = (key for key in result.images.values() if not key.startswith(CLOUD_KEY_PREFIX))
    has_images = all((cache_dir() / "images" / key / "image.json").is_file() for key in built)
    return result if is_current and has_images and has_sizes(provision.folder, result.sizes) else None


def input_files(provision: Provision) -> dict[str, Path]:
    """Return the files that the playbook or script may read, by their relative names.

    Raises:
        OSError: If one is missing or cannot be read.
    """
    program = provision.program
    for path in (program, *map(Path, provision.inputs)):
        path.stat()
    # The first name also says which of a folder's playbooks runs.
    files = {str(program.relative_to(provision.working_folder)) if provision.ansible else program.name: program}
    if provision.ansible:
        for path in sorted(provision.working_folder.iterdir()):
            is_unrelated = path.name in _PROJECT_FILES or (path.name.startswith(".") and path.is_dir())
            if not is_unrelated or path in program.parents:
                files |= _files_in(path, path.name, provision.ignore)
    for path in map(Path, provision.inputs):
        name = f"{path.name}'" if provision.ansible else path.name  # it may also be in the playbook's folder
        while name in files or any(known.startswith(f"{name}/") for known in files):
            name += "'"
        files |= _files_in(path, name, provision.ignore)
    return files


def is_variable_used(provision: Provision, name: str) -> bool:
    """Return whether the playbook or script may read the variable ``name``, as far as its files show."""
    result = read_result(provision)
    folders = (provision.working_folder / path for path in (result.search_paths if result else ()))
    others = (file for folder in folders for _, file in _files_in(folder, "", ()))
    is_ansibles = bool(provision.ansible) and name.startswith("ansible_")
    return is_ansibles or any(
        name.encode() in file.read_bytes() for file in (*input_files(provision).values(), *others)
    )


def _files_in(
    path: Path, name: str, ignored: Sequence[str], parents: Sequence[Path] = ()
) -> Iterator[tuple[str, Path]]:
    """Yield (name, file) for the regular files at and below ``path``. It follows links, which roles often are."""
    if any(fnmatch(name, pattern) or fnmatch(path.name, pattern) for pattern in (*ignored, *_NEVER_INPUTS)):
        return
    if path.is_file():
        yield name, path
    elif path.is_dir() and (real := path.resolve()) not in parents and not (path / "pyvenv.cfg").exists():
        for child in sorted(path.iterdir()):
            yield from _files_in(child, f"{name}/{child.name}", ignored, (*parents, real))


def files_below(path: Path, name: str) -> dict[str, Path]:
    """Return the files at and below ``path``, by names that begin with ``name``."""
    return dict(_files_in(path, name, ()))


def file_hashes(files: Mapping[str, Path]) -> dict[str, str]:
    """Return a hash of the content and the permissions of each of ``files``. Raise OSError if one is unreadable."""
    hashes = {}
    for name, path in files.items():
        with path.open("rb") as file:
            hashes[name] = f"{hashlib.file_digest(file, 'sha256').hexdigest()} {path.stat().st_mode & 0o777}"
    return hashes


def tree_hash(path: Path) -> str:
    """Return a hash of the files at and below ``path``, which need not exist. Raise OSError if one is unreadable."""
    return _digest(file_hashes(files_below(path, "")))


def _digest(data: object) -> str:
    return hashlib.sha256(json.dumps(data).encode()).hexdigest()[:16]


def provision_key(blank: InstalledTopology) -> str:
    """Return the hash of all that the disks of ``blank`` depend on. It does not depend on where the project is.

    Raises:
        OSError: If an input is missing or cannot be read.
    """
    provision = blank.provision
    assert provision is not None
    guests = [blank.guest_of(node) for node in blank.nodes]
    machines = blank.model_dump(mode="json", include={"name", "nodes", "networks", "storage", "fencing"})
    for node, guest in zip(machines["nodes"].values(), guests, strict=True):
        node["guest"] = guest.model_dump(mode="json") | {"debs": [tree_hash(Path(path)) for path in guest.debs]}
        for path, content in guest.files.items():
            node["guest"]["files"][path] = content if isinstance(content, str) else content.sha256
        node["guest"] |= {"image": guest.image_key()} if guest.image else {}
    return _digest(
        [
            (_FORMAT, version(DISTRIBUTION), tree_hash(_RECIPE)),
            machines,
            provision.model_dump(mode="json", include={"groups", "variables", "arguments", "devices"}),
            [os.environ.get(name) for name in _ANSIBLE_VARIABLES] if provision.ansible else None,
            file_hashes(input_files(provision)),
        ]
    )


def with_default_memory(raw: dict[str, Any]) -> dict[str, Any]:
    """Return the unvalidated topology ``raw`` with a larger default for the memory of members and cloud images."""
    if not isinstance(raw.get("nodes"), dict):
        return raw
    nodes = dict(raw["nodes"])
    for name, node in raw["nodes"].items():
        if not isinstance(node, dict):
            continue
        role = node.get("role", "cluster")
        if role != "storage" and name != OWN_CLIENT and _has_image(raw.get("guest"), node.get("guest")):
            nodes[name] = {"memory": _CLOUD_IMAGE_MEMORY} | node
        elif role == "cluster":
            nodes[name] = {"memory": _MEMBER_MEMORY} | node
    return raw | {"nodes": nodes}


def _has_image(common: object, own: object) -> bool:
    """Return whether a node's unvalidated guest ``own`` has an image when it is merged over the ``common`` one."""
    guest = own if isinstance(own, dict) and own.keys() - {"debs"} else common
    return isinstance(guest, dict) and bool(guest.get("image"))


def blank_form(raw: dict[str, Any]) -> dict[str, Any]:
    """Return the unvalidated topology ``raw`` without the user's expectations of the cluster."""
    blank = {
        key: value
        for key, value in with_default_memory(raw).items()
        if key not in ("services", "fencing", "mistakes", "variation")
    }
    if isinstance(raw.get("fencing"), dict) and raw["fencing"].get("pdus"):  # they are hardware
        blank["fencing"] = raw["fencing"]
    return blank | {"stack": {"kind": default_stack().kind, "provisioned": True, "start": "never"}}
