"""The faults that can be injected into an attached cluster. Those that destroy data or configuration are not here."""

from __future__ import annotations

from dataclasses import fields
from typing import Any

from fenceline.attach.faults import network
from fenceline.attach.faults.base import LIVE_FAULTS
from fenceline.faults.base import Fault

__all__ = ["network", "to_live"]


def to_live(fault: Fault) -> Any:
    """Return the live variant of ``fault``, which has the same name, parameters and impact; or else ``fault``."""
    variant = LIVE_FAULTS.get(fault.name)
    return variant(**{field.name: getattr(fault, field.name) for field in fields(fault)}) if variant else fault
