"""Operations and constraints whose words do something else than was meant."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_MOVE, SHOWN_BY_TAKEOVER, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.cibvalues import INFINITY, is_true, points
from fenceline.config.lint.bonds import ANY_ROLE, is_local, is_storage
from fenceline.config.lint.needs import needs


@cib_rule("operation-twice", "Pacemaker Explained, resource operations: one of a name and interval", SHOWN_BY_TAKEOVER)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two monitors of one interval: one of them is never run. Those of two roles have a rule of their own."""
    for one in config.cib.resources:
        seen: dict[tuple[str, float, str], str] = {}
        for op in one.operations:
            key = op.name, op.interval, op.role.lower()
            if key in seen:
                yield diagnostic_at(op.location, seen[key], message=f"{one.id}: two operations {op.name} of the interval "
                                                   f"{op.interval:g} s: Pacemaker takes one of them")
            seen.setdefault(key, op.location)


def _needed(config: SourceConfig) -> set[tuple[str, str]]:
    """{(unit, the unit that it needs on its node)}: by paths and devices, and by orders after what is local."""
    cib = config.cib
    found = {(one.top_level_id, other.top_level_id) for one, other in needs(cib)}
    for told in cib.constraints("rsc_order"):
        if told.get("kind", "Mandatory").lower() == "mandatory" and told.get("score", "INFINITY") != "0":
            found |= {(then, first) for then, first in cib.dependencies(told) if is_local(cib, first)}
    return {(one, other) for one, other in found if one != other}


@cib_rule("apart-from-its-disk", "Pacemaker Explained, colocation: a negative score keeps apart", SHOWN_BY_TAKEOVER)
def apart(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A minus too many: what needs a disk may never be where that is."""
    cib = config.cib
    needed = _needed(config)
    for told in cib.constraints("rsc_colocation"):
        if points(told.get("score", "INFINITY")) < 0 and told.get("with-rsc-role").lower() not in (
                "slave", "unpromoted"):
            for one, other in cib.dependencies(told):
                if {(one, other), (other, one)} & needed:
                    yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {one} is kept away from {other} (score "
                                                f"{told.get('score')}), which it needs: it never works")


@cib_rule("colocation-other-way", "Pacemaker Explained, colocation: rsc is placed by where with-rsc is", SHOWN_BY_TAKEOVER)
def other_way(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The replica is promoted where its service already is, be it up to date there or not."""
    cib = config.cib
    pairs = {pair for told in cib.constraints("rsc_colocation") for pair in cib.dependencies(told)}
    for told in cib.constraints("rsc_colocation"):
        mine, its = cib.top_level_id_of(told.get("rsc")), cib.top_level_id_of(told.get("with-rsc"))
        if (told.get("rsc-role").lower() in ("master", "promoted") and cib.is_promotable(mine) and its in cib.primitives_in
                and its not in cib.clones and points(told.get("score", "INFINITY")) >= INFINITY
                # all of its instances know the same connections, and the firewall is where the address is
                and (its, mine) not in pairs and not any(one.type == "conntrackd" for one in cib.primitives_in[mine])):
            yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {mine} is promoted where {its} is, and not the other way "
                                        f"round: {its} is placed first, whether the data there is up to date or not")


@cib_rule("clone-follows-one", "Pacemaker Explained, colocation: rsc is placed by where with-rsc is", SHOWN_BY_TAKEOVER)
def follows(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A clone that is to be where a single resource is: it runs on that one node."""
    cib = config.cib
    for told in cib.constraints("rsc_colocation"):
        is_firm = points(told.get("score", "INFINITY")) >= INFINITY and told.get("rsc-role").lower() in ANY_ROLE
        for mine, its in cib.dependencies(told) if is_firm else ():
            if mine in cib.clones and its in cib.primitives_in.keys() - cib.clones.keys() and cib.meta_of(
                    cib.clones[mine]).get("clone-max", ("", ""))[0] != "1":
                yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: {mine} may only be where {its} is: one instance "
                                            "runs, and no other; the other way round is what was meant")


@cib_rule("order-one-way", "Pacemaker Explained, order: symmetrical", SHOWN_BY_MOVE)
def one_way(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Started in order, and stopped in any: the disk goes first."""
    cib = config.cib
    orders = cib.constraints("rsc_order")
    stops = {(cib.top_level_id_of(one.get("first")), cib.top_level_id_of(one.get("then"))) for one in orders
             if {"stop", "demote"} & {one.get("first-action"), one.get("then-action")}}
    for one in orders:
        if is_true({"symmetrical": (one.get("symmetrical"), "")}, "symmetrical", True) or one.get(
                "kind", "Mandatory").lower() != "mandatory" or one.get("first-action") in ("stop", "demote"):
            continue
        for then, first in cib.dependencies(one):
            if is_storage(cib, first) and (then, first) not in stops:
                yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: symmetrical is off: at a stop {first} does not wait "
                                           f"until {then} is down, which is on it")
                break


@cib_rule("order-of-no-action", "Pacemaker Explained, order: then-action is first-action by default", SHOWN_BY_TAKEOVER)
def no_action(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """``order o ms:promote fs``: the promotion of what is never promoted waits, and its start does not."""
    cib = config.cib
    for one in cib.constraints("rsc_order"):
        action, then = one.get("first-action").lower(), cib.top_level_id_of(one.get("then"))
        if action in ("promote", "demote") and then in cib.primitives_in and not one.get("then-action") and not \
                cib.is_promotable(then) and one.get("kind", "Mandatory").lower() != "optional":
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: no action is said of {one.get('then')}, so that it is "
                                       f"{action}, which {one.get('then')} never does: the order means nothing, and "
                                       f"{one.get('then')} starts before {one.get('first')} is promoted (:start is "
                                       "missing)")


@cib_rule("order-against-colocation", "Pacemaker Explained, constraints: who depends on another starts later",
          SHOWN_BY_TAKEOVER)
def against(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system that waits for what is placed by it."""
    cib = config.cib
    placed = {pair for one in cib.constraints("rsc_colocation") if points(one.get("score", "INFINITY")) > 0
              for pair in cib.dependencies(one)}
    needed = {(one.top_level_id, other.top_level_id) for one, other in needs(cib)}
    for one in cib.constraints("rsc_order"):
        for then, first in cib.dependencies(one):
            if first in cib.clones and then not in cib.clones:
                continue  # that a clone is placed so is told
            if (first, then) in placed and (then, first) not in placed and is_local(cib, then) and not is_local(
                    cib, first) and (first, then) not in needed and not cib.is_promotable(first) and not any(
                        re.search("clvm|dlm|lock|multipath|iscsi", part.type) for part in cib.primitives_in.get(first, ())):
                yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: {then} starts after {first}, which has to be where "
                                           f"{then} is: the order is the wrong way round, and {first} starts "
                                           "without it")
                break
