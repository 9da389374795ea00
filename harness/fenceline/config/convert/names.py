"""What people call things, and what a topology does."""

from __future__ import annotations

import ipaddress
import re

_PLACEHOLDER = re.compile(r"%\w+%|<[^>]+>|@\w+@|__\w+__|[A-Z]{3,}(_[A-Z]+)*\b|\$")


def filled(text: str) -> str:
    """What to say of ``text`` where a script puts something in its place."""
    return ": it is a placeholder: give the file as it is on a node" if _PLACEHOLDER.match(text) else ""


def is_address(text: str) -> bool:
    """Whether ``text`` is an IP address, not a name."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def identifier(config: str, otherwise: str) -> str:
    """``original`` as a name that a topology takes, or ``otherwise`` where nothing is left of it."""
    return re.sub(r"[^A-Za-z0-9-]+", "-", config).strip("-")[:31] or otherwise


def resource_of(device: str) -> str:
    """What to call the DRBD resource, or the volume of one, that nothing but its ``device`` speaks of."""
    by_name = re.fullmatch(r"/dev/drbd/by-res/([^/]+)(?:/0)?(?:/(\d+))?", device)
    return "-".join(filter(None, by_name.groups())) if by_name else device.rpartition("/")[2]
