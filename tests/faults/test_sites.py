"""The faults of sites: what they declare, and that they are not confirmed without an effect."""

from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault, sites
from fenceline.faults.compatibility import incompatibility
from fenceline.impacts.survivability import exemption_reason
from fenceline.model.load import load_topology
from tests.model.site_helpers import stretched

LINK = {"site": "A", "other": "B"}


@pytest.mark.parametrize("fault", ["site-lost", "site-isolated"])
@pytest.mark.parametrize("site", "ABC")
@pytest.mark.parametrize("fencing", [{}, {"method": "ipmi", "sbd": None}])
def test_the_service_is_required_without_any_one_site_even_if_its_bmc_goes_with_it(fault, site, fencing):
    topology = stretched(fencing=fencing)
    assert exemption_reason(topology, "ledger", make_fault(fault, site=site).impact(topology)) is None


@pytest.mark.parametrize(
    ("fault", "parameters", "changes", "reason"),
    [
        ("site-lost", {"site": "D"}, {}, "there are A, B, C"),
        ("site-link-slow", LINK | {"latency": "2ms"}, {}, "2 ms already"),
        ("site-link-slow", LINK | {"rate": 2e6}, {}, "only 1e+06 kbit/s"),
        (
            "site-lost",
            {"site": "A"},
            {"nodes": {"app": {"role": "client", "site": "A"}}, "workloads": {"own": {"command": "true"}}},
            "give its machine another site",
        ),
    ],
)
def test_a_fault_that_cannot_be_is_refused(fault, parameters, changes, reason):
    assert reason in incompatibility(make_fault(fault, **parameters), stretched(**changes))


def test_a_topology_without_sites_has_no_such_fault():
    assert "no site 'A'" in incompatibility(make_fault("site-isolated", site="A"), load_topology("web-iscsi"))


@pytest.mark.parametrize(
    ("fault", "parameters", "message"),
    [
        ("site-isolated", {"site": "A"}, "b1 still reaches"),
        ("site-link-cut", LINK, "b1 still reaches"),
        ("site-link-cut", LINK | {"percent": 10}, "0.0 % of the pings"),
        ("site-link-slow", LINK | {"latency": "20ms"}, "a ping took 4.2 ms"),
        ("site-link-slow", LINK | {"rate": 1000}, "a ping took 4.2 ms"),
    ],
)
def test_a_link_that_works_as_usual_confirms_nothing(monkeypatch, fault, parameters, message):
    out = "200 packets transmitted, 200 received\nrtt min/avg/max/mdev = 4.1/4.2/4.3/0.1 ms"
    monkeypatch.setattr(sites, "has_kernel", lambda cluster, node: True)
    cluster = SimpleNamespace(
        topology=stretched(),
        fabric=SimpleNamespace(has_rules=lambda name: True, answers_arp=lambda *arguments: False),
        session=lambda node: SimpleNamespace(run=lambda *arguments, **options: SimpleNamespace(out=out)),
    )
    with pytest.raises(FaultError, match=message):
        make_fault(fault, **parameters).confirm(cluster, 0)
