"""Who plays which role in a scenario, in a sentence's words: "the active node", "the storage host"."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from fenceline.core.errors import ClusterError
from fenceline.model.topology import Topology

#: Who decides for all members, as Pacemaker calls it (Designated Controller); only the cluster can tell who it is.
THE_DC = "the DC"
_ORDINALS = ("first", "second", "third", "fourth")


def roles(topology: Topology, service: str, active: str) -> dict[str, str]:
    """The node that each role means while ``active`` serves ``service``; nobody is the active one of a service that is
    active on all."""
    preferred = topology.preferred_nodes(service)
    if topology.services[service].active == "all":
        found = {f"the {ordinal} node": node for ordinal, node in zip(_ORDINALS, preferred, strict=False)}
    else:
        found = {"the active node": active, "the node that holds the VIP": active}
        others = [node for node in preferred if node != active]
        found |= zip(("the standby", "the second standby"), others, strict=False)
    for number, node in enumerate(topology.nodes_with("storage"), 1):
        found["the storage host" if number == 1 else f"the storage host {number}"] = node
    for ordinal, node in zip(_ORDINALS[:3], topology.nodes_with("real-server"), strict=False):
        found[f"the {ordinal} real server"] = node
    for role in ("client", "quorum-device"):
        for node in topology.nodes_with(role)[:1]:
            found[f"the {role.replace('-', ' ')}"] = node
    return found


def meant(words: str, known: Mapping[str, str], topology: Topology, serving: Callable[[str | None], str],
          holder: Callable[[str], str]) -> str:
    """The node that ``words`` mean: a role that is ``known``, ``the node that serves now`` (or ``serves "SERVICE"
    now``), which ``serving`` tells, ``the member with the connection to NODE``, its ``holder``, or ``node NAME``.

    Raises:
        ClusterError: no such role, node or service.
    """
    if words in known:
        return known[words]
    serves = re.fullmatch(r'the node that serves (?:"([^"]+)" )?now', words)
    if serves:
        if serves[1] is not None and serves[1] not in topology.services:
            raise ClusterError(f"no service {serves[1]!r}; there are {', '.join(topology.services)}")
        return serving(serves[1])
    connected = re.fullmatch(r"the member with the connection to (.+)", words)
    if connected:
        return holder(meant(connected[1], known, topology, serving, holder))
    match = re.fullmatch(r'(?:the )?node "?([A-Za-z0-9-]+)"?', words)
    if match and match[1] in topology.nodes:
        return match[1]
    raise ClusterError(f"{words!r} is no node here; say {', '.join(known)}, the node that serves now, "
                       f"or node NAME with one of {', '.join(topology.nodes)}")
