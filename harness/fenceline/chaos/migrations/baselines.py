"""The formats of a baseline's entry. 1 is that of Fenceline 1.0. A handwritten entry has format 2.

Each entry has its own format, so that adding one never rewrites the others.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fenceline.model.stored_data import Document, StoredFormat

#: The key under which a migration says why it could not convert an entry. Only ``reason`` stays beside it.
NOT_CONVERTED = "not_converted"


def _version_without_key(entry: Mapping[str, Any]) -> int:
    return 1 if {"causes", "violations"} <= entry.keys() and "harm" not in entry else 2


def _from_1(entry: Document) -> Document:
    """No entry can be converted without accepting more than it did.

    It named faults and no cause. It also restricted the service, the nodes' roles and whether a fault was still
    active, which a finding of today does not record.
    """
    problem = "Fenceline 1.0 named faults, and no cause: accept its findings again, and then delete it"
    return {"reason": entry["reason"], NOT_CONVERTED: problem}


BASELINE_ENTRIES = StoredFormat("baseline entry", (_from_1,), _version_without_key)
