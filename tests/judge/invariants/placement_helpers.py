"""What test_placement.py shares with other tests."""

from __future__ import annotations

from fenceline.model.load import parse_topology
from tests.judge.logs import A, B, Log, topology

APP_VIP, APP_PORT = "192.168.98.245", 8080


class Two(Log):
    """A ``Log`` with a second service, ``app``."""

    def app(self, t: float, node: str, present: bool = True, late: float = 0.02) -> Log:
        return self.add(t, "guest", node, "address", late, ip=APP_VIP, device="eth1", present=present)


def log(**bond) -> Two:
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"] = raw["services"]["web"]["group"][1:]
    raw["services"]["web"]["group"][1]["document_root"] = "/var/www/html"
    raw["services"]["app"] = {
        "group": [
            {"kind": "vip", "address": APP_VIP},
            {"kind": "daemon", "name": "nginx", "port": APP_PORT, "document_root": "/var/www/html"},
        ]
    } | bond
    run_log = Two(parse_topology(raw, "a test"))
    run_log.add(-5, "scenario", None, "begin")
    for node in (A, B):
        run_log.agent(0.1, node).quorum(0.2, node, True, A, B)
    return run_log


def web_up(run_log: Two, t: float, node: str = A) -> Two:
    return run_log.vip(t, node).listen(t + 1, node)


def apart() -> Two:
    return web_up(log(apart_from=["web"]), 1)
