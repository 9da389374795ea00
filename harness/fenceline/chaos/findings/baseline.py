"""The baseline: a YAML file that lists accepted findings. See docs/reference/chaos-files.md."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import starmap
from pathlib import Path
from typing import Annotated, Any

import yaml
from pydantic import AfterValidator, BeforeValidator, Field, ValidationError

from fenceline.chaos.findings.finding import LATER, NO_FAULT, Finding, Violation, fault_name
from fenceline.core.errors import FencelineError
from fenceline.core.paths import plain_file, replace_file
from fenceline.faults import FAULTS
from fenceline.judge.registry import INVARIANTS
from fenceline.model.documents import errors_text, parse_yaml, regular_file
from fenceline.model.strict import SingleLine, Strict, single_line

#: The default baseline, in the project's folder.
BASELINE_FILE = "baseline.yaml"
#: Stands for every kind of violation of an invariant, or every value of a fault's parameter.
ANY = "any"


class BaselineError(FencelineError):
    """A baseline is invalid or cannot be changed. The message names the file and the line."""

    status = 2


def _checked_reason(text: str) -> str:
    if not any(map(str.isalpha, text)):
        raise ValueError("say in words why the finding is accepted")
    return single_line(" ".join(text.split()))


def _checked_invariant(name: str) -> str:
    if name not in INVARIANTS:
        raise ValueError(f"no invariant {name!r}: copy the name from the campaign's report")
    return name


def _suspects_of(cause: str) -> frozenset[str]:
    return frozenset(() if cause == NO_FAULT else cause.split(" + "))


def _checked_cause(cause: str) -> str:
    for name in map(fault_name, sorted(_suspects_of(cause))):
        if name not in FAULTS:
            raise ValueError(f"no fault {name!r}: see `fenceline fault list`")
    return cause


def _parse_date(value: object) -> object:
    return date.fromisoformat(value) if isinstance(value, str) else value


class Pattern(Strict):
    """The fields of an accepted ``Violation``. A field that is None matches every value."""

    kind: Annotated[SingleLine, Field(min_length=1)]
    service: SingleLine | None = None
    nodes: tuple[SingleLine, ...] | None = None
    after_safety_violation: bool | None = None

    def matches(self, violation: Violation) -> bool:
        """Return whether ``violation`` has these fields. One of an unknown kind never does."""
        fields = self.model_dump(exclude={"kind"} if self.kind == ANY else None, exclude_none=True)
        return bool(violation.kind) and all(getattr(violation, name) == value for name, value in fields.items())


def _expand_kind(value: object) -> object:
    return {"kind": value} if isinstance(value, str) else value


_Texts = Annotated[tuple[Annotated[SingleLine, Field(min_length=1)], ...], Field(min_length=1)]
_Patterns = Annotated[tuple[Annotated[Pattern, BeforeValidator(_expand_kind)], ...], Field(min_length=1)]


class Entry(Strict):
    """Accepts each of its ``violations`` (by invariant), from each of its ``causes``, on each of its topologies.

    A cause is one or more suspects (see ``Violation``) joined by " + ". ``until`` is the entry's last day.
    """

    reason: Annotated[str, AfterValidator(_checked_reason)]
    until: Annotated[date, Field(strict=True), BeforeValidator(_parse_date)] | None = None
    topologies: _Texts
    causes: tuple[Annotated[str, AfterValidator(_checked_cause)], ...] = Field(min_length=1)
    violations: dict[Annotated[str, AfterValidator(_checked_invariant)], _Patterns] = Field(min_length=1)

    def matches(self, topology: str, violation: Violation) -> bool:
        """Return whether the entry describes ``violation`` on ``topology``, whether or not it has expired."""
        return (
            topology in self.topologies
            and any(pattern.matches(violation) for pattern in self.violations.get(violation.invariant, ()))
            and any(_explains(_suspects_of(cause), frozenset(violation.suspects)) for cause in self.causes)
        )


def _explains(cause: frozenset[str], suspects: frozenset[str]) -> bool:
    """Return whether ``cause`` is among ``suspects``, and includes one of those that can have started the violation."""
    if not suspects:
        return not cause
    initial = {suspect for suspect in suspects if not suspect.startswith(LATER)} or suspects
    named = [{suspect for suspect in suspects if _is_named_by(suspect, pattern)} for pattern in cause]
    return all(named) and any(initial & matches for matches in named)


def _is_named_by(suspect: str, pattern: str) -> bool:
    """Return whether ``suspect`` equals ``pattern``, in which a parameter may have the value ``ANY``."""
    words, patterns = suspect.split(), pattern.split()
    return len(words) == len(patterns) and all(
        expected in (word, f"{word.partition('=')[0]}={ANY}") for word, expected in zip(words, patterns, strict=True)
    )


@dataclass(frozen=True)
class Baseline:
    """The ``entries`` of the file ``path``, each with the number of its first line, as of the day ``today``."""

    path: Path
    today: date
    entries: tuple[tuple[int, Entry], ...] = ()

    def has_expired(self, entry: Entry) -> bool:
        """Return whether the last day of ``entry`` is over."""
        return entry.until is not None and entry.until < self.today

    def unaccepted(self, finding: Finding, *, count_expired: bool = False) -> tuple[Violation, ...]:
        """Return the violations of ``finding`` that no entry matches. Expired entries count only on request."""
        entries = [entry for _, entry in self.entries if count_expired or not self.has_expired(entry)]
        return tuple(
            violation
            for violation in finding.violations
            if not any(entry.matches(finding.topology, violation) for entry in entries)
        )

    def accepts(self, finding: Finding) -> bool:
        """Return whether each violation of ``finding`` matches an entry that has not expired."""
        return not self.unaccepted(finding)

    def describe_match(self, finding: Finding) -> str:
        """Describe the entries that match violations of ``finding``, preferring unexpired ones. It may be ""."""
        entries = sorted(self.entries, key=lambda numbered: self.has_expired(numbered[1]))
        descriptions = (
            next(
                (self._describe(line, entry) for line, entry in entries if entry.matches(finding.topology, violation)),
                "",
            )
            for violation in finding.violations
        )
        return "; ".join(dict.fromkeys(filter(None, descriptions)))

    def describe_unused(self, findings: Sequence[Finding]) -> list[str]:
        """Describe each entry that matches no violation of ``findings``."""
        seen = [(finding.topology, violation) for finding in findings for violation in finding.violations]
        return [self._describe(line, entry) for line, entry in self.entries if not any(starmap(entry.matches, seen))]

    def _describe(self, line: int, entry: Entry) -> str:
        expiry = f" ({'expired after' if self.has_expired(entry) else 'until'} {entry.until})" if entry.until else ""
        return f"{self.path.name}:{line}{expiry}: {entry.reason}"


def load_baseline(path: Path, today: date) -> Baseline:
    """Read the baseline in the file ``path``.

    Raises:
        BaselineError: If it cannot be read or is invalid.
    """
    return Baseline(path, today, _parse(_read(path), path))


def add_entries(path: Path, entries: Iterable[Entry]) -> str:
    """Append ``entries`` to the baseline ``path``, or create it. Return the added text. All earlier text is kept.

    Raises:
        BaselineError: If the file is invalid or cannot be written. It is then unchanged.
    """
    before, entries = _read(path) if plain_file(path).exists() else "", list(entries)
    added = "\n".join(
        yaml.safe_dump([entry.model_dump(exclude_none=True)], sort_keys=False, allow_unicode=True, width=2**20)
        for entry in entries
    )
    after = before + ("" if not before else "\n" if before.endswith("\n") else "\n\n") + added
    expected = [*(entry for _, entry in _parse(before, path)), *entries]
    try:
        is_intact = [entry for _, entry in _parse(after, path)] == expected
    except BaselineError:
        is_intact = False
    if not is_intact:
        raise BaselineError(
            f"{path}: an entry cannot be appended: start each entry with '- ' in the first column, and remove any "
            "'[]' or '...'"
        )
    try:
        replace_file(path, after)
    except OSError as error:
        raise BaselineError(f"{path}: {error.strerror}; name another file with --baseline") from error
    return added


def _read(path: Path) -> str:
    try:
        return regular_file(path).read_bytes().decode()
    except UnicodeDecodeError as error:
        raise BaselineError(f"{path}: not a text: {error.reason}; save it as UTF-8") from error
    except OSError as error:
        raise BaselineError(f"{path}: {error.strerror}; name the baseline with --baseline") from error


def _parse(text: str, path: Path) -> tuple[tuple[int, Entry], ...]:
    try:
        raw = parse_yaml(text)  # This checks the document's size first.
        root = yaml.compose(text, yaml.SafeLoader)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        location = f":{mark.line + 1}" if mark else ""
        raise BaselineError(f"{path}{location}: not YAML: {getattr(error, 'problem', error)}") from error
    if root is None or raw is None:
        return ()
    if not isinstance(raw, list):
        raise BaselineError(f"{path}:{root.start_mark.line + 1}: expected a list: start each entry with '- reason:'")
    entries, problems = [], []
    for raw_entry, node in zip(raw, root.value, strict=True):
        line = node.start_mark.line + 1
        problems += [
            f"{path}:{key.start_mark.line + 1}: the key {key.value!r} is repeated: remove one"
            for key in _repeated_keys(node)
        ]
        try:
            entries.append((line, Entry.model_validate(raw_entry)))
        except ValidationError as error:
            problems.append(errors_text(f"{path}:{line}", error))
    if problems:
        raise BaselineError("\n".join(problems))
    return tuple(entries)


def _repeated_keys(node: yaml.Node) -> list[Any]:
    """Return the repeated keys in a mapping. YAML keeps the last, so a lost "- " would silently join two entries."""
    if not isinstance(node, yaml.MappingNode):
        return []
    first_keys: dict[str, yaml.Node] = {}
    repeated = [key for key, _ in node.value if first_keys.setdefault(str(key.value), key) is not key]
    return repeated + [key for _, value in node.value for key in _repeated_keys(value)]
