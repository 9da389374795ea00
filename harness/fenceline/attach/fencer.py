"""How Pacemaker's fencer calls a fence agent: its environment, input, timeout and retries.

See Pacemaker Explained, "Special Instance Attributes for Fencing Resources", and lib/fencing/st_actions.c there.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

#: The fencer repeats a failed action after this delay, until this share of its timeout has passed.
RETRY_DELAY_S, RETRY_SHARE = 1.0, 0.7
#: For a device and a cluster that state no timeout. Pacemaker then waits half as long.
_DEFAULT_TIMEOUT_S = 120.0
_DEFAULT_ATTEMPTS = 2
#: With this, agents drop their own login, shell and power timeouts (fence-agents, lib/fencing.py.py).
_ENVIRONMENT = "PCMK_service=pacemaker-fenced"
_COMMON_TIMEOUT = "stonith-timeout"
_STANDARD_ACTIONS = ("on", "off", "reboot", "status", "monitor", "list", "metadata", "diag")
#: {the start of a unit: its seconds}, in the order in which Pacemaker tries them.
_UNITS_S = {"ms": 1e-3, "us": 1e-6, "s": 1.0, "m": 60.0, "h": 3600.0, "": 1.0}


def command(agent: str) -> list[str]:
    """Return the command that runs the program ``agent``."""
    return ["env", _ENVIRONMENT, agent]


def agent_input(parameters: Mapping[str, str], action: str, member_name: str) -> dict[str, str]:
    """Return what the agent of a device with ``parameters`` gets, for an ``action`` on the member, which may be ""."""
    values = {"nodename": member_name} if member_name else {}
    for name, value in parameters.items():
        if not name.startswith("pcmk_") and name != _COMMON_TIMEOUT:
            values[name] = value
    alias = parameters.get(f"pcmk_{action}_action") or action
    # A device's own word for an action is used, but no other action: a query must not switch, nor a cut reboot.
    values["action"] = action if alias.lower() in _STANDARD_ACTIONS else alias
    return values


def timeout_s(parameters: Mapping[str, str], action: str) -> float:
    """Return how long all attempts at ``action`` may take, on a device with ``parameters``."""
    if own_s := _seconds(parameters.get(f"pcmk_{action}_timeout", "")):
        return own_s
    common_s = _seconds(parameters.get(_COMMON_TIMEOUT, "")) or _DEFAULT_TIMEOUT_S
    if action == "status":
        return common_s
    # A cluster that fences by rebooting may state only this one. It covers switching off and on.
    return max(common_s, _seconds(parameters.get("pcmk_reboot_timeout", "")))


def attempts(parameters: Mapping[str, str], action: str) -> int:
    """Return how often ``action`` is tried at most, on a device with ``parameters``."""
    stated = parameters.get(f"pcmk_{action}_retries", "")
    return int(stated) if re.fullmatch(r"[0-9]{1,4}", stated) else _DEFAULT_ATTEMPTS


def _seconds(text: str) -> float:
    """Return the seconds in a timeout such as "90", "90s" or "2min", or 0 if it is none."""
    match = re.fullmatch(r"([0-9]{1,6}(?:\.[0-9]*)?)\s*([a-z]*)", text.strip().lower())
    if match is None:
        return 0.0
    return float(match[1]) * next(unit_s for start, unit_s in _UNITS_S.items() if match[2].startswith(start))
