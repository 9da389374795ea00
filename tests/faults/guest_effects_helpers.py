"""What test_guest_effects.py shares with other tests."""

from __future__ import annotations

from fenceline.guest.ssh import Result
from fenceline.observe.log import EventLog


class Guest:
    """Answers each command that contains a known text. The answer that was added last wins."""

    def __init__(self, log: EventLog, node: str) -> None:
        self.log, self.node = log, node
        self.expect_reply: list[tuple[str, int, object, str]] = []
        self.asked: list[str] = []

    def answers(self, part: str, out: object = "", status: int = 0, err: str = "") -> None:
        self.expect_reply.insert(0, (part, status, out, err))

    def run(self, command, within=30.0, check=True, text=None):
        line = command if isinstance(command, str) else " ".join(command)
        self.asked.append(line)
        for part, status, out, err in self.expect_reply:
            if part in line:
                if isinstance(out, Exception):
                    raise out
                return Result(line, status, out() if callable(out) else str(out), err, 0.0)
        return Result(line, 0, "", "", 0.0)

    def wait(self, within):
        return 0.0
