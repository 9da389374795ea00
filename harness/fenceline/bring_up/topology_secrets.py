"""Collects the secrets that a topology brings into a run: its own, its files' and its playbook's."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path

from fenceline.core.masking import KnownSecrets, Secrets
from fenceline.core.project import CONFIG_FOLDER
from fenceline.model.event_masking import secrets_of_run
from fenceline.model.host_access import project_files
from fenceline.model.topology import Topology

#: Configuration files are small. These limits keep the search of an application's folder short.
_MAX_FILE_BYTES, _MAX_TOTAL_BYTES = 64 * 2**10, 2**20


def topology_secrets(topology: Topology) -> KnownSecrets:
    """Return the secrets of ``topology``, whose host paths must have been checked."""
    secrets = secrets_of_run(json.loads(topology.model_dump_json()))
    sources = [files.source for _, files in project_files(topology)]
    if config := getattr(topology.stack, "config", None):
        sources += [config, str(Path(config).with_name(CONFIG_FOLDER))]  # adopt keeps the real passwords there
    for source in sources:
        secrets.add(_secrets_in_files(tuple(_small_texts(Path(source)))))
    if result := topology.installer.result():
        secrets.add([*result.user_secrets, result.password])
    return secrets


@lru_cache(maxsize=64)
def _secrets_in_files(files: tuple[tuple[str, str], ...]) -> set[str]:
    return Secrets(files).distinctive


def _small_texts(source: Path) -> Iterator[tuple[str, str]]:
    """Yield (name, text) for the file ``source`` or the files below it, the smallest first."""
    total_bytes = 0
    with contextlib.suppress(OSError):  # building the cluster reports it
        sizes = sorted((path.stat().st_size, path) for path in (source, *source.rglob("*")) if path.is_file())
        for size, path in sizes:
            total_bytes += size
            if size > _MAX_FILE_BYTES or total_bytes > _MAX_TOTAL_BYTES:
                return
            if b"\0" not in (content := path.read_bytes()):
                yield path.name, content.decode(errors="replace")
