"""Stand-ins for Node and npm, so that a test can generate Allure's report quickly."""

import shutil

import pytest

NPM = """#!/bin/sh
echo "npm $*" >> "$CALLS"
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/node_modules/allure" && touch "$2/node_modules/allure/cli.js"
"""
NODE = """#!/bin/sh
echo "node $*" >> "$CALLS"
[ -z "$LOOK" ] || cat "$3"/* > "$LOOK"
[ -z "$BROKEN" ] || { echo "first" >&2; echo "Error: no" >&2; exit 3; }
echo '{"uuid": "new"}' >> history.jsonl
[ -n "$SILENT" ] || { mkdir -p report && echo "<html>" > report/index.html; }
"""


@pytest.fixture
def tools(tmp_path, monkeypatch):
    """Install stubs for node and npm that record their calls."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for name, text in (("npm", NPM), ("node", NODE)):
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    for name in ("sh", "mkdir", "touch", "cat"):
        (folder / name).symlink_to(shutil.which(name))
    monkeypatch.setenv("PATH", str(folder))
    monkeypatch.setenv("CALLS", str(tmp_path / "calls"))
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path / "cache"))
    results = tmp_path / "allure-results"
    results.mkdir()
    (results / "1-result.json").write_text("{}")
    return folder
