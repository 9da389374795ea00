"""The code in a process that runs one pytest session after another. No session may see an outdated part of it.

The project's modules are imported again for each session, because they may read files or keep state. If code other
than a test module has changed, the cluster may depend on it, and a new process is needed.
"""

from __future__ import annotations

import importlib
import importlib.metadata
import importlib.util
import os
import site
import sys
import sysconfig
from collections.abc import Collection, Iterator

from pytest_bdd.feature import features
from pytest_bdd.steps import step_function_context_registry

from fenceline.bring_up.on_demand import forget_failures
from fenceline.core.registry import GROUPS, forget_registrations
from fenceline.model.declared_daemons import declare_folder
from fenceline.model.named_files import forget_listings

_CLOCK_TICK_S = 0.02  # a file's timestamp may be this much too early


class LoadedCode:
    """The code of this process, which started at ``started_s`` (seconds since 1970)."""

    def __init__(self, started_s: float) -> None:
        self._started_s = started_s - _CLOCK_TICK_S
        entry_points = importlib.metadata.entry_points()
        entries = (entry for group in GROUPS.values() for entry in entry_points.select(group=group))
        # Fenceline and its plug-ins, wherever they are installed
        self._packages = {entry.module.partition(".")[0] for entry in entries}
        installed = list(filter(os.path.isdir, (*site.getsitepackages(), site.getusersitepackages())))
        self._library_folders = tuple(os.path.join(path, "") for path in (sysconfig.get_path("stdlib"), *installed))
        self._files = {*installed, *_files_of(self._packages)}

    def changed_file(self) -> str | None:
        """Return a file that has changed or gone since the start, or the folder of a newly installed package."""
        return next(filter(self._has_changed, sorted(self._files)), None)

    def end_session(self, test_files: Collection[str] = ()) -> None:
        """Forget the project's modules, all that they have registered, and the project's data files."""
        for name, module in sys.modules.copy().items():
            path = getattr(module, "__dict__", {}).get("__file__") or ""
            if path not in test_files and os.path.exists(path):
                self._files.add(path)
            if self._is_of_project(name, path):
                del sys.modules[name]
        for marker, definition in list(step_function_context_registry.items()):
            if definition.step_func.__module__ not in sys.modules:
                del step_function_context_registry[marker]
        forget_registrations()
        declare_folder.cache_clear()
        features.clear()
        forget_listings()
        forget_failures()
        importlib.invalidate_caches()

    def watch(self, path: str) -> None:
        """Note a module that may leave ``sys.modules`` during the session, as a conftest does for the next one."""
        self._files.add(path)

    def _is_of_project(self, name: str, path: str) -> bool:
        is_installed = path.startswith(self._library_folders) or name.partition(".")[0] in self._packages
        return path.endswith(".py") and not is_installed

    def _has_changed(self, path: str) -> bool:
        try:
            return os.stat(path).st_ctime >= self._started_s  # no tool can set this time back
        except OSError:
            return True


def _files_of(packages: Collection[str]) -> Iterator[str]:
    """Yield the files in ``packages``. Not all of them are modules."""
    for package in packages:
        for top in getattr(importlib.util.find_spec(package), "submodule_search_locations", None) or ():
            for folder, _, names in os.walk(top):
                if os.path.basename(folder) != "__pycache__":
                    yield from filter(os.path.exists, (os.path.join(folder, name) for name in names))
