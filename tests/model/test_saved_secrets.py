"""Saved settings show no secret, stay valid, and get their secrets back for their owner."""

from __future__ import annotations

import json
import shutil

import pytest

from fenceline.model.load import TOPOLOGY_DIR, load_topology, parse_topology
from fenceline.model.private_files import private_folder
from fenceline.model.saved_secrets import MissingSecretError, hide, masked, masked_setting, reveal
from fenceline.model.setting_paths import merged


def dumped(name):
    return json.loads(load_topology(name).model_dump_json())


@pytest.mark.parametrize("name", [path.stem for path in sorted(TOPOLOGY_DIR.glob("*.yaml"))])
def test_a_shipped_topology_is_saved_as_it_is(name):
    assert masked(topology := dumped(name)) == topology


@pytest.mark.parametrize("secret", ["MRK7x9-long", "q7z", "web", "1", "admin", "yes", "a b'c"])
@pytest.mark.parametrize(
    "settings",
    [
        lambda secret: {"login": {"user": "app", "password": secret}},
        lambda secret: {"iscsi_client": {"chap": ["app", secret]}},
        lambda secret: {"fencing": {"extra": {"ipmi": {"passwd": secret}}}},
        lambda secret: {"provision": {"variables": {"users": [{"password": secret}]}}},
        lambda secret: {"provision": {"arguments": ["--password", secret]}},
        lambda secret: {"actions": [{"with": {"key": "password", "value": secret}}]},
        lambda secret: {"services.db.group.0.login.password": secret},
    ],
)
def test_a_password_is_hidden_whatever_its_value(tmp_path, settings, secret):
    assert masked(settings(secret)) == settings("...")
    assert hide(settings(secret), tmp_path) == settings("~secret-1~")
    assert reveal(settings("~secret-1~"), tmp_path) == settings(secret)


@pytest.mark.parametrize("secret", ["MRK7x9-long", "q7z", "web"])
@pytest.mark.parametrize(
    "text",
    [
        'net {{ shared-secret "{}"; }}',
        "auth_pass {}\n",
        "node.session.auth.password = {}\n",
        "ipmitool -U admin -P {} power status",
        "url = postgres://app:{}@db/app",
    ],
)
def test_a_password_in_a_file_is_masked(text, secret):
    settings = {"name": "web", "files": {"/etc/a.conf": text.format(secret)}}
    assert masked(settings) == {"name": "web", "files": {"/etc/a.conf": text.format("...")}}


def test_a_password_is_masked_where_the_topology_repeats_it():
    settings = {"login": {"password": "q7z"}, "setup": ["tool init q7z", "tool /srv/q7z"]}
    assert masked(settings)["setup"] == ["tool init ...", "tool /srv/q7z"]


@pytest.mark.parametrize("password", ["web", "rs-01", "1", "30s", "nginx", "www", "/srv/www", "pacemaker", "ipmi"])
def test_a_password_that_equals_a_name_changes_nothing_else(tmp_path, password):
    def with_password(value):
        return merged(dumped("web-iscsi"), {"fencing": {"extra": {"ipmi": {"passwd": value}}}})

    assert hide(with_password(password), tmp_path) == with_password("~secret-1~")


def test_a_topology_with_hidden_secrets_is_valid(tmp_path):
    records = {
        "write": {"http": "POST /add?password=MRKa7x9&n=@record@", "headers": {"Authorization": "Bearer MRKb7x9z"}},
        "read": {"http": "/all?api_key=MRKc7x9"},
    }
    resource = {"kind": "resource", "agent": "systemd:app", "port": 81, "probe": {"http": "/"}, "records": records}
    raw = dumped("web-iscsi")
    raw["services"]["web"]["group"][-1] = resource
    raw["guest"]["sources"] = ["deb https://app:MRKd7x9@mirror.invalid/debian bookworm main"]
    hidden = hide(json.loads(parse_topology(raw, "raw").model_dump_json()), tmp_path)
    assert "MRK" not in parse_topology(hidden, "hidden").model_dump_json() and "@record@" in json.dumps(hidden)


@pytest.mark.parametrize(
    ("setting", "shown"),
    [
        ("services.db.group.0.login.password=1", "services.db.group.0.login.password=..."),
        ("--set=services.db.iscsi_client.chap=[app, q7z]", "--set=services.db.iscsi_client.chap=..."),
        ("/etc/app.conf=auth_pass q7z", "/etc/app.conf=..."),
        ("stack.token=3s", "stack.token=3s"),
        ("--force", "--force"),
    ],
)
def test_a_setting_with_a_secret_is_masked(setting, shown):
    assert masked_setting(setting) == shown


def test_settings_without_a_secret_leave_no_file(tmp_path):
    assert hide({"stack": {"token": "3s"}}, tmp_path) == {"stack": {"token": "3s"}}
    assert not list(tmp_path.iterdir())


def test_another_user_is_told_which_secret_is_missing(tmp_path):
    hidden = hide({"changes": {"login": {"password": "q7z"}}}, tmp_path)
    shutil.rmtree(private_folder(tmp_path))
    with pytest.raises(MissingSecretError, match=r"changes\.login\.password .* ask the owner"):
        reveal(hidden, tmp_path)


def test_a_scenario_refuses_a_mark_for_a_password(context):
    context._cluster = None
    with pytest.raises(MissingSecretError, match="stack.properties.password: .* write its value"):
        context.bring_up("web-iscsi", "web", {"stack": {"properties": {"password": "~secret-1~"}}})
