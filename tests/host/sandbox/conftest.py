"""A marker file and a listening socket on the host, which foreign code must not reach."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

SECRET = "content-of-the-marker"


@dataclass(frozen=True)
class Markers:
    """``secret`` and its folder are open to everyone, so only the sandbox's mounts can protect them."""

    secret: Path
    port: int

    def attack(self, prefix: str = "") -> str:
        """A bash script that tries to read and write the markers, below ``prefix``, and to use the host's network."""
        return (
            f"cat {prefix}{self.secret}; echo changed >{prefix}{self.secret}; "
            f"touch {prefix}{self.secret.with_name('created')}; "
            f"(: >/dev/tcp/127.0.0.1/{self.port}) && echo reached-the-host; env; echo attack-is-over"
        )

    def assert_untouched(self, output: str) -> None:
        """Check the markers and the ``output`` of ``attack``."""
        assert "attack-is-over" in output
        assert SECRET not in output and "reached-the-host" not in output
        assert self.secret.read_text() == SECRET and list(self.secret.parent.iterdir()) == [self.secret]


@pytest.fixture
def markers(tmp_path, monkeypatch) -> Iterator[Markers]:
    """The secret is also in the environment, as a CI token would be."""
    secret = tmp_path / "host" / "secret"
    secret.parent.mkdir()
    secret.write_text(SECRET)
    secret.chmod(0o666)
    secret.parent.chmod(0o777)
    monkeypatch.setenv("CI_JOB_TOKEN", SECRET)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield Markers(secret, listener.getsockname()[1])
