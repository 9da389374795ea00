"""Projects, scenarios and runs for the tests of the acceptance report, without pytest's collection."""

import html
import json
import re
from dataclasses import dataclass, replace
from pathlib import Path

from fenceline.config.adopt.acceptance import read_adoption, retried_runs
from fenceline.core.project import current_project
from fenceline.model.load import dump_topology
from fenceline.model.run_folder import run_hashes
from fenceline.model.run_migration import RUNS
from fenceline.scenario.provenance import attachment_hash
from fenceline.signoff.assessment import Assessment, assess
from fenceline.signoff.decision import Decision, decide
from fenceline.signoff.page import write_page
from fenceline.signoff.subject import choose_subject
from fenceline.signoff.suite import FEATURE, LIVE, PlannedScenario
from tests.judge.logs import B, green


def planned(title, file=FEATURE, **fields):
    return PlannedScenario(f"{file}::{title}", title, title, "", "steps", **fields)


def subject_of(project, *scenarios, name=None):
    """Return the project's cluster with ``scenarios``, which may be mere titles."""
    scenarios = [planned(each) if isinstance(each, str) else each for each in scenarios]
    subject = choose_subject(current_project(project), scenarios, name, read_adoption(project))
    return replace(subject, scenarios=[replace(each, topology=str(subject.path)) for each in subject.scenarios])


def provenance(subject, title, is_live=False):
    """Return what run.json says in a run of ``subject``."""
    return {
        "scenario": title,
        "origin": next((each.id for each in subject.scenarios if each.title == title), title),
        "topology": subject.topology.name,
        "fingerprint": dict(subject.fingerprint),
        "definition": "steps",
        "driver": "attach" if is_live else "uml",
        "attachment": attachment_hash(subject.root) if is_live else "",
        "begun": "2026-03-01T10:00:00+00:00",
        "versions": {"pacemaker": "2.1.5"},
    }


def failing():
    return green().mount(3, B)


def undecided():
    return green().add(16, "scenario", None, "step", text="Then it works", status="undecided", error="no evidence")


def save_run(subject, parent, title, log=None, verdict="", **facts):
    """Save a run of the scenario ``title`` in ``parent``. It is later than all others there."""
    log = log or green()
    folder = parent / f"{len(list(subject.root.rglob('run.json'))):03}-run"
    folder.mkdir(parents=True)
    (folder / "topology.yaml").write_text(dump_topology(log.topology))
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log.events))
    (folder / "verdict.json").write_text(json.dumps({"verdict": verdict}))
    facts = provenance(subject, title, parent.name == LIVE) | {"sha256": run_hashes(folder)} | facts
    (folder / "run.json").write_text(json.dumps(RUNS.stamped(facts)))
    return folder


@dataclass
class Report:
    assessment: Assessment
    decision: Decision
    page: Path

    @property
    def accepted(self):
        return self.decision.exit_status == 0

    @property
    def summary(self):
        return " ".join((self.decision.headline, *self.decision.reasons, *self.decision.limits))

    @property
    def text(self):
        return html.unescape(re.sub(r"<[^>]*>", " ", self.page.read_text().partition("<body>")[2]))

    @property
    def first_page(self):
        return self.text.partition("Signature")[0]


def report_of(subject, folder):
    folder.mkdir(parents=True, exist_ok=True)
    assessment = assess(subject, folder)
    decision = decide(assessment)
    return Report(assessment, decision, write_page(assessment, decision, folder, retried_runs(folder)))


def write_report(project, folder, *titles):
    """Write the report of an adopted ``project`` with the scenarios ``titles``. All its runs become its own."""
    subject = subject_of(project, *titles or ["The active node loses power"])
    for path in project.glob("reports/**/run.json"):
        facts = json.loads(path.read_text())
        path.write_text(json.dumps(facts | provenance(subject, facts["scenario"], LIVE in path.parts[-3:])))
    return report_of(subject, folder)
