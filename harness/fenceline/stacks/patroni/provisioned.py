"""How Fenceline reaches a Patroni cluster that the user's playbook has built. It changes none of its settings.

The keys are those of Patroni's manual, "YAML Configuration Settings".
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from fenceline.stacks.patroni.membership import ETCD_TLS_FILE
from fenceline.stacks.patroni.settings import API, CURL, CURL_HOME


def _section(document: Any, *keys: str) -> dict[str, Any]:
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document if isinstance(document, dict) else {}


def live_settings(session: Any, document: Mapping[str, Any]) -> str:
    """Return the dynamic settings as the API reports them, or "" while it does not answer.

    It first writes the files with which curl and the guest agent use the API and etcd as the member's ``document``
    says.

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
    return str(session.run(f"{CURL} -fsm 5 {API}/config", check=False).out)
