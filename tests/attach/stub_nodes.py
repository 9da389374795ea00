"""Members whose shell commands run on this host, against stubs of the cluster's tools."""

from __future__ import annotations

import os
import shlex
import subprocess
from pathlib import Path

from fenceline.guest.ssh import Result


class StubSession:
    """Stands for a ``RelaySession``. ``stubs`` is {command: its shell script}. ``commands`` has all that it ran."""

    def __init__(self, node: str, folder: Path, stubs: dict[str, str]) -> None:
        self.node = self.destination = node
        self.folder, self.commands = folder / node, []
        self.folder.mkdir()
        for name, script in stubs.items():
            (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.folder / name).chmod(0o755)

    def run(self, command, within=30.0, check=True, text=None) -> Result:
        self.commands.append(line := command if isinstance(command, str) else shlex.join(command))
        environment = os.environ | {"PATH": f"{self.folder}:{os.environ['PATH']}"}
        done = subprocess.run(["bash", "-c", line], input=text or "", env=environment, capture_output=True, text=True)
        return Result(line, done.returncode, done.stdout, done.stderr, 0.0)

    def connect(self) -> None:
        pass

    close = connect
