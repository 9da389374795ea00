"""Kill runs on UML clusters with SIGKILL, clean up as ``fenceline reap`` does, and report anything left on the host.

    flock /tmp/real-cluster.lock .venv/bin/python -m benchmarks.reap_kill [--runs 30] [--seed 1] [--life 19]

A third of the runs are killed when their undo journal reaches a random length, and the others at a random time. Each
run has a separate state folder, so that other runs on the host are not affected. The benchmark looks for leftover
processes, namespaces (with their taps), mounts, loop devices, sockets and files. The exit status is 1 if it finds any.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from fenceline.host import process
from fenceline.journal.journal import open_entries
from fenceline.machines.reaper import reap

ROOT = Path(__file__).resolve().parents[1]
RUN_DURATION_S = 19.0  # duration on an idle host: bring-up, faults, healing and teardown
_RUN_SCRIPT = """
import sys
from pathlib import Path
from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
from fenceline.faults import make_fault
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
folder = Path(sys.argv[1])
cluster = BuiltCluster(load_topology("web-iscsi"), EventLog(folder / "events.jsonl"), folder / "consoles",
                  ClusterOptions("uml"))
cluster.up()
for fault in (make_fault("fence-device-lies", node="rs-02"),
              make_fault("partition", groups="rs-01|rs-02", networks="heartbeat"),
              make_fault("hang", node="san-01")):
    cluster.faults.inject(fault)
cluster.faults.heal_all()
cluster.down()
"""


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=30, help="clusters to kill (default: 30)")
    parser.add_argument("--seed", type=int, default=1, help="seed for the kill times (default: 1)")
    parser.add_argument(
        "--life",
        type=float,
        default=RUN_DURATION_S,
        metavar="S",
        help=f"the range of the random kill times, in seconds (default: {RUN_DURATION_S:g})",
    )
    options = parser.parse_args()
    rng = random.Random(options.seed)
    all_leftovers: list[str] = []
    killed = 0
    for number in range(1, options.runs + 1):
        journal_lines = rng.randint(1, 12) if number % 3 == 0 else None
        kill_after_s = rng.uniform(0.3, options.life)
        with tempfile.TemporaryDirectory(prefix="reap-kill-") as folder:
            was_alive, moment, leftovers = kill_and_reap(Path(folder), journal_lines, kill_after_s, options.life)
        killed += was_alive
        all_leftovers += leftovers
        print(
            f"run {number} of {options.runs}: {moment}, {'killed' if was_alive else 'already finished'}; residue: "
            f"{', '.join(leftovers) or 'none'}",
            flush=True,
        )
    print(f"{options.runs} clusters, {killed} killed while running; residue: {len(all_leftovers)}")
    return int(bool(all_leftovers))


def kill_and_reap(
    folder: Path, journal_lines: int | None, kill_after_s: float, run_duration_s: float
) -> tuple[bool, str, list[str]]:
    """Start, kill and reap one run. It is killed when its journal has ``journal_lines``, or else after
    ``kill_after_s``.

    Returns:
        (whether it was still running, a description of when it was killed, its leftovers)
    """
    state = folder / "state"
    start = time.monotonic()
    # No terminal and a separate session, as in CI.
    child = subprocess.Popen(
        [sys.executable, "-c", _RUN_SCRIPT, str(folder)],
        cwd=ROOT,
        start_new_session=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env={**os.environ, "FENCELINE_STATE": str(state)},
    )
    while time.monotonic() - start < (3 * run_duration_s if journal_lines else kill_after_s) and child.poll() is None:
        if (
            journal_lines
            and sum(len(path.read_bytes().splitlines()) for path in state.glob("journal/*")) >= journal_lines
        ):
            break
        time.sleep(0.002)
    elapsed_s = time.monotonic() - start
    was_alive = child.poll() is None
    failed = f", failed with {child.returncode}" if child.returncode else ""
    child.send_signal(signal.SIGKILL)
    child.wait()
    journals = list(state.glob("journal/*.jsonl"))
    names = [f"fl-{path.stem}" for path in journals]
    groups = [
        (entry.undo["pid"], entry.undo["start_time"])
        for path in journals
        for entry in open_entries(path)
        if entry.kind == "process"
    ]
    deadline = time.monotonic() + 5
    while True:
        # A process that the run was forking when it died holds the journal's lock briefly.
        reaped = reap(state / "journal")
        if not any(result.alive for result in reaped) or time.monotonic() > deadline:
            break
        time.sleep(0.05)
    leftovers = [f"{result.journal.name}: {problem}" for result in reaped for problem in result.problems]
    leftovers += (
        residue(names, groups) + _loop_devices([*names, str(folder)]) + [str(path) for path in state.glob("journal/*")]
    )
    return (
        was_alive,
        f"at {elapsed_s:.1f} s" + (f", {journal_lines} lines of journal" if journal_lines else "") + failed,
        leftovers,
    )


def residue(names: list[str], groups: list[tuple[int, int]]) -> list[str]:
    """Return what remains on the host of the runs ``names`` and their process ``groups``."""
    leftovers = [
        f"process group {pid}"
        for pid, started in groups
        if process.is_same_process(pid, started) or process.group_members(pid)
    ]
    for name in names:
        leftovers += [
            str(path) for path in (Path("/var/run/netns") / name, Path(tempfile.gettempdir()) / name) if path.exists()
        ]
        leftovers += [f"mount of {name}"] * (name in Path("/proc/self/mountinfo").read_text())
        leftovers += [f"socket of {name}"] * (name in Path("/proc/net/unix").read_text())
        leftovers += [str(path) for path in Path("/dev/shm").glob(f"*{name}*")]
        for entry in filter(str.isdigit, os.listdir("/proc")):
            try:
                command_and_environment = (
                    Path(f"/proc/{entry}/cmdline").read_bytes() + Path(f"/proc/{entry}/environ").read_bytes()
                )
            except OSError:
                continue
            if name.encode() in command_and_environment and process.start_time(int(entry)) is not None:
                leftovers.append(f"process {entry}")
    return leftovers


def _loop_devices(names: list[str]) -> list[str]:
    """Return the loop devices backed by files of the runs ``names``. Other loop devices are ignored."""
    out = subprocess.run(["losetup", "--json", "--list"], capture_output=True, text=True, check=False).stdout
    devices = json.loads(out)["loopdevices"] if out.strip() else []
    return [
        f"{device['name']} on {device['back-file']}"
        for device in devices
        if any(name in (device["back-file"] or "") for name in names)
    ]


if __name__ == "__main__":
    sys.exit(main())
