"""What somebody else does to a standing cluster, as he says it.

Between ``begin`` and ``end`` the log has him as a fault that may do anything: the cluster is judged for safety only.
"""

from __future__ import annotations

import re
import threading
from typing import Any

from fenceline.core.errors import ClusterError
from fenceline.model.common_impacts import manual_changes
from fenceline.observe.log import EventLog

_NAME = re.compile(r"\S(.{0,78}\S)?")


class Notes:
    """The notes in the ``log`` of ``cluster``."""

    def __init__(self, cluster: Any, log: EventLog) -> None:
        self._cluster, self._log = cluster, log
        self._lock = threading.Lock()
        self._count = 0
        self._open: dict[str, str] = {}  # name: the id of its fault

    @property
    def open(self) -> tuple[str, ...]:
        """Who is at work."""
        return tuple(self._open)

    def begin(self, name: str) -> None:
        """``name`` begins.

        Raises:
            ClusterError: it can't name anybody, or has begun already.
        """
        if not _NAME.fullmatch(name):
            raise ClusterError(f"{name!r} can't name who is at work: 1 to 80 characters, no space at either end")
        with self._lock:
            if name in self._open:
                raise ClusterError(f"{name!r} has begun already; end it first: fenceline note end {name!r}")
            self._count += 1
            told = self._open[name] = f"note {self._count}"
            self._tell("fault.begin", told, fault=name, targets=[], params={}, outsider=True,
                       cost=manual_changes(self._cluster.topology).as_dict())
            self._tell("fault.injected", told)
            self._tell("fault.confirmed", told, evidence={"note": "somebody said so"})

    def end(self, name: str) -> None:
        """``name`` is done: from now on everything is owed again.

        Raises:
            ClusterError: it has not begun.
        """
        with self._lock:
            told = self._open.pop(name, None)
            if told is None:
                raise ClusterError(f"{name!r} has not begun; at work: {', '.join(self._open) or 'nobody'}")
            self._tell("fault.healed", told, evidence={"note": "somebody said so"})

    def _tell(self, kind: str, told: str, **data: Any) -> None:
        self._log.record("fault", None, kind, {"id": told} | data)
