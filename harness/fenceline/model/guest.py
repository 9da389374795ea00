"""The guest system of a machine: a Debian release with the topology's additions, or a stock cloud image."""

from __future__ import annotations

import hashlib
from collections.abc import Collection
from pathlib import Path
from typing import Annotated, Any, Literal, Self

from pydantic import BeforeValidator, Field, SerializerFunctionWrapHandler, model_serializer, model_validator

from fenceline.model.apt_source import AptSourceLine
from fenceline.model.project_files import FileContent
from fenceline.model.release import Release
from fenceline.model.strict import AbsoluteGuestPath, SingleLine, Strict

Package = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+-]+$")]
CLOUD_KEY_PREFIX = "cloud-"
_IMAGE_FIELDS = ("image", "sha256", "firmware")


def _is_url(image: str | None) -> bool:
    return (image or "").startswith(("http://", "https://"))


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
    files: dict[AbsoluteGuestPath, FileContent] = Field(
        default_factory=dict,
        description="files in the image, by their path: a text, or {source: PATH} for a file or folder of the project",
    )
    run: tuple[str, ...] = Field(
        (), description="shell commands that run last in the image build; no daemon that they start survives the build"
    )
    image: SingleLine | None = Field(
        None,
        description=(
            "a cloud image, qcow2 or raw, instead of the fields above: a path relative to the topology file, or a URL; "
            "it needs provision and the driver libvirt: see how-to/cloud-image.md in the documentation"
        ),
    )
    sha256: Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")] | None = Field(
        None, description="the checksum of an image that is a URL"
    )
    firmware: Literal["uefi", "bios"] = Field("uefi", description="what boots an image")

    @property
    def is_download(self) -> bool:
        """Whether its image is a URL."""
        return _is_url(self.image)

    def image_key(self) -> str:
        """Return what identifies its image: the checksum, or the file's name, size and time. It is too large to hash.

        Raises:
            OSError: If the file is missing.
        """
        if self.sha256:
            return CLOUD_KEY_PREFIX + self.sha256[:16]
        path = Path(self.image or "")
        facts = f"{path.name}\0{path.stat().st_size}\0{path.stat().st_mtime_ns}"
        return CLOUD_KEY_PREFIX + hashlib.sha256(facts.encode()).hexdigest()[:16]

    @model_validator(mode="after")
    def _check_image_stands_alone(self) -> Self:
        other_fields = sorted(self.model_fields_set - {*_IMAGE_FIELDS, "debs"})
        if self.image and other_fields:
            raise ValueError(
                f"{', '.join(other_fields)}: cannot be combined with an image: make these changes in the playbook or "
                "script"
            )
        if self.is_download != (self.sha256 is not None):
            raise ValueError(
                "sha256: an image that is a URL needs it, and no other: copy it from the vendor's checksums"
            )
        return self

    @model_serializer(mode="wrap")
    def _omit_unused_fields(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Omit what an ``image`` excludes, so that the result can be loaded again."""
        values: dict[str, Any] = serialize(self)
        if self.image:
            return {name: value for name, value in values.items() if name in (*_IMAGE_FIELDS, "debs")}
        return values

    def merged_over(self, base: Guest) -> Guest:
        """Return this guest merged over ``base``: its release wins if it is set, and the other fields are combined.

        If the result has its own disk image, only ``debs`` is kept. The user asked for those explicitly, so they are
        refused later instead of being dropped here.
        """
        if self.image or (base.image and not self.model_fields_set - {"debs"}):
            return (self if self.image else base).model_copy(update={"debs": self.debs})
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
        return Guest(packages=tuple(sorted(names))).merged_over(self) if names and not self.image else self


def resolve_guest_paths(raw: Any, resolve: Any) -> Any:
    """Return the unvalidated guest ``raw`` with ``resolve`` applied to its ``image`` and to each path in ``debs``."""
    if not isinstance(raw, dict):
        return raw
    if isinstance(raw.get("image"), str) and not _is_url(raw["image"]):
        raw = {**raw, "image": resolve(raw["image"])}
    if "debs" not in raw:
        return raw
    debs = _as_sequence(raw["debs"])
    return (
        {**raw, "debs": [resolve(path) if isinstance(path, str) else path for path in debs]}
        if isinstance(debs, (list, tuple))
        else raw
    )
