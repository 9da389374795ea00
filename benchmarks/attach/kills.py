"""Kill the controller of a run on an attached cluster with SIGKILL, and report anything that it left on the nodes.

    .venv/bin/python -m benchmarks.attach.kills [--runs 30] [--seed 1] [--topology web-iscsi]

Each run is killed at a random moment. 30 s later, every node that has kept running must be as it was before. After
`fenceline reap`, all nodes must be, and the cluster must recover. The exit status is 1 otherwise.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.cases import DRBD, ISCSI
from benchmarks.attach.site import FENCELINE, Site, run, running_site
from fenceline.attach import audit
from fenceline.attach.agent import FOLDER
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import Timeout
from fenceline.core.wait import poll_until
from fenceline.judge import load_run

_STEPS = (
    "the power of the active node is cut",
    "the active node hangs",
    "the heartbeat network of the standby is cut",
    "the service network of the active node is cut",
    "the packets of the standby on the storage network are 50 ms late",
    '"{service}" is moved to the standby',
    "the active node is put into standby",
    "the cluster is put into maintenance mode",
    "the cluster software of the standby is stopped",
    'the start of "{service}" begins to fail on the standby',
    'the process of "{service}" hangs',
)
#: A run is killed up to this long after it has begun to install its agents. The fault comes after about 4 s.
_MAX_LIFE_S = 14.0
_CLEAN_S, _START_TIMEOUT_S, _RECOVERY_TIMEOUT_S = 30.0, 60.0, 120.0
#: Prints what a run might leave behind.
_TRACES = r"""
find /etc /run /tmp /var/tmp /root /var/lib -maxdepth 4 -name '*fenceline[-_]*' ! -path '/run/systemd/*' |
    grep -v ledger | sort  # the ledger is the cluster's own application, and may move
nft list ruleset; tc qdisc show | grep -E 'netem|blackhole'; grep ocf /proc/mounts
ps -eo state=,args= | grep -E '^T|[a]gent\.pyz|[j]son\.loads|[f]enceline-attach'
cibadmin --query 2>/dev/null | grep -E 'id="cli-|name="(standby|maintenance[a-z-]*)" value="(on|true)"'; true
"""


class Killer:
    """Kills runs on ``site``."""

    def __init__(self, site: Site) -> None:
        self._site, self._nodes = site, site.topology.cluster_nodes
        self._before = {node: site.on_node(node, _TRACES) for node in self._nodes}

    def kill_run(self, step: str, life_s: float) -> str:
        """Run ``step``, kill the controller after ``life_s``, and return how long the nodes took to be clean.

        Raises:
            RuntimeError: If something was left, or the cluster did not recover.
        """
        site, log = self._site, self._site.project / audit.FILE
        start_ns = HOST_CLOCK.now_ns()
        log.write_text("")
        command = site.live_command("killed", f"When {step}\nAnd 60 seconds pass")
        with subprocess.Popen(
            command, cwd=site.project, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT, start_new_session=True
        ) as controller:
            try:
                _wait(lambda: "" if f"mkdir -m 700 {FOLDER}" in log.read_text() else "no agent", _START_TIMEOUT_S)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    controller.wait(life_s)
            finally:
                os.killpg(controller.pid, signal.SIGKILL)
        clean_s = _wait(lambda: self._leftovers(self._running_since(start_ns)), _CLEAN_S)
        run(*site.on_controller(FENCELINE, "reap"))
        _wait(lambda: self._leftovers(self._nodes) or self._readiness_problem(), _RECOVERY_TIMEOUT_S)
        return f"clean after {clean_s:.0f} s"

    def _running_since(self, start_ns: int) -> list[str]:
        events, _ = load_run(self._site.run_folder)
        stopped = {event.node for event in events if event.kind == "power.off" and event.t_ns > start_ns}
        return [node for node in self._nodes if node not in stopped]

    def _leftovers(self, nodes: Sequence[str]) -> str:
        """Return what is new on ``nodes``."""
        lines = []
        for node in nodes:
            try:
                traces = self._site.on_node(node, _TRACES, timeout_s=5).splitlines()
            except (RuntimeError, subprocess.TimeoutExpired):
                traces = ["it does not answer"]
            lines += [f"{node}: {line}" for line in traces if line not in self._before[node].splitlines()]
        return "; ".join(lines)

    def _readiness_problem(self) -> str:
        """Return why a dry run, which checks the cluster's health, fails."""
        command = self._site.live_command("ready", "When 1 seconds pass")
        try:
            run(*(word for word in command if word != "--live"), cwd=self._site.project)
        except RuntimeError as error:
            return str(error)
        return ""


def _wait(find_problem: Callable[[], str], within_s: float) -> float:
    """Return the seconds until there is no problem. Raise ``RuntimeError`` with it after ``within_s``."""
    try:
        return poll_until(HOST_CLOCK, lambda: not find_problem(), within_s, "", interval_s=within_s / 60)
    except Timeout:
        raise RuntimeError(f"after {within_s:g} s: {find_problem()}") from None


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=30, help="controllers to kill (default: 30)")
    parser.add_argument("--seed", type=int, default=1, help="seed for the steps and the kill times (default: 1)")
    parser.add_argument("--topology", choices=(ISCSI, DRBD), default=ISCSI, help=f"default: {ISCSI}")
    args = parser.parse_args()
    generator = random.Random(args.seed)
    steps = generator.sample(_STEPS, len(_STEPS))
    with TemporaryDirectory() as folder, running_site(Path(folder, "kills"), args.topology, {}) as site:
        site.attach()
        killer = Killer(site)
        for number in range(args.runs):
            step, life_s = steps[number % len(steps)], generator.uniform(0, _MAX_LIFE_S)
            print(f"{number + 1:2} {step.format(service=site.service)}, killed after {life_s:.1f} s: ", end="")
            try:
                print(killer.kill_run(step, life_s), flush=True)
            except RuntimeError as error:
                print(error)
                return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
