"""Custom OCF agents and systemd units among the input files, with their metadata and timeouts."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.formats.cib.agent_defaults import advised_timeout_s
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_OCF_PATH = re.compile(r"resource\.d/([\w.-]+)/([\w.-]+)")
_METADATA_TAG = re.compile(r"<(parameter|action)\s([^>]*)>")
_ATTRIBUTE = re.compile(r"""([\w-]+)\s*=\s*\\?["']([^"'\\]*)""")
_UNIT_TIMEOUT_KEYS = {"start": ("TimeoutStartSec", "TimeoutSec"), "stop": ("TimeoutStopSec", "TimeoutSec")}


@dataclass(frozen=True, slots=True)
class CustomAgent:
    """An OCF agent in the input.

    Attributes:
        provider: Its provider, or "" if the input does not show which folder it is installed in.
        parameters: Whether each parameter is required, by name.
        actions: The advised timeout of each action, in seconds.
    """

    file: InputFile
    provider: str
    type: str
    parameters: dict[str, bool]
    actions: dict[str, float]

    def runs(self, resource: Primitive) -> bool:
        """Return whether ``resource`` uses this agent."""
        return resource.kind == "ocf" and resource.type == self.type and self.provider in ("", resource.provider)


def custom_agents(config: SourceConfig) -> Iterator[CustomAgent]:
    """Yield each input file that is an OCF agent with embedded metadata."""
    for file in config.service_files:
        text = file.source.text
        if "<resource-agent" not in text or "<action" not in text:
            continue
        path_match = _OCF_PATH.search(file.path_on_node or "") or _OCF_PATH.search(file.name)
        tags = [(tag, dict(_ATTRIBUTE.findall(attribute_text))) for tag, attribute_text in _METADATA_TAG.findall(text)]
        yield CustomAgent(
            file,
            path_match[1] if path_match else "",
            path_match[2] if path_match else PurePosixPath(file.name).name,
            {
                attributes["name"]: booleans.PACEMAKER.is_true(attributes.get("required", "0"))
                for tag, attributes in tags
                if tag == "parameter" and "name" in attributes
            },
            {
                attributes["name"]: parse_seconds(attributes.get("timeout", "")) or 0.0
                for tag, attributes in tags
                if tag == "action" and "name" in attributes
            },
        )


def _unit_timeout_s(config: SourceConfig, unit: str, action: str) -> float | None:
    """Return the timeout that the unit's file in the input sets for ``action``."""
    for file in config.service_files:
        if file.basename.removesuffix(".service") == unit.removesuffix(".service") and "[Service]" in file.source.text:
            for key in _UNIT_TIMEOUT_KEYS.get(action, ()):
                if match := re.search(rf"^{key}\s*=\s*(\w+)", file.source.text, re.MULTILINE):
                    return parse_seconds(match[1])
    return None


def minimum_timeout_s(config: SourceConfig, resource: Primitive, action: str) -> float | None:
    """Return the advised timeout for ``action`` of ``resource``, or None if it is unknown.

    A unit or agent in the input takes precedence over the metadata of the standard agents.
    """
    if resource.kind == "systemd" and (timeout := _unit_timeout_s(config, resource.type, action)):
        return timeout
    agent = next((agent for agent in custom_agents(config) if agent.runs(resource)), None)
    return (agent.actions.get(action) or None) if agent else advised_timeout_s(resource.agent, action)
