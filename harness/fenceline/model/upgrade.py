"""The ``upgrade`` section of a topology: what the fault ``upgrade`` changes on one machine of the running cluster."""

from __future__ import annotations

from typing import Any

from pydantic import Field, SerializerFunctionWrapHandler, model_serializer

from fenceline.model.guest import Guest
from fenceline.model.installation.variation_fields import Variation


class Upgrade(Guest):
    """Overrides for a machine's guest when it is upgraded, and a change of its configuration."""

    variation: Variation = Field(
        Variation(),
        exclude_if=lambda variation: variation.is_empty,
        description="settings, files and commands for each upgraded member; the cluster-wide ones follow the last",
    )

    @property
    def guest_fields(self) -> list[str]:
        """The names of the fields that change the guest."""
        stated = [name for name in ("packages", "debs", "sources", "files", "run", "image") if getattr(self, name)]
        return ["release", *stated] if "release" in self.model_fields_set else stated

    @model_serializer(mode="wrap")
    def _omit_unused_fields(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Also omit the default release, which would replace the guest's own when the result is loaded again."""
        values = Guest._omit_unused_fields(self, serialize)
        return {name: value for name, value in values.items() if name != "release" or name in self.model_fields_set}
