"""The command ``chaos accept``, which adds findings of a campaign to the baseline."""

from __future__ import annotations

import argparse
import math
from collections import defaultdict
from collections.abc import Sequence
from datetime import UTC, date, datetime
from pathlib import Path

from pydantic import ValidationError

from fenceline.chaos.findings.baseline import BASELINE_FILE, Baseline, BaselineError, Entry, add_entries, load_baseline
from fenceline.chaos.findings.finding import (
    FINDINGS_FILE,
    Finding,
    FindingError,
    Violation,
    load_findings,
)
from fenceline.core.project import Project, current_project
from fenceline.model.documents import errors_text
from fenceline.model.named_files import is_yaml

#: A new entry allows this multiple of the harm that was seen, because the times differ from seed to seed.
_MARGIN = 1.5


def today() -> date:
    """Return the date in UTC, by which the entries of a baseline expire."""
    return datetime.now(UTC).date()


def _default_file(project: Project) -> Path:
    """Return the project's baseline, with whichever suffix it has. It may not exist yet.

    Raises:
        BaselineError: If there are two.
    """
    default = project.root / BASELINE_FILE
    files = sorted(filter(is_yaml, project.root.glob(f"{default.stem}.*")))
    files = [file for file in files if file.stem == default.stem]
    if len(files) > 1:
        raise BaselineError(
            f"{files[0]} and {files[1].name} are both a baseline: merge them, or name one with --baseline"
        )
    return files[0] if files else default


def project_baseline(project: Project, chosen: Path | None) -> Baseline:
    """Return the baseline in the file ``chosen``, or else the project's, which is empty if it has no file.

    Raises:
        BaselineError: If the file is invalid, or ``chosen`` does not exist.
    """
    path = chosen or _default_file(project)
    return load_baseline(path, today()) if chosen or path.exists() else Baseline(path, today())


def accept_options(project: Project, campaign_folder: Path, baseline: Path) -> list[str]:
    """Return the options that ``accept`` needs because its defaults would miss the campaign or the baseline."""

    def short(path: Path) -> Path:
        return path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path

    options = [] if baseline.absolute() == project.root / BASELINE_FILE else [f"--baseline={short(baseline)}"]
    return options + ([] if campaign_folder.parent == project.campaigns else [f"--campaign={short(campaign_folder)}"])


def accept(args: argparse.Namespace) -> int:
    """Add the findings ``args.findings`` to the baseline, and print the new entries.

    Raises:
        FindingError, BaselineError: If any of them cannot be added. The baseline is then unchanged.
    """
    project = current_project()
    path = args.baseline or _default_file(project)
    baseline = load_baseline(path, today()) if path.exists() else Baseline(path, today())
    if args.until is not None and args.until < baseline.today:
        raise FindingError(f"--until {args.until} is in the past: give {baseline.today} or a later date")
    saved = sorted(project.campaigns.glob(f"*/{FINDINGS_FILE}"), key=lambda file: file.stat().st_mtime)
    folders = [args.campaign] if args.campaign else [file.parent for file in saved]
    known = [finding for folder in folders for finding in load_findings(folder)]
    entries = []
    for finding_id in dict.fromkeys(args.findings):
        finding = _find(finding_id, known, args.campaign or project.campaigns)
        if baseline.accepts(finding):
            print(f"{finding.id} is already accepted by {baseline.describe_match(finding)}")
        else:
            entries.append(_entry(finding, baseline.unaccepted(finding), args.reason, args.until))
    if entries:
        added = add_entries(path, entries)
        print(f"added to {path}; review and commit it:\n{added}", end="")
    for line in baseline.describe_inactive():
        print(line)
    return 0


def _find(finding_id: str, known: Sequence[Finding], location: Path) -> Finding:
    """Return the finding with the harm that it had in the last campaign of ``known``."""
    findings = [finding for finding in known if finding.id == finding_id]
    if not findings:
        raise FindingError(
            f"no finding {finding_id!r} in {location}: name the campaign's folder with --campaign. If it ran in CI, "
            "download its artifacts first"
        )
    if len({(finding.topology, finding.key) for finding in findings}) > 1:
        raise FindingError(f"different findings in {location} have the id {finding_id}: write the entry by hand")
    if not findings[-1].cause:
        raise FindingError(f"the cause of {finding_id} was not recorded: run a new campaign")
    return findings[-1]


def _entry(finding: Finding, violations: Sequence[Violation], reason: str, until: date | None) -> Entry:
    harm: dict[str, dict[str, float]] = defaultdict(dict)
    for violation in violations:
        harm[violation.invariant][violation.kind] = math.ceil(_MARGIN * violation.seconds)
    try:
        return Entry(reason=reason, until=until, topologies=(finding.topology,), cause=finding.key, harm=harm)
    except ValidationError as error:
        raise FindingError(errors_text(f"the finding on {finding.topology} cannot be accepted", error)) from error
