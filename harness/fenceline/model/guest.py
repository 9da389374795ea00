"""The guest system of a machine: a Debian release with Fenceline's base packages, plus the topology's additions."""

from __future__ import annotations

from collections.abc import Collection
from typing import Annotated, Any, Self

from pydantic import BeforeValidator, Field, SerializerFunctionWrapHandler, model_serializer, model_validator

from fenceline.model.apt_source import AptSourceLine
from fenceline.model.release import Release
from fenceline.model.strict import AbsoluteGuestPath, SingleLine, Strict

Package = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+-]+$")]


def _as_sequence(value: object) -> object:
    return (value,) if isinstance(value, str) else value


class Guest(Strict):
    """The guest system of a machine. Equal guests share one image."""

    release: Release = Field("bookworm", description="the Debian release, independent of the host's")
    packages: tuple[Package, ...] = Field((), description="additional Debian packages")
    debs: Annotated[
        tuple[SingleLine, ...], BeforeValidator(_as_sequence, json_schema_input_type=str | tuple[str, ...])
    ] = Field(
        (),
        description=(
            ".deb files that override the release's packages: a file, a folder, or a list of them, relative to the "
            "topology file"
        ),
    )
    sources: tuple[AptSourceLine, ...] = Field(
        (), description="additional repositories, as lines of apt's sources.list: deb [trusted=yes] URI SUITE COMPONENT"
    )
    files: dict[AbsoluteGuestPath, str] = Field(default_factory=dict, description="files in the image, by their path")
    run: tuple[str, ...] = Field(
        (), description="shell commands that run last in the image build; no daemon that they start survives the build"
    )
    image: SingleLine | None = Field(
        None,
        description=(
            "your own bootable disk image, qcow2 or raw, instead of all the other fields: see how-to/own-image.md in "
            "the documentation"
        ),
    )

    @model_validator(mode="after")
    def _check_image_stands_alone(self) -> Self:
        other_fields = sorted(self.model_fields_set - {"image", "debs"})
        if self.image and other_fields:
            raise ValueError(
                f"{', '.join(other_fields)}: cannot be combined with your own disk image: make these changes in the "
                "image"
            )
        return self

    @model_serializer(mode="wrap")
    def _omit_unused_fields(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Omit what an ``image`` excludes, so that the result can be loaded again.

        An unset ``image`` is omitted too, so that the topology hashes in older chaos schedules still match.
        """
        values = serialize(self).items()
        if self.image:
            return {name: value for name, value in values if name in ("image", "debs")}
        return {name: value for name, value in values if name != "image"}

    def merged_over(self, base: Guest) -> Guest:
        """Return this guest merged over ``base``: its release wins if it is set, and the other fields are combined.

        If the result has its own disk image, only ``debs`` is kept. The user asked for those explicitly, so they are
        refused later instead of being dropped here.
        """
        if self.image or (base.image and not self.model_fields_set - {"debs"}):
            return Guest(image=self.image or base.image, debs=self.debs)
        return Guest(
            release=self.release if "release" in self.model_fields_set else base.release,
            files=base.files | self.files,
            **{
                name: tuple(dict.fromkeys(getattr(base, name) + getattr(self, name)))
                for name in ("packages", "debs", "sources", "run")
            },
        )

    def with_packages(self, names: Collection[str]) -> Guest:
        """Return this guest with the packages ``names`` added."""
        return Guest(packages=tuple(sorted(names))).merged_over(self) if names else self


def resolve_guest_paths(raw: Any, resolve: Any) -> Any:
    """Return the unvalidated guest ``raw`` with ``resolve`` applied to its ``image`` and to each path in ``debs``."""
    if not isinstance(raw, dict):
        return raw
    if isinstance(raw.get("image"), str):
        raw = {**raw, "image": resolve(raw["image"])}
    if "debs" not in raw:
        return raw
    debs = _as_sequence(raw["debs"])
    return (
        {**raw, "debs": [resolve(path) if isinstance(path, str) else path for path in debs]}
        if isinstance(debs, (list, tuple))
        else raw
    )
