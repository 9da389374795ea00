"""Turns the ``variation`` of a topology into files and commands, and into the settings that must be read back."""

from __future__ import annotations

import difflib
import json
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from fenceline.core.masking import mask
from fenceline.model.installation.configuration import Command, Configuration, Files, HasConfiguration
from fenceline.model.installation.variation_fields import OWN_NAMES
from fenceline.model.saved_secrets import masked
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology


def configurations(topology: Topology) -> list[Configuration]:
    """Return the products of the stack and the storage whose settings Fenceline can read."""
    parts = (topology.stack, *storage_kinds_in(topology))
    return [each for part in parts if isinstance(part, HasConfiguration) for each in part.configurations(topology)]


@dataclass
class Reconfiguration:
    """What a variation does to a cluster.

    Attributes:
        supplied: By member, the user's files before the change.
        paths: The varied paths that concern one of the products.
        files: By member, those that the settings change, with their new text.
        expected: By member, the value that each setting must then have, by its full path.
    """

    supplied: Mapping[str, Files]
    paths: set[str] = field(default_factory=set)
    files: dict[str, dict[str, str]] = field(default_factory=lambda: defaultdict(dict))
    commands: list[Command] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    expected: dict[str, dict[str, str]] = field(default_factory=lambda: defaultdict(dict))

    def proposal(self) -> list[str]:
        """Return the lines that tell an administrator how to make the change: diffs of their files, and commands."""
        # Members whose files differ only around the change share the first one's diff.
        by_change: dict[tuple[str, ...], tuple[list[str], list[str]]] = {}
        for node, files in self.files.items():
            for path, text in files.items():
                old, new = (_public_lines(path, each) for each in (self.supplied[node].get(path, ""), text))
                diff = list(difflib.unified_diff(old, new, path, path, n=2, lineterm=""))
                change = tuple(line for line in diff if not line.startswith(" "))
                by_change.setdefault(change, (diff, []))[1].append(node)
        lines = [line for diff, nodes in by_change.values() for line in (f"# on {', '.join(nodes)}", *diff)]
        lines += [line for command in self.commands for line in command.shown]
        lines += [f"# {note}" for note in self.notes]
        return mask("\n".join(lines)).splitlines()


def _public_lines(path: str, text: str) -> list[str]:
    return masked({"files": {path: text}})["files"][path].splitlines()


def reconfiguration(topology: Topology, installed: Mapping[str, Files] | None = None) -> Reconfiguration:
    """Return what the settings in the variation of ``topology`` do to the user's files, or to those ``installed``.

    Raises:
        ValueError: If a setting would not reach the cluster. The message has the remedy.
        FencelineError: If one of the user's files cannot be read.
    """
    result, products = Reconfiguration(installed or topology.installer.supplied_files()), configurations(topology)
    for node, supplied in result.supplied.items():
        files = {**supplied, **topology.variation.files_of(node)}
        for product in products:
            settings: dict[str, str] = {}
            for path, own in _own_settings(product, files):
                result.paths.add(path)
                settings |= own
            if not settings:
                continue
            result.expected[node] |= {full_path(product, name): value for name, value in settings.items()}
            edited = product.edited_files(settings, files)
            result.files[node] |= {path: text for path, text in edited.items() if text != files[path]}
            if node == topology.cluster_nodes[0]:
                result.commands += product.commands(settings, files)
                result.notes += product.notes(settings, files)
    for path in topology.variation.settings:
        if path not in result.paths:
            _require_other_effect(topology, path, products)
    return result


def full_path(product: Configuration, name: str) -> str:
    """Return the path by which a user names the setting ``name`` of ``product``."""
    return f"{OWN_NAMES}.{product.name}.{name}"


def _own_settings(product: Configuration, files: Files) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield each varied path that concerns ``product``, with its settings. Those by their own name come last."""
    varied, prefix = product.topology.variation.settings, full_path(product, "")
    for path in sorted(varied, key=lambda path: path.startswith(prefix)):
        if not path.startswith(prefix):
            if (settings := product.own_settings(path, files)) is not None:
                yield path, settings
        elif product.stated(files):
            yield path, {path.removeprefix(prefix): _as_text(varied[path])}


def _as_text(value: Any) -> str:
    text = value if isinstance(value, str) else "" if value is None else json.dumps(value)
    if isinstance(value, dict | list) or not text.isprintable():
        raise ValueError(f"{text!r} is not a single value on one line")
    return text


def _require_other_effect(topology: Topology, path: str, products: list[Configuration]) -> None:
    if not path.startswith(f"{OWN_NAMES}."):
        if topology.installer.only_describes(path):
            raise ValueError(
                f"it runs your own configuration, and {path} only describes it: use the software's own name "
                f"(config.PRODUCT...), --file or --command, or make the change in {topology.installer.source}"
            )
        return
    files = topology.installer.supplied_files()[topology.cluster_nodes[0]]
    if known := [full_path(product, "NAME") for product in products if product.stated(files)]:
        raise ValueError(f"{path} is no setting of its software: write {' or '.join(known)}")
    raise ValueError(f"{path} names a setting in your own files, and it has none: change a field of the topology")


def implied_description(topology: Topology) -> dict[str, Any]:
    """Return, by path, what the files and the software's own settings in the variation change in the description."""
    node = topology.cluster_nodes[0]
    implied: dict[str, Any] = {}
    supplied = topology.installer.supplied_files()[node]
    files = supplied | topology.variation.files_of(node)
    for product in configurations(topology):
        before, after = product.described(product.stated(supplied)), product.stated(files)
        for path, settings in _own_settings(product, files):
            if path.startswith(f"{OWN_NAMES}."):
                after |= settings
        described = product.described({name: value for name, value in after.items() if value})
        implied |= {path: value for path, value in described.items() if value != before.get(path)}
    return implied
