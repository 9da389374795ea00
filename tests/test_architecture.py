"""The drawing in docs/explanation/architecture.md shows every package, and imports go only to lower layers."""

from __future__ import annotations

import ast
import re

import pytest

from fenceline.faults.cluster_handle import ClusterHandle
from tests.test_imports import MODULES, ROOT, imported

PAGE = (ROOT / "docs" / "explanation" / "architecture.md").read_text()
DRAWING = re.search(r"^```text\n(.*?)^```$", PAGE, re.M | re.S)[1]
#: The packages on each line of the drawing, from the top.
LAYERS = [names for line in DRAWING.splitlines() if (names := re.findall(r"\[(\w+)\]", line))]
CONFIG_LAYERS = [["adopt"], ["lint"], ["source"], ["convert"], ["formats"]]
IMPORTS = {name: imported(path) for name, path in MODULES.items()}


def package_of(module: str, parent: str = "fenceline") -> str | None:
    """Return the name of the child of ``parent`` that contains ``module``, if there is one."""
    return module.removeprefix(f"{parent}.").split(".")[0] if module.startswith(f"{parent}.") else None


def forbidden_imports(layers: list[list[str]], imports: dict[str, set[str]], parent: str) -> set[tuple[str, str]]:
    depth = {name: number for number, layer in enumerate(layers) for name in layer}
    forbidden = set()
    for module, targets in imports.items():
        for target in targets:
            importer, package = package_of(module, parent), package_of(target, parent)
            if importer != package and {importer, package} <= depth.keys() and depth[package] <= depth[importer]:
                forbidden.add((module, target))
    return forbidden


def test_the_drawing_shows_every_package():
    in_drawing = [name for layer in LAYERS for name in layer]
    assert sorted(in_drawing) == sorted({package_of(module) for module in MODULES} - {None})


@pytest.mark.parametrize(("parent", "layers"), [("fenceline", LAYERS), ("fenceline.config", CONFIG_LAYERS)])
def test_imports_go_only_to_lower_layers(parent, layers):
    assert forbidden_imports(layers, IMPORTS, parent) == set()


def test_upward_and_sideways_imports_are_detected():
    up, down = ("fenceline.core.x", "fenceline.model.y"), ("fenceline.model.y", "fenceline.core.x")
    imports = {module: {target} for module, target in (up, down)}
    assert forbidden_imports([["model"], ["core"]], imports, "fenceline") == {up}
    assert forbidden_imports([["model", "core"]], imports, "fenceline") == {up, down}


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
