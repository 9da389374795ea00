"""Each driver's networks implement the protocols, and other code uses nothing beyond them."""

from __future__ import annotations

import inspect
import re

import pytest

from fenceline.machines.network.client_host import ClientHost
from fenceline.machines.network.fabric import Fabric
from fenceline.machines.network.protocols import HostNetworks, Networks, Router
from fenceline.machines.virtual.network.fabric import VirtualFabric, VirtualRouter
from tests.sources import MODULES

_FABRIC_CALL = re.compile(r"\bfabric\.(\w+)\(")


def methods(protocol):
    return {
        name: list(inspect.signature(function).parameters)
        for name, function in inspect.getmembers(protocol, inspect.isfunction)
        if not name.startswith("_")
    }


@pytest.mark.parametrize(
    ("kind", "protocol"),
    [(Fabric, HostNetworks), (VirtualFabric, Networks), (ClientHost, Router), (VirtualRouter, Router)],
)
def test_implementations_match_their_protocols(kind, protocol):
    expected = methods(protocol)
    assert expected and {name: list(inspect.signature(getattr(kind, name)).parameters) for name in expected} == expected


def test_code_outside_the_drivers_uses_only_protocol_methods():
    used = {
        method
        for name, path in MODULES.items()
        if not name.startswith("fenceline.machines.")
        for method in _FABRIC_CALL.findall(path.read_text())
    }
    assert len(used) > 10 and used - methods(HostNetworks).keys() == set()
