"""The description of a real cluster, which ``lint``, ``adopt``, ``attach`` and ``provision`` all start from."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import cached_property

from fenceline.config.describe.heartbeat import HeartbeatCluster
from fenceline.config.describe.keepalived import KeepalivedCluster
from fenceline.config.describe.pacemaker import CibCluster, with_valid_cib
from fenceline.config.describe.patroni import PatroniCluster
from fenceline.config.describe.running_state import running_diagnostics
from fenceline.config.lint.diagnostic import Diagnostic, run_rules
from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.source.input_files import InputFile, without_secrets
from fenceline.config.source.source_config import SourceConfig, read_source_config
from fenceline.config.source.tools import Tools
from fenceline.stacks.state import ClusterState


@dataclass(frozen=True)
class Description:
    """What the files of a cluster say, and what is wrong with them. It has none of their secrets."""

    config: SourceConfig
    diagnostics: list[Diagnostic]
    explicit_budget: str | None
    state: ClusterState | None

    @cached_property
    def cluster(self) -> CibCluster | KeepalivedCluster | PatroniCluster:
        """The cluster. Its ``sections()`` has it in the terms of a topology.

        Raises:
            FencelineError: If a topology cannot describe it. The diagnostics are valid even then.
        """
        config, budget = self.config, self.explicit_budget
        if config.cib is not None or config.cluster_conf is not None:
            return CibCluster(with_valid_cib(config), budget, self.state, self.diagnostics)
        if config.keepalived:
            return KeepalivedCluster(config, budget)
        return PatroniCluster(config, budget) if config.patroni else HeartbeatCluster(config, budget)


def read_description(
    files: list[InputFile],
    tools: Tools | None = None,
    *,
    budget: str | None = None,
    state: ClusterState | None = None,
    machine_names: Collection[str] = (),
    ignored_rules: Collection[str] = (),
) -> Description:
    """Describe the cluster in ``files``.

    Args:
        tools: If given, they read crm text, and check the syntax.
        budget: A failover budget such as "45s". The default is calculated from the configuration.
        state: That of the running Pacemaker cluster. Its stopped resources and its bans then count as intended.
        machine_names: Those of the machines on which the files were found. Members with these names keep them.
        ignored_rules: Ids of lint rules to skip, unless there is a ``state``.

    Raises:
        IncompleteConfigError: If the files lack the members or the services.
        FencelineError: If they cannot be parsed.
    """
    config = read_source_config(without_secrets(files), tools)
    config.machine_names, config.has_explicit_budget = machine_names, budget is not None
    # The rules judge real servers, whose applications may be slower than those on Fenceline's machines.
    budget_s = failover_budget(config, budget).total
    diagnostics = running_diagnostics(config, state, budget_s) if state else run_rules(config, budget_s, ignored_rules)
    return Description(config, diagnostics, budget, state)
