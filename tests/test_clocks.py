"""Nobody asks the host what time it is, or sleeps, by himself: the clock is handed in. Nor does anybody act in the
order of a set, which is another one in each process."""

from __future__ import annotations

import ast
import re

import pytest

from tests.test_imports import MODULES, ROOT

_ASKS = re.compile(r"\btime\.(monotonic|monotonic_ns|sleep|time|time_ns|perf_counter)\b|\bEvent\(\)\.wait\(")
#: Who may, and why. Only ever shorter.
ALLOWED = {
    "harness/fenceline/config/adopt/stubs.py": "scripts that are put into a guest",
    "harness/fenceline/core/clock.py": "it is the host's clock",
    "harness/fenceline/guest/agent.py": "runs in a guest",
    "harness/fenceline/daemons/virtual_machine/watch.py": "runs in a guest",
    "harness/fenceline/storage/drbd/watch.py": "runs in a guest",
    "harness/fenceline/stacks/heartbeat/membership.py": "runs in a guest",
    "harness/fenceline/stacks/keepalived/membership.py": "runs in a guest",
    "harness/fenceline/stacks/pacemaker/membership.py": "runs in a guest",
    "harness/fenceline/faults/resource_agent.py": "a script that is put into a guest",
    "harness/fenceline/faults/clock.py": "scripts that are put into a guest",
    "harness/fenceline/machines/doctor/host_info.py": "the age of files on the host",
    "harness/fenceline/machines/virtual/calendar.py": "whether a machine runs away is seen by the host's time",
    "harness/fenceline/machines/network/sockets.py": "the kernel stamps with the wall clock",
}


def asks(text: str) -> list[str]:
    return [match[0] for match in _ASKS.finditer(text)]


def test_nobody_asks_the_host_for_the_time():
    found = {str(path.relative_to(ROOT)) for path in MODULES.values() if asks(path.read_text())}
    assert found - ALLOWED.keys() == set()
    assert ALLOWED.keys() - found == set()


@pytest.mark.parametrize("line", ["begun = time.monotonic()", "clock: Callable = time.monotonic", "time.sleep(1)",
                                  "threading.Event().wait(2)"])
def test_one_that_does_is_seen(line):
    assert asks(line)


def _is_set(value: ast.expr, names: set[str]) -> bool:
    if isinstance(value, ast.BinOp):
        return _is_set(value.left, names) or _is_set(value.right, names)
    if isinstance(value, ast.Call):
        return isinstance(value.func, ast.Name) and value.func.id in {"set", "frozenset"}
    return isinstance(value, ast.Set | ast.SetComp) or (isinstance(value, ast.Name) and value.id in names)


def loops_over_sets(text: str) -> list[int]:
    """The lines of loops over what their function shows to be a set."""
    found = set()
    for function in ast.walk(ast.parse(text)):
        if isinstance(function, ast.FunctionDef):
            names = {target.id for one in ast.walk(function) if isinstance(one, ast.Assign)
                     and _is_set(one.value, set()) for target in one.targets if isinstance(target, ast.Name)}
            found |= {one.lineno for one in ast.walk(function) if isinstance(one, ast.For) and _is_set(one.iter, names)}
    return sorted(found)


def test_nobody_acts_in_the_order_of_a_set():
    assert [f"{path.relative_to(ROOT)}:{line}" for path in MODULES.values()
            for line in loops_over_sets(path.read_text())] == []


@pytest.mark.parametrize(("over", "lines"), [("{one for one in nodes}", [3]), ("known", [3]), ("known - off", [3]),
                                             ("sorted(known)", []), ("nodes", [])])
def test_one_that_does_so_is_seen(over, lines):
    assert loops_over_sets(f"def f(nodes, off):\n known = set(nodes)\n for node in {over}: call(node)") == lines
