"""Deletes the files that Fenceline wrote into the folder of a run or a campaign. Whatever else is there stays."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from pathlib import Path

from fenceline.model.load import TopologyError, load_run_topology
from fenceline.model.node_logs import CLUSTER_FOLDER
from fenceline.model.run_folder import NAME_FILE, original_name

#: See docs/reference/run-folder.md. A shrunk ``found.feature`` is meant to be edited, and so is not among them.
_FILES = (
    r"name\.txt|(run|verdict|outcome|findings)\.json|(topology|schedule)\.yaml|(events|logs)\.jsonl|logs\.jsonl\.gz",
    r"report\.html|timeline\.(svg|png)|trace\.json\.gz|junit\.xml|soak\.csv|campaign\.(lock|sqlite(-journal)?)",
    r"allure-results/([0-9a-f-]{32,}-\w+\.\w+|(categories|executor)\.json|environment\.(properties|xml))",
)
_CAMPAIGN_FOLDERS = re.compile(r"episodes|\d{5,}|again-\w+")


def delete_own_files(folder: Path, keep: Callable[[Path], bool] = lambda path: False) -> None:
    """Delete Fenceline's files in ``folder``, except those to ``keep``, and then the folders that are empty.

    Raises:
        OSError: If a file cannot be deleted.
    """
    for path in [path for path in _own_files(folder) if not keep(path)]:
        path.unlink(missing_ok=True)
    for path in sorted([folder, *folder.rglob("*")], reverse=True):
        with contextlib.suppress(OSError):
            path.rmdir()


def _own_files(folder: Path) -> Iterator[Path]:
    if folder.is_symlink():
        return
    pattern = re.compile("|".join((*_FILES, *_node_files(folder))))
    for path in folder.rglob("*"):  # which follows no links
        if not path.is_dir():
            if pattern.fullmatch(str(path.relative_to(folder))):
                yield path
        elif path.parent == folder and (_CAMPAIGN_FOLDERS.fullmatch(path.name) or _is_original_run(path)):
            yield from _own_files(path)


def _is_original_run(folder: Path) -> bool:
    """Return whether ``folder`` is a run that nobody has copied or renamed."""
    return any((folder / name).exists() for name in (NAME_FILE, "run.json")) and original_name(folder) == folder.name


def _node_files(run: Path) -> list[str]:
    """Return patterns for the files whose names depend on the topology of ``run``."""
    try:
        topology = load_run_topology(run)
    except (TopologyError, ValueError):
        return []
    log_format = topology.stack.log_format
    names = topology.nodes, topology.networks, [Path(path).name for path in log_format.files + log_format.debug_files]
    nodes, networks, logs = ("|".join(map(re.escape, each)) for each in names)
    return [
        rf"consoles/({nodes})\.log",
        rf"captures/({networks})\.pcap\d?",
        rf"logs/({nodes})/({logs}|(console|journal|missing|settings)\.txt)",
        *(rf"{CLUSTER_FOLDER}/({nodes})/(\d+-)?({name})" for name in log_format.saved_files.values()),
        *(rf"{CLUSTER_FOLDER}/{log_format.dump_file(moment)}" for moment in ("before", "after") if log_format.dump),
    ]
