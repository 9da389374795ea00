"""Links of Corosync that are told by networks and multicast groups (``interface``), not by a nodelist."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.source.cib_view import natural_number
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of
from fenceline.config.convert.blocks import Directive

#: How agents that speak to a cloud are called: awsvip, fence_gce.
_CLOUDS = re.compile(r"(fence_)?(aws|azure|gce|gcp|aliyun|ec2)")


def _links(config: SourceConfig) -> list[Directive]:
    return interfaces_of(config.corosync) if config.corosync else []


def _value(link: Directive, name: str) -> str:
    told = link.last(name, f"{name}:")
    return told.value if told is not None else ""


@rule("multicast-heard-by-none", "corosync.conf(5), interface: mcastaddr, ttl", SHOWN_BY_PARTITION)
def unheard(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group that is none, and messages that never leave the node."""
    for one in _links(config):
        group = _value(one, "mcastaddr")
        try:
            is_group = not group or ipaddress.ip_address(group).is_multicast
        except ValueError:
            continue  # that it is no address is told
        if not is_group:
            yield diagnostic_at(config.corosync.at(one.last("mcastaddr", "mcastaddr:")),
                     message=f"{group} is no multicast address (224.0.0.0 to 239.255.255.255): the nodes do not hear each "
                          "other")
        if _value(one, "ttl") == "0":
            yield diagnostic_at(config.corosync.at(one.last("ttl", "ttl:")),
                     message="ttl 0: what a node says does not leave it: no node hears another")


@cib_rule("multicast-in-a-cloud", "Azure, AWS, Google Cloud: virtual networks carry no multicast; corosync.conf(5), "
          "transport", SHOWN_BY_PARTITION)
def in_a_cloud(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeats for a group, in a network that leads only to machines."""
    told = config.corosync.last("totem", "transport") if config.corosync else None
    if told is not None and told.value.lower() == "udp" and any(
            _CLOUDS.match(one.type) for one in config.cib.primitives):
        yield diagnostic_at(told.location, message="transport udp is multicast, which no cloud's network carries: the nodes do not hear "
                                  "each other; udpu and knet need none")


@rule("rings-as-one", "corosync.conf(5), interface: bindnetaddr, mcastaddr, mcastport; rrp_mode", SHOWN_BY_LINK_LOSS)
def as_one(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two rings that are one, or that Corosync does not take."""
    corosync, links = config.corosync, _links(config)
    if corosync is None or nodes_of(corosync):  # what its addresses say is told
        return
    for one, other in combinations(links, 2):
        nets = [_value(link, "bindnetaddr") for link in (one, other)]
        groups = [(_value(link, "mcastaddr"), natural_number(_value(link, "mcastport") or "5405")) for link in (one, other)]
        places = corosync.at(other), corosync.at(one)
        if nets[0] and nets[0] == nets[1]:
            yield diagnostic_at(*places, message=f"both rings are in the network {nets[0]}: one switch, or one card, takes both")
        elif groups[0][0] and groups[0][0] == groups[1][0] and abs(groups[0][1] - groups[1][1]) < 2:
            yield diagnostic_at(*places, message=f"both rings use {groups[0][0]} and the ports {groups[0][1]} and {groups[1][1]}: "
                                   "each takes the one below it, too: what is said on one is heard on the other")
    rings = corosync.last("totem", "rrp_mode")
    if len(links) > 1 and (rings is None or rings.value not in ("active", "passive")):
        yield diagnostic_at(*([rings.location] if rings else []), corosync.at(links[1]),
                 message=f"{len(links)} rings, and no rrp_mode (active or passive): Corosync does not start")


@rule("votes-of-nobody", "votequorum(5): expected_votes, or a nodelist", SHOWN_BY_POWER_LOSS)
def of_nobody(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Neither the nodes are listed nor how many they are."""
    corosync = config.corosync
    if corosync and _links(config) and not nodes_of(corosync) and not corosync.last("quorum", "expected_votes"):
        told = corosync.last("quorum", "provider")
        if told is not None and told.value == "corosync_votequorum":
            yield diagnostic_at(told.location, message="there is no nodelist, and no expected_votes: Corosync does not know how many "
                                      "votes there are, and does not start")
