"""Turn names from configuration files into names that a topology accepts."""

from __future__ import annotations

import ipaddress
import re

#: %name%, <name>, @name@, __name__, UPPER_CASE or $name
_PLACEHOLDER = re.compile(r"%\w+%|<[^>]+>|@\w+@|__\w+__|[A-Z]{3,}(_[A-Z]+)*\b|\$")


def placeholder_hint(text: str) -> str:
    """Return a hint to append to a message if ``text`` looks like a template placeholder, or else ""."""
    return ": it is a placeholder: give the file as it is on a node" if _PLACEHOLDER.match(text) else ""


def is_address(text: str) -> bool:
    """Return whether ``text`` is an IP address."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def identifier(name: str, default: str) -> str:
    """Return ``name`` as a valid topology identifier, or ``default`` if no valid character remains."""
    return re.sub(r"[^A-Za-z0-9-]+", "-", name).strip("-")[:31] or default


def drbd_resource_name(device: str) -> str:
    """Derive a name for a DRBD resource or volume that is known only by its ``device`` path."""
    by_name = re.fullmatch(r"/dev/drbd/by-res/([^/]+)(?:/0)?(?:/(\d+))?", device)
    return "-".join(filter(None, by_name.groups())) if by_name else device.rpartition("/")[2]
