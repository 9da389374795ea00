"""The settings of an attached web-iscsi cluster, whose heartbeat and service networks share an interface."""

from __future__ import annotations

from typing import Any

from fenceline.attach.settings import AttachSettings

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA8xAS7LxyfgpRp8dtCtO5mOcwA2JMiWaF3dyfKR8U2b"
VIP = "192.168.98.244"


def _node(number: int) -> dict[str, Any]:
    return {
        "ssh": f"root@node{number}",
        "host_key": KEY,
        "name": f"node{number}.example.org",
        "networks": {
            "heartbeat": {"device": "eth0", "address": f"10.71.1.{number}"},
            "service": {"device": "eth0", "address": f"192.168.98.{number}"},
            "storage": {"device": "eth1", "address": f"10.71.3.{number}"},
            "management": {"device": "eth2", "address": f"10.71.4.{number}"},
        },
    }


def raw_settings() -> dict[str, Any]:
    return {
        "cluster": "shop",
        "topology": "web-iscsi",
        "nodes": {"rs-01": _node(21), "rs-02": _node(22)},
        "services": {"web": {"addresses": {VIP: VIP}, "probe": f"http://{VIP}:80/", "port": 80, "process": "nginx"}},
        "traffic": {"heartbeat": ["udp/5404-5412"], "service": [VIP]},
    }


def settings(**changes: Any) -> AttachSettings:
    return AttachSettings.model_validate(raw_settings() | changes)
