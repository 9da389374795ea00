"""Public names that are imported on first use. pytest imports ``fenceline`` in every project."""

from __future__ import annotations

import importlib
from collections.abc import Callable, Mapping
from typing import Any


def lazy_getattr(module: str, origins: Mapping[str, str]) -> Callable[[str], Any]:
    """Return the ``__getattr__`` of ``module``. ``origins`` maps names to "MODULE:NAME" or "MODULE" in Fenceline."""

    def load(name: str) -> Any:
        if name not in origins:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        source, _, attribute = origins[name].partition(":")
        imported = importlib.import_module(f"fenceline.{source}")
        return getattr(imported, attribute) if attribute else imported

    return load
