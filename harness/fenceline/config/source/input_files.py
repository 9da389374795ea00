"""What a user hands over: configuration files, folders of them, archives that hold them (a crm report, a sosreport)."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from fenceline.config.source.archives import NoText, read_sources
from fenceline.config.convert.file_kinds import UnrecognisedError, file_kinds, is_cluster_file, detect_kind
from fenceline.config.convert.inputs.documents import extract_code_blocks
from fenceline.config.formats.source import Source, SplicedSource
from fenceline.config.convert.inputs.written_files import CIB_KINDS, add_written_files
from fenceline.core.errors import FencelineError

_SBD_DUMP = re.compile(r"^==\s*Dumping header on disk ", re.MULTILINE)
_SBD_SETTINGS = re.compile(r"^\s*SBD_[A-Z_]+=", re.MULTILINE)
_PATH_ON_NODE = re.compile(r"(/(?:etc|usr|var|srv|opt|lib)/[\w./@-]+)")
_SOSREPORT = re.compile(r"sosreport-([A-Za-z][\w-]*?)(?:-\d.*)?$")

#: How a configuration of Pacemaker is got.
HOW_TO_GET_CIB = ("the CIB (cibadmin --query > cib.xml on one node, or /var/lib/pacemaker/cib/cib.xml of a stopped one), "
              "or crm configure show > crm.txt, or the pcs commands (pcs cluster cib cib.xml)")
SBD_DUMP, SBD_SETTINGS, SERVICE_FILE = "sbd dump", "sbd settings", "service's own"
NO_TEXT = "no text"


@dataclass(frozen=True, slots=True)
class InputFile:
    """A file. ``kind``: one of the importers', SBD_DUMP, SBD_SETTINGS, SERVICE (a daemon's own configuration, a
    script) or NO_TEXT; ``node``: whose it is, by the folder that it was in, where several hand over the same."""

    source: Source
    kind: str
    node: str | None = None

    @property
    def name(self) -> str:
        """As messages call it."""
        return self.source.name

    @property
    def basename(self) -> str:
        """Its name without its folders."""
        return PurePosixPath(self.source.name).name

    @property
    def path_on_node(self) -> str | None:
        """The path on a node that its first lines say it has; None where they don't."""
        for line in self.source.text.splitlines()[:3]:
            if line.lstrip()[:1] in ("#", "!", ";") and (match := _PATH_ON_NODE.search(line)):
                return match[1].rstrip(".,:")
        return None


def numbered_lines(files: Iterable[InputFile]) -> Iterator[tuple[Source, int, str]]:
    """(file, line number, text) of every line; a file that several read is there once."""
    for source in {id(one.source): one.source for one in files}.values():
        yield from ((source, number, text) for number, text in enumerate(source.text.splitlines(), 1))


def read_input_files(paths: Sequence[str]) -> list[InputFile]:
    """All files of ``paths``, each with its kind. Names in messages are relative to the folder that they are all in.

    Raises:
        FencelineError: one can't be read, is a template or no text; none is of a cluster.
    """
    return classify_unpacked(read_sources(paths), paths)


def classify_unpacked(sources: Sequence[Source], paths: Sequence[str]) -> list[InputFile]:
    """``read_input_files`` for the ``sources`` that were already read from ``paths``."""
    if not sources:
        raise FencelineError(f"there is no file in {', '.join(paths)}")
    return classify_sources(_with_short_names(sources))


def missing_services_message(names: Sequence[str]) -> str:
    """How files are refused that do not say what the cluster runs."""
    told = ", ".join(names[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
    return (f"there is only {told}: what the cluster runs, and how it is told, is missing. Give {HOW_TO_GET_CIB}; or ha.cf "
            "and haresources; or keepalived.conf of each director; or cluster.conf")


def unread_messages(sources: Iterable[Source]) -> list[str]:
    """Return a message for each entry that was not read, since the user may have counted on it."""
    return [f"{source.name}: not read: {source.why}" for source in sources if isinstance(source, NoText)]


def classify_sources(sources: Sequence[Source]) -> list[InputFile]:
    """``sources``, each with its kind; a copy of another is left away.

    Raises:
        FencelineError: one is a template; none is of a cluster.
    """
    given, failed = [], None
    for source in extract_code_blocks(add_written_files(sources)):
        if isinstance(source, NoText):
            given.append((source, NO_TEXT))
            continue
        kind = SERVICE_FILE
        try:
            kind = _detect_kind(source)
        except FencelineError as error:
            if "it is a template" in error.message or (source.text.lstrip().startswith("<")
                                               and not isinstance(error, UnrecognisedError)):
                raise
            failed = failed or error
        given.append((source, kind))
    of_clusters = {kind.name for kind in file_kinds()}
    if not any(kind in of_clusters for _, kind in given):
        names = [source.name for source, _ in given]
        is_of_a_service = failed is not None and " is not recognised;" in failed.message and all(
            name.endswith((".cfg", ".cnf", ".conf")) for name in names)
        error = failed if failed and not is_of_a_service else FencelineError(missing_services_message(names))
        if unread := unread_messages(sources):
            raise FencelineError("\n  ".join((error.message, *unread)), error.detail)
        raise error
    found: list[InputFile] = []
    for source, kind in given:
        is_copy = kind in (*CIB_KINDS, "corosync.conf") and any(one.kind == kind and one.source.text == source.text
                                                          for one in found)
        if not is_copy:
            found.append(InputFile(source, kind, _node_from_folder(source, kind, given)))
    return found


def _detect_kind(source: Source) -> str:
    if isinstance(source, SplicedSource) and source.unknown:  # half a file would have findings that the whole has not
        number, name = source.unknown[0]
        raise UnrecognisedError(source.name, f"written with what only the machine knows, {source.at(number)}: ${name}",
                                ": give the file as it is on a node")
    if _SBD_DUMP.search(source.text):
        return SBD_DUMP
    if _SBD_SETTINGS.search(source.text):
        return SBD_SETTINGS
    kind = detect_kind(source)
    return kind.name if is_cluster_file(source, kind) else SERVICE_FILE


def _node_from_folder(source: Source, kind: str, given: Sequence[tuple[Source, str]]) -> str | None:
    """The name of the folder in which the file's path and that of another one of the same name part."""
    path = PurePosixPath(source.name)
    twins = [PurePosixPath(one.name).parts for one, other in given
             if other == kind and one is not source and PurePosixPath(one.name).name == path.name]
    for index, part in enumerate(path.parts[:-1]):
        if any(other[index:index + 1] != (part,) for other in twins):
            # a sosreport is called after its machine, and when it was made
            return match[1] if (match := _SOSREPORT.match(part)) else part
    return None


def _with_short_names(sources: Sequence[Source]) -> list[Source]:
    """``sources`` called by what is different in their paths, and by nothing that leads out of the folder that they are
    written into; what is there twice is there once."""
    parts = [PurePosixPath(one.name).parts for one in sources]
    common = 0
    while all(len(one) > common + 1 for one in parts) and len({one[common] for one in parts}) == 1:
        common += 1
    found: dict[str, Source] = {}
    for path, source in zip(parts, sources, strict=True):
        name = called = "/".join(part for part in path[common:] if part not in ("..", "/", "//")) or "unnamed"
        numbers = itertools.count(len(found))
        while called in found and found[called].text != source.text:
            called = f"{name}-{next(numbers)}"
        found.setdefault(called, replace(source, name=called))
    return list(found.values())
