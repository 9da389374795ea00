"""The commands that repeat a saved run, or show more of it."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import RunRecord
from fenceline.model.verdict import Verdict

_SCHEDULE_FILE = "schedule.yaml"


def pytest_options(facts: dict[str, Any], release: str) -> list[str]:
    """Return the options with which pytest repeats a run's scenario, from its run.json and its Debian release."""
    repetition = facts.get("repetition", 1)
    options = [
        f"--fenceline-driver={facts.get('driver_used') or facts.get('driver')}",
        f"--fenceline-seed={(facts.get('seed') or 0) - repetition + 1}",
        f"--fenceline-release={release}",
    ]
    # A repeated test has the repetition's number at the end of its id: test_x[2] or test_x[web-2].
    if re.search(rf"[\[-]{repetition}\]$", facts.get("origin", "")):
        count = max(repetition, 2) if facts.get("repeated") else repetition  # a single run's id has no number
        options.append(f"--fenceline-repeat={count}")
    if "boot_seed" in facts or (repetition > 1 and "code" in facts):  # only a run in virtual time has that hash
        options.append(f"--fenceline-boot-seed={facts.get('boot_seed', facts.get('seed'))}")
    if "time_scale" in facts:
        options.append(f"--fenceline-time-scale={facts['time_scale']:g}")
    if "point_ns" in facts:  # the moment that this run chose for a step "at every moment between ..."
        options.append(f"--fenceline-point={facts['point_ns']}")
    return options + edit_options(facts.get("left_out", ()), facts.get("heal_at_s"))


def edit_options(left_out: Sequence[int], heal_at_s: float | None) -> list[str]:
    """Return the options with which pytest leaves steps out by their numbers, and heals all faults at a time."""
    options = [f"--fenceline-without-step={number}" for number in left_out]
    options += [] if heal_at_s is None else [f"--fenceline-heal-at={heal_at_s}"]
    return options and ["-p", "fenceline.scenario.edited_scenario", *options]


def next_commands(run: RunRecord) -> dict[str, str]:
    """Return {purpose: shell command} that rerun, replay, triage and open ``run``, as far as each is possible."""
    facts, folder = run.facts, _short_path(run.folder)
    at_ns = next((result.at_ns for result in violations(run.judgement) if result.at_ns), run.history.first_fault_ns)
    at_ns = min(at_ns, run.history.end_ns)
    commands: dict[str, list[str]] = {}
    if (run.folder / _SCHEDULE_FILE).is_file():
        commands["rerun"] = ["fenceline", "chaos", "replay", f"{folder}/{_SCHEDULE_FILE}"]
    elif re.match(r"[^-].*\.(feature|py)::", facts.get("origin", "")):
        commands["rerun"] = ["pytest", facts["origin"], *pytest_options(facts, run.history.topology.guest.release)]
        commands["rerun"] += [f"--fenceline-set={setting}" for setting in facts.get("variation", ())]
    if "trace_hash" in facts and not facts.get("reused"):  # only a run in virtual time has the hash of its trace
        commands["replay"] = ["fenceline", "runs", "replay", folder, "--until", f"{at_ns / 1e9:.3f}s"]
        if run.judgement.verdict is Verdict.FAIL and run.history.has("fault.begin"):
            commands["triage"] = ["fenceline", "chaos", "triage", folder]
    commands["logs"] = ["fenceline", "logs", folder, "--around", f"{run.seconds(at_ns):.1f}s"]
    commands["open"] = ["fenceline", "open", folder]
    return {purpose: shlex.join(command) for purpose, command in commands.items()}


def _short_path(folder: Path) -> str:
    relative = os.path.relpath(folder)
    return str(folder.absolute()) if relative.startswith((".", "-")) else relative
