"""Brings the variation of a topology into its cluster, and proves that it has had an effect."""

from __future__ import annotations

import contextlib
import re
import shlex
from collections.abc import Iterator, Mapping
from functools import cached_property, partial

from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import CommandFailed, FaultError, FencelineError
from fenceline.guest.seed import SeedDisk
from fenceline.model.event import SettingsRead
from fenceline.model.reconfiguration import Reconfiguration, configurations, full_path, reconfiguration
from fenceline.model.saved_secrets import masked
from fenceline.model.setting_paths import leaves
from fenceline.model.units import parse_duration
from fenceline.stacks.own_files import fill_placeholders

_FOLDER, _WRITTEN = "/etc/fenceline/variation", "/var/lib/fenceline/varied"
_COMMAND_TIMEOUT_S, _READ_TIMEOUT_S, _EFFECT_TIMEOUT_S = 600.0, 30.0, 60.0
_NO_EFFECT = "the variation had no effect"
#: Prints what a command may have changed on a member, besides the settings of its cluster software.
_PRINT_STATE = """{
find /etc /usr /opt -xdev ! -type d ! -name '*.pyc' -printf '%p %C@\\n'
find /srv /var/lib -name '*.conf' -printf '%p %C@\\n'
sysctl -a -r '^(net|vm)[.]|panic|watchdog' | grep -v _count; lsmod | cut -d' ' -f1; cat /proc/mounts
systemctl list-units --plain --no-legend --type=service --state=running
ip -br address; ip link; ip route; ip rule; nft -s list ruleset; iptables -S; tc qdisc
} 2>/dev/null | sha256sum"""

_Settings = dict[str, dict[str, str]]


class VariedCluster:
    """The variation of ``cluster``, which may be empty, and the settings that its software reports."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._topology = cluster, cluster.topology
        self._variation = self._topology.variation
        self._settings: _Settings = {}

    @cached_property
    def _plan(self) -> Reconfiguration:
        try:
            return reconfiguration(self._topology) if self._variation.settings else Reconfiguration({})
        except ValueError as error:
            raise FaultError(f"{_NO_EFFECT}: {error}") from error

    def _files(self, node: str, bmc_password: str) -> dict[str, str]:
        files = self._variation.files_of(node) | self._plan.files.get(node, {})
        return {path: fill_placeholders(self._topology, text, bmc_password) for path, text in files.items()}

    def seed(self, node: str, seed: SeedDisk) -> None:
        """Make the first boot of ``node`` write its varied files last, and note those that it had already."""
        lines = []
        for number, (path, text) in enumerate(self._files(node, self._cluster.bmc_password).items()):
            seed.add(new := f"{_FOLDER}/{number}", text, 0o600)
            file, mode = shlex.quote(path), 755 if text.startswith("#!") else 644
            lines += [
                f"[ -e {file} ] && echo had {file} >>{_WRITTEN}; cmp -s {new} {file} && echo same {file} >>{_WRITTEN}",
                f"if [ -e {file} ]; then cat {new} >{file}; else install -Dm {mode} {new} {file}; fi",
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
        for command in self._plan.commands:
            self._run(members[0], command.script, command.shown[0])
            cluster.clock.sleep(command.settle_s)
        has_own_commands = bool(self._variation.commands or self._variation.member_commands)
        before = self._read() if has_own_commands else {}
        for script in self._variation.commands:
            self._run_with_effect(script, members[:1])
        for script in self._variation.member_commands:
            self._run_with_effect(script, members)
        if self._plan.commands or has_own_commands:
            cluster.waits.healthy(self._topology.form_deadline)
        if any(self._plan.expected.values()):
            with contextlib.suppress(FaultError):
                cluster.poll(self._has_settings, _EFFECT_TIMEOUT_S, "the settings", FaultError, interval_s=5.0)
            for problem in self._differences():
                raise FaultError(f"{_NO_EFFECT}: {problem}")
        if has_own_commands:
            self._settings = self._read()
            self._check_description(before)

    def record(self) -> None:
        """Write into the log the settings that the software of the user's own cluster, or of a varied one, reported."""
        if not self._settings and self._topology.stack.runs_own_configuration:
            self._settings = self._read()
        values: dict[str, list[str]] = {}
        for settings in self._settings.values():
            for path, value in settings.items():
                values.setdefault(path, []).append(value)
        joined = {path: ", ".join(dict.fromkeys(each)) for path, each in values.items()}
        if public := {path: value for path, value in joined.items() if _is_public(path, value)}:
            self._cluster.log.add(SettingsRead(settings=public))

    def _run(self, node: str, script: str, name: str) -> None:
        try:
            self._cluster.session(node).run(script, within=_COMMAND_TIMEOUT_S)
        except CommandFailed as error:
            raise FaultError(f"{_NO_EFFECT}: `{name}` failed on {node}: {error.detail or error.message}") from error

    def _run_with_effect(self, script: str, nodes: tuple[str, ...]) -> None:
        def state() -> tuple[_Settings, list[str]]:
            return self._read(), [self._cluster.session(node).run(_PRINT_STATE, within=120).out for node in nodes]

        before = state()
        for node in nodes:
            self._run(node, script, script)
        if state() == before:
            raise FaultError(
                f"{_NO_EFFECT}: `{script}` changed no setting of the cluster, program, configuration file, unit, "
                "kernel parameter or network rule"
            )

    def _check_files(self) -> None:
        """Raise FaultError if a varied file has been replaced, or was the same wherever it existed."""
        notes: list[str] = []
        for node in self._topology.nodes:
            if not (files := self._files(node, self._cluster.bmc_password)):
                continue
            checks = (
                f"cmp -s {_FOLDER}/{number} {shlex.quote(path)} || echo lost {number}"
                for number, path in enumerate(files)
            )
            lines = self._cluster.session(node).run("\n".join([f"cat {_WRITTEN}", *checks])).out.splitlines()
            for path in (path for number, path in enumerate(files) if f"lost {number}" in lines):
                raise FaultError(f"{_NO_EFFECT}: {path} on {node} was replaced or hidden while the cluster started")
            notes += lines
        for path in dict.fromkeys(place[place.index("/") :] for place in self._variation.files):
            if 0 < notes.count(f"had {path}") == notes.count(f"same {path}"):
                raise FaultError(f"{_NO_EFFECT}: {path} had this content already")

    def _read(self) -> _Settings:
        """Return each member's settings by their full paths, without those of a product that does not answer."""
        result: _Settings = {}
        for node in self._topology.cluster_nodes:
            result[node] = {}
            for product in configurations(self._topology):
                with contextlib.suppress(FencelineError, ValueError):
                    settings = product.read(partial(self._output, node))
                    result[node] |= {full_path(product, name): value for name, value in settings.items()}
        return result

    def _output(self, node: str, script: str) -> str:
        return self._cluster.session(node).run(script, within=_READ_TIMEOUT_S).out

    def _has_settings(self) -> bool:
        self._settings = self._read()
        return not any(self._differences())

    def _differences(self) -> Iterator[str]:
        for node, expected in self._plan.expected.items():
            found = self._settings[node]
            for path, value in expected.items():
                product = ".".join(path.split(".")[:2])
                if not any(each.startswith(f"{product}.") for each in found):
                    yield f"{node} does not report its {product}"
                elif not _is_same(found.get(path, ""), value):
                    yield f"{path} is {found.get(path) or 'not set'} on {node}, instead of {value or 'not set'}"

    def _check_description(self, before: _Settings) -> None:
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


def _is_same(found: str, wanted: str) -> bool:
    if re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", found) and re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", wanted):
        return float(found) == float(wanted)
    return (found or "false").casefold() == (wanted or "false").casefold()


def _is_public(path: str, value: str) -> bool:
    """Return whether a setting may be published. Free text may be a command line with a password."""
    setting: Mapping[str, object] = {"parameters": {path.rpartition(".")[2]: value}}
    return bool(re.fullmatch(r"[\w.:;/+-]*(, [\w.:;/+-]+)*", value)) and masked(setting) == setting
