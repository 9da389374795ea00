"""The invariant "single mount" follows a file system to other paths."""

from __future__ import annotations

import pytest

from fenceline.judge import History
from fenceline.judge.invariants.single_mount import single_mount
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import MOUNT, A, B, Log


def use(log, t, node, filesystem, mountpoint, present=True):
    late = 0.02 if mountpoint else 0.52
    return log.add(t, "guest", node, "filesystem", late, filesystem=filesystem, mountpoint=mountpoint, present=present)


def verdict_of(log):
    return single_mount(History(log.events, load_topology("web-iscsi"))).verdict


@pytest.mark.parametrize(
    ("node", "filesystem", "mountpoint", "verdict"),
    [
        (B, "shared", "/mnt", Verdict.FAIL),
        (B, "shared", "", Verdict.FAIL),
        (A, "shared", "/mnt", Verdict.PASS),
        (B, "cloned", "/var", Verdict.PASS),
    ],
)
def test_a_second_mount(node, filesystem, mountpoint, verdict):
    log = use(use(Log().mount(1, A), 1, A, "shared", MOUNT), 1, A, "cloned", "/var")
    assert verdict_of(use(log, 3, node, filesystem, mountpoint)) is verdict


@pytest.mark.parametrize(("released_at", "verdict"), [(5.3, Verdict.PASS), (9, Verdict.FAIL)])
def test_an_unmount_must_finish_before_the_next_mount(released_at, verdict):
    log = use(Log().mount(1, A).mount(5, A, False).mount(5.2, B), 1, A, "shared", MOUNT)
    assert verdict_of(use(use(log, 5.05, A, "shared", ""), released_at, A, "shared", "", False)) is verdict
