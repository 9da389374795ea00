"""An entry of a topology's ``site_links``."""

from __future__ import annotations

from typing import Annotated

from pydantic import BeforeValidator, Field

from fenceline.model.strict import Name, Strict
from fenceline.model.units import Bandwidth, Duration

_Percent = Annotated[
    float,
    BeforeValidator(
        lambda value: value.removesuffix("%").strip() if isinstance(value, str) else value,
        json_schema_input_type=str | float,
    ),
]


class SiteLink(Strict):
    """The link between two sites, which carries all networks. Each figure holds for each direction."""

    between: tuple[Name, Name] | None = Field(None, description="two sites; absent: each pair without its own entry")
    latency: Duration = Field(0.0, le=1, description="one way")
    bandwidth: Bandwidth | None = Field(None, description="for example 100Mbit; absent: no limit of its own")
    loss: _Percent = Field(0.0, ge=0, le=50, description="the percentage of the packets that it loses")
