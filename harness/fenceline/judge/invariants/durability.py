"""Invariant: every acknowledged write is durable. It is read back exactly once and in order.

A client appends numbered records to a file or table, called the ledger, and logs an ``append`` event for each. Reading
the ledger back gives a ``ledger.read`` event, or a ``ledger.unread`` event if it fails. Each entry of the event's
``records`` starts with the record's number and the node that wrote it, or with None and the text of a malformed line.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import pairwise
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.invariants.drbd_replicas import allowed_loss
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import OFF, History
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: The timestamps of a power-off and of a request come from different threads, and may differ by this much.
SLACK_NS = SECOND // 10
#: A shared ledger is read through each node in turn, within this time.
READ_ROUND_NS = 60 * SECOND


@invariant(
    "durability",
    order=80,
    safety=True,
    violated_when=(
        "A write that the database or the ledger service (Fenceline's test application, which appends numbered records "
        "to a file) had acknowledged was missing, duplicated or out of order when the data was read back."
    ),
)
def durability(history: History) -> CheckResult:
    """Check that every record acknowledged before a read is in the ledger exactly once and in order.

    No record may appear twice, appear without having been sent, or carry the name of a node that was off at the time.

    An unacknowledged append may be present, missing or zero-filled. The result is UNKNOWN if acknowledged records were
    never read back. With asynchronous replication, the last records before a power cut may be lost as the DRBD protocol
    allows (``allowed_loss``). Such losses are counted but are no violation.
    """
    tally = Tally("durability")
    appends: dict[str, list[Event]] = defaultdict(list)
    for event in history.events_of("append"):
        appends[str(event.data.get("service"))].append(event)
    notes = []
    for service, events in appends.items():
        reads = [event for event in history.events_of("ledger.read") if event.data.get("service") == service]
        acknowledged = [event for event in events if event.data.get("ok")]
        for read in reads:
            _judge_read(history, tally, service, events, read)
        last_ns = max((event.data["sent_ns"] for event in reads), default=None)
        if acknowledged and (last_ns is None or all(event.t_ns > last_ns for event in acknowledged)):
            error = next(
                (
                    f": {event.data.get('error')}"
                    for event in reversed(history.events_of("ledger.unread"))
                    if event.data.get("service") == service
                ),
                "",
            )
            # This is also reached while a scenario is still running and its log is incomplete.
            tally.add(
                Verdict.UNKNOWN,
                history.end_ns,
                f"{len(acknowledged)} records of {service} were acknowledged and never read back{error}",
            )
        elif (failed_read := _last_failed_read(history, service, reads)) is not None:
            later = [
                event for event in acknowledged if last_ns is not None and last_ns < event.t_ns <= failed_read.t_ns
            ]
            if later:
                tally.add(
                    Verdict.UNKNOWN,
                    failed_read.t_ns,
                    f"{len(later)} records of {service} were acknowledged after it was read, and could not be read "
                    f"at {history.at(failed_read.t_ns)}: {failed_read.data.get('error')}",
                    failed_read,
                )
        checked = sum(event.t_ns <= (last_ns or 0) for event in acknowledged)
        note = f"{service}: {checked} acknowledged records are there, once and in order"
        lost = lost_records(history, service)
        if lost:
            allowance = allowed_loss(history, service, lost, acknowledged)
            note = (
                f"{service}: {len(lost)} of {checked} acknowledged records were lost ({_id_range(lost)}), which the "
                f"topology allows: {allowance.reason if allowance else ''}"
            )
        notes.append(note)
    return tally.result("; ".join(notes) or "not judged: no client wrote to a ledger")


def _last_failed_read(history: History, service: str, reads: list[Event]) -> Event | None:
    """Return the last attempt to read the ledger of ``service``, if it failed.

    A read in the middle of a scenario says nothing about later records. If several nodes are read, one success is
    enough.
    """
    last_ns = max((event.t_ns for event in reads), default=history.start_ns)
    if history.topology.services[service].active == "all":
        last_ns += READ_ROUND_NS
    return next(
        (
            event
            for event in reversed(history.by_kind.get("ledger.unread", ()))
            if event.data.get("service") == service and event.t_ns > last_ns
        ),
        None,
    )


def _judge_read(history: History, tally: Tally, service: str, appends: list[Event], read: Event) -> None:
    sent = {event.data["id"]: event for event in appends}
    first, newest = min(sent), max(sent) + 1  # one append may be in flight, without an event yet
    records = read.data.get("records") or []
    read_at = history.at(read.t_ns)
    end_marker: list[Any] = [None, "", None]
    for (number, text, _), (following, _, _) in pairwise([*records, end_marker]):
        if number is None and (verdict := _judge_line(text, following, sent)) is not Verdict.PASS:
            tally.add(
                verdict,
                read.t_ns,
                f"the ledger of {service}, read at {read_at}, has a line that nobody wrote: {text!r}",
                without_records(read),
            )
    written = [(number, node) for number, node, _ in records if number is not None and number >= first]
    for number, count in Counter(number for number, _ in written).items():
        if count > 1:
            tally.add(
                Verdict.FAIL,
                read.t_ns,
                f"record {number} of {service} is there {count} times, read at {read_at}",
                sent.get(number),
                without_records(read),
            )
        if number > newest:
            tally.add(
                Verdict.FAIL,
                read.t_ns,
                f"record {number} of {service} is there, and nobody wrote it",
                without_records(read),
            )
    acknowledged = _acknowledged_before(appends, read)
    lost = _missing(acknowledged, read)
    allowance = allowed_loss(history, service, lost, acknowledged)
    if lost and not (allowance and allowance.allowed):
        nodes = ", ".join(sorted({str(event.data.get("from")) for event in lost}))
        tally.add(
            Verdict.FAIL,
            lost[0].t_ns,
            f"{len(lost)} acknowledged records of {service} were lost ({_id_range(lost)}), acknowledged by {nodes} "
            f"from {history.at(lost[0].t_ns)} to {history.at(lost[-1].t_ns)}, missing at "
            f"{read_at}{'; ' + allowance.reason if allowance else ''}",
            *lost[:5],
            without_records(read),
        )
    _judge_thinned(history, tally, service, set(sent) | {number for number, _ in written}, read)
    _judge_order(
        history,
        tally,
        service,
        [sent[number] for number, _ in written if number in sent],
        {event.data["id"] for event in acknowledged},
        read,
    )
    for number, node in written:
        if number in sent:
            _judge_author(history, tally, service, sent[number], node, read)


def _judge_line(text: str, following: int | None, sent: dict[int, Event]) -> Verdict:
    """Judge a line that is not a record and precedes the record number ``following``.

    Zeros may take the place of an unacknowledged append, because an NFS client writes the next record behind the failed
    one. This log cannot show whether an append of an earlier scenario on the same cluster failed.
    """
    if set(text) != {"\0"} or following is None:
        return Verdict.FAIL
    if following <= min(sent):
        return Verdict.UNKNOWN
    return Verdict.PASS if following - 1 in sent and not sent[following - 1].data.get("ok") else Verdict.FAIL


def _judge_thinned(history: History, tally: Tally, service: str, known: set[int], read: Event) -> None:
    """Check the records that were acknowledged while the log dropped repetitive events, as it does in long runs.

    A ``quiet`` event keeps only their first and last number (``fenceline.observe.thin_log``). ``known`` holds the
    numbers that have an event or are in the ledger.
    """
    for quiet in history.by_kind.get("quiet", ()):
        first, last = quiet.data.get("records", {}).get(service, (1, 0))
        lost = [number for number in range(first, last + 1) if number not in known]
        if lost and quiet.t_ns < read.data["sent_ns"]:
            tally.add(
                Verdict.FAIL,
                quiet.t_ns,
                f"{len(lost)} acknowledged records of {service} were lost "
                f"({lost[0]}{f' to {lost[-1]}' if len(lost) > 1 else ''}), acknowledged before "
                f"{history.at(quiet.t_ns)}, missing at {history.at(read.t_ns)}",
                quiet,
                without_records(read),
            )


def _judge_order(
    history: History, tally: Tally, service: str, in_read_order: list[Event], acknowledged: set[int], read: Event
) -> None:
    """Check that a record precedes every record that was sent after its acknowledgement.

    ``in_read_order`` holds the append events in the order of the ledger.
    """
    newest: Event | None = None
    for append in in_read_order:
        if newest is not None and append.data["id"] in acknowledged and append.t_ns < newest.data["sent_ns"]:
            tally.add(
                Verdict.FAIL,
                read.t_ns,
                f"record {append.data['id']} of {service} comes after record {newest.data['id']}, read at "
                f"{history.at(read.t_ns)}",
                append,
                newest,
                without_records(read),
            )
            return
        if newest is None or append.data["sent_ns"] > newest.data["sent_ns"]:
            newest = append


def _acknowledged_before(appends: list[Event], read: Event) -> list[Event]:
    """Return the appends that were acknowledged before ``read`` was requested."""
    return [event for event in appends if event.data.get("ok") and event.t_ns < read.data["sent_ns"]]


def _missing(acknowledged: list[Event], read: Event) -> list[Event]:
    present = {number for number, _, _ in read.data.get("records") or ()}
    return [event for event in acknowledged if event.data["id"] not in present]


def _id_range(lost: list[Event]) -> str:
    return f"{lost[0].data['id']}" + (f" to {lost[-1].data['id']}" if len(lost) > 1 else "")


def lost_records(history: History, service: str) -> list[Event]:
    """Return the acknowledged appends that were missing from the last read of the ledger of ``service``."""
    reads = [event for event in history.events_of("ledger.read") if event.data.get("service") == service]
    appends = [event for event in history.events_of("append") if event.data.get("service") == service]
    return _missing(_acknowledged_before(appends, reads[-1]), reads[-1]) if reads else []


def _judge_author(history: History, tally: Tally, service: str, append: Event, node: str, read: Event) -> None:
    """Check that the node named in a record was not off when the record was sent."""
    sent_ns = append.data["sent_ns"]
    for interval in history.power.get(node, ()):
        if interval.value != OFF or interval.start.event is None:
            continue
        if interval.start.latest_ns + SLACK_NS < sent_ns and (
            interval.end is None or append.t_ns < interval.end.earliest_ns
        ):
            tally.add(
                Verdict.FAIL,
                append.t_ns,
                f"record {append.data['id']} of {service}, sent at "
                f"{history.at(sent_ns)}, bears the name of {node}, which was off since "
                f"{history.at(interval.start.latest_ns)}",
                interval.start.event,
                append,
                without_records(read),
            )


def without_records(read: Event) -> Event:
    """Return ``read`` with a count in place of its records, which would bloat the verdict."""
    data = {key: value for key, value in read.data.items() if key != "records"}
    return Event(
        read.t_ns,
        read.source,
        read.node,
        read.kind,
        data | {"records": len(read.data.get("records") or ())},
        read.late_ns,
    )
