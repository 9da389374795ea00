"""Tests that the page of a run is complete, self-contained and safe."""

from __future__ import annotations

import re

import pytest

from fenceline.report.run_page import write_run_page
from tests.report import sample
from tests.report.run_page_helpers import save
from tests.report.sample import event


def test_the_page_has_all_sections(tmp_path):
    page = write_run_page(save(tmp_path, sample.heartbeat_cut())).read_text()
    assert "<h1>Heartbeat cut triggers fence then relocate</h1>" in page
    for part in (
        "<svg",
        "Failover phases",
        "single mount",
        "Fenceline injected: heartbeat cut",
        "fenceline open ",
        "name: web-iscsi",
    ):
        assert part in page
    assert 'href="consoles/rs-01%20%3Cx%3E.log">consoles/rs-01 &lt;x&gt;.log' in page
    assert re.search(r'class="verdict"[^>]*><b>(PASS|FAIL|UNKNOWN|INVALID|BROKEN)</b>', page)


def test_the_page_loads_nothing_from_elsewhere(tmp_path):
    page = write_run_page(save(tmp_path, sample.heartbeat_cut())).read_text()
    assert not re.search(r"<script[^>]* src|<link|@import", page) and "default-src 'none'" in page
    licence = "https://github.com/leeoniya/uPlot"
    assert set(re.findall(r'https?://[^"\'< ]+', page)) <= {"http://www.w3.org/2000/svg", licence}


def test_hostile_names_are_escaped(tmp_path):
    page = write_run_page(
        save(
            tmp_path,
            [
                event(0, "scenario.begin", version=1, name="<script>x</script>", origin="f"),
                event(1, "fault.injected", id="<b>"),
            ],
        )
    ).read_text()
    assert "<script>x" not in page and "<b>&" not in page and "&lt;script&gt;" in page


def test_the_page_is_saved_with_the_run_and_does_not_list_itself(tmp_path):
    path = write_run_page(save(tmp_path, []))
    assert path == tmp_path / "report.html" and "<svg" in path.read_text()
    assert "report.html" not in write_run_page(tmp_path).read_text()


def test_a_folder_without_a_log_is_an_error(tmp_path):
    with pytest.raises(Exception, match="events.jsonl"):
        write_run_page(tmp_path)
