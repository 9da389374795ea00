"""The impact that a hand-written test log records for a fault."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.faults import FAULTS
from fenceline.impacts.common_impacts import machine_lost
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology


def impact_of(topology: Topology, name: str, targets: Sequence[str], params: Mapping[str, Any]) -> Impact:
    """Return the impact that the real fault ``name`` declares. Its ``node`` defaults to the first target.

    A made-up fault, or one without its required parameters, stands for the loss of its targets.
    """
    arguments = ({"node": targets[0]} if targets else {}) | dict(params)
    if name in FAULTS:
        fields = dataclasses.fields(FAULTS[name])
        required = {field.name for field in fields if field.default is field.default_factory is dataclasses.MISSING}
        if required <= arguments.keys():
            fault = FAULTS[name](**{field.name: arguments[field.name] for field in fields if field.name in arguments})
            return fault.impact(topology)
    impact = Impact()
    for node in targets:
        impact |= machine_lost(topology, node)
    return impact
