"""Installs and removes the node agent, and gives it the scripts that undo faults.

The agent's folder is also the lock that keeps a second controller off the node. The agent runs as a systemd unit, so
that it is back after a reboot before the cluster software is. When its lease expires or its unit is stopped, it runs
the undo scripts and removes itself.
"""

from __future__ import annotations

import base64
import contextlib
import getpass
import io
import json
import os
import shlex
import socket
import zipfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Literal

from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FencelineError, MachineError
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
#: The next three are also in ``programs/recorder.py``. This one lists the processes that a pause has stopped.
FROZEN_PIDS = f"{VOLATILE_FOLDER}/frozen"
#: Has a file for each undo script that would let the node back to its disks, with the uptime at which it was held.
_ISOLATIONS = f"{VOLATILE_FOLDER}/isolations"
#: Names the boot that the agent ended with a reset. It outlasts the agent, until the user has been told.
_RESET_NOTE = f"{FOLDER}.reset"
#: A node is clean within 30 s after the controller is gone. That leaves 15 s for the undo scripts.
LEASE_S = 15
#: The agent starts before the network and sshd do.
_BOOT_GRACE_S = 180
#: The cluster software is started when the boot has ended, or after this many seconds if some other unit hangs.
_BOOT_END_TIMEOUT_S = 60
#: While this file exists, for at most this time, a booting node starts neither the agent nor the cluster software.
HELD_FILE, MAX_HOLD_S = f"{FOLDER}/held", 300
_UNIT_FILE = f"/etc/systemd/system/{UNIT}"
_RECORDER = Path(__file__).with_name("programs") / "recorder.py"
_IS_LOCKED = 75  # EX_TEMPFAIL
_UNDO_FAILED, _IS_RESETTING = 3, 4
_INSTALL_TIMEOUT_S, _UNDO_TIMEOUT_S, _REMOVE_TIMEOUT_S = 90.0, 60.0, 400.0
_BOOKKEEPING_TIMEOUT_S = 5.0
#: One healing asks the guard several times in a row, and each answer may take a fencing timeout.
_APPROVAL_S = 0.1

#: Whether the others may have taken over the resources of an isolated node.
Takeover = Literal["yes", "no", "unknown"]
CHECK_ADVICE = "stop the service and check its file systems (fsck) before you rely on them"

#: A change of the cluster's configuration can be undone only while the cluster software runs, so that is retried,
#: unless $1 is "once". With "stopping", the retries outlive the unit, because systemd starts the cluster software only
#: after it has stopped. If a script keeps failing, it stays, and with it the lock.
_REMOVE_SCRIPT = f"""\
trap : TERM
pkill -P $$
touch {_RELEASED_FILE} 2>/dev/null
if [ "${{1:-once}}" = once ] && [ -d {_ISOLATIONS} ]; then  # otherwise the agent has just done this
    "$python" -S {FOLDER}/agent.pyz {FOLDER}/agent.json wake || exit {_UNDO_FAILED}
fi
[ "$1" != stopping ] || systemctl disable --quiet {UNIT}
undo() {{
    for script in $(ls -t $1/undo 2>/dev/null); do timeout 20 bash $1/undo/$script && rm -f $1/*/$script; done
    [ -z "$(ls $1/undo 2>/dev/null)" ]
}}
undo {VOLATILE_FOLDER} || undo {VOLATILE_FOLDER}
bash {FOLDER}/start
for attempt in $(seq 60); do
    undo {FOLDER} || [ "$1" = once ] && break
    [ "$1" != stopping ] || {{ bash {FOLDER}/remove & exit 0; }}
    sleep 5
done
left=$(find {VOLATILE_FOLDER}/undo {FOLDER}/undo -type f 2>/dev/null)
[ -z "$left" ] || {{ echo "these scripts failed:" $left >&2; exit {_UNDO_FAILED}; }}
systemctl reset-failed {UNIT} 2>/dev/null
systemctl disable --quiet --no-reload {UNIT}
rm -rf {_UNIT_FILE} {FOLDER} {VOLATILE_FOLDER}
sync -f /etc /var/lib
systemctl daemon-reload
"""
#: With KillMode=process, an application that an undo script has started outlives the agent.
#: A journalctl that starts before journald has created its folder never finds the journal.
_UNIT_TEXT = f"""\
[Unit]
Description=Temporary agent of a Fenceline test
DefaultDependencies=no
RequiresMountsFor={FOLDER}
Wants=systemd-journald.service
After=systemd-journald.service
Before={{units}} sbd.service drbd.service
[Service]
Type=notify
ExecStartPre=-/bin/sh -c 'timeout {MAX_HOLD_S} sh -c "while [ -e {HELD_FILE} ]; do sleep 0.2; done"; rm -f {HELD_FILE}'
ExecStart={{python}} -S {FOLDER}/agent.pyz {FOLDER}/agent.json
TimeoutStartSec={MAX_HOLD_S + 30}
Restart=on-failure
RestartPreventExitStatus={_UNDO_FAILED}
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


def agent_config(topology: Topology, node: str, drbd_names: list[str], log_paths: Mapping[str, str]) -> dict[str, Any]:
    """Return the agent's settings, as ``programs/recorder.py`` describes them. See ``AttachedStack.log_paths``."""
    config = common_setup.agent_settings(topology, node)
    config["logs"]["files"] = list(dict.fromkeys(log_paths.get(path, path) for path in config["logs"]["files"]))
    config["lines"] = {kind: (log_paths.get(path, path), text) for kind, (path, text) in config["lines"].items()}
    config["logs"]["saved_files"] = {}  # the scheduler's inputs contain the fence devices' passwords
    config["logs"]["journal"] = True
    return config | {
        "drbd": dict.fromkeys(drbd_names),
        "folder": FOLDER,
        "lease": LEASE_FILE,
        "lease_s": LEASE_S,
        "boot_grace_s": _BOOT_GRACE_S,
        "takeover_s": None if topology.fencing.method == "none" else topology.stack.member_timeout_s,
        "member_count": len(topology.cluster_nodes),
        "manager": topology.stack.first_process,
    }


class UndoFailed(AttachError):
    """A fault is still on a node, because its undo script failed."""


class NodeResetting(MachineError):
    """The agent is resetting its node, and can be removed after the boot."""


class NodeAgent:
    """The agent of the run ``identity`` on the node of ``session``. All methods raise the session's errors.

    Attributes:
        guard: Is called before a script lets the node back to its disks, and raises an error to prevent that.
    """

    def __init__(self, session: RelaySession, identity: str) -> None:
        self._session, self._identity = session, identity
        self.guard: Callable[[], None] = lambda: None
        self._approved_until_s = 0.0
        self._paths: dict[str, str] = {}
        self._awaiting_injection: set[str] = set()
        self._isolations_ns: dict[str, int] = {}

    @property
    def isolated_since_ns(self) -> int | None:
        """When the oldest active fault began that may keep the node from its disks. None if there is none."""
        return min(self._isolations_ns.copy().values(), default=None)

    def note_stopped(self) -> None:
        """Note that the node has stopped, which ends its isolation and the faults that no reboot survives."""
        self._isolations_ns.clear()
        self._paths = {name: path for name, path in self._paths.items() if path.startswith(FOLDER)}

    def holds(self, name: str) -> bool:
        """Return whether the fault of the script ``name`` should still be on the node."""
        return name in self._paths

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
        units = " ".join(f"{unit}.service" for unit in topology.stack.member_units(topology))
        files = {
            f"{FOLDER}/owner": f"{self._identity} {getpass.getuser()}@{socket.gethostname()}, pid {os.getpid()}",
            f"{FOLDER}/remove": f"python={shlex.quote(self._session.relay.python)}\n{_REMOVE_SCRIPT}",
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

    def release(self, takeover: Takeover) -> None:
        """End the lease, without waiting. With the ``takeover`` "unknown", an isolated node decides by itself."""
        self._session.call(
            "release",
            _BOOKKEEPING_TIMEOUT_S,
            folder=FOLDER,
            path=_RELEASED_FILE,
            owner=self._identity,
            takeover=takeover,
        )

    def remove(self, notify: Callable[[str], None]) -> None:
        """Undo all faults on the node and remove the agent, unless it belongs to another run.

        Args:
            notify: Gets a message if the agent has reset the node.

        Raises:
            UndoFailed: If a fault remains. The agent's folder then stays.
            NodeResetting: If this must be repeated after a boot.
        """
        node = self._session.node
        result = self._session.run(
            f'case "$(cat {FOLDER}/owner 2>/dev/null)" in "{self._identity} "* | "") ;; *) exit 0 ;; esac\n'
            f"rm -f {HELD_FILE}\n"
            f"while systemctl is-active {UNIT} | grep -qE '^(de)?activ'; do\n"
            f"    ! grep -qsf /proc/sys/kernel/random/boot_id {_RESET_NOTE} || exit {_IS_RESETTING}\n"
            f"    touch {_RELEASED_FILE} 2>/dev/null; sleep 0.3\n"
            "done\n"
            f"if [ -s {FOLDER}/remove ]; then bash {FOLDER}/remove once >&2\n"
            f"else rm -rf {FOLDER} {VOLATILE_FOLDER}; fi\n"
            f"[ ! -e {_RESET_NOTE} ] || rm -v {_RESET_NOTE}\n"
            f"[ ! -e {FOLDER} ] || exit {_UNDO_FAILED}",
            _REMOVE_TIMEOUT_S,
            check=False,
        )
        reason = f"because its resources may have been taken over while it was not fenced: {CHECK_ADVICE}"
        if result.status == _IS_RESETTING:
            raise NodeResetting(f"Fenceline is resetting {node}, {reason}")
        if result.out:
            notify(f"Fenceline has reset {node}, {reason}")
        if result.status == _UNDO_FAILED:
            cause = one_line(" ".join(result.err.split())[-400:])
            raise UndoFailed(f"a fault is still on {node} ({cause}): remove the cause, and run `fenceline reap`")
        result.checked(node)

    def hold(self, name: str, script: str, survives_reboot: bool = False, isolates: bool = False) -> None:
        """Have the idempotent shell ``script`` run when the lease expires. Call this before injecting its fault.

        This fails if the lease has expired already, so that no fault is injected without a dead man's switch.

        Args:
            name: Its file name.
            script: Fails if the fault remains.
            survives_reboot: Whether it is still needed after a reboot. It must then check that the change is ours.
            isolates: Whether the fault may keep the node or its application from the disks.
        """
        path = self._paths[name] = f"{FOLDER if survives_reboot else VOLATILE_FOLDER}/undo/{name}"
        commands = [f"[ -e {LEASE_FILE} ]", f"[ ! -e {_RELEASED_FILE} ]", f"cat >{path}"]
        commands += [f"sync {path} {FOLDER}/undo"] if survives_reboot else []
        commands += [f"mkdir -p {_ISOLATIONS}", f"cat /proc/uptime >{_ISOLATIONS}/{name}"] if isolates else []
        self._session.run(" && ".join(commands), text=script)
        if isolates:
            self._isolations_ns.setdefault(name, HOST_CLOCK.now_ns())
        if "$injected_s" in script:
            self._awaiting_injection.add(name)

    def note_injected(self, name: str) -> None:
        """Set ``$injected_s`` to the current uptime in the held script ``name``, if that uses it. Never raises."""
        if name in self._awaiting_injection:
            self._awaiting_injection.remove(name)
            self._try(f'sed -i "1i injected_s=$(cut -d. -f1 /proc/uptime)" {self._paths[name]}')

    def require_safe_to_undo(self, name: str) -> None:
        """Raise the errors of ``guard`` if the fault of the script ``name`` must stay."""
        if name in self._isolations_ns and HOST_CLOCK.now() > self._approved_until_s:
            self.guard()
            self._approved_until_s = HOST_CLOCK.now() + _APPROVAL_S

    def thaw(self, name: str) -> None:
        """Continue the frozen processes without starting a program. Call ``require_safe_to_undo(name)`` first."""
        self._session.call("thaw", _UNDO_TIMEOUT_S, pid_file=FROZEN_PIDS)
        self._isolations_ns.pop(name, None)

    def undo(self, name: str) -> None:
        """Run the held script ``name`` now, unless a reboot has made it unnecessary. Raise the errors of ``guard``."""
        self.require_safe_to_undo(name)
        path = f"{VOLATILE_FOLDER}/undo/{name}"
        self._session.run(
            f"[ ! -e {path} ] || {{ bash {path} && rm -f {path} {_ISOLATIONS}/{name}; }}", _UNDO_TIMEOUT_S
        )
        self._isolations_ns.pop(name, None)
        self._paths.pop(name, None)

    def drop(self, name: str) -> None:
        """Forget the script ``name``, if it is held, because its fault is healed. Never raises."""
        self._isolations_ns.pop(name, None)
        if path := self._paths.pop(name, None):
            self._try(f"rm -f {path} {_ISOLATIONS}/{name}")

    def drop_scripts(self) -> None:
        """Forget all held scripts, because their faults are healed. The node may have been off at that time."""
        self._isolations_ns.clear()
        self._session.run(f"rm -f {FOLDER}/undo/* {VOLATILE_FOLDER}/undo/* {_ISOLATIONS}/*")

    def _try(self, command: str) -> None:
        with contextlib.suppress(FencelineError):  # a node that is off keeps only scripts that check the cluster
            self._session.run(command, _BOOKKEEPING_TIMEOUT_S)
