"""Rules that compare SAP HANA's configuration with the agents that manage its system replication."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.lint.diagnostic import SHOWN_BY_REPLICATION_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.line_files import read_ini
from fenceline.config.source.source_config import CibConfig

_HOOK_REFERENCE = "SAPHanaSR(7), SAPHanaSR.py(7): global.ini, sudoers"
#: The SUSE and Red Hat hooks that report to Pacemaker whether the secondary site is in sync.
_REPLICATION_HOOK = re.compile(r"(sap|sus)hanasr|srmultitarget", re.IGNORECASE)


@cib_rule("hana-without-hook", _HOOK_REFERENCE, SHOWN_BY_REPLICATION_LOSS)
def check_replication_hook(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """global.ini has no hook that reports broken replication to the cluster."""
    if not any(resource.type in ("SAPHana", "SAPHanaController") for resource in config.cib.resources):
        return
    for file in config.service_files:
        ini = read_ini(file)
        if "global.ini" not in (file.path_on_node or file.name) and "system_replication" not in ini.sections:
            continue
        hooks = [
            value
            for (section, key), (value, _) in ini.options.items()
            if section.startswith("ha_dr_provider") and key == "provider"
        ]
        if not any(_REPLICATION_HOOK.search(hook) for hook in hooks):
            yield diagnostic_at(
                ini.sections.get("system_replication", file.source.at(1)),
                message=(
                    "there is no [ha_dr_provider_SAPHanaSR]: the cluster learns too late that replication broke, and "
                    "promotes a site that lacks the latest records"
                ),
            )


@cib_rule("hana-hook-sudoers", _HOOK_REFERENCE, SHOWN_BY_REPLICATION_LOSS)
def check_hook_sudoers(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The sudoers entry for the replication hook names a different SAP system."""
    systems = {
        resource.value("SID").lower() for resource in config.cib.resources if resource.type.startswith("SAPHana")
    } - {""}
    for source, number, line in numbered_lines(config.service_files if systems else ()):
        # For example: ha1adm ALL=(ALL) NOPASSWD: /usr/sbin/crm_attribute -n hana_ha1_site_srHook_*
        match = re.match(r"\s*(?!#)(?:(\w{3})adm\s)?.*crm_attribute.*\bhana_(\w{3})_", line)
        unknown = (
            [system_id for system_id in match.groups() if system_id and system_id.lower() not in systems]
            if match
            else []
        )
        if unknown:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{unknown[0]} is not a system of this cluster ({', '.join(sorted(systems))}): the hook is not "
                    "allowed to report that replication broke"
                ),
            )


@cib_rule(
    "hana-stops-with-topology",
    "SAPHanaSR(7), SAPHanaTopology: the order is Optional, or symmetrical=false",
    "no scenario: SAP's agents are not available",
)
def check_topology_order(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A symmetrical mandatory order stops the database when the read-only SAPHanaTopology agent fails."""
    cib = config.cib

    def has_agent(resource_id: str, *types: str) -> bool:
        return any(resource.type in types for resource in cib.primitives_in.get(resource_id, ()))

    for constraint in cib.constraints("rsc_order"):
        is_binding = (
            constraint.get("kind", "Mandatory").lower() == "mandatory"
            and constraint.get("score") != "0"
            and is_true({"symmetrical": (constraint.get("symmetrical"), "")}, "symmetrical", True)
        )
        if is_binding and any(
            has_agent(first, "SAPHanaTopology") and has_agent(then, "SAPHana", "SAPHanaController")
            for then, first in cib.dependencies(constraint)
        ):
            yield diagnostic_at(
                cib.at(constraint),
                message=(
                    f"{constraint.get('id')} is mandatory and symmetrical: the database is stopped when the topology "
                    "agent fails, although that agent only observes"
                ),
            )
