"""A night as Allure results: each episode a test of its topology and profile, the state of its finding a tag.

``allure generate allure-results`` (or ``fenceline report``) makes a report of them, beside those of features too.
"""

from __future__ import annotations

import hashlib
from datetime import datetime
from pathlib import Path
from typing import Any

from allure_commons.logger import AllureFileLogger
from allure_commons.model2 import Attachment, Label, Link, Parameter, Status, StatusDetails, TestResult
from allure_commons.types import AttachmentType, LabelType
from allure_commons.utils import uuid4

from fenceline.chaos.ledger import Episode
from fenceline.chaos.night import Failures, Night
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.allure_html import RESULTS
from fenceline.report.attachments import LARGEST_PICTURE
from fenceline.report.timeline import SVG_FILE
from fenceline.report.untrusted import safe_svg

#: As a scenario is shown: a broken promise has failed; what proves nothing is broken.
_STATUSES = {Verdict.PASS: Status.PASSED, Verdict.FAIL: Status.FAILED}


def write_allure(night: Night, folder: Path) -> Path:
    """Writes the results of ``night`` into a folder in ``folder``, in place of what is there; returns it.

    Raises:
        OSError: it can't be written.
    """
    results = folder / RESULTS
    logger = AllureFileLogger(results, clean=True)
    findings = {(finding.topology, finding.kind): finding for finding in night.findings}
    for entry in night.entries:
        logger.report_result(_result(night, entry, findings, logger))
    return results


def _result(night: Night, entry: Episode, findings: dict[tuple[str, str], Failures],
            logger: AllureFileLogger) -> TestResult:
    schedule, outcome = parse_yaml(entry.schedule), entry.outcome
    topology, profile, seed = schedule["topology"], schedule.get("profile", "by hand"), schedule.get("seed", 0)
    name = f"chaos.{topology}: {profile}, seed {seed}"
    identity = hashlib.md5(name.encode(), usedforsecurity=False).hexdigest()
    begun = round(datetime.fromisoformat(entry.begun).timestamp() * 1000)
    found = TestResult(
        uuid=uuid4(), name=f"episode {entry.number}: {profile}, seed {seed}", fullName=name, historyId=identity,
        testCaseId=identity, start=begun, stop=begun + round(entry.seconds * 1000),
        parameters=[Parameter("topology", topology), Parameter("profile", profile), Parameter("seed", str(seed))],
        labels=[Label(LabelType.PARENT_SUITE, f"chaos {night.name}"), Label(LabelType.SUITE, topology),
                Label(LabelType.SUB_SUITE, profile), Label(LabelType.EPIC, "chaos"),
                Label(LabelType.FEATURE, topology), Label(LabelType.STORY, profile)])
    found.attachments.append(_attached(entry.schedule.encode(), "schedule", AttachmentType.YAML, logger))
    if outcome is None:
        found.status, found.statusDetails = Status.SKIPPED, StatusDetails(message="it was not played to its end")
        return found
    found.status = _STATUSES.get(outcome.verdict, Status.BROKEN)
    found.labels.append(Label("verdict", str(outcome.verdict)))
    finding = findings.get((topology, outcome.kind)) if outcome.failed else None
    state = None if finding is None else "new" if finding.is_new else "known"
    found.statusDetails = StatusDetails(
        known=state == "known", message=f"verdict {outcome.verdict}: {outcome.reason}",
        trace=finding and f"{state}: {finding.kind}\n{finding.count} times in this night, in {finding.nights} nights, "
                          f"first in {finding.first}" + (f"\nplayed again, {finding.again}" if finding.again else ""))
    if state is not None:
        found.labels.append(Label(LabelType.TAG, f"{state} finding"))
    if outcome.folder:
        run = Path(outcome.folder)
        found.links.append(Link("link", run.resolve().as_uri(), f"run folder {run.name}"))
        picture = _picture(run)
        if picture:
            found.attachments.append(_attached(picture, "timeline", AttachmentType.SVG, logger))
    return found


def _picture(run: Path) -> bytes:
    """The run's picture; b"" where there is none, or one that is too large."""
    picture = safe_svg(run / SVG_FILE).encode()
    return picture if len(picture) <= LARGEST_PICTURE else b""


def _attached(body: bytes, name: str, kind: Any, logger: AllureFileLogger) -> Attachment:
    source = f"{uuid4()}-attachment.{kind.extension}"
    logger.report_attached_data(body, source)
    return Attachment(name, source, kind.mime_type)
