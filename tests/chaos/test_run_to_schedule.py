"""Conversion of a scenario's run to a schedule."""

from __future__ import annotations

import json
from dataclasses import asdict

import pytest

from fenceline.chaos.run_to_schedule import schedule_of_run
from fenceline.chaos.schedule import ScheduleError, check_schedule, dump_schedule, parse_schedule, topology_of
from fenceline.faults import make_fault
from fenceline.model.documents import parse_yaml
from fenceline.model.event import Event
from fenceline.model.load import dump_topology, load_topology


def at(seconds, kind, **data):
    return Event(round(seconds * 1e9), "scenario", None, kind, data)


def fault(number, seconds, name, **parameters):
    """Return the events of a fault that is confirmed half a second after it begins."""
    return [
        at(seconds, "fault.begin", id=number, fault=name, params=asdict(make_fault(name, **parameters)), impact={}),
        at(seconds + 0.1, "fault.injected", id=number),
        at(seconds + 0.5, "fault.confirmed", id=number),
    ]


READY = at(10, "ready", service="web")
EVENTS = [
    READY,
    *fault(1, 11, "network-cut", node="rs-01", networks="heartbeat"),
    at(15.5, "fault.healed", id=1),
    at(16, "fault.begin", id=2, fault="hang", params={"node": "rs-01"}, impact={}),
    at(16, "fault.unconfirmed", id=2, reason="refused"),
    *fault(3, 17.25, "power-off", node="rs-02"),
    at(29.75, "healing"),
    at(33, "fault.healed", id=3),
    at(40, "scenario.end"),
]


def save_run(folder, events, **run_info):
    (folder / "run.json").write_text(json.dumps({"seed": 7, "driver": "auto", "driver_used": "uml"} | run_info))
    (folder / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in events))
    return folder


def test_faults_keep_their_times_and_durations(tmp_path):
    changes = {"fencing": {"action": "off"}}
    schedule = schedule_of_run(save_run(tmp_path, EVENTS, given={"topology": "web-iscsi", "changes": changes}))
    assert [(action.fault, action.parameters["node"], action.at, action.lasts) for action in schedule.actions] == [
        ("network-cut", "rs-01", 1.0, 4.0),
        ("power-off", "rs-02", 7.25, None),
    ]
    assert (schedule.topology, schedule.changes, schedule.seed, schedule.driver, schedule.length) == (
        "web-iscsi",
        changes,
        7,
        "uml",
        20,
    )
    check_schedule(schedule, topology_of(schedule), "it")
    assert parse_schedule(parse_yaml(dump_schedule(schedule)), "it") == schedule


def test_a_run_without_a_topology_name_uses_its_saved_copy(tmp_path):
    assert topology_of(schedule_of_run(save_run(tmp_path, EVENTS))) == load_topology("web-iscsi")


@pytest.mark.parametrize(
    ("events", "message"),
    [([at(1, "broken")], "never became ready"), ([READY, at(20, "healing")], "no fault was injected")],
)
def test_a_run_without_faults_is_refused(tmp_path, events, message):
    with pytest.raises(ScheduleError, match=message):
        schedule_of_run(save_run(tmp_path, events))


def test_a_merged_fault_in_the_log_of_1_0_becomes_its_successor(tmp_path):
    parameters = {"sender": "rs-01", "receiver": "rs-02", "networks": ["heartbeat"], "percent": 20.0}
    begin = at(11, "fault.begin", id=1, fault="link-loss", params=parameters, impact={})
    events = [READY, begin, at(11.1, "fault.injected", id=1), at(40, "scenario.end")]
    (action,) = schedule_of_run(save_run(tmp_path, events)).actions
    assert (action.fault, action.parameters) == ("one-way", parameters)
