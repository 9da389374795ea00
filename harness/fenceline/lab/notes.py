"""Implements ``cluster note``, which marks periods in which a person or another tool changes a running cluster.

Such a period is logged as a fault that may do anything, so only the safety invariants (such as no two mounts, and no
two owners of an address) are checked in it.
"""

from __future__ import annotations

import re
import threading

from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import ClusterError
from fenceline.impacts.common_impacts import changed_by_hand
from fenceline.model.event import FaultBegin, FaultConfirmed, FaultHealed, FaultInjected
from fenceline.observe.log import EventLog

_NAME = re.compile(r"\S(.{0,78}\S)?")


class Notes:
    """The marked periods in the ``log`` of ``cluster``."""

    def __init__(self, cluster: Cluster, log: EventLog) -> None:
        self._cluster, self._log = cluster, log
        self._lock = threading.Lock()
        self._count = 0
        self._open: dict[str, str] = {}  # The fault id of each open period, by name.

    @property
    def open(self) -> tuple[str, ...]:
        """The names of the periods that have not ended."""
        return tuple(self._open)

    def begin(self, name: str) -> None:
        """Start a period called ``name``.

        Raises:
            ClusterError: If the name is invalid, or that period has already begun.
        """
        if not _NAME.fullmatch(name):
            raise ClusterError(f"{name!r} is not a valid name: use 1 to 80 characters, without a space at either end")
        with self._lock:
            if name in self._open:
                raise ClusterError(f"{name!r} has begun already; end it first: fenceline cluster note end {name!r}")
            self._count += 1
            fault_id = self._open[name] = f"note {self._count}"
            impact = changed_by_hand(self._cluster.topology)
            self._log.add(FaultBegin(id=fault_id, fault=name, impact=impact, is_manual=True))
            self._log.add(FaultInjected(id=fault_id))
            self._log.add(FaultConfirmed(id=fault_id, evidence={"note": "somebody said so"}))

    def end(self, name: str) -> None:
        """End the period ``name``.

        Raises:
            ClusterError: If it has not begun.
        """
        with self._lock:
            fault_id = self._open.pop(name, None)
            if fault_id is None:
                raise ClusterError(f"{name!r} has not begun; open notes: {', '.join(self._open) or 'none'}")
            self._log.add(FaultHealed(id=fault_id, evidence={"note": "somebody said so"}))
