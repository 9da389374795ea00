"""How Fenceline reaches a Patroni cluster that the user's playbook has built. It changes none of its settings.

The keys are those of Patroni's manual, "YAML Configuration Settings".
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from fenceline.stacks.patroni.membership import ETCD_TLS_FILE
from fenceline.stacks.patroni.settings import API, CURL, CURL_HOME

PRINT_FILE = r"cat $(tr '\0' '\n' </proc/$(pgrep -ox patroni)/cmdline | grep -E '\.ya?ml$') </dev/null"
PRINT_SETTINGS = f"{CURL} -fsm 5 {API}/config"
#: A health check that only the primary passes (Patroni's manual, "Health check endpoints").
_PRIMARY_CHECK = re.compile(
    r"^\s*(option\s+httpchk|http-check\s+send)\b.*\s/(primary|master|leader|read-write)?(\s|$)", re.M
)


def _section(document: Any, *keys: str) -> dict[str, Any]:
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document if isinstance(document, dict) else {}


def write_access(session: Any, document: Mapping[str, Any]) -> None:
    """Write the files with which curl and the guest agent use the API and etcd as the member's ``document`` says.

    Raises:
        FencelineError: If the member does not answer.
    """
    api, client = _section(document, "restapi"), _section(document, "ctl")
    login, store = _section(api, "authentication"), _section(document, "etcd3") or _section(document, "etcd")
    options = {
        "connect-to": f"{API}:{str(api.get('listen', API)).replace('0.0.0.0', '127.0.0.1')}",
        "proto-default": "https" if api.get("certfile") else "http",
        "user": login and f"{login.get('username')}:{login.get('password')}",
        "cert": api.get("verify_client") and (client or api).get("certfile"),
        "key": api.get("verify_client") and (client or api).get("keyfile"),
    }
    curlrc = "insecure\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in options.items() if value)
    session.run(f"install -m 600 /dev/stdin {CURL_HOME}/.curlrc", text=curlrc)
    if "https" in (store.get("protocol"), str(store.get("url")).partition(":")[0]):
        session.run(f"cat >{ETCD_TLS_FILE}", text=json.dumps([store.get("cert"), store.get("key")]))


def superuser(document: Mapping[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the fields of the superuser's login, and its password. ``document`` has the live dynamic settings."""
    account = _section(document, "postgresql", "authentication", "superuser")
    parameters = _section(document, "bootstrap", "dcs", "postgresql", "parameters")
    parameters = parameters | _section(document, "postgresql", "parameters")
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
