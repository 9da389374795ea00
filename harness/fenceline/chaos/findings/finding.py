"""A finding is one incident on one topology, with all the violations that it led to."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator, Field, TypeAdapter, ValidationError

from fenceline.core.errors import FencelineError
from fenceline.core.paths import replace_file
from fenceline.model.documents import regular_file
from fenceline.model.strict import SingleLine

#: The file in a campaign's folder from which ``fenceline chaos accept`` reads the findings.
FINDINGS_FILE = "findings.json"
#: Prefixes of a suspect that had ended before the violation, that began during it, and whose effect was not observed.
EARLIER, LATER, UNCONFIRMED = "earlier ", "later ", "unconfirmed "
#: The text for an empty set of suspects.
NO_FAULT = "no fault"
_SUSPECT = re.compile(rf"(?:{EARLIER}|{LATER})?(?:{UNCONFIRMED})?(?P<name>[^\s=]+)(?: \w+=\S*)*")


class FindingError(FencelineError):
    """A finding is unknown, cannot be read, or cannot be accepted."""

    status = 2


def fault_name(suspect: str) -> str:
    """Return the name of the fault in ``suspect``, such as "stun" for "later stun node=active".

    Raises:
        ValueError: If ``suspect`` is malformed.
    """
    match = _SUSPECT.fullmatch(suspect)
    if match is None or not suspect.isprintable():
        raise ValueError(f"{suspect!r} is not a fault with its parameters: write it like 'hang node=active'")
    return match["name"]


def _checked_suspect(suspect: str) -> str:
    fault_name(suspect)
    return suspect


def cause_text(suspects: Iterable[str]) -> str:
    """Return ``suspects`` as one line, in the form that a baseline has them."""
    return " + ".join(suspects) or NO_FAULT


@dataclass(frozen=True, order=True)
class Violation:
    """One way in which an episode violated an invariant, without the details that differ between episodes.

    Attributes:
        kind: See ``Problem``. It is empty if it is not known.
        suspects: The faults that may have caused it, such as "network-cut node=active networks=heartbeat". Each was
            active or just healed when the violation began, unless it starts with ``EARLIER`` or ``LATER``.
        nodes: The roles of the problem's nodes, such as "active".
        after_safety_violation: It followed a safety violation, whose suspects it has, and is not one itself.
        incident: The violations of an episode that have the same number form one finding.
    """

    invariant: SingleLine
    kind: SingleLine = ""
    suspects: tuple[Annotated[str, AfterValidator(_checked_suspect)], ...] = ()
    service: SingleLine = ""
    nodes: tuple[SingleLine, ...] = ()
    after_safety_violation: bool = False
    incident: int = 0

    def __str__(self) -> str:
        details = (
            self.kind or "its kind was not recorded, so no baseline can accept it",
            self.service and f"service {self.service}",
            " and ".join(self.nodes),
            "after a safety violation" if self.after_safety_violation else "",
        )
        return f"{self.invariant}: {', '.join(filter(None, details))}"


@dataclass(frozen=True, order=True)
class Finding:
    """The sorted ``violations`` of one incident. Several episodes may share a finding, and one may have several."""

    topology: SingleLine
    violations: Annotated[tuple[Violation, ...], Field(min_length=1)]

    @property
    def id(self) -> str:
        """Ten hexadecimal digits, which are the same in every campaign and on every host."""
        return hashlib.sha256(json.dumps(asdict(self), sort_keys=True).encode()).hexdigest()[:10]

    @property
    def suspects(self) -> tuple[str, ...]:
        """The suspects of all its violations."""
        return tuple(dict.fromkeys(suspect for violation in self.violations for suspect in violation.suspects))

    @property
    def is_acceptable(self) -> bool:
        """Whether enough is known about it for a baseline to accept it."""
        return all(violation.kind for violation in self.violations)


def group_findings(topology: str, violations: Iterable[Violation]) -> list[Finding]:
    """Return the distinct findings of an episode on ``topology`` that had ``violations``."""
    incidents: dict[int, set[Violation]] = {}
    for violation in violations:
        incidents.setdefault(violation.incident, set()).add(replace(violation, incident=0))
    return list(dict.fromkeys(Finding(topology, tuple(sorted(group))) for group in incidents.values()))


_FINDINGS = TypeAdapter(list[Finding])


def save_findings(folder: Path, findings: Iterable[Finding]) -> None:
    """Write ``findings`` into the campaign's ``folder``.

    Raises:
        OSError: If the file cannot be written.
    """
    replace_file(folder / FINDINGS_FILE, _FINDINGS.dump_json(list(findings), indent=1))


def load_findings(folder: Path) -> list[Finding]:
    """Read the findings in the campaign's ``folder``, which is untrusted.

    Raises:
        FindingError: If the file is missing or malformed.
    """
    path = folder / FINDINGS_FILE
    try:
        return _FINDINGS.validate_json(regular_file(path).read_bytes(), strict=True)
    except OSError as error:
        raise FindingError(f"{path}: {error.strerror}; name a campaign's folder with --campaign") from error
    except ValidationError as error:
        raise FindingError(f"{path}: not a list of findings; resume that campaign to write it again") from error
