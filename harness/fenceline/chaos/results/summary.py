"""Summarises a chaos campaign: its causes, which of them fail it, and whether it is conclusive.

The exit status, the printed summary, the page, JUnit and Allure are all derived from one ``CampaignSummary``.
"""

from __future__ import annotations

import shlex
import textwrap
import xml.etree.ElementTree as ET
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.findings.finding import Violation
from fenceline.chaos.findings.triage import Case, cases_of
from fenceline.chaos.history import KnownFinding
from fenceline.core.terminal import printable
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.availability import Availability

#: Exit statuses of a campaign.
NOTHING_NEW, NEW_FINDING, INCONCLUSIVE = 0, 1, 3
#: The name of the test that JUnit and Allure get in addition if the campaign is inconclusive.
CONCLUSIVE_TEST = "the campaign is conclusive"


class FindingState(StrEnum):
    """What the gate does with a finding. The worst comes first."""

    FAILED = "failed"
    OPEN = "open"
    ACCEPTED = "accepted"


class EpisodeStatus(StrEnum):
    """An episode's status as a test. One that violated an invariant is SKIPPED, because its cause is a test."""

    PASSED = "passed"
    BROKEN = "broken"
    SKIPPED = "skipped"


@dataclass(frozen=True)
class FindingSummary:
    """One cause on one topology.

    Attributes:
        reason: Why it has its ``state``.
        unaccepted: Its violations that the baseline does not accept.
        entry: A description of the baseline's entries with its cause, or "".
        command: The shell command that accepts it. It is empty if the finding is accepted, or cannot be.
        record: What the history holds about it after this campaign.
    """

    case: Case
    state: FindingState
    reason: str
    unaccepted: tuple[Violation, ...]
    entry: str
    command: str
    record: KnownFinding

    @property
    def rank(self) -> tuple[int, bool, int, float]:
        """Sorts the worst first."""
        harm = self.unaccepted or self.case.finding.violations
        is_safe, seconds = not any(each.is_safety for each in harm), max(each.seconds for each in harm)
        return list(FindingState).index(self.state), is_safe, self.case.fault_count, -seconds

    @property
    def title(self) -> str:
        """Its id, topology and state in one line."""
        return f"{self.case.finding.id} on {self.case.finding.topology}, {self.state}: {self.reason}"

    @property
    def details(self) -> dict[str, str]:
        """What is known about it, by label. A text may have several lines."""
        case, mark = self.case, " (accepted)" if self.unaccepted else ""
        harm = [f"{each}{'' if each in self.unaccepted else mark}" for each in case.finding.violations]
        details = {
            "harm": "\n".join(harm),
            "explanation": "\n".join(case.finding.explanation),
            "minimal scenario": case.scenario.rstrip(),
            "faults": "" if case.scenario else "\n".join(case.finding.faults),
            "rate": f"{case.rate} runs with other seeds" if case.rate else "",
            "turning point": case.turning_point,
            "remedy": "\n".join(case.remedy),
            "triage": "\n".join(case.notes),
            "seen": f"first {self.record.first_seen[:10]}, last {self.record.last_seen[:10]}",
            "episode numbers": ", ".join(str(episode.number) for episode in case.episodes),
            "run": case.folder,
            "baseline": self.entry,
            "to accept": self.command,
        }
        return {label: text for label, text in details.items() if text}

    @property
    def text(self) -> str:
        """The finding as several lines."""
        details = (
            f"{label}:\n{textwrap.indent(text, '  ')}" if "\n" in text else f"{label}: {text}"
            for label, text in self.details.items()
        )
        return "\n".join([self.title, *(textwrap.indent(text, "  ") for text in details)])


@dataclass(frozen=True)
class CauseSummary:
    """The ``findings`` with the cause ``name``, one for each topology and the worst first."""

    name: str
    findings: Sequence[FindingSummary]

    @property
    def state(self) -> FindingState:
        """The worst state of its findings."""
        return self.findings[0].state

    @property
    def message(self) -> str:
        """Its state, and its worst harm."""
        worst = self.findings[0]
        return " ".join([f"{worst.title}.", *worst.case.finding.explanation])

    @property
    def text(self) -> str:
        """The cause and its findings as several lines."""
        findings = (textwrap.indent(finding.text, "  ") for finding in self.findings)
        return "\n".join([f"{self.state}: {self.name}", *findings])


@dataclass(frozen=True)
class CampaignSummary:
    """The result of one campaign.

    Attributes:
        required_episodes: How many episodes must pass or fail for the campaign to be conclusive.
        cases: The results of the triage, or None if there was none.
        known: The findings of earlier campaigns, by their ids.
        fixed: The ids of those that this campaign found to be fixed.
        limits: The topologies for each reason of a limit.
        fails_on_open: Whether every finding outside the baseline fails the campaign.
        accept_options: The options that ``fenceline chaos accept`` needs to find this campaign and its baseline.
        was_stopped: Whether an error or an interruption ended the campaign early.
        searched: What the systematic search has covered, in a line for each cluster.
    """

    name: str
    episodes: Sequence[Episode]
    baseline: Baseline
    required_episodes: int = 1
    cases: Sequence[Case] | None = None
    known: Mapping[str, KnownFinding] = field(default_factory=dict)
    fixed: Sequence[str] = ()
    limits: Mapping[str, Sequence[str]] = field(default_factory=dict)
    fails_on_open: bool = False
    accept_options: Sequence[str] = ()
    was_stopped: bool = False
    searched: Sequence[str] = ()

    @cached_property
    def findings(self) -> list[FindingSummary]:
        """All findings, the worst first."""
        cases = cases_of(self.episodes, self.baseline) if self.cases is None else self.cases
        return sorted(map(self._summarize, cases), key=lambda summary: summary.rank)

    @cached_property
    def causes(self) -> list[CauseSummary]:
        """All causes, the worst first."""
        groups: dict[str, list[FindingSummary]] = defaultdict(list)
        for summary in self.findings:
            groups[summary.case.finding.key or "not recorded"].append(summary)
        return [CauseSummary(*group) for group in groups.items()]

    def _summarize(self, case: Case) -> FindingSummary:
        finding, begun = case.finding, [episode.begun for episode in case.episodes]
        unaccepted, known = self.baseline.unaccepted(finding), self.known.get(finding.id)
        known = known or KnownFinding(finding, min(begun), max(begun))
        has_returned = "" < known.fixed <= max(begun)
        reproducer = case.schedule if case.is_reliable and known.fixed <= max(begun) else known.reproducer
        record = KnownFinding(
            finding, min(known.first_seen, *begun), max(known.last_seen, *begun), reproducer, known.fixed
        )
        reasons = {
            "it violates safety": any(violation.is_safety for violation in unaccepted),
            "its cause was not recorded": finding.is_undiagnosed,
            "one fault is enough": case.is_minimal and case.fault_count <= 1,
            f"it was fixed on {known.fixed[:10]}, and has come back": has_returned,
            "its entry has expired": self.baseline.is_overdue(finding),
            "triage could not shrink it": case.is_shrunk and not case.is_minimal,
            "triage had no time for it": not (case.is_minimal or case.needs_several),
            "open findings fail too": self.fails_on_open,
        }
        state, reason = FindingState.OPEN, "it needs several faults, and harms only availability"
        if not unaccepted:
            state, reason = FindingState.ACCEPTED, "the baseline has it"
        elif any(reasons.values()):
            state, reason = FindingState.FAILED, next(text for text, applies in reasons.items() if applies)
        accept = ["fenceline", "chaos", "accept", finding.id, *self.accept_options, "--reason=..."]
        command = shlex.join(accept) if unaccepted and finding.cause and not finding.violates("steps") else ""
        return FindingSummary(case, state, reason, unaccepted, self.baseline.describe_match(finding), command, record)

    def status_of(self, episode: Episode) -> tuple[EpisodeStatus, str]:
        """Return the status of ``episode`` as a test, and a message."""
        outcome = episode.outcome
        if outcome is None:
            return EpisodeStatus.SKIPPED, "it did not finish"
        if outcome.is_broken:
            return EpisodeStatus.BROKEN, outcome.harness_error or outcome.reason
        causes = "".join(
            f"; see the cause {cause.name}"
            for cause in self.causes
            if any(each.number == episode.number for finding in cause.findings for each in finding.case.episodes)
        )
        status = EpisodeStatus.PASSED if outcome.verdict is Verdict.PASS else EpisodeStatus.SKIPPED
        return status, f"verdict {outcome.verdict}: {outcome.result_text}{causes}"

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
    def availability_text(self) -> str:
        """For how long availability was not judged in all episodes that record it, or "" if none does."""
        outcomes = [episode.outcome for episode in self.episodes if episode.outcome]
        known = [outcome.availability for outcome in outcomes if outcome.availability]
        if not known:
            return ""
        total = Availability(sum(each.seconds for each in known), sum(each.unjudged_s for each in known))
        if len(known) < len(self.episodes):
            return f"{total} (in {len(known)} of {len(self.episodes)} episodes)"
        return str(total)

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
                f"only {decided} episode{'s' * (decided != 1)} got a verdict of PASS or FAIL, and `min_decided` is "
                f"{self.required_episodes}"
                + (": raise the plan's `time`, or lower `min_decided`" if decided == len(self.episodes) else "")
            )
        return "; ".join(reasons) or None

    @property
    def status(self) -> int:
        """The exit status: 1 if a finding fails the campaign, 3 if it is inconclusive, and otherwise 0."""
        if any(summary.state is FindingState.FAILED for summary in self.findings):
            return NEW_FINDING
        return INCONCLUSIVE if self.inconclusive_reason else NOTHING_NEW

    @property
    def conclusion(self) -> list[str]:
        """The lines that follow the findings: limits, fixes, unused entries, and what decides the exit status."""
        lines = [f"not tested on {', '.join(names)}: {reason}" for reason, names in self.limits.items()]
        lines += self.searched
        lines += [f"fixed: {self.known[key].finding.key} on {self.known[key].finding.topology}" for key in self.fixed]
        findings, topologies = [each.case.finding for each in self.findings], {each.topology for each in self.episodes}
        unused = self.baseline.describe_unused(findings, topologies)
        lines += [f"matched nothing: {entry}" for entry in unused]
        lines += self.baseline.describe_inactive()
        if self.availability_text:
            lines.append(self.availability_text)
        states = Counter(cause.state for cause in self.causes)
        lines += [self.tally, "causes: " + ", ".join(f"{states[state]} {state}" for state in FindingState)]
        return lines + ([f"inconclusive: {self.inconclusive_reason}"] if self.inconclusive_reason else [])

    @property
    def text(self) -> str:
        """The causes and the conclusion, for the terminal. An accepted cause has one line."""
        causes = (
            f"accepted: {cause.name} ({cause.findings[0].entry})"
            if cause.state is FindingState.ACCEPTED
            else cause.text
            for cause in self.causes
        )
        return "\n\n".join([*causes, "\n".join(self.conclusion)])


def junit(summary: CampaignSummary) -> str:
    """Return the campaign as JUnit XML, with one test for each cause, and then one for each episode.

    It has a failure exactly if the exit status is 1, and otherwise an error exactly if the campaign is inconclusive.
    """
    suite = ET.Element("testsuite", name=f"fenceline chaos {summary.name}")
    for cause in summary.causes:
        case = ET.SubElement(suite, "testcase", classname="chaos.causes", name=cause.name)
        tag = "failure" if cause.state is FindingState.FAILED else "skipped"
        ET.SubElement(case, tag, message=printable(cause.message)).text = printable(cause.text)
    tags = {EpisodeStatus.BROKEN: "error", EpisodeStatus.SKIPPED: "skipped"}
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
            details = f"run folder: {episode.outcome.folder}" if episode.outcome else ""
            ET.SubElement(case, tags[status], message=printable(message)).text = printable(details)
    if summary.inconclusive_reason:
        case = ET.SubElement(suite, "testcase", classname="chaos", name=CONCLUSIVE_TEST)
        ET.SubElement(case, "error", message=summary.inconclusive_reason)
    for attribute, path in {"tests": "*", "failures": "*/failure", "errors": "*/error", "skipped": "*/skipped"}.items():
        suite.set(attribute, str(len(suite.findall(path))))
    ET.indent(suite)
    return ET.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"
