"""The settings of a CIB by their paths, and the commands that change one.

The paths are ``properties.NAME``, ``resource_defaults.NAME``, ``operation_defaults.NAME``, ``constraints.ID``, and
below ``resources.ID``: ``agent``, ``parameters.NAME``, ``meta.NAME`` and ``operations.OPERATION.NAME``. An operation
with a role is called like ``monitor-Promoted``, and a further one of the same name like ``monitor-2``.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from xml.etree import ElementTree as ET

from fenceline.model.installation import cib_changes as changes

_SECTIONS = {
    "properties": "crm_config/cluster_property_set",
    "resource_defaults": "rsc_defaults/meta_attributes",
    "operation_defaults": "op_defaults/meta_attributes",
}
_RESOURCE_TAGS = ("primitive", "group", "clone", "master", "bundle")
_OF_RESOURCE = re.compile(r"resources\.(.+?)\.(?:(parameters|meta)|operations\.([^.]+))\.([\w.-]+)")


class CibSettings:
    """The CIB ``xml``. Raises ValueError if it is none."""

    def __init__(self, xml: str) -> None:
        try:
            root = ET.fromstring(xml)
        except ET.ParseError as error:
            raise ValueError(f"the CIB cannot be read: {error}") from error
        self._configuration = next(root.iter("configuration"), root)
        elements = self._configuration.iterfind("resources//*")
        #: The primitives, groups and clones by their ids.
        self.resources = {each.get("id", ""): each for each in elements if each.tag in _RESOURCE_TAGS}
        self.values = dict(self._values())

    def _values(self) -> Iterator[tuple[str, str]]:
        for name, path in _SECTIONS.items():
            yield from _pairs(self._configuration, path, f"{name}.")
        for name, resource in self.resources.items():
            prefix = f"resources.{name}."
            if resource.tag == "primitive":
                yield f"{prefix}agent", agent_of(resource)
            yield from _pairs(resource, "instance_attributes", f"{prefix}parameters.")
            yield from _pairs(resource, "meta_attributes", f"{prefix}meta.")
            for key, operation in operations_of(resource).items():
                yield from ((f"{prefix}operations.{key}.{each}", value) for each, value in _options(operation).items())
        for constraint in self._configuration.iterfind("constraints/*"):
            yield f"constraints.{constraint.get('id')}", constraint.tag

    def primitives_in(self, name: str) -> list[ET.Element]:
        """Return the primitives of the resource ``name``, or none if it is unknown."""
        return list(self.resources[name].iter("primitive")) if name in self.resources else []

    def changes_for(self, settings: Mapping[str, str]) -> list[changes.Change]:
        """Return the commands for those ``settings`` that differ. An empty value removes a setting.

        Raises:
            ValueError: If a path is not that of a setting.
        """
        result, operations = [], dict[tuple[str, str], dict[str, str]]()
        for path, value in settings.items():
            if self.values.get(path, "") == value:
                continue
            section, _, name = path.partition(".")
            if (match := _OF_RESOURCE.fullmatch(path)) and match[1] in self.resources:
                if match[3]:
                    operations.setdefault((match[1], match[3]), {})[match[4]] = value
                elif match[2] == "meta":
                    result.append(changes.set_meta_attribute(match[1], match[4], value, self._is_device(match[1])))
                else:
                    result.append(changes.set_parameter(match[1], match[4], value, self._is_device(match[1])))
            elif section == "properties" and name:
                result.append(changes.set_property(name, value))
            elif section in _SECTIONS and name:
                result.append(changes.set_default(name, value, of_operations=section == "operation_defaults"))
            elif section == "constraints" and not value:
                result.append(changes.remove_constraint(name))
            else:
                raise ValueError(
                    f"the CIB has no {path}: write properties.NAME, resource_defaults.NAME, operation_defaults.NAME, "
                    "or resources.ID and then parameters.NAME, meta.NAME or operations.OPERATION.NAME, where ID is one "
                    f"of {', '.join(self.resources)}"
                )
        return result + [self._operation_change(*key, options) for key, options in operations.items()]

    def _is_device(self, name: str) -> bool:
        return self.resources[name].get("class") == "stonith"

    def _operation_change(self, name: str, key: str, options: dict[str, str]) -> changes.Change:
        operation = operations_of(self.resources[name]).get(key)
        if operation is None:
            return changes.add_operation(name, key, options, self._is_device(name))
        if options.get("interval") == "" and key.startswith("monitor"):
            raise ValueError(f"{name} would have no monitor: set operations.{key}.enabled=false instead")
        present = _options(operation)
        return changes.set_operation(name, operation.get("name", ""), present, options, self._is_device(name))


def agent_of(primitive: ET.Element) -> str:
    """Return the agent of ``primitive``, such as ocf:heartbeat:IPaddr2."""
    return ":".join(filter(None, map(primitive.get, ("class", "provider", "type"))))


def operations_of(resource: ET.Element) -> dict[str, ET.Element]:
    """Return the operations of ``resource`` by their names in a path."""
    result: dict[str, ET.Element] = {}
    for operation in resource.iterfind("operations/op"):
        key = "-".join(filter(None, (operation.get("name"), operation.get("role"))))
        result[f"{key}-{len(result) + 1}" if key in result else key] = operation
    return result


def _options(operation: ET.Element) -> dict[str, str]:
    attributes = {name: value for name, value in operation.attrib.items() if name not in ("id", "name")}
    return attributes | dict(_pairs(operation, "instance_attributes", ""))


def _pairs(parent: ET.Element, path: str, prefix: str) -> Iterator[tuple[str, str]]:
    """Yield the pairs of the sets at ``path`` that have no rule. The first set has precedence, so it is last."""
    for attributes in reversed(parent.findall(path)):
        if attributes.find("rule") is None:
            yield from ((f"{prefix}{pair.get('name')}", pair.get("value", "")) for pair in attributes.findall("nvpair"))
