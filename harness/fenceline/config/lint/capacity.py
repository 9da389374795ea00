"""Utilization: what a resource needs, and the nodes have."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.cib_view import natural_number
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import Settings


@cib_rule("no-room", "Pacemaker Explained, Utilization and Placement Strategy", SHOWN_BY_POWER_LOSS)
def no_room(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource that is larger than each node, or needs what none has."""
    cib = config.cib
    told = config.option("placement-strategy")
    if told is None or told.value.lower() == "default":
        needs = [place for one in cib.resources for _, place in cib.settings(one.element, "utilization").values()]
        if needs and any(cib.settings(node, "utilization") for node in cib.nodes.values()):
            yield diagnostic_at(*([told.location] if told else []), *needs[:1],
                     message=f"placement-strategy is {told.value if told else 'not set'}: nobody looks at utilization, "
                          "and after a failover a node may get more than it has")
        return
    nodes: dict[str, Settings] = {name: cib.settings(node, "utilization") for name, node in cib.nodes.items()}
    words = {word for has in nodes.values() for word in has}
    for one in cib.resources:
        for word, (need, place) in cib.settings(one.element, "utilization").items():
            most = max((natural_number(has[word][0]) for has in nodes.values() if word in has), default=0)
            fit = [name for name, has in nodes.items() if word in has and natural_number(has[word][0]) >= natural_number(need)]
            if natural_number(need) > most:
                has = f"no node has more than {most}" if word in words else \
                    f"no node says how much of that it has (but of {', '.join(sorted(words)) or 'nothing'})"
                yield diagnostic_at(place, message=f"{one.id} needs {word}={need}, and {has}: it runs nowhere")
            elif len(fit) == 1 and len(nodes) > 1 and one.clone is None:
                yield diagnostic_at(place, message=f"{one.id} needs {word}={need}, which {fit[0]} alone has: when that is lost, it "
                                     "runs nowhere")
