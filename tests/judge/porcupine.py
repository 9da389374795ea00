"""Compare the linearizability checker with Porcupine, on Jepsen's histories of etcd in Porcupine's repository.

python -m tests.judge.porcupine CHECKOUT    (a clone of github.com/anishathalye/porcupine)
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

from fenceline.judge.linearization import Call, is_linearizable

#: An operation's name, its type of completion, and its numbers. A read of "nil" has none.
Action = tuple[str, str, tuple[int, ...]]


def calls_in(text: str) -> list[Call[Action]]:
    """Return the calls in a Jepsen log. Times are line numbers."""
    entries = re.findall(r"- (\d+)\s+:(\w+)\s+:(\w+)\s+(.*)", text)
    calls, pending = [], {}
    for index, (process, kind, name, value) in enumerate(entries):
        numbers = tuple(map(int, re.findall(r"\d+", value)))
        if kind == "invoke":
            pending[process] = Call((name, "info", numbers), index, len(entries))
        elif kind != "info":
            calls.append(Call((name, kind, numbers), pending.pop(process).start, index))
    return [call for call in (*calls, *pending.values()) if call.action[0] != "read" or call.action[1] == "ok"]


def step(state: tuple[int, ...], action: Action) -> tuple[bool, tuple[int, ...]]:
    """Apply a read, a write or a compare-and-set to a register."""
    name, kind, numbers = action
    if name != "cas":
        return name == "write" or numbers == state, numbers
    matches = state == numbers[:1]
    return kind == "info" or matches == (kind == "ok"), numbers[1:] if matches else state


def main(checkout: Path) -> int:
    expected = re.findall(r"checkJepsen\(t, (\d+), (true|false)\)", (checkout / "porcupine_test.go").read_text())
    differences = 0
    for number, verdict in expected:
        path = checkout / f"test_data/jepsen/etcd_{int(number):03d}.log"
        initial: tuple[int, ...] = ()
        if (result := is_linearizable(calls_in(path.read_text()), initial, step)) is not (verdict == "true"):
            differences += 1
            print(f"{path.name}: Porcupine expects {verdict}, and the result is {result}")
    print(f"{len(expected) - differences} of {len(expected)} histories agree")
    return int(differences > 0 or not expected)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
