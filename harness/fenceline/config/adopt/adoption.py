"""The result of adopting the files of one kind of cluster software."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from fenceline.config.adopt.installation import Installation
from fenceline.config.lint.diagnostic import Diagnostic
from fenceline.config.source.failover_budget import Budget


@dataclass(frozen=True, slots=True)
class Adoption:
    """A description of the cluster for the observers and the judge, and the files that its machines run.

    Attributes:
        raw: The topology, as YAML will have it.
        questions: (location, question, assumed answer) for everything that the input does not say.
        limitations: Behaviours by design that make a scenario fail.
        addresses: {floating address in the input: the one in the topology}
        files: Further files of the project, as (text, mode) by path.
    """

    raw: dict[str, Any]
    installation: Installation
    budget: Budget
    questions: list[tuple[str, str, str]]
    limitations: list[Diagnostic] = field(default_factory=list)
    addresses: dict[str, str] = field(default_factory=dict)
    files: dict[str, tuple[str, int]] = field(default_factory=dict)


def with_files(stack: dict[str, Any]) -> dict[str, Any]:
    """Return the section ``stack`` with the folder of the adopted files."""
    return {"kind": stack["kind"], "config": "../adopted"} | stack
