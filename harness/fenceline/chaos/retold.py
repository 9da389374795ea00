"""The schedule that a scenario's run comes to: its faults, at the times at which they came and were healed. So what was
written as a feature, or seen on machines in real time, can be swept, shrunk and played again as an episode can."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

from fenceline.chaos.schedule import Schedule, ScheduleError, parse_schedule
from fenceline.core.clock import SECOND
from fenceline.faults import FAULTS
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import build_history
from fenceline.judge.verdict import load_run
from fenceline.model.run_folder import read_run_facts, reporting_bad_events


def schedule_of_run(folder: Path) -> Schedule:
    """The schedule of the scenario that was played in the run ``folder``; it lasts until that had settled. What its
    steps did otherwise than by a fault is not in it.

    Raises:
        ScheduleError: it is no run, its cluster never was ready, or no fault was injected.
        TopologyError: its topology can't be read.
    """
    try:
        facts = read_run_facts(folder)
        events, topology = load_run(folder)
    except FileNotFoundError as error:
        raise ScheduleError(f"{folder}: neither a schedule nor a run is in it: name a schedule's file, or the run "
                            "folder of an episode or of a scenario") from error
    except (OSError, ValueError) as error:
        raise ScheduleError(f"{folder}: its run can't be read: {error}") from error
    ready = next((event for event in events if event.kind == "ready"), None)
    if ready is None:
        raise ScheduleError(f"{folder}: its cluster never was ready: there is no course to play again")
    # what is healed from then on is not the scenario's doing: every run ends so
    end_ns = next((event.t_ns for event in events if event.kind == "healing"), events[-1].t_ns)
    with reporting_bad_events(folder):
        actions = tuple(_action(record, ready.t_ns, end_ns) for record in fault_records(build_history(events, topology))
                        if record.name in FAULTS and record.injected_ns is not None)
        length_s = math.ceil((end_ns - ready.t_ns) / SECOND)
    if not actions:
        raise ScheduleError(f"{folder}: no fault was injected in it: there is nothing to play again")
    given = facts.get("given") or {"topology": str((folder / "topology.yaml").absolute())}
    return parse_schedule({
        **given, "service": ready.data.get("service"), "seed": facts.get("seed"),
        "driver": facts.get("driver_used", facts.get("driver")), "length": length_s,
        "stays": True, "actions": actions}, str(folder))


def _action(record: FaultRecord, ready_ns: int, end_ns: int) -> dict[str, Any]:
    lasts = None  # it stays
    if record.healed_ns is not None and record.healed_ns < end_ns:
        # an action lasts from when it is confirmed
        lasts = round(max(0, record.healed_ns - (record.confirmed_ns or record.injected_ns)) / SECOND, 6)
    return {
        "fault": record.name, "with": {name: value for name, value in record.params.items() if value is not None},
        "at": round((record.begin.t_ns - ready_ns) / SECOND, 6), "for": lasts}
