"""The list of scenarios on which the drivers are compared (benchmarks/parity.csv)."""

from __future__ import annotations

from benchmarks import parity


def test_the_page_in_the_documentation_is_up_to_date():
    assert parity.PAGE.read_text() == parity.page(parity.read_rows())


def test_another_violated_invariant_is_a_difference_and_a_time_scale_is_not():
    assert not parity.differs({"virtual": "PASS (single mount)", "libvirt": "PASS (single mount) at time scale 5"})
    assert parity.differs({"virtual": "PASS (single mount)", "libvirt": "PASS at time scale 5"})
