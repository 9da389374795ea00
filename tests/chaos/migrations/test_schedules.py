"""The schedules of earlier releases open, and keep their meaning."""

import shutil
from pathlib import Path

import pytest

from fenceline.chaos.schedule import (
    ScheduleError,
    check_schedule,
    dump_schedule,
    load_schedule,
    parse_schedule,
    topology_of,
)
from fenceline.chaos.topology_key import topology_key
from fenceline.cli import make_parser
from fenceline.cli.commands.chaos import checked_schedule
from fenceline.core.project import current_project
from fenceline.faults import make_fault
from fenceline.model.documents import parse_yaml
from fenceline.model.installation.provision import Provision
from fenceline.model.load import dump_topology, load_topology
from fenceline.model.stored_data import FormatError
from tests.chaos.migrations.saved_files import SAVED, change_topology

KILL = "topology: web-iscsi\nactions:\n- {fault: service-kill, with: {node: rs-01, service: web}, at: 1s}\n"


def checked(path):
    return checked_schedule(make_parser().parse_args(["chaos", "replay", str(path)]), current_project())


def parsed(text):
    return parse_schedule(parse_yaml(text), "schedule.yaml")


def test_a_schedule_of_1_0_keeps_every_action_and_says_that_defaults_differ(capsys):
    saved = parse_yaml((SAVED / "1.0/schedule.yaml").read_text())["actions"]
    schedule = checked(SAVED / "1.0/schedule.yaml")
    assert len(schedule.actions) == len(saved) == 21
    for action, before in zip(schedule.actions, saved, strict=True):
        assert before["with"].items() <= action.parameters.items()
    assert [str(action).partition(": ")[2] for action in schedule.actions[1:6:2]] == [
        "packet-damage node=rs-01 network=heartbeat how=reordered, for 11.6 s",
        "packet-drop network=service kind=http, for 3.5 s",
        "packet-drop network=heartbeat kind=totem, for 3 s",
    ]
    assert "1.0.0 generated the schedule for web-iscsi, with other defaults" in capsys.readouterr().err
    assert parsed(dump_schedule(schedule)) == schedule


@pytest.mark.parametrize(
    ("fault", "parameters", "expected"),
    [
        ("fencing-off", "", {"name": "config-change", "key": "stonith-enabled", "value": "false"}),
        ("link-loss", "sender: rs-01, receiver: rs-02, networks: heartbeat", {"name": "one-way", "percent": 50}),
        ("packet-corrupt", "node: rs-01, network: service", {"how": "corrupted", "percent": 10}),
        ("packet-duplicate", "node: rs-01, network: service", {"how": "duplicated", "percent": 10}),
        ("packet-kind-drop", "network: heartbeat", {"name": "packet-drop", "kind": "totem", "percent": 100}),
    ],
)
def test_a_merged_fault_keeps_its_defaults(fault, parameters, expected):
    (action,) = parsed(f"topology: web-iscsi\nactions: [{{fault: {fault}, with: {{{parameters}}}, at: 1s}}]").actions
    made = make_fault(action.fault, **action.parameters)
    assert {name: getattr(made, name) for name in expected} == expected


@pytest.mark.parametrize(
    ("head", "lasts"),
    [("", None), ("fenceline: 2.0.0\n", None), ("fenceline: 1.0.0\n", 0), ("format: 3\nfenceline: 1.0.0\n", None)],
)
def test_only_a_kill_of_1_0_is_healed_at_once(head, lasts):
    assert parsed(dump_schedule(parsed(head + KILL))).actions[0].lasts == lasts


def test_the_release_that_ran_a_schedule_gives_it_its_meaning():
    (run := Path("run")).mkdir()
    (run / "run.json").write_text("{}")
    (run / "schedule.yaml").write_text(KILL)
    shutil.copy(SAVED.parents[1] / "model/saved_by_1_0/web-iscsi.yaml", run / "topology.yaml")
    assert load_schedule(run / "schedule.yaml").actions[0].lasts == 0

    (run / "schedule.yaml").write_text("fenceline: 1.0.0\n" + KILL)
    (run / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))
    assert load_schedule(run / "schedule.yaml").actions[0].lasts is None


def test_a_whole_number_of_1_0_stays_seconds():
    stack = topology_of(
        parsed("fenceline: 1.0.0\nchanges: {stack: {token: 15, migration_threshold: 12}}\n" + KILL)
    ).stack
    assert (stack.token, stack.migration_threshold) == (15, 12)


def test_an_action_that_cannot_be_converted_is_kept_and_listed(capsys):
    first, second = checked(SAVED / "1.0/remote.yaml").actions
    assert first.not_converted and not second.not_converted
    assert "skipped: at 1.5 s: component-stop" in capsys.readouterr().err


def test_a_schedule_of_2_0_with_haproxy_still_fits_its_topology(capsys):
    schedule = checked(SAVED / "2.0/schedule.yaml")
    saved = (SAVED / "2.0/schedule.yaml").read_text()
    assert dump_schedule(schedule) == "format: 3\n" + saved.replace("b9ad0802d523", schedule.topology_key)
    assert schedule.topology_key == topology_key(topology_of(schedule, current_project().topologies))
    assert "other defaults" not in capsys.readouterr().err


def test_a_schedule_of_2_0_is_still_refused_on_a_changed_topology():
    change_topology()
    with pytest.raises(ScheduleError, match="has changed since this schedule was generated"):
        checked(SAVED / "2.0/schedule.yaml")


def test_a_migration_reads_no_topology_that_the_user_has_not_named(tmp_path_factory, monkeypatch):
    foreign = shutil.copy(SAVED / "haproxy-keepalived.yaml", tmp_path_factory.mktemp("elsewhere"))
    Path("a.yaml").write_text(f"topology: {foreign}\ntopology_key: abc\n")
    monkeypatch.setattr("fenceline.chaos.schedule.load_with_overrides", lambda *_: pytest.fail("it was read"))
    assert load_schedule("a.yaml").topology_key == "abc"


def provisioned(folder, key, script="true"):
    folder.mkdir(exist_ok=True)
    (folder / "site.sh").write_text(script)
    topology = load_topology("web-iscsi")
    stack = topology.stack.model_copy(update={"config": f"/cache/{key}/config"})
    return topology.model_copy(update={"provision": Provision(script=str(folder / "site.sh"), key=key), "stack": stack})


def test_the_key_of_a_provisioned_topology_follows_its_script_and_not_the_release(project):
    key = topology_key(provisioned(project / "a", "a" * 16))
    assert topology_key(provisioned(project / "b", "b" * 16)) == key
    assert topology_key(provisioned(project / "a", "a" * 16, "false")) != key


def test_the_key_that_2_0_gave_a_provisioned_topology_is_dropped(project):
    raw = {"topology": "own", "topology_key": "abc"}
    assert parse_schedule(raw, "a.yaml", lambda raw: provisioned(project, "a" * 16)).topology_key is None


def test_a_newer_schedule_is_refused():
    with pytest.raises(FormatError, match=r"schedule\.yaml: this schedule has format 4.*upgrade Fenceline"):
        parsed("format: 4\n" + KILL)


def test_a_merged_fault_is_unknown_in_a_schedule_of_today():
    schedule = parsed("format: 3\ntopology: web-iscsi\nactions: [{fault: fencing-off, at: 1s}]")
    with pytest.raises(ScheduleError, match="no fault 'fencing-off'"):
        check_schedule(schedule, topology_of(schedule), "schedule.yaml")
