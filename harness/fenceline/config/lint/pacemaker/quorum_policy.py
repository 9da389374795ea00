"""Rule for Pacemaker's no-quorum-policy."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_PARTITION, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.misspelled_options import VALID_VALUES, misspelled_options
from fenceline.config.source.source_config import CibConfig
from fenceline.model.installation import cib_changes as changes


@cib_rule(
    "no-quorum-policy",
    "Pacemaker Explained, cluster options: no-quorum-policy",
    f"{SHOWN_BY_PARTITION}, or most nodes lose their power",
)
def check_no_quorum_policy(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """no-quorum-policy is ignore with over two nodes or a quorum device, or is stop, suicide or fence with DLM."""
    setting = config.option("no-quorum-policy")
    value = setting.value.lower() if setting else "stop"
    if setting and value == "ignore" and (len(config.members) > 2 or config.has_quorum_device):
        yield diagnostic_at(
            setting.location,
            message=(
                f"no-quorum-policy=ignore with {len(config.members)} nodes: an isolated node acts as if it had "
                "quorum, fences the others and starts their services"
            ),
            change=changes.set_property("no-quorum-policy", "stop"),
        )
    lock_managers = [resource for resource in config.cib.resources if resource.type in ("controld", "o2cb")]
    is_name_misspelled = setting is None and "no-quorum-policy" in misspelled_options(config)
    if is_name_misspelled or value not in VALID_VALUES["no-quorum-policy"]:
        return  # the rule option-misspelt reports the typo
    if value in ("stop", "suicide", "fence") and lock_managers:
        location = setting.location if setting else lock_managers[0].location
        yield diagnostic_at(
            location,
            message=(
                f"no-quorum-policy={value} with a cluster file system: a node without quorum cannot unmount while "
                "DLM is blocked, so its stops time out and it is fenced when quorum returns. DLM needs freeze"
            ),
            change=changes.set_property("no-quorum-policy", "freeze"),
        )
