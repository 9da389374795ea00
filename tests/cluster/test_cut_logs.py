"""A saved log says so if it is incomplete."""

from __future__ import annotations

import subprocess

import pytest

from fenceline.cluster import logs


@pytest.mark.parametrize(("count", "is_cut"), [(10, False), (11, True), (500, True)])
def test_only_a_log_that_was_cut_is_marked(cluster, tmp_path, monkeypatch, count, is_cut):
    for name, limit in (("_MAX_LOG_BYTES", 90), ("_MAX_SETTINGS_BYTES", 90), ("_MAX_JOURNAL_LINES", 10)):
        monkeypatch.setattr(logs, name, limit)
    text = "".join(f"line {number:03}\n" for number in range(count))

    def answer(command):
        last = command.rpartition("| ")[2].split()[:3]  # tail or head, with its limit
        return 0, subprocess.run(last, input=text, text=True, capture_output=True, check=True).stdout

    cluster.sessions["rs-01"].answer = answer
    cluster.consoles.mkdir(parents=True, exist_ok=True)
    (cluster.consoles / "rs-01.log").write_text(text)
    cluster.guest_logs.collect(tmp_path / "logs")
    saved = {path.name: path.read_text().splitlines() for path in (tmp_path / "logs/rs-01").iterdir()}
    assert {"console.txt", "journal.txt", "pacemaker.log", "settings.txt"} <= saved.keys()
    for name, lines in saved.items():
        if is_cut:
            assert lines.pop(-1 if name == "settings.txt" else 0).startswith("[fenceline: cut]")
        assert lines == (text.splitlines()[:10] if name == "settings.txt" else text.splitlines()[-10:])
