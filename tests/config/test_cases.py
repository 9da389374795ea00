"""Twelve realistic configurations: each gets exactly its expected diagnostics, and a plausible failover budget."""

import pytest
import yaml

from fenceline.config.lint.diagnostic import run_rules
from fenceline.config.source.failover_budget import failover_budget
from fenceline.core.errors import FencelineError
from tests.config.clusters import CASES, load_case

NAMES = sorted(path.name for path in CASES.iterdir())


@pytest.mark.parametrize("name", NAMES)
def test_case_gets_exactly_its_expected_diagnostics(name):
    expected = yaml.safe_load((CASES / name / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError) as refused:
            load_case(name)
        assert [phrase for phrase in expected["refused"] if phrase not in refused.value.message] == []
        return
    config = load_case(name)
    reported = [
        list(diagnostic.locations)
        for diagnostic in run_rules(config, failover_budget(config).total)
        if not diagnostic.is_note
    ]
    wanted = expected["findings"]
    assert len(reported) == len(wanted), reported
    for locations in wanted:
        assert any(set(locations) <= set(diagnostic) for diagnostic in reported), (locations, reported)


@pytest.mark.parametrize("name", [name for name in NAMES if not name.startswith("12")])
def test_every_diagnostic_has_a_line_a_reference_and_a_scenario(name):
    config = load_case(name)
    for diagnostic in run_rules(config, failover_budget(config).total):
        assert diagnostic.rule and diagnostic.message and diagnostic.reference and diagnostic.shown_by
        file, _, line = diagnostic.location.rpartition(":")
        text = next(input_file.source.text for input_file in config.files if input_file.name == file)
        assert 1 <= int(line) <= len(text.splitlines())


@pytest.mark.parametrize(
    ("name", "most"),
    [
        ("01-web-iscsi-lvm", 50),
        ("02-pgsql-drbd", 60),
        ("03-mariadb-multipath", 60),
        ("04-nfs-pair", 90),
        ("06-hana-sbd", 180),
        ("07-git-vmware", 95),
        ("11-kvm-hosts", 90),
    ],
)
def test_budget_is_the_sum_of_the_configured_timeouts(name, most):
    budget = failover_budget(load_case(name))
    assert budget.sum <= budget.total <= most
    assert all(f"{term.seconds:g} s" in budget.explanation() for term in budget.terms if term.seconds)


def test_budget_covers_detection_restart_and_promotion():
    # The monitor runs every minute. The start takes 20 s, the promotion another 20 s, and then the address starts.
    budget = failover_budget(load_case("06-hana-sbd"))
    assert 101 <= budget.restart.seconds <= budget.total <= 120


def test_explicit_budget_overrides_the_calculation():
    budget = failover_budget(load_case("01-web-iscsi-lvm"), "20s")
    assert budget.total == 20 and budget.is_explicit and "set to 20 s by --budget" in budget.explanation()
    for bad in ("soon", "0s", "-1s"):
        with pytest.raises(FencelineError, match="--budget"):
            failover_budget(load_case("01-web-iscsi-lvm"), bad)
