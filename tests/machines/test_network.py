"""The networks that a driver brings: each kind is all that the rest asks of them, and nobody asks for more."""

from __future__ import annotations

import inspect
import re

import pytest

from fenceline.machines.network.fabric import Fabric
from fenceline.machines.network.protocols import HostNetworks, Networks, Router
from fenceline.machines.network.sticky_router import StickyRouter
from fenceline.machines.virtual.network.fabric import VirtualFabric, VirtualRouter
from tests.test_imports import MODULES

_ASKED = re.compile(r"\bfabric\.(\w+)\(")


def methods(protocol):
    return {name: list(inspect.signature(what).parameters)
            for name, what in inspect.getmembers(protocol, inspect.isfunction) if not name.startswith("_")}


@pytest.mark.parametrize(("kind", "protocol"), [
    (Fabric, HostNetworks), (VirtualFabric, Networks), (StickyRouter, Router), (VirtualRouter, Router)])
def test_they_are_what_the_rest_asks_of_them(kind, protocol):
    wanted = methods(protocol)
    assert wanted and {name: list(inspect.signature(getattr(kind, name)).parameters) for name in wanted} == wanted


def test_nobody_outside_of_the_drivers_asks_for_more():
    asked = {word for name, path in MODULES.items() if not name.startswith("fenceline.machines.")
             for word in _ASKED.findall(path.read_text())}
    assert len(asked) > 10 and asked - methods(HostNetworks).keys() == set()
