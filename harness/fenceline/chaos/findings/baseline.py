"""The baseline: a YAML file that lists accepted causes, each with a bound on its harm.

See docs/reference/chaos-files.md.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterable, Sequence, Set
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Annotated

import yaml
from pydantic import AfterValidator, BeforeValidator, Field, ValidationError

from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.migrations.baselines import BASELINE_ENTRIES, NOT_CONVERTED
from fenceline.core.errors import FencelineError
from fenceline.core.paths import plain_file, replace_file
from fenceline.core.text import NotTextError, as_seen, decode, decode_unchecked
from fenceline.judge.registry import INVARIANTS
from fenceline.model.documents import errors_text, parse_yaml, regular_file
from fenceline.model.stored_data import FormatError
from fenceline.model.strict import SingleLine, Strict, single_line
from fenceline.model.units import Duration

#: The default baseline, in the project's folder.
BASELINE_FILE = "baseline.yaml"


class BaselineError(FencelineError):
    """A baseline is invalid or cannot be changed. The message names the file and the line."""

    status = 2


def _checked_reason(text: str) -> str:
    if not any(map(str.isalpha, text)):
        raise ValueError("say in words why the finding is accepted")
    without_joiners = re.sub("[\u200c\u200d]", "", as_seen(text))  # emoji and some scripts have them
    return single_line(" ".join(without_joiners.split()))


def _checked_invariant(name: str) -> str:
    if name not in INVARIANTS:
        raise ValueError(f"no invariant {name!r}: copy the name from the campaign's report")
    return name


def _parse_date(value: object) -> object:
    return date.fromisoformat(value) if isinstance(value, str) else value


_Text = Annotated[SingleLine, Field(min_length=1)]
_Bounds = Annotated[dict[_Text, Duration], Field(min_length=1)]


class Entry(Strict):
    """Accepts the ``cause`` (a ``Finding.key``) on each of its ``topologies``, until the day ``until`` is over.

    ``harm`` is {invariant: {kind of violation: the most seconds that one may last}}.
    """

    reason: Annotated[str, AfterValidator(_checked_reason)]
    until: Annotated[date, Field(strict=True), BeforeValidator(_parse_date)] | None = None
    topologies: tuple[_Text, ...] = Field(min_length=1)
    cause: _Text
    harm: dict[Annotated[str, AfterValidator(_checked_invariant)], _Bounds] = Field(min_length=1)

    def has_cause(self, finding: Finding) -> bool:
        """Return whether the entry is about ``finding``, whatever its harm."""
        return bool(finding.cause) and finding.topology in self.topologies and finding.key == self.cause

    def covers(self, violation: Violation) -> bool:
        """Return whether ``violation`` is within the entry's bound."""
        return violation.seconds <= self.harm.get(violation.invariant, {}).get(violation.kind, -1)


class InactiveEntry(Strict):
    """An entry that accepts nothing. ``not_converted`` says why it has no meaning today, and what to do."""

    reason: Annotated[str, AfterValidator(_checked_reason)]
    not_converted: _Text


@dataclass(frozen=True)
class Baseline:
    """The entries of the file ``path``, each with the number of its first line, as of the day ``today``."""

    path: Path
    today: date
    entries: tuple[tuple[int, Entry], ...] = ()
    inactive: tuple[tuple[int, InactiveEntry], ...] = ()

    def has_expired(self, entry: Entry) -> bool:
        """Return whether the last day of ``entry`` is over."""
        return entry.until is not None and entry.until < self.today

    def is_overdue(self, finding: Finding) -> bool:
        """Return whether an entry with the cause of ``finding`` has expired."""
        return any(entry.has_cause(finding) and self.has_expired(entry) for _, entry in self.entries)

    def unaccepted(self, finding: Finding) -> tuple[Violation, ...]:
        """Return the violations of ``finding`` that no valid entry covers."""
        entries = [entry for _, entry in self.entries if entry.has_cause(finding) and not self.has_expired(entry)]
        return tuple(each for each in finding.violations if not any(entry.covers(each) for entry in entries))

    def accepts(self, finding: Finding) -> bool:
        """Return whether valid entries cover all the harm of ``finding``."""
        return not self.unaccepted(finding)

    def describe_match(self, finding: Finding) -> str:
        """Describe the entries with the cause of ``finding``. It may be ""."""
        return "; ".join(self._describe(line, entry) for line, entry in self.entries if entry.has_cause(finding))

    def describe_unused(self, findings: Sequence[Finding], topologies: Set[str]) -> list[str]:
        """Describe each entry for one of ``topologies`` that has the cause of none of ``findings``."""
        return [
            self._describe(line, entry)
            for line, entry in self.entries
            if not topologies.isdisjoint(entry.topologies) and not any(map(entry.has_cause, findings))
        ]

    def describe_inactive(self) -> list[str]:
        """Describe each entry that accepts nothing."""
        return [
            f"accepts nothing: {self.path.name}:{line}: {entry.reason} ({entry.not_converted})"
            for line, entry in self.inactive
        ]

    def _describe(self, line: int, entry: Entry) -> str:
        expiry = f" ({'expired after' if self.has_expired(entry) else 'until'} {entry.until})" if entry.until else ""
        return f"{self.path.name}:{line}{expiry}: {entry.reason}"


def load_baseline(path: Path, today: date) -> Baseline:
    """Read the baseline in the file ``path``.

    Raises:
        BaselineError: If it cannot be read or is invalid.
    """
    numbered = _parse(_read(path), path)
    return Baseline(
        path,
        today,
        tuple((line, entry) for line, entry in numbered if isinstance(entry, Entry)),
        tuple((line, entry) for line, entry in numbered if isinstance(entry, InactiveEntry)),
    )


def add_entries(path: Path, entries: Iterable[Entry]) -> str:
    """Append ``entries`` to the baseline ``path``, or create it. Return the added text. All earlier text is kept.

    Raises:
        BaselineError: If the file is invalid or cannot be written. It is then unchanged.
    """
    before, entries = _read(path) if plain_file(path).exists() else b"", list(entries)
    added = "\n".join(map(_entry_text, entries))
    after = _appended(before, added)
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


def _entry_text(entry: Entry) -> str:
    fields = BASELINE_ENTRIES.stamped(entry.model_dump(exclude_none=True))
    return yaml.safe_dump([fields], sort_keys=False, allow_unicode=True, width=2**20)


def _appended(content: bytes, added: str) -> bytes:
    """Return a file's ``content``, byte for byte, and then ``added`` with the same encoding and line ends."""
    text = decode_unchecked(content)
    added = ("" if not text else "\n" if text.endswith("\n") else "\n\n") + added
    encoding = {codecs.BOM_UTF16_LE: "utf-16-le", codecs.BOM_UTF16_BE: "utf-16-be"}.get(content[:2], "utf-8")
    return content + added.replace("\n", "\r\n" if "\r\n" in text else "\n").encode(encoding)


def _read(path: Path) -> bytes:
    try:
        return regular_file(path).read_bytes()
    except OSError as error:
        raise BaselineError(f"{path}: {error.strerror}; name the baseline with --baseline") from error


def _parse(content: bytes, path: Path) -> tuple[tuple[int, Entry | InactiveEntry], ...]:
    try:
        text = as_seen(decode(content, str(path)))
        raw = parse_yaml(text)  # This checks the document's size first.
        root = yaml.compose(text, yaml.SafeLoader)
    except NotTextError as error:
        raise BaselineError(error.message) from error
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
        try:
            entries.append((line, _parse_entry(raw_entry, f"{path}:{line}")))
        except FormatError as error:
            problems.append(error.message)
        except ValidationError as error:
            problems.append(errors_text(f"{path}:{line}", error))
    if problems:
        raise BaselineError("\n".join(problems))
    return tuple(entries)


def _parse_entry(raw: object, origin: str) -> Entry | InactiveEntry:
    if not isinstance(raw, dict):
        return Entry.model_validate(raw)  # which says what is expected
    fields = BASELINE_ENTRIES.upgraded(raw, origin)
    return InactiveEntry.model_validate(fields) if NOT_CONVERTED in fields else Entry.model_validate(fields)
