"""Groups that do not keep what a group promises, and constraints that are against it."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero

_WHY = {"ordered": "its members start at once, what needs a disk before that is mounted",
        "collocated": "its members may be on different nodes"}


@cib_rule("group-loose", "Pacemaker Explained, groups: ordered, collocated", SHOWN_BY_TAKEOVER)
def loose(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group whose members are not together, or in no order."""
    cib = config.cib
    for one in cib.root.walk():
        members = cib.primitives_in.get(one.get("id"), ()) if one.tag == "group" else ()
        meta = cib.meta_of(one) if len(members) > 1 else {}
        for word, why in _WHY.items():
            # addresses need nothing of each other
            if not is_true(meta, word, True) and not (word == "ordered" and all(
                    part.type in (*ADDRESS_AGENTS, "IPv6addr") for part in members)):
                yield diagnostic_at(meta[word][1], message=f"{one.get('id')}: {word} is off: {why}")


@cib_rule("against-its-group", "Pacemaker Explained, groups: together, and in their order", SHOWN_BY_TAKEOVER)
def against(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Members of one group that may not meet, or wait for one that comes later."""
    cib = config.cib
    for told in cib.constraints("rsc_colocation", "rsc_order"):
        is_order = told.tag == "rsc_order"
        one, other = (told.get(word) for word in (("then", "first") if is_order else ("rsc", "with-rsc")))
        group = next((members for name, members in cib.primitives_in.items() if name not in cib.clones
                      and {one, other} <= {part.id for part in members}), None)
        inside = next((name for name, part in ((one, other), (other, one)) if name != part and name not in cib.clones
                       and part in {member.id for member in cib.primitives_in.get(name, ())}), None)
        if inside and is_order and told.get("kind", "Mandatory") == "Mandatory" and told.get("score") != "0":
            yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {one} waits for {other}, and one of them is a part of the "
                                        "other: neither is ever done")
        if group is None or one == other:
            continue
        names = [part.id for part in group]
        if is_order and names.index(one) < names.index(other) and told.get("kind", "Mandatory") == "Mandatory" \
                and told.get("score", "INFINITY") != "0" and told.get("first-action") in ("", "start"):
            yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {one} waits for {other}, which comes later in their group: "
                                        "neither starts")
        elif not is_order and score_or_zero(told.get("score", "INFINITY")) <= -INFINITY:
            yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {one} may not be where {other} is, and both are in one "
                                        f"group: {names[max(names.index(one), names.index(other))]} never starts")
