"""Former step texts still resolve to the same steps, with the same arguments."""

from __future__ import annotations

import pytest

from fenceline.core.aliases import STEP_TEXTS
from fenceline.reference.steps import load_steps, page
from fenceline.steps.aliases import current_text

#: (keyword, former text, name of the step function, arguments) for every step that was reworded.
FORMER_STEPS = [
    ("given", 'the promise "single mount" is expected to break', "violation_expected", ["single mount"]),
    ("given", 'the promise "single mount" may break, too', "violation_allowed", ["single mount"]),
    ("then", 'the promise "whole again" is broken within 9 seconds', "invariant_violated", ["recovery", "9"]),
    ("when", "the cluster is whole again within 9 seconds", "has_recovered", ["9"]),
    ("then", "the cluster is whole again within 1 second", "has_recovered", ["1"]),
    (
        "when",
        "the cluster software is restarted on one node after the other, whole again within 9 seconds each time",
        "software_restarted_one_by_one",
        ["9"],
    ),
    (
        "when",
        "the cluster software is restarted on 2 nodes at a time, whole again within 9 seconds each time",
        "software_restarted_in_batches",
        ["2", "9"],
    ),
    ("when", "the networks of the active node are mended", "heal network-cut", ["the active node"]),
    ("when", "the storage network of node rs-01 is mended", "heal network-cut", ["storage network", "node rs-01"]),
    ("when", 'the network "ring-a" of the standby is mended', "heal network-cut", ['network "ring-a"', "the standby"]),
    ("when", 'the replication link of "r0" is mended', "heal drbd-link-cut", ["r0"]),
    ("when", "the partition is mended", "heal link-loss", []),
    ("when", "the NFS server is away for 5 seconds", "nfs-restart", ["5"]),
    ("when", "the NFS server goes on", "heal nfs-hang", []),
    ("when", 'the daemon "corosync" goes on on the standby', "heal daemon-stop", ["corosync", "the standby"]),
    ("when", '"web" does what it is told again on the standby', "heal agent-fails", ["web", "the standby"]),
    ("when", 'the configuration of "web" is spoilt on the standby', "configuration-spoilt", ["web", "the standby"]),
    (
        "when",
        'the configuration of "web" on the standby is put right',
        "heal configuration-spoilt",
        ["web", "the standby"],
    ),
    ("when", 'a stranger answers for the VIP of "web"', "vip-stranger", ["web"]),
    ("when", 'nobody hears who announces the VIP of "web"', "garp-drop", ["web"]),
    ("when", 'the fault "hang" comes with node=rs-01', "fault_is_injected", ["hang", "node=rs-01"]),
    ("when", "all that was to come has come within 9 seconds", "scheduled_steps_have_run", ["9"]),
    ("when", 'the cluster has been told that the peer of "r0" is behind within 9 seconds', "peer_fenced", ["r0", "9"]),
    ("then", 'DRBD tells of a split brain of "r0" within 9 seconds', "split_brain_reported", ["r0", "9"]),
    ("then", 'at most 3 acknowledged records of "web" are lost, as its protocol may', "lost_at_most", ["3", "web"]),
    (
        "then",
        "no node has anything to show that it should not: core files, crashes, full disks, empty logs",
        "audited",
        [],
    ),
]


def resolve(keyword: str, text: str) -> set[tuple[str, tuple[str, ...]]]:
    return {
        (definition.step_func.__name__, tuple((definition.parser.parse_arguments(text) or {}).values()))
        for definition in load_steps()
        if definition.type == keyword and definition.parser.is_matching(text)
    }


@pytest.mark.parametrize(("keyword", "text", "function", "arguments"), FORMER_STEPS)
def test_former_text_resolves_like_the_current_one(keyword, text, function, arguments):
    assert current_text(text) != text
    assert resolve(keyword, text) == resolve(keyword, current_text(text)) == {(function, tuple(arguments))}


def test_scheduled_step_passes_a_former_text_on_unchanged():
    assert resolve("when", "9 ms after fencing starts: the partition is mended") == {
        ("after_moment", ("9", "fencing starts", "the partition is mended"))
    }


@pytest.mark.parametrize("former", STEP_TEXTS)
def test_alias_is_tested_and_undocumented(former):
    distinctive = max(former.split("{}"), key=len)
    assert any(distinctive in text for _, text, _, _ in FORMER_STEPS)
    assert not any(all(part in line for part in former.split("{}")) for line in page().splitlines())
