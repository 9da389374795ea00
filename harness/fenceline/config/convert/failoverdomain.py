"""rgmanager's failover domains, as its fo_domain.c reads them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_LAST = 100  # the priority of who comes last


def is_set(domain: Element, word: str) -> bool:
    """Whether rgmanager takes the flag ``word`` of a failover domain for set: by its number (fo_domain.c)."""
    return re.match(r"\s*[+-]?0*[1-9]", domain.get(word)) is not None


def domain_of(draft: Draft, source: Source, service: Element, domains: Sequence[Element]) -> dict[str, Any]:
    """rgmanager's failover domain. Fail-back is its default: to an earlier node of an ordered one, and into one that is
    not restricted from a node outside of it."""
    name = service.get("domain")
    domain = next((one for one in domains if one.get("name").lower() == name.lower()), None) if name else None
    if domain is None:
        if name:
            draft.note(source.at(service.line), f"the failover domain {name} does not exist: any node")
        return {"ordered": False}
    nodes: list[tuple[int, str]] = []
    for one in domain.all("failoverdomainnode"):
        node = draft.known_node(one.get("name"))
        if node is None:
            draft.note(source.at(one.line), f"{one.get('name')} of the failover domain {name} is no clusternode")
        elif node not in [other for _, other in nodes]:
            told = one.get("priority", "0")
            rank = int(told) if re.fullmatch(r"\d{1,3}", told) and int(told) <= _LAST else 0
            if told not in ("0", str(rank)):
                draft.note(source.at(one.line), f"{one.get('name')}: priority {told}: it is from 1 to {_LAST}: "
                                                "rgmanager takes 0, which is before 1")
            nodes.append((rank, node))
    ordered = is_set(domain, "ordered")
    ranks = [rank for rank, _ in nodes]
    if ordered and len(nodes) > 1 and len(set(ranks)) < len(ranks):
        draft.note(source.at(domain.line), f"the failover domain {name}: nodes of the same priority are as good as "
                                           "each other there" + (": here too" if len(set(ranks)) == 1 else
                                                            "; here the first of them is better"))
        ordered = len(set(ranks)) > 1
    if ordered:
        nodes.sort(key=lambda pair: pair[0])
    restricted = is_set(domain, "restricted") and bool(nodes)
    leads_back = ordered or (not restricted and 0 < len(nodes) < len(draft.cluster_nodes))
    return {"nodes": [node for _, node in nodes], "ordered": ordered, "restricted": restricted,
            "failback": leads_back and not is_set(domain, "nofailback")}
