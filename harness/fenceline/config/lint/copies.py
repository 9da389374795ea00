"""Files that all nodes have alike, and that differ: what is right depends on who runs the service."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import SBD_SETTINGS, SERVICE_FILE, InputFile
from fenceline.config.source.source_config import SourceConfig

#: Settings of sbd that are a node's own.
_ITS_OWN = re.compile(r"SBD_(WATCHDOG_DEV|OPTS|SYNC_RESOURCE_STARTUP)=")
#: What is the same on all nodes, of files whose other lines may be each node's own.
_ALIKE = {"haproxy.cfg": re.compile(r"(server|default_backend|use_backend|balance|option httpchk)\s"),
          "ldirectord.cf": re.compile(""), "exports": re.compile("/"), "booth.conf": re.compile("")}


def _said(one: InputFile) -> list[tuple[int, str]]:
    """(line, words) of all that its copies must have, too."""
    found = [(number, " ".join(text.split())) for number, line in enumerate(one.source.text.splitlines(), 1)
             if (text := line.partition("#")[0])]
    if one.kind == SBD_SETTINGS:
        return [(number, text) for number, text in found if text and not _ITS_OWN.match(text)]
    if one.basename == "haproxy.cfg":  # each may prefer another one
        found = [(number, " ".join(text.split()[:3]) if text.startswith("server ") else text) for number, text in found]
    pattern = _ALIKE.get(one.basename, re.compile(""))
    return [(number, text) for number, text in found if text and pattern.match(text)]


def _where(one: InputFile, mine: list[tuple[int, str]], here: Counter[str], its: list[tuple[int, str]],
           there: Counter[str]) -> str:
    """The first line that the other has not; where that has more, the place at which it has it."""
    found = next((number for number, text in mine if there[text] < here[text]), None)
    if found is None:
        index = next(index for index, (_, text) in enumerate(its) if here[text] < there[text])
        before = its[index - 1][1] if index else ""
        found = next((number + 1 for number, text in mine if text == before), 1)
    return one.source.at(min(found, len(one.source.text.splitlines())))


@rule("copies-differ", "drbd.conf(5), sbd(8), cluster.conf(5), exports(5): the same on all nodes", SHOWN_BY_NOTHING)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The same file of two nodes says two things."""
    first: dict[tuple[str, str], InputFile] = {}
    for one in config.files:
        if one.kind not in ("drbd.conf", SBD_SETTINGS, "cluster.conf") and not (
                one.kind == SERVICE_FILE and one.basename in _ALIKE):
            continue
        other = first.setdefault((one.kind, one.basename), one)
        mine, its = _said(one), _said(other)
        here, there = (Counter(text for _, text in told) for told in (mine, its))
        if other is one or here == there:
            continue
        yield diagnostic_at(_where(one, mine, here, its, there), _where(other, its, there, mine, here),
                 message=f"{one.name} and {other.name} differ: what holds depends on the node that has the service")
