"""Serialisation of a CIB as an XML document that the guest's Pacemaker accepts."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError
from fenceline.model.pacemaker_options import cib_header

#: The newest schema of Pacemaker 2.1.5, the version in Debian 12 guests.
_SCHEMA = (3, 9)
_SECTIONS = (
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "tags",
    "acls",
    "fencing-topology",
    "rsc_defaults",
    "op_defaults",
    "alerts",
)
_XML_NAME = re.compile(r"[A-Za-z_][\w.-]*")
#: Characters that XML does not allow.
_INVALID_CHARACTER = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def serialize_cib(root: Element, cib: Cib, dispositions: Dispositions) -> str:
    """Return ``root``, which was derived from ``cib``, as XML with a supported schema and an id on every element.

    Raises:
        FencelineError: If crm text or a pcs command has an attribute name or value that XML does not allow.
    """
    sections = [section for tag in _SECTIONS for section in root.all(tag) if section.children or tag in _SECTIONS[:4]]
    for tag in _SECTIONS[:4]:
        if not any(section.tag == tag for section in sections):
            sections.append(Element(tag, {}, 1))
    sections.sort(key=lambda section: _SECTIONS.index(section.tag))
    for section in root.children:
        if section.tag not in _SECTIONS and section.children:
            dispositions.record(cib.at(section), "left out", f"<{section.tag}> is not a configuration section")
    merged: dict[str, Element] = {}
    for section in sections:
        if section.tag in merged:
            merged[section.tag].children += section.children
        else:
            merged[section.tag] = section
    _assign_ids(merged)
    document = ET.Element("cib", cib_header(_schema(cib, dispositions)))
    configuration = ET.SubElement(document, "configuration")
    for section in merged.values():
        configuration.append(_as_xml(section, cib))
    ET.SubElement(document, "status")
    ET.indent(document)
    return '<?xml version="1.0"?>\n' + ET.tostring(document, encoding="unicode") + "\n"


def _as_xml(element: Element, cib: Cib) -> ET.Element:
    for name, value in element.attributes.items():
        if not _XML_NAME.fullmatch(name) or _INVALID_CHARACTER.search(value):
            raise FencelineError(f"{cib.at(element)}: {name!r} is not a valid CIB attribute")
    converted = ET.Element(element.tag, dict(element.attributes))
    converted.extend([_as_xml(child, cib) for child in element.children])
    return converted


def _schema(cib: Cib, dispositions: Dispositions) -> str:
    """Return the schema of the source CIB, or the guest's newest if that is older."""
    match = re.search(r'validate-with="pacemaker-(\d+)\.(\d+)"', cib.source.text)
    if match and (int(match[1]), int(match[2])) <= _SCHEMA:
        major, minor = max((int(match[1]), int(match[2])), (1, 2))  # 1.2 is the first with systemd units
        return f"pacemaker-{major}.{minor}"
    if match:
        line = cib.source.text[: match.start()].count("\n") + 1
        dispositions.record(
            cib.source.at(line),
            "stood in",
            f"schema {match[1]}.{match[2]} is too new for the guest's Pacemaker 2.1.5: read as "
            f"{_SCHEMA[0]}.{_SCHEMA[1]}",
        )
    return f"pacemaker-{_SCHEMA[0]}.{_SCHEMA[1]}"


def _assign_ids(sections: dict[str, Element]) -> None:
    """Give an id to every element that needs one. crm text and pcs commands leave most ids out."""
    taken = {element.get("id") for section in sections.values() for element in section.walk() if element.get("id")}
    need_no_id = {"cib", "configuration", *_SECTIONS, "operations", "resource_ref", "obj_ref", "select", "role"}

    constraint_ids: set[str] = set()
    for constraint in sections["constraints"].children:  # pcs numbers several rules for one resource
        if constraint.get("id") in constraint_ids:
            constraint.attributes.pop("id", None)
        constraint_ids.add(constraint.get("id"))

    def assign(parent: Element, prefix: str) -> None:
        for element in parent.children:
            current_id = element.get("id")
            is_invalid = (
                current_id
                and not _XML_NAME.fullmatch(current_id)
                and element.tag not in ("node", "resource_ref", "obj_ref", "role")
            )
            if (
                (is_invalid or not current_id)
                and not element.get("id-ref")
                and element.tag not in need_no_id
                and not element.tag.startswith("select_")
            ):
                base = re.sub(r"[^A-Za-z0-9_.-]", "-", f"{prefix}-{element.get('name') or element.tag}").strip("-")
                if element.tag == "cluster_property_set":
                    base = prefix
                base = base if re.match(r"[A-Za-z_]", base) else f"id-{base}"
                name, number = base, 1
                while name in taken:
                    number += 1
                    name = f"{base}-{number}"
                taken.add(name)
                element.attributes = {
                    "id": name,
                    **{key: value for key, value in element.attributes.items() if key != "id"},
                }
            assign(element, element.get("id") or prefix)

    for tag, section in sections.items():
        assign(section, {"crm_config": "cib-bootstrap-options"}.get(tag, tag))
