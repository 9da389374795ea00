"""Summarises a chaos campaign: its findings (kinds of failure), and whether enough episodes passed or failed."""

from __future__ import annotations

import xml.etree.ElementTree as ET
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from types import MappingProxyType

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.confirmation import FindingKey
from fenceline.chaos.history import ChaosHistory
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict

#: Exit statuses of a campaign.
NOTHING_NEW, NEW_FINDING, INCONCLUSIVE = 0, 1, 3


@dataclass(frozen=True)
class Finding:
    """The failures of one ``kind`` on one topology.

    Attributes:
        kind: The violated invariant, with the cluster's state and the active faults at the time of the violation.
        count: How many episodes of the latest campaign failed in this way.
        folder: The run folder of the last of them.
        first: The name of the first campaign that had this finding.
        last: The name of the latest.
        campaign_count: How many campaigns had it.
        confirmation: How often it recurred when it was run again on a driver, such as "uml: 1 of 2".
    """

    topology: str
    kind: str
    count: int
    folder: str
    first: str
    last: str
    campaign_count: int
    confirmation: str = ""

    @property
    def is_new(self) -> bool:
        """Whether no earlier campaign had this finding."""
        return self.first == self.last


@dataclass(frozen=True)
class CampaignSummary:
    """The result of one campaign.

    Attributes:
        vanished: Findings of the previous campaign that did not recur, although their topology was tested.
        required_episodes: How many episodes must pass or fail for the campaign to be conclusive.
    """

    name: str
    episodes: tuple[Episode, ...]
    findings: tuple[Finding, ...]
    vanished: tuple[Finding, ...]
    required_episodes: int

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
        return f"{len(self.episodes)} episodes: {', '.join(parts)}"

    @property
    def inconclusive_reason(self) -> str | None:
        """Why the campaign is inconclusive, or None if enough episodes passed or failed."""
        counts = self.counts
        decided = counts[Verdict.PASS] + counts[Verdict.FAIL]
        if decided >= self.required_episodes:
            return None
        undecided = ", ".join(
            f"{count} {verdict}" for verdict, count in counts.items() if verdict not in (Verdict.PASS, Verdict.FAIL)
        )
        return (
            f"{decided} of {len(self.episodes)} episodes passed or failed; the plan requires at least "
            f"{self.required_episodes}" + (f" ({undecided})" if undecided else "")
        )

    @property
    def status(self) -> int:
        """The exit status: 1 for a new finding, 3 if the campaign is inconclusive, and otherwise 0."""
        if any(finding.is_new for finding in self.findings):
            return NEW_FINDING
        return INCONCLUSIVE if self.inconclusive_reason else NOTHING_NEW


def topology_of_episode(episode: Episode) -> str:
    """Return the name of an episode's topology."""
    return str(parse_yaml(episode.schedule)["topology"])


def summarize(
    name: str,
    episodes: Sequence[Episode],
    history: ChaosHistory,
    required_episodes: int = 1,
    confirmations: Mapping[FindingKey, str] = MappingProxyType({}),
) -> CampaignSummary:
    """Summarise a campaign, and add its findings to ``history``.

    Args:
        name: The campaign's name. Names must sort by time.
        confirmations: The confirmation text of each finding that was run again.
    """
    failures_by_key: dict[FindingKey, list[Episode]] = {}
    for episode in episodes:
        if episode.outcome is not None and episode.outcome.failed:
            failures_by_key.setdefault((topology_of_episode(episode), episode.outcome.kind), []).append(episode)
    for (topology, kind), failures in failures_by_key.items():
        last_outcome = failures[-1].outcome
        assert last_outcome is not None
        history.record_finding(name, topology, kind, len(failures), last_outcome.folder)
    records = history.findings()
    earlier = sorted({campaign for campaign, *_ in records if campaign < name})
    findings = [
        replace(_finding(records, *key, name), confirmation=confirmations.get(key, ""))
        for key in sorted(failures_by_key)
    ]
    judged = {
        topology_of_episode(episode)
        for episode in episodes
        if episode.outcome is not None and episode.outcome.verdict in (Verdict.PASS, Verdict.FAIL)
    }
    previous_keys = [
        (topology, kind)
        for campaign, topology, kind, *_ in records
        if earlier and campaign == earlier[-1] and topology in judged
    ]
    vanished = [
        _finding(records, topology, kind, earlier[-1])
        for topology, kind in previous_keys
        if (topology, kind) not in failures_by_key
    ]
    return CampaignSummary(
        name,
        tuple(episodes),
        tuple(sorted(findings, key=lambda finding: (not finding.is_new, -finding.count))),
        tuple(vanished),
        required_episodes,
    )


def _finding(records: Iterable[tuple[str, str, str, int, str]], topology: str, kind: str, campaign: str) -> Finding:
    """Return a finding as of ``campaign``, from the ``records`` of ``ChaosHistory.findings``."""
    matching = [row for row in records if row[1:3] == (topology, kind) and row[0] <= campaign]
    first_campaign = matching[0][0]
    last_campaign, _, _, count, folder = matching[-1]
    return Finding(topology, kind, count, folder, first_campaign, last_campaign, len(matching))


def junit(summary: CampaignSummary) -> str:
    """Return the campaign as JUnit XML, with one test for each episode.

    FAIL is a failure, BROKEN is an error, and INVALID and UNKNOWN are skipped.
    """
    suite = ET.Element(
        "testsuite",
        name=f"fenceline chaos {summary.name}",
        tests=str(len(summary.episodes)),
        failures=str(summary.counts[Verdict.FAIL]),
        errors=str(summary.counts[Verdict.BROKEN]),
        skipped=str(summary.counts[Verdict.INVALID] + summary.counts[Verdict.UNKNOWN]),
    )
    element_names = {
        Verdict.FAIL: "failure",
        Verdict.BROKEN: "error",
        Verdict.INVALID: "skipped",
        Verdict.UNKNOWN: "skipped",
    }
    for episode in summary.episodes:
        schedule = parse_yaml(episode.schedule)
        case = ET.SubElement(
            suite,
            "testcase",
            classname=f"chaos.{schedule['topology']}",
            name=f"episode {episode.number}: {schedule.get('profile', 'by hand')}, seed {schedule.get('seed', 0)}",
            time=f"{episode.seconds:.3f}",
        )
        outcome = episode.outcome
        if outcome is None:
            ET.SubElement(case, "skipped", message="it did not finish")
        elif outcome.verdict in element_names:
            element = ET.SubElement(case, element_names[outcome.verdict], message=_printable(outcome.reason))
            element.text = f"run folder: {outcome.folder}"
    ET.indent(suite)
    return ET.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"


def _printable(text: str) -> str:
    """Return ``text`` without the characters that XML cannot hold."""
    return "".join(char for char in text if char.isprintable())
