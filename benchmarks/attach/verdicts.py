"""Compare the verdicts and failover times of runs on attached clusters with the ground truth.

    .venv/bin/python -m benchmarks.attach.verdicts [--jobs N] [--keep DIR] [CASE...]

Each case gets a new UML cluster, to which a controller attaches. The ground truth is the judgement of the cluster's own
event log, which has the exact power events, the traffic to the disks and a client that probes every 8 ms. From the
controller it takes only what was done to the cluster, and when.

The exit status is 1 if a verdict differs from the truth and is not UNKNOWN, if more than one in ten is UNKNOWN, if a
failover time is outside its error bound, or if the truth is not what the case intends.
"""

from __future__ import annotations

import argparse
import contextlib
import subprocess
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.cases import GOOD, KNOWN_BAD, NFS, VRRP, Case
from benchmarks.attach.site import Site, running_site
from fenceline.judge import judge, judge_folder, load_run
from fenceline.model.addressing import address
from fenceline.model.event import Event, FaultBegin, FaultInjected, PoweredOff, PoweredOn, Reply, Thinned
from fenceline.model.topology import Topology
from fenceline.model.verdict import Incident, Judgement, Verdict

CASES = GOOD | KNOWN_BAD
_SCENARIO_TIMEOUT_S = 600
#: What only the controller knows, apart from its faults.
_CONTROLLER_KINDS = (
    *("power.paused", "power.resumed", "link.down", "link.up"),
    *("ready", "expect", "command", "manual", "healing", "recovery", "scenario.end"),
)
#: The events that hold until the next of their kind, and the keys that say what each is about.
_STATE_KINDS = (
    *("power.on", "agent.start", "unclean.watch", "mount", "filesystem", "address", "listen", "quorum", "reply"),
    *("drbd.role", "drbd.connection", "drbd.disk", "fault.begin", "fault.injected", "fault.confirmed"),
)
#: Fenceline's guests run HAProxy without a unit, and real hosts with one.
_HAPROXY_AS_UNIT = """\
printf '[Service]\\nType=forking\\nExecStart=/usr/sbin/haproxy -D -f /etc/haproxy/fenceline-web.cfg\\n' \\
    >/etc/systemd/system/haproxy-web.service
old=$(pgrep -x haproxy) && systemctl start haproxy-web && kill $old
"""
#: An agent gives a sign of life at least this often.
_TICK_NS = 300_000_000
_POWER_CUTS = ("power-off", "power-off-several", "reset")
_STATE_KEYS = ("mountpoint", "ip", "port", "resource", "id", "service")
#: The controller's client may miss a shorter outage between two probes.
_MIN_OUTAGE_S = 0.5


@dataclass(frozen=True)
class Comparison:
    """The judgements of the case ``name``, and the verdict that it is meant to have, if any."""

    name: str
    attached: Judgement
    truth: Judgement
    intended: Verdict | None = None

    @property
    def incident_pairs(self) -> list[tuple[Incident | None, Incident]]:
        """(the attached run's incident or None, the true one) for each true incident during that run."""
        return [
            (next((seen for seen in self.attached.incidents if _overlap(seen, true)), None), true)
            for true in self.truth.incidents
            if true.seconds >= _MIN_OUTAGE_S
        ]

    @property
    def problems(self) -> list[str]:
        """What misses the targets, apart from an UNKNOWN."""
        problems = []
        if self.intended not in (None, self.truth.verdict):
            problems.append(f"the truth is not as intended: {self.truth.reason}")
        if self.attached.verdict not in (self.truth.verdict, Verdict.UNKNOWN):
            problems.append(f"wrong verdict: {self.attached.reason}; in truth: {self.truth.reason}")
        for seen, true in self.incident_pairs:
            if seen is None or abs(seen.seconds - true.seconds) > seen.plus_minus + true.plus_minus:
                problems.append(f"the downtime of {_duration(true)} was measured as {_duration(seen)}")
        return problems

    def __str__(self) -> str:
        incidents = "; ".join(f"{_duration(seen)} (true: {_duration(true)})" for seen, true in self.incident_pairs)
        checks = [each.deciding_result.check for each in (self.attached, self.truth) if each.deciding_result]
        line = f"{self.name:22} {self.attached.verdict:7} (true: {self.truth.verdict}) {' / '.join(checks)} {incidents}"
        return "\n    ".join([line, *self.problems])


def _overlap(first: Incident, second: Incident) -> bool:
    return max(first.start_ns, second.start_ns) < min(first.end_ns or sys.maxsize, second.end_ns or sys.maxsize)


def _duration(incident: Incident | None) -> str:
    return f"{incident.seconds:.2f} s ± {incident.plus_minus:.2f} s" if incident else "none"


def _state_at(events: Sequence[Event], ns: int) -> list[Event]:
    """Return the latest report before ``ns`` on each thing that a node has, as the baseline of a log from ``ns`` on."""
    latest: dict[tuple[object, ...], Event] = {}
    for event in sorted(events, key=lambda event: event.sent_ns if isinstance(event, Reply) else event.t_ns):
        if event.t_ns < ns and isinstance(event, PoweredOn):
            latest = {key: report for key, report in latest.items() if report.node != event.node}
        if event.t_ns < ns and event.kind in _STATE_KINDS:
            node = None if isinstance(event, Reply) else event.node  # an answer ends a failure, which has no node
            latest[node, event.kind, *map(event.data.get, _STATE_KEYS)] = event
    return [replace(event, t_ns=ns, data=event.data | {"baseline": True, "sent_ns": ns}) for event in latest.values()]


def _excerpt(events: Sequence[Event], start_ns: int, end_ns: int) -> list[Event]:
    """Return a part of the log of `fenceline cluster up` as a log of its own."""
    excerpt = _state_at(events, start_ns) + [event for event in events if start_ns <= event.t_ns <= end_ns]
    # That log omits repetitions. A "quiet" event stands for those since its ``since_ns``.
    quiet_periods = (event for event in events if isinstance(event, Thinned) and event.since_ns <= end_ns)
    for quiet in (event for event in quiet_periods if event.t_ns > end_ns - _TICK_NS):
        excerpt += [Event(end_ns, "guest", node, "tick", {}) for node in quiet.nodes]
        excerpt += [event for event in _state_at(events, end_ns) if isinstance(event, Reply)]
        excerpt.append(replace(quiet, t_ns=end_ns))
    return excerpt


def _without_own_fencing(own_events: Sequence[Event], events: Sequence[Event]) -> Iterator[Event]:
    """Yield ``own_events``, in which the power cuts of the attached run's ``events`` are no longer a fencing."""
    injected_ns = {event.id: event.t_ns for event in events if isinstance(event, FaultInjected)}
    begins = [event for event in events if isinstance(event, FaultBegin) and event.fault in _POWER_CUTS]
    for event in own_events:
        is_cut = any(
            event.node in begin.targets and begin.t_ns <= event.t_ns <= injected_ns.get(begin.id, 0) for begin in begins
        )
        if not (is_cut and event.source == "bmc"):
            yield replace(event, data={"why": "power_off"}) if is_cut and isinstance(event, PoweredOff) else event


def ground_truth(own_events: Sequence[Event], topology: Topology, attached_run: Path) -> Judgement:
    """Judge the cluster's own log, with the actions of the attached run. Both are on this host's monotonic clock."""
    events, _ = load_run(attached_run)
    service = next(iter(topology.services))

    def with_own_names(event: Event) -> Event:
        data = dict(event.data)
        if "id" in data:
            data["id"] = f"attached-{data['id']}"  # the hidden faults have the same ids
        if "service" in data:
            data["service"] = service
        if "service" in data.get("params", ()):
            data["params"] = data["params"] | {"service": service}
        return replace(event, data=data)

    actions = [with_own_names(event) for event in events if event.source == "fault" or event.kind in _CONTROLLER_KINDS]
    during = _excerpt(own_events, events[0].t_ns, max(event.t_ns for event in events))
    return judge([*_without_own_fencing(during, events), *actions], topology)


def attach_as_user_would(site: Site) -> None:
    """Attach to ``site``, and add to the project what discovery cannot know."""
    for node in site.topology.cluster_nodes[::-1] if site.topology.name == VRRP else ():
        site.on_node(node, _HAPROXY_AS_UNIT)
    site.attach()
    with site.edited() as settings:
        service, own = next(iter(settings["services"].values())), site.topology.services[site.service]
        if site.topology.name == NFS:  # an application on the NFS client shows whether the export works
            assert own.client is not None
            service["probe"] = f"http://{address(site.topology, own.client.node, 'service')}:{own.client.port}/"
    # The project takes its start order from the CIB, which has the wrong one in a known-bad case.
    with site.edited(f"topologies/{settings['topology']}.yaml") as topology:
        for service in topology["services"].values():
            service["group"].sort(key=lambda resource: resource["kind"] != "filesystem")


def run_case(name: str, case: Case, folder: Path) -> Comparison:
    """Run ``case`` in the new ``folder``."""
    with running_site(folder, case.topology, case.overrides) as site:
        attach_as_user_would(site)
        for fault in case.hidden_faults:
            site.inject(fault)
        with (folder / "output.txt").open("w") as output:
            command = site.live_command(name, case.steps)
            subprocess.run(command, cwd=site.project, stdout=output, stderr=output, timeout=_SCENARIO_TIMEOUT_S)
    if (log := next(site.project.glob("reports/runs/*/events.jsonl"), None)) is None:
        raise RuntimeError((folder / "output.txt").read_text())
    intended = Verdict.PASS if name in GOOD else Verdict.FAIL
    return Comparison(name, judge_folder(log.parent), ground_truth(*load_run(site.run_folder), log.parent), intended)


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"default: all of {', '.join(CASES)}")
    parser.add_argument("--jobs", type=int, default=1, help="clusters that run at once (default: 1)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the runs in this new folder")
    args = parser.parse_args()
    if unknown := set(args.cases) - set(CASES):
        parser.error(f"unknown cases: {', '.join(unknown)}")
    with contextlib.ExitStack() as stack:
        root = (args.keep or Path(stack.enter_context(TemporaryDirectory()))).absolute()

        def compare(name: str) -> Comparison | None:
            try:
                comparison = run_case(name, CASES[name], root / name)
            except (RuntimeError, subprocess.TimeoutExpired) as error:
                print(f"{name:22} did not run: {error}", flush=True)
                return None
            print(comparison, flush=True)
            return comparison

        results = list(stack.enter_context(ThreadPoolExecutor(args.jobs)).map(compare, args.cases or CASES))
    undecided = sum(each is not None and each.attached.verdict is Verdict.UNKNOWN for each in results)
    missed = sum(each is None or bool(each.problems) for each in results)
    print(f"{len(results)} cases: {undecided} UNKNOWN, {missed} with a problem")
    return int(missed > 0 or 10 * undecided > len(results))


if __name__ == "__main__":
    sys.exit(main())
