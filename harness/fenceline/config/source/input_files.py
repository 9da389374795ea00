"""Input files: configuration files, folders and archives (crm report, sosreport), each classified by its kind."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from fenceline.config.formats.commands import SCRIPT_ADVICE
from fenceline.config.formats.source import Source
from fenceline.config.source.archives import NoText, read_sources
from fenceline.config.source.file_kinds import CIB_KINDS, FILE_KINDS, UnrecognisedError, detect_kind, is_cluster_file
from fenceline.core.errors import FencelineError
from fenceline.core.masking import Secrets

_SBD_DUMP = re.compile(r"^==\s*Dumping header on disk ", re.MULTILINE)
_SBD_SETTINGS = re.compile(r"^\s*SBD_[A-Z_]+=", re.MULTILINE)
_PATH_ON_NODE = re.compile(r"(/(?:etc|usr|var|srv|opt|lib)/[\w./@-]+)")
_SOSREPORT = re.compile(r"sosreport-([A-Za-z][\w-]*?)(?:-\d.*)?$")

#: For error messages: how to obtain a Pacemaker configuration.
HOW_TO_GET_CIB = (
    "the CIB (cibadmin --query > cib.xml on one node, or /var/lib/pacemaker/cib/cib.xml from a stopped node), or crm "
    "configure show > crm.txt, or a list of pcs commands"
)
# The kinds of input file that do not define a cluster. See ``InputFile.kind``.
SBD_DUMP = "sbd dump"
SBD_SETTINGS = "sbd settings"
SERVICE_FILE = "service's own"
NO_TEXT = "no text"


@dataclass(frozen=True, slots=True)
class InputFile:
    """One input file.

    Attributes:
        source: Its name and text.
        kind: The name of a file kind, SBD_DUMP, SBD_SETTINGS, NO_TEXT, or SERVICE_FILE (an application's
            configuration, or a script).
        node: The node that it came from, judging by its folder. Set only if several files have the same name.
    """

    source: Source
    kind: str
    node: str | None = None

    @property
    def name(self) -> str:
        """The name that messages use."""
        return self.source.name

    @property
    def basename(self) -> str:
        """The name without its folders."""
        return PurePosixPath(self.source.name).name

    @property
    def path_on_node(self) -> str | None:
        """The file's path on a node, if a comment in its first three lines gives one."""
        for line in self.source.text.splitlines()[:3]:
            if line.lstrip()[:1] in ("#", "!", ";") and (match := _PATH_ON_NODE.search(line)):
                return match[1].rstrip(".,:")
        return None


def numbered_lines(files: Iterable[InputFile]) -> Iterator[tuple[Source, int, str]]:
    """Yield (source, line number, text) for every line. A source that several files share is visited once."""
    for source in {id(file.source): file.source for file in files}.values():
        yield from ((source, number, text) for number, text in enumerate(source.text.splitlines(), 1))


def read_input_files(paths: Sequence[str]) -> list[InputFile]:
    """Read and classify all files at ``paths``. Their names are made relative to their common folder.

    Raises:
        FencelineError: If a file cannot be read, is a template or is not text, or if none is a cluster configuration.
    """
    return classify_unpacked(read_sources(paths), paths)


def classify_unpacked(sources: Sequence[Source], paths: Sequence[str]) -> list[InputFile]:
    """Do the same as ``read_input_files`` for ``sources`` that were already read from ``paths``."""
    if not sources:
        raise FencelineError(f"there is no file in {', '.join(paths)}")
    return classify_sources(_with_short_names(sources))


def without_secrets(files: Sequence[InputFile]) -> list[InputFile]:
    """Return ``files``, which belong to one cluster, with substitutes in the place of their secrets."""
    secrets = Secrets([(file.name, file.source.text) for file in files])
    return [replace(file, source=replace(file.source, text=secrets.substitute(file.source.text))) for file in files]


def missing_services_message(names: Sequence[str]) -> str:
    """Return the error message for input files that do not define the cluster's services."""
    listed = ", ".join(names[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
    return (
        f"the input has only {listed}: the definition of the cluster's services is missing. Give {HOW_TO_GET_CIB}; "
        "or ha.cf and haresources; or each director's keepalived.conf; or patroni.yml; or cluster.conf. "
        f"If a script builds the cluster, {SCRIPT_ADVICE}"
    )


def unread_messages(sources: Iterable[Source]) -> list[str]:
    """Return a message for each entry that was not read, since the user may have counted on it."""
    return [f"{source.name}: not read: {source.reason}" for source in sources if isinstance(source, NoText)]


def classify_sources(sources: Sequence[Source]) -> list[InputFile]:
    """Classify ``sources``. Identical copies of a CIB or a corosync.conf are dropped.

    Raises:
        FencelineError: If a source is a template, or none is a cluster configuration.
    """
    classified: list[tuple[Source, str]] = []
    first_error: FencelineError | None = None
    for source in sources:
        if isinstance(source, NoText):
            classified.append((source, NO_TEXT))
            continue
        kind = SERVICE_FILE
        try:
            kind = _detect_kind(source)
        except FencelineError as error:
            is_malformed_xml = source.text.lstrip().startswith("<") and not isinstance(error, UnrecognisedError)
            if "it is a template" in error.message or is_malformed_xml:
                raise
            first_error = first_error or error
        classified.append((source, kind))
    if not any(kind in FILE_KINDS for _, kind in classified):
        names = [source.name for source, _ in classified]
        are_service_files = (
            first_error is not None
            and " is not recognised;" in first_error.message
            and all(name.endswith((".cfg", ".cnf", ".conf")) for name in names)
        )
        failure = (
            first_error if first_error and not are_service_files else FencelineError(missing_services_message(names))
        )
        if unread := unread_messages(sources):
            raise FencelineError("\n  ".join((failure.message, *unread)), failure.detail)
        raise failure
    files: list[InputFile] = []
    for source, kind in classified:
        is_copy = kind in (*CIB_KINDS, "corosync.conf") and any(
            file.kind == kind and file.source.text == source.text for file in files
        )
        if not is_copy:
            files.append(InputFile(source, kind, _node_from_folder(source, kind, classified)))
    return files


def _detect_kind(source: Source) -> str:
    if _SBD_DUMP.search(source.text):
        return SBD_DUMP
    if _SBD_SETTINGS.search(source.text):
        return SBD_SETTINGS
    kind = detect_kind(source)
    return kind.name if is_cluster_file(source, kind) else SERVICE_FILE


def _node_from_folder(source: Source, kind: str, classified: Sequence[tuple[Source, str]]) -> str | None:
    """Return the first folder in which the file's path differs from that of another file with the same name."""
    path = PurePosixPath(source.name)
    namesakes = [
        PurePosixPath(candidate.name).parts
        for candidate, candidate_kind in classified
        if candidate_kind == kind and candidate is not source and PurePosixPath(candidate.name).name == path.name
    ]
    for index, part in enumerate(path.parts[:-1]):
        if any(other[index : index + 1] != (part,) for other in namesakes):
            # A sosreport is named after its host and its date.
            return match[1] if (match := _SOSREPORT.match(part)) else part
    return None


def _with_short_names(sources: Sequence[Source]) -> list[Source]:
    """Return ``sources`` without duplicates, each named by its path below their common folder.

    The names have no ``..`` and are relative, so they cannot lead out of the project folder.
    """
    parts = [PurePosixPath(source.name).parts for source in sources]
    common = 0
    while all(len(path) > common + 1 for path in parts) and len({path[common] for path in parts}) == 1:
        common += 1
    by_name: dict[str, Source] = {}
    for path, source in zip(parts, sources, strict=True):
        name = unique_name = "/".join(part for part in path[common:] if part not in ("..", "/", "//")) or "unnamed"
        numbers = itertools.count(len(by_name))
        while unique_name in by_name and by_name[unique_name].text != source.text:
            unique_name = f"{name}-{next(numbers)}"
        by_name.setdefault(unique_name, replace(source, name=unique_name))
    return list(by_name.values())
