"""The ``variation`` section of a topology: what an experiment changes in the cluster that the installer has built."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, JsonValue

from fenceline.model.strict import NODE_NAME, Name, NodeName, SingleLine, Strict

#: The first key of the settings that have the software's own names, such as config.corosync.totem.token.
OWN_NAMES = "config"
#: A file on all machines, /PATH, or on one, NODE:/PATH.
FILE_PLACE = rf"(?:({NODE_NAME}):)?(/[^\x00-\x1f]*[^\x00-\x1f/])"


class Variation(Strict):
    """Changes to the installed cluster. A run in which one of them has no effect is INVALID."""

    settings: dict[SingleLine, JsonValue] = Field(
        default_factory=dict,
        description="by path, as for --set: each is applied by the software's own means, and read back",
    )
    files: dict[Annotated[str, Field(pattern=f"^{FILE_PLACE}$")], str] = Field(
        default_factory=dict,
        description="the text of /PATH on all machines, or of NODE:/PATH, which is written before the first boot",
    )
    commands: tuple[str, ...] = Field((), description="shell commands for the first member, once the cluster is up")
    member_commands: tuple[str, ...] = Field((), description="the same for every member, one after the other")
    described: dict[SingleLine, JsonValue] = Field(
        default_factory=dict, description="by path, what the rest changes in the description; Fenceline works it out"
    )
    start_on: dict[Name, NodeName] = Field(
        default_factory=dict, description="{service: the member that it is moved to before a scenario}"
    )

    @property
    def is_empty(self) -> bool:
        """Whether it changes nothing."""
        return self == Variation()

    def files_of(self, node: str) -> dict[str, str]:
        """Return the text of each varied file of ``node``, by its path."""
        shared = {place: text for place, text in self.files.items() if place.startswith("/")}
        prefix = f"{node}:"
        own = {place.removeprefix(prefix): text for place, text in self.files.items() if place.startswith(prefix)}
        return shared | own
