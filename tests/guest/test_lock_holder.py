"""The NFS client's lock holder, on a local folder whose reads fail on demand."""

from __future__ import annotations

import errno
import fcntl
import os
import re
from types import SimpleNamespace

import pytest

from fenceline.guest.lock_holder import REPORT_PATTERN, LockHolder


@pytest.fixture
def export(tmp_path, monkeypatch):
    """A mount on which a read fails if ``fails(descriptor)``, and a ``holder`` of a lock there."""
    state = SimpleNamespace(is_mounted=True, fails=lambda fd: False, holder=LockHolder(str(tmp_path)))

    def pread(fd, count, offset):
        if state.fails(fd):
            raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(os, "O_DIRECT", 0)  # not every local file system supports it
    monkeypatch.setattr(os, "pread", pread)
    monkeypatch.setattr(os.path, "ismount", lambda path: state.is_mounted)
    yield state
    if state.holder._fd is not None:
        os.close(state.holder._fd)


def test_the_lock_excludes_others(export, tmp_path):
    assert [export.holder.check(), export.holder.check()] == ["held", "held"]
    with next(tmp_path.iterdir()).open() as other, pytest.raises(BlockingIOError):
        fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_the_bare_mountpoint_is_never_locked(export, tmp_path):
    export.is_mounted = False
    assert export.holder.check() is None and not list(tmp_path.iterdir())
    export.is_mounted = True
    assert export.holder.check() == "held"


def test_a_lost_lock_is_reported_and_taken_again(export):
    export.holder.check()
    export.fails = lambda fd: fd == export.holder._fd
    report = export.holder.check()
    assert re.search(REPORT_PATTERN, f"nfs {report}").groups() == ("nfs", "lost", "Input/output error")
    export.fails = lambda fd: False
    assert export.holder.check() == "held"


def test_a_broken_export_is_no_loss_and_hides_none(export):
    export.holder.check()
    export.fails = lambda fd: True
    assert export.holder.check() is None
    export.fails = lambda fd: fd == export.holder._fd
    assert export.holder.check().startswith("lost")


def test_a_single_timeout_is_no_loss(export):
    export.holder.check()
    failures = iter([True])
    export.fails = lambda fd: next(failures, False)
    assert [export.holder.check(), export.holder.check()] == [None, "held"]
