"""Measure how long the viewer of a large run takes to open in headless Chromium.

    .venv/bin/python -m benchmarks.run_viewer RUN [--events 100000] [--minutes 10]

RUN is a real run folder. Its events and log lines are repeated until there are that many events, and as many log lines,
spread over that many minutes. The time is from the start of the navigation until the timeline is drawn.
"""

from __future__ import annotations

import argparse
import gzip
import json
import shutil
import statistics
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from playwright.sync_api import sync_playwright

from fenceline.core.clock import SECOND
from fenceline.judge import load_run
from fenceline.model.event import Event
from fenceline.model.node_logs import FILE, load_node_logs
from fenceline.model.run_folder import run_hashes
from fenceline.report.run_page import write_run_page


def repeated(events: list[Event], count: int, minutes: float) -> str:
    """Return ``count`` lines for an event log: copies of ``events``, each compressed into its share of ``minutes``."""
    start_ns, end_ns = min(event.t_ns for event in events), max(event.t_ns for event in events)
    copies = -(-count // len(events))
    period_ns = minutes * 60 * SECOND / copies

    def moved(t_ns: int, copy: int) -> int:
        return round((copy + (t_ns - start_ns) / (end_ns - start_ns)) * period_ns)

    lines = []
    for copy in range(copies):
        for event in events:
            data = {key: moved(value, copy) if key == "sent_ns" else value for key, value in event.data.items()}
            data |= {"id": f"{copy}-{data['id']}"} if event.source == "fault" else {}
            if event.kind != "scenario.end" or copy == copies - 1:
                lines.append(replace(event, t_ns=moved(event.t_ns, copy), data=data).to_json() + "\n")
    return "".join(lines)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("run", type=Path, metavar="RUN")
    parser.add_argument("--events", type=int, default=100_000)
    parser.add_argument("--minutes", type=float, default=10)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch, sync_playwright() as playwright:
        folder = Path(scratch)
        shutil.copy(options.run / "topology.yaml", folder)
        (folder / "events.jsonl").write_text(repeated(load_run(options.run)[0], options.events, options.minutes))
        (folder / "run.json").write_text(json.dumps({"sha256": run_hashes(folder)}))
        lines = repeated(load_node_logs(options.run), options.events, options.minutes)
        (folder / FILE).write_bytes(gzip.compress(lines.encode()))
        start_s = time.monotonic()
        path = write_run_page(folder)
        print(f"written in {time.monotonic() - start_s:.1f} s, {path.stat().st_size / 1e6:.1f} MB")
        browser, times_s = playwright.chromium.launch(executable_path=shutil.which("chromium")), []
        for _ in range(5):
            page = browser.new_context().new_page()
            page.goto(path.as_uri())
            drawn = page.wait_for_function("document.getElementById('view').textContent && performance.now()")
            times_s.append(drawn.json_value() / 1000)
            page.close()
        print(f"opened in {statistics.median(times_s):.2f} s (median of 5), at most {max(times_s):.2f} s")


if __name__ == "__main__":
    main()
