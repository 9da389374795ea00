"""The history of the concurrent clients: their reads and writes of registers. Every written value is unique."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.model.event import RegisterOperation
from fenceline.model.guarantees import Guarantees, ReadGuarantees

READ, WRITE = "read", "write"
OK, FAILED = "ok", "failed"


@dataclass(frozen=True)
class Register:
    """The operations on one key.

    Attributes:
        writes: The writes that may have taken effect, by value.
        reads: The successful reads, in the order of their completion.
        effective_ns: By value, the time at which its write had certainly taken effect: when it was acknowledged or
            first read. The initial value, None, precedes everything.
    """

    writes: dict[int | None, RegisterOperation]
    reads: list[RegisterOperation]
    effective_ns: dict[int | None, int]


def databases(history: History) -> Iterator[tuple[str, Guarantees]]:
    """Yield the name and the guarantees of each service that declares some."""
    return ((name, service.guarantees) for name, service in history.topology.services.items() if service.guarantees)


@once_per_run
def operations_of(history: History, service: str) -> list[RegisterOperation]:
    """Return all operations on ``service`` in the order of their completion.

    A write that has no result in the log is represented by its invocation, and is indeterminate.
    """
    events = [event for event in history.of(RegisterOperation) if event.service == service]
    ended = {event.value for event in events if event.action == WRITE and event.kind == "register.result"}
    return [event for event in events if event.kind == "register.result" or event.value not in ended]


@once_per_run
def registers_of(history: History, service: str) -> list[Register]:
    """Return the operations on ``service``, by key."""
    registers: dict[int, Register] = defaultdict(lambda: Register({}, [], {None: -FOREVER}))
    for operation in operations_of(history, service):
        register = registers[operation.key]
        if operation.action == WRITE and operation.result != FAILED:
            register.writes[operation.value] = operation
        if operation.result == OK:
            register.effective_ns.setdefault(operation.value, operation.t_ns)
            if operation.action == READ:
                register.reads.append(operation)
    return list(registers.values())


def reads_with(
    register: Register, guarantees: Guarantees, applies: Callable[[ReadGuarantees], object]
) -> list[RegisterOperation]:
    """Return the reads of ``register`` whose guarantees satisfy ``applies``."""
    return [read for read in register.reads if applies(guarantees.reads_at(read.recipient))]


def describe_operation(history: History, operation: RegisterOperation) -> str:
    """Describe ``operation`` for a message, such as "client 0 wrote 17 on db-01 (4.100 s to 4.105 s)"."""
    value = "no value" if operation.value is None else operation.value
    verb = (
        {READ: "read", WRITE: "wrote"}[operation.action] if operation.result == OK else f"tried to {operation.action}"
    )
    where = f"on {operation.node or operation.recipient or 'an unknown node'}"
    where += "" if operation.recipient else " through the VIP"
    times = f"{history.at(operation.sent_ns)} to {history.at(operation.t_ns)}"
    return f"client {operation.client} {verb} {value} {where} ({times})"
