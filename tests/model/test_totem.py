"""The model of Corosync's tolerance of packet loss."""

from __future__ import annotations

import random
import re
from pathlib import Path

import pytest

from fenceline.model.load import load_topology
from fenceline.model.totem import Totem, _probability_of_more_losses

FEATURE = Path(__file__).parents[2] / "features" / "network" / "loss.feature"


def test_timing_matches_corosync():
    """As corosync.conf(5) and corosync-cmapctl have them for a token of 1000 ms: 238, 180, 250, 500."""
    totem = Totem(1.0)
    assert [int(1000 * value) for value in (totem.retransmit, totem.hold, totem.ping_interval, totem.ping_timeout)] == [
        238,
        180,
        250,
        500,
    ]
    assert (totem.tolerated_losses(margin_s=0), totem.tolerated_losses(), totem.tolerated_losses(margin_s=2)) == (
        3,
        2,
        0,
    )
    assert Totem(5.0).tolerated_losses() == 3


def test_timing_of_a_topology():
    assert Totem.of(load_topology("web-iscsi")) == Totem(1.0, 2, 1)
    three = Totem.of(load_topology("web-iscsi-3"))
    assert three.members == 3
    with pytest.raises(ValueError, match="keepalived has no token"):
        Totem.of(load_topology("lvs-keepalived"))


@pytest.mark.parametrize(("share", "losses", "hops"), [(0.1, 1, 2), (0.3, 2, 2), (0.5, 0, 3)])
def test_the_token_loss_probability_matches_a_simulation(share, losses, hops):
    chance, rounds, more = random.Random(1), 40000, 0
    for _ in range(rounds):
        lost = sum(_until_success(chance, share) for _ in range(hops))
        more += lost > losses
    assert abs(more / rounds - _probability_of_more_losses(share, losses, hops)) < 0.01


def _until_success(chance: random.Random, share: float) -> int:
    lost = 0
    while chance.random() < share:
        lost += 1
    return lost


def test_more_loss_or_time_is_worse_a_second_link_or_a_longer_token_better():
    totem = Totem(1.0)
    chances = [totem.split_probability(share, 15) for share in (0.0, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 0.95)]
    assert chances == sorted(chances) and chances[0] == 0.0
    assert totem.split_probability(0.02, 30) > totem.split_probability(0.02, 15)
    assert Totem(1.0, links=2).split_probability(0.02, 15) < totem.split_probability(0.02, 15)
    assert Totem(5.0).split_probability(0.02, 15) < totem.split_probability(0.02, 15)


def test_ten_percent_loss_exceeds_the_tolerated_rate():
    """A real cluster fenced a node after 12.8 s at 10 % loss, as the model predicts."""
    totem = Totem(1.0)
    assert totem.split_probability(0.1, 15) > 0.5
    share = totem.tolerated_loss_rate(15)
    assert 0.01 <= share < 0.02 and totem.split_probability(share, 15) <= 0.005 < totem.split_probability(
        share + 0.001, 15
    )


def test_the_shipped_scenarios_use_clearly_intolerable_loss_rates():
    percents = [float(number) / 100 for number in re.findall(r"([0-9.]+) % of the packets", FEATURE.read_text())]
    totem = Totem.of(load_topology("web-iscsi"))
    assert percents and all(totem.split_probability(share, 15) > 0.999 for share in percents)
    assert "as many of the packets on the heartbeat network are dropped as the cluster tolerates" in FEATURE.read_text()
