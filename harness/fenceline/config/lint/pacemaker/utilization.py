"""Rules for Pacemaker's utilization attributes and placement strategy."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import Settings
from fenceline.config.formats.cib.view import natural_number
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule(
    "utilization-exceeded-or-ignored", "Pacemaker Explained, Utilization and Placement Strategy", SHOWN_BY_POWER_LOSS
)
def check_utilization(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource needs more capacity than the nodes offer, or utilization is ignored."""
    cib = config.cib
    strategy = config.option("placement-strategy")
    if strategy is None or strategy.value.lower() == "default":
        requirement_locations = [
            location
            for resource in cib.resources
            for _, location in cib.settings(resource.element, "utilization").values()
        ]
        if requirement_locations and any(cib.settings(node, "utilization") for node in cib.nodes.values()):
            yield diagnostic_at(
                *([strategy.location] if strategy else []),
                *requirement_locations[:1],
                message=(
                    f"placement-strategy is {strategy.value if strategy else 'not set'}: utilization is ignored, so "
                    "a failover may overload a node"
                ),
            )
        return
    nodes: dict[str, Settings] = {name: cib.settings(node, "utilization") for name, node in cib.nodes.items()}
    attributes = {attribute for capacity in nodes.values() for attribute in capacity}
    for resource in cib.resources:
        for attribute, (required, location) in cib.settings(resource.element, "utilization").items():
            largest = max(
                (natural_number(capacity[attribute][0]) for capacity in nodes.values() if attribute in capacity),
                default=0,
            )
            eligible = [
                name
                for name, capacity in nodes.items()
                if attribute in capacity and natural_number(capacity[attribute][0]) >= natural_number(required)
            ]
            if natural_number(required) > largest:
                shortage = (
                    f"no node has more than {largest}"
                    if attribute in attributes
                    else f"no node defines that capacity (defined: {', '.join(sorted(attributes)) or 'nothing'})"
                )
                yield diagnostic_at(
                    location,
                    message=f"{resource.id} needs {attribute}={required}, but {shortage}: it cannot run anywhere",
                )
            elif len(eligible) == 1 and len(nodes) > 1 and resource.clone is None:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{resource.id} needs {attribute}={required}, which only {eligible[0]} has: it cannot run "
                        "anywhere once that node is lost"
                    ),
                )
