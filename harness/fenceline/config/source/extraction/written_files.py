"""Extract the cluster files that a script writes (``cat > /etc/corosync/corosync.conf <<EOF``)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath

from fenceline.config.formats.limits import InputLimitError
from fenceline.config.formats.shell.interpreter import interpret_script, show_unknown
from fenceline.config.formats.shell.variables import UNKNOWN, Status
from fenceline.config.formats.source import Source, SplicedSource
from fenceline.config.source.file_kinds import detect_kind, is_cluster_file, is_document, is_script
from fenceline.core.errors import FencelineError

#: File kinds that hold a Pacemaker configuration. Writing one has no effect until a command loads it.
CIB_KINDS = ("cib", "crm", "pcs", "pcs config")


class _WrittenFiles(dict[str, list[tuple[int, str]]]):
    """{path: lines}. An overwritten file is kept under a numbered name, as it is probably meant for another node."""

    def __setitem__(self, path: str, lines: list[tuple[int, str]]) -> None:
        before = self.get(path, [])
        if lines[: len(before)] != before:
            super().__setitem__(f"{path}-{len(self)}", before)
        super().__setitem__(path, lines)


class _FileCollector:
    """A ``CommandHandler`` that only collects the files that a script writes."""

    commands: frozenset[str] = frozenset()

    def __init__(self) -> None:
        self.files: dict[str, list[tuple[int, str]]] = _WrittenFiles()

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Ignore a command."""
        return Status.ASSUMED_SUCCESS

    def skipped(self, line: int, text: str, reason: str) -> None:
        """Ignore a skipped command, which the pcs or crm parser reports."""


def add_written_files(sources: Sequence[Source]) -> list[Source]:
    """Return ``sources`` plus the cluster files that its scripts write, except files that were given directly.

    The locations in a written file refer to the script.
    """
    given = {PurePosixPath(source.name).name for source in sources}
    return [
        *sources,
        *(
            written
            for source in sources
            if not is_document(source)
            for name, written in _files_written_by(source)
            if name not in given
        ),
    ]


def _files_written_by(script: Source) -> Iterator[tuple[str, Source]]:
    """Yield (name, file) for each cluster file that ``script`` writes. Yield nothing if it is not a script."""
    if not is_script(script):
        return
    collector = _FileCollector()
    try:
        interpret_script(script, collector)
    except InputLimitError:
        if "<<" in script.text:  # it may write a file of the cluster, which must not be missing unnoticed
            raise
        return
    except FencelineError:
        return  # the pcs or crm parser reports the error
    for path, lines in collector.files.items():
        name = PurePosixPath(path).name
        written = Source(f"{script.name}.{name}", "".join(f"{show_unknown(text)}\n" for _, text in lines))
        try:
            kind = detect_kind(written)
        except FencelineError:  # a fragment or a template, not a complete file
            continue
        if kind.name in CIB_KINDS or not is_cluster_file(written, kind):
            continue
        base_name = re.sub(r"-\d+$", "", name)  # remove the number that _WrittenFiles adds
        locations = tuple(script.at(line) for line, _ in lines)
        unknown = tuple((number, name) for number, (_, text) in enumerate(lines, 1) for name in UNKNOWN.findall(text))
        yield base_name, SplicedSource(written.name, written.text, locations, unknown=unknown)
