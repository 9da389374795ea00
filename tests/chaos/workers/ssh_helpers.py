"""What test_ssh.py shares with other tests."""

from __future__ import annotations

import shlex
import sys

import pytest

from tests.fakecluster import ROOT

#: What `fenceline fleet worker -` does, on a host that has no guest image.
_REMOTE_WORKER = f"""\
#!{sys.executable}
import sys
sys.path.insert(0, {str(ROOT)!r})
from fenceline.chaos.workers.ssh import serve
from fenceline.chaos.workers.identity import identity
assert sys.argv[1:] == ["fleet", "worker", "-"], sys.argv
serve({{**identity(), **CHANGES}}, sys.stdin, sys.stdout)
"""


PASSING_SCRIPT = """
    Feature: Elsewhere
      @verdict-PASS
      Scenario: Passes
        Given the topology "web-iscsi" is up and "web" is answering
"""


@pytest.fixture
def uri(tmp_path):
    """Return a function that makes the URI of a host whose identity equals ours, except for ``changes``."""

    def make(**changes: str) -> str:
        remote_script, ssh = tmp_path / "there", tmp_path / "ssh"
        remote_script.write_text(_REMOTE_WORKER.replace("CHANGES", repr(changes)))
        ssh.write_text(
            f'#!/bin/sh\necho "$@" >{shlex.quote(str(tmp_path / "asked"))}\nfor last; do :; done\nexec sh -c "$last"\n'
        )
        remote_script.chmod(0o755)
        ssh.chmod(0o755)
        return f"qemu+ssh://root@node7:222/system?command={ssh}&fenceline={remote_script}"

    return make
