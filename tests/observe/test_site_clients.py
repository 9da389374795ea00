"""How often the clients in the sites probe."""

from types import SimpleNamespace as Thing

import pytest

from fenceline.model.load import load_topology
from fenceline.observe.site_clients import SiteClientObserver


@pytest.mark.parametrize(
    ("name", "is_repeatable", "wanted_s"),
    [("pgsql-patroni-sites", False, 1.5), ("pgsql-patroni-sites", True, 0.5), ("ledger-stretched", False, 0.25)],
)
def test_in_real_time_the_sites_share_the_rate_of_an_expensive_probe(name, is_repeatable, wanted_s):
    log = Thing(clock=Thing(is_repeatable=is_repeatable, time_scale=1))
    observer = SiteClientObserver("A", Thing(tcp_socket=None), load_topology(name), log, None)
    (target,) = observer.targets_of(observer.services[0])
    assert observer._interval_for(target) == wanted_s
