"""Invariant: the clients in each site are served again about as soon as those outside, unless they are cut off."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.side_clients import judge_incident
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.site_clients import connected_incidents
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "clients in each site",
    harm=Harm.DOWNTIME,
    order=248,
    violated_when=(
        "For the client in a site, an incident exceeded the failover budget and also ended more than 3 s after the "
        "clients outside were served again. The time in which that site is lost or isolated does not count, nor the "
        "time in which its link to the site of the service is cut."
    ),
)
def clients_in_each_site(history: History) -> CheckResult:
    """Check the incidents of each site's client against the service's ``failover_budget``."""
    tally, notes = Tally("clients in each site"), []
    for name in history.topology.services:
        by_site = connected_incidents(history, name)
        for site, seen in by_site.items():
            for incident in seen:
                judge_incident(history, tally, incident, f"the clients in site {site}")
        if by_site:
            notes.append(f"{name} was probed from the sites {', '.join(by_site)}")
    return tally.result("; ".join(notes), otherwise="no client probed from a site")
