"""Reads the status of a running Pacemaker cluster that is being adopted."""

from __future__ import annotations

from fenceline.attach.discovery import Member
from fenceline.attach.settings import AttachError
from fenceline.core.terminal import one_line
from fenceline.stacks.pacemaker import crm_mon
from fenceline.stacks.state import ClusterState


def settled_state(member: Member) -> ClusterState | None:
    """Return Pacemaker's state, which shows what is meant to run, or None if Pacemaker does not run.

    Raises:
        AttachError: If a resource may be stopped only for the moment, or because of a failure.
    """
    if not member.pacemaker_name:
        return None
    is_idle = member.session.run("crm_resource --wait --timeout=30s", 60.0, check=False).ok
    version = crm_mon.parse_version(member.session.run(crm_mon.VERSION_COMMAND).out)
    state = crm_mon.parse(member.name, member.session.run(crm_mon.command(version)).out)
    stopped = dict.fromkeys(resource.name for resource in state.resources if resource.is_stopped)
    if stopped and not (is_idle and state.quorate and not state.failures):
        raise AttachError(
            f"{one_line(', '.join(stopped))} may not be stopped on purpose, because the cluster has failed or "
            "pending actions, or no quorum: fix that, run `crm_resource --cleanup`, and attach again"
        )
    return state
