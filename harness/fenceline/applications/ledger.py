"""The ``ledger`` application: the server of the append workload, with a minimal and fast resource agent.

Clients send numbered records, which the server appends to a file. An acknowledged record that is missing later is lost
data.
"""

from __future__ import annotations

from pathlib import Path

from fenceline.applications.resource_agent import process_agent
from fenceline.guest.seed import SeedDisk
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.topology import Service

AGENT = "ocf:fenceline:ledger"
FILE = "ledger.txt"
PROGRAM = "/usr/lib/fenceline/ledger.py"
PROGRAM_SOURCE = Path(__file__).parent.parent / "guest" / "ledger.py"
_START = f"""\
    rm -f $P
    setsid python3 -S {PROGRAM} "$OCF_RESKEY_file" "$OCF_RESKEY_port" $P "$OCF_RESKEY_sync" \\
        "${{OCF_RESKEY_shared:-0}}" </dev/null >>/var/log/fenceline-ledger.log 2>&1 &
    while ! [ -s $P ]; do [ -d /proc/$! ] || exit 1; sleep 0.05; done
    exit 0 ;;
"""
# The deep monitor sends a signal and no request, which would also wait for a file system that is rightly frozen.
_ANSWERS = """\
answers() {
    [ "${OCF_CHECK_LEVEL:-0}" -ge 10 ] || return 0
    : >$P.reply; kill -USR1 $pid
    until [ -s $P.reply ]; do [ -d /proc/$pid ] || return 7; sleep 0.05; done
}
"""
_SCRIPT = process_agent(
    "ledger",
    "Fenceline's ledger",
    _START,
    {"file": "string", "port": "integer", "sync": "integer", "shared": "integer"},
    settings="P=/run/fenceline-ledger.pid\n",
    functions=_ANSWERS,
    check="answers",
)


class Ledger(DaemonKind):
    """The ``DaemonKind`` for the append server."""

    name = "ledger"
    agent = AGENT
    supports_appends = True
    runs_bare = True

    def seed(self, seed: SeedDisk, name: str, service: Service) -> None:
        seed.add(PROGRAM, PROGRAM_SOURCE.read_text(), 0o755)
        seed.add("/usr/lib/ocf/resource.d/fenceline/ledger", _SCRIPT, 0o755)

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        daemon = service.builtin_daemon
        root = daemon.document_root or service.required_filesystem.mountpoint
        shared = {"shared": "1"} if service.active == "all" else {}
        return {"file": f"{root}/{FILE}", "port": str(daemon.port), "sync": str(int(daemon.sync))} | shared


DAEMON_KINDS.register(Ledger.name, Ledger())
