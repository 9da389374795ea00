"""What test_cib.py shares with other tests."""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.model.load import parse_topology
from fenceline.stacks.pacemaker.cib import cib_xml
from tests.model.sample import raw


def cib(topology) -> ET.Element:
    return ET.fromstring(cib_xml(topology, 's3<&"cret'))


def changed(**changes) -> ET.Element:
    return cib(parse_topology(raw(**changes), "x"))


def pairs(element: ET.Element | None) -> dict[str, str]:
    return {pair.get("name"): pair.get("value") for pair in element.iter("nvpair")} if element is not None else {}


def primitive(root: ET.Element, name: str) -> ET.Element:
    return root.find(f".//primitive[@id='{name}']")


def locations(root: ET.Element, resource: str) -> dict[str, str]:
    return {
        element.get("node"): element.get("score")
        for element in root.iter("rsc_location")
        if element.get("rsc") == resource
    }
