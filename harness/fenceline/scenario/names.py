"""Names that the plugin, the feature collector and the feature checks share."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

#: The marker and the tag pattern of a scenario that runs more than once.
REPEAT, REPEAT_TAG = "repeat", r"repeat\(([1-9][0-9]{0,3})\)"
#: The marker of a percentile gate (see ``fenceline.scenario.gates``).
GATE = "percentile_gate"
#: The fixture that every Fenceline step takes. It provides the ``ScenarioContext``.
CONTEXT_FIXTURE = "fenceline_context"


def example_row(item: Any) -> Mapping[str, str]:
    """Return the Examples row that pytest's ``item`` runs, or {} if its scenario has no examples."""
    return getattr(getattr(item, "callspec", None), "params", {}).get("_pytest_bdd_example") or {}


def slug(text: str) -> str:
    """Return ``text`` as part of a Python name. Two titles with the same slug would hide each other."""
    return re.sub(r"\W+", "_", text.lower()).strip("_")
