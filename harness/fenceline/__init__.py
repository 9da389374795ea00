"""Chaos and acceptance tests for high-availability clusters.

The names here and in ``fenceline.extend`` are the public API. All other modules may change in any release.
"""

from typing import TYPE_CHECKING

from fenceline.core.lazy_exports import lazy_getattr

_ORIGINS = {
    "Scenario": "api.scenario:Scenario",
    "Result": "guest.ssh:Result",
    "given": "api.decorators:given",
    "when": "api.decorators:when",
    "then": "api.decorators:then",
    "Harm": "model.verdict:Harm",
    "events": "model.event",
}

if TYPE_CHECKING:
    from fenceline.api.decorators import given as given
    from fenceline.api.decorators import then as then
    from fenceline.api.decorators import when as when
    from fenceline.api.scenario import Scenario as Scenario
    from fenceline.guest.ssh import Result as Result
    from fenceline.model import event
    from fenceline.model.verdict import Harm as Harm

    events = event
else:
    __all__, __getattr__ = list(_ORIGINS), lazy_getattr(__name__, _ORIGINS)
