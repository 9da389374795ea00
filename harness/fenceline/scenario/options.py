"""The plugin's pytest options and ini settings.

Each option has a ``--fenceline-`` name. Most also work without that prefix, unless another plugin has taken the name.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, get_args

import pytest

from fenceline.attach import DRIVER as ATTACH
from fenceline.core import trust
from fenceline.core.project import KEEP_DAYS_INI, TOPOLOGIES, TOPOLOGIES_INI, Project, current_project
from fenceline.machines import drivers
from fenceline.model.release import Release

#: The ini option for the folders in which every feature file is a Fenceline feature.
FEATURES_INI = "fenceline_features"
#: The ini option for the tag of the scenarios that run unless the user chooses others.
DEFAULT_TAG_INI = "fenceline_default_tag"
_PREFIX = "--fenceline-"


def _parse_shard(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not (match and 1 <= int(match[1]) <= int(match[2])):
        raise argparse.ArgumentTypeError(f"{text!r} is no shard; write 1/3 for the first of three")
    return int(match[1]), int(match[2])


def _parse_time_budget(text: str) -> float:
    from fenceline.model.units import parse_duration

    try:
        return parse_duration(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _parse_keep_time(text: str) -> float:
    if not 0 < (seconds := _parse_time_budget(text)) <= 8 * 3600:
        raise argparse.ArgumentTypeError(f"a cluster cannot be kept for {text}: write a time of up to 8h")
    return seconds


_OPTIONS: dict[str, dict[str, Any]] = {
    "driver": {
        "choices": (*drivers.driver_names(), ATTACH),
        "default": drivers.AUTO,
        "help": "the machine driver (default: auto, which is libvirt where KVM works and uml elsewhere); "
        f"{ATTACH}: the existing cluster in attach.yaml",
    },
    "live": {
        "action": "store_true",
        "help": f"with the driver {ATTACH}: really inject the faults, instead of printing them",
    },
    "yes": {"action": "store_true", "help": "with --live: do not ask before the first fault"},
    "all": {"action": "store_true", "help": f"also run the scenarios without the tag that {DEFAULT_TAG_INI} names"},
    "shard": {"type": _parse_shard, "metavar": "K/N", "help": "divide the tests into N parts, and run only part K"},
    "time-budget": {
        "type": _parse_time_budget,
        "metavar": "TIME",
        "help": "with --repeat: run the repetitions in rounds, and start none after this time, such as 90min; "
        "every scenario still runs once, or as often as its tags and gates require",
    },
    "exclude": {
        "action": "append",
        "default": [],
        "metavar": "TITLE",
        "help": "do not run the scenario or the outline with exactly this title; may be repeated",
    },
    "abort-probe": {
        "metavar": "COMMAND",
        "help": "with --live: run this shell command every 2 s, and stop the run when it fails",
    },
    "libvirt-uri": {
        "metavar": "URI",
        "help": "use this libvirt instead of a private one; qemu+ssh://HOST/system: the scenarios run on that host",
    },
    "time-scale": drivers.TIME_SCALE_OPTION,
    "runs-dir": {"metavar": "DIR", "help": "where run folders go (default: reports/runs)"},
    "seed": {"type": int, "metavar": "N", "help": "the random seed (default: generated and printed)"},
    "boot-seed": {
        "type": int,
        "metavar": "N",
        "help": "in virtual time, the seed until the cluster has formed (boot_seed in a run folder's run.json)",
    },
    "repeat": {
        "type": int,
        "metavar": "N",
        "help": "run every scenario N times, to get distributions (default: its tag @repeat(N), or 1)",
    },
    "gate": {
        "action": "append",
        "default": [],
        "metavar": "pNN=TIME",
        "help": "repeat every scenario, and limit a percentile of its failover time, such as p95=10s (20 runs or more)",
    },
    "point": {
        "type": int,
        "metavar": "NS",
        "help": (
            'a scenario with a step "at every moment ..." is repeated with that step at different times; '
            "run it only for this time, in nanoseconds (point_ns in a run folder's run.json)"
        ),
    },
    "history": {
        "metavar": "FILE",
        "help": "the database for the runs' measurements (default: history.sqlite beside the runs folder)",
    },
    "deb": {
        "action": "append",
        "default": [],
        "metavar": "PATH",
        "help": "install this .deb file, or a folder of them, in all guests; may be repeated",
    },
    "set": {
        "action": "append",
        "default": [],
        "metavar": "PATH=VALUE",
        "help": "change a setting of every scenario's topology, such as stack.token=5s; may be repeated",
    },
    "release": {
        "choices": get_args(Release),
        "metavar": "RELEASE",
        "help": "the guests' Debian release, unless their topology sets one: "
        + ", ".join(get_args(Release))
        + " (default: bookworm)",
    },
    "scheduler": {
        "metavar": "ADDRESS",
        "help": "run the scenarios on the worker hosts of this scheduler: tls://HOST:8786 (see `fenceline "
        "fleet worker`)",
    },
    "certificates": {
        "type": Path,
        "metavar": "DIR",
        "help": "the folder with ca.pem, client.pem and client.key from `fenceline fleet certificates`",
    },
    "keep-on-failure": {
        "action": "store_true",
        "help": "after a scenario that did not pass, leave its cluster running and wait for `fenceline cluster down`",
    },
    "keep-cluster": {
        "type": _parse_keep_time,
        "metavar": "TIME",
        "help": "keep the last cluster for this time, such as 15min; the next pytest with this option starts from it",
    },
    "rebuild": {"action": "store_true", "help": "build a new cluster for every scenario"},
    "no-snapshots": {
        "action": "store_true",
        "help": "always boot the machines, instead of restoring a saved cluster or copying a formed simulation",
    },
}
#: Other plugins are likely to use these.
_HAVE_NO_SHORT_NAME = ("all", "shard", "seed", "boot-seed", "exclude", "point", "gate", "certificates", "set")


def add_options(parser: pytest.Parser) -> None:
    """Add the options under their long names, and the ini options."""
    group = parser.getgroup("fenceline", "Fenceline: chaos and acceptance tests for HA clusters")
    for name, settings in _OPTIONS.items():
        group.addoption(_PREFIX + name, **settings)
    trust.add_options(group.addoption, _PREFIX.removeprefix("--"))
    parser.addini(TOPOLOGIES_INI, f"folders of the project's own topologies (default: {TOPOLOGIES})", type="paths")
    parser.addini(DEFAULT_TAG_INI, "run only the scenarios with this tag, unless a path, -k or -m selects others")
    parser.addini(KEEP_DAYS_INI, "delete runs and campaigns after this many days, except the latest failures")
    parser.addini(
        FEATURES_INI,
        "folders in which every feature file is a Fenceline feature; elsewhere a file is one if it brings a "
        "topology up (default: none)",
        type="paths",
    )


def add_short_options(parser: pytest.Parser, arguments: Sequence[str]) -> None:
    """Add the short names that ``arguments`` use and that are free. Call this after all other plugins' options.

    The others stay free for a conftest.py that pytest loads later.
    """
    group = parser.getgroup("fenceline")
    given = {argument.partition("=")[0] for argument in arguments}
    for name, settings in _OPTIONS.items():
        is_wanted = name not in _HAVE_NO_SHORT_NAME and given & {f"--{name}", "--help", "-h"}
        if is_wanted and _is_free(parser, f"--{name}"):
            group.addoption(f"--{name}", dest=_dest(name), **{**settings, "help": f"short for {_PREFIX}{name}"})


def _is_free(parser: pytest.Parser, name: str) -> bool:
    try:
        return name in parser.parse_known_and_unknown_args([name])[1]
    except pytest.UsageError:  # another plugin has the option, and it takes a value
        return False


def _dest(name: str) -> str:
    return (_PREFIX + name).lstrip("-").replace("-", "_")


def option(config: pytest.Config, name: str) -> Any:
    """Return the value of the option ``name``, given without its prefix: ``runs-dir``."""
    return config.getoption(_dest(name))


def option_arguments(config: pytest.Config, *names: str) -> list[str]:
    """Return command-line arguments that reproduce the options ``names``. Options without a value are omitted."""
    values = {name: option(config, name) for name in names}
    given = {name: value for name, value in values.items() if value is not None and value is not False}
    return [_PREFIX + name if value is True else f"{_PREFIX}{name}={value}" for name, value in given.items()]


def project_of(config: pytest.Config) -> Project:
    """Return the project that pytest runs in.

    Without an ini file this is the project around the working directory. pytest's rootdir would then be any common
    ancestor of the working directory and the features.
    """
    if config.inipath is None and not config.getoption("rootdir"):
        return current_project(config.invocation_params.dir)
    return Project.of(config.rootpath, config.getini(TOPOLOGIES_INI))


def has_own_settings(config: pytest.Config) -> bool:
    """Return whether the ini file has a setting of Fenceline, or the command line names a driver."""
    names = (FEATURES_INI, TOPOLOGIES_INI, DEFAULT_TAG_INI, KEEP_DAYS_INI)
    return any(map(config.getini, names)) or option(config, "driver") != drivers.AUTO


def is_in_feature_folder(path: Path, config: pytest.Config) -> bool:
    """Return whether ``path`` is in a folder of the ini option ``fenceline_features``."""
    return any(path.is_relative_to(folder) for folder in config.getini(FEATURES_INI))


def runs_dir(config: pytest.Config) -> Path:
    """Return the parent of the run folders."""
    return Path(option(config, "runs-dir") or project_of(config).runs)


def remote_target(config: pytest.Config) -> str | None:
    """Return the scheduler address or the libvirt SSH URI if the scenarios run on other hosts, otherwise None."""
    uri = option(config, "libvirt-uri")
    return option(config, "scheduler") or (uri if "+ssh:" in (uri or "") else None)


def builds_here(config: pytest.Config) -> bool:
    """Return whether the session builds its clusters on this host."""
    return option(config, "driver") != ATTACH and not remote_target(config)
