"""The guide's table of features shows only what the matrix has found."""

from benchmarks.feature_matrix.features import FEATURES
from benchmarks.feature_matrix.kinds import KINDS
from benchmarks.feature_matrix.results import FAILS, Result, load_results
from tools.reference import feature_matrix
from tools.reference.feature_matrix import GUIDE, cell_text, with_table


def test_the_table_is_up_to_date_and_has_every_cell():
    assert with_table(GUIDE.read_text(), load_results()) == GUIDE.read_text(), "run script/docs"
    assert (feature_matrix.KINDS.keys(), feature_matrix.FEATURES.keys()) == (KINDS.keys(), FEATURES.keys())


def test_a_cell_that_has_not_run_or_has_failed_does_not_work():
    results = {("adopted", "tune"): Result("adopted", "tune", FAILS, "0")}
    assert [cell_text((kind, "tune"), results) for kind in ("adopted", "copy", "live")] == ["fails", "not run", ""]
