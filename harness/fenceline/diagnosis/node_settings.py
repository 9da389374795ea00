"""The settings that were read from the nodes at the end of a run. They may differ from what the topology says."""

from __future__ import annotations

import contextlib
import re
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from fenceline.model.node_logs import LIVE
from fenceline.model.private_files import SETTINGS_FILE, private_folder
from fenceline.model.run_folder import read_run_file

_MAX_LINE_LENGTH = 160
#: A colon ends the path of a line, except in a folder that is named after an IQN (RFC 3720).
_COLON_IN_PATH = re.compile(r"[^:]*/iqn\.[^/]*/")


@dataclass(frozen=True, slots=True)
class Setting:
    """One line of a configuration. ``section`` is the last line above it that was not indented."""

    node: str
    path: str
    section: str
    text: str

    @property
    def value(self) -> str:
        """The last word of the line, in lower case and without quotes."""
        return re.split(r"[\s=:]+", self.text)[-1].strip("'\"").lower()

    @property
    def place(self) -> str:
        """A phrase such as " in keepalived.conf", or "" for a value that the running software gave."""
        return "" if self.path == LIVE else f" in {PurePosixPath(self.path).name}"

    def __str__(self) -> str:
        return f"`{self.text}`{self.place}"


class NodeSettings:
    """The settings of ``nodes`` in the run ``folder``. A run that passed has none, nor has a node that was off."""

    def __init__(self, folder: Path, nodes: tuple[str, ...]) -> None:
        self._settings: list[Setting] = []
        private = private_folder(folder)
        for node in nodes:
            with contextlib.suppress(OSError):
                self._add(node, read_run_file(private, f"logs/{node}/{SETTINGS_FILE}").decode(errors="replace"))
        self._settings.sort(key=lambda setting: setting.path != LIVE)

    def _add(self, node: str, content: str) -> None:
        section = ""
        for line in content.splitlines():
            start = _COLON_IN_PATH.match(line)
            path = line[: line.find(":", start.end() if start else 0)]
            raw = line[len(path) + 1 :]
            text = " ".join(raw.split()).rstrip(";{ ")[:_MAX_LINE_LENGTH]
            section = section if raw[:1].isspace() else text
            self._settings.append(Setting(node, path, section, text.replace('"', "") if path == LIVE else text))

    def all(self, path: str, key: str, node: str | None = None, section: str = "") -> list[Setting]:
        """Return the lines of ``node``, or of all nodes, that begin with the word ``key``. Live values come first.

        ``path``, ``key`` and ``section`` are regular expressions.
        """
        return [
            setting
            for setting in self._settings
            if node in (None, setting.node)
            and re.search(path, setting.path)
            and re.match(rf"(?:{key})(?![\w-])", setting.text)
            and re.search(section, setting.section)
        ]

    def get(self, path: str, key: str, node: str | None = None, section: str = "") -> Setting | None:
        """Return the first such line, from ``node`` if its settings were read, or None."""
        is_read = any(setting.node == node for setting in self._settings)
        return next(iter(self.all(path, key, node if is_read else None, section)), None)

    def quote(self, path: str, *keys: str, node: str | None = None, section: str = "") -> str:
        """Return the lines for ``keys`` as a phrase, such as "`fall 3`, `rise 2` in keepalived.conf", or "".

        Without a ``node``, a line in which the nodes differ is given for each of them.
        """
        phrases, place = [], ""
        for key in keys:
            if setting := self.get(path, key, node, section):
                texts = {} if node else {each.node: each.text for each in reversed(self.all(path, key, None, section))}
                by_node = " and ".join(f"`{texts[name]}` on {name}" for name in sorted(texts))
                phrases.append(by_node if len(set(texts.values())) > 1 else f"`{setting.text}`")
                place = setting.place
        return ", ".join(phrases) + place

    def difference(self, path: str, *keys: str) -> str:
        """Return a phrase with each node's value for the first of ``keys`` in which the nodes differ, or ""."""
        for key in keys:
            by_node: dict[str, list[str]] = defaultdict(list)
            for setting in self.all(path, key):
                by_node[setting.node].append(setting.text)
            for texts in zip(*by_node.values(), strict=False):
                if len(set(texts)) > 1:
                    return " and ".join(f"`{text}` on {node}" for node, text in zip(by_node, texts, strict=True))
        return ""
