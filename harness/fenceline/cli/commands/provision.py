"""The command ``provision``, which runs a topology's playbook or script."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.core.project import current_project

if TYPE_CHECKING:
    from fenceline.model.provision_cache import ProvisionResult
    from fenceline.model.topology import Topology


def provision(args: argparse.Namespace) -> int:
    """Provision a topology's machines unless the cache has their disks, and print what was discovered.

    Raises:
        FencelineError: If the topology has no ``provision``, that fails, or the feature file exists.
    """
    import yaml

    from fenceline.bring_up.cached_disks import cached_result
    from fenceline.bring_up.on_demand import run_provision
    from fenceline.core.paths import write_output
    from fenceline.model.load import load_blank_topology, stable_name

    folders = current_project().topologies
    if args.feature and Path(args.feature).exists():
        raise FencelineError(f"{args.feature} already exists: remove it, or name another file")
    blank = load_blank_topology(args.topology, folders)
    interrupt_on_termination()
    if args.force:
        run_provision(blank, Progress(log_progress), force=True)
    topology = provisioned_topology(args.topology)
    result = cached_result(topology)
    assert result is not None
    sections = {key: result.description[key] for key in ("stack", "fencing", "services")}
    print(f"# Discovered in {topology.name}. The same keys in its file override these.")
    print(yaml.safe_dump(sections, sort_keys=False, default_flow_style=None, width=120), end="")
    print("".join(f"# not tested: {text}\n" for text in topology.not_tested), end="")
    if args.feature:
        Path(args.feature).parent.mkdir(parents=True, exist_ok=True)
        write_output(Path(args.feature), _feature_text(topology, stable_name(args.topology, folders), result))
        log_progress(f"next:\n  pytest {args.feature}")
    return 0


def _feature_text(topology: Topology, name: str, result: ProvisionResult) -> str:
    from dataclasses import replace

    from pydantic import TypeAdapter

    from fenceline.config.adopt.acceptance_feature import feature_text
    from fenceline.config.source.failover_budget import Budget

    budget = TypeAdapter(Budget).validate_python(result.budget)
    if own_s := {service.failover_budget for service in topology.services.values()} - {budget.total}:
        budget = replace(budget, node_loss=max(own_s), total=max(own_s), is_explicit=True, restart=None)
    text = feature_text(topology.model_copy(update={"name": name}), budget, [])
    return text.replace("`fenceline adopt`", "`fenceline provision`").replace("by --budget", "in the topology")
