"""Sources of nondeterminism: code must use the injected clock, and must not loop over a set.

The order of a set differs between processes.
"""

from __future__ import annotations

import ast

import pytest

from tests.sources import MODULES, ROOT


def test_no_code_sleeps_on_a_new_event():
    """ruff bans the other uses of the host's clock."""
    waiting = {name for name, path in MODULES.items() if "Event().wait(" in path.read_text()}
    assert waiting <= {"fenceline.core.clock", "fenceline.guest.agent"}


def _is_set(value: ast.expr, names: set[str]) -> bool:
    if isinstance(value, ast.BinOp):
        return _is_set(value.left, names) or _is_set(value.right, names)
    if isinstance(value, ast.Call):
        return isinstance(value.func, ast.Name) and value.func.id in {"set", "frozenset"}
    return isinstance(value, ast.Set | ast.SetComp) or (isinstance(value, ast.Name) and value.id in names)


def loops_over_sets(text: str) -> list[int]:
    """Return the line numbers of the loops over values that are evidently sets."""
    lines = set()
    for function in ast.walk(ast.parse(text)):
        if isinstance(function, ast.FunctionDef):
            names = {
                target.id
                for node in ast.walk(function)
                if isinstance(node, ast.Assign) and _is_set(node.value, set())
                for target in node.targets
                if isinstance(target, ast.Name)
            }
            lines |= {
                node.lineno for node in ast.walk(function) if isinstance(node, ast.For) and _is_set(node.iter, names)
            }
    return sorted(lines)


@pytest.mark.integration
def test_no_code_loops_over_a_set():
    assert [
        f"{path.relative_to(ROOT)}:{line}" for path in MODULES.values() for line in loops_over_sets(path.read_text())
    ] == []


@pytest.mark.parametrize(
    ("iterable", "lines"),
    [("{node for node in nodes}", [3]), ("known", [3]), ("known - off", [3]), ("sorted(known)", []), ("nodes", [])],
)
def test_a_loop_over_a_set_is_detected(iterable, lines):
    assert loops_over_sets(f"def f(nodes, off):\n known = set(nodes)\n for node in {iterable}: call(node)") == lines
