"""The entry of ``pytest --keep-cluster``. The process becomes a keeper's client, or the keeper itself."""

from __future__ import annotations

import os
import sys

import pytest

from fenceline.core.errors import FencelineError
from fenceline.lab.keeper_client import KEEPER_VARIABLE, hand_over
from fenceline.scenario.options import ATTACH, option


def run_with_keeper(config: pytest.Config) -> int:
    """Do the whole work of this process, and return its exit status.

    Raises:
        pytest.UsageError: If no cluster can be kept.
    """
    if conflict := _conflict(config):
        raise pytest.UsageError(f"fenceline: --keep-cluster keeps one cluster on this host: leave out {conflict}")
    if capture := config.pluginmanager.get_plugin("capturemanager"):
        capture.stop_global_capturing()
    try:
        if KEEPER_VARIABLE not in os.environ:
            return hand_over(config.invocation_params.args)
        _be_keeper(config)
    except FencelineError as error:
        raise pytest.UsageError(f"fenceline: {error}") from None
    except KeyboardInterrupt:
        return pytest.ExitCode.INTERRUPTED
    return pytest.ExitCode.OK


def _conflict(config: pytest.Config) -> str | None:
    conflicts = {
        "-n": config.getoption("numprocesses", None),
        f"--driver={ATTACH}": option(config, "driver") == ATTACH,
        "--libvirt-uri": "+ssh:" in (option(config, "libvirt-uri") or ""),
        **{f"--{name}": option(config, name) for name in ("scheduler", "rebuild", "keep-on-failure")},
    }
    return next(filter(conflicts.get, conflicts), None)


def _be_keeper(config: pytest.Config) -> None:
    from fenceline.host import rootless
    from fenceline.machines.drivers import needs_network

    if needs_network(option(config, "driver"), option(config, "libvirt-uri")):
        rootless.reexec_if_unprivileged(sys.orig_argv)
    from fenceline.lab.keeper import Keeper

    Keeper(float(os.environ.pop(KEEPER_VARIABLE))).serve()
