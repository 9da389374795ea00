"""What attach and provision read from a director whose keepalived.conf includes other files."""

from __future__ import annotations

import re

import pytest

from fenceline.attach import identity, keepalived_conf
from fenceline.attach.discovery import Member, configuration_files
from fenceline.attach.keepalived_conf import read_keepalived_conf
from fenceline.attach.settings import AttachError
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError
from tests.attach.stub_nodes import StubSession


def director(folder, files, name="lb1", arguments=r"-f\0E/keepalived.conf"):
    """Return the session of a director with ``files``. E/ stands for their folder, there and in its ``arguments``."""
    etc = folder / f"{name} etc[1]" if "E/" not in "".join(files.values()) else folder / f"{name}-etc"
    for path, text in files.items():
        (etc / path).parent.mkdir(parents=True, exist_ok=True)
        (etc / path).write_text(text.replace("E/", f"{etc}/"))
        (etc / path).chmod(0o755 if path.endswith(".sh") else 0o644)
    command_line = rf"keepalived\0{arguments}\0".replace("E/", f"{etc}/")
    stubs = {
        "cat": f"""case $1 in /proc/*) printf '{command_line}' ;; *) exec /bin/cat "$@" ;; esac""",
        "pgrep": "echo 7",
        "uname": f"echo {name}.example.org",
        "timeout": "false",  # there is no Pacemaker
    }
    return StubSession(name, folder, stubs)


def settings_of(session):
    return re.sub(r"#.*", "", read_keepalived_conf(session)).split()


def instance(name, number, priority):
    return (
        f"vrrp_instance {name} {{\n state BACKUP\n interface eth0\n virtual_router_id {number}\n priority {priority}\n"
        f" virtual_ipaddress {{\n  192.168.5.{number}/24\n }}\n}}\n"
    )


FILES = {
    "d/b.conf": "b",
    "d/a.conf": "a\n",
    "d/.hidden.conf": "hidden",
    "d/run.sh": "script",
    "d/sub/c": "c",
    "lb1": "1",
}


@pytest.mark.parametrize(
    ("main", "expected"),
    [
        ("first\ninclude E/d/*.conf\nlast", "first a b last"),
        ("include d/*", "a b"),
        ("block { include lb1\n}", "block { 1 }"),
        ("include d/{b,a}.conf  # in this order", "b a"),
        ("include {d/{sub/c,[b-z].conf},lb?}", "c b 1"),
        ("includer d/a.conf\nincludem d/b.conf\nincludew lb*\nincludeb {lb1}\n\tincludea d/sub/c", "a b 1 1 c"),
        ("#include lb1\ninclude_check lb1", "include_check lb1"),
        ("$DIR=d # the folder\ninclude ${_PWD}/${DIR}/a.conf\ninclude ${_INSTANCE}", "a 1"),
        ("@lb1 include d/a.conf\n@lb2 include d/b.conf\n@^lb2 own\n@^lb1 other", "a own"),
    ],
)
def test_each_form_of_include_is_followed(tmp_path, main, expected):
    assert settings_of(director(tmp_path, FILES | {"keepalived.conf": main})) == expected.split()


@pytest.mark.parametrize("pattern", ["missing", "none/*", "d", '"lb1"', "$(touch x);d/a.conf`touch x`"])
def test_an_include_that_matches_nothing_stays(tmp_path, pattern):
    text = read_keepalived_conf(director(tmp_path, FILES | {"keepalived.conf": f"includea {pattern}"}))
    assert text.splitlines()[-1] == f"includea {tmp_path}/lb1 etc[1]/{pattern}"
    assert not list(tmp_path.rglob("x"))


def test_a_path_is_relative_to_the_file_that_has_it(tmp_path):
    files = {"keepalived.conf": "include d/main\ninclude lb1", "d/main": "include sub/c\ninclude ../lb1"}
    assert settings_of(director(tmp_path, FILES | files)) == ["c", "1", "1"]


@pytest.mark.parametrize(
    "arguments", [r"-D\0-f\0E/other\0-i\0main", r"--use-file=E/other\0--config-id\0main", r"-nDfE/other\0-imain"]
)
def test_the_file_and_the_config_id_are_those_of_the_process(tmp_path, arguments):
    assert settings_of(director(tmp_path, {"other": "@main right\n@lb1 wrong"}, arguments=arguments)) == ["right"]


def test_the_usual_file_is_the_default(tmp_path, monkeypatch):
    (tmp_path / "usual").write_text("usual")
    monkeypatch.setattr(keepalived_conf, "_DEFAULT_FILE", str(tmp_path / "usual"))
    assert settings_of(director(tmp_path, {}, arguments="--dont-fork")) == ["usual"]


def test_files_that_include_each_other_are_refused(tmp_path):
    with pytest.raises(AttachError, match=r"keepalived\.conf:2: the files of lb1 include each other"):
        read_keepalived_conf(director(tmp_path, {"keepalived.conf": "\ninclude *.conf"}))


def test_endless_choices_are_refused(tmp_path):
    with pytest.raises(FencelineError, match=r"keepalived\.conf:1: .* too many choices"):
        read_keepalived_conf(director(tmp_path, {"keepalived.conf": "include " + "{a,b}" * 40}))


@pytest.mark.integration
@pytest.mark.parametrize("is_all_included", [True, False])
def test_the_addresses_in_included_files_are_tested(tmp_path, is_all_included):
    members = []
    for name, priority in {"lb1": 110, "lb2": 100}.items():
        web = instance("web", 50, priority)
        main = f"global_defs {{\n router_id {name}\n}}\n{'' if is_all_included else web}include E/conf.d/*.conf\n"
        files = {"keepalived.conf": main, "conf.d/db.conf": instance("db", 51, priority)}
        members.append(Member(director(tmp_path, files | {"conf.d/web.conf": web if is_all_included else ""}, name)))
    project = make_project(classify_sources([Source(*file) for file in configuration_files(members).items()]))
    assert sorted(project.real_addresses.values()) == ["192.168.5.50", "192.168.5.51"]
    assert len(project.topology.services) == len(project.topology.cluster_nodes) == 2


def test_the_proof_of_identity_listens_to_the_included_routers(tmp_path):
    files = {
        "keepalived.conf": "$ID=51\ninclude web\n# virtual_router_id 52",
        "web": "virtual_router_id $ID\nadvert_int 3",
    }
    session = director(tmp_path, files)
    (session.folder / "python3").write_text("#!/bin/sh\n")
    (session.folder / "python3").chmod(0o755)
    identity._advertisements(session)
    assert session.commands[-1] == "python3 -S - 3.0 51"
