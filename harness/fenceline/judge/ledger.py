"""What a service acknowledged is there afterwards: once, in order, and nothing from beyond the grave."""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import OFF, History
from fenceline.judge.registry import invariant
from fenceline.judge.replicas import allowance
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: What was given to a machine's card before it stopped may still be answered by what it did before: none, but stamps of
#: two threads differ by so much (ns).
SLACK_NS = SECOND // 10
#: A ledger that several nodes have is read through one after the other, within this (ns).
ROUND_NS = 60 * SECOND


@invariant("no lost acknowledgement", order=80, safety=True,
         violated_when="a record that the ledger service or the database acknowledged was not there afterwards, exactly "
                "once and in order")
def no_lost_acknowledgement(history: History) -> CheckResult:
    """Every record that was acknowledged before the ledger was read is in it exactly once and in order, no record is in
    it twice or was never written, and none that a node wrote is younger than that node's fencing.

    An append without an answer may be there, or not, or zeros. Acknowledgements that nobody read back leave it open.
    On a replica that is not synchronous the last ones before a power cut may be lost, as the topology's protocol has
    it (``replicas.allowance``): that is counted, and no break of the promise.
    """
    tally = Tally("no lost acknowledgement")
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
            why = next((f": {event.data.get('error')}" for event in reversed(history.events_of("ledger.unread"))
                        if event.data.get("service") == service), "")
            # while a scenario still runs, this is asked of a log that is not over
            tally.add(Verdict.UNKNOWN, history.end_ns, f"{len(acknowledged)} records of {service} were acknowledged "
                      f"and never read back{why}")
        elif (unread := _unread_since(history, service, reads)) is not None:
            later = [event for event in acknowledged if last_ns is not None and last_ns < event.t_ns <= unread.t_ns]
            if later:
                tally.add(Verdict.UNKNOWN, unread.t_ns, f"{len(later)} records of {service} were acknowledged after it "
                          f"was read, and could not be read at {history.at(unread.t_ns)}: {unread.data.get('error')}",
                          unread)
        checked = sum(event.t_ns <= (last_ns or 0) for event in acknowledged)
        note = f"{service}: {checked} acknowledged records are there, once and in order"
        lost = lost_records(history, service)
        if lost:
            excuse = allowance(history, service, lost, acknowledged)
            note = (f"{service}: {len(lost)} of {checked} acknowledged records are lost ({_span(lost)}), which the "
                    f"topology allows: {excuse.why if excuse else ''}")
        notes.append(note)
    return tally.result("; ".join(notes) or "not judged: no client wrote to a ledger")


def _unread_since(history: History, service: str, reads: list[Event]) -> Event | None:
    """The last try to read the ledger of ``service``, if nothing came of it: what was read in the middle of a scenario
    says nothing of what was acknowledged since. Where several nodes are asked, one that answered is enough."""
    last_ns = max((event.t_ns for event in reads), default=history.start_ns)
    if history.topology.services[service].active == "all":
        last_ns += ROUND_NS
    return next((event for event in reversed(history.by_kind.get("ledger.unread", ()))
                 if event.data.get("service") == service and event.t_ns > last_ns), None)


def _judge_read(history: History, tally: Tally, service: str, appends: list[Event], read: Event) -> None:
    sent = {event.data["id"]: event for event in appends}
    first, newest = min(sent), max(sent) + 1  # one may be under way, without its event yet
    records = read.data.get("records") or []
    at = history.at(read.t_ns)
    for (number, text, _), (following, _, _) in pairwise([*records, [None, "", None]]):
        if number is None and (verdict := _judge_line(text, following, sent)) is not Verdict.PASS:
            tally.add(verdict, read.t_ns, f"the ledger of {service}, read at {at}, has a line that nobody wrote: "
                      f"{text!r}", without_records(read))
    ours = [(number, node) for number, node, _ in records if number is not None and number >= first]
    for number, count in Counter(number for number, _ in ours).items():
        if count > 1:
            tally.add(Verdict.FAIL, read.t_ns, f"record {number} of {service} is there {count} times, read at {at}",
                      sent.get(number), without_records(read))
        if number > newest:
            tally.add(Verdict.FAIL, read.t_ns, f"record {number} of {service} is there, and nobody wrote it",
                      without_records(read))
    owed = _owed(appends, read)
    lost = _missing(owed, read)
    excuse = allowance(history, service, lost, owed)
    if lost and not (excuse and excuse.allowed):
        by = ", ".join(sorted({str(event.data.get("from")) for event in lost}))
        tally.add(Verdict.FAIL, lost[0].t_ns, f"{len(lost)} acknowledged records of {service} are lost "
                  f"({_span(lost)}), acknowledged by {by} from {history.at(lost[0].t_ns)} to "
                  f"{history.at(lost[-1].t_ns)}, missing at {at}{'; ' + excuse.why if excuse else ''}", *lost[:5],
                  without_records(read))
    _judge_quiet(history, tally, service, set(sent) | {number for number, _ in ours}, read)
    _judge_order(history, tally, service, [sent[number] for number, _ in ours if number in sent],
                 {event.data["id"] for event in owed}, read)
    for number, node in ours:
        if number in sent:
            _judge_author(history, tally, service, sent[number], node, read)


def _judge_line(text: str, following: int | None, sent: dict[int, Event]) -> Verdict:
    """Of a line that is no record, before the record ``following``. Zeros may stand in the place of an append that was
    not acknowledged: an NFS client writes the next one behind what it could not. Whether one of an earlier scenario on
    the same cluster was, this log does not tell."""
    if set(text) != {"\0"} or following is None:
        return Verdict.FAIL
    if following <= min(sent):
        return Verdict.UNKNOWN
    return Verdict.PASS if following - 1 in sent and not sent[following - 1].data.get("ok") else Verdict.FAIL


def _judge_quiet(history: History, tally: Tally, service: str, known: set[int], read: Event) -> None:
    """What was acknowledged in a quiet stretch has no events in the log of a cluster that stands for hours: only its
    first and last number (``fenceline.observe.thin_log``). ``known``: those with an event, or in the ledger."""
    for quiet in history.by_kind.get("quiet", ()):
        first, last = quiet.data.get("records", {}).get(service, (1, 0))
        lost = [number for number in range(first, last + 1) if number not in known]
        if lost and quiet.t_ns < read.data["sent_ns"]:
            tally.add(Verdict.FAIL, quiet.t_ns, f"{len(lost)} acknowledged records of {service} are lost ({lost[0]}"
                      f"{f' to {lost[-1]}' if len(lost) > 1 else ''}), acknowledged before {history.at(quiet.t_ns)}, "
                      f"missing at {history.at(read.t_ns)}", quiet, without_records(read))


def _judge_order(history: History, tally: Tally, service: str, stand: list[Event], acknowledged: set[int],
                 read: Event) -> None:
    """What was acknowledged before another record was even sent stands before it. ``stand``: as they were read."""
    newest: Event | None = None
    for append in stand:
        if newest is not None and append.data["id"] in acknowledged and append.t_ns < newest.data["sent_ns"]:
            tally.add(Verdict.FAIL, read.t_ns, f"record {append.data['id']} of {service} stands after record "
                      f"{newest.data['id']}, read at {history.at(read.t_ns)}", append, newest, without_records(read))
            return
        if newest is None or append.data["sent_ns"] > newest.data["sent_ns"]:
            newest = append


def _owed(appends: list[Event], read: Event) -> list[Event]:
    """What was acknowledged before ``read`` was asked for."""
    return [event for event in appends if event.data.get("ok") and event.t_ns < read.data["sent_ns"]]


def _missing(owed: list[Event], read: Event) -> list[Event]:
    there = {number for number, _, _ in read.data.get("records") or ()}
    return [event for event in owed if event.data["id"] not in there]


def _span(lost: list[Event]) -> str:
    return f"{lost[0].data['id']}" + (f" to {lost[-1].data['id']}" if len(lost) > 1 else "")


def lost_records(history: History, service: str) -> list[Event]:
    """The acknowledged appends that were not there when the ledger of ``service`` was last read."""
    reads = [event for event in history.events_of("ledger.read") if event.data.get("service") == service]
    appends = [event for event in history.events_of("append") if event.data.get("service") == service]
    return _missing(_owed(appends, reads[-1]), reads[-1]) if reads else []


def _judge_author(history: History, tally: Tally, service: str, append: Event, node: str, read: Event) -> None:
    """Who was off when a record was sent did not write it."""
    sent_ns = append.data["sent_ns"]
    for interval in history.power.get(node, ()):
        if interval.value != OFF or interval.start.event is None:
            continue
        if interval.start.latest_ns + SLACK_NS < sent_ns and (
                interval.end is None or append.t_ns < interval.end.earliest_ns):
            tally.add(Verdict.FAIL, append.t_ns, f"record {append.data['id']} of {service}, sent at "
                      f"{history.at(sent_ns)}, bears the name of {node}, which was off since "
                      f"{history.at(interval.start.latest_ns)}", interval.start.event, append, without_records(read))


def without_records(read: Event) -> Event:
    """The reading without its records: they would fill a verdict."""
    data = {key: value for key, value in read.data.items() if key != "records"}
    return Event(read.t_ns, read.source, read.node, read.kind, data | {"records": len(read.data.get("records") or ())},
                 read.late_ns)
