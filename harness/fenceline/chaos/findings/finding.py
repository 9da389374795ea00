"""A finding is one cause on one topology, with the harm that it did."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from pydantic import Field, TypeAdapter

from fenceline.chaos.migrations.campaigns import FINDING_LISTS, findings_document
from fenceline.core.errors import FencelineError
from fenceline.core.paths import replace_file
from fenceline.judge.registry import INVARIANTS
from fenceline.model.documents import parse_json, regular_file
from fenceline.model.stored_data import FormatError
from fenceline.model.strict import SingleLine

#: The file in a campaign's folder from which ``fenceline chaos accept`` reads the findings.
FINDINGS_FILE = "findings.json"
#: The cause of an incident that the run does not explain.
UNEXPLAINED = "unexplained"


class FindingError(FencelineError):
    """A finding is unknown, cannot be read, or cannot be accepted."""

    status = 2


@dataclass(frozen=True)
class Violation:
    """An ``invariant`` was violated in the way ``kind`` (see ``Problem``), for up to ``seconds`` at a time."""

    invariant: SingleLine
    kind: SingleLine = ""
    seconds: Annotated[float, Field(ge=0, le=1e9)] = 0.0

    @property
    def is_safety(self) -> bool:
        """Whether it harms more than availability. That is assumed of an unknown invariant, but not of a step."""
        return INVARIANTS[self.invariant].safety if self.invariant in INVARIANTS else self.invariant != "steps"

    def __str__(self) -> str:
        return f"{self.invariant}: {self.kind or 'no details'}" + (f", {self.seconds:.1f} s" if self.seconds else "")


def longest(violations: Iterable[Violation]) -> tuple[Violation, ...]:
    """Return the longest of the ``violations`` of each kind, in the order in which the kinds first occur."""
    by_kind: dict[tuple[str, str], Violation] = {}
    for violation in violations:
        key = violation.invariant, violation.kind
        by_kind[key] = max(by_kind.get(key, violation), violation, key=lambda each: each.seconds)
    return tuple(by_kind.values())


@dataclass(frozen=True)
class Finding:
    """One incident of a run, or all incidents with the same ``key``.

    Attributes:
        violations: Its harm. The first is the one that ``cause`` explains.
        cause: The ``Cause.name`` that the run shows. It is empty if nothing was recorded.
        is_symptom: Whether ``cause`` says only what went wrong, and not why.
        faults: The faults that may have triggered it, such as "network-cut networks=heartbeat node=active".
        explanation: Sentences for people: the harm, the cause, and the settings to look at.
        changes: Variations that may be a remedy, the most likely first.
        topology: The campaign adds this, because it does not trust a worker.
    """

    violations: Annotated[tuple[Violation, ...], Field(min_length=1, max_length=200)]
    cause: SingleLine = ""
    is_symptom: bool = False
    faults: tuple[SingleLine, ...] = ()
    explanation: tuple[SingleLine, ...] = ()
    changes: tuple[tuple[SingleLine, ...], ...] = ()
    topology: SingleLine = ""

    @property
    def key(self) -> str:
        """What a baseline accepts. Two symptoms have the same cause only if they follow the same faults."""
        if not self.is_symptom:
            return self.cause
        return f"{self.cause or 'not recorded'} after {' + '.join(self.faults) or 'no fault'}"

    @property
    def is_undiagnosed(self) -> bool:
        """Whether it is a symptom that has no name, and so cannot be recognised in another run."""
        return self.is_symptom and not self.cause

    @property
    def id(self) -> str:
        """Ten hexadecimal digits, which are the same in every campaign and on every host."""
        return hashlib.sha256(f"{self.topology}\n{self.key}".encode()).hexdigest()[:10]

    @property
    def fault_names(self) -> set[str]:
        """The ``faults`` without their parameters."""
        return {fault.partition(" ")[0] for fault in self.faults}

    def violates(self, invariant: str) -> bool:
        """Return whether its harm includes a violation of ``invariant``."""
        return any(violation.invariant == invariant for violation in self.violations)

    def repeats(self, original: Finding) -> bool:
        """Return whether it has the cause and the main harm of ``original``, whose run had at least its faults.

        Fewer faults often show a cause that many have obscured. So any cause repeats ``UNEXPLAINED``, if the harm is
        also of the same kind.
        """
        harm = original.violations[0]
        if original.cause == UNEXPLAINED != self.cause:
            return any((each.invariant, each.kind) == (harm.invariant, harm.kind) for each in self.violations)
        return self.cause == original.cause and self.violates(harm.invariant)


FINDINGS = TypeAdapter(list[Finding])


def save_findings(folder: Path, findings: Iterable[Finding]) -> None:
    """Write ``findings`` into the campaign's ``folder``.

    Raises:
        OSError: If the file cannot be written.
    """
    document = {"findings": FINDINGS.dump_python(list(findings), mode="json")}
    replace_file(folder / FINDINGS_FILE, json.dumps(FINDING_LISTS.stamped(document), indent=1))


def load_findings(folder: Path) -> list[Finding]:
    """Read the findings in the campaign's ``folder``, which is untrusted.

    Raises:
        FindingError, FormatError: If the file is missing or malformed.
    """
    path = folder / FINDINGS_FILE
    try:
        document = FINDING_LISTS.upgraded(findings_document(parse_json(regular_file(path).read_bytes())), str(path))
        return FINDINGS.validate_json(json.dumps(document.get("findings")), strict=True)
    except OSError as error:
        raise FindingError(f"{path}: {error.strerror}; name a campaign's folder with --campaign") from error
    except FormatError:
        raise
    except ValueError as error:
        raise FindingError(f"{path}: not a list of findings; resume that campaign to write it again") from error
