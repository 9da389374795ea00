"""The process that ``bring_up.on_demand`` starts: ``python -m fenceline.provision TOPOLOGY.json [force] [ask]``.

Progress goes to standard error, and the message of a failure to standard output. With "ask", a failure of the playbook
is a ``QUESTION`` among the progress, and the answer on standard input is the topology to go on with.
"""

import json
import signal
import sys
from pathlib import Path

from fenceline.bring_up.on_demand import QUESTION
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.host import rootless
from fenceline.model.topology import Topology
from fenceline.provision.build import build


def _ask(message: str, ssh_config: Path) -> Topology | None:
    print(QUESTION + json.dumps([message, str(ssh_config)]), file=sys.stderr, flush=True)
    answer = sys.stdin.readline().strip()
    return Topology.model_validate_json(answer) if answer else None


def main() -> int:
    """Provision the topology, and return the exit status."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        rootless.reexec_if_unprivileged(sys.orig_argv, network=True)
        blank = Topology.model_validate_json(Path(sys.argv[1]).read_bytes())
        build(blank, Progress(), "force" in sys.argv[2:], _ask if "ask" in sys.argv[2:] else None)
    except (FencelineError, OSError) as error:
        print(error)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
