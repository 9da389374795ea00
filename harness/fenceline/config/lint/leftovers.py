"""What somebody left behind: bans and moves, standby, maintenance, what was stopped by hand."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.placement import colocated_services
from fenceline.config.convert.cib import until_restart
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.xml_tree import Element, parse_xml


def _is_over(constraint: Element) -> bool:
    """Whether it held until a day that is past (crm_resource --lifetime)."""
    said = " ".join(f"{one.get('end')} {one.get('text')}" for one in constraint.walk()
                    if one.tag in ("date_expression", "other_expression"))
    ends = re.findall(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d", said)
    return bool(ends) and all(datetime.fromisoformat(end) < datetime.now() for end in ends)  # a day more or less


@rule("left-ban", "crm_resource(8): --ban and --move make a constraint, --clear removes it", SHOWN_BY_POWER_LOSS)
def bans(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint of a move that was never cleared."""
    for one in config.cib.constraints("rsc_location") if config.cib else ():
        name = one.get("id")
        if name.startswith("drbd-fence-by-handler-"):
            yield diagnostic_at(config.cib.at(one), message=f"{name} was left by DRBD's fencing of the peer: the other replica was "
                                                "outdated, and may not be promoted until it is up to date again")
        if not name.startswith(("cli-ban-", "cli-prefer-", "cli-standby-")):
            continue
        where = one.get("node") or next((part.get("value") for part in one.walk() if part.tag == "expression"), "?")
        is_banned = any(score_or_zero(part.get("score", "0")) < 0 for part in (one, *one.all("rule")))
        text = (f"{where} may never run {one.get('rsc')}" if is_banned or name.startswith("cli-ban-") else
                f"{one.get('rsc')} always goes back to {where}")
        if _is_over(one):
            yield diagnostic_at(config.cib.at(one), is_note=True,
                     message=f"{name} was left by a move or a ban whose time is over: it does nothing any more")
        else:
            yield diagnostic_at(config.cib.at(one), message=f"{name} was left by a move or a ban that was never cleared: {text}")


@rule("left-standby", "Pacemaker Explained, node attributes: standby, maintenance", SHOWN_BY_POWER_LOSS)
def standby(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that runs nothing, or is not looked after."""
    for name, node in config.cib.nodes.items() if config.cib else ():
        told = config.cib.settings(node, "instance_attributes")
        for word, means in (("standby", "runs nothing"), ("maintenance", "is not looked after")):
            if is_true(told, word, False):
                yield diagnostic_at(told[word][1], message=f"{name} is in {word}: it {means}")
    source = config.cib.source if config.cib else None
    for name, word, _, line in until_restart(parse_xml(source)) if source and source.text.lstrip()[:1] == "<" else ():
        yield diagnostic_at(source.at(line), message=f"{name} is in {word} until it restarts: nothing is taken over there")


@rule("never-stays", "Pacemaker Explained, meta attributes: resource-stickiness", SHOWN_BY_REJOIN)
def never_stays(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that would rather be anywhere else."""
    places: dict[str, list[str]] = {}
    for one in config.cib.resources if config.cib else ():
        value, place = one.meta.get("resource-stickiness", ("", ""))
        if score_or_zero(value) < 0:
            places.setdefault(place, []).append(one.id)
    for place, names in places.items():
        yield diagnostic_at(place, message=f"resource-stickiness is less than 0 ({', '.join(names)}): it leaves the node where it is "
                             "whenever another one may have it")


@cib_rule("goes-home-at-once", "Pacemaker Explained, location: the highest sum of scores wins", SHOWN_BY_REJOIN)
def goes_home(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that is to stay where it is, and prefers a node to everything."""
    cib = config.cib
    for told in cib.constraints("rsc_location"):
        mine = [one for name in cib.location_targets(told) for one in cib.primitives_in.get(name, ())]
        stays = [one for one in mine if score_or_zero(one.meta.get("resource-stickiness", ("", ""))[0]) > 0]
        sticky = sum(score_or_zero(one.meta["resource-stickiness"][0]) for one in stays)
        score = score_or_zero(told.get("score"))
        # each has 1 where nobody said anything: pcs gives it to every new cluster
        is_firm = score >= INFINITY or score > sticky > len(stays)
        if stays and is_firm and told.get("node") and not told.get("id").startswith("cli-"):
            than = "everything" if score >= INFINITY else f"others by {score}, more than the {sticky} of where it is"
            yield diagnostic_at(cib.at(told), is_note=True,
                     message=f"{stays[0].top_level_id} prefers {told.get('node')} to {than}, and its resource-stickiness means "
                          "nothing: it moves again, and is away again, when that node returns")


@cib_rule("moves-to-balance", "Pacemaker Explained, meta attributes: resource-stickiness is 0 by default", SHOWN_BY_REJOIN)
def balanced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Several services that nothing keeps where they are: they are dealt out anew when a node returns."""
    cib = config.cib
    placed = {name for one in cib.constraints("rsc_location") for name in cib.location_targets(one)}
    kept = {one.top_level_id for one in cib.resources if score_or_zero(one.meta.get("resource-stickiness", ("0", ""))[0])}
    free = [parts for unit, parts in colocated_services(cib).items() if unit not in cib.clones.keys() | cib.constrained_ids | kept
            and not placed & {unit, *(one.id for one in parts)}]
    if len(free) > 1 and len(config.members) > 1:
        yield diagnostic_at(*(parts[0].location for parts in free), is_note=True,
                 message=f"{' and '.join(parts[0].top_level_id for parts in free)} have no resource-stickiness: Pacemaker deals "
                      "them out evenly: when a lost node returns one of them is moved there, and is away again")


@rule("left-maintenance", "Pacemaker Explained, cluster options: maintenance-mode", SHOWN_BY_POWER_LOSS)
def maintenance(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The whole cluster is left alone."""
    for word, means in (("maintenance-mode", "does nothing"), ("stop-all-resources", "runs nothing")):
        if config.cib is not None and config.cib.is_on(word, False):
            yield diagnostic_at(config.option(word).location, message=f"{word} is on: the cluster {means}")


@rule("left-stopped", "Pacemaker Explained, meta attributes: target-role, is-managed", SHOWN_BY_POWER_LOSS)
def stopped(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource that was stopped or let go by hand."""
    places: dict[str, list[str]] = {}
    for one in config.cib.resources if config.cib else ():
        value, place = one.meta.get("target-role", ("", ""))
        if value.lower() == "stopped":
            places.setdefault(place, []).append(f"{one.id} is stopped (target-role)")
        if value.lower() in ("slave", "unpromoted") and one.clone is not None:
            places.setdefault(place, []).append(f"{one.id} is never promoted (target-role={value})")
        if "is-managed" in one.meta and not is_true(one.meta, "is-managed", True):
            places.setdefault(one.meta["is-managed"][1], []).append(f"{one.id} is not managed (is-managed=false)")
        if is_true(one.meta, "maintenance", False):
            places.setdefault(one.meta["maintenance"][1], []).append(f"{one.id} is in maintenance")
    for place, told in places.items():
        yield diagnostic_at(place, message=f"{', '.join(told)}: the cluster does nothing for it")
