"""The ``provision`` section of a topology: the user's playbook or script, which builds the cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Self

from pydantic import Field, JsonValue, model_validator

from fenceline.core.places import cache_dir
from fenceline.core.project import TOPOLOGIES
from fenceline.model.strict import Mountpoint, Name, NodeName, SingleLine, Strict
from fenceline.model.units import Duration

_Identifier = Annotated[str, Field(pattern=r"^[A-Za-z_][A-Za-z0-9_]*$")]
_Host = Annotated[str, Field(pattern=r"^(\*\.)?([a-z0-9][a-z0-9-]*\.)*[a-z][a-z0-9-]*(:[1-9]\d{0,3}|:[1-5]\d{4})?$")]
#: The machine that Fenceline adds to a provisioned NFS server or iSCSI target, to use its storage.
OWN_CLIENT = "fenceline-client"


def provision_store() -> Path:
    """Return the folder of the cache that has the provisioned disks."""
    return cache_dir() / "provisioned"


class Provision(Strict):
    """A playbook or script that builds the cluster on blank machines. It runs once, and the disks are cached."""

    ansible: SingleLine | None = Field(
        None, description="a playbook, relative to this file; ansible-playbook runs it on the host"
    )
    script: SingleLine | None = Field(
        None, description="a script, relative to this file; it runs as root on the first member"
    )
    groups: dict[Annotated[str, Field(pattern=r"^[\w.-]+$")], tuple[NodeName, ...]] = Field(
        default_factory=dict, description="the inventory's groups, each with its machines"
    )
    variables: dict[_Identifier, JsonValue] = Field(
        default_factory=dict, description="the playbook's extra variables, or the script's environment variables"
    )
    arguments: tuple[SingleLine, ...] = Field((), description="further arguments of ansible-playbook or of the script")
    hosts: tuple[_Host, ...] = Field(
        (),
        exclude_if=lambda hosts: not hosts,
        description=(
            "what the machines may reach while they are provisioned, besides Debian's archive: NAME or *.DOMAIN for "
            "the ports 80 and 443, or NAME:PORT"
        ),
    )
    inputs: tuple[SingleLine, ...] = Field(
        (),
        description=(
            "further files and folders that the result depends on, relative to this file; a script finds copies in "
            "its working directory"
        ),
    )
    ignore: tuple[SingleLine, ...] = Field(
        (), description="patterns of files that the result does not depend on, such as those that the playbook writes"
    )
    devices: dict[Annotated[Mountpoint, Field(pattern=r"^/dev/[\w/.-]+$")], Name] = Field(
        default_factory=dict, description="further paths for the disks under storage, such as {/dev/sdb1: www}"
    )
    applications: dict[Name, dict[str, JsonValue]] = Field(
        default_factory=dict,
        description=(
            "by service: how clients use it, instead of what was discovered: address or endpoints, and fields of a "
            "resource such as port, probe, login and records"
        ),
    )
    timeout: Duration = Field(3600.0, gt=0, description="time within which the playbook or script must end")
    key: Annotated[str, Field(pattern=r"^[0-9a-f]{16}$")] | None = Field(
        None, description="the hash of everything that the disks depend on; only Fenceline sets this"
    )

    @model_validator(mode="after")
    def _check_one_program(self) -> Self:
        if (self.ansible is None) == (self.script is None):
            raise ValueError("set exactly one of ansible and script")
        return self

    @property
    def program(self) -> Path:
        """The playbook or the script."""
        return Path(self.ansible or self.script or "")

    @property
    def working_folder(self) -> Path:
        """The nearest folder with an ansible.cfg at or above the playbook in its project, or else the playbook's."""
        folders = list(self.program.parents)
        is_project = [any((folder / name).exists() for name in (TOPOLOGIES, ".git")) for folder in folders]
        inside = folders[: is_project.index(True) + 1] if any(is_project) else ()
        return next((folder for folder in inside if (folder / "ansible.cfg").is_file()), self.program.parent)

    @property
    def folder(self) -> Path:
        """The place of the result in the cache. It need not exist."""
        return provision_store() / str(self.key)
