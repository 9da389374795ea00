"""The products' own checkers report syntax errors, and nothing that depends on the node."""

import pytest

from fenceline.config.formats.source import Source
from fenceline.config.lint.syntax import check_syntax
from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.source_config import read_source_config
from tests.config.clusters import CLEAN, apply_marked_changes
from tests.config.secrets_helpers import RecordingTools
from tests.config.source.tools_helpers import TOOLS, in_image

HAPROXY = """\
global
    user nobody-here
frontend web
    bind 10.1.4.80:443 ssl crt /etc/ssl/absent.pem
    default_backend pool
backend pool
    balance roundrobin
    server a a.example.com:80 check
"""
FILES = {"keepalived": CLEAN["keepalived"] | {"haproxy.cfg": HAPROXY}, "drbd": CLEAN["drbd"]}


def reported(files: dict[str, str], tools=TOOLS) -> set[str]:
    config = read_source_config(classify_sources([Source(*item) for item in files.items()]))
    config.tools = tools
    return {diagnostic.location for diagnostic in check_syntax(config, 60.0)}


@in_image
@pytest.mark.parametrize(
    ("cluster", "changes"),
    [
        ("keepalived", {"lb1/keepalived.conf": [("eth0", "absent0")]}),
        ("keepalived", {"lb1/keepalived.conf": [("advert_int", "§advert_imt"), ("priority 150", "§priority 450")]}),
        ("keepalived", {"haproxy.cfg": [("balance", "§blance"), ("check", "§chek")]}),
        ("drbd", {"r0.res": [("disk {", "net {"), ("on one {", "on one { node-id 0;")]}),  # DRBD 9
        ("drbd", {"corosync.conf": [("token: 3000", "§token: 3s")], "r0.res": [("protocol", "§protocl")]}),
    ],
)
def test_exactly_the_wrong_lines_are_reported(cluster, changes):
    files, wrong, _ = apply_marked_changes(FILES[cluster], changes)
    assert reported(files) == wrong


@pytest.mark.parametrize("keyword", ["lua-load", '"lua-load"', "l'ua'-load", "\\x6cua-load", '"$NAME"', "no lua-load"])
def test_haproxy_is_given_no_lua_code(keyword):
    recorder = RecordingTools()
    reported(FILES["keepalived"] | {"haproxy.cfg": HAPROXY.replace("user nobody-here", f"{keyword} marker")}, recorder)
    assert "roundrobin" in str(recorder.files) and "marker" not in str(recorder.files)
