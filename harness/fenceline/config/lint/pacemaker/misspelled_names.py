"""Rules for misspelt agents and units, and for scores and durations that are not numbers."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.agent_defaults import ADVISED_TIMEOUTS_S
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.lint.keepalived.health_checks import DAEMONS
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS
from fenceline.config.source.agent_catalog import KNOWN_PORTS
from fenceline.config.source.source_config import CibConfig, SourceConfig

_SYSTEMD_UNITS = {
    *DAEMONS,
    *KNOWN_PORTS,
    "libvirtd",
    "smbd",
    "nmbd",
    "ctdb",
    "rpcbind",
    "chronyd",
    "iscsid",
    "multipathd",
    # These exist, although they are close to other names.
    "nfs-server",
    "chrony",
    "iscsi",
    "varnish",
}
_OCF_AGENTS = {name.rpartition(":")[2] for name in ADVISED_TIMEOUTS_S}
#: The known agents of each resource class.
_AGENTS_BY_CLASS = {
    "stonith": {
        *BMC_AGENTS,
        "fence_apc",
        "fence_apc_snmp",
        "fence_vmware_soap",
        "fence_vmware_rest",
        "fence_scsi",
        "fence_mpath",
        "fence_virsh",
        "fence_xvm",
        "fence_sbd",
        "fence_kdump",
        "fence_zvm",
        "fence_rsb",
    },
    **dict.fromkeys(("systemd", "lsb", "service"), _SYSTEMD_UNITS),
}
_SCORE = re.compile(r"[+-]?(\d+(\.\d*)?|INF(INITY)?)", re.IGNORECASE)  # Pacemaker ignores the digits after a dot.
_SCORE_OPTIONS = ("migration-threshold", "resource-stickiness", "priority")
_DURATION_OPTIONS = (
    "failure-timeout",
    "stonith-timeout",
    "cluster-recheck-interval",
    "dc-deadtime",
    "stonith-watchdog-timeout",
    "priority-fencing-delay",
)


@rule(
    "agent-misspelt",
    "Pacemaker Explained, resource classes: the agent is a file of that name",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_agent_names(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The name of a resource agent or systemd unit is misspelt."""
    service_text = " ".join(file.source.text + file.name for file in config.service_files)
    scripts = {*_SYSTEMD_UNITS, "Filesystem", "IPaddr", "IPaddr2", "drbddisk", "LVM", "MailTo"}
    for file in config.haresources:
        for line, tokens in file.lines:
            for name in (name.partition("::")[0] for name in tokens[1:]):
                if (intended := intended_name(name, scripts)) and name not in service_text:
                    yield diagnostic_at(
                        file.at_word(line, name),
                        message=f"{name} does not exist (did you mean {intended}?): the resource never starts",
                    )
    if not config.cib:
        return
    for resource in config.cib.primitives:
        known = _OCF_AGENTS if resource.provider == "heartbeat" else _AGENTS_BY_CLASS.get(resource.kind, ())
        intended = intended_name(resource.type.removesuffix(".service"), known)
        if intended and resource.type not in service_text:
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id}: {resource.type} does not exist (did you mean {intended}?): the resource never "
                    "starts"
                ),
            )


@cib_rule("invalid-score-or-duration", "Pacemaker Explained: scores, times", SHOWN_BY_POWER_LOSS)
def check_numeric_values(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A score or duration is not a number, so Pacemaker uses 0 or the default."""
    cib = config.cib
    options = {
        location: (option, value)
        for settings in (cib.defaults, cib.properties, *(resource.meta for resource in cib.primitives))
        for option, (value, location) in settings.items()
    }
    for location, (option, value) in options.items():
        is_bad_score = option in _SCORE_OPTIONS and not _SCORE.fullmatch(value)
        # Pacemaker also accepts negative durations, and ISO 8601 durations such as PT5M.
        is_bad_duration = (
            option in _DURATION_OPTIONS and parse_seconds(value) is None and not re.fullmatch(r"-\d+\w*|P.*", value)
        )
        if value and (is_bad_score or is_bad_duration):
            yield diagnostic_at(
                location,
                message=(
                    f"{option} is {value}, which is not a {'duration' if option in _DURATION_OPTIONS else 'number'}: "
                    "it is ignored"
                ),
            )
    for constraint in cib.constraints("rsc_location", "rsc_colocation", "rsc_order"):
        score = constraint.get("score")
        if score and not _SCORE.fullmatch(score):
            yield diagnostic_at(
                cib.at(constraint), message=f"{constraint.get('id')}: the score {score} is not a number: it counts as 0"
            )
