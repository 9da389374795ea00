"""Parse Patroni's configuration file; see its manual, "YAML Configuration Settings"."""

from __future__ import annotations

import re
from typing import Any

import yaml

from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from fenceline.model.documents import parse_foreign_yaml

#: {setting: (Patroni's default, the least that a topology can describe)} in seconds
_TIMEOUTS_S = {"ttl": (30, 5), "loop_wait": (10, 1), "retry_timeout": (10, 1)}
_MAX_TIMEOUT_S = 86400
#: A health check that only the primary passes (Patroni's manual, "Health check endpoints").
_PRIMARY_CHECK = re.compile(
    r"^\s*(option\s+httpchk|http-check\s+send)\b.*\s/(primary|master|leader|read-write)?(\s|$)", re.M
)


def parse_patroni(source: Source) -> dict[str, Any]:
    """Return the settings in ``source``.

    Raises:
        FencelineError: If it is not a YAML mapping.
    """
    try:
        document = parse_foreign_yaml(source.text)
    except (yaml.YAMLError, ValueError) as error:
        mark = getattr(error, "problem_mark", None)
        location = source.at(mark.line + 1 if mark else 0)
        raise FencelineError(f"{location}: {getattr(error, 'problem', error)}: correct the YAML") from error
    if not isinstance(document, dict):
        raise FencelineError(f"{source.name} is not a YAML mapping: give Patroni's file as it is on a node")
    return document


def section(document: Any, *keys: str) -> dict[str, Any]:
    """Return the mapping at ``keys``, or an empty one if there is none."""
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document if isinstance(document, dict) else {}


def dynamic_settings(document: dict[str, Any]) -> dict[str, Any]:
    """Return the settings that the first member writes to the distributed configuration store."""
    return section(document, "bootstrap", "dcs")


def patroni_timeout_s(document: dict[str, Any], key: str) -> float:
    """Return ``ttl``, ``loop_wait`` or ``retry_timeout``."""
    (default, least), value = _TIMEOUTS_S[key], dynamic_settings(document).get(key)
    return float(min(max(value, least), _MAX_TIMEOUT_S) if isinstance(value, int) else default)


def superuser(document: dict[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the fields of the superuser's login, and its password. ``document`` has the live dynamic settings."""
    account = section(document, "postgresql", "authentication", "superuser")
    parameters = section(dynamic_settings(document), "postgresql", "parameters")
    parameters = parameters | section(document, "postgresql", "parameters")
    has_tls = str(parameters.get("ssl")).lower() in ("on", "true")
    return {"user": str(account.get("username", "postgres")), "tls": has_tls}, str(account.get("password") or "")


def primary_port(haproxy_cfg: str) -> int | None:
    """Return the first port on which HAProxy leads to the primary, or None."""
    sections = re.split(r"(?m)^(?=\s*(?:listen|frontend|backend)\s)", re.sub(r"#.*", "", haproxy_cfg))
    backends = [text.split()[1] for text in sections if text.split()[:1] == ["backend"] and _PRIMARY_CHECK.search(text)]
    for text in sections:
        is_primary = _PRIMARY_CHECK.search(text) or set(re.findall(r"default_backend\s+(\S+)", text)) & set(backends)
        if is_primary and (bound := re.search(r"(?m)^\s*bind\s+\S*:(\d{1,5})\b", text)):
            return int(bound[1])
    return None
