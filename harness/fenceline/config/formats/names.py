"""Turn names from configuration files into names that a topology accepts."""

from __future__ import annotations

import ipaddress
import re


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
