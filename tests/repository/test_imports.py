"""Rules for imports that import-linter does not cover."""

from __future__ import annotations

import re

import pytest

from tests.sources import MODULES, ROOT, imported


def reachable(start: str, imports: dict[str, frozenset[str]]) -> set[str]:
    visited: set[str] = set()
    frontier = imports[start]
    while frontier:
        visited |= frontier
        frontier = {other for name in frontier for other in imports[name]} - visited
    return visited


def modules_in_cycles(imports: dict[str, set[str]]) -> set[str]:
    return {name for name in imports if name in reachable(name, imports)}


@pytest.mark.integration
def test_there_are_no_import_cycles():
    imports = {name: imported(path) - {name} for name, path in MODULES.items()}
    assert not sorted(modules_in_cycles(imports))


def test_a_cycle_is_detected():
    assert modules_in_cycles({"a": {"b"}, "b": {"c"}, "c": {"b"}, "d": {"a"}}) == {"b", "c"}


def test_no_module_imports_a_test_module():
    importing = re.compile(r"^\s*from tests\S*(\.test_\w+ import| import .*\btest_)", re.MULTILINE)
    assert [path for path in (ROOT / "tests").rglob("*.py") if importing.search(path.read_text())] == []


def test_the_folders_of_the_tests_mirror_the_package():
    cross_cutting = {"benchmarks", "corpus", "plugin", "publishing", "repository", "tools", "untrusted"}
    folders = {path.parent.relative_to(ROOT / "tests") for path in (ROOT / "tests").glob("*/**/test_*.py")}
    mirrored = {".".join(("fenceline", *folder.parts)) for folder in folders if folder.parts[0] not in cross_cutting}
    assert mirrored - MODULES.keys() == set()


def test_the_guides_and_the_example_plugin_import_only_public_names():
    paths = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md"), *(ROOT / "tests/plugin").rglob("*.py")]
    modules = {
        name for path in paths for name in re.findall(r"^(?:from|import) (fenceline\b\S*)", path.read_text(), re.M)
    }
    assert modules == {"fenceline", "fenceline.extend"}
