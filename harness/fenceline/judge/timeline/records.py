"""The numbered records that a client appends to a service, and reads back from it.

The file or table that holds them is the ledger. Each entry of ``ReadBack.records`` starts with the record's number and
the node that wrote it, or with None and the text of a malformed line.
"""

from __future__ import annotations

from itertools import groupby, pairwise

from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.requests import WRITES
from fenceline.model.event import ReadBack, Request


def writes_to(history: History, service: str) -> list[Request]:
    """Return all appends to ``service``."""
    return [write for write in history.of(Request, kind=WRITES) if write.service == service]


def reads_of(history: History, service: str, kind: str = "ledger.read") -> list[ReadBack]:
    """Return the successful reads of the ledger of ``service``, or with the kind "ledger.unread" the failed ones."""
    return [read for read in history.of(ReadBack, kind=kind) if read.service == service]


def acknowledged_before(history: History, read: ReadBack) -> list[Request]:
    """Return the appends that were acknowledged before ``read`` was requested."""
    return [write for write in writes_to(history, read.service) if write.ok and write.t_ns < read.sent_ns]


def missing_from(history: History, read: ReadBack) -> list[Request]:
    """Return the acknowledged appends that ``read`` lacks."""
    present = {number for number, _, _ in read.records}
    return [write for write in acknowledged_before(history, read) if write.id not in present]


def lost_records(history: History, service: str) -> list[Request]:
    """Return the acknowledged appends that were missing from the last read of the ledger of ``service``."""
    return [write for read in reads_of(history, service)[-1:] for write in missing_from(history, read)]


def lost_series(lost: list[Request], acknowledged: list[Request]) -> list[tuple[list[Request], Request | None]]:
    """Return each unbroken series of ``lost`` writes among the ``acknowledged`` ones, with the write after it."""
    lost_ids = {write.id for write in lost}
    series = [(is_lost, list(writes)) for is_lost, writes in groupby(acknowledged, lambda write: write.id in lost_ids)]
    return [(writes, first(after)) for (is_lost, writes), (_, after) in pairwise([*series, (False, [])]) if is_lost]


def recovery_point(history: History, service: str) -> dict[str, float] | None:
    """Return the acknowledged "writes" that ``service`` lost, and the "seconds" of its longest loss.

    Return None if its records were never read back.
    """
    for read in reads_of(history, service)[-1:]:
        lost = missing_from(history, read)
        series = lost_series(lost, acknowledged_before(history, read))
        windows = [Span(writes[0].t_ns, writes[-1].t_ns) for writes, _ in series]
        return {"writes": len(lost), "seconds": max((window.seconds for window in windows), default=0.0)}
    return None
