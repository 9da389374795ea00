"""The table of seeded defects counts a scenario as missed unless an invariant was violated."""

import re
from pathlib import Path

FEATURES = Path(__file__).parents[2] / "features"


def test_each_seeded_defect_expects_a_violation():
    scenarios = [
        scenario
        for path in FEATURES.rglob("*.feature")
        for scenario in re.split(r"\n(?=  @)", path.read_text())
        if "@known_bad" in scenario.partition("\n")[0]
    ]
    assert scenarios
    assert [scenario.splitlines()[1] for scenario in scenarios if "violated" not in scenario] == []
