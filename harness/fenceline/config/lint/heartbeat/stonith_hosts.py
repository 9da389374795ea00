"""A rule for the BMC addresses in ha.cf's stonith_host lines."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations

from fenceline.config.formats.cib.view import short_name
from fenceline.config.lint.bmc_numbering import SWAPPED_BMCS_MESSAGE, swapped_nodes
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig


@rule(
    "heartbeat-wrong-bmc",
    "ha.cf(5), stonith_host: the plug-in's arguments describe the node to be fenced",
    SHOWN_BY_HANG,
)
def check_stonith_host_bmcs(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The stonith_host lines have swapped BMCs, or use one BMC for both nodes."""
    bmcs_by_node: dict[str, set[str]] = {}
    locations: dict[str, list[str]] = {}
    for file in config.ha_cf:
        for line, arguments in file.all("stonith_host"):
            if arguments[1:2] == ("external/ipmi",) and len(arguments) > 3:
                name = short_name(arguments[2])
                bmcs_by_node.setdefault(name, set()).add(arguments[3])
                locations.setdefault(name, []).append(file.at(line))
    bmc_of = {name: next(iter(addresses)) for name, addresses in bmcs_by_node.items() if len(addresses) == 1}
    if pair := swapped_nodes(config, bmc_of):
        yield diagnostic_at(
            *(location for name in pair for location in locations[name]),
            message=SWAPPED_BMCS_MESSAGE.format(" and ".join(pair)),
        )
    for node, other in combinations(bmc_of, 2):
        if bmc_of[node] == bmc_of[other]:
            yield diagnostic_at(
                *locations[other],
                *locations[node],
                message=(
                    f"{node} and {other} are fenced by the same BMC ({bmc_of[node]}): fencing one of them powers off "
                    "the other"
                ),
            )
