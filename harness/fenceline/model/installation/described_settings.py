"""The settings that only describe a cluster which runs the user's own configuration.

Such a cluster is built by the user's playbook (``provision``), or from the user's files (``stack.config``). Its
topology says what the judge expects of it, and a change of ``stack.token`` there does not reach corosync.conf.
Only a variation does: see ``fenceline.model.installation.reconfiguration``.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Protocol, runtime_checkable

#: The sections with the cluster's configuration. In them, a setting only describes unless a pattern below has it.
_CONFIGURATION = r"stack|fencing|services|storage\.drbd|storage\.nfs|nodes\.[^.]+\.votes"
_RESOURCE = r"services\.[^.]+\.group\.\d+"
#: What Fenceline provides for every cluster: hardware, clients, and the expectations of the judge.
_ALWAYS_APPLIED = (
    r"stack\.(config|expected_down|quorum\.stop_within|units|leader|ready|cold_start)",
    r"fencing\.(pdus|bmc_supply|cut_time)",
    r"services\.[^.]+\.(failover_budget|guarantees|client|endpoints|balancer|data)",
    rf"{_RESOURCE}\.(probe|probe_port|probe_interval|client_port|other_ports|login|writable|records)",
    r"storage\.drbd\.\d+\.(name|size)",
    r"storage\.nfs\.(server|exports)",
)
#: What Fenceline installs around the user's files, and a playbook installs itself.
_APPLIED_WITH_FILES = (
    r"stack\.start",
    rf"{_RESOURCE}\.(files|setup|prepare|packages|local_disk|sync|document_root|grace|real_servers)",
    r"storage\.drbd\.\d+\.(?!monitor)\w+",
)


@runtime_checkable
class GeneratesFiles(Protocol):
    """A stack that generates some files from the topology, unless ``stack.config`` has one of that name."""

    @property
    def generated_files(self) -> Mapping[str, str]:
        """{the name of such a file: a pattern for the paths of the settings that go into it}."""


def is_configuration(path: str) -> bool:
    """Return whether the setting at ``path``, such as stack.token, may be one that only describes."""
    return _is_below(path, [_CONFIGURATION]) and not _is_below(path, _ALWAYS_APPLIED)


def is_applied_with_files(stack: object, folder: Path, path: str) -> bool:
    """Return whether Fenceline applies the setting at ``path`` around the user's own files in ``folder``."""
    own_names = {file.name for file in folder.rglob("*")}
    generated = stack.generated_files if isinstance(stack, GeneratesFiles) else {}
    applied = [pattern for name, pattern in generated.items() if name not in own_names]
    return _is_below(path, [*_APPLIED_WITH_FILES, *applied])


def _is_below(path: str, patterns: tuple[str, ...] | list[str]) -> bool:
    return any(re.match(rf"(?:{pattern})(\.|$)", path) for pattern in patterns)
