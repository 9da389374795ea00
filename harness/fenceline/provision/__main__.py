"""The process that ``fenceline.bring_up.on_demand`` starts: ``python -m fenceline.provision TOPOLOGY.json [force]``.

Progress goes to standard error, and the message of a failure to standard output.
"""

import signal
import sys
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.host import rootless
from fenceline.model.topology import Topology
from fenceline.provision.build import build


def main() -> int:
    """Provision the topology, and return the exit status."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        rootless.reexec_if_unprivileged(sys.orig_argv, network=True)
        build(Topology.model_validate_json(Path(sys.argv[1]).read_bytes()), Progress(), "force" in sys.argv[2:])
    except (FencelineError, OSError) as error:
        print(error)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
