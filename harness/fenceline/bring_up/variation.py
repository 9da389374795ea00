"""Brings the variation of a topology into its cluster, and proves that it has had an effect."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from functools import cached_property
from pathlib import PurePosixPath

from fenceline.bring_up.member_changes import NO_EFFECT, MemberChanges, Settings, overwrite_command
from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FaultError
from fenceline.guest.seed import SeedDisk
from fenceline.model.event import SettingsRead
from fenceline.model.installation.reconfiguration import Reconfiguration, configurations, full_path, reconfiguration
from fenceline.model.saved_secrets import masked
from fenceline.model.setting_paths import leaves
from fenceline.model.units import parse_duration
from fenceline.stacks.own_files import fill_placeholders

_FOLDER, _WRITTEN = "/etc/fenceline/variation", "/var/lib/fenceline/varied"


class VariedCluster:
    """The variation of ``cluster``, which may be empty, and the settings that its software reports."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._topology = cluster, cluster.topology
        self._variation = self._topology.variation
        self._members = MemberChanges(cluster)
        self._settings: Settings = {}

    @cached_property
    def _plan(self) -> Reconfiguration:
        try:
            return reconfiguration(self._topology) if self._variation.settings else Reconfiguration({})
        except ValueError as error:
            raise FaultError(f"{NO_EFFECT}: {error}") from error

    def _files(self, node: str, bmc_password: str) -> dict[str, str]:
        files = self._variation.files_of(node) | self._plan.files.get(node, {})
        return {path: fill_placeholders(self._topology, text, bmc_password) for path, text in files.items()}

    def seed(self, node: str, seed: SeedDisk) -> None:
        """Make the first boot of ``node`` write its varied files last, and note those that it had already."""
        lines = []
        for number, (path, text) in enumerate(self._files(node, self._cluster.bmc_password).items()):
            seed.add(new := f"{_FOLDER}/{number}", text, 0o600)
            file = shlex.quote(path)
            lines += [
                f"[ -e {file} ] && echo had {file} >>{_WRITTEN}; cmp -s {new} {file} && echo same {file} >>{_WRITTEN}",
                f"[ -e {file} ] || mount -o remount,atime,relatime /",  # the access time shows whether it is read
                overwrite_command(new, path, text),
                f"touch -a -d @0 {file}",
            ]
        if lines:
            reload = ["systemctl daemon-reload"] if any("/systemd/" in line for line in lines) else []
            first = f"if [ ! -e {_WRITTEN} ]; then mkdir -p /var/lib/fenceline; : >{_WRITTEN}"
            seed.setup += [first, *lines, *reload, "sync; fi"]

    def apply(self) -> None:
        """Run the commands on the healthy cluster, wait until it is healthy again, and read everything back.

        Raises:
            FaultError: If a part of the variation has failed or had no effect.
            FencelineError: If the cluster does not become healthy.
        """
        cluster, members = self._cluster, self._topology.cluster_nodes
        self._check_files()
        self._members.configure(self._plan.commands)
        has_own_commands = bool(self._variation.commands or self._variation.member_commands)
        before = self._members.read() if has_own_commands else {}
        for script in self._variation.commands:
            self._members.run_with_effect(script, members[:1])
        for script in self._variation.member_commands:
            self._members.run_with_effect(script, members)
        if self._plan.commands or has_own_commands:
            cluster.waits.healthy(self._topology.form_deadline)
        if any(self._plan.expected.values()):
            self._settings = self._members.wait_for(self._plan.expected)
        if has_own_commands:
            self._settings = self._members.read()
            self._check_description(before)

    def record(self) -> None:
        """Write into the log the settings that the software of the user's own cluster, or of a varied one, reported."""
        if not self._settings and self._topology.stack.runs_own_configuration:
            self._settings = self._members.read()
        values: dict[str, list[str]] = {}
        for settings in self._settings.values():
            for path, value in settings.items():
                values.setdefault(path, []).append(value)
        joined = {path: ", ".join(dict.fromkeys(each)) for path, each in values.items()}
        if public := {path: value for path, value in joined.items() if _is_public(path, value)}:
            self._cluster.log.add(SettingsRead(settings=public))

    def _check_files(self) -> None:
        """Raise FaultError if a varied file has been replaced, was the same wherever it existed, or is unused."""
        notes: list[str] = []
        for node in self._topology.nodes:
            if not (files := self._files(node, self._cluster.bmc_password)):
                continue
            checks = (
                f"[ $(stat -c %X {file}) = 0 ] || echo read {file}; "
                f"cmp -s {_FOLDER}/{number} {file} || echo lost {number}"
                for number, file in enumerate(map(shlex.quote, files))
            )
            lines = self._cluster.session(node).run("\n".join([f"cat {_WRITTEN}", *checks])).out.splitlines()
            for path in (path for number, path in enumerate(files) if f"lost {number}" in lines):
                raise FaultError(f"{NO_EFFECT}: {path} on {node} was replaced or hidden while the cluster started")
            notes += lines
        for path in dict.fromkeys(place[place.index("/") :] for place in self._variation.files):
            if 0 < notes.count(f"had {path}") == notes.count(f"same {path}"):
                raise FaultError(f"{NO_EFFECT}: {path} had this content already")
            if {f"had {path}", f"read {path}"}.isdisjoint(notes) and not self._is_named(path):
                raise FaultError(f"{NO_EFFECT}: no machine had {path}, and nothing has read it: check its name")

    def _is_named(self, new_path: str) -> bool:
        """Return whether the rest of the variation names a new file, which may then be read later."""
        file, variation = PurePosixPath(new_path), self._variation
        texts = [text for place, text in variation.files.items() if not place.endswith(new_path)]
        texts += [*map(str, variation.settings.values()), *variation.commands, *variation.member_commands]
        return any(file.name in text for text in texts)

    def _check_description(self, before: Settings) -> None:
        """Raise FaultError if a command has changed a setting on which the judge depends."""
        read = self._settings[self._topology.cluster_nodes[0]]
        described = dict(leaves(self._topology.model_dump(mode="json")))
        for product in configurations(self._topology):
            prefix = full_path(product, "")
            old = product.described(_below(prefix, before[self._topology.cluster_nodes[0]]))
            for path, value in product.described(_below(prefix, read)).items():
                if value != old.get(path) and _misleads_judge(described.get(path), value):
                    raise FaultError(
                        f"a command has changed {path}, which the judge must know: add --set {path}={value}"
                    )


def _below(prefix: str, settings: Mapping[str, str]) -> dict[str, str]:
    return {path.removeprefix(prefix): value for path, value in settings.items() if path.startswith(prefix)}


def _misleads_judge(described: object, actual: object) -> bool:
    """Return whether the values differ. A timeout that is described as too long only makes the judge wait longer."""
    try:
        return parse_duration(actual) > parse_duration(described)
    except ValueError:
        return actual not in (described, None)


def _is_public(path: str, value: str) -> bool:
    """Return whether a setting may be published. Free text may be a command line with a password."""
    setting: Mapping[str, object] = {"parameters": {path.rpartition(".")[2]: value}}
    return bool(re.fullmatch(r"[\w.:;/+-]*(, [\w.:;/+-]+)*", value)) and masked(setting) == setting
