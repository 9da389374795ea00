"""Events lose their secrets, and nothing that the judge decides by."""

from __future__ import annotations

import json
import re

import pytest

from fenceline.core.masking import KnownSecrets
from fenceline.judge.expectations.clients import _TIMEOUT_PREFIXES
from fenceline.judge.verdict import judge, load_run
from fenceline.model.event import Step
from fenceline.model.event_masking import masked_event, secrets_of_run
from fenceline.model.saved_secrets import masked
from fenceline.observe.log import EventLog
from tests.corpus import runs


@pytest.mark.parametrize(
    ("secret", "text", "shown"),
    [
        ("q7z", "login with q7z failed, as in 'q7z'.", "login with ... failed, as in '...'."),
        ("tiger", "tiger /srv/tiger tiger-01 tigers tiger=1 <tiger>", "... /srv/tiger tiger-01 tigers tiger=1 <tiger>"),
        ("4711", "pin 4711 after 0.4711 s, 14711", "pin ... after 0.4711 s, 14711"),
        ("web", "web on rs-01: password: web, mysql -pweb", "web on rs-01: password: ..., mysql -p..."),
        ("1", "call=1 rc=1 password=1 attempt 1", "call=1 rc=1 password=... attempt 1"),
        ("MRK7x9", "aMRK7x9b", "a...b"),
    ],
)
def test_a_short_secret_is_masked_where_it_can_be_told_from_other_text(secret, text, shown):
    assert KnownSecrets([secret], public=["web"]).remove(text) == shown


def test_the_keys_of_operations_and_settings_stay():
    text = "call=6 key=remote1_monitor_0 op_key=web-vip_start_0; config-change key=stonith-timeout value=5"
    assert KnownSecrets().remove(f"{text} key=Zq7x001abc") == f"{text} key=..."


@pytest.mark.parametrize(
    "step",
    [
        'the command "PGPASSWORD={} psql -l" is run on the standby',
        'the command "mysql -p{} -e status" is run on the standby',
        'the property "api-token" of the cluster is changed to "{}"',
    ],
)
def test_the_secret_of_a_step_is_masked_from_then_on(step):
    log = EventLog()
    log.add(Step(text=step.format("MRK7x9"), status="begin"))
    log.record("fault", None, "fault.confirmed", {"id": "1", "evidence": {"said": ["no login with MRK7x9"]}})
    assert log.events()[0].text == step.format("...")
    assert log.events()[1].data["evidence"] == {"said": ["no login with ..."]}


def test_the_event_of_a_plug_in_keeps_its_ordinary_words():
    log = EventLog()
    log.secrets.add(["MRK7x9", "tiger"])
    log.record("plugin", None, "my.login", {"state": "tiger", "reply": "denied: MRK7x9"})
    assert log.events()[0].data == {"state": "tiger", "reply": "denied: ..."}


def test_no_password_hides_that_a_request_timed_out():
    secrets = secrets_of_run({})
    secrets.add(" ".join(_TIMEOUT_PREFIXES).replace(",", "").split())
    assert tuple(map(secrets.remove, _TIMEOUT_PREFIXES)) == _TIMEOUT_PREFIXES


@pytest.mark.integration
@pytest.mark.parametrize("name", list(runs.archives())[::40])
def test_the_results_stay_even_if_every_word_of_a_run_is_a_password(tmp_path, name):
    files = runs.unpack(runs.archives()[name])
    for file, text in files.items():
        (tmp_path / file).write_text(text)
    events, topology = load_run(tmp_path)
    secrets = secrets_of_run(json.loads(topology.model_dump_json()))
    secrets.add(set(re.findall(r"\b[A-Za-z][\w-]*|\b\d{1,3}\b", files["events.jsonl"])))
    masked_events = [masked_event(event, secrets, lambda params: masked(params, secrets)) for event in events]
    before, after = judge(events, topology), judge(masked_events, topology)
    assert masked_events != events
    assert [(each.check, each.verdict) for each in after.results] == [
        (each.check, each.verdict) for each in before.results
    ]
    assert [each.seconds for each in after.incidents] == [each.seconds for each in before.incidents]
