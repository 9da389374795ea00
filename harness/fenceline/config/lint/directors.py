"""keepalived: what two directors must have alike to be one, and what an instance loses to its own words."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from difflib import get_close_matches
from pathlib import PurePosixPath

from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.lint.addresses import floating_addresses, ipv4_network
from fenceline.config.lint.keepalived.vrrp_instances import Instance, instances, script_of


def _addresses(one: Instance) -> list[tuple[str, str]]:
    """(the address with its mask, its place) of an instance."""
    return [(address.name, one.file.at(address)) for address in one.block.inside(*MOVES)]


def _own_network(one: Instance) -> ipaddress.IPv4Network | None:
    """The network of its first address that says its mask."""
    return next((ipv4_network(text) for text, _ in _addresses(one) if re.fullmatch(r"[\d.]+/\d+", text)), None)


def _source(one: Instance) -> ipaddress.IPv4Address | None:
    try:
        return ipaddress.IPv4Address(one.word("unicast_src_ip") or one.word("mcast_src_ip"))
    except ValueError:
        return None


def _scheme(name: str) -> str:
    """``eth``, ``ens``, ``bond``: how a machine calls its cards."""
    return re.sub(r"[\d.]+.*", "", name)


@rule("directors-apart", "keepalived.conf(5), vrrp_instance: interface; RFC 5798: a virtual router is of one network",
      SHOWN_BY_POWER_LOSS)
def apart(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One virtual router in two networks."""
    for name, told in instances(config).items():
        first, *others = told
        for other in others:
            here, there = other.word("interface"), first.word("interface")
            network = _own_network(first)
            sources = _source(first), _source(other)
            # machines of another make call the same card otherwise
            if here != there and here and there and _scheme(here) == _scheme(there):
                yield diagnostic_at(other.at("interface"), first.at("interface"),
                         message=f"{name}: on {here} here and on {there} there: the two do not hear each other, or have "
                              "the addresses in another network")
            elif network and all(sources) and (sources[0] in network) != (sources[1] in network):
                strange = other if sources[0] in network else first
                yield diagnostic_at(strange.at("unicast_src_ip", "mcast_src_ip"),
                         message=f"{name}: {_source(strange)} is not in {network}, where the other director "
                              "and the addresses are: after a failover nobody reaches them")


@rule("tracks-no-card", "keepalived.conf(5), track_interface: an interface that is down is a fault", SHOWN_BY_POWER_LOSS)
def no_card(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An interface that is called as on another machine: kernels that say ens3 have no eth0."""
    for one in (one for told in instances(config).values() for one in told):
        mine = _scheme(one.word("interface"))
        for card in one.block.inside("track_interface"):
            if {mine[:2], _scheme(card.name)[:2]} == {"en", "et"}:
                yield diagnostic_at(one.file.at(card), message=f"{one.block.words[1]} is on {one.word('interface')} and tracks "
                                                 f"{card.name}: if there is none, it is a fault from the start, and "
                                                 "nobody has the addresses")


@rule("address-in-two-instances", "keepalived.conf(5), virtual_ipaddress", SHOWN_BY_REJOIN)
def address_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address that two instances of one director move."""
    seen: dict[tuple[int, str], tuple[str, str]] = {}
    for name, told in instances(config).items():
        for one in told:
            for text, place in _addresses(one):
                first, there = seen.setdefault((id(one.file), text.partition("/")[0]), (name, place))
                if there != place and first != name:
                    yield diagnostic_at(place, there, message=f"{text.partition('/')[0]} is in {first} and in {name}: when one of "
                                                "them moves, the address is gone, or is there twice")


@rule("preempt-delay-void", "keepalived.conf(5), preempt_delay: the initial state must be BACKUP", SHOWN_BY_REJOIN)
def void(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """preempt_delay is cleared where the initial state is MASTER."""
    for name, told in instances(config).items():
        for one in told:
            if one.is_master and one.block.last("preempt_delay") is not None:
                yield diagnostic_at(one.at("preempt_delay"),
                         message=f"{name}: preempt_delay with the initial state MASTER: keepalived clears it, and takes "
                              "the addresses back as soon as the lost node returns")


@rule("virtual-server-elsewhere", "keepalived.conf(5), virtual_server: one of the addresses that move", SHOWN_BY_POWER_LOSS)
def server_elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server at an address that no director ever has."""
    there = floating_addresses(config)
    fixed = {address.name.partition("/")[0] for one in config.keepalived
             for address in one.root.inside("static_ipaddress")}
    for one in config.keepalived:
        for server in one.root.all("virtual_server"):
            address = server.words[1] if len(server.words) > 1 else ""
            if re.fullmatch(r"\d+(\.\d+){3}", address) and there and address not in there | fixed:
                yield diagnostic_at(one.at(server), message=f"virtual_server {address}: no instance has this address (but "
                                              f"{', '.join(sorted(there))}): nobody answers there")


@rule("sync-group-unknown", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def group_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A member that is called otherwise: it moves alone."""
    known = {block.value for one in config.keepalived for block in one.root.all("vrrp_instance")}
    for one in config.keepalived:
        for group in one.root.all("vrrp_sync_group"):
            for member in group.inside("group"):
                if member.name not in known:
                    yield diagnostic_at(one.at(member), message=f"{group.value}: there is no vrrp_instance {member.name} (but "
                                                  f"{', '.join(sorted(known))}): it does not move with the others")


@rule("sync-group-alone", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def group_alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group of one, and another instance that prefers the same director moves without it."""
    best = {name: id(max(told, key=lambda one: one.priority).file) for name, told in instances(config).items()}
    for one in config.keepalived:
        groups = [(group, {member.name for member in group.inside("group")})
                  for group in one.root.all("vrrp_sync_group")]
        left = {block.value for block in one.root.all("vrrp_instance")} - {name for _, told in groups for name in told}
        for group, told in groups:
            left = {name for name in left if best.get(name) in {best.get(member) for member in told}}
            if len(told) == 1 and left:
                yield diagnostic_at(*(one.at(part) for block in group.all("group") for part in (block, *(block.body or ()))),
                         one.at(group),
                         message=f"{group.value} has {' '.join(told)} alone: nothing moves with it, and "
                              f"{' and '.join(sorted(left))} may be on the other director")


#: What only a shell understands, and who fails when it is told such words; `pidof a || exit 1` finds a all the same.
_FOR_A_SHELL = re.compile(r"(?:\S*/)?(?!(?:ba|da|k|z)?sh\s)(?:\S+\s.*(`|\$\()|(?:ps|killall|pgrep|curl|wget|nc|ping|"
                          r"netstat|ss|test|cat|echo|grep|mysql(?:admin)?)\s.*\s(\|\|?|&&|;)\s)")
_KILLS = re.compile(r"(?:\S*/)?(?:killall|pkill)\s(?!(?:.*\s)?-(?:0|s\s?0)\b)|"
                    r"(?:\S*/)?(?:systemctl\s(?:\S+\s)*(?:restart|stop)\b|service\s\S+\s(?:restart|stop)\b)")


def _commands(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """(the command of a vrrp_script, its place)"""
    for one in config.keepalived:
        for block in one.root.all("vrrp_script"):
            for told in block.all("script"):
                yield " ".join(told.words[1:]), one.at(told)


def _checks(config: SourceConfig) -> Iterator[tuple[str, str, InputFile | None]]:
    """(a vrrp_script, where its command stands, the script that it runs, if that was handed over)"""
    for one in config.keepalived:
        for block in one.root.all("vrrp_script"):
            command = block.last("script")
            path = next((word for word in command.value.split() if "/" in word), "") if command else ""
            yield path, one.at(command or block), script_of(config, path)


@rule("check-of-nothing", "keepalived.conf(5), vrrp_script: a check fails by its exit code", SHOWN_BY_KILL)
def of_nothing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check that can't fail, asks where nobody listens, or runs a script of another name."""
    for command, place in _commands(config):
        if match := _FOR_A_SHELL.match(command):
            yield diagnostic_at(place, message=f"{command}: since keepalived 1.3 no shell reads it, and {match[1] or match[2]} is a "
                                 "word like any other: the check always fails (sh -c '...' has one)")
        elif _KILLS.match(command):
            yield diagnostic_at(place, message=f"{command}: each check ends what it should look at" + (
                ": it sends a signal that is not 0" if "kill" in command else ""))
    checks = list(_checks(config))
    used = {PurePosixPath(word).name for one in config.files for word in re.findall(r"/[\w./-]+", one.source.text)}
    listens = {port for one in config.service_files for port in re.findall(r"^\s*bind\s+\S*:(\d+)", one.source.text, re.M)}
    for path, place, file in checks:
        name = PurePosixPath(path).name
        if file is None:
            near = get_close_matches(name, [one.basename for one in config.service_files if one.basename not in used], 1, 0.75)
            if near and name:
                yield diagnostic_at(place, message=f"{path}: no such script was handed over, but {near[0]}, which nobody runs: a "
                                     "check that can't be run always fails")
            continue
        lines = [(number, line.strip()) for number, line in enumerate(file.source.text.splitlines(), 1)
                 if line.strip() and not line.lstrip().startswith("#")]
        if lines and lines[-1][1] == "exit 0" and not re.search(
                r"\bexit\s+([1-9]|\$|\"\$)|\bset\s+-\w*e|\bexec\b|\bkill\b|\bsystemctl\s+stop", file.source.text):
            whole = [there for _, there, other in checks if other is file]
            if place == whole[0]:  # once, for all directors that run it
                yield diagnostic_at(file.source.at(lines[-1][0]), *whole,
                         message=f"{file.basename} always ends with 0: the check never fails")
        for number, line in lines:
            port = re.search(r"https?://(?:127\.0\.0\.1|localhost):(\d+)", line)
            if port and listens and port[1] not in listens:
                yield diagnostic_at(file.source.at(number), place, message=f"{file.basename} asks port {port[1]}, where HAProxy does not "
                                                             f"listen (but {', '.join(sorted(listens))}): the check "
                                                             "always fails")


@rule("real-server-wrong", "keepalived.conf(5), virtual_server: lb_kind, real_server", SHOWN_BY_POWER_LOSS)
def real_servers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server that is the director itself, or is there twice; directors that forward otherwise."""
    kinds: dict[tuple[str, ...], tuple[str, str]] = {}
    for one in config.keepalived:
        for server in one.root.all("virtual_server"):
            seen: dict[tuple[str, ...], str] = {}
            for real in server.all("real_server"):
                place = one.at(real)
                if real.words[1:2] == server.words[1:2]:
                    yield diagnostic_at(place, message=f"{' '.join(real.words)} is the virtual server itself: requests go round in "
                                         "a circle")
                elif seen.setdefault(real.words, place) != place:
                    yield diagnostic_at(place, seen[real.words], message=f"{' '.join(real.words)} is there twice: keepalived drops "
                                                           "one, and a server that was meant gets no clients")
            told = server.last("lb_kind", "lvs_method")
            kind, there = kinds.setdefault(server.words, (told.value.upper() if told else "",
                                                          one.at(told or server)))
            if told and kind != told.value.upper():
                yield diagnostic_at(one.at(told), there, message=f"{' '.join(server.words)}: {told.value} here, {kind or 'nothing'} "
                                                   "there: the real servers are set up for one of them")
