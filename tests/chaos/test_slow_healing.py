"""An episode ends even if a node is lost while one of its faults is being healed. This starts real machines."""

from __future__ import annotations

import pytest

from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.schedule import parse_schedule
from fenceline.core.project import current_project
from fenceline.machines.virtual.kernel_build import find_kernel
from fenceline.model.verdict import Verdict

pytestmark = pytest.mark.integration


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.skipif(find_kernel() is None, reason="needs the virtual driver's kernel: run `fenceline kernel build`")
def test_a_panic_during_the_resync_of_a_repaired_disk_is_judged(tmp_path):
    actions = [
        {"fault": "drbd-disk-failure", "with": {"node": "vm01", "resource": "r"}, "at": 1, "for": 13.8},
        {"fault": "panic", "with": {"node": "vm01"}, "at": 18.6},
    ]
    fields = {"topology": "mysql-drbd-heartbeat", "length": 25, "probe_interval": "100ms", "actions": actions}
    with episode_runner(tmp_path, current_project(), "virtual", None, None, print) as runner:
        outcome = runner.run(parse_schedule(fields, "the test"), "the test")
    assert outcome.verdict in (Verdict.PASS, Verdict.FAIL), outcome.reason
