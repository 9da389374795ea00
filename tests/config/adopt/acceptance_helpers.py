"""What test_acceptance.py shares with other tests."""

import json
import re

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.model.load import dump_topology
from tests.config.clusters import CLEAN
from tests.report import sample

BANNED = CLEAN["pacemaker"]["crm.txt"].replace("location home g 50: one", "location cli-ban-g-on-two g -inf: two")


@pytest.fixture
def project(tmp_path):
    files = {**CLEAN["pacemaker"], "crm.txt": BANNED}
    make_project(classify_sources([Source(name, text) for name, text in files.items()])).write(tmp_path)
    return tmp_path


def run_folder(base, scenario, events=None):
    """Create a run folder as the pytest plugin leaves it."""
    folder = base / "runs" / re.sub(r"\W+", "-", scenario)
    folder.mkdir(parents=True)
    topology = sample.web_iscsi()
    (folder / "topology.yaml").write_text(dump_topology(topology))
    (folder / "run.json").write_text(json.dumps({"scenario": scenario, "versions": {"pacemaker": "2.1.5"}}))
    log = sample.heartbeat_cut() if events is None else events
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log))
    return folder
