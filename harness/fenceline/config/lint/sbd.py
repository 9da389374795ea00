"""SBD: its disks, its times, and whether it runs."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.fence_devices import is_sbd
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import parse_seconds

_PILL = "all networks of the active node are cut, those to its disks too"
_HASTY = 3.0  # s; 5 is usual
#: What people write between disks; a semicolon is right.
_BETWEEN = r"[;,\s]+"


@rule("sbd-msgwait", "sbd(8): msgwait is at least 2 x the watchdog's timeout", _PILL)
def message_wait(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The pill is taken for swallowed while the watchdog has not fired yet."""
    short = [(disk, values) for disk, values in config.sbd_dump if {"watchdog", "msgwait"} <= values.keys()
             and int(values["msgwait"].value) < 2 * int(values["watchdog"].value)]
    if short:
        watchdog, wait = short[0][1]["watchdog"].value, short[0][1]["msgwait"].value
        places = [values[word].location for _, values in short for word in ("watchdog", "msgwait")]
        yield diagnostic_at(*places, message=f"msgwait {wait} s is less than 2 x watchdog {watchdog} s: the survivor takes over "
                               f"{wait} s after the pill, while a node that can't read it is reset up to {watchdog} s "
                               "after it lost its disk")


@rule("sbd-watchdog-short", "sbd(8): the watchdog's timeout is longer than a path takes to fail", _PILL)
def hasty(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node resets itself as its disk is late for a moment."""
    told = [(values["watchdog"].value, values["watchdog"].location) for _, values in config.sbd_dump
            if "watchdog" in values]
    if not told and config.sbd_settings:
        told = [(words[0], config.sbd_settings.at(line)) for line, words in config.sbd_settings.all(
            "sbd_watchdog_timeout") if words]
    short = [(value, place) for value, place in told if 0 < (parse_seconds(value) or 0.0) < _HASTY]
    if short:
        yield diagnostic_at(*(place for _, place in short), message=f"the watchdog fires after {short[0][0]} s: a node whose disk is "
                                                      "late for as long resets itself")


@rule("sbd-disks", "sbd(8): one disk or three", _PILL)
def disks(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two disks have no majority; without any, two nodes can't tell who is lost."""
    told = config.sbd_settings
    lines = told.all("sbd_device") if told else []
    found = [one for _, words in lines for one in re.split(_BETWEEN, " ".join(words)) if one]
    uses = config.cib is not None and (any(is_sbd(one) for one in config.cib.devices)
                                         or config.cib.has_watchdog)
    lists = [(line, part) for line, words in lines for part in " ".join(words).split(";") if re.search(
        r"[,\s]/dev/", part.strip())]
    if lists:
        yield diagnostic_at(told.at(lists[0][0]), message=f"{lists[0][1].strip()}: that is one disk's name, as semicolons separate "
                                            "them: sbd does not start")
    elif twice := sorted({one for one in found if found.count(one) > 1}):
        yield diagnostic_at(told.at(lines[0][0]), message=f"{', '.join(twice)} is there twice: one disk that counts as two: when it "
                                            "is lost there is no majority")
    elif len(found) == 2:
        yield diagnostic_at(told.at(lines[0][0]), message="two disks: when one is lost there is no majority; one or three")
    elif told is not None and not found and uses and config.is_two_node:
        yield diagnostic_at(told.at(told.lines[0][0] if told.lines else 1),
                 message="no disk, and two nodes without a quorum device: neither can know that it is the one to reset")
    for one in config.cib.resources if config.cib is not None else ():
        if (word := next((word for word in ("device", "path") if one.value(word) in found), "")):
            yield diagnostic_at(told.at(lines[0][0]), one.parameters[word][1],
                     message=f"{one.value(word)} is SBD's, and {one.id} has its data on it: each destroys what the other "
                          "writes")


@cib_rule("sbd-watchdog-timeout", "Pacemaker Explained, cluster options: stonith-watchdog-timeout; sbd(8)", SHOWN_BY_HANG)
def diskless(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Without a disk a lost node is taken for reset after a time that must be longer than its watchdog's."""
    told, settings = config.option("stonith-watchdog-timeout"), config.sbd_settings
    wait = (parse_seconds(told.value) if told else None) or 0.0
    lines = settings.all("sbd_watchdog_timeout") if settings else []
    watchdog = (parse_seconds(lines[-1][1][0]) if lines and lines[-1][1] else None) or 5.0
    if settings is None or any(settings.all("sbd_device")) or config.cib.devices:
        return
    device = config.corosync.last("quorum", "device", "sync_timeout") if config.corosync else None
    patience = float(device.value) / 1000 if device and device.value.isdigit() else 30.0
    if config.has_quorum_device and watchdog <= patience and lines:
        yield diagnostic_at(settings.at(lines[-1][0]), *([device.location] if device else []),
                 message=f"SBD_WATCHDOG_TIMEOUT {watchdog:g} s is not longer than the {patience:g} s for which the quorum "
                      "device may think about a new membership (sync_timeout): nodes reset themselves meanwhile")
    if told is not None and 0 < wait <= watchdog:
        yield diagnostic_at(told.location, *(settings.at(line) for line, _ in lines[-1:]),
                 message=f"stonith-watchdog-timeout {wait:g} s is not longer than the watchdog's {watchdog:g} s: a lost "
                      "node is taken for reset before it is; twice as long is right")
    elif config.cib.has_watchdog and not wait:
        yield diagnostic_at(told.location if told else config.cib.source.at(1),
                 message="SBD without a disk, and no stonith-watchdog-timeout: nobody is fenced, and nothing recovered")


@cib_rule("sbd-not-running", "Pacemaker Explained, cluster options: have-watchdog is set by SBD when it runs", SHOWN_BY_HANG)
def not_running(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device that sends pills which nobody swallows."""
    told = config.option("have-watchdog")
    if told is not None and not config.cib.is_on("have-watchdog", True):
        wait = config.option("stonith-watchdog-timeout")
        if wait is not None and re.search(r"[1-9]", wait.value):
            yield diagnostic_at(wait.location, told.location, message=f"stonith-watchdog-timeout is {wait.value}, and sbd does not run "
                                                  "(have-watchdog is false): Pacemaker ends itself on every node")
        for one in config.cib.devices:
            if is_sbd(one):
                yield diagnostic_at(told.location, one.location, message=f"{one.id} sends pills, and have-watchdog is false: sbd does not "
                                                     "run on the nodes, so that nobody swallows them")


@rule("sbd-settings", "sbd(8): SBD_DEVICE, SBD_PACEMAKER", _PILL)
def settings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Disks that nobody prepared, or a daemon that does not look at Pacemaker."""
    told = config.sbd_settings
    prepared = {disk for disk, _ in config.sbd_dump}
    for line, words in told.all("sbd_device") if told else ():
        strange = [one for one in re.split(_BETWEEN, " ".join(words)) if one and one not in prepared]
        # one disk may have several names; where others are called the same, this one has another
        if strange and len(strange) < len(prepared):
            yield diagnostic_at(told.at(line), message=f"{', '.join(strange)}: sbd dump has no header of it (but of "
                                         f"{', '.join(sorted(prepared))}): sbd does not start, or has a disk less")
        moving = [one for one in re.split(_BETWEEN, " ".join(words))
                  if re.fullmatch(r"/dev/(sd[a-z]+|vd[a-z]+|dm-)\d*", one)]
        if moving:
            yield diagnostic_at(told.at(line), message=f"{', '.join(moving)}: disks get such a name in the order in which they are "
                                         "found: after a start it may be another one; /dev/disk/by-id has one that "
                                         "stays")
        own = {one for one in re.split(_BETWEEN, " ".join(words)) if one}
        for device in config.cib.devices if config.cib else ():
            its = {one for one in re.split(r"[;,\s]+", device.value("sbd_device") or device.value("devices")) if one}
            if is_sbd(device) and its and own and its != own:
                yield diagnostic_at(next(device.parameters[word][1] for word in ("sbd_device", "devices") if word in
                              device.parameters), told.at(line),
                         message=f"{device.id} writes to {' '.join(sorted(its))}, and the nodes read "
                              f"{' '.join(sorted(own))}: nobody swallows the pill")
    for line, words in told.all("sbd_pacemaker") if told else ():
        if words and words[0].lower() in ("no", "false", "0", "off"):
            yield diagnostic_at(told.at(line), message="SBD_PACEMAKER is off: the watchdog does not look at Pacemaker: a node that "
                                         "lost its disk resets itself though it is whole, and one that lost its quorum "
                                         "goes on")
