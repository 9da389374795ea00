"""Rules for multi-site clusters: Pacemaker's ticket constraints and booth.conf."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.source.failover_budget import fencing_terms
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.line_files import LocatedValue
from fenceline.config.source.source_config import CibConfig, SourceConfig, has_cib

#: The scenario that would demonstrate these problems. It cannot be run, because a test cluster has only one site.
_SHOWN_BY_TICKET_MOVE = "no scenario: the test cluster has no second site"


def booth_files(
    config: SourceConfig,
) -> Iterator[tuple[InputFile, dict[str, list[LocatedValue]], dict[str, dict[str, LocatedValue]]]]:
    """Yield (file, members, tickets) for each booth.conf in the input.

    ``members`` maps "site" and "arbitrator" to their addresses. ``tickets`` maps each ticket name to its settings,
    including the inherited defaults.
    """
    for file in config.service_files:
        members: dict[str, list[LocatedValue]] = {}
        tickets: dict[str, dict[str, LocatedValue]] = {}
        defaults: dict[str, LocatedValue] = {}
        section = defaults
        for number, line in enumerate(file.source.text.splitlines(), 1):
            match = re.match(r'\s*([\w-]+)\s*=\s*"?([^"#]*?)"?\s*(#.*)?$', line)
            if match is None:
                continue
            setting = LocatedValue(match[2], file.source.at(number))
            if match[1] == "ticket":
                section = {"ticket": setting}
                tickets[match[2]] = section
            elif match[1] in ("site", "arbitrator"):
                members.setdefault(match[1], []).append(setting)
            else:
                section[match[1]] = setting
        if tickets and "site" in members:
            # Settings before the first ticket, or in __defaults__, apply to all tickets.
            defaults |= tickets.pop("__defaults__", {})
            yield file, members, {name: defaults | ticket_settings for name, ticket_settings in tickets.items()}


@cib_rule("ticket-policy", "Pacemaker Explained, rsc_ticket: loss-policy", _SHOWN_BY_TICKET_MOVE)
def check_loss_policy(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """loss-policy=freeze keeps a service running after its site has lost the ticket."""
    for constraint in config.cib.constraints("rsc_ticket"):
        if constraint.get("loss-policy").lower() == "freeze":
            yield diagnostic_at(
                config.cib.at(constraint),
                message=(
                    f"{constraint.get('id')}: loss-policy=freeze: the service keeps running without the ticket, "
                    "while the site that gets the ticket also starts it"
                ),
            )


@cib_rule("ticket-covers-part-of-group", "Pacemaker Explained, rsc_ticket: rsc; groups", _SHOWN_BY_TICKET_MOVE)
def check_partial_ticket_coverage(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A ticket constraint covers only a later member of a group, so the earlier members run at both sites."""
    cib = config.cib
    ticketed = {name for constraint in cib.constraints("rsc_ticket") for name in cib.location_targets(constraint)}
    for constraint in cib.constraints("rsc_ticket"):
        for name in sorted(cib.location_targets(constraint)):
            names = [member.id for member in cib.primitives_in.get(cib.top_level_id_of(name), ())]
            earlier = names[: names.index(name)] if name in names else []
            if earlier and not ticketed & {cib.top_level_id_of(name), *earlier}:
                yield diagnostic_at(
                    cib.at(constraint),
                    message=(
                        f"{constraint.get('id')}: {name} needs the ticket, but {', '.join(earlier)} in the same "
                        "group does not and runs at both sites"
                    ),
                )


@cib_rule("ticket-unknown", "boothd(8): ticket", _SHOWN_BY_TICKET_MOVE)
def check_ticket_references(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint names a ticket that booth does not define, or a booth handler names an unknown resource."""
    known = {name for _, _, tickets in booth_files(config) for name in tickets}
    for constraint in config.cib.constraints("rsc_ticket"):
        if known and constraint.get("ticket") not in known:
            yield diagnostic_at(
                config.cib.at(constraint),
                message=(
                    f"{constraint.get('id')}: booth has no ticket {constraint.get('ticket')} (it has "
                    f"{', '.join(sorted(known))}): the resources that need it never start"
                ),
            )
    resource_ids = {element.get("id") for block in config.cib.root.all("resources") for element in block.walk()}
    for _, _, tickets in booth_files(config):
        for setting in {value.location: value for values in tickets.values() for value in values.values()}.values():
            match = re.search(r"service-runnable\s+([\w.-]+)", setting.value)
            if (
                match
                and match[1] not in resource_ids
                and any(resource.type == "booth-site" for resource in config.cib.resources)
            ):
                yield diagnostic_at(
                    setting.location,
                    message=(
                        f"there is no resource {match[1]}: the handler reports that it cannot run, so this site "
                        "never acquires the ticket"
                    ),
                )


@rule("booth-members", "boothd(8): sites and arbitrators: an odd number", _SHOWN_BY_TICKET_MOVE)
def check_members(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """booth has an even number of members, or lists a member twice."""
    for _, members_by_kind, _ in booth_files(config):
        seen: dict[str, str] = {}
        for member in (member for addresses in members_by_kind.values() for member in addresses):
            if (first := seen.setdefault(member.value, member.location)) != member.location:
                yield diagnostic_at(
                    member.location,
                    first,
                    message=(
                        f"{member.value} is listed twice: there is one member fewer than intended, and booth cannot "
                        "identify itself"
                    ),
                )
        count = sum(map(len, members_by_kind.values()))
        if count % 2 == 0:
            yield diagnostic_at(
                *(member.location for member in members_by_kind["site"]),
                message=(
                    f"booth has {count} members, and no arbitrator makes the number odd: when the sites lose "
                    "contact, neither has a majority and the ticket is lost"
                ),
            )


#: booth's defaults, in seconds except for retries.
_DEFAULTS = {"expire": "600", "timeout": "5", "retries": "10", "renewal-freq": ""}


def _renewal_times_s(values: Mapping[str, str]) -> tuple[float, float]:
    """Return (how long booth retries a renewal, time until the renewal starts) in seconds."""
    expire, timeout, retries, renewal = (
        parse_seconds(values[key]) or 0.0 for key in ("expire", "timeout", "retries", "renewal-freq")
    )
    return timeout * (retries + 1), renewal or expire / 2


def _retries_end_in_time(values: Mapping[str, str]) -> bool:
    retry_s, renewal_s = _renewal_times_s(values)
    return retry_s < renewal_s


@rule("booth-ticket-timeouts", "boothd(8): expire, renewal-freq, timeout, retries", _SHOWN_BY_TICKET_MOVE)
def check_renewal_times(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A booth ticket expires before it is renewed, or its retries take longer than the renewal interval.

    Equal times, as in booth's own example, are only a note.
    """
    for _, _, tickets in booth_files(config):
        for name, settings in tickets.items():
            values = {key: settings[key].value if key in settings else default for key, default in _DEFAULTS.items()}
            retry_s, renewal_s = _renewal_times_s(values)
            expire_s = parse_seconds(values["expire"]) or 0.0
            if renewal_s >= expire_s > 0:
                yield diagnostic_at(
                    settings.get("renewal-freq", settings["ticket"]).location,
                    message=(
                        f"{name}: the ticket expires after {expire_s:g} s, but is renewed after {renewal_s:g} s: it "
                        "is lost every time"
                    ),
                )
            elif retry_s >= renewal_s:
                # Report the setting whose default would solve the problem.
                key = next(
                    (
                        key
                        for key in _DEFAULTS
                        if key in settings and _retries_end_in_time(values | {key: _DEFAULTS[key]})
                    ),
                    "ticket",
                )
                yield diagnostic_at(
                    settings[key].location,
                    is_note=retry_s == renewal_s,
                    message=(
                        f"{name}: {values['retries']} retries of {values['timeout']} s each take longer than the "
                        f"renewal interval of {renewal_s:g} s: booth does not start"
                    ),
                )


@rule("booth-differs", "boothd(8): booth.conf is the same on all sites and arbitrators", SHOWN_BY_NOTHING)
def check_identical_copies(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The sites have different copies of booth.conf."""
    files = list(booth_files(config))
    for file, file_members, tickets in files[1:]:
        first, first_members, first_tickets = files[0]
        member_entries = [(key, value) for key in ("site", "arbitrator") for value in file_members.get(key, ())]
        first_entries = {(key, value.value) for key, values in first_members.items() for value in values}
        differing = [value.location for key, value in member_entries if (key, value.value) not in first_entries]
        for name, values in tickets.items():
            first_values = first_tickets.get(name)
            differing += (
                [values["ticket"].location]
                if first_values is None
                else [
                    value.location
                    for key, value in values.items()
                    if not key.endswith("handler")
                    and (key not in first_values or first_values[key].value != value.value)
                ]
            )
        if differing:
            yield diagnostic_at(
                *differing,
                message=(
                    f"{file.name} and {first.name} differ: the sites cannot communicate, or disagree about how long "
                    "the ticket is valid"
                ),
            )


@cib_rule(
    "booth-resource-misconfigured",
    "boothd(8): the booth resource needs no ticket and uses the site's address",
    _SHOWN_BY_TICKET_MOVE,
)
def check_booth_resource(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The booth resource depends on its own ticket, or does not match booth.conf."""
    cib = config.cib
    booth_resource_ids = {resource.top_level_id for resource in cib.resources if resource.type == "booth-site"}
    for constraint in cib.constraints("rsc_ticket"):
        if booth_resource_ids & {cib.top_level_id_of(name) for name in cib.location_targets(constraint)}:
            yield diagnostic_at(
                cib.at(constraint),
                message=f"{constraint.get('id')}: booth needs the ticket that it must acquire: it never starts",
            )
    ticketed = {
        cib.top_level_id_of(name)
        for constraint in cib.constraints("rsc_ticket")
        for name in cib.location_targets(constraint)
    }
    for constraint in cib.constraints("rsc_order"):
        if constraint.get("kind", "Mandatory").lower() == "mandatory" and any(
            then in booth_resource_ids and first in ticketed for then, first in cib.dependencies(constraint)
        ):
            yield diagnostic_at(
                cib.at(constraint),
                message=f"{constraint.get('id')}: booth starts after a resource that needs its ticket: neither starts",
            )
    paths = [file.path_on_node or file.name for file, _, _ in booth_files(config)]
    for resource in cib.resources:
        config_name = resource.value("config").rpartition("/")[2].removesuffix(".conf")
        has_other_name = paths and not any(path.rpartition("/")[2] == f"{config_name}.conf" for path in paths)
        if resource.type == "booth-site" and config_name and has_other_name:
            yield diagnostic_at(
                resource.location_of("config"),
                message=(
                    f"{resource.id}: config is {resource.value('config')}, but the file is {paths[0]}: booth does "
                    "not start"
                ),
            )
    vips = {resource.value("ip").split("/")[0] for resource in cib.resources}
    sites = {site.value for _, site_members, _ in booth_files(config) for site in site_members["site"]}
    for _, site_members, _ in booth_files(config):
        if booth_resource_ids and not vips & sites:
            yield diagnostic_at(
                *(site.location for site in site_members["site"]),
                message="no site address is a VIP of this cluster: booth does not start here",
            )


@rule("booth-acquire-after", "boothd(8): acquire-after", _SHOWN_BY_TICKET_MOVE)
def check_acquire_after(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """acquire-after is missing or shorter than fencing, so the other site may start the service too early."""
    terms = fencing_terms(config) if has_cib(config) else []
    fencing_s, explanation = sum(term.seconds for term in terms), ", ".join(term.label for term in terms)
    for _, _, tickets in booth_files(config):
        for name, settings in tickets.items():
            wait_s = parse_seconds(settings["acquire-after"].value if "acquire-after" in settings else "0") or 0.0
            if not wait_s:
                yield diagnostic_at(
                    settings.get("acquire-after", settings["ticket"]).location,
                    is_note=True,
                    message=(
                        f"{name}: without acquire-after, the other site starts the service as soon as the ticket "
                        "expires, while this site is still stopping it or fencing"
                    ),
                )
            elif wait_s < fencing_s:
                yield diagnostic_at(
                    settings["acquire-after"].location,
                    message=(
                        f"{name}: acquire-after {wait_s:g} s is shorter than fencing takes here ({fencing_s:g} s: "
                        f"{explanation}): the other site starts the service while this site may still run it"
                    ),
                )
