"""The formats of a run folder: 1 is that of Fenceline 1.0, 2 that of 2.0, and 3 has no secrets.

run.json states the format, but those releases wrote none. A migration takes the parts of the run that are being read:
``facts`` (run.json), ``topology`` (unvalidated), and with the topology ``events``. A run's schedule has its own format.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from fenceline.core.masking import KnownSecrets
from fenceline.model.event import Event
from fenceline.model.event_masking import masked_event, secrets_of_run
from fenceline.model.saved_secrets import masked
from fenceline.model.stored_data import Document, StoredFormat
from fenceline.model.topology_migration import is_topology_of_1_0, topology_from_1_0


def _from_1(run: Document, events: list[Event], for_replay: bool) -> Document:
    if "topology" in run:
        run["topology"] = topology_from_1_0(run["topology"])
    return run


def _from_2(run: Document, events: list[Event], for_replay: bool) -> Document:
    """Mask what a run now masks when it writes it."""
    if for_replay:
        return run
    facts = run.get("facts", {})
    facts |= masked({key: facts[key] for key in ("given", "variation") if key in facts})
    if "scenario" in facts:
        facts["scenario"] = KnownSecrets().remove_from_title(facts["scenario"])
    if "topology" in run:
        secrets = secrets_of_run(run["topology"])
        run["topology"] = masked(run["topology"], secrets)
        events[:] = map(partial(masked_event, secrets=secrets, hide=partial(masked, secrets=secrets)), events)
    return run


def _version_without_key(run: Mapping[str, Any]) -> int:
    return 1 if is_topology_of_1_0(run.get("topology", {})) else 2


#: ``upgraded`` takes the events, which it changes in place because a copy would double the memory, and whether the
#: reader is a replay, which needs the secrets.
RUNS = StoredFormat("run", (_from_1, _from_2), _version_without_key)
