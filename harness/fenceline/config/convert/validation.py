"""Validate a converted topology."""

from __future__ import annotations

import re
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.model.load import TopologyError, parse_topology
from fenceline.model.topology import Topology


def validate_topology(raw: dict[str, Any], origin: str) -> Topology:
    """Validate and return the topology ``raw``, which describes the files ``origin``.

    Known misconfigurations that validation normally rejects belong to the user's cluster and must be kept. They are
    added to ``raw["mistakes"]``.

    Raises:
        FencelineError: If the topology is invalid for any other reason.
    """
    message = ""
    for _ in range(2):  # the second attempt has the mistakes declared
        try:
            return parse_topology(raw, origin)
        except TopologyError as error:
            message = str(error)
        mistakes = list(
            dict.fromkeys(re.findall(r"to seed this defect on purpose, set mistakes: \[([\w-]+)\]", message))
        )
        if not mistakes or "mistakes" in raw:
            break
        raw["mistakes"] = mistakes
    raise FencelineError(
        f"{origin}: this configuration cannot be run as a topology", "\n".join(message.splitlines()[1:])
    )
