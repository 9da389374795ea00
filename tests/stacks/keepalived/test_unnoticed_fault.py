from types import SimpleNamespace

import pytest

from fenceline.model.load import load_topology
from fenceline.stacks.keepalived.diagnosis import KeepalivedDiagnosis


@pytest.mark.parametrize(
    ("has_failed", "rounds", "cause"),
    [(False, 2.0, "monitor-shallow"), (False, 0.5, "monitor-slow"), (True, 2.0, "monitor-slow")],
)
def test_a_check_that_never_fails_is_not_called_slow(has_failed, rounds, cause):
    diagnosis = object.__new__(KeepalivedDiagnosis)
    diagnosis.topology = load_topology("haproxy-keepalived")
    diagnosis.failure = SimpleNamespace(settings=SimpleNamespace(all=lambda *_: []), old_owner="lb1")
    diagnosis._instance = diagnosis._script = lambda *_, **__: ""
    check = SimpleNamespace(check="chk") if has_failed else None
    assert diagnosis._unnoticed("the hang", check, rounds * diagnosis.topology.stack.notice_s).name == cause
