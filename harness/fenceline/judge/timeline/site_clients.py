"""The downtime of a service for the client in each site."""

from __future__ import annotations

from dataclasses import replace

from fenceline.judge.timeline.downtime import Downtime, request_downtime
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, once_per_run, times_of
from fenceline.judge.timeline.incidents import incidents_of
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.outages import outage_of
from fenceline.judge.timeline.ownership import ownership_intervals
from fenceline.judge.timeline.requests import IN_SITE, requests_of
from fenceline.model.event import Request
from fenceline.model.sites import OUTSIDE, Path
from fenceline.model.verdict import Incident


@once_per_run
def requests_by_site(history: History, service: str) -> dict[str, list[Request]]:
    """Return the probes of ``service`` from each site that has any."""
    requests = requests_of(history, service, IN_SITE)
    by_site = {site: [each for each in requests if each.recipient == site] for site in history.topology.sites}
    return {site: own for site, own in by_site.items() if own}


@once_per_run
def _downtimes(history: History, service: str) -> dict[str, list[Downtime]]:
    by_site = requests_by_site(history, service)
    return {site: request_downtime(history, service, [own], history.end_ns) for site, own in by_site.items()}


def site_incidents(history: History, service: str) -> dict[str, list[Incident]]:
    """Return the incidents that the client in each site saw, by the site. Sites without a probe are left out."""
    return {
        site: incidents_of(history, service, [outage_of(history, service, down) for down in downs])
        for site, downs in _downtimes(history, service).items()
    }


def _dead_times(history: History, path: Path) -> IntervalSet:
    confirmed = (record for record in fault_records(history) if record.confirmed_ns is not None)
    return IntervalSet(record.span for record in confirmed if path in record.impact.dead_paths)


def cut_off_times(history: History, service: str, site: str) -> IntervalSet:
    """Return the times in which ``site`` was lost or isolated, or its link to the site of ``service`` was cut.

    No cluster can serve both sides of a cut. But it must not stay in a site that is itself isolated.
    """
    topology, times = history.topology, _dead_times(history, (site, OUTSIDE))
    for node in topology.service_nodes if topology.services[service].active == "one" else ():
        other = topology.nodes[node].site or OUTSIDE
        is_cut = _dead_times(history, (site, other)) - _dead_times(history, (other, OUTSIDE))
        times |= is_cut & times_of(ownership_intervals(history, service, node))
    return times


@once_per_run
def connected_incidents(history: History, service: str) -> dict[str, list[Incident]]:
    """Like ``site_incidents``, without the ``cut_off_times``."""
    found = {}
    for site, downs in _downtimes(history, service).items():
        cut_off, outages = cut_off_times(history, service, site), []
        for down in downs:
            for span in IntervalSet([down.span]) - cut_off:
                is_first, is_last = span.start_ns == down.span.start_ns, span.end_ns == down.span.end_ns
                part = replace(
                    down,
                    span=span,
                    begin_error_ns=min(down.begin_error_ns, span.length_ns) * is_first,
                    end_error_ns=min(down.end_error_ns, span.length_ns) * is_last,
                    is_over=down.is_over or not is_last,
                )
                outages.append(outage_of(history, service, part))
        found[site] = incidents_of(history, service, outages)
    return found
