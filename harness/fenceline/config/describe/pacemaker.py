"""The description of a Pacemaker cluster, or of one with cman and rgmanager."""

from __future__ import annotations

import copy
import re
from typing import Any

from fenceline.config.describe.fencing import Fencing
from fenceline.config.describe.membership import Membership
from fenceline.config.describe.resources import Resources
from fenceline.config.describe.running_state import as_running, stopped_ids
from fenceline.config.describe.saved_state import without_saved_state
from fenceline.config.describe.sections import Sections
from fenceline.config.describe.services import CibServices, allowed_members
from fenceline.config.lint.diagnostic import Diagnostic
from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.equivalent_cib import with_cluster_conf_cib
from fenceline.config.source.failover_budget import Durations, failover_budget
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration
from fenceline.stacks.state import ClusterState

_POWER_CYCLE_S = 2.0  # of one of Fenceline's machines


class CibCluster:
    """A cluster whose services a CIB defines. See ``read_description`` for the arguments.

    Attributes:
        config: The configuration with the CIB of normal operation.
        bundles: The bundles that it has as groups.
        unused: The elements that it lacks because they are stopped in ``state``.
        saved_state: The name-value pairs that it lacks because they are run-time state.

    Raises:
        FencelineError: If the fencing is not safe.
    """

    def __init__(
        self, config: SourceConfig, budget: str | None, state: ClusterState | None, diagnostics: list[Diagnostic]
    ) -> None:
        self.state, self._explicit_budget = state, budget
        config, self.bundles, self.unused = as_running(config, state) if state else (config, [], [])
        self.config, self.saved_state = without_saved_state(config)
        self.members = Membership(self.config)
        self.fencing = Fencing(self.config, self.members)
        self._suspects = _suspect_resources(self.config, diagnostics)

    def sections(self) -> Sections:
        """Return the cluster with its own resources. Raise FencelineError if it has nothing to observe."""
        return self.sections_with(Resources(self.config))[0]

    def sections_with(self, resources: Resources) -> tuple[Sections, CibServices]:
        """Return the same with ``resources`` in the place of its own, and how the services came about."""
        services = CibServices(resources, self.members, self._suspects, keeps_moves=self.state is not None)
        if not services.raw:
            raise FencelineError(
                f"{resources.cib.source.name} has nothing that a client could reach: none of its resources is an "
                "address, a file system or an application"
            )
        budget = failover_budget(self.config, self._explicit_budget, self._durations(resources, services))
        storage = {"drbd": resources.drbd.raw} if resources.drbd.raw else {}
        # A start may also wait for each timeout of a failover.
        deadline = format_duration(120 + 2 * budget.total + self._start_wait_s())
        stack, fencing = self._stack(services), copy.deepcopy(self.fencing.raw)
        return Sections(self.members.machines, budget, stack, services.raw, fencing, storage, deadline), services

    def _durations(self, resources: Resources, services: CibServices) -> Durations:
        has_nfs_client = any("path" in service.get("client", ()) for service in services.raw.values())
        return Durations(resources.start_s, resources.stop_s, _POWER_CYCLE_S, has_nfs_client)

    def _start_wait_s(self) -> float:
        return 2 * self.fencing.start_delay_s

    def _stack(self, services: CibServices) -> dict[str, Any]:
        stack: dict[str, Any] = {"kind": "pacemaker", **self.members.timing(), "quorum": self.members.quorum()}
        placement = self.config.option("placement-strategy")
        if placement and placement.value != "default":
            stack["properties"] = {"placement-strategy": placement.value}
        stopped, primitives = stopped_ids(self.state) if self.state else set(), self.config.require_cib.primitives
        down = [each.id for each in primitives if each.id in stopped or not allowed_members(self.config, each)]
        described = services.stack_fields() | {"expected_down": down}
        return stack | {key: value for key, value in described.items() if value}


def with_valid_cib(config: SourceConfig) -> SourceConfig:
    """Return ``config`` with its CIB, or with the equivalent of its cluster.conf.

    Raises:
        FencelineError: If a name is invalid, or an id is missing or occurs twice.
    """
    config = with_cluster_conf_cib(config) if config.cluster_conf is not None else config
    cib = config.require_cib
    check_names(cib.source, cib.as_written)
    seen: set[str] = set()
    for primitive in cib.primitives:
        if primitive.id in seen or not primitive.id:
            problem = f"the resource id {primitive.id} occurs twice" if primitive.id else "a resource has no id"
            raise FencelineError(f"{primitive.location}: {problem}")
        seen.add(primitive.id)
    return config


def _suspect_resources(config: SourceConfig, diagnostics: list[Diagnostic]) -> frozenset[str]:
    """Return the ids of the resources whose failure would not be detected or recovered. Scenarios kill these."""
    return frozenset(
        resource.id
        for resource in config.require_cib.resources
        for diagnostic in diagnostics
        if not diagnostic.is_note
        and "is killed" in diagnostic.shown_by
        and re.match(rf"{re.escape(resource.id)}[: ]", diagnostic.message)
    )
