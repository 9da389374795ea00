"""The faults that are specific to Patroni."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.faults import make_fault
from fenceline.model.load import load_topology
from tests.fakes import make_cluster


def test_the_end_of_a_pause_is_tried_until_a_member_reaches_etcd(tmp_path):
    with make_cluster(load_topology("pgsql-patroni"), tmp_path) as cluster:
        cluster.stack.pause = pause = Mock(side_effect=[ClusterError("curl gave 22"), None])
        make_fault("patroni-paused").heal(cluster)
        assert pause.call_count == 2
        pause.side_effect = ClusterError("curl gave 22")
        with pytest.raises(FaultError, match="to accept the end of its pause"):
            make_fault("patroni-paused").heal(cluster)
