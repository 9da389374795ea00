"""A project with a secret of each kind, and a search for them in every byte of a folder."""

from __future__ import annotations

import base64
import bz2
import contextlib
import io
import lzma
import re
import zipfile
import zlib
from collections.abc import Iterator
from pathlib import Path

import yaml

from fenceline.model.load import TOPOLOGY_DIR

SECRETS = {
    "parameter": "Parq7meter",
    "short parameter": "k_q7",
    "file": "Filq7e-secret",
    "file of one word": "Keyq7file0123456789",
    "project file": "Proq7ject-file",
    "boot command": "Booq7t-secret",
    "override": "Oveq7rride",
    "setting": "Setq7ting",
    "step": "Steq7p-secret",
    "step's option": "Optq7ion",
    "fault": "Fauq7lt-secret",
    "step that is never reached": "Nevq7er",
}
#: A node repeats the secrets without their names, except those of a step that has not come yet.
REPEATED = " ".join(value for kind, value in SECRETS.items() if kind not in ("fault", "step that is never reached"))
OPTIONS = (f"--fenceline-set=stack.properties.admin_password={SECRETS['setting']}",)
FEATURE = f'''
Feature: Secrets
  Scenario: Secrets everywhere
    Given the topology "planted" is up and "web" is answering, with
      """
      stack: {{resource_defaults: {{password: {SECRETS["override"]}}}}}
      """
    When the command "PGPASSWORD={SECRETS["step"]} true" is run on the active node
    And the command "true mysql -p{SECRETS["step's option"]}" is run on the active node
    And the command "logger -p daemon.err saw {REPEATED}; echo saw {REPEATED} >/dev/kmsg" is run on the active node
    And the property "api-token" of the cluster is changed to "{SECRETS["fault"]}"
    Then the output of "cat /etc/app.conf /etc/app.key /etc/own.conf" on the active node contains "nothing"
    And the command "MYSQL_PWD={SECRETS["step that is never reached"]} true" succeeds on the active node
'''


def write_project(folder: Path) -> None:
    """Write the project. Some of its passwords equal a service, a node, a number or a field."""
    topology = yaml.safe_load((TOPOLOGY_DIR / "web-iscsi.yaml").read_text()) | {"name": "planted"}
    parameters = {"db_password": SECRETS["parameter"], "passwd": SECRETS["short parameter"]}
    parameters |= {"a_password": "web", "b_password": "rs-01", "password": 1, "c_password": "node"}
    files = {
        "/etc/app.conf": f"user = app\npassword = {SECRETS['file']}\n",
        "/etc/app.key": SECRETS["file of one word"],
        "/etc/own.conf": {"source": "own.conf"},
    }
    resource = {"kind": "resource", "agent": "ocf:pacemaker:Dummy", "parameters": parameters, "files": files}
    topology["services"]["jobs"] = {"group": [resource], "domain": {"nodes": ["rs-01", "rs-02"]}}
    topology["nodes"]["rs-02"] = {"rc_local": [f"true sshpass -p {SECRETS['boot command']}"]}
    for name, text in {
        "pytest.ini": "[pytest]\n",
        "topologies/planted.yaml": yaml.safe_dump(topology, sort_keys=False),
        "topologies/own.conf": f'shared-secret "{SECRETS["project file"]}";\n',
        "features/secrets.feature": FEATURE,
    }.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def leaks(*tops: Path, secrets: dict[str, str] = SECRETS) -> set[str]:
    """Return "KIND in FILE" for each secret in the names or the content of the files ``tops``, or below them."""
    paths = [path for top in tops for path in (top, *top.rglob("*")) if path.is_file()]
    return {
        f"{kind} in {path}"
        for path in paths
        for content in (str(path).encode(), *_layers(path.read_bytes()))
        for kind, secret in secrets.items()
        if secret.lower().encode() in content.lower()
    }


def _layers(content: bytes, depth: int = 5) -> Iterator[bytes]:
    """Yield ``content``, and all that is compressed or embedded in it."""
    yield content
    inner = []
    for decompress in (lambda data: zlib.decompress(data, 47), bz2.decompress, lzma.decompress):
        with contextlib.suppress(zlib.error, OSError, ValueError, EOFError, lzma.LZMAError):
            inner.append(decompress(content))
    if content.startswith(b"PK"):
        archive = zipfile.ZipFile(io.BytesIO(content))
        inner += map(archive.read, archive.namelist())
    for text in re.findall(rb"[A-Za-z0-9+/]{80,}={0,2}", content):
        with contextlib.suppress(ValueError):
            inner.append(base64.b64decode(text))
    for layer in inner if depth else ():
        yield from _layers(layer, depth - 1)
