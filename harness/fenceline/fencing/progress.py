"""Determines from the event log whether the fencing of a node is still in progress."""

from __future__ import annotations

from collections.abc import Sequence

from fenceline.model.event import DeviceReply, DeviceRequest, Event, PoweredOff

#: If the fence device has had no request for this long after the power cut, no power-on request will follow.
#: fence_ipmilan sends its next request within 2 s, even on a busy machine.
_IDLE_TIMEOUT_NS = 5 * 10**9


def is_being_fenced(events: Sequence[Event], node: str, now_ns: int) -> bool:
    """Return whether ``node`` was last powered off by its fencing device, which may still be asked to power it on.

    That is the case if no power-on has been requested since, and the device is handling a request or had one recently.
    """
    power_cut: Event | None = None
    last_bmc_event: Event | None = None  # the device's latest request or reply
    for event in reversed(events):
        if event.node != node:
            continue
        if event.kind.startswith("bmc."):
            if isinstance(event, DeviceReply) and event.action == "on" and power_cut is None:
                return False
            last_bmc_event = last_bmc_event or event
        elif event.kind in ("power.on", "power.off") and power_cut is None:
            if not isinstance(event, PoweredOff) or event.why != "fence":
                return False
            power_cut = event
        if power_cut is not None and last_bmc_event is not None:
            return (
                isinstance(last_bmc_event, DeviceRequest)
                or now_ns - max(last_bmc_event.t_ns, power_cut.t_ns) < _IDLE_TIMEOUT_NS
            )
    return False
