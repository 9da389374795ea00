"""The log of a run that went well, as material: what stood still when, so that a violation can be put there as the
witnesses would have told it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from random import Random
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge import build_history
from fenceline.judge.exemptions.expected_outages import is_expected
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, Interval, Key, resource_key
from fenceline.model.addressing import mac
from fenceline.model.impact import Impact
from fenceline.model.event import Event
from fenceline.model.topology import Service, Topology

#: What is asked, or told, again and again while nothing happens, and how often (ns) is enough for the judge.
STEADY = {"reply": SECOND // 10, "reply.routed": SECOND // 4, "tick": SECOND // 4, "arp": SECOND}
#: How late (ns) an agent tells: of a port, which it looks for, and of anything else, which it is told.
LATE_NS = {"listen": 120_000_000}
_LATE_NS = 20_000_000
#: A fault that has been over for so long (ns) is no excuse any more, of whatever cluster.
LONG_NS = 40 * SECOND
_NONE: frozenset = frozenset()


@dataclass(frozen=True)
class Scene:
    """A good log, and a time in it: from ``begin_ns`` to ``end_ns``, or to the end of the log (None)."""

    events: tuple[Event, ...]
    topology: Topology
    begin_ns: int = 0
    end_ns: int | None = None
    random: Random = field(default_factory=Random)

    @cached_property
    def history(self) -> History:
        """What the log tells as it is."""
        return build_history(self.events, self.topology)

    def at(self, begin_ns: int, end_ns: int | None, random: Random) -> Scene:
        """The same log, another time."""
        scene = replace(self, begin_ns=begin_ns, end_ns=end_ns, random=random)
        scene.__dict__["history"] = self.history
        return scene

    @property
    def until_ns(self) -> int:
        """The end of the time."""
        return self.history.log_end_ns if self.end_ns is None else self.end_ns

    # -- what stood still ------------------------------------------------------------------------------------------

    def up(self, node: str) -> bool:
        """Whether ``node`` executed and its agent was heard all the time."""
        if not any(piece.start.latest_ns < self.begin_ns and (piece.end is None or piece.end.latest_ns > self.until_ns)
                   and any(event.node == node and event.source == "guest"
                           for event in self.history.between(piece.start.latest_ns, self.begin_ns))
                   for piece in self.history.running_intervals(node)):
            return False
        return not any(event.node == node and self.begin_ns <= event.t_ns <= self.until_ns
                       for event in self.history.events_of("agent.start"))

    def held(self, key: Key) -> list[str]:
        """The nodes that held ``key`` all the time."""
        return [one.node for one in self.history.facts.get(key, ()) if self._lasts(one)]

    def _lasts(self, one: Interval) -> bool:
        return one.start.latest_ns < self.begin_ns and (one.end is None or one.end.latest_ns > self.until_ns)

    def free(self, *keys: Key) -> list[str]:
        """The nodes that were up and quorate all the time and held none of ``keys`` at any moment of it."""
        def touches(one: Interval) -> bool:
            return one.start.latest_ns <= self.until_ns and (one.end is None or one.end.latest_ns >= self.begin_ns)

        taken = {one.node for key in keys for one in self.history.facts.get(key, ()) if touches(one)}
        return [node for node in self.topology.cluster_nodes if node not in taken and self.up(node)
                and any(one.value and self._lasts(one) for one in self.history.quorum.get(node, ()))]

    def exclusive_keys(self) -> list[Key]:
        """What only one node may have."""
        return [key for service in self.topology.services.values() for key in keys_of(service)
                if service.active == "one" and key[1] not in self.topology.cluster_mountpoints
                and not (key[0] == "listen" and self.topology.stack.runs_everywhere)]

    def pairs(self, kind: str, one_only: bool = True) -> Iterator[tuple[Key, str, str]]:
        """(key, who held it all the time, who was up without it) for every part of a service of this ``kind``. Who has
        a mount need not execute."""
        for service in self.topology.services.values():
            for part in service.group:
                key = resource_key(part)
                if key and key[0] == kind and not (one_only and service.active == "all"):
                    for owner in (one for one in self.held(key) if kind == "mount" or self.up(one)):
                        yield from ((key, owner, node) for node in self.free(key) if node != owner)

    def served(self, service: str) -> bool:
        """Whether clients were answered all the time: then no fault kept it from that."""
        replies = [event for event in self.history.between(self.begin_ns - SECOND, self.until_ns)
                   if event.kind == "reply" and event.data.get("service") == service]
        return bool(replies) and all(event.data["ok"] for event in replies) and not self.expects(service)

    def expects(self, service: str) -> bool:
        """Whether the scenario itself expects ``service`` to be away at some time of this."""
        return any(is_expected(self.history, service, ns) for ns in (self.begin_ns, self.until_ns))

    def untouched(self, node: str) -> bool:
        """Whether all faults so far had to do with other members alone."""
        for record in fault_records(self.history):
            if record.begin.t_ns > self.until_ns:
                continue
            cost = record.impact
            others = cost.lost | cost.left | cost.unfit | cost.victims | {one for _, one in cost.unfit_for}
            rest = replace(cost, lost=_NONE, left=_NONE, unfit=_NONE, victims=_NONE, unfit_for=_NONE,
                           unfenceable=_NONE, devices_out=_NONE, disarmed=_NONE)
            if rest != Impact() or node in others or not others <= set(self.topology.cluster_nodes):
                return False
        return True

    def quiet(self) -> bool:
        """Whether every fault that began was over long before, so that it is no reason for anything."""
        return all(record.begin.t_ns > self.until_ns or (record.ended_ns is not None and record.ended_ns
                                                         < self.begin_ns - LONG_NS)
                   for record in fault_records(self.history))

    # -- what is told ------------------------------------------------------------------------------------------------

    def tell(self, t_ns: int, source: str, node: str | None, kind: str, /, **data: Any) -> Event:
        """One event, as late as its witness is."""
        late_ns = LATE_NS.get(kind, _LATE_NS) if source == "guest" else 0
        return Event(int(t_ns), source, node, kind, data, late_ns)

    def fact(self, t_ns: int, node: str, key: Key, there: bool) -> Event:
        """``node`` has ``key`` from then on, or has it no more."""
        kind, what = key
        data: dict[str, Any] = {
            "mount": {"mountpoint": what, "source": "/dev/sda", "fstype": "ext4", "mounted": there},
            "address": {"ip": what, "device": "eth1", "present": there},
            "listen": {"port": what, "present": there},
            "primary": {"resource": what, "role": "Primary" if there else "Secondary"}}[kind]
        return self.tell(t_ns, "guest", node, "drbd.role" if kind == "primary" else kind, **data)

    def holds(self, node: str, *keys: Key) -> list[Event]:
        """``node`` has ``keys`` for the time, one after the other."""
        found = [self.fact(self.begin_ns + index * 10_000_000, node, key, True) for index, key in enumerate(keys)]
        if self.end_ns is not None:
            found += [self.fact(self.end_ns + index * 10_000_000, node, key, False)
                      for index, key in enumerate(reversed(keys))]
        return found

    def claim(self, t_ns: int, node: str | None, ip: str, how: str = "reply") -> Event:
        """Somebody on the wire says that he has ``ip``."""
        address = "00:16:3e:00:00:66"
        if node:
            ways = self.topology.networks_with("service")
            address = mac(self.topology, node, next(one for one in ways if one in self.topology.networks_of(node)))
        return self.tell(t_ns, "wire", node, "arp", ip=ip, mac=address, how=how)

    def every(self, seconds: float) -> range:
        """Stamps in the time, so far apart."""
        return range(self.begin_ns, self.until_ns, round(seconds * SECOND))

    def but(self, is_gone: Callable[[Event], bool]) -> list[Event]:
        """The events without those that are gone."""
        return [event for event in self.events if not is_gone(event)]

    def within(self, event: Event) -> bool:
        """Whether ``event`` is of the time."""
        return self.begin_ns <= event.t_ns <= self.until_ns


def thinned(events: Iterable[Event]) -> list[Event]:
    """``events`` with fewer of those that say again what was said just before: a judge needs a tenth of the time."""
    last: dict[tuple, int] = {}
    found = []
    for event in sorted(events, key=lambda event: event.t_ns):
        if event.kind in STEADY and event.data.get("ok", True) and event.data.get("how") != "gratuitous":
            about = event.kind, event.node, event.data.get("service"), event.data.get("ip")
            if event.t_ns - last.get(about, -SECOND) < STEADY[event.kind] * 0.9:
                continue
            last[about] = event.t_ns
        elif event.kind == "reply":  # from here on each answer counts again
            last = {about: ns for about, ns in last.items() if about[0] != "reply"}
        if event.kind != "log":
            found.append(event)
    return found


def stretched(events: list[Event], kind: str, seconds: float) -> list[Event]:
    """``events``, which are sorted, as if everything had gone on for ``seconds`` after the first one of ``kind``. Only
    of what is asked and told all the time: who wrote does not."""
    place = next(index for index, event in enumerate(events) if event.kind == kind) + 1
    at_ns, more_ns = events[place - 1].t_ns, round(seconds * SECOND)
    last = {(event.kind, event.data.get("service"), event.data.get("ip"), event.kind == "tick" and event.node): event
            for event in events[:place] if event.kind in STEADY}
    found = [*events[:place], *(moved(event, more_ns) for event in events[place:])]
    for event in last.values():
        pause_ns = STEADY[event.kind]
        if at_ns - event.t_ns < max(3 * pause_ns, SECOND) and event.data.get("ok", True):
            found += [moved(event, by_ns) for by_ns in range(pause_ns, at_ns + more_ns - event.t_ns, pause_ns)]
    return sorted(found, key=lambda event: event.t_ns)


def moved(event: Event, by_ns: int) -> Event:
    """``event`` so much later."""
    data = {key: value + by_ns if key in ("sent_ns", "asked_ns") else value for key, value in event.data.items()}
    return replace(event, t_ns=event.t_ns + by_ns, data=data)


def keys_of(service: Service) -> list[Key]:
    """What a node holds that has ``service``."""
    return [key for part in service.group if (key := resource_key(part)) is not None]


# -- plants -----------------------------------------------------------------------------------------------------------

#: An altered log; nothing where the scene has no room for it.
Made = list[Event] | None


@dataclass(frozen=True)
class Plant:
    """What breaks one of ``promises`` where it lasts for ``least_s`` or more; longer than ``most_s`` is nothing new."""

    promises: tuple[str, ...]
    name: str
    make: Callable[[Scene], Made]
    least_s: float
    most_s: float


PLANTS: list[Plant] = []


def plant(*promises: str, least_s: float = 0.5, most_s: float = 20.0) -> Callable[[Callable[[Scene], Made]], None]:
    """Registers what breaks one of ``promises``: whatever fault is in force, or the function looks itself that none is
    a reason."""
    def mark(make: Callable[[Scene], Made]) -> None:
        PLANTS.append(Plant(promises, make.__name__.replace("_", " "), make, least_s, most_s))
    return mark


def add(scene: Scene, events: Iterable[Event]) -> Made:
    """The log with ``events``, if there are any."""
    new = list(events)
    return [*scene.events, *new] if new else None


def pick(scene: Scene, found: Iterable[Any]) -> Any:
    """One of ``found``, None if there is none."""
    some = sorted(found, key=str)
    return scene.random.choice(some) if some else None
