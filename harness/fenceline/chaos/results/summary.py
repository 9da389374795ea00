"""Summarises a chaos campaign: which of its findings the baseline accepts, and whether the campaign is conclusive.

The exit status, the printed summary, the page, JUnit and Allure are all derived from one ``CampaignSummary``.
"""

from __future__ import annotations

import shlex
import xml.etree.ElementTree as ET
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property

from fenceline.chaos.campaign_store import Episode, episodes_by_finding
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.findings.finding import Finding, Violation, cause_text, fault_name
from fenceline.core.terminal import printable
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict

#: Exit statuses of a campaign.
NOTHING_NEW, NEW_FINDING, INCONCLUSIVE = 0, 1, 3
#: The name of the test that JUnit and Allure get in addition if the campaign is inconclusive.
CONCLUSIVE_TEST = "the campaign is conclusive"


class FindingState(StrEnum):
    """Whether the baseline has a finding."""

    NEW = "new"
    EXPIRED = "expired"
    ACCEPTED = "accepted"


class EpisodeStatus(StrEnum):
    """An episode's status as a test. The exit status is 0 only if no episode is FAILED or BROKEN."""

    PASSED = "passed"
    FAILED = "failed"  # It has a finding outside the baseline.
    BROKEN = "broken"
    SKIPPED = "skipped"  # All its findings are accepted, or it decided nothing.


@dataclass(frozen=True)
class FindingSummary:
    """A ``finding`` in one campaign.

    Attributes:
        episodes: The numbers of the episodes that have it.
        folder: The run folder of the first of them.
        entry: A description of the baseline's entry that matches it, or "".
        command: The shell command that accepts it. It is empty if the finding is accepted, or cannot be.
        confirmation: How often it was reproduced, as text such as "DRIVER: 1 of 2".
        unaccepted: Its violations that the baseline does not accept.
    """

    finding: Finding
    state: FindingState
    episodes: tuple[int, ...]
    folder: str
    entry: str
    command: str
    confirmation: str
    unaccepted: tuple[Violation, ...]

    @property
    def violation_texts(self) -> list[str]:
        """One line for each violation. If the baseline accepts only some, they are marked and come last."""
        mark = " (accepted)" if self.unaccepted else ""
        accepted = (f"{violation}{mark}" for violation in self.finding.violations if violation not in self.unaccepted)
        return list(dict.fromkeys([*map(str, self.unaccepted), *accepted]))

    @property
    def faults(self) -> str:
        """The suspected faults, or "" if they were not recorded."""
        return cause_text(self.finding.suspects) if self.finding.is_acceptable else ""

    @property
    def text(self) -> str:
        """The finding as several lines."""
        details = {
            "faults": self.faults,
            "episodes": ", ".join(map(str, self.episodes)),
            "run": self.folder,
            "reproduced on": self.confirmation,
            "baseline": self.entry,
            "to accept": self.command,
        }
        lines = [f"{self.state} finding {self.finding.id} on {self.finding.topology}"]
        lines += [f"- {text}" for text in self.violation_texts]
        return "\n  ".join([*lines, *(f"{label}: {text}" for label, text in details.items() if text)])


@dataclass(frozen=True)
class CampaignSummary:
    """The result of one campaign. It does not depend on earlier campaigns.

    Attributes:
        required_episodes: How many episodes must pass or fail for the campaign to be conclusive.
        confirmations: The confirmation text of each finding that was run again.
        accept_options: The options that ``fenceline chaos accept`` needs to find this campaign and its baseline.
        was_stopped: Whether an error or an interruption ended the campaign early.
    """

    name: str
    episodes: Sequence[Episode]
    baseline: Baseline
    required_episodes: int = 1
    confirmations: Mapping[Finding, str] = field(default_factory=dict)
    accept_options: Sequence[str] = ()
    was_stopped: bool = False

    @cached_property
    def findings(self) -> list[FindingSummary]:
        """All findings. The accepted ones come last, and otherwise those with the fewest suspects come first."""
        return sorted(
            (self._summarize(finding, episodes) for finding, episodes in episodes_by_finding(self.episodes).items()),
            key=lambda summary: (
                summary.state is FindingState.ACCEPTED,
                len(summary.finding.suspects),
                summary.episodes[0],
            ),
        )

    def _summarize(self, finding: Finding, episodes: Sequence[Episode]) -> FindingSummary:
        entry, unaccepted = self.baseline.describe_match(finding), self.baseline.unaccepted(finding)
        is_new = bool(self.baseline.unaccepted(finding, count_expired=True))
        assert episodes[0].outcome is not None
        return FindingSummary(
            finding,
            FindingState.NEW if is_new else FindingState.EXPIRED if unaccepted else FindingState.ACCEPTED,
            tuple(episode.number for episode in episodes),
            episodes[0].outcome.folder,
            entry,
            self._accept_command(finding) if unaccepted and finding.is_acceptable else "",
            self.confirmations.get(finding, ""),
            unaccepted,
        )

    def _accept_command(self, finding: Finding) -> str:
        """Return the command that accepts ``finding``. It spells out several faults, for the user to remove some."""
        names = list(dict.fromkeys(map(fault_name, finding.suspects)))
        faults = [f"--fault={name}" for name in names if len(names) > 1]
        return shlex.join(["fenceline", "chaos", "accept", finding.id, *self.accept_options, *faults, "--reason=..."])

    def findings_of(self, episode: Episode) -> list[FindingSummary]:
        """Return the findings of ``episode``."""
        return [summary for summary in self.findings if episode.number in summary.episodes]

    def status_of(self, episode: Episode) -> tuple[EpisodeStatus, str]:
        """Return the status of ``episode`` as a test, and a message."""
        outcome = episode.outcome
        if outcome is None:
            return EpisodeStatus.SKIPPED, "it did not finish"
        findings = self.findings_of(episode)
        unaccepted = [violation for summary in findings for violation in summary.unaccepted]
        if unaccepted:
            invariants = ", ".join(dict.fromkeys(violation.invariant for violation in unaccepted))
            return EpisodeStatus.FAILED, f"not in the baseline: {invariants}. Verdict FAIL: {outcome.reason}"
        if outcome.is_broken:
            return EpisodeStatus.BROKEN, outcome.harness_error or outcome.reason
        if findings:
            return EpisodeStatus.SKIPPED, "accepted by " + "; ".join(dict.fromkeys(item.entry for item in findings))
        status = EpisodeStatus.PASSED if outcome.verdict is Verdict.PASS else EpisodeStatus.SKIPPED
        return status, f"verdict {outcome.verdict}: {outcome.reason}"

    @property
    def counts(self) -> Counter[Verdict]:
        """The number of episodes with each verdict."""
        return Counter(episode.outcome.verdict for episode in self.episodes if episode.outcome is not None)

    @property
    def tally(self) -> str:
        """The counts as text: "9 episodes: 7 PASS, 1 FAIL, 1 unfinished"."""
        parts = [f"{count} {verdict}" for verdict, count in self.counts.most_common()]
        if unfinished := len(self.episodes) - self.counts.total():
            parts.append(f"{unfinished} unfinished")
        return f"{len(self.episodes)} episode{'s' * (len(self.episodes) != 1)}: {', '.join(parts)}"

    @property
    def inconclusive_reason(self) -> str | None:
        """Why the campaign is inconclusive, or None."""
        reasons = ["it was stopped before its end"] if self.was_stopped else []
        broken = [str(episode.number) for episode in self.episodes if episode.outcome and episode.outcome.is_broken]
        if broken:
            reasons.append(f"Fenceline or its host failed (BROKEN) in these episodes: {', '.join(broken)}")
        decided = self.counts[Verdict.PASS] + self.counts[Verdict.FAIL]
        if decided < self.required_episodes:
            reasons.append(
                f"{decided} of {len(self.episodes)} episodes passed or failed, and the plan requires at least "
                f"{self.required_episodes}"
            )
        return "; ".join(reasons) or None

    @property
    def status(self) -> int:
        """The exit status: 1 for a finding outside the baseline, 3 if the campaign is inconclusive, and otherwise 0."""
        if any(summary.state is not FindingState.ACCEPTED for summary in self.findings):
            return NEW_FINDING
        return INCONCLUSIVE if self.inconclusive_reason else NOTHING_NEW

    @property
    def conclusion(self) -> list[str]:
        """The lines that follow the findings: unused entries, the counts, and what decides the exit status."""
        findings = [summary.finding for summary in self.findings]
        lines = [f"matched nothing: {entry}" for entry in self.baseline.describe_unused(findings)]
        accepted = sum(summary.state is FindingState.ACCEPTED for summary in self.findings)
        lines += [self.tally, f"findings: {len(findings) - accepted} outside the baseline, {accepted} accepted"]
        return lines + ([f"inconclusive: {self.inconclusive_reason}"] if self.inconclusive_reason else [])

    @property
    def text(self) -> str:
        """The findings and the conclusion, for the terminal. The findings that need attention are nearest the end."""
        accepted = [summary.text for summary in self.findings if summary.state is FindingState.ACCEPTED]
        others = [summary.text for summary in self.findings if summary.state is not FindingState.ACCEPTED]
        return "\n".join([*accepted, *others, *self.conclusion])


def junit(summary: CampaignSummary) -> str:
    """Return the campaign as JUnit XML, with one test for each episode.

    It has a failure exactly if the exit status is 1, and otherwise an error exactly if the campaign is inconclusive.
    """
    suite = ET.Element("testsuite", name=f"fenceline chaos {summary.name}")
    tags = {EpisodeStatus.FAILED: "failure", EpisodeStatus.BROKEN: "error", EpisodeStatus.SKIPPED: "skipped"}
    for episode in summary.episodes:
        schedule = parse_yaml(episode.schedule)
        case = ET.SubElement(
            suite,
            "testcase",
            classname=f"chaos.{schedule['topology']}",
            name=f"episode {episode.number}: {schedule.get('profile', 'by hand')}, seed {schedule.get('seed', 0)}",
            time=f"{episode.seconds:.3f}",
        )
        status, message = summary.status_of(episode)
        if status in tags:
            details = [f"run folder: {episode.outcome.folder}"] if episode.outcome else []
            details += [finding.text for finding in summary.findings_of(episode)]
            ET.SubElement(case, tags[status], message=printable(message)).text = printable("\n".join(details))
    if summary.inconclusive_reason:
        case = ET.SubElement(suite, "testcase", classname="chaos", name=CONCLUSIVE_TEST)
        ET.SubElement(case, "error", message=summary.inconclusive_reason)
    for attribute, path in {"tests": "*", "failures": "*/failure", "errors": "*/error", "skipped": "*/skipped"}.items():
        suite.set(attribute, str(len(suite.findall(path))))
    ET.indent(suite)
    return ET.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"
