"""The history of the concurrent clients in Jepsen's format: one EDN map for each invocation and each completion.

Values are pairs of key and value, as ``jepsen.independent`` expects them (github.com/jepsen-io/history).
"""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.registers import OK, WRITE, operations_of

_TYPES = {OK: "ok", "failed": "fail"}


def jepsen_lines(history: History, service: str) -> Iterator[str]:
    """Yield the lines of history.edn for ``service``. Times are nanoseconds since the start of the log."""
    operations = operations_of(history, service)
    processes = {operation.client: operation.client for operation in operations}
    entries = []
    for operation in operations:
        process, completion = processes[operation.client], _TYPES.get(operation.result, "info")
        requested = operation.value if operation.action == WRITE else None
        entries.append((operation.sent_ns, "invoke", process, operation, requested))
        entries.append((operation.t_ns, completion, process, operation, operation.value))
        if completion == "info":  # in Jepsen, such a process has crashed, and a new one replaces it
            processes[operation.client] += max(processes) + 1
    for index, (t_ns, kind, process, operation, value) in enumerate(sorted(entries, key=lambda entry: entry[0])):
        action = "write" if operation.action == WRITE else "read"
        yield (
            f"{{:index {index}, :time {t_ns - history.start_ns}, :type :{kind}, :process {process}, :f :{action}, "
            f":value [{operation.key} {'nil' if value is None else value}]}}"
        )
