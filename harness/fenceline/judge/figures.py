"""The statistics of a run for reports. docs/reference/run-folder.md describes the keys."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.connections.fates import all_fates
from fenceline.judge.exemptions.downtime import availability
from fenceline.judge.side_clients import endpoint_incidents, routed_incidents
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.fencings import fenced_nodes
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.performance import workload_figures
from fenceline.judge.timeline.records import lost_records, recovery_point, writes_to
from fenceline.judge.timeline.redundancy import redundancy
from fenceline.judge.timeline.registers import databases
from fenceline.judge.timeline.requests import is_lost, requests_of
from fenceline.judge.timeline.site_clients import cut_off_times, site_incidents
from fenceline.model.event import BystanderOff, Ready
from fenceline.model.probes import describe_probe
from fenceline.model.verdict import time_scale_text

#: Each report of a cluster that Fenceline has built has this section.
DIFFERENCES = "differences from production: report.html#differences"


def run_figures(history: History) -> dict[str, Any]:
    """Return the figures of ``history``. Times are seconds since the log's start."""

    def since_start_s(ns: int | None) -> float | None:
        return None if ns is None else (ns - history.start_ns) / SECOND

    services = history.topology.services
    # Failures while the cluster formed do not count.
    requests = [
        request for name in services for request in requests_of(history, name) if request.sent_ns >= history.ready_ns
    ]
    routed = sorted(
        (incident for name in services for incident in routed_incidents(history, name)),
        key=lambda incident: incident.start_ns,
    )
    bystanders = {event.device: event.node for event in history.of(BystanderOff)}
    endpoints = [
        {
            "service": name,
            "endpoint": endpoint,
            "seconds": max((incident.seconds for incident in seen), default=0.0),
            "plus_minus": max((incident.plus_minus for incident in seen), default=0.0),
            "is_over": all(incident.end_ns is not None for incident in seen),
        }
        for name in services
        for endpoint, seen in endpoint_incidents(history, name).items()
    ]
    return {
        "seconds": since_start_s(history.end_ns),
        "time_scale": history.time_scale,
        "events": len(history.events),
        "requests": len(requests),
        "requests_failed": sum(not request.ok for request in requests),
        "requests_slow": sum(request.ok and is_lost(request) for request in requests),
        "redundancy": redundancy(history),
        **({"availability": judged} if (judged := availability(history)) else {}),
        "routed_outages": [
            {
                "service": incident.service,
                "start_s": since_start_s(incident.start_ns),
                "seconds": incident.seconds,
                "plus_minus": incident.plus_minus,
                "is_over": incident.end_ns is not None,
            }
            for incident in routed
        ],
        **({"sites": sites} if (sites := _site_figures(history)) else {}),
        **({"endpoints": endpoints} if endpoints else {}),
        **({"connections": list(map(asdict, fates))} if (fates := all_fates(history)) else {}),
        **({"workloads": workloads} if (workloads := workload_figures(history)) else {}),
        **({"bystanders": bystanders} if bystanders else {}),
        "fenced": [{"node": node, "at_s": since_start_s(at_ns)} for at_ns, node in fenced_nodes(history)],
        "acknowledged_lost": {name: len(lost_records(history, name)) for name in services if writes_to(history, name)},
        "data_loss": {name: point for name, _ in databases(history) if (point := recovery_point(history, name))},
        "faults": [
            {
                "id": record.begin.id,
                "fault": record.begin.fault,
                "targets": list(record.begin.targets),
                "begin_s": since_start_s(record.begin.t_ns),
                "confirmed_s": since_start_s(record.confirmed_ns),
                "healed_s": since_start_s(record.healed_ns),
            }
            for record in fault_records(history)
        ],
    }


def _site_figures(history: History) -> list[dict[str, Any]]:
    """Return the worst incident of the client in each site. The final healing does not count."""
    figures = []
    for name in history.topology.services:
        for site, seen in site_incidents(history, name).items():
            worst = max((each for each in seen if not each.healing), key=lambda each: each.seconds, default=None)
            cut_off = cut_off_times(history, name, site) & map(history.span_of, worst.outages if worst else ())
            figures.append(
                {
                    "service": name,
                    "site": site,
                    "seconds": worst.seconds if worst else 0.0,
                    "plus_minus": worst.plus_minus if worst else 0.0,
                    "is_over": worst is None or worst.end_ns is not None,
                    "cut_off_s": min(cut_off.seconds, worst.seconds) if worst else 0.0,
                }
            )
    return figures


def conditions(history: History) -> tuple[str, ...]:
    """Return a text for the hardware, the clock, the probe of each service, and where to read what else differs."""
    topology = history.topology
    hardware = "hardware: " + (topology.hardware_text if topology.has_virtual_hardware else "your own")
    clocks = [f"clock: {ready.clock}{time_scale_text(ready.time_scale)}" for ready in history.of(Ready) if ready.clock]
    probes = (f"probe of {name}: {describe_probe(topology, name) or 'none'}" for name in topology.services)
    differences = [DIFFERENCES] if topology.has_virtual_hardware else []
    return hardware, *clocks[:1], *probes, *differences
