"""The smallest use of each feature that shows it working. Each function raises CheckError if it does not."""

from __future__ import annotations

from collections.abc import Callable

import yaml

from benchmarks.feature_matrix.kinds import Kind
from benchmarks.feature_matrix.project import SERVICE, Project, require
from fenceline.judge import load_run
from fenceline.model.event import FaultBegin, FaultConfirmed, events_of
from fenceline.model.verdict import Verdict

_POWER_CUT = "When the power of the active node is cut"
_FAILOVER = (_POWER_CUT, f'Then "{SERVICE}" relocates to the standby within 30 seconds')
_ADDRESS = "192.168.50.200"
#: With adverts every 2 s a failover takes 4.8 s or more, and with adverts every second at most 3.7 s.
_FASTER, _TIGHT_BUDGET_S = "stack.advert_interval=1s", 4.5
#: tune adds the scatter of its three runs as a margin, which is up to one interval.
_RTO_S = 5
#: Each node keeps its own records, so a failover loses them.
_RECORDS = {
    "write": {"command": "echo @record@ >>/var/records"},
    "read": {"command": "touch /var/records; cat /var/records"},
}
_SCHEDULE = "schedule.yaml"


def scenario(kind: Kind, project: Project) -> None:
    """A power cut passes, with the downtime that VRRP implies."""
    project.pytest(project.write_scenario(*_FAILOVER), *kind.pytest_options)
    downtimes_s = [failover.seconds for failover in project.latest_judgement.failovers]
    require(len(downtimes_s) == 1 and _TIGHT_BUDGET_S < downtimes_s[0] < 10, f"one failover, and not {downtimes_s}")


def chaos(kind: Kind, project: Project) -> None:
    """An episode passes, and a random fault has taken effect."""
    kind.run_chaos(project)
    events, _ = load_run(project.latest_run)
    require(events_of(FaultConfirmed, events), "a confirmed fault")


def replay(kind: Kind, project: Project) -> None:
    """A run is the same again, and the standby can be seen to have the address after the failover."""
    project.pytest(project.write_scenario(*_FAILOVER), *kind.pytest_options)
    events, topology = load_run(project.latest_run)
    cut = events_of(FaultBegin, events)[0]
    (standby,) = set(topology.cluster_nodes) - set(cut.targets)
    moment = f"--until={cut.t_ns / 1e9 + 8:.1f}s"
    project.fenceline("runs", "replay", "latest", moment, "--exec", standby, "ip -br address", shows=f"{_ADDRESS}/")


def variation(kind: Kind, project: Project) -> None:
    """A scenario that fails passes with a setting, a file and a command, each of which one of its steps needs."""
    test = project.write_scenario(
        'Then the output of "sysctl -n net.ipv4.tcp_retries1" on the standby contains "^7"',
        'And the output of "sysctl -n net.ipv4.tcp_retries2" on the active node contains "^7"',
        _POWER_CUT,
        f'Then "{SERVICE}" relocates to the standby within {_TIGHT_BUDGET_S} seconds',
    )
    (project.root / "retries.conf").write_text("net.ipv4.tcp_retries1 = 7\n")
    options = [
        f"--set={_FASTER}",
        "--file=/etc/sysctl.d/retries.conf=retries.conf",
        "--command=sysctl -w net.ipv4.tcp_retries2=7",
    ]
    outcomes = r"(?s)unchanged:\nFAIL .*varied:\nPASS "
    project.fenceline("chaos", "replay", test, "--times=1", "--driver=virtual", *options, shows=outcomes)


def tune(kind: Kind, project: Project) -> None:
    """It proposes the interval that meets the RTO."""
    noise = ("--pause=1s", "--loss=0", "--cpu=0", "--disk-delay=0")
    options = (
        f"--rto={_RTO_S}s",
        f"--vary={_FASTER}",
        "--vary=stack.check_timeout=2s",
        "--seeds=1",
        "--jobs=1",
        *noise,
    )
    project.fenceline("tune", project.topology, *options, shows=r"(?m)^ *\+ *(advert_int 1|stack.advert_interval: 1s)$")


def triage(kind: Kind, project: Project) -> None:
    """A failover that is too slow gets a shorter interval as its verified remedy."""
    schedule = {
        "topology": project.topology,
        "service": SERVICE,
        "seed": 1,
        "length": "2s",
        "changes": {"services": {SERVICE: {"failover_budget": f"{_TIGHT_BUDGET_S}s"}}},
        "actions": [{"fault": "power-off", "with": {"node": "the node that serves now"}, "at": "1s"}],
    }
    (project.root / _SCHEDULE).write_text(yaml.safe_dump(schedule))
    remedy = r"(?is)remedy.*\+ *(advert_int 1|stack.advert_interval: 1s)"
    project.fenceline("chaos", "triage", _SCHEDULE, "--driver=virtual", status=1, shows=remedy)


def compare(kind: Kind, project: Project) -> None:
    """A shorter interval is better, and safe to roll out."""
    project.write_scenario(*_FAILOVER)
    project.fenceline(
        "compare", f"--set={_FASTER}", "--driver=virtual", shows=r"(?s)node by node +PASS.*SAFE.*better: 1"
    )


def sign_off(kind: Kind, project: Project) -> None:
    """The cluster is accepted, with its measured RTO."""
    project.write_scenario(*_FAILOVER)
    project.fenceline("acceptance", *kind.acceptance_options, shows=r"(?s): Accepted.*\(RTO\): met: \d")


def lost_writes(kind: Kind, project: Project) -> None:
    """The records that only the lost node had are missed."""
    kind.declare_records(project, _RECORDS)
    test = project.write_scenario("When 3 seconds pass", *_FAILOVER)
    project.pytest(test, *kind.pytest_options, status=1, shows=r"\d+ acknowledged \w+ .*lost")
    require(project.latest_judgement.verdict is Verdict.FAIL, "the verdict FAIL")


def lint(kind: Kind, project: Project) -> None:
    """A planted mistake is found, with its line."""
    kind.lint_mistake(project)


FEATURES: dict[str, Callable[[Kind, Project], None]] = {
    check.__name__.replace("_", "-"): check
    for check in (scenario, chaos, replay, variation, tune, triage, compare, sign_off, lost_writes, lint)
}
