"""Tickets, by which one of several sites runs a service, and booth, which hands them out."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from fenceline.config.source.fence_devices import typical_fencing_s
from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import LocatedValue
from fenceline.config.formats.cib.values import parse_seconds

_SITES = "the ticket goes to the other site (which is not here)"


def booth_files(config: SourceConfig) -> Iterator[tuple[InputFile, dict[str, list[LocatedValue]], dict[str, dict[str, LocatedValue]]]]:
    """(file, {word: its values}, {ticket: {word: value}}) of each of booth's own files."""
    for one in config.service_files:
        members: dict[str, list[LocatedValue]] = {}
        tickets: dict[str, dict[str, LocatedValue]] = {}
        usual: dict[str, LocatedValue] = {}
        into = usual
        for number, line in enumerate(one.source.text.splitlines(), 1):
            match = re.match(r'\s*([\w-]+)\s*=\s*"?([^"#]*?)"?\s*(#.*)?$', line)
            if match is None:
                continue
            told = LocatedValue(match[2], one.source.at(number))
            if match[1] == "ticket":
                into = {"ticket": told}
                tickets[match[2]] = into
            elif match[1] in ("site", "arbitrator"):
                members.setdefault(match[1], []).append(told)
            else:
                into[match[1]] = told
        if tickets and "site" in members:
            # what stands before the first ticket, or in __defaults__, is for all
            usual |= tickets.pop("__defaults__", {})
            yield one, members, {name: usual | told for name, told in tickets.items()}


@cib_rule("ticket-policy", "Pacemaker Explained, rsc_ticket: loss-policy", _SITES)
def policy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that goes on when its site has lost the ticket."""
    for one in config.cib.constraints("rsc_ticket"):
        if one.get("loss-policy").lower() == "freeze":
            yield diagnostic_at(config.cib.at(one), message=f"{one.get('id')}: loss-policy=freeze: what runs goes on without the "
                                                "ticket, while the site that gets it starts the same")


@cib_rule("ticket-of-a-part", "Pacemaker Explained, rsc_ticket: rsc; groups", _SITES)
def of_a_part(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What stands before it in the group needs no ticket: it runs at both sites."""
    cib = config.cib
    waits = {name for one in cib.constraints("rsc_ticket") for name in cib.location_targets(one)}
    for one in cib.constraints("rsc_ticket"):
        for name in sorted(cib.location_targets(one)):
            names = [part.id for part in cib.primitives_in.get(cib.top_level_id_of(name), ())]
            before = names[:names.index(name)] if name in names else []
            if before and not waits & {cib.top_level_id_of(name), *before}:
                yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: {name} waits for the ticket, and {', '.join(before)} of "
                                           "its group does not: it runs at both sites")


@cib_rule("ticket-unknown", "boothd(8): ticket", _SITES)
def unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A ticket that nobody hands out."""
    known = {name for _, _, tickets in booth_files(config) for name in tickets}
    for one in config.cib.constraints("rsc_ticket"):
        if known and one.get("ticket") not in known:
            yield diagnostic_at(config.cib.at(one), message=f"{one.get('id')}: booth has no ticket {one.get('ticket')} (it has "
                                                f"{', '.join(sorted(known))}): what waits for it never starts")
    there = {one.get("id") for block in config.cib.root.all("resources") for one in block.walk()}
    for _, _, tickets in booth_files(config):
        for told in {value.location: value for values in tickets.values() for value in values.values()}.values():
            match = re.search(r"service-runnable\s+([\w.-]+)", told.value)
            if match and match[1] not in there and any(one.type == "booth-site" for one in config.cib.resources):
                yield diagnostic_at(told.location, message=f"there is no resource {match[1]}: the handler says that it can't run here, "
                                          "and the ticket is never fetched")


@rule("booth-members", "boothd(8): sites and arbitrators: an odd number", _SITES)
def members(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two sites that can't outvote each other."""
    for _, told, _ in booth_files(config):
        seen: dict[str, str] = {}
        for one in (one for members_ in told.values() for one in members_):
            if (first := seen.setdefault(one.value, one.location)) != one.location:
                yield diagnostic_at(one.location, first, message=f"{one.value} is there twice: there is a member less than it seems, "
                                                "and booth does not know which one it is itself")
        count = sum(map(len, told.values()))
        if count % 2 == 0:
            yield diagnostic_at(*(one.location for one in told["site"]), message=f"{count} members and no arbitrator that makes them "
                     "odd: when the sites lose each other, none has a majority, and the ticket is lost")


#: What booth takes where nothing says it (s; a number of retries).
_USUAL = {"expire": "600", "timeout": "5", "retries": "10", "renewal-freq": ""}


def _renewed(told: Mapping[str, str]) -> tuple[float, float]:
    """(how long a renewal is tried, after which time it begins) in s."""
    expire, wait, again, renewal = (parse_seconds(told[word]) or 0.0 for word in ("expire", "timeout", "retries",
                                                                            "renewal-freq"))
    return wait * (again + 1), renewal or expire / 2


@rule("booth-times", "boothd(8): expire, renewal-freq, timeout, retries", _SITES)
def times(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A ticket that runs out while its renewal is still tried, or before it is. Where both take the same time, as in
    booth's own example, it is a remark."""
    for _, _, tickets in booth_files(config):
        for name, told in tickets.items():
            values = {word: told[word].value if word in told else usual for word, usual in _USUAL.items()}
            tries, renewal = _renewed(values)
            expire = parse_seconds(values["expire"]) or 0.0
            if renewal >= expire > 0:
                yield diagnostic_at(told.get("renewal-freq", told["ticket"]).location,
                         message=f"{name}: it runs out after {expire:g} s, and is renewed after {renewal:g} s: it is lost "
                              "each time")
            elif tries >= renewal:
                # who is to blame is the word without which all is well
                word = next((word for word in _USUAL if word in told and (pair := _renewed(
                    values | {word: _USUAL[word]})) and pair[0] < pair[1]), "ticket")
                yield diagnostic_at(told[word].location, is_note=tries == renewal,
                         message=f"{name}: {values['retries']} retries of {values['timeout']} s each take longer than the "
                              f"{renewal:g} s after which the ticket is renewed: booth does not start with it")


@rule("booth-differs", "boothd(8): booth.conf is the same on all sites and arbitrators", SHOWN_BY_NOTHING)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Sites that have agreed on different things."""
    files = list(booth_files(config))
    for one, told, tickets in files[1:]:
        first, there, others = files[0]
        words = [(word, value) for word in ("site", "arbitrator") for value in told.get(word, ())]
        its = {(word, value.value) for word, values in there.items() for value in values}
        strange = [value.location for word, value in words if (word, value.value) not in its]
        for name, values in tickets.items():
            mine = others.get(name)
            strange += [values["ticket"].location] if mine is None else [
                value.location for word, value in values.items()
                if not word.endswith("handler") and (word not in mine or mine[word].value != value.value)]
        if strange:
            yield diagnostic_at(*strange, message=f"{one.name} and {first.name} differ: the sites don't understand each other, or "
                                    "hold the ticket for different times")


@cib_rule("booth-by-its-ticket", "boothd(8): its own service needs no ticket, and has the site's address", _SITES)
def by_its_ticket(original: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who hands the tickets out waits for one, or is at another address than the others think."""
    cib = original.cib
    booths = {one.top_level_id for one in cib.resources if one.type == "booth-site"}
    for one in cib.constraints("rsc_ticket"):
        if booths & {cib.top_level_id_of(name) for name in cib.location_targets(one)}:
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: booth itself waits for the ticket that it is to fetch: "
                                       "neither comes")
    waits = {cib.top_level_id_of(name) for one in cib.constraints("rsc_ticket") for name in cib.location_targets(one)}
    for one in cib.constraints("rsc_order"):
        if one.get("kind", "Mandatory").lower() == "mandatory" and any(
                then in booths and first in waits for then, first in cib.dependencies(one)):
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: booth starts after what waits for its ticket: neither starts")
    named = [file.path_on_node or file.name for file, _, _ in booth_files(original)]
    for one in cib.resources:
        config = one.value("config").rpartition("/")[2].removesuffix(".conf")
        if one.type == "booth-site" and config and named and not any(
                name.rpartition("/")[2] == f"{config}.conf" for name in named):
            yield diagnostic_at(one.parameters["config"][1], message=f"{one.id}: config={one.value('config')}, and the file is "
                                                       f"{named[0]}: booth does not start")
    own = {one.value("ip").split("/")[0] for one in cib.resources}
    sites = {site.value for _, told, _ in booth_files(original) for site in told["site"]}
    for _, told, _ in booth_files(original):
        if booths and not own & sites:
            yield diagnostic_at(*(site.location for site in told["site"]),
                     message="none of the sites' addresses is one of this cluster: booth does not start here")


@rule("booth-acquire-after", "boothd(8): acquire-after", _SITES)
def acquire(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The other site begins while this one still stops."""
    needs, how = typical_fencing_s(config)
    for _, _, tickets in booth_files(config):
        for name, told in tickets.items():
            wait = parse_seconds(told["acquire-after"].value if "acquire-after" in told else "0") or 0.0
            if not wait:
                yield diagnostic_at(told.get("acquire-after", told["ticket"]).location, is_note=True,
                         message=f"{name}: without acquire-after the other site starts the service as soon as the ticket "
                              "has run out, while this one still stops it, or fences")
            elif wait < needs:
                yield diagnostic_at(told["acquire-after"].location,
                         message=f"{name}: acquire-after {wait:g} s is less than fencing takes here ({needs:g} s: {how}): "
                              "the other site starts the service while this one may run it")
