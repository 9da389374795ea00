"""Writes a campaign as Allure results, with one test for each cause, and one for each episode.

``allure generate`` or ``fenceline report`` turns them into a report.
"""

from __future__ import annotations

import hashlib
import os
from datetime import datetime
from importlib.metadata import version
from pathlib import Path

from allure_commons.logger import AllureFileLogger
from allure_commons.model2 import Attachment, Label, Parameter, Status, StatusDetails, TestResult
from allure_commons.types import AttachmentType, LabelType
from allure_commons.utils import uuid4

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.results.summary import CONCLUSIVE_TEST, CampaignSummary, CauseSummary, FindingState
from fenceline.core.distribution import DISTRIBUTION
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.allure_files import RUN_FOLDER, hidden_parameter, read_results
from fenceline.report.allure_metadata import ENVIRONMENT_FILE, with_category, write_metadata
from fenceline.report.allure_results import downtime_text, supersede, timing
from fenceline.report.attachments import save_attachment, save_evidence, save_timeline
from fenceline.report.stats import run_failover_time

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
    availability = summary.availability_text
    causes = (_cause_result(summary, cause, results) for cause in summary.causes)
    for test in (*causes, *(_result(summary, episode, results) for episode in summary.episodes)):
        if availability:  # Allure has no result for a campaign as a whole
            test.description = f"In the whole campaign, {availability}."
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


def _cause_result(summary: CampaignSummary, cause: CauseSummary, results: Path) -> TestResult:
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
    if worst.case.folder:
        result.parameters.append(Parameter(**hidden_parameter(RUN_FOLDER, worst.case.folder)))
        evidence = save_evidence(Path(worst.case.folder), results, has_passed=False)
        result.attachments = [Attachment(**each) for each in evidence]
    return result


def _start_ms(episode: Episode) -> int:
    return round(datetime.fromisoformat(episode.begun).timestamp() * 1000)


def _result(summary: CampaignSummary, episode: Episode, results: Path) -> TestResult:
    schedule, outcome = parse_yaml(episode.schedule), episode.outcome
    topology, profile, seed = schedule["topology"], schedule.get("profile", "by hand"), schedule.get("seed", 0)
    name = f"chaos.{topology}: {profile}, seed {seed}"
    # The seed alone does not determine the schedule: the profile may have been edited.
    identity = hashlib.md5(episode.shown_schedule.encode(), usedforsecurity=False).hexdigest()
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
    attachments = [save_attachment(results, "schedule", episode.shown_schedule, AttachmentType.YAML)]
    result.status = str(status)  # The values of EpisodeStatus are Allure's.
    if outcome and (outcome.is_broken or not outcome.failed):
        message = with_category(message, Verdict.BROKEN if outcome.is_broken else outcome.verdict)
    result.statusDetails = StatusDetails(message=message)
    if outcome is not None:
        result.labels.append(Label("verdict", str(outcome.verdict)))
    if outcome is not None and outcome.folder:
        result.parameters.append(Parameter(**hidden_parameter(RUN_FOLDER, outcome.folder)))
        if result.status != Status.PASSED:  # a night has hundreds of episodes that pass
            attachments += save_timeline(Path(outcome.folder), results)
    result.attachments = [Attachment(**each) for each in attachments]
    return result
