"""Small helpers that several test packages use."""

from __future__ import annotations

import socket
import subprocess


def assert_shell(text: str) -> None:
    """Assert that ``text`` is valid shell syntax."""
    done = subprocess.run(["sh", "-n"], input=text, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, ""), text


def free_port() -> int:
    """Return an unused TCP port."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]
