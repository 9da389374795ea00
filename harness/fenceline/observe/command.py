"""A client's question that a command asks: whatever has a client program can be asked."""

from __future__ import annotations

import signal
import socket
import subprocess

from fenceline.core.trust import ALLOW_PATH
from fenceline.host.sandbox import Sandbox
from fenceline.machines.network.protocols import HostNetworks
from fenceline.host.process import signal_group
from fenceline.observe.dialogue import Answer

_LARGEST = 1 << 16  # bytes of what it prints that are read
#: The observers' thread is the most urgent on this host; what it starts is not.
_AS_OTHERS = ("nice", "-n", "15")


class CommandDialogue:
    """The shell line ``question``, run in the sandbox inside the fabric.

    It sees the host's programs and the paths of ``--allow-path``. Its environment has ADDRESS, PORT and SERVICE. Exit
    status 0 is a good answer, and the first word that it prints names the node that answered.
    """

    opening = b""

    def __init__(self, service: str, question: str) -> None:
        self._service, self._question = service, question
        self._said = b""
        self._process: subprocess.Popen | None = None

    def start(self, fabric: HostNetworks, where: tuple[str, int]) -> socket.socket:
        """Runs it in the namespace of ``fabric`` against ``where``; returns what its words come from.

        Raises:
            HostError: this host cannot provide the sandbox.
            OSError: it can't be run.
        """
        sandbox = Sandbox(readable=[path for path in ALLOW_PATH.paths if path.exists()], shares_network=True,
                          environment={"ADDRESS": where[0], "PORT": str(where[1]), "SERVICE": self._service})
        ours, theirs = socket.socketpair()
        with theirs, fabric.entered():
            try:
                self._process = sandbox.start(["sh", "-c", self._question], _AS_OTHERS, dies_with_caller=True,
                                              stdout=theirs, stderr=subprocess.DEVNULL)
            except BaseException:
                ours.close()
                raise
        return ours

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        self._said = (self._said + chunk)[:_LARGEST]
        if chunk:
            return b""
        try:
            # who closed its output is about to end
            status = self._process.wait(0.2)
        except subprocess.TimeoutExpired:
            raise ValueError("the command closed its output, and goes on") from None
        words = self._said.decode(errors="replace").split()
        if status:
            return Answer(False, status=status, error=f"the command ended with {status}: {' '.join(words)[:200]}")
        return Answer(True, next(iter(words), None), status)

    def close(self) -> None:
        """Ends what still runs."""
        if self._process is not None and self._process.poll() is None:
            signal_group(self._process, signal.SIGKILL)
            self._process.wait()
