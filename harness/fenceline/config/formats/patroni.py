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
_DEFAULT_SAFETY_MARGIN_S = 5.0
#: A health check that only the primary passes (Patroni's manual, "Health check endpoints").
_PRIMARY_CHECK = re.compile(
    r"^\s*(option\s+httpchk|http-check\s+send)\b.*\s/(primary|master|leader|read-write)?(\s|$)", re.M
)


def parse_patroni(source: Source) -> dict[str, Any]:
    """Return the settings in ``source``.

    Raises:
        FencelineError: If it is not a YAML mapping, or a timeout is no number.
    """
    try:
        document = parse_foreign_yaml(source.text)
    except (yaml.YAMLError, ValueError) as error:
        mark = getattr(error, "problem_mark", None)
        location = source.at(mark.line + 1 if mark else 0)
        raise FencelineError(f"{location}: {getattr(error, 'problem', error)}: correct the YAML") from error
    if not isinstance(document, dict):
        raise FencelineError(f"{source.name} is not a YAML mapping: give Patroni's file as it is on a node")
    for key in _TIMEOUTS_S:
        try:
            patroni_timeout_s(document, key)
        except (TypeError, ValueError, OverflowError) as error:
            lines = (number for number, line in enumerate(source.text.splitlines(), 1) if f"{key}:" in line)
            problem = f"Patroni cannot read this {key}: give whole seconds, without a unit"
            raise FencelineError(f"{source.at(next(lines, 0))}: {problem}") from error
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
    """Return ``ttl``, ``loop_wait`` or ``retry_timeout``. Patroni converts them with ``int``, so they may be quoted."""
    default, least = _TIMEOUTS_S[key]
    seconds = int(dynamic_settings(document).get(key, default))
    return float(min(max(seconds, least), _MAX_TIMEOUT_S))


def is_on(value: object) -> bool:
    """Return whether ``value`` switches a setting on, as Patroni's ``parse_bool`` decides. It may be quoted."""
    return str(value).lower() in ("on", "true", "yes", "1")


def is_synchronous(document: dict[str, Any]) -> bool:
    """Return whether ``synchronous_mode`` is on, or is ``quorum``."""
    mode = dynamic_settings(document).get("synchronous_mode")
    return is_on(mode) or str(mode).lower() == "quorum"


def watchdog_mode(document: dict[str, Any]) -> str:
    """Return "required", "automatic" or "off", as ``parse_mode`` in patroni/watchdog/base.py decides."""
    mode = str(section(document, "watchdog").get("mode", "automatic")).lower()
    if mode in ("require", "required"):
        return "required"
    return "automatic" if mode in ("auto", "automatic") else "off"


def safety_margin_s(document: dict[str, Any]) -> float:
    """Return how long before the leader key expires the watchdog fires. With -1, it fires after half the ``ttl``."""
    margin, ttl_s = section(document, "watchdog").get("safety_margin"), patroni_timeout_s(document, "ttl")
    if margin == -1:
        return ttl_s - ttl_s // 2
    return float(min(max(margin, 0), _MAX_TIMEOUT_S)) if isinstance(margin, int) else _DEFAULT_SAFETY_MARGIN_S


def superuser(document: dict[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the fields of the superuser's login, and its password. ``document`` has the live dynamic settings."""
    account = section(document, "postgresql", "authentication", "superuser")
    parameters = section(dynamic_settings(document), "postgresql", "parameters")
    parameters = parameters | section(document, "postgresql", "parameters")
    has_tls = is_on(parameters.get("ssl"))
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
