"""The audit log: every command that Fenceline sends to a machine of an attached cluster."""

from __future__ import annotations

import hashlib
import os
import threading
from datetime import UTC, datetime
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.masking import KnownSecrets, Secrets
from fenceline.core.project import ADOPTION_FOLDER
from fenceline.model.private_files import make_store

#: The log's path in a project.
FILE = ".fenceline/private/audit.log"
#: Longer input is a program, and is logged by its hash.
_MAX_INPUT_LENGTH = 3000


class AuditLog:
    """Appends to the file ``path``, or only to ``entries`` if that is None. Thread-safe."""

    def __init__(self, path: Path | None) -> None:
        self.path = path
        self.entries: list[str] = []
        self.secrets = KnownSecrets()
        self._lock = threading.Lock()

    def add_secret(self, value: str) -> None:
        """Mask ``value`` from now on, wherever it appears."""
        self.secrets.add([value])

    def add_secrets_in(self, folder: Path) -> None:
        """Mask the secrets of the configuration files below ``folder``, which need not exist."""
        files = [path for path in sorted(folder.rglob("*")) if path.is_file() and ADOPTION_FOLDER not in path.parts]
        self.secrets.add(Secrets((path.name, path.read_text(errors="replace")) for path in files).distinctive)

    def masked(self, text: str) -> str:
        """Return ``text`` without secrets."""
        return self.secrets.mask(text)

    def record(self, machine: str, command: str, text: str | None = None) -> None:
        """Log a ``command`` with the input ``text``, before it is sent to ``machine``.

        Raises:
            HostError: If the file cannot be written. The command must then not be sent.
        """
        if text and len(text) > _MAX_INPUT_LENGTH:
            text = f"({len(text)} characters with the SHA-256 hash {hashlib.sha256(text.encode()).hexdigest()})"
        lines = [self.masked(command).replace("\n", "\n    ")]
        lines += [f"  < {line}" for line in self.masked(text or "").splitlines()]
        entry = f"{datetime.now(UTC).isoformat(timespec='milliseconds')} {machine}: " + "\n".join(lines) + "\n"
        with self._lock:
            if self.path is None:
                self.entries.append(entry)
                return
            try:
                make_store(self.path.parent)
                flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW
                with open(os.open(self.path, flags, 0o600), "w", encoding="utf-8") as file:
                    file.write(entry)
            except OSError as error:
                raise HostError(f"{self.path}: can't write the audit log: {error.strerror}") from error
