"""Several files of one cluster as one topology."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.kinds import FileKind, Files, UnrecognisedError, file_kinds, is_its_own, kind_of
from fenceline.config.convert.pages import with_shown
from fenceline.config.convert.partly import as_far_as_known
from fenceline.config.convert.source import Shown, Source, Spliced, joined
from fenceline.config.convert.sourced import with_sourced
from fenceline.config.convert.written import with_written
from fenceline.core.errors import FencelineError


def import_sources(sources: Sequence[Source], name: str) -> Draft:
    """The topology that ``sources``, of one cluster, describe together.

    Raises:
        FencelineError: they don't belong together, something is missing, or one of them is bad.
    """
    known, missing = as_far_as_known(with_shown(with_written(sources)))
    try:
        return _together(known, missing, name)
    except FencelineError as error:
        told = [f"{place}: {text}" for place, text in missing]
        if any(one in error.message for one in told) or not told:
            raise
        raise FencelineError("\n  - ".join((error.message, *told)), error.detail) from error


def _together(sources: Sequence[Source], missing: Sequence[tuple[str, str]], name: str) -> Draft:
    """As ``import_sources``; ``missing`` are notes about what nobody knows of ``sources``."""
    files: dict[str, list[Source]] = {}
    strange: dict[str, UnrecognisedError] = {}
    told: list[tuple[Source, FileKind]] = []
    for source in sources:
        try:
            told.append((source, kind_of(source)))
        except UnrecognisedError as error:
            strange[source.name] = error
    of_shell = [source for source, kind in told if kind.name in ("crm", "pcs")]
    scripts, read_by = with_sourced(of_shell, [one for one in sources if one not in of_shell])
    whole = {one.name: one for one in scripts}
    told = [(whole.get(source.name, source), kind) for source, kind in told if source.name not in read_by]
    strange = {name: error for name, error in strange.items() if name not in read_by}
    alone = not any(kind.read and kind.name != "ha.cf" and is_its_own(source, kind) for source, kind in told)
    for source, kind in told:
        if is_its_own(source, kind, alone):
            files.setdefault(kind.name, []).append(source)
        else:
            strange[source.name] = UnrecognisedError(source.name, "a service's own file")
    if not files:
        raise next(iter(strange.values()))
    given = [kind for kind in file_kinds() if kind.name in files]
    for kind in given:
        if kind.joins:
            files[kind.name] = [joined(files[kind.name])]
    clusters = [kind for kind in given if kind.read]
    # what may stand beside another one's is no cluster of its own then
    clusters = [kind for kind in clusters if not any(kind.name in other.beside for other in clusters)]
    if len(clusters) > 1:
        raise FencelineError(f"{' and '.join(files[kind.name][0].name for kind in clusters)} are of two clusters: "
                             f"{' and '.join(kind.name for kind in clusters)} can't be imported together")
    draft = Draft(name, _origin(files))
    for place, text in missing:
        draft.note(place, text)
    for other, error in strange.items():
        writes = any(isinstance(one, Spliced) and one.name.startswith(f"{other}.") for one in sources)
        draft.note(other, "of it the files are read that it writes, nothing else" if writes else
                   f"{error.why}: nothing of it is read")
    for page in dict.fromkeys(one.page for one in sources if isinstance(one, Shown)):
        shown = ", ".join(str(line) for line in sorted({
            line for one in sources if isinstance(one, Shown) and one.page == page for line in one.begins}))
        draft.note(page, f"a page to read: what it shows from these lines on is read, nothing else of it: {shown}")
    if not clusters:
        if len(given) != 1 or given[0].read_alone is None:
            raise _missing(files, given, strange)
        given[0].read_alone(draft, files[given[0].name])
        return draft
    cluster = clusters[0]
    _check_together(cluster, files)
    settlings = [kind.read_before(draft, files[kind.name]) for kind in given if kind.read_before]
    if not cluster.needs <= files.keys():
        raise _missing(files, given, strange)
    cluster.read(draft, files)
    for settle in settlings:
        settle(draft)
    return draft


def _check_together(cluster: FileKind, files: Files) -> None:
    """Raises:
        FencelineError: a file has no place beside the ``cluster``'s own, or there is one too many.
    """
    several = {kind.name for kind in file_kinds() if kind.several}
    for name, found in files.items():
        if name != cluster.name and name not in cluster.beside:
            raise FencelineError(f"{found[0].name} is a {name}: it has no place beside a {cluster.name}")
        if len(found) > 1 and name not in several:
            raise FencelineError(f"{found[0].name} and {found[1].name} are both a {name}: give one")


def _origin(files: Files) -> str:
    *first, last = files
    return f"{', '.join(first)} and {last}" if first else last


def _missing(files: Files, given: Sequence[FileKind], strange: Mapping[str, UnrecognisedError]) -> FencelineError:
    told = ", ".join([*(f"{source.name} ({name})" for name, found in files.items() for source in found),
                      *(f"{name} ({error.why})" for name, error in strange.items())])
    wanted = next((kind.together if isinstance(kind.together, str) else kind.together(files[kind.name][0])
                   for kind in given if kind.together), "the cluster's own")
    return FencelineError(f"there is only {told}: give {wanted} together")
