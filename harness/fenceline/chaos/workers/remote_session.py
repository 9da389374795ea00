"""Sets a pytest session up to run its scenarios on other hosts."""

from __future__ import annotations

import functools
from collections.abc import Callable
from pathlib import Path

import pytest

from fenceline.chaos.workers.fleet import Fleet
from fenceline.chaos.workers.identity import identity
from fenceline.chaos.workers.remote_scenarios import RemoteScenarios, run_scenario_job
from fenceline.chaos.workers.ssh import SshWorker
from fenceline.machines.drivers import AUTO
from fenceline.scenario.options import option, option_arguments, remote_target, runs_dir
from fenceline.scenario.result_output import TerminalWriter, record_in_history
from fenceline.scenario.session_summary import SessionSummary


def configure_remote_runs(config: pytest.Config, summary: SessionSummary) -> None:
    """Register the plugin that runs the scenarios on other hosts."""
    if getattr(config.option, "numprocesses", None) or option(config, "deb"):
        raise pytest.UsageError(
            "fenceline: scenarios that run on other hosts support neither -n (each worker sets its own number of "
            "clusters) nor --fenceline-deb (the files are on this host)"
        )
    if option(config, "time-budget") is not None:
        raise pytest.UsageError("fenceline: --time-budget does not apply on other hosts: lower --repeat instead")
    target, allure, progress = remote_target(config), config.getoption("--alluredir", None), TerminalWriter(config)
    options = option_arguments(config, "seed", "boot-seed", "repeat", "rebuild", "release", "time-scale")
    options += option_arguments(config, "no-snapshots")
    options += [f"--fenceline-set={setting}" for setting in option(config, "set")]
    options += [f"--fenceline-gate={gate}" for gate in option(config, "gate")]  # they decide the test ids
    assert target is not None
    connect: Callable[[], Fleet | SshWorker]
    if option(config, "scheduler"):
        connect = functools.partial(
            Fleet, target, identity(), progress, run_scenario_job, option(config, "certificates")
        )
        options += option_arguments(config, "driver", "libvirt-uri")
    else:
        connect = functools.partial(SshWorker, target, identity(), progress)
        options += (
            ["--fenceline-driver=libvirt"] if option(config, "driver") == AUTO else option_arguments(config, "driver")
        )

    def record(folder: Path) -> None:
        record_in_history(config, folder, progress)
        summary.folders.append(folder)

    config.pluginmanager.register(
        RemoteScenarios(connect, options, runs_dir(config), Path(allure) if allure else None, record),
        "fenceline-elsewhere",
    )
