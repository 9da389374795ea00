"""What several tests look at."""

from __future__ import annotations

import socket
import subprocess


def assert_shell(text: str) -> None:
    """The shell can read ``text``."""
    done = subprocess.run(["sh", "-n"], input=text, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, ""), text


def free_port() -> int:
    """A TCP port on which nobody listens."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]
