"""Reads a machine's console log, and infers from it why the kernel stopped."""

from __future__ import annotations

from pathlib import Path

#: The kernel's message when its software watchdog resets it (Linux, drivers/watchdog/softdog.c).
SOFTDOG_MESSAGE = b"softdog: Initiating system reboot"
#: The last message of a kernel that stops by itself, and the reason that it implies (Linux, kernel/reboot.c).
_SHUTDOWN_MESSAGES = (
    (SOFTDOG_MESSAGE, "watchdog"),
    (b"reboot: Restarting system", "reboot"),
    (b"sysrq: Resetting", "sysrq"),
    (b"reboot: Power down", "poweroff"),
    (b"reboot: System halted", "poweroff"),
)


class FileTail:
    """The data appended to the file ``path`` after this object was created."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._offset = path.stat().st_size if path.exists() else 0

    def contains(self, message: bytes) -> bool:
        """Return whether ``message`` has been appended so far."""
        try:
            with self.path.open("rb") as file:
                file.seek(self._offset)
                return message in file.read()
        except OSError:
            return False


def shutdown_reason(console: FileTail | None, default: str) -> str:
    """Return why the kernel behind ``console`` stopped: "watchdog", "reboot", "sysrq", "poweroff" or ``default``."""
    reasons = (reason for message, reason in _SHUTDOWN_MESSAGES if console is not None and console.contains(message))
    return next(reasons, default)


def last_lines(path: Path, description: str, lines: int = 15) -> str:
    """Return the last ``lines`` of a file for an error's detail. ``description`` is "console" or "log"."""
    try:
        text = path.read_bytes()[-20_000:].decode(errors="replace")
    except OSError:
        return f"(no {description} at {path})"
    return f"last lines of {path}:\n" + "\n".join("  " + line.rstrip() for line in text.splitlines()[-lines:])
