"""Writes a campaign as Allure results, with one test for each cause, and one for each episode.

``allure generate`` or ``fenceline report`` turns them into a report.
"""

from __future__ import annotations

import hashlib
import os
from datetime import datetime
from importlib.metadata import version
from pathlib import Path
from typing import Any

from allure_commons.logger import AllureFileLogger
from allure_commons.model2 import Attachment, Label, Link, Parameter, Status, StatusDetails, TestResult
from allure_commons.types import AttachmentType, LabelType
from allure_commons.utils import uuid4

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.results.summary import CONCLUSIVE_TEST, CampaignSummary, CauseSummary, FindingState
from fenceline.core.distribution import DISTRIBUTION
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.allure_metadata import ENVIRONMENT_FILE, with_category, write_metadata
from fenceline.report.allure_results import downtime_text, read_results, supersede, timing
from fenceline.report.attachments import MAX_PICTURE_BYTES
from fenceline.report.run_page import PAGE
from fenceline.report.stats import run_failover_time
from fenceline.report.timeline import SVG_FILE
from fenceline.report.untrusted import safe_svg

_CAMPAIGN_LABEL = "campaign"


def write_allure(summary: CampaignSummary, results: Path) -> None:
    """Write ``summary`` into the folder ``results``, which may have the results of pytest or of other campaigns.

    Raises:
        OSError: If they cannot be written.
    """
    logger, earlier = AllureFileLogger(results), read_results(results)
    for path, result in earlier.items():
        if {"name": _CAMPAIGN_LABEL, "value": summary.name} in result.get("labels", ()):  # it was resumed
            path.unlink()
    causes = (_cause_result(summary, cause, logger) for cause in summary.causes)
    for test in (*causes, *(_result(summary, episode, logger) for episode in summary.episodes)):
        logger.report_result(test)
        supersede(earlier, test.historyId, test.start)
    if summary.inconclusive_reason:
        logger.report_result(
            TestResult(
                uuid=uuid4(),
                name=CONCLUSIVE_TEST,
                status=Status.BROKEN,
                statusDetails=StatusDetails(message=summary.inconclusive_reason),
                labels=_labels(summary),
            )
        )
    if not (results / ENVIRONMENT_FILE).exists():  # pytest's says more
        write_metadata(results, {"fenceline": version(DISTRIBUTION), "campaign": summary.name}, os.environ)


def _labels(summary: CampaignSummary) -> list[Label]:
    return [
        Label(_CAMPAIGN_LABEL, summary.name),
        Label(LabelType.PARENT_SUITE, f"chaos {summary.name}"),
        Label(LabelType.EPIC, "chaos"),
    ]


def _cause_result(summary: CampaignSummary, cause: CauseSummary, logger: AllureFileLogger) -> TestResult:
    identity, worst = hashlib.md5(cause.name.encode(), usedforsecurity=False).hexdigest(), cause.findings[0]
    has_failed = cause.state is FindingState.FAILED
    message = with_category(cause.message, Verdict.FAIL, worst.unaccepted[0].invariant) if has_failed else cause.message
    result = TestResult(
        uuid=uuid4(),
        name=f"cause: {cause.name}",
        fullName=f"chaos.causes: {cause.name}",
        historyId=identity,
        testCaseId=identity,
        start=_start_ms(worst.case.episodes[0]),
        status=Status.FAILED if has_failed else Status.SKIPPED,
        statusDetails=StatusDetails(known=not has_failed, message=message, trace=cause.text),
        labels=[*_labels(summary), Label(LabelType.SUITE, "causes"), Label(LabelType.TAG, f"{cause.state} finding")],
    )
    _add_run(result, worst.case.folder, logger)
    return result


def _start_ms(episode: Episode) -> int:
    return round(datetime.fromisoformat(episode.begun).timestamp() * 1000)


def _result(summary: CampaignSummary, episode: Episode, logger: AllureFileLogger) -> TestResult:
    schedule, outcome = parse_yaml(episode.schedule), episode.outcome
    topology, profile, seed = schedule["topology"], schedule.get("profile", "by hand"), schedule.get("seed", 0)
    name = f"chaos.{topology}: {profile}, seed {seed}"
    # The seed alone does not determine the schedule: the profile may have been edited.
    identity = hashlib.md5(episode.schedule.encode(), usedforsecurity=False).hexdigest()
    downtime = run_failover_time(outcome.failovers, outcome.verdict is Verdict.PASS) if outcome else None
    status, message = summary.status_of(episode)
    result = TestResult(
        uuid=uuid4(),
        name=f"episode {episode.number}: {downtime_text(downtime)} ({topology}, {profile}, seed {seed})",
        fullName=name,
        historyId=identity,
        testCaseId=identity,
        **timing(_start_ms(episode), downtime),
        parameters=[Parameter("topology", topology), Parameter("profile", profile), Parameter("seed", str(seed))],
        labels=[
            *_labels(summary),
            # Allure 3 unfolds a group that has a failure, and hundreds of episodes would bury the scenarios.
            Label(LabelType.SUITE, str(status)),
            Label(LabelType.FEATURE, topology),
            Label(LabelType.STORY, profile),
        ],
    )
    result.attachments.append(_attach(episode.schedule.encode(), "schedule", AttachmentType.YAML, logger))
    result.status = str(status)  # The values of EpisodeStatus are Allure's.
    if outcome and (outcome.is_broken or not outcome.failed):
        message = with_category(message, Verdict.BROKEN if outcome.is_broken else outcome.verdict)
    result.statusDetails = StatusDetails(message=message)
    if outcome is not None:
        result.labels.append(Label("verdict", str(outcome.verdict)))
        _add_run(result, outcome.folder, logger)
    return result


def _add_run(result: TestResult, folder: str, logger: AllureFileLogger) -> None:
    """Add a link to the run in ``folder``, and its timeline."""
    if folder:
        run = Path(folder)
        target, name = (run / PAGE, "viewer") if (run / PAGE).is_file() else (run, "folder")
        result.links.append(Link("link", target.resolve().as_uri(), f"run {name} {run.name}"))
        if picture := _timeline(run):
            result.attachments.append(_attach(picture, "timeline", AttachmentType.SVG, logger))


def _timeline(run: Path) -> bytes:
    """Return the run's timeline as SVG. It is empty if the file is missing or too large."""
    picture = safe_svg(run / SVG_FILE).encode()
    return picture if len(picture) <= MAX_PICTURE_BYTES else b""


def _attach(body: bytes, name: str, kind: Any, logger: AllureFileLogger) -> Attachment:
    source = f"{uuid4()}-attachment.{kind.extension}"
    logger.report_attached_data(body, source)
    return Attachment(name, source, kind.mime_type)
