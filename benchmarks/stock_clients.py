"""Compare Fenceline's downtime with what curl, pgbench and fio see from a client machine.

    .venv/bin/python -m benchmarks.stock_clients DIR [CASE...] [--driver virtual]

Each case runs in its own folder in DIR. A case that has already run there is only judged again.

A client sends one request at a time, and pauses for 50 ms between them. Its downtime comes from its own output alone:
the sum of the gaps of more than a second between two successes. It may be too long by those pauses, and by the
time of one retry. The exit status is 1 if a case did not run, or if Fenceline's figure is smaller than the client's by
more than both errors. While only some requests fail, such a client waits for each lost one. Its downtime may then be
anything up to the length of the degraded period, so that length is the figure.
"""

from __future__ import annotations

import argparse
import json
import shlex
import sys
from collections.abc import Callable
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from pytest_bdd import given, parsers, then

from fenceline.judge import judge_folder
from fenceline.scenario.context import ScenarioContext
from fenceline.signoff.suite import run_pytest

MACHINE, OUTPUT = "app-01", "stock-client.txt"
#: How long a client runs. Every failover here is over by then.
RUN_S = 40
#: A longer time without a success is downtime.
GAP_S = 1.0
#: The pause between two requests.
PAUSE_S = 0.05


@dataclass(frozen=True)
class Client:
    """A stock client.

    Attributes:
        script: Bash commands that use $VIP for $RUN_S seconds, and then print the client's log.
        success_s: Returns the Unix time of the success that the fields of a log line report, or None for a failure.
        retry_s: The longest time from the service's return to the client's next request.
    """

    script: str
    success_s: Callable[[list[str]], float | None]
    retry_s: float


CLIENTS = {
    "curl": Client(
        """timeout $RUN_S curl -s --rate 20/s --max-time 1 -H 'Connection: close' -w '%{stderr}%{exitcode}\\n' --fail \
            "http://$VIP/?[1-100000]" 2>&1 >/dev/null | while read -r status; do echo $EPOCHREALTIME $status; done""",
        lambda fields: float(fields[0]) if fields[1] == "0" else None,
        retry_s=1.1,
    ),
    # pgbench exits when it loses its connection. 2 s is the shortest connect_timeout of libpq.
    "pgbench": Client(
        """db="host=$VIP user=postgres connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1 keepalives_interval=1"
        psql -q "$db" -c 'CREATE TABLE stock (n int)'
        printf '%s\\n' '\\sleep 50 ms' 'INSERT INTO stock VALUES (1);' >insert.sql
        while ((SECONDS < RUN_S)); do
            /usr/lib/postgresql/*/bin/pgbench -n -l -f insert.sql -T $((RUN_S - SECONDS)) "$db" >&2 || sleep 0.2
        done
        cat pgbench_log.*""",
        lambda fields: int(fields[4]) + int(fields[5]) / 1e6 if fields[2].isdigit() else None,
        retry_s=2.3,
    ),
    # On a hard mount, a write waits for the server.
    "fio": Client(
        """fio --name=stock --thread --filename=/mnt/nfs/stock --size=1M --rw=write --bs=4k --direct=1 --sync=1 \
            --thinktime=50ms --time_based --runtime=$RUN_S --clocksource=clock_gettime \
            --write_lat_log=fio --log_unix_epoch=1 >&2
        cat fio_clat.1.log""",
        lambda fields: int(fields[0].rstrip(",")) / 1e3,
        retry_s=0.1,
    ),
}
_POSTGRESQL_ON_DRBD = {
    "storage": {"drbd": [{"name": "r0", "size": "256M", "filesystem": "ext4", "fencing": "resource-and-stonith"}]},
    "services": {
        "ledger": {
            "group": [
                {"kind": "filesystem", "drbd": "r0", "mountpoint": "/srv/pgsql"},
                {"kind": "vip", "address": "192.168.75.244"},
                {"kind": "resource", "daemon": "postgresql"},
            ]
        }
    },
}
#: (topology, service, client, overrides of the topology)
SYSTEMS: dict[str, tuple[str, str, str, dict[str, Any]]] = {
    "iscsi": ("web-iscsi", "web", "curl", {}),
    "drbd": ("ledger-drbd", "ledger", "pgbench", _POSTGRESQL_ON_DRBD),
    "nfs": ("ha-nfs", "nfs", "fio", {"guest": {"packages": ["fio"]}}),
    "patroni": ("pgsql-patroni", "pgsql", "pgbench", {}),
}
_FOR_20_SECONDS = "\n    And 20 seconds pass\n    And all faults are healed"
FAULTS = {
    "power-off": "the power of the active node is cut",
    "packet-drop": "the firewall of the active node drops what comes from the service network" + _FOR_20_SECONDS,
    "cpu-overload": "the CPU of the active node is overloaded for 20 seconds",
    "packet-loss": "20 % of the packets on the service network are dropped" + _FOR_20_SECONDS,
}
CASES = {f"{system}-{fault}": (system, fault) for fault in FAULTS for system in SYSTEMS}
_FEATURE = '''Feature: Stock clients
  Scenario: {name}
    Given the topology "{topology}" is up and "{service}" is answering, with
      """
      {overrides}
      """
    And the stock client {client} is running
    And 3 seconds pass
    When {fault}
    Then the stock client finishes
'''


@given(parsers.parse("the stock client {name} is running"))
def start_client(fenceline_context: ScenarioContext, name: str) -> None:
    """Start a client. The step that runs a command would record a manual action, which the judge takes for a fault."""
    vip = fenceline_context.cluster.topology.services[fenceline_context.service].vips[0].address
    script = shlex.quote(f"{CLIENTS[name].script}\ndate +%s.%N")
    command = f"VIP={vip} RUN_S={RUN_S} setsid flock stock.lock bash -c {script} </dev/null >{OUTPUT} 2>stock.err &"
    fenceline_context.cluster.session(MACHINE).run(command)


@then("the stock client finishes")
def save_output(fenceline_context: ScenarioContext) -> None:
    """Save the client's log, whose last line is the time at which it finished, and its messages."""
    command = f"flock stock.lock cat {OUTPUT}; cat stock.err >&2"
    result = fenceline_context.cluster.session(MACHINE).run(command, within=3 * RUN_S)
    (fenceline_context.run.folder / OUTPUT).write_text(result.out)
    (fenceline_context.run.folder / OUTPUT).with_suffix(".err").write_text(result.err)


def client_downtime(client: Client, output: str) -> tuple[float, float]:
    """Return the downtime in a client's ``output`` and its error, in seconds.

    Raises:
        ValueError: If the client never succeeded.
    """
    *lines, finished = output.splitlines()
    successes_s = sorted(filter(None, (client.success_s(line.split()) for line in lines)))
    if not successes_s:
        raise ValueError("the client never succeeded")
    gaps_s = [after - before for before, after in pairwise([*successes_s, float(finished)]) if after - before > GAP_S]
    return sum(gaps_s), min(sum(gaps_s), client.retry_s + PAUSE_S * len(gaps_s[1:]))


def _finished_run(folder: Path) -> Path | None:
    return max(
        (path.parent for path in folder.glob("runs/*/verdict.json") if path.with_name(OUTPUT).exists()), default=None
    )


def run_case(name: str, folder: Path, driver: str) -> Path:
    """Run the case ``name`` in ``folder``, and return its run folder. Raise ValueError if it did not finish."""
    system, fault = CASES[name]
    topology, service, client, overrides = SYSTEMS[system]
    merged = json.dumps(overrides | {"nodes": {MACHINE: {"role": "client", "memory": "384M"}}})
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "pytest.ini").write_text(f"[pytest]\npythonpath = {shlex.quote(str(Path(__file__).parents[1]))}\n")
    (folder / "conftest.py").write_text('pytest_plugins = ["benchmarks.stock_clients"]\n')
    (folder / "case.feature").write_text(
        _FEATURE.format(
            name=name, topology=topology, service=service, overrides=merged, client=client, fault=FAULTS[fault]
        )
    )
    run_pytest(folder, ["case.feature"], folder / "runs", ["-qq", f"--fenceline-driver={driver}", "--fenceline-seed=1"])
    if (run := _finished_run(folder)) is None:
        raise ValueError(f"it did not finish; see {folder}")
    return run


def compare(name: str, run: Path) -> tuple[bool, str]:
    """Return whether Fenceline's figure for ``run`` is too small, and the cells of the table's row."""
    client = SYSTEMS[CASES[name][0]][2]
    seen_s, seen_error_s = client_downtime(CLIENTS[client], (run / OUTPUT).read_text())
    failovers = judge_folder(run).failovers
    ours_s, error_s = sum(each.seconds for each in failovers), sum(each.plus_minus for each in failovers)
    impaired_s = sum(each.impaired_s for each in failovers)
    is_smaller = impaired_s + error_s < seen_s - seen_error_s
    result = "SMALLER" if is_smaller else "larger" if ours_s - error_s > seen_s else "agrees"
    if not is_smaller and ours_s + error_s < seen_s - seen_error_s:
        result = f"smaller, within a degraded period of {impaired_s:.1f} s"
    return (
        is_smaller,
        f"{client} | {seen_s - seen_error_s:.2f} to {seen_s:.2f} | {ours_s:.2f} ± {error_s:.2f} | {result}",
    )


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="DIR", help="where the runs are kept")
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"default: all of {', '.join(CASES)}")
    parser.add_argument("--driver", default="virtual")
    args = parser.parse_args()
    if unknown := set(args.cases) - set(CASES):
        parser.error(f"unknown cases: {', '.join(unknown)}")
    rows = {}
    for name in args.cases or CASES:
        folder = args.folder.absolute() / name
        try:
            rows[name] = compare(name, _finished_run(folder) or run_case(name, folder, args.driver))
        except ValueError as error:
            rows[name] = True, f"| | | {error}"
    print("| Case | Client | Its downtime (s) | Fenceline (s) | Fenceline's figure |\n|---|---|---|---|---|")
    for name, (_, cells) in rows.items():
        print(f"| {name} | {cells} |")
    return int(any(has_problem for has_problem, _ in rows.values()))


if __name__ == "__main__":
    sys.exit(main())
