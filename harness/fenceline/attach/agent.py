"""Installs and removes the node agent, and gives it the scripts that undo faults.

The agent's folder is also the lock that keeps a second controller off the node. The agent runs as a systemd unit, so
that it is back after a reboot before the cluster software is. When its lease expires, it runs the undo scripts and
removes itself.
"""

from __future__ import annotations

import base64
import getpass
import io
import json
import os
import shlex
import socket
import zipfile
from pathlib import Path
from typing import Any

from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError
from fenceline.core.terminal import one_line
from fenceline.guest import common_setup
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology

UNIT = "fenceline-attach.service"
#: The first folder survives a reboot, and the second does not.
FOLDER, VOLATILE_FOLDER = "/var/lib/fenceline-attach", "/run/fenceline-attach"
LEASE_FILE = f"{VOLATILE_FOLDER}/lease"
#: Ends the lease at once. ``programs/recorder.py`` has the same suffix.
_RELEASED_FILE = f"{LEASE_FILE}.returned"
#: A node is clean within 30 s after the controller is gone. That leaves 15 s for the undo scripts.
LEASE_S = 15
#: The agent starts before the network and sshd do.
_BOOT_GRACE_S = 180
#: The cluster software is started when the boot has ended, or after this many seconds if some other unit hangs.
_BOOT_END_TIMEOUT_S = 60
_UNIT_FILE = f"/etc/systemd/system/{UNIT}"
_RECORDER = Path(__file__).with_name("programs") / "recorder.py"
_IS_LOCKED = 75  # EX_TEMPFAIL
_INSTALL_TIMEOUT_S, _UNDO_TIMEOUT_S, _REMOVE_TIMEOUT_S = 90.0, 60.0, 400.0

#: A change of the cluster's configuration can be undone only while the cluster software runs, so that is retried. If
#: it keeps failing, the folder stays, and with it the lock.
_REMOVE_SCRIPT = f"""\
pkill -P $$
touch {_RELEASED_FILE} 2>/dev/null
undo() {{ for script in $(ls -t $1/undo 2>/dev/null); do timeout 20 bash $1/undo/$script && rm $1/undo/$script; done; }}
undo {VOLATILE_FOLDER}
rm -rf {VOLATILE_FOLDER}
bash {FOLDER}/start
for attempt in $(seq 60); do undo {FOLDER}; [ -n "$(ls {FOLDER}/undo)" ] || break; sleep 5; done
[ -z "$(ls {FOLDER}/undo)" ] || {{ echo "cannot undo $(ls {FOLDER}/undo/*)" >&2; exit 0; }}
systemctl disable --quiet --no-reload {UNIT}
rm -rf {_UNIT_FILE} {FOLDER}
sync -f /etc /var/lib
systemctl daemon-reload
"""
#: With KillMode=process, an application that an undo script has started outlives the agent.
_UNIT_TEXT = f"""\
[Unit]
Description=Temporary agent of a Fenceline test
DefaultDependencies=no
RequiresMountsFor={FOLDER}
Before={{units}}
[Service]
Type=notify
ExecStart={{python}} -S {FOLDER}/agent.pyz {FOLDER}/agent.json
TimeoutStartSec=30
Restart=on-failure
KillMode=process
Nice=-10
OOMScoreAdjust=-1000
[Install]
WantedBy=multi-user.target {{units}}
"""


def stack_start_script(units: str, first_boot: str) -> str:
    """Return a script that starts those of the systemd ``units`` that a boot after ``first_boot`` has left alone.

    It prints their names. A unit that is enabled, has failed or was stopped is not started: that would hide a defect,
    or undo somebody's work.
    """
    return f"""\
[ "$(cat /proc/sys/kernel/random/boot_id)" != {shlex.quote(first_boot)} ] || exit 0
while [[ $SECONDS -lt {_BOOT_END_TIMEOUT_S} && $(systemctl is-system-running) =~ initializing|starting ]]; do
    sleep 1
done
missing=
for unit in {units}; do
    systemctl show -p UnitFileState -p InactiveExitTimestampMonotonic $unit | grep -qE '=(enabled|[1-9])' ||
        missing="$missing $unit"
done
[ -z "$missing" ] || {{ systemctl --no-block start $missing && echo $missing; }}
"""


def agent_archive(topology: Topology) -> bytes:
    """Return the agent as one zip file that Python can run."""
    modules = {"__main__": _RECORDER, "agent": common_setup.AGENT}
    modules |= {"membership": topology.stack.membership} if topology.stack.membership else {}
    for kind in storage_kinds_in(topology):
        modules |= kind.agent_modules
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, path in modules.items():
            archive.writestr(f"{name}.py", path.read_text())
    return buffer.getvalue()


def agent_config(topology: Topology, node: str, drbd_names: list[str]) -> dict[str, Any]:
    """Return the agent's settings, as ``programs/recorder.py`` describes them."""
    config = common_setup.agent_settings(topology, node)
    config["logs"]["saved_files"] = {}  # the scheduler's inputs contain the fence devices' passwords
    config["membership"]["instances"] = []  # only a generated keepalived.conf reports their states
    return config | {
        "drbd": dict.fromkeys(drbd_names),
        "folder": FOLDER,
        "lease": LEASE_FILE,
        "lease_s": LEASE_S,
        "boot_grace_s": _BOOT_GRACE_S,
        "responder_ports": sorted(
            {vip.probe_port for service in topology.services.values() for vip in service.vips if vip.probe_port}
        ),
    }


class NodeAgent:
    """The agent of the run ``identity`` on the node of ``session``. All methods raise the session's errors."""

    def __init__(self, session: RelaySession, identity: str) -> None:
        self._session, self._identity = session, identity

    def require_unlocked(self) -> None:
        """Raise ``AttachError`` if another run has an agent on the node."""
        result = self._session.run(f"[ ! -e {FOLDER} ] || {{ cat {FOLDER}/owner; false; }}", check=False)
        if not result.ok:
            owner = one_line(result.out.strip().partition(" ")[2][:200]) or "unknown"
            raise AttachError(
                f"{self._session.node} is locked by another test ({owner}). If that was killed, the lock ends within "
                f"{2 * LEASE_S} s; otherwise run `fenceline reap` there, or `bash {FOLDER}/remove` on the node"
            )

    def install(self, topology: Topology, config: dict[str, Any]) -> None:
        """Take the lock, and start the agent with ``config``.

        Raises:
            AttachError: If another run has the lock.
        """
        units = " ".join(f"{unit}.service" for unit in topology.stack.units(topology))
        files = {
            f"{FOLDER}/owner": f"{self._identity} {getpass.getuser()}@{socket.gethostname()}, pid {os.getpid()}",
            f"{FOLDER}/remove": _REMOVE_SCRIPT,
            f"{FOLDER}/start": stack_start_script(units, self._session.relay.boot),
            f"{FOLDER}/agent.json": json.dumps(config),
            _UNIT_FILE: _UNIT_TEXT.format(units=units, python=self._session.relay.python),
        }
        script = [
            f"set -e; mkdir -m 700 {FOLDER} || exit {_IS_LOCKED}",
            *(f"echo {shlex.quote(text)} >{path}" for path, text in files.items()),
            f"base64 -d >{FOLDER}/agent.pyz",
            f"mkdir -m 700 -p {FOLDER}/undo {FOLDER}/spool {VOLATILE_FOLDER} {VOLATILE_FOLDER}/undo",
            f"systemctl enable --quiet {UNIT}; sync -f /etc /var/lib; systemctl start {UNIT}",
        ]
        archive = base64.b64encode(agent_archive(topology)).decode()
        result = self._session.run("\n".join(script), _INSTALL_TIMEOUT_S, check=False, text=archive)
        if result.status == _IS_LOCKED:
            self.require_unlocked()
        result.checked(self._session.node)

    def start_stack(self) -> bool:
        """Start the cluster software if the node has booted without it, and return whether that was so."""
        return bool(self._session.run(f"bash {FOLDER}/start", 2 * _BOOT_END_TIMEOUT_S).out.strip())

    def remove(self) -> None:
        """Undo all faults on the node and remove the agent, unless it belongs to another run."""
        self._session.run(
            f'case "$(cat {FOLDER}/owner 2>/dev/null)" in "{self._identity} "* | "") ;; *) exit 0 ;; esac\n'
            f"touch {_RELEASED_FILE} 2>/dev/null\n"
            f"while systemctl is-active --quiet {UNIT}; do touch {_RELEASED_FILE} 2>/dev/null; sleep 0.3; done\n"
            f"if [ -s {FOLDER}/remove ]; then bash {FOLDER}/remove; else rm -rf {FOLDER} {VOLATILE_FOLDER}; fi\n"
            f"[ ! -e {FOLDER} ]",
            _REMOVE_TIMEOUT_S,
        )

    def hold(self, name: str, script: str, survives_reboot: bool = False) -> None:
        """Have the idempotent shell ``script`` run when the lease expires. Call this before injecting its fault.

        This fails if the lease has expired already, so that no fault is injected without a dead man's switch.
        """
        path = f"{FOLDER if survives_reboot else VOLATILE_FOLDER}/undo/{name}"
        sync = f" && sync {path} {FOLDER}/undo" if survives_reboot else ""
        self._session.run(f"[ -e {LEASE_FILE} ] && [ ! -e {_RELEASED_FILE} ] && cat >{path}{sync}", text=script)

    def undo(self, name: str) -> None:
        """Run the held script ``name`` now, unless a reboot has made it unnecessary."""
        path = f"{VOLATILE_FOLDER}/undo/{name}"
        self._session.run(f"[ ! -e {path} ] || {{ bash {path} && rm {path}; }}", _UNDO_TIMEOUT_S)

    def drop_scripts(self) -> None:
        """Forget all held scripts, because their faults are healed."""
        self._session.run(f"rm -f {FOLDER}/undo/* {VOLATILE_FOLDER}/undo/*")
