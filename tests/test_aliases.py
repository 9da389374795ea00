"""Former names give the same results as the current ones, and appear in no help text or schema."""

from __future__ import annotations

import hashlib
import json
from types import SimpleNamespace

import pytest
import yaml

from fenceline.chaos.findings.baseline import Entry
from fenceline.chaos.findings.finding import Violation
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.outcome import Outcome, outcome_from_json, outcome_to_json
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import Profile, families, load_profile
from fenceline.chaos.schedule import Schedule, parse_schedule, topology_of
from fenceline.cli import make_parser
from fenceline.core import aliases
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.verdict import judge
from fenceline.model import declared_daemons
from fenceline.model.event import Event
from fenceline.model.load import (
    TopologyError,
    dump_topology,
    load_run_topology,
    load_topology,
    load_with_overrides,
)
from fenceline.model.topology_errors import topology_schema
from fenceline.model.verdict import Verdict
from fenceline.reference.commands import all_parsers
from fenceline.report.history import topology_series_key
from fenceline.scenario.feature_checks import is_fenceline_step
from fenceline.steps.patterns import phrase

VIP = {"kind": "vip", "address": "192.168.98.244"}


def web_group(**resource):
    return {"services": {"web": {"group": [VIP, {"kind": "resource", "agent": "lsb:x", "port": 80, **resource}]}}}


def former_topology(document):
    return aliases.with_former_keys(document, aliases.TOPOLOGY_KEYS)


def all_keys(value):
    if isinstance(value, dict):
        return {*value, *(key for item in value.values() for key in all_keys(item))}
    return {key for item in value for key in all_keys(item)} if isinstance(value, list) else set()


@pytest.fixture(scope="module")
def topology():
    """A topology whose dump has every renamed key."""
    changes = {"stack": {"ping": {"hosts": ["client"]}}, **web_group(probe={"http": "/"}, probe_interval="1s")}
    return load_with_overrides("web-iscsi", (), changes, "the test")


def test_a_saved_topology_with_former_keys_is_the_same_topology(topology, tmp_path):
    former = former_topology(yaml.safe_load(dump_topology(topology)))
    assert {path.rpartition(".")[2] for path in aliases.TOPOLOGY_KEYS} <= all_keys(former)
    (tmp_path / "topology.yaml").write_text(yaml.safe_dump(former, sort_keys=False))
    assert load_run_topology(tmp_path) == topology


def test_the_history_puts_runs_with_former_and_current_keys_into_one_series(topology):
    current = dump_topology(topology)
    former = yaml.safe_dump(former_topology(yaml.safe_load(current)), sort_keys=False).encode()
    expected = hashlib.sha256(former).hexdigest()[:16]
    assert topology_series_key(current.encode()) == topology_series_key(former) == expected


@pytest.mark.parametrize(("in_file", "in_override"), [("watch", "monitor_interval"), ("monitor_interval", "watch")])
def test_an_override_replaces_a_key_of_the_other_spelling(in_file, in_override, tmp_path):
    document = yaml.safe_load(dump_topology(load_topology("web-iscsi")))
    del document["fencing"]["monitor_interval"]
    document["fencing"][in_file] = 5
    (path := tmp_path / "web.yaml").write_text(yaml.safe_dump(document, sort_keys=False))
    assert load_with_overrides(str(path), (), {"fencing": {in_override: 7}}, "the test").fencing.monitor_interval == 7


def test_both_spellings_in_one_mapping_are_refused():
    with pytest.raises(TopologyError, match="ask: there is no such field"):
        load_with_overrides("web-iscsi", (), web_group(probe={"http": "/"}, ask={"command": "true"}), "the test")


@pytest.mark.parametrize("key", ["ask", "probe"])
def test_neither_spelling_of_a_probe_command_runs_without_permission(key):
    schedule = parse_schedule({"topology": "web-iscsi", "changes": web_group(**{key: {"command": "true"}})}, "test")
    with pytest.raises(TopologyError, match=r"group\.1\.probe\.command: this runs code on the host"):
        topology_of(schedule)


@pytest.mark.parametrize(("declared", "given"), [("ask", "probe"), ("probe", "ask")])
def test_a_resource_overrides_a_declared_probe_of_the_other_spelling(declared, given, monkeypatch):
    monkeypatch.setattr(declared_daemons, "DAEMONS", SimpleNamespace(find=lambda name: {declared: {"http": "/a"}}))
    for override, path in (({}, "/a"), ({given: {"http": "/b"}}, "/b")):
        changed = load_with_overrides("web-iscsi", (), web_group(daemon="mine", **override), "the test")
        assert changed.services["web"].probe_request == path


def test_the_schema_has_only_the_current_topology_keys():
    keys = all_keys(topology_schema())
    assert set(aliases.TOPOLOGY_KEYS.values()) <= keys
    assert not {path.rpartition(".")[2] for path in aliases.TOPOLOGY_KEYS} & keys


@pytest.mark.parametrize(
    ("kind", "document"),
    [
        ("profile", Profile(families={"node": 1}, mode="any", max_active=3, share_unhealed=0.5)),
        ("schedule", Schedule(topology="web-iscsi", mode="survivable", full_length=True)),
        ("plan", Plan(topologies=("web-iscsi",), hang_timeout=5, min_decided=3)),
    ],
)
def test_chaos_files_accept_former_keys(kind, document):
    former_keys = {path.partition(".")[2] for path in aliases.CHAOS_KEYS if path.startswith(kind)}
    former = aliases.with_former_keys(json.loads(document.model_dump_json()), aliases.CHAOS_KEYS, kind)
    assert former_keys <= set(former)
    assert type(document).model_validate(former) == document
    assert not former_keys & set(document.model_json_schema()["properties"])


def test_the_hash_that_seeds_a_campaign_is_that_from_before_the_renames():
    assert load_profile("everything").key == "b70f9257770a"


@pytest.mark.parametrize(("former", "current"), aliases.FAULT_FAMILIES.items())
def test_a_former_family_generates_the_same_schedule(former, current):
    web = load_topology("web-iscsi")
    first, second = (ScheduleGenerator(web, Profile(families={name: 1})).generate(1, 60) for name in (former, current))
    assert first == second and first.actions
    assert former not in families()


@pytest.mark.parametrize(("former", "current"), aliases.INVARIANTS.items())
def test_a_former_invariant_name_works_in_steps_options_logs_and_findings(former, current):
    assert current in INVARIANTS and former not in INVARIANTS
    assert phrase('"(?P<invariant>.+)" holds').parse_arguments(f'"{former}" holds') == {"invariant": current}
    assert make_parser().parse_args(["chaos", "shrink", "s", "--invariant", former]).invariant == current

    def verdicts(name):
        events = [Event(1, "scenario", None, "expect", {"break": name})]
        return [(result.verdict, result.reason) for result in judge(events, load_topology("web-iscsi")).results]

    assert verdicts(former) == verdicts(current) != verdicts("no such invariant")

    saved = outcome_to_json(Outcome(Verdict.FAIL, "", (former,), violations=(Violation(former, "x"),)))
    assert outcome_from_json(saved).all_violations == (Violation(current, "x"),)
    assert list(Entry(reason="x", topologies=["x"], causes=["hang"], violations={former: ["x"]}).violations) == [
        current
    ]


COMMAND_LINES = {
    "--promise": "chaos shrink s {} recovery",
    "--patience": "worker s {}=5s",
    "--stand-in": "adopt cib.xml {0} a {0} b",
    "--lasts": "sweep s {} 5s --fault hang",
    "--most": "sweep s {} 5 --fault hang",
    "--anyway": "replay run --until 1s {}",
}


@pytest.mark.parametrize(("former", "current"), aliases.OPTIONS.items())
def test_a_former_option_is_accepted_and_not_shown(former, current):
    parser = make_parser()
    first, second = (parser.parse_args(COMMAND_LINES[former].format(name).split()) for name in (former, current))
    assert first == second
    help_text = "".join(command.format_help() for command in all_parsers(parser))
    assert current in help_text and former not in help_text


def test_a_step_may_take_the_context_by_its_former_name():
    assert is_fenceline_step(SimpleNamespace(step_func=lambda fenceline_scene: None))
