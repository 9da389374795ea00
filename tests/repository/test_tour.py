"""``script/corpus traces`` needs a saved run of each scenario that is tagged ``@tour``."""

from pathlib import Path

from tests.corpus import runs

FEATURES = Path(__file__).parents[2] / "features"


def test_each_scenario_of_the_tour_has_a_saved_run():
    tagged = sum(path.read_text().count("@tour") for path in FEATURES.rglob("*.feature"))
    assert len(list((runs.RUNS / "tour").iterdir())) == tagged
