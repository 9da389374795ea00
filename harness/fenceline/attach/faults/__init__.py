"""The faults that can be injected into an attached cluster. Those that destroy data or configuration are not here."""

from __future__ import annotations

from dataclasses import fields
from typing import Any

from fenceline.attach.faults import admin, machine, network, process
from fenceline.attach.faults.base import LIVE_FAULTS
from fenceline.core.errors import RunStopped
from fenceline.faults.base import ActiveFault, Fault, FaultControl

__all__ = ["LIVE_FAULTS", "LiveFaultControl", "admin", "live_refusal", "machine", "network", "process", "to_live"]


def to_live(fault: Fault) -> Any:
    """Return the live variant of ``fault``, which has the same name, parameters and impact; or else ``fault``."""
    variant = LIVE_FAULTS.get(fault.name)
    return variant(**{field.name: getattr(fault, field.name) for field in fields(fault)}) if variant else fault


def live_refusal(fault: Fault, cluster: Any) -> str | None:
    """Return why ``fault`` cannot be injected into the attached ``cluster``, or None if it can."""
    if fault.name not in LIVE_FAULTS:
        return f"the fault {fault.name} is not offered on an attached cluster"
    if others := [node for node in fault.targets if node not in cluster.nodes]:
        return f"{others[0]} is not a member, and faults are injected only into members"
    reason = to_live(fault).refusal(cluster)
    return reason and f"{fault.name}: {reason}"


class LiveFaultControl(FaultControl):
    """Injects the live variant of each fault."""

    _cluster: Any

    def inject(self, fault: Fault, generated: bool = False) -> ActiveFault:
        """See ``FaultControl.inject``. Raise ``RunStopped`` if the run was stopped."""
        switch = self._cluster.stop_switch
        switch.interrupt()
        if switch.reason:
            raise RunStopped(switch.reason)
        return super().inject(to_live(fault), generated)

    def refusal_reason(self, fault: Fault) -> str | None:
        return live_refusal(fault, self._cluster) or super().refusal_reason(fault)
