"""What test_cluster_fs_freeze.py shares with other tests."""

from __future__ import annotations

from tests.judge.logs import A, B, Log, farm


def two_writers(fencing: str = "ipmi") -> Log:
    """Both nodes mount at 0.5 s and write every 100 ms until 10 s; rs-02 leaves the membership at 12 s."""
    log = Log(farm(fencing=fencing)).ready(1).ticks(0.1, 60, A)
    for node in (A, B):
        log.power(0.01, node, "on", baseline=True).mount(0.5, node, fstype="gfs2").quorum(0.4, node, True, A, B)
    for number in range(100):
        log.append(0.6 + number / 10, 2 * number + 1, A, to=A).append(0.6 + number / 10, 2 * number + 2, B, to=B)
    return log.quorum(12, A, True, A)


def lost() -> Log:
    """Like ``two_writers``, but rs-02 loses power at 10.6 s and the writes to rs-01 block."""
    log = two_writers().off(10.6, B, "power_off")
    return log.append(10.6, 201, None, ok=False, took=2, to=A).append(12.7, 202, None, ok=False, took=2, to=A)
