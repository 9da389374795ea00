"""The journal entries of a live run, and how ``fenceline reap`` undoes them after the run was killed."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from fenceline.attach.agent import NodeAgent, UndoFailed
from fenceline.attach.audit import AuditLog
from fenceline.attach.power import PowerSwitch
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError, AttachSettings, WrongMachine
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.core.terminal import one_line
from fenceline.core.wait import poll_until
from fenceline.journal.journal import ATTACHED_AGENT, ATTACHED_POWER, Entry, Journal, open_entries, state_dir
from fenceline.stacks.attached import FenceDevice

_RETRY_INTERVAL_S = 1.0


class NodeJournal:
    """Records in ``journal`` which nodes have an agent of the run ``identity``, and which fence devices were on."""

    def __init__(self, journal: Journal, identity: str, settings: AttachSettings, audit: AuditLog) -> None:
        self.identity, self._journal = identity, journal
        self._common = {"settings": settings.model_dump(mode="json"), "audit": audit.path and str(audit.path)}

    def note_agent(self, node: str) -> int:
        """Record that ``node`` is about to get an agent, and return the entry."""
        return self._journal.begin(ATTACHED_AGENT, node=node, identity=self.identity, **self._common)

    def note_device(self, node: str, switch: PowerSwitch, device: FenceDevice) -> int:
        """Record that ``device`` is on and must end so, whichever machine it really switches. Return the entry."""
        saved = None if switch.runs_on_controller else asdict(device)
        return self._journal.begin(ATTACHED_POWER, node=node, device=saved, **self._common)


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
    return {
        ATTACHED_POWER: lambda entry: _switch_on(entry, progress),
        ATTACHED_AGENT: lambda entry: _remove_agent(entry, progress),
    }


def _read(entry: Entry) -> tuple[str, AttachSettings, AuditLog]:
    audit = Path(path) if (path := entry.undo["audit"]) and Path(path).parent.is_dir() else None
    return entry.undo["node"], AttachSettings.model_validate(entry.undo["settings"]), AuditLog(audit)


def _session(node: str, settings: AttachSettings, audit: AuditLog) -> RelaySession:
    member = settings.nodes[node]
    return RelaySession(node, member.ssh, member.host_key, audit, identity=member.identity)


def _switch_on(entry: Entry, progress: Progress) -> str:
    node, settings, audit = _read(entry)
    with contextlib.ExitStack() as sessions:
        if entry.undo["device"] is None and (power := settings.nodes[node].power):
            switch = PowerSwitch.on_controller(node, power, audit)
        else:
            members = _running_members(settings, audit, sessions, progress)
            devices = [FenceDevice(**entry.undo["device"])]
            switch = PowerSwitch(node, devices, lambda: members, audit, settings.nodes[node].name)
        [device] = switch.devices
        return one_line(f"the power cut by {device} (it is switched on)") if switch.restore(device) else ""


def _running_members(
    settings: AttachSettings, audit: AuditLog, sessions: contextlib.ExitStack, progress: Progress
) -> list[RelaySession]:
    """Return the members that answer and prove their identity. ``sessions`` closes them."""
    candidates, members = [_session(name, settings, audit) for name in settings.nodes], []

    def has_connected() -> bool:
        for session in list(candidates):
            try:
                session.connect()
            except WrongMachine as error:
                progress(error.message)
                candidates.remove(session)
            except FencelineError:
                continue
            else:
                members.append(sessions.enter_context(contextlib.closing(session)))
        return bool(members) or not candidates

    # The controller's own devices were restored first, so the members may be booting.
    if not has_connected() and any(node.power for node in settings.nodes.values()):
        progress(f"waiting up to {settings.boot_timeout:g} s for a member to boot")
        poll_until(HOST_CLOCK, has_connected, settings.boot_timeout, "a member", interval_s=_RETRY_INTERVAL_S)
    return members


def _remove_agent(entry: Entry, progress: Progress) -> str:
    node, settings, audit = _read(entry)
    session = _session(node, settings, audit)
    errors: list[str] = []

    def has_removed() -> bool:
        try:
            session.connect()
            NodeAgent(session, entry.undo["identity"]).remove(progress.notice)
        except (UndoFailed, WrongMachine):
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
