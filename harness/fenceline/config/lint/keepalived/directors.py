"""Rules for keepalived's interfaces, sync groups, check commands and virtual servers.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from difflib import get_close_matches
from pathlib import PurePosixPath

from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS
from fenceline.config.lint.addresses import floating_addresses, ipv4_network
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.keepalived.vrrp_instances import Instance, find_script, instances
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig


def _addresses(instance: Instance) -> list[tuple[str, str]]:
    """Return each virtual address of ``instance``, with its prefix length, and its location."""
    return [(address.name, instance.file.at(address)) for address in instance.block.inside(*ADDRESS_BLOCKS)]


def _instance_network(instance: Instance) -> ipaddress.IPv4Network | None:
    """Return the network of the instance's first address that has a prefix length."""
    return next((ipv4_network(text) for text, _ in _addresses(instance) if re.fullmatch(r"[\d.]+/\d+", text)), None)


def _source_address(instance: Instance) -> ipaddress.IPv4Address | None:
    try:
        return ipaddress.IPv4Address(instance.option("unicast_src_ip") or instance.option("mcast_src_ip"))
    except ValueError:
        return None


def _interface_prefix(name: str) -> str:
    """Return the naming scheme of an interface, such as ``eth``, ``ens`` or ``bond``."""
    return re.sub(r"[\d.]+.*", "", name)


@rule(
    "keepalived-networks-differ",
    "keepalived.conf(5), vrrp_instance: interface; RFC 5798: a virtual router belongs to one network",
    SHOWN_BY_POWER_LOSS,
)
def check_same_network(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The directors run one virtual router on different interfaces or networks."""
    for name, peers in instances(config).items():
        first, *others = peers
        for other in others:
            interface, first_interface = other.option("interface"), first.option("interface")
            network = _instance_network(first)
            sources = _source_address(first), _source_address(other)
            # Different hardware may name the same interface by another scheme.
            is_same_scheme = _interface_prefix(interface) == _interface_prefix(first_interface)
            both_have_interface = interface and first_interface
            if both_have_interface and is_same_scheme and interface != first_interface:
                yield diagnostic_at(
                    other.at("interface"),
                    first.at("interface"),
                    message=(
                        f"{name}: this director uses {interface}, but the other uses {first_interface}: they miss "
                        "each other's adverts, or put the addresses in different networks"
                    ),
                )
            elif network and all(sources) and (sources[0] in network) != (sources[1] in network):
                outlier = other if sources[0] in network else first
                yield diagnostic_at(
                    outlier.at("unicast_src_ip", "mcast_src_ip"),
                    message=(
                        f"{name}: {_source_address(outlier)} is not in {network}, where the other director and the "
                        "addresses are: the addresses are unreachable after a failover"
                    ),
                )


@rule("keepalived-duplicate-address", "keepalived.conf(5), virtual_ipaddress", SHOWN_BY_REJOIN)
def check_duplicate_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two VRRP instances of one director manage the same address."""
    seen: dict[tuple[int, str], tuple[str, str]] = {}
    for name, peers in instances(config).items():
        for instance in peers:
            for address, location in _addresses(instance):
                first_name, first_location = seen.setdefault(
                    (id(instance.file), address.partition("/")[0]), (name, location)
                )
                if first_location != location and first_name != name:
                    yield diagnostic_at(
                        location,
                        first_location,
                        message=(
                            f"{address.partition('/')[0]} is in both {first_name} and {name}: when one of them "
                            "moves, the address disappears or is held twice"
                        ),
                    )


@rule(
    "keepalived-preempt-delay-ignored",
    "keepalived.conf(5), preempt_delay: the initial state must be BACKUP",
    SHOWN_BY_REJOIN,
)
def check_preempt_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """preempt_delay has no effect, because the initial state is MASTER."""
    for name, peers in instances(config).items():
        for instance in peers:
            if instance.is_master and instance.block.last("preempt_delay") is not None:
                yield diagnostic_at(
                    instance.at("preempt_delay"),
                    message=f"{name}: preempt_delay with the initial state MASTER: keepalived clears it, and takes "
                    "the addresses back as soon as the lost node returns",
                )


@rule(
    "lvs-address-not-a-vip",
    "keepalived.conf(5), virtual_server: its address must be a virtual address",
    SHOWN_BY_POWER_LOSS,
)
def check_virtual_server_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server has an address that no director holds."""
    floating = floating_addresses(config)
    static = {
        address.name.partition("/")[0] for file in config.keepalived for address in file.root.inside("static_ipaddress")
    }
    for file in config.keepalived:
        for server in file.root.all("virtual_server"):
            address = server.words[1] if len(server.words) > 1 else ""
            if re.fullmatch(r"\d+(\.\d+){3}", address) and floating and address not in floating | static:
                yield diagnostic_at(
                    file.at(server),
                    message=(
                        f"virtual_server {address}: no instance has this address (found: "
                        f"{', '.join(sorted(floating))}): nothing answers there"
                    ),
                )


@rule("keepalived-sync-group-unknown-member", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def check_sync_group_members(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A sync group names an undefined VRRP instance."""
    known = {block.value for file in config.keepalived for block in file.root.all("vrrp_instance")}
    for file in config.keepalived:
        for group in file.root.all("vrrp_sync_group"):
            for member in group.inside("group"):
                if member.name not in known:
                    yield diagnostic_at(
                        file.at(member),
                        message=(
                            f"{group.value}: vrrp_instance {member.name} is not defined (defined: "
                            f"{', '.join(sorted(known))}): the intended instance does not move with the others"
                        ),
                    )


@rule("keepalived-sync-group-single-member", "keepalived.conf(5), vrrp_sync_group", SHOWN_BY_REJOIN)
def check_single_member_sync_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A sync group has one member, while another instance that prefers the same director is in no group."""
    preferred_director = {
        name: id(max(peers, key=lambda instance: instance.priority).file) for name, peers in instances(config).items()
    }
    for file in config.keepalived:
        groups = [
            (group, {member.name for member in group.inside("group")}) for group in file.root.all("vrrp_sync_group")
        ]
        ungrouped = {block.value for block in file.root.all("vrrp_instance")} - {
            name for _, members in groups for name in members
        }
        for group, members in groups:
            ungrouped = {
                name
                for name in ungrouped
                if preferred_director.get(name) in {preferred_director.get(member) for member in members}
            }
            if len(members) == 1 and ungrouped:
                yield diagnostic_at(
                    *(file.at(directive) for block in group.all("group") for directive in (block, *(block.body or ()))),
                    file.at(group),
                    message=(
                        f"{group.value} contains only {' '.join(members)}: nothing moves with it, and "
                        f"{' and '.join(sorted(ungrouped))} may be on the other director"
                    ),
                )


#: Shell syntax that makes a command fail: no shell interprets it, so the command gets it as arguments. pidof is
#: not listed: `pidof a || exit 1` still finds a.
_NEEDS_SHELL = re.compile(
    r"(?:\S*/)?(?!(?:ba|da|k|z)?sh\s)(?:\S+\s.*(`|\$\()|(?:ps|killall|pgrep|curl|wget|nc|ping|"
    r"netstat|ss|test|cat|echo|grep|mysql(?:admin)?)\s.*\s(\|\|?|&&|;)\s)"
)
_DISRUPTIVE_COMMAND = re.compile(
    r"(?:\S*/)?(?:killall|pkill)\s(?!(?:.*\s)?-(?:0|s\s?0)\b)|"
    r"(?:\S*/)?(?:systemctl\s(?:\S+\s)*(?:restart|stop)\b|service\s\S+\s(?:restart|stop)\b)"
)
#: Commands with which a script can fail, or stop keepalived, before it reaches its last line.
_MAY_FAIL_EARLY = re.compile(r"\bexit\s+([1-9]|\$|\"\$)|\bset\s+-\w*e|\bexec\b|\bkill\b|\bsystemctl\s+stop")


def _commands(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """Yield the command of each vrrp_script and its location."""
    for file in config.keepalived:
        for block in file.root.all("vrrp_script"):
            for directive in block.all("script"):
                yield " ".join(directive.words[1:]), file.at(directive)


def _check_scripts(config: SourceConfig) -> Iterator[tuple[str, str, InputFile | None]]:
    """Yield each vrrp_script's path, the location of its command, and the script if it is among the input files."""
    for file in config.keepalived:
        for block in file.root.all("vrrp_script"):
            command = block.last("script")
            path = next((token for token in command.value.split() if "/" in token), "") if command else ""
            yield path, file.at(command or block), find_script(config, path)


@rule("keepalived-broken-check", "keepalived.conf(5), vrrp_script: a check fails by its exit code", SHOWN_BY_KILL)
def check_script_commands(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A health check can never fail, can never succeed, or disrupts the service that it checks."""
    for command, location in _commands(config):
        if match := _NEEDS_SHELL.match(command):
            yield diagnostic_at(
                location,
                message=(
                    f"{command}: since keepalived 1.3 no shell interprets the command, so {match[1] or match[2]} is "
                    "an ordinary argument and the check always fails: use sh -c '...'"
                ),
            )
        elif _DISRUPTIVE_COMMAND.match(command):
            yield diagnostic_at(
                location,
                message=f"{command}: each check stops the process that it should test"
                + (": it sends a signal other than 0" if "kill" in command else ""),
            )
    checks = list(_check_scripts(config))
    mentioned_files = {
        PurePosixPath(token).name
        for input_file in config.files
        for token in re.findall(r"/[\w./-]+", input_file.source.text)
    }
    haproxy_ports = {
        port
        for input_file in config.service_files
        for port in re.findall(r"^\s*bind\s+\S*:(\d+)", input_file.source.text, re.M)
    }
    for path, location, file in checks:
        name = PurePosixPath(path).name
        if file is None:
            similar = get_close_matches(
                name,
                [
                    input_file.basename
                    for input_file in config.service_files
                    if input_file.basename not in mentioned_files
                ],
                n=1,
                cutoff=0.75,
            )
            if similar and name:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{path}: this script is not among the input files, but the unused {similar[0]} is: a check "
                        "that cannot run always fails"
                    ),
                )
            continue
        lines = [
            (number, line.strip())
            for number, line in enumerate(file.source.text.splitlines(), 1)
            if line.strip() and not line.lstrip().startswith("#")
        ]
        if lines and lines[-1][1] == "exit 0" and not _MAY_FAIL_EARLY.search(file.source.text):
            command_locations = [other_location for _, other_location, other in checks if other is file]
            if location == command_locations[0]:  # Report the script once for all directors that run it.
                yield diagnostic_at(
                    file.source.at(lines[-1][0]),
                    *command_locations,
                    message=f"{file.basename} always exits with status 0: the check never fails",
                )
        for number, line in lines:
            port = re.search(r"https?://(?:127\.0\.0\.1|localhost):(\d+)", line)
            if port and haproxy_ports and port[1] not in haproxy_ports:
                yield diagnostic_at(
                    file.source.at(number),
                    location,
                    message=(
                        f"{file.basename} connects to port {port[1]}, but HAProxy listens on "
                        f"{', '.join(sorted(haproxy_ports))}: the check always fails"
                    ),
                )
