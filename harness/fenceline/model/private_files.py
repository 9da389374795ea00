"""The private folder of a run or a campaign, for the files that may have secrets.

A run folder may be published, so these files are kept elsewhere, in a *store*. The run's ``private.txt`` names its
folder there. A run without that file, such as that of a template, has its private files in its own folder.
"""

from __future__ import annotations

import contextlib
import os
import re
import secrets
import shutil
from collections.abc import Iterator
from pathlib import Path

from fenceline.core.paths import UnsafePathError, confined, real_path, remove_folder, replace_file
from fenceline.core.project import enclosing_project
from fenceline.model.documents import regular_file

#: The file of a run that names its private folder. That folder has a hard link to it, which shows that the run exists.
POINTER_FILE = "private.txt"
#: The store of a project, and the folder whose runs use it.
PROJECT_STORE, REPORTS = ".fenceline/private", "reports"
#: The cluster's own files, such as the CIB and the scheduler's inputs; the consoles; and the packet captures.
CLUSTER_FOLDER, CONSOLES, CAPTURES = "cluster", "consoles", "captures"
#: The file in logs/NODE with the lines of that node's configuration, each as "PATH:TEXT".
SETTINGS_FILE = "settings.txt"
#: The output of the process behind `fenceline cluster up`, whose errors quote the consoles.
SUPERVISOR_LOG = "supervisor.log"
#: The values that ``saved_secrets.hide`` took out of the public files.
SECRETS_FILE = "secrets.json"
_PRIVATE_PATHS = (CLUSTER_FOLDER, CONSOLES, CAPTURES, f"logs/*/{SETTINGS_FILE}", SUPERVISOR_LOG, SECRETS_FILE)
_POINTER = re.compile(r"/private/(\w[\w.-]{0,99}-[0-9a-f]{12})\n")


def store_of(folder: Path) -> Path:
    """Return the store for a new run in ``folder``: its project's if it lies in reports/, and else the user's.

    Any other parent of the folder may be published with it.
    """
    for parent in Path(os.path.abspath(folder)).parents:
        if parent.name == REPORTS and enclosing_project(parent.parent) == parent.parent:
            return parent.parent / PROJECT_STORE
    return _user_store()


def _user_store() -> Path:
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state").absolute() / "fenceline/private"


def make_store(store: Path) -> None:
    """Create ``store`` if it is missing. Only its owner can enter it, and git ignores it. Raise OSError on failure."""
    store.mkdir(0o700, parents=True, exist_ok=True)
    if not (store / ".gitignore").exists():
        replace_file(store / ".gitignore", "*\n")


def private_folder(folder: Path) -> Path:
    """Return the folder with the private files of the run or campaign in ``folder``. Only the owner's exists.

    The run may be somebody else's, so its pointer gives only a name, which is looked up in the user's own stores.
    """
    name = _private_name(folder)
    if name is None:
        return folder
    project = enclosing_project(Path.cwd())  # for a run that was moved out of reports/
    for store in (store_of(folder), *([project / PROJECT_STORE] if project else []), _user_store()):
        with contextlib.suppress(UnsafePathError, OSError):
            if confined(store.parent.parent, f"{store.parent.name}/{store.name}/{name}").is_dir():
                return store / name
    return _user_store() / name


def _private_name(folder: Path) -> str | None:
    with contextlib.suppress(UnsafePathError, OSError, ValueError):
        if match := _POINTER.search(regular_file(confined(folder, POINTER_FILE), 8192).read_text(errors="replace")):
            return match[1]
    return None


def make_private_folder(folder: Path) -> Path:
    """Return the private folder of the run or campaign in ``folder``, and create it if it is missing.

    Raises:
        OSError: If it cannot be created.
    """
    if (private := private_folder(folder)) != folder and private.is_dir():
        return private
    store = store_of(folder)
    make_store(store)
    title = re.sub(r"[^\w.-]", "_", folder.absolute().name, flags=re.ASCII).lstrip(".-")[:90] or "run"
    private = store / f"{title}-{secrets.token_hex(6)}"
    private.mkdir(0o700)
    place = private if store == _user_store() else f"{PROJECT_STORE}/{private.name}"
    text = f"Files that may have secrets are not in this folder. Its owner finds them in:\n{place}\n"
    pointer = replace_file(folder / POINTER_FILE, text)
    with contextlib.suppress(OSError):  # on another file system, ``orphans`` never takes it
        os.link(pointer, private / POINTER_FILE)
    return private


def private_folders_in(folder: Path) -> list[Path]:
    """Return the existing private folders of all runs and campaigns in and below ``folder``."""
    owners = (pointer.parent for pointer in folder.rglob(POINTER_FILE))
    return [private for owner in owners if (private := private_folder(owner)) != owner and private.is_dir()]


def remove_private_folders(folder: Path) -> None:
    """Remove the private folders of all runs in and below the temporary ``folder``."""
    for private in private_folders_in(folder):
        remove_folder(private)


def orphans(project: Path) -> Iterator[Path]:
    """Yield the folders in the store of ``project`` whose runs were deleted, and not just moved or copied."""
    links = (project / PROJECT_STORE).glob(f"*/{POINTER_FILE}")
    unlinked = [link.parent for link in links if not link.parent.is_symlink() and link.lstat().st_nlink == 1]
    in_use = private_folders_in(project / REPORTS) if unlinked else []
    yield from sorted(set(unlinked) - set(in_use))


def move_into_runs(folder: Path) -> None:
    """Put the private files of the runs below the temporary ``folder`` into the runs, to send them to their owner.

    Raises:
        OSError: If a file cannot be copied.
    """
    try:
        for pointer in folder.rglob(POINTER_FILE):
            if (private := private_folder(pointer.parent)) != pointer.parent and private.is_dir():
                # The consoles of a reused cluster are links to those of an earlier run.
                files = [path for path in private.rglob("*") if path.is_file() and path.name != POINTER_FILE]
                for path in files:
                    copy = pointer.parent / path.relative_to(private)
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copy(path, copy)
    finally:
        remove_private_folders(folder)


def move_out_of_run(run: Path) -> None:
    """Move the private files that lie in the folder ``run`` itself into its private folder. Nothing is replaced.

    Raises:
        OSError: If a file cannot be moved. It then stays where it is.
    """
    for top in (path for pattern in _PRIVATE_PATHS for path in sorted(run.glob(pattern))):
        if not real_path(top.parent).is_relative_to(real_path(run)):
            continue
        is_folder = top.is_dir() and not top.is_symlink()
        for path in [*sorted(top.rglob("*"), reverse=True), top] if is_folder else [top]:
            if path.is_dir() and not path.is_symlink():
                path.rmdir()
            else:
                _move(path, make_private_folder(run) / path.relative_to(run))


def _move(path: Path, target: Path) -> None:
    target.parent.mkdir(0o700, parents=True, exist_ok=True)
    while os.path.lexists(target):
        target = target.with_name(f"{target.name}~")
    if not path.is_symlink():
        shutil.move(path, target)
        return
    linked = Path(os.path.abspath(path.parent / os.readlink(path)))
    if linked.parent.name == CONSOLES:  # of the earlier run that built the cluster, which has been moved before
        linked = private_folder(linked.parent.parent).absolute() / CONSOLES / linked.name
    target.symlink_to(os.path.relpath(linked, target.parent))
    path.unlink()
