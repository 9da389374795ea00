"""Rules for keepalived settings whose value disables a feature or does harm.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

#: A command that runs a script in /tmp or /var/tmp, directly or through an interpreter. Reading a file there is fine.
_SCRIPT_IN_TMP = re.compile(r"[\"']?(\S*\b(sh|bash|dash|python\d?|perl)\s+)?/(var/)?tmp/")
_SLOW_ADVERT_S = 10.0  # the default is 1 s


@rule(
    "keepalived-harmful-value",
    "keepalived.conf(5): interface, accept, advert_int, script, enable_script_security",
    SHOWN_BY_POWER_LOSS,
)
def check_keepalived_harmful_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keepalived setting stops adverts or client traffic, slows the failover, or runs a script from /tmp."""
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance"):
            interface = block.last("interface")
            if interface is not None and interface.value == "lo":  # unicast adverts also use this interface
                yield diagnostic_at(
                    file.at(interface),
                    message="interface is lo: no other director receives the adverts, so all directors take the VIPs",
                )
            for directive in block.all("no_accept"):
                yield diagnostic_at(
                    file.at(directive),
                    message="no_accept drops all client traffic to the VIPs, unless the priority is 255",
                )
            for directive in block.all("advert_int"):
                if (interval_s := parse_seconds(directive.value) or 0.0) >= _SLOW_ADVERT_S:
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"advert_int is {directive.value}: it takes three intervals, {3 * interval_s:g} s, to "
                            "detect a lost director"
                        ),
                    )
        for directive in (directive for block in file.root.all("vrrp_script") for directive in block.all("script")):
            if _SCRIPT_IN_TMP.match(" ".join(directive.words[1:])):
                yield diagnostic_at(
                    file.at(directive),
                    message=(
                        f"{directive.value}: this directory is cleaned automatically, and any user can put a script "
                        "there for keepalived to run"
                    ),
                )
