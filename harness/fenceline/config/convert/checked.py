"""What was made of somebody's files, as a topology that is checked."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.model.load import TopologyError, parse_topology
from fenceline.model.topology import Topology


def topology_of(raw: dict[str, Any], origin: str, note: Callable[[str], None] = lambda text: None) -> Topology:
    """The topology ``raw``, which ``origin`` (files) describes. Mistakes that a topology is refused for are said to be
    meant, they are the cluster's own: in ``raw`` too, and to ``note``.

    Raises:
        FencelineError: what else nobody could run, with the file.
    """
    told = ""
    for _ in range(2):
        try:
            return parse_topology(raw, origin)
        except TopologyError as error:
            told = str(error)
        planted = list(dict.fromkeys(re.findall(r"to plant that mistake say mistakes: \[([\w-]+)\]", told)))
        if not planted or "mistakes" in raw:
            break
        raw["mistakes"] = planted
        for one in planted:
            note(f"it has a mistake that a topology is refused for, which is kept: {one}")
    raise FencelineError(f"{origin}: what it says can't be run here", "\n".join(told.splitlines()[1:]))
