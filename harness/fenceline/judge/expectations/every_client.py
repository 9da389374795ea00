"""The predicate about all clients of a service, and the list of the clients that it covers."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fenceline.judge.expectations.clients import answers, injected_ns, last_failure_ns, returned
from fenceline.judge.expectations.connections import kept_client_returns
from fenceline.judge.expectations.performance import workload_returns
from fenceline.judge.expectations.predicates import Mode, Observation, Watch, predicate
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.requests import DIRECT, ROUTED, WRITES, is_lost, requests_of
from fenceline.judge.timeline.site_clients import cut_off_times, requests_by_site
from fenceline.model.event import Expectation
from fenceline.model.verdict import Harm


def _probe_returns(history: History, window: Expectation, service: str) -> list[Observation]:
    found = [Observation("new connections", last_failure_ns(history, window, service, DIRECT))]
    if requests_of(history, service, WRITES):
        found.append(Observation("writes", window.since_ns))  # their failures are outages, which ``answers`` awaits
    if requests_of(history, service, ROUTED):
        found.append(Observation("clients behind a router", last_failure_ns(history, window, service, ROUTED)))
    return found


def _site_returns(history: History, window: Expectation, service: str) -> list[Observation]:
    found = []
    for site, requests in requests_by_site(history, service).items():
        if not cut_off_times(history, service, site).holds_at(window.t_ns):
            lost_ns = [each.sent_ns for each in requests if is_lost(each) and each.sent_ns < window.t_ns]
            changed_ns = max([injected_ns(history, window), *lost_ns])
            reply = first(each for each in requests if each.sent_ns > changed_ns and not is_lost(each))
            if reply is None:
                found.append(Observation(f"site {site}", detail=f"it does not answer in site {site}"))
            else:
                was_down = max(lost_ns, default=0) >= window.since_ns
                found.append(Observation(f"site {site}", reply.t_ns if was_down else window.since_ns))
    return found


#: Each returns one observation for each of its clients of a service: ``what`` names the client, and ``at_ns`` is since
#: when it is answered again. If that is None, ``detail`` says why.
CLIENT_KINDS: tuple[Callable[[History, Expectation, str], list[Observation]], ...] = (
    _probe_returns,
    _site_returns,
    kept_client_returns,
    workload_returns,
)


@predicate(
    "answers every client", Mode.EVENTUALLY, Watch.EFFECTS, Harm.DOWNTIME, ends_phase=True, uses_connections=True
)
def answers_every_client(history: History, window: Expectation, service: str) -> Observation:
    """Any outage is over, no probe fails any more, not even behind a router, and all other clients are answered."""
    seen = answers(history, window, service)
    if seen.at_ns is None:
        return seen
    clients = [client for observe in CLIENT_KINDS for client in observe(history, window, service)]
    what = f"{service} answering every client ({', '.join(client.what for client in clients)})"
    if waiting := [client for client in clients if client.at_ns is None]:
        return Observation(what, detail="; ".join(client.detail for client in waiting))
    last = max([replace(seen, detail=""), *clients], key=lambda client: client.at_ns or 0)
    return replace(returned(what, last.at_ns or 0), detail=last.detail)
