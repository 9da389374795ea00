"""SAP HANA's own files against the agents that watch its replication."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REPLICATION_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import read_ini
from fenceline.config.formats.cib.values import is_true

_TOLD = "SAPHanaSR(7), SAPHanaSR.py(7): global.ini, sudoers"
#: The hooks that tell Pacemaker whether the other site has all: those of SUSE, and of Red Hat.
_HOOK = re.compile(r"(sap|sus)hanasr|srmultitarget", re.IGNORECASE)


@cib_rule("hana-without-hook", _TOLD, SHOWN_BY_REPLICATION_LOSS)
def without_hook(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database that does not tell the cluster that its replication broke."""
    if not any(one.type in ("SAPHana", "SAPHanaController") for one in config.cib.resources):
        return
    for file in config.service_files:
        told = read_ini(file)
        if "global.ini" not in (file.path_on_node or file.name) and "system_replication" not in told.sections:
            continue
        hooks = [value for (section, word), (value, _) in told.options.items()
                 if section.startswith("ha_dr_provider") and word == "provider"]
        if not any(_HOOK.search(one) for one in hooks):
            yield diagnostic_at(told.sections.get("system_replication", file.source.at(1)),
                     message="no [ha_dr_provider_SAPHanaSR]: the cluster learns too late that the replication broke, and "
                          "promotes a site without the last records")


@cib_rule("hana-hook-not-allowed", _TOLD, SHOWN_BY_REPLICATION_LOSS)
def not_allowed(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A hook that may set the attribute of another system only."""
    systems = {one.value("SID").lower() for one in config.cib.resources if one.type.startswith("SAPHana")} - {""}
    for source, number, line in numbered_lines(config.service_files if systems else ()):
        match = re.match(r"\s*(?!#)(?:(\w{3})adm\s)?.*crm_attribute.*\bhana_(\w{3})_", line)
        strange = [one for one in match.groups() if one and one.lower() not in systems] if match else []
        if strange:
            yield diagnostic_at(source.at(number), message=f"{strange[0]} is no system of this cluster ({', '.join(sorted(systems))}"
                                             "): the hook may not tell it that the replication broke")


@cib_rule("hana-stops-with-topology", "SAPHanaSR(7), SAPHanaTopology: the order is Optional, or symmetrical=false",
          "no scenario: SAP's agents are not there")
def stops_along(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database that is stopped when the agent that only looks at its landscape fails."""
    cib = config.cib

    def runs(unit: str, *types: str) -> bool:
        return any(one.type in types for one in cib.primitives_in.get(unit, ()))
    for one in cib.constraints("rsc_order"):
        is_firm = one.get("kind", "Mandatory").lower() == "mandatory" and one.get("score") != "0" and is_true(
            {"symmetrical": (one.get("symmetrical"), "")}, "symmetrical", True)
        if is_firm and any(runs(first, "SAPHanaTopology") and runs(then, "SAPHana", "SAPHanaController")
                           for then, first in cib.dependencies(one)):
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')} is mandatory both ways: when the topology's agent fails, "
                                       "which only looks, the database is stopped")
