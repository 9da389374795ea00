"""The text of a CIB that the guest's Pacemaker takes."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

from fenceline.config.source.cib_view import Cib
from fenceline.config.adopt.fate import Fates
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError
from fenceline.model.pacemaker_options import cib_header

#: The newest schema of the guest's Pacemaker, 2.1.5.
_SCHEMA = (3, 9)
_OF_A_CIB = ("crm_config", "nodes", "resources", "constraints", "tags", "acls", "fencing-topology", "rsc_defaults",
             "op_defaults", "alerts")
_XML_NAME = re.compile(r"[A-Za-z_][\w.-]*")
#: Characters that no XML may have.
_NO_XML = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def document(root: Element, cib: Cib, fates: Fates) -> str:
    """The text of the CIB ``root``, which came of ``cib``: of this pacemaker's schema, with an id for everything.

    Raises:
        FencelineError: text of crm or pcs has in it what no attribute can be called, or say.
    """
    sections = [one for tag in _OF_A_CIB for one in root.all(tag) if one.children or tag in _OF_A_CIB[:4]]
    for tag in _OF_A_CIB[:4]:
        if not any(one.tag == tag for one in sections):
            sections.append(Element(tag, {}, 1))
    sections.sort(key=lambda one: _OF_A_CIB.index(one.tag))
    for one in root.children:
        if one.tag not in _OF_A_CIB and one.children:
            fates.say(cib.at(one), "left out", f"<{one.tag}>: not of a configuration")
    merged: dict[str, Element] = {}
    for one in sections:
        if one.tag in merged:
            merged[one.tag].children += one.children
        else:
            merged[one.tag] = one
    _number(merged)
    whole = ET.Element("cib", cib_header(_schema(cib, fates)))
    configuration = ET.SubElement(whole, "configuration")
    for one in merged.values():
        configuration.append(_as_xml(one, cib))
    ET.SubElement(whole, "status")
    ET.indent(whole)
    return '<?xml version="1.0"?>\n' + ET.tostring(whole, encoding="unicode") + "\n"


def _as_xml(one: Element, cib: Cib) -> ET.Element:
    for name, value in one.attributes.items():
        if not _XML_NAME.fullmatch(name) or _NO_XML.search(value):
            raise FencelineError(f"{cib.at(one)}: {name!r} is no attribute that a CIB may have")
    made = ET.Element(one.tag, dict(one.attributes))
    made.extend([_as_xml(child, cib) for child in one.children])
    return made


def _schema(cib: Cib, fates: Fates) -> str:
    """The schema that it was written for, or the newest that the guest has."""
    match = re.search(r'validate-with="pacemaker-(\d+)\.(\d+)"', cib.source.text)
    if match and (int(match[1]), int(match[2])) <= _SCHEMA:
        return f"pacemaker-{match[1]}.{match[2]}"
    if match:
        line = cib.source.text[:match.start()].count("\n") + 1
        fates.say(cib.source.at(line), "stood in", f"the schema {match[1]}.{match[2]} is of a newer Pacemaker than the "
                  f"guest's 2.1.5, which has {_SCHEMA[0]}.{_SCHEMA[1]}: read as that")
    return f"pacemaker-{_SCHEMA[0]}.{_SCHEMA[1]}"


def _number(sections: dict[str, Element]) -> None:
    """An id for everything that has none: text of crm and pcs names the least."""
    taken = {one.get("id") for section in sections.values() for one in section.walk() if one.get("id")}
    without = {"cib", "configuration", *_OF_A_CIB, "operations", "resource_ref", "obj_ref", "select", "role"}

    def give(parent: Element, prefix: str) -> None:
        for one in parent.children:
            own = one.get("id")
            bad = own and not _XML_NAME.fullmatch(own) and one.tag not in ("node", "resource_ref", "obj_ref", "role")
            if (bad or not own) and not one.get("id-ref") and one.tag not in without \
                    and not one.tag.startswith("select_"):
                base = re.sub(r"[^A-Za-z0-9_.-]", "-", f"{prefix}-{one.get('name') or one.tag}").strip("-")
                if one.tag == "cluster_property_set":
                    base = prefix
                base = base if re.match(r"[A-Za-z_]", base) else f"id-{base}"
                name, number = base, 1
                while name in taken:
                    number += 1
                    name = f"{base}-{number}"
                taken.add(name)
                one.attributes = {"id": name, **{key: value for key, value in one.attributes.items() if key != "id"}}
            give(one, one.get("id") or prefix)
    for tag, section in sections.items():
        give(section, {"crm_config": "cib-bootstrap-options"}.get(tag, tag))
