"""``fenceline tune`` on three stacks with their default timeouts. A repeat resumes from the runs in reports/tune."""

import contextlib
import subprocess
from pathlib import Path

import pytest

from benchmarks.attach.site import FENCELINE
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.experiment import ExperimentPlan
from fenceline.chaos.schedule import parse_schedule, topology_of
from fenceline.model.documents import parse_yaml

#: name: (a demand that can be met, one that cannot)
DEMANDS = {
    "drbd": ("--rto 18s", "--rto 18s --pause 6s"),
    "keepalived": ("--rto 3s --pause 1s", "--rto 3s --pause 3s"),
    "patroni": ("--rto 35s", "--rto 30s"),
}


def detection_limits_s(name: str, stack) -> tuple[float, float]:
    """Return the least and the longest time from a power cut to its detection, by the project's manual."""
    if name == "drbd":  # corosync.conf(5): token + consensus. The token is held for up to a fifth of its timeout.
        return 2.0 * stack.token, 2.2 * stack.token
    if name == "keepalived":  # RFC 9568, 6.1: from the last advertisement. The backup's priority is 190.
        down_s = (3 + (256 - 190) / 256) * stack.advert_interval
        return down_s - stack.advert_interval, down_s
    # The ttl from the last renewal. If etcd's leader is lost too, its successor restarts all leases after the election.
    return stack.ttl - stack.loop_wait, stack.ttl + 4


@pytest.mark.timeout(3 * 3600)
@pytest.mark.parametrize("name", DEMANDS)
def test_tune(name):
    folder = Path("reports/tune", name).absolute()
    command = [FENCELINE, "tune", f"release/tune/{name}-defaults.yaml", "--seeds", "20", "--output", folder]
    possible, impossible = (
        subprocess.run([*command, *demand.split()], stdout=subprocess.PIPE, text=True, check=False)
        for demand in DEMANDS[name]
    )
    print(possible.stdout, impossible.stdout)
    assert possible.returncode == 0 and "Proposal:" in possible.stdout and "with 20 new seeds" in possible.stdout
    assert impossible.returncode == 1 and "No value that was tried meets both demands" in impossible.stdout

    with contextlib.closing(CampaignStore(folder / "virtual-time", ExperimentPlan("virtual", 0))) as store:
        episodes = list(store.episodes())
    detections = []
    for episode in episodes:
        schedule = parse_schedule(parse_yaml(episode.schedule), name)
        if episode.outcome and schedule.actions[-1].fault == "power-off":
            limits_s = detection_limits_s(name, topology_of(schedule).stack)
            detections.append((limits_s, dict(episode.outcome.last_failover.phases)["detect"]))
    for limits_s in sorted({limits_s for limits_s, _ in detections}):
        times_s = sorted(time_s for each, time_s in detections if each == limits_s)
        print(f"the manual: {limits_s}; {len(times_s)} runs: {times_s[0]:.2f} to {times_s[-1]:.2f} s")
        assert limits_s[0] - 0.15 <= times_s[0] and times_s[-1] <= limits_s[1] + 0.15  # the probes' interval, and more
