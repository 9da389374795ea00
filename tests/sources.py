"""The modules of the package, for tests that read its source."""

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
