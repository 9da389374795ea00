"""Chooses the log lines that may explain a failure, without knowing the program that wrote them.

A line counts if nothing like it was logged while the cluster was healthy. It ranks by how much it sounds like a
complaint, and by how close it is to the component that failed.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import LoggedLine

#: Words that give a reason. Most are from strerror(3).
_REASON = re.compile(
    r"no such|not found|does ?n.t exist|is missing|denied|not permitted|no space|in use|read-only|out of memory"
    r"|too many|invalid|unknown (?:dire|opti|vari|para|file|keyw)|unrecogni[sz]ed|syntax|pars(?:e|ing) |\bmismatch"
    r"|expired|corrupt|wrong|\bbad |is busy|not executable|authenticat|(?-i:[a-z]Error\b)|couldn't find|cannot assign"
    r"|already been removed|insufficient|unexpected|held open|no \S+ entry",
    re.IGNORECASE,
)
_COMPLAINT = re.compile(
    r"fatal|emerg|panic|error|fail(?!over|back|safe)|cannot|can't|could ?n.t|unable|refus|reject|timed out|abort",
    re.IGNORECASE,
)
_WAIT = re.compile(r"\bwait|sleep|loading|warming|replay|recovery|retry|delay|draining", re.IGNORECASE)
#: Fenceline's own logins and observers.
_OWN_SOURCES = re.compile(r"sshd|fenceline|runuser|su$")


def sounds_like_error(text: str) -> bool:
    """Return whether ``text`` has a word such as "failed" or "cannot"."""
    return bool(_COMPLAINT.search(text.replace("error output", "")))


def mentions(text: str, terms: Collection[str]) -> bool:
    """Return whether one of ``terms`` occurs in ``text``, in any case."""
    return any(term.lower() in text.lower() for term in terms)


class NewLines:
    """The lines of ``run`` whose pattern did not occur before ``healthy_until_ns``."""

    def __init__(self, run: RunRecord, healthy_until_ns: int) -> None:
        self._nodes = re.compile("|".join(map(re.escape, run.history.topology.nodes)))
        known = {self._pattern(line) for line in run.lines if line.t_ns < healthy_until_ns}
        # A cluster that never was healthy has no such lines, and every kernel complains while it boots.
        known = known or {self._pattern(line) for line in run.lines if line.source == "kernel"}
        decisions = {event.line for event in run.decisions}
        self._format = run.history.topology.stack.log_format
        self._lines = [
            line
            for line in run.lines
            if line.t_ns >= healthy_until_ns
            and self._pattern(line) not in known
            and line.line not in decisions
            and not _OWN_SOURCES.match(line.source)
        ]

    def _pattern(self, line: LoggedLine) -> str:
        return re.sub(r"\b[0-9a-f]{6,}\b|[\d\W]+", "", self._nodes.sub("", line.line.partition(" | ")[0]))

    def ranked(self, span: Span, node: str | None = None, terms: Collection[str] = ()) -> list[LoggedLine]:
        """Return one line of each pattern that ``node``, or any node, logged during ``span``, the most telling first.

        ``terms`` are names of the failed component, such as its resource, unit, program or mount point.
        """
        scored: dict[str, tuple[int, LoggedLine]] = {}
        for line in self._lines:
            if line.t_ns in span and node in (None, line.node) and (score := self._score(line, terms)) > 0:
                scored.setdefault(self._pattern(line), (score, line))
        return [line for _, line in sorted(scored.values(), key=lambda entry: -entry[0])]

    def of_programs(self, span: Span, programs: Collection[str]) -> list[LoggedLine]:
        """Return one line of each pattern that one of ``programs`` logged during ``span``, in time order."""
        lines = (line for line in self._lines if line.t_ns in span and mentions(line.source, programs))
        return list({self._pattern(line): line for line in lines}.values())

    def _score(self, line: LoggedLine, terms: Collection[str]) -> int:
        text = line.line.partition(" | ")[0]
        if self._format.routine and re.search(self._format.routine, f"{line.source}: {text}"):
            return 0
        is_from, is_about = mentions(line.source, terms), mentions(text, terms)
        complains = line.level == "error" or sounds_like_error(text)
        alarm = 4 * bool(_REASON.search(text)) + 2 * complains + ((is_from or is_about) and bool(_WAIT.search(text)))
        return alarm and alarm + 2 * is_from + is_about
