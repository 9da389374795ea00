"""haresources: who owns what, and in which order it starts; and ipfail, which moves it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import LineFile
from fenceline.config.convert.drbd import devices_of
from fenceline.config.formats.lvm_paths import parse_lvm_path

_ADDRESS = re.compile(r"(?:IPaddr2?::)?(\d+\.\d+\.\d+\.\d+)(?:/|::|$)")
#: What needs no file system, or is there for its sake.
_NO_SERVICE = re.compile(r"(Filesystem|LVM|drbddisk|drbdupper|IPaddr2?|IPv6addr|IPsrcaddr|MailTo|portblock|SendArp|"
                         r"Raid1|WinPopup|AudibleAlarm|Delay)(::|$)|\d+\.\d+\.\d+\.\d+|.*(iscsi|multipath|nfs-common|rpc|portmap)")


def _nodes(config: SourceConfig) -> tuple[set[str], list[set[str]]]:
    """(the nodes of ha.cf, what each of the others who should know them calls them)"""
    known = {name for one in config.ha_cf for _, words in one.all("node") for name in words}
    return known, [{words[2] for one in config.ha_cf for _, words in one.all("stonith_host") if words[1:2] == (
        "external/ipmi",) and len(words) > 2}, {one.node for one in config.ha_cf if one.node},
        {name for one in config.drbd for block in one.root.all("resource") for on in block.all("on")
         for name in on.words[1:]}, {words[0] for one in config.haresources for _, words in one.lines}]


def misspelt(config: SourceConfig) -> dict[str, str]:
    """{a node of ha.cf: what it is called by all who should know it} where these are another name each."""
    known, others = _nodes(config)
    found = {}
    for name in known - set().union(*others):
        near = {one for told in others for one in get_close_matches(name, told - known, 1, 0.6)}
        if len(near) == 1 and sum(near <= told for told in others) > 1:
            found[name] = near.pop()
    return found


@rule("node-misspelt", "ha.cf(5), node: as uname -n says", SHOWN_BY_POWER_LOSS)
def node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that all other files call otherwise."""
    for name, meant in misspelt(config).items():
        places = [one.at_word(line, name) for one in config.ha_cf for line, words in one.all("node") if name in words]
        yield diagnostic_at(*places, message=f"node {name}: all others call it {meant}: heartbeat does not start there, and this "
                               "node waits for one that there is not")
    known, others = _nodes(config)
    places = [one.at(line) for one in config.ha_cf for line, _ in one.all("node")]
    for name in sorted(set().union(*others) - known - set(misspelt(config).values())) if len(known) == 1 else ():
        if sum(name in told for told in others) > 1:
            yield diagnostic_at(*places, message=f"{name} is not among the nodes ({' '.join(known)}): heartbeat does not start "
                                   "there, and nobody takes over")


@rule("haresources-node", "heartbeat's documentation: haresources names a node as uname -n and ha.cf do", SHOWN_BY_NOTHING)
def unknown_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeat does not start with a node that ha.cf does not have."""
    known = {name.lower() for one in config.ha_cf for _, words in one.all("node") for name in words}
    meant = misspelt(config).values()
    places: dict[str, list[str]] = {}
    for one in config.haresources:
        for line, words in one.lines:
            if known and words[0].lower() not in known and words[0] not in meant:
                places.setdefault(words[0], []).append(one.at(line))
    for name, told in places.items():
        yield diagnostic_at(*told, message=f"{name} is none of ha.cf's nodes ({', '.join(sorted(known))}): heartbeat does not start "
                             "(Bad nodename in haresources)")


def _lines(config: SourceConfig) -> Iterator[tuple[LineFile, int, list[str]]]:
    """(the file, the line, what it starts from left to right) of each."""
    for one in config.haresources:
        for line, words in one.lines:
            yield one, line, list(words[1:])


@rule("haresources-order", "heartbeat's documentation: a line of haresources is started from left to right", SHOWN_BY_POWER_LOSS)
def out_of_order(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What is on a disk stands before it."""
    for file, line, words in _lines(config):
        for index, word in enumerate(words):
            device = word.split("::")[1] if word.startswith("Filesystem::") else ""
            later = next((other for other in words[index:] if (
                other.startswith("drbddisk") if device.startswith("/dev/drbd") else
                other.startswith("LVM::") and other[5:] in device.split("/"))), None) if device else None
            earlier = any(other.startswith("drbddisk") for other in words[:index])
            if later is not None and not earlier:
                yield diagnostic_at(file.at_word(line, word), message=f"{device} is mounted before {later}, which it is on")
            elif device.startswith("/dev/drbd") and not earlier:
                yield diagnostic_at(file.at_word(line, word),
                         message=f"{device} is mounted, and no drbddisk promotes it: the mount fails")
            elif device.startswith("/dev/drbd") and (owner := _resource_of(config, device)) and not {
                    "drbddisk", f"drbddisk::{owner}"} & set(words[:index]) and all(
                        other.partition("::")[2] in _resources(config) for other in words
                        if other.startswith("drbddisk::")):  # one that there is not is told
                yield diagnostic_at(file.at_word(line, word), message=f"{device} is of the DRBD resource {owner}, and another one is "
                                                        "promoted: the mount fails")
        mounts = [index for index, word in enumerate(words) if word.startswith("Filesystem::")]
        services = [index for index, word in enumerate(words) if not _NO_SERVICE.match(word)]
        if mounts and services and services[-1] < mounts[0]:
            yield diagnostic_at(file.at_word(line, words[services[-1]]),
                     message=f"{' and '.join(words[index] for index in services)} before "
                          f"{words[mounts[0]].split('::')[1]} is mounted, and nothing starts after it")


def _resources(config: SourceConfig) -> set[str]:
    return {block.value for one in config.drbd for block in one.root.all("resource")}


def _resource_of(config: SourceConfig, device: str) -> str:
    """The resource that DRBD's files say ``device`` is of."""
    return next((block.words[1] for one in config.drbd for block in one.root.all("resource")
                 if len(block.words) > 1 and device in devices_of(block)), "")


@rule("haresources-words", "heartbeat's documentation: what an agent is told stands behind :: each", SHOWN_BY_POWER_LOSS)
def words_of_agents(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A colon too few: two words are one for the agent."""
    for file, line, words in _lines(config):
        for word in words:
            agent, device, folder, *_ = [*word.split("::"), "", ""]
            if re.match(r"(Filesystem|drbddisk|LVM):[^:]", word) or (
                    agent == "Filesystem" and device and not folder.startswith("/")):
                yield diagnostic_at(file.at_word(line, word), message=f"{word}: each word for {word.partition(':')[0]} stands behind "
                                                        "two colons: it does not know its folder or device, and "
                                                        "never starts")


@rule("haresources-twice", "heartbeat's documentation: each resource stands in one line of haresources", SHOWN_BY_POWER_LOSS)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address that two nodes own, or that one has for itself."""
    seen: dict[tuple[int, str], int] = {}
    own = {words[1] for one in config.ha_cf for _, words in one.all("ucast") if len(words) > 1}
    for file, line, words in _lines(config):
        for address in sorted({match[1] for word in words if (match := _ADDRESS.match(word))}):
            if address in own:
                yield diagnostic_at(file.at_word(line, address), message=f"{address} is a node's own address (ucast): both have it "
                                                           "when the service is elsewhere")
            first = seen.setdefault((id(file), address), line)
            if first != line:
                yield diagnostic_at(file.at(line), file.at(first), message=f"{address} is in two lines: two nodes have it at once")


@rule("haresources-shared", "heartbeat's documentation: each resource stands in one line of haresources", SHOWN_BY_POWER_LOSS)
def shared(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What two lines have both: the one that moves takes it from the other."""
    seen: dict[tuple[int, str], int] = {}
    for file, line, words in _lines(config):
        told = {word: f"{word} is in two lines: when one of them moves it is stopped for the other as well"
                for word in words if not _NO_SERVICE.match(word)}
        for word in words:
            agent, device, folder, fstype, *_ = [*word.split("::"), "", "", "", ""]
            if agent == "Filesystem" and not fstype.startswith("nfs") and fstype not in CLUSTER_FILESYSTEMS:
                told[device] = f"{device} is in two lines: two nodes mount it at once, and destroy it"
                told[folder] = f"two file systems are mounted on {folder}: the later one hides the first"
        for what, text in told.items():
            first = seen.setdefault((id(file), what), line)
            if what and first != line:
                yield diagnostic_at(file.at_word(line, what), file.at_word(first, what), message=text)


@rule("haresources-volume-group", "heartbeat's documentation: LVM::GROUP before what is on it", SHOWN_BY_POWER_LOSS)
def group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A volume of a group that this line does not activate, though lines do so."""
    lines = list(_lines(config))
    for file, line, words in lines if any(word.startswith("LVM::") for _, _, told in lines for word in told) else ():
        groups = {word.split("::")[1] for word in words if word.startswith("LVM::")}
        for word in words:
            device = word.split("::")[1] if word.startswith("Filesystem::") else ""
            name = parse_lvm_path(device)[0]
            if name and name not in groups and not any(  # a disk in two lines is told
                    device in other for _, number, told in lines if number != line for other in told):
                yield diagnostic_at(file.at_word(line, word), message=f"{device} is mounted, and this line has no "
                                                        f"LVM::{name}: nobody activates the volume group")


@rule("ipfail-alone", "ha.cf(5): respawn ipfail; ping, ping_group", SHOWN_BY_NOTHING)
def ipfail(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Whose job is to look at ping nodes, and there is none."""
    for one in config.ha_cf:
        told = [line for line, words in one.all("respawn") if words and words[-1].endswith("/ipfail")]
        if told and not one.all("ping") and not one.all("ping_group"):
            yield diagnostic_at(one.at(told[0]), message="ipfail without a ping node: a node that its clients can't reach keeps the "
                                           "services")
        asked = [line for word in ("ping", "ping_group") for line, _ in one.all(word)]
        if asked and not told and config.haresources:
            yield diagnostic_at(one.at(asked[0]), message="a ping node, and no ipfail that looks at it: a node that clients can't "
                                            "reach keeps the services")


@rule("ping-itself", "ha.cf(5), ping: a machine outside of the cluster, as a router", SHOWN_BY_NOTHING)
def ping_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that looks at itself, or at the address that it moves, for whether clients reach it."""
    moved = {match[1] for _, _, words in _lines(config) for word in words if (match := _ADDRESS.match(word))}
    own = {words[1] for one in config.ha_cf for _, words in one.all("ucast") if len(words) > 1}
    for one in config.ha_cf:
        for line, words in (*one.all("ping"), *((line, words[1:]) for line, words in one.all("ping_group"))):
            for address in words:
                if address in own | moved | set(config.members):
                    whose = "the services' own address" if address in moved else "a node"
                    yield diagnostic_at(one.at(line), message=f"the ping node {address} is {whose}: it always answers the node that "
                                                "has it, and says nothing of the network")


@rule("no-such-key", "authkeys(5): auth NUMBER, and a line with that number", SHOWN_BY_NOTHING)
def no_key(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The key that is to be used is not there."""
    for one in config.authkeys:
        known = {words[0] for _, words in one.lines if words[0].isdigit()}
        if known and not one.all("auth"):
            yield diagnostic_at(one.at(one.lines[0][0]), message="no line says which key is used (auth 1): heartbeat does not start")
        for line, words in one.all("auth"):
            if words and words[0] not in known:
                yield diagnostic_at(one.at(line), message=f"there is no key {words[0]} (but {', '.join(sorted(known)) or 'none'}): "
                                            "heartbeat does not start")
