"""The description of a Patroni cluster. See its manual, "YAML Configuration Settings"."""

from __future__ import annotations

from typing import Any

from fenceline.config.describe.applications import ASYNCHRONOUS_RPO
from fenceline.config.describe.sections import Sections
from fenceline.config.formats.patroni import (
    dynamic_settings,
    is_on,
    is_synchronous,
    parse_patroni,
    patroni_timeout_s,
    safety_margin_s,
    watchdog_mode,
)
from fenceline.config.source.failover_budget import failover_budget
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.units import format_duration

_GUARANTEES: dict[str, dict[str, Any]] = {
    "off": {"rpo": ASYNCHRONOUS_RPO},
    "on": {"rpo": "0s"},
    "strict": {"write_quorum": 2},
}


class PatroniCluster:
    """The cluster of ``config``. ``files`` has the first file of each member, by the name of its machine.

    Raises:
        FencelineError: If a file is not a YAML mapping.
    """

    def __init__(self, config: SourceConfig, budget: str | None) -> None:
        self.config, self._explicit_budget = config, budget
        self.files: dict[str, InputFile] = {}
        for file in config.patroni:
            self.files.setdefault(config.machine_name(str(parse_patroni(file.source).get("name", "db")), "db"), file)

    def sections(self) -> Sections:
        """Return the cluster. Its files do not say how clients find the primary, so the service has no address."""
        budget = failover_budget(self.config, self._explicit_budget)
        stack = _stack(parse_patroni(self.config.patroni[0].source))
        services = {
            "pgsql": {"group": [{"kind": "resource", "daemon": "postgresql-patroni"}], "domain": {"ordered": False}}
        }
        deadline = format_duration(180 + 2 * budget.total)
        sections = Sections(list(self.files), budget, stack, services, form_deadline=deadline)
        sections.services["pgsql"]["guarantees"] = dict(_GUARANTEES[stack["synchronous_mode"]])
        return sections


def _stack(document: dict[str, Any]) -> dict[str, Any]:
    dynamic = dynamic_settings(document)
    mode = "strict" if is_on(dynamic.get("synchronous_mode_strict")) else "on"
    folder = "/".join(filter(None, (str(document.get("namespace", "service")).strip("/"), str(document.get("scope")))))
    return {
        "kind": "patroni",
        **{key: format_duration(patroni_timeout_s(document, key)) for key in ("ttl", "loop_wait", "retry_timeout")},
        "watchdog": watchdog_mode(document),
        "safety_margin": format_duration(safety_margin_s(document)),
        "synchronous_mode": mode if is_synchronous(document) else "off",
        "failsafe_mode": is_on(dynamic.get("failsafe_mode")),
        "members_key": f"/{folder}/members/",
        "etcd_api": 2 if "etcd" in document and "etcd3" not in document else 3,
    }
