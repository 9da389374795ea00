"""What was handed over and is run by the cluster: agents of the user's own, with their metadata, and units of systemd,
with their times."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.source.cib_view import Primitive
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.agent_defaults import advised_timeout_s
from fenceline.config.formats.cib.values import parse_seconds

_OCF = re.compile(r"resource\.d/([\w.-]+)/([\w.-]+)")
_TAG = re.compile(r"<(parameter|action)\s([^>]*)>")
_ATTRIBUTE = re.compile(r"""([\w-]+)\s*=\s*\\?["']([^"'\\]*)""")
_UNIT_TIMEOUT_KEYS = {"start": ("TimeoutStartSec", "TimeoutSec"), "stop": ("TimeoutStopSec", "TimeoutSec")}


@dataclass(frozen=True, slots=True)
class CustomAgent:
    """An OCF agent: ``parameters`` {name: whether it must be given}, ``actions`` {name: the least time (s)}.
    ``provider`` is "" where nothing tells the folder that it is in."""

    file: InputFile
    provider: str
    type: str
    parameters: dict[str, bool]
    actions: dict[str, float]

    def runs(self, one: Primitive) -> bool:
        """Whether ``one`` is run by it."""
        return one.kind == "ocf" and one.type == self.type and self.provider in ("", one.provider)


def custom_agents(config: SourceConfig) -> Iterator[CustomAgent]:
    """Every agent that was handed over and prints its metadata itself."""
    for file in config.service_files:
        text = file.source.text
        if "<resource-agent" not in text or "<action" not in text:
            continue
        where = _OCF.search(file.path_on_node or "") or _OCF.search(file.name)
        tags = [(tag, dict(_ATTRIBUTE.findall(words))) for tag, words in _TAG.findall(text)]
        yield CustomAgent(
            file, where[1] if where else "", where[2] if where else PurePosixPath(file.name).name,
            {told["name"]: told.get("required", "0") in ("1", "true") for tag, told in tags
             if tag == "parameter" and "name" in told},
            {told["name"]: parse_seconds(told.get("timeout", "")) or 0.0 for tag, told in tags
             if tag == "action" and "name" in told})


def _unit_timeout_s(config: SourceConfig, unit: str, action: str) -> float | None:
    """The time (s) that a unit's own file gives ``action``."""
    for file in config.service_files:
        if file.basename.removesuffix(".service") == unit.removesuffix(".service") and "[Service]" in file.source.text:
            for word in _UNIT_TIMEOUT_KEYS.get(action, ()):
                if told := re.search(rf"^{word}\s*=\s*(\w+)", file.source.text, re.MULTILINE):
                    return parse_seconds(told[1])
    return None


def minimum_timeout_s(config: SourceConfig, one: Primitive, action: str) -> float | None:
    """The least time (s) for ``action`` of ``one``: what its own file says, or else the metadata of the agents that
    everybody has; None where nothing is known."""
    if one.kind == "systemd" and (told := _unit_timeout_s(config, one.type, action)):
        return told
    script = next((script for script in custom_agents(config) if script.runs(one)), None)
    return (script.actions.get(action) or None) if script else advised_timeout_s(one.agent, action)
