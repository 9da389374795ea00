"""Files of a cluster that a script writes (``cat > /etc/corosync/corosync.conf <<EOF``)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from fenceline.config.convert.kinds import is_its_own, is_page, is_script, kind_of
from fenceline.config.convert.limits import InputLimitError
from fenceline.config.convert.shell import read_shell, without_unknown
from fenceline.config.convert.shellvalues import UNKNOWN, Status
from fenceline.config.convert.source import Shown, Source, Spliced
from fenceline.core.errors import FencelineError

#: Kinds of files that have a configuration of Pacemaker: they reach a cluster by a command that reads them.
CIB = ("cib", "crm", "pcs", "pcs config")


class _Written(dict[str, list[tuple[int, str]]]):
    """{path: lines}. What is written anew is another node's: both are kept."""

    def __setitem__(self, path: str, lines: list[tuple[int, str]]) -> None:
        before = self.get(path, [])
        if lines[:len(before)] != before:
            super().__setitem__(f"{path}-{len(self)}", before)
        super().__setitem__(path, lines)


class _Writer:
    """What takes nothing of a script but the files that it writes; see ``shellcontrol.Reader``."""

    commands: frozenset[str] = frozenset()

    def __init__(self) -> None:
        self.files = _Written()

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Nobody is asked."""
        return Status.GUESS

    def unread(self, line: int, text: str, why: str) -> None:
        """It is told by who reads the commands."""


def with_written(sources: Sequence[Source]) -> list[Source]:
    """``sources``, and the files of a cluster that the scripts among them write, where they are not given themselves.
    Their lines are those of the script."""
    given = {PurePosixPath(one.name).name for one in sources}
    return [*sources, *(made for one in sources if not is_page(one) for name, made in written_by(one)
                        if name not in given)]


def written_by(script: Source) -> Iterator[tuple[str, Source]]:
    """(name, file) of each file of a cluster that ``script`` writes; none where it is no script."""
    if not is_script(script):
        return
    writer = _Writer()
    try:
        read_shell(script, writer)
    except InputLimitError:
        if "<<" in script.text:  # it may write a file of the cluster, which must not be missing unnoticed
            raise
        return
    except FencelineError:
        return  # who reads its commands says so
    for path, lines in writer.files.items():
        name = PurePosixPath(path).name
        made = Source(f"{script.name}.{name}", "".join(f"{without_unknown(text)}\n" for _, text in lines))
        try:
            kind = kind_of(made)
        except FencelineError:  # a line of it, or a template: no whole file
            continue
        if kind.name in CIB or not is_its_own(made, kind):
            continue
        called = re.sub(r"-\d+$", "", name)  # as _Written has one that was written anew
        places = tuple(script.at(line) for line, _ in lines)
        unknown = tuple((number, name) for number, (_, text) in enumerate(lines, 1) for name in UNKNOWN.findall(text))
        if isinstance(script, Shown):
            yield called, replace(script, name=made.name, text=made.text, places=places, unknown=unknown)
        else:
            yield called, Spliced(made.name, made.text, places, unknown=unknown)
