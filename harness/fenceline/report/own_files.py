"""Deletes the files that Fenceline wrote for a run or a campaign, also the private ones. All others stay."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable
from pathlib import Path

from fenceline.model.load import TopologyError, load_run_topology
from fenceline.model.private_files import CLUSTER_FOLDER, POINTER_FILE, SECRETS_FILE, private_folder
from fenceline.model.run_folder import NAME_FILE, original_name

#: See docs/reference/run-folder.md. A shrunk ``found.feature`` is meant to be edited, and so is not among them.
_FILES = (
    r"name\.txt|(run|verdict|outcome|findings)\.json|(topology|schedule)\.yaml|(events|logs)\.jsonl|logs\.jsonl\.gz",
    r"report\.html|timeline\.(svg|png)|trace\.json\.gz|junit\.xml|soak\.csv|campaign\.(lock|sqlite(-journal)?)",
    r"supervisor\.log",
    r"allure-results/([0-9a-f-]{32,}-\w+\.\w+|(categories|executor)\.json|environment\.(properties|xml))",
)
#: In a private folder: the files of an earlier release as it wrote them, before their secrets were masked.
ORIGINALS = "originals"
_CAMPAIGN_FOLDERS = re.compile(r"episodes|\d{5,}|again-\w+")


def delete_own_files(folder: Path, keep: Callable[[Path], bool] = lambda path: False) -> None:
    """Delete Fenceline's files in ``folder``, except those to ``keep``, and then the folders that are empty.

    Raises:
        OSError: If a file cannot be deleted.
    """
    if folder.is_symlink():
        return
    for path in [path for path in folder.iterdir() if path.is_dir()] if folder.is_dir() else ():
        if _CAMPAIGN_FOLDERS.fullmatch(path.name) or _is_original_run(path):
            delete_own_files(path, keep)
    names = "|".join((*_FILES, *_node_files(folder)))
    private = private_folder(folder)
    if private != folder:
        # The hidden secrets belong to the saved settings, which a campaign keeps longer than the logs.
        secrets = "" if keep(folder / "topology.yaml") else f"|{SECRETS_FILE}"
        _delete(private, f"({ORIGINALS}/)?({names}){secrets}", keep)
        if all(path.name == POINTER_FILE for path in private.glob("*")):
            _delete(private, POINTER_FILE, lambda path: False)
            (folder / POINTER_FILE).unlink(missing_ok=True)
    _delete(folder, names, keep)


def _delete(folder: Path, pattern: str, keep: Callable[[Path], bool]) -> None:
    for path in sorted(folder.rglob("*"), reverse=True):  # which follows no links
        if path.is_dir():
            with contextlib.suppress(OSError):
                path.rmdir()
        elif re.fullmatch(pattern, str(path.relative_to(folder))) and not keep(path):
            path.unlink(missing_ok=True)
    with contextlib.suppress(OSError):
        folder.rmdir()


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
