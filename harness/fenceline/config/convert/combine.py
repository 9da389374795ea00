"""Convert the files of one cluster into one topology."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import (
    FileKind,
    Files,
    UnrecognisedError,
    detect_kind,
    file_kinds,
    is_cluster_file,
)
from fenceline.config.convert.inputs.documents import extract_code_blocks
from fenceline.config.convert.inputs.sourced_files import inline_sourced_files
from fenceline.config.convert.inputs.unknown_values import resolve_unknown_values
from fenceline.config.convert.inputs.written_files import add_written_files
from fenceline.config.formats.source import (
    DocumentExcerpt,
    Source,
    SplicedSource,
    join_sources,
    oversized_numbers_explained,
)
from fenceline.core.errors import FencelineError


def import_sources(sources: Sequence[Source], name: str) -> Draft:
    """Convert ``sources``, the files of one cluster, into a draft topology called ``name``.

    Raises:
        FencelineError: If the files do not belong together, one is missing, or one is invalid.
    """
    with oversized_numbers_explained(sources):
        resolved, unknown_notes = resolve_unknown_values(extract_code_blocks(add_written_files(sources)))
    try:
        with oversized_numbers_explained(sources):
            return _convert_files(resolved, unknown_notes, name)
    except FencelineError as error:
        notes = [f"{location}: {text}" for location, text in unknown_notes]
        if any(note in error.message for note in notes) or not notes:
            raise
        raise FencelineError("\n  - ".join((error.message, *notes)), error.detail) from error


def _sort_by_kind(sources: Sequence[Source]) -> tuple[dict[str, list[Source]], dict[str, UnrecognisedError]]:
    """Return {kind name: cluster files}, and {file name: error} for the other files.

    Raises:
        UnrecognisedError: If there is no cluster file.
    """
    files: dict[str, list[Source]] = {}
    unrecognised: dict[str, UnrecognisedError] = {}
    detected: list[tuple[Source, FileKind]] = []
    for source in sources:
        try:
            detected.append((source, detect_kind(source)))
        except UnrecognisedError as error:
            unrecognised[source.name] = error
    command_files = [source for source, kind in detected if kind.name in ("crm", "pcs")]
    scripts, sourced_by = inline_sourced_files(
        command_files, [candidate for candidate in sources if candidate not in command_files]
    )
    expanded = {candidate.name: candidate for candidate in scripts}
    detected = [(expanded.get(source.name, source), kind) for source, kind in detected if source.name not in sourced_by]
    unrecognised = {name: error for name, error in unrecognised.items() if name not in sourced_by}
    # Whether no file other than a possible ha.cf defines a cluster.
    alone = not any(kind.read and kind.name != "ha.cf" and is_cluster_file(source, kind) for source, kind in detected)
    for source, kind in detected:
        if is_cluster_file(source, kind, alone):
            files.setdefault(kind.name, []).append(source)
        else:
            unrecognised[source.name] = UnrecognisedError(source.name, "an application's file")
    if not files:
        raise next(iter(unrecognised.values()))
    return files, unrecognised


def _convert_files(sources: Sequence[Source], unknown_notes: Sequence[tuple[str, str]], name: str) -> Draft:
    """Sort ``sources`` by kind and convert them.

    ``unknown_notes`` are (location, text) for values that are known only at run time.
    """
    files, unrecognised = _sort_by_kind(sources)
    given = [kind for kind in file_kinds() if kind.name in files]
    for kind in given:
        if kind.concatenates:
            files[kind.name] = [join_sources(files[kind.name])]
    clusters = [kind for kind in given if kind.read]
    # A kind that is a companion of another given kind does not define a second cluster.
    clusters = [kind for kind in clusters if not any(kind.name in other.companions for other in clusters)]
    if len(clusters) > 1:
        raise FencelineError(
            f"{' and '.join(files[kind.name][0].name for kind in clusters)} are of two clusters: "
            f"{' and '.join(kind.name for kind in clusters)} can't be imported together"
        )
    draft = Draft(name, _describe_origin(files))
    for location, text in unknown_notes:
        draft.note(location, text)
    for other, error in unrecognised.items():
        writes = any(
            isinstance(candidate, SplicedSource) and candidate.name.startswith(f"{other}.") for candidate in sources
        )
        draft.note(
            other,
            "only the files that this script writes are read"
            if writes
            else f"{error.description}: the file is ignored",
        )
    excerpts = [source for source in sources if isinstance(source, DocumentExcerpt)]
    for page in dict.fromkeys(excerpt.page for excerpt in excerpts):
        lines = {line for excerpt in excerpts if excerpt.page == page for line in excerpt.start_lines}
        start_lines = ", ".join(map(str, sorted(lines)))
        draft.note(page, f"a document: only the code blocks that start at these lines are read: {start_lines}")
    if not clusters:
        if len(given) != 1 or given[0].read_alone is None:
            raise _missing_files_error(files, given, unrecognised)
        given[0].read_alone(draft, files[given[0].name])
        return draft
    cluster = clusters[0]
    _check_companions(cluster, files)
    finalisers = [kind.read_before(draft, files[kind.name]) for kind in given if kind.read_before]
    if not cluster.needs <= files.keys():
        raise _missing_files_error(files, given, unrecognised)
    assert cluster.read is not None
    cluster.read(draft, files)
    for finalise in finalisers:
        finalise(draft)
    return draft


def _check_companions(cluster: FileKind, files: Files) -> None:
    """Raise FencelineError if a file is not a companion of ``cluster``, or if there are too many of one kind."""
    several = {kind.name for kind in file_kinds() if kind.allows_several}
    for name, sources in files.items():
        if name != cluster.name and name not in cluster.companions:
            raise FencelineError(f"{sources[0].name} is a {name}: it cannot be combined with a {cluster.name}")
        if len(sources) > 1 and name not in several:
            raise FencelineError(f"{sources[0].name} and {sources[1].name} are both a {name}: give one")


def _describe_origin(files: Files) -> str:
    *first, last = files
    return f"{', '.join(first)} and {last}" if first else last


def _missing_files_error(
    files: Files, given: Sequence[FileKind], unrecognised: Mapping[str, UnrecognisedError]
) -> FencelineError:
    listing = ", ".join(
        [
            *(f"{source.name} ({name})" for name, sources in files.items() for source in sources),
            *(f"{name} ({error.description})" for name, error in unrecognised.items()),
        ]
    )
    wanted = next(
        (
            kind.required_files if isinstance(kind.required_files, str) else kind.required_files(files[kind.name][0])
            for kind in given
            if kind.required_files
        ),
        "the cluster's main files",
    )
    return FencelineError(f"there is only {listing}: give {wanted} together")
