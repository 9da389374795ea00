"""The settings of Corosync, by their paths in corosync.conf(5), such as ``totem.token``."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from fenceline.core import block_text
from fenceline.model.installation.configuration import Configuration, Files, Shell
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker.settings import settings_of

_CONF = "/etc/corosync/corosync.conf"
_DEFAULT_TOKEN_MS, _DEFAULT_COEFFICIENT_MS = 3000, 650
_OF_PCS = ("totem.token", "totem.consensus", "totem.join")


class CorosyncConfiguration(Configuration):
    """Edits corosync.conf, and reads Corosync's configuration database."""

    name = "corosync"
    list_files = f"echo {_CONF}"

    def stated(self, files: Files) -> dict[str, str]:
        return dict(_flat(block_text.parse(files.get(_CONF, "")), ""))

    def read(self, shell: Shell) -> dict[str, str]:
        output = shell("corosync-cmapctl | grep -vE '^(runtime|internal_configuration|nodelist|config)[.]'")
        # The database numbers the sections that may be repeated: totem.interface.0.mcastport.
        entries = re.findall(r"^(\S+) \(\w+\) = (.*)$", output, re.MULTILINE)
        return {re.sub(r"\.\d+\.", ".", key): value for key, value in entries}

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        stack = settings_of(self.topology)
        quorum, key = stack.quorum, path.removeprefix("stack.corosync.")
        if key in stack.corosync:
            return {key: stack.corosync[key]}
        match path:
            case "stack.token":
                return {"totem.token": self._base_token(files)}
            case "stack.consensus" | "stack.join":
                field = path.removeprefix("stack.")
                return {f"totem.{field}": _milliseconds(getattr(stack, field))}
            case "stack.quorum.wait_for_all":
                return {"quorum.wait_for_all": str(int(quorum.wait_for_all))}
            case "stack.quorum.policy" if quorum.policy != "qdevice" and "quorum.device.model" not in self.stated(
                files
            ):
                # two_node also switches wait_for_all on, unless the file states that.
                wait = {"quorum.wait_for_all": str(int(quorum.wait_for_all))} if _CONF in files else {}
                return wait | {"quorum.two_node": "1" if quorum.policy == "two_node" else ""}
            case "stack.quorum.device_timeout" if quorum.policy == "qdevice":
                return {"quorum.device.timeout": _milliseconds(quorum.device_timeout)}
            case "stack.quorum.sync_timeout" if quorum.policy == "qdevice":
                return {"quorum.device.sync_timeout": _milliseconds(quorum.sync_timeout)}
            case "stack.quorum.device_timeout" | "stack.quorum.sync_timeout":
                raise ValueError(f"{path}: it has no quorum device")
        return None

    def _base_token(self, files: Files) -> str:
        """Return the value to which Corosync adds its coefficient. A generated file has none."""
        added_ms = self._added_ms(self.stated(files)) if _CONF in files else 0
        token_ms = round(self.topology.stack.token * 1000) - added_ms
        if token_ms <= 0:
            raise ValueError(f"stack.token: Corosync adds {added_ms} ms for the members beyond two: give a longer time")
        return str(token_ms)

    def _added_ms(self, settings: Mapping[str, str]) -> int:
        coefficient_ms = _number(settings.get("totem.token_coefficient"), _DEFAULT_COEFFICIENT_MS)
        return coefficient_ms * max(0, len(self.topology.cluster_nodes) - 2)

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        if not settings:
            return {}
        token_ms = (_number(settings.get("totem.token"), 0) or _DEFAULT_TOKEN_MS) + self._added_ms(settings)
        consensus_ms = _number(settings.get("totem.consensus"), 0)
        return {
            "stack.token": format_duration(token_ms / 1000),
            "stack.consensus": format_duration(consensus_ms / 1000) if consensus_ms else None,
        }

    def notes(self, settings: Mapping[str, str], files: Files) -> list[str]:
        totem = [f"{name.removeprefix('totem.')}={value}" for name, value in settings.items() if name in _OF_PCS]
        if _CONF in files:
            return [f"with pcs: pcs cluster config update totem {' '.join(totem)}"] if totem else []
        added_ms = self._added_ms({})
        if not (added_ms and "totem.token" in settings):
            return []
        if (token_ms := _number(settings["totem.token"], 0) - added_ms) <= 0:
            return [f"in your corosync.conf, write token: {settings['totem.token']} and token_coefficient: 0"]
        return [f"in your corosync.conf, write token: {token_ms}, to which Corosync adds {added_ms} ms"]

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        if _CONF not in files:
            return {}
        text = files[_CONF]
        for name, value in settings.items():
            if self.stated({_CONF: text}).get(name, "") != value:
                text = _with_setting(text, name, value)
        return {_CONF: text}


def _with_setting(text: str, name: str, value: str) -> str:
    *sections, key = name.split(".")
    blocks = [block_text.parse(text)]
    for section in sections:
        blocks = [child for block in blocks for child in block.blocks(section)]
    if not (sections and blocks):
        raise ValueError(f"{name}: corosync.conf has no section {'.'.join(sections)!r}: give a whole file with --file")
    statement = f"{key}: {value}" if value else ""
    changes = (each for block in blocks for each in block_text.set_statement(text, block, key, statement))
    return block_text.replaced(text, changes)


def _flat(block: block_text.Statement, prefix: str) -> Iterator[tuple[str, str]]:
    for child in block.body or ():
        if child.body is None:
            yield prefix + child.key, child.value
        else:
            yield from _flat(child, f"{prefix}{child.key}.")


def _milliseconds(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds * 1000:.0f}"


def _number(text: str | None, default: int) -> int:
    return int(text) if text and re.fullmatch(r"[0-9]{1,9}", text) else default
