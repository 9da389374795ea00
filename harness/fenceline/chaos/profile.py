"""A profile says which faults are generated. It is a YAML file; the shipped ones are in ``chaos/profiles``.

::

    description: packet loss, delays and cuts that the services must survive
    mode: survivable
    families: {network: 3, "network service": 1}
    faults: {dns-gone: 0}
    max_active: 2
    duration: [2s, 30s]
    interval: [5s, 20s]
"""

from __future__ import annotations

import difflib
import hashlib
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from pydantic import Field, ValidationError, field_validator, model_validator
from pydantic_core import to_json

from fenceline.core.errors import FencelineError
from fenceline.core.text import text_for_search
from fenceline.faults import FAULTS
from fenceline.faults.base import family_of
from fenceline.model.documents import errors_text, read_mapping
from fenceline.model.named_files import is_yaml, named_files, near_misses
from fenceline.model.strict import Strict
from fenceline.model.units import Duration

SHIPPED = Path(__file__).parent / "profiles"
#: The folder of a project's own profiles.
PROFILES = "profiles"
Weight = float


class ProfileError(FencelineError):
    """A profile is missing or invalid. The message names the file and each bad field."""

    status = 2


def family(name: str) -> str:
    """Return the family of the fault ``name``, such as "network": the start of its heading in the fault reference."""
    return family_of(FAULTS[name])[0].partition(",")[0].lower()


def families() -> list[str]:
    """Return the names of all fault families."""
    return sorted({family(name) for name in FAULTS})


class Profile(Strict):
    """Which faults are generated, and how densely.

    ``mode`` limits the combined impact of the faults:

    - ``survivable``: some part of the cluster can always run every service.
    - ``any``: no limit. Services are required only while enough of the cluster is left.
    - ``maintenance``: the administrative actions alone are survivable, and one other fault at a time is added.

    ``share_during_failover`` is the share of faults that are triggered by a stage of a failover, not by the clock. It
    counts from the first fault that causes such a stage.
    """

    description: str = ""
    mode: Literal["survivable", "any", "maintenance"] = "survivable"
    families: dict[str, Weight] = Field(
        default_factory=dict, description="weights of fault families, divided among their faults"
    )
    faults: dict[str, Weight] = Field(default_factory=dict, description="weights of single faults; 0 excludes one")
    max_active: int = Field(2, ge=1, le=8, description="the maximum number of active faults")
    duration: tuple[Duration, Duration] = Field(
        (2.0, 30.0),
        description="the range of a fault's duration; unless it is stated, half follow the cluster's timeouts",
    )
    interval: tuple[Duration, Duration] = Field(
        (4.0, 20.0), description="the range of the time from one injection to the next, in seconds"
    )
    share_during_failover: float = Field(
        0.25, ge=0, le=1, description="the share of faults that are triggered by a stage of a failover"
    )
    share_unhealed: float = Field(
        0.0, ge=0, le=1, description="the share of faults that stay active until the episode ends"
    )
    share_on_active_node: float = Field(
        0.3, ge=0, le=1, description="the share of faults that hit whichever node is active then"
    )

    @field_validator("families")
    @classmethod
    def _check_families(cls, weights: dict[str, Weight]) -> dict[str, Weight]:
        _check_weights(weights, families(), "family")
        return weights

    @field_validator("faults")
    @classmethod
    def _check_faults(cls, weights: dict[str, Weight]) -> dict[str, Weight]:
        _check_weights(weights, list(FAULTS), "fault")
        return weights

    @field_validator("duration", "interval")
    @classmethod
    def _check_range(cls, limits: tuple[float, float]) -> tuple[float, float]:
        if not 0 < limits[0] <= limits[1] <= 3600:
            raise ValueError("give a minimum and a maximum, above 0 and up to 1h, such as [2s, 30s]")
        return limits

    @model_validator(mode="after")
    def _check_not_empty(self) -> Profile:
        if not self.weights():
            raise ValueError("the profile selects no fault: give `families` or `faults` a weight above 0")
        return self

    def weights(self) -> dict[str, float]:
        """Return the positive weights of the faults, by name.

        A fault that is ``not_in_chaos`` gets no share of its family's weight. It counts only if ``faults``
        names it.
        """
        faults_by_family: dict[str, list[str]] = {}
        for name in FAULTS:
            if not hasattr(FAULTS[name], "not_in_chaos"):
                faults_by_family.setdefault(family(name), []).append(name)
        weights = {
            name: self.families.get(family_name, 0) / len(names)
            for family_name, names in faults_by_family.items()
            for name in names
        }
        weights |= self.faults
        return {name: weights[name] for name in sorted(weights) if weights[name] > 0}

    @property
    def key(self) -> str:
        """A hash of the values that differ from their defaults."""
        return hashlib.sha256(to_json(self.model_dump(mode="json", exclude_defaults=True))).hexdigest()[:12]


def _check_weights(weights: dict[str, Weight], known_names: list[str], noun: str) -> None:
    for name, weight in weights.items():
        if name not in known_names:
            similar = difflib.get_close_matches(name, known_names, 3, 0.5)
            raise ValueError(
                f"no {noun} {name!r}; {'the nearest' if similar else 'there are'}: {', '.join(similar or known_names)}"
            )
        check_weight(name, weight)


def check_weight(name: str, weight: float) -> None:
    """Raise ValueError if the ``weight`` of ``name`` cannot be used for a random choice."""
    if not 0 <= weight < 1e6:
        raise ValueError(f"{name}: a weight is 0 or more, and less than a million, not {weight:g}")


def known_profiles(project_folders: Sequence[Path] = ()) -> dict[str, Path]:
    """Return the profile files by name. Those in ``project_folders`` override the shipped ones."""
    known: dict[str, Path] = {}
    for folder in (SHIPPED, *reversed(project_folders)):
        known |= named_files(folder, ProfileError)
    return known


def _refuse_near_misses(name: str, project_folders: Sequence[Path]) -> None:
    """Raise ProfileError if the project has a profile that is evidently meant by ``name``, but would not be found."""
    for path in near_misses(name, project_folders):
        if re.search(r"(?m)^(families|faults)\s*:", text_for_search(path)):
            raise ProfileError(
                f"{path} would be ignored: to use it as the profile {name!r}, rename it to "
                f"{project_folders[0] / name}.yaml. Otherwise give it a different name"
            )


def load_profile(name: str, project_folders: Sequence[Path] = ()) -> Profile:
    """Load a profile by its name, or from the YAML file ``name``.

    Raises:
        ProfileError: If it does not exist or is invalid.
    """
    path = Path(name)
    if not is_yaml(path) or not path.is_file():
        known = known_profiles(project_folders)
        if name not in known or known[name].parent == SHIPPED:
            _refuse_near_misses(name, project_folders)
        if name not in known:
            similar = difflib.get_close_matches(name, list(known), 3, 0.5)
            raise ProfileError(
                f"no profile {name!r}: neither a YAML file nor one of {', '.join(sorted(known))}"
                + (f"; do you mean {similar[0]}?" if similar else "")
            )
        path = known[name]
    try:
        return Profile.model_validate(read_mapping(path, ProfileError, "families and their weights"))
    except ValidationError as error:
        raise ProfileError(errors_text(str(path), error, path)) from error
