"""The plan of a campaign (a long series of chaos episodes), which is a YAML file; see docs/reference/chaos-files.md.

::

    topologies: [web-iscsi, ledger-drbd]
    profiles: {everything: 3, admin: 1}
    time: 8h
    length: 60s
    seed: 7
    clusters: 2
    triage: 0.25
    disk: 10G
    confirm: {uml: 2}
"""

from __future__ import annotations

import hashlib
import itertools
import json
import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Annotated, Protocol

from pydantic import Field, JsonValue, ValidationError, field_validator, model_validator
from pydantic_core import to_json

from fenceline.chaos.profile import check_weight
from fenceline.chaos.random_stream import RandomStream
from fenceline.core.errors import FencelineError
from fenceline.core.repetition import RUNS_PER_BOOT
from fenceline.machines import drivers
from fenceline.model.documents import errors_text, read_mapping
from fenceline.model.strict import Strict
from fenceline.model.units import Duration, Size

#: Each variation of a topology is loaded and checked before a campaign starts.
_MAX_VARIATIONS = 256


class PlanError(FencelineError):
    """A plan is invalid. The message names the file and each bad field."""

    status = 2


class CampaignPlan(Protocol):
    """The settings that every kind of campaign has. ``Plan`` describes them."""

    @property
    def key(self) -> str: ...
    @property
    def episodes(self) -> int: ...
    @property
    def time(self) -> float: ...
    @property
    def length(self) -> float: ...
    @property
    def hang_timeout(self) -> float: ...
    @property
    def disk(self) -> int: ...


class Plan(Strict):
    """The plan of a campaign.

    After one episode each, the topologies get equal time, in turns of ``block`` episodes, which start from the same
    formed cluster. A profile says which faults are generated, and ``profiles`` gives each a weight. The profiles and
    seeds of each topology's episodes follow from ``seed``.
    """

    topologies: tuple[str, ...] = Field(min_length=1)
    profiles: dict[str, float] = Field(default_factory=lambda: {"everything": 1.0}, min_length=1)
    vary: dict[str, dict[str, Annotated[list[JsonValue], Field(min_length=1)]]] = Field(
        default_factory=dict,
        exclude_if=lambda vary: not vary,
        description="by topology and setting, the values among which the seed chooses for each block",
    )
    time: Duration = Field(8 * 3600.0, gt=0, description="of the episodes and the triage together")
    triage: float = Field(0.25, ge=0, lt=1, description="the share of the time that is kept for triage")
    search: float = Field(0.25, ge=0, le=1, description="the share of the remaining time for the systematic search")
    length: Duration = Field(60.0, gt=0, le=3600, description="of one episode")
    seed: int = Field(0, ge=0)
    clusters: int = Field(1, ge=1, le=64, description="how many clusters run in parallel")
    episodes: int = Field(0, ge=0, description="the maximum number of episodes; 0 means no limit")
    block: int = Field(RUNS_PER_BOOT, ge=1)
    driver: str = drivers.AUTO
    confirm: dict[str, int] = Field(
        default_factory=dict, description="how often the minimal schedule of each finding is run at the end, by driver"
    )
    disk: Size = Field(10 * 2**30, description="the limit for run folders, in bytes")
    hang_timeout: Duration = Field(
        900.0,
        gt=0,
        description=(
            "an episode that overruns its length by this much is killed; time spent waiting for a CPU does not count"
        ),
    )
    min_decided: int = Field(1, ge=0, description="the campaign is inconclusive if fewer episodes pass or fail")

    @field_validator("driver", "confirm")
    @classmethod
    def _check_drivers(cls, value: str | dict[str, int]) -> str | dict[str, int]:
        for name in [value] if isinstance(value, str) else value:
            if name not in drivers.driver_names():
                raise ValueError(f"no driver {name!r}: there are {', '.join(drivers.driver_names())}")
        return value

    @field_validator("profiles")
    @classmethod
    def _check_weights(cls, weights: dict[str, float]) -> dict[str, float]:
        for name, weight in weights.items():
            check_weight(name, weight)
        if not any(weight > 0 for weight in weights.values()):
            raise ValueError("give at least one profile a weight above 0")
        return weights

    @model_validator(mode="after")
    def _check_vary(self) -> Plan:
        for name, values in self.vary.items():
            if name not in self.topologies:
                raise ValueError(f"vary: {name!r} is none of the plan's topologies, {', '.join(self.topologies)}")
            if math.prod(map(len, values.values())) > _MAX_VARIATIONS:
                raise ValueError(f"vary.{name}: more than {_MAX_VARIATIONS} combinations; list fewer values")
        return self

    def variations(self, topology: str) -> list[tuple[str, ...]]:
        """Return each combination of the values in ``vary``, as PATH=VALUE. Without any, there is one empty one."""
        vary = self.vary.get(topology, {})
        return list(itertools.product(*([f"{path}={json.dumps(value)}" for value in vary[path]] for path in vary)))

    @property
    def key(self) -> str:
        """A hash that detects a resumption with a different plan."""
        adjustable = {"time", "triage", "search", "clusters", "disk", "hang_timeout", "confirm"}
        content = self.model_dump(mode="json", exclude=adjustable)
        return hashlib.sha256(to_json(content)).hexdigest()[:12]

    def episode_settings(self, topology: str, index: int) -> tuple[str, int]:
        """Return (profile, seed) of the episode number ``index`` on ``topology``, counted from 0."""
        stream = RandomStream(self.seed, "episode", index * len(self.topologies) + self.topologies.index(topology))
        names = sorted(name for name, weight in self.profiles.items() if weight > 0)
        return stream.weighted_choice(names, [self.profiles[name] for name in names]), stream.below(2**32)


def load_plan(path: Path | str, default_topologies: Callable[[], Sequence[str]] = tuple) -> Plan:
    """Read the plan in the file ``path``. ``default_topologies`` is called if it lists none.

    Raises:
        PlanError: If it cannot be read or is invalid.
    """
    path = Path(path)
    raw = read_mapping(path, PlanError, "topologies, profiles, time")
    if "topologies" not in raw and (names := default_topologies()):
        raw["topologies"] = names
    try:
        return Plan.model_validate(raw)
    except ValidationError as error:
        raise PlanError(errors_text(str(path), error)) from error
