"""DRBD's own files: what drbdadm refuses, and what throws data away by itself."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.source.cib_view import short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REPLICATION_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.corosynclinks import addresses_of
from fenceline.config.convert.drbd import devices_of
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.storage import DrbdResource, drbd_resources, mounted_devices

#: What after-sb-* and rr-conflict may say that drops one side's writes without asking.
_DROPS = re.compile(r"discard-(younger-primary|older-primary|least-changes|node-\S+|local|remote)|violently(-as0p)?")


def _of_hosts(block: Directive) -> Iterator[tuple[str, str, str, str, Directive]]:
    """(word, host, volume, value, directive) of what a host can have once: addresses, minors, disks."""
    hosts = [on for on in block.all("on") if on.body is not None]
    for host in hosts:
        volumes = [host, *host.all("volume"), block, *block.all("volume")]
        for word in ("device", "disk"):
            for outer in volumes:
                for told in outer.all(word):
                    if told.body is None and told.value and told.words[-1] not in ("none", "/dev/null"):
                        value = re.sub(r"^/dev/drbd|minor\s+", "", told.words[-1])
                        yield word, host.value, _volume(outer), value, told
        for outer in volumes:
            for told in outer.all("meta-disk"):
                if "internal" not in told.words:
                    yield "meta-disk", host.value, _volume(outer), "".join(told.words[1:]), told
        for told in host.all("address"):
            yield "address", host.value, "", told.words[-1], told


def _volume(block: Directive) -> str:
    """" volume 1", where ``block`` is that; what stands in none is of the volume 0."""
    return f" volume {block.value}" if block.name == "volume" and block.value != "0" else ""


def _ends(connection: Directive) -> list[str]:
    """The hosts that a ``connection`` joins; their addresses may stand in its paths."""
    return [short_name(end.words[1]) for outer in (connection, *connection.all("path")) for end in outer.all("host")
            if len(end.words) > 1]


def _says(block: Directive, host: Directive, word: str) -> bool:
    """Whether the resource ``block`` says ``word`` of ``host``; a section of that name is something else."""
    places = (block, host, *block.all("volume"), *host.all("volume"))
    return any(told.body is None for outer in places for told in outer.all(word))


@rule("drbd-refuses", "drbdadm(8): conflicting use of an address, a device or a disk", SHOWN_BY_POWER_LOSS)
def refused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources, or volumes, that have the same port, minor or disk on one host."""
    seen: dict[tuple[str, str, str], tuple[str, str]] = {}
    told: dict[str, tuple[str, str]] = {}
    for one in drbd_resources(config):
        if one.is_stacked:
            continue
        for word, host, volume, value, directive in _of_hosts(one.block):
            own = one.block.value + volume
            name, place = seen.setdefault((word, host, value), (own, one.file.at(directive)))
            if name != own:
                told.setdefault(one.file.at(directive), (place, (
                    f"{name} and {own} have the same {word} on {host} ({directive.words[-1]}): drbdadm "
                    "refuses both")))
    for place, (first, text) in told.items():
        yield diagnostic_at(place, first, message=text)
    for one in drbd_resources(config):
        hosts = [] if one.is_stacked else [on for on in one.block.all("on") if on.body is not None]
        apart = any(map(_ends, one.block.all("connection")))
        for word in ("device", "disk", *(() if apart else ("address",))):
            if missing := [host for host in hosts if not _says(one.block, host, word)]:
                yield diagnostic_at(*(one.file.at(host) for host in missing), one.file.at(one.block),
                         message=f"{one.block.value}: no {word} of {' and '.join(host.value for host in missing)}: "
                              "drbdadm refuses it")
        for address in (told for on in hosts for told in on.all("address")):
            port = re.search(r":(\d+)$", address.words[-1])
            if port is None or not 0 < int(port[1]) < 65536:
                yield diagnostic_at(one.file.at(address), message=f"{one.block.value}: {address.value} has no port from 1 to 65535: "
                                                    "drbdadm refuses it")


@rule("drbd-drops-writes", "drbd.conf(5), after-sb-0pri, after-sb-1pri, after-sb-2pri, rr-conflict", SHOWN_BY_REPLICATION_LOSS)
def drops(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """After a split brain one side's records are thrown away, and nobody is asked."""
    places: dict[str, str] = {}
    for one in drbd_resources(config):
        for file, told in one.all(("net",), "after-sb-0pri", "after-sb-1pri", "after-sb-2pri", "rr-conflict"):
            if _DROPS.fullmatch(told.value):
                places.setdefault(file.at(told), f"{told.name} {told.value}")
    for place, words in places.items():
        # while nobody is primary many a guide lets it choose
        yield diagnostic_at(place, is_note=words.startswith("after-sb-0pri"),
                 message=f"{words}: after a split brain the records of one side are thrown away, and nobody is asked "
                      "which")


@rule("drbd-primary-at-boot", "drbd.conf(5), become-primary-on: not with a cluster manager", SHOWN_BY_REJOIN)
def at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who is promoted is decided twice: by the cluster, and by DRBD's own start."""
    places = dict.fromkeys((file.at(told), told.value) for one in drbd_resources(config)
                           for file, told in one.all(("startup",), "become-primary-on"))
    clustered = config.cib is None or any(one.type == "drbd" for one in config.cib.resources)
    for place, value in places if clustered else ():
        yield diagnostic_at(place, message=f"become-primary-on {value}: DRBD's own start promotes what the cluster is to promote: a "
                             "node that boots may be primary beside the one that serves")


@rule("drbd-other-address", "drbd.conf(5), address: of the host in whose section it is", SHOWN_BY_POWER_LOSS)
def other_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Hosts with each other's addresses, as the nodelist has them."""
    nodes = nodes_of(config.corosync) if config.corosync else []
    owners = {address: short_name(name.value) for node in nodes if (name := node.last("name", "name:"))
              for address in addresses_of(node).values()}
    links = {address: link for node in nodes for link, address in addresses_of(node).items()}
    every = [(one, [(on, address) for on in one.block.all("on") if (address := on.last("address"))])
             for one in drbd_resources(config) if not one.is_stacked]
    yield from _unlike([(one, told) for one, told in every if len({_host(address) for _, address in told}) == len(told)
                        and not any(_host(address) in owners for _, address in told)])
    for one, told in every:
        ways = [links.get(_host(address), "") for _, address in told]
        if all(ways) and len(set(ways)) > 1:
            # who is in a network by himself; of two the later one
            odd = min(reversed(range(len(ways))), key=lambda index: ways.count(ways[index]))
            yield diagnostic_at(one.file.at(told[odd][1]), *(one.file.at(address) for _, address in told),
                     message=f"{one.block.value}: {told[odd][1].words[-1]} is in another network than the other node's "
                          "address: they hardly connect, or when either network is lost they don't")
        wrong = [on.value for on, address in told
                 if owners.get(_host(address), short_name(on.value)) != short_name(on.value)]
        if len(wrong) > 1:
            yield diagnostic_at(*(one.file.at(address) for on, address in told if on.value in wrong),
                     message=f"{one.block.value}: {' and '.join(wrong)} have each other's addresses: they never connect")


def _unlike(every: list[tuple[DrbdResource, list[tuple[Directive, Directive]]]]) -> Iterator[Diagnostic]:
    """What one resource says of the nodes' addresses, and another one denies, where no nodelist has them."""
    seen: dict[str, tuple[str, str]] = {}
    ways: dict[tuple[str, str], tuple[str, str]] = {}
    for one, told in every:
        wrong = []
        for (on, address), (_, other) in zip(told, reversed(told), strict=True):
            host, place = seen.setdefault(_host(address), (short_name(on.value), one.file.at(address)))
            # whom the same peer finds in its own network elsewhere
            near, where = ways.setdefault((short_name(on.value), _host(other)), (_net(address), one.file.at(address)))
            if host != short_name(on.value) or (near == _net(other) != _net(address)):
                wrong.append((one.file.at(address), place if host != short_name(on.value) else where, address))
        if wrong:
            yield diagnostic_at(*(place for place, _, _ in wrong), *(place for _, place, _ in wrong),
                     message=f"{one.block.value}: {' and '.join(_host(address) for _, _, address in wrong)}: another "
                          "resource knows the node by another address: the two hardly connect")


def _net(address: Directive) -> str:
    return _host(address).rpartition(".")[0]


def _host(address: Directive) -> str:
    """What an ``address`` of DRBD names, without its port."""
    return re.sub(r":\d+$", "", address.words[-1])


@rule("drbd-fenced-by-old-script", "drbd-utils, scripts/crm-fence-peer.sh: it reads the disks' states in /proc/drbd, "
      "where DRBD 9 has none", SHOWN_BY_REPLICATION_LOSS)
def old_script(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD 9 with the handler of 8.4: it bans nobody, and says that it failed."""
    places: dict[str, list[str]] = {}
    for one in drbd_resources(config):
        if one.value(("net", "disk"), "fencing") not in ("resource-only", "resource-and-stonith"):
            continue  # nobody calls it
        is_9 = any(True for on in one.block.all("on") for _ in on.all("node-id")) or any(
            True for _ in one.block.all("connection-mesh"))
        for file, told in one.all(("handlers",), "fence-peer")[-1:] if is_9 else ():
            if re.search(r"/crm-fence-peer\.sh\b", told.value):
                places.setdefault(file.at(told), []).append(one.block.value)
    for place, names in places.items():
        yield diagnostic_at(place, message=f"{', '.join(names)}: crm-fence-peer.sh is of DRBD 8.4, and this is DRBD 9: it finds no "
                             "state of the disks, and bans nobody; crm-fence-peer.9.sh does")


@rule("drbd-stacked-wrong", "DRBD user's guide, Creating a three-node setup: stacked-on-top-of, address", SHOWN_BY_POWER_LOSS)
def stacked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An upper resource that can't follow the lower one."""
    known = [one.block.value for one in drbd_resources(config)]
    there = floating_addresses(config)
    for one in drbd_resources(config):
        for block in one.block.all("stacked-on-top-of"):
            address = block.last("address")
            ip = re.sub(r":\d+$", "", address.words[-1]) if address else ""
            if block.value not in known:
                yield diagnostic_at(one.file.at(block), message=f"{one.block.value}: there is no resource {block.value} (but "
                                                  f"{', '.join(name for name in known if name != one.block.value)})")
            elif there and ip and ip not in there:
                yield diagnostic_at(one.file.at(address), message=f"{one.block.value}: {ip} is no address that moves "
                                                    f"({', '.join(sorted(there))}): after a failover the third place "
                                                    "hears nobody")


@rule("drbd-lower-disk", "DRBD user's guide: a file system is made and mounted on the DRBD device", SHOWN_BY_REPLICATION_LOSS)
def lower(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The disk under the mirror is mounted, or offered to others: nothing is copied to the other node."""
    disks = {told.words[-1]: one.block.value for one in drbd_resources(config) if not one.is_stacked
             for outer in (one.block, *one.block.all("on", "volume")) for told in outer.all("disk")
             if told.body is None}
    below = {block.value for one in drbd_resources(config) for block in one.block.all("stacked-on-top-of")}
    lower = {device: one.block.value for one in drbd_resources(config) if one.block.value in below
             for device in devices_of(one.block)}
    resources = config.cib.resources if config.cib else []
    units = [(one.value("path"), "", one.parameters["path"][1]) for one in resources
             if one.type == "iSCSILogicalUnit" and "path" in one.parameters]
    for device, _, place in (*mounted_devices(config), *units):
        if device in lower:
            yield diagnostic_at(place, message=f"{device} is used, on which another DRBD resource is stacked ({lower[device]}): "
                                 "nothing that is written there is copied to the third place")
        if device in disks:
            yield diagnostic_at(place, message=f"{device} is used, which is the disk under the DRBD resource {disks[device]}: "
                                 "nothing that is written there is copied to the other node")


@rule("drbd-not-connected", "drbd.conf(5), DRBD 9: node-id, connection-mesh, connection", SHOWN_BY_POWER_LOSS)
def not_connected(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Of three replicas two that never hear each other, or that have one number."""
    for one in (one for one in drbd_resources(config) if not one.is_stacked):  # joined by the hosts below them
        hosts = {short_name(word): on for on in one.block.all("on") if on.body is not None for word in on.words[1:]}
        seen: dict[str, Directive] = {}
        for on in hosts.values():
            told = on.last("node-id")
            first = seen.setdefault(told.value, told) if told is not None else None
            if first is not told:
                yield diagnostic_at(one.file.at(told), one.file.at(first),
                         message=f"{one.block.value}: two nodes have the node-id {told.value}: drbdadm refuses it")
        meshes = [told for mesh in one.block.all("connection-mesh") for told in mesh.all("hosts")]
        ties = [(told, list(map(short_name, told.words[1:]))) for told in meshes]
        ties += [(way, _ends(way)) for way in one.block.all("connection")]
        for told, names in ties:
            strange = [name for name in names if name not in hosts]
            # a section that is called otherwise than the member is told by itself
            if strange and not (set(strange) <= set(config.members) and set(hosts) - set(config.members)):
                yield diagnostic_at(one.file.at(told), message=f"{one.block.value}: {', '.join(strange)} has no section (but "
                                                 f"{', '.join(hosts)}): drbdadm refuses it")
        if len(hosts) < 3 or any(set(names) - hosts.keys() for _, names in ties):
            continue
        missing = [f"{left} and {right}" for left, right in combinations(hosts, 2)
                   if not any({left, right} <= set(names) for _, names in ties)]
        if missing:
            yield diagnostic_at(*(one.file.at(told) for told, _ in ties or [(one.block, [])]),
                     message=f"{one.block.value}: no connection between {', '.join(missing)}: what one writes the other "
                          "never gets")
