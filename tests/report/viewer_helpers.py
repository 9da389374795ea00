"""What test_viewer.py shares with other tests."""

from __future__ import annotations

import gzip

import pytest
from playwright.sync_api import sync_playwright

from fenceline.model.event import Event
from fenceline.model.node_logs import FILE
from tests.judge import logs
from tests.judge.logs import A, B
from tests.report.explanation.account_helpers import saved
from tests.report.in_a_browser_helpers import BROWSER

HOSTILE = '</script><img src=x onerror="window.hacked=1">'
LINES = [
    (3.0, A, "corosync", "info", "early"),
    (6.0, A, "kernel", "error", HOSTILE),
    (10.9, B, "pacemaker-controld", "notice", "Node rs-01 state is now lost"),
    (12.1, B, "Filesystem", "warning", "mounting"),
    (18.0, A, "corosync", "notice", "late"),
]


def with_lines(folder, log):
    saved(folder, log)
    events = (
        Event(logs.ns(t), source, node, "log", {"level": level, "line": text}) for t, node, source, level, text in LINES
    )
    (folder / FILE).write_bytes(gzip.compress("".join(event.to_json() + "\n" for event in events).encode()))
    return folder


@pytest.fixture(scope="module")
def browser():
    if BROWSER is None:
        pytest.skip("no Chromium: apt-get install chromium")
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=BROWSER)
