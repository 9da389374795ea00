"""The quorum device: what it refuses to start with, and its heuristics, by which a node tells how good it is."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.keepalived.health_checks import ADDRESS

_MAN = "corosync-qdevice(8)"
#: {a word: what may be said of it}
_VALUES = {"tls": ("on", "off", "yes", "no", "1", "0", "true", "false", "required"), "mode": ("on", "sync", "off")}
#: {a time of the heuristics: (that of the device, which must be longer, and what that is (ms) if nobody says)}
_TIMES = {"timeout": ("timeout", 10_000), "sync_timeout": ("sync_timeout", 30_000)}
_SHORTEST, _LONGEST = 1_000, 120_000


def _told(block: Directive, name: str) -> Directive | None:
    return block.last(name, f"{name}:")


def _devices(config: SourceConfig) -> Iterator[Directive]:
    """The device's section; what it says of its model is there."""
    for block in config.corosync.root.all("quorum") if config.corosync else ():
        yield from (one for one in block.all("device") if one.body is not None and _told(one, "model"))


@rule("quorum-device-refuses", f"{_MAN}: model, host, tls", SHOWN_BY_PARTITION)
def refuses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device that never starts: its vote is missing."""
    for device in _devices(config):
        corosync, model = config.corosync, _told(device, "model")
        if model.value != "net":
            yield diagnostic_at(corosync.at(model), message=f"there is no model {model.value}, but net: corosync-qdevice does not "
                                              "start")
            continue
        nets = list(device.all("net"))
        if nets and not any(_told(one, "host") for one in nets):
            yield diagnostic_at(corosync.at(nets[0]), message="the quorum device has no host: corosync-qdevice does not start")
        for one in (told for net in nets if (told := _told(net, "tls"))):
            if one.value.lower() not in _VALUES["tls"]:
                yield diagnostic_at(corosync.at(one), message=f"tls is {one.value}, and may be on, off or required: "
                                                "corosync-qdevice does not start")


@rule("quorum-device-uneven", f"{_MAN}, model net algorithms: ffsplit is for an even number of nodes", SHOWN_BY_POWER_LOSS)
def uneven(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One more vote, that more are needed for."""
    nodes = nodes_of(config.corosync) if config.corosync else []
    for device in _devices(config):
        how = next((told for net in device.all("net") if (told := _told(net, "algorithm"))), None)
        if len(nodes) % 2 and len(nodes) > 1 and (how is None or how.value == "ffsplit"):
            most = len(nodes) // 2 + 1
            yield diagnostic_at(config.corosync.at(how or device),
                     message=f"ffsplit with {len(nodes)} nodes: without the device {most} of them have quorum, with it "
                          f"{most} have it only while the device answers; lms is for an uneven number")


@rule("heuristics-say-nothing", f"{_MAN}, quorum.device.heuristics: mode, exec_NAME, timeout", SHOWN_BY_PARTITION)
def heuristics(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Commands that are never run, that always fail or never, or that are not waited for."""
    corosync = config.corosync
    moved, own = floating_addresses(config), node_addresses(config)
    for device, block in ((one, inner) for one in _devices(config) for inner in one.all("heuristics")):
        mode = _told(block, "mode")
        commands = [one for one in block.body or () if one.name.startswith("exec_")]
        if mode is not None and mode.value not in _VALUES["mode"]:
            yield diagnostic_at(corosync.at(mode), message=f"mode is {mode.value}, and may be on, sync or off: corosync-qdevice does "
                                             "not start")
        elif commands and (mode is None or mode.value == "off"):
            yield diagnostic_at(corosync.at(mode or block), *map(corosync.at, commands),
                     message="mode is off, as it is by default: the heuristics are never run")
        elif mode is not None and mode.value != "off" and not commands:
            yield diagnostic_at(corosync.at(mode), message=f"mode is {mode.value}, and there is no command (exec_NAME): in a split "
                                             "the device knows nothing of the network that clients use")
        for word, (longer, usual) in _TIMES.items():
            mine, its = _told(block, word), _told(device, longer)
            most = int(its.value) if its and its.value.isdigit() else usual
            if mine is None or not mine.value.isdigit():
                continue
            if int(mine.value) >= most:
                yield diagnostic_at(corosync.at(mine), *([corosync.at(its)] if its else []),
                         message=f"the heuristics may take {mine.value} ms, and the device waits {most} ms ({longer}): "
                              "when a command hangs, the vote is lost")
            elif not _SHORTEST <= int(mine.value) <= _LONGEST:
                yield diagnostic_at(corosync.at(mine), message=f"{word} {mine.value} ms: corosync-qdevice wants {_SHORTEST} to "
                                                 f"{_LONGEST} ms, and does not start")
        for one in commands:
            program, asked = one.words[1] if len(one.words) > 1 else "", ADDRESS.findall(one.value)
            if program.lstrip("\"'")[:1] != "/":
                yield diagnostic_at(corosync.at(one), message=f"{program or 'nothing'} is no path: corosync-qdevice does not look "
                                                "for commands: this one always fails")
            elif asked and all(address in moved or address in own or address.startswith("127.") for address in asked):
                yield diagnostic_at(corosync.at(one), message=f"{' '.join(asked)} is the cluster's own: who has it always reaches "
                                                "it, and says nothing of the network")
