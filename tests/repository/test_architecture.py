"""The drawing in docs/explanation/architecture.md shows every package, in the layers that import-linter enforces."""

from __future__ import annotations

import ast
import re
import tomllib

import pytest

from fenceline.faults.cluster_handle import ClusterHandle
from tests.sources import MODULES, ROOT

PAGE = (ROOT / "docs" / "explanation" / "architecture.md").read_text()
DRAWING = re.search(r"^```text\n(.*?)^```$", PAGE, re.M | re.S)[1]
#: The packages on each line of the drawing, from the top.
LAYERS = [names for line in DRAWING.splitlines() if (names := re.findall(r"\[(\w+)\]", line))]


def package_of(module: str, parent: str = "fenceline") -> str | None:
    """Return the name of the child of ``parent`` that contains ``module``, if there is one."""
    return module.removeprefix(f"{parent}.").split(".")[0] if module.startswith(f"{parent}.") else None


def test_the_drawing_shows_every_package():
    in_drawing = [name for layer in LAYERS for name in layer]
    assert sorted(in_drawing) == sorted({package_of(module) for module in MODULES} - {None})


def test_import_linter_has_the_layers_of_the_drawing():
    contract = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"][0]
    assert [layer.split(" | ") for layer in contract["layers"]] == LAYERS


def test_the_paths_on_the_page_exist():
    paths = re.findall(r"`(\w+/[\w/.]*)`", PAGE)
    assert paths
    assert [
        path for path in paths if not (ROOT / path).exists() and not (ROOT / "harness/fenceline" / path).exists()
    ] == []


@pytest.mark.parametrize("module", ["fenceline.faults.cluster_handle", "fenceline.model.topology_view"])
def test_the_protocols_for_plug_ins_are_fully_typed(module):
    assert not re.search(r"\bAny\b", MODULES[module].read_text())


def attributes_used(variable: str, source: str) -> set[str]:
    return {
        node.attr
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == variable
    }


def test_faults_and_health_checks_use_only_the_cluster_handle():
    paths = [
        path for name, path in MODULES.items() if package_of(name) == "faults" or name == "fenceline.cluster.health"
    ]
    used = set().union(*(attributes_used("cluster", path.read_text()) for path in paths))
    offered = {name for name in {*vars(ClusterHandle), *ClusterHandle.__annotations__} if not name.startswith("_")}
    assert {"topology", "session"} <= used <= offered
