"""Files and folders of the user's project that the nodes get, such as an application's program and unit.

A topology holds only their path and a hash. The hash makes a changed file a changed topology, so no cluster or snapshot
with the old content is reused. A saved run needs neither the files nor their content.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Annotated, Any

from pydantic import Discriminator, Field, Tag

from fenceline.core.errors import FencelineError
from fenceline.model.strict import SingleLine, Strict

#: Limits of one file or folder. A node keeps its content twice on the root disk, packed and unpacked.
MAX_BYTES, MAX_ENTRIES = 128 * 2**20, 20_000


@dataclass(frozen=True)
class Entry:
    """A file, or an empty folder if ``content`` is None. ``name`` is "" for the source itself, or else "/a/b"."""

    name: str
    mode: int
    content: bytes | None


class ProjectFiles(Strict):
    """A file of the project, or a folder with all that is in it. Modes are kept, and symbolic links are followed."""

    source: SingleLine = Field(min_length=1, description="its path, relative to the file that names it")
    sha256: str | None = Field(None, description="the hash of its content and modes; Fenceline sets this")

    def current_hash(self) -> str:
        """Return the hash of the files as they are now. ``host_access.path_problem`` must have accepted ``source``.

        Raises:
            FencelineError: If they cannot be read, or exceed a limit.
        """
        return _hash(_read(self.source))

    def entries(self) -> list[Entry]:
        """Return the files that ``sha256`` stands for.

        Raises:
            FencelineError: If they cannot be read, or have changed.
        """
        entries = _read(self.source)
        if _hash(entries) != self.sha256:
            raise FencelineError(f"{self.source} has changed since the topology was read: run again")
        return entries

    def entries_at(self, path: str) -> list[Entry]:
        """Return the ``entries``, each named by its path on a node that gets them at ``path``."""
        # As with cp, a path that ends in "/" is the folder for a single file.
        own_name = f"/{os.path.basename(self.source)}" if path.endswith("/") else ""
        return [
            replace(entry, name=path.rstrip("/") + (entry.name or ("" if entry.content is None else own_name)))
            for entry in self.entries()
        ]


#: The content of a file on the nodes. With the discriminator, an error is reported for one alternative only.
FileContent = Annotated[
    Annotated[str, Tag("text")] | Annotated[ProjectFiles, Tag("project")],
    Discriminator(lambda value: "project" if isinstance(value, dict | ProjectFiles) else "text"),
]


def _hash(entries: list[Entry]) -> str:
    listing = [
        (entry.name, entry.mode, None if entry.content is None else hashlib.sha256(entry.content).hexdigest())
        for entry in entries
    ]
    return hashlib.sha256(ascii(listing).encode()).hexdigest()


def _read(source: str) -> list[Entry]:
    entries, pending, visited, total_bytes = [], [""], 0, 0
    try:
        while pending:
            name = pending.pop()
            path, visited = source + name, visited + 1
            status = os.stat(path)
            mode = stat.S_IMODE(status.st_mode)
            if stat.S_ISDIR(status.st_mode):
                children = sorted(os.listdir(path), reverse=True)
                pending += [f"{name}/{child}" for child in children]
                entries += [] if children else [Entry(name, mode, None)]
            elif stat.S_ISREG(status.st_mode):
                with open(path, "rb") as file:
                    content = file.read(MAX_BYTES + 1 - total_bytes)
                total_bytes += len(content)
                entries.append(Entry(name, mode, content))
            else:
                raise FencelineError(f"{path} is a device, a pipe or a socket: remove it")
            if total_bytes > MAX_BYTES or visited > MAX_ENTRIES:
                raise FencelineError(
                    f"{source} has more than {MAX_BYTES >> 20} MiB or {MAX_ENTRIES} files: "
                    "install it as a package (guest.debs)"
                )
    except OSError as error:
        raise FencelineError(f"{error.filename}: {error.strerror}") from error
    return entries


def with_sources(resource: Any, change: Callable[[str], Mapping[str, str]]) -> Any:
    """Return the unvalidated ``resource`` or guest with ``change(source)`` merged into each file with a source."""
    if not isinstance(resource, dict) or not isinstance(resource.get("files"), dict):
        return resource
    files = {
        path: {**value, **change(value["source"])}
        if isinstance(value, dict) and isinstance(value.get("source"), str)
        else value
        for path, value in resource["files"].items()
    }
    return {**resource, "files": files}


def with_all_sources(topology: dict[str, Any], change: Callable[[str], Mapping[str, str]]) -> dict[str, Any]:
    """Return the unvalidated ``topology`` after ``with_sources`` for each of its guests and resources."""
    topology = topology | {key: with_sources(topology[key], change) for key in ("guest", "upgrade") if key in topology}
    if isinstance(topology.get("nodes"), dict):
        topology["nodes"] = {
            name: node | {"guest": with_sources(node["guest"], change)}
            if isinstance(node, dict) and "guest" in node
            else node
            for name, node in topology["nodes"].items()
        }
    if not isinstance(topology.get("services"), dict):
        return topology
    services = {
        name: {**service, "group": [with_sources(resource, change) for resource in service["group"]]}
        if isinstance(service, dict) and isinstance(service.get("group"), list)
        else service
        for name, service in topology["services"].items()
    }
    return {**topology, "services": services}
