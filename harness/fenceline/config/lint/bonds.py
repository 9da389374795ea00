"""What must be together and in which order, said in one direction only."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.cib_view import Cib
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_TAKEOVER, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import score_or_zero
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.needs import HELPER_AGENTS

#: Who says nothing of the role means any instance; an address for readers may follow the others on purpose.
ANY_ROLE = ("", "started")
#: (what is promoted, what must wait for that, what happens where it does not)
_PROMOTED_FIRST = (("drbd", "Filesystem", "its first mount fails"),
                   *(("drbd", type_, "a replica's disk can't be opened yet") for type_ in (
                       "iSCSILogicalUnit", "LVM", "LVM-activate", "ZFS", "nvmet-namespace")),
                   ("pgsqlms", "IPaddr2", "the replica that is to be promoted finds itself at the address, and follows "
                                          "nobody"))


def is_local(cib: Cib, unit: str) -> bool:
    """Whether all of ``unit`` is work on a node itself, of use to nobody who is not there."""
    inside = cib.primitives_in.get(unit, ())
    return bool(inside) and all(one.type in STORAGE_AGENTS or one.type in ("IPaddr2", "IPaddr", "exportfs") for one in inside)


def is_storage(cib: Cib, unit: str) -> bool:
    """Whether all of ``unit`` is disks, or the locks of disks."""
    inside = cib.primitives_in.get(unit, ())
    return bool(inside) and all(one.type in STORAGE_AGENTS for one in inside)


def _words_of(cib: Cib, constraint: Element, end: str, word: str) -> dict[str, str]:
    """{unit: its ``word``, a role or an action}: all members of a set have that of the set; without sets that of the
    ``end`` alone."""
    return {cib.top_level_id_of(ref.get("id")): block.get(word) for block in constraint.all("resource_set")
            for ref in block.all("resource_ref")} or {cib.top_level_id_of(constraint.get(end)): constraint.get(f"{end}-{word}")}


def _is_of_others(cib: Cib, unit: str, together: dict[str, set[str]]) -> bool:
    """Whether ``unit`` is the address of a service elsewhere, which is asked over the network."""
    return all(one.type in ADDRESS_AGENTS for one in cib.primitives_in[unit]) and any(
        one.type not in (*STORAGE_AGENTS, *HELPER_AGENTS) for other in together.get(unit, ()) for one in cib.primitives_in.get(other, ()))


def _is_found_at(cib: Cib, web: str, other: str, together: dict[str, set[str]]) -> bool:
    """Whether clients find the web server ``web`` at the address of ``other``, as it has none of its own."""
    mine, its = (any(one.type in ADDRESS_AGENTS for name in (unit, *together.get(unit, ())) for one in cib.primitives_in.get(
        name, ())) for unit in (web, other))
    return its and not mine and web not in cib.clones and any(WEB_SERVER.match(one.type) for one in cib.primitives_in.get(web, ()))


@cib_rule("order-without-colocation", "Pacemaker Explained, constraints: an order says nothing of where", SHOWN_BY_TAKEOVER)
def order_alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What needs another is after it, and may be on another node."""
    cib = config.cib
    together = _linked(pair for one in cib.constraints("rsc_colocation") if score_or_zero(one.get("score", "INFINITY")) > 0
                       for pair in cib.dependencies(one))
    parted = _parted(cib)
    for one in cib.constraints("rsc_order"):
        if one.get("kind", "Mandatory").lower() != "mandatory" or one.get("score", "INFINITY") == "0":
            continue
        for then, first in cib.dependencies(one):
            # a clone may have died, or not be mounted yet, on one of the nodes
            runs = not _everywhere(cib, first) or (then not in cib.clones and any(
                part.type == "Filesystem" for part in cib.primitives_in[first]))
            needs = _is_found_at(cib, then, first, together) or (
                is_local(cib, first) and not _is_of_others(cib, first, together))
            if then != first and needs and runs and then in cib.primitives_in \
                    and first not in together.get(then, ()) and frozenset((then, first)) not in parted:
                yield diagnostic_at(cib.at(one), message=f"{one.get('then') or then} starts after {one.get('first') or first}, and "
                                           "no colocation keeps it on that node")
                break


@cib_rule("address-beside-nothing", "Pacemaker Explained, constraints: an order says nothing of where", SHOWN_BY_KILL)
def beside_nothing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address that waits for a cloned service, and stays where that died."""
    cib = config.cib
    together = _linked(pair for one in cib.constraints("rsc_colocation") if score_or_zero(one.get("score", "INFINITY")) >= 0
                       for pair in cib.dependencies(one))
    parted = _parted(cib)
    for one in cib.constraints("rsc_order"):
        for then, first in cib.dependencies(one):
            if frozenset((then, first)) in parted:
                continue
            inside = cib.primitives_in.get(first, ())
            mine = cib.primitives_in.get(then, ())
            is_address = then not in cib.clones and mine and all(part.type in ADDRESS_AGENTS for part in mine)
            if is_address and first in cib.clones and first not in together.get(then, ()) and any(
                    part.type not in (*STORAGE_AGENTS, "ping", "pingd") for part in inside):
                which = "the promoted instance" if cib.is_promotable(first) else "an instance"
                yield diagnostic_at(cib.at(one), message=f"{then} starts after {first}, and no colocation binds it to {which}: where "
                                           "that dies, the address stays, and nothing answers")
                continue
            near = [part.type for name in (first, *together.get(first, ())) for part in cib.primitives_in.get(name, ())]
            is_its_own = is_address and inside and first not in cib.clones and not is_local(cib, first)
            if is_its_own and then not in together and not set(near) & {*ADDRESS_AGENTS, *HELPER_AGENTS}:
                yield diagnostic_at(cib.at(one), message=f"{then} starts after {first}, which has no other address, and no "
                                           "colocation keeps the two on one node: where the address is, nothing may "
                                           "answer")


@cib_rule("address-anywhere", "Pacemaker Explained, colocation: with-rsc-role", SHOWN_BY_KILL)
def anywhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The address of a replicated database that nothing binds to the promoted instance."""
    cib = config.cib
    databases = [name for name in cib.clones if cib.is_promotable(name) and not is_local(cib, name)]
    near = {name for one in cib.constraints("rsc_colocation") for pair in cib.dependencies(one) for name in pair}
    # where the score of the one that is promoted is the highest: as good as a colocation
    bound = {cib.top_level_id_of(name) for one in cib.constraints("rsc_location") for name in cib.location_targets(one)
             if any(part.get("attribute").startswith("master-") for part in one.walk())}
    for unit, inside in cib.primitives_in.items():
        if len(databases) == 1 and unit == inside[0].top_level_id and unit not in cib.constrained_ids | cib.clones.keys() | bound and all(
                one.type in ADDRESS_AGENTS for one in inside) and databases[0] not in near:
            yield diagnostic_at(inside[0].location, message=f"{unit} is bound to nothing: it may be on another node than the promoted "
                                           f"instance of {databases[0]}, and nobody can write")


@cib_rule("colocation-without-score", "Pacemaker Explained, colocation: score, 0 by default", SHOWN_BY_TAKEOVER)
def weightless(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A colocation that Pacemaker ignores: other rules take it as it was meant."""
    cib = config.cib
    for one in cib.constraints("rsc_colocation"):
        if score_or_zero(one.get("score")) == 0 and not any(block.get("score") for block in one.all("resource_set")):
            ties = " and ".join(dict.fromkeys(name for pair in cib.dependencies(one) for name in pair))
            yield diagnostic_at(cib.at(one), is_note=bool(one.get("score")),
                     message=f"{one.get('id')} has {'the score 0' if one.get('score') else 'no score, which is 0'}: "
                          f"Pacemaker ignores it, and {ties} may be on different nodes")


@cib_rule("colocation-without-order", "Pacemaker Explained, constraints: a colocation says nothing of when",
          SHOWN_BY_TAKEOVER)
def colocation_alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What needs another is where that is, and may start before it."""
    cib = config.cib
    serial = {frozenset(pair): cib.at(one) for one in cib.constraints("rsc_order") for pair in cib.dependencies(one)
              if one.get("kind").lower() == "serialize"}  # never both at once, and nobody is first
    # where something is promoted an order that is not mandatory waits for nothing
    ordered = _linked(pair for one in cib.constraints("rsc_order") for pair in cib.dependencies(one)
                      if frozenset(pair) not in serial and (
                          (one.get("kind", "Mandatory").lower() != "optional" and one.get("score", "INFINITY") != "0")
                          or not any(map(cib.is_promotable, pair)) or set(pair) <= cib.clones.keys()))
    for one in cib.constraints("rsc_colocation"):
        for mine, other in cib.dependencies(one):
            alone = mine != other and mine in cib.primitives_in and other not in ordered.get(mine, ())
            # the storage may be told to follow what is on it, too
            needs = is_storage(cib, other) or (is_storage(cib, mine) and not is_local(cib, other))
            needs = needs or (is_local(cib, other) and any(part.type == "Filesystem" for part in cib.primitives_in[other]))
            if alone and score_or_zero(one.get("score", "INFINITY")) > 0 and needs:
                beside = [place for pair, place in serial.items() if pair == {mine, other}]
                yield diagnostic_at(cib.at(one), *beside,
                         message=f"{one.get('rsc') or mine} is where {one.get('with-rsc') or other} is, and no order that "
                              "is mandatory says which of them starts first")
                break


@cib_rule("colocation-without-role", "Pacemaker Explained, colocation: with-rsc-role",
          "the service can't start any more where it is")
def without_role(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """With any instance of a promotable clone, where it is the promoted one that is needed."""
    cib = config.cib
    after = {(cib.top_level_id_of(one.get("first")), cib.top_level_id_of(one.get("then"))) for one in cib.constraints("rsc_order")
             if one.get("first-action").lower() == "promote"}
    for one in cib.constraints("rsc_colocation"):
        roles = _words_of(cib, one, "with-rsc", "role")
        for unit, clone in cib.dependencies(one):
            needs = (clone, unit) in after or any(part.type == "drbd" for part in cib.primitives_in.get(clone, ())) or any(
                part.type in ADDRESS_AGENTS for part in cib.primitives_in.get(unit, ()))
            if (cib.is_promotable(clone) and needs and unit != clone and score_or_zero(one.get("score", "INFINITY")) > 0
                    and roles.get(clone, "").lower() in ANY_ROLE):
                yield diagnostic_at(cib.at(one), message=f"{one.get('rsc') or unit} is with any instance of "
                                           f"{one.get('with-rsc') or clone}, not with the promoted one: it may be put "
                                           "where nothing is promoted; an order does not help")
                break


@cib_rule("address-of-a-replica", "Pacemaker Explained, colocation: with-rsc-role", SHOWN_BY_KILL)
def of_a_replica(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The only address of a database is where it may only be read."""
    cib = config.cib
    told: dict[str, list[tuple[str, Element]]] = {}
    for one in cib.constraints("rsc_colocation"):
        roles = _words_of(cib, one, "with-rsc", "role")
        score = score_or_zero(one.get("score", "INFINITY"))
        for unit, clone in cib.dependencies(one):
            types = {part.type for part in cib.primitives_in.get(unit, ())}
            if not cib.is_promotable(clone) or types.isdisjoint(ADDRESS_AGENTS):
                continue
            role = roles.get(clone, "").lower()
            if score > 0:
                told.setdefault(clone, []).append((role, one))
            elif score < 0 and role in ("master", "promoted") and types <= {*ADDRESS_AGENTS, *HELPER_AGENTS}:
                # away from the promoted one it is with a replica, if with any; what is kept from its disk is told
                told.setdefault(clone, []).append(("unpromoted", one))
    for clone, bonds in told.items():
        if all(role in ("slave", "unpromoted") for role, _ in bonds):
            yield diagnostic_at(*(cib.at(one) for _, one in bonds),
                     message=f"the address is with an instance of {clone} that is not promoted, and none is with the "
                          "promoted one: nobody can write")


@rule("promoted-without-order", "Pacemaker Explained, order: first-action=promote", SHOWN_BY_TAKEOVER)
def before_promotion(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """It waits for the start of what must be promoted first."""
    cib = config.cib
    for one in cib.constraints("rsc_order") if cib else ():
        actions = _words_of(cib, one, "first", "action")
        for unit, clone in cib.dependencies(one):
            needs = next((told for agent, type_, told in _PROMOTED_FIRST if agent in (
                part.type for part in cib.primitives_in.get(clone, ())) and type_ in (
                part.type for part in cib.primitives_in.get(unit, ()))), None)
            if (cib.is_promotable(clone) and needs and one.get("kind", "Mandatory").lower() == "mandatory"
                    and actions.get(clone, "").lower() in ("", "start")):
                yield diagnostic_at(cib.at(one), message=f"{one.get('then') or unit} waits for the start of "
                                           f"{one.get('first') or clone}, not for its promotion: {needs}")
                break


@cib_rule("order-in-a-circle", "Pacemaker Explained, constraints: order", SHOWN_BY_TAKEOVER)
def circle(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Resources that wait for each other."""
    cib = config.cib
    told = [(then, first, one) for one in cib.constraints("rsc_order")
            if one.get("kind", "Mandatory").lower() == "mandatory" and one.get("score", "INFINITY") != "0"
            for then, first in cib.dependencies(one) if then != first]
    after: dict[str, set[str]] = {}
    for then, first, one in told:
        seen, rest = {first}, [first]
        for name in rest:  # grows as it goes
            rest += after.get(name, set()) - seen
            seen |= after.get(name, set())
        if then in seen:
            yield diagnostic_at(cib.at(one), message=f"{then} waits for {first}, which waits for {then}: neither starts")
        else:
            after.setdefault(then, set()).add(first)


def _linked(ties: Iterable[tuple[str, str]]) -> dict[str, set[str]]:
    """{unit: all that ties lead to from it, over others, too}."""
    found: dict[str, set[str]] = {}
    for one, other in ties:
        group = found.get(one, {one}) | found.get(other, {other})
        found |= dict.fromkeys(group, group)
    return found


def _parted(cib: Cib) -> set[frozenset[str]]:
    """Units that a colocation keeps apart: a minus too much is told as that."""
    return {frozenset(pair) for one in cib.constraints("rsc_colocation") if score_or_zero(one.get("score", "INFINITY")) < 0
            for pair in cib.dependencies(one)}


def _everywhere(cib: Cib, unit: str) -> bool:
    return unit in cib.clones and not cib.is_promotable(unit)
