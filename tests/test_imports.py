"""There are no import cycles."""

from __future__ import annotations

import ast
import functools
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[1]
PARTS = {"harness/fenceline": "fenceline", "steps": "fenceline.steps"}
MODULES = {
    ".".join([name, *path.relative_to(ROOT / folder).with_suffix("").parts]).removesuffix(".__init__"): path
    for folder, name in PARTS.items()
    for path in sorted((ROOT / folder).rglob("*.py"))
}


def statements(node: ast.AST) -> Iterator[ast.stmt]:
    """Yield all statements in ``node``, including those in functions."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            if isinstance(child, ast.stmt):
                yield child
            yield from statements(child)


@functools.cache  # test_architecture.py uses it too
def imported(path: Path) -> frozenset[str]:
    """Return the Fenceline modules that the module at ``path`` imports, including imports for type checking."""
    modules = set()
    for node in statements(ast.parse(path.read_text())):
        if isinstance(node, ast.ImportFrom) and node.module:
            modules |= {
                f"{node.module}.{alias.name}" if f"{node.module}.{alias.name}" in MODULES else node.module
                for alias in node.names
            }
        elif isinstance(node, ast.Import):
            modules |= {alias.name for alias in node.names}
    return frozenset(modules & set(MODULES))


def reachable(start: str, imports: dict[str, frozenset[str]]) -> set[str]:
    visited: set[str] = set()
    frontier = imports[start]
    while frontier:
        visited |= frontier
        frontier = {other for name in frontier for other in imports[name]} - visited
    return visited


def modules_in_cycles(imports: dict[str, set[str]]) -> set[str]:
    return {name for name in imports if name in reachable(name, imports)}


def test_there_are_no_import_cycles():
    imports = {name: imported(path) - {name} for name, path in MODULES.items()}
    assert not sorted(modules_in_cycles(imports))


def test_a_cycle_is_detected():
    assert modules_in_cycles({"a": {"b"}, "b": {"c"}, "c": {"b"}, "d": {"a"}}) == {"b", "c"}
