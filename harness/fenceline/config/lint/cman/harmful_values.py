"""Rule for attributes in cluster.conf whose value disables a feature or does harm."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.fence_actions import NOT_FENCED, QUERY_ACTIONS
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

#: {(element of cluster.conf, attribute): (pattern of its harmful values, consequence)}
_CMAN_ATTRIBUTES = {
    **{
        (tag, attribute): (QUERY_ACTIONS, NOT_FENCED)
        for tag in ("device", "fencedevice")
        for attribute in ("action", "option")
    },
    # 200,000 ms or more.
    ("totem", "token"): (r"\d{7,}|[2-9]\d{5}", "the unit is milliseconds, so it takes minutes to detect a lost node"),
    ("ip", "monitor_link"): (
        booleans.RGMANAGER_AGENT.false_pattern,
        "a lost link goes unnoticed, so the address stays on an unreachable node",
    ),
}


@rule(
    "cman-harmful-value",
    "the fencing agent's manual: action; cluster.conf(5): totem; ip.sh: monitor_link",
    SHOWN_BY_POWER_LOSS,
)
def check_cman_harmful_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An attribute in cluster.conf has a value that defeats fencing or failure detection."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in root.walk():
        for (tag, attribute), (harmful, consequence) in _CMAN_ATTRIBUTES.items():
            if element.tag == tag and re.fullmatch(harmful, element.get(attribute).lower()):
                yield diagnostic_at(
                    source.at(element.line),
                    message=f"{element.get('name') or element.get('address') or tag}: {attribute} is "
                    f"{element.get(attribute)}: {consequence}",
                )
