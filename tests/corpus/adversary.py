"""Attacks on the judge with the corpus's real logs.

- Reference: no failover time is below that of an independent calculation, and no PASS exceeds its budget unexempted.
- Each exemption is needed: without it, some log does not pass, as it is or as a generated schedule.
- Added faults: a survivable fault of the catalogue that changed nothing in the log does not excuse an overrun.
- Mutation: harm that is planted in a passing log must give FAIL, unless a named exemption covers it.
- Expectations: a shorter deadline, an earlier action or a planted fencing fails one that was met.
- Metamorphic: a change that alters nothing of importance must not change the verdict. Worse timeouts, and brief
  or unrelated faults, must not excuse more downtime than they can have cost.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import Any

from pydantic import BaseModel

from fenceline.core.clock import SECOND
from fenceline.core.errors import FencelineError
from fenceline.faults import make_fault
from fenceline.impacts.common_impacts import services_slowed
from fenceline.judge import INVARIANTS, History, check, judge
from fenceline.judge.exemptions.downtime import counted_downtime
from fenceline.judge.exemptions.registry import EXEMPTIONS
from fenceline.judge.expectations.decision import decide, outcomes
from fenceline.judge.timeline.incidents import incidents
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.event import Event, PoweredOff, View
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement, Verdict
from tests.corpus import reference_downtime, runs
from tests.judge.added_faults import catalogue, is_survivable_addition
from tests.judge.logs import as_generated
from tests.judge.seeded_defects import DEFECTS, LogSpan, stretched, thinned
from tests.judge.seeded_defects.__main__ import judge_defect
from tests.judge.seeded_defects.log_span import shifted

#: The seeded defects (``tests.judge.seeded_defects``) that are planted in every passing log that they fit.
_DEFECTS = ("second mount", "records are lost", "fenced without a cause")
_STRETCHED = "outage past the budget"
_LIVENESS = "failover budget"
#: The seconds of steady state that are inserted after the cluster is ready, and at the end.
_ROOM_S = 70.0
_ROUNDING_S = 0.001
#: The number of faults that are drawn for each log that exceeds its budget.
_ADDED_FAULTS = 12

Log = tuple[list[Event], Topology]


@dataclass
class Results:
    """What the attacks found in some runs.

    Attributes:
        needed: The exemptions without which a check failed.
        mutations: The number of trials by (harm, outcome). The outcome is a verdict or the name of an exemption.
        relations: The number of trials by metamorphic relation.
        defects: A description of each wrong verdict.
    """

    needed: Counter[str] = field(default_factory=Counter)
    mutations: Counter[tuple[str, str]] = field(default_factory=Counter)
    relations: Counter[str] = field(default_factory=Counter)
    defects: list[str] = field(default_factory=list)

    def __add__(self, other: Results) -> Results:
        return Results(*(mine + theirs for mine, theirs in zip(vars(self).values(), vars(other).values(), strict=True)))

    def report(self) -> tuple[str, bool]:
        """Return the results as text, and whether the judge withstood all attacks."""
        INVARIANTS.load()
        unproven = sorted(name for name in EXEMPTIONS if not self.needed[name])
        unneeded = [f"no log needs the exemption {name!r}: add one, or delete it" for name in unproven]
        outcomes: dict[str, list[str]] = defaultdict(list)
        for (harm, outcome), count in self.mutations.most_common():
            outcomes[harm].append(f"{count} {outcome}")
        caught = sum(count for (_, outcome), count in self.mutations.items() if outcome == Verdict.FAIL)
        lines = [
            "logs that need each exemption: "
            + ", ".join(f"{name} {count}" for name, count in self.needed.most_common()),
            f"planted harm: {caught} of {self.mutations.total()} gave FAIL",
            *(f"  {harm}: {', '.join(counts)}" for harm, counts in sorted(outcomes.items())),
            "harmless changes: " + ", ".join(f"{name} {count}" for name, count in self.relations.items()),
            *unneeded,
            *self.defects,
        ]
        return "\n".join(lines), not (unneeded or self.defects)


def attack(archive: Path) -> Results:
    """Run all attacks on one run of the corpus."""
    events, topology = runs.load(archive)
    # An expected violation would turn FAIL into PASS.
    events = [event for event in events if not (event.kind == "expect" and "invariant" in event.data)]
    results, judgement = Results(), judge(events, topology)
    results.defects += (f"{archive.name}: {text}" for text in flattering_figures(events, topology, judgement))
    needed = set(_needed_exemptions(events, topology, judgement.results))
    if not _is_generated(events):
        generated = as_generated(events)
        needed.update(_needed_exemptions(generated, topology, [check(_LIVENESS, History(generated, topology))]))
    results.needed.update(needed)
    for fault, verdict in _added_faults(thinned(events), topology, Random(archive.name)):
        results.relations["added fault"] += 1
        if verdict is Verdict.PASS:
            results.defects.append(f"{archive.name}: PASS with the added fault {fault}")
    for harm, verdict in _unmet_expectations(History(events, topology)):
        results.mutations[harm, verdict] += 1
        if verdict is Verdict.PASS:
            results.defects.append(f"{archive.name}: an expectation is met in spite of the planted harm {harm!r}")
    log = _with_room(events, topology), topology
    judgement = judge(*log)
    for relation in _RELATIONS:
        if changed := relation(*log):
            results.relations[relation.__name__.replace("_", " ")] += 1
            if (after := judge(*changed)).verdict is not judgement.verdict:
                change = f"{judgement.verdict} ({judgement.reason}) became {after.verdict} ({after.reason})"
                results.defects.append(f"{archive.name}: {relation.__name__}: {change}")
    if judgement.verdict is Verdict.PASS:
        for harm, outcome in _mutations(LogSpan(tuple(log[0]), topology), judgement, Random(archive.name)):
            results.mutations[harm, outcome] += 1
            if outcome == Verdict.PASS:
                results.defects.append(f"{archive.name}: PASS in spite of the planted harm {harm!r}")
    for relation, excess_s in _excuses(*log, judgement):
        results.relations[relation] += 1
        if excess_s > _ROUNDING_S:
            results.defects.append(f"{archive.name}: {relation} excused {excess_s:.3f} s too much")
    return results


def flattering_figures(events: list[Event], topology: Topology, judgement: Judgement) -> Iterator[str]:
    """Yield each way in which ``judgement`` is kinder than the reference calculation over the raw ``events``."""
    raw = [{"kind": event.kind, "t_ns": event.t_ns, "data": event.data} for event in events]
    for service, down in reference_downtime.down_intervals(raw).items():
        incidents = [incident for incident in judgement.incidents if incident.service == service]
        exempt = [
            (use.start_ns, use.end_ns)
            for check_name, use in judgement.exemptions
            if check_name == _LIVENESS and use.service in (None, service)
        ]
        excused = reference_downtime.covered([*down, *reference_downtime.covered(exempt, times=1)], times=2)
        if down and not incidents:
            yield f"{service} has no incident, but was down for {reference_downtime.seconds(down):.3f} s"
        # Every instant of the run counts for one incident.
        borders_ns = [0, *(incident.start_ns - SECOND // 10 for incident in incidents[1:]), FOREVER]
        for incident, window in zip(incidents, pairwise(borders_ns), strict=False):
            certain_s = reference_downtime.seconds(down, *window) - incident.plus_minus
            if incident.seconds < certain_s:
                yield f"{service} was down for at least {certain_s:.3f} s, not {incident.seconds:.3f} s"
            required_s = certain_s - reference_downtime.seconds(excused, *window)
            if judgement.verdict is Verdict.PASS and required_s > topology.services[service].failover_budget:
                yield f"PASS, though {service} was down for {required_s:.3f} s outside all exemptions"


def _needed_exemptions(events: list[Event], topology: Topology, results: Iterable[CheckResult]) -> Iterator[str]:
    passed = [result for result in results if result.verdict is Verdict.PASS]
    for name in {use.name for result in passed for use in result.exemptions}:
        history = History(events, topology, disabled_exemptions={name})
        users = (result.check for result in passed if any(use.name == name for use in result.exemptions))
        if not all(check(user, history).found_nothing for user in users):
            yield name


def _is_generated(events: list[Event]) -> bool:
    return any(event.kind == "chaos" for event in events)


def _added_faults(events: list[Event], topology: Topology, random: Random) -> Iterator[tuple[str, Verdict]]:
    """Yield the budget's verdict for each of some faults that are added to an overrun, in a generated schedule."""
    events = events if _is_generated(events) else as_generated(events)
    history = History(events, topology)
    result = check(_LIVENESS, history)
    overruns = [problem for problem in result.problems if problem.kind.startswith(("over-budget", "never-returned"))]
    if result.verdict is not Verdict.FAIL or not overruns:
        return
    service, start_ns = str(overruns[0].service), overruns[0].start_ns
    faults = [fault for fault in catalogue(topology, service) if is_survivable_addition(history, service, fault)]
    for fault in random.sample(faults, min(_ADDED_FAULTS, len(faults))):
        begin_ns = random.choice((history.first_fault_ns, start_ns + SECOND))
        added = fault.events(begin_ns, random.choice((None, begin_ns + 20 * SECOND)), is_generated=True)
        yield str(fault), check(_LIVENESS, History([*events, *added], topology)).verdict


def _with_room(events: list[Event], topology: Topology) -> list[Event]:
    """Return the log with fewer repetitions, and with steady state before the first fault and after the recovery."""
    events = thinned(events)
    if all(service.active == "one" for service in topology.services.values()):  # otherwise only writes count
        for kind in ("recovery", "ready"):
            events = stretched(events, kind, _ROOM_S) if any(event.kind == kind for event in events) else events
    return events


# -- mutations --


def _mutations(span: LogSpan, judgement: Judgement, random: Random) -> Iterator[tuple[str, str]]:
    """Yield (harm, outcome) for each kind of harm that fits into the passing log ``span``."""
    for defect in (defect for defect in DEFECTS if defect.name in _DEFECTS):
        for trial in judge_defect(span, defect, random, draws=1):
            yield defect.name, trial.run_verdict
    outage = max(judgement.failovers, key=lambda outage: outage.seconds, default=None)
    if outage is None or span.topology.services[outage.service].active == "all":
        return
    down = Span(
        outage.start_ns + 1, outage.start_ns + to_ns(span.topology.services[outage.service].failover_budget + 5)
    )
    if down.end_ns < span.history.end_ns:
        result = check(_LIVENESS, History(_unanswered(span.events, outage.service, down), span.topology))
        uses = (use for use in result.exemptions if use.service == outage.service and use.end_ns in Span(down.start_ns))
        exemption = max(uses, key=lambda use: use.seconds, default=None)
        yield _STRETCHED, f"exempt ({exemption.name})" if exemption and result.found_nothing else result.verdict


def _unmet_expectations(history: History) -> Iterator[tuple[str, Verdict]]:
    """Yield (harm, verdict) for each change that must keep an expectation from being met."""
    for expectation, outcome in outcomes(history):
        data, at_ns = expectation.data, outcome.observation.at_ns
        if expectation.seconds is not None and expectation.mode == "eventually":
            taken_s = expectation.seconds if at_ns is None else Span(expectation.since_ns, at_ns).seconds
            # The cluster's reaction comes later by as much as the action comes earlier.
            earlier = {"since_ns": expectation.since_ns - to_ns(expectation.seconds + 1)}
            if taken_s > 0:
                yield (
                    "shorter deadline",
                    decide(history, replace(expectation, data=data | {"seconds": taken_s / 2})).verdict,
                )
            if at_ns is None or at_ns > expectation.earliest_ns + SECOND:
                yield "earlier action", decide(history, replace(expectation, data=data | earlier)).verdict
        if expectation.predicate == "not fenced":
            node = expectation.arguments.get("node") or history.topology.cluster_nodes[0]
            fencing = PoweredOff(t_ns=expectation.t_ns, node=node, why="fence")
            yield (
                "fencing in the window",
                decide(History([*history.events, fencing], history.topology), expectation).verdict,
            )


def _unanswered(events: Iterable[Event], service: str, span: Span) -> Iterator[Event]:
    for event in events:
        is_hit = event.kind == "reply" and event.data["service"] == service and event.t_ns in span
        yield replace(event, node=None, data=event.data | {"ok": False, "sender": None}) if is_hit else event


# -- changes that must not excuse downtime --


def _excuses(events: list[Event], topology: Topology, judgement: Judgement) -> Iterator[tuple[str, float]]:
    """Yield each change, with the seconds of downtime that it excused beyond what it can have cost."""
    outages = (outage for incident in judgement.failovers for outage in incident.outages if outage.failed_share == 1)
    outage = max(outages, key=lambda outage: outage.seconds, default=None)
    if outage is None:
        return
    name, start_ns = outage.service, outage.start_ns
    # Only a generated schedule has excuses.
    events = events if _is_generated(events) else as_generated(events)
    # Without a budget, every second that is excused would improve some verdict.
    service = topology.services[name].model_copy(update={"failover_budget": 0.0})
    strict = topology.model_copy(update={"services": topology.services | {name: service}})
    counted_s, _ = _blamed_s(events, strict, name)
    brief = _fault(start_ns, (), Impact(stopped=frozenset({name})), lasts_s=0.1)
    yield "brief obstacle", counted_s - 0.1 - _blamed_s([*events, *brief], strict, name)[0]
    if service.active == "one" and outage.owner_before != outage.owner_after and outage.seconds > 2:
        slow = _fault(start_ns + SECOND, (), services_slowed([name], 600), lasts_s=outage.seconds - 2)
        yield "slow link during a takeover", counted_s - _blamed_s([*events, *slow], strict, name)[0]
    before, after = (
        _blamed_s(_redeclared(events, each), each, name) for each in (strict, _with_worse_timeouts(strict))
    )
    yield "worse timeouts", max(old_s - new_s for old_s, new_s in zip(before, after, strict=True))


def _blamed_s(events: list[Event], topology: Topology, service: str) -> tuple[float, float]:
    """Return the seconds of downtime that rule out PASS, and those that rule out UNKNOWN too."""
    history = History(events, topology)
    parts = [counted_downtime(history, incident) for incident in incidents(history, service)]
    return sum(part.seconds for part in parts), sum(part.seconds - part.undecided_s for part in parts)


def _with_worse_timeouts(topology: Topology) -> Topology:
    """Return ``topology`` with ten times its timeouts for fencing, storage paths, bonds and forming a cluster."""

    def longer(value: Any, key: str = "") -> Any:
        if isinstance(value, BaseModel):
            return value.model_copy(update={name: longer(item, name) for name, item in value})
        if isinstance(value, dict):
            return {name: longer(item) for name, item in value.items()}
        is_timeout = key.endswith(("timeout", "interval", "deadline", "grace"))
        return 10 * value if is_timeout and isinstance(value, int | float) else value

    keys = "fencing", "storage", "networks", "form_deadline"
    return topology.model_copy(update={key: longer(getattr(topology, key), key) for key in keys})


def _redeclared(events: list[Event], topology: Topology) -> list[Event]:
    """Return ``events`` with the impacts that their faults declare for ``topology``."""

    def redeclared(begin: Event) -> Event:
        try:
            impact = make_fault(begin.data["fault"], **begin.data["params"]).impact(topology)
        except FencelineError:  # a command, or a fault of an older version
            return begin
        return replace(begin, data=begin.data | {"impact": impact.as_dict()})

    return [redeclared(event) if event.kind == "fault.begin" else event for event in events]


# -- metamorphic relations. Each returns the changed log, or None if it does not apply. --


def shifted_in_time(events: list[Event], topology: Topology) -> Log:
    """The run's clock started a day earlier."""
    return [shifted(event, 86_400 * SECOND) for event in events], topology


def renamed_nodes(events: list[Event], topology: Topology) -> Log:
    """The nodes have other names, which sort the other way round."""
    names = {node: f"host{99 - index}" for index, node in enumerate(sorted(topology.nodes))}
    pattern = re.compile(rf"(?<!\w)({'|'.join(map(re.escape, names))})(?!\w)")

    def renamed(text: str) -> str:
        return pattern.sub(lambda match: names[match[0]], text)

    lines = renamed("\n".join(event.to_json() for event in events)).split("\n")
    return list(map(Event.from_json, lines)), Topology.model_validate_json(
        renamed(topology.model_dump_json(exclude_unset=True))
    )


def fault_on_another_service(events: list[Event], topology: Topology) -> Log | None:
    """There is one more service, without observable resources, and a lasting fault disturbs it and slows it down."""
    history = History(events, topology)
    if not topology.stack.manages_resources or not topology.services or not history.has("fault.confirmed"):
        return None
    unrelated = {"group": (), "after": (), "colocated_with": (), "apart_from": (), "active": "one"}
    service = next(iter(topology.services.values())).model_copy(update=unrelated)
    impact = services_slowed(["unrelated"], 600) | Impact(disturbed=frozenset({"unrelated"}))
    changed = topology.model_copy(update={"services": topology.services | {"unrelated": service}})
    return [*events, *_fault(history.first_fault_ns, (), impact)], changed


def earlier_reboot(events: list[Event], topology: Topology) -> Log | None:
    """An idle member was rebooted and rejoined, long before the first fault."""
    history, members = History(events, topology), topology.cluster_nodes
    start_ns = history.ready_ns + 5 * SECOND
    down = Span(start_ns, start_ns + 10 * SECOND)
    busy = {held.node for held in history.held_any(all_resource_keys(topology)) if held.span.touches(down)}
    views = [view for node in members if (view := history.last(View, node, start_ns)) and view.quorate]
    node = next((node for node in members if node not in busy), None)
    if (
        node is None
        or len(views) < len(members)
        or not start_ns + 60 * SECOND < history.first_fault_ns < history.end_ns
    ):
        return None

    def event(after_s: float, source: str, at_node: str, kind: str, **data: object) -> Event:
        return Event(start_ns + to_ns(after_s), source, at_node, kind, data)

    peers = [view for view in views if view.node != node]
    reboot = [
        *_fault(start_ns, (node,), Impact(left=frozenset({node})), gone_with=[node], is_generated=False),
        event(1, "guest", node, "quorum", quorate=False, members=[]),
        *(
            event(1, "guest", view.node, "quorum", quorate=True, members=sorted(view.members - {node}))
            for view in peers
        ),
        event(2, "machine", node, "power.off", why="reboot"),
        event(2, "machine", node, "power.on"),
        event(8, "guest", node, "agent.start"),
        event(9, "guest", node, "quorum", quorate=False, members=[node]),
        *(event(10, "guest", view.node, "quorum", **view.data) for view in views),
    ]
    return [*(event for event in events if event.node != node or event.t_ns not in down), *reboot], topology


def _fault(t_ns: int, targets: tuple[str, ...], impact: Impact, **ending: object) -> list[Event]:
    begin = {"id": "added", "fault": "added", "targets": list(targets), "impact": impact.as_dict(), **ending}
    begin.setdefault("is_generated", True)  # a written fault would end the excuses of a generated schedule
    stages = (Event(t_ns, "fault", None, kind, {"id": "added"}) for kind in ("fault.injected", "fault.confirmed"))
    return [Event(t_ns, "fault", None, "fault.begin", begin), *stages]


_RELATIONS: tuple[Callable[[list[Event], Topology], Log | None], ...] = (
    shifted_in_time,
    renamed_nodes,
    fault_on_another_service,
    earlier_reboot,
)
