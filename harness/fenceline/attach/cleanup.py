"""The journal entries of a live run, and how ``fenceline reap`` undoes them after the run was killed."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from fenceline.attach.agent import NodeAgent, UndoFailed
from fenceline.attach.audit import AuditLog
from fenceline.attach.power import PowerSwitch
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError, AttachSettings
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.core.wait import poll_until
from fenceline.journal.journal import ATTACHED_AGENT, ATTACHED_POWER, Entry, Journal, open_entries, state_dir
from fenceline.stacks.attached import FenceDevice

_RETRY_INTERVAL_S = 1.0


class NodeJournal:
    """Records in ``journal`` which nodes have an agent of the run ``identity``, and which are off. Thread-safe."""

    def __init__(self, journal: Journal, identity: str, settings: AttachSettings, audit: AuditLog) -> None:
        self.identity, self._journal = identity, journal
        self._common = {"settings": settings.model_dump(mode="json"), "audit": audit.path and str(audit.path)}
        self._off: dict[str, int] = {}
        self._lock = threading.Lock()

    @property
    def nodes_left_off(self) -> list[str]:
        """The nodes that stopped during this run, and have not answered since."""
        return list(self._off)

    def note_agent(self, node: str) -> int:
        """Record that ``node`` is about to get an agent, and return the entry."""
        return self._journal.begin(ATTACHED_AGENT, node=node, identity=self.identity, **self._common)

    def note_off(self, node: str, switch: PowerSwitch) -> None:
        """Record that ``node`` is off, or is about to be, and that ``switch`` can switch it on."""
        with self._lock:
            if node not in self._off:
                devices = None if switch.runs_on_controller else list(map(asdict, switch.devices))
                self._off[node] = self._journal.begin(ATTACHED_POWER, node=node, devices=devices, **self._common)

    def note_running(self, node: str) -> None:
        """Record that ``node`` has booted."""
        with self._lock:
            if node in self._off:
                self._journal.done(self._off.pop(node))


def live_journals() -> list[Path]:
    """Return the journals of the runs on attached clusters, whether they are running or were killed."""
    paths = []
    for path in sorted((state_dir() / "journal").glob("*.jsonl")):
        with contextlib.suppress(FileNotFoundError):
            paths += [path] if any(entry.kind == ATTACHED_AGENT for entry in open_entries(path)) else []
    return paths


def abort_marker(journal: Path) -> Path:
    """Return the file whose existence tells the run of ``journal`` to stop."""
    return journal.with_suffix(".abort")


def undo_actions(progress: Progress) -> dict[str, Callable[[Entry], str]]:
    """Return the functions that undo each kind of entry, for ``fenceline.machines.reaper.reap``."""
    return {ATTACHED_POWER: _switch_on, ATTACHED_AGENT: lambda entry: _remove_agent(entry, progress)}


def _read(entry: Entry) -> tuple[str, AttachSettings, AuditLog]:
    audit = Path(path) if (path := entry.undo["audit"]) and Path(path).parent.is_dir() else None
    return entry.undo["node"], AttachSettings.model_validate(entry.undo["settings"]), AuditLog(audit)


def _session(node: str, settings: AttachSettings, audit: AuditLog) -> RelaySession:
    return RelaySession(node, settings.nodes[node].ssh, settings.nodes[node].host_key, audit)


def _switch_on(entry: Entry) -> str:
    node, settings, audit = _read(entry)
    with contextlib.ExitStack() as sessions:

        def connect_to_peers() -> list[RelaySession]:
            peers = []
            for peer in (_session(name, settings, audit) for name in settings.nodes if name != node):
                with contextlib.suppress(FencelineError):
                    peer.connect()
                    sessions.callback(peer.close)
                    peers.append(peer)
            return peers

        if power := settings.nodes[node].power:
            switch = PowerSwitch.on_controller(node, power, audit)
        else:
            devices = [FenceDevice(**device) for device in entry.undo["devices"]]
            switch = PowerSwitch(node, devices, connect_to_peers, audit)
        if switch.is_on():
            return ""
        switch.switch(on=True)
    return f"the power cut of {node} (it is switched on)"


def _remove_agent(entry: Entry, progress: Progress) -> str:
    node, settings, audit = _read(entry)
    session = _session(node, settings, audit)
    errors: list[str] = []

    def has_removed() -> bool:
        try:
            session.connect()
            NodeAgent(session, entry.undo["identity"]).remove(progress.notice)
        except UndoFailed:
            raise
        except FencelineError as error:
            if not errors:
                progress(f"waiting up to {settings.boot_timeout:g} s for {node}, which may be booting: {error.message}")
            errors.append(error.message)
            return False
        finally:
            session.close()
        return True

    poll_until(
        HOST_CLOCK, has_removed, settings.boot_timeout, node, lambda *_: AttachError(errors[-1]), _RETRY_INTERVAL_S
    )
    return f"the agent and the faults on {node}"
