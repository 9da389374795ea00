"""Converts a scenario's saved run to a schedule, the timed list of faults that an episode runs.

The run can then be replayed, reduced to the faults that matter, or repeated with a second fault (``chaos sweep``).
"""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

from fenceline.chaos.migrations.schedules import logged_fault
from fenceline.chaos.schedule import Schedule, ScheduleError, parse_schedule
from fenceline.core.clock import SECOND
from fenceline.faults import FAULTS
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.verdict import load_run
from fenceline.model.event import Healing, Ready
from fenceline.model.run_folder import read_run_facts, reporting_bad_events
from fenceline.model.saved_secrets import reveal


def schedule_of_run(folder: Path, may_be_empty: bool = False) -> Schedule:
    """Return the faults of the run in ``folder`` as a schedule, with their original times.

    Steps that injected no fault are not included.

    Raises:
        ScheduleError: If the folder has no run, its cluster never became ready, or no fault was injected
            and the schedule must not be empty.
        TopologyError: If its topology cannot be read.
    """
    try:
        facts = read_run_facts(folder, for_replay=True)
        events, topology = load_run(folder, for_replay=True)
    except FileNotFoundError as error:
        raise ScheduleError(
            f"{folder}: contains neither a schedule nor a run: name a schedule file, or the run folder of an episode "
            "or a scenario"
        ) from error
    except (OSError, ValueError) as error:
        raise ScheduleError(f"{folder}: its run can't be read: {error}") from error
    ready = next((event for event in events if isinstance(event, Ready)), None)
    if ready is None:
        raise ScheduleError(f"{folder}: its cluster never became ready, so there is nothing to replay")
    # Every run ends by healing its remaining faults. That is not part of the schedule.
    end_ns = next((event.t_ns for event in events if isinstance(event, Healing)), events[-1].t_ns)
    history = History(events, topology)
    with reporting_bad_events(folder):
        # The history leaves out damaged events, and a replay without one of the faults would be another run.
        if damaged := history.malformed:
            raise ValueError(damaged[0].problem)
        injected = (record for record in fault_records(history) if record.injected_ns is not None)
        actions = tuple(_action(record, ready.t_ns, end_ns) for record in injected)
        actions = tuple(action for action in actions if action["fault"] in FAULTS)
        length_s = math.ceil((end_ns - ready.t_ns) / SECOND)
    if not actions and not may_be_empty:
        raise ScheduleError(f"{folder}: no fault was injected in this run, so there is nothing to replay")
    # "given" has the topology's name and overrides from the scenario's Given step.
    given = facts.get("given") or {"topology": str((folder / "topology.yaml").absolute())}
    fields = {
        **given,
        "service": ready.service,
        "seed": facts.get("seed"),
        "boot_seed": facts.get("boot_seed"),
        "driver": facts.get("driver_used", facts.get("driver")),
        "length": length_s,
        "full_length": True,
        "actions": actions,
    }
    return parse_schedule(reveal(fields, folder), str(folder))


def _action(record: FaultRecord, ready_ns: int, end_ns: int) -> dict[str, Any]:
    duration_s = None  # The fault stays active.
    if record.healed_ns is not None and record.healed_ns < end_ns:
        assert record.injected_ns is not None  # the caller skips other faults
        # An action's duration counts from its confirmation.
        duration_s = round(max(0, record.healed_ns - (record.confirmed_ns or record.injected_ns)) / SECOND, 6)
    fault, parameters = logged_fault(record.begin.fault, record.begin.params)
    return {
        "fault": fault,
        "with": {name: value for name, value in parameters.items() if value is not None},
        "at": round((record.begin.t_ns - ready_ns) / SECOND, 6),
        "for": duration_s,
    }
