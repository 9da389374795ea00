"""Failed runs with a known cause. ``python -m tests.corpus.causes NAME RUN FEATURE`` saves one."""

from __future__ import annotations

import bz2
import gzip
import json
import lzma
import re
import sys
from pathlib import Path

from fenceline.diagnosis.run_record import RunRecord, load_run_record
from fenceline.model import node_logs
from fenceline.model.private_files import SETTINGS_FILE, private_folder
from tests.corpus import DATA, runs

CAUSES = DATA / "causes"
_PASSWORD = re.compile(r'(name="(?:passw\w*|community)" value=")[^"]*')


def pack(name: str, folder: Path, feature: Path) -> None:
    """Save what an explanation reads of the run in ``folder``, and the ``feature`` that produced it."""
    files = runs.portable_files(folder) | {"scenario.feature": feature.read_text()}
    files[node_logs.OPEN_FILE] = gzip.decompress((folder / node_logs.FILE).read_bytes()).decode()
    private = private_folder(folder)
    for pattern in (f"logs/*/{SETTINGS_FILE}", "cluster/cib-before.xml", "cluster/*/*.bz2"):
        for path in sorted(private.glob(pattern)):
            content = bz2.decompress(path.read_bytes()) if path.suffix == ".bz2" else path.read_bytes()
            files[str(path.relative_to(private))] = _PASSWORD.sub(r"\1removed", content.decode())
    CAUSES.mkdir(exist_ok=True)
    (CAUSES / f"{name}.json.xz").write_bytes(lzma.compress(json.dumps(files).encode()))


def load(name: str, folder: Path) -> RunRecord:
    """Unpack the run ``name`` into ``folder``, and judge it."""
    for file, text in runs.unpack(CAUSES / f"{name}.json.xz").items():
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_bytes(bz2.compress(text.encode(), 1) if file.endswith(".bz2") else text.encode())
    return load_run_record(folder)


if __name__ == "__main__":
    pack(sys.argv[1], Path(sys.argv[2]).resolve(), Path(sys.argv[3]))
