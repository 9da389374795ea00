"""What test_full_disk.py shares with other tests."""

from __future__ import annotations

#: `fenceline`, with the workers of a campaign replaced by fakes that follow the script in the first argument.
FAKE_FENCELINE = """
import sys, fenceline.chaos.workers.process, fenceline.cli
fenceline.chaos.workers.process.worker_command = lambda *_: (
    sys.executable, "-m", "tests.chaos.fakeworker", sys.argv[1])
sys.exit(fenceline.cli.main(sys.argv[2:]))
"""
PLAN = "{topologies: [web-iscsi], profiles: {power: 1}, length: 20s, episodes: 4}"
