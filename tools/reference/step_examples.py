"""Concrete examples of steps, made by filling in the groups of their regular expressions."""

from __future__ import annotations

import re
from typing import Any

from fenceline.scenario.feature_checks import display_text

#: A named group, which may contain one level of other groups.
_GROUP = re.compile(r"\(\?P<(?P<name>\w+)>(?P<body>(?:[^()]|\([^()]*\))*)\)")
#: The body of a group that is a choice between fixed words.
_CHOICE = re.compile(r"[a-z0-9 -]+(?:\|[a-z0-9 -]+)+")

#: The example value of each group, by the group's name. Other groups are taken for numbers.
_VALUES = {
    "topology": "web-iscsi",
    "service": "web",
    "daemon": "corosync",
    "lun": "data",
    "site": "A",
    "named": "iscsid",
    "resource": "r0",
    "drbd": "r0",
    "unit": "pdu-a",
    "pinged": "client",
    "package": "corosync",
    "key": "maintenance-mode",
    "value": "true",
    "invariant": "single mount",
    "why": "the only disk is gone",
    "profile": "network",
    "fault": "power-off",
    "parameters": "node=rs-01",
    "moment": "fencing starts",
    "later_moment": "the standby has the VIP",
    "step_text": "the storage network of the standby is cut",
    "command": "systemctl is-active corosync",
    "pattern": "fail(ed|ure)",
    "primitive": "web-daemon",
    "status": "3",
    "seconds": "30",
    "delay": "200",
    "jitter": "50",
    "period": "2",
    "interval": "2",
    "after": "0.5",
    "down": "2",
    "up": "5",
    "size": "1000",
    "kbit": "1000",
    "first": "2048",
    "seed": "1",
    "votes": "5",
    "rounds": "4",
    "burst": "5",
    "workload": "shop",
    "rate": "200",
    "nth": "99th",
    "milliseconds": "50",
}
_NUMBER = "10"

#: Values for the steps in which the general ones would be unrealistic, by a distinctive part of the step's text.
_SPECIAL_VALUES = {
    "between site": {"other": "B"},
    "Patroni's setting": {"key": "ttl", "value": "30"},
    "relocates to": {"node": "the standby"},
    "is moved to": {"node": "the standby"},
    "answers for": {"node": "the standby"},
    "primary of": {"node": "the standby"},
    "secondary of": {"node": "the standby"},
    "the replica of": {"node": "the standby"},
    "split brain of": {"node": "the standby"},
    "is frozen on": {"node": "the standby"},
    "is written through": {"node": "the standby"},
    "the connection to": {"node": "node remote1"},
    "both hear": {"node": "the second standby"},
    "by hand": {"by": "the standby", "node": "the active node"},
    "lost sight of": {"other": "the standby", "node": "the active node"},
    "the interface of": {"networks": "service network"},
    "delivered every": {"period": "500"},
    "nodes at a time": {"count": "2", "seconds": "120"},
    "has recovered": {"seconds": "120"},
    "and runs for": {"seconds": "1"},
    "the throughput": {"percent": "90"},
    "% busy": {"percent": "80"},
    "of the memory": {"percent": "80"},
}


def _pattern(definition: Any) -> str | None:
    regex = getattr(definition.parser, "regex", None)
    return regex.pattern if regex else None


def example(definition: Any) -> str:
    """Return a step text, without its keyword, that matches one of pytest-bdd's step definitions."""
    pattern = _pattern(definition)
    if pattern is None:
        return definition.parser.name
    text = display_text(definition)
    special = {
        name: value for part, values in _SPECIAL_VALUES.items() if part in text for name, value in values.items()
    }
    nodes = iter(("the active node", "the standby"))

    def fill(group: re.Match[str]) -> str:
        name, body = group["name"], group["body"]
        if name in special:
            return special[name]
        if _CHOICE.fullmatch(body):
            return body.partition("|")[0]
        if body.startswith("the DC|"):  # the pattern for a node
            return next(nodes)
        if "heartbeat|service" in body:  # the pattern for a network
            return "heartbeat network"
        return _VALUES.get(name, _NUMBER)

    filled = _GROUP.sub(fill, pattern).removesuffix("$").replace('"?', "").replace("\\", "")
    return re.sub(r"(?<![\d.])1 seconds\?", "1 second", filled).replace("seconds?", "seconds")
