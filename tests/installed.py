"""Makes a third-party package look installed."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any


def write_metadata(site: Path, project: Mapping[str, Any]) -> None:
    """Write the metadata that pip would put into ``site`` for the ``project`` table of a pyproject.toml."""
    folder = site / f"{project['name'].replace('-', '_')}-{project['version']}.dist-info"
    folder.mkdir()
    (folder / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {project['version']}\n")
    (folder / "entry_points.txt").write_text(
        "".join(
            f"[{group}]\n" + "".join(f"{name} = {value}\n" for name, value in points.items())
            for group, points in project["entry-points"].items()
        )
    )
