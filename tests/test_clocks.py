"""Sources of nondeterminism: code must use the injected clock, and must not loop over a set.

The order of a set differs between processes.
"""

from __future__ import annotations

import ast
import re

import pytest

from tests.test_imports import MODULES, ROOT

_HOST_CLOCK_CALL = re.compile(r"\btime\.(monotonic|monotonic_ns|sleep|time|time_ns|perf_counter)\b|\bEvent\(\)\.wait\(")
#: The files that may use the host's clock, with the reason. Do not add to this list.
ALLOWED = {
    "harness/fenceline/config/adopt/stubs.py": "scripts that are put into a guest",
    "harness/fenceline/core/clock.py": "it is the host's clock",
    "harness/fenceline/guest/agent.py": "runs in a guest",
    "harness/fenceline/guest/lock_holder.py": "runs in a guest",
    "harness/fenceline/daemons/virtual_machine/watch.py": "runs in a guest",
    "harness/fenceline/storage/drbd/watch.py": "runs in a guest",
    "harness/fenceline/stacks/heartbeat/membership.py": "runs in a guest",
    "harness/fenceline/stacks/keepalived/membership.py": "runs in a guest",
    "harness/fenceline/stacks/pacemaker/membership.py": "runs in a guest",
    "harness/fenceline/stacks/patroni/membership.py": "runs in a guest",
    "harness/fenceline/stacks/sentinel/membership.py": "runs in a guest",
    "harness/fenceline/faults/process/resource_agent.py": "a script that is put into a guest",
    "harness/fenceline/faults/machine/clock.py": "scripts that are put into a guest",
    "harness/fenceline/machines/doctor/host_info.py": "the age of files on the host",
    "harness/fenceline/machines/virtual/calendar.py": "a runaway machine is detected in real time",
    "harness/fenceline/machines/network/sockets.py": "the kernel's timestamps use the wall clock",
}


def host_clock_calls(text: str) -> list[str]:
    return [match[0] for match in _HOST_CLOCK_CALL.finditer(text)]


def test_only_allowed_files_use_the_host_clock():
    users = {str(path.relative_to(ROOT)) for path in MODULES.values() if host_clock_calls(path.read_text())}
    assert users - ALLOWED.keys() == set()
    assert ALLOWED.keys() - users == set()


@pytest.mark.parametrize(
    "line",
    ["begun = time.monotonic()", "clock: Callable = time.monotonic", "time.sleep(1)", "threading.Event().wait(2)"],
)
def test_a_use_of_the_host_clock_is_detected(line):
    assert host_clock_calls(line)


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
