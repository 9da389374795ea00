"""The options with which a command varies a cluster. See ``fenceline.model.variation``."""

from __future__ import annotations

import argparse
import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fenceline.bring_up.on_demand import provisioned
from fenceline.cli.commands.chaos import ChaosError
from fenceline.cli.commands.cluster import log_progress
from fenceline.core.progress import Progress
from fenceline.core.project import Project
from fenceline.core.trust import ALLOW_EXECUTABLE, ALLOW_PATH
from fenceline.model.documents import read_text
from fenceline.model.installation.variation_fields import FILE_PLACE
from fenceline.model.load import load_with_overrides
from fenceline.model.variation import varied_changes


def variation_settings(args: argparse.Namespace) -> list[str]:
    """Return the variation of ``args``, without its packages. Raise ChaosError if a file cannot be read."""
    for deb in (deb for deb in args.deb if not (Path(deb).is_file() or any(Path(deb).glob("*.deb")))):
        raise ChaosError(f"--deb {deb}: neither a package nor a folder with packages")
    settings = [*args.set, *(f"provision.variables.{assignment}" for assignment in args.variable)]
    if args.release:
        settings.append(f"guest.release={args.release}")
    for assignment in args.file:
        place, _, source = assignment.partition("=")
        if not (re.fullmatch(FILE_PLACE, place) and source):
            raise ChaosError(f"--file {assignment}: write PATH=FILE or NODE:PATH=FILE, such as /etc/app.conf=new.conf")
        try:
            settings.append(f"{place}={json.dumps(read_text(Path(source)), ensure_ascii=False)}")
        except (OSError, ValueError) as error:
            raise ChaosError(f"--file {source}: not a readable text: {error}") from error
    for name in ("commands", "member_commands"):
        if commands := getattr(args, name):
            settings.append(f"variation.{name}={json.dumps(commands, ensure_ascii=False)}")
    return settings


def package_settings(debs: Sequence[str], installed: Sequence[str]) -> list[str]:
    """Return the settings that add the user's ``debs`` to those ``installed``, and allow this command to use them."""
    if not debs:
        return []
    paths = [str(Path(deb).resolve()) for deb in debs]
    ALLOW_PATH.grant(paths)
    ALLOW_EXECUTABLE.grant(True)
    return [f"guest.debs={json.dumps([*installed, *paths])}"]


def provision_variation(name: str, project: Project, changes: dict[str, Any] | None, settings: Sequence[str]) -> None:
    """Run the playbook or script of the topology ``name``, if ``settings`` change its input.

    Raises:
        TopologyError, ProvisionError: If the variation is invalid, or cannot be provisioned.
    """
    varied = varied_changes(name, project.topologies, changes, settings)
    provisioned(lambda: load_with_overrides(name, project.topologies, varied, "the variation"), Progress(log_progress))
