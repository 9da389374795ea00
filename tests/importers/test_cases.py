"""Regression cases: configurations that were once converted wrongly.

Each folder in ``cases`` has an expected.yaml with ``topology`` ({path: value}), ``heartbeats`` (the number of
networks), ``notes`` (patterns that must match a note) and ``without`` (patterns that must not), or with ``refused``
(the expected error).
"""

import re
from pathlib import Path

import pytest
import yaml

from fenceline.config.convert.combine import import_sources
from fenceline.config.convert.validation import validate_topology
from fenceline.config.formats.source import Source, read_source
from fenceline.core.errors import FencelineError

CASES = sorted((Path(__file__).parent / "cases").iterdir())


def _import(case: Path):
    sources = [read_source(str(path)) for path in sorted(case.iterdir()) if path.name != "expected.yaml"]
    draft = import_sources([Source(Path(source.name).name, source.text) for source in sources], "case")
    return validate_topology(draft.raw, case.name), draft.notes


def _at(topology, path: str):
    for key in path.split("."):
        if isinstance(topology, dict):
            topology = topology[key]
        elif key.isdigit():
            topology = topology[int(key)]
        else:
            topology = getattr(topology, key)
    return list(topology) if isinstance(topology, tuple) else topology


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_every_setting_is_in_the_topology_or_in_a_note(case):
    expected = yaml.safe_load((case / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError, match=expected["refused"]):
            _import(case)
        return
    topology, notes = _import(case)
    assert {path: _at(topology, path) for path in expected.get("topology", {})} == expected.get("topology", {})
    for pattern in expected.get("notes", ()):
        assert any(re.search(pattern, note) for note in notes), (pattern, notes)
    for pattern in expected.get("without", ()):
        assert not any(re.search(pattern, note) for note in notes), (pattern, notes)
    if "heartbeats" in expected:
        assert len(topology.networks_with("heartbeat")) == expected["heartbeats"]
