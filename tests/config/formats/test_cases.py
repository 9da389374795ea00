"""Regression cases: configurations that were once read wrongly.

Each folder in ``cases`` has an expected.yaml with ``topology`` ({path: value}), or with ``refused`` (the error).
"""

from pathlib import Path

import pytest
import yaml

from fenceline.config.formats.source import Source, decode_source
from fenceline.core.errors import FencelineError
from tests.config.formats.files import adopted

CASES = sorted((Path(__file__).parent / "cases").iterdir())


def _adopt(case: Path):
    sources = [
        decode_source(str(path), path.read_bytes()) for path in sorted(case.iterdir()) if path.name != "expected.yaml"
    ]
    return adopted(*(Source(Path(source.name).name, source.text) for source in sources))[0]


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
def test_the_topology_expects_what_the_files_say(case):
    expected = yaml.safe_load((case / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError, match=expected["refused"]):
            _adopt(case)
        return
    topology = _adopt(case)
    assert {path: _at(topology, path) for path in expected.get("topology", {})} == expected.get("topology", {})
