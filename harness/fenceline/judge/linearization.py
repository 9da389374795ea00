"""A linearizability checker for the history of one object.

The search is that of Wing and Gong ("Testing and verifying concurrent objects", 1993), with the memoisation of Lowe
("Testing for linearizability", 2017): a set of linearized calls that led to the same state is not explored twice.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

A = TypeVar("A")
S = TypeVar("S", bound=Hashable)

#: The search gives up after this many configurations, which take some seconds and about 200 MiB.
MAX_CONFIGURATIONS = 1_000_000


@dataclass(frozen=True, slots=True)
class Call(Generic[A]):
    """An ``action`` that took effect at one instant from ``start`` to ``end``.

    For an action that may never have taken effect, ``end`` is later than all other times.
    """

    action: A
    start: int
    end: int


def is_linearizable(
    calls: Sequence[Call[A]], initial: S, step: Callable[[S, A], tuple[bool, S]], limit: int = MAX_CONFIGURATIONS
) -> bool | None:
    """Return whether some order of ``calls`` respects both their times and the object's specification.

    Args:
        calls: The history, in any order. Two calls are concurrent if they share an instant.
        initial: The state of the object before all calls.
        step: Returns whether an action with its observed result is possible in a state, and the state after it.
        limit: The number of configurations to explore.

    Returns:
        None if the search reached ``limit``.
    """
    ordered = sorted(calls, key=lambda call: call.start)
    # A configuration is (first, done, state). The calls before the index ``first`` are linearized, and bit N of
    # ``done`` is set if the call ``first + N`` is too. So its size does not grow with the length of the history.
    stack = [(0, 0, initial)]
    seen = set(stack)
    while stack:
        first, done, state = stack.pop()
        if first == len(ordered):
            return True
        # The stack yields the earliest call first, which is most often the right one.
        for offset in reversed(list(_minimal_calls(ordered, first, done))):
            is_possible, new_state = step(state, ordered[first + offset].action)
            if is_possible:
                new_done = done | 1 << offset
                shift = (new_done ^ (new_done + 1)).bit_length() - 1  # the number of trailing ones
                if (configuration := (first + shift, new_done >> shift, new_state)) not in seen:
                    seen.add(configuration)
                    stack.append(configuration)
        if len(seen) > limit:
            return None
    return False


def _minimal_calls(ordered: Sequence[Call[A]], first: int, done: int) -> Iterator[int]:
    """Yield the offsets from ``first`` of the remaining calls that began before any remaining call had ended."""
    earliest_end = ordered[first].end
    for offset in range(len(ordered) - first):
        call = ordered[first + offset]
        if call.start > earliest_end:
            return
        if not done >> offset & 1:
            earliest_end = min(earliest_end, call.end)
            yield offset
