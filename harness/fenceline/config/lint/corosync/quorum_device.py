"""Rules for corosync-qdevice: its model, its algorithm and its heuristics."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_PARTITION, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.health_checks import ADDRESS
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.model import booleans

_MANUAL = "corosync-qdevice(8)"
#: {key: its valid values}
_VALID_VALUES = {"tls": (*booleans.QDEVICE.spellings, "required"), "mode": (*booleans.QDEVICE.spellings, "sync")}
#: {timeout of the heuristics: (timeout of the device, which must be longer; its default in ms)}
_TIMEOUT_LIMITS = {"timeout": ("timeout", 10_000), "sync_timeout": ("sync_timeout", 30_000)}
_MIN_TIMEOUT_MS, _MAX_TIMEOUT_MS = 1_000, 120_000


def _setting(block: Directive, name: str) -> Directive | None:
    return block.last(name, f"{name}:")


def _devices(config: SourceConfig) -> Iterator[Directive]:
    """Yield the ``quorum.device`` sections that name a model."""
    if not config.corosync:
        return
    for block in config.corosync.root.all("quorum"):
        yield from (device for device in block.all("device") if device.body is not None and _setting(device, "model"))


@rule(
    "quorum-device-ffsplit-odd-nodes",
    f"{_MANUAL}, model net algorithms: ffsplit is for an even number of nodes",
    SHOWN_BY_POWER_LOSS,
)
def check_ffsplit_node_count(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The quorum device uses ffsplit with an odd number of nodes, which makes quorum harder to reach."""
    if config.corosync is None:
        return
    nodes = nodes_of(config.corosync)
    for device in _devices(config):
        algorithm = next((setting for net in device.all("net") if (setting := _setting(net, "algorithm"))), None)
        if len(nodes) % 2 and len(nodes) > 1 and (algorithm is None or algorithm.value == "ffsplit"):
            majority = len(nodes) // 2 + 1
            yield diagnostic_at(
                config.corosync.at(algorithm or device),
                message=(
                    f"ffsplit with {len(nodes)} nodes: without the device, {majority} nodes have quorum. With it, "
                    f"{majority} nodes have quorum only while the device answers. Use lms for an odd number of nodes"
                ),
            )


@rule(
    "quorum-device-heuristics-ineffective",
    f"{_MANUAL}, quorum.device.heuristics: mode, exec_NAME, timeout",
    SHOWN_BY_PARTITION,
)
def check_ineffective_heuristics(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The heuristics of the quorum device never run, always give the same result, or have an invalid timeout."""
    corosync = config.corosync
    if corosync is None:
        return
    vips, fixed_addresses = floating_addresses(config), node_addresses(config)
    for device, block in ((section, inner) for section in _devices(config) for inner in section.all("heuristics")):
        mode = _setting(block, "mode")
        commands = [command for command in block.body or () if command.name.startswith("exec_")]
        if mode is not None and mode.value not in _VALID_VALUES["mode"]:
            yield diagnostic_at(
                corosync.at(mode),
                message=f"mode is {mode.value}, but must be on, sync or off: corosync-qdevice does not start",
            )
        elif commands and (mode is None or booleans.QDEVICE.is_false(mode.value)):
            yield diagnostic_at(
                corosync.at(mode or block),
                *map(corosync.at, commands),
                message="mode is off, which is the default: the heuristics never run",
            )
        elif mode is not None and not booleans.QDEVICE.is_false(mode.value) and not commands:
            yield diagnostic_at(
                corosync.at(mode),
                message=(
                    f"mode is {mode.value}, but there is no command (exec_NAME): in a partition, the device knows "
                    "nothing about the clients' network"
                ),
            )
        for key, (device_key, default_ms) in _TIMEOUT_LIMITS.items():
            timeout, device_timeout = _setting(block, key), _setting(device, device_key)
            limit_ms = int(device_timeout.value) if device_timeout and device_timeout.value.isdecimal() else default_ms
            if timeout is None or not timeout.value.isdecimal():
                continue
            if int(timeout.value) >= limit_ms:
                yield diagnostic_at(
                    corosync.at(timeout),
                    *([corosync.at(device_timeout)] if device_timeout else []),
                    message=(
                        f"the heuristics may take {timeout.value} ms, but the device waits only {limit_ms} ms "
                        f"({device_key}): when a command hangs, the vote is lost"
                    ),
                )
            elif not _MIN_TIMEOUT_MS <= int(timeout.value) <= _MAX_TIMEOUT_MS:
                yield diagnostic_at(
                    corosync.at(timeout),
                    message=(
                        f"{key} is {timeout.value} ms: corosync-qdevice requires {_MIN_TIMEOUT_MS} to "
                        f"{_MAX_TIMEOUT_MS} ms and does not start"
                    ),
                )
        for command in commands:
            program = command.words[1] if len(command.words) > 1 else ""
            targets = ADDRESS.findall(command.value)
            if program.lstrip("\"'")[:1] != "/":
                yield diagnostic_at(
                    corosync.at(command),
                    message=(
                        f"{program or 'an empty command'} is not an absolute path: corosync-qdevice does not search "
                        "PATH, so this command always fails"
                    ),
                )
            elif targets and all(
                address in vips or address in fixed_addresses or address.startswith("127.") for address in targets
            ):
                yield diagnostic_at(
                    corosync.at(command),
                    message=(
                        f"{' '.join(targets)} belongs to the cluster: the node that has the address always reaches "
                        "it, so the command does not test the network"
                    ),
                )
