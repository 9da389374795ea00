"""The event log of a cluster that stands for hours: what only says again and again that all is as before is thinned.

Good replies every few milliseconds are what fills a log, and a judge needs them where something happens, and otherwise
only to know that somebody asked. Here a repetition is kept if it comes within ``AROUND_NS`` of anything that is none
(before it or after it), or if somebody waits for an event; of all others one of each kind a minute. So every outage,
move, fencing and fault has all that was seen around it, to the same event as in a full log. An event ``quiet`` says at
the end of a stretch that it was one: who was heard in it all the time, which services were asked, and which records
were acknowledged.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable, Iterable
from pathlib import Path
from typing import Any

from fenceline.core.clock import HOST_CLOCK, SECOND, Clock
from fenceline.model.event import Event
from fenceline.observe.log import EventLog, Predicate

#: For so long (ns) before and after anything that happens all is kept. The judge looks at the 3 s before an outage
#: (``fenceline.judge.timeline.outages``), which shows 1 s after it began, when the first question is given up.
AROUND_NS = 6 * SECOND
#: Of what is repeated in a quiet stretch one is kept in each time of this length (ns); of failures none.
APART_NS = 60 * SECOND
#: Who comes all the time, and then not for so long (ns), has fallen silent. (Less than ``AROUND_NS``: his last word is
#: not left out yet.)
SILENT_NS = 4 * SECOND
#: A repetition that is so much (ns) later than the one before it, or took so long, is none: to the judge an answer of
#: more than a second is as good as none, and nothing that was quicker is an outage.
_GAP_NS = SECOND * 9 // 10


def _took_long(event: Event) -> bool:
    return event.t_ns - event.data.get("sent_ns", event.t_ns) > _GAP_NS


_ANSWER = (lambda event: (event.data.get("service"), event.data.get("to")),
           lambda event: (event.data.get("ok"), event.node, event.data.get("status"), _took_long(event)))
#: By the kind of event: of what it tells (apart from its node and source), and what of it would be news.
_REPEATED: dict[str, tuple[Callable[[Event], Hashable], Callable[[Event], Hashable]]] = {
    "reply": _ANSWER,
    "reply.routed": _ANSWER,
    "tick": (lambda event: event.node, lambda event: None),
    "arp": (lambda event: event.data.get("ip"),
            lambda event: (event.node, event.data.get("mac"), event.data.get("how"))),
    "write": (lambda event: (event.data.get("lun"), event.data.get("export")), lambda event: event.node),
    "append": _ANSWER,
    "host.waited": (lambda event: None, lambda event: None),
}
_STEADY = ("reply", "reply.routed", "tick")  # come all the time


def _is_passing(event: Event) -> bool:
    """Whether it is kept, and nothing happened all the same: a daemon's line, or that somebody asked how things are."""
    return event.kind in ("log", "state") or (event.kind.startswith("bmc.") and event.data.get("action") == "status")


class ThinLog(EventLog):
    """An event log without what is repeated far from anything that happens. ``left_out`` counts what is not in it.

    Its file is not in the order of arrival: what was held back follows what it was before."""

    def __init__(self, path: Path | None = None, clock: Clock = HOST_CLOCK) -> None:
        self.left_out = 0
        self._waiting = 0
        self._forget()
        super().__init__(path, clock)

    def _forget(self) -> None:
        self._held: deque[Event] = deque()
        self._last: dict[Hashable, tuple[Hashable, int]] = {}  # by what it is about: what was told, and when (ns)
        self._sampled: dict[Hashable, int] = {}  # in which time of ``APART_NS`` one was kept
        self._dense_until = self._looked_at = 0  # ns
        self._quiet: dict[str, Any] | None = None  # what will be said of the present stretch

    def switch(self, path: Path | None) -> None:
        with self._changed:
            self._forget()
            super().switch(path)

    def wait_for(self, predicate: Predicate, within: float, what: str,
                 since_ns: int = 0) -> tuple[Event, float]:
        """As in any log: whoever waits sees what was held back since then, and from now on everything."""
        with self._changed:
            self._waiting += 1
            for event in self._released(since_ns):
                self._append(event)
        try:
            return super().wait_for(predicate, within, what, since_ns)
        finally:
            with self._changed:
                self._waiting -= 1

    def _kept(self, event: Event) -> Iterable[Event]:
        if _is_passing(event):
            return [event]
        about, silent = self._about(event), self._silent(event.t_ns)
        if about is None or self._is_news(event, about) or silent:
            self._dense_until = max(self._dense_until, event.t_ns + AROUND_NS)
            for one in silent:  # told once; whoever comes again is news
                self._last.pop(one)
            return [*self._released(event.t_ns - AROUND_NS), event]
        when = event.t_ns // APART_NS
        if self._waiting or event.t_ns <= self._dense_until or (
                self._sampled.get(about) != when and event.data.get("ok", True)):
            self._sampled[about] = when
            return [event]
        if self._quiet is None:
            self._quiet = {"since_ns": event.t_ns, "records": {},
                           "nodes": sorted(who for kind, who in self._last if kind == "tick"),
                           "services": sorted({who[0] for kind, who in self._last if kind == "reply"})}
        self._held.append(event)
        while self._held[0].t_ns < event.t_ns - AROUND_NS:
            self._leave_out(self._held.popleft())
        return []

    def _leave_out(self, event: Event) -> None:
        """For good. Of records there remain the first and the last number: all between them were acknowledged, or have
        an event of their own."""
        self.left_out += 1
        if event.kind == "append":
            first, last = self._quiet["records"].get(event.data["service"], (event.data["id"],) * 2)
            self._quiet["records"][event.data["service"]] = [min(first, event.data["id"]), max(last, event.data["id"])]

    def _released(self, since_ns: int) -> list[Event]:
        """What is held back and was stamped since then; what is older is left out for good."""
        found = [event for event in self._held if event.t_ns >= since_ns]
        for event in self._held:
            if event.t_ns < since_ns:
                self._leave_out(event)
        if self._quiet is not None:
            until = found[0] if found else self._held[-1]
            found.insert(0, Event(until.t_ns, "scenario", None, "quiet", self._quiet))
            self._quiet = None
        self._held.clear()
        return found

    def _silent(self, now_ns: int) -> list[Hashable]:
        """Who came all the time, and has fallen silent: looked for once a second."""
        if now_ns - self._looked_at < SECOND:
            return []
        self._looked_at = now_ns
        return [about for about, (_, at_ns) in self._last.items()
                if about[0] in _STEADY and now_ns - at_ns > SILENT_NS]

    @staticmethod
    def _about(event: Event) -> Hashable | None:
        repeated = _REPEATED.get(event.kind)
        return None if repeated is None else (event.kind, repeated[0](event))

    def _is_news(self, event: Event, about: Hashable) -> bool:
        told = _REPEATED[event.kind][1](event)
        before = self._last.get(about)
        self._last[about] = (told, event.t_ns)
        if before is None or before[0] != told:
            return True
        # a stretch of failures is one thing, however it is strewn
        return event.t_ns - before[1] > _GAP_NS and event.kind.startswith("reply") and bool(event.data.get("ok"))
