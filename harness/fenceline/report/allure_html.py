"""Generates the Allure report as one HTML file with the npm package ``allure``, which needs Node.

A pinned version of the package is installed once, in Fenceline's cache outside the checkout.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, plain_file, replace_file
from fenceline.core.places import cache_dir
from fenceline.report.allure_copy import RELATIVE_LINKS, prepare_copy
from fenceline.report.allure_history import MASKED, mask_history, read_history, write_history
from fenceline.report.allure_metadata import categories
from fenceline.report.history import Figures
from fenceline.report.old_reports import mark_as_masked

VERSION = "3.18.0"
INSTALL_TIMEOUT_S, GENERATE_TIMEOUT_S = 300, 300
#: Allure embeds a tracking script in its page, which is removed.
_ANALYTICS = re.compile(r'<script async\s+src="https://www\.googletagmanager\.com/[^"]*">\s*</script>')
#: Allure has no place for a relative link on its first page. This bar is above the page, which shrinks by its height.
_TREND_LINK = (
    '<a href="{}" style="display: block; height: 28px; overflow: hidden; background: #2a6f97; color: #fff; '
    'font: bold 13px/28px sans-serif; text-align: center">Open the trend of failover times</a>'
    "<style>#app, #app > * {{ height: calc(100vh - 28px) !important; min-height: 0 !important }}</style>"
)
#: Allure's program comes before its data in the page, and waits for the data only if this variable exists. Without it,
#: the page stays empty whenever the browser pauses between the two.
_AWAIT_DATA = "<script>window.allureReportData = {}</script>"
#: Allure 3 cannot measure an HTML attachment in a page that was opened as a file, and leaves it 150 px high.
_TALL_FRAMES = '<style>iframe[title="HTML attachment"] { min-height: 70vh }</style>'
#: Jenkins' default Content-Security-Policy blocks the scripts of an archived page, which would then stay empty.
_NO_SCRIPTS = (
    "<noscript><p>This report needs JavaScript, which the browser or the server has blocked. "
    "Download the whole folder, and open the report there.</p></noscript>"
)
#: The key that we add to an entry of the history, so that a second report of the same results replaces the first.
_DIGEST = "fencelineResults"
RESULTS = "allure-results"  # the conventional name of pytest's --alluredir


class NoAllure(FencelineError):
    """The Allure report cannot be generated. The message says why, and what to do."""


def results_folder(chosen: str | None, base: Path) -> Path:
    """Return the folder with the results of ``pytest --alluredir``: ``chosen``, or allure-results here or in ``base``.

    Raises:
        NoAllure: If there are no results.
    """
    candidates = [Path(chosen)] if chosen else [Path(RESULTS), confined(base, RESULTS)]
    for folder in candidates:
        if folder.is_dir() and next(folder.glob("*-result.json"), None):
            return folder.absolute()
    raise NoAllure(
        f"no Allure results in {' or '.join(map(str, candidates))}: create them with pytest --alluredir {RESULTS}"
    )


def allure_html(results: Path, target: Path, trend: Path | None = None, runs: Sequence[Figures] = ()) -> Path:
    """Generate the report ``target`` from ``results``, and return its path. Its first page links to the page ``trend``.

    The history for Allure's trends is kept next to it. Links to run folders are relative, so that both can be moved
    together. ``runs`` are those of Fenceline's history.

    Raises:
        NoAllure: If Node is missing, the package cannot be installed, or Allure fails.
    """
    node = shutil.which("node")
    if node is None:
        raise NoAllure("no Allure report: Node is not installed (apt-get install nodejs npm)")
    history = plain_file(target.absolute().with_suffix(".history.jsonl"))
    mask_history(history)
    program = _installed_program()
    with tempfile.TemporaryDirectory(prefix="fl-allure-") as scratch:
        digest = hashlib.sha256(" ".join(sorted(os.listdir(results))).encode()).hexdigest()
        linked = prepare_copy(results, Path(scratch) / RESULTS, target.absolute().parent, runs)
        working_history = Path(scratch) / "history.jsonl"
        write_history(working_history, [entry for entry in read_history(history) if entry.get(_DIGEST) != digest])
        # Allure 3 reads categories from its configuration, and not from the results.
        (Path(scratch) / "allurerc.json").write_text(json.dumps({"categories": categories()}))
        _run(
            [
                node,
                str(program),
                "awesome",  # the name of Allure 3's standard report
                str(linked),
                "--single-file",
                "--output",
                f"{scratch}/report",
                "--report-name",
                "Fenceline",
                "--history-path",
                str(working_history),
            ],
            scratch,
            GENERATE_TIMEOUT_S,
        )
        page = Path(scratch) / "report" / "index.html"
        if not page.is_file():
            raise NoAllure(f"no Allure report: allure {VERSION} reported success, but wrote no index.html")
        text = _ANALYTICS.sub("", page.read_text(encoding="utf-8"))
        text = text.replace("</head>", f"{_AWAIT_DATA}{RELATIVE_LINKS}{_TALL_FRAMES}</head>", 1)
        link = _TREND_LINK.format(quote(os.path.relpath(trend, target.parent))) if trend else ""
        text = re.sub("<body[^>]*>", lambda body: body[0] + link + _NO_SCRIPTS, text, count=1)
        replace_file(target, mark_as_masked(text))
        entries = read_history(working_history)
        write_history(history, [*entries[:-1], *(entry | MASKED | {_DIGEST: digest} for entry in entries[-1:])])
    return target


def _installed_program() -> Path:
    """Return the path of Allure's program in the cache, installing it atomically if it is missing."""
    home = cache_dir() / f"allure-{VERSION}"
    program = home / "node_modules" / "allure" / "cli.js"
    if program.is_file():
        return program
    npm = shutil.which("npm")
    if npm is None:
        raise NoAllure("no Allure report: npm is not installed (apt-get install npm)")
    home.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="allure-", dir=home.parent) as scratch:
        _run(
            [
                npm,
                "install",
                "--no-audit",
                "--no-fund",
                "--loglevel=error",
                "--ignore-scripts",
                "--prefix",
                scratch,
                f"allure@{VERSION}",
            ],
            scratch,
            INSTALL_TIMEOUT_S,
        )
        try:
            os.rename(scratch, home)
        except OSError:
            if not program.is_file():  # otherwise another process installed it first
                raise
        else:
            Path(scratch).mkdir()  # so that ``with`` has something to clean up
    if not program.is_file():
        raise NoAllure(f"no Allure report: allure {VERSION} has no {program.relative_to(home)}; remove {home}")
    return program


def _run(command: Sequence[str], folder: str, timeout_s: float) -> None:
    try:
        process = subprocess.run(
            command,
            cwd=folder,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
            env={**os.environ, "NO_COLOR": "1", "CI": "true"},
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NoAllure(f"no Allure report: {error}") from error
    if process.returncode:
        output = (process.stderr.strip() or process.stdout.strip()).splitlines()
        raise NoAllure(
            f"no Allure report: {Path(command[0]).name} failed: {output[-1] if output else process.returncode}",
            "\n".join(output[-20:]),
        )
