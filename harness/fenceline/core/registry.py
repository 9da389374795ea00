"""Plug-in registries for stacks, storage, daemons, drivers, faults, invariants, steps and lint rules.

Each kind has a group of entry points (``fenceline.faults``, ``fenceline.stacks``, ...). Shipped code and plug-ins use
the same mechanism. An entry point names a module, or a package whose modules are all imported. The import happens when
the registry is first read, and the module then registers what it provides::

    FAULTS: Registry[type] = Registry("fault")          # one per group, next to the base class

    # in a plug-in's pyproject.toml:  [project.entry-points."fenceline.faults"]
    #                                 coffee = "fenceline_coffee.faults"
    # in its module:
    FAULTS.register("coffee-spilled", CoffeeSpilled)

A registry maps names to registered objects, sorted by name. Each shipped implementation is a module in the package that
its entry point names. There is no central list.
"""

from __future__ import annotations

import difflib
import functools
import importlib
import pkgutil
import sys
import tomllib
import traceback
from collections.abc import Callable, Iterator, Mapping
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path
from typing import Any, Generic, TypeVar

from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import HostError

#: The entry point group of each kind of registry.
GROUPS = {
    "stack": "fenceline.stacks",
    "storage": "fenceline.storage",
    "daemon": "fenceline.daemons",
    "driver": "fenceline.drivers",
    "fault": "fenceline.faults",
    "invariant": "fenceline.invariants",
    "step": "fenceline.steps",
    "lint rule": "fenceline.lint_rules",
}

T = TypeVar("T")
_REGISTRIES: list[Registry[Any]] = []


class Registry(Mapping[str, T], Generic[T]):
    """All installed implementations of one ``kind``, which is a key of ``GROUPS``."""

    def __init__(self, kind: str, recursive: bool = True) -> None:
        """With ``recursive``, also import each entry point's submodules."""
        self.kind = kind
        self._import = import_recursively if recursive else importlib.import_module
        self._group = GROUPS[kind]
        self._items: dict[str, T] = {}
        self._sources: dict[str, str] = {}
        self._importers: dict[str, str] = {}  # the module whose import registered each name
        self._source = ""
        self._loaded = False
        _REGISTRIES.append(self)

    def register(self, name: str, item: T) -> T:
        """Register ``item`` as ``name`` and return it.

        Raises:
            TypeError: If the name is taken. The message names both sources.
        """
        source = self._source or getattr(item, "__module__", "this program")
        if name in self._items:
            raise TypeError(f"the {self.kind} {name!r} is registered twice: by {self._sources[name]} and by {source}")
        self._items[name], self._sources[name] = item, source
        self._importers[name] = _importing_module()
        return item

    def forget_unless_imported(self) -> None:
        """Keep only the items that were registered by the import of a module that is still imported."""
        for name, module in list(self._importers.items()):
            if module == "__main__" or module not in sys.modules:
                del self._items[name], self._sources[name], self._importers[name]

    def load(self) -> None:
        """Import the group's entry points, once.

        Raises:
            HostError: If an entry point cannot be imported, or a checkout's entry points are not installed.
        """
        if self._loaded:
            return
        self._loaded = True
        try:
            entries = _entries(self._group)
            if not entries and (stale := stale_checkout()):
                raise HostError(f"there is no {self.kind}: {stale}")
            for entry in entries:
                self._source = _source(entry)
                _import_entry(self.kind, entry, self._import)
        except BaseException:
            self._loaded = False
            raise
        finally:
            self._source = ""

    def find(self, name: str) -> T:
        """Return the item that is registered as ``name``.

        Raises:
            KeyError: If there is none. The message lists the closest names, or all names.
        """
        if name not in self:
            raise KeyError(self.unknown_message(name))
        return self._items[name]

    def unknown_message(self, name: str) -> str:
        """Return the error message for an unknown ``name``, with the closest names or else all names."""
        close_names = difflib.get_close_matches(str(name), list(self), 5, 0.6)
        hint = f"the nearest: {', '.join(close_names)}" if close_names else f"there are {', '.join(self) or 'none'}"
        stale = stale_checkout()
        return f"no {self.kind} {name!r}; {hint}" + (f"; {stale}" if stale else "")

    def not_installed_message(self, name: str) -> str:
        """Return the error message for a required ``name`` whose plug-in is missing, with the remedy."""
        return (
            f"no installed plug-in provides the {self.kind} {name!r}; there are {', '.join(self) or 'none'}; "
            f"{stale_checkout() or f'install a plug-in that provides it through the entry points {self._group}'}"
        )

    def __getitem__(self, name: str) -> T:
        self.load()
        if not isinstance(name, str):  # input may have a list or a mapping in place of a name
            raise KeyError(name)
        return self._items[name]

    def __iter__(self) -> Iterator[str]:
        self.load()
        return iter(sorted(self._items))

    def __len__(self) -> int:
        self.load()
        return len(self._items)


def forget_registrations() -> None:
    """Forget what the next pytest session in this process will register again. See ``forget_unless_imported``."""
    for registry in _REGISTRIES:
        registry.forget_unless_imported()


def _importing_module() -> str:
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_name == "<module>")
    return next((frame.f_globals.get("__name__", "") for frame in frames), "")


def import_recursively(name: str) -> list[str]:
    """Import the module ``name`` and all its submodules, and return their names."""
    names, paths = [name], getattr(importlib.import_module(name), "__path__", ())
    for module in pkgutil.walk_packages(paths, f"{name}."):
        importlib.import_module(module.name)
        names.append(module.name)
    return names


@functools.cache
def modules(kind: str) -> tuple[str, ...]:
    """Import all modules of the entry points of ``kind``, a key of ``GROUPS``, and return their names.

    This serves modules that register elsewhere, as steps do with pytest-bdd.

    Raises:
        HostError: If a module cannot be imported. The message names its distribution and the cause.
    """
    return tuple(
        dict.fromkeys(
            name for entry in _entries(GROUPS[kind]) for name in _import_entry(kind, entry, import_recursively)
        )
    )


def stale_checkout() -> str:
    """Return a message, with the remedy, if this checkout's pyproject.toml has entry points that are not installed.

    Return "" if all are installed, or if the package does not run from a checkout.
    """
    root = Path(__file__).resolve().parents[3]
    try:
        project = tomllib.loads((root / "pyproject.toml").read_text()).get("project", {})
    except (OSError, ValueError):
        return ""
    if project.get("name") != DISTRIBUTION:
        return ""
    missing = {
        name
        for group in GROUPS.values()
        for name, value in project.get("entry-points", {}).get(group, {}).items()
        if value not in {entry.value for entry in entry_points(group=group)}
    }
    return (
        (
            f"the entry points of {root} are not installed as its pyproject.toml has them (missing: "
            f"{', '.join(sorted(missing))}): pip install -e {root}"
        )
        if missing
        else ""
    )


def _source(entry: EntryPoint) -> str:
    return f"{entry.dist.name} ({entry.value})" if entry.dist else entry.value


def _import_entry(kind: str, entry: EntryPoint, import_module: Callable[[str], T]) -> T:
    try:
        return import_module(entry.value)
    except HostError:
        raise  # from another plug-in that this one depends on
    except Exception as error:  # noqa: BLE001 - a plug-in may raise anything
        raise HostError(
            f"the {kind} plug-in {entry.name!r} of {_source(entry)} can't be imported: {type(error).__name__}: {error}",
            stale_checkout() or "fix the plug-in, or uninstall that distribution",
        ) from error


def _entries(group: str) -> list[EntryPoint]:
    """Return the group's entry points. Shipped ones come first, so that a plug-in cannot take their names."""
    entries = sorted(
        entry_points(group=group), key=lambda entry: (not entry.value.startswith("fenceline."), entry.name)
    )
    return list({entry.value: entry for entry in entries}.values())
