"""Rule for the pair of portblock resources that holds clients back during a move."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule("port-stays-blocked", "ocf_heartbeat_portblock(7): action, and the order in a group", SHOWN_BY_POWER_LOSS)
def check_portblock_pairs(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A portblock resource blocks a port that no later resource unblocks."""
    portblocks = [blocker for blocker in config.cib.resources if blocker.type == "portblock"]
    for index, blocker in enumerate(portblocks):
        if blocker.value("action") != "block":
            continue
        unblockers = [
            other
            for other in portblocks
            if other.value("action") == "unblock" and other.top_level_id == blocker.top_level_id
        ]
        parameters = "ip", "portno", "protocol"
        matching = [
            other
            for other in unblockers
            if all(other.value(parameter) == blocker.value(parameter) for parameter in parameters)
        ]
        if blocker.parents and not any(
            other in portblocks[index:] for other in matching if _starts_after(config, blocker, other)
        ):
            if matching:
                problem = "is unblocked before it is blocked"
            elif unblockers:
                problem = f"is not the port that {unblockers[0].id} unblocks"
            else:
                problem = "is never unblocked"
            yield diagnostic_at(
                blocker.location,
                *(other.location for other in matching or unblockers),
                message=(
                    f"{blocker.id}: {blocker.value('protocol')} {blocker.value('portno')} at {blocker.value('ip')} "
                    f"{problem}: clients stay locked out"
                ),
            )


def _starts_after(config: CibConfig, earlier: Primitive, later: Primitive) -> bool:
    """Return whether ``later`` comes after ``earlier`` in their group."""
    names = [member.id for member in config.cib.primitives_in[earlier.top_level_id]]
    return names.index(later.id) > names.index(earlier.id)
