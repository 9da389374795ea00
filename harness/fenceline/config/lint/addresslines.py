"""Addresses that nobody brings, as the line that says them can't be taken as it is."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig

_LONGEST = 15  # characters of an interface's label, in the kernel
#: Words after which an address is no second one.
_TAKES_ONE = ("broadcast", "brd", "peer", "netmask", "mask")


@rule("address-ignored", "keepalived.conf(5), virtual_ipaddress: one a line, with what belongs to it", SHOWN_BY_POWER_LOSS)
def of_directors(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """keepalived reports what it does not take, and starts without it."""
    for file in config.keepalived:
        for line in (line for block in file.root.all("vrrp_instance")
                     for line in block.inside("virtual_ipaddress", "virtual_ipaddress_excluded")):
            for before, word in zip(line.words, line.words[1:], strict=False):
                if before == "label" and len(word) > _LONGEST:
                    yield diagnostic_at(file.at(line), message=f"the label {word} is longer than {_LONGEST} characters: keepalived "
                                                 f"leaves {line.name} away")
                elif before not in _TAKES_ONE and _is_address(word):
                    yield diagnostic_at(file.at(line), message=f"{word} is the second address of the line: keepalived takes the "
                                                 "first alone, and nobody has the other")


def _is_address(word: str) -> bool:
    try:
        return bool(ipaddress.ip_interface(word))
    except ValueError:
        return False


@cib_rule("label-too-long", "ocf_heartbeat_IPaddr2(7): iflabel", SHOWN_BY_POWER_LOSS)
def of_agents(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The agent counts the interface's name, too."""
    for one in config.cib.resources:
        label = f"{one.value('nic')}:{one.value('iflabel')}"
        if one.type == "IPaddr2" and one.value("iflabel") and label.count(":") == 1 and len(label) > _LONGEST:
            yield diagnostic_at(one.parameters["iflabel"][1],
                     message=f"{one.id}: the label {label} is longer than {_LONGEST} characters: it never starts")
