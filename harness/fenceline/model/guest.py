"""What a machine's guest is made of: a release of Debian with all that every guest has, and what is laid over that."""

from __future__ import annotations

from collections.abc import Collection
from typing import Annotated, Any, Self

from pydantic import BeforeValidator, Field, SerializerFunctionWrapHandler, model_serializer, model_validator

from fenceline.model.apt_source import AptSourceLine
from fenceline.model.release import Release
from fenceline.model.strict import AbsoluteGuestPath, SingleLine, Strict

Package = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+-]+$")]


def _several(value: object) -> object:
    return (value,) if isinstance(value, str) else value


class Guest(Strict):
    """A machine's guest; two that are equal share one image."""

    release: Release = Field("bookworm", description="Debian's; whatever the host's is")
    packages: tuple[Package, ...] = Field((), description="what the image has beside its own")
    debs: Annotated[tuple[SingleLine, ...],
                    BeforeValidator(_several, json_schema_input_type=str | tuple[str, ...])] = Field(
        (), description="packages that you have as files, laid over the release's: a file, a folder of them, or "
                        "several; from where the topology's file is")
    sources: tuple[AptSourceLine, ...] = Field(
        (), description="further archives, as lines of apt's sources.list: deb [trusted=yes] URI SUITE COMPONENT")
    files: dict[AbsoluteGuestPath, str] = Field(
        default_factory=dict, description="files in the image, by their path")
    run: tuple[str, ...] = Field((), description="shell lines, run in the image when all else is in it; they begin and "
                                                 "end with the build: no daemon survives it")
    image: SingleLine | None = Field(None, description="a disk of your own, qcow2 or raw, that boots by itself, in the "
                                                       "place of all that: see docs/own-image.md")

    @model_validator(mode="after")
    def _an_image_is_all(self) -> Self:
        beside = sorted(self.model_fields_set - {"image", "debs"})
        if self.image and beside:
            raise ValueError(f"{', '.join(beside)}: nothing is laid over a disk of your own: install it in there")
        return self

    @model_serializer(mode="wrap")
    def _as_before(self, told: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Without ``image`` where there is none: saved schedules go by what their topology said before it was there."""
        return {name: value for name, value in told(self).items() if name != "image" or value is not None}

    def over(self, base: Guest) -> Guest:
        """This one laid over ``base``: its release, where it says one, and what both have beside. On a disk of its own
        nothing is laid but ``debs``, which is refused later: they are asked for by hand."""
        if self.image or (base.image and not self.model_fields_set - {"debs"}):
            return Guest(image=self.image or base.image, debs=self.debs)
        return Guest(release=self.release if "release" in self.model_fields_set else base.release,
                     files=base.files | self.files,
                     **{name: tuple(dict.fromkeys(getattr(base, name) + getattr(self, name)))
                        for name in ("packages", "debs", "sources", "run")})

    def with_packages(self, names: Collection[str]) -> Guest:
        """The same with the packages ``names``, too."""
        return Guest(packages=tuple(sorted(names))).over(self) if names else self


def from_folder(raw: Any, resolve: Any) -> Any:
    """``raw``, a guest as a file says it, with its ``image`` and every path of ``debs`` as ``resolve`` makes it."""
    if not isinstance(raw, dict):
        return raw
    if isinstance(raw.get("image"), str):
        raw = {**raw, "image": resolve(raw["image"])}
    if "debs" not in raw:
        return raw
    found = _several(raw["debs"])
    return {**raw, "debs": [resolve(one) if isinstance(one, str) else one for one in found]} \
        if isinstance(found, (list, tuple)) else raw
