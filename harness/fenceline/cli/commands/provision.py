"""The command ``provision``, which runs a topology's playbook or script."""

from __future__ import annotations

import argparse
import subprocess
import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.core.errors import FencelineError
from fenceline.core.places import command
from fenceline.core.progress import Progress
from fenceline.core.project import current_project
from fenceline.core.terminal import printable

if TYPE_CHECKING:
    from fenceline.model.installation.provision_cache import ProvisionResult
    from fenceline.model.topology import Topology

_MACHINE_FIELDS = ("name", "nodes", "networks", "storage", "fencing", "guest")


def provision(args: argparse.Namespace) -> int:
    """Provision a topology's machines unless the cache has their disks, and print what was discovered.

    Raises:
        FencelineError: If the topology has no ``provision``, that fails, or the feature file exists.
    """
    import yaml

    from fenceline.bring_up.cached_disks import cached_result
    from fenceline.bring_up.on_demand import run_provision
    from fenceline.core.masking import mask
    from fenceline.core.paths import write_output
    from fenceline.model.installation.provision_cache import read_result
    from fenceline.model.load import load_blank_topology, stable_name

    folders = current_project().topologies
    if args.feature and Path(args.feature).exists():
        raise FencelineError(f"{args.feature} already exists: remove it, or name another file")
    blank = load_blank_topology(args.topology, folders)
    interrupt_on_termination()
    if args.force or not (blank.provision and read_result(blank.provision)):
        ask = partial(_ask_to_continue, blank, args.topology) if args.keep or sys.stdin.isatty() else None
        run_provision(blank, Progress(log_progress), args.force, ask)
    topology = provisioned_topology(args.topology)
    result = cached_result(topology)
    assert result is not None
    sections = topology.model_dump(mode="json", include={"stack", "fencing", "services"}, exclude_defaults=True)
    print(f"# The cluster in {topology.name}. The same keys in its file override these.")
    print(mask(yaml.safe_dump(sections, sort_keys=False, default_flow_style=None, width=120)), end="")
    print("".join(f"# not tested: {text}\n" for text in topology.not_tested), end="")
    if args.feature:
        Path(args.feature).parent.mkdir(parents=True, exist_ok=True)
        write_output(Path(args.feature), _feature_text(topology, stable_name(args.topology, folders), result))
        log_progress(f"next:\n  {command('pytest')} {args.feature}")
    return 0


def _ask_to_continue(blank: Topology, name: str, message: str, ssh_config: str) -> Topology | None:
    """Open shells until the user goes on, and return the topology ``name`` as it is then. None if they give up."""
    from fenceline.bring_up.on_demand import ProvisionError, trusted_key
    from fenceline.model.load import TopologyError, load_blank_topology

    log_progress(
        f"{printable(message)}\n\nThe machines are still running. From another terminal: ssh -F {ssh_config} NAME"
    )
    while True:
        nodes = ", ".join(blank.provisioned_nodes)
        log_progress(
            f"Type a name for a shell ({nodes}), Enter to run it again with your changes, or Ctrl-D to give up."
        )
        if not (line := sys.stdin.readline()):
            return None
        if line.strip() in blank.provisioned_nodes:
            subprocess.run(["ssh", "-F", ssh_config, line.strip()], check=False)
        elif not line.strip():
            try:
                trusted_key(changed := load_blank_topology(name, current_project().topologies))
            except (TopologyError, ProvisionError) as error:
                log_progress(str(error))
                continue
            if all(getattr(changed, key) == getattr(blank, key) for key in _MACHINE_FIELDS):
                return changed
            log_progress("The topology now has other machines: undo that, or give up and start again.")


def _feature_text(topology: Topology, name: str, result: ProvisionResult) -> str:
    from dataclasses import replace

    from pydantic import TypeAdapter

    from fenceline.config.adopt.acceptance_feature import feature_text
    from fenceline.config.source.failover_budget import Budget

    budget = TypeAdapter(Budget).validate_python(result.budget) if topology.stack.is_known else Budget((), 0.0, 0.0)
    if own_s := {service.failover_budget for service in topology.services.values()} - {budget.total}:
        budget = replace(budget, node_loss=max(own_s), total=max(own_s), is_explicit=True, restart=None)
    text = feature_text(topology.model_copy(update={"name": name}), budget, [])
    return text.replace("`fenceline adopt`", "`fenceline provision`").replace("by --budget", "in the topology")
