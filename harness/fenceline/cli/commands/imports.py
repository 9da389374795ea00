"""``import``."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

import yaml

from fenceline.config.formats.limits import resource_limits
from fenceline.config.formats.source import Source
from fenceline.core.masking import masked_errors


def import_files(args: argparse.Namespace) -> int:
    """Prints the topology that ``args.files``, of one cluster, describe, and what it could not express.

    Raises:
        FencelineError: a file can't be read, or describes no cluster that could be run.
    """
    from fenceline.config.source.archives import read_sources
    from fenceline.config.convert.validation import validate_topology
    from fenceline.config.convert.combine import import_sources
    from fenceline.config.convert.inputs.secret_search import without_secrets

    with masked_errors(), resource_limits(", ".join(args.files)):
        sources, lost = without_secrets(read_sources(args.files)), []
        if [one.name for one in sources] != args.files:
            sources, lost = _unpacked(sources, args.files)
        found = import_sources(sources, args.name)
        for name, why in lost:
            found.note(name, f"{why}: nothing of it is read")
        validate_topology(found.raw, " and ".join(args.files), lambda text: found.note(args.files[0], text))
    for note in found.notes:
        print(note, file=sys.stderr)
    print("# imported; what it does not say, or says otherwise than the original:")
    print("".join(f"#  - {note}\n" for note in found.notes) + yaml.safe_dump(found.raw, sort_keys=False), end="")
    return 0


def _unpacked(sources: Sequence[Source], paths: Sequence[str]) -> tuple[list[Source], list[tuple[str, str]]]:
    """(the files of a cluster that are in folders and archives, of several nodes those of the first, [(another one, why
    it is not read)])."""
    from fenceline.config.source.input_files import NO_TEXT, classify_unpacked
    from fenceline.config.source.file_selection import select_files
    from fenceline.config.convert.file_kinds import IMPORTERS

    files, same_elsewhere = select_files(classify_unpacked(sources, paths))
    lost = [(one.name, one.source.why if one.kind == NO_TEXT else "no cluster's own file") for one in files
            if one.kind not in IMPORTERS]
    found: dict[str, list[Source]] = {}
    for one in files:
        if one.kind not in IMPORTERS:
            continue
        same = found.setdefault(one.kind, [])
        if same and not IMPORTERS[one.kind].allows_several:
            lost.append((one.name, f"that of another node, as {same[0].name} is"))
        else:
            same.append(one.source)
    return [one for same in found.values() for one in same], [*same_elsewhere, *lost]
