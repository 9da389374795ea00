"""Twelve clusters as people hand them over: the findings that each hides, and no others."""

import pytest
import yaml

from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.lint.diagnostic import run_rules
from fenceline.core.errors import FencelineError
from tests.accept.clusters import CASES, load_case

NAMES = sorted(path.name for path in CASES.iterdir())


@pytest.mark.parametrize("name", NAMES)
def test_the_findings_that_a_cluster_hides_are_told_and_no_others(name):
    expected = yaml.safe_load((CASES / name / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError) as refused:
            load_case(name)
        assert [word for word in expected["refused"] if word not in refused.value.message] == []
        return
    original = load_case(name)
    told = [list(one.locations) for one in run_rules(original, failover_budget(original).total) if not one.is_note]
    wanted = expected["findings"]
    assert len(told) == len(wanted), told
    for places in wanted:
        assert any(set(places) <= set(one) for one in told), (places, told)


@pytest.mark.parametrize("name", [name for name in NAMES if not name.startswith("12")])
def test_every_finding_names_the_line_the_reference_and_what_shows_it(name):
    original = load_case(name)
    for one in run_rules(original, failover_budget(original).total):
        assert one.rule and one.message and one.reference and one.shown_by
        file, _, line = one.location.rpartition(":")
        text = next(handed.source.text for handed in original.files if handed.name == file)
        assert 1 <= int(line) <= len(text.splitlines())


@pytest.mark.parametrize(("name", "most"), [("01-web-iscsi-lvm", 45), ("02-pgsql-drbd", 60),
                                            ("03-mariadb-multipath", 60), ("04-nfs-pair", 90), ("06-hana-sbd", 180),
                                            ("07-git-vmware", 95), ("11-kvm-hosts", 90)])
def test_the_budget_is_the_sum_of_the_clusters_own_figures(name, most):
    found = failover_budget(load_case(name))
    assert found.sum <= found.total <= most
    assert all(f"{part.seconds:g} s" in found.explanation() for part in found.terms if part.seconds)


def test_a_service_that_dies_just_after_a_monitor_may_take_all_that_starts_and_is_promoted():
    # its monitor comes each minute; it takes 20 s to start, and 20 s more to be promoted; then comes its address
    found = failover_budget(load_case("06-hana-sbd"))
    assert 101 <= found.restart.seconds <= found.total <= 120


def test_a_budget_that_is_given_holds():
    found = failover_budget(load_case("01-web-iscsi-lvm"), "20s")
    assert found.total == 20 and found.is_explicit and "20 s are given" in found.explanation()
    for bad in ("soon", "0s", "-1s"):
        with pytest.raises(FencelineError, match="--budget"):
            failover_budget(load_case("01-web-iscsi-lvm"), bad)
