"""A sample topology as a mapping, with overrides."""

from __future__ import annotations

import copy
import re
from typing import Any

import yaml

from fenceline.model.load import TOPOLOGY_DIR

GONE = object()


def raw(**changes: Any) -> dict[str, Any]:
    """Return web-iscsi with ``changes``, and without its optional Pacemaker settings, so that any stack fits.

    Each key is a field path joined with ``__``, in which numbers are indices and rs_01 is the node rs-01. Each value is
    the new value, or GONE to delete the field.
    """
    topology = copy.deepcopy(yaml.safe_load((TOPOLOGY_DIR / "web-iscsi.yaml").read_text()))
    _, vip, daemon = topology["services"]["web"]["group"]
    del topology["stack"]["ping"], topology["stack"]["resource_defaults"], vip["extra"], daemon["deep_monitor"]
    for path, value in changes.items():
        parent: Any = topology
        keys = [re.sub("^rs_", "rs-", key) for key in path.split("__")]
        *parents, last = [int(key) if key.isdigit() else key for key in keys]
        for step in parents:
            parent = parent.setdefault(step, {}) if isinstance(parent, dict) else parent[step]
        if isinstance(parent, list) and last == len(parent):
            parent.append(value)
        elif value is GONE:
            del parent[last]
        else:
            parent[last] = value
    return topology
