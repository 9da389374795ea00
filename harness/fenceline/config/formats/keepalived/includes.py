"""Expand the includes of keepalived.conf among the input files, whose folders need not be those of a node."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from fenceline.attach.keepalived_syntax import INCLUDE, include_patterns
from fenceline.config.formats.source import Source, find_included, splice_lines

_MAIN_FILE, _USUAL_FOLDER = "keepalived.conf", "/etc/keepalived/"


def expand_includes(sources: Sequence[Source], others: Sequence[Source] = ()) -> list[Source]:
    """Expand the includes among keepalived's files ``sources``, and return those that no other file includes.

    The ``others`` are of no known kind, as a list of addresses is. They count only where an include's path leads.

    Raises:
        FencelineError: If the includes multiply beyond the limits of a file.
    """
    files = _Files(sources, others)
    expanded = [splice_lines(source, files.expanded_lines(source, (source.name,))) for source in sources]
    return [source for source in expanded if source.name not in files.included_names]


class _Files:
    """The input files. ``included_names`` has those that ``expanded_lines`` has inserted."""

    def __init__(self, sources: Sequence[Source], others: Sequence[Source]) -> None:
        self.included_names: set[str] = set()
        self._sources, self._others = sources, others
        paths = [PurePosixPath(source.name) for source in sources]
        self._main_folders = {path.parent for path in paths if path.name == _MAIN_FILE}
        self._matches: dict[tuple[str, str], list[Source]] = {}

    def expanded_lines(self, source: Source, ancestors: tuple[str, ...]) -> Iterator[tuple[str, str]]:
        """Yield (line, location) for ``source`` with its includes expanded. Recursive includes are skipped."""
        for number, line in enumerate(source.lines, 1):
            location = source.at(number)
            included = [file for file in self._included(line, source, location) if file.name not in ancestors]
            if not included or (include := INCLUDE.match(line)) is None:
                yield line, location
                continue
            conditions = include["conditions"]
            yield conditions + include["block"] if include["block"] else "", location
            for file in included:
                self.included_names.add(file.name)
                for text, origin in self.expanded_lines(file, (*ancestors, file.name)):
                    yield conditions + text, origin

    def _included(self, line: str, parent: Source, location: str) -> Iterator[Source]:
        for pattern in include_patterns(line, location):
            if (pattern, parent.name) not in self._matches:
                matches = self._exact_matches(pattern, parent) or self._likely_matches(pattern, parent)
                self._matches[pattern, parent.name] = sorted(matches, key=lambda source: source.name)
            yield from self._matches[pattern, parent.name]

    def _main_folder(self, source: Source) -> PurePosixPath | None:
        """Return the nearest folder above ``source`` that has a keepalived.conf, and so belongs to one director."""
        return next((folder for folder in PurePosixPath(source.name).parents if folder in self._main_folders), None)

    def _exact_matches(self, pattern: str, parent: Source) -> list[Source]:
        """Return the files that ``pattern`` matches if the folder of keepalived.conf is a copy of the node's."""
        folder: PurePosixPath | None = PurePosixPath(parent.name).parent
        if pattern.startswith(_USUAL_FOLDER):
            folder = self._main_folder(parent)
        relative = pattern.removeprefix(_USUAL_FOLDER).removeprefix("${_PWD}/")
        if folder is None or relative.startswith("/"):
            return []
        escaped_folder = re.sub(r"[*?[]", r"[\g<0>]", str(folder))
        glob = posixpath.normpath(posixpath.join(escaped_folder, relative))
        return [file for file in (*self._sources, *self._others) if file is not parent and _matches(file.name, glob)]

    def _likely_matches(self, pattern: str, parent: Source) -> list[Source]:
        """Return the files that match the end of ``pattern``, except those in the folder of another director.

        A file that matches only a wildcard name, without its folder, is dropped if it is a main file or has a VRRP
        instance: it may be another director's.
        """
        own_folder = self._main_folder(parent)
        candidates = [
            source
            for source in self._sources
            if own_folder is None or self._main_folder(source) in (None, own_folder, *own_folder.parents)
        ]
        matches = find_included(pattern, parent, candidates)
        folder_and_name = "/".join(PurePosixPath(pattern).parts[-2:])
        if not re.search(r"[*?[]", pattern) or any(PurePosixPath(file.name).match(folder_and_name) for file in matches):
            return matches
        return [
            file for file in matches if "vrrp_instance" not in file.text and PurePosixPath(file.name).name != _MAIN_FILE
        ]


def _matches(name: str, glob: str) -> bool:
    """Return whether the path ``name`` matches as in glob(3), where no wildcard stands for a slash or a leading dot."""
    parts, globs = PurePosixPath(name).parts, PurePosixPath(glob).parts
    return len(parts) == len(globs) and all(
        fnmatchcase(part, each) and (each.startswith(".") or not part.startswith("."))
        for part, each in zip(parts, globs, strict=True)
    )
