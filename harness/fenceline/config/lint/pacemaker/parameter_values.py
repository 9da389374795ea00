"""A rule for resource parameters that accept only certain values."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig
from fenceline.model import booleans

#: The valid values for each (agent, parameter).
_PARAMETER_VALUES = {
    **{
        (agent, parameter): booleans.PACEMAKER.spellings
        for agent in ("SAPHana", "SAPHanaController")
        for parameter in ("AUTOMATED_REGISTER", "PREFER_SITE_TAKEOVER")
    },
    **{("SAPInstance", parameter): booleans.PACEMAKER.spellings for parameter in ("IS_ERS", "AUTOMATIC_RECOVER")},
    ("pgsql", "rep_mode"): ("none", "async", "sync", "slave"),
    ("portblock", "action"): ("block", "unblock"),
    ("portblock", "protocol"): ("tcp", "udp"),
    ("iSCSITarget", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
    ("iSCSILogicalUnit", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
    ("SAPDatabase", "DBTYPE"): ("ADA", "DB6", "ORA", "SYB", "HDB"),
    ("VirtualDomain", "migration_transport"): ("ssh", "tls", "tcp", "unix", "ext", "xenmigr"),
}


@cib_rule("invalid-parameter-value", "the agent's metadata", SHOWN_BY_POWER_LOSS)
def check_parameter_values(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource parameter has a value that its agent rejects."""
    for resource in config.cib.resources:
        for (agent, parameter), allowed in _PARAMETER_VALUES.items():
            if (
                resource.type == agent
                and resource.value(parameter)
                and resource.value(parameter).lower() not in map(str.lower, allowed)
            ):
                yield diagnostic_at(
                    resource.location_of(parameter),
                    message=(
                        f"{resource.id}: {parameter} is {resource.value(parameter)}, but must be one of "
                        f"{', '.join(allowed)}: the resource does not start"
                    ),
                )
